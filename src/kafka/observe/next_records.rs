//! The timestamps of the records that readers read next. Only compaction changes them, so without it each is fetched once.
//! Where a fetch would cost too much, an earlier record of the log gives a bound.
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use bytes::Bytes;
use futures::StreamExt;
use tidemark_core::contract::OpenTransaction;
use tidemark_kafka_client::{ClusterClient, ClusterError, TopicPartition};
use tidemark_log::record::batch::batches;
use tidemark_log::record::next_timestamps::NextTimestamps;
use tidemark_protocol::error_code::ErrorCode;
use uuid::Uuid;

use super::aborted::{MARKER_BYTES, are_aborted, is_abort, is_abort_marker, is_marker, transaction_at};
use super::fetch_limit::FetchLimit;
use super::progress::SurveyProgress;
use super::state::{ClusterState, answered};
use super::timeline::{Precision, TimeQuery, Timelines};

/// Bytes that are fetched from each position at first: a batch of Java's default `batch.size` fits.
const PEEK_BYTES: i32 = 17 << 10;
/// Partitions of one batched fetch, whose responses are in memory together.
const MAX_BATCHED: usize = 480;
/// Positions with a larger batch that are fetched from at a time, each on its own.
const MAX_CONCURRENT_FETCHES: usize = 8;

/// The most bytes of a batch, unless a topic allows larger ones.
const BATCH_BYTES: i32 = 1 << 20;
/// How close a bound is searched to the age of a next record, ms.
const BOUND_PRECISION_MS: i64 = 30_000;

/// Fetches that bring only transaction markers, after which the search for a record ends.
const MAX_MARKER_FETCHES: usize = 256;
/// How long a record counts as the next one where the cleaner can remove it, ms.
const COMPACTED_VALID_MS: u64 = 60_000;

/// What a fetch from a position found.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum NextRecord {
    /// No data record below this high watermark: transaction markers and aborted records only.
    NothingBelow(i64),
    /// A data record.
    Stamped {
        at: NextTimestamps,
        /// Offsets from the position on that were seen to hold no record: markers, and gaps of compaction.
        gaps: i64,
        /// Its transaction, or the first after aborted ones, while that may be open, or aborted with all that follows.
        undecided: Option<OpenTransaction>,
    },
}

/// A position on a partition with its high watermark.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct UnreadFrom {
    /// The partition.
    pub partition: TopicPartition,
    /// The next offset.
    pub offset: i64,
    /// The high watermark.
    pub high_watermark: i64,
}

/// What was fetched, by partition and offset.
#[derive(Debug, Clone, Default)]
pub struct NextRecords {
    known: BTreeMap<TopicPartition, BTreeMap<i64, NextRecord>>,
    /// The ids of the topics that those are of.
    topic_ids: BTreeMap<Arc<str>, Uuid>,
    /// The topics that were seen with compaction, and when their records last became stale, ms. One stays here after
    /// its policy is set back, because a cleaning that has begun goes on.
    compacted: BTreeMap<Arc<str>, i64>,
    /// Known positions that are to be fetched from again.
    stale: BTreeSet<(TopicPartition, i64)>,
    /// The last stable offsets of the partitions with an undecided next record, at the last fetch.
    stable_offsets: BTreeMap<TopicPartition, i64>,
    /// What bounds the ages at the positions that were not fetched from.
    timelines: Timelines,
    /// The positions that were not fetched from, at the last search.
    searched: TimeQuery,
    /// The topics that have batches which a first fetch does not bring.
    large: BTreeSet<Arc<str>>,
    /// Why the last fetch from a partition failed.
    pub failures: BTreeMap<TopicPartition, ClusterError>,
}

impl NextRecords {
    /// The record at a position. Where that was not fetched, one further to the front stands for it: see
    /// [`is_bound`](Self::is_bound).
    pub fn get(&self, from: &UnreadFrom) -> Option<NextRecord> {
        let fetched = match self.known(from) {
            Some((offset, NextRecord::Stamped { at, .. })) if offset != from.offset => Some(at),
            Some((_, record)) => return Some(record),
            None => None,
        };
        // A distant milestone alone would make a reader look close to a loss.
        let milestone = match fetched {
            Some(_) => self.timelines.before(&from.partition, from.offset),
            None => self.timelines.close_before(&from.partition, from.offset),
        };
        let searched = milestone.map(|found| NextTimestamps {
            record_ms: found.timestamp_ms,
            batch_ms: found.timestamp_ms,
        });
        Some(NextRecord::Stamped {
            at: fetched
                .into_iter()
                .chain(searched)
                .max_by_key(|at| at.record_ms)?,
            gaps: 0,
            undecided: None,
        })
    }

