//! The flushes of this process: how long they take, and how many fail.
//!
//! They are counted where the system is called, for every file alike, so they belong to the process and not to
//! one of its components.
use std::sync::LazyLock;
use std::time::Instant;

use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::MetricConstructor as _;
use prometheus_client::metrics::histogram::Histogram;

use super::metrics::Seconds;

pub(super) static SECONDS: LazyLock<Histogram> = LazyLock::new(|| Seconds.new_metric());
pub(super) static FAILURES: LazyLock<Counter> = LazyLock::new(Counter::default);

/// Runs `flush`, and counts it.
pub fn counted<E>(flush: impl FnOnce() -> Result<(), E>) -> Result<(), E> {
    let began = Instant::now();
    let flushed = flush();
    SECONDS.observe(began.elapsed().as_secs_f64());
    FAILURES.inc_by(u64::from(flushed.is_err()));
    flushed
}
