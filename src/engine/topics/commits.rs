//! Committed positions as the logs of a topic place them: past gaps, and also where the commit has expired.
use std::ops::Range;
use std::sync::Arc;

use tidemark_broker::groups::Groups;
use tidemark_broker::groups::coordinator::readers::GroupReader;
use tidemark_core::contract::ReadersPolicy;
use tidemark_core::positions::recall_expired;
use tidemark_core::retention::{Position, PositionState, Reader};

use crate::topics::catalog::TopicState;

/// The groups that count on a topic by a commit, present or expired. They will want new partitions too.
pub(super) fn groups_with_positions(groups: &Groups, topic: &TopicState) -> Vec<Arc<str>> {
    let record = &topic.record;
    // Which groups are required or ignored can change afterwards.
    let policy = ReadersPolicy {
        commit_last_read: record.readers.commit_last_read.clone(),
        ..ReadersPolicy::default()
    };
    let readers = as_counted(&groups.groups_on(&record.name), topic, &policy).into_iter();
    let counts = |position: &Position| position.is_gone() || matches!(position.state, PositionState::At(_));
    let counted = readers.filter(|reader| reader.positions.iter().any(counts));
    counted.map(|reader| reader.name).collect()
}

/// These groups of a topic where `policy` has them count, also at their expired positions.
pub(crate) fn as_counted(groups: &[GroupReader], topic: &TopicState, policy: &ReadersPolicy) -> Vec<Reader> {
    let record = &topic.record;
    let mut readers = Vec::from_iter(
        groups
            .iter()
            .map(|group| group.reader(record.id, record.partitions)),
    );
    cross_gaps(&mut readers, topic, policy);
    recall_expired(&mut readers, policy, |partition| offsets(topic, partition));
    readers
}

/// Moves each position in a gap to where its reader reads on.
pub(crate) fn cross_gaps(readers: &mut [Reader], topic: &TopicState, policy: &ReadersPolicy) {
    for (partition, log) in topic.logs() {
        log.with_profile(|profile, bounds| {
            profile
                .gaps
                .move_readers(readers, policy, partition, bounds.log_start..bounds.log_end)
        });
    }
}

/// The offsets of a log from its start to its end; `None` while it is offline.
pub(crate) fn offsets(topic: &TopicState, partition: i32) -> Option<Range<i64>> {
    let bounds = topic.log(partition)?.bounds();
    Some(bounds.log_start..bounds.log_end)
}
