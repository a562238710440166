//! Topics of an Apache Kafka cluster as a [`Storage`](tidemark_core::storage::Storage).
//!
//! The cluster is the truth about topics, settings and positions. Who declares a topic, and what is pending,
//! is kept in [`ManagedTopics`]. As on the engine, each call observes, decides in `decide`, which is pure, and
//! then acts: only with a permit, through `write`. A topic has one change at a time; those of different topics run side by side and share their
//! requests.
//!
//! | job | in |
//! |---|---|
//! | the calls of a reconciliation | `storage` |
//! | changes of settings, their queue, clamps, what stops them late | `changes`, `queue`, `clamp`, `objections` |
//! | raises while nothing can be checked | `raises` |
//! | creation, partitions and deletion | `topics` |
//! | what others have changed | `drift` |
//! | what is declared and reported of trim and `maxAge` | `lifetimes` |
//! | a round of trim | `trimming` |
//! | what the cluster forgets: groups, topics, arrivals | `forgotten` |
//! | metrics and events of readers | `reader_events` |
//! | records that others have deleted | `purges` |
//! | the steps of a poll | `poller` |
//! | the console and the read-only API | `inspect` |
//! | one change or one trim, for `tidemark apply` | `once` |
mod changes;
mod clamp;
mod cluster;
mod decide;
mod declarations;
mod drift;
mod errors;
mod events;
mod exporter;
mod forgotten;
mod inspect;
mod lifetimes;
mod locks;
mod mode;
mod objections;
pub mod once;
mod other_writers;
mod poller;
mod purges;
mod queue;
mod raises;
mod reader_events;
mod storage;
mod topics;
mod trimming;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use tidemark_core::contract::{FollowedRules, Owner, PolicyRules, ReadersPolicy, Verdict, WhenNone};
use tidemark_core::event_history::EventHistory;
use tidemark_core::keys;
use tidemark_core::reason::Reason;
use tidemark_core::remembered::Remembered;
use tidemark_core::settings::Overrides;
use tidemark_core::storage::StorageError;
use tidemark_core::telemetry::clock::Clock;
use tidemark_protocol::error_code::ErrorCode;
use tokio_util::sync::CancellationToken;

use self::changes::Changes;
use self::cluster::Cluster;
use self::declarations::Undeclared;
pub use self::declarations::{AnnotatedTopic, Declarations, WatchedTopics};
use self::events::ClusterEvents;
pub use self::exporter::Exporter;
use self::inspect::LastSurvey;
pub use self::lifetimes::LifetimeReport;
use self::lifetimes::{LifetimeMemory, Lifetimes};
use self::poller::PollMemory;
use self::queue::LoweringQueue;
use self::reader_events::ReaderEvents;
use self::topics::Topics;
use crate::client::{ClusterClient, ClusterError, TopicMetadata};
use crate::exporter::metrics::ClusterMetrics;
use crate::memory::managed::{ManagedTopics, NoRecords};
use crate::{ClusterState, EventListener, Leadership};

/// The managed topics of one cluster: what all jobs share, and what each remembers.
#[derive(Debug)]
pub struct ClusterStorage<C> {
    cluster: Cluster<C>,
    queue: LoweringQueue,
    lifetimes: LifetimeMemory,
    readers: ReaderEvents,
    polls: PollMemory,
    last_survey: LastSurvey,
}

impl<C: ClusterClient> ClusterStorage<C> {
    /// The topics of the cluster that `client` reaches, as far as `topics` knows them.
    pub fn new(client: C, topics: ManagedTopics, clock: Arc<dyn Clock>) -> Self {
        let lifetimes = LifetimeMemory::default();
        // So that a jump before the first round of trim is noticed too.
        lifetimes.trimmer.confirm_clock(&*clock);
        Self {
            cluster: Cluster::new(client, topics, clock),
            queue: LoweringQueue::default(),
            lifetimes,
            readers: ReaderEvents::default(),
            polls: PollMemory::default(),
            last_survey: LastSurvey::default(),
        }
    }

