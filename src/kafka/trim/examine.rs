//! Reads what the decision to trim needs of many partitions, in requests for each broker.
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use tidemark_core::trim::TrimStall;
use tidemark_kafka_client::{Answers, ClusterClient, ClusterError, OffsetAt, TopicPartition};

use super::decide::{TrimLimits, TrimStep, TrimmableLog};
use crate::check::next_batches::next_batches;
use crate::check::unread::NextBatch;
use crate::observe::deleted_bytes::{SizedLog, deleted_bytes};
use crate::observe::fetch_limit::FetchLimit;
use crate::observe::memory::PollCache;
use crate::observe::next_records::{NextRecord, UnreadFrom};
use crate::observe::sizes::{PartitionSizes, Replicas};
use crate::observe::state::{ClusterState, LogOffsets, answered, largest_ms, leader_changed};
use crate::observe::timeline::{Milestone, Precision, TimeQuery, Timelines};

/// So few offsets at the end of a log may all be transaction markers, which no reader commits past.
const MAX_MARKERS: i64 = 64;

/// A search for a record that stands in for a batch. What lies between the two is left to a later round.
const PRECISION: Precision = Precision {
    ms: 1_000,
    is_relative: false,
    rounds: 24,
};

/// A partition that has records.
#[derive(Debug, Clone, Copy)]
pub struct TrimCandidate {
    pub log: LogOffsets,
    /// Every counted reader has read the records below this offset.
    pub read_to: i64,
    /// The records below this offset have been seen for `olderThan`.
    pub seen_to: i64,
    pub limits: TrimLimits,
}

/// What was found of it.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct ExaminedPartition {
    pub step: TrimStep,
    pub stall: Option<TrimStall>,
    /// The records below this offset are older than `olderThan`.
    pub floor: i64,
    /// The average size of a record in the leader's log, where that is reported.
    pub record_bytes: Option<f64>,
}

pub(crate) async fn examine(
    client: &impl ClusterClient,
    state: &ClusterState,
    candidates: &BTreeMap<TopicPartition, TrimCandidate>,
) -> Answers<TopicPartition, ExaminedPartition> {
    if candidates.is_empty() {
        return Answers::new();
    }
    let topics: BTreeSet<&Arc<str>> = candidates.keys().map(|key| &key.topic).collect();
    let topics: Vec<_> = topics
        .into_iter()
        .filter_map(|topic| Some((topic, state.metadata(topic)?)))
        .collect();
    let (mut facts, sizes) = futures::join!(
        read_facts(client, candidates),
        PartitionSizes::read(client, &topics, Replicas::Leaders)
    );
    let limit = FetchLimit::brief(client);
    note_unstamped(&limit, candidates, &mut facts).await;
    note_next_batches(&limit, &mut facts).await;
    let sized = candidates.iter().filter_map(|(key, TrimCandidate { log, .. })| {
        Some(SizedLog {
            key: key.clone(),
            topic_id: state.metadata(&key.topic)?.id,
            offsets: log.log_start..log.high_watermark,
            bytes: sizes.largest(key)?,
            segment_bytes: None,
        })
    });
    let sized = sized.collect();
    let deleted = Box::pin(deleted_bytes(&limit, Replicas::Leaders, sized)).await;
    let examined = |(key, facts): (TopicPartition, Result<TrimmableLog, ClusterError>)| {
        let bytes = sizes
            .largest(&key)
            .map(|bytes| bytes - deleted.get(&key).copied().unwrap_or(0));
        let found = facts.map(|facts| conclude(&facts, bytes, has_read_all(client, &key, &facts)));
        (key, found)
    };
    facts.into_iter().map(examined).collect()
}

/// Fetches the last batch that would go, where its time of arrival does not show that it is old. Beyond the
/// `limit`, a search finds an old record up to which the log may go.
async fn note_unstamped(
    limit: &FetchLimit<'_, impl ClusterClient>,
    candidates: &BTreeMap<TopicPartition, TrimCandidate>,
    facts: &mut Answers<TopicPartition, TrimmableLog>,
) {
    let seen_to = |key: &TopicPartition| candidates.get(key).map_or(0, |candidate| candidate.seen_to);
    let (mut doubted, mut searched) = (Vec::new(), Vec::new());
    for (key, facts) in answered(facts) {
        if let Some(last) = facts.last_to_go()
            && (last >= seen_to(key) || facts.floor().is_none())
        {
            doubted.push((key.clone(), last..last + 1));
            searched.push((key.clone(), facts.floor().map_or(last, |floor| floor - 1)));
        }
    }
    let fetched = next_batches(limit, doubted).await;
    searched.retain(|(key, _)| !fetched.contains_key(key));
    for (key, found) in milestones(limit.client, facts, searched).await {
        if let Some(Ok(facts)) = facts.get_mut(&key) {
            let old = found.filter(|found| found.timestamp_ms < facts.limits.young_from_ms);
            facts.seen_to = Some(old.map_or(0, |old| old.offset + 1).max(seen_to(&key)));
        }
    }
    for (key, last) in fetched {
        match (facts.get_mut(&key), last) {
            (None | Some(Err(_)), _) | (_, Ok(NextBatch::Nothing)) => {}
            (_, Ok(NextBatch::Data { max_timestamp, .. })) if max_timestamp >= 0 => {}
            (Some(facts), Err(error)) if !error.is_denied() => *facts = Err(error),
            (Some(Ok(facts)), _) => facts.seen_to = Some(seen_to(&key)),
        }
    }
}

