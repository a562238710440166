//! Stores what a cluster does not store about the topics that are managed on it.
use std::collections::BTreeMap;
use std::fmt::Debug;
use std::path::Path;
use std::sync::Arc;
use std::sync::OnceLock;

use futures::FutureExt as _;
use futures::future::BoxFuture;
use tidemark_core::contract::{Owner, ReadersPolicy, Verdict};
use tidemark_core::remembered::Remembered;
use tidemark_log::store::{Batch, Store, StoreError, Table, format};

use super::record::TopicRecord;
use super::state::TopicStates;
use super::stored::StoredTopic;

/// What must outlast the process cannot be stored, or read back.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct NotDurable(pub String);

impl From<StoreError> for NotDurable {
    fn from(error: StoreError) -> Self {
        Self(error.to_string())
    }
}

/// Where the managed topics of a cluster are stored. What is stored is durable when a call returns.
pub trait DurableTopics: Debug + Send + Sync {
    /// Stores the id of the cluster.
    fn pin<'a>(&'a self, cluster_id: &'a str) -> BoxFuture<'a, Result<(), NotDurable>>;

    /// Replaces what is stored of a topic; `None` is none.
    fn store<'a>(
        &'a self,
        topic: &'a str,
        before: Option<&'a TopicRecord>,
        after: Option<&'a TopicRecord>,
    ) -> BoxFuture<'a, Result<(), NotDurable>>;
}

/// The managed topics of one cluster.
#[derive(Debug)]
pub struct TopicRecords {
    durable: Box<dyn DurableTopics>,
    cluster_id: OnceLock<String>,
    pub(crate) states: TopicStates,
}

const CLUSTER_ID: &[u8] = b"cluster-id";

impl TopicRecords {
    /// Topics that are stored in `durable`, of the cluster with this id if that is known already.
    pub fn new(durable: Box<dyn DurableTopics>, cluster_id: Option<String>) -> Self {
        Self {
            durable,
            cluster_id: cluster_id.map(OnceLock::from).unwrap_or_default(),
            states: TopicStates::default(),
        }
    }

    /// Returns topics that are stored nowhere, of the cluster with this id if that is known.
    pub fn in_memory(cluster_id: Option<String>) -> Self {
        Self::new(Box::new(Unstored(Ok(()))), cluster_id)
    }

    /// Topics in a file, which is created if it is not there.
    ///
    /// # Errors
    /// When another process has it open, or it is damaged.
    pub fn open(path: &Path) -> Result<Self, StoreError> {
        let store = Store::open(path)?;
        let known = store.get(Table::Engine, CLUSTER_ID)?;
        let known = known.map(|id| String::from_utf8_lossy(&id).into_owned());
        let opened = Self::new(Box::new(store.clone()), known);
        for (name, text) in store.scan(Table::Topics)? {
            let topic: StoredTopic = serde_json::from_slice(&text).map_err(|error| {
                let path = path.to_owned();
                match format::unknown_content(&error) {
                    Some(reason) => StoreError::Newer { path, reason },
                    None => StoreError::Unreadable {
                        path,
                        reason: error.to_string(),
                    },
                }
            })?;
            opened.restore(&String::from_utf8_lossy(&name), topic.into());
        }
        Ok(opened)
    }

    /// Whether these are topics of the cluster with this id. The first one that is asked about is it from
    /// then on.
    ///
    /// # Errors
    /// When the id cannot be stored.
    pub async fn is_about(&self, cluster_id: &str) -> Result<bool, NotDurable> {
        if let Some(known) = self.cluster_id.get() {
            return Ok(known == cluster_id);
        }
        self.durable.pin(cluster_id).await?;
        Ok(self.cluster_id.get_or_init(|| cluster_id.to_owned()) == cluster_id)
    }

    /// The id of the cluster that they are on, once that is known.
    pub fn cluster_id(&self) -> Option<String> {
        self.cluster_id.get().cloned()
    }

    /// The record of a topic; an empty one where there is none.
    pub fn get(&self, topic: &str) -> Arc<TopicRecord> {
        self.find(topic).unwrap_or_default()
    }

    /// Replaces the record of a topic by one that was read from its store, in memory.
    pub fn restore(&self, topic: &str, record: TopicRecord) {
        self.set(topic, Some(record));
    }

    /// Forgets a topic, in memory.
    pub fn forget(&self, topic: &str) {
        self.set(topic, None);
    }

    /// Keeps a topic for its owner, which no longer exists. A pending change is dropped; one that is being
    /// verified is still ended.
    pub fn release(&self, topic: &str) {
        self.edit(topic, |record| {
            if record.owner().is_some() {
                record.retain();
            }
        });
    }

    /// Replaces the guard's settings of a topic of this owner, in memory.
    pub fn set_readers(&self, topic: &str, owner: &Owner, readers: ReadersPolicy) {
        self.edit(topic, |record| {
            if record.owner() == Some(owner) {
                record.set_readers(readers);
            }
        });
    }

