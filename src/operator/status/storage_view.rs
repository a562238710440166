//! A topic of a storage in the form of the Topic that owns it, for those who reach the storage and no
//! resources.
use tidemark_core::contract::{DesiredTopic, ObservedTopic, ValueSource};
use tidemark_core::max_age::show_max_age;
use tidemark_core::spec_rules::StorageKind;
use tidemark_core::units::show_duration_ms;
use tidemark_resource::conditions::{ConditionStatus, READY, RETENTION_APPLIED};
use tidemark_resource::topic::{ConfigValue, Topic, TopicSpec, Trim};

use crate::plan::{Observation, ReconcilePlan};
use crate::status::Facts;
use crate::{notes, status};

/// The Topic with its status. Its spec is what is in force, because a storage does not know what was written.
pub fn topic(found: ObservedTopic) -> Topic {
    let own = found.in_force.config.iter();
    let own = own.filter(|(_, value)| value.source == ValueSource::Topic);
    let config = own.map(|(key, value)| (key.clone(), ConfigValue::Text(value.value.clone())));
    let spec = TopicSpec {
        topic_name: Some(found.name.clone()),
        partitions: Some(found.partition_count()),
        config: Some(config.collect()),
        trim: found.trim.as_ref().map(|trim| Trim {
            older_than: ConfigValue::Text(show_duration_ms(trim.older_than_ms)),
            read_for: trim.read_for_ms.map(|ms| ConfigValue::Text(show_duration_ms(ms))),
        }),
        max_age: found
            .max_age
            .as_ref()
            .map(|age| ConfigValue::Text(show_max_age(age.max_age_ms))),
        min_age: found
            .readers_policy
            .min_age_ms
            .map(|ms| ConfigValue::Text(show_duration_ms(ms))),
        access: Some(found.access.clone()).filter(|rules| !rules.is_empty()),
        deletion_policy: Some(found.deletion_policy),
        ..TopicSpec::default()
    };
    let owner = found.owner.clone();
    let mut topic = Topic::new(owner.as_ref().map_or(&found.name, |owner| &owner.name), spec);
    topic.metadata.namespace = owner.map(|owner| owner.namespace);
    let changed_ms = match &found.pending {
        Some(pending) => pending.since_ms,
        None => found.last_applied_ms.max(0),
    };
    let readiness = status::readiness(&found);
    let declared = found
        .pending
        .as_ref()
        .filter(|_| found.owner.is_some())
        .map(|pending| DesiredTopic {
            config: pending.config.clone(),
            partition_config: pending.partition_config.clone(),
            ..DesiredTopic::default()
        });
    let acceptance = declared.map_or_else(String::new, |declared| {
        notes::of_acceptance(&topic, &found, &declared)
    });
    let (mut status, _) = status::status(
        &Facts {
            topic: &topic,
            plan: &ReconcilePlan::default(),
            // Only the notes on a desired state depend on it.
            storage: StorageKind::Engine,
            after: &Observation::Found(Box::new(found)),
            answer: None,
            now_ms: changed_ms,
        },
        None,
    );
    let mut conditions = status.conditions.iter_mut().flatten();
    if let Some(applied) = conditions.find(|condition| condition.kind == RETENTION_APPLIED) {
        applied.message.push_str(&acceptance);
    }
    for ready in status.conditions.iter_mut().flatten() {
        // Only storage knows that the topic is paused.
        if ready.kind == READY && readiness.state == ConditionStatus::Unknown {
            ready.status = readiness.state.text().to_owned();
            ready.reason = readiness.reason.to_string();
            ready.message.clone_from(&readiness.message);
        }
    }
    topic.status = Some(status);
    topic
}
