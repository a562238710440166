//! Periodic work: retention passes, compaction, flushes, samples of readers, and the check of the volume.
pub(crate) mod cleaner;
pub(crate) mod cleaning_limits;
pub(crate) mod flushes;
pub mod health;
pub(crate) mod housekeeping;
pub(crate) mod kept_tombstones;
pub(crate) mod reader_summaries;
pub(crate) mod retention_passes;
