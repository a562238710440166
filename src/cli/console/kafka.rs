//! `tidemark console --kafka`: every topic of a cluster, with permissions to read alone.
use std::sync::Arc;
use std::time::Duration;

use tidemark_console::manifests::FolderReading;
use tidemark_console::serve::ConsoleContent;
use tidemark_core::contract::{ReadersPolicy, WhenNone};
use tidemark_core::telemetry::clock::SystemClock;
use tidemark_kafka::manage::ClusterStorage;
use tidemark_kafka::register::RegisterUse;
use tidemark_kafka::{TopicRecord, TopicRecords};
use tidemark_kafka_client::ClusterClient as _;
use tidemark_operator::read_api;
use tidemark_resource::desired::policy_of;
use tidemark_resource::reader_rules::ReaderRules;
use tokio_util::sync::CancellationToken;
use tokio_util::task::AbortOnDropHandle;

use super::BoundConsole;
use crate::ExitStatus;
use crate::flags::backend::KafkaAddress;
use crate::flags::kafka::with_progress;
use crate::flags::readers::PublishedFlag;
use crate::flags::rules::{note_unmatched, topics_of};

/// How often the readers of the manifests are taken over.
const REREAD_INTERVAL: Duration = Duration::from_secs(5);

/// Serves until SIGTERM or SIGINT. The readers of `defaults` count on every topic.
pub(super) async fn serve(
    console: BoundConsole,
    kafka: KafkaAddress<'_>,
    defaults: ReadersPolicy,
    rules: ReaderRules,
    published: PublishedFlag,
) -> anyhow::Result<ExitStatus> {
    let client = kafka.client()?;
    let cluster = with_progress(kafka.bootstrap, client.describe_cluster()).await?;
    note_unmatched(rules.policies(), topics_of(&client)).await;
    let storage = ClusterStorage::read_only(client, Some(cluster.id), Arc::new(SystemClock::new()));
    let storage = Arc::new(
        storage
            .with_register(published.instead_of(RegisterUse::Observer))
            .showing_all_topics(defaults.clone())
            .with_rules(rules.policies().clone()),
    );
    let mut _following = None;
    if let Some(folder) = console.extras.manifests.clone() {
        count_readers_of(&*folder.read().await, storage.topics(), &defaults, &rules);
        let storage = Arc::clone(&storage);
        _following = Some(AbortOnDropHandle::new(tokio::spawn(async move {
            loop {
                tokio::time::sleep(REREAD_INTERVAL).await;
                count_readers_of(&*folder.read().await, storage.topics(), &defaults, &rules);
            }
        })));
    }
    let content = ConsoleContent::default();
    content.storages.insert("", &storage, &CancellationToken::new());
    let line = format!(
        "console of the Kafka cluster at {}: http://{}",
        kafka.bootstrap, console.address
    );
    console
        .with_api(read_api::routes_of(storage))
        .serve(content, &line)
        .await
}

/// Gives each topic the `spec.readers` of its manifest. While a file is invalid, those of topics that have no
/// valid manifest stay: a typo must not make a lower value look safe.
fn count_readers_of(
    folder: &FolderReading,
    topics: &TopicRecords,
    defaults: &ReadersPolicy,
    rules: &ReaderRules,
) {
    for (name, (_, manifest)) in &folder.topics {
        let mut spec = rules.defaults_for(name).under(manifest.clone()).spec;
        spec.readers
            .get_or_insert_default()
            .when_none
            .get_or_insert(WhenNone::Refuse);
        if let Ok(policy) = policy_of(&spec) {
            let policy = policy.with_defaults(defaults).into();
            topics.restore(name, TopicRecord::new(None, policy, [].into()));
        }
    }
    for name in topics.all().into_keys() {
        if folder.errors.is_empty() && !folder.topics.contains_key(&*name) {
            topics.forget_unowned(&name);
        }
    }
}
