//! Opening a log, after a clean stop or a crash.
pub(crate) mod leftovers;
pub mod load_report;
pub mod log_loader;
pub mod recovery_progress;
pub(crate) mod scan;
pub(crate) mod segment_loader;
