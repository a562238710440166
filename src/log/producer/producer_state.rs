//! What the log remembers of each producer: sequences, epochs, open transactions.
//!
//! Kafka's `ProducerStateManager`, `ProducerStateEntry` and `ProducerAppendInfo`. It makes a producer's retry
//! harmless (the last five batches of each are remembered) and knows where the first open transaction begins.
//! Invariants:
//!
//! * [`check`](ProducerStates::check) changes nothing; only what was really written is
//!   [applied](ProducerStates::apply), in offset order.
//! * Deleting records never forgets a producer (KAFKA-7190); only time does, and never while its transaction
//!   is open.
use std::collections::{BTreeMap, BTreeSet, HashMap};

use crate::error::AppendError;
use crate::index::txn_index::AbortedTxn;
use crate::producer::producer_count;
use crate::producer::producer_count::CountedProducer;
use crate::record::batch::{BatchHeader, sequence_after};
use crate::record::records::EndTxnMarker;

/// How many batches of a producer are remembered.
const REMEMBERED: usize = 5;

/// A batch that a producer wrote.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ProducedBatch {
    pub last_sequence: i32,
    pub last_offset: i64,
    /// Last offset minus first.
    pub offset_delta: i32,
    /// Its largest timestamp, ms.
    pub timestamp: i64,
}

impl ProducedBatch {
    pub fn first_offset(&self) -> i64 {
        self.last_offset.saturating_sub(i64::from(self.offset_delta))
    }

    pub fn first_sequence(&self) -> i32 {
        let first = i64::from(self.last_sequence) - i64::from(self.offset_delta);
        let wrapped = if first < 0 {
            first + i64::from(i32::MAX) + 1
        } else {
            first
        };
        i32::try_from(wrapped).unwrap_or(0)
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ProducerEntry {
    /// Its epoch, -1 if unknown.
    pub epoch: i16,
    /// Epoch of the transaction coordinator that wrote its last marker, -1 if none.
    pub coordinator_epoch: i32,
    /// Timestamp of its last batch or marker, ms.
    pub last_timestamp: i64,
    /// First offset of its open transaction.
    pub open_txn_from: Option<i64>,
    /// Its last batches, oldest first; empty if only a marker is known.
    batches: Vec<ProducedBatch>,
    counted: CountedProducer,
}

impl ProducerEntry {
    /// An entry as a snapshot holds it: at most the last batch.
    pub fn restored(
        epoch: i16,
        coordinator_epoch: i32,
        last_timestamp: i64,
        open_txn_from: Option<i64>,
        last_batch: Option<ProducedBatch>,
    ) -> Self {
        Self {
            epoch,
            coordinator_epoch,
            last_timestamp,
            open_txn_from,
            batches: last_batch.into_iter().collect(),
            counted: CountedProducer::default(),
        }
    }

    /// Its remembered batches, oldest first.
    pub fn batches(&self) -> &[ProducedBatch] {
        &self.batches
    }

    /// The sequence of its last record, -1 if unknown.
    pub fn last_sequence(&self) -> i32 {
        self.batches.last().map_or(-1, |batch| batch.last_sequence)
    }

    fn remember(&mut self, batch: ProducedBatch) {
        if self.batches.len() == REMEMBERED {
            self.batches.remove(0);
        }
        self.batches.push(batch);
    }

    /// Sequences of an older epoch mean nothing in a newer one.
    fn enter_epoch(&mut self, epoch: i16) {
        if self.epoch != epoch {
            self.epoch = epoch;
            self.batches.clear();
        }
    }
}

/// What [`ProducerStates::check`] found.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SequenceCheck {
    /// New data: write it.
    Fresh,
    /// Written before: answer with these and write nothing.
    Duplicate(ProducedBatch),
}

/// A transaction whose marker was written.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct CompletedTxn {
    pub producer_id: i64,
    pub first_offset: i64,
    pub last_offset: i64,
    pub aborted: bool,
    /// The last stable offset once the marker is in the log.
    pub last_stable_offset: i64,
}

impl CompletedTxn {
    /// The entry for the transaction index, if it was aborted.
    pub fn aborted_txn(&self) -> Option<AbortedTxn> {
        self.aborted.then_some(AbortedTxn {
            producer_id: self.producer_id,
            first_offset: self.first_offset,
            last_offset: self.last_offset,
            last_stable_offset: self.last_stable_offset,
        })
    }
}