    /// A storage for questions alone, of the cluster with this id if that is known. It sends no write,
    /// whatever it is asked.
    pub fn read_only(client: C, cluster_id: Option<String>, clock: Arc<dyn Clock>) -> Self {
        let mut storage = Self::new(client, ManagedTopics::new(Box::new(NoRecords), cluster_id), clock);
        storage.cluster.writer = None;
        storage
    }

    /// The same, with lag and headroom of its readers and what became of changes in `metrics`, and with
    /// events about readers that lose records or are about to.
    #[must_use]
    pub fn with_metrics(mut self, metrics: Arc<ClusterMetrics>) -> Self {
        self.cluster.observer.verdicts = Arc::clone(metrics.verdicts());
        self.cluster.metrics = metrics;
        self.cluster.is_measured = true;
        self
    }

    /// The same, which writes only while it holds the lease.
    #[must_use]
    pub fn with_leadership(mut self, leadership: Leadership) -> Self {
        if let Some(writer) = &mut self.cluster.writer {
            writer.leadership = Some(leadership);
        }
        self
    }

    /// The same, with an event about a reader that may stop for less than this; an hour by default.
    #[must_use]
    pub fn with_headroom_alert(mut self, headroom_alert: Duration) -> Self {
        self.readers.headroom_alert = headroom_alert;
        self
    }

    /// The same, continuing the events of an earlier run.
    #[must_use]
    pub fn with_event_history(mut self, history: EventHistory) -> Self {
        self.cluster.events = ClusterEvents::new(history);
        self
    }

    /// The same, which passes each event to `listener` too.
    #[must_use]
    pub fn with_event_listener(mut self, listener: Arc<dyn EventListener>) -> Self {
        self.cluster.listener = Some(listener);
        self
    }

    /// The same, whose console has every topic of the cluster but the internal ones, declared or not.
    #[must_use]
    pub fn showing_all_topics(self) -> Self {
        self.showing_all_topics_under(ReadersPolicy::default())
    }

    /// As [`Self::showing_all_topics`], with the readers of `policy` on the topics that nothing declares.
    #[must_use]
    pub fn showing_all_topics_under(mut self, policy: ReadersPolicy) -> Self {
        // As in a plan: a cluster may have readers that it does not know.
        let when_none = WhenNone::Refuse;
        self.cluster.observer.scope.undeclared = Undeclared::Shown(ReadersPolicy { when_none, ..policy });
        self
    }

    /// The same, with these rules for the topics that nothing declares.
    #[must_use]
    pub fn with_rules(self, rules: PolicyRules) -> Self {
        self.set_rules(FollowedRules { rules, doubt: None });
        self
    }

    /// Replaces those rules.
    pub fn set_rules(&self, rules: FollowedRules) {
        *self.cluster.declared().rules.lock() = rules;
    }

    /// Replaces all that is declared beside the Topics.
    pub fn declare(&self, declarations: Declarations) {
        if let Some(live) = &declarations.live_owners {
            self.lifetimes.confirm_only(live);
        }
        *self.cluster.declared().watched.lock() = declarations.watched;
        self.set_kafka_topics(declarations.kafka_topics);
        self.cluster
            .mode
            .set_assumes_apache_kafka(declarations.assumes_apache_kafka);
        self.set_manages(!declarations.observes_only);
    }

    /// Replaces [`Declarations::kafka_topics`] alone.
    pub fn set_kafka_topics(&self, by_topic: BTreeMap<String, String>) {
        self.cluster.writers.set_kafka_topics(by_topic);
    }

    /// Whether changes are made from now on, or only checked: a change back to `Observe` waits for nothing else.
    /// Answers whether that is new.
    pub fn set_manages(&self, manages: bool) -> bool {
        self.cluster.mode.set_manages(manages)
    }

    /// Replaces the guard's settings of a topic of this owner; the next poll checks its pending change again.
    pub fn set_readers(&self, topic: &str, owner: &Owner, readers: ReadersPolicy) {
        self.lifetimes.set_readers(owner, &readers);
        self.topics().set_readers(topic, owner, readers);
        self.polls.forget(topic);
    }

    /// Reads the events that are kept. No event is emitted meanwhile.
    pub fn read_event_history<T>(&self, read: impl FnOnce(&EventHistory) -> T) -> T {
        self.cluster.events.read(read)
    }

