//! `tidemark apply` on the engine, by the requests of an operator without an owner.
//!
//! The engine stores the whole of a request for settings: its readers, and a blocked change as a pending one. So each
//! such request is followed by one that takes back what was meant for that moment only. All of a manifest stays.
mod trim;

use std::time::Duration;

use tidemark_core::contract::{
    DesiredTopic, ObservedTopic, OnLoss, Outcome, PassReport, ProblemCode, Verdict,
};
use tidemark_core::keys::FILE_DELETE_DELAY_MS;
use tidemark_core::reason::Reason;
use tidemark_core::storage::{Storage as _, StorageError};
use tidemark_core::text;
use tidemark_kafka::manage::once::{ChangeEnd, TrimEnd};
use tidemark_operator::backend::engine::ControlClient;
use tidemark_operator::backend::engine_survey;
use tidemark_resource::target::Target;
use tokio_util::sync::CancellationToken;

use super::{Applier, Asking, Candidate};
use crate::flags::shared::EngineAddress;
use crate::live_topics::topics_of_engine;
use crate::plan::RunningEngine;

/// A pass goes over all partitions, and a write may wait for one.
const WRITTEN_WITHIN: Duration = Duration::from_secs(300);
/// The default of [`FILE_DELETE_DELAY_MS`].
const DELETE_DELAY_MS: i64 = 60_000;

pub(super) struct EngineApplier {
    client: ControlClient,
    /// The client with a longer deadline, for writes, whose outcome is unknown without an answer.
    patient: ControlClient,
}

impl EngineApplier {
    pub async fn connect(address: &EngineAddress) -> anyhow::Result<Self> {
        let client = address.client()?;
        if let Some(id) = engine_survey::cluster_id(&client).await {
            let cluster = address.cluster_behind(&id);
            anyhow::bail!(
                "{cluster} cannot be changed here; edit the manifest, or for a topic without one name the brokers with --kafka HOST:PORT"
            );
        }
        let patient = address.client()?.with_deadline(WRITTEN_WITHIN);
        Ok(Self { client, patient })
    }

    async fn observe(&self, topic: &str) -> Result<ObservedTopic, StorageError> {
        let missing = || StorageError::refused_for(Reason::TopicMissing, "the topic has been deleted");
        self.client.observe(topic).await?.ok_or_else(missing)
    }

    async fn pass(&self) -> Result<PassReport, StorageError> {
        self.patient.post("/v1/retention/pass", None::<&()>).await
    }

    /// The topic as it is, the request for its change, and the verdict on that request now.
    async fn prepare(&self, one: &Candidate) -> Result<(DesiredTopic, DesiredTopic, Verdict), StorageError> {
        let found = self.observe(one.topic()).await?;
        let present = found.as_desired();
        let mut request = match one.plan.replaces_spec {
            true => one.plan.desired.clone(),
            false => DesiredTopic {
                readers: one.plan.desired.readers.clone(),
                trim: present.trim.filter(|_| !one.ends_trim()),
                ..present.clone()
            },
        };
        request.config = one.change().applied_to(&present.config);
        // Nothing would go on with a clamp.
        if request.readers.on_loss == OnLoss::Clamp {
            request.readers.on_loss = OnLoss::Refuse;
        }
        let verdict = match taken(&found).or_else(|| one.change().outdated_by(&found.id, &present.config)) {
            Some(verdict) => verdict,
            None => self.client.plan(one.topic(), &request).await?,
        };
        Ok((present, request, verdict))
    }

    /// Leaves a topic with this state, and with nothing pending.
    async fn settle(&self, topic: &str, state: &DesiredTopic) -> Result<(), StorageError> {
        let verdict = self.patient.apply(topic, state).await?;
        match verdict.pending {
            true => Err(StorageError::refused_for(verdict.reason, verdict.message)),
            false => Ok(()),
        }
    }
}

impl Applier for EngineApplier {
    const TARGET: Target = Target::Engine;
    const WAVE: usize = 1;

    async fn topics(&self) -> anyhow::Result<Vec<String>> {
        topics_of_engine(&self.client).await
    }

    async fn plan(&self, asking: &Asking<'_>, topics: &[String]) -> anyhow::Result<Vec<Candidate>> {
        let engine = RunningEngine(&self.client);
        let mut candidates = Vec::new();
        for mut plan in asking.plan(&engine, topics).await? {
            let found = self.client.observe(&plan.planned.topic).await?;
            let is_written = plan.replaces_spec || asking.manifests.is_none();
            if let Some(verdict) = found.as_ref().filter(|_| is_written).and_then(taken) {
                let changes = std::mem::take(&mut plan.planned.verdict.changes);
                plan.planned.verdict = Verdict { changes, ..verdict };
            }
            let topic_id = found.map(|found| found.id).unwrap_or_default();
            candidates.push(Candidate { plan, topic_id });
        }
        Ok(candidates)
    }

