//! Notes on valid settings that may not do what their author expects, at the end of the message of
//! `RetentionApplied`.
use tidemark_core::contract::{DesiredTopic, ObservedTopic};
use tidemark_core::decision::{TrimFacts, decide};
use tidemark_core::keys::RETENTION_MS;
use tidemark_core::spec_rules::{self, StorageKind};
use tidemark_core::telemetry::text;

use crate::plan::ReconcilePlan;
use crate::resource::conditions::RETENTION_APPLIED;
use crate::resource::topic::Topic;

const BEGIN: &str = ". Note: ";

/// Notes to append to a message; empty where there are none.
pub(crate) fn appended(storage: StorageKind, desired: &DesiredTopic) -> String {
    let single_copy = spec_rules::single_copy(desired).filter(|_| storage == StorageKind::Engine);
    let notes = for_topic(storage, desired)
        .into_iter()
        .chain(single_copy.map(|warning| warning.to_string()));
    notes.map(|note| format!("{BEGIN}{note}")).collect()
}

/// Notes to append to a message: what the rules have to say about the trim of a topic, for as long as that is
/// declared.
pub(crate) fn of_trim(found: &ObservedTopic, desired: &DesiredTopic) -> String {
    let Some(trim) = desired.trim else {
        return String::new();
    };
    let retention = found.in_force.config.get(RETENTION_MS);
    let facts = TrimFacts {
        topic: &found.name,
        topic_id: found.id.clone(),
        trim,
        policy: &desired.readers,
        retention_ms: retention
            .and_then(|one| one.value.parse().ok())
            .filter(|ms| *ms >= 0),
        cuts: Vec::new(),
        readers: &[],
    };
    let ignored = desired.readers.ignored.first().map(|first| {
        let more = if desired.readers.ignored.len() > 1 {
            " and the others"
        } else {
            ""
        };
        format!(
            "trim does not wait for ignored group {}{more}",
            text::name(&first.group)
        )
    });
    let notes = decide(facts.into()).verdict().warnings.into_iter().chain(ignored);
    notes.map(|note| format!("{BEGIN}{note}")).collect()
}

/// The notes on a Topic that asks for `desired`.
pub fn for_topic(storage: StorageKind, desired: &DesiredTopic) -> Vec<String> {
    let mut notes = Vec::new();
    let all_groups = |group: &str| !group.is_empty() && group.bytes().all(|byte| byte == b'*');
    let policy = &desired.readers;
    if policy.required.is_empty() && policy.ignored.iter().any(|ignored| all_groups(&ignored.group)) {
        notes.push(
            "spec.readers.ignored \"*\" excludes every consumer group from the check; list single groups there, or the groups \
             that matter under spec.readers.required".to_owned(),
        );
    }
    let replicas = desired
        .config
        .get("min.insync.replicas")
        .filter(|_| storage == StorageKind::Engine);
    if let Some(replicas) = replicas.filter(|value| value.parse::<i32>().is_ok_and(|count| count > 1)) {
        notes.push(format!(
            "min.insync.replicas is {replicas}, but the engine keeps one copy of each record; acks=all succeeds once that copy is \
             written"
        ));
    }
    notes
}

/// The note that `minAge` was lowered or removed, unless `message` says that. It stays until the next edit of the Topic,
/// or until `minAge` is raised.
pub(crate) fn of_min_age(topic: &Topic, plan: &ReconcilePlan, message: &str) -> String {
    let is_raised = plan
        .desired
        .as_ref()
        .is_some_and(|now| now.readers.min_age_ms > plan.former_min_age_ms);
    let earlier = || {
        let before = topic.condition(RETENTION_APPLIED)?;
        let is_current = Some(before.observed_generation) == topic.metadata.generation && !is_raised;
        let mut notes = before.message.split(BEGIN).skip(1).filter(|_| is_current);
        notes.find(|note| note.starts_with("minAge ")).map(str::to_owned)
    };
    let note = plan.weakened_min_age().or_else(earlier);
    note.filter(|note| !message.contains(note))
        .map(|note| format!("{BEGIN}{note}"))
        .unwrap_or_default()
}

pub(crate) fn without(message: &str) -> &str {
    message
        .find(BEGIN)
        .and_then(|at| message.get(..at))
        .unwrap_or(message)
}
