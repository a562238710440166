//! Reading by offset: finding which bytes of which file to send.
//!
//! Records that are going to be sent are not read; the result is a range of a file ([`FetchedSlice`]) that
//! the network layer hands to the kernel. Finding it costs one index search and the headers of at most one
//! index interval. As in Kafka a range begins with the batch that holds the offset, lies within one segment,
//! and may end inside a batch.
//!
//! The lock of the log is held only to copy what memory knows. A segment can therefore be deleted before its
//! file or a transaction index is opened; the log start has moved by then, and a second attempt gives the right
//! answer instead of a missing file. A cleaning replaces no segment during a search, and a range keeps the file
//! it was found in.
use std::io;
use std::ops::Range;
use std::sync::Arc;

use crate::error::{LogError, PathContext};
use crate::fs::files::{FileHandle, OpenMode};
use crate::fs::names::SegmentFile;
use crate::index::index_file::Searched;
use crate::index::offset_index::OffsetPosition;
use crate::index::txn_index::AbortedTxn;
use crate::index::{index_file, offset_index, txn_index};
use crate::local_log::LocalLog;
use crate::read::request::{ByteLimit, FetchedSlice, Isolation, ReadError};
use crate::segment::batch_file;
use crate::segment::batch_file::BatchInFile;
use crate::segment::log_segments::LogSegments;
use crate::segment::segment_view::{SegmentView, Walked};
use crate::segment::txn_indexes::TxnIndex;

/// What a search in one segment found.
#[derive(Debug)]
pub(crate) enum Located {
    /// The batch that holds the offset, or the first one after it.
    Batch(BatchInFile, Arc<dyn FileHandle>),
    /// No batch from the offset on.
    Beyond,
    /// The segment was deleted meanwhile.
    Gone,
}

/// Finds batches in a log by offset.
#[derive(Debug, Clone, Copy)]
pub(crate) struct LogReader<'a>(pub &'a LocalLog);

