//! What clients can do with the expired offsets that the coordinator remembers.
//!
//! Kafka forgets them, so a group that returns falls back to `auto.offset.reset`. It may then skip the very records
//! that a pending change keeps for it, and its next commit releases that change. Here the group goes on where it was,
//! unless a client has deleted it or its offsets.
use std::collections::BTreeSet;
use std::sync::Arc;

use tidemark_core::newtypes::TopicRef;

use super::Coordinator;
use crate::groups::offsets::position_key;
use crate::groups::record::{CommittedOffset, CoordinatorRecord, RemovalReason};

impl Coordinator {
    /// The expired commit at which a group goes on.
    pub(super) fn expired_offset(
        &self,
        group: &str,
        topic: &str,
        partition: i32,
    ) -> Option<&CommittedOffset> {
        let former = self.offsets.former(group, TopicRef(topic), partition)?;
        former.resumable_on(self.topics.by_name(topic)?.id)
    }

    /// Whether a client can delete the group or its offsets. That includes a gone group, which is not listed.
    pub(super) fn can_be_deleted(&self, group: &str) -> bool {
        self.groups.contains_key(group)
            || self.offsets.group(group).is_some()
            || self.offsets.former_topics(group).next().is_some()
    }

    /// The records that delete the expired offsets of a group on these partitions.
    pub(super) fn delete_expired(
        &self,
        group: &Arc<str>,
        topic: &Arc<str>,
        partitions: &BTreeSet<i32>,
    ) -> Vec<CoordinatorRecord> {
        let former = self
            .offsets
            .former_of(group, TopicRef(topic))
            .into_iter()
            .flatten();
        former
            .filter(|(partition, former)| {
                former.reason == RemovalReason::Expired && partitions.contains(partition)
            })
            .map(|(partition, _)| CoordinatorRecord::RemoveFormer {
                key: position_key(group, TopicRef(topic), *partition),
            })
            .collect()
    }
}

#[cfg(test)]
mod tests {
    use tidemark_core::retention::PositionState;
    use tidemark_protocol::error_code::ErrorCode;

    use crate::groups::harness::{Harness, commit_request};

    const DAY_MS: i64 = 86_400_000;

    /// The group `g` had committed 7 and 8 on two partitions of `orders`.
    fn with_gone_group() -> Harness {
        let mut harness = Harness::default();
        for (partition, offset) in [(0, 7), (1, 8)] {
            assert_eq!(
                harness.commit(commit_request("g", "orders", partition, offset)),
                None
            );
        }
        harness.advance(8 * DAY_MS);
        harness.expire();
        assert_eq!(harness.state("g"), None);
        harness.restarted()
    }

    fn fetched(harness: &Harness) -> [Option<i64>; 3] {
        [0, 1, 2].map(|partition| harness.fetched("g", "orders", partition))
    }

    #[test]
    fn a_group_that_returns_goes_on_and_counts_at_its_expired_offsets() {
        let mut harness = with_gone_group();
        assert_eq!(fetched(&harness), [Some(7), Some(8), None]);
        assert_eq!(harness.committed("g", "orders", 0), None);
        harness.stable("g", 1);
        assert_eq!(fetched(&harness), [Some(7), Some(8), None]);
        let id = harness.coordinator.topics.by_name("orders").unwrap().id;
        let reader = harness.coordinator.reader(&"g".into(), "orders").reader(id, 3);
        assert_eq!(
            [0, 1, 2].map(|partition| reader.position(partition).state),
            [
                PositionState::At(7),
                PositionState::At(8),
                PositionState::Assigned
            ]
        );
    }

    #[test]
    fn a_gone_group_that_is_deleted_starts_afresh() {
        let mut harness = with_gone_group();
        for result in [Ok(()), Err(ErrorCode::GroupIdNotFound)] {
            assert_eq!(
                harness.step(|coordinator, step| coordinator.delete_group("g", step)),
                result
            );
        }
        assert_eq!(fetched(&harness.restarted()), [None; 3]);
        assert_eq!(harness.coordinator.readers_of("orders"), []);
    }

    #[test]
    fn an_expired_offset_that_is_deleted_leaves_the_others() {
        let mut harness = with_gone_group();
        harness.delete_offsets("g", &[("orders", &[0])]).unwrap();
        assert_eq!(fetched(&harness.restarted()), [None, Some(8), None]);
    }

    #[test]
    fn an_expired_offset_ends_with_its_topic() {
        let mut harness = with_gone_group();
        harness.delete_topic("orders");
        assert_eq!(fetched(&harness), [None; 3]);
        harness.topic("orders", 77, 6);
        assert_eq!(fetched(&harness), [None; 3]);
    }
}
