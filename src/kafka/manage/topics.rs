//! Creates topics, adds partitions, and deletes or releases topics.
use std::sync::Arc;

use tidemark_core::contract::{
    ChangeHistory, DeleteTopic, DesiredTopic, EventKind, NotApplied, Outcome, ProblemCode, Verdict,
};
use tidemark_core::decision::{Doubt, decide};
use tidemark_core::deletion::{DeletionEffect, describe_delay, describe_pending};
use tidemark_core::reason::Reason;
use tidemark_core::retention::counted_readers;
use tidemark_core::storage::StorageError;
use tidemark_core::trim::record_of_deletion;
use tidemark_kafka_client::TopicMetadata;
use tidemark_log::fs::checkpoints::format_id;
use tokio::time::Instant;

use super::declarations::PolledTopics;
use super::{Manager, known_topic};
use crate::check::plan::{gather, verdict_on};
use crate::memory::DeletedBy;
use crate::planned::new_topic;
use crate::topic::record::TopicRecord;
use crate::topic::settings::CompetingWriter;
use crate::write::Authority as _;
use crate::write::permit::{DeletionEvidence, DeletionObstacle, Permit};
use crate::{CheckedChange, ClusterState};

impl Manager {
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
        self.topics().store(topic, record).await?;
        sender.send(permit).await?;
        self.cluster.expect_overrides(topic, &desired.config);
        self.cluster.observer.outdate(topic);
        let message = format!("topic {topic} was created");
        let mut verdict = Verdict::of(Outcome::Applied, Reason::Applied, message);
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
        let record = self.topics().record(topic);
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

    /// Deletes a topic once a delay is over and every reader has read all of it, or takes its owner off it.
    pub(super) async fn delete(&self, topic: &str, request: &DeleteTopic) -> Result<Verdict, StorageError> {
        self.delete_with(topic, request, None).await
    }

