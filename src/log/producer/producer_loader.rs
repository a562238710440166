//! The producers' states at start: the newest usable snapshot, and the batches after it.
//!
//! Kafka's `UnifiedLog.rebuildProducerState`. After a clean stop the snapshot at the log end holds everything
//! and no batch is read. After a crash the batches are read from the first segment that was read again, or
//! before, so that its transaction index can be rebuilt.
use std::collections::BTreeMap;
use std::io;

use tidemark_core::retention::SegmentProfile;

use crate::error::{LogError, PathContext};
use crate::fs::files;
use crate::fs::files::{FileHandle, OpenMode};
use crate::fs::names::SegmentFile;
use crate::fs::partition_directory::PartitionDirectory;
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

/// A control batch has a few dozen bytes.
const MARKER_LIMIT: u64 = 64 * 1024;

/// Rebuilds the producers' states as of `log_end`.
#[derive(Debug, Clone, Copy)]
pub(crate) struct ProducerLoader<'a> {
    pub open: &'a OpenLog,
    pub directory: &'a PartitionDirectory,
    pub live: &'a LiveFiles,
    pub segments: &'a SegmentProfile,
    pub log_start: i64,
    pub log_end: i64,
    /// Base offset of the first segment that was read again, if any was.
    pub recovered_from: Option<i64>,
}

/// Aborted transactions by the base offset of their segment.
type Aborted = BTreeMap<i64, Vec<AbortedTxn>>;

impl ProducerLoader<'_> {
    /// Returns the states, and the base offsets of segments with a transaction index, rising.
    pub fn load(self) -> Result<(ProducerStates, Vec<i64>), LogError> {
        let idle_since_ms = self
            .open
            .clock
            .wall_ms()
            .saturating_sub(self.open.producer_expiration_ms);
        let snapshots = self.usable_snapshots();
        let up_to = self
            .recovered_from
            .map_or(self.log_end, |base| base.max(self.log_start));
        let (from, mut producers) = match self.newest(&snapshots, up_to) {
            Some((offset, producers)) => (offset, producers),
            // A directory that was closed cleanly and has no snapshot never had a producer.
            None if self.open.clean && self.recovered_from.is_none() && snapshots.is_empty() => {
                (self.log_end, ProducerStates::default())
            }
            None => (self.log_start, ProducerStates::default()),
        };
        producers.expire(idle_since_ms);
        let mut aborted = Aborted::new();
        if from < self.log_end {
            for index in self.segments.position_of(from).unwrap_or(0)..self.segments.len() {
                self.replay(index, from, &mut producers, &mut aborted)?;
            }
        }
        producers.set_high_watermark(self.log_end);
        producers.expire(idle_since_ms);
        let mut txn_indexes = self.live.of(SegmentFile::TxnIndex);
        if let Some(recovered_from) = self.recovered_from {
            let rebuilt = aborted.split_off(&recovered_from);
            self.rewrite_txn_indexes(recovered_from, &rebuilt)?;
            txn_indexes.retain(|base| *base < recovered_from);
            txn_indexes.extend(rebuilt.into_keys());
        }
        Ok((producers, txn_indexes))
    }

    /// Offsets of the snapshots that may be used, rising. The others are removed as in Kafka: those at no
    /// segment's base (but the newest may be after the last base), those above the log end and those at or
    /// below the log start.
    fn usable_snapshots(self) -> Vec<i64> {
        let offsets = self.live.of(SegmentFile::Snapshot);
        let bases: Vec<i64> = self.segments.iter().map(|segment| segment.base_offset).collect();
        let strays = snapshot::strays(&offsets, &bases);
        let is_usable = |offset: &i64| {
            strays.binary_search(offset).is_err() && *offset <= self.log_end && *offset > self.log_start
        };
        let (usable, useless): (Vec<i64>, Vec<i64>) = offsets.into_iter().partition(is_usable);
        for offset in useless {
            self.remove_snapshot(offset);
        }
        usable
    }

    fn remove_snapshot(self, offset: i64) {
        let path = self.directory.segment_path(offset, SegmentFile::Snapshot);
        if let Err(error) = files::unlink_if_present(self.open.files.as_ref(), &path) {
            tracing::warn!(%error, "cannot remove an obsolete producer snapshot");
        }
    }

    /// The newest of the snapshots up to `up_to` that can be read; damaged ones are removed.
    fn newest(self, snapshots: &[i64], up_to: i64) -> Option<(i64, ProducerStates)> {
        for offset in snapshots.iter().rev().copied().filter(|offset| *offset <= up_to) {
            let path = self.directory.segment_path(offset, SegmentFile::Snapshot);
            match snapshot::load(self.open.files.as_ref(), &path) {
                Ok(Some(producers)) => return Some((offset, producers)),
                Ok(None) => {}
                Err(error) => {
                    tracing::warn!(%error, "a damaged producer snapshot is removed");
                    self.remove_snapshot(offset);
                }
            }
        }
        None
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

    /// Replaces the transaction indexes from `recovered_from` on.
    fn rewrite_txn_indexes(self, recovered_from: i64, aborted: &Aborted) -> Result<(), LogError> {
        for base in self.live.of(SegmentFile::TxnIndex) {
            if base >= recovered_from && !aborted.contains_key(&base) {
                let path = self.directory.segment_path(base, SegmentFile::TxnIndex);
                files::unlink_if_present(self.open.files.as_ref(), &path)?;
            }
        }
        for (base, entries) in aborted {
            let bytes: Vec<u8> = entries.iter().flat_map(AbortedTxn::encode).collect();
            let file = self
                .directory
                .open(*base, SegmentFile::TxnIndex, OpenMode::Truncate)?;
            let path = self.directory.segment_path(*base, SegmentFile::TxnIndex);
            file.write_all_at(&bytes, 0).at("write", &path)?;
            // It is no hint, and neither a flush nor a clean stop covers that of the active segment.
            file.sync_data().at("fsync", &path)?;
        }
        Ok(())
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
