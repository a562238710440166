//! Topics of an Apache Kafka cluster as a [`Storage`].
//!
//! The cluster is the truth about topics, settings and positions. Who declares a topic, and what is pending,
//! is kept in [`ManagedTopics`]. As on the engine, each call observes, decides in `decide`, which is pure, and
//! then acts. A topic has one change at a time; those of different topics run side by side and share their
//! requests.
mod changes;
mod clamp;
mod decide;
mod defaults;
mod drift;
mod errors;
mod events;
mod inspect;
mod lifetimes;
mod locks;
pub mod manifests;
mod mode;
mod other_writers;
mod poller;
mod queue;
mod reader_events;
mod states;
mod topics;

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::time::Duration;

use futures::stream::{self, BoxStream, StreamExt as _};
use parking_lot::Mutex;
use tidemark_core::contract::{
    DeleteTopic, DesiredTopic, EngineEvent, EventKind, ObservedTopic, Outcome, Owner, PendingChange,
    ReadersPolicy, Verdict,
};
use tidemark_core::event_history::EventHistory;
use tidemark_core::keys;
use tidemark_core::reason::Reason;
use tidemark_core::settings::Overrides;
use tidemark_core::telemetry::clock::Clock;
use tidemark_kafka::ClusterState;
use tidemark_kafka::apply::batching_client::BatchingClient;
use tidemark_kafka::apply::change::SharedPolls;
use tidemark_kafka::apply::managed::{ManagedTopic, ManagedTopics};
use tidemark_kafka::client::{ClusterClient, TopicMetadata};
use tidemark_kafka::exporter::metrics::ClusterMetrics;
use tidemark_kafka::observe::observed::observed;
use tidemark_kafka::planned::{TopicPlanner, review};
use tidemark_protocol::error_code::ErrorCode;
use tokio::sync::broadcast;

use self::changes::LoweringRun;
use self::decide::DeclaredSettings;
use self::defaults::BrokerDefaults;
use self::errors::refused_for;
use self::events::ClusterEvents;
use self::lifetimes::Lifetimes;
pub use self::lifetimes::{AnnotatedTopic, LifetimeReport};
use self::locks::TopicLocks;
use self::mode::ManagingMode;
use self::other_writers::{OtherWriters, Rival};
use self::poller::PolledTopic;
use self::queue::LoweringQueue;
use self::reader_events::ReaderEvents;
use self::states::StateCache;
use super::storage::{Storage, StorageError};
use crate::plan::DRIFT_REQUEST;

/// How often positions and settings are read, and how old they may be for a status.
const POLL_INTERVAL: Duration = Duration::from_secs(10);

/// The managed topics of one cluster.
#[derive(Debug)]
pub struct ClusterStorage<C> {
    client: BatchingClient<C>,
    clock: Arc<dyn Clock>,
    topics: ManagedTopics,
    /// Topics without an owner that are polled all the same, with who counts as their readers.
    watched: Mutex<BTreeMap<String, ReadersPolicy>>,
    mode: ManagingMode,
    locks: TopicLocks,
    queue: LoweringQueue,
    /// Recent polls, for statuses and plans.
    states: StateCache,
    /// New polls, for the checks around a change.
    checks: SharedPolls,
    /// Whether the last poll failed.
    is_away: AtomicBool,
    last_poll: Mutex<HashMap<String, PolledTopic>>,
    writers: OtherWriters,
    defaults: BrokerDefaults,
    lifetimes: Lifetimes,
    metrics: Arc<ClusterMetrics>,
    /// Only where the metrics are served.
    readers: Option<tokio::sync::Mutex<ReaderEvents>>,
    headroom_alert: Duration,
    events: ClusterEvents,
    view: inspect::ClusterView,
}

