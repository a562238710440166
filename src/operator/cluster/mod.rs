//! The Kafka clusters of KafkaCluster resources, each with a worker of its own: one that is slow or away
//! delays no other.
mod connected_cluster;
mod connection;
mod discovery;
mod guarding;
mod kafka_topics;
mod lending;
mod lookup;
mod one_owner;
mod pending_deletions;
pub(crate) mod raises;
mod records;
mod removal;
mod same_brokers;
mod status;
mod status_writer;
mod stored;
mod worker;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures::channel::mpsc::UnboundedSender;
use kube::Client;
use kube::runtime::reflector::Store;
use parking_lot::Mutex;
use tidemark_core::contract::{EngineEvent, NotApplied, Owner};
use tidemark_core::reason::Reason;
use tidemark_core::telemetry::clock::Clock;
use tidemark_kafka::Leadership;
use tidemark_kafka::exporter::metrics::ClustersCollector;
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;
use tokio_util::task::AbortOnDropHandle;

pub(crate) use self::connected_cluster::ConnectedCluster;
pub(crate) use self::lookup::ClusterLookup;
pub use self::one_owner::Claim;
pub(crate) use self::records::RecordWrites;
pub(crate) use self::same_brokers::{TopicClaim, WatchedResources};
use self::worker::{Worker, every_topic};
use crate::backend::inspect::Storages;
use crate::metrics::OperatorMetrics;
use crate::strimzi::guards::Guards;
use crate::strimzi::holds::{self, KafkaTopicIndex, KafkaTopicWriter, StrimziGuard};
use crate::strimzi::live_topics::{ClusterAccess, GuardedCluster};
use crate::strimzi::watch::KafkaTopics;
use tidemark_resource as resource;
use tidemark_resource::kafka_cluster::{ClusterMode, KafkaCluster};
use tidemark_resource::manifest::Key;
use tidemark_resource::topic::Topic;

/// How long a worker may take to end.
const ENDS_WITHIN: Duration = Duration::from_secs(3);

/// An event of a cluster.
pub type ClusterEvent = (Key, EngineEvent);

/// What every worker needs.
#[derive(Clone)]
pub struct Shared {
    /// A client of the API server.
    pub client: Client,
    /// The namespaces that the operator watches; `None` is all.
    pub namespaces: Vec<Option<String>>,
    /// The namespaces whose KafkaClusters may use what the operator lends.
    pub trusted_namespaces: Vec<String>,
    /// Takes the metrics of every cluster.
    pub collector: ClustersCollector,
    /// The clock.
    pub clock: Arc<dyn Clock>,
    /// The operator's metrics.
    pub metrics: OperatorMetrics,
    /// Takes the events of every cluster.
    pub events: UnboundedSender<ClusterEvent>,
    /// Where each cluster is registered for the console.
    pub storages: Storages,
    /// Whether the workers may write.
    pub role: WorkerRole,
    /// Until when.
    pub leadership: Leadership,
    /// The resources of all clusters.
    pub watched: WatchedResources,
    pub record_writes: Arc<RecordWrites>,
}

/// What a worker does with its cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum WorkerRole {
    /// The worker applies Topics and writes statuses.
    Leader,
    /// The worker only reads, to answer questions.
    Standby,
}

/// The clusters that there are.
pub struct KafkaClusters {
    shared: Shared,
    /// `None` until the KafkaClusters have been listed.
    clusters: Mutex<Option<BTreeMap<Key, ClusterWorker>>>,
    guards: watch::Sender<Option<Arc<Guards>>>,
    /// They report on KafkaTopics that have lost their guard, and on deletions that have lost their KafkaCluster.
    unguarded: Mutex<JoinSet<()>>,
    /// Held from the check that no other KafkaCluster has a topic until it is claimed.
    claims: Mutex<()>,
}

/// One KafkaCluster and its worker.
struct ClusterWorker {
    uid: Option<String>,
    resource: watch::Sender<Arc<KafkaCluster>>,
    /// How far the worker has come; never [`TopicBackend::Engine`].
    connection: Arc<Mutex<TopicBackend>>,
    index: Arc<KafkaTopicIndex>,
    writer: Arc<KafkaTopicWriter>,
    stop: CancellationToken,
    /// The task ends with this value, so that no worker outlives the lease.
    task: AbortOnDropHandle<()>,
}

impl ClusterWorker {
    fn connected(&self) -> Option<Arc<ConnectedCluster>> {
        match &*self.connection.lock() {
            TopicBackend::Cluster(connected) => Some(Arc::clone(connected)),
            TopicBackend::Engine | TopicBackend::Unavailable(_) | TopicBackend::Unknown => None,
        }
    }
}

