//! The worker of one KafkaCluster: reads its Secrets, polls the cluster, writes the status.
use std::sync::Arc;
use std::time::Duration;

use futures::StreamExt as _;
use kube::ResourceExt as _;
use kube::runtime::reflector::Store;
use parking_lot::Mutex;
use tidemark_core::contract::{EngineEvent, EventKind, NotApplied};
use tidemark_core::keys::Unit;
use tidemark_core::reason::Reason;
use tidemark_core::storage::Storage as _;
use tidemark_kafka::ClusterState;
use tidemark_kafka::TopicRecords;
use tidemark_kafka::exporter::metrics::ClusterMetrics;
use tidemark_kafka::manage::{ClusterStorage, Declarations};
use tidemark_kafka::register::{RegisterUse, RegisterWriter};
use tidemark_kafka::{POLL_INTERVAL, until_next_poll};
use tidemark_kafka_client::KafkaClient;
use tidemark_resource::kafka_cluster::{ClusterMode, KafkaCluster, KafkaClusterSpec};
use tidemark_resource::manifest::Key;
use tidemark_resource::owner;
use tidemark_resource::schema::POLL_MS;
use tidemark_resource::strimzi::spec::StrimziEffect;
use tidemark_resource::topic::Topic;
use tokio::sync::watch;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;
use tokio_util::task::AbortOnDropHandle;

use super::connected_cluster::ConnectedCluster;
use super::connection::{SecretData, connector};
use super::discovery::{self, Discovered, KafkaOrError};
use super::kafka_topics::{self, KafkaTopic};
use super::records::StatusRecords;
use super::removal::{self, ClusterFinalizer};
use super::status::{Guarding, status};
use super::status_writer::StatusWriter;
use super::{Shared, TopicBackend, WorkerRole, guarding};
use crate::api_error;
use crate::api_server::unlisted::Unlisted;
use crate::backend::kafka::KafkaStorage;
use crate::strimzi::guards::{self, Guards};
use crate::strimzi::holds::StrimziGuard;
use crate::strimzi::listed::ListedKafkaTopics;
use crate::strimzi::watch::KafkaTopicWatches;

/// On a KafkaCluster, each new value does what `tidemark confirm clock` does.
const CLOCK_ANNOTATION: &str = "tidemark.dev/confirm-clock";

/// The length of `status.overdueDeletions`.
const MAX_OVERDUE: usize = 20;

/// The worker of one KafkaCluster.
pub struct Worker {
    shared: Shared,
    key: Key,
    resource: watch::Receiver<Arc<KafkaCluster>>,
    guards: watch::Receiver<Option<Arc<Guards>>>,
    connection: Arc<Mutex<TopicBackend>>,
    /// The Topics of all clusters.
    topics: Vec<Store<Topic>>,
    secrets: SecretData,
    /// The connection settings that are in use, without what Secrets hold.
    connection_spec: Option<KafkaCluster>,
    /// The specs that Topics were last reconciled under: its own, then those of other KafkaClusters of its brokers.
    configured_as: Vec<KafkaClusterSpec>,
    connected: Option<Arc<ConnectedCluster>>,
    /// Takes lowerings to their end, and publishes. It is aborted with the worker, so that neither goes on without the
    /// lease.
    lowering: Option<AbortOnDropHandle<()>>,
    /// What the storage was last given.
    declarations: Declarations,
    watches: KafkaTopicWatches,
    /// The KafkaTopics that the storage knows of.
    kafka_topics: Vec<KafkaTopic>,
    /// Why they may not be listed.
    kafka_topics_denied: Option<String>,
    /// The KafkaTopics that `spec.strimzi` guards.
    strimzi: StrimziGuard,
    /// The Kafka that `spec.strimzi` names, as of this poll.
    kafka: Option<KafkaOrError>,
    /// The metrics of the connected cluster.
    metrics: Option<Arc<ClusterMetrics>>,
    /// The value of [`CLOCK_ANNOTATION`] that was last seen.
    clock_confirmation: Option<String>,
    finalizer: ClusterFinalizer,
    status: Arc<StatusWriter>,
}

