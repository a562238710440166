//! Loading one segment at start: taken as a clean stop left it, or read from end to end, repaired and indexed
//! again.
use std::io;
use std::ops::Range;
use std::path::Path;

use tidemark_core::newtypes::{Millis, Offset};
use tidemark_core::retention::{Gaps, SegmentFacts};

use crate::error::{LogError, PathContext};
use crate::fs::checkpoints;
use crate::fs::files::{FileHandle, OpenMode};
use crate::fs::names::{CLEANER_CHECKPOINT, SegmentFile};
use crate::fs::partition_directory::PartitionDirectory;
use crate::index::offset_index::{OffsetIndex, OffsetPosition};
use crate::index::time_index::{TimeIndex, TimestampOffset};
use crate::index::{index_file, offset_index, time_index};
use crate::leader_epochs::LeaderEpochs;
use crate::open_log::OpenLog;
use crate::record::batch::BatchError;
use crate::recovery::leftovers::LiveFiles;
use crate::recovery::load_report::LoadReport;
use crate::recovery::scan;
use crate::recovery::scan::{Extent, Scanned};
use crate::reservation::{StoredOffsets, Unflushed};
use crate::segment::active_segment::{ActiveSegment, FirstTimestamp, SegmentLimits};
use crate::segment::batch_file;
use crate::segment::batch_file::WalkError;
use crate::segment::damage::DamagedRange;

/// Largest size of a segment in bytes: positions have 31 bits.
const MAX_SEGMENT_BYTES: u64 = i32::MAX as u64;

/// Loads the segments of one partition, oldest first, and collects leader epochs and damage.
#[derive(Debug)]
pub(crate) struct SegmentLoader<'a> {
    open: &'a OpenLog,
    pub directory: PartitionDirectory,
    pub live: LiveFiles,
    /// From the checkpoint, and from the batches that are read.
    pub epochs: LeaderEpochs,
    pub damage: Vec<DamagedRange>,
    pub unflushed: Unflushed,
    /// The gaps that earlier recoveries have left.
    known_gaps: Gaps,
    /// The offsets that closed segments have lost with bytes that were never flushed.
    pub lost: Gaps,
    /// Base offsets of the segments that were read from end to end, rising.
    pub recovered: Vec<i64>,
    pub report: LoadReport,
    /// Whether it has found bytes that no flush is known to have covered.
    pub has_unflushed: bool,
    /// Why unflushed bytes could not be written again. The log can be read then, and must not be built on.
    pub write_failure: Option<LogError>,
}

impl<'a> SegmentLoader<'a> {
    pub fn new(
        open: &'a OpenLog,
        directory: PartitionDirectory,
        live: LiveFiles,
        stored: &StoredOffsets,
    ) -> Self {
        let report = LoadReport {
            tidied_files: live.tidied,
            left_alone: live.strange.clone(),
            ..LoadReport::default()
        };
        Self {
            open,
            unflushed: stored.unflushed(&directory),
            known_gaps: stored.gaps.clone(),
            lost: Gaps::default(),
            directory,
            live,
            epochs: LeaderEpochs::default(),
            damage: Vec::new(),
            recovered: Vec::new(),
            report,
            has_unflushed: false,
            write_failure: None,
        }
    }

    /// The extent of a segment and when it was modified, ms.
    fn extent(&self, base_offset: i64, next_base: i64) -> Result<(Extent, i64), LogError> {
        let path = self.directory.segment_path(base_offset, SegmentFile::Log);
        let info = self.open.files.metadata(&path).at("access", &path)?;
        let size = info.len;
        if size > MAX_SEGMENT_BYTES {
            let what = format!("it is {size} bytes long, a segment has at most {MAX_SEGMENT_BYTES}");
            return Err(LogError::malformed(&path, what));
        }
        let extent = Extent {
            base_offset,
            next_base,
            size,
        };
        Ok((extent, info.modified_ms))
    }

