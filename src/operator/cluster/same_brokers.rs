//! KafkaClusters that lead to the same brokers.
//!
//! Equal cluster ids do not prove that, because anybody's broker can claim any id. So a KafkaCluster is believed by those
//! of its own namespace, and by all if its namespace is trusted. Any other has to show the id of the topic, too.
use std::sync::Arc;
use std::time::Duration;

use kube::ResourceExt as _;
use kube::runtime::reflector::{ObjectRef, Store};
use parking_lot::Mutex;
use tidemark_core::contract::Owner;
use tidemark_core::storage::Storage as _;
use tidemark_resource::kafka_cluster::KafkaCluster;
use tidemark_resource::manifest::Key;
use tidemark_resource::topic::Topic;

use super::KafkaClusters;
use super::connected_cluster::ConnectedCluster;
use crate::api_server::unlisted::{Unlisted, UnlistedNamespaces};

/// How long the brokers of one KafkaCluster may delay a Topic of another.
pub(super) const ANSWERS_WITHIN: Duration = Duration::from_secs(5);

/// The KafkaClusters and Topics that the watches have.
#[derive(Clone, Default)]
pub struct WatchedResources {
    clusters: Arc<Mutex<Vec<Arc<KafkaCluster>>>>,
    topics: Arc<Mutex<Vec<Store<Topic>>>>,
    pub(crate) unlisted: UnlistedNamespaces,
}

impl WatchedResources {
    pub(super) fn set(&self, clusters: &[Arc<KafkaCluster>], topics: &[Store<Topic>]) {
        *self.clusters.lock() = clusters.to_vec();
        *self.topics.lock() = topics.to_vec();
    }

    pub(super) fn topic(&self, namespace: &str, name: &str) -> Option<Arc<Topic>> {
        let reference = ObjectRef::new(name).within(namespace);
        self.topics.lock().iter().find_map(|store| store.get(&reference))
    }

    pub(super) fn topics(&self) -> Vec<Arc<Topic>> {
        self.topics.lock().iter().flat_map(Store::state).collect()
    }

    /// Returns whether the namespace of `owner` may have Topics that the watches lack.
    pub(super) fn is_forbidden(&self, owner: &Owner) -> bool {
        self.unlisted.get(&owner.namespace) == Some(Unlisted::Forbidden)
    }

    /// The other KafkaClusters with this id whose rules hold for the topics of `cluster`, by name.
    pub(super) fn ruling(
        &self,
        cluster: &KafkaCluster,
        id: &str,
        trusted: &[String],
    ) -> Vec<Arc<KafkaCluster>> {
        let mut others = self.clusters.lock().clone();
        others.retain(|other| {
            other.metadata.uid != cluster.metadata.uid
                && other.recorded_id().as_deref() == Some(id)
                && (other.metadata.namespace == cluster.metadata.namespace || is_trusted(other, trusted))
        });
        others.sort_by_cached_key(|other| other.qualified_name());
        others
    }
}

fn is_trusted(cluster: &KafkaCluster, trusted: &[String]) -> bool {
    let namespace = cluster.metadata.namespace.as_ref();
    namespace.is_some_and(|namespace| trusted.contains(namespace))
}

/// A KafkaCluster with its connection. Several may lead to the same brokers.
pub(super) struct ClusterHandle {
    pub key: Key,
    pub resource: Arc<KafkaCluster>,
    pub connected: Option<Arc<ConnectedCluster>>,
    pub is_trusted: bool,
}

impl ClusterHandle {
    /// `None` until its brokers have answered once.
    pub fn cluster_id(&self) -> Option<String> {
        let connected = self.connected.as_ref();
        let id = connected.and_then(|connected| connected.storage().topics().cluster_id());
        id.or_else(|| self.resource.recorded_id())
    }

    /// Whether its topic is the one of the same name on `other`, whose brokers have the same id. `topic_ids` are
    /// those that the two have for it.
    pub(crate) fn shares_topic_with(&self, other: &Self, topic_ids: (Option<&str>, Option<&str>)) -> bool {
        match topic_ids {
            _ if self.key.0 == other.key.0 => true,
            (Some(one), Some(other)) => one == other,
            _ => self.is_trusted,
        }
    }

    /// The id of a topic, if it exists and the brokers answer.
    pub async fn topic_id(&self, topic: &str) -> Option<String> {
        let observed = self.connected.as_ref()?.storage().observe(topic);
        let found = tokio::time::timeout(ANSWERS_WITHIN, Box::pin(observed)).await;
        Some(found.ok()?.ok()??.id)
    }
}

/// Whether a Topic declares a topic that is about to be deleted.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum TopicClaim {
    Same,
    /// Another topic of that name, or none that it may have.
    Other,
    /// The Topic may, for this reason.
    Possible(String),
}

impl KafkaClusters {
    /// Every KafkaCluster that is not gone.
    pub(super) fn handles(&self) -> Vec<ClusterHandle> {
        let clusters = self.clusters.lock();
        let present = clusters
            .iter()
            .flatten()
            .filter(|(_, run)| !run.stop.is_cancelled());
        let handles = present.map(|(key, run)| {
            let resource = Arc::clone(&run.resource.borrow());
            ClusterHandle {
                key: key.clone(),
                is_trusted: is_trusted(&resource, &self.shared.trusted_namespaces),
                connected: run.connected(),
                resource,
            }
        });
        handles.collect()
    }

    /// Whether `topic` declares the topic of its name on `cluster`, or on the engine, which a Topic of `namespace` deletes.
    pub async fn declaration(&self, topic: &Topic, cluster: Option<&Key>, namespace: &str) -> TopicClaim {
        let (ours, theirs) = match (cluster, topic.cluster()) {
            (Some(ours), Some(theirs)) => (ours, theirs),
            (None, None) => return TopicClaim::Same,
            _ => return TopicClaim::Other,
        };
        let its_namespace = topic.namespace().unwrap_or_default();
        let is_neighbour = its_namespace == namespace;
        let possible = |counts: bool, why: String| match counts {
            true => TopicClaim::Possible(why),
            false => TopicClaim::Other,
        };
        let handles = self.handles();
        let handle = |key: &Key| handles.iter().find(|handle| handle.key == *key);
        let with_id = |key: &Key| handle(key).and_then(|handle| Some((handle, handle.cluster_id()?)));
        if let Some(Err(refused)) = handle(&theirs).map(|handle| handle.resource.check_allowed(topic)) {
            // It may be the revert of the deleted one, with a mistake.
            return possible(is_neighbour && theirs == *ours, refused.message);
        }
        if theirs == *ours {
            return TopicClaim::Same;
        }
        let (Some((our_handle, our_id)), Some((their_handle, their_id))) = (with_id(ours), with_id(&theirs))
        else {
            let (namespace, name) = &theirs;
            return possible(
                is_neighbour || self.shared.trusted_namespaces.contains(&its_namespace),
                format!(
                    "it is not known yet whether KafkaCluster {namespace}/{name} leads to the same brokers"
                ),
            );
        };
        if our_id != their_id {
            return TopicClaim::Other;
        }
        let name = topic.topic_name();
        let (their_topic, our_topic) = tokio::join!(their_handle.topic_id(name), our_handle.topic_id(name));
        match their_handle.shares_topic_with(our_handle, (their_topic.as_deref(), our_topic.as_deref())) {
            true => TopicClaim::Same,
            false => possible(
                is_neighbour && their_topic.is_none(),
                format!(
                    "the brokers of KafkaCluster {}/{} have not shown that topic",
                    theirs.0, theirs.1
                ),
            ),
        }
    }
}
