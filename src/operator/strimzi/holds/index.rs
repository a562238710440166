//! Lists the KafkaTopics that a KafkaCluster guards, and keeps the list for other tasks than its worker.
use std::collections::BTreeMap;
use std::sync::Arc;

use k8s_openapi::api::core::v1::ObjectReference;
use kube::ResourceExt as _;
use parking_lot::Mutex;
use tidemark_core::contract::{EngineEvent, EventKind, NotApplied};
use tidemark_core::reason::Reason;
use tidemark_resource::kafka_cluster::KafkaCluster;
use tidemark_resource::strimzi::kafka_topic::CLUSTER_LABEL;
use tidemark_resource::strimzi::spec::KafkaTopicScope;

use super::writer::{KafkaTopicWriter, reference};
use crate::strimzi::api;
use crate::strimzi::listed::ListedKafkaTopics;
use crate::strimzi::watch::{KafkaTopicWatches, KafkaTopics};
use crate::{api_error, events};

/// The KafkaTopics of one KafkaCluster, as the last poll listed them.
pub(crate) struct KafkaTopicIndex {
    writer: Arc<KafkaTopicWriter>,
    last: Mutex<LastList>,
}

#[derive(Default)]
struct LastList {
    /// The KafkaTopics of the namespace that is guarded, once they have been listed.
    kafka_topics: Option<KafkaTopics>,
    /// By topic, the resource that its events are about.
    resources: BTreeMap<String, ObjectReference>,
}

impl KafkaTopicIndex {
    pub(super) fn new(writer: Arc<KafkaTopicWriter>) -> Self {
        Self {
            writer,
            last: Mutex::default(),
        }
    }

    pub(crate) fn kafka_topics(&self) -> Option<KafkaTopics> {
        self.last.lock().kafka_topics.clone()
    }

    /// The KafkaTopics of the `scope` that `cluster` guards; none without one.
    pub(crate) async fn list(
        &self,
        cluster: &KafkaCluster,
        scope: Option<&KafkaTopicScope>,
        watches: &mut KafkaTopicWatches,
    ) -> Result<ListedKafkaTopics, NotApplied> {
        let mut objects = Vec::new();
        if let Some(scope) = scope {
            let found = watches
                .get(Some(&scope.namespace))
                .await
                .map_err(|error| match error {
                    kube::Error::Api(answer) if answer.code == 403 => api::denied("list", &scope.namespace),
                    error => NotApplied::new(
                        Reason::Progressing,
                        format!("cannot list the KafkaTopics: {}", api_error::describe(&error)),
                    ),
                })?;
            objects = found.all();
            objects.retain(|object| object.labels().get(CLUSTER_LABEL) == Some(&scope.kafka));
            self.last.lock().kafka_topics = Some(found);
        }
        let listed = ListedKafkaTopics::from_objects(objects, cluster);
        let reported = listed.reported.iter();
        self.last.lock().resources = reported
            .filter_map(|(object, topic)| Some((topic.clone()?, reference(object))))
            .collect();
        Ok(listed)
    }

    /// Emits an event of the cluster on the KafkaTopic of its topic.
    pub(crate) async fn report(&self, event: &EngineEvent) {
        let resource = self.last.lock().resources.get(&event.topic).cloned();
        let (Some(resource), Some(mut reported)) = (resource, events::of_engine(event)) else {
            return;
        };
        if event.kind == EventKind::HeadroomLow {
            reported.reason = "HeadroomLow";
        }
        self.writer.events.publish_about(&resource, &reported).await;
    }
}
