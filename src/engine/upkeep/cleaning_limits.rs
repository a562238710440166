//! What the readers of a topic keep from the cleaner.
//!
//! * Until the headroom after a change that compacts sooner is over, cleaning stops before the segment of the
//!   slowest reader.
//! * On a guarded topic a tombstone or marker stays until every counted reader has read it. Kafka removes it after
//!   `delete.retention.ms`, and a later reader never learns that the key was deleted. A group that has not committed
//!   on a partition, such as a cache, has read what its members have fetched, for as long as they live.
use std::cell::LazyCell;

use tidemark_broker::groups::subscribers::FetchedByGroups;
use tidemark_core::contract::ReaderKind;
use tidemark_core::retention::{CountedPosition, CountedReader, Reader, counted_readers};
use tidemark_log::compaction::CleaningLimits;
use tidemark_log::partition::PartitionLog;

use crate::guard::compaction::CompactionChange;
use crate::readers::TopicReaders;
use crate::topics::catalog::TopicState;

type Lazy<'a, T> = LazyCell<T, Box<dyn FnOnce() -> T + 'a>>;

/// The limits on the partitions of one topic at one moment. Its readers are listed once, and only if they matter.
pub(crate) struct ReaderLimits<'a> {
    topic: &'a TopicState,
    now_ms: i64,
    keeps_tombstones: bool,
    readers: Lazy<'a, Vec<CountedReader>>,
    fetched: Lazy<'a, FetchedByGroups>,
}

impl<'a> ReaderLimits<'a> {
    pub fn new(topic: &'a TopicState, readers: &'a TopicReaders, now_ms: i64, kafka_exact: bool) -> Self {
        let policy = &topic.record.readers;
        Self {
            topic,
            now_ms,
            keeps_tombstones: !kafka_exact && topic.record.is_guarded(),
            readers: LazyCell::new(Box::new(move || {
                counted_readers(readers.by_commits(topic, policy, now_ms), policy)
            })),
            fetched: LazyCell::new(Box::new(move || readers.fetched_by_groups(topic))),
        }
    }

    pub fn on(&self, log: &PartitionLog) -> CleaningLimits {
        CleaningLimits {
            stop_before: self.stop_before(log),
            read_until: self.keeper(log).map_or(i64::MAX, |(offset, _)| offset),
        }
    }

    /// The offset whose segment is not cleaned, nor any later one.
    pub fn stop_before(&self, log: &PartitionLog) -> i64 {
        let slowest = self
            .is_promised(log.partition())
            .then(|| Self::slowest(self.readers.iter(), log, |_| None));
        slowest.flatten().map_or(i64::MAX, |(offset, _)| offset)
    }

    /// The offset from which tombstones stay, and the reader that they stay for.
    pub fn keeper(&self, log: &PartitionLog) -> Option<(i64, &Reader)> {
        let fetched = |reader: &Reader| match reader.kind {
            ReaderKind::Group | ReaderKind::Required => self.fetched.offset(&reader.name, log.partition()),
            _ => None,
        };
        // The start of a compacted log does not move, so a reader that is gone would keep them for ever.
        let is_there = |counted: &&CountedReader| !counted.reader.position(log.partition()).is_gone();
        self.keeps_tombstones
            .then(|| Self::slowest(self.readers.iter().filter(is_there), log, fetched))
            .flatten()
    }

    /// Whether the cleaner removes records sooner than before a change whose headroom is not over.
    fn is_promised(&self, partition: i32) -> bool {
        let record = &self.topic.record;
        let promises = record.promises.iter();
        let running = promises.filter(|promise| self.now_ms <= promise.until_ms);
        running
            .map(|promise| &promise.before)
            .chain(&record.before)
            .any(|before| {
                CompactionChange::between(before, &record.layers, partition)
                    .is_none_or(|change| change.age_limit_ms(self.keeps_tombstones).is_some())
            })
    }

    /// The first offset that one of the `readers` has not read, and that reader. `fetched` stands in for the
    /// commit of a subscriber that has none.
    fn slowest<'r>(
        readers: impl Iterator<Item = &'r CountedReader>,
        log: &PartitionLog,
        fetched: impl Fn(&Reader) -> Option<i64>,
    ) -> Option<(i64, &'r Reader)> {
        let bounds = log.bounds();
        let positions = readers.filter_map(|counted| {
            let position = match counted.counted_position(log.partition(), bounds.log_end)? {
                CountedPosition::FromStart => fetched(&counted.reader)
                    .filter(|offset| *offset <= bounds.log_end)
                    .map_or(CountedPosition::FromStart, CountedPosition::At),
                position => position,
            };
            Some((position.next_offset(bounds.log_start), &counted.reader))
        });
        positions.min_by_key(|(offset, _)| *offset)
    }
}
