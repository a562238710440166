//! What a manifest changes beside the settings of its topic. A reviewer must see these too: more partitions
//! cannot be taken back, and the rest decides who is protected.
use std::collections::BTreeSet;

use tidemark_core::contract::{DesiredTopic, ReadersPolicy, SettingChange};
use tidemark_core::telemetry::text;
use tidemark_core::units;

use crate::topics::record::TopicRecord;

/// The changes by their path below `spec`. `record` is `None` for a new topic.
pub(crate) fn of(record: Option<&TopicRecord>, desired: &DesiredTopic) -> Vec<SettingChange> {
    let mut changes = SpecChanges::default();
    // Without an owner the question is about settings only.
    if let Some(record) = record.filter(|_| desired.owner.is_some()) {
        changes.value(
            "partitions",
            &record.partitions,
            &desired.partitions.unwrap_or(record.partitions),
        );
        changes.value(
            "deletionPolicy",
            &record.deletion_policy,
            &desired.deletion_policy,
        );
        changes.readers(&record.readers, &desired.readers);
    }
    let rules = [record.map_or(&[][..], |record| &record.access), &desired.access];
    changes.list(
        "access",
        rules.map(|rules| rules.iter().map(ToString::to_string).collect()),
    );
    changes.0
}

#[derive(Default)]
struct SpecChanges(Vec<SettingChange>);

impl SpecChanges {
    fn readers(&mut self, from: &ReadersPolicy, to: &ReadersPolicy) {
        let headroom = |policy: &ReadersPolicy| {
            policy
                .headroom_ms
                .map_or_else(|| "default".to_owned(), units::show_duration_ms)
        };
        let required =
            |policy: &ReadersPolicy| policy.required.iter().map(|group| text::name(group)).collect();
        let ignored =
            |policy: &ReadersPolicy| policy.ignored.iter().map(|one| text::name(&one.group)).collect();
        self.value("readers.onLoss", &from.on_loss, &to.on_loss);
        self.value("readers.whenNone", &from.when_none, &to.when_none);
        self.value("readers.headroom", &headroom(from), &headroom(to));
        self.list("readers.required", [from, to].map(required));
        self.list("readers.ignored", [from, to].map(ignored));
    }

    /// One change for each entry that is removed or added.
    fn list(&mut self, key: &str, [from, to]: [BTreeSet<String>; 2]) {
        from.difference(&to)
            .for_each(|removed| self.value(key, removed.as_str(), "(removed)"));
        to.difference(&from)
            .for_each(|added| self.value(key, "(new)", added));
    }

    fn value<T: serde::Serialize + PartialEq + ?Sized>(&mut self, key: &str, from: &T, to: &T) {
        let as_in_yaml = |value| match serde_json::json!(value) {
            serde_json::Value::String(text) => text,
            other => other.to_string(),
        };
        self.0.extend((from != to).then(|| SettingChange {
            key: key.to_owned(),
            partition: None,
            from: as_in_yaml(from),
            to: as_in_yaml(to),
        }));
    }
}