    /// Whether [`get`](Self::get) has an earlier record. Producers stamp in order for the most part, so the next one is
    /// no older than that.
    pub(crate) fn is_bound(&self, from: &UnreadFrom) -> bool {
        !self.is_known(from)
    }

    /// The transaction that is open at the next record, by the last fetch.
    pub fn open_transaction(&self, from: &UnreadFrom) -> Option<OpenTransaction> {
        let stable = self.stable_offsets.get(&from.partition)?;
        self.undecided(from).filter(|open| open.first_offset == *stable)
    }

    /// The partitions whose log no longer had the position at the last fetch.
    pub fn out_of_range(&self) -> BTreeSet<TopicPartition> {
        let failed = self.failures.iter();
        let failed = failed.filter(|(_, error)| error.code() == Some(ErrorCode::OffsetOutOfRange));
        failed.map(|(key, _)| key.clone()).collect()
    }

    fn undecided(&self, from: &UnreadFrom) -> Option<OpenTransaction> {
        match self.get(from)? {
            NextRecord::Stamped { undecided, .. } => undecided,
            NextRecord::NothingBelow(_) => None,
        }
    }

    /// Forgets the topics that `state` does not have, or that were created again.
    pub fn follow(&mut self, state: &ClusterState) {
        let ids = answered(&state.topics).map(|(topic, found)| (Arc::clone(topic), found.id));
        let before = std::mem::replace(&mut self.topic_ids, ids.collect());
        let ids = &self.topic_ids;
        let is_same = |topic: &Arc<str>| ids.get(topic).is_some_and(|id| before.get(topic) == Some(id));
        self.known.retain(|key, _| is_same(&key.topic));
        self.failures.retain(|key, _| is_same(&key.topic));
        self.compacted.retain(|topic, _| is_same(topic));
        self.timelines.retain(|key| is_same(&key.topic));
        self.searched.retain(|key, _| is_same(&key.topic));
        self.large.retain(is_same);
    }

    /// Takes over the topics that `other` has seen with compaction meanwhile.
    pub(crate) fn add_compacted(&mut self, other: &Self) {
        for (topic, since_ms) in &other.compacted {
            if !self.compacted.contains_key(topic) && self.topic_ids.get(topic) == other.topic_ids.get(topic)
            {
                self.compacted.insert(Arc::clone(topic), *since_ms);
            }
        }
    }

