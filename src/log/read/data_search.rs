//! Finding data records, for the guard: transaction markers are no data that a reader can lose.
use std::ops::Range;

use crate::fs::names::SegmentFile;
use crate::read::log_reader::{Located, LogReader};
use crate::read::request::ReadError;
use crate::record::batch::BatchHeader;
use crate::segment::batch_file;
use crate::segment::batch_file::WalkError;
use crate::segment::segment_view::SegmentView;

/// Finds data records in a log.
#[derive(Debug, Clone, Copy)]
pub(crate) struct DataSearch<'a>(pub LogReader<'a>);

impl DataSearch<'_> {
    /// See [`PartitionLog::last_data`](crate::partition::PartitionLog::last_data).
    pub fn last(self, range: Range<i64>) -> Option<i64> {
        let mut end = range.end;
        while range.start < end {
            let segment = self.0.0.state.lock().segments.view(end - 1, range.start)?;
            let wanted = range.start.max(segment.base_offset)..end.min(segment.end_offset);
            match self.last_in(&segment, &wanted) {
                Ok(None) => end = segment.base_offset,
                Ok(found) => return found,
                Err(_) => return Some(wanted.end - 1),
            }
        }
        None
    }

    /// The last data record within `wanted` in one segment. Searches from ever further back, because ranges
    /// mostly end in data.
    fn last_in(self, segment: &SegmentView, wanted: &Range<i64>) -> Result<Option<i64>, ReadError> {
        let mut back = 1_i64;
        loop {
            let from = wanted.start.max(wanted.end.saturating_sub(back));
            let mut last = None;
            self.each_header(segment, from, |header| {
                let within = header.base_offset < wanted.end;
                if within && !header.is_control() {
                    last = Some(header.last_offset().min(wanted.end - 1));
                }
                within
            })?;
            if last.is_some() || from == wanted.start {
                return Ok(last);
            }
            back = back.saturating_mul(64);
        }
    }

    /// See [`PartitionLog::timestamp_from`](crate::partition::PartitionLog::timestamp_from).
    pub fn timestamp_from(self, mut offset: i64) -> Option<i64> {
        loop {
            let segment = {
                let state = self.0.0.state.lock();
                offset = offset.max(state.log_start);
                state.segments.view(offset, offset)?
            };
            let mut timestamp = None;
            self.each_header(&segment, offset, |header| {
                timestamp = (!header.is_control()).then_some(header.max_timestamp);
                timestamp.is_none()
            })
            .ok()?;
            if timestamp.is_some() || segment.end_offset <= offset {
                return timestamp.filter(|timestamp| *timestamp >= 0);
            }
            offset = segment.end_offset;
        }
    }

    /// See [`PartitionLog::first_timestamp_of`](crate::partition::PartitionLog::first_timestamp_of).
    pub fn first_timestamp_of(self, base_offset: i64) -> i64 {
        let log = self.0.0;
        let segment = log.state.lock().segments.view(base_offset, base_offset);
        let file = log.directory.reader(base_offset, SegmentFile::Log);
        let (Some(segment), Ok(file)) = (segment, file) else {
            return -1;
        };
        match batch_file::batches_in(file.as_ref(), 0..segment.size).next() {
            Some(Ok(batch)) => batch.header.base_timestamp,
            Some(Err(_)) | None => -1,
        }
    }

    /// Gives the headers of a segment from `offset` on to `each`, until that returns false.
    fn each_header(
        self,
        segment: &SegmentView,
        offset: i64,
        mut each: impl FnMut(&BatchHeader) -> bool,
    ) -> Result<(), ReadError> {
        let Located::Batch(first, file) = self.0.locate(segment, offset)? else {
            return Ok(());
        };
        for batch in batch_file::batches_in(file.as_ref(), first.position..segment.size) {
            let error = |error: WalkError| self.0.0.directory.walk_error(segment.base_offset, error);
            if !each(&batch.map_err(error)?.header) {
                break;
            }
        }
        Ok(())
    }
}
