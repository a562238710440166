//! `tidemark plan --kafka`: the same question about topics of an Apache Kafka cluster.
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use anyhow::Context;
use clap::Args;
use tidemark_core::contract::{DesiredTopic, Outcome, ProblemCode, ReadersPolicy, Verdict, WhenNone};
use tidemark_core::keys;
use tidemark_core::reason::Reason;
use tidemark_core::settings::Overrides;
use tidemark_core::telemetry::clock::{Clock, SystemClock};
use tidemark_kafka::apply::change::overrides;
use tidemark_kafka::apply::steps::edits;
use tidemark_kafka::client::{ClusterClient, ClusterError};
use tidemark_kafka::{CheckedChange, ClusterState, PlanError, as_applied, check, check_support};
use tidemark_operator::backend::storage::StorageError;
use tidemark_operator::plan::blocked_by_error;
use tidemark_operator::resource::topic::{Topic, TopicSpec};
use tidemark_protocol::admin::ConfigResource;
use tidemark_protocol::error_code::ErrorCode;

use super::manifests::{Declared, ManifestError};
use super::operator_rules;
use super::planned::Planned;
use super::planner::{Planner, Question};
use crate::flags::kafka::KafkaConnection;

/// Asks a cluster in the place of an engine.
#[derive(Debug, Args)]
pub(super) struct KafkaFlags {
    /// Ask an Apache Kafka cluster instead of an engine: its bootstrap servers, separated by commas
    #[arg(
        long,
        env = "TIDEMARK_KAFKA",
        value_name = "HOST:PORT",
        conflicts_with = "data"
    )]
    pub kafka: Option<String>,
    #[command(flatten)]
    pub connection: KafkaConnection,
    /// Plan a change of this topic of the cluster, without a manifest
    #[arg(long, value_name = "TOPIC", requires_all = ["kafka", "settings"], group = "subject")]
    pub topic: Option<String>,
    /// A setting to change in the plan, with the units of a manifest; repeatable
    #[arg(long = "set", value_name = "KEY=VALUE", value_parser = setting, requires = "topic")]
    pub settings: Vec<(String, String)>,
}

fn setting(text: &str) -> anyhow::Result<(String, String)> {
    let (key, value) = text
        .split_once('=')
        .context("a setting is KEY=VALUE, such as retention.ms=1d")?;
    Ok((key.to_owned(), keys::parse_with_units(key, value)?))
}

impl KafkaFlags {
    /// The question that `--topic` and `--set` ask, if they do.
    pub fn question(&self) -> Option<Question> {
        let topic = Topic::new(self.topic.as_deref()?, TopicSpec::default());
        Some(Question::Declared(Declared {
            topic,
            desired: DesiredTopic {
                config: self.settings.iter().cloned().collect(),
                ..DesiredTopic::default()
            },
            file: "--set".to_owned(),
            line: 0,
            setting_lines: BTreeMap::new(),
            removes_others: false,
            removed_keys: Vec::new(),
            renamed_from: None,
        }))
    }
}

/// Polls the cluster once and gives the verdict on each question.
///
/// # Errors
/// The cluster does not answer, or a topic cannot be checked.
pub(super) async fn ask(
    client: &impl ClusterClient,
    questions: &[Question],
    errors: &mut Vec<ManifestError>,
) -> anyhow::Result<Vec<Planned>> {
    let mut topics = BTreeSet::new();
    for manifest in questions.iter().map(Question::manifest) {
        topics.insert(Arc::from(manifest.topic.topic_name()));
        topics.extend(manifest.renamed_from.as_deref().map(Arc::from));
    }
    let state = ClusterState::observe(client, Some(&topics)).await?;
    ClusterPlanner { client, state }.ask(questions, errors).await
}

struct ClusterPlanner<'a, C> {
    client: &'a C,
    state: ClusterState,
}