impl<C: ClusterClient> ClusterStorage<C> {
    /// The topics of the cluster that `client` reaches, as far as `topics` knows them.
    pub fn new(client: C, topics: ManagedTopics, clock: Arc<dyn Clock>) -> Self {
        Self {
            client: BatchingClient::new(client),
            clock,
            topics,
            watched: Mutex::default(),
            mode: ManagingMode::default(),
            locks: TopicLocks::default(),
            queue: LoweringQueue::default(),
            states: StateCache::default(),
            checks: SharedPolls::default(),
            is_away: AtomicBool::new(false),
            last_poll: Mutex::default(),
            writers: OtherWriters::default(),
            defaults: BrokerDefaults::default(),
            lifetimes: Lifetimes::default(),
            metrics: Arc::default(),
            readers: None,
            headroom_alert: Duration::from_secs(3_600),
            events: ClusterEvents::new(EventHistory::default()),
            view: inspect::ClusterView::default(),
        }
    }

    /// The same, with lag and headroom of its readers and what became of changes in `metrics`, and with
    /// events about readers that lose records or are about to.
    #[must_use]
    pub fn with_metrics(self, metrics: Arc<ClusterMetrics>) -> Self {
        Self {
            metrics,
            readers: Some(tokio::sync::Mutex::default()),
            ..self
        }
    }

    /// The same, with an event about a reader that may stop for less than this; an hour by default.
    #[must_use]
    pub fn with_headroom_alert(self, headroom_alert: Duration) -> Self {
        Self {
            headroom_alert,
            ..self
        }
    }

    /// The same, continuing the events of an earlier run.
    #[must_use]
    pub fn with_event_history(self, history: EventHistory) -> Self {
        Self {
            events: ClusterEvents::new(history),
            ..self
        }
    }

    /// Reads the events that are kept. No event is emitted meanwhile.
    pub fn read_event_history<T>(&self, read: impl FnOnce(&EventHistory) -> T) -> T {
        self.events.read(read)
    }

    /// These topics, and no others, are managed by Strimzi: each with `namespace/name` of its KafkaTopic.
    pub fn set_kafka_topics(&self, by_topic: BTreeMap<String, String>) {
        self.writers.set_kafka_topics(by_topic);
    }

    /// These topics, and no others, are polled although no Topic owns them: they have metrics and events, and
    /// their settings are never changed.
    pub fn set_watched(&self, readers_by_topic: BTreeMap<String, ReadersPolicy>) {
        *self.watched.lock() = readers_by_topic;
    }

    /// Replaces the guard's settings of a topic of this owner; the next poll checks its pending change again.
    pub(crate) fn set_readers(&self, topic: &str, owner: &Owner, readers: ReadersPolicy) {
        self.topics.set_readers(topic, owner, readers);
        self.last_poll.lock().remove(topic);
    }

    /// The client.
    pub fn client(&self) -> &C {
        &self.client.inner
    }

    /// The topics, as they are stored.
    pub fn topics(&self) -> &ManagedTopics {
        &self.topics
    }

    /// Whether changes are made from now on, or only checked. One that is being made is finished. Answers
    /// whether that is new.
    pub fn set_manages(&self, manages: bool) -> bool {
        self.mode.set_manages(manages)
    }

    /// Whether changes are also made on brokers that are not Apache Kafka, or that hide `__consumer_offsets` or
    /// the sizes of logs. Answers whether that is new.
    pub fn set_assumes_apache_kafka(&self, assumes: bool) -> bool {
        self.mode.set_assumes_apache_kafka(assumes)
    }

    /// Why nothing is changed on the cluster, as far as the last poll knows; `None` where it is managed.
    pub fn why_unchanged(&self) -> Option<String> {
        self.mode.why_unchanged()
    }

    fn emit(&self, kind: EventKind, topic: &str, managed: &ManagedTopic, message: String) {
        self.events.emit(EngineEvent {
            sequence: 0,
            at_ms: self.clock.wall_ms(),
            kind,
            topic: topic.to_owned(),
            owner: managed.owner.clone(),
            client: None,
            message,
        });
    }

