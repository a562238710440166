//! One segment as a search sees it: what memory knows of it, copied under the lock of the log, and the walk
//! over its file outside of it.
use std::sync::Arc;

use crate::error::LogError;
use crate::fs::files::FileHandle;
use crate::fs::names::SegmentFile;
use crate::fs::partition_directory::PartitionDirectory;
use crate::index::index_file::Searched;
use crate::index::offset_index::OffsetPosition;
use crate::recovery::scan;
use crate::segment::batch_file;
use crate::segment::batch_file::{BatchInFile, WalkError};
use crate::segment::damage::DamagedRange;

/// A segment at one moment.
#[derive(Debug, Clone)]
pub(crate) struct SegmentView {
    pub base_offset: i64,
    pub end_offset: i64,
    /// Bytes of batches.
    pub size: u64,
    pub active: bool,
    /// In the active segment, where its index has the wanted offset.
    pub searched: Option<Searched<OffsetPosition>>,
    pub damage: Vec<DamagedRange>,
}

/// Where a walk ended.
#[derive(Debug)]
pub(crate) enum Walked {
    /// At the first batch that reaches the offset.
    Batch(BatchInFile),
    End,
    /// Where it began: no batch starts there, or a later one than the wanted.
    BadStart,
    /// At damage that holds the offset.
    Damage(DamagedRange),
}

impl SegmentView {
    pub fn extent(&self) -> scan::Extent {
        scan::Extent {
            base_offset: self.base_offset,
            next_base: if self.active { i64::MAX } else { self.end_offset },
            size: self.size,
        }
    }

    fn damage_at(&self, position: u64) -> Option<DamagedRange> {
        let mut damage = self.damage.iter().copied();
        damage.find(|range| (range.from_position..range.to_position).contains(&position))
    }

    /// Whether a batch can be where it was found: after `expected`, within the segment, not in known damage.
    /// A damaged header may contain any offset.
    pub fn can_hold(&self, batch: &BatchInFile, expected: i64) -> bool {
        let header = &batch.header;
        let rises = header.magic < 2 || header.base_offset >= expected;
        let within = (expected..self.end_offset).contains(&header.last_offset());
        rises && within && self.damage_at(batch.position).is_none()
    }

    /// Where the good bytes that begin at `position` end.
    pub fn good_until(&self, position: u64) -> u64 {
        let starts = self.damage.iter().map(|range| range.from_position);
        starts.filter(|from| *from > position).min().unwrap_or(self.size)
    }

    /// Walks from position `from` (0, or one from an index) to the first batch that reaches `offset`. Damage
    /// on the way is stepped over and added to `found` unless it is known.
    pub fn walk(
        &self,
        directory: &PartitionDirectory,
        file: &Arc<dyn FileHandle>,
        from: u64,
        offset: i64,
        found: &mut Vec<DamagedRange>,
    ) -> Result<Walked, LogError> {
        let error = |error| directory.error("read", self.base_offset, SegmentFile::Log, error);
        let (mut position, mut expected) = (from, self.base_offset);
        let mut at_start = from > 0;
        loop {
            let mut walk = batch_file::batches_in(file.as_ref(), position..self.size);
            let bad = loop {
                match walk.next() {
                    Some(Ok(batch)) if !self.can_hold(&batch, expected) => break batch.position,
                    Some(Ok(batch)) if at_start && batch.header.base_offset > offset => break batch.position,
                    Some(Ok(batch)) if batch.header.last_offset() >= offset => {
                        return Ok(Walked::Batch(batch));
                    }
                    Some(Ok(batch)) => {
                        at_start = false;
                        expected = batch.header.next_offset();
                    }
                    Some(Err(WalkError::Io(source))) => return Err(error(source)),
                    Some(Err(WalkError::Damaged { position, .. })) => break position,
                    None if walk.position() < self.size => break walk.position(),
                    None => return Ok(Walked::End),
                }
            };
            if at_start {
                return Ok(Walked::BadStart);
            }
            let range = match self.damage_at(bad) {
                Some(range) => range,
                None => {
                    let range = self.damage_from(file, bad, expected).map_err(error)?;
                    found.push(range);
                    if offset < range.to_offset {
                        return Ok(Walked::Damage(range));
                    }
                    range
                }
            };
            position = range.to_position;
            expected = expected.max(range.to_offset);
        }
    }

    /// The damage from position `bad` to the next good batch. `from_offset` is the offset after the last good
    /// batch.
    fn damage_from(
        &self,
        file: &Arc<dyn FileHandle>,
        bad: u64,
        from_offset: i64,
    ) -> std::io::Result<DamagedRange> {
        let next = scan::next_good(file.as_ref(), bad.saturating_add(1), self.extent(), from_offset)?;
        Ok(DamagedRange {
            base_offset: self.base_offset,
            from_offset,
            to_offset: next.map_or(self.end_offset, |batch| batch.header.base_offset),
            from_position: bad,
            to_position: next.map_or(self.size, |batch| batch.position),
        })
    }
}
