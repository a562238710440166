//! `status.pendingDeletions` of a KafkaCluster: what is stored of a topic whose Topic is gone, until it goes too.
use std::collections::BTreeMap;
use std::sync::Arc;

use k8s_openapi::api::core::v1::ObjectReference;
use k8s_openapi::jiff::Timestamp;
use kube::Resource as _;
use serde_json::json;
use tidemark_core::contract::Owner;
use tidemark_core::keys::effects::{KeyEffect, effect};
use tidemark_core::remembered::Remembered;
use tidemark_kafka::{NotDurable, StoredTopic, TopicRecord};
use tidemark_resource::kafka_cluster::{KafkaCluster, PendingDeletion};

use crate::api_server::publisher::deleted_topic;
use crate::events::TopicEvent;

/// Bytes of all of them at most. A resource may have 1.5 MiB, and a field with more values could not be read back.
const MAX_BYTES: usize = 448 << 10;

/// The record of a topic whose deletion is pending.
pub(super) fn stored(record: &TopicRecord) -> Option<PendingDeletion> {
    let due = Timestamp::from_millisecond(record.deletion_due_ms()?).ok()?;
    let owner = record.former_owner()?;
    let mut remembered = record.remembered().clone();
    // All records share one status, and `readers` has the `minAge`.
    remembered.min_age_ms = None;
    Arc::make_mut(&mut remembered.defaults).retain(|key, _| effect(key) == Some(KeyEffect::Segments));
    Some(PendingDeletion {
        owner: owner.qualified_name(),
        uid: owner.uid.clone(),
        due_time: due.to_string(),
        readers: json!(record.policy().readers),
        remembered: json!(remembered),
    })
}

/// `None` unless all of the record is understood and it names one very topic. Without it, the topic stays.
pub(super) fn restored(stored: &PendingDeletion) -> Option<TopicRecord> {
    let (namespace, name) = stored.owner.split_once('/')?;
    let remembered: Remembered = serde_json::from_value(stored.remembered.clone()).ok()?;
    remembered.declared_topic_id.as_ref()?;
    Some(
        StoredTopic {
            retained_for: Some(Owner {
                uid: stored.uid.clone(),
                namespace: namespace.to_owned(),
                name: name.to_owned(),
            }),
            deletion_due_ms: Some(stored.due_time.parse::<Timestamp>().ok()?.as_millisecond()),
            readers: serde_json::from_value(stored.readers.clone()).ok()?,
            remembered,
            ..StoredTopic::default()
        }
        .into(),
    )
}

/// Replaces the record of a topic; `None` is none.
///
/// # Errors
/// It does not fit.
pub(super) fn set(
    all: &mut BTreeMap<String, PendingDeletion>,
    topic: &str,
    record: Option<PendingDeletion>,
) -> Result<(), NotDurable> {
    let Some(record) = record else {
        all.remove(topic);
        return Ok(());
    };
    all.insert(topic.to_owned(), record);
    if serde_json::to_vec(all).is_ok_and(|text| text.len() <= MAX_BYTES) {
        return Ok(());
    }
    Err(NotDurable(format!(
        "status.pendingDeletions of the KafkaCluster would have more than {} KiB; wait until other deletions have \
         ended, or set spec.deletionPolicy to Retain",
        MAX_BYTES >> 10
    )))
}

/// Returns the events about the pending deletions that end with `cluster`, each with the resource that it is about.
pub(super) fn cancelled_with(cluster: &KafkaCluster) -> Vec<(ObjectReference, TopicEvent)> {
    let mut events = Vec::new();
    for (topic, record) in cluster.status.iter().flat_map(|status| &status.pending_deletions) {
        let note = format!(
            "topic {topic} stays on the Kafka cluster: its deletion, due at {}, is cancelled because KafkaCluster {} \
             was deleted or is no longer watched. To delete the topic, declare it and delete its Topic again",
            record.due_time,
            cluster.qualified_name()
        );
        let event = TopicEvent::warning("DeletionCancelled", "Delete", &note);
        let former = restored(record).and_then(|record| record.former_owner().cloned());
        let resources = former
            .map(deleted_topic)
            .into_iter()
            .chain([cluster.object_ref(&())]);
        events.extend(resources.map(|resource| (resource, event.clone())));
    }
    events
}

#[cfg(test)]
mod tests {
    use super::*;

    fn record() -> PendingDeletion {
        let mut original = StoredTopic {
            retained_for: serde_json::from_value(json!({"uid": "1", "namespace": "shop", "name": "orders"}))
                .unwrap(),
            deletion_due_ms: Some(1_800_000_000_123),
            ..StoredTopic::default()
        };
        original.readers.required = vec!["billing".to_owned()];
        original.remembered.declared_topic_id = Some("id".to_owned());
        let original = original.into();
        let record = stored(&original).unwrap();
        assert_eq!(restored(&record), Some(original));
        record
    }

    #[test]
    fn a_record_that_is_not_understood_deletes_nothing() {
        for (field, value) in [
            ("dueTime", json!("soon")),
            ("readers", json!({"ofALaterRelease": true})),
            ("remembered", json!({})),
            ("owner", json!("orders")),
        ] {
            let mut spoilt = json!(record());
            spoilt[field] = value;
            assert_eq!(
                restored(&serde_json::from_value(spoilt).unwrap()),
                None,
                "{field}"
            );
        }
    }

    #[test]
    fn a_thousand_fit_and_one_can_always_be_removed() {
        let many = |count| {
            (0..count)
                .map(|number| (format!("topic-{number}"), record()))
                .collect()
        };
        assert_eq!(set(&mut many(1_000), "orders", Some(record())), Ok(()));
        assert!(set(&mut many(5_000), "orders", Some(record())).is_err());
        assert_eq!(set(&mut many(5_000), "topic-0", None), Ok(()));
    }
}