    /// Makes the resource of `desired` the owner of a topic, with its policies.
    async fn take_over(
        &self,
        topic: &Arc<str>,
        managed: &mut ManagedTopic,
        desired: &DesiredTopic,
        exists: bool,
    ) -> Result<(), StorageError> {
        if exists {
            self.end_noted(topic, managed).await?;
        }
        if managed.retained_for.is_some() {
            if exists {
                self.unclamp(topic, managed).await?;
            }
            // Adopting a topic removes no setting.
            (managed.owned_keys, managed.clamped) = (BTreeSet::new(), None);
        }
        managed.owner.clone_from(&desired.owner);
        managed.retained_for = None;
        managed.readers = desired.readers.clone();
        (managed.trim, managed.max_age_ms) = (desired.trim, desired.max_age_ms);
        if let Some(owner) = &desired.owner {
            self.lifetimes
                .confirm(topic, owner, (!desired.paused).then_some(desired));
        }
        managed.deletion_policy = desired.deletion_policy;
        managed.paused = desired.paused;
        managed.read_to_end_since_ms = None;
        Ok(())
    }
}

impl<C: ClusterClient> Storage for ClusterStorage<C> {
    const NAME: &'static str = "Kafka cluster";

    async fn observe(&self, topic: &str) -> Result<Option<ObservedTopic>, StorageError> {
        let topic = &Arc::from(topic);
        let state = self.state(Some(topic)).await?;
        let Some(metadata) = known_topic(&state, topic)? else {
            return Ok(None);
        };
        let managed = self.topics.get(topic);
        let mut observed = Box::pin(observed(&self.client, &state, (topic, metadata), &managed)).await?;
        self.note_observed(topic, &observed.readers);
        self.add_lifetime(&mut observed, &managed, &state).await;
        if let (None, Some(rival)) = (&observed.pending, self.rival(topic)) {
            // Also while the settings happen to be as declared. The reconciler answers it with an apply.
            observed.pending = Some(PendingChange {
                request_id: String::new(),
                since_ms: managed.last_applied_ms.unwrap_or(0),
                deletion: false,
                config: Overrides::new(),
                partition_config: Vec::new(),
                verdict: rival.verdict(topic),
            });
        }
        Ok(Some(observed))
    }

    async fn plan(&self, topic: &str, desired: &DesiredTopic) -> Result<Verdict, StorageError> {
        let topic = &Arc::from(topic);
        if let Some(rival @ Rival::KafkaTopic(_)) = self.rival(topic) {
            return Ok(rival.verdict(topic));
        }
        let state = self.state(Some(topic)).await?;
        known_topic(&state, topic)?;
        let planner = TopicPlanner {
            client: &self.client,
            state: &state,
            now_ms: self.clock.wall_ms(),
        };
        Ok(Box::pin(planner.plan(topic, &self.topics.get(topic), desired)).await?)
    }

    fn set_paused(&self, topic: &str, paused: bool) {
        self.writers.set_paused(topic, paused);
    }

    fn confirm_trim(&self, topic: &str, owner: &Owner, desired: Option<&DesiredTopic>) {
        self.lifetimes.confirm(topic, owner, desired);
    }

    fn take_verdict(&self, topic: &str) -> Option<Verdict> {
        self.queue.take_verdict(topic)
    }

