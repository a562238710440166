//! What a cluster does not store about the topics that are managed on it.
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Debug;
use std::path::Path;

use futures::FutureExt as _;
use futures::future::BoxFuture;
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use tidemark_core::contract::{
    ChangeHistory, DeletionPolicy, OwnedTopic, Owner, PendingChange, ReadersPolicy, SettingChange,
    TrimPolicy, Verdict,
};
use tidemark_core::keys::effects::{LIMIT_KEYS, decide_alike, is_deciding, keeps_as_long};
use tidemark_core::note::Note;
use tidemark_core::reason::Reason;
use tidemark_core::remembered::Remembered;
use tidemark_core::settings::Overrides;
use tidemark_log::store::{Batch, Store, StoreError, Table, format};

/// A topic of a cluster as its Topic resource has it.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct ManagedTopic {
    /// The resource that declares it.
    pub owner: Option<Owner>,
    /// The deleted resource that it was kept for.
    pub retained_for: Option<Owner>,
    /// The guard's settings.
    pub readers: ReadersPolicy,
    /// `spec.trim`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub trim: Option<TrimPolicy>,
    /// `spec.maxAge`, ms.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub max_age_ms: Option<i64>,
    /// What becomes of the data when the resource is deleted.
    pub deletion_policy: DeletionPolicy,
    /// `spec.deletionDelay`, ms.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub deletion_delay_ms: Option<i64>,
    /// From when on it is to be deleted for `retained_for`, ms.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub deletion_due_ms: Option<i64>,
    /// Whether a pending change stays pending when no reader blocks it.
    pub paused: bool,
    /// The overrides that the resource made. What others made is left alone.
    pub owned_keys: BTreeSet<String>,
    /// The change that a reader blocks.
    pub pending: Option<PendingChange>,
    /// The part of a pending change that is in force (`onLoss: Clamp`).
    pub clamped: Option<ClampedLimits>,
    /// A change that may be in force although it was not verified.
    pub note: Option<Note>,
    /// When settings last came into force, ms.
    pub last_applied_ms: Option<i64>,
    /// Since when every reader has read everything, ms, while the topic is being deleted.
    pub read_to_end_since_ms: Option<i64>,
    /// The deletion that waits, as of its last check.
    #[serde(skip)]
    pub deletion: Option<PendingChange>,
    /// Why the pending change was last reported as blocked.
    #[serde(skip)]
    pub reported: Option<Reason>,
    /// The history of the change that is being checked.
    #[serde(skip)]
    pub history: ChangeHistory,
    /// What the cluster may forget.
    pub remembered: Remembered,
}

/// Limits that lie between those before a change and the declared ones.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct ClampedLimits {
    /// When they were last changed, ms.
    pub at_ms: i64,
    /// The overrides of limits before the change: none is raised beyond them.
    pub before: Overrides,
}

impl ManagedTopic {
    /// The guard's settings for the change that is being checked.
    pub(crate) fn policy(&self) -> ReadersPolicy {
        self.readers.with_history(self.history)
    }

    /// Whether the limits of these settings are pending, and were blocked for want of a reader.
    pub(crate) fn awaits_reader(&self, declared: &Overrides) -> bool {
        self.remembered.change_awaits_reader
            && self
                .pending
                .as_ref()
                .is_some_and(|pending| decide_alike(&pending.config, declared))
    }

    /// The resource on whose terms it is guarded: its owner, or the one whose deletion of it is pending.
    pub fn guarded_for(&self) -> Option<&Owner> {
        let deleting = self.deletion_due_ms.and(self.retained_for.as_ref());
        self.owner.as_ref().or(deleting)
    }

    /// Returns the `minAge` that a declaration is compared with, ms. After a restart or an adoption, `readers` may
    /// already have a shorter one that no apply has reported.
    pub fn last_min_age_ms(&self) -> Option<i64> {
        self.readers.min_age_ms.max(self.remembered.min_age_ms)
    }

    /// Whether a change of its settings is pending, or was interrupted.
    pub fn is_unfinished(&self) -> bool {
        let pending = self.pending.as_ref().is_some_and(|pending| !pending.deletion);
        (pending && !self.paused) || self.note.is_some()
    }

    /// Whether limits of a clamp are in force that nothing adjusts any more.
    pub fn has_stale_clamp(&self) -> bool {
        let reason = self.pending.as_ref().map(|pending| pending.verdict.reason);
        self.clamped.is_some() && reason != Some(Reason::Clamped) && !(self.paused && self.owner.is_some())
    }

    /// These declared settings are in force.
    pub fn own(&mut self, declared: &Overrides) {
        self.owned_keys = declared.keys().cloned().collect();
        self.remembered.applied = declared.clone();
        self.remembered.applied.retain(|key, _| is_deciding(key));
    }

