//! Kubernetes events about a Topic. They report changes of a verdict; states are conditions.
use tidemark_core::contract::{EngineEvent, EventKind, Outcome, Verdict};
use tidemark_core::decision::deciding_in_words;
use tidemark_core::reason::{Reason, Severity};
use tidemark_core::storage::StorageError;
use tidemark_core::text::truncated;
use tidemark_resource::conditions::{
    CAPACITY_OK, MAX_AGE_OK, MAX_NOTE_BYTES, READY, RETENTION_APPLIED, TRIM_ACTIVE,
};
use tidemark_resource::status::{Condition, StatusPlan, TopicStatus};

use super::plan::ReconcilePlan;
use super::status::Brief;

/// An event about a Topic.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TopicEvent {
    /// Whether its type is `Warning`; else it is `Normal`.
    pub warning: bool,
    /// One CamelCase word.
    pub reason: &'static str,
    /// What the operator or the engine did.
    pub action: &'static str,
    /// The message, at most 1,024 bytes.
    pub note: String,
    /// What Kubernetes gets in the place of a message that repeats a condition.
    pub(crate) brief: Option<String>,
}

impl TopicEvent {
    fn new(warning: bool, reason: &'static str, action: &'static str, note: &str) -> Self {
        let fitting = note.char_indices().take_while(|(at, _)| *at < MAX_NOTE_BYTES);
        Self {
            warning,
            reason,
            action,
            note: truncated(note, fitting.count()),
            brief: None,
        }
    }

    /// `kubectl describe` shows an event beside the conditions, so one that repeats `RetentionApplied` has only the start
    /// of that. A warning is kept, because nothing else draws the eye to a ready Topic.
    fn shortened_to(self, brief: &Brief) -> Self {
        let is_start = !brief.message.is_empty() && self.note.starts_with(&brief.message);
        let brief = (is_start && (self.warning || !brief.omits_warning)).then(|| brief.message.clone());
        Self { brief, ..self }
    }

    pub(crate) fn normal(reason: &'static str, action: &'static str, note: &str) -> Self {
        Self::new(false, reason, action, note)
    }

    pub(crate) fn warning(reason: &'static str, action: &'static str, note: &str) -> Self {
        Self::new(true, reason, action, note)
    }
}

/// The events of a reconciliation, given the status before and after it.
pub(crate) fn events(
    plan: &ReconcilePlan,
    answer: Option<&Result<Verdict, StorageError>>,
    before: Option<&TopicStatus>,
    after: &TopicStatus,
    brief: &Brief,
) -> Vec<TopicEvent> {
    let mut all = Vec::new();
    let verdict = answer.and_then(|answer| answer.as_ref().ok());
    let applied = verdict.is_some_and(|verdict| verdict.verdict != Outcome::Refused);
    // The topic is taken over also when its settings are blocked.
    if let (Some(records), Some(_)) = (plan.adopts, verdict) {
        let note = format!(
            "the topic already existed with {records} records; they are kept, and this Topic owns them now"
        );
        all.push(TopicEvent::normal(Reason::ExistingData.as_str(), "Adopt", &note));
    }
    if applied && let Some(first) = plan.drift.first() {
        let count = plan.drift.len();
        let note = format!("settings changed outside of the manifest are reset ({count}): {first}");
        all.push(TopicEvent::warning("DriftRepaired", "Apply", &note));
    }
    // It may come from a file of rules or a KafkaCluster, where no plan has shown it.
    if let Some(warning) = plan.weakened_min_age().filter(|_| verdict.is_some()) {
        all.push(min_age_weakened(&warning));
    }
    if let Some(verdict) = verdict.filter(|verdict| verdict.reason == Reason::LossAccepted) {
        all.push(TopicEvent::warning(
            verdict.reason.as_str(),
            "Apply",
            &verdict.message,
        ));
    }
    let changed = |kind: &str| {
        let old = before.and_then(|status| status.condition(kind));
        after.condition(kind).map(|new| (old, new))
    };
    if let Some((old, new)) = changed(RETENTION_APPLIED) {
        let pending = before.and_then(|status| status.plan.as_ref());
        all.extend(retention(old, new, pending, applied).map(|event| event.shortened_to(brief)));
    }
    if let Some((old, new)) = changed(READY) {
        all.extend(not_ready(old, new));
    }
    if let Some((old, new)) = changed(CAPACITY_OK)
        && new.status == "False"
        && old.is_none_or(|old| old.status != "False")
    {
        let reason = Reason::WorstCaseExceedsVolume.as_str();
        all.push(TopicEvent::warning(reason, "Reconcile", &new.message));
    }
    for (kind, action) in [(TRIM_ACTIVE, "Trim"), (MAX_AGE_OK, "Watch")] {
        all.extend(changed(kind).and_then(|(old, new)| new_reason(old, new, action)));
    }
    all
}