    /// Loads a closed segment; `recover` reads it from end to end.
    pub fn load_closed(
        &mut self,
        base_offset: i64,
        next_base: i64,
        recover: bool,
    ) -> Result<SegmentFacts, LogError> {
        let (mut extent, modified_ms) = self.extent(base_offset, next_base)?;
        let indexed = self.live.has(SegmentFile::OffsetIndex, base_offset);
        let trusted = match recover || !indexed || extent.may_outgrow_indexes() {
            true => None,
            false => self.closing_entry(extent)?,
        };
        let largest_timestamp = match trusted {
            Some(largest) => largest.timestamp,
            None => self.recover_closed(&mut extent, recover)?,
        };
        let times = self.directory.segment_path(base_offset, SegmentFile::TimeIndex);
        let files = self.open.files.as_ref();
        let now_ms = self.open.clock.wall_ms();
        Ok(SegmentFacts {
            base_offset,
            size_bytes: extent.size.cast_signed(),
            largest_timestamp,
            modified_ms,
            without_future: time_index::without_future(
                files,
                &times,
                largest_timestamp,
                modified_ms,
                now_ms,
            )?,
        })
    }

    /// The last entry of a closed segment's time index; `None` if it cannot be trusted. A missing index means
    /// what it means in Kafka: no timestamps are known, and the file's modification time counts.
    fn closing_entry(&self, extent: Extent) -> Result<Option<TimestampOffset>, LogError> {
        let resumed = self.resume_time_index(extent.base_offset)?;
        let last = resumed.map(|(_, last)| last);
        Ok(last.filter(|last| last.timestamp < 0 || last.offset < extent.next_base))
    }

    /// Number of entries of a time index and the last one; `None` if a clean stop does not leave what is
    /// there.
    fn resume_time_index(&self, base_offset: i64) -> Result<Option<(u32, TimestampOffset)>, LogError> {
        if !self.live.has(SegmentFile::TimeIndex, base_offset) {
            return Ok(Some((0, TimestampOffset::none(base_offset))));
        }
        let times = self
            .directory
            .open(base_offset, SegmentFile::TimeIndex, OpenMode::Read)?;
        time_index::resume(times.as_ref(), base_offset).map_err(|error| {
            self.directory
                .error("read", base_offset, SegmentFile::TimeIndex, error)
        })
    }

    /// Reads a closed segment, cuts off what never reached the disk, rebuilds its indexes, and returns its largest
    /// timestamp.
    fn recover_closed(&mut self, extent: &mut Extent, above_recovery_point: bool) -> Result<i64, LogError> {
        let path = self.directory.segment_path(extent.base_offset, SegmentFile::Log);
        let file = self.open.files.open(&path, OpenMode::Read).at("open", &path)?;
        let may_be_short = above_recovery_point && self.unflushed != Unflushed::None;
        let may_be_lost = above_recovery_point && matches!(self.unflushed, Unflushed::MayBeLost { .. });
        let scanned = match may_be_lost {
            true => self.scan_to_unflushed_damage(file.as_ref(), &path, *extent)?,
            false => self.scan(file.as_ref(), &path, *extent)?,
        };
        self.damage.extend(&scanned.damage);
        let damaged = |from_offset| DamagedRange {
            base_offset: extent.base_offset,
            from_offset,
            to_offset: extent.next_base,
            from_position: scanned.end,
            to_position: extent.size,
        };
        let is_unflushed = may_be_short && scanned.next_offset >= self.unflushed_from();
        let missing = scanned.next_offset..extent.next_base;
        match &scanned.tail {
            Some(reason) if is_unflushed && (may_be_lost || matches!(reason, BatchError::Torn { .. })) => {
                self.truncate(&path, scanned.end..extent.size, reason)?;
                self.lost.add(missing);
                extent.size = scanned.end;
            }
            Some(reason) => {
                tracing::error!(path = %path.display(), position = scanned.end, %reason, "a closed segment is damaged at its end");
                self.damage.push(damaged(scanned.next_offset));
            }
            None if above_recovery_point => {
                // What was fsynced lacks no offset that it had.
                let from_offset = scanned.next_offset.max(self.open.recovery_point);
                let looks_compacted = self.open.settings.cleanup_policy.compact || scanned.sparse;
                let is_explained = self.known_gaps.skip(from_offset) >= extent.next_base
                    || (looks_compacted && !may_be_lost)
                    || self.was_cleaned(from_offset);
                match is_explained {
                    true => {}
                    false if is_unflushed => self.lost.add(missing),
                    false => self.damage.push(damaged(from_offset)),
                }
            }
            None => {}
        }
        self.rewrite_unflushed(extent.base_offset, &scanned);
        // Nothing is lost with the indexes of an empty segment, and there may be thousands.
        let durable = !above_recovery_point && scanned.end > 0;
        self.write_indexes(extent.base_offset, &scanned, durable);
        Ok(scanned.largest.timestamp)
    }

