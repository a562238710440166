//! The calls of a reconciliation: observe, plan, apply, delete, watch.
use std::sync::Arc;

use futures::stream::{self, BoxStream, StreamExt as _};
use tidemark_core::contract::{
    DeleteTopic, DesiredTopic, EngineEvent, EventKind, NotApplied, ObservedTopic, OwnedTopic, PendingChange,
    Verdict,
};
use tidemark_core::decision::under_rules;
use tidemark_core::names::format_id;
use tidemark_core::origin::Origin;
use tidemark_core::reason::Reason;
use tidemark_core::settings::Overrides;
use tidemark_core::storage::StorageError;
use tidemark_kafka_client::TopicMetadata;
use tokio::sync::broadcast;
use tokio::time::Instant;

use super::changes::{Changes, LoweringRun};
use super::cluster::Cluster;
use super::decide::DeclaredSettings;
use super::inspect::LastSurvey;
use super::observed::{Sizes, observed};
use super::poller::{PollState, Poller};
use super::publisher::Publisher;
use super::queue::LoweringQueue;
use super::trim::controller::{TrimController, TrimState};
use super::{clamp, deletion, drift, history, known_topic};
use crate::ClusterState;
use crate::edits::{edits, restore};
use crate::planned::{KnownSpec, TopicPlanner, new_topic, review};
use crate::topic::change::{Phase, intent};
use crate::topic::record::TopicRecord;
use crate::topic::settings::CompetingWriter;
use crate::write::Authority as _;
use crate::write::permit::Permit;

/// The parts that manage one cluster, and the calls of a reconciliation.
#[derive(Debug)]
pub(super) struct Manager {
    pub cluster: Cluster,
    queue: LoweringQueue,
    pub trim: TrimState,
    pub polls: PollState,
    pub last_survey: LastSurvey,
}

impl Manager {
    pub fn new(cluster: Cluster) -> Self {
        // So that a jump before the first round of trim is noticed too.
        cluster.confirm_clock();
        Self {
            queue: LoweringQueue::default(),
            trim: TrimState::default(),
            polls: PollState::default(),
            last_survey: LastSurvey::default(),
            cluster,
        }
    }