impl Worker {
    pub fn new(
        shared: Shared,
        key: Key,
        resource: watch::Receiver<Arc<KafkaCluster>>,
        guards: watch::Receiver<Option<Arc<Guards>>>,
        connection: Arc<Mutex<TopicBackend>>,
        strimzi: StrimziGuard,
        topics: Vec<Store<Topic>>,
    ) -> Self {
        let present = resource.borrow().clone();
        Self {
            strimzi,
            guards,
            finalizer: ClusterFinalizer::default(),
            kafka: None,
            metrics: None,
            clock_confirmation: present.annotations().get(CLOCK_ANNOTATION).cloned(),
            watches: KafkaTopicWatches::new(shared.client.clone(), shared.metrics.clone()),
            status: Arc::new(StatusWriter::new(shared.clone(), resource.clone())),
            shared,
            key,
            resource,
            connection,
            topics,
            secrets: SecretData::default(),
            connection_spec: None,
            configured_as: Vec::new(),
            connected: None,
            lowering: None,
            declarations: Declarations::default(),
            kafka_topics: Vec::new(),
            kafka_topics_denied: None,
        }
    }

    /// Runs until `stop`; a poll and the lowerings that have begun are finished.
    pub async fn run(mut self, stop: CancellationToken) {
        // Until it is replaced: a cluster whose Secret is missing counts as down, not as absent.
        let unconnected = ClusterMetrics::new(&self.name(), Arc::default());
        if self.shared.role == WorkerRole::Leader {
            self.shared.collector.add(&unconnected);
        }
        while !stop.is_cancelled() {
            let cluster = self.resource.borrow_and_update().clone();
            let began = Instant::now();
            // The operator is stopping.
            let Some(guards) = self.guards.borrow().clone() else {
                break;
            };
            self.kafka = discovery::read_kafka(&self.shared, &guards, &cluster).await;
            let claimed = guards.scope_of(&cluster);
            let scope = claimed.as_ref().and_then(|claimed| claimed.as_ref().ok());
            let mut namespaces = self.kafka_topic_namespaces(&cluster);
            namespaces.extend(scope.map(|scope| Some(scope.namespace.clone())));
            self.watches.retain(&namespaces);
            let listed = self.strimzi.index.list(&cluster, scope, &mut self.watches).await;
            let guarded = listed.as_ref().ok();
            match self.shared.role {
                WorkerRole::Leader => {
                    let protects = removal::protects(&cluster, claimed.as_ref());
                    self.finalizer.keep(&self.shared, &cluster, &protects).await;
                    let polled = self.poll(&cluster, guarded, &stop).await;
                    let access = self.backend(polled.as_ref().err()).access();
                    if let Some(guarded) = guarded {
                        let effect = cluster.strimzi_effect();
                        self.strimzi.holds.release(guarded, effect, &access).await;
                        self.strimzi.reporter.report(guarded, &access).await;
                        self.metrics
                            .as_ref()
                            .unwrap_or(&unconnected)
                            .set_holds(guarded.holds());
                    }
                    let protected = protects.and_then(|protects| match protects {
                        true => listed.as_ref().map(Some).map_err(Clone::clone),
                        false => Ok(None),
                    });
                    let topics = || self.own_topics(&cluster);
                    let stays = removal::finish(&self.shared, &cluster, protected, &access, topics).await;
                    let (client, kafka) = (&self.shared.client, self.kafka.as_ref());
                    let guarding = match claimed {
                        Some(scope) => Some(guarding::check(client, &cluster, kafka, scope, listed).await),
                        None => None,
                    };
                    self.report(&cluster, polled, guarding, stays).await;
                }
                WorkerRole::Standby => self.follow(&cluster, guarded, &stop).await,
            }
            tokio::select! {
                () = stop.cancelled() => {}
                edited = self.resource.changed() => if edited.is_err() { return },
                () = until_next_poll(began, poll_interval(&cluster)) => {}
            }
        }
        if let Some(lowering) = self.lowering.take()
            && let Err(error) = lowering.await
        {
            tracing::warn!(cluster = self.name(), %error, "the lowerings of a cluster ended with an error");
        }
    }

