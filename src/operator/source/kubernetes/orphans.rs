//! Releases the topics of deleted Topics: their access rules and pending changes end, their data stays.
//!
//! A Topic with `deletionPolicy: Retain` has no finalizer, so no reconciliation follows its deletion, and it
//! can be deleted while no operator runs.
use std::sync::Arc;
use std::time::Duration;

use backon::BackoffBuilder as _;
use kube::runtime::watcher::Event;
use tidemark_core::contract::{DeleteTopic, DeletionPolicy, OwnedTopic, Owner};
use tidemark_core::storage::Backend;
use tidemark_resource::topic::Topic;

use super::Context;
use crate::backoff::doubling;
use crate::reconcile::{Existence, Owners as _};

/// Between two lists, so that many deletions share one.
const PAUSE: Duration = Duration::from_millis(500);
const MAX_BACKOFF: Duration = Duration::from_secs(30);

/// Wakes [`release_after_deletions`] on the events of a watch whose cache shows them already.
pub(super) fn on_deletions<S>(context: Arc<Context<S>>) -> impl Fn(&Event<Topic>) {
    move |event| {
        if matches!(event, Event::Delete(_) | Event::InitDone) {
            context.deleted.notify_one();
        }
    }
}

/// Runs for ever, whenever a Topic may have been deleted.
pub(super) async fn release_after_deletions<S: Backend>(context: &Context<S>) {
    loop {
        context.deleted.notified().await;
        // Jitter halves a delay at most, so none is shorter than the pause.
        let mut delays = doubling(PAUSE * 2, MAX_BACKOFF).build();
        let mut backoff = delays.next().unwrap_or(MAX_BACKOFF);
        while !release_orphans(context).await {
            tokio::select! {
                () = tokio::time::sleep(backoff) => backoff = delays.next().unwrap_or(MAX_BACKOFF),
                () = context.deleted.notified() => tokio::time::sleep(PAUSE).await,
            }
        }
        tokio::time::sleep(PAUSE).await;
    }
}

/// Returns whether no deleted Topic owns a topic any more.
async fn release_orphans<S: Backend>(context: &Context<S>) -> bool {
    // Every Topic reports an engine that does not answer.
    let Ok(owned) = context.reconciler.storage().owned_topics().await else {
        return false;
    };
    let mut failed = Vec::new();
    for OwnedTopic { topic, owner } in owned {
        if !context.is_cached(&owner)
            && let Err(error) = release(context, &topic, owner).await
        {
            failed.push((topic, error));
        }
    }
    if let Some((topic, error)) = failed.first() {
        let count = failed.len();
        tracing::warn!(
            topic,
            error,
            count,
            "cannot release topics whose Topic may be deleted"
        );
    }
    failed.is_empty()
}

/// Takes owner and access off the topic if the API server confirms that the owner is gone. Deletes no data.
async fn release<S: Backend>(context: &Context<S>, topic: &str, owner: Owner) -> Result<(), String> {
    match context.exists(&owner).await {
        Existence::Exists => return Ok(()),
        Existence::Unknown(error) => return Err(error),
        Existence::Gone | Existence::Moved => {}
    }
    // It may have begun a delay since the owners were listed, which this request would end.
    let storage = context.reconciler.storage();
    let found = storage.observe(topic).await.map_err(|error| error.to_string())?;
    if found.and_then(|found| found.owner).as_ref() != Some(&owner) {
        return Ok(());
    }
    let request = DeleteTopic {
        owner: owner.uid,
        policy: Some(DeletionPolicy::Retain),
        ..DeleteTopic::default()
    };
    let released = storage.delete(topic, &request).await;
    released.map(drop).map_err(|error| error.to_string())
}
