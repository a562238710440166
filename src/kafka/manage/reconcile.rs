//! The calls of a reconciliation: observe, plan, apply, delete, watch.
use std::sync::Arc;

use futures::stream::{self, BoxStream, StreamExt as _};
use tidemark_core::contract::{
    DesiredTopic, EngineEvent, ObservedTopic, Outcome, OwnedTopic, PendingChange, Verdict,
};
use tidemark_core::origin::Origin;
use tidemark_core::reason::Reason;
use tidemark_core::settings::Overrides;
use tidemark_core::storage::StorageError;
use tidemark_log::fs::checkpoints::format_id;
use tokio::sync::broadcast;

use super::changes::LoweringRun;
use super::decide::DeclaredSettings;
use super::{Manager, known_topic};
use crate::ClusterState;
use crate::observe::observed::observed;
use crate::planned::{KnownSpec, TopicPlanner, review};
use crate::topic::change::Phase;
use crate::topic::record::{Lifecycle, TopicRecord};
use crate::topic::settings::CompetingWriter;

impl Manager {
    /// Makes the resource of `desired` the owner of a topic, with its policies.
    async fn take_over(
        &self,
        topic: &Arc<str>,
        record: &mut TopicRecord,
        desired: &DesiredTopic,
        exists: bool,
    ) -> Result<(), StorageError> {
        if exists {
            self.finish_unverified(topic, record).await?;
            if record.former_owner().is_some() {
                self.unclamp(topic, record).await?;
            }
        }
        record.declare(desired, exists);
        if let Some(owner) = &desired.owner {
            self.lifetimes.confirm(
                topic,
                owner,
                (!desired.paused).then(|| Arc::clone(&record.policy)),
            );
        }
        Ok(())
    }

    pub async fn remember_blockers(&self, topic: &str, verdict: &Verdict) {
        let mut watched = self.cluster.declared().get(topic);
        self.trim_controller()
            .remember_blockers(&Arc::from(topic), &mut watched, verdict)
            .await;
    }

    pub async fn observe(&self, topic: &str) -> Result<Option<ObservedTopic>, StorageError> {
        let topic = &Arc::from(topic);
        let state = self.cluster.observer.state_with(topic).await?;
        let record = self.cluster.topics().record(topic);
        let Some(mut observed) = self.observed_with(&state, topic, &record).await? else {
            return Ok(None);
        };
        // Readers may change back before the next poll, which must report a difference all the same.
        self.cluster.states().update(topic, |state| {
            state
                .last_poll
                .take_if(|polled| polled.differs_from(&observed.readers))
        });
        self.trim_controller()
            .add_to(&mut observed, &record, &state)
            .await;
        if let (None, Some(competitor)) = (&observed.pending, self.cluster.competitor(topic)) {
            // Also while the settings happen to be as declared. The reconciler answers it with an apply.
            observed.pending = Some(PendingChange {
                request_id: String::new(),
                since_ms: record.last_applied_ms.unwrap_or(0),
                deletion: false,
                config: Overrides::new(),
                partition_config: Vec::new(),
                verdict: competitor.verdict(topic),
            });
        }
        Ok(Some(observed))
    }

    /// The topic as `state` and this record show it.
    pub(super) async fn observed_with(
        &self,
        state: &ClusterState,
        topic: &Arc<str>,
        record: &TopicRecord,
    ) -> Result<Option<ObservedTopic>, StorageError> {
        let Some(metadata) = known_topic(state, topic)? else {
            return Ok(None);
        };
        let client = self.cluster.client();
        let mut observed = Box::pin(observed(client, state, (topic, metadata), record)).await?;
        observed.readers_policy.min_age_ms = record.last_min_age_ms();
        Ok(Some(observed))
    }

    pub async fn plan(&self, topic: &str, desired: &DesiredTopic) -> Result<Verdict, StorageError> {
        self.plan_with(topic, desired, None).await
    }

