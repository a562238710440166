//! Changes topics of a cluster, past the guard.
use std::sync::Arc;

use tidemark_core::contract::{DesiredTopic, EventKind, NotApplied, OnLoss, Outcome, PendingChange, Verdict};
use tidemark_core::note::Note;
use tidemark_core::reason::Reason;
use tidemark_core::settings::Overrides;
use tidemark_core::units::about_duration_ms;
use tidemark_kafka::apply::change::{Changed, Changing};
use tidemark_kafka::apply::managed::ManagedTopic;
use tidemark_kafka::apply::steps::{Apply, ApplyOutcome, edits};
use tidemark_kafka::client::{ClusterClient, TopicMetadata};
use tidemark_kafka::{CheckedChange, ClusterState, check, lost_since, partition_decrease};
use tidemark_protocol::admin::NewTopic;

use super::errors::refused_for;
use super::other_writers::Rival;
use super::{ClusterStorage, describe};
use crate::backend::storage::StorageError;

/// How long every reader must have read everything before a topic is deleted, ms: a deletion cannot be taken
/// back.
const READ_TO_END_FOR_MS: i64 = 60_000;

impl<C: ClusterClient> ClusterStorage<C> {
    pub(super) fn changing<'a>(&'a self, topic: &'a Arc<str>) -> Changing<'a, C> {
        Changing {
            client: &self.client,
            topics: &self.topics,
            clock: &*self.clock,
            topic,
            verdicts: self.metrics.verdicts(),
        }
    }

    /// Ends a change that was noted, then tries the pending one. With a fresh `state` that costs little while
    /// a reader blocks it.
    pub(super) async fn resume(
        &self,
        topic: &str,
        state: Option<&ClusterState>,
    ) -> Result<Option<Verdict>, StorageError> {
        let _one_at_a_time = self.changing.lock().await;
        let topic = &Arc::from(topic);
        let mut managed = self.topics.get(topic);
        self.end_noted(topic, &mut managed).await?;
        let Some(pending) = managed
            .pending
            .clone()
            .filter(|pending| !pending.deletion && !managed.paused)
        else {
            return Ok(None);
        };
        self.change(topic, &mut managed, (&pending.config, &pending.request_id), state)
            .await
            .map(Some)
    }

    /// After a crash in the middle of a change: it may be in force, and its readers were not checked since.
    pub(super) async fn end_noted(
        &self,
        topic: &Arc<str>,
        managed: &mut ManagedTopic,
    ) -> Result<(), StorageError> {
        if let Some(note) = managed.note.clone() {
            let changed = self.run_change(topic, managed, &note, Apply::resume).await?;
            tracing::info!(%topic, outcome = ?changed.outcome, "finished an interrupted change");
        }
        Ok(())
    }

    /// Makes the declared settings those of the topic, unless a reader would lose records.
    pub(super) async fn change(
        &self,
        topic: &Arc<str>,
        managed: &mut ManagedTopic,
        (declared, request_id): (&Overrides, &str),
        state: Option<&ClusterState>,
    ) -> Result<Verdict, StorageError> {
        let before = self.check_drift(topic, managed).await?;
        let note = Note {
            request_id: request_id.to_owned(),
            after: managed.overrides_after(&before, declared),
            before,
            ..Note::default()
        };
        let mut verdict = if let Some(rival) = self.rival(topic) {
            self.raise_only(topic, managed, &note, &rival).await?;
            rival.verdict(topic)
        } else if note.before == note.after {
            let message = format!("{topic} is as declared");
            Verdict::of(Outcome::Unchanged, Reason::Applied, message)
        } else {
            self.change_overrides(topic, managed, &note, state).await?
        };
        if verdict.reason == Reason::SlowReader && managed.readers.on_loss == OnLoss::Clamp && self.manages()
        {
            if state.is_none() {
                // Records and readers may have come since the last poll.
                self.outdate(topic);
            }
            verdict = self.clamp(topic, managed, &note, verdict).await?;
        }
        if matches!(verdict.verdict, Outcome::Refused | Outcome::Clamped) {
            verdict.pending = true;
            let since_ms = managed.pending.as_ref().map(|pending| pending.since_ms);
            managed.pending = Some(PendingChange {
                request_id: request_id.to_owned(),
                since_ms: since_ms.unwrap_or_else(|| self.clock.wall_ms()),
                deletion: false,
                config: declared.clone(),
                partition_config: Vec::new(),
                verdict: verdict.clone(),
            });
        } else {
            (managed.pending, managed.clamped) = (None, None);
            managed.owned_keys = declared.keys().cloned().collect();
        }
        self.topics.put(topic, managed).await?;
        Ok(verdict)
    }

