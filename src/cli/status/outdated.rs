//! Statuses that do not say what holds now are shown as unknown.
use tidemark_core::reason::Reason;
use tidemark_operator::resource::conditions::{ConditionStatus, READY, RETENTION_APPLIED};
use tidemark_operator::resource::topic::Topic;

/// Marks the conditions of these types as unknown.
pub(super) fn mark_unknown(topic: &mut Topic, kinds: &[&str], reason: Reason, why: &str) {
    let conditions = topic
        .status
        .as_mut()
        .and_then(|status| status.conditions.as_mut());
    for condition in conditions.into_iter().flatten() {
        if kinds.contains(&condition.kind.as_str()) {
            condition.status = ConditionStatus::Unknown.text().to_owned();
            condition.reason = reason.to_string();
            condition.message = format!("{why}; the other fields are the last known ones");
        }
    }
}

/// Marks a Topic whose status is about an earlier generation.
pub(crate) fn mark_unobserved_edit(topic: &mut Topic) {
    if let Some(ready) = topic.condition(READY).filter(|_| topic.has_outdated_status()) {
        let why = format!(
            "no operator has observed its last edit or its deletion yet, before which it was {}. If that stays so, check that one runs \
             and watches this namespace",
            ready.reason
        );
        mark_unknown(topic, &[READY, RETENTION_APPLIED], Reason::Progressing, &why);
    }
}
