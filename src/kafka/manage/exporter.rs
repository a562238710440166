//! The exporter: a storage that watches every topic and may change none, with its events in the log. So its
//! figures are those of `tidemark run --kafka` and of the operator.
use std::sync::Arc;
use std::time::Duration;

use tidemark_core::contract::{EventKind, PolicyRules, ReadersPolicy};
use tidemark_core::telemetry::clock::Clock;
use tidemark_kafka_client::ClusterClient;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use super::ClusterStorage;
use super::declarations::Undeclared;
use crate::exporter::metrics::ClusterMetrics;
use crate::observe::snapshot::until_next_poll;
use crate::register::RegisterUse;

/// Polls a cluster for its metrics.
#[derive(Debug)]
pub struct Exporter<C> {
    storage: ClusterStorage<C>,
    /// The number of the last event in the log.
    last_event: u64,
    /// The last problem of the cluster, so that it is logged once.
    last_problem: String,
}

impl<C: ClusterClient> Exporter<C> {
    /// Polls with the first call of [`poll`](Self::poll).
    pub fn new(client: C, metrics: Arc<ClusterMetrics>, clock: Arc<dyn Clock>) -> Self {
        let storage = ClusterStorage::read_only(client, None, clock)
            .with_metrics(metrics)
            .with_register(RegisterUse::Observer);
        storage.set_manages(false);
        let exporter = Self {
            storage,
            last_event: 0,
            last_problem: "not polled yet".to_owned(),
        };
        exporter.with_policy(ReadersPolicy::default())
    }

    /// Counts the readers of every topic by this policy: ignored groups have no series.
    #[must_use]
    pub fn with_policy(mut self, policy: ReadersPolicy) -> Self {
        self.storage.manager.cluster.observer.scope.undeclared = Undeclared::Watched(policy);
        self
    }

    /// Adds these rules to that policy.
    #[must_use]
    pub fn with_rules(mut self, rules: PolicyRules) -> Self {
        self.storage = self.storage.with_rules(rules);
        self
    }

    /// Polls until `stop`.
    pub async fn run(mut self, every: Duration, stop: CancellationToken) {
        let polling = async {
            loop {
                let began = Instant::now();
                self.poll().await;
                until_next_poll(began, every).await;
            }
        };
        stop.run_until_cancelled(polling).await;
    }

    /// Polls once; a failure is a metric.
    pub async fn poll(&mut self) {
        let problem = match Box::pin(self.storage.poll()).await {
            Ok(_) => self.storage.cluster().metrics.problems().join("; "),
            Err(error) => format!("the cluster cannot be polled: {error}"),
        };
        self.log_events();
        if problem != self.last_problem {
            match problem.as_str() {
                "" => tracing::info!("all consumer groups of the cluster are visible"),
                problem => tracing::warn!("{problem}"),
            }
            self.last_problem = problem;
        }
    }

    fn log_events(&mut self) {
        self.last_event = self.storage.read_event_history(|history| {
            for event in history.after(self.last_event) {
                let kind = event.kind.as_str();
                match event.kind {
                    EventKind::StorageChanged => {}
                    _ if event.kind.is_warning() => {
                        tracing::warn!(kind, topic = %event.topic, "{}", event.message)
                    }
                    _ => tracing::info!(kind, topic = %event.topic, "{}", event.message),
                }
            }
            history.last()
        });
    }
}

#[cfg(test)]
mod tests;
