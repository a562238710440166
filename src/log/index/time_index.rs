//! The time index: up to which offset nothing is newer than a timestamp.
//!
//! Format (Kafka `TimeIndex`): entries of 12 bytes, big-endian: int64 timestamp, int32 offset minus the
//! segment's base. An entry means: up to and including that offset, the largest timestamp is this one.
//! Timestamps strictly increase. The last entry of a closed segment holds its largest timestamp, which is
//! what time retention goes by.
//!
//! One slot of the capacity is kept for the closing entry, so a full index can still be closed.
use std::io;
use std::path::Path;

use tidemark_core::newtypes::{Millis, Offset};
use tidemark_core::retention::{CLOCK_TOLERANCE_MS, WithoutFuture};

use crate::error::{LogError, PathContext};
use crate::fs::files::{FileHandle, Files, OpenMode};
use crate::index::index_file;
use crate::index::index_file::{GrowingIndex, IndexEntry};

/// Bytes of one entry.
pub const ENTRY_LEN: usize = 12;

/// A timestamp and the offset that has it first.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct TimestampOffset {
    /// ms since the epoch; -1 if no record has one.
    pub timestamp: i64,
    /// Last offset of the batch that holds it.
    pub offset: i64,
}

impl TimestampOffset {
    /// "No timestamp yet", as Kafka writes it for an empty index.
    pub const fn none(base_offset: i64) -> Self {
        Self {
            timestamp: -1,
            offset: base_offset,
        }
    }
}

impl IndexEntry<ENTRY_LEN> for TimestampOffset {
    fn key(&self) -> i64 {
        self.timestamp
    }

    fn decode(base_offset: i64, entry: &[u8; ENTRY_LEN]) -> Self {
        let [a, b, c, d, e, f, g, h, i, j, k, l] = *entry;
        Self {
            timestamp: i64::from_be_bytes([a, b, c, d, e, f, g, h]),
            offset: base_offset.saturating_add(i64::from(i32::from_be_bytes([i, j, k, l]))),
        }
    }

    fn encode(self, base_offset: i64) -> Option<[u8; ENTRY_LEN]> {
        let relative = i32::try_from(self.offset.checked_sub(base_offset)?).ok()?;
        if relative < 0 {
            return None;
        }
        let [a, b, c, d, e, f, g, h] = self.timestamp.to_be_bytes();
        let [i, j, k, l] = relative.to_be_bytes();
        Some([a, b, c, d, e, f, g, h, i, j, k, l])
    }
}

/// The index of the active segment, growing.
pub type TimeIndex = GrowingIndex<TimestampOffset, ENTRY_LEN>;

impl TimeIndex {
    /// Whether only the slot of the closing entry is left.
    pub fn is_full(&self) -> bool {
        self.free_entries() <= 1
    }

    /// The last entry; `(-1, base)` if there is none.
    pub fn last(&self) -> TimestampOffset {
        self.last_entry()
            .unwrap_or(TimestampOffset::none(self.base_offset()))
    }

    /// Offers an entry; it is taken only if its timestamp is above the last one's and it fits.
    /// `closing` may use the last slot.
    pub fn offer(&mut self, entry: TimestampOffset, closing: bool) {
        let fits = closing || !self.is_full();
        let last = self.last();
        if fits && entry.timestamp > last.timestamp && entry.offset >= last.offset {
            self.push(entry);
        }
    }
}

/// The last entry at or below `timestamp` among the first `count` entries of the file (all of them if
/// `None`); if there is none, `(-1, base)`.
///
/// # Errors
/// What reading fails with.
pub fn lookup(
    handle: &dyn FileHandle,
    Offset(base_offset): Offset,
    count: Option<u32>,
    Millis(timestamp): Millis,
) -> io::Result<TimestampOffset> {
    let is_before = |entry: &TimestampOffset| entry.timestamp <= timestamp;
    let (found, _) = index_file::split(handle, base_offset, count, is_before)?;
    Ok(found.unwrap_or(TimestampOffset::none(base_offset)))
}

/// What the age of a segment counts from without its timestamps in the future, if the `largest` is one at
/// `now_ms`. `path` is its time index.
///
/// # Errors
/// The index cannot be read; it may be missing.
pub(crate) fn without_future(
    files: &dyn Files,
    path: &Path,
    largest: i64,
    modified_ms: i64,
    now_ms: i64,
) -> Result<Option<WithoutFuture>, LogError> {
    let tolerated_ms = now_ms.saturating_add(CLOCK_TOLERANCE_MS);
    if largest <= tolerated_ms {
        return Ok(None);
    }
    let (below, above) = match files.open(path, OpenMode::Read) {
        Ok(times) => {
            let is_past = |entry: &TimestampOffset| entry.timestamp <= tolerated_ms;
            index_file::split(times.as_ref(), 0, None, is_past).at("read", path)?
        }
        Err(error) if error.kind() == io::ErrorKind::NotFound => (None, None),
        Err(error) => return Err(error).at("open", path),
    };
    let past_ms = below.map_or(-1, |entry| entry.timestamp);
    let future_ms = above.map_or(largest, |entry| entry.timestamp);
    Ok(Some(WithoutFuture::from_index(past_ms, future_ms, modified_ms)))
}

/// Number of entries of an index that was closed cleanly, and the last one, `(-1, base)` if there is none.
/// `None` if what is there cannot be one: among several entries the last one is at the base itself, as the
/// zeros of an untrimmed file are, or has no timestamp.
///
/// # Errors
/// What reading fails with.
pub fn resume(handle: &dyn FileHandle, base_offset: i64) -> io::Result<Option<(u32, TimestampOffset)>> {
    let (count, last) = index_file::count_and_last::<TimestampOffset, ENTRY_LEN>(handle, base_offset)?;
    let Some(last) = last else {
        return Ok(Some((0, TimestampOffset::none(base_offset))));
    };
    let possible =
        last.timestamp >= 0 && last.offset >= base_offset && (count == 1 || last.offset > base_offset);
    Ok(possible.then_some((count, last)))
}

#[cfg(test)]
mod tests;
