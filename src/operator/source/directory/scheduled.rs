//! A Topic of a directory, with what its reconciliations depend on.
use tidemark_core::contract::NotApplied;
use tidemark_core::reason::Reason;
use tidemark_resource::conditions::READY;
use tidemark_resource::status::Condition;
use tidemark_resource::topic::{FINALIZER, Topic};
use tokio::time::Instant;

use super::presence::Presence;

#[derive(Debug)]
pub struct ScheduledTopic {
    pub topic: Topic,
    pub status_written_at: Option<Instant>,
    /// Where its manifest is; `None` before it was found in this run.
    pub presence: Option<Presence>,
    /// Why no valid manifest declares it now. Nothing is applied, trimmed or deleted meanwhile.
    pub doubt: Option<NotApplied>,
    /// Whether its manifest is gone, and another Topic is to take its topic over.
    pub is_moved: bool,
}

impl ScheduledTopic {
    pub fn new(topic: Topic) -> Self {
        Self {
            topic,
            status_written_at: None,
            presence: None,
            doubt: None,
            is_moved: false,
        }
    }

    /// Whether another topic stands in its way, so that a change of any topic may release it.
    pub(crate) fn is_in_conflict(&self) -> bool {
        let ready = self.topic.condition(READY).map(Condition::known_reason);
        matches!(ready, Some(Reason::NameCollision | Reason::Conflict))
    }

    /// As an API server marks a resource whose deletion waits for a finalizer.
    pub(crate) fn mark_deleted(&mut self, now: &str) {
        self.topic.metadata.deletion_timestamp = serde_json::from_value(now.into()).ok();
        self.topic.metadata.finalizers = Some(vec![FINALIZER.to_owned()]);
    }
}
