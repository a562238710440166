//! What a read by offset asks for, and what comes of it.
use std::io;
use std::sync::Arc;

use crate::error::LogError;
use crate::fs::files::FileHandle;
use crate::index::txn_index::AbortedTxn;
use crate::log_state::OffsetBounds;
use crate::segment::batch_file::BatchInFile;
use crate::segment::damage::DamagedRange;

/// Up to where a reader may see.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Isolation {
    /// Up to the high watermark.
    ReadUncommitted,
    /// Up to the last stable offset; aborted transactions are named.
    ReadCommitted,
    /// Up to the log end, as a replica sees it.
    LogEnd,
}

impl Isolation {
    /// The first offset that a reader may not see.
    pub(crate) fn visible_end(self, bounds: &OffsetBounds) -> i64 {
        match self {
            Self::ReadUncommitted => bounds.high_watermark,
            Self::ReadCommitted => bounds.last_stable_offset,
            Self::LogEnd => bounds.log_end,
        }
    }
}

/// How much a read may give.
#[derive(Debug, Clone, Copy)]
pub struct ByteLimit {
    pub max_bytes: i64,
    /// Whether the first batch comes whole whatever its size; without it a larger one gives no data.
    pub at_least_one: bool,
}

#[derive(Debug, thiserror::Error)]
pub enum ReadError {
    /// OFFSET_OUT_OF_RANGE.
    #[error("offset {offset} is out of range {log_start}..={log_end}")]
    OffsetOutOfRange {
        offset: i64,
        /// First offset that may be read.
        log_start: i64,
        /// Log end; a read there gives no data and is no error.
        log_end: i64,
    },
    /// The offset lies in a range that is damaged on disk; reading goes on at `to`.
    #[error("offsets {from} to {to} (exclusive) are damaged on disk")]
    Damaged {
        /// First damaged offset.
        from: i64,
        /// First offset after the damage.
        to: i64,
    },
    /// KAFKA_STORAGE_ERROR.
    #[error(transparent)]
    Storage(#[from] LogError),
}

impl From<&DamagedRange> for ReadError {
    fn from(range: &DamagedRange) -> Self {
        Self::Damaged {
            from: range.from_offset,
            to: range.to_offset,
        }
    }
}

/// A range of a segment file to be sent, or nothing.
#[derive(Debug, Clone)]
pub struct FetchedSlice {
    pub bounds: OffsetBounds,
    /// Base offset of the batch that the range begins with; the requested offset if there is no data.
    pub base_offset: i64,
    /// The file; `None` if there is no data. Holding it keeps the bytes readable, also after deletion.
    pub file: Option<Arc<dyn FileHandle>>,
    /// First byte.
    pub position: u64,
    /// Number of bytes, 0 if there is no data.
    pub len: usize,
    /// Transactions that a committed read must skip; empty for other reads.
    pub aborted: Vec<AbortedTxn>,
}

impl FetchedSlice {
    pub(crate) fn empty(bounds: OffsetBounds, offset: i64) -> Self {
        Self {
            bounds,
            base_offset: offset,
            file: None,
            position: 0,
            len: 0,
            aborted: Vec::new(),
        }
    }

    /// `len` bytes that begin with `batch`.
    pub(crate) fn new(
        bounds: OffsetBounds,
        batch: &BatchInFile,
        file: Arc<dyn FileHandle>,
        len: usize,
    ) -> Self {
        Self {
            file: (len > 0).then_some(file),
            position: batch.position,
            len,
            ..Self::empty(bounds, batch.header.base_offset)
        }
    }

    /// Reads the range into memory, for transports that cannot send a file.
    ///
    /// # Errors
    /// The file cannot be read.
    pub fn to_vec(&self) -> io::Result<Vec<u8>> {
        let mut bytes = vec![0; self.len];
        if let Some(file) = &self.file {
            file.read_exact_at(&mut bytes, self.position)?;
        }
        Ok(bytes)
    }
}
