//! Puts woken Topics into the work queue, and runs their reconciliations.
use std::sync::Arc;

use futures::{Stream, StreamExt as _};
use kube::runtime::reflector::ObjectRef;
use tidemark_core::contract::ValueSource;
use tidemark_core::keys::effects::only_raises;
use tidemark_core::storage::Backend;
use tidemark_resource::topic::Topic;
use tidemark_resource::{desired, owner};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep_until};
use tracing::Instrument as _;

use super::work_queue::{Lane, Priority};
use super::{Context, reconcile};
use crate::cluster::TopicBackend;

/// Reconciles the Topics that are `woken` or due, until the context stops. Reconciliations that have begun are then
/// finished; they are aborted if this future is dropped.
pub(super) async fn run<S: Backend>(
    mut woken: impl Stream<Item = ObjectRef<Topic>> + Unpin,
    context: &Arc<Context<S>>,
) {
    let mut running = JoinSet::new();
    while !context.stop.is_cancelled() {
        let started = Vec::from_iter(std::iter::from_fn(|| context.queue.lock().start()));
        for topic in started {
            let span = tracing::info_span!("reconciling object", "object.ref" = %topic);
            let context = Arc::clone(context);
            let reconciliation = async move {
                let requeue = reconcile(&topic, &context).await;
                (topic, requeue)
            };
            running.spawn(reconciliation.instrument(span));
        }
        let due = context.queue.lock().next_due();
        tokio::select! {
            () = context.stop.cancelled() => {}
            Some(topic) = woken.next() => enqueue(context, topic, priority_of_edit),
            () = sleep_until(due.unwrap_or_else(Instant::now)), if due.is_some() => {
                let topic = context.queue.lock().pop_due();
                // A raise that keeps failing must not hold up the other Topics.
                topic.into_iter().for_each(|topic| enqueue(context, topic, |_| Priority::Routine));
            }
            Some(ended) = running.join_next() => match ended.map_err(|error| error.try_into_panic()) {
                Ok((topic, requeue)) => context.queue.lock().finish(topic, requeue),
                Err(Ok(panic)) => std::panic::resume_unwind(panic),
                // The runtime is shutting down.
                Err(Err(_cancelled)) => return,
            },
        }
        // One event can wake every Topic.
        tokio::task::coop::consume_budget().await;
    }
    while running.join_next().await.is_some() {}
}

fn enqueue<S>(context: &Context<S>, reference: ObjectRef<Topic>, priority: fn(&Topic) -> Priority) {
    let Some(topic) = context.watched(&reference) else {
        return;
    };
    let (lane, priority) = match (context.clusters.backend_of(&topic), topic.cluster()) {
        (TopicBackend::Cluster(_), Some(cluster)) => (Lane::Cluster(cluster), priority(&topic)),
        (TopicBackend::Engine, _) => (Lane::Default, priority(&topic)),
        _ => (Lane::Default, Priority::Routine),
    };
    context.queue.lock().push(reference, lane, priority);
}

/// Compares an edit with the settings that the status shows. That decides only the order: the guard checks the edit
/// whatever its priority.
fn priority_of_edit(topic: &Topic) -> Priority {
    let in_force = topic.status.as_ref().and_then(|status| status.in_force.as_ref());
    let Some(in_force) = in_force.filter(|_| topic.is_edited()) else {
        return Priority::Routine;
    };
    let Ok(desired) = desired::checked(topic, owner(topic)) else {
        return Priority::Routine;
    };
    let before = in_force.config.iter();
    let before = before
        .filter(|(key, found)| {
            found.source == ValueSource::Topic || desired.config.contains_key(key.as_str())
        })
        .map(|(key, found)| (key.clone(), found.value.clone()));
    match only_raises(&before.collect(), &desired.config) {
        true => Priority::Raise,
        false => Priority::Routine,
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    #[test]
    fn only_an_edit_that_lowers_nothing_goes_first() {
        let priority = |generation: i64, config: Value| {
            let topic = json!({
                "apiVersion": "tidemark.dev/v1alpha1", "kind": "Topic",
                "metadata": {"name": "orders", "namespace": "shop", "generation": generation},
                "spec": {"config": config},
                "status": {"observedGeneration": 1, "inForce": {"config": {
                    "retention.ms": {"value": "604800000", "source": ValueSource::Topic},
                    "retention.bytes": {"value": "-1", "source": ValueSource::Default},
                }}},
            });
            priority_of_edit(&serde_json::from_value(topic).unwrap())
        };
        assert_eq!(priority(2, json!({"retention.ms": "30d"})), Priority::Raise);
        assert_eq!(priority(2, json!({"retention.ms": "7d"})), Priority::Raise);
        assert_eq!(priority(1, json!({"retention.ms": "7d"})), Priority::Routine);
        for lowered in [
            json!({"retention.ms": "5d"}),
            json!({"retention.ms": "30d", "retention.bytes": "1Gi"}),
            json!({}),
        ] {
            assert_eq!(priority(2, lowered), Priority::Routine);
        }
    }
}
