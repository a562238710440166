//! Whether a KafkaCluster guards the KafkaTopics that it names, for its status.
use kube::{Client, ResourceExt as _};
use tidemark_core::contract::NotApplied;
use tidemark_core::text::plural;
use tidemark_resource::bounded::Readable as _;
use tidemark_resource::kafka_cluster::KafkaCluster;
use tidemark_resource::strimzi::spec::{KafkaTopicScope, StrimziEffect};

use super::discovery::KafkaOrError;
use super::status::Guarding;
use crate::strimzi::listed::ListedKafkaTopics;
use crate::strimzi::{guards, probe};

/// Whether a change of a KafkaTopic of this cluster would be checked now.
pub(super) async fn check(
    client: &Client,
    cluster: &KafkaCluster,
    kafka: Option<&KafkaOrError>,
    scope: Result<KafkaTopicScope, NotApplied>,
    listed: Result<ListedKafkaTopics, NotApplied>,
) -> Guarding {
    let scope = scope?;
    if let Some(kafka) = kafka {
        guards::check_namespace(cluster, &scope, kafka.as_ref())?;
    }
    let (listed, namespace) = (listed?, scope.namespace);
    // One that is too large to read may also be too large for the API server to answer in time.
    let candidates = listed.managed.iter();
    let Some(any) = candidates.min_by_key(|object| object.unreadable().is_some()) else {
        return Ok(format!(
            "guards 0 KafkaTopics in {namespace}; the webhook is tested once there is one"
        ));
    };
    probe::run(client, any).await?;
    let topics = plural(listed.managed.len(), "KafkaTopic");
    let guards = match cluster.strimzi_effect() {
        StrimziEffect::Warn => format!("only warns about {topics} in {namespace}"),
        StrimziEffect::Hold | StrimziEffect::Deny => {
            format!("guards {topics} in {namespace}")
        }
    };
    let mut unreadable = listed
        .managed
        .iter()
        .filter_map(|object| Some((object.name_any(), object.unreadable()?)));
    Ok(match (unreadable.next(), unreadable.count()) {
        (None, _) => guards,
        (Some((name, errors)), 0) => format!("{guards}; KafkaTopic {name} is invalid: {errors}"),
        (Some((name, errors)), more) => {
            format!("{guards}; KafkaTopic {name} and {more} more are invalid: {errors}")
        }
    })
}
