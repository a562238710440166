//! The batches of a closed segment as a cleaning reads them: in order, checked, and all of magic 2.
//!
//! Unlike a fetch, a cleaning steps over no damage. What it cannot read may be the last record of a key.
use std::sync::Arc;

use super::group::SourceSegment;
use super::rewriter;
use super::rewriter::BuiltBatch;
use crate::error::LogError;
use crate::fs::files::{FileHandle, OpenMode};
use crate::fs::names::SegmentFile;
use crate::fs::partition_directory::PartitionDirectory;
use crate::record::batch::{BatchError, BatchHeader, BatchSlice, HEADER_LEN};
use crate::segment::batch_file::{FileBatches, WalkError};

/// Bytes of one read; they stay in the processor's cache until they are used.
const READ_AHEAD: usize = 256 << 10;
/// After a skipped batch of this size the next header is read alone.
const MIN_JUMP: u32 = 8 << 10;
/// No more memory is taken for a batch before its checksum has confirmed its length.
const MAX_UNCHECKED_BYTES: u32 = 4 << 20;

/// A walk over one segment.
#[derive(Debug)]
pub(super) struct SegmentBatches<'a> {
    directory: &'a PartitionDirectory,
    segment: SourceSegment,
    pub file: Arc<dyn FileHandle>,
    /// Where the current batch begins.
    position: u64,
    /// The current batch as it is stored.
    current: Option<BatchHeader>,
    was_read: bool,
    /// The current batch in magic 2, if it is stored in an older format.
    upgraded: Option<BuiltBatch>,
    window: Vec<u8>,
    window_at: u64,
    window_len: usize,
}

impl<'a> SegmentBatches<'a> {
    pub fn open(directory: &'a PartitionDirectory, segment: SourceSegment) -> Result<Self, LogError> {
        Ok(Self {
            directory,
            segment,
            file: directory.open(segment.facts.base_offset, SegmentFile::Log, OpenMode::Read)?,
            position: 0,
            current: None,
            was_read: false,
            upgraded: None,
            window: Vec::new(),
            window_at: 0,
            window_len: 0,
        })
    }

    /// Moves to the next batch. Its header is confirmed by the checksum only once [`Self::read`] is called.
    pub fn advance(&mut self) -> Result<Option<BatchHeader>, LogError> {
        let (mut lowest, mut ahead) = (self.segment.facts.base_offset, READ_AHEAD);
        if let Some(previous) = self.current.take() {
            self.position += u64::from(previous.size);
            lowest = previous.next_offset();
            if !self.was_read && previous.size >= MIN_JUMP {
                ahead = HEADER_LEN;
            }
        }
        (self.was_read, self.upgraded) = (false, None);
        let left = self.left();
        if left == 0 {
            return Ok(None);
        }
        let parsed = BatchHeader::parse(self.fill(HEADER_LEN.min(left), ahead)?);
        let mut header = parsed.map_err(|source| self.damaged(source))?;
        if header.size as usize > left {
            let (have, need) = (left as u64, u64::from(header.size));
            return Err(self.damaged(BatchError::Torn { have, need }));
        }
        self.current = Some(header);
        if header.magic < 2 {
            let upgraded = rewriter::upgrade(&self.read(header)?);
            let upgraded = upgraded.map_err(|source| self.damaged(source))?;
            header = upgraded.0;
            self.upgraded = Some(upgraded);
        }
        // No checksum covers the base offset.
        let end = self.segment.end_offset;
        if header.base_offset < lowest || header.last_offset() >= end {
            let (first, last) = (header.base_offset, header.last_offset());
            let what = format!("offsets {first} to {last} are not within {lowest} and {end}");
            return Err(self.damaged(BatchError::BadHeader(what)));
        }
        Ok(Some(header))
    }

    /// Whether the current batch is stored in an older format than it is read in.
    pub fn is_upgraded(&self) -> bool {
        self.upgraded.is_some()
    }

    /// The whole current batch, whose header [`Self::advance`] gave.
    pub fn read(&mut self, header: BatchHeader) -> Result<BatchSlice<'_>, LogError> {
        if self.upgraded.is_none() && !self.was_read {
            if header.size > MAX_UNCHECKED_BYTES {
                let range = self.position..self.position + u64::from(header.size);
                let checked = FileBatches::new(self.file.as_ref(), range, true).next();
                checked.transpose().map_err(|error| self.error(error))?;
            }
            let checked = header.check_crc(self.fill(header.size as usize, READ_AHEAD)?);
            checked.map_err(|source| self.damaged(source))?;
            self.was_read = true;
        }
        let bytes = match &self.upgraded {
            Some((_, bytes)) => bytes,
            None => &self.window[(self.position - self.window_at) as usize..][..header.size as usize],
        };
        Ok(BatchSlice { header, bytes })
    }

    /// The error for the current batch.
    pub fn damaged(&self, source: BatchError) -> LogError {
        let position = self.position;
        self.error(WalkError::Damaged { position, source })
    }

    fn error(&self, error: WalkError) -> LogError {
        self.directory.walk_error(self.segment.facts.base_offset, error)
    }

    /// Bytes from the current batch to the end. A segment has at most 2 GiB.
    fn left(&self) -> usize {
        (self.segment.facts.size_bytes.unsigned_abs() - self.position) as usize
    }

    /// The first `need` bytes of the current batch. If the file has to be read, `ahead` bytes are.
    fn fill(&mut self, need: usize, ahead: usize) -> Result<&[u8], LogError> {
        let mut skip = (self.position - self.window_at) as usize;
        if skip + need > self.window_len {
            let kept = self.window_len.saturating_sub(skip);
            self.window
                .copy_within(self.window_len - kept..self.window_len, 0);
            let wanted = need.max(ahead).min(self.left());
            if self.window.len() < wanted {
                self.window.resize(wanted, 0);
            }
            let read = self
                .file
                .read_full_at(&mut self.window[kept..wanted], self.position + kept as u64);
            let read = read.map_err(|error| self.error(error.into()))?;
            (self.window_at, self.window_len, skip) = (self.position, kept + read, 0);
            if self.window_len < need {
                let (have, need) = (self.window_len as u64, need as u64);
                return Err(self.damaged(BatchError::Torn { have, need }));
            }
        }
        Ok(&self.window[skip..skip + need])
    }
}