    /// The first offset that may not have been flushed. A deletion of records raises the recovery point without a
    /// flush.
    fn unflushed_from(&self) -> i64 {
        match self.open {
            open if open.clean => i64::MAX,
            open if open.recovery_point <= open.log_start => i64::MIN,
            open => open.recovery_point,
        }
    }

    /// Writes the batches again that no flush is known to have covered. See [`crate::flush`].
    fn rewrite_unflushed(&mut self, base_offset: i64, scanned: &Scanned) {
        let unflushed_from = self.unflushed_from();
        if scanned.next_offset <= unflushed_from || scanned.end == 0 {
            return;
        }
        self.has_unflushed = true;
        let flushed = scanned
            .offset_entries
            .iter()
            .take_while(|entry| entry.offset < unflushed_from);
        let from = flushed.last().map_or(0, |entry| entry.position);
        let path = self.directory.segment_path(base_offset, SegmentFile::Log);
        let rewritten = self
            .open
            .files
            .open(&path, OpenMode::ReadWrite)
            .and_then(|file| keeping_time(file.as_ref(), |file| file.rewrite(from..scanned.end)));
        if let Err(error) = rewritten.at("write", &path) {
            tracing::error!(%error, "cannot write unflushed records again; the partition takes no writes for now");
            self.write_failure = Some(error);
        }
    }

    /// Whether the checkpoint of a log cleaner says that `offset` was compacted. The policy may have changed since.
    fn was_cleaned(&self, offset: i64) -> bool {
        let Some(logs) = self.open.directory.parent() else {
            return false;
        };
        let path = logs.join(CLEANER_CHECKPOINT);
        let cleaned = checkpoints::read_offsets(self.open.files.as_ref(), &path).unwrap_or_else(|error| {
            tracing::warn!(%error, "cannot read which logs were compacted");
            checkpoints::Offsets::new()
        });
        let first_dirty = cleaned.get(&(self.open.topic.clone(), self.open.partition));
        first_dirty.is_some_and(|first_dirty| *first_dirty > offset)
    }

    fn scan(&mut self, file: &dyn FileHandle, path: &Path, extent: Extent) -> Result<Scanned, LogError> {
        let interval = self.open.settings.index_interval_bytes;
        let epochs = &mut self.epochs;
        let scanned = scan::segment(file, extent, interval, true, |batch| {
            let header = &batch.header;
            if epochs
                .latest()
                .is_none_or(|latest| header.leader_epoch > latest.epoch)
            {
                epochs.assign(header.leader_epoch, header.base_offset);
            }
            Ok(())
        });
        self.recovered.push(extent.base_offset);
        self.report.recovered_segments += 1;
        scanned.at("read", path)
    }

    /// Scans up to the first bad batch that was never flushed, although good ones follow: such bytes may have
    /// reached the disk in any order.
    fn scan_to_unflushed_damage(
        &mut self,
        file: &dyn FileHandle,
        path: &Path,
        extent: Extent,
    ) -> Result<Scanned, LogError> {
        let scanned = self.scan(file, path, extent)?;
        let unflushed_from = self.unflushed_from();
        let Some(first) = scanned
            .damage
            .iter()
            .find(|range| range.from_offset >= unflushed_from)
        else {
            return Ok(scanned);
        };
        let size = first.from_position;
        let mut scanned = self.scan(file, path, Extent { size, ..extent })?;
        scanned.tail = Some(BatchError::BadHeader(
            "a batch was never flushed and is damaged".to_owned(),
        ));
        Ok(scanned)
    }

