//! Trim and `maxAge` of a KafkaTopic: what it declares, and how their state is written back. Strimzi owns its
//! status, so the two conditions are annotations.

use kube::ResourceExt as _;
use kube::api::DynamicObject;
use tidemark_core::contract::NotApplied;
use tidemark_core::keys::RETENTION_MS;
use tidemark_core::reason::Reason;
use tidemark_core::remembered::Remembered;
use tidemark_core::settings::SettingValues;
use tidemark_resource::strimzi::hold::Pause;
use tidemark_resource::strimzi::kafka_topic::StrimziTopic;
use tidemark_resource::strimzi::lifetime_annotations::{
    MAX_AGE_STATUS_ANNOTATION, REMEMBERED_ANNOTATION, TRIM_STATUS_ANNOTATION,
};
use tidemark_resource::topic::PAUSED_ANNOTATION;

use crate::backend::kafka::{TrimAndMaxAge, TrimTerms, WatchedTopic};
use crate::events::TopicEvent;
use crate::status::trim::memory_note;

/// The annotation of each condition of a [`TrimAndMaxAge`], and the action of its events.
const STATUSES: [(&str, &str); 2] = [
    (TRIM_STATUS_ANNOTATION, "Trim"),
    (MAX_AGE_STATUS_ANNOTATION, "Watch"),
];

/// Gives a topic the `trim` and `maxAge` of its KafkaTopic, if that has either. `is_shared` is whether another one names
/// the topic too.
pub(crate) fn declare(
    watched: &mut WatchedTopic,
    object: &DynamicObject,
    read: &StrimziTopic,
    is_shared: bool,
) {
    let (handling, desired) = (&read.handling, &read.desired);
    let obstacle = if is_shared {
        Some(NotApplied::new(
            Reason::Conflict,
            "several KafkaTopics name this topic; delete all but one",
        ))
    } else if has_unreadable_memory(object) {
        Some(NotApplied::new(Reason::ReadersIncomplete, unreadable_memory()))
    } else if object
        .annotations()
        .get(PAUSED_ANNOTATION)
        .is_some_and(|paused| paused == "true")
    {
        Some(NotApplied::new(
            Reason::Paused,
            format!("it is paused by {PAUSED_ANNOTATION}"),
        ))
    } else {
        let reason = if handling.is_paused {
            Reason::Paused
        } else {
            Reason::Immutable
        };
        handling.why_not_applied().map(|why| NotApplied::new(reason, why))
    };
    let is_held = Pause::from_annotations(object.annotations()) == Pause::Hold;
    let retention_ms = desired.config.number(RETENTION_MS);
    let topic_id = object.data.pointer("/status/topicId").and_then(|id| id.as_str());
    let is_declared = desired.trim.is_some() || desired.max_age_ms.is_some();
    if is_declared && object.metadata.deletion_timestamp.is_none() {
        (watched.policy.trim, watched.policy.max_age_ms) = (desired.trim, desired.max_age_ms);
        watched.trim = TrimTerms {
            obstacle,
            recorded_id: topic_id.map(str::to_owned),
            coming_retention_ms: retention_ms.filter(|_| !is_held),
            confirmed: None,
        };
    }
}

/// Whether what the operator has stored on it cannot be read. Its readers are then unknown, and the annotation stays
/// until a user removes it.
pub(crate) fn has_unreadable_memory(object: &DynamicObject) -> bool {
    object.annotations().contains_key(REMEMBERED_ANNOTATION) && remembered(object).is_none()
}

/// The cause of that, and what to do.
pub(crate) fn unreadable_memory() -> String {
    format!("annotation {REMEMBERED_ANNOTATION} is unreadable; check the readers, then remove it")
}

/// What the operator has stored on it, if that can be read. Anybody may have edited it.
pub(crate) fn remembered(object: &DynamicObject) -> Option<Remembered> {
    let stored: Remembered = serde_json::from_str(object.annotations().get(REMEMBERED_ANNOTATION)?).ok()?;
    Some(Remembered {
        applied: Default::default(),
        was_compacted: false,
        ..stored
    })
}

/// The edit that stores this. Positions and their epochs take at most 201 KiB of the 256 KiB that annotations may have.
pub(crate) fn remembering(remembered: Remembered) -> StatusEdit {
    let text = serde_json::to_string(&remembered).unwrap_or_default();
    StatusEdit {
        name: REMEMBERED_ANNOTATION,
        value: (remembered != Remembered::default()).then_some(text),
        event: None,
    }
}

/// Adds to the report on an active trim which groups nothing but the annotation remembers.
pub(crate) fn note_memory(report: &mut TrimAndMaxAge, watched: &WatchedTopic) {
    if let Some(trim) = report.trim.as_mut().filter(|trim| trim.is_active()) {
        trim.message
            .extend(memory_note(&watched.remembered, &watched.policy.readers.required));
    }
}

/// An annotation that differs from a report.
#[derive(Debug)]
pub(crate) struct StatusEdit {
    pub name: &'static str,
    /// `None` removes it.
    pub value: Option<String>,
    /// Present where the reason is another one.
    pub event: Option<TopicEvent>,
}

pub(crate) fn status_edits(object: &DynamicObject, report: &TrimAndMaxAge) -> Vec<StatusEdit> {
    let mut edits = Vec::new();
    for ((name, action), condition) in STATUSES.into_iter().zip(report.conditions()) {
        let written = object.annotations().get(name);
        let value = condition.map(|(reason, message)| format!("{reason}: {message}"));
        if written == value.as_ref() {
            continue;
        }
        let is_new =
            |reason: Reason| written.is_none_or(|written| !written.starts_with(&format!("{reason}:")));
        let event = condition
            .filter(|(reason, _)| is_new(*reason))
            .map(|(reason, message)| match reason {
                Reason::Trimming
                | Reason::KeptForReader
                | Reason::WithinMaxAge
                | Reason::Paused
                | Reason::ObserveOnly
                | Reason::Progressing => TopicEvent::normal(reason.as_str(), action, message),
                _ => TopicEvent::warning(reason.as_str(), action, message),
            });
        edits.push(StatusEdit { name, value, event });
    }
    edits
}
