//! Runs the rounds of trim of all topics of a cluster, and keeps what they find in the state of each topic.
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::Arc;

use parking_lot::MappedMutexGuard;
use tidemark_core::contract::{NotApplied, ObservedTrim, ReaderKind};
use tidemark_core::keys::{CLEANUP_POLICY, RETENTION_MS};
use tidemark_core::reason::Reason;
use tidemark_core::survey::{Survey, TopicSurvey};
use tidemark_core::trim::{TrimRecord, trim_state};
use tidemark_kafka_client::{Answers, ClusterClient, ClusterError, TopicPartition};

use crate::ages::TopicAgeSettings;
use crate::manage::cluster::Cluster;
use crate::observe::agreement::confirm_overrides;
use crate::observe::snapshot::Snapshot;
use crate::observe::state::ClusterState;
use crate::observe::truncation::is_unsupported;
use crate::trim::decide::TrimStep;
use crate::trim::examine::{ExaminedPartition, TrimCandidate, examine};
use crate::trim::memory::{TrimMemory, TrimTime, not_begun};
use crate::trim::topic::TrimReaders;
use crate::trim::{TrimCounters, TrimmedTopic, TrimmedTopics};
use crate::write::error::ChangeError;
use crate::write::{Trimmed, WriteError};

/// The deletions that a poll has decided on.
#[derive(Debug, Default)]
pub struct TrimRound(BTreeMap<Arc<str>, TopicRound>);

#[derive(Debug, Default)]
struct TopicRound {
    /// By partition.
    deletions: BTreeMap<i32, Range<i64>>,
    /// The deletions that the leaders have carried out.
    trimmed: BTreeMap<i32, Range<i64>>,
    /// The first partition that failed.
    failure: Option<(i32, ClusterError)>,
    /// The partitions that have no position that counts yet: nothing of them is deleted.
    waiting: BTreeSet<i32>,
    /// Whether every partition with old records has readers whose positions are known, and nothing else stops it.
    is_active: bool,
    /// The rule and the readers that allow the deletions.
    older_than_ms: i64,
    readers: BTreeSet<(ReaderKind, String)>,
}

impl TrimRound {
    /// For each topic that was due and has no obstacle, the offset below which the records of each partition go. One
    /// with nothing to delete gets offset 0 for one partition, which deletes nothing and shows whether the permission
    /// is there.
    pub fn deletions(&self) -> Vec<(Arc<str>, BTreeMap<i32, i64>)> {
        let of_topic = |round: &TopicRound| {
            let deletions = round.deletions.iter();
            let mut below: BTreeMap<_, _> = deletions.map(|(partition, to)| (*partition, to.end)).collect();
            if below.is_empty() {
                below.insert(0, 0);
            }
            below
        };
        self.0
            .iter()
            .map(|(topic, round)| (Arc::clone(topic), of_topic(round)))
            .collect()
    }

    /// Whether a record keeps retention from unread ones depends on `retention.ms`, and a compacted topic is not
    /// trimmed. A broker that lags reports both as they were, so nothing is deleted where the brokers differ on them.
    async fn confirm_settings(&mut self, client: &impl ClusterClient, snapshot: &Snapshot) {
        let deleting = self.0.iter().filter(|(_, round)| !round.deletions.is_empty());
        let topics = Vec::from_iter(deleting.map(|(topic, _)| Arc::clone(topic)));
        let keys = [RETENTION_MS, CLEANUP_POLICY];
        for (topic, error) in confirm_overrides(client, snapshot, &topics, &keys).await {
            if let Some(round) = self.0.get_mut(&topic)
                && let Some(partition) = std::mem::take(&mut round.deletions).into_keys().next()
            {
                round.fail(partition, error);
            }
        }
    }
}

impl TopicRound {
    /// Deletes nothing from the `confirmed` offsets on, if there are any.
    fn limit_to(&mut self, confirmed: Option<&BTreeMap<i32, i64>>) {
        let Some(confirmed) = confirmed else { return };
        self.deletions.retain(|partition, offsets| {
            offsets.end = offsets.end.min(confirmed.get(partition).copied().unwrap_or(0));
            !offsets.is_empty()
        });
    }

    fn fail(&mut self, partition: i32, error: ClusterError) {
        self.failure.get_or_insert((partition, error));
    }
}

/// Trims the topics of one cluster.
pub(in crate::manage) struct Trimmer<'a>(pub &'a Cluster);

