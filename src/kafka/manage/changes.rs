//! Changes the settings of a topic: observes, has [`decide_change`] decide, and acts.
use std::sync::Arc;

use tidemark_core::contract::{Disposition, EventKind, Outcome, ProblemCode, Verdict};
use tidemark_core::decision::{self, Action, Alteration, Facts, KeyLoss, decide};
use tidemark_core::keys::effects::{effect, only_raises};
use tidemark_core::reason::Reason;
use tidemark_core::retention::KeyRetentionChange;
use tidemark_core::settings::Overrides;
use tidemark_core::storage::StorageError;
use tidemark_core::text;
use tidemark_core::units::about_duration_ms;
use tidemark_core::write_intent::WriteIntent;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use super::blockers::LoweringBasis;
use super::clamp::clamp;
use super::cluster::Cluster;
use super::decide::{
    ChangeAction, DeclaredChange, DeclaredSettings, decide_change, history, recognise_clamp, record_outcome,
};
use super::queue::LoweringQueue;
use super::{describe, drift, history, probation};
use crate::apply::change::Changed;
use crate::apply::check_result::CheckResult;
use crate::apply::steps::{Apply, ApplyOutcome};
use crate::check::settings::SettingsChange;
use crate::check::tightening::Tightening;
use crate::edits::{config_edits, edits, restore};
use crate::event_facts::{EventFacts, TopicEvent};
use crate::memory::deleted_unread::{describe_losses, lost_by};
use crate::topic::change::Phase;
use crate::topic::record::TopicRecord;
use crate::topic::state::ManagedTopic;
use crate::trim::compacted::{TableEdit, is_empty};
use crate::write::Sender;
use crate::write::permit::Permit;
use crate::{CheckedChange, ClusterState, PlanError};

/// How a change is run if it is a lowering.
#[derive(Debug, Clone, Copy)]
pub(super) enum LoweringRun<'a> {
    /// By the queue.
    Queued,
    /// Not now: it is pending already with this verdict, and the next poll tries it.
    Pending(&'a Verdict),
    /// Now.
    Now,
    /// Now, unless it is blocked by this state of the cluster, which costs little to find out.
    UnlessBlocked(&'a Arc<ClusterState>),
}

/// How an attempt at a lowering has ended, with the verdict that reports it.
#[derive(Debug)]
pub(super) enum Attempt {
    Applied(Verdict),
    /// The change is blocked, and its policy has the safe part of it applied.
    Clampable(Verdict),
    NotApplied(Verdict),
}

impl Attempt {
    fn blocked_by(check: &CheckResult, verdict: Verdict) -> Self {
        if check.can_clamp() {
            Self::Clampable(verdict)
        } else {
            Self::NotApplied(verdict)
        }
    }
}

/// Makes declared settings those of their topic.
#[derive(Clone, Copy)]
pub(super) struct Changes<'a> {
    pub cluster: &'a Cluster,
    pub queue: &'a LoweringQueue,
    /// Whether a lowering that has not gone in stays pending. Nothing tries that of a command again.
    pub retries: bool,
}

