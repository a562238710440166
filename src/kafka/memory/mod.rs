//! What a cluster forgets between two polls, and Tidemark must not: the offsets of groups, topics that others have
//! deleted, and when records arrived. Pure: a [`TopicMemory`] takes a poll in, and returns what is to be reported.
pub(crate) mod arrivals;
pub(crate) mod managed;
pub(crate) mod positions;
pub(crate) mod sent;

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::Arc;

use tidemark_core::contract::{EventKind, ReaderKind, ReadersPolicy};
use tidemark_core::remembered::{LogEnds, Remembered};
use tidemark_core::retention::{PositionState, VanishedGroup};
use tidemark_core::survey::ReaderLoss;
use tidemark_core::trim::list_readers;
use tidemark_log::fs::checkpoints::format_id;

use self::arrivals::Arrivals;
use self::positions::{GroupPartition, LastPositions, PolledPositions};
use crate::ClusterState;
use crate::event_facts::{EventFacts, TopicEvent};
use crate::observe::noted::NotedTopic;

/// How often positions that have only moved are stored, ms. An old one keeps more.
const STORE_INTERVAL_MS: i64 = 3_600_000;
/// They are stored this often within `offsets.retention.minutes`, if that is more often. So the last commit of a group
/// is stored before it expires.
const STORES_UNTIL_EXPIRY: i64 = 4;

/// The memory of the topic with one id. It starts over when another topic has the name.
#[derive(Debug, Default)]
pub struct TopicMemory {
    topic_id: String,
    positions: LastPositions,
    /// By partition, at the last poll.
    log_starts: Vec<i64>,
    arrivals: Arrivals,
    /// Whether what was stored of it is in here.
    is_recalled: bool,
    /// What was last seen to be stored, and since when, ms.
    stored: Option<(Remembered, i64)>,
    offsets_retention_ms: Option<i64>,
}

/// A poll, and what is declared of one of its topics.
#[derive(Debug, Clone, Copy)]
pub struct PolledTopic<'a> {
    pub topic: &'a Arc<str>,
    pub state: &'a ClusterState,
    pub policy: &'a ReadersPolicy,
    /// What its resource has stored, if it has one.
    pub stored: Option<&'a Remembered>,
    pub offsets_retention_ms: Option<i64>,
    /// When the poll began and when it ended, ms.
    pub began_ms: i64,
    pub ended_ms: i64,
}

/// What has gone since the poll before.
#[derive(Debug, Default)]
pub struct TopicNews {
    pub events: Vec<TopicEvent>,
    /// What groups that have vanished have lost.
    pub of_vanished: Vec<ReaderLoss>,
    /// What went with the topic. It is among the events.
    pub with_topic: Vec<ReaderLoss>,
    /// Whether the topic is gone, or is another one.
    pub has_ended: bool,
    /// Whether a topic that was known is gone, and was not deleted here.
    pub is_deleted_outside: bool,
}

impl TopicMemory {
    /// As a process that has not polled yet has it.
    pub fn recalled(stored: &Remembered) -> Self {
        let mut memory = Self::default();
        memory.recall(stored);
        memory
    }

    fn recall(&mut self, stored: &Remembered) {
        self.is_recalled = true;
        let id = stored.topic_id.as_ref();
        if let Some(id) = id.filter(|id| self.topic_id.is_empty() || self.topic_id == **id) {
            self.topic_id.clone_from(id);
            self.positions.recall(stored);
            self.arrivals = Arrivals(stored.log_ends.clone());
        }
    }

    pub fn is_recalled(&self) -> bool {
        self.is_recalled
    }

    /// The id that the topic had at the last poll.
    pub fn topic_id(&self) -> Option<&str> {
        Some(self.topic_id.as_str()).filter(|id| !id.is_empty())
    }

