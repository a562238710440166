//! The segments of one partition on disk, and what is known of them: Kafka's `LocalLog`.
//!
//! It writes, rolls and repairs; [`crate::flush`] has its flushes. What a batch may contain, who wrote it and what retention deletes
//! is decided elsewhere.
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};

use arc_swap::ArcSwap;
use parking_lot::{Mutex, MutexGuard, RwLock};
use tidemark_core::newtypes::{Millis, Offset};
use tidemark_core::retention::{Plan, Promises, Rules};
use tidemark_core::settings::TopicSettings;

use crate::compaction::Cleanable;
use crate::compaction::choice::CleaningChoice;
use crate::error::{LogError, PathContext};
use crate::fs::names::SegmentFile;
use crate::fs::partition_directory::PartitionDirectory;
use crate::index::txn_index::AbortedTxn;
use crate::index::{index_file, txn_index};
use crate::log_state::LogState;
use crate::read::log_reader::LogReader;
use crate::record::stamped_batch::StampedBatch;
use crate::recovery::scan;
use crate::segment::active_segment::{ActiveSegment, FirstTimestamp, SegmentLimits};
use crate::segment::batch_file;
use crate::segment::damage::DamagedRange;
use crate::segment::deleted_files::DeletedFiles;
use crate::segment::segment_view::SegmentView;

/// Whether a start finds the segment that a roll begins. See [`crate::flush`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum NewSegment {
    Confirmed,
    /// Only after the next flush.
    Provisional,
}

/// The files of a partition and their state. The order of the locks is that of [`crate::partition`].
#[derive(Debug)]
pub(crate) struct LocalLog {
    pub directory: PartitionDirectory,
    pub settings: ArcSwap<TopicSettings>,
    /// Held during a cleaning; only another cleaning waits for it.
    pub cleaning: Mutex<()>,
    /// Held by whatever renames or replaces files of closed segments.
    pub deleted: Mutex<DeletedFiles>,
    /// Shared during a search, so that the files of a segment are those that it knows the size of; exclusive
    /// while a cleaned segment takes the place of others.
    pub replacing: RwLock<()>,
    /// Held during a flush: those who wait for it find their bytes flushed.
    pub flushing: Mutex<()>,
    /// Held while the checkpoint of the leader epochs is replaced.
    pub storing_epochs: Mutex<()>,
    pub state: Mutex<LogState>,
    /// Indexes that were rebuilt because a read found them wrong.
    rebuilt_indexes: AtomicUsize,
    /// Set when a pass keeps the active segment because there is no space for the next one.
    pub lacks_space_to_roll: AtomicBool,
}

impl LocalLog {
    pub fn new(directory: PartitionDirectory, settings: Arc<TopicSettings>, state: LogState) -> Self {
        Self {
            directory,
            settings: ArcSwap::new(settings),
            cleaning: Mutex::default(),
            deleted: Mutex::default(),
            replacing: RwLock::default(),
            flushing: Mutex::default(),
            storing_epochs: Mutex::default(),
            state: Mutex::new(state),
            rebuilt_indexes: AtomicUsize::new(0),
            lacks_space_to_roll: AtomicBool::new(false),
        }
    }

    /// Refuses writes once the log is poisoned, closed or deleted.
    pub fn check_writable(&self) -> Result<(), LogError> {
        self.state.lock().phase.check_writable(&self.directory.path)
    }

    /// Runs a search, during which no segment is replaced. Searches must not be nested.
    pub fn reading<T>(&self, search: impl FnOnce(LogReader<'_>) -> T) -> T {
        let _shared = self.replacing.read();
        search(LogReader(self))
    }

    /// The lock under which files are created and removed by name, unless the log is closed or deleted: its
    /// directory may be another log's by then.
    pub fn lock_files(&self) -> Result<MutexGuard<'_, DeletedFiles>, LogError> {
        let deleted = self.deleted.lock();
        self.state.lock().phase.check_readable(&self.directory.path)?;
        Ok(deleted)
    }

