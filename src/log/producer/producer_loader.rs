//! The producers' states at start: the newest usable snapshot, and the batches after it.
//!
//! Kafka's `UnifiedLog.rebuildProducerState`. After a clean stop the snapshot at the log end holds everything
//! and no batch is read. After a crash the batches are read from the first segment that was read again, or
//! before, so that its transaction index can be rebuilt.
//!
//! Where in its segment the log start lies plays no part: the batch that holds it is served whole, and a
//! transaction can begin below it. Earlier segments are left out, because the cleaner leaves them out and may
//! have removed the markers of their transactions.
use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;

use tidemark_core::retention::SegmentProfile;

use crate::error::LogError;
use crate::fs::files;
use crate::fs::files::{FileHandle, OpenMode};
use crate::fs::names::SegmentFile;
use crate::fs::partition_directory::PartitionDirectory;
use crate::index::txn_index;
use crate::index::txn_index::AbortedTxn;
use crate::open_log::OpenLog;
use crate::producer::producer_state::ProducerStates;
use crate::producer::snapshot;
use crate::record::batch::BatchSlice;
use crate::record::records;
use crate::record::records::EndTxnMarker;
use crate::recovery::leftovers::LiveFiles;
use crate::recovery::scan;
use crate::segment::batch_file;
use crate::segment::batch_file::{BatchInFile, WalkError};
use crate::segment::txn_indexes::{TxnIndex, TxnIndexes};

/// A control batch has a few dozen bytes.
const MARKER_LIMIT: u64 = 64 * 1024;

/// Rebuilds the producers' states as of `log_end`.
#[derive(Debug, Clone, Copy)]
pub(crate) struct ProducerLoader<'a> {
    pub open: &'a OpenLog,
    pub directory: &'a PartitionDirectory,
    pub live: &'a LiveFiles,
    pub segments: &'a SegmentProfile,
    /// Base offset of the segment that holds the log start.
    pub start_base: i64,
    pub log_end: i64,
    /// Base offset of the first segment that was read again, if any was.
    pub recovered_from: Option<i64>,
}

/// Aborted transactions by the base offset of their segment.
type Aborted = BTreeMap<i64, Vec<AbortedTxn>>;

