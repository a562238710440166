//! The topics of a cluster that Strimzi manages. Its operator resets every setting that a KafkaTopic does not
//! name.
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use kube::ResourceExt as _;
use kube::api::DynamicObject;
use tidemark_core::names;
use tidemark_core::names::format_id;
use tidemark_kafka_client::{ClusterClient, ClusterError};
use tidemark_resource::strimzi::is_managed;

/// A KafkaTopic that Strimzi applies.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct KafkaTopic {
    /// `namespace/name`.
    resource: String,
    topic: Arc<str>,
    /// The id of its topic, once Strimzi has reconciled it.
    topic_id: Option<String>,
}

impl KafkaTopic {
    pub fn from_object(object: &DynamicObject) -> Option<Self> {
        let text = |path| object.data.pointer(path)?.as_str();
        let name = object.name_any();
        let topic = text("/spec/topicName").unwrap_or(&name);
        (is_managed(&object.metadata) && names::check(topic).is_ok()).then(|| Self {
            resource: format!("{}/{name}", object.namespace().unwrap_or_default()),
            topic: topic.into(),
            topic_id: text("/status/topicId").map(str::to_owned),
        })
    }
}

/// By topic, the KafkaTopic that manages it on this cluster. One with the id of another topic is about
/// another cluster.
pub(crate) async fn of_cluster(
    client: &impl ClusterClient,
    listed: &[KafkaTopic],
) -> Result<BTreeMap<String, String>, ClusterError> {
    let names: BTreeSet<Arc<str>> = listed.iter().map(|listed| Arc::clone(&listed.topic)).collect();
    let topics = client.metadata(Some(&names)).await?;
    let id_here = |topic: &str| Some(format_id(topics.get(topic)?.as_ref().ok()?.id));
    let here = listed
        .iter()
        .filter(|listed| listed.topic_id.is_none() || listed.topic_id == id_here(&listed.topic));
    Ok(here
        .map(|listed| (listed.topic.to_string(), listed.resource.clone()))
        .collect())
}
