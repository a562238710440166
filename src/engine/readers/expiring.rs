//! Stopped groups whose offsets will expire while they have records to read.
use std::sync::Arc;

use tidemark_core::contract::ReaderKind;
use tidemark_core::retention::{CountedReader, PositionState};
use tidemark_log::partition::PartitionLog;

use crate::readers::TopicReaders;
use crate::topics::catalog::TopicState;

impl TopicReaders {
    /// The names of the `counted` readers of a topic that are lasting but not required, have no members, and
    /// have not committed for half of the time after which offsets expire.
    pub fn expiring(&self, topic: &TopicState, counted: &[CountedReader], now_ms: i64) -> Vec<Arc<str>> {
        let stale_before_ms = now_ms.saturating_sub(self.offsets_retention_ms / 2);
        let is_stale = |counted: &&CountedReader| {
            let is_stale_on = |partition, log: &PartitionLog| {
                let position = counted.reader.position(partition);
                position.updated_ms < stale_before_ms
                    && matches!(position.state, PositionState::At(offset) if offset.max(log.log_start()) < log.data_end())
            };
            counted.reader.kind == ReaderKind::Group
                && !counted.required
                && counted.is_lasting()
                && topic.logs().any(|(partition, log)| is_stale_on(partition, log))
        };
        let stale = counted.iter().filter(is_stale);
        let mut names: Vec<Arc<str>> = stale.map(|counted| Arc::clone(&counted.reader.name)).collect();
        if !names.is_empty() {
            let groups = self.groups.groups_on(&topic.record.name);
            names.retain(|name| {
                let group = groups.iter().find(|group| group.group == *name);
                group.is_some_and(|group| !group.subscribed && !group.committed.is_empty())
            });
        }
        names
    }
}
