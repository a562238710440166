//! One cleaning of one log, from the key map to the last swap.
use std::collections::HashSet;
use std::ops::{ControlFlow, Range};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use parking_lot::Mutex;
use tidemark_core::failpoints::fail_point;
use tidemark_core::newtypes::Offset;
use tidemark_core::settings::TopicSettings;
use tidemark_core::telemetry::clock::Clock;

use super::cleaned_segment::{CleanedSegment, Replacement};
use super::filter::{AbortedTxns, BatchFate, BatchFilter, FilterTally, KeptRecords, LastWritten};
use super::group::{IndexSizes, SegmentGroup, SourceSegment};
use super::key_map::{KeyMap, MappedRange};
use super::record_scanner::BatchRecords;
use super::rewriter::{BatchRewriter, BuiltBatch};
use super::segment_batches::SegmentBatches;
use super::{Cleaning, CleaningError, CleaningLimits, CleaningOutcome, rewriter, swap};
use crate::error::LogError;
use crate::flush::flush_state::FlushScope;
use crate::fs::files;
use crate::fs::names::SegmentFile;
use crate::local_log::LocalLog;
use crate::log_writer::LogWriter;
use crate::phase::Phase;
use crate::read::log_reader::LogReader;
use crate::record::batch::{BatchError, BatchHeader, BatchSlice};
use crate::record::records;

/// Bytes of batches between two checks whether the log is still open.
const PHASE_INTERVAL_BYTES: u64 = 1 << 20;

/// What the records of a batch make of it.
#[derive(Debug)]
enum Filtered {
    Unchanged,
    Rewritten(BuiltBatch),
    Emptied,
}

/// A cleaning while it runs.
#[derive(Debug)]
pub(crate) struct LogCleaner<'a> {
    log: &'a LocalLog,
    writer: &'a Mutex<LogWriter>,
    clock: &'a dyn Clock,
    cleaning: &'a Cleaning<'a>,
    /// As they were when it began.
    settings: Arc<TopicSettings>,
    /// Its `result` is set at the end.
    outcome: CleaningOutcome,
    unchecked_bytes: u64,
    /// No producer snapshot is left below this offset.
    snapshots_from: i64,
    /// Buffers that each batch uses again.
    plain: Vec<u8>,
    kept: KeptRecords,
    rewriter: BatchRewriter,
}

impl<'a> LogCleaner<'a> {
    /// See [`PartitionLog::clean`](crate::partition::PartitionLog::clean).
    pub fn run(
        log: &'a LocalLog,
        writer: &'a Mutex<LogWriter>,
        clock: &'a dyn Clock,
        cleaning: &'a Cleaning<'a>,
    ) -> CleaningOutcome {
        let _alone = log.cleaning.lock();
        let mut cleaner = Self {
            log,
            writer,
            clock,
            cleaning,
            settings: log.settings.load_full(),
            outcome: CleaningOutcome {
                result: Err(CleaningError::Cancelled),
                removed_records: 0,
                read_bytes: 0,
                written_bytes: 0,
                unread_tombstones: 0,
                unread_tombstone_bytes: 0,
                last_unread_tombstone: None,
            },
            unchecked_bytes: 0,
            snapshots_from: 0,
            plain: Vec::new(),
            kept: KeptRecords::default(),
            rewriter: BatchRewriter::default(),
        };
        let result = cleaner.clean().map_err(|error| cleaner.give_up(error));
        CleaningOutcome {
            result,
            ..cleaner.outcome
        }
    }

    fn clean(&mut self) -> Result<i64, CleaningError> {
        let Cleaning {
            now_ms, checkpoint, ..
        } = *self.cleaning;
        let mut limits = None;
        self.cleaning
            .guard
            .with_limits(&mut |in_force| limits = Some(in_force));
        let limits = limits.ok_or(CleaningError::Outdated)?;
        if !self.settings.cleanup_policy.compact {
            return Err(CleaningError::Outdated);
        }
        self.log.check_writable()?;
        self.tidy()?;
        let cleanable = self
            .log
            .cleanable(&self.settings, now_ms, checkpoint, limits.stop_before);
        let end = cleanable.first_uncleanable;
        self.check_known_damage(end)?;
        // A record must not go before the one that supersedes it is durable. Nor does a flush open any of
        // these segments from here on.
        self.log.flush(FlushScope::Closed, end, || self.clock.wall_ms())?;
        let map = self.build_map(cleanable.first_dirty.min(end)..end)?;
        let producers = LastWritten::of_all(&self.writer.lock().producers);
        let mut filter = BatchFilter {
            map: &map,
            now_ms,
            new_horizon_ms: now_ms.checked_add(self.settings.delete_retention_ms),
            read_until: limits.read_until,
            first_uncleanable: end,
            producers,
            in_transaction: HashSet::new(),
            tally: FilterTally::default(),
        };
        let mut from = 0;
        while let Some(group) = self.next_group(from..map.range.end) {
            let in_transaction = filter.in_transaction.clone();
            match self.clean_group(&group, &mut filter) {
                Ok(()) => from = group.end_offset,
                Err(_) if self.is_deleted(group.base_offset) => {
                    filter.in_transaction = in_transaction;
                    self.tidy()?;
                }
                Err(error) => return Err(error),
            }
        }
        Ok(map.range.end.max(cleanable.first_dirty))
    }

