//! Polls a cluster. Repairs come first, because a retention pass may begin at any moment; then pending changes
//! are resumed, readers measured, and topics trimmed.
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;
use std::sync::atomic::Ordering;

use futures::{StreamExt as _, stream};
use tidemark_core::contract::{EventKind, OnLoss, ReadersSummary};
use tidemark_core::reason::Reason;
use tidemark_core::retention::Reader;
use tidemark_core::settings::Overrides;
use tidemark_kafka::apply::change::overrides;
use tidemark_kafka::apply::managed::ManagedTopic;
use tidemark_kafka::client::ClusterClient;
use tidemark_kafka::observe::observed::readers_summary;
use tidemark_kafka::{ClusterState, DECIDING_KEYS, LogOffsets};
use tidemark_protocol::admin::ConfigResource;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use super::drift::undo_of_drift;
use super::other_writers::Rival;
use super::queue::MAX_CONCURRENT_CHANGES;
use super::{ClusterStorage, POLL_INTERVAL, known_topic};
use crate::backend::storage::StorageError;

/// Topics whose settings are asked for in one request.
const MAX_TOPICS_PER_REQUEST: usize = 1_000;

/// How often a blocked change is checked although nothing moved, ms: the rate of arrivals falls with time.
const RECHECK_INTERVAL_MS: i64 = 60_000;

/// What a poll found of a topic.
#[derive(Debug, PartialEq)]
pub(super) struct PolledTopic {
    overrides: Option<Overrides>,
    rival: Option<Rival>,
    manages: bool,
    readers: PolledReaders,
}

#[derive(Debug, PartialEq)]
enum PolledReaders {
    /// What a status has of them: how many, and the slowest.
    Reported(u32, Option<String>),
    /// What the verdict on a pending change depends on, and the period of [`RECHECK_INTERVAL_MS`].
    Checked(Vec<Reader>, Vec<(i32, LogOffsets)>, i64),
}

/// One poll of the managed topics.
#[derive(Debug)]
struct TopicsPoll {
    state: Arc<ClusterState>,
    topics: Vec<(String, ManagedTopic)>,
    overrides: HashMap<String, Overrides>,
}

impl<C: ClusterClient> ClusterStorage<C> {
    /// Polls the cluster and runs its lowerings until `stop`: a blocked change is applied as soon as no reader
    /// would lose records by it.
    pub async fn run(&self, stop: CancellationToken) {
        let polling = async {
            let mut began = Instant::now();
            while stop
                .run_until_cancelled(sleep_until_next_poll(began))
                .await
                .is_some()
            {
                began = Instant::now();
                if let Err(error) = self.poll().await {
                    tracing::warn!(%error, "cannot poll the cluster; blocked changes stay pending");
                }
            }
        };
        tokio::join!(self.run_lowerings(stop.clone()), polling);
    }

    /// A first poll that changes nothing and resumes nothing, for a process that has not read its manifests
    /// yet. Afterwards [`why_unchanged`](Self::why_unchanged) is known, and so are metrics and the settings
    /// that later polls compare with.
    ///
    /// # Errors
    /// As [`poll`](Self::poll).
    pub async fn first_poll(&self) -> Result<Arc<ClusterState>, StorageError> {
        let poll = Box::pin(self.observe_topics()).await?;
        for (topic, present) in &poll.overrides {
            self.writers.expected(topic, present);
        }
        Box::pin(self.measure_readers(&poll.topics, &poll.state)).await;
        Ok(poll.state)
    }

    /// Whether the last poll was answered.
    pub fn is_reachable(&self) -> bool {
        !self.is_away.load(Ordering::Relaxed)
    }

    /// Takes back what others lowered behind a reader, resumes pending changes, trims, and has those Topics reconciled
    /// whose settings or readers differ from the last poll; all of them when the cluster stops or begins to
    /// answer.
    ///
    /// # Errors
    /// When the cluster does not answer, or is another one than before.
    pub async fn poll(&self) -> Result<Arc<ClusterState>, StorageError> {
        let polled = Box::pin(self.observe_topics()).await;
        if self.is_away.swap(polled.is_err(), Ordering::Relaxed) != polled.is_err() {
            let message = match &polled {
                Ok(_) => "the Kafka cluster answers again".to_owned(),
                Err(error) => format!("the Kafka cluster cannot be polled: {error}"),
            };
            self.emit(EventKind::StorageChanged, "", &ManagedTopic::default(), message);
        }
        let poll = polled.inspect_err(|_| self.metrics.poll_failed())?;
        let mut repairs = Vec::new();
        for (topic, managed) in &poll.topics {
            if self.needs_repair(topic, managed, &poll) {
                repairs.push(self.repair(topic));
            }
        }
        side_by_side(repairs).await;
        let mut resumed = Vec::new();
        for (topic, managed) in self.changed_topics(&poll) {
            if self.queue.is_served() {
                self.queue
                    .push(topic, Some(Arc::clone(&poll.state)), managed.clamped.is_some());
            } else {
                resumed.push(self.resume(topic, Some(&poll.state)));
            }
        }
        side_by_side(resumed).await;
        self.locks.prune();
        Box::pin(self.measure_readers(&poll.topics, &poll.state)).await;
        // Last: all that comes before works with the log starts of this poll.
        Box::pin(self.trim(&poll.topics, &poll.overrides, &poll.state)).await;
        self.report_lifetimes(&poll.topics, &poll.state);
        Ok(Arc::clone(&poll.state))
    }

