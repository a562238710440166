//! Topics of an Apache Kafka cluster as a [`Storage`].
//!
//! The cluster is the truth about topics, settings and positions. Who declares a topic, and what waits, is kept in
//! [`ManagedTopics`]. One change is made at a time.
mod changes;
mod errors;
mod inspect;
mod poller;

use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use futures::stream::{self, BoxStream, StreamExt as _};
use tokio::sync::{Mutex, broadcast};
use tokio::time::Instant;

use self::changes::OBSERVED;
use self::errors::refused;
use self::poller::Shown;
use super::storage::{Storage, StorageError};
use crate::cluster::client::{ClusterClient, TopicMetadata};
use crate::cluster::managed::ManagedTopics;
use crate::cluster::observed::observed;
use crate::cluster::{ClusterState, DeclaredByTopic, check_support, plan};
use crate::resource::contract::{
    DeleteTopic, DeletionPolicy, DesiredTopic, EngineEvent, ObservedTopic, Outcome, ProblemCode, Verdict,
};
use crate::resource::keys;
use crate::resource::reason::Reason;
use crate::resource::settings::Overrides;
use crate::telemetry::clock::Clock;
use crate::wire::error_code::ErrorCode;

/// How often positions and settings are read, and how old they may be for a status.
const POLL_EVERY: Duration = Duration::from_secs(10);
/// How long a failed poll answers for those that come after it: a cluster that is away costs its deadline once, not once a topic.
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
    shown: parking_lot::Mutex<HashMap<String, Shown>>,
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
            shown: parking_lot::Mutex::default(),
            events: broadcast::channel(MOST_EVENTS).0,
            sequence: AtomicU64::new(0),
            view: inspect::ClusterView::default(),
        }
    }

    /// The client.
    pub fn client(&self) -> &C {
        &self.client
    }

    /// The topics, as they are stored.
    pub fn topics(&self) -> &ManagedTopics {
        &self.topics
    }

    /// Whether changes are made from now on, or only checked. One that is being made is finished. Answers whether that is new.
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
            Some((at, Ok(state)))
                if at.elapsed() < POLL_EVERY
                    && topic.is_none_or(|topic| matches!(state.topics.get(topic), Some(Ok(_)))) =>
            {
                return Ok(Arc::clone(state));
            }
            _ => {}
        }
        let answer = self.observe_cluster(topic).await;
        *polled = Some((Instant::now(), answer.clone()));
        answer
    }

    async fn observe_cluster(&self, topic: Option<&Arc<str>>) -> Result<Arc<ClusterState>, StorageError> {
        let known = self.topics.all().into_iter();
        let declared: DeclaredByTopic = known
            .map(|(topic, managed)| (topic.into(), managed.readers.declared))
            .collect();
        let topics: BTreeSet<Arc<str>> = declared.keys().chain(topic).cloned().collect();
        let mut state = ClusterState::observe(&self.client, Some(&topics)).await?;
        state
            .read_declared(&self.client, &declared, self.clock.wall_ms())
            .await;
        let state = Arc::new(state);
        if !self.topics.is_about(&state.cluster.id).await? {
            let detail = format!(
                "this address leads to the cluster {}, and the topics that are managed here are those of another one",
                state.cluster.id
            );
            return Err(refused(ProblemCode::IdentityMismatch, detail));
        }
        Ok(state)
    }

    /// The last state, however old it is.
    async fn last_state(&self) -> Option<Arc<ClusterState>> {
        let polled = self.polled.lock().await;
        polled.as_ref().and_then(|(_, answer)| answer.clone().ok())
    }

    async fn forget_state(&self) {
        *self.polled.lock().await = None;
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
        let observed = observed(&self.client, &state, (topic, metadata), &managed).await?;
        Ok(Some(observed))
    }

    async fn plan(&self, topic: &str, desired: &DesiredTopic) -> Result<Verdict, StorageError> {
        let topic = &Arc::from(topic);
        let state = self.state(Some(topic)).await?;
        Ok(plan(&self.client, &state, topic, desired, self.clock.wall_ms()).await?)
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
            let detail = format!(
                "topic {topic} belongs to Topic {}/{}",
                owner.namespace, owner.name
            );
            return Err(refused(ProblemCode::Conflict, detail));
        }
        self.end_noted(topic, &mut managed).await?;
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
        if retains || !self.manages() {
            if !request.dry_run {
                (managed.owner, managed.retained_for, managed.pending) = (None, owner, None);
                self.topics.put(topic, &managed).await?;
            }
            let why = if retains {
                String::new()
            } else {
                format!(": {OBSERVED}")
            };
            let message = format!("topic {topic} stays on the cluster, without an owner{why}");
            return Ok(Verdict::of(Outcome::Applied, Reason::Applied, message));
        }
        self.forget_state().await;
        let state = self.state(Some(topic)).await?;
        let Some(metadata) = known_topic(&state, topic)? else {
            if !request.dry_run {
                self.topics.remove(topic).await?;
            }
            let message = format!("there is no topic {topic}");
            return Ok(Verdict::of(Outcome::Unchanged, Reason::Applied, message));
        };
        let verdict = self.deletion(topic, &mut managed, &state).await?;
        if request.dry_run {
            return Ok(verdict);
        }
        if verdict.verdict == Outcome::Refused {
            self.topics.put(topic, &managed).await?;
            return Ok(verdict);
        }
        self.client.delete_topic(metadata.id).await?;
        self.topics.remove(topic).await?;
        self.forget_state().await;
        Ok(verdict)
    }

    async fn watch(&self) -> Result<BoxStream<'static, Result<EngineEvent, StorageError>>, StorageError> {
        // A listener that was too slow is told so, and observes everything again.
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
