//! One partition's log, as Kafka's `UnifiedLog`: its components and the order in which they work together.
//!
//! # Invariants
//! * `log start <= last stable offset <= high watermark <= log end`, and `recovery point <= log end`. The log
//!   start and the log end never go back while the log is open.
//! * Base offsets of segments rise strictly; there is always at least one segment, the last one is active,
//!   and only it is written to. `base(first segment) <= log start`.
//! * The high watermark is the log end, except under [`Durability::Ack`]: there it is what has been fsynced,
//!   so that no reader sees a record that a power loss could take back.
//! * Everything below the recovery point has been fsynced, and only a flush moves it. After a crash
//!   everything from the segment that holds it is read again.
//! * No offset that a reader has seen is given to another record, also after a power loss.
//! * A log start is published before the files below it are renamed, and a log start set by DeleteRecords is
//!   durable before it is acknowledged.
//! * After a failed fsync the log is *poisoned*: it is read and trimmed, and takes no more writes until it is
//!   opened again, because it is unknown what is on disk. See [`crate::flush`].
//!
//! # Locks
//! In this order: cleaning (one at a time), the caller's commit lock, deleted files (one retention pass, swap,
//! deletion or close at a time), writer (one append or roll at a time), flush (one fsync at a time), state.
//! Readers take the last and access files outside of it, so neither a slow write nor a pass delays them. They
//! also share a lock that a swap takes, after that of the deleted files, for one rename at a time, and a failed
//! flush while it cuts the log. An append releases the writer before it waits for its flush, so that others append
//! meanwhile and share the next one.
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tidemark_core::retention::{PartitionView, Proposed, Rules, SegmentFacts, SegmentProfile};
use tidemark_core::settings::TopicSettings;
use tidemark_core::telemetry::clock::Clock;
use tokio::sync::Notify;

use crate::append::{Appended, DiskWait};
use crate::delete::{DeleteRecordsError, HIGH_WATERMARK};
use crate::deleted_markers;
use crate::error::{AppendError, LogError};
use crate::local_log::LocalLog;
use crate::log_state::{LogExtent, OffsetBounds};
use crate::log_writer::LogWriter;
use crate::open_log::{Durability, LogStarts, OpenLog};
use crate::phase::Phase;
use crate::producer::producer_state::ProducerStates;
use crate::read::request::{ByteLimit, FetchedSlice, Isolation, ReadError};
use crate::read::timestamp_lookup::{FoundOffset, TimestampLookup};
use crate::recovery::load_report::LoadReport;
use crate::recovery::log_loader::LogLoader;
use crate::recovery::recovery_progress::RecoveryProgress;
use crate::segment::damage::DamagedRange;
use crate::waiters::{Registration, Waiters};

mod compaction;
mod data;
mod flushes;
mod gaps;
mod pipelined;
mod retention;
pub mod transactions;

/// An append that takes longer than this to get the writer has met a holder that waits for the disk.
const WRITER_PATIENCE: Duration = Duration::from_millis(2);

/// A partition's log. Shared as `Arc<PartitionLog>`; all methods may be called from any thread and may block
/// on the disk.
#[derive(Debug)]
pub struct PartitionLog {
    log: LocalLog,
    writer: Mutex<LogWriter>,
    waiters: Arc<Waiters>,
    clock: Arc<dyn Clock>,
    durability: Durability,
    log_starts: Arc<dyn LogStarts>,
    report: LoadReport,
    /// What the files held when the log was opened, if they are just as a clean stop left them.
    untouched: Option<LogExtent>,
    /// The latest leader epoch in the checkpoint when the log was opened.
    stored_epoch: Option<i32>,
}

impl PartitionLog {
    /// Opens the log in a directory that exists; an empty one becomes an empty log at the checkpointed log
    /// start.
    ///
    /// # Errors
    /// The storage refused, or a `.log` file is none or larger than 2 GiB. Damage is no error, see
    /// [`LoadReport`].
    pub fn open(open: OpenLog) -> Result<Self, LogError> {
        Self::open_with(open, &RecoveryProgress::default())
    }

