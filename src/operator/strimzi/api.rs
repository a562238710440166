//! Strimzi's resources on the API server, in whichever version it serves.
use kube::Client;
use kube::api::{Api, ApiResource, DynamicObject, GroupVersionKind, ListParams};
use serde_json::Value;
use tidemark_core::contract::NotApplied;
use tidemark_core::reason::Reason;
use tidemark_resource::bounded::Bounded;
use tidemark_resource::strimzi::kafka_topic::CLUSTER_LABEL;
use tidemark_resource::strimzi::spec::KafkaTopicScope;
use tidemark_resource::strimzi::{STRIMZI_GROUP, STRIMZI_KIND};

/// Versions of Strimzi's API, newest first.
const VERSIONS: [&str; 2] = ["v1", "v1beta2"];
const PAGE: u32 = 500;

pub(crate) type StrimziApi = Api<Bounded<DynamicObject>>;

fn api(client: &Client, namespace: Option<&str>, version: &str, kind: &str) -> StrimziApi {
    let resource = ApiResource::from_gvk(&GroupVersionKind::gvk(STRIMZI_GROUP, version, kind));
    match namespace {
        Some(namespace) => Api::namespaced_with(client.clone(), namespace, &resource),
        None => Api::all_with(client.clone(), &resource),
    }
}

/// The KafkaTopics of a namespace, or of all; none where Strimzi is not installed.
///
/// # Errors
/// The API server does not answer, or refuses.
pub async fn kafka_topics(
    client: &Client,
    namespace: Option<&str>,
) -> Result<Vec<DynamicObject>, kube::Error> {
    Ok(list(client, namespace, ListParams::default()).await?.objects)
}

pub(crate) async fn kafka_topics_of(
    client: &Client,
    scope: &KafkaTopicScope,
) -> Result<Vec<DynamicObject>, kube::Error> {
    let parameters = ListParams::default().labels(&format!("{CLUSTER_LABEL}={}", scope.kafka));
    Ok(list(client, Some(&scope.namespace), parameters).await?.objects)
}

/// KafkaTopics as they were listed.
#[derive(Default)]
pub(super) struct Listed {
    pub objects: Vec<DynamicObject>,
    /// Where their changes can be watched, and from which resource version; `None` without Strimzi.
    pub changes: Option<(StrimziApi, String)>,
}

pub(super) async fn list(
    client: &Client,
    namespace: Option<&str>,
    parameters: ListParams,
) -> Result<Listed, kube::Error> {
    for version in VERSIONS {
        let api = api(client, namespace, version, STRIMZI_KIND);
        match list_pages(api, parameters.clone().limit(PAGE)).await {
            Err(kube::Error::Api(answer)) if answer.code == 404 => {}
            listed => return listed,
        }
    }
    Ok(Listed::default())
}

async fn list_pages(api: StrimziApi, mut parameters: ListParams) -> Result<Listed, kube::Error> {
    let mut objects = Vec::new();
    loop {
        let page = api.list(&parameters).await?;
        objects.extend(page.items.into_iter().map(|item| item.0));
        parameters.continue_token = page.metadata.continue_.filter(|token| !token.is_empty());
        if parameters.continue_token.is_none() {
            let changes = page.metadata.resource_version.map(|version| (api, version));
            return Ok(Listed { objects, changes });
        }
    }
}

/// The API of a KafkaTopic that was listed.
pub(crate) fn api_of(client: &Client, kafka_topic: &DynamicObject) -> StrimziApi {
    let version = kafka_topic
        .types
        .as_ref()
        .and_then(|types| types.api_version.split_once('/'));
    let version = version.map_or(VERSIONS[0], |(_, version)| version);
    api(
        client,
        kafka_topic.metadata.namespace.as_deref(),
        version,
        STRIMZI_KIND,
    )
}

/// The operator may not do this with the KafkaTopics of a namespace.
pub(crate) fn denied(verb: &str, namespace: &str) -> NotApplied {
    let message = format!(
        "holds do not end without the right to {verb} the KafkaTopics in {namespace}; set \
         strimzi.topicNamespace={namespace} of the chart, or apply deploy/strimzi/rights.yaml there"
    );
    NotApplied::new(Reason::NotAuthorized, message)
}

/// The Kafka resource of this name.
pub(crate) async fn kafka(
    client: &Client,
    namespace: &str,
    name: &str,
) -> Result<Option<DynamicObject>, kube::Error> {
    for version in VERSIONS {
        match api(client, Some(namespace), version, "Kafka").get(name).await {
            Err(kube::Error::Api(answer)) if answer.code == 404 => {}
            found => return found.map(|found| Some(found.0)),
        }
    }
    Ok(None)
}

/// The object as the API server has sent it.
pub fn json(object: &DynamicObject) -> Value {
    // It was read from JSON.
    serde_json::to_value(object).unwrap_or_default()
}