    /// The cluster, unless something has `blocked` the way to it.
    fn backend(&self, blocked: Option<&NotApplied>) -> TopicBackend {
        match blocked {
            Some(blocked) => TopicBackend::Unavailable(blocked.clone()),
            None => self
                .connected
                .clone()
                .map_or(TopicBackend::Unknown, TopicBackend::Cluster),
        }
    }

    /// Connects where that is due, then polls.
    async fn poll(
        &mut self,
        cluster: &Arc<KafkaCluster>,
        guarded: Option<&ListedKafkaTopics>,
        stop: &CancellationToken,
    ) -> Result<Arc<ClusterState>, NotApplied> {
        let attempt = self.connect(cluster, stop).await;
        let connected = self.connected_or_blocked(&attempt);
        // Before all else, because Strimzi may apply them at any moment.
        if let Some(guarded) = guarded.filter(|_| cluster.strimzi_effect() != StrimziEffect::Warn) {
            let access = self.backend(connected.as_ref().err()).access();
            self.strimzi.unapplied.hold_unsafe(guarded, &access).await;
        }
        let connected = connected?;
        let storage = connected.storage();
        self.configure(cluster, guarded, storage).await;
        let polled = storage.poll().await.map_err(|error| error.not_applied());
        self.set_connection(TopicBackend::Cluster(connected));
        attempt.and(polled)
    }

    /// The poll of a standby: it reads what an answer needs, and resumes, repairs and reports nothing.
    async fn follow(
        &mut self,
        cluster: &Arc<KafkaCluster>,
        guarded: Option<&ListedKafkaTopics>,
        stop: &CancellationToken,
    ) {
        let attempt = self.connect(cluster, stop).await;
        let Ok(connected) = self.connected_or_blocked(&attempt) else {
            return;
        };
        connected.mirror(
            &cluster.status.clone().unwrap_or_default(),
            self.own_topics(cluster),
        );
        let storage = connected.storage();
        // Never in the place of the leader's, which begins before this worker ends.
        if self.shared.storages.get(&self.name()).is_none() {
            self.shared.storages.insert(&self.name(), storage, stop);
        }
        // A cluster that does not answer must not keep the process from being ready.
        storage.set_manages(manages(cluster));
        self.set_connection(TopicBackend::Cluster(Arc::clone(&connected)));
        self.configure(cluster, guarded, storage).await;
        if let Err(error) = storage.refresh().await {
            tracing::debug!(cluster = self.name(), %error, "a standby cannot poll the cluster");
        }
    }

    /// A connected cluster goes on with the credentials that it has.
    fn connected_or_blocked(
        &self,
        attempt: &Result<(), NotApplied>,
    ) -> Result<Arc<ConnectedCluster>, NotApplied> {
        self.connected.clone().ok_or_else(|| {
            let blocked = attempt.clone().err();
            let blocked = blocked.unwrap_or_else(|| NotApplied::new(Reason::Progressing, ""));
            self.set_connection(TopicBackend::Unavailable(blocked.clone()));
            blocked
        })
    }