    pub fn observe(&mut self, poll: PolledTopic<'_>) -> TopicNews {
        let PolledTopic { topic, state, .. } = poll;
        let mut news = TopicNews::default();
        // A broker that lags may have an earlier topic of this name, or none yet.
        let is_confirmed = !state.groups.is_unconfirmed();
        let id = state.metadata(topic).map(|metadata| format_id(metadata.id));
        if let Some(stored) = poll.stored.filter(|_| !self.is_recalled) {
            let ids = stored.declared_topic_id.as_ref().zip(id.as_ref());
            // With stored positions the loss is reported in figures.
            if is_confirmed && ids.is_some_and(|(was, is)| was != is) && !stored.has_positions() {
                let message = format!(
                    "{topic}: another client deleted the topic and created it anew while Tidemark was not running; \
                     whether it had unread records is unknown"
                );
                news.events.push(lost_with_topic(message, &[]));
            }
            self.recall(stored);
        }
        let is_deleted = state.topics.contains_key(topic) && state.lacks(topic);
        if is_confirmed && (is_deleted || id.as_ref().is_some_and(|id| *id != self.topic_id)) {
            self.end(topic, poll.policy, &mut news);
            news.is_deleted_outside = !self.topic_id.is_empty();
            self.topic_id = id.clone().unwrap_or_default();
        }
        self.offsets_retention_ms = poll.offsets_retention_ms.or(self.offsets_retention_ms);
        // A group that may be hidden has not vanished.
        if state.groups.incomplete.is_empty() && id.is_some() {
            self.observe_readers(poll, &mut news);
        }
        news
    }

    fn observe_readers(&mut self, poll: PolledTopic<'_>, news: &mut TopicNews) {
        let PolledTopic {
            topic, state, policy, ..
        } = poll;
        let logs = state.logs_of(topic);
        let has_all_logs = state.metadata(topic).map(|found| found.partitions.len()) == Some(logs.len());
        if has_all_logs {
            self.log_starts = logs.iter().map(|(_, log)| log.log_start).collect();
            let ends = LogEnds {
                at_ms: poll.ended_ms,
                offsets: logs.iter().map(|(_, log)| log.high_watermark).collect(),
            };
            let delays = policy.declared.iter().map(|reader| reader.behind_at_most_ms);
            match delays.max().filter(|longest_ms| *longest_ms >= 0) {
                Some(longest_ms) => self.arrivals.observe(ends, longest_ms),
                None => self.arrivals = Arrivals::default(),
            }
        }
        let found = self.positions.observe(PolledPositions {
            readers: &state.doubting_last_read(state.readers(topic), topic, policy),
            logs: &logs,
            policy,
            offsets_retention_ms: poll.offsets_retention_ms,
            has_all_since_ms: has_all_logs.then_some(poll.began_ms),
            now_ms: poll.ended_ms,
        });
        for ((group, cause), positions) in &found.vanished {
            let cause = *cause;
            let vanished = VanishedGroup {
                topic,
                group,
                cause,
                positions,
            };
            news.events.push(TopicEvent {
                kind: EventKind::ReaderVanished,
                message: match found.bounded.contains(group) {
                    true => {
                        format!("by the lower bounds that were stored of its positions, {vanished}")
                    }
                    false => vanished.to_string(),
                },
                facts: EventFacts::Readers(vec![group.to_string()]),
            });
        }
        news.of_vanished = losses(topic, found.possibly_lost, false);
        news.of_vanished.extend(losses(topic, found.lost, true));
    }

    /// Another client has deleted the topic, and with it what its groups had not read.
    pub fn end(&mut self, topic: &str, policy: &ReadersPolicy, news: &mut TopicNews) {
        // They may have read on since the last poll.
        (news.with_topic, news.has_ended) = (self.take_unread(topic, policy), true);
        if let Some(unread) = describe_unread(&news.with_topic) {
            let message = format!(
                "{topic}: another client deleted the topic; when it was last polled, it had {unread}"
            );
            news.events.push(lost_with_topic(message, &news.with_topic));
        }
    }

    /// The topic was deleted here. Its check could not count the groups that had vanished, so their loss is reported.
    pub fn deleted(mut self, topic: &str, policy: &ReadersPolicy) -> TopicNews {
        self.positions.keep_gone();
        let with_topic = self.take_unread(topic, policy);
        let event = describe_unread(&with_topic).map(|unread| {
            let message = format!("{topic}: the topic was deleted with {unread} before it vanished");
            lost_with_topic(message, &with_topic)
        });
        TopicNews {
            events: Vec::from_iter(event),
            with_topic,
            has_ended: true,
            ..TopicNews::default()
        }
    }

    /// Forgets the logs, and returns what the groups had not read of them.
    fn take_unread(&mut self, topic: &str, policy: &ReadersPolicy) -> Vec<ReaderLoss> {
        self.arrivals = Arrivals::default();
        let log_starts = std::mem::take(&mut self.log_starts);
        let log_start = |partition| {
            let known = usize::try_from(partition)
                .ok()
                .and_then(|index| log_starts.get(index));
            known.copied().unwrap_or(0)
        };
        losses(
            topic,
            std::mem::take(&mut self.positions).unread(log_start, policy),
            false,
        )
    }