    /// The overrides that a topic with the `present` ones would have if nobody else had changed them.
    pub fn as_left(&self, present: &Overrides) -> Overrides {
        let mut left = present.clone();
        if self.guarded_for().is_some() && !self.paused && self.note.is_none() {
            // Only a blocked change says what the limits of a clamp were, or a key that it adds.
            let blocked = self.pending.iter().flat_map(|pending| &pending.verdict.changes);
            for SettingChange { key, from, to, .. } in blocked {
                if present.get(key) == Some(to)
                    && !from.is_empty()
                    && !keeps_as_long(key, Some(from), Some(to))
                {
                    left.insert(key.clone(), from.clone());
                }
            }
            let applied = self.remembered.applied.clone().into_iter();
            left.extend(
                applied.filter(|(key, _)| self.clamped.is_none() || !LIMIT_KEYS.contains(&key.as_str())),
            );
        }
        left
    }

    /// The overrides after an apply of `declared` to a topic that has `overrides`: a key that was declared
    /// and is no longer goes.
    pub fn overrides_after(&self, overrides: &Overrides, declared: &Overrides) -> Overrides {
        let mut after = overrides.clone();
        after.retain(|key, _| !self.owned_keys.contains(key));
        after.extend(declared.clone());
        after
    }
}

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
        before: Option<&'a ManagedTopic>,
        after: Option<&'a ManagedTopic>,
    ) -> BoxFuture<'a, Result<(), NotDurable>>;
}

/// The managed topics of one cluster.
#[derive(Debug)]
pub struct ManagedTopics {
    durable: Box<dyn DurableTopics>,
    cluster_id: Mutex<Option<String>>,
    topics: Mutex<BTreeMap<String, ManagedTopic>>,
}

const CLUSTER_ID: &[u8] = b"cluster-id";

impl ManagedTopics {
    /// Topics that are stored in `durable`, of the cluster with this id if that is known already.
    pub fn new(durable: Box<dyn DurableTopics>, cluster_id: Option<String>) -> Self {
        Self {
            durable,
            cluster_id: Mutex::new(cluster_id),
            topics: Mutex::default(),
        }
    }

    /// Returns topics that are stored nowhere, of the cluster with this id if that is known.
    pub fn in_memory(cluster_id: Option<String>) -> Self {
        Self::new(Box::new(InMemory), cluster_id)
    }

    /// Topics in a file, which is created if it is not there.
    ///
    /// # Errors
    /// When another process has it open, or it is damaged.
    pub fn open(path: &Path) -> Result<Self, StoreError> {
        let store = Store::open(path)?;
        let known = store.get(Table::Engine, CLUSTER_ID)?;
        let mut topics = BTreeMap::new();
        for (name, text) in store.scan(Table::Topics)? {
            let topic = serde_json::from_slice(&text).map_err(|error| {
                let path = path.to_owned();
                match format::unknown_content(&error) {
                    Some(reason) => StoreError::Newer { path, reason },
                    None => StoreError::Unreadable {
                        path,
                        reason: error.to_string(),
                    },
                }
            })?;
            topics.insert(String::from_utf8_lossy(&name).into_owned(), topic);
        }
        let known = known.map(|id| String::from_utf8_lossy(&id).into_owned());
        let opened = Self::new(Box::new(store), known);
        *opened.topics.lock() = topics;
        Ok(opened)
    }

    /// Whether these are topics of the cluster with this id. The first one that is asked about is it from
    /// then on.
    ///
    /// # Errors
    /// When the id cannot be stored.
    pub async fn is_about(&self, cluster_id: &str) -> Result<bool, NotDurable> {
        if let Some(known) = &*self.cluster_id.lock() {
            return Ok(known == cluster_id);
        }
        self.durable.pin(cluster_id).await?;
        *self.cluster_id.lock() = Some(cluster_id.to_owned());
        Ok(true)
    }

    /// The id of the cluster that they are on, once that is known.
    pub fn cluster_id(&self) -> Option<String> {
        self.cluster_id.lock().clone()
    }

    /// A topic; a new one where there is none of this name.
    pub fn get(&self, topic: &str) -> ManagedTopic {
        self.topics.lock().get(topic).cloned().unwrap_or_default()
    }

    /// Whether anything is known of a topic.
    pub(crate) fn contains(&self, topic: &str) -> bool {
        self.topics.lock().contains_key(topic)
    }

    /// The settings that a resource has set on any topic.
    pub(crate) fn owned_keys(&self) -> BTreeSet<String> {
        let topics = self.topics.lock();
        topics
            .values()
            .flat_map(|topic| &topic.owned_keys)
            .cloned()
            .collect()
    }

    /// The topics whose deletion is due at `now_ms`, each with its former owner.
    pub(crate) fn due_deletions(&self, now_ms: i64) -> Vec<OwnedTopic> {
        let topics = self.topics.lock();
        let is_due = |managed: &ManagedTopic| managed.deletion_due_ms.is_some_and(|due_ms| due_ms <= now_ms);
        let due = topics.iter().filter(|(_, managed)| is_due(managed));
        due.filter_map(|(topic, managed)| {
            Some(OwnedTopic {
                topic: topic.clone(),
                owner: managed.retained_for.clone()?,
            })
        })
        .collect()
    }