    /// Passes on what the spec says about the cluster's topics, and has them reconciled if that is new.
    async fn configure(
        &mut self,
        cluster: &Arc<KafkaCluster>,
        guarded: Option<&ListedKafkaTopics>,
        storage: &KafkaStorage,
    ) {
        match guarded {
            Some(guarded) => self.declarations.watched = guarded.watched.clone(),
            None => {
                let obstacle = NotApplied::new(Reason::Progressing, "the KafkaTopics cannot be listed");
                for watched in self.declarations.watched.values_mut() {
                    watched.trim.obstacle = Some(obstacle.clone());
                }
            }
        }
        self.read_kafka_topics(cluster, storage).await;
        let confirmation = cluster.annotations().get(CLOCK_ANNOTATION);
        if confirmation.is_some() && confirmation != self.clock_confirmation.as_ref() {
            storage.confirm_clock();
        }
        self.clock_confirmation = confirmation.cloned();
        // The poll that follows retries pending changes, sooner than their Topics are reconciled.
        let others = self
            .connected
            .iter()
            .flat_map(|connected| connected.ruling_clusters());
        let specs = std::iter::once(Arc::clone(cluster)).chain(others);
        let specs: Vec<_> = specs.map(|cluster| cluster.spec.clone()).collect();
        let defaults = |spec: &KafkaClusterSpec| (spec.readers.clone(), spec.rules.clone());
        let before = self.configured_as.iter().map(defaults);
        let has_new_defaults = !self.configured_as.is_empty() && before.ne(specs.iter().map(defaults));
        if let Some(connected) = self.connected.as_ref().filter(|_| has_new_defaults) {
            connected.renew_defaults(|| self.own_topics(cluster)).await;
        }
        // A Topic that is deleted, or no longer admitted, may not be reconciled on this cluster again.
        let live = self
            .own_topics(cluster)
            .into_iter()
            .filter_map(|topic| topic.uid());
        self.declarations.live_owners = Some(live.collect());
        self.declarations.assumes_apache_kafka = cluster.spec.assume_apache_kafka == Some(true);
        // A later edit back to Observe has been passed on already, and stays.
        self.declarations.observes_only = !manages(cluster) || !manages(&self.resource.borrow());
        storage.declare(self.declarations.clone());
        if std::mem::replace(&mut self.configured_as, specs) != self.configured_as {
            self.wake_topics();
        }
    }

    /// The Topics that name this cluster, and may.
    fn own_topics(&self, cluster: &KafkaCluster) -> Vec<Arc<Topic>> {
        let mut topics: Vec<Arc<Topic>> = self.topics.iter().flat_map(Store::state).collect();
        topics.retain(|topic| {
            topic.cluster().as_ref() == Some(&self.key) && cluster.check_allowed(topic).is_ok()
        });
        topics
    }

    /// Where a KafkaTopic can be in conflict with a Topic; nowhere while nothing is changed on the cluster.
    fn kafka_topic_namespaces(&self, cluster: &KafkaCluster) -> Vec<Option<String>> {
        if !manages(cluster) {
            return Vec::new();
        }
        let mut namespaces = self.shared.namespaces.clone();
        let unlisted = |namespace: &String| self.shared.watched.unlisted.get(namespace);
        namespaces.retain(|namespace| namespace.as_ref().and_then(unlisted) != Some(Unlisted::Removed));
        let guarded = self
            .guards
            .borrow()
            .as_ref()
            .and_then(|guards| guards.scope_of(cluster));
        let of_strimzi = match guarded {
            Some(Ok(scope)) => Some(scope.namespace),
            // Another KafkaCluster guards them, and they are still in conflict with a Topic.
            Some(Err(refused)) if refused.reason != Reason::NotAuthorized => {
                cluster.kafka_topic_scope().map(|scope| scope.namespace)
            }
            _ => None,
        };
        if of_strimzi.is_some() && !namespaces.contains(&None) && !namespaces.contains(&of_strimzi) {
            namespaces.push(of_strimzi);
        }
        namespaces
    }

    /// Finds out which topics Strimzi manages. Where that fails, what is known stays.
    async fn read_kafka_topics(&mut self, cluster: &KafkaCluster, storage: &KafkaStorage) {
        self.kafka_topics_denied = None;
        if !manages(cluster) {
            return;
        }
        let mut all = Vec::new();
        for namespace in self.kafka_topic_namespaces(cluster) {
            match self.watches.get(namespace.as_deref()).await {
                Ok(listed) => all.extend(
                    listed
                        .all()
                        .iter()
                        .filter_map(|object| KafkaTopic::from_object(object)),
                ),
                Err(kube::Error::Api(answer)) if answer.code == 403 => {
                    self.kafka_topics_denied = Some(format!(
                        "conflicts with Strimzi are not detected: {}",
                        answer.message
                    ));
                }
                Err(error) => {
                    return tracing::warn!(
                        cluster = self.name(),
                        error = api_error::describe(&error),
                        "cannot list KafkaTopics"
                    );
                }
            }
        }
        if self.kafka_topics_denied.is_some() {
            let unlisted = self.kafka_topics.iter().filter(|known| !all.contains(known));
            all.extend(Vec::from_iter(unlisted.cloned()));
        }
        if all != self.kafka_topics
            && let Ok(by_topic) = kafka_topics::of_cluster(storage.client(), &all).await
        {
            self.declarations.kafka_topics = by_topic;
            self.kafka_topics = all;
        }
    }

