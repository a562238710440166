//! The readers of a cluster as metrics: polled at intervals, served on each scrape.
//!
//! What cannot be read is a metric itself (`cluster_up`, `readers_complete`) and ends nothing. Figures of
//! readers are those of the last poll, or none once a poll has failed; counters stay.
mod gauges;
pub(crate) mod lag;
pub mod lifetimes;
pub mod metrics;

use std::sync::Arc;
use std::time::Duration;

use tidemark_core::contract::{Outcome, ReadersPolicy};
use tidemark_core::telemetry::clock::Clock;
use tokio_util::sync::CancellationToken;

use super::client::{ClusterClient, ClusterError};
use crate::ages::AgeWatch;
use crate::apply::steps::edits;
use crate::check::plan::{CheckedChange, check};
use crate::exporter::lifetimes::LifetimeFigures;
use crate::exporter::metrics::{ClusterMetrics, MOST_FETCHES};
use crate::observe::state::ClusterState;
use crate::survey::limits::Lowered;
use crate::survey::{SurveyDepth, Surveyor};

/// Polls a cluster for its metrics.
#[derive(Debug)]
pub struct Exporter<C> {
    client: C,
    clock: Arc<dyn Clock>,
    metrics: Arc<ClusterMetrics>,
    surveyor: Surveyor,
    ages: AgeWatch,
    policy: ReadersPolicy,
    /// The last problem of the cluster, so that it is logged once.
    last_problem: String,
}

impl<C: ClusterClient> Exporter<C> {
    /// Polls with the first call of [`poll`](Self::poll).
    pub fn new(client: C, metrics: Arc<ClusterMetrics>, clock: Arc<dyn Clock>) -> Self {
        Self {
            client,
            clock,
            metrics,
            surveyor: Surveyor::new(SurveyDepth::Topics, MOST_FETCHES),
            ages: AgeWatch::default(),
            policy: ReadersPolicy::default(),
            last_problem: "not polled yet".to_owned(),
        }
    }

    /// Counts the readers of every topic by this policy: ignored groups have no series.
    #[must_use]
    pub fn with_policy(self, policy: ReadersPolicy) -> Self {
        Self { policy, ..self }
    }

    /// Polls until `stop`.
    pub async fn run(mut self, every: Duration, stop: CancellationToken) {
        loop {
            let polled = async {
                self.poll().await;
                tokio::time::sleep(every).await;
            };
            if stop.run_until_cancelled(polled).await.is_none() {
                return;
            }
        }
    }

    /// Polls once; a failure is a metric.
    pub async fn poll(&mut self) {
        let problem = match self.read().await {
            Ok(problem) => problem,
            Err(error) => {
                self.metrics.poll_failed();
                format!("the cluster cannot be polled: {error}")
            }
        };
        if problem != self.last_problem {
            match problem.as_str() {
                "" => tracing::info!("all consumer groups of the cluster are visible"),
                problem => tracing::warn!("{problem}"),
            }
            self.last_problem = problem;
        }
    }

    /// Reads the cluster; the answer is why readers may be missing, empty where none can be.
    async fn read(&mut self) -> Result<String, ClusterError> {
        let mut state = ClusterState::observe(&self.client, None).await?;
        state
            .topics
            .retain(|_, metadata| !metadata.as_ref().is_ok_and(|metadata| metadata.internal));
        let now_ms = self.clock.wall_ms();
        state.verdicts = Arc::clone(self.metrics.verdicts());
        let policy = |_: &str| self.policy.clone();
        let survey = self.surveyor.survey(&self.client, &state, policy, now_ms).await?;
        self.metrics.surveyed(&survey);
        for loss in &survey.losses {
            tracing::warn!(topic = %loss.topic, "{loss}");
        }
        for lowered in self.surveyor.lowered() {
            self.metrics.lowered_outside(&lowered.topic);
        }
        for lowered in self.surveyor.lowered() {
            self.check_lowered(&state, lowered, now_ms).await;
            self.ages.outdate(&lowered.topic);
        }
        self.measure_ages(&state).await;
        Ok(survey.all_problems().join("; "))
    }

    async fn measure_ages(&self, state: &ClusterState) {
        let topics = state
            .topics
            .keys()
            .map(|topic| (Arc::clone(topic), false))
            .collect();
        self.ages.poll(&self.client, state, &topics, &*self.clock).await;
        let figures = topics.keys().map(|topic| LifetimeFigures::new(topic, &self.ages));
        self.metrics.set_lifetimes(figures.collect());
    }

    /// Logs the effect on the readers of a topic whose limits were lowered, while there may be time to
    /// raise them again.
    async fn check_lowered(&self, state: &ClusterState, lowered: &Lowered, now_ms: i64) {
        let back = edits(&lowered.now, &lowered.before);
        let question = (&lowered.topic, CheckedChange::Made(&back));
        match check(&self.client, state, question, &self.policy, now_ms).await {
            Ok(verdict) if verdict.verdict == Outcome::Refused => {
                tracing::warn!(topic = %lowered.topic, "retention was lowered and puts unread records at risk: {}", verdict.message);
            }
            Ok(_) => {
                tracing::info!(topic = %lowered.topic, "retention was lowered; no reader loses a record by it")
            }
            Err(error) => {
                tracing::warn!(topic = %lowered.topic, %error, "retention was lowered; its readers cannot be checked");
            }
        }
    }
}

#[cfg(test)]
mod tests;
