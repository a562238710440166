//! What the check of a lowering has to know of each partition of a topic before it fetches a record.
use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;

use futures::StreamExt;
use tidemark_core::growth::LogGrowth;
use tidemark_core::newtypes::Millis;
use tidemark_kafka_client::{
    Answers, ClusterClient, ClusterError, ListedOffset, OffsetAt, TopicMetadata, TopicPartition,
};
use tokio::time::Instant;

use super::bounds::{ClusterLog, arrivals_bytes};
use super::facts::ObservedChange;
use super::prover::Prover;
use super::topic::TopicCheck;
use super::unread::RemoteLogReader;
use crate::error::PlanError;
use crate::observe::deleted_bytes::{SizedLog, deleted_bytes};
use crate::observe::fetch_limit::FetchLimit;
use crate::observe::growth::{Growth, Stamped};
use crate::observe::sizes::{PartitionSizes, Replicas};
use crate::observe::state::{leader_changed, log_offsets, partition_keys};

/// Partitions that are fetched from at once, with 1 MiB each at most.
pub(crate) const MAX_CONCURRENT_FETCHES: usize = 8;
/// Bytes of new records that are fetched for their size.
const SAMPLE_BYTES: i32 = 64 << 10;

/// One partition, without its records.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ObservedLog {
    pub bounds: ClusterLog,
    /// The timestamp of the record at [`ClusterLog::first_kept`], ms.
    pub first_kept_ms: Option<i64>,
    /// Whether every record is known to be older than the time limit at the end of the headroom.
    pub all_expired: bool,
    /// The first record that the tightened limits of the cleaner keep, if one was found.
    pub first_uncleaned: Option<i64>,
    /// An estimate of the bytes of the largest replica that lie below the log start.
    pub deleted_bytes: i64,
    /// How fast it has grown lately; 0 where no size limit needs that.
    pub bytes_per_second: i64,
    /// How it has grown in the last days, where the check of stopped readers needs that.
    pub growth: LogGrowth,
    /// Whether it stays within a lower `segment.bytes` for the safety margin.
    pub fits_one_segment: bool,
    /// Whether it has followers.
    pub replicated: bool,
    /// Whether it has followers and each replica is compacted at its own time.
    pub replicas_may_differ: bool,
    /// Whether `min.insync.replicas` are in sync. With fewer, any number of bytes may lie beyond the high
    /// watermark, where no fetch counts them.
    pub in_sync: bool,
}

impl ObservedLog {
    /// Whether a replica may hold more bytes from a position on than the leader returns, with or without `gaps`.
    pub(crate) fn hides_bytes(&self, gaps: bool) -> bool {
        !self.in_sync || (self.replicated && gaps)
    }

    /// An estimate of the bytes of its records; 0 where the size of the log is unknown.
    pub(crate) fn bytes_above_start(&self) -> i64 {
        (self.bounds.largest_replica_bytes.unwrap_or(0) - self.deleted_bytes).max(0)
    }

    /// The bytes of these offsets at the average size of a record; 0 where the size of the log is unknown.
    pub(crate) fn estimated_bytes(&self, offsets: Range<i64>) -> i64 {
        let records = self
            .bounds
            .high_watermark
            .saturating_sub(self.bounds.log_start)
            .max(1);
        let part = offsets.end.saturating_sub(offsets.start).max(0);
        let bytes = i128::from(self.bytes_above_start());
        i64::try_from(bytes * i128::from(part) / i128::from(records)).unwrap_or(i64::MAX)
    }
}

