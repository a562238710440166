//! Events of storage, and the Topics that they wake.
use std::sync::Arc;
use std::time::{Duration, Instant};

use futures::StreamExt as _;
use futures::channel::mpsc::UnboundedReceiver;
use kube::runtime::reflector::{ObjectRef, Store};
use tidemark_core::contract::{EngineEvent, EventKind};
use tidemark_core::storage::Backend;
use tidemark_resource::manifest::Key;
use tidemark_resource::topic::Topic;

use super::Context;
use crate::cluster::ClusterEvent;
use crate::events;
use crate::source::RESTARTS_WITHIN;

/// Reconciles the Topics that a deleted one may have blocked.
pub(super) fn wake_blocked<S>(context: &Context<S>, store: &Store<Topic>) {
    wake(
        context,
        context.index.in_conflict(std::slice::from_ref(store)),
        |_| true,
    );
}

/// Reconciles the Topics that events of the engine name; all of them after a reconnection, and while the
/// engine does not answer. The stores must be ready, or the events of the engine's start would find no Topic.
pub(super) async fn listen<S: Backend>(context: &Context<S>) {
    let mut lost = Instant::now();
    let mut wake_at = lost + RESTARTS_WITHIN;
    loop {
        match context.reconciler.storage().watch_unreported().await {
            Ok(mut events) => {
                wake(context, all(context.stores()), |topic| {
                    topic.spec.cluster_ref.is_none()
                });
                while let Some(Ok(event)) = events.next().await {
                    context.metrics.engine_events.inc();
                    handle(context, None, &event).await;
                }
                lost = Instant::now();
                wake_at = lost + RESTARTS_WITHIN;
            }
            // Repeated every 30 s: a Topic reconciled while the engine answered briefly would report `Ready`
            // until the next resync.
            Err(error) if Instant::now() >= wake_at => {
                tracing::warn!(%error, "engine is unreachable");
                wake(context, all(context.stores()), |topic| {
                    topic.spec.cluster_ref.is_none()
                });
                wake_at = Instant::now() + Duration::from_secs(30);
            }
            Err(_) => {}
        }
        let soon = lost.elapsed() < Duration::from_secs(5);
        tokio::time::sleep(Duration::from_millis(if soon { 500 } else { 3_000 })).await;
    }
}

/// Reconciles the Topics that events of Kafka clusters name.
pub(super) async fn listen_to_clusters<S: Backend>(
    context: &Context<S>,
    mut events: UnboundedReceiver<ClusterEvent>,
) {
    while let Some((cluster, event)) = events.next().await {
        handle(context, Some(&cluster), &event).await;
    }
}

/// Handles an event of the engine, or of this cluster.
async fn handle<S: Backend>(context: &Context<S>, cluster: Option<&Key>, event: &EngineEvent) {
    let stores = context.stores();
    let is_there = |topic: &Topic| topic.cluster().as_ref() == cluster;
    let named = match event.topic.as_str() {
        "" => all(stores),
        name => context.index.declaring(name, stores),
    };
    wake(context, named, is_there);
    if matches!(event.kind, EventKind::TopicDeleted | EventKind::TopicChanged) {
        wake(context, context.index.in_conflict(stores), is_there);
    }
    let Some(reported) = events::of_engine(event) else {
        return;
    };
    let owned = match &event.owner {
        Some(owner) => context.cached(owner),
        None => {
            let declaring = context.index.declaring(&event.topic, stores);
            declaring.into_iter().find(|topic| is_there(topic))
        }
    };
    if let Some(topic) = owned {
        context.events.publish(&topic, &reported).await;
    }
}

fn all(stores: &[Store<Topic>]) -> Vec<Arc<Topic>> {
    stores.iter().flat_map(Store::state).collect()
}

fn wake<S>(context: &Context<S>, topics: Vec<Arc<Topic>>, wanted: impl Fn(&Topic) -> bool) {
    for topic in topics.into_iter().filter(|topic| wanted(topic)) {
        let _ended = context.wake.unbounded_send(ObjectRef::from_obj(&*topic));
    }
}
