//! The Kafka clusters of KafkaCluster resources, each served by a worker of its own: one that is slow or away delays no other.
mod connection;
mod records;
mod status;
mod worker;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures::channel::mpsc::UnboundedSender;
use jiff::Timestamp;
use kube::runtime::reflector::Store;
use kube::{Client, ResourceExt as _};
use parking_lot::Mutex;
use tokio::sync::{Semaphore, watch};
use tokio::task::JoinHandle;
use tokio_util::sync::CancellationToken;

use self::worker::Worker;
use super::scan::Key;
use crate::cluster::client::KafkaClient;
use crate::cluster::managed::{ClampedLimits, ManagedTopic};
use crate::operator::cluster_storage::ClusterStorage;
use crate::operator::inspect::Storages;
use crate::operator::metrics::OperatorMetrics;
use crate::operator::reconcile::Reconciler;
use crate::resource::conditions::RETENTION_APPLIED;
use crate::resource::contract::{EngineEvent, NotApplied, Outcome, Owner, PendingChange, Verdict};
use crate::resource::desired;
use crate::resource::kafka_cluster::KafkaCluster;
use crate::resource::reason::Reason;
use crate::resource::topic::Topic;
use crate::telemetry::clock::Clock;

/// Topics of one cluster that are reconciled at a time.
const AT_ONCE: usize = 4;

/// How long a worker may take to end.
const ENDS_WITHIN: Duration = Duration::from_secs(3);

/// An event of a cluster.
pub type ClusterEvent = (Key, EngineEvent);

/// What every worker needs.
#[derive(Clone)]
pub struct Shared {
    /// A client of the API server.
    pub client: Client,
    /// The clock.
    pub clock: Arc<dyn Clock>,
    /// The operator's metrics.
    pub metrics: OperatorMetrics,
    /// Takes the events of every cluster.
    pub events: UnboundedSender<ClusterEvent>,
    /// Where each cluster is registered for the console.
    pub storages: Storages,
}

/// The clusters that there are.
pub struct KafkaClusters {
    shared: Shared,
    /// `None` until the KafkaClusters have been listed.
    clusters: Mutex<Option<BTreeMap<Key, Run>>>,
}

/// One KafkaCluster and its worker.
struct Run {
    uid: Option<String>,
    resource: watch::Sender<Arc<KafkaCluster>>,
    connection: Arc<Mutex<Connection>>,
    stop: CancellationToken,
    task: JoinHandle<()>,
}

/// How far a worker has come.
#[derive(Clone)]
enum Connection {
    /// It connects for the first time.
    Starting,
    /// It cannot.
    Blocked(NotApplied),
    /// Topics are served, which does not mean that the cluster answers now.
    Serving(Arc<ServedCluster>),
}

/// Where the topic of a Topic is.
pub enum Place {
    /// In the engine.
    Engine,
    /// On this cluster.
    Cluster(Arc<ServedCluster>),
    /// On a cluster that cannot be reached for this reason.
    Nowhere(NotApplied),
    /// Not known yet.
    Unknown,
}

impl KafkaClusters {
    /// None yet.
    pub fn new(shared: Shared) -> Self {
        Self {
            shared,
            clusters: Mutex::default(),
        }
    }

    /// Where the topic of `topic` is.
    pub fn place(&self, topic: &Topic) -> Place {
        let Some(key) = topic.cluster() else {
            return Place::Engine;
        };
        let (namespace, name) = &key;
        let clusters = self.clusters.lock();
        let Some(clusters) = &*clusters else {
            return Place::Unknown;
        };
        let Some(run) = clusters.get(&key).filter(|run| !run.stop.is_cancelled()) else {
            let message = format!("there is no KafkaCluster {name} in namespace {namespace}");
            return Place::Nowhere(NotApplied::new(Reason::ClusterUnreachable, message));
        };
        let own = topic.namespace().unwrap_or_default();
        if !run.resource.borrow().admits(&own) {
            let message = format!(
                "KafkaCluster {namespace}/{name} takes no Topics of namespace {own}; add it to its spec.topicsFrom"
            );
            return Place::Nowhere(NotApplied::new(Reason::NotAuthorized, message));
        }
        match &*run.connection.lock() {
            Connection::Starting => Place::Unknown,
            Connection::Blocked(blocked) => Place::Nowhere(blocked.clone()),
            Connection::Serving(served) => Place::Cluster(Arc::clone(served)),
        }
    }

