//! Ends the positions of readers that are gone and ignored. Their entries can then be removed, so that a reader which
//! returns is guarded again.
use tidemark_core::contract::EventKind;
use tidemark_core::positions::released_with_positions;
use tidemark_core::retention::{PositionState, Reader};

use super::watch::ReaderWatch;
use crate::readers::consumers;
use crate::topics::commits::as_counted;

/// Emits one event for each reader that would have counted. Blocks.
pub(crate) fn forget_ignored(watch: &ReaderWatch) {
    let topics = watch.catalog.snapshot();
    for topic in topics
        .iter()
        .filter(|topic| !topic.record.readers.ignored.is_empty())
    {
        let (record, policy) = (&topic.record, &topic.record.readers);
        let groups = watch
            .readers
            .groups
            .forget_expired(&record.name, |group| policy.ignores(group));
        let mut groups = as_counted(&groups, topic, policy);
        groups.retain(|group| group.positions.iter().any(|position| position.is_gone()));
        let consumers = consumers::forget_ignored_consumers(&watch.readers, topic);
        let consumers = consumers
            .iter()
            .map(|one| (one.kind, &*one.name, one.next_offsets()));
        let groups = groups
            .iter()
            .map(|group| (group.kind, &*group.name, gone_offsets(group)));
        for (kind, name, next) in groups.chain(consumers) {
            let message = released_with_positions(&record.name, (kind, name), next, policy);
            watch
                .events
                .emit(EventKind::Released, &record.name, record.owner.as_ref(), message);
        }
    }
}

/// By partition, the first unread offset of each position that is gone.
fn gone_offsets(group: &Reader) -> Vec<(i32, i64)> {
    let gone = (0..)
        .zip(&group.positions)
        .filter_map(|(partition, position)| match position.state {
            PositionState::Gone(next) => Some((partition, next)),
            _ => None,
        });
    gone.collect()
}
