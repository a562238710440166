//! Whether the wall clock can be trusted. One that jumps ahead would make young records look old.
use super::memory::TrimTime;

/// How much further than the monotonic clock it may move between two polls, ms.
const TOLERANCE_MS: i64 = 60_000;
/// How long it is doubted unless it comes back, ms.
const HOLD_MS: i64 = 3_600_000;

/// Whether a time that the wall clock showed earlier was ahead, now that it shows `now_ms`.
pub(crate) fn was_ahead(earlier_ms: i64, now_ms: i64) -> bool {
    earlier_ms.saturating_sub(now_ms) > TOLERANCE_MS
}

#[derive(Debug, Default)]
pub struct ClockWatch {
    /// Wall minus monotonic time when it was last trusted, ms.
    trusted_ms: Option<i64>,
    /// The monotonic time at which it was found ahead, ms.
    doubted_since_ms: Option<i64>,
    /// The wall time at which the doubt ends, ms. It is what an earlier process can pass on.
    doubted_until_ms: Option<i64>,
    /// How often it has jumped ahead.
    jumps: u64,
}

/// A time during which the clock was trusted without a break. What was decided in another one may have gone by a wrong time.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct TrustedPeriod(u64);

impl ClockWatch {
    pub fn observe(&mut self, now: TrimTime) {
        let offset_ms = now.wall_ms.saturating_sub(now.monotonic_ms);
        let is_ahead = self
            .trusted_ms
            .is_some_and(|trusted| offset_ms.saturating_sub(trusted) > TOLERANCE_MS);
        let since_ms = self.doubted_since_ms.unwrap_or(now.monotonic_ms);
        if is_ahead && now.monotonic_ms.saturating_sub(since_ms) < HOLD_MS {
            if self.doubted_since_ms.replace(since_ms).is_none() {
                self.doubted_until_ms = Some(now.wall_ms.saturating_add(HOLD_MS));
                self.jumps += 1;
            }
            return;
        }
        self.trusted_ms = Some(offset_ms);
        let has_ended = self.doubted_since_ms.take().is_some();
        // A clock that shows an earlier time than at the jump is back.
        let lasts =
            |until_ms: &i64| (1..=HOLD_MS + TOLERANCE_MS).contains(&until_ms.saturating_sub(now.wall_ms));
        self.doubted_until_ms = self
            .doubted_until_ms
            .filter(|until_ms| !has_ended && lasts(until_ms));
    }

    /// Trusts the clock as it is `now`.
    pub fn confirm(&mut self, now: TrimTime) {
        *self = Self {
            jumps: self.jumps,
            ..Self::default()
        };
        self.observe(now);
    }

    /// `None` while the clock is in doubt.
    pub(crate) fn trusted_period(&self) -> Option<TrustedPeriod> {
        self.doubted_until_ms
            .is_none()
            .then_some(TrustedPeriod(self.jumps))
    }

    /// Goes on with the doubt of an earlier process.
    pub fn restore(&mut self, until_ms: i64) {
        self.doubted_until_ms = self.doubted_until_ms.or(Some(until_ms));
    }

    /// The wall time until which the clock is in doubt, if it is, ms.
    pub(crate) fn doubted_until_ms(&self) -> Option<i64> {
        self.doubted_until_ms
    }
}
