//! The writes of `tidemark apply` that delete nothing and cannot be taken back: a new topic, and more partitions.
use std::sync::Arc;

use futures::future::BoxFuture;
use tidemark_core::contract::Verdict;
use tidemark_core::storage::StorageError;
use tidemark_log::fs::checkpoints::format_id;

use super::{ChangeEnd, OneChange, blocked_or_failed};
use crate::manage::{Manager, known_topic};
use crate::topic::record::TopicRecord;

/// Boxed without type parameters, so that the future is compiled in this crate.
#[inline(never)]
pub(super) fn add_once<'a>(manager: &'a Manager, change: &'a OneChange<'_>) -> BoxFuture<'a, ChangeEnd> {
    Box::pin(async move {
        let topic = &Arc::from(change.topic);
        let _lock = manager.cluster.lock(topic).await;
        let added = Box::pin(add(manager, topic, *change)).await;
        manager.cluster.topics().forget_unowned(topic);
        match added {
            Ok(verdict) => ChangeEnd::Decided(Box::new(verdict)),
            Err(error @ StorageError::Refused(_)) => blocked_or_failed(topic, error),
            Err(error) => ChangeEnd::Unverified(error),
        }
    })
}

async fn add(manager: &Manager, topic: &Arc<str>, change: OneChange<'_>) -> Result<Verdict, StorageError> {
    let cluster = &manager.cluster;
    let state = cluster.observer.fresh_state_with(topic).await?;
    let found = known_topic(&state, topic)?;
    let id = found.map(|found| format_id(found.id)).unwrap_or_default();
    if let Some(verdict) = change.replaced_by(&id) {
        return Ok(verdict);
    }
    cluster.mode.identify(cluster.client(), &state).await?;
    let Some(found) = found else {
        return manager
            .create(topic, &mut TopicRecord::default(), change.desired)
            .await;
    };
    let wanted = change.desired.partitions.unwrap_or(0);
    Ok(match manager.add_partitions(topic, found, wanted).await? {
        Some(why) => Verdict::blocked(why.reason, why.message),
        None => Verdict::applied(format!("{topic} has at least {wanted} partitions")),
    })
}
