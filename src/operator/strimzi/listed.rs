//! What one list of KafkaTopics asks of the guard. Pure.
use std::collections::{HashMap, HashSet};
use std::sync::Arc;

use kube::ResourceExt as _;
use kube::api::DynamicObject;
use tidemark_core::contract::Verdict;
use tidemark_core::text;
use tidemark_resource::kafka_cluster::KafkaCluster;
use tidemark_resource::strimzi::hold::{HELD, Pause};
use tidemark_resource::strimzi::is_managed;
use tidemark_resource::strimzi::kafka_topic::StrimziTopic;

use super::{check, duplicates, reports};
use crate::backend::kafka::{HeldTopic, WatchedTopics};

/// The KafkaTopics that a KafkaCluster guards.
#[derive(Default)]
pub(crate) struct ListedKafkaTopics {
    /// The topics of the valid KafkaTopics.
    pub watched: WatchedTopics,
    /// The KafkaTopics that Strimzi manages, valid or not.
    pub managed: Vec<Arc<DynamicObject>>,
    /// The KafkaTopics that are held, or are duplicates and have to be.
    pub held: Vec<Hold>,
    /// The KafkaTopics whose spec Strimzi is about to apply, each as it was read, or with its errors.
    pub unapplied: Vec<(Arc<DynamicObject>, Result<StrimziTopic, check::InvalidKafkaTopic>)>,
    /// Each KafkaTopic with its topic, if its state is to be written on it.
    pub reported: Vec<(Arc<DynamicObject>, Option<String>)>,
}

pub(crate) struct Hold {
    pub object: Arc<DynamicObject>,
    pub read: StrimziTopic,
    /// The verdict on a duplicate.
    pub conflict: Option<Verdict>,
}

impl ListedKafkaTopics {
    /// For the metrics.
    pub(crate) fn holds(&self) -> Vec<HeldTopic> {
        let held = self.managed.iter().filter(|object| is_held(object));
        held.map(|object| HeldTopic {
            topic: duplicates::topic_name(object).to_owned(),
            resource: format!("{}/{}", object.namespace().unwrap_or_default(), object.name_any()),
            reason: text::truncated(object.annotations().get(HELD).map_or("", String::as_str), 64),
        })
        .collect()
    }

    pub(crate) fn from_objects(mut objects: Vec<Arc<DynamicObject>>, cluster: &KafkaCluster) -> Self {
        // Strimzi applies the oldest of duplicate KafkaTopics.
        objects.sort_by_key(|object| std::cmp::Reverse(object.creation_timestamp()));
        let mut listed = Self::default();
        let mut same_topic: HashMap<&str, Vec<&DynamicObject>> = HashMap::new();
        for object in objects.iter().filter(|object| is_managed(&object.metadata)) {
            same_topic
                .entry(duplicates::topic_name(object))
                .or_default()
                .push(object);
            listed.managed.push(Arc::clone(object));
        }
        let mut applied = HashSet::new();
        for object in &objects {
            let read = check::read(object, cluster);
            if is_unapplied(object) {
                listed.unapplied.push((Arc::clone(object), read.clone()));
            }
            let Some(read) = read.ok().filter(|read| read.handling.is_managed) else {
                listed.reported.push((Arc::clone(object), None));
                continue;
            };
            let topic = read.handling.topic_name.clone();
            let same_topic = same_topic.get(topic.as_str()).map_or(&[][..], Vec::as_slice);
            let conflict = duplicates::verdict(object, same_topic.iter().copied());
            listed.reported.push((Arc::clone(object), Some(topic.clone())));
            let watched = listed.watched.entry(topic.clone()).or_default();
            reports::declare(watched, object, &read, same_topic.len() > 1);
            if let Some(stored) = reports::remembered(object) {
                watched.remembered = stored;
            }
            if conflict.is_none() {
                if Pause::from_annotations(object.annotations()) == Pause::None {
                    watched.admitted = Some(read.desired.config.clone());
                    if !is_unapplied(object) {
                        let acceptances = &mut watched.remembered.acceptances;
                        acceptances.declare(read.desired.accept_loss.as_deref());
                        acceptances.spend();
                    }
                }
                watched.policy.readers = read.desired.readers.clone();
                applied.insert(topic);
            }
            let must_wait = conflict.is_some()
                && !read.handling.is_paused
                && object.metadata.deletion_timestamp.is_none();
            if is_held(object) || must_wait {
                let (object, mut read) = (Arc::clone(object), read);
                check::continue_hold(&mut read, &object);
                listed.held.push(Hold {
                    object,
                    read,
                    conflict,
                });
            }
        }
        // A duplicate does not stand in for an invalid original.
        listed.watched.retain(|topic, _| applied.contains(topic));
        listed
    }
}

pub(crate) fn is_held(object: &DynamicObject) -> bool {
    Pause::from_annotations(object.annotations()) == Pause::Hold
}

/// The last generation that Strimzi has reconciled; `None` of a KafkaTopic that is new, or was restored from Git.
pub(crate) fn observed_generation(object: &DynamicObject) -> Option<i64> {
    let observed = object.data.pointer("/status/observedGeneration")?.as_i64();
    observed.filter(|generation| *generation > 0)
}

/// Whether Strimzi is to apply this spec, and by its status has not yet.
fn is_unapplied(object: &DynamicObject) -> bool {
    let conditions = object
        .data
        .pointer("/status/conditions")
        .and_then(|all| all.as_array());
    let was_left_alone = conditions.into_iter().flatten().any(|condition| {
        matches!(
            condition["type"].as_str(),
            Some("ReconciliationPaused" | "Unmanaged")
        )
    });
    is_managed(&object.metadata)
        && Pause::from_annotations(object.annotations()) == Pause::None
        && object.metadata.deletion_timestamp.is_none()
        && (was_left_alone || observed_generation(object) != object.metadata.generation)
}
