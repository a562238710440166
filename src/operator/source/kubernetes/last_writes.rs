//! The operator's last write of each Topic: the watch may still return the version before it.
use std::collections::{BTreeMap, HashMap};
use std::time::Instant;

use parking_lot::Mutex;
use tidemark_resource::topic::Topic;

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

impl WrittenTopic {
    /// Whether a version is from before this write. Another write may lie between it and the version that it replaced.
    fn is_after(&self, watched: Option<&str>) -> bool {
        let number = |version: Option<&str>| version?.parse::<u128>().ok();
        let between = || {
            Some(
                (number(self.replaced.as_deref())?..number(self.version.as_deref())?)
                    .contains(&number(watched)?),
            )
        };
        self.replaced.as_deref() == watched || between() == Some(true)
    }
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
        if let Some(written) = written.filter(|written| written.is_after(watched_version.as_deref())) {
            topic.status = serde_json::from_str(&written.status).unwrap_or(topic.status);
        }
        // A write in between may have edited the metadata.
        if let Some(written) = written.filter(|written| written.replaced == watched_version) {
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
    pub(crate) fn watched(&self, topic: &Topic) {
        let mut all = self.0.lock();
        if let Some(last) = topic.metadata.uid.as_ref().and_then(|uid| all.get_mut(uid)) {
            last.written
                .take_if(|written| !written.is_after(topic.metadata.resource_version.as_deref()));
        }
    }

    pub fn retain(&self, exists: impl Fn(&str) -> bool) {
        self.0.lock().retain(|uid, _| exists(uid));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn topic(version: &str, retention: &str) -> Topic {
        let mut topic = Topic::new("orders", Default::default());
        topic.metadata.uid = Some("uid".to_owned());
        topic.metadata.resource_version = Some(version.to_owned());
        topic.status.get_or_insert_default().retention = Some(retention.to_owned());
        topic
    }

    #[test]
    fn a_status_outlasts_the_version_of_a_write_that_came_before_it() {
        let writes = LastWrites::default();
        writes.remember(&LatestTopic {
            topic: topic("11", "written"),
            watched_version: Some("8".to_owned()),
            written_at: None,
        });
        for (version, expected) in [("8", "written"), ("9", "written"), ("12", "watched")] {
            writes.watched(&topic(version, "watched"));
            let latest = writes.latest(|| Some(topic(version, "watched"))).unwrap();
            assert_eq!(
                latest.topic.status.unwrap().retention.unwrap(),
                expected,
                "{version}"
            );
        }
    }
}
