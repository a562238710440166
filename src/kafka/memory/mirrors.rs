//! Mirrors that are gone. Their syncs do not show whether retention or a purge has deleted their next record, and only
//! retention releases them. So their positions are kept among those of the readers without commits.
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use tidemark_core::contract::ReaderKind;
use tidemark_core::positions::{NextExpiries, UncommittedPosition, UncommittedReader, UncommittedReaders};
use tidemark_core::retention::{PositionState, Reader};
use tidemark_core::survey::{ReaderLoss, TopicSurvey};

#[derive(Debug, Clone, Default)]
pub(crate) struct GoneMirrors {
    expiries: BTreeMap<String, NextExpiries>,
    /// The mirrors that had written no sync for `offsets.retention.minutes` at the last poll.
    silent: BTreeSet<String>,
}

impl GoneMirrors {
    pub(crate) fn is_silent(&self, kind: ReaderKind, name: &str) -> bool {
        kind == ReaderKind::Mirror && self.silent.contains(name)
    }

    pub(crate) fn note_headrooms(&mut self, topic: &TopicSurvey, at_ms: i64) {
        let mirrors = topic.counted().filter(|one| one.kind == ReaderKind::Mirror);
        self.expiries = mirrors
            .map(|one| (one.name.clone(), NextExpiries::surveyed(one, at_ms)))
            .collect();
    }

    /// Adds the silent mirrors among the `shown` readers, wherever the log is known to have their next record.
    pub fn remember(
        &mut self,
        known: &mut UncommittedReaders,
        shown: &[Reader],
        log: impl Fn(i32) -> Option<Range<i64>>,
    ) {
        self.silent.clear();
        for mirror in shown.iter().filter(|one| one.kind == ReaderKind::Mirror) {
            let (kind, name, mut positions) = (mirror.kind, mirror.name.to_string(), Vec::new());
            for (partition, position) in (0..).zip(&mirror.positions) {
                let PositionState::Expired(synced) = position.state else {
                    continue;
                };
                self.silent.insert(name.clone());
                let (next, last_seen_ms) = (synced.or(Some(0)), position.updated_ms);
                if log(partition).is_some_and(|log| next >= Some(log.start)) {
                    positions.push(UncommittedPosition {
                        partition,
                        next,
                        last_seen_ms,
                    });
                }
            }
            if let Some(known) = known.0.iter_mut().find(|known| known.is(kind, &name)) {
                known.positions.extend(positions);
                known.positions.sort_by_key(|position| position.partition);
                known.positions.dedup_by_key(|position| position.partition);
            } else if !positions.is_empty() {
                known.0.push(UncommittedReader {
                    kind,
                    name,
                    positions,
                });
            }
        }
    }

    /// Moves the positions that a log start has passed up to it, and drops those that retention has passed.
    pub(crate) fn follow_log_starts(
        &self,
        known: &mut UncommittedReaders,
        log: impl Fn(i32) -> Option<Range<i64>>,
        now_ms: i64,
    ) {
        for mirror in known.0.iter_mut().filter(|one| one.kind == ReaderKind::Mirror) {
            let expiries = self.expiries.get(&mirror.name);
            mirror.positions.retain_mut(|position| {
                let start = log(position.partition).map(|log| log.start);
                let is_passed = position.next.is_some() && position.next < start;
                if is_passed || self.silent.contains(&mirror.name) {
                    position.next = position.next.max(start);
                }
                !is_passed || !expiries.is_some_and(|all| all.releases(position.partition, now_ms))
            });
        }
        known.0.retain(|reader| !reader.positions.is_empty());
    }
}

/// What the `known` mirrors may have lost by the present log starts.
pub(super) fn losses(
    topic: &str,
    known: &UncommittedReaders,
    is_reported: impl Fn(&str) -> bool,
    log: impl Fn(i32) -> Option<Range<i64>>,
) -> Vec<ReaderLoss> {
    let mut losses = Vec::new();
    for mirror in known
        .0
        .iter()
        .filter(|one| one.kind == ReaderKind::Mirror && is_reported(&one.name))
    {
        losses.extend(mirror.positions.iter().filter_map(|position| {
            let offsets = position.next?..log(position.partition)?.start;
            let reader = (mirror.kind, mirror.name.as_str());
            (!offsets.is_empty()).then(|| ReaderLoss::possible(topic, position.partition, reader, offsets))
        }));
    }
    losses
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_unknown_log_neither_brings_a_mirror_back_nor_drops_it() {
        let mut shown = [Reader::group(
            "backup",
            [2, 7, 7].map(|next| PositionState::Expired(Some(next))),
        )];
        shown[0].kind = ReaderKind::Mirror;
        let mut known = UncommittedReaders::default();
        for (with_log, expected) in [(2, &[2][..]), (0, &[2]), (1, &[1, 2])] {
            GoneMirrors::default().remember(&mut known, &shown, |one| (one == with_log).then_some(5..9));
            assert_eq!(
                Vec::from_iter(known.0[0].positions.iter().map(|one| one.partition)),
                expected
            );
        }
    }
}
