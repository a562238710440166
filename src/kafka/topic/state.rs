//! One state for each topic, in one map under one lock.
use std::collections::BTreeMap;
use std::sync::{Arc, Weak};

use parking_lot::{MappedMutexGuard, Mutex, MutexGuard};
use tidemark_core::contract::Verdict;

use super::record::TopicRecord;
use super::reported::{LifetimeReport, PollSummary};
use super::settings::{CompetingWriter, SettingsHistory};
use crate::ages::TopicAges;
use crate::memory::TopicMemory;
use crate::memory::purges::TopicPurges;
use crate::observe::noted::NotedTopic;
use crate::trim::memory::TrimMemory;

/// All that a manager keeps of one topic. Only `record` outlasts the process.
#[derive(Debug, Default)]
pub(crate) struct TopicState {
    pub record: Option<Arc<TopicRecord>>,
    /// Held while its settings or its record are changed, and while it is trimmed.
    turn: Weak<tokio::sync::Mutex<()>>,
    /// `namespace/name` of the KafkaTopic by which Strimzi manages it.
    pub kafka_topic: Option<String>,
    pub settings: Option<Box<SettingsHistory>>,
    pub readers: Option<Box<TopicMemory>>,
    /// The readers and arrival times from earlier polls, which are added to every new poll.
    pub noted: Option<Box<NotedTopic>>,
    pub ages: Option<Box<TopicAges>>,
    pub trim: Option<Box<TrimMemory>>,
    pub purges: Option<Box<TopicPurges>>,
    /// A poll that finds anything else has the Topic reconciled.
    pub last_poll: Option<Box<PollSummary>>,
    /// What the last poll found, and whether a status may have something else.
    pub lifetimes: Option<Box<(LifetimeReport, bool)>>,
    /// The verdict of the queue, until a reconciliation reports it.
    pub verdict: Option<Box<Verdict>>,
}

impl TopicState {
    /// Its settings have changed, so its ages and its trim are due.
    pub fn outdate(&mut self) {
        self.ages.iter_mut().for_each(|ages| ages.make_due());
        self.trim.iter_mut().for_each(|trim| trim.make_due());
    }

    pub fn competitor(&self, now_ms: i64) -> Option<CompetingWriter> {
        let of_strimzi = self.kafka_topic.clone().map(CompetingWriter::KafkaTopic);
        of_strimzi.or_else(|| self.settings.as_ref()?.competitor(now_ms))
    }

    fn is_vacant(&self) -> bool {
        matches!(self, Self {
            record: None, kafka_topic: None, settings: None, readers: None, noted: None, ages: None, trim: None, purges: None,
            last_poll: None, lifetimes: None, verdict: None, turn,
        } if turn.strong_count() == 0)
    }
}

/// The topics of one cluster by name. Code that runs under its lock takes no other lock and emits no event.
#[derive(Debug, Clone, Default)]
pub(crate) struct TopicStates(Arc<Mutex<BTreeMap<String, TopicState>>>);

impl TopicStates {
    pub fn lock(&self) -> MutexGuard<'_, BTreeMap<String, TopicState>> {
        self.0.lock()
    }

    pub fn read<T>(&self, topic: &str, read: impl FnOnce(&TopicState) -> T) -> T {
        read(self.lock().get(topic).unwrap_or(&TopicState::default()))
    }

    pub fn update<T>(&self, topic: &str, update: impl FnOnce(&mut TopicState) -> T) -> T {
        let mut topics = self.lock();
        match topics.get_mut(topic) {
            Some(state) => update(state),
            None => update(topics.entry(topic.to_owned()).or_default()),
        }
    }

    /// One part of a topic, if it has that. The whole map is locked meanwhile.
    pub fn part<T>(
        &self,
        topic: &str,
        part: fn(&mut TopicState) -> &mut Option<Box<T>>,
    ) -> Option<MappedMutexGuard<'_, T>> {
        MutexGuard::try_map(self.lock(), |topics| part(topics.get_mut(topic)?).as_deref_mut()).ok()
    }

    /// Also drops the topics of which nothing is left.
    pub fn update_all(&self, mut update: impl FnMut(&str, &mut TopicState)) {
        self.lock().retain(|topic, state| {
            update(topic, state);
            !state.is_vacant()
        });
    }

    /// The lock that gives a topic one change at a time. Topics do not wait for each other.
    pub fn turn(&self, topic: &str) -> Arc<tokio::sync::Mutex<()>> {
        self.update(topic, |state| {
            let turn = state.turn.upgrade().unwrap_or_default();
            state.turn = Arc::downgrade(&turn);
            turn
        })
    }
}