    /// Has records fetched again that the cleaner may have removed, from these topics and those named before.
    pub(crate) fn follow_compaction<'a>(
        &mut self,
        compacted: impl IntoIterator<Item = &'a str>,
        now_ms: i64,
    ) {
        for topic in compacted {
            self.compacted.entry(topic.into()).or_insert(now_ms);
        }
        let is_kept = |(key, offset): &(TopicPartition, i64)| {
            self.known
                .get(key)
                .is_some_and(|known| known.contains_key(offset))
        };
        self.stale.retain(is_kept);
        for (topic, since_ms) in &mut self.compacted {
            if since_ms.abs_diff(now_ms) < COMPACTED_VALID_MS {
                continue;
            }
            *since_ms = now_ms;
            for (key, known) in self
                .known
                .range(TopicPartition::new(topic, 0)..=TopicPartition::new(topic, i32::MAX))
            {
                let records = known
                    .iter()
                    .filter(|(_, next)| matches!(next, NextRecord::Stamped { .. }));
                self.stale
                    .extend(records.map(|(offset, _)| (key.clone(), *offset)));
            }
        }
    }

    fn known(&self, from: &UnreadFrom) -> Option<(i64, NextRecord)> {
        let (at, record) = self
            .known
            .get(&from.partition)?
            .range(..=from.offset)
            .next_back()?;
        let is_outdated = matches!(record, NextRecord::NothingBelow(end) if *end < from.high_watermark);
        (!is_outdated).then_some((*at, *record))
    }

    /// Fetches what is not known of these positions, `most` of them at most: first where a reader has stopped or nothing
    /// is known, then where the record that stands for the next one is oldest, then the stale, last where a fetch has
    /// failed. Forgets the other positions on the `surveyed` topics.
    pub(crate) async fn fetch(
        &mut self,
        limit: &FetchLimit<'_, impl ClusterClient>,
        surveyed: &BTreeSet<&str>,
        wanted: &[UnreadFrom],
        most: usize,
        progress: &SurveyProgress,
    ) {
        self.keep(surveyed, wanted);
        let mut listed = BTreeSet::new();
        let mut missing: Vec<&UnreadFrom> = wanted.iter().filter(|from| self.is_missing(from)).collect();
        missing.retain(|from| listed.insert((&from.partition, from.offset)));
        // A large batch is not worth its bytes for one poll.
        let is_frugal = limit.room(BATCH_BYTES, MAX_CONCURRENT_FETCHES) < MAX_CONCURRENT_FETCHES;
        missing.retain(|from| {
            !is_frugal || !self.large.contains(&from.partition.topic) || self.has_stopped(from)
        });
        missing.sort_by_cached_key(|from| {
            (
                self.failures.contains_key(&from.partition),
                self.is_stale(from),
                !self.has_stopped(from),
                self.assumed_ms(from),
            )
        });
        missing.truncate(most);
        let mut others: BTreeMap<&TopicPartition, Vec<&UnreadFrom>> = BTreeMap::new();
        for from in &missing {
            others.entry(&from.partition).or_default().push(from);
        }
        let (total, mut done) = (missing.len(), 0);
        for batch in in_batches(missing, limit.room(PEEK_BYTES, MAX_BATCHED)) {
            if limit.is_reached() {
                break;
            }
            progress.set(format!("fetching next records ({done} of {total})"));
            done += batch.len();
            self.fetch_batch(limit, batch, &others).await;
        }
        // It asks little, so it goes on when the bytes are spent.
        let briefly = FetchLimit::brief(limit.client);
        briefly
            .allow(self.follow_transactions(limit.client, wanted))
            .await;
    }

    /// Bounds the ages at the positions that were not fetched from, with so many requests to each broker at most.
    pub async fn search(
        &mut self,
        client: &impl ClusterClient,
        (surveyed, wanted): (&BTreeSet<&str>, &[UnreadFrom]),
        now_ms: i64,
        rounds: usize,
    ) {
        let mut unknown = TimeQuery::new();
        for from in wanted.iter().filter(|from| !self.is_known(from)) {
            let (positions, end) = unknown.entry(from.partition.clone()).or_default();
            positions.insert(from.offset);
            *end = from.high_watermark;
        }
        let is_other = |key: &TopicPartition| !surveyed.contains(&*key.topic);
        self.timelines
            .retain(|key| is_other(key) || unknown.contains_key(key));
        self.searched.retain(|key, _| is_other(key));
        self.searched.extend(unknown.clone());
        // The cause of a fetch that has failed is shown instead.
        unknown.retain(|key, _| !self.failures.contains_key(key));
        let precision = Precision {
            ms: BOUND_PRECISION_MS,
            is_relative: true,
            rounds,
        };
        self.timelines.search(client, unknown, now_ms, precision).await;
    }

    fn is_missing(&self, from: &UnreadFrom) -> bool {
        !self.is_known(from) || self.is_stale(from)
    }

    /// Whether a reader was at this position at the last search too.
    fn has_stopped(&self, from: &UnreadFrom) -> bool {
        let searched = self.searched.get(&from.partition);
        self.is_stale(from) || searched.is_some_and(|(positions, _)| positions.contains(&from.offset))
    }

    /// Finds out which undecided records are still open, and which are aborted with all that follows them: two small
    /// requests a broker, and none without transactions.
    async fn follow_transactions(&mut self, client: &impl ClusterClient, wanted: &[UnreadFrom]) {
        self.stable_offsets.clear();
        let undecided: Vec<&UnreadFrom> = wanted
            .iter()
            .filter(|from| self.undecided(from).is_some())
            .collect();
        if undecided.is_empty() {
            return;
        }
        let partitions = undecided.iter().map(|from| from.partition.clone()).collect();
        let stable = client.last_stable_offsets(&partitions).await.into_iter();
        self.stable_offsets = stable
            .filter_map(|(key, offset)| Some((key, offset.ok()?)))
            .collect();
        // Each with the end of what a consumer of committed records can read.
        let decided: Vec<(&UnreadFrom, i64)> = undecided
            .into_iter()
            .filter_map(|from| {
                let end = from
                    .high_watermark
                    .min(*self.stable_offsets.get(&from.partition)?);
                (self.undecided(from)?.first_offset < end).then_some((from, end))
            })
            .collect();
        let lasts = decided
            .iter()
            .map(|(from, end)| (from.partition.clone(), end - 1))
            .collect();
        let last_batches = client.fetch_each(&lasts, MARKER_BYTES).await;
        for (from, end) in decided {
            let (Some(NextRecord::Stamped { at, gaps, .. }), Some(Ok(last))) =
                (self.get(from), last_batches.get(&from.partition))
            else {
                continue;
            };
            let is_at_end = end == from.high_watermark;
            // The marker of the last records may have come since the poll.
            let has_grown = self.stable_offsets.get(&from.partition) > Some(&end);
            let is_aborted = match is_abort_marker(&last.batches) {
                true => are_aborted(client, &from.partition, from.offset..end).await,
                false if is_at_end && (!has_grown || is_marker(&last.batches)) => Ok(false),
                // Its marker may follow the first record of the open transaction.
                false => continue,
            };
            let stamped = |undecided| NextRecord::Stamped { at, gaps, undecided };
            let found = match is_aborted {
                Ok(true) if is_at_end => Ok(NextRecord::NothingBelow(end)),
                Ok(true) => transaction_at(client, &from.partition, end).await.map(stamped),
                Ok(false) => Ok(stamped(None)),
                Err(error) => Err(error),
            };
            if let Ok(record) = found {
                self.insert(from, record);
            }
        }
    }

    /// What comes for one position also serves the `others` on its partition that lie in it.
    async fn fetch_batch(
        &mut self,
        limit: &FetchLimit<'_, impl ClusterClient>,
        mut batch: Vec<&UnreadFrom>,
        others: &BTreeMap<&TopicPartition, Vec<&UnreadFrom>>,
    ) {
        batch.retain(|from| self.is_missing(from));
        let offsets: BTreeMap<_, _> = batch
            .iter()
            .map(|from| (from.partition.clone(), from.offset))
            .collect();
        if offsets.is_empty() {
            return;
        }
        let Some(mut responses) = limit.fetch_each(&offsets, PEEK_BYTES).await else {
            return;
        };
        let mut larger = Vec::new();
        for from in batch {
            self.failures.remove(&from.partition);
            match responses.remove(&from.partition).transpose() {
                Ok(fetched) => {
                    let fetched = fetched.map(|fetched| fetched.batches).unwrap_or_default();
                    if fetched.is_empty() || fetched.len() > PEEK_BYTES as usize {
                        self.large.insert(Arc::clone(&from.partition.topic));
                    }
                    match first_record(&fetched, from) {
                        Ok(record) => self.insert_with_others((from, record), &fetched, others),
                        Err(_) => larger.push(from.clone()),
                    }
                }
                Err(error) => _ = self.failures.insert(from.partition.clone(), error),
            }
        }
        let fetches = futures::stream::iter(larger).map(|from: UnreadFrom| async move {
            let found = fetch_alone(limit, &from).await;
            (from, found)
        });
        let mut fetches =
            std::pin::pin!(fetches.buffer_unordered(limit.room(BATCH_BYTES, MAX_CONCURRENT_FETCHES)));
        while let Some((from, found)) = fetches.next().await {
            match found {
                Ok(Some((record, fetched))) => self.insert_with_others((&from, record), &fetched, others),
                Ok(None) => {}
                Err(error) => _ = self.failures.insert(from.partition, error),
            }
        }
    }

    fn insert_with_others(
        &mut self,
        (from, record): (&UnreadFrom, NextRecord),
        fetched: &[u8],
        others: &BTreeMap<&TopicPartition, Vec<&UnreadFrom>>,
    ) {
        self.insert(from, record);
        let first = batches(fetched).map_while(Result::ok).next();
        let start = first.map_or(i64::MAX, |batch| batch.header.base_offset);
        for other in others.get(&from.partition).into_iter().flatten() {
            if other.offset >= start
                && other.offset != from.offset
                && let Ok(record) = first_record(fetched, other)
            {
                self.insert(other, record);
            }
        }
    }

    fn insert(&mut self, from: &UnreadFrom, record: NextRecord) {
        self.stale.remove(&(from.partition.clone(), from.offset));
        self.known
            .entry(from.partition.clone())
            .or_default()
            .insert(from.offset, record);
    }

    fn is_known(&self, from: &UnreadFrom) -> bool {
        let known = self.known(from);
        known.is_some_and(|(at, record)| at == from.offset || matches!(record, NextRecord::NothingBelow(_)))
    }

    fn is_stale(&self, from: &UnreadFrom) -> bool {
        self.stale.contains(&(from.partition.clone(), from.offset))
    }

    fn assumed_ms(&self, from: &UnreadFrom) -> i64 {
        match self.get(from) {
            Some(NextRecord::Stamped { at, .. }) => at.batch_ms,
            Some(NextRecord::NothingBelow(_)) | None => i64::MIN,
        }
    }

    /// Drops the entries of the `surveyed` topics that apply to no wanted position.
    fn keep(&mut self, surveyed: &BTreeSet<&str>, wanted: &[UnreadFrom]) {
        let is_surveyed = |key: &TopicPartition| surveyed.contains(&*key.topic);
        let (known, others): (BTreeMap<_, _>, _) = std::mem::take(&mut self.known)
            .into_iter()
            .partition(|(key, _)| is_surveyed(key));
        self.known = others;
        let mut failures = std::mem::take(&mut self.failures);
        for from in wanted {
            let of_partition = known.get(&from.partition);
            if let Some((offset, record)) =
                of_partition.and_then(|known| known.range(..=from.offset).next_back())
            {
                self.known
                    .entry(from.partition.clone())
                    .or_default()
                    .insert(*offset, *record);
            }
            if let Some((partition, error)) = failures
                .remove_entry(&from.partition)
                .filter(|_| !self.is_known(from))
            {
                self.failures.insert(partition, error);
            }
        }
    }
}