impl Trimmer<'_> {
    fn memory(&self, topic: &str) -> Option<MappedMutexGuard<'_, TrimMemory>> {
        self.0
            .states()
            .part(topic, |state| state.observed.trim.as_deref_mut())
    }

    /// The memory of a topic, unless `state` has another topic of this name.
    fn memory_in(&self, state: &ClusterState, topic: &str) -> Option<MappedMutexGuard<'_, TrimMemory>> {
        let id = state.metadata(topic)?.id;
        self.0
            .states()
            .part(topic, |state| state.observed_with(id)?.trim.as_deref_mut())
    }

    /// Notes the positions of a poll that was just made, and decides on the topics that are due. It deletes
    /// nothing, and forgets every topic that is not in `trimmed`.
    pub async fn prepare(&self, snapshot: &Snapshot, trimmed: &TrimmedTopics) -> TrimRound {
        let (client, state) = (self.0.client(), &*snapshot.state);
        let now = TrimTime::now(self.0.clock());
        self.0.clock_watch.lock().observe(now);
        // The doubt may end during this round, whose time is still the wrong one.
        let is_time_doubted = self.0.clock_watch.lock().trusted_period().is_none();
        self.0.states().update_all(|topic, state| {
            if !trimmed.contains_key(topic) {
                (state.observed.trim, state.trim_counters) = (None, None);
            }
        });
        let mut polled = Vec::new();
        let mut settings = BTreeMap::new();
        for (topic, trimmed) in trimmed {
            let readers = TrimReaders::new(state, topic, trimmed);
            if self.is_due(&readers, now) {
                settings.insert(
                    Arc::clone(topic),
                    TopicAgeSettings::polled(&snapshot.settings, topic),
                );
            }
            polled.push(readers);
        }
        self.follow_elections(client, &polled, now).await;
        let (mut round, mut candidates) = (TrimRound::default(), BTreeMap::new());
        for readers in &polled {
            let is_obstructed = is_time_doubted || self.obstacle(readers).is_some();
            let Some(mut memory) = self.memory(readers.topic) else {
                continue;
            };
            let Some(settings) = settings.remove(readers.topic) else {
                memory.observe(readers, now);
                continue;
            };
            let is_refused = readers.trimmed.refused_by(settings.as_ref()).is_some();
            memory.settings = Some(settings);
            memory.observe(readers, now);
            memory.begin_round(readers.trimmed, is_obstructed, now);
            let of_topic = add_candidates(&mut candidates, &mut memory, readers, now);
            if !is_obstructed && !is_refused {
                round.0.insert(Arc::clone(readers.topic), of_topic);
            }
        }
        let examined = examine(client, state, &candidates).await;
        self.note_examined(&mut round, &candidates, examined);
        round.confirm_settings(client, snapshot).await;
        // A reconciliation may have found a new id meanwhile.
        round.0.retain(|topic, _| self.memory(topic).is_some());
        for readers in &polled {
            if let (Some(round), Some(memory)) = (round.0.get_mut(readers.topic), self.memory(readers.topic))
            {
                round.limit_to(readers.trimmed.terms.confirmed.as_ref());
                round.is_active = memory.state(readers, None).is_active();
                round.older_than_ms = readers.trimmed.policy.older_than_ms;
                let counted = readers.counted.iter().map(|counted| &counted.reader);
                round.readers = counted
                    .map(|reader| (reader.kind, reader.name.to_string()))
                    .collect();
            }
        }
        round
    }

    /// An unclean election gives offsets that were read to new records. Their safety margin begins anew.
    async fn follow_elections(&self, client: &impl ClusterClient, polled: &[TrimReaders<'_>], now: TrimTime) {
        let mut former_epochs = BTreeMap::new();
        for readers in polled {
            if let Some(mut memory) = self.memory(readers.topic) {
                let elected = memory.note_elections(readers).into_iter();
                former_epochs.extend(
                    elected.map(|(number, epoch)| (TopicPartition::new(readers.topic, number), epoch)),
                );
            }
        }
        if former_epochs.is_empty() {
            return;
        }
        for (key, end) in client.epoch_ends(&former_epochs).await {
            let end = match end {
                Ok(Some(end)) => end,
                Err(error) if is_unsupported(&error) => continue,
                // The log may have been cut anywhere.
                Ok(None) | Err(_) => 0,
            };
            if let Some(mut memory) = self.memory(&key.topic) {
                memory.cut(key.partition, end, now);
            }
        }
    }

    /// Starts over with a topic that is new, edited or created again, and answers whether it has a round now.
    fn is_due(&self, readers: &TrimReaders<'_>, now: TrimTime) -> bool {
        let Some(metadata) = readers.state.metadata(readers.topic) else {
            return false;
        };
        let is_obstructed = self.obstacle(readers).is_some();
        self.0.states().update(readers.topic, |state| {
            state.trim_counters.get_or_insert(TrimCounters {
                records: 0,
                healthy_at_ms: now.wall_ms,
            });
            let known = &mut state.follow_id(metadata.id).trim;
            known.take_if(|known| !known.is_about(readers.trimmed));
            let known = known.get_or_insert_with(|| TrimMemory::new(readers.trimmed).into());
            known.is_due(is_obstructed, now)
        })
    }

    /// What stands in the way, as far as a poll shows.
    fn obstacle(&self, readers: &TrimReaders<'_>) -> Option<NotApplied> {
        let cause =
            "the wall clock jumped ahead; trim goes on when it is back or confirmed, or after an hour";
        let doubted_until_ms = self.0.clock_watch.lock().doubted_until_ms();
        let own = readers.obstacle(doubted_until_ms.map(|_| NotApplied::new(Reason::ClockInDoubt, cause)));
        let TrimReaders {
            state,
            topic,
            trimmed,
            ..
        } = *readers;
        own.or_else(|| {
            state
                .protection(topic, &trimmed.readers, None)
                .obstacle_to(trimmed.policy)
        })
    }

    fn note_examined(
        &self,
        round: &mut TrimRound,
        candidates: &BTreeMap<TopicPartition, TrimCandidate>,
        examined: Answers<TopicPartition, ExaminedPartition>,
    ) {
        for (key, examined) in examined {
            let mut memory = self.memory(&key.topic);
            let known = memory
                .as_mut()
                .and_then(|topic| topic.partitions.get_mut(&key.partition));
            if let (Some(known), Ok(examined)) = (known, &examined) {
                known.examined = Some(*examined);
            }
            let (Some(round), Some(candidate)) = (round.0.get_mut(&key.topic), candidates.get(&key)) else {
                continue;
            };
            match examined.map(|examined| examined.step) {
                Ok(TrimStep::DeleteBelow(offset)) if !round.waiting.contains(&key.partition) => {
                    round
                        .deletions
                        .insert(key.partition, candidate.log.log_start..offset);
                }
                Ok(_) => {}
                Err(error) => round.fail(key.partition, error),
            }
        }
    }

    /// Ends a round, and returns what was deleted. A topic of which nothing was admitted has another round with the
    /// next poll.
    pub(crate) fn conclude(
        &self,
        TrimRound(mut round): TrimRound,
        deleted: Trimmed,
        now_ms: i64,
    ) -> Vec<(Arc<str>, TrimRecord)> {
        let admitted = deleted
            .iter()
            .filter(|(_, result)| matches!(result, Ok(()) | Err(WriteError::Failed(_))));
        let admitted: BTreeSet<&Arc<str>> = admitted.map(|(key, _)| &key.topic).collect();
        round
            .keys()
            .filter(|topic| !admitted.contains(topic))
            .for_each(|topic| self.outdate(topic));
        round.retain(|topic, _| admitted.contains(topic));
        for (key, deleted) in deleted {
            let Some(round) = round.get_mut(&key.topic) else {
                continue;
            };
            match (deleted, round.deletions.get(&key.partition)) {
                (Ok(()), Some(offsets)) => {
                    if let Some(mut memory) = self.memory(&key.topic) {
                        memory.partitions.entry(key.partition).or_default().trimmed_to = offsets.end;
                    }
                    round.trimmed.insert(key.partition, offsets.clone());
                }
                (Ok(()), None) => {}
                (Err(WriteError::Failed(ChangeError::Cluster(error))), _) => round.fail(key.partition, error),
                (Err(_), _) => self.outdate(&key.topic),
            }
        }
        let mut records = Vec::new();
        for (topic, round) in round {
            if let Some(mut counters) = self.0.states().part(&topic, |state| state.trim_counters.as_mut()) {
                let offsets = round.trimmed.values();
                counters.records += offsets.map(|one| one.end.abs_diff(one.start)).sum::<u64>();
                if round.is_active && round.failure.is_none() {
                    counters.healthy_at_ms = now_ms;
                }
            }
            if let Some(mut memory) = self.memory(&topic) {
                memory.end_round(round.failure, round.is_active.then_some(now_ms));
            }
            if !round.trimmed.is_empty() {
                let record = TrimRecord {
                    older_than_ms: round.older_than_ms,
                    partitions: round.trimmed,
                    readers: round.readers,
                };
                tracing::info!(%topic, "{record}");
                records.push((topic, record));
            }
        }
        records
    }

    /// The offsets that it has deleted of the topics that it trims.
    pub(crate) fn deleted_records(&self) -> u64 {
        let topics = self.0.states().lock();
        let trimmed = topics.values().flat_map(|state| state.trim_counters);
        trimmed.map(|counters| counters.records).sum()
    }

    /// The topic has a round with the next poll.
    fn outdate(&self, topic: &str) {
        if let Some(mut memory) = self.memory(topic) {
            memory.make_due();
        }
    }

    /// The condition `TrimActive` with its figures, by the positions of `state` and by the last round.
    pub fn report(&self, state: &ClusterState, topic: &Arc<str>, trimmed: &TrimmedTopic) -> ObservedTrim {
        let readers = TrimReaders::new(state, topic, trimmed);
        let obstacle = self.obstacle(&readers);
        let memory = self.memory_in(state, topic);
        match memory.filter(|memory| memory.is_about(trimmed)) {
            Some(memory) => memory.report(&readers, obstacle),
            None => trim_state(trimmed.policy, Some(&obstacle.unwrap_or_else(not_begun)), &[]),
        }
    }

    /// Adds the kept bytes to a survey of `state`, and takes out what only seems to be lost by trim.
    pub fn complete(&self, survey: &mut Survey, state: &ClusterState, trimmed: &TrimmedTopics) {
        let of_topic = |name: &str| self.memory_in(state, name);
        // Trim deletes only what was read, however long ago the survey before this one was.
        survey.losses.retain(|loss| {
            let trimmed = of_topic(&loss.topic)
                .and_then(|memory| Some(memory.partitions.get(&loss.partition)?.trimmed_to));
            loss.certain || trimmed.is_none_or(|to| to < loss.offsets.end)
        });
        for topic in &mut survey.topics {
            let Some((name, trimmed)) = trimmed.get_key_value(topic.name.as_str()) else {
                continue;
            };
            let floor_ms = trimmed.policy.older_than_ms;
            (topic.trim_older_than_ms, topic.trim_advice) = (Some(floor_ms), None);
            topic.advice = topic.advice.filter(|advice| advice.retention_ms > floor_ms);
            if let Some(memory) = of_topic(name).filter(|memory| !memory.lacks_sizes()) {
                add_kept_bytes(topic, &TrimReaders::new(state, name, trimmed), &memory);
            }
        }
    }

    /// `None` for a topic that was not polled with `trim`.
    pub fn counters(&self, topic: &str) -> Option<TrimCounters> {
        self.0.states().read(topic, |state| state.trim_counters)
    }
}

