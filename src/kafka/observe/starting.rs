//! Whether a cluster that shows no topic has none.
//!
//! The first broker with ZooKeeper that starts after a stop of the cluster lists itself and no topic for some seconds,
//! without an error. Its disks and the controller know better.
use std::collections::BTreeSet;
use std::sync::Arc;

use futures::future::join_all;
use tidemark_kafka_client::{ClusterClient, ClusterDescription, ClusterError, OFFSETS_TOPIC};
use tidemark_protocol::admin::NewTopic;
use tidemark_protocol::error_code::ErrorCode;

use super::state::is_unknown;

/// The log of a KRaft controller, which is on disk and no topic.
const METADATA_LOG: &str = "__cluster_metadata";

/// Checks a response in which neither the `missing` topics nor `__consumer_offsets` exist.
///
/// # Errors
/// [`ClusterError::unsettled`] if that response is not to be believed.
pub(super) async fn confirm_absent(
    client: &impl ClusterClient,
    cluster: &ClusterDescription,
    mut missing: BTreeSet<Arc<str>>,
) -> Result<(), ClusterError> {
    let mut found = client.metadata(None).await?;
    let mut exists = None;
    if found.is_empty()
        && let Some(topic) = existing_topic(client, cluster, missing.first()).await?
    {
        // The list leaves out what this client may not see, which has another error by its name.
        let names = missing
            .iter()
            .cloned()
            .chain([Arc::clone(&topic), Arc::from(OFFSETS_TOPIC)]);
        found = client.metadata(Some(&names.collect())).await?;
        exists = found.get(&topic).is_some_and(is_unknown).then_some(topic);
    }
    missing.insert(Arc::from(OFFSETS_TOPIC));
    let has_come = |topic: &Arc<str>| found.get(topic).is_some_and(Result::is_ok);
    match exists.or_else(|| missing.into_iter().find(has_come)) {
        Some(topic) => Err(ClusterError::unsettled(format!(
            "the brokers list no topic although {} exists, as they do while they start",
            tidemark_core::text::name(&topic)
        ))),
        None => Ok(()),
    }
}

/// A topic that a broker has on disk. Where none shows its disks, the controller is asked whether it has `wanted`.
///
/// # Errors
/// When a broker that might show its disks does not answer, or the controller does not.
async fn existing_topic(
    client: &impl ClusterClient,
    cluster: &ClusterDescription,
    wanted: Option<&Arc<str>>,
) -> Result<Option<Arc<str>>, ClusterError> {
    let brokers = cluster.brokers.iter();
    let disks = join_all(brokers.map(|broker| client.log_directories(broker.id, None))).await;
    if disks.iter().any(Result::is_ok) {
        let replicas = disks
            .iter()
            .flatten()
            .flat_map(|directories| directories.values().flatten().flatten());
        let mut topics = replicas.map(|replica| &replica.partition.topic);
        return Ok(topics.find(|topic| ***topic != *METADATA_LOG).cloned());
    }
    if let Some(error) = disks
        .into_iter()
        .filter_map(Result::err)
        .find(ClusterError::is_transient)
    {
        return Err(error);
    }
    let Some(wanted) = wanted else { return Ok(None) };
    let new = NewTopic {
        name: wanted.to_string(),
        partitions: None,
        config: Vec::new(),
        made_by: None,
    };
    match client.validate_topic(&new, None).await {
        Err(error) if error.code() == Some(ErrorCode::TopicAlreadyExists) => Ok(Some(Arc::clone(wanted))),
        Err(error) if error.is_transient() => Err(error),
        _ => Ok(None),
    }
}
