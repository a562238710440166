//! What follows from the decision on a change. Pure: facts in, a [`Transition`] out; [`Guard`](super::Guard) reads the facts
//! and commits the transition.
use tidemark_core::access;
use tidemark_core::access::AccessRule;
use tidemark_core::contract::{EventKind, NotApplied, Outcome, Owner, TopicPolicy, Verdict};
use tidemark_core::reason::Reason;
use tidemark_core::retention::Impact;

use crate::guard::accepted_losses::AcceptedLosses;
use crate::guard::evaluation::Evaluation;
use crate::guard::layers;
use crate::guard::offset_resets::OffsetResets;
use crate::guard::pending::{PendingRecord, PendingTarget};
use crate::guard::{probation, trim_spec};
use crate::topics::promises::PromiseRecord;
use crate::topics::record::{Layers, TopicRecord};

/// A change of a topic that exists.
#[derive(Debug)]
pub(crate) enum Change {
    /// A Topic resource declares this state.
    Declare(Box<DeclaredTopic>),
    /// A Kafka client sets these settings.
    Alter(Layers),
    /// The pending settings are checked again.
    Resume(Layers),
    /// The configured defaults of the engine differ from those in force.
    EngineDefaults(PendingTarget, Layers),
    Delete(DeletedBy),
    /// A Kafka client deletes the records of a partition up to an offset; a negative one is the high
    /// watermark.
    DeleteRecords {
        partition: i32,
        /// The first offset to keep.
        offset: i64,
    },
}

/// The declared state of a topic.
#[derive(Debug)]
pub(crate) struct DeclaredTopic {
    pub owner: Option<Owner>,
    pub policy: TopicPolicy,
    pub accept_loss: Option<String>,
    pub access: Vec<AccessRule>,
    pub accepts_unenforced_access: bool,
    pub paused: bool,
    /// The settings as they are declared.
    pub target: PendingTarget,
    /// The layers that these amount to.
    pub layers: Layers,
    /// The id of the request; empty where it has none.
    pub request_id: String,
    /// Parts that were not applied for a reason of their own.
    pub not_applied: Vec<NotApplied>,
}

/// Who deletes a topic.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum DeletedBy {
    /// Its resource, by a request with this id. The deletion becomes pending while a reader would lose
    /// records.
    Resource(String),
    /// A Kafka client, which gets its answer at once.
    Client,
    /// Its resource did; the pending deletion is checked again. It is not executed: since it was requested,
    /// the resource may have been changed to keep the data, and the operator may not reach this engine. The
    /// operator observes the new verdict, and requests again what the resource declares then.
    Pending,
}

/// What a decision is made of, all of it read under the commit lock.
#[derive(Debug)]
pub(crate) struct ChangeFacts<'a> {
    pub record: &'a TopicRecord,
    pub evaluation: &'a Evaluation,
    /// For a paused topic with part of a change in force, the check of that part against the settings from
    /// before it.
    pub part_in_force: Option<&'a Evaluation>,
    pub pending: Option<PendingFacts<'a>>,
    /// Wall time, ms.
    pub now_ms: i64,
    /// For how long no record that is unread at the check may be deleted, ms.
    pub headroom_ms: i64,
}

/// The pending change of a topic.
#[derive(Debug, Clone, Copy)]
pub(crate) struct PendingFacts<'a> {
    pub record: &'a PendingRecord,
    pub reason: Reason,
    pub offset_resets: &'a OffsetResets,
}

/// What happens to the topic.
#[derive(Debug)]
pub(crate) enum TopicChange {
    Unchanged,
    /// The topic gets this record, and the settings in it.
    Record(Box<TopicRecord>),
    Delete,
    /// Records of a partition are deleted.
    DeleteRecords {
        partition: i32,
        /// The first offset to keep.
        offset: i64,
    },
}

/// What happens to the pending change.
#[derive(Debug)]
pub(crate) enum PendingUpdate {
    /// The pending change stays, or there is none.
    Keep,
    Put(PendingRecord),
    Drop,
}

/// All that follows from a change. It is committed as a whole or not at all.
#[derive(Debug)]
pub(crate) struct Transition {
    pub topic: TopicChange,
    pub pending: PendingUpdate,
    pub accepted: AcceptedLosses,
    pub verdict: Verdict,
    /// What to report, in order.
    pub events: Vec<(EventKind, String)>,
    /// Whether the verdict counts as an answer of the guard.
    pub is_counted: bool,
    /// Whether it is the deletion that a resource has asked for.
    pub is_by_resource: bool,
}

