//! What a manifest changes beside the settings of its topic. A reviewer must see these too: more partitions
//! cannot be taken back, and the rest decides who is protected.
use std::collections::BTreeSet;
use std::fmt;

use super::CurrentTopic;
use crate::contract::{DesiredTopic, ReadersPolicy, SettingChange, TopicPolicy};
use crate::max_age::show_max_age;
use crate::text;
use crate::units;

/// The changes by their path below `spec`. `current` is `None` for a new topic.
pub(super) fn setting_changes(
    current: Option<&CurrentTopic<'_>>,
    desired: &DesiredTopic,
) -> Vec<SettingChange> {
    let mut changes = SpecChanges::default();
    let policy = current.and_then(|current| current.policy.as_deref());
    // Without an owner the question is about settings only.
    if let (Some(current), Some(_)) = (current, &desired.owner) {
        let declared = desired.partitions.unwrap_or(current.partitions);
        changes.value("partitions", &current.partitions, &declared);
        if let Some(policy) = policy {
            changes.0.extend(policy_changes(policy, desired));
        }
    }
    let rules = [current.map_or(&[][..], |current| current.access), &desired.access];
    changes.list(
        "access",
        rules.map(|rules| rules.iter().map(ToString::to_string).collect()),
    );
    changes.0
}

/// The changes of `deletionPolicy`, `deletionDelay`, `readers`, `trim`, `maxAge` and `minAge`.
pub fn policy_changes(from: &TopicPolicy, to: &DesiredTopic) -> Vec<SettingChange> {
    let mut changes = SpecChanges::default();
    changes.choice("deletionPolicy", &from.deletion_policy, &to.deletion_policy);
    let delays = [from.deletion_delay_ms, to.deletion_delay_ms];
    changes.duration("deletionDelay", delays, "none");
    changes.readers(&from.readers, &to.readers);
    let floors = [from.trim, to.trim].map(|trim| Some(trim?.older_than_ms));
    changes.duration("trim.olderThan", floors, "off");
    let windows = [from.trim, to.trim].map(|trim| trim?.read_for_ms);
    changes.duration("trim.readFor", windows, "default");
    let [before, after] =
        [from.max_age_ms, to.max_age_ms].map(|ms| ms.map_or_else(|| "none".to_owned(), show_max_age));
    changes.value("maxAge", &before, &after);
    changes.duration("minAge", [from.readers.min_age_ms, to.readers.min_age_ms], "none");
    changes.0
}

#[derive(Default)]
struct SpecChanges(Vec<SettingChange>);

impl SpecChanges {
    fn readers(&mut self, from: &ReadersPolicy, to: &ReadersPolicy) {
        let names = |groups: &[String]| groups.iter().map(|group| text::name(group)).collect();
        let ignored =
            |policy: &ReadersPolicy| policy.ignored.iter().map(|one| text::name(&one.group)).collect();
        let declared = |policy: &ReadersPolicy| {
            let readers = policy.declared.iter().map(|reader| {
                let behind = units::show_duration_ms(reader.behind_at_most_ms);
                format!("{} (behindAtMost {behind})", text::name(&reader.name))
            });
            readers.collect()
        };
        self.choice("readers.onLoss", &from.on_loss, &to.on_loss);
        self.choice("readers.whenNone", &from.when_none, &to.when_none);
        self.duration("readers.headroom", [from.headroom_ms, to.headroom_ms], "default");
        self.list(
            "readers.required",
            [from, to].map(|policy| names(&policy.required)),
        );
        self.list("readers.ignored", [from, to].map(ignored));
        self.list("readers.declared", [from, to].map(declared));
        self.list(
            "readers.commitLastRead",
            [from, to].map(|policy| names(&policy.commit_last_read)),
        );
    }

    /// One change for each entry that is removed or added.
    fn list(&mut self, key: &str, [from, to]: [BTreeSet<String>; 2]) {
        from.difference(&to)
            .for_each(|removed| self.value(key, removed.as_str(), "(removed)"));
        to.difference(&from)
            .for_each(|added| self.value(key, "(new)", added));
    }

    fn duration(&mut self, key: &str, values: [Option<i64>; 2], unset: &str) {
        let [from, to] = values.map(|ms| ms.map_or_else(|| unset.to_owned(), units::show_duration_ms));
        self.value(key, &from, &to);
    }

    /// The variants of a choice have the names that a manifest has for them.
    fn choice<T: fmt::Debug>(&mut self, key: &str, from: &T, to: &T) {
        self.value(key, &format!("{from:?}"), &format!("{to:?}"));
    }

    fn value<T: fmt::Display + PartialEq + ?Sized>(&mut self, key: &str, from: &T, to: &T) {
        self.0.extend((from != to).then(|| SettingChange {
            key: key.to_owned(),
            partition: None,
            from: from.to_string(),
            to: to.to_string(),
        }));
    }
}
