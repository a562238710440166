//! What the guard has to assume of a cluster that is not Apache Kafka, or does not show all of it.
use std::collections::BTreeMap;

use tidemark_core::text;
use tidemark_kafka_client::{ClusterClient, ClusterError, OFFSETS_TOPIC, Setting};
use tidemark_protocol::admin::ConfigResource;
use tidemark_protocol::error_code::ErrorCode;

use super::settings::describe;
use super::state::ClusterState;
use super::truncation::is_unsupported;

/// Prefixes of settings that Apache Kafka does not have.
const FOREIGN_PREFIXES: [&str; 4] = ["automq.", "confluent.", "diskless.", "redpanda."];

/// Something that cannot be checked on a cluster. Such a cluster is managed only on explicit request.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Assumption {
    /// The brokers are not Apache Kafka: they report this setting.
    #[error("the brokers are not Apache Kafka (they report {}), and the check assumes Apache Kafka's rules", text::name(.0))]
    Foreign(String),
    /// `__consumer_offsets` is hidden, so it is unknown whether every coordinator has listed its groups.
    #[error("the brokers hide {OFFSETS_TOPIC}, and the check assumes that they list every group")]
    HiddenOffsets,
    /// The brokers do not report the sizes of logs.
    #[error("the brokers hide the sizes of logs, and the check assumes Apache Kafka's rules for timestamps")]
    HiddenSizes,
}

/// A setting that shows that a broker is not Apache Kafka. The size that such a broker reports proves
/// nothing: it may keep most of the log elsewhere.
///
/// Apache Kafka lists whatever its properties file holds, but without the values of keys that it lacks.
pub(crate) fn foreign_key<'a>(mut with_value: impl Iterator<Item = &'a String>) -> Option<&'a String> {
    with_value.find(|name| FOREIGN_PREFIXES.iter().any(|prefix| name.starts_with(prefix)))
}

/// What the guard has to assume of this cluster; nothing on Apache Kafka with the permissions it needs.
///
/// # Errors
/// When no broker answers.
pub async fn assumptions(
    client: &impl ClusterClient,
    state: &ClusterState,
) -> Result<Vec<Assumption>, ClusterError> {
    let mut failure = ClusterError::from(ErrorCode::BrokerNotAvailable);
    for broker in &state.cluster.brokers {
        match of_broker(client, state, broker.id).await {
            Ok(assumptions) => return Ok(assumptions),
            Err(error) => failure = error,
        }
    }
    Err(failure)
}

async fn of_broker(
    client: &impl ClusterClient,
    state: &ClusterState,
    broker: i32,
) -> Result<Vec<Assumption>, ClusterError> {
    let topic = state.topics.iter().find(|(_, metadata)| metadata.is_ok());
    let resource = [topic.map_or(ConfigResource::Broker, |(topic, _)| {
        ConfigResource::Topic(topic.to_string())
    })];
    let no_topics = BTreeMap::new();
    let only = [broker];
    let (settings, directories) = futures::join!(
        describe(client, &only, &resource, &[]),
        client.log_directories(broker, Some(&no_topics))
    );
    let settings: Vec<Setting> = settings?.into_iter().flatten().flatten().collect();
    let with_value = settings.iter().filter(|setting| setting.value.is_some());
    let foreign = foreign_key(with_value.map(|setting| &setting.name))
        .cloned()
        .map(Assumption::Foreign);
    let hides_offsets = state.groups.hides_offsets_topic(foreign.is_some());
    let hides_sizes = directories.is_err_and(|error| hides_sizes(state, &error));
    Ok(foreign
        .into_iter()
        .chain(hides_offsets.then_some(Assumption::HiddenOffsets))
        .chain(hides_sizes.then_some(Assumption::HiddenSizes))
        .collect())
}

/// Whether this error of `DescribeLogDirs` is neither an outage nor an ACL that could be granted.
pub(crate) fn hides_sizes(state: &ClusterState, error: &ClusterError) -> bool {
    is_unsupported(error) || (error.is_denied() && state.cluster.may_describe)
}
