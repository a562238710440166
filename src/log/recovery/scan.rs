//! Reading a whole segment: what recovery and index repair have in common.
//!
//! One walk gathers what the batches contain: index entries, largest timestamp, end, damage. After a bad
//! batch it searches the next good one byte by byte; a candidate counts only if its checksum is right, so
//! that bytes inside a record are not taken for a header.
use std::io;

use tidemark_core::retention::{CLOCK_TOLERANCE_MS, WithoutFuture};

use crate::fs::files::FileHandle;
use crate::index::offset_index::OffsetPosition;
use crate::index::time_index::TimestampOffset;
use crate::record::batch::{BatchError, BatchHeader, HEADER_LEN, MIN_LEN};
use crate::segment::batch_file::{BatchInFile, FileBatches, WalkError};
use crate::segment::damage::DamagedRange;

/// Bytes that are read at once while searching for the next good batch.
const SEARCH_WINDOW: usize = 256 * 1024;

/// The size of a segment and the offsets that its batches may have.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Extent {
    /// Base offset; no batch may begin below it.
    pub base_offset: i64,
    /// Base offset of the next segment; no batch may reach it. `i64::MAX` for the last segment.
    pub next_base: i64,
    /// Bytes of the file.
    pub size: u64,
}

impl Extent {
    /// Whether an offset may lie in the segment that an index cannot encode.
    pub(crate) fn may_outgrow_indexes(&self) -> bool {
        outgrows_indexes(self.base_offset, self.next_base)
    }
}

#[derive(Debug)]
pub(crate) struct Scanned {
    /// Position after the last good batch.
    pub end: u64,
    /// Offset after the last good batch; the base offset if there is none.
    pub next_offset: i64,
    /// Largest batch timestamp and the first batch that has it.
    pub largest: TimestampOffset,
    pub first_timestamp: Option<i64>,
    /// What the offset index has to hold.
    pub offset_entries: Vec<OffsetPosition>,
    /// What the time index has to hold, without the closing entry.
    pub time_entries: Vec<TimestampOffset>,
    /// Offsets are missing between or within batches, as compaction leaves it; what is missing to damage does
    /// not count.
    pub sparse: bool,
    /// Bad ranges that are followed by a good batch.
    pub damage: Vec<DamagedRange>,
    /// Why the walk ended before the end of the file, if it did.
    pub tail: Option<BatchError>,
}

/// Walks over a whole segment. `checked`: check every checksum, which reads every byte. `on_batch` gets
/// each good batch.
///
/// # Errors
/// The file cannot be read, or `on_batch` fails.
pub(crate) fn segment(
    file: &dyn FileHandle,
    extent: Extent,
    index_interval_bytes: i64,
    checked: bool,
    mut on_batch: impl FnMut(&BatchInFile) -> io::Result<()>,
) -> io::Result<Scanned> {
    let mut scanned = Scanned {
        end: 0,
        next_offset: extent.base_offset,
        largest: TimestampOffset::none(extent.base_offset),
        first_timestamp: None,
        offset_entries: Vec::new(),
        time_entries: Vec::new(),
        sparse: false,
        damage: Vec::new(),
        tail: None,
    };
    let mut bytes_since_entry = 0_i64;
    let mut position = 0_u64;
    loop {
        let mut walk = FileBatches::new(file, position..extent.size, checked);
        let stopped = loop {
            let batch = match walk.next() {
                Some(Ok(batch)) => batch,
                Some(Err(WalkError::Io(error))) => return Err(error),
                Some(Err(WalkError::Damaged { source, .. })) => break Some(source),
                None => break None,
            };
            if let Err(what) = fits(&batch.header, scanned.next_offset, extent.next_base) {
                break Some(BatchError::BadHeader(what));
            }
            on_batch(&batch)?;
            scanned.take(&batch, &mut bytes_since_entry, index_interval_bytes);
        };
        let end = scanned.end;
        if end == extent.size {
            return Ok(scanned);
        }
        let reason = stopped.unwrap_or(BatchError::Torn {
            have: extent.size - end,
            need: HEADER_LEN as u64,
        });
        let Some(next) = next_good(file, end + 1, extent, scanned.next_offset)? else {
            scanned.tail = Some(reason);
            return Ok(scanned);
        };
        scanned.damage.push(DamagedRange {
            base_offset: extent.base_offset,
            from_offset: scanned.next_offset,
            to_offset: next.header.base_offset,
            from_position: scanned.end,
            to_position: next.position,
        });
        scanned.next_offset = next.header.base_offset;
        position = next.position;
    }
}

/// Whether a segment whose records end before `next_offset` holds offsets that are more than 31 bits above
/// its base.
pub(crate) fn outgrows_indexes(base_offset: i64, next_offset: i64) -> bool {
    next_offset.saturating_sub(1).saturating_sub(base_offset) > i64::from(i32::MAX)
}

