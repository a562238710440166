//! Topics whose manifests are missing when the process starts.
//!
//! The engine would go on trimming by itself. The directory may only be incomplete, so such a topic is paused and
//! not released: it keeps its readers and access rules, and trim goes on when the manifest is back.
use std::collections::BTreeMap;
use std::time::Duration;

use tidemark_core::reason::Reason;
use tidemark_core::storage::Backend;
use tidemark_resource::conditions::{
    self, ConditionStatus, Finding, READY, RECONCILING, STALLED, TRIM_ACTIVE,
};
use tidemark_resource::topic::Topic;
use tokio::time::Instant;

use super::declared::owner;
use super::scan::Key;
use crate::events::TopicEvent;
use crate::reconcile::suspension::{owned_name, suspend};
use crate::status;

const MESSAGE: &str = "nothing is trimmed or lowered: its manifest has been missing since `tidemark run` started, so \
                       the figures in this status are from an earlier run. Restore the manifest; to retire the topic, \
                       then remove it again";
const RETRY_AFTER: Duration = Duration::from_secs(1);

/// The stored Topics that this run has neither found nor paused yet.
#[derive(Debug, Default)]
pub struct UndeclaredTopics {
    stored: BTreeMap<Key, Topic>,
    /// When they are paused; `None` before the first reading and when none is left.
    pub due: Option<Instant>,
}

impl UndeclaredTopics {
    /// Notes a Topic of an earlier run.
    pub fn note(&mut self, key: Key, topic: Topic) {
        self.stored.insert(key, topic);
    }

    /// After a reading of the directory, also one that has failed.
    pub fn forget(&mut self, is_declared: impl Fn(&Key) -> bool) {
        self.stored.retain(|key, _| !is_declared(key));
        self.due = (!self.stored.is_empty()).then(Instant::now);
    }

    /// Returns the Topics that are paused now, with a status that says so.
    pub(crate) async fn pause_if_due(&mut self, storage: &impl Backend, now_ms: i64) -> Vec<(Key, Topic)> {
        let mut paused = Vec::new();
        if self.due.is_none_or(|due| due > Instant::now()) {
            return paused;
        }
        for (key, mut topic) in std::mem::take(&mut self.stored) {
            let owner = owner(&key);
            // On a Kafka cluster this ends a clamp, which would stand still while the unread records age.
            storage.confirm_trim(owned_name(&topic), &owner, None);
            match suspend(storage, &topic, &owner.uid).await {
                Ok(_) => {
                    mark_paused(&mut topic, &status::time(now_ms));
                    paused.push((key, topic));
                }
                Err(_) => _ = self.stored.insert(key, topic),
            }
        }
        self.due = (!self.stored.is_empty()).then(|| Instant::now() + RETRY_AFTER);
        paused
    }
}

/// The event of a Topic that [`UndeclaredTopics::pause_if_due`] returns.
pub fn event() -> TopicEvent {
    TopicEvent::warning(Reason::Paused.as_str(), "Apply", MESSAGE)
}

fn mark_paused(topic: &mut Topic, now: &str) {
    let generation = topic.metadata.generation.unwrap_or(0);
    let trims =
        topic.spec.trim.is_some() || topic.status.as_ref().is_some_and(|status| status.trim.is_some());
    let all = topic
        .status
        .get_or_insert_default()
        .conditions
        .get_or_insert_default();
    let findings =
        [READY, TRIM_ACTIVE].map(|kind| Finding::new(kind, ConditionStatus::False, Reason::Paused, MESSAGE));
    let paused = conditions::conditions(all, &findings, generation, now);
    all.retain(|condition| ![READY, RECONCILING, STALLED, TRIM_ACTIVE].contains(&condition.kind.as_str()));
    all.splice(
        ..0,
        paused
            .into_iter()
            .filter(|condition| trims || condition.kind != TRIM_ACTIVE),
    );
}