    /// The managed topics, and the watched ones as topics without an owner.
    pub(super) fn polled_topics(&self) -> Vec<(String, ManagedTopic)> {
        let mut topics: BTreeMap<String, ManagedTopic> = self.topics.all().into_iter().collect();
        for (topic, readers) in &*self.watched.lock() {
            let managed = topics.entry(topic.clone()).or_default();
            if managed.owner.is_none() {
                managed.readers = readers.clone();
            }
        }
        topics.into_iter().collect()
    }

    /// Whether what happens to a topic is reported.
    pub(super) fn is_guarded(&self, topic: &str, managed: &ManagedTopic) -> bool {
        managed.owner.is_some() || self.watched.lock().contains_key(topic)
    }

    async fn observe_topics(&self) -> Result<TopicsPoll, StorageError> {
        self.states.forget().await;
        let state = self.state(None).await?;
        self.mode.identify(&self.client, &state).await?;
        let topics = self.polled_topics();
        if topics.is_empty() {
            self.defaults.forget();
        }
        let overrides = self.present_overrides(&topics, &state).await?;
        self.defaults.poll(&self.client, &state, &overrides).await;
        Ok(TopicsPoll {
            state,
            topics,
            overrides,
        })
    }

    /// Whether others have changed a topic, or a change or clamp was left half way.
    fn needs_repair(&self, topic: &str, managed: &ManagedTopic, poll: &TopicsPoll) -> bool {
        if poll.state.topics.contains_key(topic) && matches!(known_topic(&poll.state, topic), Ok(None)) {
            if let Some(_lock) = self.locks.try_lock(topic) {
                self.topics.forget_unowned(topic);
            }
            return false;
        }
        if !self.is_guarded(topic, managed) {
            self.writers.forget(topic);
            self.defaults.checked(topic);
        } else if let Some(present) = poll.overrides.get(topic) {
            let expected = self.writers.expected(topic, present);
            if !undo_of_drift(&expected, present, managed).is_empty()
                || self.defaults.unchecked(topic).is_some()
            {
                return true;
            }
        }
        managed.note.is_some() || self.has_stale_clamp(topic, managed)
    }

    fn has_stale_clamp(&self, topic: &str, managed: &ManagedTopic) -> bool {
        managed.has_stale_clamp() && !self.queue.has(topic)
    }

    async fn repair(&self, topic: &str) {
        // A change that is under way reads the settings itself, and the next poll does again.
        let Some(_lock) = self.locks.try_lock(topic) else {
            return;
        };
        if let Err(error) = Box::pin(self.try_repair(&Arc::from(topic))).await {
            tracing::warn!(topic, %error, "cannot check or restore the settings of a topic");
        }
    }

    async fn try_repair(&self, topic: &Arc<str>) -> Result<(), StorageError> {
        let mut managed = self.topics.get(topic);
        self.end_noted(topic, &mut managed).await?;
        let watched = self.watched.lock().get(&**topic).cloned();
        if let Some(readers) = watched.filter(|_| managed.owner.is_none()) {
            managed.readers = readers;
        }
        // Before anything else is altered, which would make what others have changed the expected settings.
        if self.is_guarded(topic, &managed) {
            let present = self.check_drift(topic, &managed).await?;
            self.check_defaults(topic, &mut managed, &present).await?;
        }
        if self.has_stale_clamp(topic, &managed) {
            self.unclamp(topic, &mut managed).await?;
        }
        Ok(())
    }

