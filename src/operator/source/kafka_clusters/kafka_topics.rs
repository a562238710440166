//! The topics of a cluster that Strimzi manages. Its operator resets every setting that a KafkaTopic does not
//! name.
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use kube::api::{Api, ApiResource, DynamicObject, GroupVersionKind, ListParams};
use kube::{Client, ResourceExt as _};
use tidemark_core::names;
use tidemark_kafka::client::{ClusterClient, ClusterError};
use tidemark_log::fs::checkpoints::format_id;

use crate::resource::strimzi::{STRIMZI_GROUP, STRIMZI_KIND, is_managed};

/// Versions of Strimzi's API, newest first.
const VERSIONS: [&str; 2] = ["v1", "v1beta2"];
const PAGE: u32 = 500;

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
    fn of(object: &DynamicObject) -> Option<Self> {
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

/// The KafkaTopics of a namespace, or of all; none where Strimzi is not installed.
pub async fn list(client: &Client, namespace: Option<&str>) -> Result<Vec<KafkaTopic>, kube::Error> {
    for version in VERSIONS {
        let resource = ApiResource::from_gvk(&GroupVersionKind::gvk(STRIMZI_GROUP, version, STRIMZI_KIND));
        let api = match namespace {
            Some(namespace) => Api::namespaced_with(client.clone(), namespace, &resource),
            None => Api::all_with(client.clone(), &resource),
        };
        match list_pages(&api).await {
            Err(kube::Error::Api(answer)) if answer.code == 404 => {}
            listed => return listed,
        }
    }
    Ok(Vec::new())
}

async fn list_pages(api: &Api<DynamicObject>) -> Result<Vec<KafkaTopic>, kube::Error> {
    let (mut all, mut parameters) = (Vec::new(), ListParams::default().limit(PAGE));
    loop {
        let page = api.list(&parameters).await?;
        all.extend(page.items.iter().filter_map(KafkaTopic::of));
        parameters.continue_token = page.metadata.continue_.filter(|token| !token.is_empty());
        if parameters.continue_token.is_none() {
            return Ok(all);
        }
    }
}

/// By topic, the KafkaTopic that manages it on this cluster. One with the id of another topic is about
/// another cluster.
pub async fn of_cluster(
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