    pub(super) async fn change_overrides(
        &self,
        topic: &Arc<str>,
        managed: &mut ManagedTopic,
        note: &Note,
        state: Option<&ClusterState>,
    ) -> Result<Verdict, StorageError> {
        if !self.manages() {
            return self.would_be(topic, managed, note).await;
        }
        let edits = edits(&note.before, &note.after);
        if !self.changing(topic).lowers(&note.before, &note.after).await? {
            // Never rolled back: that would be a lowering without a check.
            self.changing(topic).alter(&edits).await?;
            self.applied(topic, managed, note);
            let message = format!(
                "{topic}: {} applied: retention is not lowered",
                describe(&note.before, &note.after)
            );
            return Ok(Verdict::of(Outcome::Applied, Reason::Applied, message));
        }
        if let Some(state) = state {
            let question = (topic, CheckedChange::Proposed(&edits));
            let now_ms = self.clock.wall_ms();
            let verdict = check(&self.client, state, question, &managed.readers, now_ms).await?;
            if verdict.verdict == Outcome::Refused {
                return Ok(verdict);
            }
        }
        let changed = self.run_change(topic, managed, note, Apply::new).await?;
        Ok(verdict_after(topic, changed))
    }

    /// Runs a lowering to completion, starting at `begin`.
    async fn run_change(
        &self,
        topic: &Arc<str>,
        managed: &mut ManagedTopic,
        note: &Note,
        begin: fn(Note) -> Apply,
    ) -> Result<Changed, StorageError> {
        self.writers.expect(topic, &note.before);
        let changed = self.changing(topic).run(begin(note.clone()), managed).await?;
        match changed.outcome {
            ApplyOutcome::Applied => self.applied(topic, managed, note),
            ApplyOutcome::RolledBack => self.report_rollback(topic, managed, note, &changed).await,
            ApplyOutcome::Blocked | ApplyOutcome::Rejected | ApplyOutcome::NotApplied => {}
        }
        Ok(changed)
    }

    fn applied(&self, topic: &str, managed: &mut ManagedTopic, note: &Note) {
        managed.last_applied_ms = Some(self.clock.wall_ms());
        self.writers.expect(topic, &note.after);
    }

    /// The verdict on a change that is not made, because the cluster is only observed.
    async fn would_be(
        &self,
        topic: &Arc<str>,
        managed: &ManagedTopic,
        note: &Note,
    ) -> Result<Verdict, StorageError> {
        let state = self.state(Some(topic)).await?;
        let edits = edits(&note.before, &note.after);
        let question = (topic, CheckedChange::Proposed(&edits));
        let now_ms = self.clock.wall_ms();
        let mut verdict = check(&self.client, &state, question, &managed.readers, now_ms).await?;
        if verdict.verdict != Outcome::Refused {
            verdict.reason = Reason::ObserveOnly;
            verdict.message = format!(
                "{topic}: {} would be applied, but {OBSERVED}. {}",
                describe(&note.before, &note.after),
                verdict.message
            );
        }
        verdict.verdict = Outcome::Refused;
        Ok(verdict)
    }

    /// Reports a change that was set back: how long it was in force, and which records were deleted
    /// meanwhile.
    async fn report_rollback(
        &self,
        topic: &Arc<str>,
        managed: &ManagedTopic,
        note: &Note,
        changed: &Changed,
    ) {
        self.outdate(topic);
        let state = self.state(Some(topic)).await.ok();
        let lost = state.and_then(|state| lost_since(&changed.logs, &state, topic, &managed.readers));
        self.metrics
            .rolled_back(lost.as_ref().map(|lost| !lost.is_empty()));
        let cost = match lost.as_deref() {
            None => "whether unread records were deleted is unknown".to_owned(),
            Some([]) => "no unread record was deleted".to_owned(),
            Some(lost) => {
                let lost: Vec<String> = lost.iter().take(5).map(ToString::to_string).collect();
                let cost = format!("unread records were deleted: {}", lost.join("; "));
                self.emit(EventKind::DeletedBehindReader, topic, managed, cost.clone());
                cost
            }
        };
        let message = format!(
            "{} was in force for {} and was rolled back; {cost}",
            describe(&note.before, &note.after),
            about_duration_ms(changed.in_force_ms)
        );
        tracing::warn!(%topic, "{message}");
        self.emit(EventKind::RolledBack, topic, managed, message);
    }

