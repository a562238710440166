//! What to do about a topic of a Kafka cluster: pure functions of what was observed and what is declared.
//!
//! Nothing here asks the cluster, reads a clock or stores anything.
mod clamp;

use tidemark_core::contract::{ChangeHistory, EventKind, Outcome, PendingChange, Verdict};
use tidemark_core::keys::effects::is_deciding;
use tidemark_core::origin::Origin;
use tidemark_core::reason::Reason;
use tidemark_core::settings::Overrides;

pub(crate) use self::clamp::{ClampFacts, FormerLimits, decide_clamp, raise_after_failure, recognise_clamp};
use crate::topic::change::Phase;
use crate::topic::record::TopicRecord;
use crate::topic::settings::CompetingWriter;

/// What a change of settings is decided by.
#[derive(Debug, Clone, Copy)]
pub struct DeclaredChange<'a> {
    /// Whether the overrides differ from those that are declared.
    pub differs: bool,
    /// Whether the declared ones can delete anything sooner.
    pub lowers: bool,
    /// Whether the cluster may be changed.
    pub manages: bool,
    pub competitor: Option<&'a CompetingWriter>,
    /// Whether a lowering is left to the queue.
    pub queues: bool,
}

/// What is done about declared settings.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ChangeAction<'a> {
    /// They are in force.
    Nothing,
    /// Leave the topic to a controller that would undo every change.
    Yield(&'a CompetingWriter),
    /// Apply only what keeps records longer, so as not to fight over the rest.
    RaiseOnly(&'a CompetingWriter),
    /// Check the readers, and change nothing.
    CheckOnly,
    /// Apply them without a check, and never roll back: that would be an unchecked lowering.
    Alter,
    /// Leave the lowering to the queue.
    Queue,
    /// Check, store the intent, alter, verify.
    Lower,
}

pub(crate) fn decide_change(facts: DeclaredChange<'_>) -> ChangeAction<'_> {
    match facts.competitor.filter(|_| facts.manages) {
        Some(competitor @ CompetingWriter::KafkaTopic(_)) => ChangeAction::Yield(competitor),
        Some(competitor @ CompetingWriter::Unnamed) => ChangeAction::RaiseOnly(competitor),
        None if !facts.differs => ChangeAction::Nothing,
        None if !facts.manages => ChangeAction::CheckOnly,
        None if !facts.lowers => ChangeAction::Alter,
        None if facts.queues => ChangeAction::Queue,
        None => ChangeAction::Lower,
    }
}

/// The settings that a Topic declares, and the request that they came with.
#[derive(Debug, Clone, Copy)]
pub struct DeclaredSettings<'a> {
    pub config: &'a Overrides,
    pub request_id: &'a str,
}

/// What bears on the check of declared settings on a topic that has the overrides `present`. The end of a pin is
/// drift too, but sets back nobody's raise.
pub fn history(record: &TopicRecord, declared: DeclaredSettings<'_>, present: &Overrides) -> ChangeHistory {
    let mut differing = declared
        .config
        .iter()
        .filter(|(key, value)| present.get(*key) != Some(value));
    ChangeHistory {
        awaits_reader: record.awaits_reader(declared.config),
        sets_back: Origin::of_request(declared.request_id).is_repair()
            && differing.any(|(key, _)| is_deciding(key)),
        accepts_loss: record.accepts_loss(declared.request_id),
        failed_probation: record.failed_probation(declared.config),
    }
}

/// Takes the verdict on a change into the record of its topic. Returns the event that reports it, unless it is
/// no news.
pub fn record_outcome(
    record: &mut TopicRecord,
    declared: DeclaredSettings<'_>,
    verdict: &mut Verdict,
    now_ms: i64,
) -> Option<EventKind> {
    let earlier = record.change.pending().cloned();
    let same_change = earlier
        .as_ref()
        .filter(|earlier| earlier.config == *declared.config);
    let earlier_reason = same_change.map(|earlier| earlier.verdict.reason);
    let was_blocked = same_change.is_some() && !matches!(record.change.phase, Phase::Queued(_));
    verdict.pending = matches!(verdict.verdict, Outcome::Refused | Outcome::Clamped);
    let history = std::mem::take(&mut record.change.history);
    record.remembered.change_awaits_reader =
        verdict.pending && (history.awaits_reader || verdict.reason == Reason::NoReadersKnown);
    if history.sets_back && verdict.verdict == Outcome::Applied {
        verdict.add_sentence("That sets back a change by another client");
    }
    if verdict.pending {
        record.change.phase = Phase::from(PendingChange {
            request_id: declared.request_id.to_owned(),
            since_ms: earlier.map_or(now_ms, |earlier| earlier.since_ms),
            deletion: false,
            config: declared.config.clone(),
            partition_config: Vec::new(),
            verdict: verdict.clone(),
        });
    } else {
        (record.change.phase, record.change.clamp) = (Phase::InForce, None);
        record.own(declared.config);
        record.remembered.acceptances.spend();
    }
    let is_queued = matches!(record.change.phase, Phase::Queued(_));
    // A broker that restarts is no news about a change that was blocked before.
    let is_of_broker = |reason| {
        matches!(
            reason,
            Reason::ClusterUnreachable | Reason::ReplicaOffline | Reason::ReadersIncomplete
        )
    };
    let reported = record
        .change
        .reported
        .filter(|_| verdict.pending && earlier_reason.is_some());
    let is_known = reported.is_some_and(|was| was == verdict.reason || is_of_broker(verdict.reason));
    record.change.reported = match is_known || !verdict.pending || is_queued {
        true => reported,
        false => Some(verdict.reason),
    };
    match verdict.verdict {
        Outcome::Applied if verdict.reason == Reason::LossAccepted => Some(EventKind::LossAccepted),
        Outcome::Applied | Outcome::Unchanged if was_blocked => Some(EventKind::Resumed),
        Outcome::Applied => Some(EventKind::Applied),
        Outcome::Unchanged => None,
        _ if is_queued || earlier_reason == Some(verdict.reason) => None,
        Outcome::Refused if is_known => None,
        Outcome::Refused if verdict.reason == Reason::ObserveOnly => Some(EventKind::WouldApply),
        Outcome::Refused => Some(EventKind::Refused),
        Outcome::Clamped => Some(EventKind::Clamped),
    }
}

/// What a change by others is judged by.
#[derive(Debug, Clone, Copy)]
pub struct OutsideFacts {
    /// Whether it deletes anything sooner.
    pub lowers: bool,
    /// Whether the guard blocks it; `None` where its readers cannot be checked.
    pub is_blocked: Option<bool>,
    /// Whether there are settings that take it back.
    pub is_reversible: bool,
    /// Whether the cluster may be changed and the Topic is not paused.
    pub repairs: bool,
}

/// What is done about a change by others.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RepairAction {
    Nothing,
    /// Count a lowering that is safe.
    Count,
    /// Count it, and warn that unread records may be deleted.
    Warn,
    /// Count it, take it back, and warn.
    Restore,
}

pub(crate) fn decide_repair(facts: OutsideFacts) -> RepairAction {
    // A lowering that cannot be checked is as bad as one that is blocked.
    match facts.is_blocked.unwrap_or(facts.lowers) {
        true if facts.repairs && facts.is_reversible => RepairAction::Restore,
        true => RepairAction::Warn,
        false if facts.lowers => RepairAction::Count,
        false => RepairAction::Nothing,
    }
}

#[cfg(test)]
mod tests;