    /// As [`Self::open`]; `progress` counts what is read again.
    ///
    /// # Errors
    /// As [`Self::open`].
    pub fn open_with(open: OpenLog, progress: &RecoveryProgress) -> Result<Self, LogError> {
        let loaded = LogLoader::new(&open, progress)?.load()?;
        let is_flushed = loaded.state.flushed.position.is_some();
        let untouched = open.clean && loaded.report == LoadReport::default();
        let untouched = untouched.then(|| loaded.state.extent());
        let log = Self {
            log: LocalLog::new(loaded.directory, Arc::clone(&open.settings), loaded.state),
            writer: Mutex::new(loaded.writer),
            waiters: Arc::default(),
            clock: open.clock,
            durability: open.durability,
            log_starts: open.log_starts,
            report: loaded.report,
            untouched,
            stored_epoch: loaded.stored_epoch,
        };
        log.check_gaps();
        if log.durability == Durability::Ack && !is_flushed {
            log.flush_recovered()?;
        }
        Ok(log)
    }

    /// What opening the log found and did.
    pub fn load_report(&self) -> &LoadReport {
        &self.report
    }

    pub fn topic(&self) -> &str {
        &self.log.directory.topic
    }

    pub fn partition(&self) -> i32 {
        self.log.directory.partition
    }

    pub fn directory(&self) -> &Path {
        &self.log.directory.path
    }

    /// All four offsets at one moment.
    pub fn bounds(&self) -> OffsetBounds {
        self.log.state.lock().bounds()
    }

    /// First offset that may be read.
    pub fn log_start(&self) -> i64 {
        self.bounds().log_start
    }

    /// First offset that may not be read yet.
    pub fn high_watermark(&self) -> i64 {
        self.bounds().high_watermark
    }

    /// The offset after the last record.
    pub fn log_end(&self) -> i64 {
        self.bounds().log_end
    }

    /// Everything below it has been fsynced, and so have the indexes of the segments that end at or below it.
    pub fn recovery_point(&self) -> i64 {
        let state = self.log.state.lock();
        let flushed = state.flushed.recover_from(&state.segments);
        let in_memory = state.segments.txn_indexes.first_in_memory();
        let unstored = in_memory.map(|(base_offset, _)| base_offset).into_iter();
        unstored
            .chain(state.flushed.unstored_epoch_from)
            .fold(flushed, i64::min)
    }

    /// Bytes of all `.log` files, as `retention.bytes` counts them.
    pub fn size_bytes(&self) -> i64 {
        self.with_profile(|profile, _| profile.total_bytes())
    }

    /// How fast it has grown in the last minutes; 0 where that is not known.
    pub fn bytes_per_second(&self) -> i64 {
        let now_ms = self.clock.wall_ms();
        self.log.state.lock().arrival_rate.bytes_per_second(now_ms)
    }

    /// Whether `offset` lies in a closed segment, all of which `isolation` lets a reader see.
    pub fn is_in_closed_segment(&self, offset: i64, isolation: Isolation) -> bool {
        self.with_profile(|profile, bounds| {
            let visible_end = isolation.visible_end(bounds);
            profile.position_of(offset) < profile.position_of(visible_end)
        })
    }

    /// All segments, oldest first; the last one is active.
    pub fn segments(&self) -> Vec<SegmentFacts> {
        self.with_profile(|profile, _| profile.iter().copied().collect())
    }

    /// Gives the segments and offsets of one moment to `read`. Keep it short: appends wait.
    pub fn with_profile<T>(&self, read: impl FnOnce(&SegmentProfile, &OffsetBounds) -> T) -> T {
        let state = self.log.state.lock();
        read(&state.segments.profile, &state.bounds())
    }

    /// Gives the known producers to `read`. Keep it short: appends wait.
    pub fn with_producers<T>(&self, read: impl FnOnce(&ProducerStates) -> T) -> T {
        read(&self.writer.lock().producers)
    }

    /// The highest leader epoch under which anything was written, also if a crash has taken it.
    pub fn highest_leader_epoch(&self) -> Option<i32> {
        self.log.state.lock().epochs.latest_epoch().max(self.stored_epoch)
    }