    /// Notes in memory the `minAge` that a topic had under its former owner.
    pub fn inherit_min_age(&self, topic: &str, former_ms: Option<i64>) {
        self.edit(topic, |record| {
            record.remembered.min_age_ms = record.remembered.min_age_ms.max(former_ms)
        });
    }

    /// Keeps the positions of groups in memory for the next resource of a topic that no Topic guards, with the part of
    /// `policy` by which they are read.
    pub(crate) fn keep_positions(&self, topic: &str, policy: &ReadersPolicy, positions: Remembered) {
        self.states.update(topic, |state| {
            let record = state.record.get_or_insert_default();
            if record.guarded_for().is_none() {
                let record = Arc::make_mut(record);
                record.set_readers(ReadersPolicy {
                    min_age_ms: record.policy.readers.min_age_ms,
                    declared: Vec::new(),
                    ..policy.clone()
                });
                record.remembered = std::mem::take(&mut record.remembered).with_positions_of(positions);
            }
        });
    }

    /// Replaces the verdict on the pending change of a topic, in memory.
    pub(crate) fn set_pending_verdict(&self, topic: &str, verdict: Verdict) {
        self.edit(topic, |record| record.change.set_verdict(verdict));
    }

    /// Forgets a topic unless it has an owner or a pending deletion, in memory.
    pub fn forget_unowned(&self, topic: &str) {
        self.states.update(topic, |state| {
            state.record.take_if(|record| record.guarded_for().is_none())
        });
    }

    /// Forgets a topic.
    ///
    /// # Errors
    /// When that cannot be stored.
    pub async fn remove(&self, topic: &str) -> Result<(), NotDurable> {
        self.write(topic, None).await
    }

    /// Stores the record of a topic; it is durable when this returns.
    ///
    /// # Errors
    /// When it cannot be stored.
    pub async fn store(&self, topic: &str, record: &TopicRecord) -> Result<(), NotDurable> {
        self.write(topic, Some(record)).await
    }

    async fn write(&self, topic: &str, record: Option<&TopicRecord>) -> Result<(), NotDurable> {
        let before = self.find(topic);
        self.durable.store(topic, before.as_deref(), record).await?;
        self.set(topic, record.cloned());
        Ok(())
    }

    fn set(&self, topic: &str, record: Option<TopicRecord>) {
        self.states
            .update(topic, |state| state.record = record.map(Arc::new));
        self.states.changed.notify_one();
    }

    /// A copy of the record of a topic, to be changed and stored.
    pub(crate) fn record(&self, topic: &str) -> TopicRecord {
        self.find(topic).as_deref().cloned().unwrap_or_default()
    }

    fn edit(&self, topic: &str, edit: impl FnOnce(&mut TopicRecord)) {
        self.states
            .update(topic, |state| state.record.as_mut().map(Arc::make_mut).map(edit));
        self.states.changed.notify_one();
    }

    pub(crate) fn find(&self, topic: &str) -> Option<Arc<TopicRecord>> {
        self.states.read(topic, |state| state.record.clone())
    }

    /// Every record, by topic.
    pub fn all(&self) -> BTreeMap<Arc<str>, Arc<TopicRecord>> {
        let states = self.states.lock();
        BTreeMap::from_iter(
            states
                .iter()
                .filter_map(|(topic, state)| Some((Arc::clone(topic), state.record.clone()?))),
        )
    }
}

impl DurableTopics for Store {
    fn pin<'a>(&'a self, cluster_id: &'a str) -> BoxFuture<'a, Result<(), NotDurable>> {
        let mut batch = Batch::new();
        batch.put(Table::Engine, CLUSTER_ID, cluster_id);
        async move { Ok(self.write(batch).await?) }.boxed()
    }

    fn store<'a>(
        &'a self,
        topic: &'a str,
        _: Option<&'a TopicRecord>,
        after: Option<&'a TopicRecord>,
    ) -> BoxFuture<'a, Result<(), NotDurable>> {
        let mut batch = Batch::new();
        match after {
            Some(record) => _ = batch.put_json(Table::Topics, topic, &StoredTopic::from(record)),
            None => _ = batch.remove(Table::Topics, topic),
        }
        async move { Ok(self.write(batch).await?) }.boxed()
    }
}

/// Stores nothing. A change stores its intent before it alters a topic, so none gets that far if that fails.
#[derive(Debug)]
pub(crate) struct Unstored(pub Result<(), NotDurable>);

impl DurableTopics for Unstored {
    fn pin<'a>(&'a self, _: &'a str) -> BoxFuture<'a, Result<(), NotDurable>> {
        Box::pin(async { Ok(()) })
    }

    fn store<'a>(
        &'a self,
        _: &'a str,
        _: Option<&'a TopicRecord>,
        _: Option<&'a TopicRecord>,
    ) -> BoxFuture<'a, Result<(), NotDurable>> {
        Box::pin(async { self.0.clone() })
    }
}
