//! What a manager knows from earlier polls, and a new poll cannot show.
use std::collections::HashMap;

use parking_lot::Mutex;
use tidemark_log::fs::checkpoints::format_id;

use super::state::ClusterState;
use crate::memory::arrivals::Arrivals;
use crate::memory::positions::GroupPartition;

/// What is known of one topic, also from the polls of an earlier process.
#[derive(Debug, Clone, Default)]
pub(crate) struct NotedTopic {
    pub topic_id: String,
    pub arrivals: Arrivals,
    /// The commits that lay beyond the end of their log, each with its offset.
    pub beyond_end: Vec<(GroupPartition, i64)>,
}

/// The topics of which there is anything to know, by name.
#[derive(Debug, Default)]
pub(crate) struct NotedTopics(Mutex<HashMap<String, NotedTopic>>);

impl NotedTopics {
    pub fn set(&self, topic: &str, noted: NotedTopic) {
        if noted.arrivals.0.is_empty() && noted.beyond_end.is_empty() {
            self.0.lock().remove(topic);
        } else {
            self.0.lock().insert(topic.to_owned(), noted);
        }
    }

    pub fn retain(&self, is_kept: impl Fn(&str) -> bool) {
        self.0.lock().retain(|topic, _| is_kept(topic));
    }
}

impl ClusterState {
    /// Adds what is `noted` of the topics that still have the same id. Call it before declared readers are located.
    pub(crate) fn recall(&mut self, noted: &NotedTopics) {
        let noted = noted.0.lock();
        for (topic, metadata) in &self.topics {
            let known = noted.get(&**topic).zip(metadata.as_ref().ok());
            if let Some((noted, _)) = known.filter(|(noted, found)| noted.topic_id == format_id(found.id)) {
                self.groups.doubt(topic, &noted.beyond_end);
                self.groups.arrivals.insert(topic.clone(), noted.arrivals.clone());
            }
        }
    }
}