    pub fn changes(&self) -> Changes<'_> {
        Changes {
            cluster: &self.cluster,
            queue: &self.queue,
            retries: true,
        }
    }

    pub(crate) fn trim_controller(&self) -> TrimController<'_> {
        TrimController {
            cluster: &self.cluster,
            memory: &self.trim,
        }
    }

    pub fn publisher(&self) -> Publisher<'_> {
        Publisher(&self.cluster)
    }

    pub fn poller(&self) -> Poller<'_> {
        Poller {
            cluster: &self.cluster,
            changes: self.changes(),
            trim: self.trim_controller(),
            state: &self.polls,
        }
    }

    /// Makes the resource of `desired` the owner of a topic, with its policies.
    async fn take_over(
        &self,
        topic: &Arc<str>,
        record: &mut TopicRecord,
        desired: &DesiredTopic,
        exists: bool,
    ) -> Result<(), StorageError> {
        if exists {
            self.changes().finish_unverified(topic, record).await?;
            if record.former_owner().is_some() {
                clamp::unclamp(&self.cluster, topic, record).await?;
            }
        }
        record.declare(desired, exists);
        if let Some(owner) = &desired.owner {
            self.cluster.confirmed.confirm(
                topic,
                owner,
                (!desired.paused).then(|| Arc::clone(&record.policy)),
            );
        }
        Ok(())
    }

    pub async fn remember_blockers(&self, topic: &str, verdict: &Verdict) {
        let mut watched = self.cluster.declared().get(topic);
        history::remember_blockers(&self.cluster, &Arc::from(topic), &mut watched, verdict).await;
    }

    pub async fn observe(&self, topic: &str) -> Result<Option<ObservedTopic>, StorageError> {
        self.observe_with(topic, Sizes::Read).await
    }

    pub async fn state(&self, topic: &str) -> Result<Option<ObservedTopic>, StorageError> {
        self.observe_with(topic, Sizes::Omitted).await
    }

    async fn observe_with(&self, topic: &str, sizes: Sizes) -> Result<Option<ObservedTopic>, StorageError> {
        let topic = &Arc::from(topic);
        let state = self.cluster.observer.state_with(topic).await?;
        let record = self.cluster.topics().record(topic);
        let Some(mut observed) = self.observed_with(&state, topic, &record, sizes).await? else {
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
        sizes: Sizes,
    ) -> Result<Option<ObservedTopic>, StorageError> {
        let Some(metadata) = known_topic(state, topic)? else {
            return Ok(None);
        };
        let client = self.cluster.client();
        let mut observed = Box::pin(observed(client, state, topic, metadata, record, sizes)).await?;
        observed.readers_policy.min_age_ms = record.last_min_age_ms();
        observed.unpublished = self.cluster.why_unpublished(topic, record);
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
            watch: None,
        };
        let record = copy
            .cloned()
            .unwrap_or_else(|| self.cluster.topics().record(topic));
        let mut desired = desired.clone();
        let is_undeclared = record.owner().is_none() && desired.owner.is_none();
        let rules = is_undeclared.then(|| self.cluster.declared().rules.lock().clone());
        if let Some(rules) = &rules {
            desired.readers = rules.policy(topic, desired.readers);
        }
        let mut verdict = Box::pin(planner.plan(topic, KnownSpec::of(&record), &desired)).await?;
        if let Some(rules) = &rules {
            verdict = under_rules(rules, topic, verdict);
        }
        Ok(verdict)
    }

    pub async fn apply(&self, topic: &str, desired: &DesiredTopic) -> Result<Verdict, StorageError> {
        let _lock = history::lock_for_change(&self.cluster, topic).await;
        let topic = &Arc::from(topic);
        let state = self.cluster.observer.state_with(topic).await?;
        let metadata = known_topic(&state, topic)?;
        let mut record = self.cluster.topics().record(topic);
        let review = review(&state, topic, &record, desired)?;
        self.cluster.mode.identify(self.cluster.client(), &state).await?;
        self.cluster.forget_poll(topic);
        self.cluster.take_verdict(topic);
        let acceptances = &mut record.remembered.acceptances;
        acceptances.add_spent(state.published.spent_acceptances(topic));
        let is_guarded_alike = record.policy.readers == desired.readers
            && acceptances.is_declared_as(desired.accept_loss.as_deref());
        let repeated = record
            .change
            .pending()
            .cloned()
            .filter(|pending| pending.config == desired.config && is_guarded_alike && !record.paused);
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
            return Ok(Verdict::blocked(Reason::Paused, message));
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
        let (mut verdict, event) = Box::pin(self.changes().change(topic, &mut record, declared, run)).await?;
        if let Some(kind) = event {
            self.cluster.emit(kind, topic, &record, verdict.message.clone());
        }
        // The change may have found a lowering by another client and set it back, of which no later process finds a trace.
        if self.cluster.metrics.new_losses.of_topic(topic) != record.remembered.new_losses {
            Box::pin(history::store_topic(&self.cluster, topic)).await;
        }
        verdict
            .not_applied
            .extend(not_added.into_iter().chain(review.not_applied));
        Ok(verdict)
    }

    pub(super) async fn create(
        &self,
        topic: &Arc<str>,
        record: &mut TopicRecord,
        desired: &DesiredTopic,
    ) -> Result<Verdict, StorageError> {
        let permit = Permit::create(topic, new_topic(topic, desired), desired.replicas, Instant::now());
        // Nothing is stored of a topic that may not be created.
        if let Err(mut why) = permit.admit(&self.cluster.write_conditions(topic)) {
            if why.reason == Reason::ObserveOnly {
                why.message = format!("topic {topic} does not exist and is not created: {}", why.message);
            }
            return Err(StorageError::refused_for(why.reason, why.message));
        }
        let sender = self.cluster.sender()?;
        record.create(&desired.config, self.cluster.now_ms());
        // First, so that a topic that is created is ours also after a crash.
        self.cluster.topics().store(topic, record).await?;
        sender.send(permit).await?;
        self.cluster.expect_overrides(topic, &desired.config);
        self.cluster.observer.outdate(topic);
        let message = format!("topic {topic} was created");
        let mut verdict = Verdict::applied(message);
        verdict.created = true;
        self.cluster
            .emit(EventKind::TopicCreated, topic, record, verdict.message.clone());
        Ok(verdict)
    }

    /// Raises the number of partitions to `wanted`; returns why not.
    pub(super) async fn add_partitions(
        &self,
        topic: &Arc<str>,
        metadata: &TopicMetadata,
        wanted: i32,
    ) -> Result<Option<NotApplied>, StorageError> {
        let Some(permit) = Permit::add_partitions(topic, metadata, wanted, Instant::now()) else {
            return Ok(None);
        };
        let count = metadata.partitions.len();
        // The rest of the declaration is still checked.
        if let Err(mut why) = permit.admit(&self.cluster.write_conditions(topic)) {
            if why.reason == Reason::ObserveOnly {
                why.message = format!(
                    "{wanted} partitions are declared, the topic has {count}: {}",
                    why.message
                );
            }
            return Ok(Some(why));
        }
        let record = self.cluster.topics().record(topic);
        self.cluster.states().update(topic, |state| {
            if let Some(readers) = state.readers_mut(&record.remembered) {
                readers.note_partitions(metadata);
                state.publish_readers(&record);
            }
        });
        self.cluster.sender()?.send(permit).await?;
        self.cluster.observer.outdate(topic);
        Ok(None)
    }

    /// Ends a clamp, which cannot follow its readers now, and applies the declared limits that keep records longer.
    /// Returns whether settings may have changed.
    pub(super) async fn raise(&self, topic: &str, desired: &DesiredTopic) -> Result<bool, StorageError> {
        let (_lock, topic) = (
            history::lock_for_change(&self.cluster, topic).await,
            &Arc::from(topic),
        );
        let cluster = &self.cluster;
        let mut record = cluster.topics().record(topic);
        let state = cluster.observer.state_with(topic).await?;
        cluster.mode.identify(cluster.client(), &state).await?;
        let is_ours = record.owner().is_some()
            && record.owner() == desired.owner.as_ref()
            && !matches!(cluster.competitor(topic), Some(CompetingWriter::KafkaTopic(_)));
        if !is_ours || !cluster.mode.manages() || known_topic(&state, topic)?.is_none() {
            return Ok(false);
        }
        self.changes().finish_unverified(topic, &mut record).await?;
        // An alteration would make what others have changed the expected settings.
        drift::check_overrides(cluster, topic, &record).await?;
        let was_clamped = record.change.clamp.is_some();
        clamp::unclamp(&self.cluster, topic, &mut record).await?;
        let read_at = Instant::now();
        let before = cluster.newest_overrides(topic).await?;
        let after = record.overrides_after(&before, &desired.config);
        let declared = intent(before, after);
        let Some((permit, raised)) = cluster.changing(topic).permit_raises(&declared, read_at).await? else {
            return Ok(was_clamped);
        };
        let verdict = self.changes().send_raise(&mut record, &raised, permit).await?;
        for edit in edits(&raised.before, &raised.after) {
            restore(
                Arc::make_mut(&mut record.remembered.applied),
                &raised.after,
                &edit.name,
            );
            record.owned_keys.insert(edit.name);
        }
        cluster.topics().store(topic, &record).await?;
        cluster.emit(EventKind::Applied, topic, &record, verdict.message);
        Ok(true)
    }

    pub async fn delete(&self, topic: &str, request: &DeleteTopic) -> Result<Verdict, StorageError> {
        deletion::delete(&self.cluster, topic, request, None).await
    }

    pub async fn due_deletions(&self) -> Result<Vec<OwnedTopic>, StorageError> {
        Ok(deletion::due(&self.cluster))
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
