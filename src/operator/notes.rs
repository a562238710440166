//! Notes on valid settings that may not do what their author expects, at the end of the message of
//! `RetentionApplied`.
use tidemark_core::contract::{DesiredTopic, ObservedTopic, Verdict, WarningKind};
use tidemark_core::decision::{TrimFacts, decide};
use tidemark_core::keys::RETENTION_MS;
use tidemark_core::settings::SettingValues;
use tidemark_core::spec_rules::{self, StorageKind};
use tidemark_core::text;
use tidemark_resource::accepted_loss::AcceptedLoss;
use tidemark_resource::conditions::RETENTION_APPLIED;
use tidemark_resource::status::StatusWeakenedMinAge;
use tidemark_resource::stored_messages::BEFORE_NOTE;
use tidemark_resource::topic::Topic;

use crate::plan::{ReconcilePlan, is_pending};

/// The notes as they follow the message; empty where there are none.
pub(crate) fn appended(
    storage: StorageKind,
    found: &ObservedTopic,
    desired: &DesiredTopic,
    min_age: Option<&StatusWeakenedMinAge>,
) -> String {
    let min_age = min_age.filter(|one| one.is_note).map(|one| one.warning.clone());
    let single_copy = spec_rules::single_copy(desired).filter(|_| storage == StorageKind::Engine);
    let notes = min_age
        .into_iter()
        .chain(of_trim(found, desired))
        .chain(for_topic(storage, desired))
        .chain(single_copy.map(|warning| warning.to_string()));
    notes.map(|note| format!("{BEFORE_NOTE}{note}")).collect()
}

/// The notes on how to accept the loss by which the declared settings are blocked; empty if that would not help.
pub(crate) fn of_acceptance(topic: &Topic, found: &ObservedTopic, desired: &DesiredTopic) -> String {
    let pending = found.pending.as_ref();
    let edit = pending.filter(|pending| is_pending(desired, found) && !pending.origin().is_repair());
    edit.map_or_default(|edit| of_blocked(&AcceptedLoss::of_declared(desired), topic, found, &edit.verdict))
}

/// The notes on how to accept the loss of a change with this verdict.
fn of_blocked(acceptance: &AcceptedLoss, topic: &Topic, found: &ObservedTopic, verdict: &Verdict) -> String {
    let spent = &found.acceptances.spent;
    let misfit = acceptance
        .misfit_on(topic, spent, verdict)
        .map(|one| one.to_string());
    let step = acceptance
        .step_for(topic, spent, verdict)
        .map(|one| one.to_string());
    let notes = misfit.into_iter().chain(step);
    notes.map(|note| format!("{BEFORE_NOTE}{note}")).collect()
}

/// What the rules have to say about the trim of a topic, for as long as that is declared.
fn of_trim(found: &ObservedTopic, desired: &DesiredTopic) -> Vec<String> {
    let Some(trim) = desired.trim else {
        return Vec::new();
    };
    let facts = TrimFacts {
        topic: &found.name,
        topic_id: found.id.clone(),
        trim,
        policy: &desired.readers,
        retention_ms: found.in_force.config.number(RETENTION_MS).filter(|ms| *ms >= 0),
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
    let warnings = decide(facts.into()).verdict().warnings;
    warnings.into_iter().chain(ignored).collect()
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

/// The warning that `minAge` was lowered or removed. Unless the message has it from its `verdict`, or `is_carried_over`
/// with it, it is a note, which stays until the next edit of the Topic or until `minAge` is raised.
pub(crate) fn of_min_age(
    topic: &Topic,
    plan: &ReconcilePlan,
    verdict: Option<&Verdict>,
    is_carried_over: bool,
) -> Option<StatusWeakenedMinAge> {
    let is_raised = plan.desired.as_ref()?.readers.min_age_ms > plan.former_min_age_ms;
    let generation = topic
        .condition(RETENTION_APPLIED)
        .map(|before| before.observed_generation);
    let is_current = generation == topic.metadata.generation && !is_raised;
    let before = topic.status.as_ref().and_then(|status| status.min_age_warning());
    let earlier = |is_note| Some(before.clone().filter(|one| one.is_note == is_note)?.warning);
    let mut warnings = verdict
        .into_iter()
        .flat_map(|one| one.warning_kinds.iter().zip(&one.warnings));
    let given = warnings
        .find(|(kind, _)| matches!(kind, WarningKind::MinAgeLowered | WarningKind::MinAgeRemoved))
        .map(|(_, warning)| warning.clone())
        .or_else(|| earlier(false).filter(|_| is_carried_over));
    let note = plan
        .weakened_min_age()
        .or_else(|| earlier(true).filter(|_| is_current));
    let is_note = note.is_some() && note != given;
    let warning = note.or(given)?;
    Some(StatusWeakenedMinAge { warning, is_note })
}
