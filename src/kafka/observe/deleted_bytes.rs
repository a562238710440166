//! The bytes of a log that lie below its start. `DeleteRecords` leaves them until their whole segment goes, so the
//! size of a log over its offsets is no size of a record. No broker reports them: they are estimated from samples.
use std::collections::BTreeMap;
use std::ops::{Range, RangeInclusive};
use std::time::Duration;

use futures::future::join_all;
use parking_lot::Mutex;
use tidemark_kafka_client::{ClusterClient, TopicPartition};
use tidemark_log::record::batch::batches;
use tokio::time::Instant;
use uuid::Uuid;

use super::fetch_limit::FetchLimit;
use super::sizes::Replicas;
use crate::observe::memory::PollCache;

/// Bytes of one sample: a batch of Java's default `batch.size` fits.
const SAMPLE_BYTES: i32 = 17 << 10;
/// Partitions that one call samples, and that are sampled together.
const MAX_SAMPLED: usize = 1_000;
const MAX_BATCHED: usize = 250;
/// Partitions of those that are fetched from one by one, because their batches are larger.
pub(crate) const MAX_SINGLE: usize = 16;
/// The places of the samples, in sixteenths of a log.
pub(crate) const SAMPLED_AT: [i64; 3] = [0, 8, 15];
/// How long an estimate is kept unused. A retention pass comes within this time.
const KEPT_FOR: Duration = Duration::from_secs(600);

/// A log with its size.
#[derive(Debug, Clone)]
pub struct SizedLog {
    pub key: TopicPartition,
    pub topic_id: Uuid,
    /// From its start to its high watermark.
    pub offsets: Range<i64>,
    pub bytes: i64,
    /// `segment.bytes`, where that is at hand.
    pub segment_bytes: Option<i64>,
}

impl SizedLog {
    /// The number of its offsets.
    pub fn records(&self) -> i64 {
        self.offsets.end.saturating_sub(self.offsets.start)
    }
}

/// The estimates of a client. One holds until the log start moves or a segment goes.
#[derive(Debug, Default)]
pub struct DeletedBytesMemory(Mutex<BTreeMap<(TopicPartition, Replicas), Estimate>>);

#[derive(Debug, Clone, Copy)]
struct Estimate {
    topic_id: Uuid,
    log_start: i64,
    /// The size of the log when it was last used.
    log_bytes: i64,
    deleted_bytes: i64,
    /// From when on a pass has left no more than a segment of them.
    passed_at: Instant,
    used_at: Instant,
}

impl Estimate {
    fn use_for(&mut self, log: &SizedLog, now: Instant) -> i64 {
        (self.log_bytes, self.used_at) = (log.bytes, now);
        let most = log.segment_bytes.filter(|_| now >= self.passed_at);
        self.deleted_bytes.min(most.unwrap_or(i64::MAX))
    }
}

/// By partition, the bytes below the log start, where there can be any and a sample was fetched. The sizes are
/// those of these `replicas`.
pub(crate) async fn deleted_bytes(
    limit: &FetchLimit<'_, impl ClusterClient>,
    replicas: Replicas,
    logs: Vec<SizedLog>,
) -> BTreeMap<TopicPartition, i64> {
    let unremembered = DeletedBytesMemory::default();
    let memory = &PollCache::of(limit.client)
        .map_or(&unremembered, |memory| &memory.deleted_bytes)
        .0;
    let now = Instant::now();
    let (mut found, mut unknown) = (BTreeMap::new(), Vec::new());
    for log in logs
        .into_iter()
        .filter(|log| log.offsets.start > 0 && log.bytes > 0)
    {
        let mut memory = memory.lock();
        let known = memory.get_mut(&(log.key.clone(), replicas));
        match known.filter(|known| known.topic_id == log.topic_id) {
            Some(known) if log.bytes < known.log_bytes => unknown.push((log, now)),
            Some(known) if known.log_start == log.offsets.start => {
                found.insert(log.key.clone(), known.use_for(&log, now));
            }
            _ => unknown.push((log, now + KEPT_FOR)),
        }
    }
    unknown.truncate(MAX_SAMPLED);
    for part in unknown.chunks(limit.room(3 * SAMPLE_BYTES, MAX_BATCHED)) {
        let logs: Vec<&SizedLog> = part.iter().map(|(log, _)| log).collect();
        let sizes = record_bytes(limit, &logs, &[8]).await;
        let mut memory = memory.lock();
        memory.retain(|_, known| now.saturating_duration_since(known.used_at) < KEPT_FOR);
        for (log, passed_at) in part {
            let above_start = match sizes.get(&log.key) {
                Some(size) => (size.end() * log.records() as f64).ceil() as i64,
                None if log.offsets.is_empty() => 0,
                None => continue,
            };
            let mut estimate = Estimate {
                topic_id: log.topic_id,
                log_start: log.offsets.start,
                log_bytes: log.bytes,
                deleted_bytes: log.bytes.saturating_sub(above_start).max(0),
                passed_at: *passed_at,
                used_at: now,
            };
            found.insert(log.key.clone(), estimate.use_for(log, now));
            memory.insert((log.key.clone(), replicas), estimate);
        }
    }
    found
}