    /// Has the Topics reconciled that differ from the last poll, and returns those whose pending change is to
    /// be tried again.
    fn changed_topics<'a>(&self, poll: &'a TopicsPoll) -> Vec<&'a (String, ManagedTopic)> {
        let mut unfinished = Vec::new();
        for entry @ (topic, managed) in &poll.topics {
            if self.queue.has(topic) {
                continue;
            }
            let now = self.polled_topic(topic, managed, poll.overrides.get(topic).cloned(), &poll.state);
            let is_same = self.last_poll.lock().get(topic) == Some(&now);
            self.last_poll.lock().insert(topic.clone(), now);
            // One that became pending during this poll is not in its state.
            let is_polled = poll.state.topics.contains_key(topic.as_str());
            if managed.is_unfinished() && is_polled && !(is_same && depends_on_readers_only(managed)) {
                unfinished.push(entry);
            } else if !is_same {
                self.emit(EventKind::ReadersChanged, topic, managed, String::new());
            }
        }
        self.last_poll
            .lock()
            .retain(|topic, _| poll.state.topics.contains_key(topic.as_str()));
        unfinished
    }

    /// Readers may change back before the next poll, which must report a difference all the same.
    pub(super) fn note_observed(&self, topic: &str, readers: &ReadersSummary) {
        let observed = PolledReaders::Reported(
            readers.checked,
            readers.slowest.clone().map(|slowest| slowest.name),
        );
        let mut last_poll = self.last_poll.lock();
        let polled = last_poll.get(topic).map(|polled| &polled.readers);
        if polled.is_some_and(|polled| matches!(polled, PolledReaders::Reported(..)) && *polled != observed) {
            last_poll.remove(topic);
        }
    }

    fn polled_topic(
        &self,
        topic: &str,
        managed: &ManagedTopic,
        overrides: Option<Overrides>,
        state: &ClusterState,
    ) -> PolledTopic {
        let topic = &Arc::from(topic);
        let readers = if managed.is_unfinished() {
            let period = self.clock.wall_ms() / RECHECK_INTERVAL_MS;
            PolledReaders::Checked(state.readers(topic), state.logs_of(topic), period)
        } else {
            let ReadersSummary { checked, slowest, .. } = readers_summary(state, topic, managed);
            PolledReaders::Reported(checked, slowest.map(|slowest| slowest.name))
        };
        PolledTopic {
            overrides,
            rival: self.rival(topic),
            manages: self.mode.manages(),
            readers,
        }
    }

    /// The overrides of each topic that decide what is deleted, or that Topics declare, in few requests to
    /// one broker.
    async fn present_overrides(
        &self,
        topics: &[(String, ManagedTopic)],
        state: &ClusterState,
    ) -> Result<HashMap<String, Overrides>, StorageError> {
        let declared = topics.iter().flat_map(|(_, managed)| &managed.owned_keys);
        let keys: BTreeSet<&str> = declared
            .map(String::as_str)
            .chain(DECIDING_KEYS.iter().copied())
            .collect();
        let keys: Vec<&str> = keys.into_iter().collect();
        let mut brokers = state.cluster.brokers.iter().peekable();
        let mut found = HashMap::new();
        for topics in topics.chunks(MAX_TOPICS_PER_REQUEST) {
            let resources: Vec<ConfigResource> = topics
                .iter()
                .map(|(topic, _)| ConfigResource::Topic(topic.clone()))
                .collect();
            let answers = loop {
                let Some(broker) = brokers.peek() else {
                    return Ok(found);
                };
                match self.client.settings(broker.id, &resources, &keys).await {
                    Ok(answers) => break answers,
                    Err(error) if brokers.len() == 1 => return Err(error.into()),
                    // One that has just died is still listed.
                    Err(_) => _ = brokers.next(),
                }
            };
            let known = topics.iter().zip(answers);
            found.extend(
                known.filter_map(|((topic, _), answer)| Some((topic.clone(), overrides(&answer.ok()?)))),
            );
        }
        Ok(found)
    }
}

/// Polls begin at even intervals, with a pause between those that take longer.
async fn sleep_until_next_poll(last_began: Instant) {
    tokio::time::sleep_until((last_began + POLL_INTERVAL).max(Instant::now() + POLL_INTERVAL / 2)).await;
}

async fn side_by_side(changes: Vec<impl Future<Output = ()>>) {
    stream::iter(changes)
        .buffer_unordered(MAX_CONCURRENT_CHANGES)
        .collect()
        .await
}

/// Whether the verdict on the pending change stays the same while no position, log or setting changes.
fn depends_on_readers_only(managed: &ManagedTopic) -> bool {
    let reason = managed.pending.as_ref().map(|pending| pending.verdict.reason);
    managed.note.is_none()
        && managed.readers.on_loss != OnLoss::Clamp
        && matches!(
            reason,
            Some(
                Reason::SlowReader
                    | Reason::ReaderUnknown
                    | Reason::NoReadersKnown
                    | Reason::ObserveOnly
                    | Reason::Conflict
            )
        )
}
