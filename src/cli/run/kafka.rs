//! `tidemark run --kafka`: the reconcile loop over topics of an Apache Kafka cluster, without an engine.
use std::path::Path;
use std::sync::Arc;

use anyhow::Context;
use tidemark_console::serve::ConsoleContent;
use tidemark_core::contract::WhenNone;
use tidemark_core::telemetry::clock::SystemClock;
use tidemark_kafka::apply::change::confirm_cluster;
use tidemark_kafka::apply::managed::ManagedTopics;
use tidemark_kafka::client::{ClusterClient, KafkaClient};
use tidemark_operator::backend::kafka::ClusterStorage;
use tidemark_operator::source::directory::{DirectorySettings, DirectorySource};
use tokio_util::sync::CancellationToken;

use super::reporter;
use crate::ExitStatus;
use crate::console::BoundConsole;
use crate::flags::shared::stop_signal;
use crate::output::show;

/// Keeps the topics of a cluster as the manifests in `topics` declare them, until it is stopped.
///
/// # Errors
/// When the cluster does not answer at the start, or what is known of its topics cannot be read from `data`.
pub(super) async fn serve(
    client: KafkaClient,
    topics: &Path,
    data: &Path,
    console: Option<BoundConsole>,
) -> anyhow::Result<ExitStatus> {
    let cluster = client.describe_cluster().await?;
    std::fs::create_dir_all(data).with_context(|| format!("create {}", data.display()))?;
    let managed = ManagedTopics::open(&data.join("cluster.store"))?;
    confirm_cluster(&managed, &cluster.id)
        .await
        .with_context(|| format!("--data {}", data.display()))?;
    let clock = Arc::new(SystemClock::new());
    let storage = Arc::new(ClusterStorage::new(client, managed, clock.clone()));
    let mut settings = DirectorySettings::new(topics.to_owned(), data.join("status"));
    // Readers of a cluster can be invisible, so there may be some although none is known.
    settings.when_none = Some(WhenNone::Refuse);
    let source = DirectorySource::new(settings, Arc::clone(&storage), clock, reporter());
    let (id, manifests) = (&cluster.id, topics.display());
    let _ = show(&format!(
        "Kafka cluster {id}, {} brokers; topics as in {manifests}, for as long as this runs\n",
        cluster.brokers.len()
    ));
    let stop = CancellationToken::new();
    if let Some(console) = console {
        let _ = show(&format!("console: http://{}\n", console.address));
        let content = ConsoleContent::default();
        content.storages.insert("", &storage, &stop);
        console.spawn(content, &stop);
    }
    let polling = {
        let stop = stop.clone();
        tokio::spawn(async move { storage.run(stop).await })
    };
    let reconciling = tokio::spawn(source.run(stop.clone()));
    stop_signal().await?;
    stop.cancel();
    reconciling.await.context("the operator stopped unexpectedly")?;
    polling
        .await
        .context("polling of the cluster stopped unexpectedly")?;
    Ok(ExitStatus::Done)
}
