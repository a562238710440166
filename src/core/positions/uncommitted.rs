//! Readers that have no commit, and so leave no trace when they stop: consumers without a group, groups that have
//! only been assigned, and mirrors whose syncs become unreadable.
//!
//! A group is remembered once it is assigned, a consumer without a group once it has fetched, and a mirror once it has
//! blocked a change. Each is kept for as long as the offsets of a stopped group would last.
use std::collections::BTreeSet;
use std::ops::Range;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::gone::{counted_at, outlasts_its_offsets};
use crate::contract::{ReaderKind, ReadersPolicy};
use crate::retention::{Position, PositionState, Reader, client_and_user, has_throwaway_name};

/// The most readers that are remembered of one topic.
const MAX_READERS: usize = 100;
/// So many of those places are left to readers that block a change, because a client may take a new id at each start.
const RESERVED_FOR_BLOCKERS: usize = 20;

/// Whether two names are those of one consumer without a group. A job may have another address at each run.
pub(super) fn is_same_consumer(name: &str, other: &str) -> bool {
    name == other || client_and_user(name).is_some_and(|found| Some(found) == client_and_user(other))
}

/// The readers of one topic that are remembered without a commit.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct UncommittedReaders(pub Vec<UncommittedReader>);

/// A reader without a commit that has blocked a change.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct UncommittedReader {
    /// The kind of the reader, such as Group or Mirror.
    #[schemars(with = "String")]
    pub kind: ReaderKind,
    /// The name of the reader.
    pub name: String,
    /// Its last positions, sorted by partition.
    pub positions: Vec<UncommittedPosition>,
}

/// Where a reader without a commit was last seen on one partition.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct UncommittedPosition {
    /// The number of the partition.
    pub partition: i32,
    /// The first offset that it had not read. Without one, it reads from the log start.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub next: Option<i64>,
    /// When it was last seen there, in ms since 1970.
    pub last_seen_ms: i64,
}

impl UncommittedReaders {
    pub fn contains(&self, kind: ReaderKind, name: &str) -> bool {
        self.0.iter().any(|known| known.is(kind, name))
    }

    /// The names of the consumer groups among them.
    pub fn groups(&self) -> impl Iterator<Item = &str> {
        let groups = self.0.iter().filter(|known| known.kind == ReaderKind::Group);
        groups.map(|known| known.name.as_str())
    }

    /// Remembers a reader, unless it has a commit or is a throw-away reader.
    pub fn remember(&mut self, reader: &Reader, policy: &ReadersPolicy, now_ms: i64) {
        if self.contains(reader.kind, &reader.name)
            || has_commit(reader)
            || !outlasts_its_offsets(reader.kind, &reader.name, reader.has_come_back, policy)
        {
            return;
        }
        let mut new = UncommittedReader {
            kind: reader.kind,
            name: reader.name.to_string(),
            positions: Vec::new(),
        };
        new.follow(&[reader], now_ms);
        if !new.positions.is_empty() && self.0.len() < MAX_READERS {
            self.0.push(new);
        }
    }

    /// Remembers the consumers without a group among the `shown` readers, except topic browsers. Returns whether it has
    /// left one out that `policy` ignores, or for which there is no place.
    pub fn remember_consumers(&mut self, shown: &[Reader], policy: &ReadersPolicy, now_ms: i64) -> bool {
        let consumers = shown.iter().filter(|reader| {
            reader.kind == ReaderKind::Fetcher
                && !reader.is_throwaway()
                && client_and_user(&reader.name).is_some()
        });
        let mut has_left_out = false;
        for consumer in consumers {
            if !policy.ignores(&consumer.name) && self.0.len() < MAX_READERS - RESERVED_FOR_BLOCKERS {
                self.remember(consumer, policy, now_ms);
            }
            has_left_out |= !self.contains(consumer.kind, &consumer.name);
        }
        has_left_out
    }

    /// Moves on those that are among the `shown` readers, and forgets those that have committed.
    pub fn follow(&mut self, shown: &[Reader], now_ms: i64) {
        self.0.retain_mut(|known| {
            let instances = Vec::from_iter(shown.iter().filter(|reader| known.is(reader.kind, &reader.name)));
            known.follow(&instances, now_ms);
            // Release 0.6.0 has stored web UIs too.
            let is_ui = known.kind == ReaderKind::Fetcher && has_throwaway_name(known.kind, &known.name);
            !is_ui && !instances.into_iter().any(has_commit)
        });
    }

    /// Forgets and returns those that `policy` ignores and that are not among the `shown` readers.
    pub fn forget_ignored(&mut self, shown: &[Reader], policy: &ReadersPolicy) -> Vec<UncommittedReader> {
        let is_shown =
            |known: &UncommittedReader| shown.iter().any(|reader| known.is(reader.kind, &reader.name));
        self.0
            .extract_if(.., |known| known.is_ignored(policy) && !is_shown(known))
            .collect()
    }