/// The positions in batches that name no partition twice, as a fetch requires, of `most` positions each.
fn in_batches(positions: Vec<&UnreadFrom>, most: usize) -> Vec<Vec<&UnreadFrom>> {
    let mut rounds: Vec<Vec<&UnreadFrom>> = Vec::new();
    let mut counts: BTreeMap<&TopicPartition, usize> = BTreeMap::new();
    for from in positions {
        let round = counts.entry(&from.partition).or_default();
        if *round == rounds.len() {
            rounds.push(Vec::new());
        }
        rounds[*round].push(from);
        *round += 1;
    }
    rounds
        .iter()
        .flat_map(|round| round.chunks(most))
        .map(<[_]>::to_vec)
        .collect()
}

/// The next record by fetches that bring whole batches, with the last of them; `None` where they bring nothing, or
/// markers only for long, and beyond the `limit`.
async fn fetch_alone(
    limit: &FetchLimit<'_, impl ClusterClient>,
    from: &UnreadFrom,
) -> Result<Option<(NextRecord, Bytes)>, ClusterError> {
    let mut rest = from.clone();
    for _ in 0..MAX_MARKER_FETCHES {
        let Some(fetched) = limit
            .fetch(&from.partition, rest.offset, PEEK_BYTES)
            .await
            .transpose()?
        else {
            break;
        };
        match first_record(&fetched.batches, &rest) {
            Ok(record) => return Ok(Some((record, fetched.batches))),
            Err(offset) if offset > rest.offset => rest.offset = offset,
            Err(_) => break,
        }
    }
    Ok(None)
}