impl Scanned {
    fn take(&mut self, batch: &BatchInFile, bytes_since_entry: &mut i64, index_interval_bytes: i64) {
        let last_offset = batch.header.last_offset();
        self.sparse |= batch.header.base_offset != self.next_offset || batch.header.lacks_records();
        if batch.header.max_timestamp > self.largest.timestamp {
            self.largest = TimestampOffset {
                timestamp: batch.header.max_timestamp,
                offset: last_offset,
            };
        }
        if *bytes_since_entry > index_interval_bytes {
            self.offset_entries.push(OffsetPosition {
                offset: last_offset,
                position: batch.position,
            });
            push_rising(&mut self.time_entries, self.largest);
            *bytes_since_entry = 0;
        }
        self.first_timestamp.get_or_insert(batch.header.max_timestamp);
        *bytes_since_entry = bytes_since_entry.saturating_add(i64::from(batch.header.size));
        self.end = batch.end();
        self.next_offset = batch.header.next_offset();
    }

    /// What the segment's age counts from without its timestamps in the future, if it has any; see
    /// [`without_future`](crate::index::time_index::without_future).
    pub(crate) fn without_future(&self, modified_ms: i64, now_ms: i64) -> Option<WithoutFuture> {
        let tolerated_ms = now_ms.saturating_add(CLOCK_TOLERANCE_MS);
        let mut times = self.time_entries.iter().map(|entry| entry.timestamp);
        let below = times.clone().rfind(|timestamp| *timestamp <= tolerated_ms);
        let above = times.find(|timestamp| *timestamp > tolerated_ms);
        let largest = self.largest.timestamp;
        (largest > tolerated_ms)
            .then(|| WithoutFuture::from_index(below.unwrap_or(-1), above.unwrap_or(largest), modified_ms))
    }

    /// The time index as a closed segment has it: with the closing entry.
    pub(crate) fn closed_time_entries(&self) -> Vec<TimestampOffset> {
        let mut entries = self.time_entries.clone();
        push_rising(&mut entries, self.largest);
        entries
    }
}

/// Adds an entry to a time index if its timestamp is above the last one's.
fn push_rising(entries: &mut Vec<TimestampOffset>, entry: TimestampOffset) {
    let last = entries.last().map_or(-1, |last| last.timestamp);
    entries.extend((entry.timestamp > last).then_some(entry));
}

/// Whether a batch can be where it was found.
fn fits(header: &BatchHeader, next_offset: i64, next_base: i64) -> Result<(), String> {
    if header.base_offset < next_offset && header.magic >= 2 {
        return Err(format!(
            "base offset {} is below {next_offset}, which must come next",
            header.base_offset
        ));
    }
    if header.last_offset() < next_offset || header.last_offset() >= next_base {
        return Err(format!(
            "last offset {} is not within {next_offset} and {next_base}",
            header.last_offset()
        ));
    }
    Ok(())
}

/// The first batch from `from` on that is whole, has a right checksum and offsets in
/// `min_offset..extent.next_base`.
///
/// # Errors
/// The file cannot be read.
pub(crate) fn next_good(
    file: &dyn FileHandle,
    from: u64,
    extent: Extent,
    min_offset: i64,
) -> io::Result<Option<BatchInFile>> {
    let mut window = vec![0; SEARCH_WINDOW];
    let mut window_at = from;
    // A magic 0 message may be as short as 26 bytes; what is too short for a v2 header at the end is not
    // looked for.
    while window_at.saturating_add(MIN_LEN as u64) <= extent.size {
        let want = usize::try_from(extent.size - window_at)
            .unwrap_or(usize::MAX)
            .min(SEARCH_WINDOW);
        let Some(target) = window.get_mut(..want) else {
            break;
        };
        let read = file.read_full_at(target, window_at)?;
        let bytes = window.get(..read).unwrap_or(&[]);
        let last_window = window_at + read as u64 >= extent.size || read < want;
        let candidates = if last_window {
            read
        } else {
            read.saturating_sub(HEADER_LEN)
        };
        for skip in 0..candidates {
            let Some(rest) = bytes.get(skip..) else { break };
            if rest.get(16).is_none_or(|magic| *magic > 2) {
                continue;
            }
            let Ok(header) = BatchHeader::parse(rest) else {
                continue;
            };
            if fits(&header, min_offset, extent.next_base).is_err() {
                continue;
            }
            let position = window_at + skip as u64;
            match FileBatches::new(file, position..extent.size, true).next() {
                Some(Ok(batch)) => return Ok(Some(batch)),
                Some(Err(WalkError::Io(error))) => return Err(error),
                Some(Err(WalkError::Damaged { .. })) | None => {}
            }
        }
        if last_window {
            break;
        }
        window_at += candidates as u64;
    }
    Ok(None)
}
