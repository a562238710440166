//! The topic ids that every broker has heard of.
//!
//! Reads of logs and commits name a topic, not its id, and the leader epochs of a recreated topic start over. So a broker
//! that lags answers for the former topic, and may catch up before a poll compares the brokers. A read counts only if
//! they had agreed on the id before it.
use std::collections::{BTreeSet, HashSet};
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tidemark_kafka_client::{Answers, ClusterClient, ClusterDescription, TopicMetadata};
use uuid::Uuid;

use super::agreement::Reported;

/// The most ids that are remembered; beyond that all are compared anew.
const MAX_IDS: usize = 1_000_000;
/// How long the comparison before a poll may take. A broker that is frozen must not cost each poll another deadline.
const MAX_WAIT: Duration = Duration::from_secs(2);

type Topics = Answers<Arc<str>, TopicMetadata>;

#[derive(Debug, Default)]
pub(crate) struct SettledIds(Mutex<HashSet<Uuid>>);

impl SettledIds {
    /// Asks every broker about the `topics` with a new id. Returns those that not all of them have confirmed.
    pub(super) async fn settle(
        &self,
        client: &impl ClusterClient,
        cluster: &ClusterDescription,
        topics: &Topics,
    ) -> BTreeSet<Arc<str>> {
        if cluster.brokers.len() < 2 {
            return BTreeSet::new();
        }
        let mut new = self.unsettled(topics);
        if new.is_empty() {
            return BTreeSet::new();
        }
        let reported = Reported {
            coordinators: None,
            topics: &new,
        };
        let confirmed =
            tokio::time::timeout(MAX_WAIT, Box::pin(reported.confirm(client, cluster, None))).await;
        match confirmed {
            Ok(unconfirmed) if unconfirmed.coordinators.is_none() => {
                new.retain(|topic, _| !unconfirmed.topics.contains_key(topic));
                self.insert(&new);
                unconfirmed.topics.into_keys().collect()
            }
            _ => new.into_keys().collect(),
        }
    }

    /// Every broker has reported these topics.
    pub(super) fn insert(&self, topics: &Topics) {
        let mut settled = self.0.lock();
        if settled.len() >= MAX_IDS {
            settled.clear();
        }
        settled.extend(topics.values().flatten().map(|topic| topic.id));
    }

    fn unsettled(&self, topics: &Topics) -> Topics {
        let settled = self.0.lock();
        let is_new = |topic: &TopicMetadata| !topic.id.is_nil() && !settled.contains(&topic.id);
        let new = topics
            .iter()
            .filter(|(_, topic)| topic.as_ref().is_ok_and(is_new));
        new.map(|(name, topic)| (Arc::clone(name), topic.clone()))
            .collect()
    }
}
