//! Stops what the engine does by itself for a Topic whose declaration is not valid now.
//!
//! The topic is paused and not released: it keeps its readers and access rules, and the next apply goes on. A
//! Kafka cluster needs none of this, because it trims, and tries a pending change, only for a Topic that
//! `Backend::confirm_trim` has named.
use tidemark_core::contract::{DesiredTopic, Owner, ProblemCode};
use tidemark_core::spec_rules::StorageKind;
use tidemark_core::storage::{Backend, Storage, StorageError};
use tidemark_resource::desired;
use tidemark_resource::topic::Topic;

use crate::plan::frozen;

/// The name of the topic that a Topic has, which an edit of `spec.topicName` does not change.
pub(crate) fn owned_name(topic: &Topic) -> &str {
    let status = topic.status.as_ref();
    let owned = status.and_then(|status| status.topic_name.as_deref());
    owned.unwrap_or_else(|| topic.topic_name())
}

/// Applies the raises that a Topic declares, unless it is invalid, paused or being deleted. Returns whether settings
/// have changed.
pub(crate) async fn raise(storage: &impl Storage, topic: &Topic, us: &Owner) -> Result<bool, StorageError> {
    let declares = topic.metadata.deletion_timestamp.is_none() && !topic.is_paused();
    match desired::checked(topic, us.clone()) {
        Ok(desired) if declares => storage.raise(topic.topic_name(), &desired).await,
        _ => Ok(false),
    }
}

/// Pauses trim and a pending change of settings, and adds what the spec says to protect records: Kafka clients are held
/// to that too. `false` where the resource `uid` owns no topic of the engine.
pub(crate) async fn suspend(storage: &impl Backend, topic: &Topic, uid: &str) -> Result<bool, StorageError> {
    let name = owned_name(topic);
    let Some(found) = storage.state(name).await? else {
        return Ok(false);
    };
    let Some(owner) = found.owner.as_ref().filter(|owner| owner.uid == uid) else {
        return Ok(false);
    };
    if storage.kind() == StorageKind::Kafka {
        return Ok(false);
    }
    let applied = &found.readers_policy;
    let declared = desired::readers_of_deletion(topic, owner, applied);
    let readers = declared.map_or_else(
        |_| applied.clone(),
        |declared| applied.clone().stricter(&declared),
    );
    if found.paused && readers == *applied {
        return Ok(true);
    }
    let mut desired = DesiredTopic {
        request_id: uuid::Uuid::new_v4().to_string(),
        readers,
        ..frozen(owner, &found)
    };
    match storage.apply(name, &desired).await {
        // The trim is below this `minAge`, or a Kafka client has set a `retention.ms` that it does not go with.
        Err(error) if error.code() == Some(ProblemCode::Invalid) => {
            desired.trim = None;
            storage.apply(name, &desired).await?
        }
        answer => answer?,
    };
    Ok(true)
}
