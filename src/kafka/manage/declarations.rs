//! What is declared about a cluster and its topics, and so which topics are polled and who counts as their reader.
use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::sync::Arc;

use parking_lot::Mutex;
use tidemark_core::contract::{DeclaredReader, FollowedRules, ReadersPolicy, TopicPolicy, TrimPolicy};
use tidemark_core::remembered::Remembered;
use tidemark_core::settings::Overrides;
use tidemark_core::survey::DeclaredSpec;

use super::paused_rules::PausedRules;
use crate::observe::declared::DeclaredByTopic;
use crate::observe::state::ClusterState;
use crate::topic::record::TopicRecord;
use crate::topic::store::TopicRecords;
use crate::trim::topic::TrimTerms;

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

/// The topics that are polled although no Topic owns them, by name.
pub type WatchedTopics = BTreeMap<String, WatchedTopic>;

/// What the resource of another operator declares and has stored. Its topic has metrics and events, and that operator
/// applies its settings.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct WatchedTopic {
    pub policy: TopicPolicy,
    /// The settings that the other operator is to apply, unless it is kept from that.
    pub admitted: Option<Overrides>,
    pub remembered: Remembered,
    pub trim: TrimTerms,
}

impl WatchedTopic {
    /// Adds its readers, and what it has stored of them, to the record of its topic.
    fn complete(&self, record: &mut TopicRecord) {
        record.set_readers(self.policy.readers.clone());
        record.remembered = self
            .remembered
            .clone()
            .and_positions_of(std::mem::take(&mut record.remembered));
    }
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
pub(super) type PolledTopics = BTreeMap<Arc<str>, Arc<TopicRecord>>;

/// The topics of one cluster, by who declares them.
#[derive(Debug)]
pub(super) struct DeclaredTopics {
    pub records: TopicRecords,
    pub watched: Mutex<WatchedTopics>,
    pub undeclared: Undeclared,
    /// What is added to the readers of an undeclared topic.
    pub rules: Mutex<FollowedRules>,
    pub paused: Mutex<PausedRules>,
}

impl DeclaredTopics {
    pub fn new(records: TopicRecords) -> Self {
        Self {
            records,
            watched: Mutex::default(),
            undeclared: Undeclared::Hidden,
            rules: Mutex::default(),
            paused: Mutex::default(),
        }
    }

    /// What is known of a topic; of one without an owner, the readers that count on it.
    pub fn get(&self, topic: &str) -> TopicRecord {
        let mut record = self.records.record(topic);
        if record.owner().is_some() {
            return record;
        }
        if let Some(watched) = self.watched.lock().get(topic) {
            watched.complete(&mut record);
        } else if let Undeclared::Shown(readers) | Undeclared::Watched(readers) = &self.undeclared
            && record == TopicRecord::default()
        {
            let readers = self.rules.lock().rules.over(topic, readers.clone());
            record.set_readers(self.paused.lock().added_to(topic, readers));
        }
        record
    }

    /// Replaces the watched topics. The groups of one that has lost its resource are followed for the next.
    pub fn watch(&self, topics: WatchedTopics) {
        let mut watched = self.watched.lock();
        for (topic, gone) in watched.extract_if(.., |topic, _| !topics.contains_key(topic)) {
            let positions = gone
                .remembered
                .and_positions_of(self.records.record(&topic).remembered);
            self.records
                .keep_positions(&topic, &gone.policy.readers, positions);
        }
        *watched = topics;
    }

    pub fn is_watched(&self, topic: &str) -> bool {
        self.watched.lock().contains_key(topic)
    }

    /// Reads the policy of whatever declares a topic: its Topic, or else the resource of another operator.
    fn declared<T>(
        &self,
        topic: &str,
        record: &TopicRecord,
        read: fn(&TopicPolicy) -> Option<T>,
    ) -> Option<T> {
        match record.owner() {
            Some(_) => read(&record.policy),
            None => read(&self.watched.lock().get(topic)?.policy),
        }
    }

    /// The `trim` that is declared, whatever stands in its way.
    pub fn trim(&self, topic: &str, record: &TopicRecord) -> Option<TrimPolicy> {
        self.declared(topic, record, |policy| policy.trim)
    }

    /// What an edit of the resource that declares a topic has to fit.
    pub fn spec(&self, topic: &str, record: &TopicRecord) -> DeclaredSpec {
        let spec = if record.owner().is_some() {
            let applied = (&*record.remembered.applied, &[][..]);
            DeclaredSpec::new(&record.policy, applied, record.change.pending())
        } else {
            let watched = self.watched.lock();
            let admitted = watched.get(topic).and_then(|watched| watched.admitted.clone());
            DeclaredSpec::new(&record.policy, (&admitted.unwrap_or_default(), &[]), None)
        };
        DeclaredSpec {
            spent_acceptances: record.remembered.acceptances.spent.clone(),
            trim_read_for_ms: self.trim(topic, record).and_then(|trim| trim.read_for_ms),
            ..spec
        }
    }

    pub fn has_trim(&self, topic: &str, record: &TopicRecord) -> bool {
        self.trim(topic, record).is_some()
    }

    pub fn max_age_ms(&self, topic: &str, record: &TopicRecord) -> Option<i64> {
        self.declared(topic, record, |policy| policy.max_age_ms)
    }

    /// The managed topics, and the watched ones as topics without an owner.
    pub fn all(&self) -> PolledTopics {
        let mut topics = self.records.all();
        for (topic, watched) in &*self.watched.lock() {
            let record = topics.entry(topic.as_str().into()).or_default();
            if record.owner().is_none() {
                watched.complete(Arc::make_mut(record));
            }
        }
        topics
    }

    /// The topics that a poll which found `state` is about.
    pub fn polled(&self, state: &ClusterState) -> PolledTopics {
        let mut topics = self.all();
        if self.is_wide() {
            for topic in state.topics.keys() {
                topics.insert(Arc::clone(topic), Arc::new(self.get(topic)));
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

    /// The topics that every poll has, each with its declared readers.
    pub(super) fn topics(&self) -> DeclaredByTopic {
        let topics = self.all().into_iter();
        topics
            .map(|(topic, record)| (topic, record.policy.readers.declared.clone()))
            .collect()
    }

    /// Whether every poll has all other topics too.
    pub(super) fn is_wide(&self) -> bool {
        matches!(self.undeclared, Undeclared::Watched(_))
    }

    /// The settings that are declared for any topic.
    pub(super) fn declared_keys(&self) -> BTreeSet<String> {
        let records = self.records.all();
        let keys = BTreeSet::from_iter(records.values().flat_map(|record| &record.owned_keys));
        keys.into_iter().cloned().collect()
    }

    /// The declared readers of those topics of a poll that have published ones, and no resource in this process.
    pub(super) fn with_published_readers(&self, state: &ClusterState) -> DeclaredByTopic {
        let mut declared = DeclaredByTopic::new();
        for topic in state.published.topics.keys() {
            let record = self.get(topic);
            let (own, has_resource) = (
                &record.policy.readers,
                record.owner().is_some() || self.is_watched(topic),
            );
            let policy = state.protection(topic, own, None).policy;
            if !has_resource && policy.declared != own.declared {
                declared.insert(Arc::clone(topic), policy.declared.clone());
            }
        }
        declared
    }

    pub(super) fn declared_readers(&self, topic: &str) -> Vec<DeclaredReader> {
        self.get(topic).policy.readers.declared.clone()
    }
}
