//! Reports the state of trim, `minAge` and `maxAge` on KafkaTopics, and stores there what is remembered of their readers.
use std::collections::HashMap;
use std::sync::Arc;

use futures::StreamExt as _;
use kube::ResourceExt as _;
use kube::api::DynamicObject;
use tidemark_core::decision::shorter_min_age;
use tidemark_core::remembered::Remembered;
use tidemark_resource::strimzi::is_managed;

use super::writer::{KafkaTopicWriter, concurrently};
use crate::backend::kafka::WatchedTopic;
use crate::events;
use crate::strimzi::listed::ListedKafkaTopics;
use crate::strimzi::live_topics::{ClusterAccess, GuardedCluster};
use crate::strimzi::reports;

/// What is remembered of a topic, if the list has found an acceptance spent that its KafkaTopic has yet to store.
fn with_new_acceptance(object: &DynamicObject, watched: &WatchedTopic) -> Option<Remembered> {
    let is_stored =
        || reports::remembered(object).is_some_and(|one| one.acceptances == watched.remembered.acceptances);
    (!watched.remembered.acceptances.is_empty() && !is_stored()).then(|| watched.remembered.clone())
}

pub(crate) struct StateReporter {
    writer: Arc<KafkaTopicWriter>,
    /// By topic, the `minAge` that it had when a KafkaTopic last declared it, ms.
    min_ages: HashMap<String, Option<i64>>,
}

impl StateReporter {
    pub(super) fn new(writer: Arc<KafkaTopicWriter>) -> Self {
        Self {
            writer,
            min_ages: HashMap::new(),
        }
    }

    /// Writes the state of trim and `maxAge` on each KafkaTopic where it differs, with an event for a new reason, and
    /// what is remembered of its topic.
    pub(crate) async fn report(&mut self, listed: &ListedKafkaTopics, access: &ClusterAccess) {
        let Ok(GuardedCluster { storage, .. }) = access else {
            return;
        };
        self.report_min_ages(listed).await;
        let mut writes = Vec::new();
        for (object, topic) in &listed.reported {
            let watched = topic
                .as_ref()
                .and_then(|topic| listed.watched.get_key_value(topic));
            let declares = watched
                .filter(|(_, watched)| watched.policy.trim.is_some() || watched.policy.max_age_ms.is_some());
            let report = declares.map(|(topic, watched)| {
                let mut report = storage.trim_and_max_age(topic);
                reports::note_memory(&mut report, watched);
                report
            });
            let mut edits = reports::status_edits(object, &report.unwrap_or_default());
            let remembered = match topic {
                Some(topic) => storage
                    .to_remember(topic)
                    .or_else(|| with_new_acceptance(object, watched?.1))
                    .filter(|_| !reports::has_unreadable_memory(object)),
                None if is_managed(&object.metadata) => None,
                None => Some(Remembered::default()),
            };
            let edit = remembered.map(reports::remembering);
            edits.extend(edit.filter(|edit| edit.value.as_ref() != object.annotations().get(edit.name)));
            if !edits.is_empty() {
                writes.push(self.writer.write_state(object, edits));
            }
        }
        concurrently(writes).count().await;
    }

    /// Emits an event for each topic whose `minAge` is shorter than at the poll before, or else than is stored.
    async fn report_min_ages(&mut self, listed: &ListedKafkaTopics) {
        for (object, topic) in &listed.reported {
            let Some((topic, watched)) = topic
                .as_ref()
                .and_then(|topic| listed.watched.get_key_value(topic))
            else {
                continue;
            };
            let (policy, stored_ms) = (&watched.policy.readers, watched.remembered.min_age_ms);
            let former_ms = self.min_ages.get(topic).copied().unwrap_or(stored_ms);
            if former_ms.or(policy.min_age_ms).is_some() {
                self.min_ages.insert(topic.clone(), policy.min_age_ms);
            }
            if let Some(warning) = shorter_min_age(former_ms, policy.min_age_ms) {
                self.writer
                    .publish(object, &events::min_age_weakened(&warning.to_string()))
                    .await;
            }
        }
    }
}
