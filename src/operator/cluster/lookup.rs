//! Finds the connection of this process to a Kafka cluster, whether it leads or stands by.
use std::sync::{Arc, Weak};
use std::time::Duration;

use kube::api::DynamicObject;
use parking_lot::Mutex;
use tidemark_core::contract::NotApplied;
use tidemark_kafka::Leadership;
use tidemark_kafka::exporter::metrics::ClustersCollector;
use tidemark_resource::kafka_cluster::KafkaCluster;
use tidemark_resource::manifest::Key;
use tidemark_resource::topic::Topic;
use tidemark_resource::unready::UnreadyTopic;
use tokio::sync::watch;

use super::{KafkaClusters, Shared, TopicBackend, WorkerRole};
use crate::strimzi::guards::Guards;

const STARTED_CHECK_INTERVAL: Duration = Duration::from_millis(100);

/// Finds the cluster of a Topic.
#[derive(Debug, Clone, Default)]
pub struct ClusterLookup {
    as_leader: Arc<Mutex<Weak<KafkaClusters>>>,
    as_standby: Arc<Mutex<Weak<KafkaClusters>>>,
    /// The metrics of all of them.
    pub collector: ClustersCollector,
    /// Until when this process may write to them.
    pub(crate) leadership: Leadership,
}

impl ClusterLookup {
    /// The clusters of a new term in a role, none yet. They are found here for as long as they exist.
    pub(crate) fn begin(&self, shared: Shared) -> Arc<KafkaClusters> {
        let slot = self.slot(shared.role);
        let clusters = Arc::new(KafkaClusters {
            shared,
            clusters: Mutex::default(),
            guards: watch::Sender::default(),
            unguarded: Mutex::default(),
            claims: Mutex::default(),
        });
        *slot.lock() = Arc::downgrade(&clusters);
        clusters
    }

    fn slot(&self, role: WorkerRole) -> &Mutex<Weak<KafkaClusters>> {
        match role {
            WorkerRole::Leader => &self.as_leader,
            WorkerRole::Standby => &self.as_standby,
        }
    }

    fn in_role(&self, role: WorkerRole) -> Option<Arc<KafkaClusters>> {
        self.slot(role).lock().upgrade()
    }

    /// The leader's first. Both exist only while a standby takes over.
    fn terms(&self) -> impl Iterator<Item = Arc<KafkaClusters>> {
        let roles = [WorkerRole::Leader, WorkerRole::Standby].into_iter();
        roles.filter_map(|role| self.in_role(role))
    }

    fn first_known(&self, backend: impl Fn(&KafkaClusters) -> TopicBackend) -> TopicBackend {
        let mut backends = self.terms().map(|clusters| backend(&clusters));
        let known = backends.find(|backend| !matches!(backend, TopicBackend::Unknown));
        known.unwrap_or(TopicBackend::Unknown)
    }

    /// Where the topic of `topic` is.
    pub(crate) fn backend_of(&self, topic: &Topic) -> TopicBackend {
        match topic.cluster() {
            Some(_) => self.first_known(|clusters| clusters.backend_of(topic)),
            None => TopicBackend::Engine,
        }
    }

    /// Why a Topic of another KafkaCluster keeps `topic` from its topic.
    pub(crate) async fn conflict(&self, topic: &Topic) -> Option<NotApplied> {
        let clusters = self.terms().find(|clusters| clusters.has_started())?;
        clusters.conflict(topic).await
    }

    /// The cluster of this namespace and name; never [`TopicBackend::Engine`].
    pub(crate) fn cluster(&self, key: &Key) -> TopicBackend {
        self.first_known(|clusters| clusters.find(key, None))
    }

    /// The KafkaClusters; `None` until they have been listed.
    pub(crate) fn resources(&self) -> Option<Vec<Arc<KafkaCluster>>> {
        self.terms().find_map(|clusters| clusters.resources())
    }

    /// The Topics of all storages that are not ready; `None` until they have been listed.
    pub fn unready_topics(&self) -> Option<Vec<UnreadyTopic>> {
        let listed = self.terms().find(|clusters| clusters.resources().is_some())?;
        let unready = |topic: Arc<Topic>| {
            let (namespace, name) = tidemark_resource::key(&*topic);
            Some(UnreadyTopic {
                cluster: topic
                    .cluster()
                    .map_or_default(|(namespace, name)| format!("{namespace}/{name}")),
                ..UnreadyTopic::of(&format!("{namespace}/{name}"), topic.status.as_ref()?)?
            })
        };
        Some(
            listed
                .shared
                .watched
                .topics()
                .into_iter()
                .filter_map(unready)
                .collect(),
        )
    }

    /// Who guards which KafkaTopics; `None` until the KafkaClusters have been listed.
    pub(crate) fn guards(&self) -> Option<Arc<Guards>> {
        self.terms().find_map(|clusters| clusters.guards.borrow().clone())
    }

    /// The KafkaTopics in the namespace that a cluster guards, as far as they are known.
    pub(crate) fn kafka_topics(&self, key: &Key) -> Vec<Arc<DynamicObject>> {
        let known = self.terms().find_map(|clusters| clusters.kafka_topics(key));
        known.map(|known| known.all()).unwrap_or_default()
    }

    /// Returns once the clusters of a role are listed, and each is connected or known not to be.
    pub(crate) async fn until_started(&self, role: WorkerRole) {
        while !self.in_role(role).is_some_and(|clusters| clusters.has_started()) {
            tokio::time::sleep(STARTED_CHECK_INTERVAL).await;
        }
    }
}
