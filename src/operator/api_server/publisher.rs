//! Kubernetes events about Topics and KafkaTopics.
use std::collections::HashMap;
use std::time::{Duration, Instant};

use k8s_openapi::api::core::v1::ObjectReference;
use kube::runtime::events::{Event, EventType, Recorder, Reporter};
use kube::{Client, Resource as _};
use parking_lot::Mutex;
use tidemark_core::contract::Owner;
use tidemark_resource::MANAGER;
use tidemark_resource::topic::{Topic, TopicSpec};

use crate::api_error;
use crate::events::TopicEvent;
use crate::metrics::OperatorMetrics;

/// How long an event that is repeated is counted on the first one, as `kubectl` and the API server's own
/// components do.
const SERIES: Duration = Duration::from_secs(360);

/// The events that can be repeated as a series. Each takes several KiB, and an outage causes one for every Topic.
const MAX_SERIES: usize = 256;

/// Publishes events. One that is repeated word for word is a series; one with another text is another event,
/// whose note has to be read: a [`Recorder`] counts it on the first and keeps that one's note, so each note
/// has a recorder of its own.
pub(crate) struct EventPublisher {
    client: Client,
    reporter: Reporter,
    metrics: OperatorMetrics,
    /// By the resource's uid and the reason.
    published: Mutex<HashMap<(String, &'static str), Published>>,
}

struct Published {
    note: String,
    recorder: Recorder,
    at: Instant,
}

impl EventPublisher {
    /// `instance` names this process in its events.
    pub fn new(client: Client, instance: Option<String>, metrics: OperatorMetrics) -> Self {
        let controller = MANAGER.to_owned();
        Self {
            client,
            reporter: Reporter { controller, instance },
            metrics,
            published: Mutex::default(),
        }
    }

    /// Publishes an event. In a namespace that is being deleted that is forbidden, and nothing depends on it.
    pub async fn publish(&self, topic: &Topic, event: &TopicEvent) {
        let note = topic.without_name(event.brief.as_ref().unwrap_or(&event.note));
        self.send(&topic.object_ref(&()), event, note).await;
    }

    /// Publishes an event about any resource, with its whole note.
    pub(crate) async fn publish_about(&self, resource: &ObjectReference, event: &TopicEvent) {
        self.send(resource, event, &event.note).await;
    }

    async fn send(&self, resource: &ObjectReference, event: &TopicEvent, note: &str) {
        let body = Event {
            type_: if event.warning {
                EventType::Warning
            } else {
                EventType::Normal
            },
            reason: event.reason.to_owned(),
            note: Some(note.to_owned()),
            action: event.action.to_owned(),
            secondary: None,
        };
        let recorder = self.recorder(resource, event.reason, note);
        let published = recorder.publish(&body, resource).await;
        self.metrics.request("event", published.is_ok());
        if let Err(error) = published {
            tracing::debug!(
                error = api_error::describe(&error),
                reason = event.reason,
                "cannot publish event"
            );
        }
    }

    fn recorder(&self, resource: &ObjectReference, reason: &'static str, note: &str) -> Recorder {
        let key = (resource.uid.clone().unwrap_or_default(), reason);
        let mut published = self.published.lock();
        let recorder = match published.get(&key) {
            Some(before) if before.note == note => before.recorder.clone(),
            _ => Recorder::new(self.client.clone(), self.reporter.clone()),
        };
        let now = Published {
            note: note.to_owned(),
            recorder: recorder.clone(),
            at: Instant::now(),
        };
        published.insert(key, now);
        if published.len() > MAX_SERIES {
            let oldest = published.values().map(|published| published.at).min();
            published.retain(|_, published| Some(published.at) != oldest);
        }
        recorder
    }

    /// Forgets events that are too old to be repeated.
    pub(crate) fn forget_old(&self) {
        self.published
            .lock()
            .retain(|_, published| published.at.elapsed() < SERIES);
    }
}

/// Returns the reference for an event about a Topic that no longer exists.
pub(crate) fn deleted_topic(owner: Owner) -> ObjectReference {
    ObjectReference {
        namespace: Some(owner.namespace),
        uid: Some(owner.uid),
        ..Topic::new(&owner.name, TopicSpec::default()).object_ref(&())
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use axum::Json;
    use axum::extract::Request;
    use axum::response::IntoResponse as _;
    use http_body_util::BodyExt as _;
    use serde_json::Value;

    use super::*;

    /// `POST NOTE` or `PATCH NOTE xCOUNT` of each event that an API server gets.
    async fn server(heard: Arc<Mutex<Vec<String>>>) -> Client {
        let answer = move |request: Request| {
            let heard = Arc::clone(&heard);
            async move {
                let method = request.method().clone();
                let body = request.into_body().collect().await.expect("a body").to_bytes();
                let event: Value = serde_json::from_slice(&body).expect("JSON");
                let note = event["note"].as_str().unwrap_or_default();
                let count = &event["series"]["count"];
                heard.lock().push(if count.is_null() {
                    format!("{method} {note}")
                } else {
                    format!("{method} {note} x{count}")
                });
                Json(event).into_response()
            }
        };
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0")
            .await
            .expect("a port");
        let url = format!("http://{}", listener.local_addr().expect("bound"));
        tokio::spawn(async move { axum::serve(listener, axum::Router::new().fallback(answer)).await });
        let config = kube::Config::new(url.parse().expect("an URL"));
        Client::try_from(config).expect("a client")
    }

    #[tokio::test]
    async fn an_event_that_says_something_else_is_not_counted_on_the_first() {
        let heard = Arc::new(Mutex::default());
        let events = EventPublisher::new(server(Arc::clone(&heard)).await, None, OperatorMetrics::new());
        let topic: Topic = serde_json::from_value(serde_json::json!({
            "apiVersion": "tidemark.dev/v1alpha1", "kind": "Topic",
            "metadata": {"name": "orders", "namespace": "shop", "uid": "u1"}, "spec": {},
        }))
        .expect("a Topic");
        for note in ["35 records", "25 records", "25 records"] {
            let event = TopicEvent::warning("Refused", "Apply", note);
            events.publish(&topic, &event).await;
        }
        let wanted = ["POST 35 records", "POST 25 records", "PATCH 25 records x2"];
        assert_eq!(*heard.lock(), wanted);
    }
}
