//! Mirrors that are gone. Their syncs do not show whether retention or a purge has deleted their next record, and only
//! retention releases them. So their positions are kept among those of the readers without commits.
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use tidemark_core::contract::ReaderKind;
use tidemark_core::positions::{UncommittedPosition, UncommittedReader, UncommittedReaders};
use tidemark_core::retention::{PositionState, Reader};
use tidemark_core::survey::{ReaderLoss, TopicSurvey};

use super::positions::next_expiries;

#[derive(Debug, Clone, Default)]
pub(crate) struct GoneMirrors {
    /// By name and partition, from when on the limits in force may delete the next record, ms.
    next_expires_ms: BTreeMap<String, BTreeMap<i32, i64>>,
    /// The mirrors that had written no sync for `offsets.retention.minutes` at the last poll.
    silent: BTreeSet<String>,
}

impl GoneMirrors {
    pub fn is_silent(&self, kind: ReaderKind, name: &str) -> bool {
        kind == ReaderKind::Mirror && self.silent.contains(name)
    }

    pub fn note_headrooms(&mut self, topic: &TopicSurvey, at_ms: i64) {
        let mirrors = topic.counted().filter(|one| one.kind == ReaderKind::Mirror);
        self.next_expires_ms = mirrors
            .map(|one| (one.name.clone(), next_expiries(one, at_ms)))
            .collect();
    }

    /// Adds the silent mirrors among the `shown` readers, wherever the log has their next record.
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
                if log(partition).is_none_or(|log| next >= Some(log.start)) {
                    positions.push(UncommittedPosition {
                        partition,
                        next,
                        last_seen_ms,
                    });
                }
            }
            if !positions.is_empty() && !known.contains(kind, &name) {
                known.0.push(UncommittedReader {
                    kind,
                    name,
                    positions,
                });
            }
        }
    }

    /// Moves the positions that a log start has passed up to it, and drops those that retention has passed.
    pub fn follow_log_starts(
        &self,
        known: &mut UncommittedReaders,
        log: impl Fn(i32) -> Option<Range<i64>>,
        now_ms: i64,
    ) {
        for mirror in known.0.iter_mut().filter(|one| one.kind == ReaderKind::Mirror) {
            let expiries = self.next_expires_ms.get(&mirror.name);
            mirror.positions.retain_mut(|position| {
                let start = log(position.partition).map(|log| log.start);
                let is_passed = position.next.is_some() && position.next < start;
                if is_passed || self.silent.contains(&mirror.name) {
                    position.next = position.next.max(start);
                }
                let expires_ms = expiries.and_then(|all| all.get(&position.partition));
                !is_passed || expires_ms.is_none_or(|ms| now_ms < *ms)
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
            (!offsets.is_empty()).then(|| ReaderLoss {
                topic: topic.to_owned(),
                partition: position.partition,
                kind: mirror.kind,
                reader: mirror.name.clone(),
                offsets,
                certain: false,
            })
        }));
    }
    losses
}