impl ProducerLoader<'_> {
    pub fn load(self) -> Result<(ProducerStates, TxnIndexes), LogError> {
        let idle_since_ms = self
            .open
            .clock
            .wall_ms()
            .saturating_sub(self.open.producer_expiration_ms);
        let snapshots = self.usable_snapshots();
        let up_to = self
            .recovered_from
            .map_or(self.log_end, |base| base.max(self.start_base));
        let (from, mut producers) = match self.newest(&snapshots, up_to)? {
            Some((offset, producers)) => (offset, producers),
            // A directory that was closed cleanly and has no snapshot never had a producer.
            None if self.open.clean && self.recovered_from.is_none() && snapshots.is_empty() => {
                (self.log_end, ProducerStates::default())
            }
            None => (self.start_base, ProducerStates::default()),
        };
        producers.expire(idle_since_ms);
        let mut aborted = Aborted::new();
        if from < self.log_end {
            let first = self.segments.position_of(from).unwrap_or(0);
            for (index, segment) in self.segments.iter().enumerate().skip(first) {
                if segment.base_offset > up_to && snapshots.contains(&segment.base_offset) {
                    self.correct_snapshot(segment.base_offset, &producers)?;
                }
                self.replay(index, from, &mut producers, &mut aborted)?;
            }
        }
        producers.set_high_watermark(self.log_end);
        producers.expire(idle_since_ms);
        Ok((producers, self.txn_indexes(aborted)))
    }

    /// Offsets of the snapshots that may be used, rising. The others are removed: those at no segment's base (but
    /// the newest may be after the last base), those above the log end and those below `start_base`.
    fn usable_snapshots(self) -> Vec<i64> {
        let offsets = self.live.numbers(SegmentFile::Snapshot);
        let bases: Vec<i64> = self.segments.iter().map(|segment| segment.base_offset).collect();
        let strays = snapshot::strays(&offsets, &bases);
        let is_usable = |offset: &i64| {
            strays.binary_search(offset).is_err() && (self.start_base..=self.log_end).contains(offset)
        };
        let (usable, useless): (Vec<i64>, Vec<i64>) = offsets.into_iter().partition(is_usable);
        for offset in useless {
            self.remove_snapshot(offset);
        }
        usable
    }

    /// A snapshot above the recovery point may know of batches that a power loss has taken, such as a marker. A
    /// later recovery would begin at it, and leave that transaction out of the index.
    fn correct_snapshot(self, offset: i64, producers: &ProducerStates) -> Result<(), LogError> {
        let files = self.open.files.as_ref();
        let path = self.directory.segment_path(offset, SegmentFile::Snapshot);
        if snapshot::holds(files, &path, producers) {
            return Ok(());
        }
        files::unlink_if_present(files, &path)?;
        self.directory.sync()?;
        if let Err(error) = snapshot::write(files, &self.directory.path, offset, producers) {
            tracing::warn!(%error, "cannot write a producer snapshot");
        }
        Ok(())
    }

    fn remove_snapshot(self, offset: i64) {
        let path = self.directory.segment_path(offset, SegmentFile::Snapshot);
        if let Err(error) = files::unlink_if_present(self.open.files.as_ref(), &path) {
            tracing::warn!(%error, "cannot remove an obsolete producer snapshot");
        }
    }

    /// The newest of the snapshots up to `up_to` that can be read; damaged ones are removed.
    fn newest(self, snapshots: &[i64], up_to: i64) -> Result<Option<(i64, ProducerStates)>, LogError> {
        for offset in snapshots.iter().rev().copied().filter(|offset| *offset <= up_to) {
            let path = self.directory.segment_path(offset, SegmentFile::Snapshot);
            match snapshot::load(self.open.files.as_ref(), &path) {
                Ok(Some(producers)) => return Ok(Some((offset, producers))),
                Ok(None) => {}
                Err(error @ LogError::Io { .. }) => return Err(error),
                Err(error) => {
                    tracing::warn!(%error, "a damaged producer snapshot is removed");
                    self.remove_snapshot(offset);
                }
            }
        }
        Ok(None)
    }

    /// Applies the batches of the segment at `index` from offset `from` on.
    fn replay(
        self,
        index: usize,
        from: i64,
        producers: &mut ProducerStates,
        aborted: &mut Aborted,
    ) -> Result<(), LogError> {
        let Some(segment) = self.segments.get(index) else {
            return Ok(());
        };
        let base_offset = segment.base_offset;
        let next = self.segments.get(index + 1);
        let extent = scan::Extent {
            base_offset,
            next_base: next.map_or(i64::MAX, |next| next.base_offset),
            size: segment.size_bytes.unsigned_abs(),
        };
        let file = self
            .directory
            .open(base_offset, SegmentFile::Log, OpenMode::Read)?;
        let replayed = scan::segment(file.as_ref(), extent, i64::MAX, false, |batch| {
            if batch.header.base_offset >= from && batch.header.has_producer() {
                let completed = producers.apply(&batch.header, marker(file.as_ref(), batch)?);
                if let Some(txn) = completed.and_then(|completed| completed.aborted_txn()) {
                    aborted.entry(base_offset).or_default().push(txn);
                }
            }
            Ok(())
        });
        match replayed {
            Ok(_) => Ok(()),
            Err(error) => Err(self.directory.error("read", base_offset, SegmentFile::Log, error)),
        }
    }

    /// The transaction indexes as they were found, and from `recovered_from` on as `aborted` has them.
    fn txn_indexes(self, mut aborted: Aborted) -> TxnIndexes {
        let recovered_from = self.recovered_from.unwrap_or(i64::MAX);
        let mut rebuilt = aborted.split_off(&recovered_from);
        let mut indexes = TxnIndexes::default();
        for base_offset in self.live.numbers(SegmentFile::TxnIndex) {
            if base_offset < recovered_from {
                indexes.insert(base_offset, TxnIndex::Stored);
            } else {
                rebuilt.entry(base_offset).or_default();
            }
        }
        for (base_offset, entries) in rebuilt {
            let path = self.directory.segment_path(base_offset, SegmentFile::TxnIndex);
            match txn_index::store(self.open.files.as_ref(), &path, &entries) {
                Ok(()) => indexes.set_stored(base_offset, &entries),
                Err(error) => {
                    tracing::warn!(%error, "cannot write a transaction index; its entries stay in memory");
                    indexes.insert(base_offset, TxnIndex::InMemory(Arc::new(entries)));
                }
            }
        }
        indexes
    }
}

/// The marker in a control batch, unless it is damaged.
fn marker(file: &dyn FileHandle, batch: &BatchInFile) -> io::Result<Option<EndTxnMarker>> {
    let header = batch.header;
    if !header.is_control() {
        return Ok(None);
    }
    match batch_file::read_batch(file, batch, MARKER_LIMIT) {
        Ok(bytes) => {
            let slice = BatchSlice {
                header,
                bytes: &bytes,
            };
            Ok(records::end_txn_marker(&slice).unwrap_or(None))
        }
        Err(WalkError::Io(error)) => Err(error),
        Err(WalkError::Damaged { .. }) => Ok(None),
    }
}
