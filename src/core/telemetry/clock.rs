//! Wall and monotonic clocks.
//!
//! Retention depends on the wall clock and waits by the monotonic one; tests replace both through [`Clock`].
use std::fmt::Debug;
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use crate::failpoints;

/// A source of wall and monotonic time.
pub trait Clock: Debug + Send + Sync + 'static {
    /// Milliseconds since 1970-01-01T00:00:00Z; negative before that.
    fn wall_ms(&self) -> i64;

    /// Time since an arbitrary fixed moment; never goes back.
    fn monotonic(&self) -> Duration;

    /// How long the machine has been up; `None` if it is unknown. Unlike [`Self::monotonic`] it can be
    /// compared over a restart of the process.
    fn uptime(&self) -> Option<Uptime>;
}

/// How long a machine has been up.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Uptime {
    /// Names the boot: another one at every boot, the same for every process and container until the next.
    /// One word.
    pub boot: String,
    /// Time since then, with what the machine slept.
    pub elapsed: Duration,
}

/// The machine's own clocks.
#[derive(Debug, Clone)]
pub struct SystemClock {
    started: Instant,
    /// The time that a test lets pass before this process starts.
    skipped: Duration,
}

impl SystemClock {
    /// A clock whose monotonic time starts at zero now.
    pub fn new() -> Self {
        Self {
            started: Instant::now(),
            skipped: Duration::from_millis(failpoints::number("clock::skipped_ms").unwrap_or(0)),
        }
    }
}

/// A duration in the unit of Kafka's settings, ms.
pub fn millis(duration: Duration) -> i64 {
    i64::try_from(duration.as_millis()).unwrap_or(i64::MAX)
}

/// A moment in ms since 1970, below zero before it.
pub(crate) fn since_epoch_ms(time: SystemTime) -> i64 {
    match time.duration_since(UNIX_EPOCH) {
        Ok(since) => millis(since),
        Err(before) => millis(before.duration()).saturating_neg(),
    }
}

impl Default for SystemClock {
    fn default() -> Self {
        Self::new()
    }
}

impl Clock for SystemClock {
    fn wall_ms(&self) -> i64 {
        since_epoch_ms(SystemTime::now() + self.skipped)
    }

    fn monotonic(&self) -> Duration {
        self.started.elapsed()
    }

    fn uptime(&self) -> Option<Uptime> {
        tidemark_platform::boot_id_and_uptime().map(|(boot, elapsed)| Uptime {
            boot,
            elapsed: elapsed + self.skipped,
        })
    }
}
