//! Which batches and records a cleaning keeps: the filter of Kafka's `Cleaner`, with its
//! `CleanedTransactionMetadata`. It sees the batches of a log in order, from the log start on.
//!
//! Two differences. Nothing changes at or beyond the end of the map: Kafka sets horizons there, and a
//! tombstone can then expire in the cleaning that removes the values before it. And a tombstone or marker
//! stays after its horizon until it has been read.
use std::collections::{HashMap, HashSet};
use std::ops::ControlFlow;

use super::key_map::MappedRange;
use super::record_scanner::{BatchRecords, ScannedRecord};
use crate::index::txn_index::AbortedTxn;
use crate::producer::producer_state::ProducerStates;
use crate::record::batch::{BatchError, BatchHeader};

/// What becomes of a batch, as far as its header decides that.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum BatchFate {
    /// The batch stays as it is.
    Copy,
    /// None of its records stay.
    Discard,
    /// Its records decide; see [`BatchFilter::select`].
    Select,
}

/// The records of one batch that stay.
#[derive(Debug, Default)]
pub(super) struct KeptRecords {
    /// For each record of the batch.
    pub stays: Vec<bool>,
    pub count: i32,
    pub first_timestamp: i64,
    pub max_timestamp: i64,
    /// The delete horizon of the batch from now on.
    pub horizon_ms: Option<i64>,
}

impl KeptRecords {
    fn push(&mut self, record: &ScannedRecord, stays: bool) {
        self.stays.push(stays);
        if stays {
            if self.count == 0 {
                (self.first_timestamp, self.max_timestamp) = (record.timestamp, -1);
            }
            self.max_timestamp = self.max_timestamp.max(record.timestamp);
            self.count += 1;
        }
    }
}

/// What was removed, and kept for readers.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct FilterTally {
    pub removed_records: u64,
    pub removed_markers: u64,
    /// The highest offset of a tombstone or marker that was removed because it had expired.
    pub last_expired: Option<i64>,
    pub unread_tombstones: u64,
    pub unread_bytes: u64,
    pub last_unread: Option<i64>,
}

impl FilterTally {
    /// Whether the tombstone or marker at `offset`, whose horizon has passed, may go.
    fn expires(&mut self, offset: i64, bytes: u32, read_until: i64) -> bool {
        if offset < read_until {
            self.last_expired = Some(offset);
        } else {
            self.unread_tombstones += 1;
            self.unread_bytes += u64::from(bytes);
            self.last_unread = Some(offset);
        }
        offset < read_until
    }
}

/// The aborted transactions that overlap one segment.
#[derive(Debug)]
pub(super) struct AbortedTxns(Vec<AbortedTxn>);

impl AbortedTxns {
    pub fn new(mut entries: Vec<AbortedTxn>) -> Self {
        entries.sort_unstable_by_key(|txn| (txn.producer_id, txn.last_offset));
        Self(entries)
    }

    /// The aborted transaction that a batch or marker is part of.
    pub fn containing(&self, header: &BatchHeader) -> Option<&AbortedTxn> {
        if !header.is_transactional() {
            return None;
        }
        let batch = (header.producer_id, header.base_offset);
        let next = self
            .0
            .partition_point(|txn| (txn.producer_id, txn.last_offset) < batch);
        let holds =
            |txn: &&AbortedTxn| txn.producer_id == batch.0 && txn.first_offset <= header.last_offset();
        self.0.get(next).filter(holds)
    }
}

/// The batch from which a producer's state would be rebuilt.
#[derive(Debug, Clone, Copy)]
pub(super) enum LastWritten {
    Data { last_offset: i64 },
    Marker { epoch: i16 },
}

impl LastWritten {
    /// For each producer that the log remembers.
    pub fn of_all(states: &ProducerStates) -> HashMap<i64, Self> {
        let last = states.producers().iter().map(|(id, entry)| {
            let data = entry.batches().last().map(|batch| Self::Data {
                last_offset: batch.last_offset,
            });
            (*id, data.unwrap_or(Self::Marker { epoch: entry.epoch }))
        });
        last.collect()
    }
}

/// The filter of one cleaning.
#[derive(Debug)]
pub(super) struct BatchFilter<'a> {
    pub map: &'a MappedRange,
    pub now_ms: i64,
    /// The horizon that this cleaning sets; none if `delete.retention.ms` reaches beyond all time.
    pub new_horizon_ms: Option<i64>,
    pub read_until: i64,
    pub first_uncleanable: i64,
    pub producers: HashMap<i64, LastWritten>,
    /// Producers of which a transactional batch was met since their last marker.
    pub in_transaction: HashSet<i64>,
    pub tally: FilterTally,
}