    /// Has every Topic of the cluster reconciled if this is another state than before.
    fn set_connection(&self, connection: TopicBackend) {
        let before = std::mem::replace(&mut *self.connection.lock(), connection.clone());
        let same = match (before, connection) {
            (TopicBackend::Unavailable(before), TopicBackend::Unavailable(now)) => before == now,
            (TopicBackend::Cluster(_), TopicBackend::Cluster(_)) => true,
            _ => false,
        };
        if !same {
            self.wake_topics();
        }
    }

    /// Connects with the current spec and Secrets, unless already connected with them.
    async fn connect(
        &mut self,
        cluster: &Arc<KafkaCluster>,
        stop: &CancellationToken,
    ) -> Result<(), NotApplied> {
        let Discovered {
            cluster: resolved,
            secrets,
        } = discovery::resolve(&self.shared, cluster, self.kafka.as_ref()).await?;
        let same = self.connection_spec.as_ref().is_some_and(|known| {
            let (known, spec) = (&known.spec, &resolved.spec);
            known.bootstrap_servers == spec.bootstrap_servers
                && known.tls == spec.tls
                && known.sasl == spec.sasl
        });
        if same && self.secrets == secrets {
            return Ok(());
        }
        let connector = connector(&resolved.spec, &secrets)?;
        match &self.connected {
            Some(connected) => {
                tracing::info!(
                    cluster = self.name(),
                    "connection settings or credentials changed"
                );
                connected.storage().client().reconnect(connector);
            }
            None => {
                let (id, client) = (resolved.recorded_id(), KafkaClient::new(connector));
                self.connected = Some(self.start_storage(cluster, id, client, stop).await);
            }
        }
        self.secrets = secrets;
        self.connection_spec = Some(resolved);
        Ok(())
    }

    /// Makes the storage of the cluster, with what the statuses of its Topics have kept. Only a cluster with the `known` id is
    /// taken for this one.
    async fn start_storage(
        &mut self,
        cluster: &KafkaCluster,
        known: Option<String>,
        client: KafkaClient,
        stop: &CancellationToken,
    ) -> Arc<ConnectedCluster> {
        let (clock, resource) = (Arc::clone(&self.shared.clock), self.resource.clone());
        let writer = RegisterUse::Manager(RegisterWriter {
            id: owner(cluster).uid,
            name: format!("KafkaCluster {}", self.name()),
            directory: None,
        });
        if self.shared.role == WorkerRole::Standby {
            let storage = ClusterStorage::read_only(client, known, clock).with_register(writer);
            return Arc::new(ConnectedCluster::new(storage, resource, &self.shared));
        }
        let records = StatusRecords {
            shared: self.shared.clone(),
            cluster: owner(cluster),
            status: Arc::clone(&self.status),
        };
        let topics = TopicRecords::new(Box::new(records), known);
        let metrics = ClusterMetrics::new(&self.name(), client.traffic());
        self.shared.collector.add(&metrics);
        self.metrics = Some(Arc::clone(&metrics));
        let storage = ClusterStorage::new(client, topics, clock)
            .with_metrics(metrics)
            .with_register(writer)
            .with_leadership(self.shared.leadership.clone());
        let connected = Arc::new(ConnectedCluster::new(storage, resource, &self.shared));
        connected.restore(&self.status.get().await, self.own_topics(cluster));
        self.shared
            .storages
            .insert(&self.name(), connected.storage(), stop);
        let (lowering, until) = (Arc::clone(connected.storage()), stop.clone());
        let lowering = tokio::spawn(async move {
            tokio::join!(lowering.run_lowerings(until.clone()), lowering.publish(&until));
        });
        self.lowering = Some(AbortOnDropHandle::new(lowering));
        if let Ok(mut events) = connected.storage().watch().await {
            let (key, sender, stop) = (self.key.clone(), self.shared.events.clone(), stop.clone());
            let index = Arc::clone(&self.strimzi.index);
            tokio::spawn(async move {
                while let Some(Some(event)) = stop.run_until_cancelled(events.next()).await {
                    // A listener that was too slow observes everything again.
                    let event = event.unwrap_or_else(|_| every_topic());
                    index.report(&event).await;
                    if sender.unbounded_send((key.clone(), event)).is_err() {
                        return;
                    }
                }
            });
        }
        connected
    }

