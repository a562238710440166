//! The polls of one cluster: when they are made, and the last one, which all calls share. Observing a cluster
//! costs as many requests for one topic as for all.
use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tidemark_core::storage::StorageError;
use tidemark_core::telemetry::clock::Clock;
use tidemark_kafka_client::{Batcher, BatchingClient};
use tokio::time::Instant;

use super::declarations::DeclaredTopics;
use crate::observe::declared::DeclaredByTopic;
use crate::observe::settings::ClusterSettings;
use crate::observe::snapshot::{POLL_INTERVAL, Snapshot};
use crate::observe::state::{ClusterState, Polled};
use crate::observe::transactions::may_have_transactions;
use crate::observe::verdict_counts::VerdictCounts;
use crate::register::Register;
use crate::write::error::confirm_cluster;

/// How long a failed poll answers for those that come after it: a cluster that is away costs its deadline
/// once, not once a topic.
const FAILED_FOR: Duration = Duration::from_secs(3);
/// How long polls have all topics after somebody has asked for them.
const WIDE_FOR: Duration = Duration::from_secs(60);
/// After so many lookups of topics that the last poll does not have, all topics of the cluster are observed:
/// many are being adopted.
const MAX_LOOKUPS: usize = 16;

type StateOrError = Result<Arc<ClusterState>, StorageError>;

#[derive(Debug)]
pub(crate) struct Observer {
    pub client: BatchingClient,
    pub clock: Arc<dyn Clock>,
    pub scope: DeclaredTopics,
    /// Where the checks on its polls count what they find.
    pub verdicts: Arc<VerdictCounts>,
    last: tokio::sync::Mutex<Option<TimedPoll>>,
    between: Mutex<BetweenPolls>,
    lookups: Batcher<Arc<str>, StateOrError>,
}

/// What is read and changed without waiting for a poll.
#[derive(Debug, Default)]
struct BetweenPolls {
    /// The settings from the last poll that was answered.
    settings: Arc<ClusterSettings>,
    /// When topics were last changed.
    changed: HashMap<Arc<str>, Instant>,
    wide_until: Option<Instant>,
    /// Lookups of topics that exist and are not polled, since the last poll.
    misses: usize,
}

#[derive(Debug)]
struct TimedPoll {
    began: Instant,
    ended: Instant,
    is_wide: bool,
    snapshot: Result<Snapshot, StorageError>,
}

impl TimedPoll {
    fn is_recent(&self) -> bool {
        let lasts = if self.snapshot.is_ok() {
            POLL_INTERVAL
        } else {
            FAILED_FOR
        };
        self.ended.elapsed() < lasts
    }
}

/// What a poll has beside the topics of its scope.
#[derive(Debug, Clone, Copy)]
enum Also<'a> {
    Nothing,
    Topic(&'a Arc<str>),
    AllTopics,
}

impl Observer {
    pub fn new(client: BatchingClient, scope: DeclaredTopics, clock: Arc<dyn Clock>) -> Self {
        Self {
            client,
            clock,
            scope,
            verdicts: Arc::default(),
            last: tokio::sync::Mutex::default(),
            between: Mutex::default(),
            lookups: Batcher::default(),
        }
    }

    /// A new poll.
    pub async fn poll(&self) -> Result<Snapshot, StorageError> {
        self.replace(&mut *self.last.lock().await, Also::Nothing).await
    }

    /// The last poll, or a new one if that is older than [`POLL_INTERVAL`] or lacks topics that the console shows.
    pub(crate) async fn shown(&self) -> Result<Snapshot, StorageError> {
        let shows_all = self.scope.shows_all();
        if shows_all {
            self.between.lock().wide_until = Some(Instant::now() + WIDE_FOR);
        }
        let mut last = self.last.lock().await;
        let also = if shows_all { Also::AllTopics } else { Also::Nothing };
        match last.as_ref().filter(|poll| poll.is_recent()) {
            Some(poll) if !shows_all || poll.is_wide || poll.snapshot.is_err() => poll.snapshot.clone(),
            _ => self.replace(&mut last, also).await,
        }
    }