/// All producers of one partition.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ProducerStates {
    producers: HashMap<i64, ProducerEntry>,
    /// Open transactions by first offset.
    open: BTreeMap<i64, i64>,
    /// Completed ones whose marker is not below the high watermark yet: first offset to marker offset.
    unreplicated: BTreeMap<i64, i64>,
    /// Producers that may begin a transaction (Kafka's `VerificationGuard`). Not stored.
    admitted: BTreeSet<i64>,
}

impl ProducerStates {
    /// Every producer, by id.
    pub fn producers(&self) -> &HashMap<i64, ProducerEntry> {
        &self.producers
    }

    pub fn restore(&mut self, producer_id: i64, entry: ProducerEntry) {
        if let Some(first_offset) = entry.open_txn_from {
            self.open.insert(first_offset, producer_id);
        }
        self.evict_for(producer_id);
        self.producers.insert(producer_id, entry);
    }

    pub(crate) fn admit(&mut self, producer_id: i64) {
        self.admitted.insert(producer_id);
    }

    pub(crate) fn revoke(&mut self, producer_id: i64) {
        self.admitted.remove(&producer_id);
    }

    /// The entry for the transaction index if a marker at this offset aborts the producer's open transaction.
    pub(crate) fn aborted_at(&self, producer_id: i64, marker_offset: i64) -> Option<AbortedTxn> {
        let first_offset = self.producers.get(&producer_id)?.open_txn_from?;
        let still_open = self.open.keys().find(|first| **first != first_offset);
        Some(AbortedTxn {
            producer_id,
            first_offset,
            last_offset: marker_offset,
            last_stable_offset: still_open.map_or(marker_offset.saturating_add(1), |first| *first),
        })
    }

    /// Checks a batch before it is written. Markers and batches without a producer id always pass.
    ///
    /// The sequence of a rejected or repeated transactional batch is not remembered. So the next batch passes
    /// if its sequence is right, where Kafka can answer OUT_OF_ORDER_SEQUENCE_NUMBER.
    ///
    /// # Errors
    /// INVALID_PRODUCER_EPOCH, OUT_OF_ORDER_SEQUENCE_NUMBER, INVALID_TXN_STATE.
    pub fn check(&self, header: &BatchHeader) -> Result<SequenceCheck, AppendError> {
        let producer_id = header.producer_id;
        if producer_id < 0 || header.is_control() {
            return Ok(SequenceCheck::Fresh);
        }
        let entry = self.producers.get(&producer_id);
        if let Some(duplicate) = entry.and_then(|entry| find_duplicate(entry, header)) {
            return Ok(SequenceCheck::Duplicate(duplicate));
        }
        let in_txn = entry.is_some_and(|entry| entry.open_txn_from.is_some());
        if header.is_transactional() && !in_txn && !self.admitted.contains(&producer_id) {
            let message = "the record is not part of an ongoing transaction";
            return Err(AppendError::InvalidTxnState { producer_id, message });
        }
        if let Some(entry) = entry {
            check_epoch_and_sequence(entry, header)?;
        }
        if in_txn && !header.is_transactional() {
            let message = "a transaction is open, the record must be part of it";
            return Err(AppendError::InvalidTxnState { producer_id, message });
        }
        Ok(SequenceCheck::Fresh)
    }

    /// Applies a batch that has been written, offsets assigned; for a control batch `marker` is what it
    /// holds. Returns the transaction that it completes, if any.
    ///
    /// This is also how state is rebuilt from a log: what is in the log is taken as it is, never refused.
    pub fn apply(&mut self, header: &BatchHeader, marker: Option<EndTxnMarker>) -> Option<CompletedTxn> {
        if header.producer_id < 0 {
            return None;
        }
        if header.is_control() {
            return marker.and_then(|marker| self.apply_marker(header, marker));
        }
        let producer_id = header.producer_id;
        let entry = self.entry(producer_id);
        entry.enter_epoch(header.producer_epoch);
        entry.last_timestamp = header.max_timestamp;
        entry.remember(ProducedBatch {
            last_sequence: header.last_sequence(),
            last_offset: header.last_offset(),
            offset_delta: header.last_offset_delta,
            timestamp: header.max_timestamp,
        });
        if header.is_transactional() && entry.open_txn_from.is_none() {
            entry.open_txn_from = Some(header.base_offset);
            self.open.insert(header.base_offset, producer_id);
        }
        None
    }

    fn apply_marker(&mut self, header: &BatchHeader, marker: EndTxnMarker) -> Option<CompletedTxn> {
        let producer_id = header.producer_id;
        let last_offset = header.base_offset;
        let entry = self.entry(producer_id);
        entry.enter_epoch(header.producer_epoch);
        entry.coordinator_epoch = marker.coordinator_epoch;
        entry.last_timestamp = header.max_timestamp;
        let first_offset = entry.open_txn_from.take()?;
        self.open.remove(&first_offset);
        self.unreplicated.insert(first_offset, last_offset);
        let still_open = self.open.keys().next();
        Some(CompletedTxn {
            producer_id,
            first_offset,
            last_offset,
            aborted: marker.aborted,
            last_stable_offset: still_open.map_or(last_offset.saturating_add(1), |first| *first),
        })
    }