    /// The client.
    pub fn client(&self) -> &C {
        &self.cluster.client().inner
    }

    /// A new poll of these topics, with what is remembered of their readers.
    ///
    /// # Errors
    /// When the cluster as a whole cannot be asked.
    pub async fn observe_now(&self, topics: &BTreeSet<Arc<str>>) -> Result<ClusterState, ClusterError> {
        let mut state = ClusterState::observe(self.client(), Some(topics)).await?;
        state.recall(&self.cluster.noted, self.cluster.now_ms());
        Ok(state)
    }

    /// Adds to a poll what the resource of a topic has `stored`, which no poll of this process may have read yet.
    pub fn recall(&self, state: &mut ClusterState, topic: &str, policy: &ReadersPolicy, stored: &Remembered) {
        let noted = self
            .lifetimes
            .positions
            .read(topic, stored, policy, |known| known.noted(policy));
        state.recall_topic(&Arc::from(topic), &noted, self.cluster.now_ms());
    }

    /// Remembers the readers that block a change of a watched topic.
    pub async fn remember_blockers(&self, topic: &str, verdict: &Verdict) {
        let mut watched = self.cluster.declared().get(topic);
        self.lifetimes()
            .remember_blockers(&Arc::from(topic), &mut watched, verdict)
            .await;
    }

    /// The topics, as they are stored.
    pub fn topics(&self) -> &ManagedTopics {
        self.cluster.topics()
    }

    /// Why nothing is changed on the cluster, as far as the last poll knows; `None` where it is managed.
    pub fn why_unchanged(&self) -> Option<String> {
        self.cluster.mode.why_unchanged()
    }

    /// The longest check interval of the brokers as of the last poll, ms.
    ///
    /// # Errors
    /// Why that of one could not be read.
    pub fn check_interval_ms(&self) -> Result<i64, ClusterError> {
        self.cluster.observer.settings().check_interval_ms()
    }

    /// What the last poll found of the trim and `maxAge` of a topic, in brief.
    pub fn lifetime_report(&self, topic: &str) -> LifetimeReport {
        self.lifetimes.last_report(topic)
    }

    /// What is to be stored of a watched topic now, if that differs from [`WatchedTopics::remembered`].
    pub fn to_remember(&self, topic: &str) -> Option<Remembered> {
        let managed = self.cluster.declared().get(topic);
        if managed.owner.is_some() {
            return None;
        }
        self.lifetimes().to_remember(topic, &managed)
    }

    /// Trusts the wall clock although it jumped. Trim goes on with the next poll.
    pub fn confirm_clock(&self) {
        self.lifetimes.trimmer.confirm_clock(self.cluster.clock());
    }

    /// The records that trim has deleted of the topics that it trims now.
    pub fn trimmed_records(&self) -> u64 {
        self.lifetimes.trimmer.deleted_records()
    }

    /// Checks, applies and verifies lowerings side by side until `stop`; those that have begun are finished.
    ///
    /// While this runs, an apply answers a lowering with `Progressing` at once, and an event follows when it
    /// has ended. Otherwise an apply takes it to its end itself. [`run`](Self::run) includes this.
    pub async fn run_lowerings(&self, stop: CancellationToken) {
        self.changes().run_queue(stop).await;
    }

    fn changes(&self) -> Changes<'_, C> {
        Changes {
            cluster: &self.cluster,
            queue: &self.queue,
            lifetimes: &self.lifetimes,
        }
    }

    fn existence(&self) -> Topics<'_, C> {
        Topics {
            cluster: &self.cluster,
            lifetimes: &self.lifetimes,
        }
    }

    fn lifetimes(&self) -> Lifetimes<'_, C> {
        Lifetimes {
            cluster: &self.cluster,
            memory: &self.lifetimes,
        }
    }
}

/// The topic, if the cluster has it. One that cannot be looked up is an error, and never counts as missing.
fn known_topic<'a>(state: &'a ClusterState, topic: &str) -> Result<Option<&'a TopicMetadata>, StorageError> {
    match state.topics.get(topic) {
        Some(Ok(metadata)) if metadata.internal => Err(StorageError::refused_for(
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
