//! The public face of the manager. Only it knows the type of the client.
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use futures::future::BoxFuture;
use futures::stream::BoxStream;
use tidemark_core::contract::{
    DeleteTopic, DesiredTopic, EngineEvent, EventList, EventQuery, ObservedTopic, OwnedTopic, PlanQuery,
    ReaderList, ReaderOverviews, ReaderQuery, TopicList, TopicOverviews, TopicQuery,
};
use tidemark_core::contract::{FollowedRules, Owner, PolicyRules, ReadersPolicy, Verdict, WhenNone};
use tidemark_core::event_history::EventHistory;
use tidemark_core::remembered::Remembered;
use tidemark_core::spec_rules::StorageKind;
use tidemark_core::storage::inspect::{InspectStorage, Inspected, StorageSurvey, TopicDeclaration};
use tidemark_core::storage::{Backend, Storage, StorageError};
use tidemark_core::survey::{SurveyPage, SurveyQuery};
use tidemark_core::telemetry::clock::Clock;
use tidemark_kafka_client::{BatchingClient, ClusterClient, ClusterError};
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use super::cluster::Cluster;
use super::declarations::{Declarations, Undeclared};
use super::events::ClusterEvents;
use super::trim::rounds::Trimmer;
use super::{Manager, history, inspect};
use crate::exporter::metrics::ClusterMetrics;
use crate::observe::snapshot::{POLL_INTERVAL, until_next_poll};
use crate::register::RegisterUse;
use crate::topic::reported::TrimAndMaxAge;
use crate::topic::settings::SettingsHistory;
use crate::topic::store::{NotDurable, TopicRecords, Unstored};
use crate::{ClusterState, EventListener, Leadership};

type Events = BoxStream<'static, Result<EngineEvent, StorageError>>;

/// The managed topics of one cluster.
#[derive(Debug)]
pub struct ClusterStorage<C> {
    client: Arc<C>,
    pub(super) manager: Manager,
}

