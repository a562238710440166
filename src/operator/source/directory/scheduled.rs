//! A Topic of a directory, and when it is reconciled next.
use tokio::time::Instant;

use super::presence::Presence;
use crate::resource::topic::{FINALIZER, Topic};

#[derive(Debug)]
pub struct ScheduledTopic {
    pub topic: Topic,
    pub due: Option<Instant>,
    pub figures: Option<Instant>,
    /// Where its manifest is; `None` before it was found in this run.
    pub presence: Option<Presence>,
    /// While its files disagree it is not reconciled.
    pub is_contested: bool,
}

impl ScheduledTopic {
    pub fn due(topic: Topic) -> Self {
        Self {
            topic,
            due: Some(Instant::now()),
            figures: None,
            presence: None,
            is_contested: false,
        }
    }

    /// When it is reconciled next.
    pub fn next(&self) -> Option<Instant> {
        if self.is_contested { None } else { self.due }
    }

    /// As an API server marks a resource whose deletion waits for a finalizer.
    pub fn mark_deleted(&mut self, now: &str) {
        self.is_contested = false;
        self.topic.metadata.deletion_timestamp = serde_json::from_value(now.into()).ok();
        self.topic.metadata.finalizers = Some(vec![FINALIZER.to_owned()]);
    }
}
