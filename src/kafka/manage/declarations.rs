//! What is declared about a cluster and its topics, and so which topics are polled and who counts as their reader.
use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::sync::Arc;

use parking_lot::Mutex;
use tidemark_core::contract::{DeclaredReader, FollowedRules, ReadersPolicy, TrimPolicy};
use tidemark_core::remembered::Remembered;
use tidemark_core::settings::Overrides;
use tidemark_core::storage::StorageError;
use tidemark_core::trim::TrimObstacle;

use crate::observe::declared::DeclaredByTopic;
use crate::observe::observer::PollScope;
use crate::observe::state::ClusterState;
use crate::topic::record::TopicRecord;
use crate::topic::store::TopicRecords;
use crate::write::error::confirm_cluster;

/// What holds for a cluster beside the Topics that are applied to it. It is replaced as a whole.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Declarations {
    /// Whether changes are only checked. One that is in force and not verified may still be rolled back.
    pub observes_only: bool,
    /// Whether changes are also made on brokers that are not Apache Kafka, or that hide `__consumer_offsets` or
    /// the sizes of logs.
    pub assumes_apache_kafka: bool,
    pub watched: WatchedTopics,
    /// The topics that Strimzi manages, each with `namespace/name` of its KafkaTopic.
    pub kafka_topics: BTreeMap<String, String>,
    /// The uids of the Topics that exist, where that is known. The trim and the pending change of every other one stop.
    pub live_owners: Option<HashSet<String>>,
}

/// Topics that are polled although no Topic owns them. They have metrics and events, and another operator applies
/// their settings.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct WatchedTopics {
    /// Who counts as a reader of each topic.
    pub readers: BTreeMap<String, ReadersPolicy>,
    /// The topics with `trim` or `maxAge`.
    pub annotated: BTreeMap<String, AnnotatedTopic>,
    /// The settings that the other operator is to apply to each, unless it is kept from that.
    pub admitted: BTreeMap<String, Overrides>,
    /// What their resources have stored of them.
    pub remembered: BTreeMap<String, Remembered>,
}

impl WatchedTopics {
    /// Adds what the resource of a topic declares and has stored, if it has one.
    fn complete(&self, topic: &str, record: &mut TopicRecord) -> bool {
        let Some(readers) = self.readers.get(topic) else {
            return false;
        };
        record.set_readers(readers.clone());
        record.remembered = self
            .stored(topic)
            .and_positions_of(std::mem::take(&mut record.remembered));
        true
    }

    /// What the resource of a topic has stored.
    pub(super) fn stored(&self, topic: &str) -> Remembered {
        self.remembered.get(topic).cloned().unwrap_or_default()
    }

    /// None of them is trimmed, for this reason.
    pub fn doubt(&mut self, obstacle: &TrimObstacle) {
        for annotated in self.annotated.values_mut() {
            annotated.obstacle = Some(obstacle.clone());
        }
    }
}

/// What the resource of a watched topic declares; another operator applies its settings.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct AnnotatedTopic {
    pub trim: Option<TrimPolicy>,
    pub max_age_ms: Option<i64>,
    /// Why the resource allows no trim now.
    pub obstacle: Option<TrimObstacle>,
    /// The id that the resource has recorded for its topic.
    pub topic_id: Option<String>,
    /// The `retention.ms` that the other operator applies.
    pub retention_ms: Option<i64>,
    /// By partition, the offset below which a person has agreed to a single trim.
    pub confirmed: Option<BTreeMap<i32, i64>>,
}

/// What becomes of the topics that nothing declares, and who counts as their reader.
#[derive(Debug)]
pub(super) enum Undeclared {
    Hidden,
    /// The console and the API have them.
    Shown(ReadersPolicy),
    /// Each poll has them, with metrics and events.
    Watched(ReadersPolicy),
}

/// What is known of topics, by name.
pub(super) type PolledTopics = BTreeMap<String, Arc<TopicRecord>>;

/// The topics of one cluster, by who declares them.
#[derive(Debug)]
pub(super) struct DeclaredTopics {
    pub records: TopicRecords,
    pub watched: Mutex<WatchedTopics>,
    pub undeclared: Undeclared,
    /// What is added to the readers of an undeclared topic.
    pub rules: Mutex<FollowedRules>,
}