    /// Has a worker for each of these and for no other. `topics` has the Topics of all clusters.
    pub fn keep(&self, present: Vec<Arc<KafkaCluster>>, topics: &[Store<Topic>]) {
        let mut clusters = self.clusters.lock();
        let clusters = clusters.get_or_insert_default();
        let key = |cluster: &KafkaCluster| (cluster.namespace().unwrap_or_default(), cluster.name_any());
        let same = |run: &Run, cluster: &KafkaCluster| run.uid == cluster.metadata.uid;
        for (known, run) in &*clusters {
            if !present
                .iter()
                .any(|cluster| key(cluster) == *known && same(run, cluster))
            {
                run.stop.cancel();
            }
        }
        clusters.retain(|_, run| !(run.stop.is_cancelled() && run.task.is_finished()));
        for cluster in present {
            let key = key(&cluster);
            if let Some(run) = clusters.get(&key).filter(|run| same(run, &cluster)) {
                run.resource.send_if_modified(|known| {
                    let edited = known.spec != cluster.spec;
                    *known = cluster;
                    edited
                });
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
        previous: Option<JoinHandle<()>>,
        topics: Vec<Store<Topic>>,
    ) -> Run {
        let uid = cluster.metadata.uid.clone();
        let (resource, edits) = watch::channel(cluster);
        let connection = Arc::new(Mutex::new(Connection::Starting));
        let stop = CancellationToken::new();
        let worker = Worker::new(self.shared.clone(), key, edits, Arc::clone(&connection), topics);
        let stopped = stop.clone();
        let task = tokio::spawn(async move {
            if let Some(previous) = previous {
                // It has been told to stop; however it ended, it has.
                let _ended = previous.await;
            }
            worker.run(stopped).await;
        });
        Run {
            uid,
            resource,
            connection,
            stop,
            task,
        }
    }

    /// Forgets what clusters know of Topics that are gone: what waits for them is not applied any more.
    pub fn forget_missing(&self, exists: impl Fn(&Owner) -> bool) {
        for run in self.clusters.lock().iter().flat_map(BTreeMap::values) {
            if let Connection::Serving(served) = &*run.connection.lock() {
                served.forget_missing(&exists);
            }
        }
    }

    /// Stops every worker. A change that takes longer is left as it is noted: the next leader goes on with it.
    pub async fn stop(&self) {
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

/// A cluster that has topics of Topics.
pub struct ServedCluster {
    /// Reconciles its Topics.
    pub reconciler: Reconciler<ClusterStorage<KafkaClient>>,
    /// Bounds how many at a time.
    pub permits: Semaphore,
    /// Which Topic declares a topic, by the topic's name.
    claims: Mutex<BTreeMap<String, Claim>>,
}

/// The right of a Topic to declare a topic: the oldest has it, of equally old ones that with the least uid.
struct Claim {
    created: Option<Timestamp>,
    owner: Owner,
}

impl ServedCluster {
    fn new(storage: ClusterStorage<KafkaClient>, clock: Arc<dyn Clock>) -> Self {
        Self {
            reconciler: Reconciler::new(Arc::new(storage), clock),
            permits: Semaphore::new(AT_ONCE),
            claims: Mutex::default(),
        }
    }

    /// Notes that `topic` declares a topic of this cluster. If no older Topic does, the storage takes over what its status has kept.
    pub fn claim(&self, topic: &Topic, us: &Owner, exists: impl Fn(&Owner) -> bool) {
        let name = topic.topic_name();
        let created = topic.metadata.creation_timestamp.as_ref().map(|time| time.0);
        let mut claims = self.claims.lock();
        if let Some(claim) = claims.get(name) {
            let is_older = (claim.created, &claim.owner.uid) <= (created, &us.uid);
            // One of the same name and another uid is its successor.
            if claim.owner.uid == us.uid
                || (is_older && !claim.owner.is_namesake_of(us) && exists(&claim.owner))
            {
                return;
            }
        }
        let owner = us.clone();
        claims.insert(name.to_owned(), Claim { created, owner });
        self.reconciler
            .storage()
            .topics()
            .recall(name, recalled(topic, us));
    }

    fn forget_missing(&self, exists: impl Fn(&Owner) -> bool) {
        let topics = self.reconciler.storage().topics();
        self.claims.lock().retain(|name, claim| {
            let exists = exists(&claim.owner);
            if !exists {
                topics.release(name);
            }
            exists
        });
    }
}

/// What a cluster does not store about the topic of a Topic, from the Topic and its status.
fn recalled(topic: &Topic, us: &Owner) -> ManagedTopic {
    let status = topic.status.clone().unwrap_or_default();
    let desired = desired::checked(topic, us.clone()).unwrap_or_default();
    let ms = |time: Option<&String>| Some(time?.parse::<Timestamp>().ok()?.as_millisecond());
    // What waited is checked again with the next poll; until then the last verdict stands.
    let waits = status
        .plan
        .as_ref()
        .filter(|_| status.observed_generation == topic.metadata.generation);
    let pending = waits.map(|plan| {
        let blocked = topic.condition(RETENTION_APPLIED);
        let (reason, message) = blocked.map_or((Reason::Progressing, String::new()), |blocked| {
            (blocked.known_reason(), blocked.message.clone())
        });
        PendingChange {
            request_id: String::new(),
            since_ms: ms(plan.since.as_ref()).unwrap_or(0),
            deletion: false,
            config: desired.config.clone(),
            partition_config: Vec::new(),
            verdict: Verdict::of(Outcome::Refused, reason, message),
        }
    });
    ManagedTopic {
        owner: Some(us.clone()),
        readers: desired.readers,
        deletion_policy: desired.deletion_policy,
        paused: topic.is_paused(),
        owned_keys: status.owned_keys,
        note: status.note,
        clamped: status
            .clamped_from
            .map(|before| ClampedLimits { at_ms: 0, before }),
        pending,
        last_applied_ms: ms(status.last_applied_time.as_ref()),
        ..ManagedTopic::default()
    }
}
