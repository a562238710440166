//! The topics to import, as an engine or a Kafka cluster has them.
use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use anyhow::{Context, bail, ensure};
use tidemark_core::contract::{DesiredTopic, ObservedTopic, Outcome, ReadersPolicy, TopicList};
use tidemark_core::names::REGISTER_TOPIC;
use tidemark_core::names::format_id;
use tidemark_core::names::{self, matches};
use tidemark_core::text;
use tidemark_kafka::planned::replicas;
use tidemark_kafka::register::{Register, TopicEntry};
use tidemark_kafka::{describe, overrides};
use tidemark_kafka_client::ClusterClient;
use tidemark_operator::backend::engine::ControlClient;
use tidemark_operator::preview;
use tidemark_protocol::admin::ConfigResource;
use tidemark_protocol::error_code::ErrorCode;

use crate::flags::backend::Backend;
use crate::flags::kafka::with_progress;
use crate::output;
use crate::output::progress_line::ProgressLine;
use crate::surveying::has_pattern;

/// Topics whose settings one request asks for; each has about 35.
const MAX_TOPICS_PER_REQUEST: usize = 200;

/// A topic, and the desired state that leaves it as it is.
#[derive(Debug)]
pub struct ExistingTopic {
    pub name: String,
    /// Its owner is the resource that has the topic, or had it last.
    pub state: DesiredTopic,
}

/// The topics that these names and patterns match, or all that are not internal.
///
/// # Errors
/// One of them matches none, or a topic cannot be read.
pub async fn read(backend: Backend<'_>, names: &[String]) -> anyhow::Result<Vec<ExistingTopic>> {
    for name in names.iter().filter(|name| !name.contains('*')) {
        names::check(name).with_context(|| format!("topic {}", text::name(name)))?;
        ensure!(
            !names::is_internal(name),
            "{name} is an internal topic of Kafka, which no Topic can declare"
        );
    }
    let topics = match backend {
        Backend::Engine(engine) => {
            let topics = of_engine(&engine.client()?, names).await;
            topics.map_err(|error| engine.helped_with_kafka(error))?
        }
        Backend::Kafka(kafka) => of_kafka(&kafka.client()?, kafka.bootstrap, names).await?,
    };
    let is_missing = |name: &&String| !topics.iter().any(|topic| selects(name, &topic.name));
    if let Some(missing) = names.iter().find(is_missing) {
        bail!(
            "{backend} has no topic {}; `tidemark topics` with the same address lists them",
            text::shell_word(missing)
        );
    }
    Ok(topics)
}

/// By convention, names that begin with `__` are those of a broker or a service, so `*` does not stand for that.
fn selects(pattern: &str, name: &str) -> bool {
    matches(pattern, name) && pattern.starts_with("__") == name.starts_with("__") && !names::is_internal(name)
}

fn is_wanted(name: &str, names: &[String]) -> bool {
    names.iter().any(|pattern| selects(pattern, name)) || (names.is_empty() && selects("*", name))
}

async fn of_engine(client: &ControlClient, names: &[String]) -> anyhow::Result<Vec<ExistingTopic>> {
    let list: TopicList = client.get("/v1/topics").await?;
    let wanted = list
        .topics
        .into_iter()
        .filter(|topic| is_wanted(&topic.name, names));
    wanted.map(of_observed).collect()
}

fn of_observed(found: ObservedTopic) -> anyhow::Result<ExistingTopic> {
    // Its list has managed topics only, and tells the overrides of others from no default.
    ensure!(
        found.replicas.is_none(),
        "--control names a process that manages a Kafka cluster; import from the cluster with --kafka"
    );
    let mut state = DesiredTopic {
        partitions: Some(found.partition_count()),
        owner: found.owner.clone().or_else(|| found.retained_for.clone()),
        ..preview::in_force(&found)
    };
    if let Some(pending) = found.pending {
        // Declared, the limits of a clamp would no longer be raised as its reader falls behind.
        let settings = if pending.verdict.verdict == Outcome::Clamped {
            (state.config, state.partition_config) = (pending.config, pending.partition_config);
            "that it asks for"
        } else {
            "in force"
        };
        output::note(&format!(
            "{}: a change is pending; the manifest has the settings {settings}",
            found.name
        ));
    }
    Ok(ExistingTopic {
        name: found.name,
        state,
    })
}

