//! Periodic work: retention passes, removals, and the checks of clock and volume.
pub(crate) mod cleaner;
pub(crate) mod cleaning_limits;
pub mod clock_guard;
pub(crate) mod flushes;
pub mod health;
pub(crate) mod housekeeping;
pub(crate) mod kept_tombstones;
pub mod removals;
pub(crate) mod retention_passes;
