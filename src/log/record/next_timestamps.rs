//! The timestamps that the age of a reader's next record, and its headroom, go by.
use super::batch::{BatchHeader, BatchSlice};
use super::records::find_record;

/// How far a batch is decompressed in search of a record.
const MAX_DECOMPRESSED_BYTES: usize = 32 << 20;

/// The timestamps of the first record at or after an offset, ms; negative where there is no timestamp.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct NextTimestamps {
    /// The record's own timestamp.
    pub record_ms: i64,
    /// The largest timestamp of its batch: retention by time deletes the batch no sooner.
    pub batch_ms: i64,
}

impl NextTimestamps {
    /// From a data batch that has a record at or after `offset`. Where its records cannot be read, the earlier
    /// timestamp of its header stands for that of the record.
    pub fn from_batch(batch: &BatchSlice<'_>, offset: i64) -> Self {
        let header = &batch.header;
        Self::by_header(header, offset).unwrap_or_else(|| {
            let record = find_record(batch, MAX_DECOMPRESSED_BYTES, |record| record.offset >= offset);
            let earlier_ms = header.base_timestamp.min(header.max_timestamp);
            Self {
                record_ms: record
                    .ok()
                    .flatten()
                    .map_or(earlier_ms, |record| record.timestamp),
                batch_ms: header.max_timestamp,
            }
        })
    }

    /// The timestamps where the header is enough.
    pub fn by_header(header: &BatchHeader, offset: i64) -> Option<Self> {
        let is_first = offset <= header.base_offset
            && header.magic >= 2
            && !header.lacks_records()
            && header.delete_horizon_ms().is_none();
        let record_ms = if header.record_count == 1 || header.is_log_append_time() {
            header.max_timestamp
        } else if is_first {
            header.base_timestamp
        } else {
            return None;
        };
        Some(Self {
            record_ms,
            batch_ms: header.max_timestamp,
        })
    }
}