    async fn change(&self, one: &Candidate) -> ChangeEnd {
        let (present, request) = match self.prepare(one).await {
            Ok((_, _, verdict)) if verdict.verdict == Outcome::Refused => return decided(verdict),
            Ok((present, request, _)) => (present, request),
            Err(error) => return ChangeEnd::Failed(error),
        };
        let verdict = match self.patient.apply(one.topic(), &request).await {
            Ok(verdict) => verdict,
            Err(error @ StorageError::Refused(_)) => return ChangeEnd::Failed(error),
            Err(error) => return ChangeEnd::Unverified(error),
        };
        let mut kept = match verdict.pending {
            true => present,
            false if one.plan.replaces_spec => DesiredTopic {
                readers: one.plan.desired.readers.clone(),
                ..request.clone()
            },
            false => DesiredTopic {
                readers: present.readers,
                ..request.clone()
            },
        };
        // These were stored for the trim, and no later check may miss a group for them.
        if one.ends_trim() && !verdict.pending && !one.plan.replaces_spec {
            kept.readers.ignored.clear();
            kept.readers.commit_last_read.clear();
            kept.readers.headroom_ms = None;
        }
        if kept != request
            && let Err(error) = self.settle(one.topic(), &kept).await
        {
            return ChangeEnd::Unverified(error);
        }
        decided(verdict)
    }

    /// The engine adds partitions with the settings, so this only creates topics.
    async fn add(&self, one: &Candidate) -> ChangeEnd {
        let found = match self.client.observe(one.topic()).await {
            Ok(found) => found,
            Err(error) => return ChangeEnd::Failed(error),
        };
        if let Some(found) = found {
            let present = found.as_desired_without_clamp();
            let is_alike = |own: &DesiredTopic| (&own.readers, own.trim) == (&present.readers, present.trim);
            return decided(match one.change().replaced_by(&found.id) {
                Some(blocked) if !is_alike(&one.plan.desired) => blocked,
                _ => one
                    .change()
                    .created_by_another(found.partitions.len(), &present.config),
            });
        }
        match self.patient.apply(one.topic(), &one.plan.desired).await {
            Ok(verdict) => decided(verdict),
            Err(error @ StorageError::Refused(_)) => ChangeEnd::Failed(error),
            Err(error) => ChangeEnd::Unverified(error),
        }
    }

    async fn trim(
        &self,
        all: &[&Candidate],
        stop: &CancellationToken,
        waits: &(dyn Fn(i64) + Sync),
    ) -> Vec<TrimEnd> {
        // So that what retention deletes anyway is not put down to trim.
        if let Err(error) = self.pass().await {
            return all.iter().map(|one| failed(one, &error)).collect();
        }
        trim::trim_once(self, all, stop, waits).await
    }
}

fn failed(one: &Candidate, error: &StorageError) -> TrimEnd {
    let reason = match error.code() {
        Some(ProblemCode::TopicNotFound) => Reason::TopicMissing,
        Some(ProblemCode::Conflict) => Reason::Conflict,
        _ => error.not_applied().reason,
    };
    TrimEnd::stopped(one.topic(), reason, error.to_string())
}

/// How long the files of deleted segments stay, ms.
fn freed_within_ms(found: &ObservedTopic) -> Option<i64> {
    let delay = found.in_force.config.get(FILE_DELETE_DELAY_MS);
    delay.map_or(Some(DELETE_DELAY_MS), |delay| delay.value.parse().ok())
}

fn decided(mut verdict: Verdict) -> ChangeEnd {
    verdict.pending = false;
    ChangeEnd::Decided(Box::new(verdict))
}

/// The verdict on a topic that others decide on. A request without an owner would end what is pending for them.
fn taken(found: &ObservedTopic) -> Option<Verdict> {
    let why = match &found.owner {
        Some(owner) => format!(
            "it is declared by the Topic {}/{}; change that instead",
            text::name(&owner.namespace),
            text::name(&owner.name)
        ),
        None if found.deletion_due_ms.is_some() => "its deletion is pending".to_owned(),
        None if found.pending.is_some() => "another change of it is pending".to_owned(),
        None if found.paused => "it is paused".to_owned(),
        None => return None,
    };
    let message = format!("{}: {why}", found.name);
    Some(Verdict::blocked(Reason::Conflict, message))
}