impl LogReader<'_> {
    /// See [`PartitionLog::read`](crate::partition::PartitionLog::read).
    pub fn read(
        self,
        offset: i64,
        limit: ByteLimit,
        isolation: Isolation,
    ) -> Result<FetchedSlice, ReadError> {
        let (mut offset, mut from) = (offset, offset);
        loop {
            let (bounds, visible_end, segment) = {
                let state = self.0.state.lock();
                state.phase.check_readable(&self.0.directory.path)?;
                let bounds = state.bounds();
                let within = state.segments.profile.gaps.cross(offset, bounds.log_end);
                if within < offset {
                    return Ok(FetchedSlice::empty(bounds.reaching(offset), offset));
                }
                (offset, from) = (within, from.max(within));
                if offset < bounds.log_start || offset > bounds.log_end {
                    return Err(ReadError::OffsetOutOfRange {
                        offset,
                        log_start: bounds.log_start,
                        log_end: bounds.log_end,
                    });
                }
                let visible_end = isolation.visible_end(&bounds);
                if offset >= visible_end {
                    return Ok(FetchedSlice::empty(bounds, offset));
                }
                if let Some(range) = state.segments.damage.containing(offset) {
                    return Err(range.into());
                }
                (bounds, visible_end, state.segments.view(from, offset))
            };
            let Some(segment) = segment else {
                return Ok(FetchedSlice::empty(bounds, offset));
            };
            match self.locate(&segment, offset)? {
                Located::Gone => {}
                // Compaction leaves gaps at the end of segments: the next one has the data.
                Located::Beyond if segment.end_offset < visible_end && !segment.active => {
                    from = segment.end_offset;
                }
                Located::Batch(batch, file) if batch.header.base_offset < visible_end => {
                    let end = self.visible_until(&segment, &batch, visible_end)?;
                    let least = if limit.at_least_one { batch.header.size } else { 0 };
                    let most = match u64::try_from(limit.max_bytes) {
                        Ok(most) if most >= u64::from(batch.header.size) => most,
                        _ => u64::from(least),
                    };
                    // A segment has at most 2 GiB.
                    let len = most.min(end.saturating_sub(batch.position)) as usize;
                    let mut slice = FetchedSlice::new(bounds, &batch, file, len);
                    if isolation == Isolation::ReadCommitted {
                        slice.aborted = match self.aborted_in(offset, &segment, &slice, visible_end) {
                            Err(_) if self.is_deleted(segment.base_offset) => continue,
                            aborted => aborted?,
                        };
                    }
                    return Ok(slice);
                }
                Located::Beyond | Located::Batch(..) => return Ok(FetchedSlice::empty(bounds, offset)),
            }
        }
    }

    /// The position where the visible bytes end, for a range that begins with `batch`.
    fn visible_until(
        self,
        segment: &SegmentView,
        batch: &BatchInFile,
        visible_end: i64,
    ) -> Result<u64, ReadError> {
        let good = segment.good_until(batch.position);
        if visible_end >= segment.end_offset {
            return Ok(good);
        }
        let mut segment = segment.clone();
        if segment.active {
            let state = self.0.state.lock();
            segment.searched = Some(state.segments.active.offset_index.search(visible_end));
        }
        Ok(match self.locate(&segment, visible_end)? {
            Located::Batch(hidden, _) => good.min(hidden.position),
            Located::Beyond => good,
            Located::Gone => batch.end(),
        })
    }

    /// Finds the first batch of a segment that reaches `offset`, for which the view was made.
    pub fn locate(self, segment: &SegmentView, offset: i64) -> Result<Located, ReadError> {
        let directory = &self.0.directory;
        let file = match directory.reader(segment.base_offset, SegmentFile::Log) {
            Err(error) if error.is_not_found() => {
                // Deleted since the view was made, or removed by someone else.
                let state = self.0.state.lock();
                state.phase.check_readable(&directory.path)?;
                return match segment.base_offset < state.segments.first_base() {
                    true => Ok(Located::Gone),
                    false => Err(error.into()),
                };
            }
            file => file?,
        };
        let hint = self.hinted_position(segment, offset);
        let mut damage = Vec::new();
        let mut walked = segment.walk(directory, &file, hint, offset, &mut damage)?;
        if hint > 0 && matches!(walked, Walked::BadStart | Walked::Damage(_)) {
            // The index may have led to something that is no batch: only the log counts.
            self.0.rebuild_index(segment);
            damage.clear();
            walked = segment.walk(directory, &file, 0, offset, &mut damage)?;
        }
        for range in damage {
            self.0.add_damage(range);
        }
        match walked {
            Walked::Batch(batch) => Ok(Located::Batch(batch, file)),
            Walked::End | Walked::BadStart => Ok(Located::Beyond),
            Walked::Damage(range) => Err((&range).into()),
        }
    }

    /// Where the index has `offset`; the start of the segment if the index cannot be used.
    fn hinted_position(self, segment: &SegmentView, offset: i64) -> u64 {
        let count = match segment.searched {
            Some(Searched::Here(entry)) => return entry.position,
            Some(Searched::InFile(0)) => return 0,
            Some(Searched::InFile(count)) => Some(count),
            None => None,
        };
        let (base_offset, file) = (segment.base_offset, SegmentFile::OffsetIndex);
        let found = self.0.directory.reader(base_offset, file).and_then(|handle| {
            let found = offset_index::lookup(handle.as_ref(), base_offset, count, offset);
            found.map_err(|error| self.0.directory.error("read", base_offset, file, error))
        });
        match found {
            Ok(entry) if entry.position < segment.size => entry.position,
            Ok(_) => 0,
            Err(error) => {
                tracing::warn!(%error, "cannot use an offset index; the segment is read from its start");
                if error.io_kind() == Some(io::ErrorKind::InvalidData) {
                    self.0.rebuild_index(segment);
                }
                0
            }
        }
    }

    /// Aborted transactions that overlap a committed read of `slice` from `offset` on, from the transaction
    /// index of its segment and the following ones until none can overlap any more.
    fn aborted_in(
        self,
        offset: i64,
        segment: &SegmentView,
        slice: &FetchedSlice,
        visible_end: i64,
    ) -> Result<Vec<AbortedTxn>, LogError> {
        let Some(file) = &slice.file else {
            return Ok(Vec::new());
        };
        if !self.with_txn_indexes(segment.base_offset, |segments| {
            segments.txn_indexes.has_any_from(segment.base_offset)
        })? {
            return Ok(Vec::new());
        }
        let upper_bound = self
            .offset_beyond(
                offset,
                segment,
                file,
                slice.position.saturating_add(slice.len as u64),
            )
            .unwrap_or(segment.end_offset)
            .min(visible_end);
        self.aborted_between(segment.base_offset, offset..upper_bound)
    }

    /// Whether a retention pass has deleted the segment with this base offset.
    pub fn is_deleted(self, base_offset: i64) -> bool {
        base_offset < self.0.state.lock().segments.first_base()
    }

    /// Fails if the segment with base offset `from` is deleted: its transaction index went with it, and those of
    /// later segments may have.
    fn with_txn_indexes<T>(self, from: i64, read: impl FnOnce(&LogSegments) -> T) -> Result<T, LogError> {
        let state = self.0.state.lock();
        if from < state.segments.first_base() {
            let gone = io::ErrorKind::NotFound.into();
            return Err(self.0.directory.error("open", from, SegmentFile::TxnIndex, gone));
        }
        Ok(read(&state.segments))
    }

    /// Aborted transactions that overlap `offsets`, which begin in the segment with base offset `from`.
    ///
    /// # Errors
    /// An index is missing or cannot be read, also because the segment [is deleted](Self::is_deleted).
    pub fn aborted_between(self, from: i64, offsets: Range<i64>) -> Result<Vec<AbortedTxn>, LogError> {
        let (indexes, active) = self.with_txn_indexes(from, |segments| {
            (
                segments.txn_indexes.starting_at(from),
                segments.active.base_offset,
            )
        })?;
        let files = self.0.directory.files.as_ref();
        let mut aborted = Vec::new();
        for (base_offset, index) in indexes {
            let entries = match index {
                TxnIndex::InMemory(entries) => entries,
                TxnIndex::Stored => {
                    let path = self.0.directory.segment_path(base_offset, SegmentFile::TxnIndex);
                    let file = files.open(&path, OpenMode::Read).at("open", &path)?;
                    Arc::new(txn_index::read(
                        file.as_ref(),
                        &path,
                        base_offset,
                        base_offset == active,
                    )?)
                }
            };
            if txn_index::overlapping(&entries, offsets.start, offsets.end, &mut aborted) {
                break;
            }
        }
        Ok(aborted)
    }

    /// An offset after every batch that begins before `position`, from the offset index. An index is a hint,
    /// so its entry is checked against the log. `None` if it does not help.
    fn offset_beyond(
        self,
        offset: i64,
        segment: &SegmentView,
        file: &Arc<dyn FileHandle>,
        position: u64,
    ) -> Option<i64> {
        let before = |entry: &OffsetPosition| entry.position < position;
        let (in_memory, count) = {
            let active = &self.0.state.lock().segments.active;
            match active.base_offset == segment.base_offset {
                true => {
                    let (entry, stored) = active.offset_index.first_beyond(before);
                    (entry, Some(stored))
                }
                false => (None, None),
            }
        };
        let in_file = match count {
            Some(0) => None,
            count => {
                let index = self
                    .0
                    .directory
                    .reader(segment.base_offset, SegmentFile::OffsetIndex)
                    .ok()?;
                index_file::split(index.as_ref(), segment.base_offset, count, before)
                    .ok()?
                    .1
            }
        };
        let entry = in_file.or(in_memory)?;
        let batch = batch_file::batches_in(file.as_ref(), entry.position..segment.size)
            .next()?
            .ok()?;
        let right = batch.header.last_offset() == entry.offset && segment.can_hold(&batch, offset);
        right.then_some(entry.offset)
    }
}