    /// Whether the log takes writes, and why not.
    pub fn phase(&self) -> Phase {
        self.log.state.lock().phase.clone()
    }

    /// Ranges that cannot be read, by offset.
    pub fn damage(&self) -> Vec<DamagedRange> {
        self.log.state.lock().segments.damage.ranges().to_vec()
    }

    /// Indexes rebuilt while the log was opened and since.
    pub fn rebuilt_indexes(&self) -> usize {
        self.report.rebuilt_indexes + self.log.rebuilt_indexes()
    }

    pub fn settings(&self) -> Arc<TopicSettings> {
        self.log.settings.load_full()
    }

    /// Replaces the settings. Limits on the active segment apply from the next append on; its jitter and
    /// index limits stay as they were.
    pub fn set_settings(&self, settings: Arc<TopicSettings>) {
        self.log.settings.store(settings);
    }

    /// Wakes `waiter` at every change of the log start or the high watermark, and when the log
    /// closes, until the registration is dropped. Register first, read second, wait third: then no change
    /// is missed.
    pub fn wake_on_change(&self, waiter: &Arc<Notify>) -> Registration {
        self.waiters.register(waiter)
    }

    /// Appends the one v2 record batch that a producer sent and returns once it is as durable as
    /// [`Durability`] demands.
    ///
    /// # Errors
    /// See [`AppendError`]; nothing was appended then.
    pub fn append(&self, records: &[u8], leader_epoch: i32) -> Result<Appended, AppendError> {
        let appended = self.append_within(records, leader_epoch, usize::MAX, DiskWait::Allowed)?;
        if self.flush_is_wanted() {
            self.commit(appended.last_offset.saturating_add(1))?;
        }
        Ok(appended)
    }

    /// As [`PartitionLog::append`], and returns as soon as the bytes are in the page cache: the caller has them
    /// flushed [if that is wanted](PartitionLog::flush_is_wanted). No more than `most` bytes are decompressed.
    ///
    /// # Errors
    /// [`AppendError::Costly`] if the batch needs more, and [`AppendError::WouldBlock`] by `wait`; it can be
    /// appended by a thread that has more time.
    pub fn append_within(
        &self,
        records: &[u8],
        leader_epoch: i32,
        most: usize,
        wait: DiskWait,
    ) -> Result<Appended, AppendError> {
        let batch = self.check(records, most)?;
        let append = |writer: &mut LogWriter| {
            writer.append(
                &self.log,
                &batch.header,
                &batch.bytes,
                leader_epoch,
                batch.now_ms,
                wait,
            )
        };
        self.appending(wait, append)
            .unwrap_or(Err(AppendError::WouldBlock))
    }

    /// Runs `append` with the writer, and wakes the readers that it concerns. `None` if it would block.
    fn appending<T>(&self, wait: DiskWait, append: impl FnOnce(&mut LogWriter) -> T) -> Option<T> {
        let mut writer = match wait {
            DiskWait::Allowed => self.writer.lock(),
            DiskWait::Refused => self.writer.try_lock_for(WRITER_PATIENCE)?,
        };
        let appended = append(&mut writer);
        drop(writer);
        if self.durability != Durability::Ack {
            self.waiters.wake();
        }
        Some(appended)
    }

    /// Begins a new segment if `segment.ms` has passed although nothing is appended; returns whether it did.
    /// `now_ms` is wall time. Accesses no file if nothing is to be done.
    ///
    /// # Errors
    /// The storage refused.
    pub fn idle_roll(&self, now_ms: i64) -> Result<bool, LogError> {
        let settings = self.log.settings.load();
        let is_due = || {
            self.log
                .state
                .lock()
                .segments
                .active
                .should_roll_idle(&settings, now_ms)
        };
        if !is_due() {
            return Ok(false);
        }
        let writer = self.writer.lock();
        self.log.check_writable()?;
        if !is_due() {
            return Ok(false);
        }
        writer.roll(&self.log, now_ms)?;
        drop(writer);
        if self.durability == Durability::Ack {
            self.flush()?;
        }
        Ok(true)
    }

