//! `tidemark plan --kafka`: the same question about topics of an Apache Kafka cluster.
use std::collections::BTreeSet;
use std::sync::Arc;

use anyhow::Context as _;
use futures::future::join_all;
use tidemark_core::contract::{DesiredTopic, Outcome, TopicPolicy, Verdict};
use tidemark_core::keys::TopicKey;
use tidemark_core::settings::Overrides;
use tidemark_core::spec_rules;
use tidemark_core::survey::ManagedBy;
use tidemark_core::telemetry::clock::{Clock, SystemClock};
use tidemark_kafka::planned::{
    AdvanceWatch, Applier, KnownSpec, TopicPlanner, WatchProgress, is_missing, replicas,
};
use tidemark_kafka::{
    ClusterState, FallbackRisk, PlanError, TopicRecord, describe_broker, describe_topic, overrides,
};
use tidemark_kafka_client::{ClusterClient, TopicMetadata};
use tidemark_operator::backend::kafka::manifests::{self, AppliedManifest, EarlierManifest, ManifestVersion};
use tidemark_protocol::error_code::ErrorCode;
use tidemark_resource::target::Target;

use super::defaults::BrokerDefaults;
use super::planner::Planner;
use super::reader_flags::GivenReaders;
use super::settings::SettingsPlanner;
use crate::output;
use crate::plan::declared::{Declared, EarlierVersion, Origin, Resets, TopicPresence};
use crate::plan::input::PlanItem;

/// The check itself does not say this, because it counts such groups where a process remembers them.
pub(crate) const EXPIRED_GROUPS: &str = "With --kafka, groups whose offsets have expired are not checked";

/// One poll of a cluster, and further ones where a verdict depends on whether a reader advances.
pub struct ClusterPlanner<'a, C> {
    client: &'a C,
    state: ClusterState,
    /// What would apply a Topic.
    applier: Applier,
    watch: AdvanceWatch,
}

impl<'a, C: ClusterClient> ClusterPlanner<'a, C> {
    /// Polls the cluster for these topics, and reads its register, which counts unless the flags on `readers` leave it out.
    ///
    /// # Errors
    /// The cluster does not answer.
    pub(crate) async fn poll(
        client: &'a C,
        topics: impl Iterator<Item = &str>,
        readers: &GivenReaders<'_>,
    ) -> anyhow::Result<Self> {
        let topics: BTreeSet<Arc<str>> = topics.map(Arc::from).collect();
        let register = readers.register();
        let polling = ClusterState::settled(|| ClusterState::observe(client, Some(&topics)));
        let mut state = register.read_beside(client, polling).await?;
        state.add_published(&register, SystemClock::new().wall_ms());
        Ok(Self {
            client,
            state,
            applier: Applier::Manager,
            watch: AdvanceWatch::new(show_watch),
        })
    }

    /// This planner, for Topics that `tidemark apply` applies.
    #[must_use]
    pub(crate) fn for_command(self) -> Self {
        let applier = Applier::Command;
        Self { applier, ..self }
    }

    pub fn state(&self) -> &ClusterState {
        &self.state
    }

    /// Blocks more replicas than there are brokers, unless the topic has them: a broker may be down.
    fn check_replicas(&self, declared: &Declared, verdict: &mut Verdict) {
        let found = self.state.topics.get(declared.topic.topic_name());
        let current = found.and_then(|found| replicas(found.as_ref().ok()?));
        let asked = DesiredTopic {
            replicas: declared
                .replicas
                .filter(|asked| current.is_some_and(|current| *asked > current)),
            ..DesiredTopic::default()
        };
        if verdict.verdict != Outcome::Refused
            && let Err(rejection) = spec_rules::check_brokers(&asked, self.state.cluster.brokers.len())
        {
            verdict.refuse(rejection.reason(), rejection.to_string());
        }
    }

    /// The verdict on a topic that Terraform creates or updates.
    async fn declared_by_terraform(&self, declared: &Declared, resets: &Resets) -> anyhow::Result<Verdict> {
        let owned_keys = match resets {
            Resets::Keys(keys) => keys.clone(),
            Resets::Others => BTreeSet::new(),
        };
        let record = TopicRecord::new(declared.desired.owner.clone(), TopicPolicy::default(), owned_keys);
        let known = KnownSpec {
            has_policies: false,
            applier: Applier::Other,
            removes_others: *resets == Resets::Others,
            ..KnownSpec::of(&record)
        };
        let topic = Arc::from(declared.topic.topic_name());
        Ok(self.planner().plan(&topic, known, &declared.desired).await?)
    }