impl Transition {
    /// Nothing changes, and this is the answer.
    fn unchanged(verdict: Verdict) -> Self {
        Self {
            topic: TopicChange::Unchanged,
            pending: PendingUpdate::Keep,
            accepted: AcceptedLosses::default(),
            verdict,
            events: Vec::new(),
            is_counted: true,
            is_by_resource: false,
        }
    }

    fn refused(mut verdict: Verdict) -> Self {
        verdict.refuse_client();
        Self::unchanged(verdict)
    }

    /// A change of a topic's record that deletes no data.
    pub(crate) fn of_record(
        record: TopicRecord,
        pending: PendingUpdate,
        event: Option<(EventKind, String)>,
    ) -> Self {
        Self {
            events: event.into_iter().collect(),
            ..Self::unchecked(TopicChange::Record(Box::new(record)), pending)
        }
    }

    /// A change that needs no check: it deletes no data, or its topic is not guarded.
    pub fn unchecked(topic: TopicChange, pending: PendingUpdate) -> Self {
        let verdict = Verdict::applied(String::new());
        Self {
            topic,
            pending,
            is_counted: false,
            ..Self::unchanged(verdict)
        }
    }
}

pub(crate) fn transition(change: Change, facts: &ChangeFacts<'_>) -> Transition {
    let mut transition = match change {
        Change::Declare(declaration) => declare(*declaration, facts),
        Change::Alter(layers) => alter(layers, facts),
        Change::Resume(layers) => resume(&layers, facts),
        Change::EngineDefaults(target, layers) => engine_defaults(target, &layers, facts),
        Change::Delete(by) => delete(&by, facts),
        Change::DeleteRecords { partition, offset } => delete_records(partition, offset, facts),
    };
    if let (Some(pending), PendingUpdate::Drop, Outcome::Applied) =
        (facts.pending, &transition.pending, transition.verdict.verdict)
    {
        transition
            .events
            .extend(pending.offset_resets.event(&facts.record.name));
    }
    transition
}

/// A Kafka client sets the settings of a topic that is not guarded.
pub(crate) fn alter_unguarded(record: &TopicRecord, layers: Layers, now_ms: i64) -> Transition {
    let mut altered = record.clone();
    altered.layers = layers;
    altered.last_applied_ms = now_ms;
    Transition::of_record(altered, PendingUpdate::Keep, None)
}

/// The settings from before a change come into force again of which part is in force and the rest cannot be
/// read; `None` where there is no such part.
pub(crate) fn take_back(record: &TopicRecord, now_ms: i64) -> Option<Transition> {
    let mut restored = record.clone();
    restored.layers = restored.before.take()?;
    restored.last_applied_ms = now_ms;
    let message = format!(
        "{}: a partly applied change was rolled back because its record in the state store is unreadable; apply the Topic again",
        record.name
    );
    let event = (EventKind::ChangeDropped, message);
    Some(Transition::of_record(restored, PendingUpdate::Keep, Some(event)))
}

/// What came of a change of settings.
struct SettingsOutcome {
    verdict: Verdict,
    is_pending: bool,
    /// Whether other settings are in force now.
    is_applied: bool,
}

/// Brings as much of `proposed` into force in `record` as the check allows.
///
/// Under pause nothing does, and a part of a change that is in force goes no further; it only gives way where
/// it has become too low for a reader.
fn apply_allowed(record: &mut TopicRecord, proposed: &Layers, facts: &ChangeFacts<'_>) -> SettingsOutcome {
    let mut verdict = facts.evaluation.verdict(facts.record);
    let baseline = facts.record.baseline();
    if record.paused {
        verdict.pending = proposed != baseline;
        record.layers = match facts.part_in_force.filter(|_| verdict.pending) {
            Some(evaluation) => in_force_after(baseline, &facts.record.layers, evaluation),
            None => baseline.clone(),
        };
        record.before = (record.layers != *baseline).then(|| baseline.clone());
        hold_for_pause(&mut verdict, record);
    } else {
        let decision = &facts.evaluation.decision;
        verdict.pending = !decision.is_allowed();
        record.layers = in_force_after(baseline, proposed, facts.evaluation);
        let is_clamped = decision.outcome() == Outcome::Clamped;
        record.before = is_clamped.then(|| layers::with_raises(baseline, proposed));
        if decision.is_allowed() || (is_clamped && facts.evaluation.was_compacted) {
            record.was_compacted = facts.evaluation.was_compacted;
        }
        if decision.is_allowed() {
            record.end_adoption_if_limited();
        }
        note_promise(record, facts);
    }
    probation::note_change(record, facts, !verdict.pending);
    if !verdict.pending {
        record.acceptances.spend();
    }
    verdict.in_force = record.layers.in_force();
    SettingsOutcome {
        is_pending: verdict.pending,
        is_applied: record.layers != facts.record.layers
            || record.was_compacted != facts.record.was_compacted,
        verdict,
    }
}

