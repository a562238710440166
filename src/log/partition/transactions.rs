//! The part of a log in transactions: admitting a producer's batches, and the markers that end them.
use std::sync::Arc;

use tidemark_core::failpoints::fail_point;
use tidemark_core::settings::TimestampType;

use super::PartitionLog;
use crate::append::DiskWait;
use crate::error::{AppendError, LogError, PathContext};
use crate::fs::files::{FileHandle, OpenMode};
use crate::fs::names::SegmentFile;
use crate::index::txn_index;
use crate::index::txn_index::AbortedTxn;
use crate::log_writer::LogWriter;
use crate::record::batch;
use crate::record::batch::BatchHeader;
use crate::record::compression::Codec;
use crate::record::records::{EndTxnMarker, RecordWriter};
use crate::segment::txn_indexes::TxnIndex;

/// The end of one producer's transaction in a log.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct TransactionEnd {
    pub producer_id: i64,
    pub producer_epoch: i16,
    /// Its coordinator epoch is raised to the one that the log has for the producer: Kafka refuses a lower one.
    pub marker: EndTxnMarker,
    /// Writes no marker unless the log has an open transaction of the producer, so that an end can be
    /// repeated.
    pub only_if_open: bool,
}

/// An open transaction index, with the base offset of its segment.
type OpenIndex = (i64, Arc<dyn FileHandle>);

impl PartitionLog {
    /// Lets the producer begin a transaction here, until its next marker. The caller has verified with the
    /// coordinator that the partition is part of it.
    pub fn admit_transaction(&self, producer_id: i64) {
        self.writer.lock().producers.admit(producer_id);
    }

    /// A marker at the offset before `log_start` that ends no transaction. It moves a consumer that is among the
    /// [deleted markers](Self::skip_deleted_markers) to the log start, where there is no record to do that. A consumer
    /// that reads up to the end of the log would otherwise wait for ever.
    pub fn marker_before(&self, log_start: i64) -> Vec<u8> {
        let marker = EndTxnMarker {
            aborted: false,
            coordinator_epoch: 0,
        };
        let end = TransactionEnd {
            producer_id: 0,
            producer_epoch: 0,
            marker,
            only_if_open: false,
        };
        marker_batch(log_start - 1, &end, marker, false, self.clock.wall_ms())
    }

    /// Appends a marker and returns once it is durable, and readers of committed records may pass it.
    ///
    /// # Errors
    /// The storage refused. The transaction may still be open; the call can be repeated.
    pub fn end_transaction(&self, end: &TransactionEnd, leader_epoch: i32) -> Result<(), AppendError> {
        let mut writer = self.writer.lock();
        writer.producers.revoke(end.producer_id);
        let entry = writer.producers.producers().get(&end.producer_id);
        let is_open = entry.is_some_and(|entry| entry.open_txn_from.is_some());
        let index = if is_open || !end.only_if_open {
            self.append_marker(&mut writer, end, leader_epoch)?
        } else {
            None
        };
        let log_end = self.log_end();
        drop(writer);
        fail_point("log::marker-appended");
        if let Some(index) = index {
            self.flush_txn_index(&index)?;
        }
        self.commit(log_end)?;
        let mut writer = self.writer.lock();
        let mut state = self.log.state.lock();
        writer.producers.set_high_watermark(state.high_watermark);
        state.first_unstable = writer.producers.first_unstable_offset();
        drop((state, writer));
        self.waiters.wake();
        Ok(())
    }

    /// The transaction stays open unless readers find an abort in the index too, or they would get its records.
    fn append_marker(
        &self,
        writer: &mut LogWriter,
        end: &TransactionEnd,
        leader_epoch: i32,
    ) -> Result<Option<OpenIndex>, AppendError> {
        let known = writer.producers.producers().get(&end.producer_id);
        let known_epoch = known.map_or(0, |entry| entry.coordinator_epoch);
        let marker = EndTxnMarker {
            coordinator_epoch: end.marker.coordinator_epoch.max(known_epoch),
            ..end.marker
        };
        let now_ms = self.clock.wall_ms();
        let append_time = self.log.settings.load().message_timestamp_type == TimestampType::LogAppendTime;
        let bytes = marker_batch(0, end, marker, append_time, now_ms);
        let mut header =
            BatchHeader::parse(&bytes).map_err(|error| AppendError::CorruptMessage(error.to_string()))?;
        // Before the marker, which a failure must not leave behind without its entry.
        let opened = if marker.aborted {
            self.open_txn_index()?
        } else {
            None
        };
        let appended = writer.append(
            &self.log,
            &header,
            &bytes,
            leader_epoch,
            now_ms,
            DiskWait::Allowed,
        )?;
        header.base_offset = appended.base_offset;
        let index = match writer.producers.aborted_at(end.producer_id, header.base_offset) {
            Some(aborted) if marker.aborted => self.index_abort(aborted, opened)?,
            _ => None,
        };
        writer.producers.apply(&header, Some(marker));
        Ok(index)
    }

