//! The KafkaClusters of an operator in its read-only API: `/api/v1/storages` lists them, and each has the
//! routes of an engine below `/api/clusters/NAMESPACE/NAME`. `/api/v1/unready` has the Topics that are not ready.
use std::collections::HashMap;
use std::sync::Arc;

use axum::routing::get;
use axum::{Json, Router};
use serde::{Deserialize, Serialize};
use tidemark_core::contract::ProblemCode;
use tidemark_core::storage::StorageError;
use tidemark_resource::kafka_cluster::KafkaCluster;
use tidemark_resource::reader_rules::TopicRule;
use tidemark_resource::topic::Readers;

use super::storage_routes::{self, ProblemResponse};
use crate::backend::engine::segment;
use crate::cluster::{ClusterLookup, TopicBackend};
use crate::source::kubernetes::ClusterSettings;

const CONNECTING: &str = "the operator is still connecting to the cluster; try again";

/// Body of `GET /api/v1/storages`: where the topics of an operator are.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct StorageIndex {
    /// Whether it has an engine.
    pub engine: bool,
    /// Whether it holds the lease. Only the leader has events.
    pub leader: bool,
    pub clusters: Vec<IndexedCluster>,
}

/// One KafkaCluster.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct IndexedCluster {
    pub namespace: String,
    pub name: String,
    /// Its `spec.readers`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub readers: Option<Readers>,
    /// Its `spec.rules`.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub rules: Vec<TopicRule>,
    /// Its `spec.topicsFrom`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub topics_from: Option<serde_json::Value>,
    /// The topics that Topics, or watched KafkaTopics, declare on it.
    pub topics: Vec<String>,
    /// Why the operator is not connected to it; `topics` is unknown then.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub problem: Option<String>,
}

impl IndexedCluster {
    /// `namespace/name`.
    pub fn qualified_name(&self) -> String {
        format!("{}/{}", self.namespace, self.name)
    }

    /// What its routes have between `/api` and `/v1`.
    pub fn path(&self) -> String {
        format!("/clusters/{}/{}", segment(&self.namespace), segment(&self.name))
    }

    /// Whether Topics of `namespace` may name it.
    pub fn admits(&self, namespace: &str) -> bool {
        let mut cluster = KafkaCluster::default();
        cluster.metadata.namespace = Some(self.namespace.clone());
        cluster.spec.topics_from.clone_from(&self.topics_from);
        cluster.admits(namespace)
    }
}

/// The routes, without a check of who asks.
pub fn routes(settings: &ClusterSettings, has_engine: bool) -> Router {
    let (lookup, leading) = (settings.clusters.clone(), settings.leading.subscribe());
    let index = move || async move {
        let Some(resources) = lookup.resources() else {
            return Err(not_listed());
        };
        Ok(Json(StorageIndex {
            engine: has_engine,
            leader: *leading.borrow(),
            clusters: resources
                .iter()
                .map(|cluster| indexed(&lookup, cluster))
                .collect(),
        }))
    };
    let lookup = settings.clusters.clone();
    let unready = move || async move { lookup.unready_topics().map(Json).ok_or_else(not_listed) };
    let lookup = settings.clusters.clone();
    let find = move |parameters: &HashMap<String, String>| {
        let parameter = |name| parameters.get(name).cloned().unwrap_or_default();
        match lookup.cluster(&(parameter("namespace"), parameter("name"))) {
            TopicBackend::Cluster(cluster) => Ok(Arc::clone(cluster.storage())),
            TopicBackend::Unavailable(blocked) => Err(StorageError::ClusterUnreachable(blocked.message)),
            TopicBackend::Engine | TopicBackend::Unknown => {
                Err(StorageError::ClusterUnreachable(CONNECTING.to_owned()))
            }
        }
    };
    Router::new()
        .route("/api/v1/storages", get(index))
        .route("/api/v1/unready", get(unready))
        .nest(
            "/api/clusters/{namespace}/{name}",
            storage_routes::routes(Arc::new(find)),
        )
}

fn not_listed() -> ProblemResponse {
    let detail = "the operator has not listed its KafkaClusters: it is starting, or another one leads";
    ProblemResponse::new(ProblemCode::NotReady, detail)
}

fn indexed(lookup: &ClusterLookup, cluster: &KafkaCluster) -> IndexedCluster {
    let key = tidemark_resource::key(cluster);
    let (topics, problem) = match lookup.cluster(&key) {
        TopicBackend::Cluster(served) => (served.storage().declared_topics().into_keys().collect(), None),
        TopicBackend::Unavailable(blocked) => (Vec::new(), Some(blocked.message)),
        TopicBackend::Engine | TopicBackend::Unknown => (Vec::new(), Some(CONNECTING.to_owned())),
    };
    IndexedCluster {
        namespace: key.0,
        name: key.1,
        readers: cluster.spec.readers.clone(),
        rules: cluster.spec.rules.clone(),
        topics_from: cluster.spec.topics_from.clone(),
        topics,
        problem,
    }
}
