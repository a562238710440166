//! Topics of an Apache Kafka cluster as a [`Storage`].
//!
//! The cluster is the truth about topics, settings and positions. Who declares a topic, and what is pending,
//! is kept in [`ManagedTopics`]. One change is made at a time.
mod changes;
mod clamp;
mod drift;
mod errors;
mod inspect;
pub mod manifests;
mod other_writers;
mod poller;

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use futures::stream::{self, BoxStream, StreamExt as _};
use tidemark_core::contract::{
    DeleteTopic, DeletionPolicy, DesiredTopic, EngineEvent, ObservedTopic, Outcome, Owner, PendingChange,
    ProblemCode, Verdict,
};
use tidemark_core::keys;
use tidemark_core::reason::Reason;
use tidemark_core::settings::Overrides;
use tidemark_core::telemetry::clock::Clock;
use tidemark_kafka::apply::change::confirm_cluster;
use tidemark_kafka::apply::managed::{ManagedTopic, ManagedTopics};
use tidemark_kafka::apply::steps::edits;
use tidemark_kafka::client::{ClusterClient, NeededAcl, TopicMetadata};
use tidemark_kafka::exporter::metrics::{ClusterMetrics, MOST_FETCHES};
use tidemark_kafka::observe::observed::observed;
use tidemark_kafka::{
    CheckedChange, ClusterState, DeclaredByTopic, LagPoller, as_applied, check, check_support,
};
use tidemark_protocol::error_code::ErrorCode;
use tokio::sync::{Mutex, broadcast};
use tokio::time::Instant;

use self::changes::OBSERVED;
use self::errors::{refused, refused_for};
use self::other_writers::{OtherWriters, Rival};
use self::poller::PolledTopic;
use super::storage::{Storage, StorageError};

/// How often positions and settings are read, and how old they may be for a status.
const POLL_EVERY: Duration = Duration::from_secs(10);
/// How long a failed poll answers for those that come after it: a cluster that is away costs its deadline
/// once, not once a topic.
const FAILED_FOR: Duration = Duration::from_secs(3);
/// Events that a listener may be behind.
const MOST_EVENTS: usize = 1_024;

/// When a cluster was polled last, and what came of it.
type Polled = (Instant, Result<Arc<ClusterState>, StorageError>);

/// The managed topics of one cluster.
#[derive(Debug)]
pub struct ClusterStorage<C> {
    client: C,
    clock: Arc<dyn Clock>,
    topics: ManagedTopics,
    /// Whether anything is changed on the cluster.
    manages: AtomicBool,
    /// Whether the last poll failed.
    is_away: AtomicBool,
    changing: Mutex<()>,
    polled: Mutex<Option<Polled>>,
    /// Topics that were changed since.
    outdated: parking_lot::Mutex<BTreeSet<Arc<str>>>,
    last_poll: parking_lot::Mutex<HashMap<String, PolledTopic>>,
    writers: OtherWriters,
    metrics: Arc<ClusterMetrics>,
    /// Only where the metrics are served.
    lags: Option<Mutex<LagPoller>>,
    events: broadcast::Sender<EngineEvent>,
    sequence: AtomicU64,
    view: inspect::ClusterView,
}

impl<C: ClusterClient> ClusterStorage<C> {
    /// The topics of the cluster that `client` reaches, as far as `topics` knows them.
    pub fn new(client: C, topics: ManagedTopics, clock: Arc<dyn Clock>) -> Self {
        Self {
            client,
            clock,
            topics,
            manages: AtomicBool::new(true),
            is_away: AtomicBool::new(false),
            changing: Mutex::default(),
            polled: Mutex::default(),
            outdated: parking_lot::Mutex::default(),
            last_poll: parking_lot::Mutex::default(),
            writers: OtherWriters::default(),
            metrics: Arc::default(),
            lags: None,
            events: broadcast::channel(MOST_EVENTS).0,
            sequence: AtomicU64::new(0),
            view: inspect::ClusterView::default(),
        }
    }

    /// The same, with lag and headroom of its readers and what became of changes in `metrics`.
    #[must_use]
    pub fn with_metrics(self, metrics: Arc<ClusterMetrics>) -> Self {
        let lags = Some(Mutex::new(LagPoller::new(MOST_FETCHES)));
        Self {
            metrics,
            lags,
            ..self
        }
    }

    /// These topics, and no others, are managed by Strimzi: each with `namespace/name` of its KafkaTopic.
    pub fn set_kafka_topics(&self, by_topic: BTreeMap<String, String>) {
        self.writers.set_kafka_topics(by_topic);
    }

    /// The client.
    pub fn client(&self) -> &C {
        &self.client
    }

