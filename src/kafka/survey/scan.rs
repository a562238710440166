//! Reads stretches of logs to see where their segments end. A fetch never crosses the end of a segment.
use std::collections::BTreeMap;
use std::ops::Range;

use tidemark_kafka_client::{ClusterClient, TopicPartition};
use tidemark_log::record::batch::batches;

use crate::check::unread::RemoteLogReader;
use crate::observe::fetch_limit::FetchLimit;
use crate::observe::samples::BatchRun;

/// The most bytes of one fetch from one log. A batch of the default `max.message.bytes` fits.
const FETCH_BYTES: i64 = 2 << 20;
/// The bytes of all logs that are fetched at a time.
const CHUNK_BYTES: i64 = 8 << 20;
/// The fetches from one log, each of which ends with its segment.
const MAX_ROUNDS: usize = 64;

/// A stretch of a log, and the segments that it has shown so far.
#[derive(Debug, Clone)]
pub struct LogScan {
    /// Where it began.
    pub first_offset: i64,
    /// What is left to read, up to the high watermark.
    pub offsets: Range<i64>,
    /// The size of the whole log.
    log_bytes: i64,
    /// The scan stops after so many more bytes.
    bytes_left: i64,
    /// Whether a fetch has failed or brought nothing.
    pub has_failed: bool,
    /// All but the last are closed. The first may have begun earlier.
    pub segments: Vec<ScannedSegment>,
    /// The earliest time at which a cleaning may remove tombstones of what was fetched, ms.
    pub delete_horizon_ms: Option<i64>,
}

#[derive(Debug, Clone, Copy)]
pub struct ScannedSegment {
    /// The offset after its last batch that was read.
    pub end: i64,
    pub bytes: i64,
    pub is_closed: bool,
    pub first_batch_bytes: i64,
    /// The timestamps of its first and its newest batch of data, ms.
    pub first_ms: Option<i64>,
    pub newest_ms: Option<i64>,
}

impl LogScan {
    pub fn new(offsets: Range<i64>, log_bytes: i64, max_bytes: i64) -> Self {
        Self {
            first_offset: offsets.start,
            has_failed: false,
            offsets,
            log_bytes,
            bytes_left: max_bytes,
            segments: Vec::new(),
            delete_horizon_ms: None,
        }
    }

    /// Lets it go on to the end of a log that has grown.
    pub fn extend_to(&mut self, grown: &Self) {
        (self.offsets.end, self.log_bytes) = (grown.offsets.end, grown.log_bytes);
    }

    fn add_horizons(&mut self, fetched: &[u8]) {
        let of_data = batches(fetched)
            .map_while(Result::ok)
            .filter(|batch| batch.header.has_data());
        let horizons = of_data.filter_map(|batch| batch.header.delete_horizon_ms());
        self.delete_horizon_ms = horizons.chain(self.delete_horizon_ms).min();
    }

    fn add(&mut self, batch: &BatchRun) {
        let open = self.segments.pop_if(|last| !last.is_closed);
        let timestamp_ms = Some(batch.oldest_ms).filter(|ms| (0..i64::MAX).contains(ms));
        self.segments.push(ScannedSegment {
            end: batch.offsets.end,
            bytes: open.map_or(0, |open| open.bytes) + batch.bytes,
            is_closed: batch.ends_segment,
            first_batch_bytes: open.map_or(batch.bytes, |open| open.first_batch_bytes),
            first_ms: open.and_then(|open| open.first_ms).or(timestamp_ms),
            newest_ms: open.and_then(|open| open.newest_ms).max(timestamp_ms),
        });
        self.offsets.start = batch.offsets.end;
        self.bytes_left -= batch.bytes;
    }
}

/// Reads the stretches side by side, as far as `limit` allows. One whose fetch fails or brings nothing stops there.
pub(crate) async fn read_all(
    limit: &FetchLimit<'_, impl ClusterClient>,
    scans: &mut BTreeMap<TopicPartition, LogScan>,
) {
    for _ in 0..MAX_ROUNDS {
        let mut due = Vec::from_iter(&mut *scans);
        due.retain(|(_, scan)| !scan.offsets.is_empty() && scan.bytes_left > 0);
        due.sort_by_key(|(_, scan)| scan.log_bytes);
        // Small logs ask for little, so that many share a request.
        while let Some((_, largest)) = due.last() {
            let bytes = largest.log_bytes.clamp(1, FETCH_BYTES);
            let count = usize::try_from(CHUNK_BYTES / bytes).unwrap_or(1);
            let chunk = due.split_off(due.len().saturating_sub(count));
            let bytes = i32::try_from(bytes).unwrap_or(i32::MAX);
            let offsets = BTreeMap::from_iter(
                chunk
                    .iter()
                    .map(|(key, scan)| ((*key).clone(), scan.offsets.start)),
            );
            let Some(mut responses) = limit.fetch_each(&offsets, bytes).await else {
                return;
            };
            for (partition, scan) in chunk {
                let reader = RemoteLogReader::new(limit.client, partition, scan.offsets.end);
                let response = responses.remove(partition).and_then(Result::ok);
                if let Some(response) = &response {
                    scan.add_horizons(&response.batches);
                }
                match response.and_then(|response| reader.runs(&response, scan.offsets.start, bytes).ok()) {
                    Some(fetched) if !fetched.runs.is_empty() => {
                        fetched.runs.iter().for_each(|batch| scan.add(batch))
                    }
                    _ => (scan.bytes_left, scan.has_failed) = (0, true),
                }
            }
        }
    }
}