/// Has the verdict on a paused topic say that the change waits, where the check alone would let it go on.
pub(crate) fn hold_for_pause(verdict: &mut Verdict, record: &TopicRecord) {
    let verdict_holds = match verdict.verdict {
        Outcome::Refused => true,
        Outcome::Clamped => record.before.is_some(),
        Outcome::Applied | Outcome::Unchanged => !verdict.pending,
    };
    if !verdict_holds {
        let message = "change blocked: the topic is paused; the change is checked again when the pause ends";
        verdict.refuse(Reason::Paused, message);
    }
}

fn in_force_after(baseline: &Layers, proposed: &Layers, evaluation: &Evaluation) -> Layers {
    match evaluation.decision.outcome() {
        Outcome::Applied | Outcome::Unchanged => proposed.clone(),
        Outcome::Refused => layers::unguarded_part(baseline, proposed),
        Outcome::Clamped => layers::with_clamped(proposed, &evaluation.clamped_rules()),
    }
}

/// The owner and the policies of a declaration are always stored. Its settings are stored as far as [`apply_allowed`]
/// lets them, and become the pending change otherwise.
fn declare(declaration: DeclaredTopic, facts: &ChangeFacts<'_>) -> Transition {
    let mut record = facts.record.clone();
    if declaration.owner.is_some() {
        record.retained_for = None;
    }
    record.owner = declaration.owner;
    record.access = declaration.access;
    record.accepts_unenforced_access = declaration.accepts_unenforced_access;
    record.deletion_due_ms = None;
    record.paused = declaration.paused;
    record.acceptances.declare(declaration.accept_loss.as_deref());
    let trim_changed = trim_spec::declare(&mut record, declaration.policy, facts.now_ms);
    let SettingsOutcome {
        mut verdict,
        is_pending,
        is_applied,
    } = apply_allowed(&mut record, &declaration.layers, facts);
    let limits = probation::declared_limits(&declaration.target);
    record.probation.declare(&limits, is_pending);
    verdict.not_applied = declaration.not_applied;
    let access_changed = (record.access != facts.record.access)
        .then(|| format!("{}: access: {}", record.name, access::summary(&record.access)));
    if !is_pending && !is_applied {
        verdict.keep_settings(trim_changed.as_ref().or(access_changed.as_ref()));
    }
    let pending = pending_update(is_pending, declaration.target, &declaration.request_id, facts);
    let newest = record.requests.back().map(|answered| answered.id.as_str());
    let is_known = declaration.request_id.is_empty() || newest == Some(&declaration.request_id);
    if is_known && record == *facts.record && matches!(pending, PendingUpdate::Keep) {
        // Requesting what is there costs no write.
        return Transition {
            is_counted: false,
            ..Transition::unchanged(verdict)
        };
    }
    record.answered(&declaration.request_id, &verdict);
    if is_applied {
        record.last_applied_ms = facts.now_ms;
    }
    let mut events = loss_accepted(&verdict, facts);
    events.extend(verdict_event(&verdict, is_applied, &pending));
    let changed = [access_changed, trim_changed].into_iter().flatten();
    events.extend(changed.map(|message| (EventKind::TopicChanged, message)));
    let accepted = if is_pending {
        AcceptedLosses::default()
    } else {
        facts.evaluation.accepted(&record.name)
    };
    Transition {
        topic: TopicChange::Record(Box::new(record)),
        pending,
        accepted,
        events,
        ..Transition::unchanged(verdict)
    }
}

/// A change that is declared again stays pending as it is, with its time and its request.
fn pending_update(
    is_pending: bool,
    target: PendingTarget,
    request_id: &str,
    facts: &ChangeFacts<'_>,
) -> PendingUpdate {
    match (facts.pending, is_pending) {
        (None, false) => PendingUpdate::Keep,
        (Some(_), false) => PendingUpdate::Drop,
        (Some(before), true) if before.record.target == target => PendingUpdate::Keep,
        (_, true) => PendingUpdate::Put(PendingRecord::new(target, request_id, facts.now_ms)),
    }
}