/// Where the topic of a Topic is.
#[derive(Clone)]
pub enum TopicBackend {
    /// In the engine.
    Engine,
    /// On this cluster, which does not mean that it answers now.
    Cluster(Arc<ConnectedCluster>),
    /// On a cluster that cannot be reached for this reason.
    Unavailable(NotApplied),
    /// Not known yet.
    Unknown,
}

impl TopicBackend {
    /// What the checks of KafkaTopics read.
    pub(crate) fn access(&self) -> ClusterAccess {
        match self {
            Self::Cluster(connected) => Ok(GuardedCluster {
                storage: Arc::clone(connected.storage()),
                recorded_id: connected.resource().recorded_id(),
            }),
            Self::Unavailable(blocked) => Err(blocked.clone()),
            Self::Engine | Self::Unknown => {
                let message = "the operator is still connecting to the cluster";
                Err(NotApplied::new(Reason::ClusterUnreachable, message))
            }
        }
    }
}

impl KafkaClusters {
    /// Where the topic of `topic` is.
    pub fn backend_of(&self, topic: &Topic) -> TopicBackend {
        match topic.cluster() {
            Some(key) => self.find(&key, Some(topic)),
            None => TopicBackend::Engine,
        }
    }

    /// The cluster of this name, if it allows this Topic.
    fn find(&self, key: &Key, topic: Option<&Topic>) -> TopicBackend {
        let (namespace, name) = key;
        let clusters = self.clusters.lock();
        let Some(clusters) = &*clusters else {
            return TopicBackend::Unknown;
        };
        let Some(run) = clusters.get(key).filter(|run| !run.stop.is_cancelled()) else {
            let message = format!("there is no KafkaCluster {name} in namespace {namespace}");
            return TopicBackend::Unavailable(NotApplied::new(Reason::ClusterUnreachable, message));
        };
        if let Some(Err(refused)) = topic.map(|topic| run.resource.borrow().check_allowed(topic)) {
            return TopicBackend::Unavailable(refused);
        }
        run.connection.lock().clone()
    }

    /// The clusters whose Topics are reconciled.
    pub(crate) fn connected(&self) -> Vec<(Key, Arc<ConnectedCluster>)> {
        let handles = self.handles().into_iter();
        handles
            .filter_map(|handle| Some((handle.key, handle.connected?)))
            .collect()
    }

    /// The KafkaClusters; `None` until they have been listed.
    fn resources(&self) -> Option<Vec<Arc<KafkaCluster>>> {
        let clusters = self.clusters.lock();
        let present = clusters.as_ref()?.values().filter(|run| !run.stop.is_cancelled());
        Some(present.map(|run| Arc::clone(&run.resource.borrow())).collect())
    }

    fn kafka_topics(&self, key: &Key) -> Option<KafkaTopics> {
        self.clusters.lock().as_ref()?.get(key)?.index.kafka_topics()
    }

    /// Finds out who guards which KafkaTopics now.
    fn assign_guards(&self, present: &[Arc<KafkaCluster>]) {
        let now = Arc::new(Guards::among(present, &self.shared.trusted_namespaces));
        let before = self
            .guards
            .send_replace(Some(Arc::clone(&now)))
            .unwrap_or_default();
        if self.shared.role == WorkerRole::Standby {
            return;
        }
        let mut unguarded = self.unguarded.lock();
        while unguarded.try_join_next().is_some() {}
        for (scope, _) in before.all().filter(|(scope, _)| now.cluster_for(scope).is_none()) {
            let (writer, scope, guards) = (self.new_writer(), scope.clone(), self.guards.subscribe());
            unguarded.spawn(async move { holds::leave_unguarded(&writer, &scope, guards).await });
        }
    }

    /// Emits events for the pending deletions of a KafkaCluster that is gone.
    fn report_cancelled_deletions(&self, gone: &ClusterWorker) {
        if self.shared.role == WorkerRole::Standby {
            return;
        }
        let events = pending_deletions::cancelled_with(&gone.resource.borrow());
        let writer = Arc::clone(&gone.writer);
        self.unguarded.lock().spawn(async move {
            for (resource, event) in events {
                // A namespace that is being deleted takes no events.
                tracing::warn!(kind = resource.kind, name = resource.name, "{}", event.note);
                writer.events.publish_about(&resource, &event).await;
            }
        });
    }

    fn new_writer(&self) -> Arc<KafkaTopicWriter> {
        let Shared { client, metrics, .. } = &self.shared;
        Arc::new(KafkaTopicWriter::new(client.clone(), metrics.clone()))
    }