    /// What trim is to take instead of the positions of a poll.
    pub fn corrections(&self) -> BTreeMap<GroupPartition, PositionState> {
        self.positions.corrections()
    }

    /// The groups of which a commit is gone, each once for every such commit.
    pub fn gone(&self) -> impl Iterator<Item = &Arc<str>> {
        self.positions.gone()
    }

    /// By declared reader of `policy` and by partition, the offset below which it has read all by its arrival.
    pub fn arrived(&self, policy: &ReadersPolicy, now_ms: i64) -> BTreeMap<String, Vec<i64>> {
        let arrived = policy.declared.iter().map(|reader| {
            let offsets = reader.unread_since_ms(now_ms).map(|since_ms| {
                let partitions = (0..).take(self.log_starts.len());
                partitions
                    .map(|partition| self.arrivals.arrived_by(partition, since_ms))
                    .collect()
            });
            (reader.name.clone(), offsets.unwrap_or_default())
        });
        arrived.collect()
    }

    /// What every check of the topic needs: when its records arrived, and which commits are no positions.
    pub(crate) fn noted(&self) -> NotedTopic {
        let corrections = self.corrections().into_iter();
        let beyond_end = corrections.filter_map(|(key, state)| match state {
            PositionState::BeyondEnd(offset) => Some((key, offset)),
            _ => None,
        });
        NotedTopic {
            topic_id: self.topic_id.clone(),
            arrivals: self.arrivals.clone(),
            beyond_end: beyond_end.collect(),
        }
    }

    /// What is to be stored: what is `stored` already while that is recent enough, and keeps no fewer records.
    pub fn due(
        &mut self,
        stored: &Remembered,
        policy: &ReadersPolicy,
        trims: bool,
        now_ms: i64,
    ) -> Remembered {
        let positions = self.positions.to_store(policy, trims);
        let log_ends = self.arrivals.0.clone();
        let topic_id = (!positions.is_empty() || !log_ends.is_empty()).then(|| self.topic_id.clone());
        // What an earlier process has stored is of unknown age.
        let stored_ms = match &self.stored {
            Some((seen, since_ms)) if seen == stored => *since_ms,
            Some(_) => now_ms,
            None => i64::MIN,
        };
        self.stored = Some((stored.clone(), stored_ms));
        // A group that was reset to an earlier offset has more to lose than is stored.
        let keeps_enough = topic_id == stored.topic_id
            && log_ends.is_empty() == stored.log_ends.is_empty()
            && positions.have_only_advanced(stored);
        let interval_ms = self.offsets_retention_ms.map_or(STORE_INTERVAL_MS, |kept_ms| {
            STORE_INTERVAL_MS.min(kept_ms / STORES_UNTIL_EXPIRY)
        });
        if keeps_enough && now_ms.abs_diff(stored_ms) < interval_ms.unsigned_abs() {
            return stored.clone();
        }
        Remembered {
            topic_id,
            positions: positions.exact,
            position_bounds: positions.bounds,
            log_ends,
            ..stored.clone()
        }
    }
}

fn lost_with_topic(message: String, losses: &[ReaderLoss]) -> TopicEvent {
    TopicEvent {
        kind: EventKind::RecordsLost,
        message,
        facts: EventFacts::LossesWithTopic(losses.to_vec()),
    }
}

/// `up to 7 records that were unread by group billing`; `None` without a loss.
fn describe_unread(lost: &[ReaderLoss]) -> Option<String> {
    let groups: BTreeSet<&str> = lost.iter().map(|loss| loss.reader.as_str()).collect();
    (!lost.is_empty()).then(|| {
        format!(
            "up to {} records that were unread by {}",
            lost.iter().map(ReaderLoss::records).sum::<u64>(),
            list_readers(groups.into_iter().map(|group| (ReaderKind::Group, group))),
        )
    })
}

fn losses(topic: &str, lost: Vec<(GroupPartition, Range<i64>)>, certain: bool) -> Vec<ReaderLoss> {
    let loss = |((group, partition), offsets): (GroupPartition, _)| ReaderLoss {
        topic: topic.to_owned(),
        partition,
        kind: ReaderKind::Group,
        reader: group.to_string(),
        offsets,
        certain,
    };
    lost.into_iter().map(loss).collect()
}