/// A declaration has an event when it changes settings, and when it is first blocked.
fn verdict_event(
    verdict: &Verdict,
    is_applied: bool,
    pending: &PendingUpdate,
) -> Option<(EventKind, String)> {
    let kind = match verdict.verdict {
        Outcome::Applied if is_applied => Some(EventKind::Applied),
        Outcome::Clamped if is_applied => Some(EventKind::Clamped),
        Outcome::Refused if matches!(pending, PendingUpdate::Put(_)) => Some(EventKind::Refused),
        _ => None,
    };
    kind.map(|kind| (kind, verdict.message.clone()))
}

/// Notes what an applied change owes to readers. Nothing is owed where no reader was checked, or losses are
/// accepted.
fn note_promise(record: &mut TopicRecord, facts: &ChangeFacts<'_>) {
    let baseline = facts.record.baseline();
    let Impact {
        lowering,
        readers_checked,
        ..
    } = *facts.evaluation.impact();
    let reason = facts.evaluation.decision.reason();
    // A first limit has the reason `NoReadersKnown` also where it deletes nothing yet, and so has any lowering
    // whose readers are not lasting.
    let is_safe =
        reason == Reason::Applied || (reason == Reason::NoReadersKnown && (!lowering || readers_checked > 0));
    let is_owed = facts.evaluation.decision.is_allowed() && is_safe && facts.headroom_ms > 0;
    // A lowering that deletes nothing now may do so as soon as more records arrive than the check expected.
    if is_owed && layers::might_lower_any(baseline, &record.layers) {
        let promise = PromiseRecord {
            until_ms: facts.now_ms.saturating_add(facts.headroom_ms),
            before: baseline.clone(),
            log_ends: facts.evaluation.log_ends.clone(),
        };
        record.add_promise(promise, facts.now_ms);
    }
}

fn loss_accepted(verdict: &Verdict, facts: &ChangeFacts<'_>) -> Vec<(EventKind, String)> {
    let decision = &facts.evaluation.decision;
    if verdict.verdict == Outcome::Applied && decision.reason() == Reason::LossAccepted {
        vec![(EventKind::LossAccepted, decision.verdict().message)]
    } else {
        Vec::new()
    }
}

fn resume(proposed: &Layers, facts: &ChangeFacts<'_>) -> Transition {
    let mut record = facts.record.clone();
    let SettingsOutcome {
        verdict,
        is_pending,
        is_applied,
    } = apply_allowed(&mut record, proposed, facts);
    if let Some(pending) = facts.pending {
        let limits = probation::declared_limits(&pending.record.target);
        record.probation.declare(&limits, is_pending);
    }
    let is_written = is_applied || record.before != facts.record.before || !is_pending;
    record.last_applied_ms = facts.now_ms;
    let is_other_reason = facts
        .pending
        .is_some_and(|pending| pending.reason != verdict.reason);
    let mut events = loss_accepted(&verdict, facts);
    match verdict.verdict {
        Outcome::Applied => events.push((EventKind::Resumed, verdict.message.clone())),
        Outcome::Refused if is_other_reason => events.push((EventKind::Refused, verdict.message.clone())),
        Outcome::Clamped | Outcome::Unchanged if is_pending && is_other_reason => {
            let message = format!("pending change blocked for another reason: {}", verdict.message);
            events.push((EventKind::TopicChanged, message));
        }
        _ => {}
    }
    if verdict.verdict == Outcome::Clamped && is_applied {
        events.push((EventKind::Clamped, verdict.message.clone()));
    }
    Transition {
        topic: match is_written {
            true => TopicChange::Record(Box::new(record)),
            false => TopicChange::Unchanged,
        },
        pending: match is_pending {
            true => PendingUpdate::Keep,
            false => PendingUpdate::Drop,
        },
        accepted: match is_written {
            true => facts.evaluation.accepted(&facts.record.name),
            false => AcceptedLosses::default(),
        },
        events,
        ..Transition::unchanged(verdict)
    }
}