    /// In a dry run, a `copy` may stand for the record of the topic.
    pub(super) async fn delete_with(
        &self,
        topic: &str,
        request: &DeleteTopic,
        copy: Option<&TopicRecord>,
    ) -> Result<Verdict, StorageError> {
        let _lock = match request.dry_run {
            true => self.cluster.lock(topic).await,
            false => self.lock_for_change(topic).await,
        };
        let topic = &Arc::from(topic);
        let mut record = copy.cloned().unwrap_or_else(|| self.topics().record(topic));
        let lifetimes = self.trim_controller();
        let is_owner = record
            .guarded_for()
            .is_some_and(|owner| owner.uid == request.owner);
        if !request.dry_run && !is_owner {
            let message = format!("topic {topic} does not belong to this resource");
            return Err(StorageError::refused(ProblemCode::Conflict, message));
        }
        let effect = request.effect(record.policy.deletion_policy, record.policy.deletion_delay_ms);
        let effect = effect.map_err(NotApplied::from)?;
        if effect == DeletionEffect::Release {
            return self.release(topic, record, request, "").await;
        }
        if let Some(why) = self.why_kept(topic) {
            return self.release(topic, record, request, &why).await;
        }
        if copy.is_none() {
            self.cluster.publish_readers(topic, &record);
        }
        let checked_at = Instant::now();
        let mut state = self.cluster.observer.fresh_state_with(topic).await?;
        if let Some(copy) = copy {
            // What the copy remembers of readers counts for this check, and for no later poll.
            let noted = self.cluster.states().read(topic, |known| known.noted_with(copy));
            Arc::make_mut(&mut state).recall_topic(topic, &noted, self.cluster.now_ms());
        }
        self.cluster.mode.identify(self.cluster.client(), &state).await?;
        if let Some(why) = self.why_kept(topic) {
            return self.release(topic, record, request, &why).await;
        }
        let Some(metadata) = known_topic(&state, topic)? else {
            if !request.dry_run {
                let by = match record.deletion.allowed_since_ms {
                    // The response to our own request may have been lost.
                    Some(_) => DeletedBy::Tidemark,
                    None => DeletedBy::Others,
                };
                lifetimes.end_topic(topic, &record, by, None);
                self.topics().remove(topic).await?;
            }
            let message = format!("there is no topic {topic}");
            return Ok(Verdict::of(Outcome::Unchanged, Reason::Applied, message));
        };
        if is_created_anew(&record, metadata) {
            if !request.dry_run {
                let id = format_id(metadata.id);
                lifetimes.end_topic(topic, &record, DeletedBy::Others, Some(&id));
                let is_of_new_topic = record.remembered.topic_id == Some(id);
                record.remembered.retain_positions(|_| is_of_new_topic);
            }
            let why = ": another client has created it anew since it was last declared";
            return self.release(topic, record, request, why).await;
        }
        let readers = request
            .readers
            .clone()
            .unwrap_or_else(|| record.policy.readers.clone());
        // Rules that came after the owner has gone are not stored, so that they count only while they exist.
        if record.owner().is_some() {
            record.set_readers(readers.clone());
        }
        if let (DeletionEffect::Delay(delay_ms), false) = (effect, request.dry_run) {
            return self.delay((topic, metadata), record, delay_ms).await;
        }
        let (change, now_ms) = ((topic, CheckedChange::Deletion), self.cluster.now_ms());
        let is_clock_trusted = lifetimes.trusts_clock(&state);
        let policy = readers.with_history(ChangeHistory {
            awaits_reader: record.remembered.deletion_awaits_reader,
            sets_back: false,
        });
        let mut facts = Box::pin(gather(self.cluster.client(), &state, change, &policy, now_ms)).await?;
        facts.doubts.extend((!is_clock_trusted).then_some(Doubt::Clock));
        let decision = decide(facts);
        let mut verdict = verdict_on(&decision, &state);
        if request.dry_run {
            return Ok(verdict);
        }
        Box::pin(lifetimes.remember_blockers(topic, &mut record, &verdict)).await;
        record.remembered.deletion_awaits_reader |=
            (verdict.verdict, verdict.reason) == (Outcome::Refused, Reason::NoReadersKnown);
        let evidence = DeletionEvidence {
            checked_at,
            read_to_end_since_ms: record.deletion.allowed_since_ms,
            due_ms: record.deletion_due_ms(),
            now_ms,
            is_clock_trusted,
        };
        let allowed_since_ms = match Permit::delete_topic(&decision, metadata, evidence) {
            Err(DeletionObstacle::NotDue(due_ms)) => {
                let message = format!("{topic}: {}", describe_pending(due_ms, now_ms));
                return Ok(Verdict::of(
                    Outcome::Refused,
                    Reason::DeletionUnconfirmed,
                    message,
                ));
            }
            Err(DeletionObstacle::Blocked) => None,
            Err(DeletionObstacle::ReadToEndSince(since_ms)) => {
                if let (Some(blocked), None) = (&record.deletion.pending, record.deletion.allowed_since_ms) {
                    self.cluster
                        .report_absent(topic, &record, &blocked.verdict, &state);
                }
                decision.postpone(&mut verdict);
                Some(since_ms)
            }
            Ok(permit) => {
                self.cluster.sender()?.send(permit).await?;
                self.cluster.states().update(topic, |state| state.settings = None);
                self.topics().remove(topic).await?;
                self.cluster.observer.outdate(topic);
                lifetimes.end_topic(topic, &record, DeletedBy::Tidemark, None);
                let counted = counted_readers(state.readers(topic), &readers);
                let logs = state.logs_of(topic).into_iter();
                let logs = logs.map(|(partition, log)| (partition, log.log_start..log.high_watermark));
                let message =
                    record_of_deletion(topic, "with its Topic (deletionPolicy: Delete)", &counted, logs);
                self.cluster
                    .emit(EventKind::TopicDeleted, topic, &record, message);
                if decision.reason() == Reason::LossAccepted {
                    self.cluster
                        .emit(EventKind::DeletedBehindReader, topic, &record, verdict.brief());
                }
                return Ok(verdict);
            }
        };
        let former_reason = record.deletion.pending.as_ref().map(|one| one.verdict.reason);
        record.postpone_deletion(verdict.clone(), allowed_since_ms, now_ms);
        self.topics().store(topic, &record).await?;
        if allowed_since_ms.is_none() && former_reason != Some(verdict.reason) {
            self.cluster
                .emit(EventKind::Refused, topic, &record, verdict.message.clone());
        }
        Ok(verdict)
    }