    /// Closes the log in order: everything fsynced, indexes trimmed, producers' states written. Afterwards it
    /// takes neither reads nor writes. A poisoned log is closed without changing its files and returns the
    /// error again, so that the stop does not count as clean.
    ///
    /// # Errors
    /// The first failure; the directory must then be opened as after a crash.
    pub fn close(&self) -> Result<(), LogError> {
        let mut deleted = self.log.deleted.lock();
        let mut writer = self.writer.lock();
        if matches!(self.phase(), Phase::Closed | Phase::Deleted) {
            return Ok(());
        }
        let stored = self.log.store_txn_indexes(&mut deleted);
        let closed = stored.and_then(|()| writer.close(&self.log, self.untouched, &*self.clock));
        self.end(Phase::Closed);
        if closed.is_ok() && self.untouched != Some(self.log.state.lock().extent()) {
            self.remove_note();
        }
        closed
    }

    /// Ends all use of the log because the partition is deleted: waits for the append, the flush and the pass
    /// that are running, then refuses everything. Readers that hold a range keep it. The caller deletes the files.
    pub fn retire(&self) {
        let _deleted = self.log.deleted.lock();
        let _writer = self.writer.lock();
        let _flushing = self.log.flushing.lock();
        self.end(Phase::Deleted);
    }

    fn end(&self, phase: Phase) {
        self.log.state.lock().phase = phase;
        self.log.directory.close();
        self.waiters.wake();
    }

    /// Moves the log start to `offset` (-1: to the high watermark) and returns the log start then. No file is
    /// changed before the next retention pass, but the new start is durable when this returns: it survives a
    /// killed process and a power loss. An offset at or below the log start succeeds and changes nothing.
    ///
    /// # Errors
    /// See [`DeleteRecordsError`]; the log start is unchanged then.
    pub fn delete_records(&self, offset: i64) -> Result<i64, DeleteRecordsError> {
        let policy = self.log.settings.load().cleanup_policy;
        if policy.compact && !policy.delete {
            return Err(DeleteRecordsError::CompactOnly);
        }
        let target = {
            let state = self.log.state.lock();
            state.phase.check_readable(self.directory())?;
            let high_watermark = state.high_watermark;
            let target = if offset == HIGH_WATERMARK {
                high_watermark
            } else {
                offset
            };
            if !(0..=high_watermark).contains(&target) {
                return Err(DeleteRecordsError::OffsetOutOfRange {
                    offset,
                    high_watermark,
                });
            }
            // If retention has moved the start there, a power loss could still undo its renames.
            if target <= state.log_start.min(state.persisted_log_start) {
                return Ok(state.log_start);
            }
            target
        };
        let markers = {
            let mut deleted = self.log.lock_files()?;
            let markers = deleted_markers::find(&self.log, target);
            let old_start = self.log_start();
            deleted_markers::store(&self.log, &mut deleted, old_start, &markers);
            markers
        };
        self.log_starts.persist(self.topic(), self.partition(), target)?;
        let mut writer = self.writer.lock();
        let mut state = self.log.state.lock();
        state.persisted_log_start = state.persisted_log_start.max(target);
        writer.raise_log_start(&mut state, target);
        state.note_deleted_markers(markers);
        let log_start = state.log_start;
        drop(state);
        drop(writer);
        self.waiters.wake();
        Ok(log_start)
    }

    /// The log start that a checkpoint of log starts has to hold: Kafka writes an entry only where the start
    /// lies inside the first segment or after it, because file names imply the others. `persisted` is what is
    /// durable already. It stays while a record deletion is about to move the start there, and is removed
    /// only once a power loss can no longer undo the renames that imply it.
    pub fn log_start_to_checkpoint(&self, persisted: Option<i64>) -> Option<i64> {
        let (first, start) = {
            let state = self.log.state.lock();
            (state.segments.first_base(), state.log_start)
        };
        if start > first || persisted.is_some_and(|persisted| persisted > start) {
            return persisted.max(Some(start));
        }
        persisted.filter(|_| {
            // A pass renames what it removed from memory before it releases this.
            let _renamed = self.log.deleted.lock();
            self.log.directory.sync().is_err()
        })
    }

