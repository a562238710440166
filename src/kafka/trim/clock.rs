//! Whether the wall clock can be trusted. One that jumps ahead would make young records look old.
use super::memory::TrimTime;

/// How much further than the monotonic clock it may move between two polls, ms.
const TOLERANCE_MS: i64 = 60_000;
/// How long it is doubted unless it comes back, ms.
const HOLD_MS: i64 = 3_600_000;

#[derive(Debug, Default)]
pub struct ClockWatch {
    /// Wall minus monotonic time when it was last trusted, ms.
    trusted_ms: Option<i64>,
    /// The monotonic time at which it was found ahead, ms.
    doubted_since_ms: Option<i64>,
}

impl ClockWatch {
    pub fn observe(&mut self, now: TrimTime) {
        let offset_ms = now.wall_ms.saturating_sub(now.monotonic_ms);
        let is_ahead = self
            .trusted_ms
            .is_some_and(|trusted| offset_ms.saturating_sub(trusted) > TOLERANCE_MS);
        let since_ms = self.doubted_since_ms.unwrap_or(now.monotonic_ms);
        if is_ahead && now.monotonic_ms.saturating_sub(since_ms) < HOLD_MS {
            self.doubted_since_ms = Some(since_ms);
        } else {
            (self.trusted_ms, self.doubted_since_ms) = (Some(offset_ms), None);
        }
    }

    pub fn is_in_doubt(&self) -> bool {
        self.doubted_since_ms.is_some()
    }
}