impl DeclaredTopics {
    pub fn new(records: TopicRecords) -> Self {
        Self {
            records,
            watched: Mutex::default(),
            undeclared: Undeclared::Hidden,
            rules: Mutex::default(),
        }
    }

    /// What is known of a topic; of one without an owner, the readers that count on it.
    pub fn get(&self, topic: &str) -> TopicRecord {
        let mut record = self.records.record(topic);
        if record.owner().is_some() {
            return record;
        }
        if !self.watched.lock().complete(topic, &mut record)
            && let Undeclared::Shown(readers) | Undeclared::Watched(readers) = &self.undeclared
            && record == TopicRecord::default()
        {
            record.set_readers(self.rules.lock().rules.over(topic, readers.clone()));
        }
        record
    }

    /// Replaces the watched topics. The groups of one that has lost its resource are followed for the next.
    pub fn watch(&self, topics: WatchedTopics) {
        let mut watched = self.watched.lock();
        for (topic, policy) in &watched.readers {
            if !topics.readers.contains_key(topic) {
                let copied = self.records.record(topic).remembered;
                self.records
                    .keep_positions(topic, policy, watched.stored(topic).and_positions_of(copied));
            }
        }
        *watched = topics;
    }

    pub fn is_watched(&self, topic: &str) -> bool {
        self.watched.lock().readers.contains_key(topic)
    }

    /// A topic without annotations has neither `trim` nor `maxAge`.
    pub fn annotated(&self, topic: &str) -> AnnotatedTopic {
        let watched = self.watched.lock();
        watched.annotated.get(topic).cloned().unwrap_or_default()
    }

    /// The managed topics, and the watched ones as topics without an owner.
    pub fn all(&self) -> PolledTopics {
        let mut topics = self.records.all();
        let watched = self.watched.lock();
        for topic in watched.readers.keys() {
            let record = topics.entry(topic.clone()).or_default();
            if record.owner().is_none() {
                watched.complete(topic, Arc::make_mut(record));
            }
        }
        topics
    }

    /// The topics that a poll which found `state` is about.
    pub fn polled(&self, state: &ClusterState) -> PolledTopics {
        let mut topics = self.all();
        if self.is_wide() {
            for topic in state.topics.keys() {
                topics.insert(topic.to_string(), Arc::new(self.get(topic)));
            }
        }
        topics
    }

    /// Whether what happens to a topic is reported.
    pub fn is_guarded(&self, topic: &str, record: &TopicRecord) -> bool {
        record.guarded_for().is_some() || self.is_wide() || self.is_watched(topic)
    }

    /// Whether the console and the API have a topic.
    pub(crate) fn is_shown(&self, topic: &str) -> bool {
        self.shows_all() || self.records.find(topic).is_some() || self.is_watched(topic)
    }

    pub(crate) fn shows_all(&self) -> bool {
        !matches!(self.undeclared, Undeclared::Hidden)
    }
}

impl PollScope for DeclaredTopics {
    fn topics(&self) -> DeclaredByTopic {
        let topics = self.all().into_iter();
        topics
            .map(|(topic, record)| (topic.into(), record.policy.readers.declared.clone()))
            .collect()
    }

    fn is_wide(&self) -> bool {
        matches!(self.undeclared, Undeclared::Watched(_))
    }

    fn declared_keys(&self) -> BTreeSet<String> {
        let records = self.records.all();
        let keys = BTreeSet::from_iter(records.values().flat_map(|record| &record.owned_keys));
        keys.into_iter().cloned().collect()
    }

    fn declared_readers(&self, topic: &str) -> Vec<DeclaredReader> {
        self.get(topic).policy.readers.declared.clone()
    }

    async fn confirm_cluster(&self, id: &str) -> Result<(), StorageError> {
        // Who declares nothing has no topics that could be mistaken for those of another cluster.
        if self.is_wide() {
            return Ok(());
        }
        Ok(confirm_cluster(&self.records, id).await?)
    }
}
