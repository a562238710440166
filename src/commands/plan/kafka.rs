//! `tidemark plan --kafka`: the same question about topics of an Apache Kafka cluster.
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use anyhow::Context;
use clap::Args;

use super::Question;
use super::manifests::Declared;
use super::planned::Planned;
use crate::cluster::apply::edits;
use crate::cluster::change::overrides;
use crate::cluster::client::{ClusterClient, ClusterError};
use crate::cluster::{CheckedChange, ClusterState, check, check_support};
use crate::commands::kafka::KafkaConnection;
use crate::operator::preview;
use crate::resource::contract::{DesiredTopic, Outcome, ReadersPolicy, Verdict, WhenNone};
use crate::resource::desired::desired;
use crate::resource::keys;
use crate::resource::reason::Reason;
use crate::resource::settings::Overrides;
use crate::resource::topic::{Topic, TopicSpec};
use crate::telemetry::clock::{Clock, SystemClock};
use crate::wire::broker::ConfigResource;
use crate::wire::error_code::ErrorCode;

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
    /// Ask about this topic of the cluster, without a manifest
    #[arg(long, value_name = "TOPIC", requires_all = ["kafka", "settings"], group = "subject")]
    pub topic: Option<String>,
    /// A setting to ask about, with the units of a manifest; repeatable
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
        Some(Question::Declared(Box::new(Declared {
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
        })))
    }
}

/// Polls the cluster once and gives the verdict on each question.
///
/// # Errors
/// The cluster does not answer, or a topic cannot be checked.
pub(super) async fn ask(
    client: &impl ClusterClient,
    questions: Vec<Question>,
) -> anyhow::Result<Vec<Planned>> {
    let topics = questions.iter().map(|question| match question {
        Question::Declared(declared) => declared.topic.topic_name().into(),
        Question::Deleted(topic, _) => topic.topic_name().into(),
    });
    let topics: BTreeSet<Arc<str>> = topics.collect();
    let state = ClusterState::observe(client, Some(&topics)).await?;
    let mut planned = Vec::with_capacity(questions.len());
    for question in questions {
        let verdict = match &question {
            Question::Declared(declared) => plan_declared(client, &state, declared).await?,
            Question::Deleted(topic, _) => match preview::kept(topic) {
                Some(verdict) => verdict,
                None => plan_deletion(client, &state, topic).await?,
            },
        };
        planned.push(question.planned(verdict));
    }
    Ok(planned)
}

async fn plan_declared(
    client: &impl ClusterClient,
    state: &ClusterState,
    declared: &Declared,
) -> anyhow::Result<Verdict> {
    let topic = Arc::from(declared.topic.topic_name());
    // A name on the command line is more likely a slip.
    let may_be_new = declared.line > 0;
    if may_be_new && is_missing(state, &topic) {
        let message = format!("{topic}: topic would be created");
        return Ok(Verdict::of(Outcome::Applied, Reason::Applied, message));
    }
    let context = || format!("plan {topic}");
    check_support(&declared.desired).with_context(context)?;
    let mut removed = Overrides::new();
    if declared.removes_others || !declared.removed_keys.is_empty() {
        removed = own_settings(client, state, &topic).await.with_context(context)?;
        removed.retain(|key, _| declared.removes_others || declared.removed_keys.contains(key));
    }
    let edits = edits(&removed, &declared.desired.config);
    let change = (&topic, CheckedChange::Proposed(&edits));
    let policy = policy(&declared.topic, &declared.desired);
    check(client, state, change, &policy, SystemClock::new().wall_ms())
        .await
        .with_context(context)
}

async fn plan_deletion(
    client: &impl ClusterClient,
    state: &ClusterState,
    resource: &Topic,
) -> anyhow::Result<Verdict> {
    let topic = Arc::from(resource.topic_name());
    if is_missing(state, &topic) {
        return Ok(Verdict::of(
            Outcome::Unchanged,
            Reason::Applied,
            format!("there is no topic {topic}"),
        ));
    }
    let policy = policy(
        resource,
        &desired(resource, preview::owner(resource)).unwrap_or_default(),
    );
    let change = (&topic, CheckedChange::Deletion);
    let verdict = check(client, state, change, &policy, SystemClock::new().wall_ms()).await;
    verdict.with_context(|| format!("plan the deletion of {topic}"))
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
