//! Finding data records, for the guard: transaction markers, and the gaps and empty batches that compaction
//! leaves, are no data that a reader can lose. Nor are aborted records at the end of the log: no consumer of committed
//! records ever commits past them.
use std::ops::{ControlFlow, Range};
use std::sync::Arc;

use crate::fs::files::FileHandle;
use crate::fs::names::SegmentFile;
use crate::read::log_reader::{Located, LogReader};
use crate::read::request::ReadError;
use crate::record::batch::{BatchError, BatchHeader, BatchSlice, HEADER_LEN};
use crate::record::compression::DEFAULT_CAP;
use crate::record::next_timestamps::NextTimestamps;
use crate::record::record_stream;
use crate::segment::batch_file;
use crate::segment::batch_file::{BatchInFile, WalkError};
use crate::segment::segment_view::SegmentView;

/// Finds data records in a log.
#[derive(Debug, Clone, Copy)]
pub(crate) struct DataSearch<'a>(pub LogReader<'a>);

/// Whether the records of aborted transactions are data.
#[derive(Debug, Clone, Copy)]
enum Aborted {
    Count,
    Skip,
}

impl DataSearch<'_> {
    /// See [`PartitionLog::last_data`](crate::partition::PartitionLog::last_data).
    pub fn last(self, range: Range<i64>) -> Option<i64> {
        let last = self.last_of(range.clone(), Aborted::Count)?;
        if !self.is_aborted_from(last) {
            return Some(last);
        }
        self.last_of(range.start..last, Aborted::Skip)
    }

    /// See [`PartitionLog::has_unaborted_data`](crate::partition::PartitionLog::has_unaborted_data).
    pub fn has_unaborted(self, range: Range<i64>) -> bool {
        self.last_unaborted(range).is_some()
    }

    /// The last offset within `range` that has, or may have, a data record that is not aborted.
    pub fn last_unaborted(self, range: Range<i64>) -> Option<i64> {
        self.last_of(range, Aborted::Skip)
    }

    /// Whether the log has aborted transactions, and no other record, from `offset` on.
    fn is_aborted_from(self, offset: i64) -> bool {
        let log_end = {
            let segments = &self.0.0.state.lock().segments;
            let segment = segments.view(offset, offset);
            if !segment.is_some_and(|segment| segments.txn_indexes.has_any_from(segment.base_offset)) {
                return false;
            }
            segments.log_end
        };
        // A search passes over damage, which may hide any record.
        self.ends_without_data(log_end)
            && !self.has_unaborted(offset..log_end)
            && self.0.0.state.lock().segments.damage.ranges().is_empty()
    }

    /// Whether the batch before `log_end` can be read, and has no data.
    fn ends_without_data(self, log_end: i64) -> bool {
        let Some(segment) = self.0.0.state.lock().segments.view(log_end - 1, log_end - 1) else {
            return false;
        };
        matches!(self.0.locate(&segment, log_end - 1), Ok(Located::Batch(batch, _)) if !batch.header.has_data())
    }

    fn last_of(self, range: Range<i64>, aborted: Aborted) -> Option<i64> {
        let mut end = range.end;
        while range.start < end {
            let segment = self.0.0.state.lock().segments.view(end - 1, range.start)?;
            let wanted = range.start.max(segment.base_offset)..end.min(segment.end_offset);
            match self.last_in(&segment, &wanted, aborted) {
                Ok(None) => end = segment.base_offset,
                Ok(found) => return found,
                Err(_) => return Some(wanted.end - 1),
            }
        }
        None
    }

    /// The last data record within `wanted` in one segment. Searches from ever further back, because ranges
    /// mostly end in data.
    fn last_in(
        self,
        segment: &SegmentView,
        wanted: &Range<i64>,
        aborted: Aborted,
    ) -> Result<Option<i64>, ReadError> {
        let mut back = 1_i64;
        loop {
            let from = wanted.start.max(wanted.end.saturating_sub(back));
            let skipped = match aborted {
                Aborted::Count => Vec::new(),
                Aborted::Skip => self.0.aborted_between(segment.base_offset, from..wanted.end)?,
            };
            let is_skipped = |header: &BatchHeader| {
                skipped.iter().any(|txn| {
                    txn.producer_id == header.producer_id
                        && (txn.first_offset..txn.last_offset).contains(&header.base_offset)
                })
            };
            // The last batch may have its records after the range; the one before it then has the answer.
            let mut candidates = [None, None];
            let file = self.each_batch(segment, from, |batch, _| {
                let within = batch.header.base_offset < wanted.end;
                if within && batch.header.has_data() && !is_skipped(&batch.header) {
                    candidates = [Some(*batch), candidates[0]];
                }
                Ok(within)
            })?;
            for (batch, file) in candidates.iter().flatten().zip(file.iter().cycle()) {
                let last = last_offset_within(file.as_ref(), batch, wanted);
                if let Some(last) = last.map_err(|error| self.error(segment, error))? {
                    return Ok(Some(last));
                }
            }
            if from == wanted.start {
                return Ok(None);
            }
            back = back.saturating_mul(64);
        }
    }

    /// See [`PartitionLog::timestamp_from`](crate::partition::PartitionLog::timestamp_from).
    pub fn timestamp_from(self, offset: i64) -> Option<i64> {
        let largest = self.first_data_from(offset, |batch, _, _| batch.header.max_timestamp);
        largest.filter(|timestamp| *timestamp >= 0)
    }

    /// See [`PartitionLog::next_record_from`](crate::partition::PartitionLog::next_record_from).
    pub fn next_record_from(self, offset: i64) -> Option<NextTimestamps> {
        if self.is_aborted_from(offset) {
            return None;
        }
        self.first_data_from(offset, |batch, file, offset| {
            NextTimestamps::by_header(&batch.header, offset).unwrap_or_else(|| {
                let bytes = batch_file::read_batch(file, batch, u64::from(batch.header.size));
                let header = batch.header;
                NextTimestamps::from_batch(
                    &BatchSlice {
                        header,
                        bytes: bytes.as_deref().unwrap_or(&[]),
                    },
                    offset,
                )
            })
        })
    }

    /// What `read` makes of the first batch with a record at or after `offset`, and of the offset to read it from.
    fn first_data_from<T>(
        self,
        mut offset: i64,
        read: impl Fn(&BatchInFile, &dyn FileHandle, i64) -> T,
    ) -> Option<T> {
        loop {
            let segment = {
                let state = self.0.0.state.lock();
                offset = offset.max(state.log_start);
                state.segments.view(offset, offset)?
            };
            let mut found = None;
            self.each_batch(&segment, offset, |batch, file| {
                let header = &batch.header;
                if header.has_data()
                    && (header.base_offset >= offset
                        || last_offset_within(file, batch, &(offset..i64::MAX))?.is_some())
                {
                    found = Some(read(batch, file, offset));
                }
                Ok(found.is_none())
            })
            .ok()?;
            if found.is_some() || segment.end_offset <= offset {
                return found;
            }
            offset = segment.end_offset;
        }
    }

    /// See [`PartitionLog::first_timestamp_of`](crate::partition::PartitionLog::first_timestamp_of).
    pub fn first_timestamp_of(self, base_offset: i64) -> i64 {
        let Some((file, size)) = self.open(base_offset) else {
            return -1;
        };
        let mut batches = batch_file::batches_in(file.as_ref(), 0..size).map_while(Result::ok);
        let first = batches.find(|batch| batch.header.record_count != 0);
        first
            .and_then(|batch| first_timestamp(file.as_ref(), &batch))
            .unwrap_or(-1)
    }

    /// The header of the first batch of the segment with this base offset, if it can be read.
    pub fn first_header_of(self, base_offset: i64) -> Option<BatchHeader> {
        let (file, size) = self.open(base_offset)?;
        let first = batch_file::batches_in(file.as_ref(), 0..size).next()?;
        first.ok().map(|batch| batch.header)
    }

    /// The log file of a segment, and its size.
    fn open(self, base_offset: i64) -> Option<(Arc<dyn FileHandle>, u64)> {
        let log = self.0.0;
        let segment = log.state.lock().segments.view(base_offset, base_offset)?;
        // A cleaning may have merged it into the one before.
        if segment.base_offset != base_offset {
            return None;
        }
        Some((
            log.directory.reader(base_offset, SegmentFile::Log).ok()?,
            segment.size,
        ))
    }

    /// Gives the batches of a segment from `offset` on to `each`, until that returns false. Returns the file
    /// if there was any.
    fn each_batch(
        self,
        segment: &SegmentView,
        offset: i64,
        mut each: impl FnMut(&BatchInFile, &dyn FileHandle) -> Result<bool, WalkError>,
    ) -> Result<Option<Arc<dyn FileHandle>>, ReadError> {
        let Located::Batch(first, file) = self.0.locate(segment, offset)? else {
            return Ok(None);
        };
        for batch in batch_file::batches_in(file.as_ref(), first.position..segment.size) {
            let goes_on = batch.and_then(|batch| each(&batch, file.as_ref()));
            if !goes_on.map_err(|error| self.error(segment, error))? {
                break;
            }
        }
        Ok(Some(file))
    }

    fn error(self, segment: &SegmentView, error: WalkError) -> ReadError {
        self.0.0.directory.walk_error(segment.base_offset, error).into()
    }
}