    /// The file with the entries of the active segment, if there is one.
    fn open_txn_index(&self) -> Result<Option<OpenIndex>, LogError> {
        let (base_offset, Some(TxnIndex::Stored)) = self.active_txn_index() else {
            return Ok(None);
        };
        let file = self
            .log
            .directory
            .open(base_offset, SegmentFile::TxnIndex, OpenMode::ReadWrite)?;
        Ok(Some((base_offset, file)))
    }

    fn active_txn_index(&self) -> (i64, Option<TxnIndex>) {
        let segments = &self.log.state.lock().segments;
        let base_offset = segments.active.base_offset;
        (base_offset, segments.txn_indexes.get(base_offset).cloned())
    }

    /// Adds to the transaction index of the active segment: to its file if possible, else in memory. The marker
    /// may have begun a segment since the file was `opened`.
    fn index_abort(
        &self,
        aborted: AbortedTxn,
        opened: Option<OpenIndex>,
    ) -> Result<Option<OpenIndex>, LogError> {
        let directory = &self.log.directory;
        let (base_offset, index) = self.active_txn_index();
        let existing = opened.and_then(|(base, file)| (base == base_offset).then_some(file));
        let mut entries = Vec::new();
        if let Some(TxnIndex::InMemory(known)) = index {
            entries.extend_from_slice(&known);
        } else {
            match self.append_to_txn_index(base_offset, existing.clone(), &aborted) {
                Ok(file) => return Ok(Some((base_offset, file))),
                Err(error) => {
                    tracing::warn!(topic = directory.topic, partition = directory.partition, %error,
                    "cannot write a transaction index; its entries stay in memory")
                }
            }
        }
        if let Some(file) = existing {
            let path = directory.segment_path(base_offset, SegmentFile::TxnIndex);
            // The marker is in the log, so after a failure a recovery ends the transaction.
            entries = txn_index::read(file.as_ref(), &path, base_offset, true)
                .inspect_err(|error| self.log.poison(error))?;
            entries.retain(|entry| entry.last_offset < aborted.last_offset);
        }
        entries.push(aborted);
        let mut state = self.log.state.lock();
        state
            .segments
            .txn_indexes
            .insert(base_offset, TxnIndex::InMemory(Arc::new(entries)));
        Ok(None)
    }

    fn append_to_txn_index(
        &self,
        base_offset: i64,
        existing: Option<Arc<dyn FileHandle>>,
        aborted: &AbortedTxn,
    ) -> Result<Arc<dyn FileHandle>, LogError> {
        let directory = &self.log.directory;
        let path = directory.segment_path(base_offset, SegmentFile::TxnIndex);
        let is_new = existing.is_none();
        let file = match existing {
            Some(file) => file,
            None => directory.open(base_offset, SegmentFile::TxnIndex, OpenMode::Truncate)?,
        };
        let len = file.info().at("read", &path)?.len;
        let count = usize::try_from(len).unwrap_or(usize::MAX) / txn_index::ENTRY_LEN;
        txn_index::append(file.as_ref(), &path, count, aborted)?;
        let mut state = self.log.state.lock();
        state.segments.txn_indexes.insert(base_offset, TxnIndex::Stored);
        state.flushed.directory_dirty |= is_new;
        Ok(file)
    }

    /// Tries to store the transaction indexes that are in memory only. Their failure has been reported.
    pub(super) fn retry_txn_indexes(&self) {
        if self
            .log
            .state
            .lock()
            .segments
            .txn_indexes
            .first_in_memory()
            .is_none()
        {
            return;
        }
        let mut deleted = self.log.deleted.lock();
        let _writer = self.writer.lock();
        if let Err(error) = self.log.store_txn_indexes(&mut deleted) {
            tracing::debug!(%error, "cannot write a transaction index yet");
        }
    }

    /// Unlike the other indexes this one is no hint, and a recovery rebuilds it only from the recovery point
    /// on.
    fn flush_txn_index(&self, (base_offset, file): &OpenIndex) -> Result<(), LogError> {
        let directory = &self.log.directory;
        file.sync_data()
            .map_err(|error| directory.error("fsync", *base_offset, SegmentFile::TxnIndex, error))
            .inspect_err(|error| self.log.poison(error))
    }
}

/// A control batch of one record, as Kafka's `MemoryRecords.withEndTransactionMarker`.
fn marker_batch(
    base_offset: i64,
    end: &TransactionEnd,
    marker: EndTxnMarker,
    append_time: bool,
    now_ms: i64,
) -> Vec<u8> {
    // Key and value begin with their version, 0.
    let key = [0, 0, 0, u8::from(!marker.aborted)];
    let mut value = [0; 6];
    value[2..].copy_from_slice(&marker.coordinator_epoch.to_be_bytes());
    let mut records = RecordWriter::default();
    records.push(0, Some(&key), Some(&value), 0, &[]);
    let header = BatchHeader {
        base_offset,
        size: 0,
        leader_epoch: -1,
        magic: 2,
        crc: 0,
        attributes: batch::attributes(Codec::None, append_time, true, true),
        last_offset_delta: 0,
        base_timestamp: now_ms,
        max_timestamp: now_ms,
        producer_id: end.producer_id,
        producer_epoch: end.producer_epoch,
        base_sequence: -1,
        record_count: 1,
    };
    batch::encode(&header, &records.into_bytes())
}
