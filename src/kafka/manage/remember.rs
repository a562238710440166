//! Keeps the memory of the readers of each guarded or retained topic, feeds it the polls, and emits its events.
use std::collections::BTreeSet;
use std::sync::Arc;

use tidemark_core::contract::{EventKind, ObservedTrim, Outcome, Verdict};
use tidemark_core::remembered::Remembered;
use tidemark_core::survey::ReaderLoss;

use super::declarations::PolledTopics;
use super::lifetimes::{PollStart, TrimController};
use crate::ClusterState;
use crate::ages::LifetimeSettings;
use crate::memory::{DeletedBy, PolledTopic, TopicNews};
use crate::observe::agreement::confirm_missing;
use crate::observe::observer::PollScope as _;
use crate::observe::snapshot::Snapshot;
use crate::topic::record::TopicRecord;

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

impl TrimController<'_> {
    /// A topic is let go, because it is gone or has this other id now. No poll may have noticed that yet. If one
    /// has, the memory is that of the new topic, and stays.
    pub fn end_topic(&self, topic: &str, record: &TopicRecord, by: DeletedBy, new_id: Option<&str>) {
        let known = self.cluster.states().update(topic, |state| {
            state
                .readers
                .take_if(|known| new_id.is_none() || known.topic_id() != new_id)
        });
        if let Some(mut known) = known {
            let mut news = TopicNews::default();
            known.end(topic, &record.policy.readers, by, &mut news);
            self.report_news(topic, record, news);
        }
    }

    fn report_news(&self, topic: &str, record: &TopicRecord, news: TopicNews) {
        let cluster = self.cluster;
        // The answer to our own deletion may have been lost.
        if news.is_deleted_outside
            && record.guarded_for().is_some()
            && record.deletion.allowed_since_ms.is_none()
        {
            cluster.metrics.deleted_outside();
            let message = format!("{topic}: another client deleted the topic with all its records");
            cluster.emit(EventKind::DeletedOutside, topic, record, message);
        }
        for event in news.events {
            cluster.report(topic, record, event);
        }
        let mut unsurveyed = self.memory.unsurveyed.lock();
        unsurveyed.of_vanished.extend(news.of_vanished);
        unsurveyed.with_topics.extend(news.with_topic);
        unsurveyed.ended.extend(news.has_ended.then(|| topic.to_owned()));
    }

    pub(crate) fn take_unsurveyed(&self) -> UnsurveyedLosses {
        let mut losses = std::mem::take(&mut *self.memory.unsurveyed.lock());
        for (topic, state) in &*self.cluster.states().lock() {
            let gone = state.readers.iter().flat_map(|known| known.gone());
            let gone = gone.map(|group| (topic.clone(), group.to_string()));
            losses.vanished.extend(gone);
        }
        losses
    }

    /// Takes a poll into the memories, and emits the events of what has gone since the one before.
    pub async fn remember(&self, topics: &PolledTopics, now: &Snapshot, start: &PollStart) {
        let cluster = self.cluster;
        let declared = cluster.declared();
        // Where every topic is polled, one that the list lacks may be gone. Otherwise it is no longer declared.
        let mut unlisted = cluster.states().remembered();
        unlisted.retain(|topic| declared.is_wide() && !topics.contains_key(topic));
        let deleted = confirm_missing(cluster.client(), &now.state, &unlisted).await;
        let (states, mut kept) = (cluster.states(), BTreeSet::new());
        for (topic, record) in topics {
            let is_guarded = declared.is_guarded(topic, record);
            let has_resource = record.guarded_for().is_some() || declared.is_watched(topic);
            let stored = has_resource.then_some(&record.remembered);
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
                policy: &record.policy.readers,
                stored,
                offsets_retention_ms: settings.and_then(|settings| settings.offsets_retention_ms),
                began_ms: start.wall_ms,
                ended_ms: cluster.now_ms(),
            };
            let clock_doubt = self.clock_doubted_until_ms();
            let news = states.update(topic, |state| {
                let known = state.readers.get_or_insert_default();
                let news = match is_guarded {
                    true => known.observe(poll),
                    false => known.observe_retained(poll, &record.remembered),
                };
                if clock_doubt.is_none() && !now.state.groups.may_hide_groups() {
                    known.expire(poll.ended_ms);
                }
                state.noted = Some(known.noted(&record.policy).into());
                news
            });
            self.report_news(topic, record, news);
            kept.insert(topic.as_str());
        }
        for topic in &unlisted {
            if deleted.contains(topic.as_str()) {
                self.end_topic(topic, &declared.get(topic), DeletedBy::Others, None);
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

    /// Copies the positions on a watched topic into its record while a group is gone, because its resource may be
    /// deleted while no Tidemark runs.
    pub(crate) fn copy_gone_groups(&self, topic: &str, record: &TopicRecord) {
        let due = self.to_remember(topic, record);
        let (due, topics) = (due.as_ref().unwrap_or(&record.remembered), self.cluster.topics());
        if !due.vanished_groups().is_empty() {
            topics.keep_positions(topic, &record.policy.readers, due.clone());
        } else if topics
            .find(topic)
            .is_some_and(|record| record.remembered.topic_id.is_some())
        {
            topics.keep_positions(topic, &record.policy.readers, Remembered::default());
        }
    }

    /// Remembers the readers for which trim keeps old records, at their positions in `state`.
    pub fn remember_trim_blockers(
        &self,
        topic: &Arc<str>,
        record: &TopicRecord,
        trim: &ObservedTrim,
        state: &ClusterState,
    ) {
        let (policy, now_ms) = (&record.policy.readers, self.cluster.now_ms());
        let blockers = trim.readers.iter().filter(|kept| kept.bytes > 0);
        let blockers = blockers.map(|kept| (kept.kind, kept.name.as_str()));
        self.cluster.states().update(topic, |known| {
            if let Some(readers) = known.readers_mut(&record.remembered)
                && readers.note_blockers(blockers, policy, now_ms)
            {
                readers.add_blockers(PolledTopic::at(topic, state, policy, now_ms));
                known.publish_readers(record);
            }
        });
    }

    /// Remembers the readers that block a change, and puts them into `managed`. So they are stored before any status
    /// reports the block.
    pub async fn remember_blockers(&self, topic: &Arc<str>, record: &mut TopicRecord, verdict: &Verdict) {
        if verdict.readers.is_empty() || !matches!(verdict.verdict, Outcome::Refused | Outcome::Clamped) {
            return;
        }
        let (cluster, began_ms) = (self.cluster, self.cluster.now_ms());
        let (policy, stored) = (&record.policy.readers, &record.remembered);
        let readers = verdict.readers.iter().map(|one| (one.kind, one.name.as_str()));
        let needs_poll = cluster.states().update(topic, |known| {
            let known = known.readers_mut(stored)?;
            Some(known.note_blockers(readers, policy, began_ms))
        });
        // If this poll fails, the next regular one has their positions.
        let state = match needs_poll {
            Some(true) => cluster.observer.fresh_state_with(topic).await.ok(),
            _ => None,
        };
        let (trims, ended_ms) = (cluster.declared().has_trim(topic, record), cluster.now_ms());
        let due = cluster.states().update(topic, |known| {
            let known = known.readers_mut(stored)?;
            if let Some(state) = &state {
                known.add_blockers(PolledTopic {
                    began_ms,
                    ..PolledTopic::at(topic, state, policy, ended_ms)
                });
            }
            Some(known.due(stored, policy, trims, ended_ms))
        });
        if let Some(due) = due {
            record.remembered = due;
        }
    }
}