    /// Adds to a verdict that rests on the readers of a single poll what that cannot show, and no manager publishes.
    fn with_expiry_caveat(&self, topic: &str, mut verdict: Verdict) -> Verdict {
        let is_followed = self.state.published.manager(topic).is_some();
        if !is_followed && verdict.rests_on_readers() {
            verdict.add_caveat(EXPIRED_GROUPS);
        }
        verdict
    }

    fn planner(&self) -> TopicPlanner<'_, C> {
        TopicPlanner {
            client: self.client,
            state: &self.state,
            now_ms: SystemClock::new().wall_ms(),
            watch: Some(&self.watch),
        }
    }
}

/// Also without a terminal, because a log should say why a command takes a minute.
fn show_watch(progress: WatchProgress) {
    output::note(&format!(
        "{}: watching whether {} advances, for at most {}s more",
        progress.topic,
        progress.kind.named(&progress.name),
        progress.left.as_millis().div_ceil(1_000)
    ));
}

fn version(manifest: &Declared) -> ManifestVersion<'_> {
    ManifestVersion {
        topic: &manifest.topic,
        desired: &manifest.desired,
    }
}

impl<C: ClusterClient> Planner for ClusterPlanner<'_, C> {
    const PLANS_AT_A_TIME: usize = <Self as SettingsPlanner>::TOPICS_AT_A_TIME;

    async fn declared(&self, declared: &Declared) -> anyhow::Result<Verdict> {
        let mut declared = declared.clone();
        if is_missing(&self.state, declared.topic.topic_name()) {
            // The brokers validate those of a new topic.
            declared.desired.replicas = declared.desired.replicas.or(declared.replicas);
        }
        let earlier = match &declared.earlier {
            EarlierVersion::Unknown => EarlierManifest::Unknown,
            EarlierVersion::Absent => EarlierManifest::Absent,
            EarlierVersion::Was(earlier) => EarlierManifest::Was(version(earlier)),
        };
        let manifest = AppliedManifest {
            now: version(&declared),
            earlier,
            removes_others: declared.origin == Origin::KafkaTopic,
            spent: &[],
            applier: match declared.origin {
                Origin::Topic => self.applier,
                Origin::KafkaTopic | Origin::Terraform(_) => Applier::Other,
            },
        };
        let mut verdict = match &declared.origin {
            Origin::Terraform(facts) => self.declared_by_terraform(&declared, &facts.resets).await?,
            Origin::Topic | Origin::KafkaTopic => manifests::declared(&self.planner(), manifest).await?,
        };
        self.check_replicas(&declared, &mut verdict);
        Ok(self.with_expiry_caveat(declared.topic.topic_name(), verdict))
    }

    async fn deleted(&self, deleted: &Declared) -> anyhow::Result<Verdict> {
        let verdict = match &deleted.origin {
            Origin::Topic => manifests::deleted(&self.planner(), version(deleted)).await?,
            Origin::KafkaTopic => manifests::deleted_kafka_topic(&self.planner(), version(deleted)).await?,
            Origin::Terraform(facts) => {
                let topic = Arc::from(deleted.topic.topic_name());
                let mut verdict = self
                    .planner()
                    .deletion(&topic, &deleted.desired.readers, None)
                    .await?;
                if facts.presence == TopicPresence::Possible {
                    verdict.add_not_checked(
                        "whether this is its cluster; a plan does not say that of a removed resource",
                    );
                }
                verdict
            }
        };
        Ok(self.with_expiry_caveat(deleted.topic.topic_name(), verdict))
    }

    fn cannot_plan(&self, item: &PlanItem) -> Option<String> {
        let Declared { topic, origin, .. } = item.manifest();
        let name = topic.topic_name();
        let is_expected =
            matches!(origin, Origin::Terraform(facts) if facts.presence == TopicPresence::Expected);
        (is_expected && is_missing(&self.state, name)).then(|| {
            format!(
                "the plan has read topic {name}, and the Kafka cluster has none; is --kafka the right one?"
            )
        })
    }

    fn stores_readers(&self) -> bool {
        false
    }
}