    /// The topics, as they are stored.
    pub fn topics(&self) -> &ManagedTopics {
        &self.topics
    }

    /// Whether changes are made from now on, or only checked. One that is being made is finished. Answers
    /// whether that is new.
    pub fn set_manages(&self, manages: bool) -> bool {
        self.manages.swap(manages, Ordering::Relaxed) != manages
    }

    fn manages(&self) -> bool {
        self.manages.load(Ordering::Relaxed)
    }

    /// The state of the cluster, at most [`POLL_EVERY`] old, with this topic in it.
    async fn state(&self, topic: Option<&Arc<str>>) -> Result<Arc<ClusterState>, StorageError> {
        let mut polled = self.polled.lock().await;
        match &*polled {
            Some((at, Err(error))) if at.elapsed() < FAILED_FOR => return Err(error.clone()),
            Some((at, Ok(state))) if at.elapsed() < POLL_EVERY => {
                let is_current = |topic: &Arc<str>| {
                    matches!(state.topics.get(topic), Some(Ok(_))) && !self.outdated.lock().contains(topic)
                };
                let Some(topic) = topic.filter(|topic| !is_current(topic)) else {
                    return Ok(Arc::clone(state));
                };
                drop(polled);
                // Alone, or a thousand new Topics would cost a thousand polls of all.
                let declared = self.topics.get(topic).readers.declared;
                return self.observe_cluster([(Arc::clone(topic), declared)].into()).await;
            }
            _ => {}
        }
        self.outdated.lock().clear();
        let mut topics: DeclaredByTopic = topic
            .map(|topic| (Arc::clone(topic), Vec::new()))
            .into_iter()
            .collect();
        topics.extend(
            self.topics
                .all()
                .into_iter()
                .map(|(topic, managed)| (topic.into(), managed.readers.declared)),
        );
        let answer = self.observe_cluster(topics).await;
        *polled = Some((Instant::now(), answer.clone()));
        answer
    }

    async fn observe_cluster(&self, declared: DeclaredByTopic) -> Result<Arc<ClusterState>, StorageError> {
        let topics: BTreeSet<Arc<str>> = declared.keys().cloned().collect();
        let mut state = ClusterState::observe(&self.client, Some(&topics)).await?;
        confirm_cluster(&self.topics, &state.cluster.id).await?;
        state.verdicts = Arc::clone(self.metrics.verdicts());
        state
            .read_declared(&self.client, &declared, self.clock.wall_ms())
            .await;
        Ok(Arc::new(state))
    }

    /// What the last poll found of this topic is not used again.
    fn outdate(&self, topic: &Arc<str>) {
        self.outdated.lock().insert(Arc::clone(topic));
    }

    /// Why a topic stays although its Topic asks for its deletion.
    fn why_kept(&self, topic: &str) -> Option<String> {
        match self.rival(topic) {
            Some(Rival::KafkaTopic(name)) => Some(format!("Strimzi's KafkaTopic {name} manages it")),
            _ => (!self.manages()).then(|| OBSERVED.to_owned()),
        }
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
        let mut observed = observed(&self.client, &state, (topic, metadata), &managed).await?;
        self.note_observed(topic, &observed.readers);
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
        let blocked = |reason, message| Ok(Verdict::of(Outcome::Refused, reason, message));
        if let Err(error) = check_support(desired) {
            return blocked(Reason::Unsupported, error.to_string());
        }
        let managed = self.topics.get(topic);
        let former = managed
            .retained_for
            .as_ref()
            .filter(|_| desired.takes_over.is_none());
        if let (Some(owner), Some(us)) = (managed.owner.as_ref().or(former), &desired.owner)
            && !owner.is_namesake_of(us)
        {
            return blocked(Reason::Conflict, owned_by(topic, owner));
        }
        if let Some(rival @ Rival::KafkaTopic(_)) = self.rival(topic) {
            return Ok(rival.verdict(topic));
        }
        let state = self.state(Some(topic)).await?;
        if known_topic(&state, topic)?.is_none() {
            let message = format!("{topic}: topic would be created");
            return Ok(Verdict::of(Outcome::Applied, Reason::Applied, message));
        }
        let before = self.changing(topic).overrides().await?;
        let edits = edits(&before, &managed.overrides_after(&before, &desired.config));
        let change = (topic, CheckedChange::Proposed(&edits));
        let now_ms = self.clock.wall_ms();
        let verdict = check(&self.client, &state, change, &desired.readers, now_ms).await?;
        Ok(as_applied(verdict, desired))
    }

    fn set_paused(&self, topic: &str, paused: bool) {
        self.writers.set_paused(topic, paused);
    }

