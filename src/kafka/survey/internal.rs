//! The limits of Kafka's own topics, which a poll leaves out.
use tidemark_core::keys::{CLEANUP_POLICY, RETENTION_BYTES, RETENTION_MS};
use tidemark_core::survey::{InternalTopic, RetentionLimits};
use tidemark_kafka_client::{ClusterClient, Setting};
use tidemark_protocol::admin::ConfigResource;

use crate::observe::settings::describe;
use crate::observe::state::ClusterState;

/// Those that a limit deletes from, by one request. One that is absent or may not be described is no problem of the survey.
pub(crate) async fn internal_at_risk(
    client: &impl ClusterClient,
    state: &ClusterState,
) -> Vec<InternalTopic> {
    let names = InternalTopic::names();
    let resources = names.map(|name| ConfigResource::Topic(name.to_owned()));
    let (brokers, keys) = (
        state.broker_ids(),
        [CLEANUP_POLICY, RETENTION_MS, RETENTION_BYTES],
    );
    let described = describe(client, &brokers, &resources, &keys)
        .await
        .unwrap_or_default();
    let found = names.into_iter().zip(described);
    found
        .filter_map(|(name, settings)| InternalTopic::at_risk(name, limits(&settings.ok()?)?))
        .collect()
}

fn limits(settings: &[Setting]) -> Option<RetentionLimits> {
    let value = |key: &str| settings.iter().find(|one| one.name == key)?.value.as_deref();
    let number = |key: &str| value(key)?.trim().parse::<i64>().ok();
    Some(RetentionLimits::from_settings(
        value(CLEANUP_POLICY)?,
        number(RETENTION_MS)?,
        number(RETENTION_BYTES)?,
    ))
}