    /// A recent state that has this topic as we last left it, or shows that it does not exist.
    pub(crate) async fn state_with(&self, topic: &Arc<str>) -> StateOrError {
        let mut last = self.last.lock().await;
        match last.as_ref().filter(|poll| poll.is_recent()) {
            None => return Ok(self.replace(&mut last, Also::Topic(topic)).await?.state),
            Some(poll) if !poll.is_wide && self.between.lock().misses >= MAX_LOOKUPS => {
                self.replace(&mut last, Also::AllTopics).await?;
            }
            Some(_) => {}
        }
        if let Some(poll) = &*last {
            let state = &poll.snapshot.as_ref().map_err(Clone::clone)?.state;
            let is_current = self
                .between
                .lock()
                .changed
                .get(topic)
                .is_none_or(|at| *at < poll.began);
            let has_readers =
                state.declared.contains_key(topic) || self.scope.declared_readers(topic).is_empty();
            if is_current && has_readers && state.metadata(topic).is_some() {
                return Ok(Arc::clone(state));
            }
        }
        drop(last);
        let lookup = self
            .lookups
            .call(Arc::clone(topic), |topics| self.look_up(topics));
        let state = lookup.await?;
        if state.metadata(topic).is_some() && !self.between.lock().changed.contains_key(topic) {
            self.between.lock().misses += 1;
        }
        Ok(state)
    }

    /// A state with this topic that is read from now on.
    pub(crate) async fn fresh_state_with(&self, topic: &Arc<str>) -> StateOrError {
        self.outdate(topic);
        self.state_with(topic).await
    }

    /// What was found of this topic so far is not used again.
    pub(crate) fn outdate(&self, topic: &Arc<str>) {
        self.between
            .lock()
            .changed
            .insert(Arc::clone(topic), Instant::now());
    }

    /// The settings as of the last poll that was answered; none before the first.
    pub fn settings(&self) -> Arc<ClusterSettings> {
        Arc::clone(&self.between.lock().settings)
    }

    /// `state` with the settings as they are now.
    pub(crate) async fn with_settings(&self, state: Arc<ClusterState>) -> Result<Snapshot, StorageError> {
        let keys = self.scope.declared_keys();
        let snapshot = Snapshot::read(&self.client, state, &keys, &self.settings()).await?;
        self.between.lock().settings = Arc::clone(&snapshot.settings);
        Ok(snapshot)
    }

    async fn replace(&self, last: &mut Option<TimedPoll>, also: Also<'_>) -> Result<Snapshot, StorageError> {
        // First, so that two polls are never in memory together.
        *last = None;
        self.between.lock().changed.clear();
        self.between.lock().misses = 0;
        let began = Instant::now();
        let is_wide = matches!(also, Also::AllTopics)
            || self.scope.is_wide()
            || self.between.lock().wide_until.is_some_and(|until| began < until);
        let mut declared = self.scope.topics();
        if let Also::Topic(topic) = also {
            declared.entry(Arc::clone(topic)).or_default();
        }
        let polled = async {
            let mut state = self
                .observe(declared, is_wide, self.scope.records.states.register())
                .await?;
            state.may_have_transactions = may_have_transactions(&self.client, &state).await?;
            self.with_settings(Arc::new(state)).await
        };
        let snapshot = Box::pin(polled).await;
        *last = Some(TimedPoll {
            began,
            ended: Instant::now(),
            is_wide,
            snapshot: snapshot.clone(),
        });
        snapshot
    }

    /// One state, for each of these topics.
    async fn look_up(&self, topics: Vec<Arc<str>>) -> Vec<StateOrError> {
        let declared = |topic: &Arc<str>| (Arc::clone(topic), self.scope.declared_readers(topic));
        let declared: DeclaredByTopic = topics.iter().map(declared).collect();
        vec![self.observe(declared, false, None).await.map(Arc::new); topics.len()]
    }

    /// A poll reads the `register` meanwhile. Without one, the last read counts.
    async fn observe(
        &self,
        mut declared: DeclaredByTopic,
        is_wide: bool,
        register: Option<&Register>,
    ) -> Result<ClusterState, StorageError> {
        let topics: BTreeSet<Arc<str>> = declared.keys().cloned().collect();
        let polled = match is_wide {
            true => Polled::ExternalAnd(&topics),
            false => Polled::Named(&topics),
        };
        let states = &self.scope.records.states;
        let polling = Box::pin(ClusterState::read(&self.client, polled, Some(states)));
        let mut state = match register {
            Some(register) => register.read_beside(&self.client, polling).await?,
            None => polling.await?,
        };
        if let (None, Some(register)) = (register, states.register()) {
            register.read_if_inconclusive(&self.client).await;
        }
        // Who declares nothing has no topics that could be mistaken for those of another cluster.
        if !self.scope.is_wide() {
            confirm_cluster(&self.scope.records, &state.cluster.id).await?;
        }
        state.verdicts = Arc::clone(&self.verdicts);
        let now_ms = self.clock.wall_ms();
        state.groups.located_ms = now_ms;
        states.complete(&mut state, now_ms);
        declared.extend(self.scope.with_published_readers(&state));
        state.read_declared(&self.client, &declared, now_ms).await;
        Ok(state)
    }
}
