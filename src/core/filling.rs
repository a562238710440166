//! Whether an engine's volume fills fast.
//!
//! Retention frees whole segments, so free space falls and rises under a steady load, and its trend alone says little.
//! A volume fills only if the limits of the partitions that grow do not end that trend. What they allow follows from
//! the segments, so a restart loses nothing but the first minutes of the trend.
use std::collections::VecDeque;

use crate::contract::Volume;
use crate::retention::{Rules, SegmentProfile};
use crate::units::{HOUR_MS, MINUTE_MS, scaled};

/// How far the forecast looks ahead, and in how many steps.
const AHEAD_MS: i64 = 4 * HOUR_MS;
const STEPS: i64 = 24;
/// How far a trend looks back, at most and at least.
const TREND_MS: i64 = 30 * MINUTE_MS;
const SHORTEST_TREND_MS: i64 = MINUTE_MS;
/// The least time between two readings that are kept, however often the engine is scraped.
const SPACING_MS: i64 = 10_000;
/// Other files count once they have stayed this long. Those of deleted segments stay for a minute by default.
const SETTLED_MS: i64 = 3 * MINUTE_MS;

/// A partition that is written at a steady rate.
#[derive(Debug, Clone, Copy)]
pub struct GrowingLog<'a> {
    pub segments: &'a SegmentProfile,
    pub rules: Rules,
    pub bytes_per_second: i64,
    /// The time between two retention passes.
    pub check_interval_ms: i64,
}

impl GrowingLog<'_> {
    /// The most that it holds in the four hours from `now_ms` on.
    pub fn peak_bytes(&self, now_ms: i64) -> i64 {
        let size = self.segments.total_bytes();
        if self.bytes_per_second <= 0 {
            return size;
        }
        let by_size = self.rules.size_limit_bytes().map(|limit| self.beyond(limit));
        let by_age = self.rules.age_limit_ms().map(|ms| self.peak_by_age(ms, now_ms));
        let unlimited = size.saturating_add(self.arrivals(AHEAD_MS));
        by_size
            .into_iter()
            .chain(by_age)
            .fold(unlimited, i64::min)
            .max(size)
    }

    fn arrivals(&self, ms: i64) -> i64 {
        scaled(self.bytes_per_second, ms, 1_000)
    }

    /// A log outgrows what a limit keeps by a segment, and by what arrives until the next pass.
    fn beyond(&self, kept_bytes: i64) -> i64 {
        let segment = self.rules.segment_bytes.min(self.arrivals(self.rules.segment_ms));
        kept_bytes
            .saturating_add(segment)
            .saturating_add(self.arrivals(self.check_interval_ms))
    }

    /// The size of the steady state, or more while the segments of a busier time are still there.
    fn peak_by_age(&self, limit_ms: i64, now_ms: i64) -> i64 {
        let size_after = |ms: i64| {
            let cut_off_ms = now_ms.saturating_add(ms).saturating_sub(limit_ms);
            let expired = self
                .segments
                .first_reaching(cut_off_ms)
                .unwrap_or(self.segments.len());
            let kept = self.segments.total_bytes() - self.segments.bytes_in_first(expired);
            kept.saturating_add(self.arrivals(ms.min(limit_ms)))
        };
        let sizes = (1..=STEPS).map(|step| size_after(AHEAD_MS * step / STEPS));
        sizes.fold(self.beyond(self.arrivals(limit_ms)), i64::max)
    }
}

/// A volume at one moment.
#[derive(Debug, Clone, Copy)]
pub struct VolumeReading {
    /// Monotonic time.
    pub at_ms: i64,
    pub volume: Volume,
    /// The sum of the sizes of all partitions.
    pub log_bytes: i64,
    /// The sum of their [`GrowingLog::peak_bytes`].
    pub peak_bytes: i64,
}

impl VolumeReading {
    fn used_bytes(&self) -> i64 {
        self.volume.total_bytes.saturating_sub(self.volume.free_bytes)
    }
}

/// The readings of the last half hour.
#[derive(Debug, Default)]
pub struct VolumeTrend(VecDeque<VolumeReading>);

impl VolumeTrend {
    /// Adds a reading, and forgets those that are too old by then.
    pub fn add(&mut self, reading: VolumeReading) {
        let age_ms = |earlier: &VolumeReading| reading.at_ms.saturating_sub(earlier.at_ms);
        self.0.retain(|earlier| age_ms(earlier) <= TREND_MS);
        if self.0.back().is_none_or(|last| age_ms(last) >= SPACING_MS) {
            self.0.push_back(reading);
        }
    }

    /// Whether the volume will be full within four hours, both by its trend and by what the limits allow.
    pub fn is_filling(&self) -> bool {
        let (Some(first), Some(last)) = (self.0.front(), self.0.back()) else {
            return false;
        };
        if last.at_ms.saturating_sub(first.at_ms) < SHORTEST_TREND_MS {
            return false;
        }
        let used = self.forecast(VolumeReading::used_bytes);
        let others = self.forecast(|reading| self.other_bytes(reading.at_ms));
        // A producer that writes in batches has no rate between them.
        let logs = self.0.iter().map(|reading| reading.peak_bytes).fold(0, i64::max);
        used.min(others.saturating_add(logs)) > last.volume.total_bytes
    }

    /// What the files that are no segments took at that time.
    fn other_bytes(&self, at_ms: i64) -> i64 {
        let is_recent = |one: &&VolumeReading| (0..SETTLED_MS).contains(&at_ms.saturating_sub(one.at_ms));
        let recent = self.0.iter().filter(is_recent);
        let bytes = recent.map(|one| one.used_bytes().saturating_sub(one.log_bytes));
        bytes.min().unwrap_or(0)
    }

