//! Keeps a [`TopicMemory`] for each guarded topic, feeds it the polls, and emits its events.
use std::collections::BTreeSet;
use std::sync::Arc;

use parking_lot::Mutex;
use tidemark_core::contract::{EventKind, ObservedTrim, Outcome, ReadersPolicy, Verdict};
use tidemark_core::remembered::Remembered;
use tidemark_core::survey::ReaderLoss;

use super::cluster::Cluster;
use super::declarations::PolledTopics;
use super::lifetimes::{PollStart, TrimController};
use crate::ClusterState;
use crate::ages::LifetimeSettings;
use crate::memory::{PolledTopic, TopicMemory, TopicNews};
use crate::observe::agreement::confirm_missing;
use crate::observe::observer::PollScope as _;
use crate::observe::snapshot::Snapshot;
use crate::topic::record::TopicRecord;
use crate::topic::state::TopicStates;

/// The memories by the names of their topics.
#[derive(Debug, Default)]
pub(super) struct PositionMemory {
    topics: TopicStates,
    /// What has gone since the last survey.
    unsurveyed: Mutex<UnsurveyedLosses>,
}

/// Losses that no survey shows, because their reader or their topic is gone.
#[derive(Debug, Default)]
pub(super) struct UnsurveyedLosses {
    /// The losses of groups that have vanished.
    pub of_vanished: Vec<ReaderLoss>,
    /// The losses that went with their topic. Their event has been emitted.
    pub with_topics: Vec<ReaderLoss>,
    /// By topic and name, the groups that may lose more.
    pub vanished: BTreeSet<(String, String)>,
    /// The topics that are gone, or are other ones.
    pub ended: Vec<String>,
}

impl PositionMemory {
    pub fn new(topics: TopicStates) -> Self {
        Self {
            topics,
            unsurveyed: Mutex::default(),
        }
    }

    pub fn topics(&self) -> Vec<String> {
        let topics = self.topics.lock();
        let known = topics.iter().filter(|(_, state)| state.readers.is_some());
        known.map(|(topic, _)| topic.clone()).collect()
    }

    /// Reads the memory of a topic. Before the first poll, and on a standby, what is `stored` counts.
    pub fn read<T>(
        &self,
        topic: &str,
        stored: &Remembered,
        policy: &ReadersPolicy,
        read: impl FnOnce(&TopicMemory) -> T,
    ) -> T {
        let known = self.topics.part(topic, |state| &mut state.readers);
        match known.filter(|known| known.is_recalled() || stored.topic_id.is_none()) {
            Some(known) => read(&known),
            None => read(&TopicMemory::recalled(stored, policy)),
        }
    }

    /// A topic was deleted here.
    pub fn deleted(&self, cluster: &Cluster, topic: &str, managed: &TopicRecord) {
        let known = self.topics.update(topic, |state| state.readers.take());
        if let Some(known) = known {
            self.report(cluster, topic, managed, known.deleted(topic, &managed.readers));
        }
    }

    /// A topic is let go, because it is gone or has this other id now. No poll may have noticed that yet.
    pub fn ended(&self, cluster: &Cluster, topic: &str, managed: &TopicRecord, new_id: Option<&str>) {
        let known = self.topics.update(topic, |state| state.readers.take());
        if let Some(mut known) = known.filter(|known| known.topic_id() != new_id) {
            let mut news = TopicNews::default();
            known.end(topic, &managed.readers, &mut news);
            self.report(cluster, topic, managed, news);
        }
    }

    fn report(&self, cluster: &Cluster, topic: &str, managed: &TopicRecord, news: TopicNews) {
        // The answer to our own deletion may have been lost.
        if news.is_deleted_outside
            && managed.lifecycle.guarded_for().is_some()
            && managed.deletion.allowed_since_ms.is_none()
        {
            cluster.metrics.deleted_outside();
            let message = format!("{topic}: another client deleted the topic with all its records");
            cluster.emit(EventKind::DeletedOutside, topic, managed, message);
        }
        for event in news.events {
            cluster.report(topic, managed, event);
        }
        let mut unsurveyed = self.unsurveyed.lock();
        unsurveyed.of_vanished.extend(news.of_vanished);
        unsurveyed.with_topics.extend(news.with_topic);
        unsurveyed.ended.extend(news.has_ended.then(|| topic.to_owned()));
    }

    pub fn take_unsurveyed(&self) -> UnsurveyedLosses {
        let mut losses = std::mem::take(&mut *self.unsurveyed.lock());
        for (topic, state) in &*self.topics.lock() {
            let gone = state.readers.iter().flat_map(|known| known.gone());
            let gone = gone.map(|group| (topic.clone(), group.to_string()));
            losses.vanished.extend(gone);
        }
        losses
    }

    /// Changes the memory of a topic; `None` while what is `stored` waits for the first poll.
    fn update<T>(
        &self,
        topic: &str,
        stored: &Remembered,
        update: impl FnOnce(&mut TopicMemory) -> T,
    ) -> Option<T> {
        self.topics.update(topic, |state| {
            let known = state.readers.get_or_insert_default();
            (known.is_recalled() || stored.topic_id.is_none()).then(|| update(known))
        })
    }

    /// Has the next polls and checks of a topic completed with what is remembered of it.
    pub fn publish(&self, topic: &str, managed: &TopicRecord) {
        let (policy, stored) = (&managed.readers, &managed.remembered);
        self.topics.update(topic, |state| {
            let known = state
                .readers
                .as_ref()
                .filter(|known| known.is_recalled() || stored.topic_id.is_none());
            state.noted = Some(Box::new(match known {
                Some(known) => known.noted(policy),
                None => TopicMemory::recalled(stored, policy).noted(policy),
            }));
        });
    }

