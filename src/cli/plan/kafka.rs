//! `tidemark plan --kafka`: the same question about topics of an Apache Kafka cluster.
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use tidemark_core::contract::{DesiredTopic, Verdict};
use tidemark_core::telemetry::clock::{Clock, SystemClock};
use tidemark_kafka::ClusterState;
use tidemark_kafka::apply::managed::ManagedTopic;
use tidemark_kafka::client::ClusterClient;
use tidemark_kafka::planned::{TopicPlanner, is_missing};
use tidemark_operator::backend::kafka::manifests::{self, AppliedManifest, EarlierManifest, ManifestVersion};
use tidemark_operator::preview;
use tidemark_operator::resource::target::Target;
use tidemark_operator::source::directory::scan::Key;

use super::manifests::Declared;
use super::planner::{Planner, Question};
use super::settings::SettingsPlanner;
use super::subject::Subject;

/// One poll of a cluster, and the manifests before the change.
pub struct ClusterPlanner<'a, C> {
    client: &'a C,
    state: ClusterState,
    before: Option<&'a BTreeMap<Key, Declared>>,
}

impl<'a, C: ClusterClient> ClusterPlanner<'a, C> {
    /// Polls the cluster for the topics of `subject`, and for `topic`.
    ///
    /// # Errors
    /// The cluster does not answer.
    pub async fn poll(client: &'a C, subject: &'a Subject, topic: Option<&str>) -> anyhow::Result<Self> {
        let before = subject.before.as_ref();
        let manifests = subject.questions.iter().map(Question::manifest);
        let manifests = manifests.chain(before.into_iter().flat_map(BTreeMap::values));
        let names = manifests.map(|manifest| Arc::from(manifest.topic.topic_name()));
        let topics: BTreeSet<Arc<str>> = names.chain(topic.map(Arc::from)).collect();
        let state = ClusterState::observe(client, Some(&topics)).await?;
        Ok(Self {
            client,
            state,
            before,
        })
    }

    fn planner(&self) -> TopicPlanner<'_, C> {
        TopicPlanner {
            client: self.client,
            state: &self.state,
            now_ms: SystemClock::new().wall_ms(),
        }
    }
}

fn version(manifest: &Declared) -> ManifestVersion<'_> {
    ManifestVersion {
        topic: &manifest.topic,
        desired: &manifest.desired,
    }
}

impl<C: ClusterClient> Planner for ClusterPlanner<'_, C> {
    async fn declared(&self, declared: &Declared) -> anyhow::Result<Verdict> {
        let owner = preview::owner(&declared.topic);
        let earlier = match self
            .before
            .map(|before| before.get(&(owner.namespace, owner.name)))
        {
            None => EarlierManifest::Unknown,
            Some(None) => EarlierManifest::Absent,
            Some(Some(earlier)) => EarlierManifest::Was(version(earlier)),
        };
        let manifest = AppliedManifest {
            now: version(declared),
            earlier,
            removes_others: declared.removes_others,
        };
        Ok(manifests::declared(&self.planner(), manifest).await?)
    }

    async fn deleted(&self, deleted: &Declared) -> anyhow::Result<Verdict> {
        if deleted.removes_others {
            return Ok(manifests::deleted_kafka_topic(&self.planner(), version(deleted)).await?);
        }
        Ok(manifests::deleted(&self.planner(), version(deleted)).await?)
    }

    fn stores_readers(&self) -> bool {
        false
    }
}

impl<C: ClusterClient> SettingsPlanner for ClusterPlanner<'_, C> {
    const TARGET: Target = Target::Kafka;

    async fn in_force(&self, topic: &str) -> anyhow::Result<Option<DesiredTopic>> {
        // On a cluster, a setting that a desired state leaves out stays.
        Ok((!is_missing(&self.state, topic)).then(|| DesiredTopic {
            readers: manifests::default_readers(),
            ..DesiredTopic::default()
        }))
    }

    async fn settings(&self, topic: &str, desired: &DesiredTopic) -> anyhow::Result<Verdict> {
        let unmanaged = ManagedTopic::default();
        Ok(self
            .planner()
            .plan(&Arc::from(topic), &unmanaged, desired)
            .await?)
    }
}
