//! `tidemark apply --kafka`: the steps of a manager, taken once.
use std::sync::Arc;

use anyhow::{anyhow, ensure};
use tidemark_core::contract::ACCEPT_LOSS_ANNOTATION;
use tidemark_core::names::format_id;
use tidemark_core::storage::StorageError;
use tidemark_core::telemetry::clock::SystemClock;
use tidemark_kafka::manage::once::{ChangeEnd, OnceManager, RetriedRollbacks, TrimEnd};
use tidemark_kafka::{Successor, assumptions};
use tidemark_kafka_client::KafkaClient;
use tidemark_resource::target::Target;
use tokio_util::sync::CancellationToken;

use super::managed::refuse_if_managed;
use super::rules::unrecorded;
use super::{Applier, Asking, Candidate};
use crate::flags::backend::KafkaAddress;
use crate::flags::kafka::with_progress;
use crate::output::{Tip, note};
use crate::plan::{ClusterPlanner, listed_topics};

pub(super) struct ClusterApplier<'a> {
    manager: OnceManager<KafkaClient>,
    bootstrap: &'a str,
    assumes_apache_kafka: bool,
    /// Whether no change is made whose acceptance cannot be recorded as spent.
    is_strict: bool,
}

impl<'a> ClusterApplier<'a> {
    pub fn new(
        address: KafkaAddress<'a>,
        assumes_apache_kafka: bool,
        is_strict: bool,
    ) -> anyhow::Result<Self> {
        let clock = Arc::new(SystemClock::new());
        Ok(Self {
            manager: OnceManager::new(address.client()?, clock, assumes_apache_kafka),
            bootstrap: address.bootstrap,
            assumes_apache_kafka,
            is_strict,
        })
    }
}

impl Applier for ClusterApplier<'_> {
    const TARGET: Target = Target::Kafka;
    const WAVE: usize = OnceManager::<KafkaClient>::MAX_CONCURRENT;

    async fn topics(&self) -> anyhow::Result<Vec<String>> {
        listed_topics(self.manager.client()).await
    }

    async fn plan(&self, asking: &Asking<'_>, topics: &[String]) -> anyhow::Result<Vec<Candidate>> {
        let client = self.manager.batching_client();
        let polling = ClusterPlanner::poll(client, topics.iter().map(String::as_str), &asking.readers);
        let planner = with_progress(self.bootstrap, polling).await?.for_command();
        let state = planner.state();
        self.manager.bind_to(&state.cluster.id).await?;
        if !self.assumes_apache_kafka {
            let assumed = assumptions(client, state).await?;
            let assumed: Vec<String> = assumed.iter().map(ToString::to_string).collect();
            if !assumed.is_empty() {
                let tip = Tip("to change this cluster all the same, add --assume-apache-kafka".to_owned());
                return Err(anyhow!("nothing was applied: {}", assumed.join("; ")).context(tip));
            }
        }
        let plans = asking.plan(&planner, topics).await?;
        let candidates = plans.into_iter().map(|mut plan| {
            let name = Arc::from(plan.planned.topic.as_str());
            // The checks around the change go by the same rules as the plan.
            let successor = plan
                .desired
                .owner
                .as_ref()
                .map_or(Successor::None, Successor::Applied);
            let protection = state.protection(&name, &plan.desired.readers, successor);
            plan.desired.readers = protection.policy.into_owned();
            plan.desired.readers.is_unwatched = true;
            if let Some(manager) = state.published.manager(&name) {
                refuse_if_managed(manager, &mut plan);
            }
            let topic = plan.planned.topic.as_str();
            let found = state.topics.get(topic).and_then(|found| found.as_ref().ok());
            ensure!(
                found.is_none_or(|found| !found.internal),
                "{topic} is an internal topic of the cluster"
            );
            let topic_id = found.map(|found| format_id(found.id)).unwrap_or_default();
            Ok(Candidate { plan, topic_id })
        });
        candidates.collect()
    }

    async fn change(&self, one: &Candidate) -> ChangeEnd {
        // First, so that no end of this process leaves an acceptance that has cost records for the next one to use.
        if let Some(acceptance) = one.acceptance().filter(|_| one.may_delete())
            && let Err(error) = self.manager.spend(&[acceptance]).await
        {
            if self.is_strict {
                let why = format!("--strict: {ACCEPT_LOSS_ANNOTATION} cannot be recorded as spent: {error}");
                return ChangeEnd::Failed(StorageError::refused_for(error.not_applied().reason, why));
            }
            note(&format!("{}: {}", one.topic(), unrecorded(&error)));
        }
        self.manager.change(one.change()).await
    }

    async fn add(&self, one: &Candidate) -> ChangeEnd {
        self.manager.add(one.change()).await
    }

    fn publisher(&self) -> Option<&OnceManager<KafkaClient>> {
        Some(&self.manager)
    }

    fn retried_rollbacks(&self) -> RetriedRollbacks {
        self.manager.retried_rollbacks()
    }

    async fn trim(
        &self,
        all: &[&Candidate],
        stop: &CancellationToken,
        waits: &(dyn Fn(i64) + Sync),
    ) -> Vec<TrimEnd> {
        let changes: Vec<_> = all.iter().map(|one| one.change()).collect();
        self.manager.trim(&changes, stop, waits).await
    }
}