    /// Forgets some of the oldest for a new producer, if the partition remembers as many as it may.
    fn evict_for(&mut self, producer_id: i64) {
        if producer_count::must_evict(self.producers.len()) && !self.producers.contains_key(&producer_id) {
            self.forget_oldest();
        }
    }

    /// Forgets the eighth that has been idle for longest, by offset: timestamps are set by clients. Like
    /// after an expiry, such a producer goes on with any sequence; only a retry from before would be written
    /// twice.
    pub fn forget_oldest(&mut self) {
        let idle = self
            .producers
            .iter()
            .filter(|(_, entry)| entry.open_txn_from.is_none());
        let mut idle: Vec<(i64, i64)> = idle
            .map(|(id, entry)| (entry.batches.last().map_or(-1, |last| last.last_offset), *id))
            .collect();
        let going = idle.len().div_ceil(8);
        if going > 0 {
            idle.select_nth_unstable(going - 1);
        }
        for (_, id) in idle.iter().take(going) {
            self.producers.remove(id);
        }
    }

    fn entry(&mut self, producer_id: i64) -> &mut ProducerEntry {
        self.evict_for(producer_id);
        self.producers
            .entry(producer_id)
            .or_insert_with(|| ProducerEntry::restored(-1, -1, -1, None, None))
    }

    /// The first offset that a committed read must not reach yet: that of the oldest transaction which is
    /// open, or completed with its marker not below the high watermark. `None` if everything is decided.
    pub fn first_unstable_offset(&self) -> Option<i64> {
        let open = self.open.keys().next();
        let unreplicated = self.unreplicated.keys().next();
        open.into_iter().chain(unreplicated).min().copied()
    }

    #[cfg(test)]
    pub fn last_stable_offset(&self, high_watermark: i64, log_start: i64) -> i64 {
        self.first_unstable_offset()
            .map_or(high_watermark, |first| first.max(log_start).min(high_watermark))
    }

    /// Sets the high watermark: transactions whose markers are below it are complete.
    pub fn set_high_watermark(&mut self, high_watermark: i64) {
        self.unreplicated.retain(|_, marker| *marker >= high_watermark);
    }

    /// Sets the log start. Producers are kept.
    pub fn set_log_start(&mut self, log_start: i64) {
        self.unreplicated.retain(|_, marker| *marker >= log_start);
    }

    /// Forgets producers that have been idle since `idle_since_ms` and have no open transaction; returns how
    /// many.
    pub fn expire(&mut self, idle_since_ms: i64) -> usize {
        let before = self.producers.len();
        self.producers
            .retain(|_, entry| entry.open_txn_from.is_some() || entry.last_timestamp > idle_since_ms);
        before - self.producers.len()
    }

    pub fn clear(&mut self) {
        *self = Self::default();
    }
}

fn find_duplicate(entry: &ProducerEntry, header: &BatchHeader) -> Option<ProducedBatch> {
    if entry.epoch != header.producer_epoch || header.base_sequence < 0 {
        return None;
    }
    let range = (header.base_sequence, header.last_sequence());
    let mut remembered = entry.batches.iter().copied();
    remembered.find(|batch| (batch.first_sequence(), batch.last_sequence) == range)
}

fn check_epoch_and_sequence(entry: &ProducerEntry, header: &BatchHeader) -> Result<(), AppendError> {
    let (producer_id, epoch, sequence) = (header.producer_id, header.producer_epoch, header.base_sequence);
    // Epoch -1 is what an entry has of which nothing is known; any sequence may then come.
    if entry.epoch < 0 {
        return Ok(());
    }
    if epoch < entry.epoch {
        let current = entry.epoch;
        return Err(AppendError::InvalidProducerEpoch {
            producer_id,
            epoch,
            current,
        });
    }
    let last_sequence = if epoch == entry.epoch {
        entry.last_sequence()
    } else {
        -1
    };
    let expected = if last_sequence < 0 {
        0
    } else {
        sequence_after(last_sequence, 1)
    };
    if sequence == expected {
        return Ok(());
    }
    Err(AppendError::OutOfOrderSequence {
        producer_id,
        sequence,
        last_sequence,
    })
}

#[cfg(test)]
mod tests;
