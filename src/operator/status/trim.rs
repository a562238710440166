//! What the status of a Topic says about `spec.trim`, `spec.maxAge` and `spec.minAge`. Only the last affects `Ready`.

use tidemark_core::contract::{NotApplied, ObservedMaxAge, ObservedTopic, ObservedTrim};
use tidemark_core::max_age::{exact_duration, show_max_age};
use tidemark_core::min_age;
use tidemark_core::reason::Reason;
use tidemark_core::remembered::Remembered;
use tidemark_core::text;
use tidemark_core::units::show_duration_ms;
use tidemark_resource::conditions::{ConditionStatus, Finding, MAX_AGE_OK, TRIM_ACTIVE};
use tidemark_resource::status::{MAX_LISTED, StatusKeptBytes, StatusMaxAge, StatusTrim};
use tidemark_resource::topic::Topic;

pub(crate) fn trim(found: &ObservedTrim) -> StatusTrim {
    let behind = || found.readers.iter().filter(|reader| reader.bytes > 0);
    let bytes = |bytes: i64| if found.sizes_unknown { 0 } else { bytes };
    let kept_for = behind().take(MAX_LISTED).map(|reader| StatusKeptBytes {
        kind: reader.kind,
        name: text::name(&reader.name),
        bytes: bytes(reader.bytes),
    });
    StatusTrim {
        older_than: show_duration_ms(found.older_than_ms),
        kept_bytes: bytes(found.kept_bytes),
        estimated: !found.exact,
        kept_for: kept_for.collect(),
        kept_for_omitted: super::omitted(behind().count()),
        kept_for_gone_reader: found.is_kept_for_gone_reader,
    }
}

pub(crate) fn max_age(found: &ObservedMaxAge) -> StatusMaxAge {
    StatusMaxAge {
        declared: show_max_age(found.max_age_ms),
        worst_case: found.worst_case_ms.map(exact_duration),
    }
}

/// Why a Topic whose settings are in force is not ready: the `retention.ms` of a partition is below its `minAge`.
pub(crate) fn below_min_age(found: &ObservedTopic) -> Option<NotApplied> {
    min_age::below_min_age_on(
        found.readers_policy.min_age_ms,
        found.partition_count(),
        |partition, key| found.in_force.value_on(partition, key),
    )
}

/// `TrimActive` and `MaxAgeOk`. They follow storage, which has what was applied last while an edit is
/// not; `not_ready` is the reason of a `Ready` that is not true.
pub(crate) fn findings(
    topic: &Topic,
    found: Option<&ObservedTopic>,
    not_ready: Option<Reason>,
) -> Vec<Finding> {
    let cause = not_ready
        .or(topic.is_paused().then_some(Reason::Paused))
        .unwrap_or(Reason::Progressing);
    let is_silent = found.is_none() && (cause.is_unreachable() || cause == Reason::Recovering);
    let not_applied = |kind, state| {
        let (state, message) = if is_silent {
            (
                ConditionStatus::Unknown,
                "storage does not answer; see the condition Ready",
            )
        } else {
            (state, "it is declared and not applied yet")
        };
        Finding::new(kind, state, cause, message)
    };
    let status = topic.status.as_ref();
    // Storage that does not answer may still have what the spec has dropped.
    let was_trimmed = is_silent && status.is_some_and(|status| status.trim.is_some());
    let trim = match found.and_then(|found| found.trim.as_ref()) {
        Some(trim) if is_suspended(topic, trim, cause) => {
            let message = "nothing is trimmed without a valid declaration; see the condition Ready";
            Some(Finding::new(TRIM_ACTIVE, ConditionStatus::False, cause, message))
        }
        Some(trim) => {
            let state = match trim.reason {
                _ if trim.is_active() => ConditionStatus::True,
                Reason::Progressing | Reason::ClusterUnreachable => ConditionStatus::Unknown,
                _ => ConditionStatus::False,
            };
            let required = topic
                .spec
                .readers
                .as_ref()
                .and_then(|readers| readers.required.as_deref());
            let note = status
                .and_then(|status| status.remembered.as_ref())
                .filter(|_| trim.is_active())
                .and_then(|remembered| memory_note(remembered, required.unwrap_or_default()));
            let message = format!(
                "{}{}",
                topic.without_name(&trim.message),
                note.unwrap_or_default()
            );
            Some(Finding::new(TRIM_ACTIVE, state, trim.reason, message))
        }
        None => (topic.spec.trim.is_some() || was_trimmed)
            .then(|| not_applied(TRIM_ACTIVE, ConditionStatus::False)),
    };
    let max_age = match found.and_then(|found| found.max_age.as_ref()) {
        Some(age) => {
            let state = match age.reason {
                Reason::WithinMaxAge => ConditionStatus::True,
                Reason::Overdue | Reason::WorstCaseExceedsMaxAge => ConditionStatus::False,
                _ => ConditionStatus::Unknown,
            };
            Some(Finding::new(
                MAX_AGE_OK,
                state,
                age.reason,
                topic.without_name(&age.message),
            ))
        }
        None => topic
            .spec
            .max_age
            .is_some()
            .then(|| not_applied(MAX_AGE_OK, ConditionStatus::Unknown)),
    };
    trim.into_iter().chain(max_age).collect()
}

/// What to add to the message of `TrimActive` where nothing but `remembered` keeps the records of a group.
pub(crate) fn memory_note(remembered: &Remembered, required: &[String]) -> Option<String> {
    let mut groups = remembered.vanished_groups();
    groups.retain(|group| !required.iter().any(|name| name == group));
    let first = text::name(groups.first()?);
    let more = match groups.len() - 1 {
        0 => String::new(),
        more => format!(" and {more} more"),
    };
    Some(format!(
        "; the offsets of group {first}{more} are gone, and only this resource remembers them, which a restore from \
         Git does not bring back: to keep the records, restore its offsets (tidemark explain ReaderVanished)"
    ))
}

/// Whether storage has stopped trim because the Topic is not ready for this `cause`, which it does not know.
fn is_suspended(topic: &Topic, trim: &ObservedTrim, cause: Reason) -> bool {
    matches!(trim.reason, Reason::Paused | Reason::Progressing)
        && matches!(
            cause,
            Reason::Invalid | Reason::Paused | Reason::DeletionUnconfirmed
        )
        && !topic.is_paused()
}
