//! How much a partition grows while a stopped reader stands still. The present rate says nothing about a nightly load,
//! so the busiest of the last days in the log counts too.
use crate::units::{DAY_MS, MINUTE_MS, scaled};

/// The periods of the past that are compared. So many days include a weekly load.
pub const PAST_PERIODS: usize = 8;

/// The recent growth of one partition.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct LogGrowth {
    /// The present rate.
    pub bytes_per_second: i64,
    /// The bytes of the busiest of the last [`PAST_PERIODS`] periods.
    pub busiest_bytes: i64,
    /// For how long the age limit in force keeps a segment after the change has closed it, ms; `None` for ever.
    pub kept_ms: Option<i64>,
}

impl LogGrowth {
    /// The length of a period, ms: a day, unless the age limit keeps less.
    pub fn period_ms(&self) -> i64 {
        self.kept_ms.unwrap_or(DAY_MS).clamp(MINUTE_MS, DAY_MS)
    }

    /// The bytes that arrive within `ms`. The load of a period may come at any moment of it.
    pub fn bytes_within(&self, ms: i64) -> i64 {
        let periods = ms.saturating_add(self.period_ms() - 1) / self.period_ms();
        scaled(self.bytes_per_second, ms, 1_000).max(self.busiest_bytes.saturating_mul(periods))
    }

    /// The arrivals of `margin_ms` that count against a new size limit. There are none if the age limit in force deletes
    /// each segment before `limit_bytes` have followed it.
    pub fn bytes_against(&self, limit_bytes: i64, margin_ms: i64) -> i64 {
        match self.kept_ms {
            Some(kept_ms) if self.bytes_within(kept_ms) <= limit_bytes => 0,
            kept_ms => self.bytes_within(margin_ms.min(kept_ms.unwrap_or(margin_ms))),
        }
    }

    /// The present rate, or the average rate of the busiest period if that is higher.
    pub fn expected_bytes_per_second(&self) -> i64 {
        let average = scaled(self.busiest_bytes, 1_000, self.period_ms());
        self.bytes_per_second.max(average)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::units::HOUR_MS;

    const MIB: i64 = 1 << 20;

    fn growth(bytes_per_second: i64, busiest_bytes: i64, kept_ms: Option<i64>) -> LogGrowth {
        LogGrowth {
            bytes_per_second,
            busiest_bytes,
            kept_ms,
        }
    }

    #[test]
    fn the_larger_of_the_present_rate_and_the_busiest_day_counts() {
        let margin_ms = 23 * HOUR_MS;
        assert_eq!(growth(0, 6 * MIB, None).bytes_against(MIB, margin_ms), 6 * MIB);
        assert_eq!(
            growth(1_000, 6 * MIB, None).bytes_against(MIB, margin_ms),
            margin_ms
        );
    }

    #[test]
    fn nothing_counts_against_a_limit_that_the_age_limit_keeps_out_of_reach() {
        let steady = growth(1_000, 0, Some(2 * HOUR_MS));
        assert_eq!(steady.bytes_against(7_200_000, DAY_MS), 0);
        assert_eq!(steady.bytes_against(7_199_999, DAY_MS), 7_200_000);
    }

    #[test]
    fn a_day_and_a_half_can_hold_two_nightly_loads() {
        let nightly = growth(0, 6 * MIB, Some(36 * HOUR_MS));
        assert_eq!(nightly.bytes_against(10 * MIB, DAY_MS), 6 * MIB);
        assert_eq!(nightly.bytes_against(12 * MIB, DAY_MS), 0);
    }
}
