//! Polls of the cluster that calls share: observing it costs as much for one topic as for many.
use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use tidemark_kafka::apply::batcher::Batcher;
use tidemark_kafka::apply::change::confirm_cluster;
use tidemark_kafka::client::ClusterClient;
use tidemark_kafka::{ClusterState, DeclaredByTopic};
use tokio::sync::Mutex;
use tokio::time::Instant;

use super::{ClusterStorage, POLL_INTERVAL};
use crate::backend::storage::StorageError;

/// How long a failed poll answers for those that come after it: a cluster that is away costs its deadline
/// once, not once a topic.
const FAILED_FOR: Duration = Duration::from_secs(3);
/// After so many lookups of topics that the last poll does not have, all topics of the cluster are observed:
/// many are being adopted.
const MAX_LOOKUPS: usize = 16;

type StateOrError = Result<Arc<ClusterState>, StorageError>;

#[derive(Debug, Default)]
pub struct StateCache {
    /// Of the managed topics.
    polled: Mutex<Option<TimedPoll>>,
    /// Of all topics.
    whole: Mutex<Option<TimedPoll>>,
    /// When topics were last changed.
    changed: parking_lot::Mutex<HashMap<Arc<str>, Instant>>,
    lookups: Batcher<Arc<str>, StateOrError>,
    /// Lookups of topics that exist and are not polled, since the last poll.
    misses: AtomicUsize,
}

#[derive(Debug)]
struct TimedPoll {
    began: Instant,
    ended: Instant,
    state: StateOrError,
}

impl TimedPoll {
    async fn of(observation: impl Future<Output = StateOrError>) -> Self {
        let began = Instant::now();
        let state = observation.await;
        Self {
            began,
            ended: Instant::now(),
            state,
        }
    }

    fn is_recent(&self) -> bool {
        self.ended.elapsed()
            < if self.state.is_ok() {
                POLL_INTERVAL
            } else {
                FAILED_FOR
            }
    }
}

impl StateCache {
    /// The next call polls the cluster.
    pub async fn forget(&self) {
        *self.polled.lock().await = None;
    }

    /// What was found of this topic so far is not used again.
    pub fn outdate(&self, topic: &Arc<str>) {
        self.changed.lock().insert(Arc::clone(topic), Instant::now());
    }

    /// The state of `poll`, if it has this topic as it is.
    fn with_topic(&self, poll: &TimedPoll, topic: &str) -> Option<Arc<ClusterState>> {
        let state = poll.state.as_ref().ok()?;
        let is_current = self.changed.lock().get(topic).is_none_or(|at| *at < poll.began);
        (is_current && matches!(state.topics.get(topic), Some(Ok(_)))).then(|| Arc::clone(state))
    }

    /// Drops what no call will use any more, when a poll begins.
    fn prune(&self) {
        self.misses.store(0, Ordering::Relaxed);
        if let Ok(mut whole) = self.whole.try_lock() {
            whole.take_if(|whole| !whole.is_recent());
            let oldest = whole.as_ref().map(|whole| whole.began);
            self.changed
                .lock()
                .retain(|_, at| oldest.is_some_and(|oldest| *at >= oldest));
        }
    }
}

impl<C: ClusterClient> ClusterStorage<C> {
    /// The state of the cluster, at most [`POLL_INTERVAL`] old, with this topic in it.
    pub(super) async fn state(&self, topic: Option<&Arc<str>>) -> StateOrError {
        let mut polled = self.states.polled.lock().await;
        let Some(poll) = polled.as_ref().filter(|poll| poll.is_recent()) else {
            self.states.prune();
            let topics = self.polled_topics().into_iter();
            let mut declared: DeclaredByTopic = topics
                .map(|(topic, managed)| (topic.into(), managed.readers.declared))
                .collect();
            if let Some(topic) = topic {
                declared.entry(Arc::clone(topic)).or_default();
            }
            let poll = TimedPoll::of(self.observe_cluster(declared, false)).await;
            return polled.insert(poll).state.clone();
        };
        let (Some(topic), Ok(state)) = (topic, &poll.state) else {
            return poll.state.clone();
        };
        if let Some(state) = self.states.with_topic(poll, topic) {
            return Ok(state);
        }
        let is_polled = state.topics.contains_key(topic);
        drop(polled);
        if !is_polled && let Some(state) = self.in_whole_cluster(topic).await {
            return Ok(state);
        }
        let lookup = self
            .states
            .lookups
            .call(Arc::clone(topic), |topics| self.look_up(topics));
        let state = lookup.await?;
        let is_adopted =
            matches!(state.topics.get(topic), Some(Ok(_))) && !self.states.changed.lock().contains_key(topic);
        if is_adopted {
            self.states.misses.fetch_add(1, Ordering::Relaxed);
        }
        Ok(state)
    }

    /// A state of all topics that has this one, if there is one or enough lookups have asked for it.
    async fn in_whole_cluster(&self, topic: &Arc<str>) -> Option<Arc<ClusterState>> {
        // It does not have the positions of declared readers.
        if !self.topics.get(topic).readers.declared.is_empty() {
            return None;
        }
        let mut whole = self.states.whole.lock().await;
        whole.take_if(|whole| !whole.is_recent());
        if whole.is_none() && self.states.misses.load(Ordering::Relaxed) >= MAX_LOOKUPS {
            self.states.misses.store(0, Ordering::Relaxed);
            *whole = Some(TimedPoll::of(self.observe_cluster(DeclaredByTopic::new(), true)).await);
        }
        self.states.with_topic(whole.as_ref()?, topic)
    }

    /// One state, for each of these topics.
    async fn look_up(&self, topics: Vec<Arc<str>>) -> Vec<StateOrError> {
        let declared = |topic: &Arc<str>| (Arc::clone(topic), self.topics.get(topic).readers.declared);
        let declared: DeclaredByTopic = topics.iter().map(declared).collect();
        vec![self.observe_cluster(declared, false).await; topics.len()]
    }

    /// Observes these topics, or all.
    async fn observe_cluster(&self, declared: DeclaredByTopic, all: bool) -> StateOrError {
        let topics: BTreeSet<Arc<str>> = declared.keys().cloned().collect();
        let mut state = Box::pin(ClusterState::observe(&self.client, (!all).then_some(&topics))).await?;
        confirm_cluster(&self.topics, &state.cluster.id).await?;
        state.verdicts = Arc::clone(self.metrics.verdicts());
        state
            .read_declared(&self.client, &declared, self.clock.wall_ms())
            .await;
        Ok(Arc::new(state))
    }
}