    /// Every topic by name.
    pub fn all(&self) -> Vec<(String, ManagedTopic)> {
        let topics = self.topics.lock();
        topics
            .iter()
            .map(|(name, topic)| (name.clone(), topic.clone()))
            .collect()
    }

    /// Stores a topic; it is durable when this returns.
    ///
    /// # Errors
    /// When it cannot be stored.
    pub async fn put(&self, topic: &str, managed: &ManagedTopic) -> Result<(), NotDurable> {
        let before = self.topics.lock().get(topic).cloned();
        self.durable.store(topic, before.as_ref(), Some(managed)).await?;
        self.recall(topic, managed.clone());
        Ok(())
    }

    /// Takes a topic over from what is stored of it.
    pub fn recall(&self, topic: &str, managed: ManagedTopic) {
        self.topics.lock().insert(topic.to_owned(), managed);
    }

    /// Keeps a topic for its owner, which no longer exists. A pending change is dropped; one that is being
    /// verified is still ended.
    pub fn release(&self, topic: &str) {
        if let Some(managed) = self.topics.lock().get_mut(topic)
            && let Some(owner) = managed.owner.take()
        {
            (managed.retained_for, managed.pending) = (Some(owner), None);
        }
    }

    /// Replaces the guard's settings of a topic of this owner, in memory.
    pub fn set_readers(&self, topic: &str, owner: &Owner, readers: ReadersPolicy) {
        let mut topics = self.topics.lock();
        if let Some(managed) = topics
            .get_mut(topic)
            .filter(|managed| managed.owner.as_ref() == Some(owner))
        {
            managed.readers = readers;
        }
    }

    /// Notes in memory the `minAge` that a topic had under its former owner.
    pub fn inherit_min_age(&self, topic: &str, former_ms: Option<i64>) {
        if let Some(managed) = self.topics.lock().get_mut(topic) {
            managed.remembered.min_age_ms = managed.remembered.min_age_ms.max(former_ms);
        }
    }

    /// Replaces the verdict on the pending change of a topic, in memory.
    pub fn set_pending_verdict(&self, topic: &str, verdict: Verdict) {
        let mut topics = self.topics.lock();
        if let Some(pending) = topics.get_mut(topic).and_then(|managed| managed.pending.as_mut()) {
            pending.verdict = verdict;
        }
    }

    /// Forgets a topic unless it has an owner or a pending deletion, in memory.
    pub fn forget_unowned(&self, topic: &str) {
        let mut topics = self.topics.lock();
        if topics
            .get(topic)
            .is_some_and(|managed| managed.guarded_for().is_none())
        {
            topics.remove(topic);
        }
    }

    /// Forgets a topic.
    ///
    /// # Errors
    /// When that cannot be stored.
    pub async fn remove(&self, topic: &str) -> Result<(), NotDurable> {
        let before = self.topics.lock().get(topic).cloned();
        self.durable.store(topic, before.as_ref(), None).await?;
        self.topics.lock().remove(topic);
        Ok(())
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
        _: Option<&'a ManagedTopic>,
        after: Option<&'a ManagedTopic>,
    ) -> BoxFuture<'a, Result<(), NotDurable>> {
        let mut batch = Batch::new();
        match after {
            Some(managed) => _ = batch.put_json(Table::Topics, topic, managed),
            None => _ = batch.remove(Table::Topics, topic),
        }
        async move { Ok(self.write(batch).await?) }.boxed()
    }
}

/// Stores nothing. A change stores its intent before it alters a topic, so none gets that far.
#[derive(Debug)]
pub(crate) struct NoRecords;

impl DurableTopics for NoRecords {
    fn pin<'a>(&'a self, _: &'a str) -> BoxFuture<'a, Result<(), NotDurable>> {
        Box::pin(async { Ok(()) })
    }

    fn store<'a>(
        &'a self,
        _: &'a str,
        _: Option<&'a ManagedTopic>,
        _: Option<&'a ManagedTopic>,
    ) -> BoxFuture<'a, Result<(), NotDurable>> {
        Box::pin(async { Err(NotDurable("this process only reads".to_owned())) })
    }
}

/// Stores nothing, and lets a change go on.
#[derive(Debug)]
struct InMemory;

impl DurableTopics for InMemory {
    fn pin<'a>(&'a self, _: &'a str) -> BoxFuture<'a, Result<(), NotDurable>> {
        Box::pin(async { Ok(()) })
    }

    fn store<'a>(
        &'a self,
        _: &'a str,
        _: Option<&'a ManagedTopic>,
        _: Option<&'a ManagedTopic>,
    ) -> BoxFuture<'a, Result<(), NotDurable>> {
        Box::pin(async { Ok(()) })
    }
}
