//! What a retention pass over one partition did.
use tidemark_core::retention::{Blocked, Deletion};

/// The outcome of one pass over one partition.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct RetentionOutcome {
    /// Deleted segments, oldest first, with the reason of each.
    pub deleted: Vec<Deletion>,
    pub old_log_start: i64,
    pub new_log_start: i64,
    /// All segments were to be deleted, so an empty one was begun first.
    pub rolled: bool,
    /// The segment whose timestamp in the future stops the time rule.
    pub blocked: Option<Blocked>,
    /// Segments whose `.log` was missing already; they count as deleted.
    pub missing: usize,
}

impl RetentionOutcome {
    /// Offsets that can no longer be read because of this pass.
    pub fn records(&self) -> i64 {
        self.new_log_start.saturating_sub(self.old_log_start)
    }

    /// Bytes of the deleted segments; they become free after `file.delete.delay.ms`.
    pub fn bytes(&self) -> i64 {
        let sizes = self.deleted.iter().map(|deletion| deletion.segment.size_bytes);
        sizes.fold(0, i64::saturating_add)
    }
}

/// What a trim of one partition may take.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct TrimRequest {
    pub older_than_ms: i64,
    /// `readers.headroom`, ms.
    pub headroom_ms: i64,
    /// Every counted reader has read the records below this offset. The log lowers it to its last stable offset.
    pub read_to: i64,
}