/// Fetches the batches that readers read next, where those matter. Beyond the `limit`, a search finds an earlier record.
async fn note_next_batches(
    limit: &FetchLimit<'_, impl ClusterClient>,
    facts: &mut Answers<TopicPartition, TrimmableLog>,
) {
    let unread = answered(facts)
        .filter(|(_, facts)| needs_next(facts))
        .map(|(key, facts)| (key.clone(), facts.position()..facts.high_watermark))
        .collect();
    for (key, next) in next_batches(limit, unread).await {
        match (facts.get_mut(&key), next) {
            (Some(Ok(facts)), Ok(next)) => facts.next = Some(next),
            (Some(facts), Err(error)) => *facts = Err(error),
            _ => {}
        }
    }
    let unfetched = answered(facts)
        .filter(|(_, facts)| facts.next_step() == TrimStep::Peek)
        .map(|(key, facts)| (key.clone(), facts.position()))
        .collect();
    for (key, milestone) in milestones(limit.client, facts, unfetched).await {
        if let Some(entry) = facts.get_mut(&key)
            && let Ok(facts) = entry
        {
            facts.milestone = milestone;
            if facts.next_step() == TrimStep::Peek {
                *entry = Err(limit.error());
            }
        }
    }
}

/// Searches each partition afresh for the last milestone at or before an offset.
async fn milestones(
    client: &impl ClusterClient,
    facts: &Answers<TopicPartition, TrimmableLog>,
    offsets: Vec<(TopicPartition, i64)>,
) -> Vec<(TopicPartition, Option<Milestone>)> {
    let (mut wanted, mut latest_ms) = (TimeQuery::new(), 0);
    for (key, offset) in &offsets {
        if let Some(Ok(facts)) = facts.get(key) {
            wanted.insert(key.clone(), ([*offset].into(), facts.high_watermark));
            latest_ms = facts.limits.future_from_ms.max(latest_ms);
        }
    }
    let mut timelines = Timelines::default();
    Box::pin(timelines.search(client, wanted, latest_ms, PRECISION)).await;
    let found = |(key, offset): (TopicPartition, i64)| (key.clone(), timelines.before(&key, offset));
    offsets.into_iter().map(found).collect()
}

fn needs_next(facts: &TrimmableLog) -> bool {
    let position = facts.position();
    let is_behind = facts.floor().is_some_and(|floor| position < floor);
    facts.next_step() == TrimStep::Peek || (is_behind && facts.high_watermark - position <= MAX_MARKERS)
}

/// Whether only markers and aborted records follow the least position, by the batch there or by the last survey.
fn has_read_all(client: &impl ClusterClient, key: &TopicPartition, facts: &TrimmableLog) -> bool {
    let from = UnreadFrom {
        partition: key.clone(),
        offset: facts.position(),
        high_watermark: facts.high_watermark,
    };
    let surveyed = PollCache::of(client).and_then(|memory| memory.next_records.lock().get(&from));
    facts.next == Some(NextBatch::Nothing) || matches!(surveyed, Some(NextRecord::NothingBelow(_)))
}

fn conclude(facts: &TrimmableLog, bytes: Option<i64>, has_read_all: bool) -> ExaminedPartition {
    let mut floor = facts.floor().unwrap_or(facts.log_start);
    if has_read_all {
        floor = floor.min(facts.position());
    }
    ExaminedPartition {
        step: facts.next_step(),
        stall: facts.stall(),
        floor,
        record_bytes: bytes
            .map(|bytes| bytes as f64 / (facts.high_watermark - facts.log_start).max(1) as f64),
    }
}

/// The requests follow each other: each answer must cover the records that the one before it names.
async fn read_facts(
    client: &impl ClusterClient,
    candidates: &BTreeMap<TopicPartition, TrimCandidate>,
) -> Answers<TopicPartition, TrimmableLog> {
    let keys: BTreeSet<TopicPartition> = candidates.keys().cloned().collect();
    let mut stable = client.last_stable_offsets(&keys).await;
    let times: BTreeMap<TopicPartition, OffsetAt> = candidates
        .iter()
        .map(|(key, candidate)| (key.clone(), OffsetAt::Time(candidate.limits.young_from_ms.max(0))))
        .collect();
    let mut young = client.list_offsets(&times).await;
    let doubted: BTreeMap<TopicPartition, OffsetAt> = young
        .iter()
        .filter(|(_, listed)| matches!(listed, Ok(None)))
        .map(|(key, _)| (key.clone(), OffsetAt::MaxTimestamp))
        .collect();
    let mut largest = client.list_offsets(&doubted).await;
    let mut facts = |key: &TopicPartition, candidate: &TrimCandidate| {
        Ok(TrimmableLog {
            limits: candidate.limits,
            read_to: candidate.read_to,
            log_start: candidate.log.log_start,
            high_watermark: candidate.log.high_watermark,
            last_stable: stable.remove(key).ok_or_else(leader_changed)??,
            first_young: young.remove(key).ok_or_else(leader_changed)??,
            largest_ms: largest_ms(largest.remove(key))?,
            next: None,
            seen_to: None,
            milestone: None,
        })
    };
    let all = candidates.iter();
    all.map(|(key, candidate)| (key.clone(), facts(key, candidate)))
        .collect()
}