    /// A `copy` stands for the record of the topic.
    pub(super) async fn plan_with(
        &self,
        topic: &str,
        desired: &DesiredTopic,
        copy: Option<&TopicRecord>,
    ) -> Result<Verdict, StorageError> {
        let topic = &Arc::from(topic);
        if let Some(competitor @ CompetingWriter::KafkaTopic(_)) = self.cluster.competitor(topic) {
            return Ok(competitor.verdict(topic));
        }
        let state = self.cluster.observer.state_with(topic).await?;
        known_topic(&state, topic)?;
        let planner = TopicPlanner {
            client: self.cluster.client(),
            state: &state,
            now_ms: self.cluster.now_ms(),
        };
        let record = copy.cloned().unwrap_or_else(|| self.topics().record(topic));
        let mut desired = desired.clone();
        let is_undeclared = record.owner().is_none() && desired.owner.is_none();
        let rules = is_undeclared.then(|| self.cluster.declared().rules.lock().clone());
        if let Some(rules) = &rules {
            desired.readers = rules.policy(topic, desired.readers);
        }
        let mut verdict = Box::pin(planner.plan(topic, KnownSpec::of(&record), &desired)).await?;
        if let Some(rules) = &rules {
            rules.block_in_doubt(topic, &mut verdict);
        }
        Ok(verdict)
    }

    pub async fn apply(&self, topic: &str, desired: &DesiredTopic) -> Result<Verdict, StorageError> {
        let _lock = self.lock_for_change(topic).await;
        let topic = &Arc::from(topic);
        let state = self.cluster.observer.state_with(topic).await?;
        let metadata = known_topic(&state, topic)?;
        let mut record = self.cluster.topics().record(topic);
        let review = review(&state, topic, &record, desired)?;
        self.cluster.mode.identify(self.cluster.client(), &state).await?;
        self.cluster.forget_poll(topic);
        self.cluster.take_verdict(topic);
        let repeated = record.change.pending().cloned().filter(|pending| {
            pending.config == desired.config && record.policy.readers == desired.readers && !record.paused
        });
        Box::pin(self.take_over(topic, &mut record, desired, metadata.is_some())).await?;
        let defaults = self
            .cluster
            .observer
            .settings()
            .under(&state, topic, Overrides::new());
        self.cluster.settings(topic, |history| {
            history.learn_defaults(&defaults, &record.remembered.defaults)
        });
        let Some(metadata) = metadata else {
            return Box::pin(self.create(topic, &mut record, desired)).await;
        };
        if desired.paused {
            self.cluster.topics().store(topic, &record).await?;
            let message = format!("{topic} is paused");
            return Ok(Verdict::of(Outcome::Refused, Reason::Paused, message));
        }
        record.remembered.declared_topic_id = Some(format_id(metadata.id));
        if record.change.pending().is_some() && repeated.is_none() {
            // If this apply fails, no poll may apply the change that it replaces.
            let mut replaced = record.clone();
            replaced.change.phase = Phase::InForce;
            self.cluster.topics().store(topic, &replaced).await?;
        }
        let not_added = self.add_partitions(topic, metadata, review.partitions).await?;
        let run = match &repeated {
            _ if !self.queue.is_served() => LoweringRun::Now,
            Some(pending) => LoweringRun::Pending(&pending.verdict),
            // The event that reports the repair of drift needs its verdict.
            None if Origin::of_request(&desired.request_id).is_repair() => LoweringRun::UnlessBlocked(&state),
            None => LoweringRun::Queued,
        };
        let declared = DeclaredSettings {
            config: &desired.config,
            request_id: &desired.request_id,
        };
        let (mut verdict, event) = Box::pin(self.change(topic, &mut record, declared, run)).await?;
        if let Some(kind) = event {
            self.cluster.emit(kind, topic, &record, verdict.message.clone());
        }
        verdict
            .not_applied
            .extend(not_added.into_iter().chain(review.not_applied));
        Ok(verdict)
    }

    pub async fn due_deletions(&self) -> Result<Vec<OwnedTopic>, StorageError> {
        let now_ms = self.trusted_now_ms();
        let records = self.topics().all().into_iter();
        let due = records.filter_map(|(topic, record)| match record.lifecycle.clone() {
            Lifecycle::Deleting { owner, due_ms } if due_ms <= now_ms? => Some(OwnedTopic { topic, owner }),
            _ => None,
        });
        Ok(due.collect())
    }

    pub async fn watch(&self) -> Result<BoxStream<'static, Result<EngineEvent, StorageError>>, StorageError> {
        // A listener that was too slow gets an error, and observes everything again.
        let next = async |mut events: broadcast::Receiver<EngineEvent>| match events.recv().await {
            Ok(event) => Some((Ok(event), events)),
            Err(broadcast::error::RecvError::Closed) => None,
            Err(error) => Some((Err(StorageError::InvalidAnswer(error.to_string())), events)),
        };
        let events = stream::unfold(self.cluster.events.subscribe(), next);
        Ok(events.boxed())
    }
}
