//! Plans on a KafkaCluster through its operator, with the defaults that the KafkaCluster gives its Topics.
use anyhow::{Context as _, anyhow};
use tidemark_core::contract::{DesiredTopic, ReadersPolicy, Verdict};
use tidemark_core::settings::Overrides;
use tidemark_operator::backend::engine::ControlClient;
use tidemark_operator::read_api::clusters::{IndexedCluster, StorageIndex};
use tidemark_resource::desired::{policy_of, readers_policy};
use tidemark_resource::reader_rules::TopicDefaults;
use tidemark_resource::topic::Readers;

use super::engine::RunningEngine;
use super::planner::Planner;
use super::settings::SettingsPlanner;
use crate::flags::shared::EngineAddress;
use crate::plan::declared::Declared;
use crate::plan::input::PlanItem;

/// The KafkaCluster at an address that ends in `/api/clusters/NAMESPACE/NAME`.
pub(crate) struct OperatorCluster<'a> {
    cluster: IndexedCluster,
    api: RunningEngine<'a, ControlClient>,
}

impl<'a> OperatorCluster<'a> {
    /// `None` for any other address. `api` is the client of `address`.
    pub async fn at(address: &EngineAddress, api: &'a ControlClient) -> anyhow::Result<Option<Self>> {
        let url = address.control.trim_end_matches('/');
        let Some((operator, _)) = url.rsplit_once("/api/clusters/") else {
            return Ok(None);
        };
        let mut index = address.clone();
        index.control = format!("{operator}/api");
        let index: StorageIndex =
            (index.client()?.get("/v1/storages").await).context("ask the operator for its KafkaClusters")?;
        let mut clusters = index.clusters.into_iter();
        let cluster = clusters.find(|cluster| url.ends_with(&cluster.path()));
        let api = RunningEngine(api);
        Ok(cluster.map(|cluster| Self { cluster, api }))
    }

    fn defaults(&self, declared: &Declared) -> Result<TopicDefaults, String> {
        match declared.topic.cluster() {
            Some((namespace, name)) if namespace != self.cluster.namespace || name != self.cluster.name => {
                Err(format!(
                    "it is on the KafkaCluster {namespace}/{name}, and --control names {}; leave it out by --file or \
                 --selector, or give a manifest without a namespace one with --namespace",
                    self.cluster.qualified_name()
                ))
            }
            Some(_) => defaults_on(&self.cluster, declared),
            // The address says where it is, as `--kafka` does.
            None => Ok(defaults_of(&self.cluster, declared)),
        }
    }
}

impl Planner for OperatorCluster<'_> {
    async fn declared(&self, declared: &Declared) -> anyhow::Result<Verdict> {
        let defaults = self.defaults(declared).map_err(anyhow::Error::msg)?;
        self.api.declared(&with_defaults(declared, &defaults)?).await
    }

    async fn deleted(&self, deleted: &Declared) -> anyhow::Result<Verdict> {
        self.api.deleted(deleted).await
    }

    fn cannot_plan(&self, item: &PlanItem) -> Option<String> {
        self.defaults(item.manifest()).err()
    }
}

impl SettingsPlanner for OperatorCluster<'_> {
    async fn in_force(&self, topic: &str) -> anyhow::Result<Option<DesiredTopic>> {
        self.api.in_force(topic).await
    }

    async fn settings(
        &self,
        topic: &str,
        former: &Overrides,
        desired: &DesiredTopic,
    ) -> anyhow::Result<Verdict> {
        self.api.settings(topic, former, desired).await
    }
}

/// What a KafkaCluster gives a Topic that names it, or why that Topic cannot be planned there.
pub(crate) fn defaults_on(cluster: &IndexedCluster, declared: &Declared) -> Result<TopicDefaults, String> {
    let name = cluster.qualified_name();
    let from = declared.topic.metadata.namespace.as_deref().unwrap_or_default();
    if !cluster.admits(from) {
        return Err(format!(
            "KafkaCluster {name} does not accept Topics from namespace {from}; add it to its spec.topicsFrom"
        ));
    }
    match &cluster.problem {
        Some(problem) => Err(format!("KafkaCluster {name}: {problem}")),
        None => Ok(defaults_of(cluster, declared)),
    }
}

fn defaults_of(cluster: &IndexedCluster, declared: &Declared) -> TopicDefaults {
    TopicDefaults::for_topic(
        &cluster.rules,
        cluster.readers.as_ref(),
        declared.topic.topic_name(),
    )
}

/// The Topic as the operator reconciles it.
pub(crate) fn with_defaults(declared: &Declared, defaults: &TopicDefaults) -> anyhow::Result<Declared> {
    let mut merged = declared.clone();
    if *defaults == TopicDefaults::default() {
        return Ok(merged);
    }
    merged.topic = defaults.under(merged.topic);
    let spec = merged.topic.spec.readers.clone().unwrap_or_default();
    merged.desired.readers = merged_policy(&spec, &declared.desired.readers)?;
    let min_age_ms = policy_of(&merged.topic.spec)
        .ok()
        .and_then(|policy| policy.min_age_ms);
    merged.desired.readers.min_age_ms = merged.desired.readers.min_age_ms.max(min_age_ms);
    Ok(merged)
}

/// The policy of `spec`, which has the defaults of the cluster, with what `own` has besides the manifest: the
/// flags, and `whenNone` as it is on a Kafka cluster.
fn merged_policy(spec: &Readers, own: &ReadersPolicy) -> anyhow::Result<ReadersPolicy> {
    let policy = readers_policy(spec).map_err(|violations| {
        let first = violations.first().map(ToString::to_string).unwrap_or_default();
        anyhow!("with the defaults of its KafkaCluster, {first}")
    })?;
    Ok(ReadersPolicy {
        headroom_ms: own.headroom_ms.or(policy.headroom_ms),
        when_none: spec.when_none.unwrap_or(own.when_none),
        ..policy.with_defaults(own)
    })
}

#[cfg(test)]
mod tests {
    use tidemark_core::contract::WhenNone;

    use super::*;

    #[test]
    fn defaults_of_a_cluster_take_nothing_from_the_policy_of_a_topic() {
        let own = ReadersPolicy {
            when_none: WhenNone::Refuse,
            required: vec!["flagged".to_owned()],
            ..ReadersPolicy::default()
        };
        let merged = |spec: &str| merged_policy(&serde_json::from_str(spec).unwrap(), &own).unwrap();
        let policy = merged(r#"{"required": ["archive"], "headroom": "1h"}"#);
        assert_eq!(
            (policy.when_none, policy.headroom_ms),
            (WhenNone::Refuse, Some(3_600_000))
        );
        assert_eq!(policy.required.len(), 2);
        assert_eq!(merged(r#"{"whenNone": "Allow"}"#).when_none, WhenNone::Allow);
    }
}
