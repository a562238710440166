//! Clocks, metrics and logging.
pub mod clock;
pub mod exposition;
pub mod failpoints;
pub mod logging;
#[cfg(test)]
#[path = "../../tests/support/manual_clock.rs"]
#[allow(dead_code, reason = "the tests outside the crate use the rest")]
pub mod manual_clock;
pub mod metrics;
pub mod old_names;
pub mod process;
pub mod series;
pub mod text;