/// Adds the partitions of a topic that have records. Those without a position that counts are examined at the
/// present one, for the figures.
fn add_candidates(
    candidates: &mut BTreeMap<TopicPartition, TrimCandidate>,
    memory: &mut TrimMemory,
    readers: &TrimReaders<'_>,
    now: TrimTime,
) -> TopicRound {
    let mut round = TopicRound::default();
    let Some(settings) = memory.known_settings() else {
        return round;
    };
    let limits = readers.trimmed.limits(settings, now.wall_ms);
    let window_ms = readers.trimmed.window_ms(settings);
    for (partition, log) in readers.logs() {
        let log = match log {
            Ok(log) if log.log_start < log.high_watermark => log,
            Ok(_) => {
                memory.partitions.entry(partition).or_default().examined = None;
                continue;
            }
            Err(error) => {
                round.fail(partition, error);
                continue;
            }
        };
        let read_to = memory.read_to(partition, window_ms, now).unwrap_or_else(|| {
            round.waiting.insert(partition);
            readers.least(partition, log.high_watermark)
        });
        let candidate = TrimCandidate {
            log,
            read_to,
            seen_to: memory.seen_to(partition, now),
            limits,
        };
        candidates.insert(TopicPartition::new(readers.topic, partition), candidate);
    }
    round
}

fn add_kept_bytes(topic: &mut TopicSurvey, readers: &TrimReaders<'_>, memory: &TrimMemory) {
    let findings = memory.findings(readers);
    for reader in &mut topic.readers {
        for position in &mut reader.positions {
            let at = findings.binary_search_by_key(&position.partition, |found| found.trim.partition);
            let mut kept = at.ok().into_iter().flat_map(|at| &findings[at].readers);
            let found = kept.find(|found| found.kind == reader.kind && found.name == reader.name);
            // Aborted records, and what a doubt about a mirror keeps, are nothing that it has to catch up with.
            let has_read_all = position.lag == Some(0);
            position.kept_bytes = found.map(|found| if has_read_all { 0 } else { found.kept_bytes });
        }
    }
}
