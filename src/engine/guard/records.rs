//! What events say about the readers of a change that has taken effect.
use tidemark_core::contract::{EventKind, Verdict};
use tidemark_core::retention::released_by_absence;
use tidemark_core::trim::record_of_deletion;

use crate::readers::TopicReaders;
use crate::topics::catalog::TopicState;

/// The record of a topic that is about to be deleted: by which rule, past which readers, and what it holds.
pub(super) fn of_deletion(readers: &TopicReaders, topic: &TopicState, is_by_resource: bool) -> String {
    let by = match topic.record.owner.as_ref().or(topic.record.retained_for.as_ref()) {
        Some(owner) if is_by_resource => {
            format!(
                "with Topic {}/{} (deletionPolicy: Delete)",
                owner.namespace, owner.name
            )
        }
        _ => "by a Kafka client".to_owned(),
    };
    let logs = topic
        .logs()
        .map(|(partition, log)| (partition, log.log_start()..log.log_end()));
    record_of_deletion(&topic.record.name, &by, &readers.counted(topic), logs)
}

/// The event of a change that is applied because readers that had `blocked` it are gone.
pub(super) fn of_release(
    readers: &TopicReaders,
    topic: &TopicState,
    blocked: &Verdict,
) -> Option<(EventKind, String)> {
    let message = released_by_absence(
        &topic.record.name,
        blocked,
        &readers.counted(topic),
        &topic.record.readers,
    )?;
    Some((EventKind::Released, message))
}