    /// What is to be stored of a topic; `None` before its first poll.
    pub fn due(
        &self,
        topic: &str,
        stored: &Remembered,
        policy: &ReadersPolicy,
        trims: bool,
        now_ms: i64,
    ) -> Option<Remembered> {
        let known = self.topics.part(topic, |state| &mut state.readers);
        let mut known = known.filter(|known| known.is_recalled())?;
        Some(known.due(stored, policy, trims, now_ms))
    }
}

impl TrimController<'_> {
    /// Takes a poll into the memories, and emits the events of what has gone since the one before.
    pub async fn remember(&self, topics: &PolledTopics, now: &Snapshot, start: &PollStart) {
        let (cluster, positions) = (self.cluster, &self.memory.positions);
        let declared = cluster.declared();
        // Where every topic is polled, one that the list lacks may be gone. Otherwise it is no longer declared.
        let mut unlisted = positions.topics();
        unlisted.retain(|topic| declared.is_wide() && !topics.contains_key(topic));
        let deleted = confirm_missing(cluster.client(), &now.state, &unlisted).await;
        let (states, mut kept) = (cluster.states(), BTreeSet::new());
        for (topic, managed) in topics {
            if !declared.is_guarded(topic, managed) {
                continue;
            }
            let has_resource = managed.lifecycle.guarded_for().is_some()
                || declared.watched.lock().readers.contains_key(topic);
            let stored = has_resource.then_some(&managed.remembered);
            let doubt = stored.and_then(|stored| stored.clock_doubted_until_ms);
            let is_recalled = || {
                states.read(topic, |state| {
                    state.readers.as_ref().is_some_and(|known| known.is_recalled())
                })
            };
            if let Some(until_ms) = doubt.filter(|_| !is_recalled()) {
                self.memory.trimmer.recall_clock_doubt(until_ms);
            }
            let settings = LifetimeSettings::polled(&now.settings, topic).ok();
            let poll = PolledTopic {
                topic: &Arc::from(topic.as_str()),
                state: &now.state,
                policy: &managed.readers,
                stored,
                offsets_retention_ms: settings.and_then(|settings| settings.offsets_retention_ms),
                began_ms: start.wall_ms,
                ended_ms: cluster.now_ms(),
            };
            let clock_doubt = self.memory.trimmer.clock_doubted_until_ms(cluster.clock());
            let news = states.update(topic, |state| {
                let known = state.readers.get_or_insert_default();
                let news = known.observe(poll);
                if clock_doubt.is_none() {
                    known.expire(poll.ended_ms);
                }
                state.noted = Some(known.noted(&managed.readers).into());
                news
            });
            positions.report(cluster, topic, managed, news);
            kept.insert(topic.as_str());
        }
        for topic in &unlisted {
            if deleted.contains(topic.as_str()) {
                positions.ended(cluster, topic, &declared.get(topic), None);
            } else {
                kept.insert(topic);
            }
        }
        states.update_all(|topic, state| {
            if !kept.contains(topic) {
                state.readers = None;
                // A topic that was declared during this poll may be in the middle of a check.
                state.noted.take_if(|_| state.record.is_none());
            }
        });
    }

    /// Remembers the readers for which trim keeps old records, at their positions in `state`.
    pub fn remember_trim_blockers(
        &self,
        topic: &Arc<str>,
        managed: &TopicRecord,
        trim: &ObservedTrim,
        state: &ClusterState,
    ) {
        let (positions, policy, now_ms) = (&self.memory.positions, &managed.readers, self.cluster.now_ms());
        let blockers = trim.readers.iter().filter(|kept| kept.bytes > 0);
        let blockers = blockers.map(|kept| (kept.kind, kept.name.as_str()));
        let added = positions.update(topic, &managed.remembered, |known| {
            let is_new = known.note_blockers(blockers, policy, now_ms);
            is_new.then(|| known.add_blockers(PolledTopic::at(topic, state, policy, now_ms)))
        });
        if added.flatten().is_some() {
            positions.publish(topic, managed);
        }
    }

    /// Remembers the readers that block a change, and puts them into `managed`. So they are stored before any status
    /// reports the block.
    pub async fn remember_blockers(&self, topic: &Arc<str>, managed: &mut TopicRecord, verdict: &Verdict) {
        if verdict.readers.is_empty() || !matches!(verdict.verdict, Outcome::Refused | Outcome::Clamped) {
            return;
        }
        let (cluster, positions, began_ms) = (self.cluster, &self.memory.positions, self.cluster.now_ms());
        let (policy, stored) = (&managed.readers, &managed.remembered);
        let needs_poll = positions.update(topic, stored, |known| {
            let readers = verdict
                .readers
                .iter()
                .map(|reader| (reader.kind, reader.name.as_str()));
            known.note_blockers(readers, policy, began_ms)
        });
        // If this poll fails, the next regular one has their positions.
        let state = match needs_poll {
            Some(true) => cluster.observer.fresh_state_with(topic).await.ok(),
            _ => None,
        };
        let (trims, ended_ms) = (self.has_trim(topic, managed), cluster.now_ms());
        let due = positions.update(topic, stored, |known| {
            if let Some(state) = &state {
                known.add_blockers(PolledTopic {
                    began_ms,
                    ..PolledTopic::at(topic, state, policy, ended_ms)
                });
            }
            known.due(stored, policy, trims, ended_ms)
        });
        if let Some(due) = due {
            managed.remembered = due;
        }
    }
}