impl<C: ClusterClient> SettingsPlanner for ClusterPlanner<'_, C> {
    const TARGET: Target = Target::Kafka;
    /// Their requests are joined.
    const TOPICS_AT_A_TIME: usize = 128;

    async fn broker_defaults(&self, keys: &[&TopicKey], topics: &[String]) -> anyhow::Result<BrokerDefaults> {
        let names: Vec<&str> = keys
            .iter()
            .flat_map(|key| key.broker_names)
            .map(|broker| broker.name)
            .collect();
        let brokers = self.state.broker_ids();
        let described = join_all(brokers.iter().map(|id| describe_broker(self.client, *id, &names))).await;
        let mut defaults = BrokerDefaults::default();
        let topic = topics.iter().find(|topic| self.state.metadata(topic).is_some());
        for (id, settings) in brokers.into_iter().zip(described) {
            if let Some(topic) = topic {
                let risk = FallbackRisk::read(self.client, id, topic)
                    .await
                    .map_err(|error| {
                        anyhow::Error::from(PlanError::Topic(topic.clone(), error))
                            .context(format!("cannot tell which defaults broker {id} uses"))
                    })?;
                defaults.risks.extend(risk.map(|risk| (id, risk)));
            }
            let values =
                settings.map(|all| Vec::from_iter(all.into_iter().flat_map(|setting| setting.synonyms)));
            match values {
                Ok(values) if values.is_empty() => {
                    defaults.unread = Some(format!("broker {id} does not list them"))
                }
                Ok(values) => _ = defaults.values.insert(id, values),
                Err(error) => defaults.unread = Some(error.to_string()),
            }
        }
        Ok(defaults)
    }

    fn brokers_of(&self, topic: &str) -> BTreeSet<i32> {
        self.state
            .metadata(topic)
            .map(TopicMetadata::brokers)
            .unwrap_or_default()
    }

    /// `tidemark apply` has its own answer to such a topic.
    fn manager_of(&self, topic: &str) -> Option<&ManagedBy> {
        let resource = &self.state.published.manager(topic)?.resource;
        (self.applier != Applier::Command && !resource.paused).then_some(resource)
    }

    async fn in_force(&self, topic: &str) -> anyhow::Result<Option<DesiredTopic>> {
        if is_missing(&self.state, topic) {
            return Ok(None);
        }
        let settings = match self.state.topics.get(topic) {
            Some(Err(error)) if !error.is_transient() => Err(error.clone()),
            _ => describe_topic(self.client, &self.state.broker_ids(), topic, &[]).await,
        };
        if settings
            .as_ref()
            .is_err_and(|error| error.code() == Some(ErrorCode::UnknownTopicOrPartition))
        {
            return Ok(None);
        }
        let settings = settings.map_err(|error| PlanError::Topic(topic.to_owned(), error));
        Ok(Some(DesiredTopic {
            config: overrides(&settings.with_context(|| format!("plan {topic}"))?),
            readers: manifests::default_readers(),
            ..DesiredTopic::default()
        }))
    }

    async fn settings(
        &self,
        topic: &str,
        former: &Overrides,
        desired: &DesiredTopic,
    ) -> anyhow::Result<Verdict> {
        let unmanaged = TopicRecord::default();
        let known = KnownSpec {
            removes_others: former.keys().any(|key| !desired.config.contains_key(key)),
            applier: Applier::Command,
            ..KnownSpec::of(&unmanaged)
        };
        // Otherwise a setting that is left out stays, and is not judged.
        let mut desired = desired.clone();
        let is_asked = |key: &String, value: &String| known.removes_others || former.get(key) != Some(value);
        desired.config.retain(|key, value| is_asked(key, value));
        let topic = Arc::from(topic);
        let verdict = self.planner().plan(&topic, known, &desired).await?;
        Ok(self.with_expiry_caveat(&topic, verdict))
    }
}

/// The topics of a cluster but the internal ones.
pub(crate) async fn listed_topics(client: &impl ClusterClient) -> anyhow::Result<Vec<String>> {
    let mut topics = client.metadata(None).await?;
    if topics.is_empty() {
        // A poll finds out whether the brokers are only starting.
        topics = ClusterState::observe(client, None).await?.topics;
    }
    let listed = topics
        .into_iter()
        .filter(|(_, found)| !found.as_ref().is_ok_and(|found| found.internal));
    Ok(listed.map(|(topic, _)| topic.to_string()).collect())
}
