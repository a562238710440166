//! Answers questions about a topic from a copy of its record. Whoever asks can thus supply the record, and still
//! cannot change what the manager knows.
use std::sync::Arc;

use futures::future::BoxFuture;
use futures::stream::BoxStream;
use tidemark_core::contract::{DeleteTopic, DesiredTopic, EngineEvent, ObservedTopic, Verdict};
use tidemark_core::reason::Reason;
use tidemark_core::storage::{Storage, StorageError};
use tidemark_kafka_client::ClusterClient;

use super::observed::Sizes;
use super::{ClusterStorage, Manager, deletion};
use crate::topic::record::TopicRecord;

/// A cluster on which the topic that is asked about has this record. It answers plans and dry runs only.
#[derive(Debug)]
pub struct TopicCopy<C> {
    storage: Arc<ClusterStorage<C>>,
    record: TopicRecord,
}

impl<C> TopicCopy<C> {
    pub fn new(storage: Arc<ClusterStorage<C>>, record: TopicRecord) -> Self {
        Self { storage, record }
    }
}

type Answer<'a, T> = BoxFuture<'a, Result<T, StorageError>>;

// These are boxed without type parameters, so that the futures are compiled in this crate.
#[inline(never)]
fn observe_copy<'a>(
    manager: &'a Manager,
    topic: &'a str,
    record: &'a TopicRecord,
) -> Answer<'a, Option<ObservedTopic>> {
    Box::pin(async move {
        let topic = &Arc::from(topic);
        let state = manager.cluster.observer.state_with(topic).await?;
        manager.observed_with(&state, topic, record, Sizes::Omitted).await
    })
}

#[inline(never)]
fn plan_copy<'a>(
    manager: &'a Manager,
    topic: &'a str,
    desired: &'a DesiredTopic,
    record: &'a TopicRecord,
) -> Answer<'a, Verdict> {
    Box::pin(manager.plan_with(topic, desired, Some(record)))
}

#[inline(never)]
fn delete_copy<'a>(
    manager: &'a Manager,
    topic: &'a str,
    request: &'a DeleteTopic,
    record: &'a TopicRecord,
) -> Answer<'a, Verdict> {
    Box::pin(deletion::delete(&manager.cluster, topic, request, Some(record)))
}

fn read_only() -> StorageError {
    StorageError::refused_for(Reason::ObserveOnly, "a copy of a topic only answers questions")
}

impl<C: ClusterClient> Storage for TopicCopy<C> {
    const NAME: &'static str = <ClusterStorage<C> as Storage>::NAME;

    /// The topic without sizes, and without the figures of trim and `maxAge`, whose reading is remembered.
    async fn observe(&self, topic: &str) -> Result<Option<ObservedTopic>, StorageError> {
        observe_copy(&self.storage.manager, topic, &self.record).await
    }

    async fn plan(&self, topic: &str, desired: &DesiredTopic) -> Result<Verdict, StorageError> {
        plan_copy(&self.storage.manager, topic, desired, &self.record).await
    }

    async fn apply(&self, _: &str, _: &DesiredTopic) -> Result<Verdict, StorageError> {
        Err(read_only())
    }

    async fn delete(&self, topic: &str, request: &DeleteTopic) -> Result<Verdict, StorageError> {
        if !request.dry_run {
            return Err(read_only());
        }
        delete_copy(&self.storage.manager, topic, request, &self.record).await
    }

    async fn watch(&self) -> Result<BoxStream<'static, Result<EngineEvent, StorageError>>, StorageError> {
        Err(read_only())
    }
}