    /// Cuts the `bad` bytes off the end of a segment.
    fn truncate(&mut self, path: &Path, bad: Range<u64>, reason: &BatchError) -> Result<(), LogError> {
        let bytes = bad.end.saturating_sub(bad.start).cast_signed();
        tracing::warn!(path = %path.display(), position = bad.start, bytes, %reason, "log truncated at its last valid batch");
        let file = self.open.files.open(path, OpenMode::ReadWrite).at("open", path)?;
        keeping_time(file.as_ref(), |file| file.set_len(bad.start)).at("truncate", path)?;
        // Else a power loss could bring back what was cut off, behind other records.
        file.sync_all().at("fsync", path)?;
        self.report.truncated_bytes += bytes;
        Ok(())
    }

    /// Writes the indexes of a closed segment. That fails on a full or read-only disk; then there is none,
    /// the segment is read from its start, and the next start tries again.
    fn write_indexes(&mut self, base_offset: i64, scanned: &Scanned, durable: bool) {
        self.report.rebuilt_indexes += 1;
        for (file, content) in closed_indexes(base_offset, scanned) {
            let path = self.directory.segment_path(base_offset, file);
            if let Err(error) = index_file::write(self.open.files.as_ref(), &path, &content, durable) {
                tracing::warn!(%error, "cannot write an index; the segment is read from its start");
                let _ = self.open.files.unlink(&path);
            }
        }
    }

    /// Loads the active segment and the offset after its last record; `recover` reads it from end to end.
    pub fn load_active(&mut self, base_offset: i64, recover: bool) -> Result<(ActiveSegment, i64), LogError> {
        let (extent, modified_ms) = self.extent(base_offset, i64::MAX)?;
        if !recover
            && self.live.has(SegmentFile::OffsetIndex, base_offset)
            && let Some(resumed) = self.resume_active(extent, modified_ms)?
        {
            return Ok(resumed);
        }
        self.recover_active(extent, modified_ms, recover)
    }

    /// Loads the active segment as a clean stop left it: from its last index entry to its end. `None` if a
    /// clean stop does not leave what is there.
    fn resume_active(
        &self,
        extent: Extent,
        modified_ms: i64,
    ) -> Result<Option<(ActiveSegment, i64)>, LogError> {
        let base_offset = extent.base_offset;
        let offsets = self
            .directory
            .open(base_offset, SegmentFile::OffsetIndex, OpenMode::Read)?;
        let resumed = offset_index::resume(offsets.as_ref(), base_offset).map_err(|error| {
            self.directory
                .error("read", base_offset, SegmentFile::OffsetIndex, error)
        })?;
        let (Some((offset_count, last_offset)), Some((time_count, last_time))) =
            (resumed, self.resume_time_index(base_offset)?)
        else {
            return Ok(None);
        };
        let Some((next_offset, largest)) = self.tail(extent, last_offset, last_time)? else {
            return Ok(None);
        };
        if scan::outgrows_indexes(base_offset, next_offset) {
            return Ok(None);
        }
        let mut active = self.active_segment(extent, modified_ms);
        let times = self.directory.segment_path(base_offset, SegmentFile::TimeIndex);
        let (files, now_ms) = (self.open.files.as_ref(), self.open.clock.wall_ms());
        let without_future =
            time_index::without_future(files, &times, largest.timestamp, modified_ms, now_ms)?;
        active.set_largest(largest, without_future);
        let max_bytes = active.limits.index_bytes;
        active.offset_index = OffsetIndex::resumed(Offset(base_offset), max_bytes, offset_count, last_offset);
        let last_time = (time_count > 0).then_some(last_time);
        active.time_index = TimeIndex::resumed(Offset(base_offset), max_bytes, time_count, last_time);
        Ok(Some((active, next_offset)))
    }