/// The last record within `wanted` of a batch that overlaps it. Only a batch that lacks records is read.
fn last_offset_within(
    file: &dyn FileHandle,
    batch: &BatchInFile,
    wanted: &Range<i64>,
) -> Result<Option<i64>, WalkError> {
    if !batch.header.lacks_records() {
        return Ok(Some(batch.header.last_offset().min(wanted.end - 1)));
    }
    let mut last = None;
    each_record(file, batch, |offset, _| {
        if wanted.contains(&offset) {
            last = Some(offset);
        }
        ControlFlow::Continue(())
    })?;
    Ok(last)
}

/// The timestamp of a batch's first record. The header has it, unless a delete horizon has taken its place.
fn first_timestamp(file: &dyn FileHandle, batch: &BatchInFile) -> Option<i64> {
    if batch.header.delete_horizon_ms().is_none() {
        return Some(batch.header.base_timestamp);
    }
    let mut first = None;
    let read = each_record(file, batch, |_, timestamp| {
        first = Some(timestamp);
        ControlFlow::Break(())
    });
    read.ok().and(first)
}

/// Gives offset and timestamp of the records of a batch of magic 2 to `each`, until that breaks off.
fn each_record(
    file: &dyn FileHandle,
    batch: &BatchInFile,
    mut each: impl FnMut(i64, i64) -> ControlFlow<()>,
) -> Result<(), WalkError> {
    let (header, position) = (batch.header, batch.position);
    let bytes = batch_file::read_batch(file, batch, u64::from(header.size))?;
    let walked = header.check_crc(&bytes).and_then(|()| {
        let codec = header.codec();
        let codec = codec.map_err(|id| BatchError::BadCompression(format!("codec {id} is unknown")))?;
        record_stream::walk(&header, codec, &bytes[HEADER_LEN..], DEFAULT_CAP, |record| {
            let offset = header.base_offset.saturating_add(i64::from(record.offset_delta));
            each(offset, header.timestamp_of(record.timestamp_delta))
        })
    });
    walked.map_err(|source| WalkError::Damaged { position, source })
}
