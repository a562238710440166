//! An append in two steps, so that several batches can share the second.
use crate::append::{Appended, DiskWait};
use crate::error::AppendError;
use crate::partition::PartitionLog;
use crate::pipelined::CheckedBatch;

impl PartitionLog {
    /// Checks the one batch that a producer sent, and changes nothing. No more than `most` bytes are
    /// decompressed.
    ///
    /// # Errors
    /// As [`PartitionLog::append_within`].
    pub fn check<'a>(&self, records: &'a [u8], most: usize) -> Result<CheckedBatch<'a>, AppendError> {
        CheckedBatch::new(records, &self.log.settings.load(), self.clock.wall_ms(), most)
    }

    /// Appends batches that this log has checked, as [`PartitionLog::append_within`] would one after the other,
    /// with as few writes as possible. Returns an outcome for each, up to the first that would block.
    pub fn append_all(
        &self,
        batches: &[CheckedBatch<'_>],
        leader_epoch: i32,
        wait: DiskWait,
    ) -> Vec<Result<Appended, AppendError>> {
        self.appending(wait, |writer| {
            writer.append_all(&self.log, batches, leader_epoch, wait)
        })
        .unwrap_or_default()
    }
}
