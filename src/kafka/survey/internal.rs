//! What puts Kafka's own topics and the register at risk, which a poll leaves out.
use std::collections::BTreeSet;

use tidemark_core::keys::{CLEANUP_POLICY, RETENTION_BYTES, RETENTION_MS};
use tidemark_core::names::REGISTER_TOPIC;
use tidemark_core::survey::{FewReplicas, InternalTopic, RetentionLimits};
use tidemark_kafka_client::{ClusterClient, Setting};
use tidemark_protocol::admin::ConfigResource;

use crate::observe::settings::describe;

const DEFAULT_REPLICAS: &str = "default.replication.factor";

/// The topics with these `names` that are at risk. One that is absent or may not be described is no problem of
/// the survey.
pub(crate) async fn internal_at_risk(
    client: &impl ClusterClient,
    brokers: &[i32],
    names: &[&str],
) -> Vec<InternalTopic> {
    let resources = Vec::from_iter(names.iter().map(|name| ConfigResource::Topic((*name).to_owned())));
    let keys = [CLEANUP_POLICY, RETENTION_MS, RETENTION_BYTES];
    let described = describe(client, brokers, &resources, &keys)
        .await
        .unwrap_or_default();
    let mut at_risk = Vec::new();
    for (&name, settings) in names.iter().zip(described) {
        let Some(limits) = settings.ok().and_then(|settings| limits(&settings)) else {
            continue;
        };
        let mut topic = InternalTopic {
            name: name.to_owned(),
            limits,
            few_replicas: None,
        };
        if name == REGISTER_TOPIC {
            topic.few_replicas = few_replicas(client, brokers).await;
        }
        if topic.has_limits() || topic.few_replicas.is_some() {
            at_risk.push(topic);
        }
    }
    at_risk
}

async fn few_replicas(client: &impl ClusterClient, brokers: &[i32]) -> Option<FewReplicas> {
    let described = describe(client, brokers, &[ConfigResource::Broker], &[DEFAULT_REPLICAS]).await;
    let settings = described.ok()?.pop()?.ok()?;
    let default = settings.iter().find(|setting| setting.name == DEFAULT_REPLICAS)?;
    let default = default
        .value
        .as_deref()?
        .parse()
        .ok()
        .filter(|default| *default > 1)?;
    let found = client
        .metadata(Some(&BTreeSet::from([REGISTER_TOPIC.into()])))
        .await;
    let register = found.ok()?.remove(REGISTER_TOPIC)?.ok()?;
    let count = i16::try_from(register.partitions.get(&0)?.replicas.len()).ok()?;
    (count < default).then_some(FewReplicas { count, default })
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
