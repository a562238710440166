//! Retention passes over one partition, and the unlinking of what they deleted.
use std::sync::atomic::Ordering;
use std::time::Duration;

use tidemark_core::retention::{PassView, Plan, Promises, Rules};
use tidemark_core::trim::SegmentTrim;

use super::PartitionLog;
use crate::deleted_markers;
use crate::error::LogError;
use crate::retain::{RetentionOutcome, TrimRequest};
use crate::retention_pass::{PassRules, RetentionPass, plan_trim};

impl PartitionLog {
    /// Gives the log to `read` as a pass at `now_ms` would find it once all appends are flushed. Keep it short:
    /// appends wait.
    pub fn with_pass_view<T>(&self, now_ms: i64, read: impl FnOnce(&PassView<'_>) -> T) -> T {
        read(&self.log.state.lock().pass_view(now_ms).flushed())
    }

    /// What a pass at `now_ms` under `rules` would do. Nothing is changed and no file is accessed.
    pub fn plan(&self, now_ms: i64, rules: &Rules) -> Plan {
        self.with_pass_view(now_ms, |view| view.plan(rules))
    }

    /// What a pass at `now_ms` under the settings in force would do without breaking a promise.
    pub fn plan_keeping(&self, now_ms: i64, promises: &Promises) -> Plan {
        self.log.plan_keeping(now_ms, promises)
    }

    /// Runs one retention pass at wall time `now_ms` under the settings in force. If nothing is to be
    /// deleted, no file is accessed.
    ///
    /// # Errors
    /// The log is closed or deleted. Files that cannot be renamed are no error: they are reported once and
    /// tried again.
    pub fn retain(&self, now_ms: i64) -> Result<RetentionOutcome, LogError> {
        self.retain_keeping(now_ms, &Promises::NONE)
    }

    /// As [`PartitionLog::retain`], keeping `promises`: they are compared with the log as it is when its
    /// segments are deleted.
    ///
    /// # Errors
    /// As [`PartitionLog::retain`].
    pub fn retain_keeping(&self, now_ms: i64, promises: &Promises) -> Result<RetentionOutcome, LogError> {
        self.run_pass(now_ms, PassRules::Kafka(promises))
    }

    /// What [`PartitionLog::trim`] would take. Nothing is changed and no file is accessed.
    pub fn plan_trim(&self, now_ms: i64, request: TrimRequest) -> SegmentTrim {
        plan_trim(&self.log, now_ms, request)
    }

    /// Deletes whole segments from the front that are older than `olderThan` and read, never past the last
    /// stable offset. The outcome lists them as deleted by time: `olderThan` is their age limit.
    ///
    /// # Errors
    /// As [`PartitionLog::retain`].
    pub fn trim(&self, now_ms: i64, request: TrimRequest) -> Result<RetentionOutcome, LogError> {
        self.run_pass(now_ms, PassRules::Trim(request))
    }

    fn run_pass(&self, now_ms: i64, rules: PassRules<'_>) -> Result<RetentionOutcome, LogError> {
        let pass = RetentionPass {
            log: &self.log,
            writer: &self.writer,
            now_ms,
            rules,
        };
        let outcome = pass.run(&*self.clock)?;
        if outcome.records() > 0 {
            self.waiters.wake();
        }
        Ok(outcome)
    }

    /// Whether a pass since the last call had to keep the active segment, because there was no space for the next one.
    pub fn take_lack_of_space(&self) -> bool {
        self.log.lacks_space_to_roll.swap(false, Ordering::Relaxed)
    }

    /// Unlinks the files whose `file.delete.delay.ms` has passed on the monotonic clock and returns how many
    /// files that was. A file that cannot be unlinked is tried again by the next call.
    pub fn unlink_due(&self) -> usize {
        self.unlink_until(self.clock.monotonic())
    }

    /// As [`PartitionLog::unlink_due`], without waiting for any delay: for a disk that is full. Readers keep
    /// the files that they have open.
    pub fn unlink_now(&self) -> usize {
        self.unlink_until(Duration::MAX)
    }

    fn unlink_until(&self, until: Duration) -> usize {
        let mut deleted = self.log.deleted.lock();
        let unlinked = deleted.unlink(self.log.directory.files.as_ref(), until, self.clock.monotonic());
        deleted_markers::store_again(&self.log, &mut deleted);
        unlinked
    }
}
