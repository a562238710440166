//! Writes the annotations and events of KafkaTopics.
use futures::{Stream, StreamExt as _};
use k8s_openapi::api::core::v1::ObjectReference;
use kube::api::{DynamicObject, Patch};
use kube::{Client, ResourceExt as _};
use serde_json::{Value, json};
use tidemark_resource::patch_params;
use tidemark_resource::strimzi::hold::{Annotations, HOLD_ANNOTATIONS};

use crate::api_error;
use crate::api_server::publisher::EventPublisher;
use crate::events::TopicEvent;
use crate::metrics::OperatorMetrics;
use crate::strimzi::api;
use crate::strimzi::reports::StatusEdit;

const MAX_CONCURRENT_KAFKA_TOPICS: usize = 8;

pub(crate) struct KafkaTopicWriter {
    client: Client,
    metrics: OperatorMetrics,
    pub events: EventPublisher,
}

impl KafkaTopicWriter {
    pub(crate) fn new(client: Client, metrics: OperatorMetrics) -> Self {
        let instance = std::env::var("HOSTNAME").ok().filter(|name| !name.is_empty());
        Self {
            events: EventPublisher::new(client.clone(), instance, metrics.clone()),
            client,
            metrics,
        }
    }

    pub(super) fn client(&self) -> &Client {
        &self.client
    }

    /// Writes the annotations of a hold, unless the object was edited since it was listed.
    pub(super) async fn write_hold(
        &self,
        object: &DynamicObject,
        annotations: &Annotations,
    ) -> Option<DynamicObject> {
        let ours = HOLD_ANNOTATIONS.map(|name| (name.to_owned(), json!(annotations.get(name))));
        self.patch(object, Value::from_iter(ours)).await
    }

    /// Writes annotations that report a state, and emits their events if that succeeds.
    pub(super) async fn write_state(&self, object: &DynamicObject, edits: Vec<StatusEdit>) {
        let annotations = edits.iter().map(|edit| (edit.name.to_owned(), json!(edit.value)));
        if self.patch(object, annotations.collect()).await.is_none() {
            return;
        }
        for event in edits.into_iter().filter_map(|edit| edit.event) {
            self.publish(object, &event).await;
        }
    }

    /// Merges annotations into the version that was listed.
    async fn patch(&self, object: &DynamicObject, annotations: Value) -> Option<DynamicObject> {
        let metadata = json!({"resourceVersion": object.resource_version(), "annotations": annotations});
        let parameters = patch_params();
        let (api, patch) = (
            api::api_of(&self.client, object),
            Patch::Merge(json!({"metadata": metadata})),
        );
        let written = api.patch(&object.name_any(), &parameters, &patch).await;
        self.metrics.request("hold", written.is_ok());
        match written {
            Ok(written) => return Some(written.0),
            // The next poll has the newer version, and the status of the KafkaCluster names a missing right.
            Err(kube::Error::Api(answer)) if [403, 409].contains(&answer.code) => {}
            Err(error) => tracing::warn!(
                error = api_error::describe(&error),
                "cannot annotate a KafkaTopic"
            ),
        }
        None
    }

    pub(super) async fn publish(&self, object: &DynamicObject, event: &TopicEvent) {
        self.events.publish_about(&reference(object), event).await;
    }
}

pub(super) fn reference(object: &DynamicObject) -> ObjectReference {
    let types = object.types.clone().unwrap_or_default();
    ObjectReference {
        api_version: Some(types.api_version),
        kind: Some(types.kind),
        namespace: object.namespace(),
        name: object.metadata.name.clone(),
        uid: object.uid(),
        ..ObjectReference::default()
    }
}

/// Runs the checks or writes of several KafkaTopics, a bounded number at a time.
pub(super) fn concurrently<F: Future>(tasks: Vec<F>) -> impl Stream<Item = F::Output> + Unpin {
    futures::stream::iter(tasks).buffer_unordered(MAX_CONCURRENT_KAFKA_TOPICS)
}
