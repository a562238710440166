//! What the records that arrive within the safety margin do to the size limits of a partition.
use super::{CheckPeriod, PartitionView, Proposed};
use crate::growth::{LogGrowth, PAST_PERIODS};
use crate::retention::activity::STOPPED_MARGIN_MS;
use crate::retention::profile::CLOCK_TOLERANCE_MS;
use crate::retention::rules::{Rules, is_lower};
use crate::units::scaled;

impl PartitionView<'_> {
    /// The rules in force and the proposed ones, as they act on the present records at the end of `period`. A deletion
    /// proposes those in force.
    ///
    /// Over the margin of a stopped reader, the whole growth counts against a lower size limit. None counts against the
    /// limit in force, which is the later one to take each record.
    pub(super) fn checked_rules(&self, period: CheckPeriod) -> (Rules, Rules) {
        let proposed = match self.proposed {
            Proposed::Rules(rules) => rules,
            Proposed::DeleteRecords(_) | Proposed::DeleteTopic => self.in_force,
        };
        let limit = proposed.size_limit_bytes().filter(|limit| {
            period.headroom_ms >= STOPPED_MARGIN_MS
                && is_lower(Some(*limit), self.in_force.size_limit_bytes())
        });
        let Some(limit) = limit else {
            let seconds = period.headroom_ms.max(0) / 1_000;
            let bytes = self.bytes_per_second.max(0).saturating_mul(seconds);
            return (
                self.in_force.after_arrivals(bytes),
                proposed.after_arrivals(bytes),
            );
        };
        let bytes = self
            .growth(&proposed, period.now_ms)
            .bytes_against(limit, period.headroom_ms);
        // Only a limit of 0 takes the active segment, and only what follows that segment counts against it.
        let takes_active = bytes.saturating_sub(self.room_in_active(&proposed, period)) >= limit;
        let least = i64::from(limit > 0 && !takes_active);
        let lowered = Rules {
            retention_bytes: limit.saturating_sub(bytes).max(least),
            ..proposed
        };
        (self.in_force, lowered)
    }

    /// The partition as if it grew steadily by what a day is expected to bring.
    #[must_use]
    pub fn at_daily_rate(&self, now_ms: i64) -> Self {
        Self {
            bytes_per_second: self.growth(&self.in_force, now_ms).expected_bytes_per_second(),
            ..*self
        }
    }

    /// The bytes that the active segment takes for certain within `period`.
    fn room_in_active(&self, rules: &Rules, period: CheckPeriod) -> i64 {
        let since_ms = self.active_since_ms.unwrap_or(period.now_ms);
        if since_ms.saturating_add(rules.segment_ms) <= period.end_ms() {
            return 0;
        }
        let size = self.profile.active().map_or(0, |active| active.size_bytes);
        rules.segment_bytes.saturating_sub(size).max(0)
    }

    /// How the partition has grown, for a change to the `proposed` rules.
    fn growth(&self, proposed: &Rules, now_ms: i64) -> LogGrowth {
        // No age limit deletes a segment with a timestamp of the future, or any segment after it.
        let future_ms = now_ms.saturating_add(CLOCK_TOLERANCE_MS);
        let is_in_time = self.profile.first_reaching(future_ms).is_none();
        let growth = LogGrowth {
            bytes_per_second: self.bytes_per_second.max(0),
            busiest_bytes: 0,
            kept_ms: self.in_force.keeps_closed_ms(proposed).filter(|_| is_in_time),
        };
        LogGrowth {
            busiest_bytes: self.busiest_bytes(growth.period_ms(), now_ms),
            ..growth
        }
    }

    /// An estimate of the bytes of the busiest of the last periods. Each segment is taken to have grown evenly.
    fn busiest_bytes(&self, period_ms: i64, now_ms: i64) -> i64 {
        let profile = self.profile;
        let age_ms = |time_ms: i64| now_ms.saturating_sub(time_ms).max(0);
        let oldest_ms = now_ms.saturating_sub(period_ms.saturating_mul(PAST_PERIODS as i64));
        let first = profile.first_reaching(oldest_ms).unwrap_or(profile.len());
        let mut periods = [0_i64; PAST_PERIODS];
        for (index, segment) in profile.iter().enumerate().skip(first) {
            let previous = index.checked_sub(1).and_then(|index| profile.get(index));
            let begun_ms = [
                Some(segment.time_ms().saturating_sub(self.in_force.segment_ms)),
                previous.map(|previous| previous.time_ms()),
                self.active_since_ms.filter(|_| index + 1 == profile.len()),
            ];
            let youngest = age_ms(segment.time_ms());
            let oldest = begun_ms.into_iter().flatten().max().map_or(0, age_ms);
            let oldest = oldest.max(youngest.saturating_add(1));
            for (number, bytes) in (0..).zip(&mut periods) {
                let overlap_ms = oldest.min((number + 1) * period_ms) - youngest.max(number * period_ms);
                *bytes =
                    bytes.saturating_add(scaled(segment.size_bytes, overlap_ms.max(0), oldest - youngest));
            }
        }
        periods.into_iter().max().unwrap_or(0)
    }
}
