//! Plans on Tidemark's own engine: one that runs, or its data directory at rest.
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, bail};
use tidemark_core::contract::{DesiredTopic, ProblemCode, Verdict};
use tidemark_core::reason::Reason;
use tidemark_core::settings::Overrides;
use tidemark_core::storage::Storage;
use tidemark_core::telemetry::clock::SystemClock;
use tidemark_engine::offline::{AtRest, OfflineError};
use tidemark_operator::plan::is_in_force;
use tidemark_operator::preview;
use tidemark_operator::preview::ManifestChange;
use tidemark_resource::accepted_loss::AcceptedLoss;

use super::operator_rules;
use super::planner::Planner;
use super::settings::SettingsPlanner;
use crate::plan::declared::Declared;
use crate::plan::input::PlanItem;

const NEEDS_ENGINE: &str = "a deletion is planned by a running engine only; name one with --control";

/// An engine that is asked over HTTP.
pub struct RunningEngine<'a, S>(pub &'a S);

impl<S: Storage> Planner for RunningEngine<'_, S> {
    async fn declared(&self, Declared { topic, desired, .. }: &Declared) -> anyhow::Result<Verdict> {
        let mut verdict = match preview::verdict(self.0, ManifestChange::Declared(topic, desired)).await {
            Err(error) if error.code() == Some(ProblemCode::Invalid) => {
                Verdict::blocked(Reason::Invalid, error.to_string())
            }
            verdict => verdict?,
        };
        let found = self.0.observe(topic.topic_name()).await?;
        if topic.is_paused() {
            let in_force = found.as_ref().is_some_and(|found| is_in_force(desired, found));
            verdict = preview::paused(verdict, in_force);
        }
        Ok(match found {
            Some(found) => operator_rules::with_health(verdict, &found.health),
            None => verdict,
        })
    }

    async fn deleted(&self, deleted: &Declared) -> anyhow::Result<Verdict> {
        Ok(preview::deletion(self.0, &deleted.topic, Some(&deleted.desired.readers)).await?)
    }

    fn cannot_plan(&self, item: &PlanItem) -> Option<String> {
        on_a_cluster(item)
    }
}

impl<S: Storage> SettingsPlanner for RunningEngine<'_, S> {
    async fn in_force(&self, topic: &str) -> anyhow::Result<Option<DesiredTopic>> {
        Ok(self
            .0
            .observe(topic)
            .await?
            .map(|found| found.as_desired_without_clamp()))
    }

    async fn settings(&self, topic: &str, _: &Overrides, desired: &DesiredTopic) -> anyhow::Result<Verdict> {
        Ok(self.0.plan(topic, desired).await?)
    }
}

/// An engine knows nothing of the readers on a Kafka cluster.
fn on_a_cluster(item: &PlanItem) -> Option<String> {
    let (_, cluster) = item.manifest().topic.cluster()?;
    Some(format!(
        "it is on the KafkaCluster {cluster}; plan it with --kafka HOST:PORT, and leave it out here by --file or --selector"
    ))
}

/// Opens a data directory on which no engine runs. Must be called within a runtime.
pub(crate) fn at_rest(data: &Path, check_interval: Duration) -> anyhow::Result<AtRest> {
    let scratch = std::env::temp_dir().join(format!("tidemark-plan-{}", uuid::Uuid::new_v4()));
    tidemark_log::fs::private::create_dir(&scratch).with_context(|| format!("make {}", scratch.display()))?;
    let at_rest = AtRest::open(data, &scratch, check_interval, Arc::new(SystemClock::new()));
    // It is open, or of no use: without a name it goes with the process, however that ends.
    let _ = std::fs::remove_dir_all(&scratch);
    Ok(at_rest?)
}

impl Planner for AtRest {
    async fn declared(&self, declared: &Declared) -> anyhow::Result<Verdict> {
        let Declared { topic, desired, .. } = declared;
        let mut verdict = match self.plan(topic.topic_name(), &preview::requested(topic, desired)) {
            Err(OfflineError::Refused(refusal)) if refusal.problem().code == ProblemCode::Invalid => {
                Verdict::blocked(Reason::Invalid, refusal.to_string())
            }
            verdict => verdict?,
        };
        let spent = self.spent_acceptances(topic.topic_name());
        AcceptedLoss::of_declared(desired).offer_once(topic, spent, &mut verdict);
        Ok(preview::if_paused(topic, verdict))
    }

    async fn deleted(&self, deleted: &Declared) -> anyhow::Result<Verdict> {
        bail!("{}: {NEEDS_ENGINE}", deleted.topic.topic_name())
    }

    fn cannot_plan(&self, item: &PlanItem) -> Option<String> {
        let is_deletion = matches!(item, PlanItem::Deleted(_) | PlanItem::Replaced(..));
        on_a_cluster(item).or_else(|| is_deletion.then(|| NEEDS_ENGINE.to_owned()))
    }
}

impl SettingsPlanner for AtRest {
    async fn in_force(&self, topic: &str) -> anyhow::Result<Option<DesiredTopic>> {
        Ok(self.declared_state(topic))
    }

    async fn settings(&self, topic: &str, _: &Overrides, desired: &DesiredTopic) -> anyhow::Result<Verdict> {
        Ok(self.plan(topic, desired)?)
    }
}