    /// The offset after the last batch, and the largest timestamp, from the batches after the last index
    /// entry.
    fn tail(
        &self,
        extent: Extent,
        last_entry: Option<OffsetPosition>,
        mut largest: TimestampOffset,
    ) -> Result<Option<(i64, TimestampOffset)>, LogError> {
        let file = self
            .directory
            .open(extent.base_offset, SegmentFile::Log, OpenMode::Read)?;
        let start = last_entry.map_or(0, |last| last.position);
        let (mut next_offset, mut reached) = (extent.base_offset, start);
        for batch in batch_file::batches_in(file.as_ref(), start..extent.size) {
            let batch = match batch {
                Ok(batch) => batch,
                Err(WalkError::Damaged { .. }) => return Ok(None),
                Err(error) => return Err(self.directory.walk_error(extent.base_offset, error)),
            };
            let last_offset = batch.header.last_offset();
            let indexed = last_entry.filter(|_| reached == start);
            if indexed.is_some_and(|entry| entry.offset != last_offset) || last_offset < next_offset {
                return Ok(None);
            }
            next_offset = batch.header.next_offset();
            reached = batch.end();
            if batch.header.max_timestamp > largest.timestamp {
                largest = TimestampOffset {
                    timestamp: batch.header.max_timestamp,
                    offset: last_offset,
                };
            }
        }
        Ok((reached == extent.size).then_some((next_offset, largest)))
    }

    /// Reads the active segment, cuts what is bad at its end, and gathers its index entries again.
    fn recover_active(
        &mut self,
        mut extent: Extent,
        modified_ms: i64,
        recover: bool,
    ) -> Result<(ActiveSegment, i64), LogError> {
        let path = self.directory.segment_path(extent.base_offset, SegmentFile::Log);
        let mode = if recover {
            OpenMode::ReadWrite
        } else {
            OpenMode::Read
        };
        let file = self.open.files.open(&path, mode).at("open", &path)?;
        let scanned = self.scan_to_unflushed_damage(file.as_ref(), &path, extent)?;
        self.damage.extend(&scanned.damage);
        if let Some(reason) = &scanned.tail {
            self.truncate(&path, scanned.end..extent.size, reason)?;
        }
        self.rewrite_unflushed(extent.base_offset, &scanned);
        self.report.rebuilt_indexes += 1;
        extent.size = scanned.end;
        let mut active = self.active_segment(extent, modified_ms);
        active.set_largest(
            scanned.largest,
            scanned.without_future(modified_ms, self.open.clock.wall_ms()),
        );
        if let Some(first) = scanned.first_timestamp {
            active.first_timestamp = FirstTimestamp::Known(first);
        }
        for entry in &scanned.offset_entries {
            active.offset_index.append(*entry);
        }
        for entry in &scanned.time_entries {
            active.time_index.offer(*entry, false);
        }
        // The entries are in memory and are written as they fill pages. An index that cannot be emptied is
        // written over, and trimmed when the segment is closed.
        for (file, content) in closed_indexes(extent.base_offset, &scanned) {
            let path = self.directory.segment_path(extent.base_offset, file);
            if let Err(error) = index_file::empty_unless_part_of(self.open.files.as_ref(), &path, &content) {
                tracing::warn!(%error, "cannot empty an index");
            }
        }
        Ok((active, scanned.next_offset))
    }

    fn active_segment(&self, extent: Extent, modified_ms: i64) -> ActiveSegment {
        let limits = SegmentLimits::new(&self.open.settings);
        let mut active = ActiveSegment::new(
            Offset(extent.base_offset),
            Millis(self.open.clock.wall_ms()),
            limits,
        );
        active.size = extent.size;
        active.modified_ms = modified_ms;
        if extent.size > 0 {
            active.first_timestamp = FirstTimestamp::Unread;
            // Its first batch came at some time before its last one.
            active.first_append_ms = Some(modified_ms);
        }
        active
    }
}

/// Changes a segment's log, and keeps its modification time, which stands for the arrival of the last record.
fn keeping_time(
    file: &dyn FileHandle,
    change: impl FnOnce(&dyn FileHandle) -> io::Result<()>,
) -> io::Result<()> {
    let modified_ms = file.info()?.modified_ms;
    let changed = change(file);
    // Only the owner of a file may set it.
    let _ = file.set_modified(modified_ms);
    changed
}

/// What the indexes of a segment hold once it is closed.
fn closed_indexes(base_offset: i64, scanned: &Scanned) -> [(SegmentFile, Vec<u8>); 2] {
    let offsets = index_file::encode_all(base_offset, &scanned.offset_entries);
    let times = index_file::encode_all(base_offset, &scanned.closed_time_entries());
    [
        (SegmentFile::OffsetIndex, offsets),
        (SegmentFile::TimeIndex, times),
    ]
}