impl Changes<'_> {
    /// Takes the queued lowerings to their end until `stop`; those that have begun are finished.
    pub(super) async fn run_queue(&self, stop: &CancellationToken) {
        let resume = |topic: String, retried_at: Option<Arc<ClusterState>>| async move {
            self.resume(&topic, retried_at.as_ref()).await;
            topic
        };
        self.queue.run(stop, resume).await;
    }

    /// Ends a change that was interrupted, then tries the pending one, and has the Topic reconciled.
    /// `retried_at` is the poll that asks for it; without one, it is the edit that an apply has queued.
    pub(super) async fn resume(&self, topic: &str, retried_at: Option<&Arc<ClusterState>>) {
        let _lock = history::lock_for_change(self.cluster, topic).await;
        let (topic, mut record) = (&Arc::from(topic), self.cluster.topics().record(topic));
        let was_queued = matches!(record.change.phase, Phase::Queued(_));
        let run = retried_at.map_or(LoweringRun::Now, LoweringRun::UnlessBlocked);
        let event = match Box::pin(self.try_pending(topic, &mut record, run)).await {
            Ok(Some((verdict, event))) => {
                let event = event.map(|kind| (kind, verdict.message.clone()));
                if was_queued {
                    self.cluster
                        .states()
                        .update(topic, |state| state.verdict = Some(verdict.into()));
                }
                event
            }
            Ok(None) => None,
            Err(error) => {
                // The reader that blocked it may have caught up.
                let reason = match error.code() {
                    Some(ProblemCode::Invalid) => Reason::Invalid,
                    _ => error.not_applied().reason,
                };
                if record.change.pending().map(|pending| pending.verdict.reason) != Some(reason) {
                    tracing::warn!(%topic, %error, "a pending change cannot be applied");
                }
                let verdict = Verdict::blocked(reason, error.to_string());
                self.cluster.topics().set_pending_verdict(topic, verdict);
                None
            }
        };
        match event {
            Some((kind, message)) => self.cluster.emit(kind, topic, &record, message),
            None => self.cluster.wake(topic, &record),
        }
    }

    async fn try_pending(
        &self,
        topic: &Arc<str>,
        record: &mut TopicRecord,
        run: LoweringRun<'_>,
    ) -> Result<Option<(Verdict, Option<EventKind>)>, StorageError> {
        self.finish_unverified(topic, record).await?;
        let Some(pending) = record
            .change
            .pending()
            .cloned()
            .filter(|_| record.is_unfinished())
        else {
            return Ok(None);
        };
        let declared = DeclaredSettings {
            config: &pending.config,
            request_id: &pending.request_id,
        };
        self.change(topic, record, declared, run).await.map(Some)
    }

    /// After a crash in the middle of a change: it may be in force, and its readers were not checked since.
    pub(super) async fn finish_unverified(
        &self,
        topic: &Arc<str>,
        record: &mut TopicRecord,
    ) -> Result<(), StorageError> {
        if let Some(intent) = record.change.intent.clone() {
            record.change.history.accepts_loss = record.accepts_loss(&intent.request_id);
            let changed = self.run_change(topic, record, &intent, Apply::resume).await?;
            record.change.history.accepts_loss = false;
            tracing::info!(%topic, outcome = ?changed.outcome, "finished an interrupted change");
        }
        Ok(())
    }

    /// Makes the declared settings those of the topic, unless a reader would lose records. Returns the verdict,
    /// and the event that is to report it.
    pub(super) async fn change(
        &self,
        topic: &Arc<str>,
        record: &mut TopicRecord,
        declared: DeclaredSettings<'_>,
        run: LoweringRun<'_>,
    ) -> Result<(Verdict, Option<EventKind>), StorageError> {
        self.cluster.publish_readers(topic, record);
        let read_at = Instant::now();
        let before = drift::check_overrides(self.cluster, topic, record).await?;
        // A single change is not about the keys that it leaves out.
        if record.owner().is_some() && recognise_clamp(record, &before, declared.config) {
            let message = format!(
                "{topic}: retention.ms was set by a clamp or a probation, and the record of that is lost; the limit from before \
                 is unknown, so none is assumed"
            );
            tracing::warn!("{message}");
            self.cluster.emit(EventKind::TopicChanged, topic, record, message);
        }
        record.change.history = history(record, declared, &before);
        let intent = WriteIntent {
            request_id: declared.request_id.to_owned(),
            after: record.overrides_after(&before, declared.config),
            before,
            ..WriteIntent::default()
        };
        let (manages, competitor) = (self.cluster.mode.manages(), self.cluster.competitor(topic));
        let raise = match manages && competitor.is_none() {
            true => self.permit_raise(topic, &intent, read_at).await?,
            false => None,
        };
        let action = decide_change(DeclaredChange {
            differs: intent.before != intent.after,
            lowers: raise.is_none(),
            manages,
            competitor: competitor.as_ref(),
            queues: matches!(run, LoweringRun::Queued | LoweringRun::Pending(_)),
        });
        let table = match competitor {
            None => Some(Box::pin(self.table_change(topic, record, &intent)).await?),
            Some(_) => None,
        };
        if table == Some(KeyRetentionChange::Uncompacted) && !record.remembered.was_compacted {
            // First: afterwards nothing shows it.
            record.remembered.was_compacted = true;
            self.cluster.topics().store(topic, record).await?;
        }
        let of_table = (table == Some(KeyRetentionChange::FirstLimit)).then(|| {
            let action = Action::Alter(Alteration::between(&intent.before, &intent.after));
            let mut facts = Facts::without_readers(topic, action, &record.readers_for_check());
            facts.logs.key_loss = Some(KeyLoss::AfterCompaction);
            Box::new(decide(facts))
        });
        let mut verdict = if let Some(blocked) = of_table.as_ref().filter(|decision| !decision.is_allowed()) {
            blocked.verdict()
        } else if action == ChangeAction::Nothing && record.awaits_raise() {
            Verdict::queued(format!("{topic}: a reader needs the former limits"))
        } else if let (ChangeAction::Alter, Some(permit)) = (action, raise) {
            Box::pin(self.send_raise(record, &intent, permit)).await?
        } else {
            Box::pin(self.act(topic, record, (&intent, read_at), action, run)).await?
        };
        if let Some(decision) = of_table {
            decision.add_accepted_loss_to(&mut verdict);
        }
        if let (Some(table), Outcome::Applied | Outcome::Unchanged) = (table, verdict.verdict) {
            record.remembered.was_compacted = table == KeyRetentionChange::Uncompacted
                && !(verdict.verdict == Outcome::Applied && Box::pin(self.is_empty_now(topic)).await);
        }
        Box::pin(history::remember_blockers(self.cluster, topic, record, &verdict)).await;
        let is_in_force = matches!(verdict.verdict, Outcome::Applied | Outcome::Unchanged);
        let settings = (declared.config, &intent.after);
        Box::pin(probation::note_outcome(
            self.cluster,
            topic,
            record,
            settings,
            is_in_force,
        ))
        .await?;
        let blocked = record.change.pending().map(|pending| pending.verdict.clone());
        let event = record_outcome(record, declared, &mut verdict, self.cluster.now_ms());
        self.cluster.topics().store(topic, record).await?;
        if let (Some(EventKind::Resumed), Some(blocked)) = (event, blocked)
            && let Ok(state) = self.cluster.observer.fresh_state_with(topic).await
        {
            self.cluster.report_absent(topic, record, &blocked, &state);
        }
        if action == ChangeAction::Queue && matches!(run, LoweringRun::Queued) {
            self.queue.push(topic, None, record.change.clamp.is_some());
        }
        Ok((verdict, event))
    }

    /// `None` if a change needs the guard. The defaults of the last poll are enough to say that it does, because the
    /// check reads them again. Only the brokers can say that it does not.
    async fn permit_raise(
        &self,
        topic: &Arc<str>,
        intent: &WriteIntent,
        read_at: Instant,
    ) -> Result<Option<Permit>, PlanError> {
        if let Ok(polled) = self.cluster.observer.settings().for_topic(topic)
            && polled.silent.is_none()
            && !only_raises(&intent.before, &intent.after)
        {
            let under = |overrides: &Overrides| polled.with_overrides(&Arc::new(overrides.clone()));
            if let Ok(Some(_)) = Tightening::between(&under(&intent.before), &under(&intent.after)) {
                return Ok(None);
            }
        }
        self.cluster.changing(topic).permit_raise(intent, read_at).await
    }

    async fn table_change(
        &self,
        topic: &Arc<str>,
        record: &TopicRecord,
        intent: &WriteIntent,
    ) -> Result<KeyRetentionChange, StorageError> {
        let edit = TableEdit {
            topic,
            before: &intent.before,
            edits: &edits(&intent.before, &intent.after),
            was_compacted: record.remembered.was_compacted,
            trims: record.policy.trim.is_some(),
        };
        if !edit.may_matter() {
            return Ok(KeyRetentionChange::None);
        }
        // Records may have come since the last poll.
        let state = self.cluster.observer.fresh_state_with(topic).await?;
        // A topic that the brokers fail to show just now is not known to be empty.
        if let Some(Err(error)) = state.topics.get(topic) {
            return Err(PlanError::Topic(topic.to_string(), error.clone()).into());
        }
        Ok(edit.effect(self.cluster.client(), &state).await?)
    }

    /// Only a poll after the end of compaction can show that no record was written under it.
    async fn is_empty_now(&self, topic: &Arc<str>) -> bool {
        let state = self.cluster.observer.fresh_state_with(topic).await;
        state.is_ok_and(|state| is_empty(&state, topic))
    }

    async fn act(
        &self,
        topic: &Arc<str>,
        record: &mut TopicRecord,
        (intent, read_at): (&WriteIntent, Instant),
        action: ChangeAction<'_>,
        run: LoweringRun<'_>,
    ) -> Result<Verdict, StorageError> {
        match (action, run) {
            (ChangeAction::Nothing, _) => {
                let message = format!("{topic} is as declared");
                Ok(Verdict::unchanged(message))
            }
            (ChangeAction::Yield(competitor), _) => Ok(competitor.verdict(topic)),
            (ChangeAction::RaiseOnly(competitor), _) => {
                let changing = self.cluster.changing(topic);
                if let Some((permit, raised)) = changing.permit_raises(intent, read_at).await? {
                    self.send_raise(record, &raised, permit).await?;
                    // A declared value that has replaced a clamp stays when the clamp ends.
                    if let Some(clamped) = &mut record.change.clamp {
                        for edit in edits(&raised.before, &raised.after) {
                            restore(&mut clamped.before, &raised.after, &edit.name);
                        }
                    }
                }
                Ok(competitor.verdict(topic))
            }
            (ChangeAction::CheckOnly, _) => self.would_be(topic, record, intent).await,
            (ChangeAction::Queue, LoweringRun::Pending(verdict)) => Ok(verdict.clone()),
            (ChangeAction::Queue, _) => {
                let change = describe(&intent.before, &intent.after);
                let message = format!("{topic}: {change} is being checked against the readers");
                Ok(Verdict::queued(message))
            }
            (ChangeAction::Lower, LoweringRun::UnlessBlocked(state)) => {
                self.lower_or_clamp(topic, record, intent, Some(state)).await
            }
            // Without the permit for a raise, nothing is altered unchecked.
            (ChangeAction::Lower | ChangeAction::Alter, _) => {
                self.lower_or_clamp(topic, record, intent, None).await
            }
        }
    }

    /// Applies a change that deletes nothing sooner.
    pub(super) async fn send_raise(
        &self,
        record: &mut TopicRecord,
        intent: &WriteIntent,
        permit: Permit,
    ) -> Result<Verdict, StorageError> {
        let (topic, mut edits) = (&Arc::clone(permit.topic()), permit.edits().to_vec());
        self.cluster.alter(permit).await?;
        self.applied(topic, record, intent);
        let change = describe(&intent.before, &intent.after);
        edits.retain(|edit| effect(&edit.name).is_none());
        let known = if edits.is_empty() {
            ": retention is not lowered"
        } else {
            ""
        };
        let message = format!("{topic}: {change} applied{known}");
        let mut verdict = Verdict::applied(message);
        for unknown in edits {
            let key = text::name(&unknown.name);
            verdict.add_not_checked(format!("what {key} deletes; Tidemark does not know this setting"));
        }
        if let Some(facts) = Box::pin(self.facts_of_raise(topic, record, intent)).await {
            decide(facts).add_warnings_to(&mut verdict);
        }
        Ok(verdict)
    }

    /// By the defaults of the last poll, if that has the topic. `None` where they cannot be read, which stops no raise.
    async fn facts_of_raise(
        &self,
        topic: &Arc<str>,
        record: &TopicRecord,
        intent: &WriteIntent,
    ) -> Option<Facts> {
        let (before, changing) = (Arc::new(intent.before.clone()), self.cluster.changing(topic));
        let settings = match self.cluster.observer.settings().for_topic(topic) {
            Ok(polled) => polled.with_overrides(&before),
            Err(_) => changing.settings().await.ok()?.with_overrides(&before),
        };
        let edits = decision::edits(&intent.before, &intent.after);
        let change = SettingsChange::from_edits(&settings, &config_edits(&edits)).ok()?;
        Some(change.facts_of_raise(topic, edits, &record.policy.readers))
    }

    async fn lower_or_clamp(
        &self,
        topic: &Arc<str>,
        record: &mut TopicRecord,
        intent: &WriteIntent,
        state: Option<&Arc<ClusterState>>,
    ) -> Result<Verdict, StorageError> {
        let verdict = match self.lower(topic, record, intent, state).await? {
            Attempt::Clampable(verdict) if self.cluster.mode.manages() => verdict,
            Attempt::Applied(verdict) | Attempt::Clampable(verdict) | Attempt::NotApplied(verdict) => {
                return Ok(verdict);
            }
        };
        if state.is_none() {
            // Records and readers may have come since the last poll.
            self.cluster.observer.outdate(topic);
        }
        Box::pin(clamp(*self, topic, record, intent, verdict)).await
    }

    /// Applies a lowering unless a reader would lose records, by `state` or by a new poll.
    pub(super) async fn lower(
        &self,
        topic: &Arc<str>,
        record: &mut TopicRecord,
        intent: &WriteIntent,
        state: Option<&Arc<ClusterState>>,
    ) -> Result<Attempt, StorageError> {
        if let Some(state) = state {
            let check = self.check_change(topic, record, intent, state).await?;
            if !check.is_allowed() {
                return Ok(Attempt::blocked_by(&check, check.verdict(record)));
            }
        }
        if let Some(why) = LoweringBasis::new(self.cluster, record, intent).blocker() {
            let change = describe(&intent.before, &intent.after);
            let message = format!("{topic}: {change} blocked: {}", why.message);
            return Ok(Attempt::NotApplied(Verdict::blocked(why.reason, message)));
        }
        let changed = self.run_change(topic, record, intent, Apply::new).await?;
        Ok(attempt_after(topic, record, &changed, self.retries))
    }

    async fn check_change(
        &self,
        topic: &Arc<str>,
        record: &TopicRecord,
        intent: &WriteIntent,
        state: &Arc<ClusterState>,
    ) -> Result<CheckResult, StorageError> {
        let edits = edits(&intent.before, &intent.after);
        let (change, now_ms) = ((topic, CheckedChange::Proposed(&edits)), self.cluster.now_ms());
        Ok(CheckResult::gather(self.cluster.client(), Arc::clone(state), change, record, now_ms).await?)
    }

    /// Runs a lowering to completion, starting at `begin`.
    async fn run_change(
        &self,
        topic: &Arc<str>,
        record: &mut TopicRecord,
        intent: &WriteIntent,
        begin: fn(WriteIntent) -> Apply,
    ) -> Result<Changed, StorageError> {
        self.cluster.expect_overrides(topic, &intent.before);
        let sender = Sender {
            authority: &LoweringBasis::new(self.cluster, record, intent),
            ..self.cluster.sender()?
        };
        let changed = Box::pin(self.cluster.changing(topic).run(
            &sender,
            &self.cluster.checks,
            begin(intent.clone()),
            record,
        ))
        .await?;
        match changed.outcome {
            ApplyOutcome::Applied => self.applied(topic, record, intent),
            ApplyOutcome::RolledBack => self.report_rollback(topic, record, intent, &changed).await,
            ApplyOutcome::Blocked | ApplyOutcome::Rejected | ApplyOutcome::NotApplied => {}
        }
        Ok(changed)
    }

    fn applied(&self, topic: &str, record: &mut TopicRecord, intent: &WriteIntent) {
        record.last_applied_ms = Some(self.cluster.now_ms());
        self.cluster.expect_overrides(topic, &intent.after);
        self.cluster.states().update(topic, ManagedTopic::outdate);
    }

    /// The verdict on a change that is not made, because the cluster is only observed.
    async fn would_be(
        &self,
        topic: &Arc<str>,
        record: &TopicRecord,
        intent: &WriteIntent,
    ) -> Result<Verdict, StorageError> {
        let state = self.cluster.observer.state_with(topic).await?;
        let check = self.check_change(topic, record, intent, &state).await?;
        let mut verdict = check.verdict(record);
        if check.is_allowed() {
            let change = describe(&intent.before, &intent.after);
            let why = self.cluster.mode.why_unchanged().unwrap_or_default();
            verdict.record_outcome(Disposition::OnlyObserved(&format!("{topic}: {change}"), &why));
        }
        Ok(verdict)
    }

    /// Reports a change that was set back: how long it was in force, and which records were deleted
    /// meanwhile.
    async fn report_rollback(
        &self,
        topic: &Arc<str>,
        record: &TopicRecord,
        intent: &WriteIntent,
        changed: &Changed,
    ) {
        let state = self.cluster.observer.fresh_state_with(topic).await.ok();
        let lost = state.and_then(|state| {
            let markers = history::markers(self.cluster, &state, topic).unwrap_or_default();
            let before = (&changed.logs[..], &*markers);
            lost_by(
                state.readers(topic),
                before,
                &state,
                topic,
                &record.policy.readers,
            )
        });
        self.cluster
            .metrics
            .rolled_back(lost.as_ref().map(|lost| !lost.is_empty()));
        let cost = match lost.as_deref() {
            None => "whether unread records were deleted is unknown".to_owned(),
            Some([]) => "no unread record was deleted".to_owned(),
            Some(lost) => {
                let cost = describe_losses(lost);
                let event = TopicEvent {
                    kind: EventKind::DeletedBehindReader,
                    message: cost.clone(),
                    facts: EventFacts::Readers(lost.iter().map(|lost| lost.reader.to_string()).collect()),
                };
                self.cluster.report(topic, record, event);
                cost
            }
        };
        let message = format!(
            "{} was in force for {} and was rolled back; {cost}",
            describe(&intent.before, &intent.after),
            about_duration_ms(changed.in_force_ms)
        );
        tracing::warn!(%topic, "{message}");
        self.cluster.emit(EventKind::RolledBack, topic, record, message);
    }
}

/// What has come of a lowering that has ended.
fn attempt_after(topic: &str, record: &TopicRecord, changed: &Changed, is_retried: bool) -> Attempt {
    match (changed.outcome, changed.check.as_deref()) {
        (ApplyOutcome::Applied, Some(check)) => Attempt::Applied(check.verdict(record)),
        (ApplyOutcome::Blocked, Some(check)) => Attempt::blocked_by(check, check.verdict(record)),
        (ApplyOutcome::RolledBack, Some(check)) if !check.is_allowed() => {
            let mut verdict = check.verdict(record);
            verdict.record_outcome(Disposition::RolledBack);
            Attempt::blocked_by(check, verdict)
        }
        _ => {
            let cause = changed
                .cause
                .as_deref()
                .unwrap_or("the brokers did not confirm it, or another client has set it back");
            let fate = match changed.outcome {
                ApplyOutcome::Rejected => "not sent",
                _ => "rolled back",
            };
            let message = format!("{topic}: the change was {fate}: {cause}");
            let mut verdict = Verdict::queued(message);
            if is_retried {
                verdict.add_sentence("It will be checked again");
            }
            Attempt::NotApplied(verdict)
        }
    }
}