impl BatchFilter<'_> {
    /// Decides on a batch of data.
    pub fn data(&mut self, header: &BatchHeader, aborted: &AbortedTxns) -> BatchFate {
        if header.is_transactional() {
            self.in_transaction.insert(header.producer_id);
        }
        let mapped = &self.map.range;
        if header.base_offset >= mapped.end {
            return BatchFate::Copy;
        }
        let is_superseded = || {
            let next = self.map.latest_from(header.base_offset).next();
            self.is_mapped(header) && next.is_none_or(|offset| offset > header.last_offset())
        };
        if header.record_count == 0 || aborted.containing(header).is_some() || is_superseded() {
            self.tally.removed_records += u64::from(header.record_count.unsigned_abs());
            return BatchFate::Discard;
        }
        BatchFate::Select
    }

    /// Decides on a transaction marker. Also returns whether a batch of its transaction was met.
    pub fn marker(&mut self, header: &BatchHeader) -> (BatchFate, bool) {
        let has_batches = self.in_transaction.remove(&header.producer_id);
        if has_batches || header.base_offset >= self.map.range.end {
            return (BatchFate::Copy, has_batches);
        }
        let fate = if header.delete_horizon_ms().is_none() {
            BatchFate::Select
        } else if self.is_expired(header)
            && self
                .tally
                .expires(header.base_offset, header.size, self.read_until)
        {
            self.tally.removed_markers += 1;
            BatchFate::Discard
        } else {
            BatchFate::Copy
        };
        (fate, false)
    }

    /// Decides on the header that an earlier cleaning left of a marker.
    pub fn emptied_marker(&self, header: &BatchHeader) -> BatchFate {
        if header.base_offset < self.map.range.end {
            BatchFate::Discard
        } else {
            BatchFate::Copy
        }
    }

    /// Decides on each record of a batch.
    pub fn select(&mut self, records: &BatchRecords<'_>, kept: &mut KeptRecords) -> Result<(), BatchError> {
        let (header, map) = (&records.header, self.map);
        let (is_marker, is_expired) = (header.is_control(), self.is_expired(header));
        let hasher = (header.base_offset < map.range.start).then(|| map.keys.hasher());
        let mut latest = map.latest_from(header.base_offset).peekable();
        let mut needs_horizon = is_marker;
        kept.stays.clear();
        kept.count = 0;
        records.scan(hasher, |chunk| {
            map.keys.prefetch(chunk.iter().filter_map(|record| record.key));
            for record in chunk {
                let stays = is_marker || record.offset >= map.range.end || {
                    let is_latest = if record.offset < map.range.start {
                        record.key.is_some_and(|key| !map.keys.contains(key))
                    } else {
                        latest.next_if_eq(&record.offset).is_some()
                    };
                    is_latest
                        && !record.tombstone_bytes.is_some_and(|bytes| {
                            is_expired && self.tally.expires(record.offset, bytes.get(), self.read_until)
                        })
                };
                needs_horizon |= stays && record.tombstone_bytes.is_some();
                kept.push(record, stays);
            }
            ControlFlow::Continue(())
        })?;
        self.tally.removed_records += u64::from(header.record_count.abs_diff(kept.count));
        kept.horizon_ms = header.delete_horizon_ms();
        if kept.horizon_ms.is_none() && needs_horizon && header.last_offset() < map.range.end {
            kept.horizon_ms = self.new_horizon_ms;
        }
        Ok(())
    }

    /// Whether the header of a batch stays although none of its records do: it has a producer's sequence or
    /// epoch, or it lets consumers advance to the end of the cleaned range. Aborted data is not needed for that:
    /// its marker follows (measured on Kafka 4.4).
    pub fn keeps_empty(&self, header: &BatchHeader, aborted: &AbortedTxns) -> bool {
        header.next_offset() == self.first_uncleanable
            && (header.is_control() || aborted.containing(header).is_none())
            || self
                .producers
                .get(&header.producer_id)
                .is_some_and(|last| match *last {
                    LastWritten::Data { last_offset } => header.last_offset() == last_offset,
                    LastWritten::Marker { epoch } => header.is_control() && header.producer_epoch == epoch,
                })
    }

    /// Whether the whole batch was read, and so checked, when the map was built.
    pub fn is_mapped(&self, header: &BatchHeader) -> bool {
        self.map.range.start <= header.base_offset && header.last_offset() < self.map.range.end
    }

    fn is_expired(&self, header: &BatchHeader) -> bool {
        header
            .delete_horizon_ms()
            .is_some_and(|horizon_ms| horizon_ms <= self.now_ms)
    }
}
