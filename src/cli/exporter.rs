//! `tidemark exporter`: the readers of a Kafka cluster as Prometheus metrics.
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use anyhow::Context;
use axum::Router;
use axum::http::{HeaderMap, header};
use axum::routing::get;
use clap::Args;
use tidemark_core::telemetry::clock::SystemClock;
use tidemark_core::telemetry::exposition::Exposition;
use tidemark_kafka::exporter::metrics::ClusterMetrics;
use tidemark_kafka::manage::Exporter;
use tokio::net::TcpListener;
use tokio_util::sync::CancellationToken;

use super::ExitStatus;
use crate::flags::engine_flags::{address, duration};
use crate::flags::kafka::KafkaConnection;
use crate::flags::readers::IgnoredGroups;
use crate::flags::rules::{RulesFile, note_unmatched, topics_of};
use crate::flags::shared::{StopSignals, runtime};
use crate::surveying::LastReadGroups;

const EXAMPLES: &str = "\
Examples:
  tidemark exporter --kafka localhost:9092
  curl -s localhost:9308/metrics | grep headroom
  tidemark exporter --kafka localhost:9092 --ignore-group 'console-consumer-*'
  tidemark exporter --kafka kafka-1:9092,kafka-2:9092 --cluster prod --listen 0.0.0.0:9308 --command-config client.properties

An alert for readers that lose records within an hour:
  tidemark_reader_headroom_seconds < 3600

The exporter is read-only. It reports an unreachable cluster or a missing permission in a metric
(tidemark_cluster_up, tidemark_readers_complete) and in the log.";

/// Serves the topics and readers of a Kafka cluster as Prometheus metrics.
#[derive(Debug, Args)]
#[command(after_help = EXAMPLES)]
pub struct ExporterCommand {
    /// Bootstrap servers of the cluster, separated by commas
    #[arg(
        long,
        visible_alias = "bootstrap-server",
        env = "TIDEMARK_KAFKA",
        value_name = "HOST:PORT"
    )]
    kafka: String,
    #[command(flatten)]
    connection: KafkaConnection,
    /// Where /metrics is served
    #[arg(long, env = "TIDEMARK_METRICS", default_value = "127.0.0.1:9308", value_name = "ADDR", value_parser = address)]
    listen: SocketAddr,
    /// Value of the label `cluster`; what --kafka names if left out
    #[arg(long, env = "TIDEMARK_CLUSTER", value_name = "NAME")]
    cluster: Option<String>,
    /// How often the cluster is polled
    #[arg(long, env = "TIDEMARK_POLL", default_value = "10s", value_name = "DURATION", value_parser = duration)]
    poll: Duration,
    #[command(flatten)]
    ignored: IgnoredGroups,
    #[command(flatten)]
    last_read: LastReadGroups,
    #[command(flatten)]
    rules: RulesFile,
}

impl ExporterCommand {
    /// Runs until SIGTERM or SIGINT.
    ///
    /// # Errors
    /// When the address cannot be served, or the connection's properties cannot be used.
    pub fn run(self) -> anyhow::Result<ExitStatus> {
        runtime()?.block_on(self.serve())?;
        Ok(ExitStatus::Done)
    }

    async fn serve(self) -> anyhow::Result<()> {
        let client = self.connection.client(&self.kafka)?;
        let rules = self.rules.policies()?;
        let mut signals = StopSignals::watch()?;
        signals
            .exit_during(note_unmatched(&rules, topics_of(&client)))
            .await;
        let cluster = self.cluster.as_ref().unwrap_or(&self.kafka);
        let metrics = ClusterMetrics::new(cluster, client.traffic());
        let listener = TcpListener::bind(self.listen)
            .await
            .with_context(|| format!("serve on {}", self.listen))?;
        tracing::info!(cluster, listen = %self.listen, kafka = self.kafka, "exporter started; waiting for the first poll of the cluster");
        let scrape = {
            let metrics = Arc::clone(&metrics);
            move |headers: HeaderMap| async move {
                let format = Exposition::accepted(&headers);
                (
                    [(header::CONTENT_TYPE, format.media_type())],
                    metrics.encode(format),
                )
            }
        };
        let router = Router::new()
            .route("/", get(|| async { "tidemark exporter: see /metrics\n" }))
            .route("/healthz", get(|| async { "ok\n" }))
            .route("/metrics", get(scrape));
        let stop = CancellationToken::new();
        let policy = self.last_read.over(self.ignored.policy());
        let exporter = Exporter::new(client, metrics, Arc::new(SystemClock::new()))
            .with_policy(policy)
            .with_rules(rules);
        let serving = axum::serve(listener, router).with_graceful_shutdown(stop.clone().cancelled_owned());
        let serving = tokio::spawn(serving.into_future());
        let signalled = async {
            signals.come().await;
            stop.cancel();
        };
        tokio::join!(exporter.run(self.poll, stop.clone()), signalled);
        // A scraper that keeps its connection open is not waited for.
        let _ended = tokio::time::timeout(Duration::from_secs(2), serving).await;
        Ok(())
    }
}