    /// Removes what a failed cleaning has written, and returns the error to report.
    fn give_up(&self, error: CleaningError) -> CleaningError {
        if matches!(self.log.state.lock().phase, Phase::Closed | Phase::Deleted) {
            return CleaningError::Cancelled;
        }
        if let Err(error) = self.tidy() {
            tracing::warn!(%error, "cannot tidy up after a failed cleaning; the next one tries again");
        }
        if matches!(&error, CleaningError::Storage(error) if error.is_full_disk())
            && let Ok(mut deleted) = self.log.lock_files()
        {
            deleted.unlink(
                self.log.directory.files.as_ref(),
                Duration::MAX,
                self.clock.monotonic(),
            );
        }
        error
    }

    /// Finishes a swap that was committed, and discards files that were not.
    fn tidy(&self) -> Result<(), LogError> {
        let mut deleted = self.log.lock_files()?;
        swap::finish(self.log, &mut deleted, self.unlink_time())?;
        swap::discard(&self.log.directory)
    }

    fn unlink_time(&self) -> Duration {
        let delay = Duration::from_millis(self.settings.file_delete_delay_ms.unsigned_abs());
        self.clock.monotonic().saturating_add(delay)
    }

    /// Batches that were lost leave no trace in a file, and the replacement would hide the loss.
    fn check_known_damage(&self, end: i64) -> Result<(), LogError> {
        let state = self.log.state.lock();
        let mut ranges = state.segments.damage.ranges().iter();
        let Some(range) = ranges.find(|range| range.base_offset < end && range.to_offset > state.log_start)
        else {
            return Ok(());
        };
        let path = self
            .log
            .directory
            .segment_path(range.base_offset, SegmentFile::Log);
        let (from, to) = (range.from_offset, range.to_offset);
        Err(LogError::malformed(
            &path,
            format!("offsets {from} to {to} (exclusive) are damaged"),
        ))
    }

    /// Ends the cleaning if it is cancelled, or the log takes no more writes.
    fn check_running(&mut self, header: &BatchHeader) -> Result<(), CleaningError> {
        if self.cleaning.cancel.load(Ordering::Relaxed) {
            return Err(CleaningError::Cancelled);
        }
        self.unchecked_bytes += u64::from(header.size);
        if self.unchecked_bytes >= PHASE_INTERVAL_BYTES {
            self.unchecked_bytes = 0;
            self.log.check_writable()?;
        }
        Ok(())
    }

    /// Whether a retention pass has deleted the segment with this base offset.
    fn is_deleted(&self, base_offset: i64) -> bool {
        LogReader(self.log).is_deleted(base_offset)
    }

    /// The first segment that overlaps `range` and is not wholly below the log start. `range` ends at or
    /// before the active segment.
    fn first_segment(&self, range: Range<i64>) -> Option<SourceSegment> {
        let state = self.log.state.lock();
        let from = range.start.max(state.log_start);
        let index = state.segments.profile.position_of(from)?;
        let facts = *state.segments.profile.get(index)?;
        let end_offset = state.segments.end_of(index);
        (from < range.end).then_some(SourceSegment { facts, end_offset })
    }

    fn aborted_in(&self, segment: &SourceSegment) -> Result<AbortedTxns, LogError> {
        let base_offset = segment.facts.base_offset;
        let aborted = LogReader(self.log).aborted_between(base_offset, base_offset..segment.end_offset)?;
        Ok(AbortedTxns::new(aborted))
    }

    fn build_map(&mut self, dirty: Range<i64>) -> Result<MappedRange, CleaningError> {
        let mut map = KeyMap::new(self.cleaning.map_bytes, dirty.end.abs_diff(dirty.start));
        let mut from = dirty.start;
        while let Some(segment) = self.first_segment(from..dirty.end) {
            match self.map_segment(segment, dirty.start, &mut map) {
                Ok(Some(full_at)) => return Ok(map.complete(dirty.start..full_at)),
                Ok(None) => {}
                Err(_) if self.is_deleted(segment.facts.base_offset) => {}
                Err(error) => return Err(error),
            }
            from = segment.end_offset;
        }
        Ok(map.complete(dirty))
    }

