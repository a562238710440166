//! Whether a reader runs or has stopped. One that has stopped does not catch up within minutes, so a change has to leave
//! it its unread records for a day.
//!
//! On each partition, a reader with unread records has stopped if its members have left, or if its next record is over
//! ten minutes old and it was not seen to advance there in that time.
use std::sync::Arc;

use super::advances::Advancing;
use super::moving::MAX_PAUSE_MS;
use super::readers::{CountedReader, PositionState, Reader};
use crate::contract::{ReaderKind, ReadersPolicy};
use crate::sorted_map::SortedMap;
use crate::units::HOUR_MS;

/// The safety margin of a reader that has stopped, unless `readers.headroom` is set. It is an hour short of a day, so
/// that a limit of one day passes for a reader that is under an hour behind.
pub const STOPPED_MARGIN_MS: i64 = 23 * HOUR_MS;

/// Whether a reader reads on.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Activity {
    #[default]
    Running,
    /// No member has left, and it was not seen to advance lately, so the age of its next record decides.
    Unseen,
    Stopped,
}

impl Activity {
    /// Whether the reader has stopped before a record of this age, ms. A record of unknown age counts as old.
    pub fn has_stopped(self, age_ms: impl FnOnce() -> Option<i64>) -> bool {
        match self {
            Self::Running => false,
            Self::Unseen => age_ms().is_none_or(|ms| ms > MAX_PAUSE_MS),
            Self::Stopped => true,
        }
    }

    /// The safety margin of a reader with an unread record of this age, where that of a running one is `running_ms`.
    pub fn margin_ms(
        self,
        policy: &ReadersPolicy,
        running_ms: i64,
        age_ms: impl FnOnce() -> Option<i64>,
    ) -> i64 {
        let longer_ms = policy.stopped_margin_ms(running_ms);
        longer_ms
            .filter(|_| self.has_stopped(age_ms))
            .unwrap_or(running_ms)
    }
}

impl ReadersPolicy {
    /// The safety margin of a stopped reader, if it is longer than `running_ms`, that of a running one.
    pub fn stopped_margin_ms(&self, running_ms: i64) -> Option<i64> {
        (self.headroom_ms.is_none() && running_ms < STOPPED_MARGIN_MS).then_some(STOPPED_MARGIN_MS)
    }
}

/// What the storage shows of the members of a group on one topic.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Membership {
    /// Members read the topic, or the commits of the group advance again and again without them.
    Live,
    /// Its members have left, or the group is gone.
    Left,
    /// The group commits, and never had members.
    Job,
}

/// The activity of the readers of one topic on each partition. By default all have stopped.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Activities {
    /// The readers that have not left, each with the sorted partitions on which it has advanced lately.
    present: SortedMap<(ReaderKind, Arc<str>), Vec<i32>>,
}

impl Activities {
    /// The activities of the readers that the storage has `shown`. Only a group can say that it `has_left`.
    pub fn new(shown: &[Reader], advancing: &Advancing, has_left: impl Fn(&Reader) -> bool) -> Self {
        let has_position = |reader: &Reader| {
            let mut states = reader.positions.iter().map(|position| position.state);
            states.any(|state| !matches!(state, PositionState::Absent | PositionState::Expired(_)))
        };
        let present = shown
            .iter()
            .filter(|reader| has_position(reader) && !(reader.kind.is_group() && has_left(reader)));
        let present = present.map(|reader| {
            let key = (reader.kind, Arc::clone(&reader.name));
            let partitions = advancing.get(&key).cloned().unwrap_or_default();
            (key, partitions)
        });
        Self {
            present: present.collect(),
        }
    }