    /// Finds the bytes from `offset` on: those of one segment within `limit`, beginning with the batch that
    /// holds the offset.
    ///
    /// # Errors
    /// See [`ReadError`]. Reading at the end of the visible records is no error and gives no data.
    pub fn read(
        &self,
        offset: i64,
        limit: ByteLimit,
        isolation: Isolation,
    ) -> Result<FetchedSlice, ReadError> {
        self.log.reading(|reader| reader.read(offset, limit, isolation))
    }

    /// The first record with a timestamp of at least `timestamp` ms that is not below the log start; `None`
    /// if there is none, or none that `isolation` lets a reader see.
    ///
    /// # Errors
    /// See [`ReadError`].
    pub fn offset_for_timestamp(
        &self,
        timestamp: i64,
        isolation: Isolation,
    ) -> Result<Option<FoundOffset>, ReadError> {
        self.log
            .reading(|reader| TimestampLookup(reader).at_or_after(timestamp, isolation))
    }

    /// The first record with the largest timestamp of all; `None` in an empty log, and where all timestamps are
    /// below -1. It may lie below the log start.
    ///
    /// # Errors
    /// See [`ReadError`].
    pub fn max_timestamp(&self, isolation: Isolation) -> Result<Option<FoundOffset>, ReadError> {
        self.log
            .reading(|reader| TimestampLookup(reader).largest(isolation))
    }

    /// The newest epoch not above `epoch`, and where it ended, as the leader of `leader_epoch` answers
    /// OffsetForLeaderEpoch: its own epoch begins at the next offset, even before it has a record. `(-1, -1)` if
    /// nothing is known.
    pub fn end_offset_for_epoch(&self, epoch: i32, leader_epoch: i32) -> (i32, i64) {
        let (mut epochs, log_end) = {
            let state = self.log.state.lock();
            (state.epochs.clone(), state.segments.next_offset())
        };
        if epochs.latest().is_none_or(|latest| latest.epoch < leader_epoch) {
            epochs.assign(leader_epoch, log_end);
        }
        epochs.end_offset_for(epoch, log_end)
    }

    /// The leader epoch at the log start, if the epochs are known that far back; the leader's own if the log
    /// is empty.
    pub fn epoch_at_log_start(&self, leader_epoch: i32) -> Option<i32> {
        let state = self.log.state.lock();
        let bounds = state.bounds();
        match state.epochs.entries().first() {
            None => (bounds.log_start == bounds.log_end).then_some(leader_epoch),
            Some(first) => (first.start_offset <= bounds.log_start).then_some(first.epoch),
        }
    }

    /// Forgets producers that have been idle since `idle_since_ms`, wall time, and have no open transaction;
    /// returns how many.
    pub fn expire_producers(&self, idle_since_ms: i64) -> usize {
        self.writer.lock().producers.expire(idle_since_ms)
    }

    /// Forgets the eighth of its producers that wrote longest ago.
    pub fn forget_oldest_producers(&self) {
        self.writer.lock().producers.forget_oldest();
    }

    /// Gives what the guard sees of a change from `in_force` to `proposed` to `decide`: a copy, so that it
    /// may read files while appends go on.
    pub fn with_guard_view<T>(
        &self,
        in_force: Rules,
        proposed: Proposed,
        decide: impl FnOnce(&PartitionView<'_>) -> T,
    ) -> T {
        let state = self.log.state.lock();
        let (profile, bounds) = (state.segments.profile.clone(), state.bounds());
        let active_since_ms = state.segments.active.first_append_ms;
        let bytes_per_second = state.arrival_rate.bytes_per_second(self.clock.wall_ms());
        drop(state);
        decide(&PartitionView {
            partition: self.partition(),
            profile: &profile,
            log_start: bounds.log_start,
            high_watermark: bounds.high_watermark,
            log_end: bounds.log_end,
            last_stable_offset: bounds.last_stable_offset,
            active_since_ms,
            bytes_per_second,
            in_force,
            proposed,
        })
    }
}
