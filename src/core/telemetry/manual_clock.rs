//! A clock for tests; the crate's own tests include this file as well.
use std::sync::atomic::{AtomicI64, Ordering};
use std::time::Duration;

use crate::telemetry::clock::{Clock, Uptime};

/// A clock that moves only when a test moves it.
#[derive(Debug, Default)]
pub struct ManualClock {
    wall_ms: AtomicI64,
    monotonic_ms: AtomicI64,
    boots: AtomicI64,
    booted_ms: AtomicI64,
}

impl ManualClock {
    /// A clock stopped at `wall_ms`, with monotonic time zero.
    pub fn at(wall_ms: i64) -> Self {
        Self {
            wall_ms: AtomicI64::new(wall_ms),
            ..Self::default()
        }
    }

    /// Moves both clocks on by `ms`.
    pub fn advance_ms(&self, ms: i64) {
        self.wall_ms.fetch_add(ms, Ordering::SeqCst);
        self.monotonic_ms.fetch_add(ms.max(0), Ordering::SeqCst);
    }

    /// Reboots the machine.
    pub fn reboot(&self) {
        self.boots.fetch_add(1, Ordering::SeqCst);
        let now_ms = self.monotonic_ms.load(Ordering::SeqCst);
        self.booted_ms.store(now_ms, Ordering::SeqCst);
    }

    /// Moves the wall clock alone, as a step of the time daemon does.
    pub fn step_wall_ms(&self, ms: i64) {
        self.wall_ms.fetch_add(ms, Ordering::SeqCst);
    }
}

impl Clock for ManualClock {
    fn wall_ms(&self) -> i64 {
        self.wall_ms.load(Ordering::SeqCst)
    }

    fn monotonic(&self) -> Duration {
        Duration::from_millis(u64::try_from(self.monotonic_ms.load(Ordering::SeqCst)).unwrap_or(0))
    }

    fn uptime(&self) -> Option<Uptime> {
        let booted_ms = self.booted_ms.load(Ordering::SeqCst);
        let booted = Duration::from_millis(u64::try_from(booted_ms).unwrap_or(0));
        Some(Uptime {
            boot: format!("boot-{}", self.boots.load(Ordering::SeqCst)),
            elapsed: self.monotonic().saturating_sub(booted),
        })
    }
}
