//! `kubectl tidemark plan`: each Topic is planned where its topic is, on the engine or on its KafkaCluster.
use tidemark_core::contract::Verdict;
use tidemark_core::storage::Storage as _;
use tidemark_operator::backend::engine::ControlClient;
use tidemark_operator::backend::no_engine::NoEngine;
use tidemark_resource::reader_rules::TopicDefaults;

use super::storages::SelectedStorages;
use crate::flags::rules::topics_behind;
use crate::plan::{Declared, PlanItem, Planner, RunningEngine, defaults_on, with_defaults};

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
        Ok(Some((api, defaults_on(cluster, declared)?)))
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
