//! One state for each topic, in one map under one lock.
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, OnceLock, Weak};

use parking_lot::{MappedMutexGuard, Mutex, MutexGuard};
use tidemark_core::contract::{Owner, ReadersPolicy, Verdict};
use tidemark_core::remembered::Remembered;
use tidemark_core::telemetry::clock::Clock;
use tidemark_kafka_client::{ClusterClient, ClusterError, TopicMetadata};
use tokio::sync::Notify;
use uuid::Uuid;

use super::record::TopicRecord;
use super::reported::{PollSummary, TrimAndMaxAge};
use super::settings::{CompetingWriter, SettingsHistory};
use crate::ages::TopicAges;
use crate::memory::TopicMemory;
use crate::memory::cached::CachedReaders;
use crate::memory::published::OwnKnowledge;
use crate::observe::groups::ClusterGroups;
use crate::observe::state::{ClusterState, Polled};
use crate::observe::truncation::GoneCommits;
use crate::probation::watch::ProbationWatch;
use crate::register::{Register, RegisterUse};
use crate::trim::TrimCounters;
use crate::trim::memory::TrimMemory;

/// All that a manager keeps of one topic. Only `record` outlasts the process.
#[derive(Debug, Default)]
pub(crate) struct ManagedTopic {
    pub record: Option<Arc<TopicRecord>>,
    /// Held while its settings or its record are changed, and while it is trimmed.
    turn: Weak<tokio::sync::Mutex<()>>,
    /// `namespace/name` of the KafkaTopic by which Strimzi manages it.
    pub kafka_topic: Option<String>,
    pub settings: Option<Box<SettingsHistory>>,
    pub observed: ObservedSinceCreation,
    /// Forgetting a reader can cost records, so this starts over only when every broker confirms a new id.
    pub readers: Option<Box<TopicMemory>>,
    /// The readers and arrival times from earlier polls, which are added to every new poll.
    pub cached: Option<Box<CachedReaders>>,
    pub trim_counters: Option<TrimCounters>,
    /// A poll that finds anything else has the Topic reconciled.
    pub last_poll: Option<Box<PollSummary>>,
    /// What the last poll found, and whether a status may have something else.
    pub trim_and_max_age: Option<Box<(TrimAndMaxAge, bool)>>,
    /// The verdict of the queue, until a reconciliation reports it.
    pub verdict: Option<Box<Verdict>>,
}

/// What was read of the logs of the topic with one id. Without it nothing is deleted.
#[derive(Debug, Default)]
pub(crate) struct ObservedSinceCreation {
    id: Option<Uuid>,
    pub ages: Option<Box<TopicAges>>,
    pub trim: Option<Box<TrimMemory>>,
    pub probation: Option<Box<ProbationWatch>>,
}

impl ManagedTopic {
    /// A broker shows the topic with this id. A new one replaces what was observed of the former topic.
    pub(crate) fn follow_id(&mut self, id: Uuid) -> &mut ObservedSinceCreation {
        if self.observed.id.is_some_and(|former| former != id) {
            self.observed = ObservedSinceCreation::default();
            self.forget_undeclared_settings();
        }
        self.observed.id = Some(id);
        &mut self.observed
    }

    /// Returns what was observed, unless that is of a topic with another id.
    pub(crate) fn observed_with(&mut self, id: Uuid) -> Option<&mut ObservedSinceCreation> {
        Some(&mut self.observed).filter(|observed| observed.id == Some(id))
    }

    /// The topic has ended. The settings that a Topic declares are expected of the next one too.
    pub(crate) fn forget_undeclared_settings(&mut self) {
        let owner = self.record.as_deref().and_then(TopicRecord::owner);
        self.settings.take_if(|_| owner.is_none());
    }

    /// Its settings have changed, so its ages and its trim are due.
    pub(crate) fn outdate(&mut self) {
        self.observed.ages.iter_mut().for_each(|ages| ages.make_due());
        self.observed.trim.iter_mut().for_each(|trim| trim.make_due());
    }

    /// Reads the memory of its readers. Before the first poll, and on a standby, what is `stored` counts.
    pub(crate) fn with_readers<T>(
        &self,
        stored: &Remembered,
        policy: &ReadersPolicy,
        read: impl FnOnce(&TopicMemory) -> T,
    ) -> T {
        match self.readers.as_deref() {
            Some(known) if known.includes(stored) => read(known),
            known => read(&TopicMemory::restored(known, stored, policy)),
        }
    }

    /// Returns `None` while what is `stored` waits for the first poll.
    pub(crate) fn readers_mut(&mut self, stored: &Remembered) -> Option<&mut TopicMemory> {
        Some(&mut **self.readers.get_or_insert_default()).filter(|known| known.includes(stored))
    }

    /// Has the next polls and checks completed with what is remembered of its readers.
    pub(crate) fn publish_readers(&mut self, record: &TopicRecord) {
        self.cached = Some(Box::new(self.cached_with(record)));
    }

    /// What completes a poll if the topic has this record.
    pub(crate) fn cached_with(&self, record: &TopicRecord) -> CachedReaders {
        self.with_readers(&record.remembered, &record.policy.readers, |known| {
            known.cached(&record.policy)
        })
    }

    pub(crate) fn competitor(&self, now_ms: i64) -> Option<CompetingWriter> {
        let of_strimzi = self.kafka_topic.clone().map(CompetingWriter::KafkaTopic);
        of_strimzi.or_else(|| self.settings.as_ref()?.competitor(now_ms))
    }

