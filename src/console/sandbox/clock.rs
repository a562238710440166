//! The manual clock of the sandbox.
use std::sync::atomic::{AtomicI64, Ordering};
use std::time::Duration;

use tidemark_core::telemetry::clock::{Clock, SystemClock, Uptime};

/// Does not advance between two clicks. Wall and monotonic time move together, so the engine sees no clock
/// jump.
#[derive(Debug)]
pub(super) struct SandboxClock(AtomicI64);

impl SandboxClock {
    /// Starts at the present time.
    pub fn now() -> Self {
        Self(SystemClock::new().wall_ms().into())
    }

    pub fn advance(&self, ms: i64) {
        self.0.fetch_add(ms, Ordering::SeqCst);
    }
}

impl Clock for SandboxClock {
    fn wall_ms(&self) -> i64 {
        self.0.load(Ordering::SeqCst)
    }

    fn monotonic(&self) -> Duration {
        Duration::from_millis(self.wall_ms().unsigned_abs())
    }

    fn uptime(&self) -> Option<Uptime> {
        None
    }
}