/// What a manifest takes from the register. Any client may have written there, so that is only `minAge`, which allows
/// nothing, whereas a reader would satisfy `whenNone`.
fn published_rules(topic: &str, entries: &[Arc<TopicEntry>]) -> ReadersPolicy {
    for entry in entries {
        let TopicEntry { writer, resource, .. } = &**entry;
        let lacks = match entry.required.is_empty() && entry.declared.is_empty() {
            true => "",
            false => "; copy its spec.readers, which this manifest lacks",
        };
        output::note(&format!("{topic}: {writer} has it as {resource}{lacks}"));
    }
    ReadersPolicy {
        min_age_ms: entries.iter().filter_map(|entry| entry.min_age_ms).max(),
        ..ReadersPolicy::default()
    }
}

async fn of_kafka(
    client: &impl ClusterClient,
    bootstrap: &str,
    names: &[String],
) -> anyhow::Result<Vec<ExistingTopic>> {
    let named: BTreeSet<Arc<str>> = names.iter().map(|name| name.as_str().into()).collect();
    let needs_all = names.is_empty() || has_pattern(names);
    let listing = async {
        let cluster = client.describe_cluster().await?;
        anyhow::Ok((cluster, client.metadata((!needs_all).then_some(&named)).await?))
    };
    let (cluster, listed) = with_progress(bootstrap, listing).await?;
    let register = Register::default();
    if let Some(error) = register
        .read(client)
        .await
        .err()
        .filter(|error| !error.is_denied())
    {
        output::note(&format!(
            "{REGISTER_TOPIC} cannot be read, so the manifests lack any published minAge: {error}"
        ));
    }
    let mut topics = Vec::new();
    for (name, metadata) in listed.into_iter().filter(|(name, _)| is_wanted(name, names)) {
        match metadata {
            Ok(metadata) if metadata.internal => {
                ensure!(
                    !named.contains(&name),
                    "{name} is an internal topic of the cluster"
                )
            }
            Ok(metadata) => {
                // The name becomes that of a file.
                names::check(&name)
                    .with_context(|| format!("the cluster lists a topic {}", text::name(&name)))?;
                let state = DesiredTopic {
                    readers: published_rules(&name, &register.entries(&name, &format_id(metadata.id))),
                    partitions: i32::try_from(metadata.partitions.len()).ok(),
                    replicas: replicas(&metadata),
                    ..DesiredTopic::default()
                };
                topics.push(ExistingTopic {
                    name: name.to_string(),
                    state,
                });
            }
            Err(error) if error.code() == Some(ErrorCode::UnknownTopicOrPartition) => {}
            Err(error) => return Err(error).with_context(|| format!("read topic {}", text::name(&name))),
        }
    }
    let (done, total) = (Arc::new(AtomicUsize::new(0)), topics.len());
    let shown = Arc::clone(&done);
    let _progress = ProgressLine::show(move || {
        let done = shown.load(Ordering::Relaxed);
        (total > MAX_TOPICS_PER_REQUEST).then(|| format!("read the settings of {done} of {total} topics"))
    });
    let brokers: Vec<i32> = cluster.brokers.iter().map(|broker| broker.id).collect();
    for chunk in topics.chunks_mut(MAX_TOPICS_PER_REQUEST) {
        let resources = chunk
            .iter()
            .map(|topic| ConfigResource::Topic(topic.name.clone()));
        // From the first broker that answers: all have the same overrides.
        let answers = describe(client, &brokers, &Vec::from_iter(resources), &[]).await?;
        ensure!(
            answers.len() == chunk.len(),
            "the cluster has left out the settings of a topic"
        );
        for (topic, settings) in chunk.iter_mut().zip(answers) {
            let settings = settings.with_context(|| {
                format!(
                    "nothing is written, because the settings of {} cannot be read",
                    topic.name
                )
            })?;
            topic.state.config = overrides(&settings);
        }
        done.fetch_add(chunk.len(), Ordering::Relaxed);
    }
    Ok(topics)
}