/// The next record by the batches that a fetch from a position brought; where they end before it, the offset
/// that follows them.
fn first_record(fetched: &[u8], from: &UnreadFrom) -> Result<NextRecord, i64> {
    let mut at = None;
    let mut undecided: Option<OpenTransaction> = None;
    let mut gaps = 0_i64;
    let mut offset = from.offset;
    for batch in batches(fetched).map_while(Result::ok) {
        let (header, end) = (&batch.header, batch.header.next_offset());
        if end <= offset {
            continue;
        }
        let records = if header.is_control() {
            0
        } else {
            i64::from(header.record_count).max(0)
        };
        gaps = gaps.saturating_add(end.saturating_sub(offset).saturating_sub(records).max(0));
        if at.is_none() && header.has_data() {
            at = Some(NextTimestamps::from_batch(&batch, offset));
            undecided = header.is_transactional().then_some(OpenTransaction {
                producer_id: header.producer_id,
                first_offset: header.base_offset,
            });
        } else if header.is_control() && !is_abort(&batch) {
            undecided.take_if(|open| open.producer_id == header.producer_id);
        }
        offset = end;
        if offset >= from.high_watermark {
            break;
        }
    }
    match at {
        Some(at) => Ok(NextRecord::Stamped { at, gaps, undecided }),
        None if offset >= from.high_watermark => Ok(NextRecord::NothingBelow(from.high_watermark)),
        None => Err(offset),
    }
}

#[cfg(test)]
mod tests;
