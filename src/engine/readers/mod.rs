//! The readers of topics: who counts, how long each may stop, and what is reported of them.
pub(crate) mod record_times;
pub(crate) mod watch;

use std::sync::Arc;

use tidemark_broker::groups::Groups;
use tidemark_core::retention::{CountedPosition, CountedReader, Headroom, Reader, Rules, counted_readers};

use crate::topics::catalog::TopicState;

/// Who reads a topic. The guard, passes, statuses, metrics and alerts all ask here.
#[derive(Debug, Clone)]
pub(crate) struct TopicReaders(pub Arc<Groups>);

impl TopicReaders {
    /// Every reader of a topic, those that its policy ignores too.
    pub fn all(&self, topic: &TopicState) -> Vec<Reader> {
        let record = &topic.record;
        self.0.readers(&record.name, record.id, record.partitions)
    }

    pub fn counted(&self, topic: &TopicState) -> Vec<CountedReader> {
        counted_readers(self.all(topic), &topic.record.readers)
    }
}

/// How long a reader may stop on a partition before it loses a record; `None` where it does not read the
/// partition, or its position is unknown.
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
    log.with_pass_view(now_ms, |view| {
        let counted_position = CountedPosition::of(reader.position(partition).state, false, view.log_end)?;
        if counted_position.is_unknown() {
            return None;
        }
        Some(view.headroom(&rules, counted_position.next_offset(view.log_start)))
    })
}
