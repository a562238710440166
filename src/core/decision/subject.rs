//! An action in words, with which a finding begins.
use super::facts::deciding;
use super::{Action, Alteration, Facts};
use crate::contract::SettingChange;
use crate::keys::effects::LIMIT_KEYS;
use crate::keys::{CLEANUP_POLICY, RETENTION_BYTES, RETENTION_MS, SEGMENT_BYTES, SEGMENT_MS};
use crate::retention::{Impact, Proposed, Rules};
use crate::settings::CleanupPolicy;
use crate::text;
use crate::units::{show_bytes, show_duration_ms, show_limit_change_ms};

/// The most changes that a message names.
const MAX_NAMED_CHANGES: usize = 4;

/// The finding on several blocked changes, at whose end the verdict would be overlooked.
pub(super) fn finding_with_verdict_first(facts: &Facts, cause: &str) -> Option<String> {
    let changes = &facts.alteration()?.changes;
    (SettingChange::all_shown(deciding(changes)).len() > 1).then(|| {
        format!(
            "{}: changes blocked ({}): {cause}",
            facts.topic,
            deciding_in_words(changes)
        )
    })
}

/// Whether the subject lists the changes, because the limits of the partition that decides do not show them all.
fn lists_changes(facts: &Facts, alteration: &Alteration) -> bool {
    let (mut changes, impact) = (deciding(&alteration.changes), &facts.readers.impact);
    let count = changes.clone().count();
    let changes_key = |key: &str| match impact.change {
        Some((old, Proposed::Rules(new))) => changed_settings(&old, &new).iter().any(|one| one.0 == key),
        _ => false,
    };
    // That partition may override one of the topic's changed limits.
    let is_shown = |change: &SettingChange| {
        change.partition.is_none() && is_of_limits(change) && (count == 1 || changes_key(&change.key))
    };
    !changes.all(is_shown) || (impact.change.is_none() && alteration.lowers && count > 0)
}

/// The action in words: `orders: retention.ms 30d → 5d`.
pub(super) fn subject(facts: &Facts) -> String {
    let topic = &facts.topic;
    match &facts.action {
        Action::Alter(alteration) if lists_changes(facts, alteration) => {
            format!("{topic}: {}", deciding_in_words(&alteration.changes))
        }
        Action::Alter(alteration) if facts.logs.key_loss.is_some() && alteration.changes.is_empty() => {
            format!("{topic}: spec.trim")
        }
        Action::Alter(_) | Action::DeleteRecords => checked_change(&facts.readers.impact),
        Action::Trim(trim, _) => format!("{topic}: trim after {}", show_duration_ms(trim.older_than_ms)),
        Action::DeleteTopic => format!("{topic}: deletion"),
    }
}

/// The change on the partition that decides.
fn checked_change(impact: &Impact) -> String {
    let change = match impact.change {
        Some((_, Proposed::DeleteTopic)) => "deletion".to_owned(),
        Some((_, Proposed::DeleteRecords(..0))) => "deletion of all records".to_owned(),
        Some((_, Proposed::DeleteRecords(offset))) => format!("deletion of records below offset {offset}"),
        Some((old, Proposed::Rules(new))) => {
            let changes = changed_settings(&old, &new).into_iter();
            Vec::from_iter(changes.map(|(key, change)| format!("{key} {change}"))).join(", ")
        }
        None => String::new(),
    };
    let change = if change.is_empty() { "change" } else { &change };
    match impact.topic.as_str() {
        "" => change.to_owned(),
        topic => format!("{topic}: {change}"),
    }
}

/// The key of each setting that differs, with the change in words: `30d → 5d`.
fn changed_settings(old: &Rules, new: &Rules) -> Vec<(&'static str, String)> {
    let numbers = |rules: &Rules| {
        [
            (RETENTION_BYTES, show_bytes(rules.retention_bytes)),
            (SEGMENT_MS, show_duration_ms(rules.segment_ms)),
            (SEGMENT_BYTES, show_bytes(rules.segment_bytes)),
            (
                "tidemark.ignore.timestamps.ahead.ms",
                show_duration_ms(rules.ignore_ahead_ms),
            ),
        ]
    };
    let mut changes: Vec<_> = numbers(old)
        .into_iter()
        .zip(numbers(new))
        .filter(|(old, new)| old != new)
        .map(|((key, old), (_, new))| (key, format!("{old} → {new}")))
        .collect();
    if old.retention_ms.max(-1) != new.retention_ms.max(-1) {
        let [from, to] = show_limit_change_ms(old.retention_ms, new.retention_ms);
        changes.insert(0, (RETENTION_MS, format!("{from} → {to}")));
    }
    match (old.delete, new.delete) {
        (false, true) => changes.push((CLEANUP_POLICY, "with delete".to_owned())),
        (true, false) => changes.push((CLEANUP_POLICY, "without delete".to_owned())),
        _ => {}
    }
    changes
}

/// Whether the limits of the partition that decides can show this change.
fn is_of_limits(change: &SettingChange) -> bool {
    match change.key.as_str() {
        CLEANUP_POLICY => {
            !CleanupPolicy::parse(&change.from).compact && !CleanupPolicy::parse(&change.to).compact
        }
        key => LIMIT_KEYS.contains(&key) || key.starts_with("tidemark."),
    }
}

/// Names the `changes` that decide what is deleted, briefly enough for the first sentence of a message.
pub fn deciding_in_words(changes: &[SettingChange]) -> String {
    let mut named = SettingChange::all_shown(deciding(changes));
    if named.len() > MAX_NAMED_CHANGES {
        let more = named.split_off(MAX_NAMED_CHANGES - 1).len();
        named.push(format!("and {more} more changes"));
    }
    text::escaped(&named.join(", "))
}