    async fn apply(&self, topic: &str, desired: &DesiredTopic) -> Result<Verdict, StorageError> {
        check_support(desired)?;
        let _one_at_a_time = self.changing.lock().await;
        let topic = &Arc::from(topic);
        let state = self.state(Some(topic)).await?;
        let mut managed = self.topics.get(topic);
        if let Some(owner) = &managed.owner
            && desired.owner.as_ref().is_none_or(|us| us.uid != owner.uid)
            && desired.takes_over.as_ref() != Some(&owner.uid)
        {
            return Err(refused(ProblemCode::Conflict, owned_by(topic, owner)));
        }
        self.last_poll.lock().remove(&**topic);
        if known_topic(&state, topic)?.is_some() {
            self.end_noted(topic, &mut managed).await?;
            if managed.retained_for.is_some() {
                self.unclamp(topic, &mut managed).await?;
            }
        }
        if managed.retained_for.is_some() {
            // Adopting a topic removes no setting.
            (managed.owned_keys, managed.clamped) = (BTreeSet::new(), None);
        }
        managed.owner.clone_from(&desired.owner);
        managed.retained_for = None;
        managed.readers = desired.readers.clone();
        managed.deletion_policy = desired.deletion_policy;
        managed.paused = desired.paused;
        managed.read_to_end_since_ms = None;
        let Some(metadata) = known_topic(&state, topic)? else {
            return self.create(topic, &mut managed, desired).await;
        };
        if desired.paused {
            self.topics.put(topic, &managed).await?;
            return Ok(Verdict::of(
                Outcome::Refused,
                Reason::Paused,
                format!("{topic} is paused"),
            ));
        }
        if managed.pending.is_some() {
            // If this apply fails, no poll may apply the change that it replaces.
            self.topics
                .put(
                    topic,
                    &ManagedTopic {
                        pending: None,
                        ..managed.clone()
                    },
                )
                .await?;
        }
        let not_applied = self.set_partitions(topic, metadata, desired.partitions).await?;
        let declared = (&desired.config, desired.request_id.as_str());
        let mut verdict = self.change(topic, &mut managed, declared, None).await?;
        verdict.not_applied.extend(not_applied);
        self.view.record_verdict(topic, &verdict, self.clock.wall_ms());
        Ok(verdict)
    }

    async fn delete(&self, topic: &str, request: &DeleteTopic) -> Result<Verdict, StorageError> {
        let _one_at_a_time = self.changing.lock().await;
        let topic = &Arc::from(topic);
        let mut managed = self.topics.get(topic);
        let owner = managed.owner.clone();
        if !request.dry_run && owner.as_ref().is_none_or(|owner| owner.uid != request.owner) {
            return Err(refused(
                ProblemCode::Conflict,
                format!("topic {topic} does not belong to this resource"),
            ));
        }
        let retains = request.policy.unwrap_or(managed.deletion_policy) == DeletionPolicy::Retain;
        let kept = self.why_kept(topic).filter(|_| !retains);
        if retains || kept.is_some() {
            if !request.dry_run {
                (managed.owner, managed.retained_for, managed.pending) = (None, owner, None);
                self.topics.put(topic, &managed).await?;
            }
            let why = kept.map(|why| format!(": {why}")).unwrap_or_default();
            let message = format!("topic {topic} stays on the cluster, without an owner{why}");
            return Ok(Verdict::of(Outcome::Applied, Reason::Applied, message));
        }
        self.outdate(topic);
        let state = self.state(Some(topic)).await?;
        let Some(metadata) = known_topic(&state, topic)? else {
            if !request.dry_run {
                self.topics.remove(topic).await?;
            }
            let message = format!("there is no topic {topic}");
            return Ok(Verdict::of(Outcome::Unchanged, Reason::Applied, message));
        };
        if request.dry_run {
            let (change, now_ms) = ((topic, CheckedChange::Deletion), self.clock.wall_ms());
            return Ok(check(&self.client, &state, change, &managed.readers, now_ms).await?);
        }
        let verdict = self.deletion(topic, &mut managed, &state).await?;
        if verdict.verdict == Outcome::Refused {
            self.topics.put(topic, &managed).await?;
            return Ok(verdict);
        }
        let deleted = self.client.delete_topic(metadata.id).await;
        deleted.map_err(|error| error.needing(NeededAcl::Topic("Delete", topic)))?;
        self.writers.forget(topic);
        self.topics.remove(topic).await?;
        self.outdate(topic);
        Ok(verdict)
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

fn owned_by(topic: &str, owner: &Owner) -> String {
    format!(
        "topic {topic} belongs to Topic {}/{}",
        owner.namespace, owner.name
    )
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