impl<C: ClusterClient> Planner for ClusterPlanner<'_, C> {
    async fn declared(&self, declared: &Declared) -> anyhow::Result<Verdict> {
        // `--topic` asks about a topic that exists, and there is no Topic that could have a condition.
        if declared.line == 0 {
            return Ok(self.change(declared).await?);
        }
        let name = declared.topic.topic_name();
        if let Some(before) = &declared.renamed_from
            && !is_missing(&self.state, before)
        {
            let message =
                format!("spec.topicName changed from {before} to {name}: a topic cannot be renamed");
            return Ok(Verdict::of(Outcome::Refused, Reason::Immutable, message));
        }
        let verdict = if is_missing(&self.state, name) {
            let message = format!("{name}: topic would be created");
            check_support(&declared.desired).map(|()| Verdict::of(Outcome::Applied, Reason::Applied, message))
        } else {
            self.change(declared).await
        };
        Ok(operator_rules::if_paused(declared, verdict.or_else(condition)?))
    }

    async fn deleted(&self, deleted: &Declared) -> anyhow::Result<Verdict> {
        let name = deleted.topic.topic_name();
        if is_missing(&self.state, name) {
            let message = format!("there is no topic {name}");
            return Ok(Verdict::of(Outcome::Unchanged, Reason::Applied, message));
        }
        self.check(deleted, CheckedChange::Deletion)
            .await
            .or_else(condition)
    }
}

impl<C: ClusterClient> ClusterPlanner<'_, C> {
    async fn change(&self, declared: &Declared) -> Result<Verdict, PlanError> {
        check_support(&declared.desired)?;
        let mut removed = Overrides::new();
        if declared.removes_others || !declared.removed_keys.is_empty() {
            removed = own_settings(self.client, &self.state, declared.topic.topic_name()).await?;
            removed.retain(|key, _| declared.removes_others || declared.removed_keys.contains(key));
        }
        let edits = edits(&removed, &declared.desired.config);
        let verdict = self.check(declared, CheckedChange::Proposed(&edits)).await?;
        Ok(as_applied(verdict, &declared.desired))
    }

    async fn check(&self, manifest: &Declared, change: CheckedChange<'_>) -> Result<Verdict, PlanError> {
        let topic = Arc::from(manifest.topic.topic_name());
        let policy = policy(&manifest.topic, &manifest.desired);
        check(
            self.client,
            &self.state,
            (&topic, change),
            &policy,
            SystemClock::new().wall_ms(),
        )
        .await
    }
}

/// An error that the operator would report as a condition of one Topic.
fn condition(error: PlanError) -> anyhow::Result<Verdict> {
    let error = StorageError::from(error);
    let reason = match error.code() {
        Some(ProblemCode::Invalid) => Reason::Invalid,
        _ if blocked_by_error(&error).reason == Reason::Unsupported => Reason::Unsupported,
        // Also a missing permission: the operator has credentials of its own.
        _ => return Err(error.into()),
    };
    Ok(Verdict::of(Outcome::Refused, reason, error.to_string()))
}

fn is_missing(state: &ClusterState, topic: &str) -> bool {
    let is_unknown = |error: &ClusterError| error.code() == Some(ErrorCode::UnknownTopicOrPartition);
    state
        .topics
        .get(topic)
        .is_none_or(|found| found.as_ref().is_err_and(is_unknown))
}

/// Readers of a cluster can be invisible, so there may be some although none is known.
fn policy(topic: &Topic, desired: &DesiredTopic) -> ReadersPolicy {
    let declared = topic.spec.readers.as_ref().and_then(|readers| readers.when_none);
    ReadersPolicy {
        when_none: declared.unwrap_or(WhenNone::Refuse),
        ..desired.readers.clone()
    }
}

/// The settings that a topic has of its own.
async fn own_settings(
    client: &impl ClusterClient,
    state: &ClusterState,
    topic: &str,
) -> Result<Overrides, ClusterError> {
    let Some(broker) = state.cluster.brokers.first() else {
        return Ok(Overrides::new());
    };
    let resource = [ConfigResource::Topic(topic.to_owned())];
    let settings = client.settings(broker.id, &resource, &[]).await?.pop();
    settings.map_or_else(|| Ok(Overrides::new()), |settings| Ok(overrides(&settings?)))
}
