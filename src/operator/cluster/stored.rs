//! The form in which statuses store the record of a topic, in both directions. Pure.
use std::collections::BTreeMap;

use k8s_openapi::jiff::Timestamp;
use serde_json::{Value, json};
use tidemark_core::contract::{DeclaredReader, DesiredTopic, Owner, PendingChange, ReadersPolicy, Verdict};
use tidemark_core::origin::Origin;
use tidemark_core::reason::Reason;
use tidemark_core::remembered::Remembered;
use tidemark_kafka::{ClampedLimits, StoredTopic, TopicRecord};
use tidemark_resource::bounded::unreadable_status_fields;
use tidemark_resource::conditions::RETENTION_APPLIED;
use tidemark_resource::kafka_cluster::KafkaClusterStatus;
use tidemark_resource::status::StatusPlan;
use tidemark_resource::topic::Topic;
use tidemark_resource::{desired, stored_messages};

use super::pending_deletions;

/// The fields of its status in which a Topic stores the record of its topic.
pub(super) fn topic_fields(record: &TopicRecord) -> [(&'static str, Value); 4] {
    [
        ("ownedKeys", json!(record.owned_keys())),
        ("clampedFrom", json!(record.clamped_from())),
        ("note", json!(record.intent())),
        ("remembered", json!(record.remembered())),
    ]
}

/// Whether one of those fields could not be read.
pub(super) fn is_unreadable(topic: &Topic) -> bool {
    let is_stored = |name| {
        topic_fields(&TopicRecord::default())
            .iter()
            .any(|(field, _)| *field == name)
    };
    unreadable_status_fields(topic).any(is_stored)
}

/// What a cluster does not store about the topic of a Topic, from the Topic and its status.
pub(super) fn of_topic(topic: &Topic, us: &Owner) -> TopicRecord {
    let status = topic.status.clone().unwrap_or_default();
    let desired = desired::checked(topic, us.clone());
    // An invalid spec declares nothing. As a pending change, that would reset every setting.
    let is_current = desired.is_ok() && !topic.is_edited();
    let desired = desired.unwrap_or_else(|_| {
        // Its readers are unknown, and one that reads from the start blocks every lowering.
        let declared = vec![DeclaredReader {
            name: "(the readers of an invalid spec)".to_owned(),
            behind_at_most_ms: DeclaredReader::FROM_START,
        }];
        DesiredTopic {
            readers: ReadersPolicy {
                declared,
                ..ReadersPolicy::default()
            },
            ..DesiredTopic::default()
        }
    });
    let ms = |time: Option<&String>| Some(time?.parse::<Timestamp>().ok()?.as_millisecond());
    // A pending change is checked again with the next poll; until then the last verdict stands.
    let plan = status.plan.as_ref().filter(|_| is_current);
    let pending = plan.map(|plan| {
        let blocked = topic.condition(RETENTION_APPLIED);
        let (reason, message) = blocked.map_or((Reason::Progressing, String::new()), |blocked| {
            (
                blocked.known_reason(),
                stored_messages::without_notes(&blocked.message).to_owned(),
            )
        });
        PendingChange {
            request_id: origin(plan, &message).request_id(""),
            since_ms: ms(plan.since.as_ref()).unwrap_or(0),
            deletion: false,
            config: desired.config.clone(),
            partition_config: Vec::new(),
            verdict: Verdict {
                changes: plan.changes.clone(),
                ..Verdict::blocked(reason, message)
            },
        }
    });
    let mut remembered = status.remembered.unwrap_or_default();
    // The annotation may have been removed while no operator ran.
    remembered
        .acceptances
        .open
        .take_if(|open| desired.accept_loss.as_ref() != Some(open));
    StoredTopic {
        owner: Some(us.clone()),
        readers: desired.readers,
        trim: desired.trim,
        max_age_ms: desired.max_age_ms,
        deletion_policy: desired.deletion_policy,
        deletion_delay_ms: desired.deletion_delay_ms,
        paused: topic.is_paused(),
        owned_keys: status.owned_keys,
        note: status.note,
        remembered,
        clamped: status
            .clamped_from
            .map(|before| ClampedLimits { at_ms: 0, before }),
        pending,
        last_applied_ms: ms(status.last_applied_time.as_ref()),
        ..StoredTopic::default()
    }
    .into()
}

/// Only the part of that record which a raise needs. The rest would lead to checks, which the spec may lack fields for.
pub(super) fn for_raises(topic: &Topic, us: Owner) -> TopicRecord {
    let status = topic.status.clone().unwrap_or_default();
    let stored = StoredTopic {
        owner: Some(us),
        owned_keys: status.owned_keys,
        clamped: status
            .clamped_from
            .map(|before| ClampedLimits { at_ms: 0, before }),
        ..StoredTopic::default()
    };
    stored.into()
}

/// The origin of the pending change of a Topic. With it, a raise by another client stays over a restart too.
fn origin(plan: &StatusPlan, message: &str) -> Origin {
    match plan.drift_repair || stored_messages::is_drift_repair(message) {
        true => Origin::DriftRepair,
        false => Origin::Edit,
    }
}

/// The topics of `status.topicOwners`, each as kept for its recorded owner, those whose deletion is pending, and
/// those of KafkaTopics whose readers are remembered.
pub(super) fn all_of_cluster(status: &KafkaClusterStatus) -> BTreeMap<String, TopicRecord> {
    let topics = status.topic_owners.keys().chain(status.pending_deletions.keys());
    topics
        .chain(status.topic_readers.keys())
        .map(|topic| (topic.clone(), restore_record(status, topic)))
        .collect()
}

/// The record that a KafkaCluster's status holds for this topic.
pub(super) fn restore_record(status: &KafkaClusterStatus, topic: &str) -> TopicRecord {
    let deletion = status.pending_deletions.get(topic);
    deletion.and_then(pending_deletions::restored).unwrap_or_else(|| {
        let owner = status
            .topic_owners
            .get(topic)
            .and_then(|owner| owner.split_once('/'));
        let readers = status.topic_readers.get(topic).and_then(|stored| {
            let read = serde_json::from_value(stored.clone());
            read.inspect_err(
                |error| tracing::warn!(topic, %error, "cannot read status.topicReaders of a KafkaCluster"),
            )
            .ok()
        });
        StoredTopic {
            retained_for: owner.map(|(namespace, name)| Owner {
                uid: String::new(),
                namespace: namespace.to_owned(),
                name: name.to_owned(),
            }),
            remembered: Remembered {
                min_age_ms: status.topic_min_ages.get(topic).copied(),
                ..readers.map(positions).unwrap_or_default()
            },
            ..StoredTopic::default()
        }
        .into()
    })
}

pub(super) fn positions(all: Remembered) -> Remembered {
    Remembered::default().with_positions_of(all)
}

#[cfg(test)]
mod tests {
    use super::*;
    use tidemark_resource::bounded::Bounded;

    fn us() -> Owner {
        serde_json::from_value(json!({"uid": "1", "namespace": "shop", "name": "orders"})).unwrap()
    }

    fn topic(status: &Value) -> Topic {
        let topic = json!({
            "apiVersion": "tidemark.dev/v1alpha1",
            "kind": "Topic",
            "metadata": {"name": "orders", "namespace": "shop", "uid": "1", "generation": 1},
            "spec": {"config": {"retention.ms": "7d"}, "readers": {"required": ["billing"]}},
            "status": status,
        });
        serde_json::from_str::<Bounded<Topic>>(&topic.to_string())
            .unwrap()
            .0
    }

    #[test]
    fn the_stored_fields_of_a_status_come_back_from_its_record() {
        let intent = tidemark_core::write_intent::WriteIntent {
            after: [("retention.ms".to_owned(), "1000".to_owned())].into(),
            ..Default::default()
        };
        let status = json!({
            "ownedKeys": ["retention.ms"],
            "clampedFrom": {"retention.ms": "2592000000"},
            "note": intent,
            "remembered": {"declaredTopicId": "id", "minAgeMs": 60_000, "wasCompacted": true},
        });
        let record = of_topic(&topic(&status), &us());
        assert_eq!(Value::from_iter(topic_fields(&record)), status);
        assert_eq!(record.owner(), Some(&us()));
        assert_eq!(record.policy().readers.required, ["billing"]);
    }

    #[test]
    fn a_repair_is_known_by_its_field_or_by_the_words_of_an_earlier_release() {
        for (plan, message, origin) in [
            (
                json!({"driftRepair": true}),
                "in other words",
                Origin::DriftRepair,
            ),
            (
                json!({}),
                "Drift: retention.ms is 30d, declared 7d",
                Origin::DriftRepair,
            ),
            (json!({}), "retention.ms 30d → 7d blocked", Origin::Edit),
        ] {
            let condition = json!({
                "type": RETENTION_APPLIED,
                "status": "False",
                "reason": "SlowReader",
                "message": message,
                "observedGeneration": 1,
                "lastTransitionTime": "2020-01-01T00:00:00Z",
            });
            let status = json!({"observedGeneration": 1, "plan": plan, "conditions": [condition]});
            let record = of_topic(&topic(&status), &us());
            assert_eq!(
                StoredTopic::from(&record).pending.unwrap().origin(),
                origin,
                "{message}"
            );
        }
    }

    #[test]
    fn only_a_stored_field_makes_a_record_unreadable() {
        assert!(is_unreadable(&topic(&json!({"remembered": 7}))));
        assert!(!is_unreadable(&topic(
            &json!({"partitions": "status.note is quoted"})
        )));
    }
}