    /// What a cleaning at wall time `now_ms` would cover; it is due by the dirty ratio alone.
    pub fn cleanable(
        &self,
        settings: &TopicSettings,
        now_ms: i64,
        checkpoint: Option<i64>,
        stop_before: i64,
    ) -> Cleanable {
        let state = self.state.lock();
        let choice = CleaningChoice {
            profile: &state.segments.profile,
            bounds: state.bounds(),
            settings,
            checkpoint,
            stop_before: stop_before.min(self.last_confirmed_offset()),
            now_ms,
        };
        choice.cleanable()
    }

    /// An offset in the last segment that a start would find, if a provisional one follows; else `i64::MAX`.
    pub fn last_confirmed_offset(&self) -> i64 {
        let provisional = self.directory.provisional_segments();
        provisional
            .first()
            .map_or(i64::MAX, |base_offset| base_offset - 1)
    }

    /// What a retention pass at wall time `now_ms` under the settings in force would do without breaking a
    /// promise.
    pub fn plan_keeping(&self, now_ms: i64, promises: &Promises) -> Plan {
        let rules = Rules::from(self.settings.load().as_ref());
        let state = self.state.lock();
        state.pass_view(now_ms).plan_keeping(&rules, promises)
    }

    /// Writes batches at the end of the active segment; each becomes part of the log with [`LogState::append`].
    /// What a failed write leaves after the end is cut off. If that fails too, the next append writes over
    /// it, and a close or a recovery cuts it off.
    pub fn write(&self, batches: &[StampedBatch<'_>]) -> Result<(), LogError> {
        let (base_offset, position) = {
            let active = &self.state.lock().segments.active;
            (active.base_offset, active.size)
        };
        let file = self.directory.writer(base_offset, SegmentFile::Log)?;
        let Err(error) = StampedBatch::write_all(batches, file.as_ref(), position) else {
            return Ok(());
        };
        if let Err(error) = file.set_len(position) {
            tracing::warn!(topic = self.directory.topic, partition = self.directory.partition, %error,
                "cannot truncate a failed write; the next write overwrites it");
        }
        // Also where it was cut off: that is not durable yet.
        self.state.lock().segments.active.trim_needed = true;
        Err(self
            .directory
            .error("write", base_offset, SegmentFile::Log, error))
    }

    /// Closes the active segment and begins a new one at the log end. An empty active segment begins again in
    /// place. `before` is called with the new base offset as soon as the old segment is closed.
    ///
    /// The new files come first: if one of them cannot be created, the old segment stays the active one,
    /// complete.
    pub fn roll(&self, now_ms: i64, kind: NewSegment, before: impl FnOnce(i64)) -> Result<(), LogError> {
        let settings = self.settings.load();
        let (old_base, empty, new_base) = {
            let segments = &self.state.lock().segments;
            (
                segments.active.base_offset,
                segments.active.size == 0,
                segments.next_base(),
            )
        };
        let in_place = old_base == new_base;
        if in_place && !empty {
            // Impossible: a segment with bytes has offsets. An error is better than overwriting it.
            return Err(LogError::malformed(
                &self.directory.path,
                "the active segment has bytes and no offsets",
            ));
        }
        let created = match kind {
            NewSegment::Provisional if !in_place => {
                self.directory.create_provisional_segment(new_base, &settings)
            }
            _ => self.directory.create_segment(new_base, &settings),
        };
        let closed = created.and_then(|()| match in_place {
            true => Ok(()),
            false => self.state.lock().segments.active.close(&self.directory),
        });
        if let Err(error) = closed {
            if !in_place && let Err(error) = self.directory.remove_segment(new_base) {
                tracing::warn!(%error, "cannot remove a segment whose creation failed; the next append rolls again");
                self.state.lock().segments.active.must_roll = true;
            }
            return Err(error);
        }
        let mut active = ActiveSegment::new(Offset(new_base), Millis(now_ms), SegmentLimits::new(&settings));
        active.trim_needed = settings.preallocate;
        if !in_place {
            before(new_base);
        }
        let mut state = self.state.lock();
        state.segments.begin(active);
        state.flushed.directory_dirty |= !in_place;
        Ok(())
    }

    /// Reads the timestamp from which the age of the active segment counts, when it is first needed after a
    /// start.
    pub fn read_first_timestamp(&self) -> Result<(), LogError> {
        let (base_offset, size) = {
            let active = &self.state.lock().segments.active;
            if active.first_timestamp != FirstTimestamp::Unread {
                return Ok(());
            }
            (active.base_offset, active.size)
        };
        let file = self.directory.reader(base_offset, SegmentFile::Log)?;
        // If the first batch cannot be read, the wall clock counts.
        let first = match batch_file::batches_in(file.as_ref(), 0..size).next() {
            Some(Ok(batch)) => batch.header.max_timestamp,
            Some(Err(_)) | None => -1,
        };
        self.state.lock().segments.active.first_timestamp = FirstTimestamp::Known(first);
        Ok(())
    }

    /// Writes the transaction indexes that are in memory only, or makes the deletion of their segments durable.
    /// The caller holds the writer.
    pub fn store_txn_indexes(&self, deleted: &mut DeletedFiles) -> Result<(), LogError> {
        let files = self.directory.files.as_ref();
        loop {
            let Some((base_offset, entries)) = self.state.lock().segments.txn_indexes.first_in_memory()
            else {
                return Ok(());
            };
            self.check_writable()?;
            let stored: &[AbortedTxn] = if LogReader(self).is_deleted(base_offset) {
                deleted.unlink_unrenamed(files)?;
                self.directory.sync()?;
                &[]
            } else {
                let path = self.directory.segment_path(base_offset, SegmentFile::TxnIndex);
                txn_index::store(files, &path, &entries)?;
                entries.as_slice()
            };
            let mut state = self.state.lock();
            state.segments.txn_indexes.set_stored(base_offset, stored);
        }
    }

    /// Rebuilds the offset index of a closed segment because a read found it wrong. Reading is slower if that
    /// fails, or while another repair or a retention pass runs.
    pub fn rebuild_index(&self, segment: &SegmentView) {
        if segment.active {
            return;
        }
        let Some(_repairing) = self.deleted.try_lock() else {
            return;
        };
        let path = self
            .directory
            .segment_path(segment.base_offset, SegmentFile::OffsetIndex);
        let interval = self.settings.load().index_interval_bytes;
        let written = self
            .directory
            .reader(segment.base_offset, SegmentFile::Log)
            .and_then(|file| {
                scan::segment(file.as_ref(), segment.extent(), interval, false, |_| Ok(())).at("read", &path)
            })
            .and_then(|scanned| {
                let bytes = index_file::encode_all(segment.base_offset, &scanned.offset_entries);
                index_file::write(self.directory.files.as_ref(), &path, &bytes, true)
            });
        self.directory.close_segment(segment.base_offset);
        match written {
            Ok(()) => {
                self.rebuilt_indexes.fetch_add(1, Ordering::Relaxed);
                tracing::warn!(path = %path.display(), "offset index was wrong and has been rebuilt");
            }
            Err(error) => {
                tracing::warn!(path = %path.display(), %error, "cannot rebuild a wrong offset index")
            }
        }
    }

    /// Indexes rebuilt since the log was opened.
    pub fn rebuilt_indexes(&self) -> usize {
        self.rebuilt_indexes.load(Ordering::Relaxed)
    }

    /// Reports a range that cannot be read, and remembers it, also over restarts.
    pub fn add_damage(&self, range: DamagedRange) {
        range.report(&self.directory.topic, self.directory.partition);
        let damage = {
            let mut state = self.state.lock();
            state.segments.damage.add(range);
            state.segments.damage.clone()
        };
        damage.store(self.directory.files.as_ref(), &self.directory.path);
    }
}