/// Calls of the manager, or of the part of it after `where`. A future is compiled in the crate that polls it, unless a
/// function without type parameters has boxed it.
macro_rules! boxed {
    ($($(#[$doc:meta])* $vis:vis async fn $call:ident($($argument:ident: &$type:ty),*) -> $answer:ty $(where $part:ident)?;)*) => {
        $($(#[$doc])* $vis async fn $call(&self, $($argument: &$type),*) -> $answer {
            #[inline(never)]
            fn boxed<'a>(manager: &'a Manager, $($argument: &'a $type),*) -> BoxFuture<'a, $answer> {
                Box::pin(async move { manager$(.$part())?.$call($($argument),*).await })
            }
            boxed(&self.manager, $($argument),*).await
        })*
    };
}

impl<C: ClusterClient> ClusterStorage<C> {
    /// The topics of the cluster that `client` reaches, as far as `topics` knows them.
    pub fn new(client: C, topics: TopicRecords, clock: Arc<dyn Clock>) -> Self {
        let client = Arc::new(client);
        let manager = Manager::new(Cluster::new(
            BatchingClient::new(Arc::clone(&client)),
            topics,
            clock,
        ));
        Self { client, manager }
    }

    /// A storage for questions alone, of the cluster with this id if that is known. It sends no write,
    /// whatever it is asked.
    pub fn read_only(client: C, cluster_id: Option<String>, clock: Arc<dyn Clock>) -> Self {
        let refusing = Unstored(Err(NotDurable("this process only reads".to_owned())));
        let mut storage = Self::new(client, TopicRecords::new(Box::new(refusing), cluster_id), clock);
        storage.manager.cluster.writer = None;
        storage
    }

    /// This storage, with lag and headroom of its readers and what became of changes in `metrics`, and with
    /// events about readers that lose records or are about to.
    #[must_use]
    pub fn with_metrics(mut self, metrics: Arc<ClusterMetrics>) -> Self {
        self.manager.cluster.observer.verdicts = Arc::clone(metrics.verdicts());
        self.manager.cluster.metrics = metrics;
        self.manager.cluster.is_measured = true;
        self
    }

    /// This storage, which reads the register of the cluster with each poll. A manager also [publishes](Self::publish)
    /// there.
    #[must_use]
    pub fn with_register(self, used_by: RegisterUse) -> Self {
        self.cluster().states().use_register(used_by);
        self
    }

    /// What is wrong with the register, unless it passes by itself.
    pub fn register_problems(&self) -> Vec<String> {
        self.cluster().register_problems()
    }

    /// This storage, which writes only while it holds the lease.
    #[must_use]
    pub fn with_leadership(mut self, leadership: Leadership) -> Self {
        if let Some(writer) = &mut self.manager.cluster.writer {
            writer.leadership = Some(leadership);
        }
        self
    }

    /// This storage, with an event about a reader that may stop for less than this; an hour by default.
    #[must_use]
    pub fn with_headroom_alert(mut self, headroom_alert: Duration) -> Self {
        self.manager.polls.readers.get_mut().headroom_alert = Some(headroom_alert);
        self
    }

    /// This storage, continuing the events of an earlier run.
    #[must_use]
    pub fn with_event_history(mut self, history: EventHistory) -> Self {
        self.manager.cluster.events = ClusterEvents::new(history);
        self
    }

    /// This storage, which passes each event to `listener` too.
    #[must_use]
    pub fn with_event_listener(mut self, listener: Arc<dyn EventListener>) -> Self {
        self.manager.cluster.listener = Some(listener);
        self
    }

    /// This storage, whose console has every topic of the cluster but the internal ones. Those that nothing declares have
    /// the readers of `policy`.
    #[must_use]
    pub fn showing_all_topics(mut self, policy: ReadersPolicy) -> Self {
        // As in a plan: a cluster may have readers that it does not know.
        let when_none = WhenNone::Refuse;
        self.manager.cluster.observer.scope.undeclared =
            Undeclared::Shown(ReadersPolicy { when_none, ..policy });
        self
    }

    /// This storage, with these rules for the topics that nothing declares.
    #[must_use]
    pub fn with_rules(self, rules: PolicyRules) -> Self {
        self.set_rules(FollowedRules { rules, doubt: None });
        self
    }

    /// Replaces those rules.
    pub fn set_rules(&self, rules: FollowedRules) {
        *self.cluster().declared().rules.lock() = rules;
    }

    /// Replaces all that is declared beside the Topics.
    pub fn declare(&self, declarations: Declarations) {
        if let Some(live) = &declarations.live_owners {
            self.cluster().confirmed.confirm_only(live);
            self.cluster()
                .declared()
                .paused
                .lock()
                .retain(|owner| live.contains(&owner.uid));
        }
        self.cluster().declared().watch(declarations.watched);
        self.set_kafka_topics(declarations.kafka_topics);
        self.cluster()
            .mode
            .set_assumes_apache_kafka(declarations.assumes_apache_kafka);
        self.set_manages(!declarations.observes_only);
    }

    /// Replaces [`Declarations::kafka_topics`] alone.
    pub fn set_kafka_topics(&self, by_topic: BTreeMap<String, String>) {
        let mut states = self.cluster().states().lock();
        states.values_mut().for_each(|state| state.kafka_topic = None);
        for (topic, resource) in by_topic {
            states.entry(topic.into()).or_default().kafka_topic = Some(resource);
        }
    }

    /// Whether changes are made from now on, or only checked: a change back to `Observe` waits for nothing else.
    pub fn set_manages(&self, manages: bool) {
        self.cluster().mode.set_manages(manages);
    }

    /// Replaces the guard's settings of a topic of this owner; the next poll checks its pending change again.
    pub fn set_readers(&self, topic: &str, owner: &Owner, readers: ReadersPolicy) {
        self.cluster().confirmed.set_readers(owner, &readers);
        self.topics().set_readers(topic, owner, readers);
        self.cluster().forget_poll(topic);
    }

    /// Reads the events that are kept. No event is emitted meanwhile.
    pub fn read_event_history<T>(&self, read: impl FnOnce(&EventHistory) -> T) -> T {
        self.cluster().events.read(read)
    }

    pub(super) fn cluster(&self) -> &Cluster {
        &self.manager.cluster
    }

    /// The client.
    pub fn client(&self) -> &C {
        &self.client
    }

    /// A new poll of these topics, with what is remembered of their readers.
    ///
    /// # Errors
    /// When the cluster as a whole cannot be asked.
    pub async fn observe_now(&self, topics: &BTreeSet<Arc<str>>) -> Result<ClusterState, ClusterError> {
        let cluster = self.cluster();
        cluster
            .states()
            .poll(self.client(), topics, &*cluster.observer.clock)
            .await
    }

    /// Adds to a poll what the resource of a topic has `stored`, which no poll of this process may have read yet.
    pub fn add_stored_readers(
        &self,
        state: &mut ClusterState,
        topic: &str,
        policy: &ReadersPolicy,
        stored: &Remembered,
    ) {
        let mut record = self.topics().record(topic);
        record.remembered = stored.clone().and_positions_of(record.remembered);
        record.policy = Arc::new(policy.clone().into());
        let states = self.cluster().states();
        let cached = states.read(topic, |known| known.cached_with(&record));
        cached.add_to(state, &Arc::from(topic), self.cluster().now_ms());
    }

    /// The topics, as they are stored.
    pub fn topics(&self) -> &TopicRecords {
        self.cluster().topics()
    }

    /// Why nothing is changed on the cluster, as far as the last poll knows; `None` where it is managed.
    pub fn why_unchanged(&self) -> Option<String> {
        self.cluster().mode.why_unchanged()
    }

    /// The longest check interval of the brokers as of the last poll, ms.
    ///
    /// # Errors
    /// Why that of one could not be read.
    pub fn check_interval_ms(&self) -> Result<i64, ClusterError> {
        self.cluster().observer.settings().check_interval_ms()
    }

    /// What the last poll found of the trim and `maxAge` of a topic, in brief.
    pub fn trim_and_max_age(&self, topic: &str) -> TrimAndMaxAge {
        self.cluster().trim_and_max_age(topic)
    }

    /// Whether the resource of another operator declares a topic.
    pub fn is_watched(&self, topic: &str) -> bool {
        self.cluster().declared().is_watched(topic)
    }

    /// What is to be stored of a watched topic now, if that differs from what is stored.
    pub fn to_remember(&self, topic: &str) -> Option<Remembered> {
        let record = self.cluster().declared().get(topic);
        if record.owner().is_some() {
            return None;
        }
        let due = history::to_remember(self.cluster(), topic, &record).unwrap_or(record.remembered);
        let watched = self.cluster().declared().watched.lock();
        let stored = watched.get(topic).map(|watched| &watched.remembered);
        (due != *stored.unwrap_or(&Remembered::default())).then_some(due)
    }

    /// Trusts the wall clock although it jumped. Trim goes on with the next poll.
    pub fn confirm_clock(&self) {
        self.cluster().confirm_clock();
    }

    /// The records that trim has deleted of the topics that it trims now.
    pub fn trimmed_records(&self) -> u64 {
        Trimmer(self.cluster()).deleted_records()
    }

    /// Whether the last poll was answered.
    pub fn is_reachable(&self) -> bool {
        !self.manager.polls.is_unreachable.load(Ordering::Relaxed)
    }

    /// The topics that a Topic owns, and the watched ones.
    pub fn declared_topics(&self) -> BTreeMap<String, TopicDeclaration> {
        inspect::declared_topics(self.cluster())
    }

    /// Checks, applies and verifies lowerings side by side until `stop`; those that have begun are finished.
    ///
    /// While this runs, an apply answers a lowering with `Progressing` at once, and an event follows when it
    /// has ended. Otherwise an apply takes it to its end itself. [`run`](Self::run) includes this.
    pub async fn run_lowerings(&self, stop: CancellationToken) {
        self.run_queue(&stop).await;
    }

    /// Polls the cluster and runs its lowerings until `stop`: a blocked change is applied as soon as no reader
    /// would lose records by it.
    pub async fn run(&self, stop: CancellationToken) {
        let polling = async {
            let mut began = Instant::now();
            while stop
                .run_until_cancelled(until_next_poll(began, POLL_INTERVAL))
                .await
                .is_some()
            {
                began = Instant::now();
                if let Err(error) = self.poll().await {
                    tracing::warn!(%error, "cannot poll the cluster; blocked changes stay pending");
                }
            }
        };
        tokio::join!(self.run_lowerings(stop.clone()), polling, self.publish(&stop));
    }

    boxed! {
        /// Takes back what others lowered behind a reader, resumes pending changes, trims, and has those Topics reconciled
        /// whose settings or readers differ from the last poll; all of them when the cluster stops or begins to
        /// answer.
        ///
        /// # Errors
        /// When the cluster does not answer, or is another one than before.
        pub async fn poll() -> Result<Arc<ClusterState>, StorageError> where poller;

        /// A first poll that changes nothing and resumes nothing, for a process that has not read its manifests
        /// yet. Afterwards [`why_unchanged`](Self::why_unchanged) is known, and so are metrics and the settings
        /// that later polls compare with.
        ///
        /// # Errors
        /// As [`poll`](Self::poll).
        pub async fn first_poll() -> Result<Arc<ClusterState>, StorageError> where poller;

        /// Polls for the answers to questions, and acts on nothing.
        ///
        /// # Errors
        /// As [`poll`](Self::poll).
        pub async fn refresh() -> Result<(), StorageError> where poller;

        /// Remembers the readers that block a change of a watched topic.
        pub async fn remember_blockers(topic: &str, verdict: &Verdict) -> ();

        /// Keeps its entries in the register up to date until `stop`. [`run`](Self::run) includes this.
        pub async fn publish(stop: &CancellationToken) -> () where publisher;
        /// Publishes a last time, and ends its ownership of its topics.
        pub async fn resign() -> () where publisher;
        async fn run_queue(stop: &CancellationToken) -> () where changes;
    }
}

impl<C: ClusterClient> Storage for ClusterStorage<C> {
    const NAME: &'static str = "Kafka cluster";

    boxed! {
        async fn observe(topic: &str) -> Result<Option<ObservedTopic>, StorageError>;
        async fn plan(topic: &str, desired: &DesiredTopic) -> Result<Verdict, StorageError>;
        async fn apply(topic: &str, desired: &DesiredTopic) -> Result<Verdict, StorageError>;
        async fn raise(topic: &str, desired: &DesiredTopic) -> Result<bool, StorageError>;
        async fn delete(topic: &str, request: &DeleteTopic) -> Result<Verdict, StorageError>;
        async fn due_deletions() -> Result<Vec<OwnedTopic>, StorageError>;
        async fn watch() -> Result<Events, StorageError>;
    }
}

impl<C: ClusterClient> Backend for ClusterStorage<C> {
    boxed! {
        async fn state(topic: &str) -> Result<Option<ObservedTopic>, StorageError>;
    }

    fn kind(&self) -> StorageKind {
        StorageKind::Kafka
    }

    fn set_paused(&self, topic: &str, paused: bool) {
        let replace = |history: &mut SettingsHistory| std::mem::replace(&mut history.paused, paused);
        if self.cluster().settings(topic, replace) != paused {
            self.cluster().states().changed.notify_one();
        }
    }

    fn set_paused_rules(&self, topic: &str, owner: &Owner, readers: Option<&ReadersPolicy>) {
        if self.cluster().declared().paused.lock().set(topic, owner, readers) {
            self.cluster().states().changed.notify_one();
        }
    }

    fn confirm_trim(&self, topic: &str, owner: &Owner, desired: Option<&DesiredTopic>) {
        let policy = desired.map(|desired| self.topics().get(topic).shared_policy(desired));
        self.cluster().confirmed.confirm(topic, owner, policy);
    }

    fn take_verdict(&self, topic: &str) -> Option<Verdict> {
        self.cluster().take_verdict(topic)
    }
}

macro_rules! inspected {
    ($(fn $call:ident($($argument:ident: $type:ty),*) -> $answer:ty;)*) => {
        $(fn $call<'a>(&'a self, $($argument: $type),*) -> Inspected<'a, $answer> {
            InspectStorage::$call(&self.manager, $($argument),*)
        })*
    };
}

impl<C: ClusterClient> InspectStorage for ClusterStorage<C> {
    fn kind(&self) -> StorageKind {
        InspectStorage::kind(&self.manager)
    }

    fn records_events(&self) -> bool {
        self.manager.records_events()
    }

    inspected! {
        fn overview(query: &'a TopicQuery) -> TopicOverviews;
        fn topic(topic: &'a str) -> Option<ObservedTopic>;
        fn readers(topic: &'a str, partition: Option<i32>) -> ReaderList;
        fn all_topics() -> TopicList;
        fn survey() -> Option<Arc<StorageSurvey>>;
        fn survey_page(query: &'a SurveyQuery) -> Option<SurveyPage>;
        fn all_readers(query: ReaderQuery) -> ReaderOverviews;
        fn events(query: &'a EventQuery) -> EventList;
        fn what_if(topic: &'a str, desired: &'a DesiredTopic, query: PlanQuery) -> Verdict;
        fn changes() -> Events;
    }
}
