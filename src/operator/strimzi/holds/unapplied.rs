//! Holds unsafe KafkaTopics that bypassed the webhook.
use std::collections::{HashMap, HashSet};
use std::sync::Arc;
use std::time::Duration;

use futures::StreamExt as _;
use kube::ResourceExt as _;
use kube::api::DynamicObject;
use tidemark_core::contract::NotApplied;
use tidemark_core::reason::Reason;
use tidemark_core::telemetry::clock::Clock;
use tidemark_resource::strimzi::hold;
use tidemark_resource::strimzi::kafka_topic::StrimziTopic;

use super::writer::{KafkaTopicWriter, concurrently};
use crate::strimzi::listed::{ListedKafkaTopics, observed_generation};
use crate::strimzi::live_topics::{ClusterAccess, LiveTopics};
use crate::strimzi::{check, review};

/// How long Kafka may take to answer about specs that are not applied yet. The poll waits for that.
const OBSERVE_TIMEOUT: Duration = Duration::from_secs(6);

pub(crate) struct UnappliedSpecs {
    writer: Arc<KafkaTopicWriter>,
    clock: Arc<dyn Clock>,
    /// By uid, the generation that is not applied yet and has passed its check.
    passed: HashMap<String, Option<i64>>,
}

impl UnappliedSpecs {
    pub(super) fn new(writer: Arc<KafkaTopicWriter>, clock: Arc<dyn Clock>) -> Self {
        Self {
            writer,
            clock,
            passed: HashMap::new(),
        }
    }

    /// Checks each spec once that Strimzi has not applied yet, and holds it if it is blocked. It may have been stored
    /// while nothing guarded it, as in a restore. Strimzi does not wait for this.
    pub(crate) async fn hold_unsafe(&mut self, listed: &ListedKafkaTopics, access: &ClusterAccess) {
        let uids: HashSet<_> = listed
            .unapplied
            .iter()
            .filter_map(|(object, _)| object.uid())
            .collect();
        self.passed.retain(|uid, _| uids.contains(uid));
        let is_due = |object: &DynamicObject| {
            self.passed.get(&object.uid().unwrap_or_default()) != Some(&object.metadata.generation)
                && !listed
                    .held
                    .iter()
                    .any(|hold| hold.object.metadata.uid == object.metadata.uid)
        };
        let due: Vec<_> = listed
            .unapplied
            .iter()
            .filter(|(object, _)| is_due(object))
            .collect();
        if due.is_empty() {
            return;
        }
        let valid: Vec<_> = due.iter().filter_map(|(_, read)| read.as_ref().ok()).collect();
        let live = tokio::time::timeout(
            OBSERVE_TIMEOUT,
            LiveTopics::observe(access, valid.into_iter(), &*self.clock),
        );
        let live = live.await.unwrap_or_else(|_| {
            Err(NotApplied::new(
                Reason::ClusterUnreachable,
                "the Kafka cluster did not answer in time",
            ))
        });
        let checks: Vec<_> = due
            .iter()
            .map(|(object, read)| pass_or_hold(&self.writer, &live, object, read))
            .collect();
        let mut checks = concurrently(checks);
        while let Some(passed) = checks.next().await {
            self.passed.extend(passed);
        }
    }
}

/// Checks one spec, and holds it if it is blocked. Returns its uid and generation if it has passed.
async fn pass_or_hold(
    writer: &KafkaTopicWriter,
    live: &Result<LiveTopics<'_>, NotApplied>,
    object: &DynamicObject,
    read: &Result<StrimziTopic, check::InvalidKafkaTopic>,
) -> Option<(String, Option<i64>)> {
    let checked = match (read, live) {
        (Err(errors), _) => Ok(check::invalid(errors)),
        (Ok(_), Err(why)) => Err(why.clone()),
        (Ok(read), Ok(live)) => live.change(read).await,
    };
    let verdict = match checked {
        Ok(verdict) => verdict,
        // It may be a raise, which the webhook admits without Kafka, and which a hold would keep back.
        Err(_) if observed_generation(object).is_some() => return None,
        Err(why) => check::unchecked(&why),
    };
    if !review::is_blocked(&verdict) {
        return Some((object.uid().unwrap_or_default(), object.metadata.generation));
    }
    let annotations = hold::held(object.annotations(), &verdict);
    if let Some(held) = writer.write_hold(object, &annotations).await {
        tracing::info!(name = held.name_any(), reason = %verdict.reason, "holding a KafkaTopic that is not applied yet");
    }
    None
}
