//! The reader that a lowering brings closest to a loss. Pure.
use tidemark_core::contract::{ClosestReader, ReaderKind};
use tidemark_core::keys::RETENTION_MS;
use tidemark_core::retention::{Activity, is_short_headroom};

use super::bounds::Proof;
use super::facts::{CheckedPartition, ObservedChange};
use super::prover::{Grounds, Prover};

impl ObservedChange<'_> {
    pub(super) fn closest_reader(
        &self,
        prover: &Prover,
        partitions: &[CheckedPartition<'_>],
        activity: impl Fn(ReaderKind, &str, i32) -> Activity,
    ) -> Option<ClosestReader> {
        ClosestReader::of(partitions.iter().filter_map(|checked| {
            let ((kind, name), (headroom_ms, limit)) =
                (checked.slowest.as_ref()?, checked.outcome.time_left?);
            let has_unread = checked.outcome.slowest != Ok(Grounds::Both(Proof::NothingUnread));
            // Only an age limit shows how old the next record is. Without it, a reader that passes is taken to run.
            let age_ms = prover
                .change
                .limits
                .age_limit_ms
                .filter(|_| limit == RETENTION_MS);
            let age_ms = age_ms.map_or(0, |limit_ms| limit_ms.saturating_sub(headroom_ms));
            Some(ClosestReader {
                kind: *kind,
                name: name.to_string(),
                partition: checked.log.bounds.partition,
                headroom_ms,
                limit: limit.to_owned(),
                is_endangered: has_unread
                    && is_short_headroom(headroom_ms, prover.change.limits.age_limit_ms),
                live: self.is_live(*kind, name),
                is_stopped: has_unread
                    && activity(*kind, name, checked.log.bounds.partition).has_stopped(|| Some(age_ms)),
            })
        }))
    }
}