/// Reads the logs of a topic for the check of a change.
impl<C: ClusterClient> TopicCheck<'_, C> {
    /// Reads what the check needs, and no more. With the logs comes the first error of a broker that was asked
    /// for sizes. The bytes that a change frees are not estimated once it is in force.
    ///
    /// # Errors
    /// When a partition has no leader that answers.
    pub(super) async fn read_logs(
        &self,
        prover: &Prover,
    ) -> Result<(Vec<ObservedLog>, Option<ClusterError>), PlanError> {
        let (change, is_in_force) = (&prover.change, self.is_in_force());
        let ObservedChange { state, topic, .. } = *self.observed;
        let mut logs = self.by_time(prover).await?;
        let is_limited = change.limits.size_limit_bytes.is_some() || change.smaller_segments.is_some();
        let growth = if is_limited {
            Some(Growth::observe(self.client, state, (topic, self.metadata), is_in_force).await)
        } else {
            None
        };
        let frees = |log: &ObservedLog| {
            let bounds = log.bounds;
            change.deletion
                || (change.age && bounds.first_kept.unwrap_or(bounds.high_watermark) != bounds.log_start)
        };
        let mut size_error = None;
        if !change.foreign && (is_limited || (!is_in_force && logs.iter().any(frees))) {
            let (sizes, error) = largest_replicas(self.client, topic, self.metadata).await;
            size_error = error;
            // The size of a tiered log is that of its local part.
            for log in logs.iter_mut().filter(|_| change.opaque_size.is_none()) {
                log.bounds.largest_replica_bytes = sizes.get(&log.bounds.partition).copied();
            }
        }
        match growth {
            Some(growth) => self.add_growth(prover, &mut logs, &growth).await?,
            None => self.add_deleted_bytes(&mut logs, &BTreeMap::new()).await,
        }
        for log in &mut logs {
            log.fits_one_segment = change.fits_one_segment(&log.bounds, log.bounds.arrivals_bytes);
        }
        Box::pin(self.add_past_growth(prover, &mut logs)).await?;
        Ok((logs, size_error))
    }

    /// `ends` are the high watermarks that were read with the sizes, where the poll has older ones.
    async fn add_deleted_bytes(&self, logs: &mut [ObservedLog], ends: &BTreeMap<i32, i64>) {
        let sized = logs.iter().filter_map(|ObservedLog { bounds, .. }| {
            let end = ends.get(&bounds.partition).unwrap_or(&bounds.high_watermark);
            Some(SizedLog {
                key: self.key(bounds.partition),
                topic_id: self.metadata.id,
                offsets: bounds.log_start..*end,
                bytes: bounds.largest_replica_bytes?,
                segment_bytes: None,
            })
        });
        let limit = FetchLimit::brief(self.client);
        let deleted = Box::pin(deleted_bytes(&limit, Replicas::Online, sized.collect())).await;
        for log in logs {
            log.deleted_bytes = deleted.get(&self.key(log.bounds.partition)).copied().unwrap_or(0);
        }
    }

    pub(super) fn key(&self, partition: i32) -> TopicPartition {
        TopicPartition::new(self.observed.topic, partition)
    }

    fn keys(&self) -> Vec<TopicPartition> {
        partition_keys(self.observed.topic, self.metadata).collect()
    }

    /// The logs as the poll found them, with the first records that the new limits by time keep.
    async fn by_time(&self, prover: &Prover) -> Result<Vec<ObservedLog>, PlanError> {
        let (client, limits, keys) = (self.client, prover.change.limits, self.keys());
        let ObservedChange { state, settings, .. } = *self.observed;
        let cutoff_ms = prover.reader_check().oldest_kept_ms();
        let cleaner_ms = prover.cleaner_cutoff_ms().filter(|ms| *ms > 0);
        let local_at = limits.drops_remote.then_some(OffsetAt::EarliestLocal);
        let (first_kept, first_uncleaned, local) = futures::join!(
            offsets(client, &keys, cutoff_ms.map(OffsetAt::Time)),
            offsets(client, &keys, cleaner_ms.map(OffsetAt::Time)),
            offsets(client, &keys, local_at),
        );
        // Kafka searches one segment only, so that it finds no record does not show that there is none.
        let has_records =
            |key| matches!(state.logs.get(key), Some(Ok(log)) if log.log_start < log.high_watermark);
        let not_found = first_kept
            .iter()
            .filter(|(key, listed)| matches!(listed, Ok(None)) && has_records(*key));
        let not_found: Vec<TopicPartition> = not_found.map(|(key, _)| key.clone()).collect();
        let newest_at = (!not_found.is_empty()).then_some(OffsetAt::MaxTimestamp);
        let newest = offsets(client, &not_found, newest_at).await;
        let logs = keys
            .iter()
            .zip(self.metadata.partitions.values())
            .map(|(key, replicas)| {
                let failed = |error| PlanError::Topic(key.to_string(), error);
                let polled = state.log_or_error(key).map_err(failed)?;
                let found = |answers: &Answers<TopicPartition, Option<ListedOffset>>| {
                    answers.get(key).cloned().unwrap_or(Ok(None)).map_err(failed)
                };
                let newest_ms = found(&newest)
                    .ok()
                    .flatten()
                    .and_then(|newest| newest.timestamp_ms);
                let first_kept = found(&first_kept)?;
                let replicated = replicas.replicas.len() > 1;
                Ok(ObservedLog {
                    bounds: ClusterLog {
                        partition: key.partition,
                        log_start: polled.log_start,
                        high_watermark: polled.high_watermark,
                        largest_replica_bytes: None,
                        arrivals_bytes: 0,
                        first_kept: first_kept.map(|listed| listed.offset),
                        local_start: found(&local)?.map_or(polled.high_watermark, |listed| listed.offset),
                    },
                    first_kept_ms: first_kept.and_then(|listed| listed.timestamp_ms),
                    all_expired: newest_ms
                        .zip(cutoff_ms)
                        .is_some_and(|(newest, cutoff)| newest < cutoff),
                    first_uncleaned: found(&first_uncleaned)?.map(|listed| listed.offset),
                    deleted_bytes: 0,
                    bytes_per_second: 0,
                    growth: LogGrowth::default(),
                    fits_one_segment: false,
                    replicated,
                    replicas_may_differ: replicated && limits.compact,
                    in_sync: replicas.in_sync.len() >= settings.min_in_sync.min(replicas.replicas.len()),
                })
            });
        logs.collect()
    }

    /// Adds what may arrive within the headroom. The offsets are read after the sizes: all from the log start on
    /// is then part of those.
    async fn add_growth(
        &self,
        prover: &Prover,
        logs: &mut [ObservedLog],
        growth: &Growth,
    ) -> Result<(), PlanError> {
        let only = Answers::from([(Arc::clone(self.observed.topic), Ok(self.metadata.clone()))]);
        let read_at = Instant::now();
        let brief = if growth.is_brief() {
            self.keys()
        } else {
            Vec::new()
        };
        let (mut present, stamped) = futures::join!(
            log_offsets(self.client, &only),
            Stamped::read(self.client, &brief, prover.now_ms)
        );
        let mut ends = BTreeMap::new();
        for log in &mut *logs {
            let key = self.key(log.bounds.partition);
            let offsets = present.remove(&key).unwrap_or_else(|| Err(leader_changed()));
            let offsets = offsets.map_err(|error| PlanError::Topic(key.to_string(), error))?;
            log.bounds.log_start = offsets.log_start.min(log.bounds.high_watermark);
            ends.insert(key.partition, offsets.high_watermark);
        }
        self.add_deleted_bytes(logs, &ends).await;
        let rates = growth.records_per_second(&ends, read_at);
        let (ends, rates, stamped) = (&ends, &rates, &stamped);
        let grown = futures::stream::iter(logs.to_vec()).map(|mut log| async move {
            let key = self.key(log.bounds.partition);
            let unknown = || PlanError::Topic(key.to_string(), leader_changed());
            let (end, observed) = ends
                .get(&key.partition)
                .zip(rates.get(&key.partition))
                .ok_or_else(unknown)?;
            let stamped = stamped.get(&key).copied().unwrap_or_default();
            let records = end.saturating_sub(log.bounds.log_start).max(1);
            let average = log.bytes_above_start() as f64 / records as f64;
            let record_bytes = average.max(self.new_record_bytes(&log, *end, *observed).await);
            let since_poll = end.saturating_sub(log.bounds.high_watermark).max(0) as f64 * record_bytes;
            let steady = growth.steady_rate(key.partition, *end, read_at, stamped);
            log.bytes_per_second = (steady * record_bytes).ceil() as i64;
            let highest = (observed * record_bytes).max(stamped.rate(*end) * average).ceil() as i64;
            log.bounds.arrivals_bytes =
                arrivals_bytes(highest, Millis(prover.headroom_ms)).saturating_add(since_poll as i64);
            Ok::<_, PlanError>(log)
        });
        let grown: Vec<_> = grown.buffered(MAX_CONCURRENT_FETCHES).collect().await;
        for (log, grown) in logs.iter_mut().zip(grown) {
            *log = grown?;
        }
        Ok(())
    }

    /// The size of the records of the last second, which may be larger than the old ones; 0 where there are none
    /// or they cannot be fetched.
    async fn new_record_bytes(&self, log: &ObservedLog, end: i64, records_per_second: f64) -> f64 {
        let from = end
            .saturating_sub(records_per_second.ceil() as i64)
            .max(log.bounds.log_start);
        if from >= end {
            return 0.0;
        }
        let key = self.key(log.bounds.partition);
        let runs = RemoteLogReader::new(self.client, &key, end)
            .fetch(from, SAMPLE_BYTES)
            .await
            .map(|fetched| fetched.runs)
            .unwrap_or_default();
        let bytes: i64 = runs.iter().map(|run| run.bytes).sum();
        let records: i64 = runs.iter().map(|run| run.offsets.end - run.offsets.start).sum();
        bytes as f64 / records.max(1) as f64
    }
}

pub(super) async fn offsets(
    client: &impl ClusterClient,
    partitions: &[TopicPartition],
    at: Option<OffsetAt>,
) -> Answers<TopicPartition, Option<ListedOffset>> {
    let Some(at) = at else { return Answers::new() };
    let asked = partitions
        .iter()
        .map(|partition| (partition.clone(), at))
        .collect();
    client.list_offsets(&asked).await
}

/// Bytes of the largest replica by partition; none for a partition of which a replica is unknown.
async fn largest_replicas(
    client: &impl ClusterClient,
    topic: &Arc<str>,
    metadata: &TopicMetadata,
) -> (BTreeMap<i32, i64>, Option<ClusterError>) {
    let sizes = PartitionSizes::read(client, &[(topic, metadata)], Replicas::Online).await;
    let largest = metadata.partitions.iter().filter_map(|(partition, found)| {
        let size = sizes.known.get(&TopicPartition::new(topic, *partition))?;
        (size.count == found.replicas.len()).then_some((*partition, size.largest_bytes))
    });
    (largest.collect(), sizes.failure)
}