    /// Has every Topic of the cluster reconciled.
    fn wake_topics(&self) {
        // Without a listener the operator is stopping.
        let _stopping = self
            .shared
            .events
            .unbounded_send((self.key.clone(), every_topic()));
    }

    /// Writes the status, if it differs.
    async fn report(
        &mut self,
        cluster: &KafkaCluster,
        polled: Result<Arc<ClusterState>, NotApplied>,
        guarding: Option<Guarding>,
        stays: Option<NotApplied>,
    ) {
        let interval = self
            .connected
            .as_ref()
            .map_or(Ok(0), |connected| connected.storage().check_interval_ms());
        let interval = interval.map_err(|error| {
            format!("the check interval of the brokers cannot be read, and 5 minutes are assumed: {error}")
        });
        let known = polled.as_ref().map(|state| (&**state, &interval));
        let mut status = status(
            cluster,
            &self.status.get().await,
            known,
            guarding.as_ref(),
            stays,
            self.shared.clock.wall_ms(),
        );
        match &self.kafka {
            Some(Ok(kafka)) => status.kafka_topic_namespace = guards::watched_namespace(cluster, kafka),
            // The KafkaTopics stay guarded where they were.
            Some(Err(_)) => {}
            None => status.kafka_topic_namespace = None,
        }
        if polled.is_ok() {
            status.missing_rights.extend(self.kafka_topics_denied.clone());
            status.missing_rights.extend(self.finalizer.missing_right.clone());
            let storages = self.connected.iter().map(|connected| connected.storage());
            status
                .missing_rights
                .extend(storages.flat_map(|storage| storage.register_problems()));
            let denied = guarding
                .and_then(Result::err)
                .filter(|why| why.reason == Reason::NotAuthorized);
            status.missing_rights.extend(denied.map(|why| why.message));
        }
        if let Some(connected) = &self.connected {
            status.topic_owners = connected.owners();
            status.topic_min_ages = connected.min_ages();
            status.topic_readers = connected.readers();
            status.overdue_deletions = connected
                .overdue
                .lock()
                .iter()
                .take(MAX_OVERDUE)
                .cloned()
                .collect();
        }
        let updated = self.status.update(|written| {
            status.pending_deletions = std::mem::take(&mut written.pending_deletions);
            *written = status;
            Ok(())
        });
        let updated = updated.await;
        if let (Err(blocked), true) = (&polled, updated != Ok(false)) {
            tracing::warn!(cluster = self.name(), reason = %blocked.reason, "{}", blocked.message);
        }
        if let (Err(error), None) = (updated, &cluster.metadata.deletion_timestamp) {
            tracing::warn!(cluster = self.name(), %error, "cannot write the status of a KafkaCluster");
        }
    }

    fn name(&self) -> String {
        format!("{}/{}", self.key.0, self.key.1)
    }
}

/// The event that every Topic of a cluster is to be reconciled.
pub(super) fn every_topic() -> EngineEvent {
    EngineEvent {
        sequence: 0,
        at_ms: 0,
        kind: EventKind::StorageChanged,
        topic: String::new(),
        owner: None,
        client: None,
        message: String::new(),
    }
}

pub(super) fn manages(cluster: &KafkaCluster) -> bool {
    cluster.spec.mode == Some(ClusterMode::Manage)
}

fn poll_interval(cluster: &KafkaCluster) -> Duration {
    let declared = cluster.spec.poll.as_ref().and_then(|value| value.scalar().ok());
    let declared = declared.and_then(|text| tidemark_core::keys::parse_number(&text, Unit::Ms, POLL_MS).ok());
    let interval = declared.map_or(POLL_INTERVAL, |ms| Duration::from_millis(ms.unsigned_abs()));
    match cluster.metadata.deletion_timestamp {
        Some(_) => interval.min(POLL_INTERVAL),
        None => interval,
    }
}
