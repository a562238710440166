//! When one partition is flushed. [`crate::flush`] says how.
use super::PartitionLog;
use crate::error::LogError;
use crate::flush::flush_state::FlushScope;
use crate::flush::note;
use crate::open_log::Durability;
use crate::phase::Phase;

impl PartitionLog {
    /// Fsyncs everything appended so far and moves the recovery point there.
    ///
    /// # Errors
    /// The storage refused; unless that [passes](LogError::is_passing), a failed fsync poisons the log.
    pub fn flush(&self) -> Result<(), LogError> {
        self.retry_txn_indexes();
        self.flush_to(FlushScope::All, i64::MAX)
    }

    /// Fsyncs closed segments that no flush has covered yet, as Kafka does in the background after a roll.
    /// Accesses no file if there is none.
    ///
    /// # Errors
    /// As [`PartitionLog::flush`].
    pub fn flush_closed(&self) -> Result<(), LogError> {
        self.retry_txn_indexes();
        let done = {
            let state = self.log.state.lock();
            state.flushed.recover_from(&state.segments) >= state.segments.active.base_offset
                || state.phase != Phase::Open
        };
        match done {
            true => Ok(()),
            false => self.flush_to(FlushScope::Closed, i64::MAX),
        }
    }

    /// Waits until everything below `offset` is durable, sharing the fsync with all who wait at the same
    /// time. Under [`Durability::Ack`] readers see the records from then on.
    ///
    /// # Errors
    /// As [`PartitionLog::flush`].
    pub fn commit(&self, offset: i64) -> Result<(), LogError> {
        self.flush_to(FlushScope::All, offset)
    }

    /// Waits until everything below `offset` is durable, and [notes](note) the recovery point.
    pub(crate) fn commit_and_note(&self, offset: i64) -> Result<(), LogError> {
        self.commit(offset)?;
        // The directory of a log that has ended may be another log's.
        let (_flushing, directory) = (self.log.flushing.lock(), &self.log.directory);
        if self.phase() == Phase::Open
            && let Err(error) = note::write(directory.files.as_ref(), &directory.path, self.recovery_point())
        {
            tracing::debug!(%error, "cannot note the flushed offset");
        }
        Ok(())
    }

    /// Removes the note of a log that was closed cleanly. One that stays is still true.
    pub(super) fn remove_note(&self) {
        let (_flushing, directory) = (self.log.flushing.lock(), &self.log.directory);
        let _ = directory.files.unlink(&directory.path.join(note::FLUSHED_OFFSET));
    }

    fn flush_to(&self, scope: FlushScope, wanted: i64) -> Result<(), LogError> {
        let flushed = self.log.flush(scope, wanted, || self.clock.wall_ms());
        // Either readers may see more, or the log is poisoned.
        if self.durability == Durability::Ack || flushed.is_err() {
            self.waiters.wake();
        }
        flushed
    }

    /// Flushes what a killed process left in the page cache, before readers see it. While the disk fails, they get
    /// what is known to be durable.
    pub(super) fn flush_recovered(&self) -> Result<(), LogError> {
        let flushed = self.flush();
        let mut state = self.log.state.lock();
        if state.phase == Phase::Open {
            return flushed;
        }
        state.high_watermark = state.flushed.recovery_point;
        Ok(())
    }

    /// Writes and flushes a small file of the partition, to find out whether the disk takes that again.
    ///
    /// # Errors
    /// It does not, or the log is closed.
    pub fn probe_disk(&self) -> Result<(), LogError> {
        let _files = self.log.lock_files()?;
        self.log.store_epochs()
    }

    /// Everything below this offset is durable.
    pub fn flushed_offset(&self) -> i64 {
        self.log.state.lock().flushed.synced
    }

    /// Whether the log has records that a flush would make durable.
    pub fn has_unflushed(&self) -> bool {
        self.log.state.lock().unflushed() > 0
    }

    /// Whether `flush.ms` asks for a flush at wall time `now_ms`.
    pub fn flush_is_due(&self, now_ms: i64) -> bool {
        let flush_ms = self.log.settings.load().flush_ms;
        let state = self.log.state.lock();
        state.unflushed() > 0 && now_ms.saturating_sub(state.flushed.last_flush_ms) >= flush_ms
    }

    /// Whether [`Durability`] or `flush.messages` asks for a flush before the last append is acknowledged.
    pub fn flush_is_wanted(&self) -> bool {
        let most = self.log.settings.load().flush_messages;
        // Most topics have no such limit: they need no lock.
        self.durability == Durability::Ack || (most < i64::MAX && self.log.state.lock().unflushed() >= most)
    }
}