    /// Maps the keys from offset `from` on. If the map gets full, returns the first offset that it lacks.
    fn map_segment(
        &mut self,
        segment: SourceSegment,
        from: i64,
        map: &mut KeyMap,
    ) -> Result<Option<i64>, CleaningError> {
        let aborted = self.aborted_in(&segment)?;
        let mut batches = SegmentBatches::open(&self.log.directory, segment)?;
        while let Some(header) = batches.advance()? {
            self.check_running(&header)?;
            if header.last_offset() < from {
                continue;
            }
            let batch = batches.read(header)?;
            if !header.has_data() || aborted.containing(&header).is_some() {
                continue;
            }
            let mapped = map_batch(&batch, from, map, &mut self.plain);
            if let Some(full_at) = mapped.map_err(|source| batches.damaged(source))? {
                return Ok(Some(full_at));
            }
        }
        Ok(None)
    }

    fn next_group(&self, range: Range<i64>) -> Option<SegmentGroup> {
        let first = self.first_segment(range.clone())?;
        let mut group = SegmentGroup::new(first, self.index_sizes(&first));
        while let Some(next) = self.first_segment(group.end_offset..range.end) {
            // The log start may have moved meanwhile.
            let is_neighbour = next.facts.base_offset == group.end_offset;
            if !is_neighbour || !group.admit(next, self.index_sizes(&next), &self.settings) {
                break;
            }
        }
        Some(group)
    }

    fn index_sizes(&self, segment: &SourceSegment) -> IndexSizes {
        let directory = &self.log.directory;
        [SegmentFile::OffsetIndex, SegmentFile::TimeIndex].map(|file| {
            let path = directory.segment_path(segment.facts.base_offset, file);
            directory.files.metadata(&path).map_or(0, |info| info.len)
        })
    }

    fn clean_group(
        &mut self,
        group: &SegmentGroup,
        filter: &mut BatchFilter<'_>,
    ) -> Result<(), CleaningError> {
        filter.tally = FilterTally::default();
        let mut cleaned =
            CleanedSegment::new(self.log, Offset(group.base_offset), &self.settings, self.cleaning);
        for segment in &group.segments {
            let aborted = self.aborted_in(segment)?;
            let mut batches = SegmentBatches::open(&self.log.directory, *segment)?;
            if group.segments.len() > 1 {
                cleaned.diverge(batches.file.as_ref())?;
            }
            while let Some(header) = batches.advance()? {
                self.check_running(&header)?;
                self.clean_batch(header, &mut batches, &aborted, filter, &mut cleaned)?;
            }
        }
        let tally = filter.tally;
        let replacement = cleaned.finish(group.modified_ms)?;
        if let Some(replacement) = replacement {
            self.swap(group, replacement, &tally)?;
        }
        self.outcome.read_bytes += group.size_bytes.unsigned_abs();
        self.outcome.unread_tombstones += tally.unread_tombstones;
        self.outcome.unread_tombstone_bytes += tally.unread_bytes;
        self.outcome.last_unread_tombstone = tally.last_unread.or(self.outcome.last_unread_tombstone);
        Ok(())
    }

    fn clean_batch(
        &mut self,
        header: BatchHeader,
        batches: &mut SegmentBatches<'_>,
        aborted: &AbortedTxns,
        filter: &mut BatchFilter<'_>,
        cleaned: &mut CleanedSegment<'_>,
    ) -> Result<(), LogError> {
        if !filter.is_mapped(&header) {
            // Nothing is decided by a header that the checksum has not confirmed.
            batches.read(header)?;
        }
        let fate = if header.is_control() && header.record_count > 0 {
            let marker = records::end_txn_marker(&batches.read(header)?);
            // Where 0.2.0 could not write an index entry it repeated the abort, and the later marker ends it.
            let is_repeated = aborted
                .containing(&header)
                .is_some_and(|txn| txn.last_offset > header.base_offset);
            if marker.map_err(|source| batches.damaged(source))?.is_some() && !is_repeated {
                let (fate, has_batches) = filter.marker(&header);
                if has_batches && let Some(txn) = aborted.containing(&header) {
                    cleaned.push_aborted(txn);
                }
                fate
            } else {
                BatchFate::Copy
            }
        } else if header.is_control() {
            filter.emptied_marker(&header)
        } else {
            filter.data(&header, aborted)
        };
        let filtered = match fate {
            BatchFate::Copy => Filtered::Unchanged,
            BatchFate::Discard if header.record_count == 0 && filter.keeps_empty(&header, aborted) => {
                Filtered::Unchanged
            }
            BatchFate::Discard => Filtered::Emptied,
            BatchFate::Select => {
                let filtered = self.filter_records(&batches.read(header)?, filter);
                filtered.map_err(|source| batches.damaged(source))?
            }
        };
        if !matches!(filtered, Filtered::Unchanged) || batches.is_upgraded() {
            cleaned.diverge(batches.file.as_ref())?;
        }
        let (header, bytes) = match filtered {
            Filtered::Unchanged => return cleaned.push(&header, batches.read(header)?.bytes),
            Filtered::Rewritten(batch) => batch,
            Filtered::Emptied if filter.keeps_empty(&header, aborted) => rewriter::emptied(&header),
            Filtered::Emptied => return Ok(()),
        };
        cleaned.push(&header, &bytes)
    }

