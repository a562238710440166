//! What a reader has not read, by fetching from its position.
use tidemark_kafka_client::{ClusterClient, ClusterError, FetchedBatches, TopicPartition};
use tidemark_log::record::batch::{BatchError, BatchSlice, batches};
use tidemark_log::record::records::OpenBatch;
use tidemark_protocol::error_code::ErrorCode;

use crate::observe::aborted::{MARKER_BYTES, are_aborted, is_abort_marker};
use crate::observe::samples::BatchRun;

/// Bytes that a fetch asks for where only the next record matters; a larger batch comes whole.
const PEEK_BYTES: i32 = 1 << 14;
/// Bytes of transaction markers that are passed in search of a data record.
const MAX_MARKER_BYTES: i64 = 4 << 20;
/// The size up to which a batch is decompressed for the timestamps of its records.
const MAX_OPENED_BYTES: usize = 32 << 20;

/// The batch that holds the next data record of a reader.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum NextBatch {
    /// There is none: only transaction markers, aborted records and what compaction has emptied.
    Nothing,
    Data {
        /// Its largest timestamp, ms; negative where it has none.
        max_timestamp: i64,
        bytes: i64,
    },
    /// The batch could not be fetched.
    Unknown,
}

/// The batches of one fetch.
#[derive(Debug, Clone)]
pub struct FetchedRuns {
    /// One for each batch.
    pub runs: Vec<BatchRun>,
    /// The first data batch among them, if any.
    pub first_data: Option<NextBatch>,
    /// Whether that batch is part of a transaction.
    pub is_transactional: bool,
    /// Whether the response was not cut off by its limit, so that the end of a segment would have shown.
    pub is_whole: bool,
}

/// Fetches from a partition below a high watermark.
#[derive(Debug)]
pub struct RemoteLogReader<'a, C> {
    pub client: &'a C,
    pub partition: &'a TopicPartition,
    pub high_watermark: i64,
    /// Whether the cleaner may remove the youngest record of a batch, so that each record's timestamp counts.
    pub compacted: bool,
}

impl<'a, C: ClusterClient> RemoteLogReader<'a, C> {
    /// A reader that goes by the timestamps of batches, and opens none.
    pub fn new(client: &'a C, partition: &'a TopicPartition, high_watermark: i64) -> Self {
        Self {
            client,
            partition,
            high_watermark,
            compacted: false,
        }
    }

    /// One fetch from `offset`.
    ///
    /// # Errors
    /// When the leader does not answer, or not with batches.
    pub async fn fetch(&self, offset: i64, max_bytes: i32) -> Result<FetchedRuns, ClusterError> {
        let response = self.client.fetch(self.partition, offset, max_bytes).await?;
        self.runs(&response, offset, max_bytes)
    }

    /// The batches in the `response` to a fetch of `max_bytes` from `offset`.
    ///
    /// # Errors
    /// When it has something else.
    pub fn runs(
        &self,
        response: &FetchedBatches,
        offset: i64,
        max_bytes: i32,
    ) -> Result<FetchedRuns, ClusterError> {
        let mut fetched = FetchedRuns {
            runs: Vec::new(),
            first_data: None,
            is_transactional: false,
            is_whole: i32::try_from(response.batches.len()).is_ok_and(|length| length < max_bytes),
        };
        let (mut next, mut batches) = (offset, batches(&response.batches));
        for batch in &mut batches {
            let batch = batch.map_err(|error| self.invalid(&error))?;
            let header = batch.header;
            if header.base_offset >= self.high_watermark {
                return Ok(fetched);
            }
            if header.next_offset() <= next {
                continue;
            }
            let is_data = header.has_data();
            if is_data && fetched.first_data.is_none() {
                fetched.is_transactional = header.is_transactional();
                fetched.first_data = Some(NextBatch::Data {
                    max_timestamp: header.max_timestamp,
                    bytes: i64::from(header.size),
                });
            }
            fetched.runs.push(BatchRun {
                offsets: next.min(header.base_offset)..header.next_offset(),
                bytes: i64::from(header.size),
                oldest_ms: if is_data { self.oldest_ms(&batch) } else { i64::MAX },
                gaps: header.base_offset > next || header.lacks_records(),
                append_time: !is_data || header.is_log_append_time(),
                ends_segment: false,
            });
            next = header.next_offset();
        }
        // Kafka answers from one segment: a response that ends short of both limits ends where that does.
        if let Some(last) = fetched.runs.last_mut() {
            last.ends_segment = fetched.is_whole
                && batches.position() == response.batches.len()
                && next < response.high_watermark;
        }
        Ok(fetched)
    }

    /// Fetches from `position` up to the first data record, and hands each fetch to `fetched`.
    ///
    /// # Errors
    /// As [`fetch`](Self::fetch).
    pub async fn next_batch(
        &self,
        position: i64,
        mut fetched: impl FnMut(FetchedRuns),
    ) -> Result<NextBatch, ClusterError> {
        let (mut offset, mut bytes) = (position, 0);
        while offset < self.high_watermark {
            let response = self.fetch(offset, PEEK_BYTES).await?;
            let Some(last) = response.runs.last().filter(|_| bytes < MAX_MARKER_BYTES) else {
                return Ok(NextBatch::Unknown);
            };
            offset = last.offsets.end;
            bytes += response.runs.iter().map(|run| run.bytes).sum::<i64>();
            let (first_data, is_transactional) = (response.first_data, response.is_transactional);
            fetched(response);
            if is_transactional && self.is_aborted_from(position).await? {
                break;
            }
            if let Some(next) = first_data {
                return Ok(next);
            }
        }
        Ok(NextBatch::Nothing)
    }

    async fn is_aborted_from(&self, position: i64) -> Result<bool, ClusterError> {
        let last = self
            .client
            .fetch(self.partition, self.high_watermark - 1, MARKER_BYTES)
            .await?;
        Ok(is_abort_marker(&last.batches)
            && are_aborted(self.client, self.partition, position..self.high_watermark).await?)
    }

    fn oldest_ms(&self, batch: &BatchSlice<'_>) -> i64 {
        let header = batch.header;
        if !self.compacted || header.record_count == 1 || header.is_log_append_time() {
            return header.max_timestamp;
        }
        // A record that cannot be read counts as one without a timestamp.
        let Ok(opened) = OpenBatch::open(batch, MAX_OPENED_BYTES) else {
            return -1;
        };
        let timestamps = opened
            .records()
            .map(|record| record.map_or(-1, |record| record.timestamp));
        timestamps.min().unwrap_or(-1)
    }

    fn invalid(&self, error: &BatchError) -> ClusterError {
        ClusterError::explained(ErrorCode::CorruptMessage, format!("{}: {error}", self.partition))
    }
}
