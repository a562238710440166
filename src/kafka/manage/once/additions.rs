//! The writes of `tidemark apply` that delete nothing and cannot be taken back: a new topic, and more partitions.
use std::sync::Arc;

use futures::future::BoxFuture;
use tidemark_core::contract::Verdict;
use tidemark_core::names::format_id;
use tidemark_core::storage::StorageError;
use tokio::time::sleep;

use super::rules::PAUSE;
use super::{ChangeEnd, OneChange, blocked_or_failed};
use crate::manage::{Manager, known_topic};
use crate::topic::record::TopicRecord;

/// How often an addition that the brokers refuse is decided again.
const ATTEMPTS: u32 = 4;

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

/// Another client may make the same addition at the same moment. The brokers then refuse this one, and show the other a
/// little later. Their errors for that differ by version, so a refusal is final only once a fresh look has confirmed it.
async fn add(manager: &Manager, topic: &Arc<str>, change: OneChange<'_>) -> Result<Verdict, StorageError> {
    let mut attempts = 0;
    loop {
        match Box::pin(try_to_add(manager, topic, change)).await {
            Err(StorageError::Refused(_)) if attempts < ATTEMPTS => attempts += 1,
            ended => return ended,
        }
        manager.cluster.topics().forget_unowned(topic);
        sleep(PAUSE).await;
    }
}

async fn try_to_add(
    manager: &Manager,
    topic: &Arc<str>,
    change: OneChange<'_>,
) -> Result<Verdict, StorageError> {
    let cluster = &manager.cluster;
    let state = cluster.observer.fresh_state_with(topic).await?;
    let found = known_topic(&state, topic)?;
    if let Some(found) = found.filter(|_| change.topic_id.is_empty()) {
        let present = cluster.changing(topic).overrides().await?;
        return Ok(change.created_by_another(found.partitions.len(), &present));
    }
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