    fn filter_records(
        &mut self,
        batch: &BatchSlice<'_>,
        filter: &mut BatchFilter<'_>,
    ) -> Result<Filtered, BatchError> {
        let (header, kept) = (&batch.header, &mut self.kept);
        let records = BatchRecords::open(batch, &mut self.plain)?;
        filter.select(&records, kept)?;
        Ok(if kept.count == 0 {
            Filtered::Emptied
        } else if kept.count == header.record_count && kept.horizon_ms == header.delete_horizon_ms() {
            Filtered::Unchanged
        } else {
            Filtered::Rewritten(self.rewriter.rewrite(&records, kept)?)
        })
    }

    fn swap(
        &mut self,
        group: &SegmentGroup,
        replacement: Replacement,
        tally: &FilterTally,
    ) -> Result<(), CleaningError> {
        let log = self.log;
        if tally.removed_markers > 0 {
            self.remove_snapshots(group.end_offset)?;
        }
        log.directory.sync()?;
        fail_point("log::cleaned-written");
        let commit = |limits| {
            let mut deleted = log.lock_files()?;
            self.check_allowed(group, tally, limits)?;
            // A restart would find those segments again, without the markers that were removed here.
            deleted.unlink_unrenamed(log.directory.files.as_ref())?;
            swap::commit(log, &mut deleted, group, replacement)?;
            Ok(deleted)
        };
        let mut committed = Err(CleaningError::Outdated);
        self.cleaning.guard.with_limits(&mut |limits| {
            if committed.is_err() {
                committed = commit(limits);
            }
        });
        let mut deleted = committed?;
        self.outcome.removed_records += tally.removed_records;
        self.outcome.written_bytes += replacement.facts.size_bytes.unsigned_abs();
        swap::finish(log, &mut deleted, self.unlink_time())?;
        if self.settings.file_delete_delay_ms == 0 {
            let now = self.clock.monotonic();
            deleted.unlink(log.directory.files.as_ref(), now, now);
        }
        Ok(())
    }

    /// Whether settings, segments and positions still allow what was done to a group.
    fn check_allowed(
        &self,
        group: &SegmentGroup,
        tally: &FilterTally,
        limits: CleaningLimits,
    ) -> Result<(), CleaningError> {
        if self.cleaning.cancel.load(Ordering::Relaxed) {
            return Err(CleaningError::Cancelled);
        }
        self.log.check_writable()?;
        self.check_known_damage(group.end_offset)?;
        let (then, now) = (&self.settings, self.log.settings.load());
        let allowed = now.cleanup_policy.compact
            && now.min_compaction_lag_ms <= then.min_compaction_lag_ms
            && now.delete_retention_ms <= then.delete_retention_ms
            && group.end_offset <= limits.stop_before
            && tally.last_expired.is_none_or(|offset| offset < limits.read_until)
            && !self.is_deleted(group.base_offset);
        if allowed {
            Ok(())
        } else {
            Err(CleaningError::Outdated)
        }
    }

    /// Removes the producer snapshots below `end`, before markers are removed there. A recovery that began at
    /// one of them would find a transaction that never ends.
    fn remove_snapshots(&mut self, end: i64) -> Result<(), LogError> {
        let directory = &self.log.directory;
        let _open = self.log.lock_files()?;
        while let Some(segment) = self.first_segment(self.snapshots_from..end) {
            let path = directory.segment_path(segment.facts.base_offset, SegmentFile::Snapshot);
            files::unlink_if_present(directory.files.as_ref(), &path)?;
            self.snapshots_from = segment.end_offset;
        }
        Ok(())
    }
}

/// Maps the keys of a batch from offset `from` on. If the map gets full, returns the first offset that it
/// lacks.
fn map_batch(
    batch: &BatchSlice<'_>,
    from: i64,
    map: &mut KeyMap,
    plain: &mut Vec<u8>,
) -> Result<Option<i64>, BatchError> {
    let mut full_at = None;
    BatchRecords::open(batch, plain)?.scan(Some(map.hasher()), |chunk| {
        map.prefetch(chunk.iter().filter_map(|record| record.key));
        for record in chunk.iter().filter(|record| record.offset >= from) {
            if record.key.is_some_and(|key| !map.insert(key, record.offset)) {
                full_at = Some(record.offset);
                return ControlFlow::Break(());
            }
        }
        ControlFlow::Continue(())
    })?;
    Ok(full_at)
}
