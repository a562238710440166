//! The readers of topics: who counts, how long each may stop, and what is reported of them.
pub(crate) mod declared;
pub(crate) mod record_times;
pub(crate) mod watch;

use std::sync::Arc;

use tidemark_broker::groups::Groups;
use tidemark_core::contract::ReadersPolicy;
use tidemark_core::retention::{CountedPosition, CountedReader, Headroom, Reader, Rules, counted_readers};

use crate::topics::catalog::TopicState;
use crate::upkeep::clock_guard::ClockGuard;

/// Who reads a topic. The guard, passes, statuses, metrics and alerts all ask here.
#[derive(Debug, Clone)]
pub(crate) struct TopicReaders {
    pub groups: Arc<Groups>,
    pub clock_guard: Arc<ClockGuard>,
}

impl TopicReaders {
    /// Every reader of a topic, those that its policy ignores too.
    pub fn all(&self, topic: &TopicState) -> Vec<Reader> {
        self.under(topic, &topic.record.readers, self.clock_guard.now_for_verdict())
    }

    /// The same with the readers that another policy declares, where they are at `now_ms`.
    pub fn under(&self, topic: &TopicState, policy: &ReadersPolicy, now_ms: i64) -> Vec<Reader> {
        let mut readers = self.observed(topic);
        readers.extend(declared::readers(topic, policy, now_ms));
        readers
    }

    /// Those that are known by their commits, subscriptions and fetches.
    pub fn observed(&self, topic: &TopicState) -> Vec<Reader> {
        let record = &topic.record;
        self.groups.readers(&record.name, record.id, record.partitions)
    }

    pub fn counted(&self, topic: &TopicState) -> Vec<CountedReader> {
        counted_readers(self.all(topic), &topic.record.readers)
    }
}

/// How long a reader may stop on a partition before it loses a record, by age or by size at the present rate of
/// growth; `None` where it does not read the partition, or its position is unknown.
pub(crate) fn headroom_of(
    topic: &TopicState,
    partition: i32,
    reader: &Reader,
    now_ms: i64,
) -> Option<Headroom> {
    let log = topic.log(partition)?;
    // While part of a change is in force, nothing unread is deleted that the settings before it keep.
    let rules = match &topic.record.before {
        Some(before) => Rules::from(&before.settings(partition).ok()?),
        None => Rules::from(&*log.settings()),
    };
    let headroom = log.with_pass_view(now_ms, |view| {
        let counted_position = CountedPosition::of(reader.position(partition).state, false, view.log_end)?;
        if counted_position.is_unknown() {
            return None;
        }
        Some(view.headroom(&rules, counted_position.next_offset(view.log_start)))
    })?;
    let bytes_per_second = headroom.bytes.map_or(0, |_| log.bytes_per_second());
    Some(Headroom {
        ms: headroom.time_left(bytes_per_second).map(|(ms, _)| ms),
        ..headroom
    })
}