    /// The activity of a reader by partition. A declared or throw-away reader counts as running, because nobody waits
    /// for it to come back.
    pub fn of<'a>(&'a self, counted: &CountedReader) -> impl Fn(i32) -> Activity + use<'a> {
        let is_exempt = counted.reader.kind == ReaderKind::Declared || counted.is_throwaway();
        let observed = self.observed(&counted.reader);
        move |partition| {
            if is_exempt {
                Activity::Running
            } else {
                observed(partition)
            }
        }
    }

    /// The activity on a partition of the one among `counted` that a verdict names.
    pub fn for_name(
        &self,
        counted: &[CountedReader],
        kind: ReaderKind,
        name: &str,
        partition: i32,
    ) -> Activity {
        let reader = counted.iter().find(|one| one.is_named(kind, name));
        reader.map_or(Activity::Running, |reader| self.of(reader)(partition))
    }

    /// The first group that counts as running only because of its name, on a partition where it has unread offsets.
    /// `logs` has each partition with its offsets.
    pub fn running_by_name<'a>(
        &self,
        counted: &'a [CountedReader],
        logs: impl Iterator<Item = (i32, std::ops::Range<i64>)> + Clone,
    ) -> Option<&'a Reader> {
        let mut throwaway = counted
            .iter()
            .filter(|one| one.reader.kind.is_group() && one.is_throwaway());
        let found = throwaway.find(|one| {
            let observed = self.observed(&one.reader);
            logs.clone().any(|(partition, log)| {
                observed(partition) != Activity::Running && one.first_unread(partition, log).is_some()
            })
        });
        found.map(|one| &one.reader)
    }

    fn observed<'a>(&'a self, reader: &Reader) -> impl Fn(i32) -> Activity + use<'a> {
        let advancing = self.present.get(&(reader.kind, Arc::clone(&reader.name)));
        move |partition| match advancing {
            None => Activity::Stopped,
            Some(partitions) if partitions.binary_search(&partition).is_ok() => Activity::Running,
            Some(_) => Activity::Unseen,
        }
    }
}

impl CountedReader {
    fn is_throwaway(&self) -> bool {
        !self.required && self.reader.is_throwaway()
    }

    /// Its first unread offset of a partition with these offsets, if it has one.
    pub(super) fn first_unread(&self, partition: i32, log: std::ops::Range<i64>) -> Option<i64> {
        let next = self.counted_position(partition, log.end)?.next_offset(log.start);
        (next < log.end).then_some(next)
    }
}

#[cfg(test)]
mod tests {
    use super::Activity::{Running, Stopped, Unseen};
    use super::*;
    use crate::retention::counted_readers;
    use crate::units::MINUTE_MS;

    const UUID: &str = "0b6c1c0e-5f0a-4d0e-9c53-7a1f6f1d2e3b";

    /// A reader at offset 4 of two partitions, which has advanced on the first.
    fn observed(kind: ReaderKind, name: &str, has_left: bool) -> (Activities, Vec<CountedReader>) {
        let readers = vec![Reader {
            kind,
            ..Reader::group(name, [PositionState::At(4); 2])
        }];
        let advancing = Advancing::from_iter([((kind, Arc::from(name)), vec![0])]);
        let activities = Activities::new(&readers, &advancing, |_| has_left);
        (activities, counted_readers(readers, &ReadersPolicy::default()))
    }

    #[test]
    fn one_rule_holds_for_every_kind_of_reader_on_each_partition() {
        for (kind, name, has_left, expected) in [
            (ReaderKind::Group, "billing", false, [Running, Unseen]),
            (ReaderKind::Group, "billing", true, [Stopped, Stopped]),
            (ReaderKind::Share, "jobs", false, [Running, Unseen]),
            (ReaderKind::Mirror, "dr", true, [Running, Unseen]),
            (ReaderKind::Fetcher, "export@10.0.0.7", true, [Running, Unseen]),
            (ReaderKind::Fetcher, "kowl@10.0.0.7", true, [Running, Running]),
            (ReaderKind::Declared, "spark", true, [Running, Running]),
            (ReaderKind::Group, UUID, true, [Running, Running]),
        ] {
            let (activities, counted) = observed(kind, name, has_left);
            assert_eq!([0, 1].map(activities.of(&counted[0])), expected, "{name}");
        }
    }

    #[test]
    fn the_age_of_the_next_record_decides_on_a_reader_that_was_not_seen_to_advance() {
        let ages = [Some(2 * MINUTE_MS), Some(11 * MINUTE_MS), None];
        assert_eq!(ages.map(|ms| Unseen.has_stopped(|| ms)), [false, true, true]);
    }

    #[test]
    fn a_name_shortens_the_margin_only_where_the_group_is_behind_and_not_seen_to_run() {
        for (name, ends, expected) in [
            (UUID, [4, 9], true),
            (UUID, [9, 4], false),
            ("billing", [4, 9], false),
        ] {
            let (activities, counted) = observed(ReaderKind::Group, name, false);
            let logs = (0..).zip(ends.map(|end| 0..end));
            let found = activities.running_by_name(&counted, logs);
            assert_eq!(found.is_some(), expected, "{name}, {ends:?}");
        }
    }
}
