//! The result of opening a log, for statuses and metrics.
use crate::segment::damage::DamagedRange;

/// What opening a log found and did.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct LoadReport {
    /// Segments that were read from end to end.
    pub recovered_segments: usize,
    /// Bytes cut off the ends of segments.
    pub truncated_bytes: i64,
    /// Segments whose indexes were rebuilt.
    pub rebuilt_indexes: usize,
    /// Leftover files that were removed or put in place.
    pub tidied_files: usize,
    /// Ranges that cannot be read.
    pub damage: Vec<DamagedRange>,
    /// Offsets that were on disk and are lost with the end of the log: from the first up to this one.
    pub lost_end: Option<(i64, i64)>,
    /// The recorded log start and the end of the files, if these were removed because they were all below it.
    pub emptied: Option<(i64, i64)>,
    /// Files that are named like segments and cannot be any.
    pub left_alone: Vec<String>,
}