    /// The wall time, unless it has jumped ahead, ms.
    pub(super) fn trusted_now_ms(&self) -> Option<i64> {
        let doubt = self.trim_controller().clock_doubted_until_ms();
        doubt.is_none().then(|| self.cluster.now_ms())
    }

    /// Takes the owner off a topic, and stores when this very topic is to be deleted. A repetition changes nothing.
    async fn delay(
        &self,
        (topic, metadata): (&Arc<str>, &TopicMetadata),
        mut record: TopicRecord,
        delay_ms: i64,
    ) -> Result<Verdict, StorageError> {
        let now_ms = self.cluster.now_ms();
        if let Some(due_ms) = record.deletion_due_ms() {
            let message = format!("{topic}: {}", describe_pending(due_ms, now_ms));
            return Ok(Verdict::of(Outcome::Unchanged, Reason::Applied, message));
        }
        record.delay_deletion(now_ms.saturating_add(delay_ms));
        // Trim has ended, so the groups that read on need no room in the record of the deletion.
        if let Some(remembered) = self.trim_controller().to_remember(topic, &record) {
            record.remembered = remembered;
        }
        record.remembered.declared_topic_id = Some(format_id(metadata.id));
        self.topics().store(topic, &record).await?;
        let message = describe_delay(topic, delay_ms);
        self.cluster
            .emit(EventKind::TopicChanged, topic, &record, message.clone());
        Ok(Verdict::of(Outcome::Applied, Reason::Applied, message))
    }

    /// Drops the pending deletions of the topics that another client has deleted.
    pub(super) async fn end_needless_deletions(&self, topics: &PolledTopics, state: &ClusterState) {
        for (topic, polled) in topics
            .iter()
            .filter(|(_, polled)| polled.deletion_due_ms().is_some())
        {
            let is_gone = match state.topics.get(topic.as_str()) {
                Some(Ok(metadata)) => is_created_anew(polled, metadata),
                Some(Err(_)) => state.lacks(topic),
                None => false,
            };
            if is_gone
                && let Some(_lock) = self.cluster.try_lock(topic)
                && self.topics().record(topic).deletion_due_ms() == polled.deletion_due_ms()
                && let Err(error) = self.topics().remove(topic).await
            {
                tracing::warn!(topic, %error, "cannot drop the pending deletion of a topic that is gone");
            }
        }
    }

    /// Why a topic stays although its Topic asks for its deletion, as the end of a sentence.
    fn why_kept(&self, topic: &str) -> Option<String> {
        match self.cluster.competitor(topic) {
            Some(CompetingWriter::KafkaTopic(name)) => {
                Some(format!(": Strimzi's KafkaTopic {name} manages it"))
            }
            _ => self.cluster.mode.why_unchanged().map(|why| format!(": {why}")),
        }
    }

    async fn release(
        &self,
        topic: &Arc<str>,
        mut record: TopicRecord,
        request: &DeleteTopic,
        why: &str,
    ) -> Result<Verdict, StorageError> {
        if !request.dry_run {
            record.retain();
            self.topics().store(topic, &record).await?;
        }
        let message = format!("topic {topic} stays on the cluster, without an owner{why}");
        Ok(Verdict::of(Outcome::Applied, Reason::Applied, message))
    }
}

/// Whether the topic has another id than when it was last declared.
fn is_created_anew(record: &TopicRecord, metadata: &TopicMetadata) -> bool {
    let declared_id = record.remembered.declared_topic_id.as_ref();
    declared_id.is_some_and(|id| *id != format_id(metadata.id))
}