    async fn apply(&self, topic: &str, desired: &DesiredTopic) -> Result<Verdict, StorageError> {
        let _lock = self.locks.lock(topic).await;
        let topic = &Arc::from(topic);
        let state = self.state(Some(topic)).await?;
        let metadata = known_topic(&state, topic)?;
        let mut managed = self.topics.get(topic);
        let review = review(&state, topic, &managed, desired)?;
        self.mode.identify(&self.client, &state).await?;
        self.last_poll.lock().remove(&**topic);
        self.queue.take_verdict(topic);
        let repeated = managed.pending.clone().filter(|pending| {
            pending.config == desired.config && managed.readers == desired.readers && !managed.paused
        });
        Box::pin(self.take_over(topic, &mut managed, desired, metadata.is_some())).await?;
        let Some(metadata) = metadata else {
            return Box::pin(self.create(topic, &mut managed, desired)).await;
        };
        self.defaults.learn(&self.client, &state, topic).await;
        if desired.paused {
            self.topics.put(topic, &managed).await?;
            return Ok(Verdict::of(
                Outcome::Refused,
                Reason::Paused,
                format!("{topic} is paused"),
            ));
        }
        if managed.pending.is_some() && repeated.is_none() {
            // If this apply fails, no poll may apply the change that it replaces.
            let replaced = ManagedTopic {
                pending: None,
                ..managed.clone()
            };
            self.topics.put(topic, &replaced).await?;
        }
        let not_added = self.add_partitions(topic, metadata, review.partitions).await?;
        let run = match &repeated {
            _ if !self.queue.is_served() => LoweringRun::Now,
            Some(pending) => LoweringRun::Pending(&pending.verdict),
            // The event that reports the repair of drift needs its verdict.
            None if desired.request_id.starts_with(DRIFT_REQUEST) => LoweringRun::UnlessBlocked(&state),
            None => LoweringRun::Queued,
        };
        let declared = DeclaredSettings {
            config: &desired.config,
            request_id: &desired.request_id,
        };
        let (mut verdict, event) = Box::pin(self.change(topic, &mut managed, declared, run)).await?;
        if let Some(kind) = event {
            self.emit(kind, topic, &managed, verdict.message.clone());
        }
        verdict
            .not_applied
            .extend(not_added.into_iter().chain(review.not_applied));
        Ok(verdict)
    }

    async fn delete(&self, topic: &str, request: &DeleteTopic) -> Result<Verdict, StorageError> {
        let _lock = self.locks.lock(topic).await;
        Box::pin(self.delete_or_release(&Arc::from(topic), request)).await
    }

    async fn watch(&self) -> Result<BoxStream<'static, Result<EngineEvent, StorageError>>, StorageError> {
        // A listener that was too slow gets an error, and observes everything again.
        let next = async |mut events: broadcast::Receiver<EngineEvent>| match events.recv().await {
            Ok(event) => Some((Ok(event), events)),
            Err(broadcast::error::RecvError::Closed) => None,
            Err(error) => Some((Err(StorageError::InvalidAnswer(error.to_string())), events)),
        };
        let events = stream::unfold(self.events.subscribe(), next);
        Ok(events.boxed())
    }
}

/// The topic, if the cluster has it. One that cannot be looked up is an error, and never counts as missing.
fn known_topic<'a>(state: &'a ClusterState, topic: &str) -> Result<Option<&'a TopicMetadata>, StorageError> {
    match state.topics.get(topic) {
        Some(Ok(metadata)) if metadata.internal => Err(refused_for(
            Reason::Unsupported,
            format!("{topic} is an internal topic of the cluster"),
        )),
        Some(Ok(metadata)) => Ok(Some(metadata)),
        Some(Err(error)) if error.code() != Some(ErrorCode::UnknownTopicOrPartition) => {
            Err(error.clone().into())
        }
        _ => Ok(None),
    }
}

/// A change of overrides in words: `retention.ms 7d → 1d`.
fn describe(before: &Overrides, after: &Overrides) -> String {
    let changed: BTreeSet<&String> = before
        .keys()
        .chain(after.keys())
        .filter(|key| before.get(*key) != after.get(*key))
        .collect();
    let shown = |key: &str, value: Option<&String>| {
        value.map_or_else(|| "default".to_owned(), |value| keys::shown(key, value))
    };
    let changes = changed.into_iter().map(|key| {
        format!(
            "{key} {} → {}",
            shown(key, before.get(key)),
            shown(key, after.get(key))
        )
    });
    changes.collect::<Vec<_>>().join(", ")
}

#[cfg(test)]
mod tests;