    /// The last value of a figure, and what it gains in four hours by a linear regression.
    #[allow(
        clippy::cast_precision_loss,
        clippy::cast_possible_truncation,
        reason = "an estimate, and the cast saturates"
    )]
    fn forecast(&self, figure: impl Fn(&VolumeReading) -> i64) -> i64 {
        let last = self.0.back().map_or(0, &figure);
        let mean_ms = self.0.iter().map(|one| one.at_ms as f64).sum::<f64>() / self.0.len() as f64;
        let (mut covariance, mut variance) = (0.0_f64, 0.0_f64);
        for one in &self.0 {
            let ms = one.at_ms as f64 - mean_ms;
            covariance += ms * figure(one).saturating_sub(last) as f64;
            variance += ms * ms;
        }
        let gain = (covariance / variance * AHEAD_MS as f64) as i64;
        last.saturating_add(gain.max(0))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::retention::SegmentFacts;

    const NOW: i64 = 1_000 * HOUR_MS;
    /// What arrives in an hour, at a byte a second.
    const HOURLY: i64 = 3_600;

    /// The peak of a log with one segment of this size that was written just now, and further ones of 100 bytes.
    fn peak(size_bytes: i64, bytes_per_second: i64, retention_ms: i64, retention_bytes: i64) -> i64 {
        let mut segments = SegmentProfile::new();
        segments.push(SegmentFacts {
            base_offset: 0,
            size_bytes,
            largest_timestamp: NOW,
            modified_ms: NOW,
            without_future: None,
        });
        let log = GrowingLog {
            segments: &segments,
            rules: Rules {
                retention_ms,
                retention_bytes,
                segment_bytes: 100,
                ..Rules::default()
            },
            bytes_per_second,
            check_interval_ms: 10_000,
        };
        log.peak_bytes(NOW)
    }

    #[test]
    fn a_log_outgrows_either_limit_by_a_segment_and_a_pass() {
        assert_eq!(peak(50, 1, -1, 1_000), 1_110);
        assert_eq!(peak(50, 1, HOUR_MS, -1), HOURLY + 110);
        assert_eq!(peak(50, 1, HOUR_MS, 1_000), 1_110);
    }

    #[test]
    fn a_limit_that_is_out_of_reach_does_not_count() {
        assert_eq!(peak(50, 0, -1, 1_000), 50);
        assert_eq!(peak(50, 1, -1, -1), 50 + 4 * HOURLY);
        assert_eq!(peak(50, 1, i64::MAX, i64::MAX), 50 + 4 * HOURLY);
        assert_eq!(peak(50, i64::MAX, i64::MAX, -1), i64::MAX);
    }

    #[test]
    fn the_records_of_a_busier_time_count_until_they_expire() {
        assert_eq!(peak(100_000, 1, HOUR_MS, -1), 100_000 + HOURLY);
    }

    /// Adds a reading a minute of a volume of 1,000 bytes, from the bytes of its logs, their peak and its other files.
    fn filling_minutes(minutes: i64, bytes: impl Fn(i64) -> (i64, i64, i64)) -> Vec<i64> {
        let mut trend = VolumeTrend::default();
        Vec::from_iter((0..minutes).filter(|minute| {
            let (log_bytes, peak_bytes, others) = bytes(*minute);
            trend.add(VolumeReading {
                at_ms: minute * MINUTE_MS,
                volume: Volume {
                    total_bytes: 1_000,
                    free_bytes: 1_000 - log_bytes - others,
                },
                log_bytes,
                peak_bytes,
            });
            trend.is_filling()
        }))
    }

    #[test]
    fn it_takes_both_a_trend_and_limits_that_do_not_fit() {
        assert_eq!(
            filling_minutes(4, |minute| (500 + 5 * minute, 1_100, 0)),
            [1, 2, 3]
        );
        assert!(filling_minutes(60, |minute| (500 + 5 * minute, 900, 0)).is_empty());
        assert!(filling_minutes(60, |minute| (500 + minute, 1_100, 0)).is_empty());
    }

    #[test]
    fn a_trend_ends_within_half_an_hour() {
        let filling = filling_minutes(60, |minute| (500 + 5 * minute.min(10), 1_100, 0));
        assert!(filling.contains(&10) && !filling.contains(&40), "{filling:?}");
    }

    #[test]
    fn a_producer_of_batches_fills_it_between_them_too() {
        let batches = |minute: i64| {
            let size = 100 * (minute / 20);
            (size, if minute % 20 < 10 { 2_000 } else { size }, 0)
        };
        let filling = filling_minutes(100, batches);
        assert!((60..100).all(|minute| filling.contains(&minute)), "{filling:?}");
    }

    #[test]
    fn other_files_fill_it_and_those_of_deleted_segments_do_not() {
        assert!(filling_minutes(30, |minute| (100, 100, 400 + 5 * minute)).contains(&29));
        assert!(filling_minutes(30, |minute| (400 + 5 * minute, 800, 300)).contains(&29));
        let deleted = |minute: i64| match minute {
            ..30 => (600 + 5 * minute, 800, 0),
            30 | 31 => (400, 800, 350),
            _ => (400, 800, 0),
        };
        assert!(filling_minutes(60, deleted).is_empty());
    }

    #[test]
    fn frequent_scrapes_take_no_more_memory() {
        let mut trend = VolumeTrend::default();
        for second in 0..7_200 {
            trend.add(VolumeReading {
                at_ms: second * 1_000,
                volume: Volume::default(),
                log_bytes: 0,
                peak_bytes: 0,
            });
        }
        assert!(trend.0.len() <= 181 && !trend.is_filling());
    }
}