/// The reason of `TrimActive` or `MaxAgeOk` changed. Why one is unknown is reported with `Ready`.
fn new_reason(old: Option<&Condition>, new: &Condition, action: &'static str) -> Option<TopicEvent> {
    let reason = new.known_reason();
    let is_chosen = matches!(reason, Reason::Paused | Reason::ObserveOnly | Reason::TrimWaiting);
    let note = format!("{} is {}: {}", new.kind, new.status, new.message);
    (new.status != "Unknown" && old.is_none_or(|old| old.reason != new.reason)).then(|| {
        TopicEvent::new(
            new.status == "False" && !is_chosen,
            reason.as_str(),
            action,
            &note,
        )
    })
}

/// A change of settings was blocked, clamped, applied, or applied after it had been pending.
fn retention(
    old: Option<&Condition>,
    new: &Condition,
    pending: Option<&StatusPlan>,
    applied: bool,
) -> Option<TopicEvent> {
    let same_generation = old.is_some_and(|old| old.observed_generation == new.observed_generation);
    let same = same_generation && old.is_some_and(|old| old.reason == new.reason && old.status == new.status);
    let was_under_way = pending.is_some() && old.is_some_and(|old| old.reason == Reason::Progressing);
    match (new.status.as_str(), new.known_reason()) {
        ("False", reason) if reason.severity() == Severity::Blocked && !same => {
            Some(TopicEvent::warning("Refused", "Apply", &new.message))
        }
        ("False", reason @ Reason::Clamped) if !same => {
            Some(TopicEvent::normal(reason.as_str(), "Apply", &new.message))
        }
        ("True", _)
            if let Some(pending) = pending
                && !was_under_way
                && same_generation =>
        {
            let note = match deciding_in_words(&pending.changes) {
                none if none.is_empty() => "the blocked change is applied".to_owned(),
                changes => format!("the blocked change is applied: {changes}"),
            };
            Some(TopicEvent::normal("Resumed", "Apply", &note))
        }
        ("True", _) if (applied || was_under_way) && !same => Some(TopicEvent::normal(
            Reason::Applied.as_str(),
            "Apply",
            &new.message,
        )),
        _ => None,
    }
}

/// A Topic stopped being ready for a reason that is not about readers.
fn not_ready(old: Option<&Condition>, new: &Condition) -> Option<TopicEvent> {
    let reason = new.known_reason();
    let same = old.is_some_and(|old| old.reason == new.reason);
    (reason.severity() == Severity::Error && new.status != "True" && !same)
        .then(|| TopicEvent::warning(reason.as_str(), "Reconcile", &new.message))
}

pub(crate) fn min_age_weakened(warning: &str) -> TopicEvent {
    TopicEvent::warning("MinAgeWeakened", "Apply", warning)
}

pub(crate) fn deletion_held(message: &str) -> TopicEvent {
    TopicEvent::warning("DeletionHeld", "Delete", message)
}

/// The topic is deleted, or released by its owner.
pub fn deleted(message: &str) -> TopicEvent {
    TopicEvent::normal("Deleted", "Delete", message)
}

/// An event of the engine that no reconciliation would report.
pub fn of_engine(event: &EngineEvent) -> Option<TopicEvent> {
    let (reason, action) = match event.kind {
        EventKind::Refused if event.client.is_some() => ("RequestBlocked", "Delete"),
        EventKind::Released => ("Released", "Apply"),
        EventKind::HeadroomLow => ("ReaderInDanger", "Watch"),
        EventKind::RecordsLost => ("ReaderLostRecords", "Retain"),
        EventKind::ReaderVanished => ("ReaderVanished", "Watch"),
        EventKind::Trimmed => ("Trimmed", "Trim"),
        EventKind::DeletedBehindReader => ("DeletedBehindReader", "Delete"),
        EventKind::RetentionBlocked => ("RetentionBlocked", "Retain"),
        EventKind::ChangeDropped => ("ChangeDropped", "Apply"),
        EventKind::RolledBack => ("RolledBack", "Apply"),
        EventKind::LoweredBehindReader => ("LoweredBehindReader", "Watch"),
        EventKind::DeletedOutside => ("DeletedOutside", "Watch"),
        EventKind::MinAgeCut => ("MinAgeCut", "Watch"),
        EventKind::ProbationEnded => ("ProbationEnded", "Watch"),
        EventKind::MinAgeWeakened => ("MinAgeWeakened", "Apply"),
        _ => return None,
    };
    Some(TopicEvent::new(
        event.kind.is_warning(),
        reason,
        action,
        &event.message,
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_note_is_cut_by_its_bytes() {
        let event = TopicEvent::normal("Created", "Apply", &"語".repeat(900));
        assert!((MAX_NOTE_BYTES..=1_024).contains(&event.note.len()));
    }
}
