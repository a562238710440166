//! Clocks, metrics and logging.
pub mod clock;
pub mod exposition;
pub mod flushes;
pub mod logging;
#[cfg(any(test, feature = "test-support"))]
pub mod manual_clock;
pub mod metrics;
pub mod new_losses;
pub mod process;
pub mod series;