    pub(super) async fn create(
        &self,
        topic: &Arc<str>,
        managed: &mut ManagedTopic,
        desired: &DesiredTopic,
    ) -> Result<Verdict, StorageError> {
        if !self.manages() {
            let message = format!("topic {topic} does not exist and is not created: {OBSERVED}");
            return Err(refused_for(Reason::ObserveOnly, message));
        }
        if let Some(rival @ Rival::KafkaTopic(_)) = self.rival(topic) {
            return Err(refused_for(Reason::Conflict, rival.verdict(topic).message));
        }
        self.changing(topic).confirm_cluster().await?;
        managed.owned_keys = desired.config.keys().cloned().collect();
        (managed.pending, managed.note, managed.clamped) = (None, None, None);
        managed.last_applied_ms = Some(self.clock.wall_ms());
        // First, so that a topic that is created is ours also after a crash.
        self.topics.put(topic, managed).await?;
        let config = desired
            .config
            .iter()
            .map(|(key, value)| (key.clone(), Some(value.clone())));
        let new = NewTopic {
            name: topic.to_string(),
            partitions: desired.partitions,
            config: config.collect(),
            made_by: None,
        };
        self.client.create_topic(&new, desired.replicas).await?;
        self.writers.expect(topic, &desired.config);
        self.outdate(topic);
        let mut verdict = Verdict::of(
            Outcome::Applied,
            Reason::Applied,
            format!("topic {topic} was created"),
        );
        verdict.created = true;
        Ok(verdict)
    }

    /// Raises the number of partitions; reports if fewer are declared than there are.
    pub(super) async fn set_partitions(
        &self,
        topic: &Arc<str>,
        metadata: &TopicMetadata,
        declared: Option<i32>,
    ) -> Result<Option<NotApplied>, StorageError> {
        let count = i32::try_from(metadata.partitions.len()).unwrap_or(i32::MAX);
        let Some(declared) = declared.filter(|declared| *declared != count) else {
            return Ok(None);
        };
        if let Some(decrease) = partition_decrease(declared, count) {
            return Ok(Some(decrease));
        }
        if !self.manages() {
            let message = format!("{declared} partitions are declared, the topic has {count}: {OBSERVED}");
            return Ok(Some(NotApplied::new(Reason::ObserveOnly, message)));
        }
        if let Some(rival) = self.rival(topic) {
            return Ok(Some(NotApplied::new(
                Reason::Conflict,
                rival.verdict(topic).message,
            )));
        }
        self.changing(topic).confirm_cluster().await?;
        self.client.create_partitions(topic, declared).await?;
        self.outdate(topic);
        Ok(None)
    }

    /// Whether every reader has read everything, and had a minute ago.
    pub(super) async fn deletion(
        &self,
        topic: &Arc<str>,
        managed: &mut ManagedTopic,
        state: &ClusterState,
    ) -> Result<Verdict, StorageError> {
        let now_ms = self.clock.wall_ms();
        let question = (topic, CheckedChange::Deletion);
        let mut verdict = check(&self.client, state, question, &managed.readers, now_ms).await?;
        if verdict.verdict == Outcome::Refused {
            managed.read_to_end_since_ms = None;
            return Ok(verdict);
        }
        let since_ms = *managed.read_to_end_since_ms.get_or_insert(now_ms);
        if now_ms.saturating_sub(since_ms) < READ_TO_END_FOR_MS {
            verdict.verdict = Outcome::Refused;
            verdict.reason = Reason::DeletionUnconfirmed;
            verdict.message = format!(
                "{topic}: deletion pending: no reader has unread records; the topic is deleted if that is still true after a minute."
            );
        }
        Ok(verdict)
    }
}

/// The verdict on a lowering that has ended.
fn verdict_after(topic: &str, changed: Changed) -> Verdict {
    let rolled_back = changed.outcome == ApplyOutcome::RolledBack;
    match changed.verdict {
        Some(verdict) if rolled_back && verdict.verdict == Outcome::Refused => Verdict {
            message: format!(
                "the change was in force for a moment and was rolled back. {}",
                verdict.message
            ),
            ..verdict
        },
        Some(verdict) if matches!(changed.outcome, ApplyOutcome::Applied | ApplyOutcome::Blocked) => verdict,
        _ => {
            let cause = changed
                .cause
                .as_deref()
                .unwrap_or("the brokers did not confirm it");
            let message = format!("{topic}: the change was rolled back and will be checked again: {cause}");
            Verdict::of(Outcome::Refused, Reason::Progressing, message)
        }
    }
}

/// Why nothing is changed on a cluster that is only observed.
pub(super) const OBSERVED: &str = "the mode of the KafkaCluster is Observe, which changes nothing";