fn engine_defaults(target: PendingTarget, proposed: &Layers, facts: &ChangeFacts<'_>) -> Transition {
    let mut record = facts.record.clone();
    // The acceptance of a change that was dropped does not cover this one.
    record.acceptances.open = None;
    let SettingsOutcome {
        verdict, is_pending, ..
    } = apply_allowed(&mut record, proposed, facts);
    let (pending, events) = if is_pending {
        let pending = PendingRecord::new(target, "", facts.now_ms);
        let message = format!("changed engine default: {}", verdict.message);
        (PendingUpdate::Put(pending), vec![(EventKind::Refused, message)])
    } else {
        (PendingUpdate::Keep, loss_accepted(&verdict, facts))
    };
    Transition {
        topic: TopicChange::Record(Box::new(record)),
        pending,
        accepted: facts.evaluation.accepted(&facts.record.name),
        events,
        ..Transition::unchanged(verdict)
    }
}

fn alter(layers: Layers, facts: &ChangeFacts<'_>) -> Transition {
    let mut verdict = facts.evaluation.verdict(facts.record);
    if !facts.evaluation.decision.is_allowed() {
        return Transition::refused(verdict);
    }
    if layers == facts.record.layers {
        return Transition {
            is_counted: false,
            ..Transition::unchanged(verdict)
        };
    }
    let mut record = facts.record.clone();
    // A pending change starts from here now.
    record.before = record.before.map(|_| layers.clone());
    record.layers = layers;
    record.was_compacted = facts.evaluation.was_compacted;
    record.last_applied_ms = facts.now_ms;
    note_promise(&mut record, facts);
    probation::note_change(&mut record, facts, true);
    verdict.in_force = record.layers.in_force();
    let mut events = loss_accepted(&verdict, facts);
    let message = format!("changed by a Kafka client: {}", verdict.message);
    events.push((EventKind::Applied, message));
    Transition {
        topic: TopicChange::Record(Box::new(record)),
        accepted: facts.evaluation.accepted(&facts.record.name),
        events,
        ..Transition::unchanged(verdict)
    }
}

fn delete(by: &DeletedBy, facts: &ChangeFacts<'_>) -> Transition {
    let mut verdict = facts.evaluation.verdict(facts.record);
    if facts.evaluation.decision.is_allowed() && *by != DeletedBy::Pending {
        let lost = facts.evaluation.decision.reason() == Reason::LossAccepted;
        return Transition {
            topic: TopicChange::Delete,
            is_by_resource: matches!(by, DeletedBy::Resource(_)),
            pending: PendingUpdate::Drop,
            accepted: facts.evaluation.accepted(&facts.record.name),
            events: lost
                .then(|| (EventKind::DeletedBehindReader, verdict.message.clone()))
                .into_iter()
                .collect(),
            ..Transition::unchanged(verdict)
        };
    }
    verdict.pending = true;
    match by {
        DeletedBy::Client => Transition::refused(verdict),
        DeletedBy::Pending => {
            if facts.evaluation.decision.outcome() != Outcome::Refused {
                let message = "no reader blocks the deletion any more; it continues when the operator requests it again";
                verdict.refuse(Reason::DeletionUnconfirmed, message);
            }
            Transition {
                is_counted: false,
                ..Transition::unchanged(verdict)
            }
        }
        DeletedBy::Resource(request_id) => pending_deletion(request_id, verdict, facts),
    }
}

fn pending_deletion(request_id: &str, verdict: Verdict, facts: &ChangeFacts<'_>) -> Transition {
    if facts
        .pending
        .is_some_and(|pending| pending.record.target == PendingTarget::Deletion)
    {
        return Transition::unchanged(verdict);
    }
    // It replaces a change of which part may be in force.
    let mut record = facts.record.clone();
    record.layers = facts.record.baseline().clone();
    record.before = None;
    (record.trim, record.trim_edited_ms) = (None, None);
    record.acceptances.open = None;
    let event = (EventKind::Refused, verdict.message.clone());
    Transition {
        topic: TopicChange::Record(Box::new(record)),
        pending: PendingUpdate::Put(PendingRecord::new(
            PendingTarget::Deletion,
            request_id,
            facts.now_ms,
        )),
        events: vec![event],
        ..Transition::unchanged(verdict)
    }
}

fn delete_records(partition: i32, offset: i64, facts: &ChangeFacts<'_>) -> Transition {
    let verdict = facts.evaluation.verdict(facts.record);
    if !facts.evaluation.decision.is_allowed() {
        return Transition::refused(verdict);
    }
    Transition {
        topic: TopicChange::DeleteRecords { partition, offset },
        accepted: facts.evaluation.accepted(&facts.record.name),
        events: loss_accepted(&verdict, facts),
        is_counted: false,
        ..Transition::unchanged(verdict)
    }
}

#[cfg(test)]
mod tests;
