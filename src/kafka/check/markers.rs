//! A group that has read a transaction often commits the offset of its marker. If retention deletes that marker while the
//! group has no members, its commit is out of range at its next start, and `auto.offset.reset=latest` skips every record
//! that has come since.
use std::sync::Arc;

use tidemark_core::contract::{OnLoss, ReaderKind};
use tidemark_core::retention::{CountedReader, Membership, PositionState, Reading};
use tidemark_core::telemetry::text;

use super::aborted::MARKER_BYTES;
use super::error::PlanError;
use super::facts::ObservedChange;
use super::partition_logs::ObservedLog;
use super::plan::CheckedChange;
use super::probe::PartitionProbe;
use super::prover::Prover;
use crate::client::ClusterClient;

/// The groups of one partition whose position is fetched, the slowest first.
const MAX_GROUPS: usize = 16;
/// The most partitions in one message. The next verdict names the rest.
const MAX_NAMED: usize = 100;

/// A group without members whose commit the change may put below the log start, although it deletes no unread record.
#[derive(Debug, Clone)]
pub struct StrandedCommit {
    group: Arc<str>,
    partition: i32,
    /// The commit that lies after the markers.
    commit: i64,
}

impl ObservedChange<'_> {
    /// Finds such commits on one partition. `prover` and `log` have the safety margin of a stopped reader.
    ///
    /// # Errors
    /// When the leader does not answer.
    pub(super) async fn stranded_commits<C: ClusterClient>(
        &self,
        counted: &[CountedReader],
        (prover, log): (&Prover, &ObservedLog),
        probe: &mut PartitionProbe<'_, C>,
    ) -> Result<Vec<StrandedCommit>, PlanError> {
        if self.policy.on_loss == OnLoss::Allow || matches!(self.change, CheckedChange::Made(_)) {
            return Ok(Vec::new());
        }
        let (partition, at_risk) = (
            log.bounds.partition,
            log.bounds.log_start..markers_go_below(prover, log),
        );
        let groups =
            counted
                .iter()
                .filter(|one| one.is_lasting())
                .filter_map(|CountedReader { reader, .. }| {
                    let has_left = || {
                        self.state
                            .groups
                            .membership(reader.kind, &reader.name, self.topic)
                            == Membership::Left
                    };
                    match reader.position(partition).state {
                        PositionState::At(next)
                            if reader.kind == ReaderKind::Group && at_risk.contains(&next) && has_left() =>
                        {
                            Some((next, &reader.name))
                        }
                        _ => None,
                    }
                });
        let mut groups = Vec::from_iter(groups);
        groups.sort();
        let mut stranded = Vec::new();
        for (next, group) in groups.into_iter().take(MAX_GROUPS) {
            let end = probe.end_of_markers(next).await?;
            stranded.extend((end > next).then(|| StrandedCommit {
                group: Arc::clone(group),
                partition,
                commit: Reading::named(ReaderKind::Group, group, self.policy).commit_for(end),
            }));
        }
        Ok(stranded)
    }

    /// Why the first group among `stranded` blocks the change, with the command that ends that.
    pub(super) fn describe_stranded<'a>(
        &self,
        stranded: impl Iterator<Item = &'a StrandedCommit>,
    ) -> Option<String> {
        let mut stranded = stranded.peekable();
        let group = &stranded.peek().copied()?.group;
        let of_group = stranded.filter(|one| one.group == *group).take(MAX_NAMED);
        let lines = String::from_iter(
            of_group.map(|one| format!(" {},{},{}", self.topic, one.partition, one.commit)),
        );
        Some(format!(
            "group {} has no members, and has committed the offset of a transaction's marker that the change would \
             delete; its consumers could then skip unread records. Start it, or move its offsets past the markers, each a \
             line of a file for kafka-consumer-groups.sh --group {} --reset-offsets --execute --from-file:{lines}",
            text::name(group),
            text::shell_word(group)
        ))
    }
}

/// The offset below which the change may delete a marker whose reader has proofs for all its records. Those proofs
/// cover the size rule, unless there is no record to prove anything of.
fn markers_go_below(prover: &Prover, log: &ObservedLog) -> i64 {
    let (change, bounds) = (&prover.change, &log.bounds);
    let is_tiny = |limit: i64| limit <= bounds.arrivals_bytes.saturating_add(MARKER_BYTES.into());
    if change.size && change.limits.size_limit_bytes.is_some_and(is_tiny) {
        bounds.high_watermark
    } else if change.age && prover.reader_check().oldest_kept_ms().is_some() {
        bounds
            .first_kept
            .unwrap_or(bounds.high_watermark)
            .min(bounds.high_watermark)
    } else {
        bounds.log_start
    }
}