    /// Forgets the positions that have not been seen for `offsets_retention_ms`.
    pub fn expire(&mut self, now_ms: i64, offsets_retention_ms: i64) {
        self.0.retain_mut(|known| {
            known
                .positions
                .retain(|last| now_ms.saturating_sub(last.last_seen_ms) < offsets_retention_ms);
            !known.positions.is_empty()
        });
    }

    /// Each that `policy` does not ignore, as it counts if it is gone. `log` gives the offsets of a partition from its
    /// start to its end.
    pub fn as_gone(
        &self,
        partitions: usize,
        policy: &ReadersPolicy,
        log: impl Fn(i32) -> Option<Range<i64>>,
    ) -> Vec<Reader> {
        let counted = self.0.iter().filter(|known| !known.is_ignored(policy));
        let readers = counted.map(|known| Reader {
            kind: known.kind,
            name: known.name.as_str().into(),
            positions: (0..)
                .take(partitions)
                .map(|partition| known.as_gone(partition, log(partition)).unwrap_or_default())
                .collect(),
            has_come_back: false,
            is_empty: false,
        });
        readers
            .filter(|reader| reader.positions.iter().any(|one| one.is_gone()))
            .collect()
    }

    /// Whether the same readers have only advanced since `stored`, which therefore keeps no fewer records.
    pub fn have_only_advanced(&self, stored: &[UncommittedReader]) -> bool {
        let is_ahead = |(now, then): (&UncommittedReader, &UncommittedReader)| {
            now.is(then.kind, &then.name)
                && now.positions.len() == then.positions.len()
                && (now.positions.iter().zip(&then.positions))
                    .all(|(now, then)| now.partition == then.partition && then.next <= now.next)
        };
        self.0.len() == stored.len() && self.0.iter().zip(stored).all(is_ahead)
    }
}

impl UncommittedReader {
    pub fn is(&self, kind: ReaderKind, name: &str) -> bool {
        self.kind == kind
            && (self.name == name || (kind == ReaderKind::Fetcher && is_same_consumer(&self.name, name)))
    }

    /// By partition, the first offset that it had not read, where it had begun.
    pub fn next_offsets(&self) -> Vec<(i32, i64)> {
        let positions = self.positions.iter();
        positions
            .filter_map(|last| Some((last.partition, last.next?)))
            .collect()
    }

    /// `ignored` names no consumer without a group while that fetches. Once it is gone, there is no other way out.
    fn is_ignored(&self, policy: &ReadersPolicy) -> bool {
        policy.ignores(&self.name)
    }

    fn place_of(&self, partition: i32) -> Result<usize, usize> {
        self.positions
            .binary_search_by_key(&partition, |last| last.partition)
    }

    /// A consumer without a group has an instance for each of its addresses. On each partition the slowest counts.
    fn follow(&mut self, instances: &[&Reader], now_ms: i64) {
        let last_seen_ms = |reader: &&&Reader| reader.positions.iter().map(|one| one.updated_ms).max();
        if let Some(latest) = instances.iter().max_by_key(last_seen_ms) {
            (*latest.name).clone_into(&mut self.name);
        }
        let mut followed = BTreeSet::new();
        let positions = instances.iter().flat_map(|reader| (0..).zip(&reader.positions));
        for (partition, position) in positions {
            let seen = UncommittedPosition {
                partition,
                next: match position.state {
                    PositionState::Absent | PositionState::Expired(_) | PositionState::Gone(_) => continue,
                    PositionState::At(next) => Some(next),
                    _ => None,
                },
                last_seen_ms: if position.updated_ms < 0 {
                    now_ms
                } else {
                    position.updated_ms
                },
            };
            let is_first = followed.insert(partition);
            match self.place_of(partition) {
                Ok(place) if is_first || seen.next < self.positions[place].next => {
                    self.positions[place] = seen
                }
                Ok(_) => {}
                Err(place) => self.positions.insert(place, seen),
            }
        }
    }

    fn as_gone(&self, partition: i32, log: Option<Range<i64>>) -> Option<Position> {
        let last = self.positions[self.place_of(partition).ok()?];
        let next = last.next.map_or(0..=i64::MAX, |next| next..=next);
        counted_at(next, last.last_seen_ms, log)
    }
}

/// Whether the storage keeps the position of this reader when it stops.
fn has_commit(reader: &Reader) -> bool {
    let is_commit =
        |position: &Position| !matches!(position.state, PositionState::Absent | PositionState::Assigned);
    reader.kind.is_group() && reader.positions.iter().any(is_commit)
}
