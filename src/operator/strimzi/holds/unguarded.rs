//! Tidies up the KafkaTopics that no KafkaCluster guards any more.
use std::sync::Arc;

use tidemark_resource::strimzi::hold;
use tidemark_resource::strimzi::spec::KafkaTopicScope;
use tokio::sync::watch;

use super::writer::KafkaTopicWriter;
use crate::api_error;
use crate::backend::kafka::{POLL_INTERVAL, TrimAndMaxAge};
use crate::events::TopicEvent;
use crate::strimzi::guards::Guards;
use crate::strimzi::listed::is_held;
use crate::strimzi::{api, reports};

/// Reports on the KafkaTopics that have lost their guard, and removes the conditions that nothing renews any more.
/// Holds stay, and so does what is remembered of readers: the next guard goes on with both.
pub(crate) async fn leave_unguarded(
    writer: &KafkaTopicWriter,
    scope: &KafkaTopicScope,
    guards: watch::Receiver<Option<Arc<Guards>>>,
) {
    let is_unguarded = || {
        guards
            .borrow()
            .as_ref()
            .is_some_and(|guards| guards.cluster_for(scope).is_none())
    };
    let mut is_reported = false;
    while is_unguarded() {
        let objects = match api::kafka_topics_of(writer.client(), scope).await {
            Ok(objects) => objects,
            Err(error) => {
                return tracing::warn!(
                    error = api_error::describe(&error),
                    "cannot list the KafkaTopics that have lost their guard"
                );
            }
        };
        // The last poll of the guard may still write, so there is always a second list.
        let mut is_done = is_reported;
        for object in &objects {
            if is_held(object) && !is_reported {
                writer
                    .publish(object, &TopicEvent::warning("Held", "Apply", hold::UNGUARDED))
                    .await;
            }
            let edits = reports::status_edits(object, &TrimAndMaxAge::default());
            if !edits.is_empty() {
                writer.write_state(object, edits).await;
                is_done = false;
            }
        }
        if is_done {
            return;
        }
        is_reported = true;
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}
