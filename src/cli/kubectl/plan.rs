//! `kubectl tidemark plan`: each Topic is planned where its topic is, on the engine or on its KafkaCluster.
use anyhow::anyhow;
use tidemark_core::contract::{ReadersPolicy, Verdict};
use tidemark_core::storage::Storage as _;
use tidemark_operator::backend::engine::ControlClient;
use tidemark_operator::backend::no_engine::NoEngine;
use tidemark_operator::resource::desired::{policy_of, readers_policy};
use tidemark_operator::resource::reader_rules::TopicDefaults;
use tidemark_operator::resource::topic::Readers;

use super::storages::SelectedStorages;
use crate::flags::rules::topics_behind;
use crate::plan::{Declared, PlanItem, Planner, RunningEngine};

impl SelectedStorages {
    /// What the output calls them.
    pub fn described(&self) -> String {
        let clusters = self
            .clusters
            .iter()
            .map(|(cluster, _)| format!("KafkaCluster {}", cluster.qualified_name()));
        let all: Vec<String> = self
            .engine
            .iter()
            .map(|_| "the engine".to_owned())
            .chain(clusters)
            .collect();
        if all.is_empty() {
            "the operator".to_owned()
        } else {
            all.join(", ")
        }
    }

    /// The names of their topics; `None` where one does not answer.
    pub async fn topics(&self) -> Option<Vec<String>> {
        let mut topics = Vec::new();
        for api in self.engine.iter().chain(self.clusters.iter().map(|(_, api)| api)) {
            topics.extend(topics_behind(api).await?);
        }
        Some(topics)
    }

    /// The API of the storage of a Topic, and the defaults for its readers; `None` where it needs an engine and
    /// there is none.
    fn storage_of(&self, declared: &Declared) -> Result<Option<(&ControlClient, TopicDefaults)>, String> {
        let Some((namespace, name)) = declared.topic.cluster() else {
            return Ok(self
                .engine
                .as_ref()
                .map(|engine| (engine, TopicDefaults::default())));
        };
        let mut clusters = self.clusters.iter();
        let found = clusters.find(|(cluster, _)| cluster.namespace == namespace && cluster.name == name);
        let (cluster, api) = found.ok_or_else(|| {
            format!("the operator has no KafkaCluster {name} in namespace {namespace}; create it first, or name its namespace with -n")
        })?;
        let from = declared.topic.metadata.namespace.as_deref().unwrap_or_default();
        if !cluster.admits(from) {
            return Err(format!(
                "KafkaCluster {namespace}/{name} does not accept Topics from namespace {from}; add it to its spec.topicsFrom"
            ));
        }
        if let Some(problem) = &cluster.problem {
            return Err(format!("KafkaCluster {namespace}/{name}: {problem}"));
        }
        let topic = declared.topic.topic_name();
        let defaults = TopicDefaults::for_topic(&cluster.rules, cluster.readers.as_ref(), topic);
        Ok(Some((api, defaults)))
    }
}

impl Planner for SelectedStorages {
    async fn declared(&self, declared: &Declared) -> anyhow::Result<Verdict> {
        match self.storage_of(declared).map_err(anyhow::Error::msg)? {
            None => Ok(NoEngine
                .plan(declared.topic.topic_name(), &declared.desired)
                .await?),
            Some((api, defaults)) => {
                RunningEngine(api)
                    .declared(&with_defaults(declared, &defaults)?)
                    .await
            }
        }
    }

    async fn deleted(&self, deleted: &Declared) -> anyhow::Result<Verdict> {
        match self.storage_of(deleted).map_err(anyhow::Error::msg)? {
            None => RunningEngine(&NoEngine).deleted(deleted).await,
            Some((api, _)) => RunningEngine(api).deleted(deleted).await,
        }
    }

    fn cannot_plan(&self, item: &PlanItem) -> Option<String> {
        self.storage_of(item.manifest()).err()
    }
}

/// The Topic as the operator reconciles it.
fn with_defaults(declared: &Declared, defaults: &TopicDefaults) -> anyhow::Result<Declared> {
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