/// The fewest and the most bytes of an offset in samples of each log. A log with large batches is sampled only at the
/// places `singly_at`.
pub(crate) async fn record_bytes(
    limit: &FetchLimit<'_, impl ClusterClient>,
    logs: &[&SizedLog],
    singly_at: &[i64],
) -> BTreeMap<TopicPartition, RangeInclusive<f64>> {
    let filled: Vec<&SizedLog> = logs
        .iter()
        .copied()
        .filter(|log| !log.offsets.is_empty())
        .collect();
    let at = |log: &SizedLog, sixteenths| log.offsets.start + log.records().saturating_mul(sixteenths) / 16;
    let mut sizes: BTreeMap<TopicPartition, RangeInclusive<f64>> = BTreeMap::new();
    if filled.is_empty() {
        return sizes;
    }
    for sixteenths in SAMPLED_AT {
        let offsets = filled
            .iter()
            .map(|log| (log.key.clone(), at(log, sixteenths)))
            .collect();
        for (key, fetched) in limit.fetch_each(&offsets, SAMPLE_BYTES).await.unwrap_or_default() {
            let sample = fetched.ok().zip(offsets.get(&key));
            if let Some(size) = sample.and_then(|(fetched, offset)| of_sample(&fetched.batches, *offset)) {
                add_sample(&mut sizes, key, size);
            }
        }
    }
    let mut fetches = Vec::new();
    for log in filled
        .iter()
        .filter(|log| !sizes.contains_key(&log.key))
        .take(limit.room(1 << 20, MAX_SINGLE))
    {
        for sixteenths in singly_at {
            let (key, offset) = (log.key.clone(), at(log, *sixteenths));
            fetches.push(async move {
                let fetched = limit.fetch(&key, offset, SAMPLE_BYTES).await?.ok()?;
                Some((key, of_sample(&fetched.batches, offset)?))
            });
        }
    }
    for (key, size) in join_all(fetches).await.into_iter().flatten() {
        add_sample(&mut sizes, key, size);
    }
    sizes
}

fn add_sample(sizes: &mut BTreeMap<TopicPartition, RangeInclusive<f64>>, key: TopicPartition, size: f64) {
    let known = sizes.entry(key).or_insert(size..=size);
    *known = known.start().min(size)..=known.end().max(size);
}

/// The bytes of an offset in what a fetch from `offset` has brought; `None` without a whole batch of data.
fn of_sample(fetched: &[u8], offset: i64) -> Option<f64> {
    let (mut bytes, mut offsets, mut has_data) = (0.0, offset..offset, false);
    for batch in batches(fetched).map_while(Result::ok) {
        bytes += f64::from(batch.header.size);
        offsets = offsets.start.min(batch.header.base_offset)..batch.header.next_offset();
        has_data |= batch.header.has_data();
    }
    has_data.then(|| bytes / offsets.end.saturating_sub(offsets.start).max(1) as f64)
}