    /// Whether every worker has connected, or knows why it cannot.
    fn has_started(&self) -> bool {
        let is_starting = |run: &ClusterWorker| {
            !run.stop.is_cancelled() && matches!(*run.connection.lock(), TopicBackend::Unknown)
        };
        let clusters = self.clusters.lock();
        clusters
            .as_ref()
            .is_some_and(|clusters| !clusters.values().any(is_starting))
    }

    /// Has a worker for each of these and for no other. `topics` has the Topics of all clusters.
    pub fn keep(&self, present: Vec<Arc<KafkaCluster>>, topics: &[Store<Topic>]) {
        self.shared.watched.set(&present, topics);
        self.assign_guards(&present);
        let mut clusters = self.clusters.lock();
        let clusters = clusters.get_or_insert_default();
        let same = |run: &ClusterWorker, cluster: &KafkaCluster| run.uid == cluster.metadata.uid;
        for (known, run) in &*clusters {
            if !present
                .iter()
                .any(|cluster| resource::key(&**cluster) == *known && same(run, cluster))
                && !run.stop.is_cancelled()
            {
                run.stop.cancel();
                self.report_cancelled_deletions(run);
                // Its Topics report that it is gone. Without a listener the operator is stopping.
                let _stopping = self.shared.events.unbounded_send((known.clone(), every_topic()));
            }
        }
        clusters.retain(|_, run| !(run.stop.is_cancelled() && run.task.is_finished()));
        for cluster in present {
            let key = resource::key(&*cluster);
            if let Some(run) = clusters.get(&key).filter(|run| same(run, &cluster)) {
                let observes = cluster.spec.mode != Some(ClusterMode::Manage);
                run.resource.send_if_modified(|known| {
                    let edited = known.spec != cluster.spec
                        || known.kafka_topic_scope() != cluster.kafka_topic_scope()
                        || known.metadata.deletion_timestamp != cluster.metadata.deletion_timestamp
                        || known.metadata.finalizers != cluster.metadata.finalizers;
                    *known = cluster;
                    edited
                });
                // Observe is the emergency stop: it does not wait for the end of a slow poll.
                if let (true, TopicBackend::Cluster(connected)) = (observes, &*run.connection.lock()) {
                    connected.storage().set_manages(false);
                }
                continue;
            }
            // Two workers never change one cluster at a time.
            let previous = clusters.remove(&key).map(|run| run.task);
            clusters.insert(key.clone(), self.start(key, cluster, previous, topics.to_vec()));
        }
    }

    fn start(
        &self,
        key: Key,
        cluster: Arc<KafkaCluster>,
        previous: Option<AbortOnDropHandle<()>>,
        topics: Vec<Store<Topic>>,
    ) -> ClusterWorker {
        let uid = cluster.metadata.uid.clone();
        let (resource, edits) = watch::channel(cluster);
        let connection = Arc::new(Mutex::new(TopicBackend::Unknown));
        let stop = CancellationToken::new();
        let writer = self.new_writer();
        let strimzi = StrimziGuard::new(&writer, &self.shared.clock);
        let index = Arc::clone(&strimzi.index);
        let worker = Worker::new(
            self.shared.clone(),
            key,
            edits,
            self.guards.subscribe(),
            Arc::clone(&connection),
            strimzi,
            topics,
        );
        let stopped = stop.clone();
        let task = tokio::spawn(async move {
            if let Some(previous) = previous {
                // It was cancelled; however it ended, it has.
                let _ended = previous.await;
            }
            // What the worker has spawned or registered ends with it, also when it is aborted.
            let _guard = stopped.clone().drop_guard();
            worker.run(stopped).await;
        });
        ClusterWorker {
            uid,
            resource,
            connection,
            index,
            writer,
            stop,
            task: AbortOnDropHandle::new(task),
        }
    }

    /// Forgets what clusters know of Topics that are gone: their pending changes are not applied any more.
    pub(crate) fn forget_missing(&self, exists: impl Fn(&Owner) -> bool) {
        for run in self.clusters.lock().iter().flat_map(BTreeMap::values) {
            if let TopicBackend::Cluster(connected) = &*run.connection.lock() {
                connected.forget_missing(&exists);
            }
        }
    }

    /// Stops every worker. A change that takes longer is left as it is noted: the next leader goes on with
    /// it.
    pub async fn stop(&self) {
        self.guards.send_replace(None);
        self.unguarded.lock().abort_all();
        let runs = self.clusters.lock().take().unwrap_or_default();
        for run in runs.values() {
            run.stop.cancel();
        }
        let until = tokio::time::Instant::now() + ENDS_WITHIN;
        for mut run in runs.into_values() {
            if tokio::time::timeout_at(until, &mut run.task).await.is_err() {
                run.task.abort();
            }
        }
    }
}
