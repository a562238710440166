//! The operator's last write of each Topic: the watch may still return the version before it.
use std::collections::{BTreeMap, HashMap};
use std::time::Instant;

use parking_lot::Mutex;

use crate::resource::topic::Topic;

/// By the uid of the Topic.
#[derive(Debug, Default)]
pub(super) struct LastWrites(Mutex<HashMap<String, LastWrite>>);

#[derive(Debug)]
struct LastWrite {
    /// When a status was last written.
    at: Option<Instant>,
    /// `None` once the watch has it.
    written: Option<Box<WrittenTopic>>,
}

#[derive(Debug)]
struct WrittenTopic {
    /// The version that the watch returned before the write.
    replaced: Option<String>,
    /// The version after it.
    version: Option<String>,
    finalizers: Option<Vec<String>>,
    labels: Option<BTreeMap<String, String>>,
    /// As JSON, which takes a fraction of the memory.
    status: Box<str>,
}

/// A Topic with what was last written to it.
#[derive(Debug)]
pub(super) struct LatestTopic {
    pub topic: Topic,
    /// The version that the watch has.
    pub watched_version: Option<String>,
    /// When a status was last written.
    pub written_at: Option<Instant>,
}

impl LastWrites {
    /// `watched` returns what the watch has now; no write is forgotten meanwhile.
    pub fn latest(&self, watched: impl FnOnce() -> Option<Topic>) -> Option<LatestTopic> {
        let all = self.0.lock();
        let mut topic = watched()?;
        let last = all.get(topic.metadata.uid.as_ref()?);
        let watched_version = topic.metadata.resource_version.clone();
        let written = last.and_then(|last| last.written.as_ref());
        if let Some(written) = written.filter(|written| written.replaced == watched_version) {
            topic.status = serde_json::from_str(&written.status).unwrap_or(topic.status);
            topic.metadata.finalizers.clone_from(&written.finalizers);
            topic.metadata.labels.clone_from(&written.labels);
            topic.metadata.resource_version.clone_from(&written.version);
        }
        Some(LatestTopic {
            topic,
            watched_version,
            written_at: last.and_then(|last| last.at),
        })
    }

    pub fn remember(&self, latest: &LatestTopic) {
        let LatestTopic { topic, .. } = latest;
        let written = WrittenTopic {
            replaced: latest.watched_version.clone(),
            version: topic.metadata.resource_version.clone(),
            finalizers: topic.metadata.finalizers.clone(),
            labels: topic.metadata.labels.clone(),
            status: serde_json::json!(topic.status).to_string().as_str().into(),
        };
        let last = LastWrite {
            at: latest.written_at,
            written: Some(Box::new(written)),
        };
        self.0
            .lock()
            .insert(topic.metadata.uid.clone().unwrap_or_default(), last);
    }

    /// The store of the watch has this version of a Topic.
    pub fn watched(&self, topic: &Topic) {
        let mut all = self.0.lock();
        if let Some(last) = topic.metadata.uid.as_ref().and_then(|uid| all.get_mut(uid)) {
            last.written
                .take_if(|written| written.replaced != topic.metadata.resource_version);
        }
    }

    pub fn retain(&self, exists: impl Fn(&str) -> bool) {
        self.0.lock().retain(|uid, _| exists(uid));
    }
}