    fn own_knowledge(&self) -> OwnKnowledge {
        let owner = self.record.as_deref().and_then(TopicRecord::guarded_for);
        OwnKnowledge {
            resource: owner
                .map(Owner::qualified_name)
                .or_else(|| self.kafka_topic.clone()),
            has_inherited: self.readers.as_ref().is_some_and(|known| known.has_inherited()),
        }
    }

    fn is_vacant(&self) -> bool {
        matches!(self, Self {
            record: None, kafka_topic: None, settings: None, readers: None, cached: None, trim_counters: None, last_poll: None,
            observed: ObservedSinceCreation { ages: None, trim: None, probation: None, id: _ }, trim_and_max_age: None, verdict: None, turn,
        } if turn.strong_count() == 0)
    }
}

/// The topics of one cluster by name. Code that runs under its lock takes no other lock and emits no event.
#[derive(Debug, Default)]
pub(crate) struct TopicStates {
    topics: Mutex<BTreeMap<Arc<str>, ManagedTopic>>,
    /// Where it is read, it completes every poll.
    register: OnceLock<Register>,
    /// Notified when what is published of a topic may have changed.
    pub changed: Notify,
}

impl TopicStates {
    pub fn lock(&self) -> MutexGuard<'_, BTreeMap<Arc<str>, ManagedTopic>> {
        self.topics.lock()
    }

    /// The register is read from now on. Only the first call counts.
    pub fn use_register(&self, used_by: RegisterUse) {
        self.register.get_or_init(|| Register::new(used_by));
    }

    pub fn register(&self) -> Option<&Register> {
        self.register.get()
    }

    pub fn read<T>(&self, topic: &str, read: impl FnOnce(&ManagedTopic) -> T) -> T {
        read(self.lock().get(topic).unwrap_or(&ManagedTopic::default()))
    }

    pub fn update<T>(&self, topic: &str, update: impl FnOnce(&mut ManagedTopic) -> T) -> T {
        let mut topics = self.lock();
        match topics.get_mut(topic) {
            Some(state) => update(state),
            None => update(topics.entry(topic.into()).or_default()),
        }
    }

    /// One part of a topic, if it has that. The whole map is locked meanwhile.
    pub(crate) fn part<T>(
        &self,
        topic: &str,
        part: impl FnOnce(&mut ManagedTopic) -> Option<&mut T>,
    ) -> Option<MappedMutexGuard<'_, T>> {
        MutexGuard::try_map(self.lock(), |topics| part(topics.get_mut(topic)?)).ok()
    }

    /// A new poll of these topics, with what is remembered of their readers at its end.
    pub(crate) async fn poll(
        &self,
        client: &impl ClusterClient,
        topics: &BTreeSet<Arc<str>>,
        clock: &dyn Clock,
    ) -> Result<ClusterState, ClusterError> {
        let mut poll = ClusterState::read(client, Polled::Named(topics), Some(self)).await?;
        self.complete(&mut poll, clock.wall_ms());
        Ok(poll)
    }

    /// Adds to a poll what is remembered of the readers of its topics.
    pub(crate) fn complete(&self, poll: &mut ClusterState, now_ms: i64) {
        let states = self.lock();
        for topic in Vec::from_iter(poll.topics.keys().cloned()) {
            if let Some(cached) = states.get(&topic).and_then(|state| state.cached.as_ref()) {
                cached.add_to(poll, &topic, now_ms);
            }
        }
        if let Some(register) = self.register() {
            let own = |topic: &str| {
                states
                    .get(topic)
                    .map(ManagedTopic::own_knowledge)
                    .unwrap_or_default()
            };
            poll.add_published_beside(register, now_ms, own);
        }
    }

    /// Returns the topics whose readers are remembered.
    pub fn remembered(&self) -> Vec<Arc<str>> {
        let topics = self.lock();
        let known = topics.iter().filter(|(_, state)| state.readers.is_some());
        known.map(|(topic, _)| Arc::clone(topic)).collect()
    }

    /// Also drops the topics of which nothing is left.
    pub(crate) fn update_all(&self, mut update: impl FnMut(&str, &mut ManagedTopic)) {
        self.lock().retain(|topic, state| {
            update(topic, state);
            !state.is_vacant()
        });
    }

    /// The lock that gives a topic one change at a time. Topics do not wait for each other.
    pub(crate) fn turn(&self, topic: &str) -> Arc<tokio::sync::Mutex<()>> {
        self.update(topic, |state| {
            let turn = state.turn.upgrade().unwrap_or_default();
            state.turn = Arc::downgrade(&turn);
            turn
        })
    }
}

impl GoneCommits for TopicStates {
    fn past_epochs(
        &self,
        topic: &Arc<str>,
        metadata: &TopicMetadata,
        groups: &ClusterGroups,
    ) -> BTreeMap<i32, i32> {
        let states = self.lock();
        let cached = states.get(&**topic).and_then(|state| state.cached.as_ref());
        cached.map_or_else(BTreeMap::new, |cached| {
            cached.positions.past_epochs(topic, metadata, groups)
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_new_id_replaces_what_was_observed_but_forgets_no_reader() {
        let (former, new, mut state) = (Uuid::nil(), Uuid::max(), ManagedTopic::default());
        state.follow_id(former);
        (state.settings, state.readers) = (Some(Box::default()), Some(Box::default()));
        state.follow_id(former);
        assert!(state.settings.is_some() && state.observed_with(new).is_none());
        state.follow_id(new);
        assert!(state.settings.is_none() && state.observed_with(former).is_none());
        assert!(state.readers.is_some());
    }
}
