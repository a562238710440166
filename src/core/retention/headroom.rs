//! How long a reader may stop, and how much may arrive, before it loses a record.
use super::plan::PassView;
use super::projected_partition::ExpiryTimes;
use super::rules::Rules;
use crate::keys::{RETENTION_BYTES, RETENTION_MS};
use crate::units::{DAY_MS, scaled};

/// How long readers must be able to stop under an advised value, unless the user names a time: a long weekend, ms.
pub const DEFAULT_OUTAGE_MS: i64 = 3 * DAY_MS;

/// How far a reader is from losing a record under some settings, if nothing changes but the one thing named.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Headroom {
    /// Milliseconds until a pass takes the segment under its position, if no record comes; 0 for now, `None`
    /// for never.
    pub ms: Option<i64>,
    /// Bytes that may arrive before the size rule takes it; 0 for now, `None` for any number.
    pub bytes: Option<i64>,
}

/// Whether a reader with unread records is close to a loss: it has less than a day left, or less than half of the
/// limit by age if that is shorter.
pub fn is_short_headroom(headroom_ms: i64, age_limit_ms: Option<i64>) -> bool {
    headroom_ms < age_limit_ms.map_or(DAY_MS, |limit_ms| DAY_MS.min(limit_ms / 2))
}

/// What a reader with a known position has left on a partition.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct HeadroomLeft {
    /// Under both limits, ms.
    pub ms: Option<i64>,
    /// Under `retention.ms`, and that limit, ms.
    pub by_age: Option<(i64, i64)>,
    /// Under `retention.bytes`, and that limit.
    pub by_size: Option<(i64, i64)>,
}

impl HeadroomLeft {
    /// What `headroom` under `rules` comes to while the log grows by `bytes_per_second`.
    pub fn of(headroom: Headroom, rules: &Rules, bytes_per_second: i64) -> Self {
        // A reader at the end has no record that ages, but the arrivals that fill the log do.
        let of_arrivals_ms = rules.age_limit_ms().filter(|_| headroom.ms.is_none());
        let most_ms = of_arrivals_ms.map_or(i64::MAX, |limit_ms| limit_ms.max(1));
        Self {
            ms: headroom
                .time_left(bytes_per_second)
                .map(|(ms, _)| ms.min(most_ms)),
            by_age: headroom.ms.zip(rules.age_limit_ms()),
            by_size: headroom.bytes.zip(rules.size_limit_bytes()),
        }
    }

    /// Whether it is reported as `HeadroomLow`: it has less than `alert_ms`, and less than a quarter of either
    /// limit. Under a tight limit every reader is always close to the log start.
    pub fn is_low(self, alert_ms: i64) -> bool {
        let mut limits = self.by_age.into_iter().chain(self.by_size);
        self.ms.is_some_and(|ms| ms < alert_ms) && limits.any(|(left, limit)| left < limit / 4 || left == 0)
    }
}

impl Headroom {
    /// How long the reader may stop under both limits while the log grows by `bytes_per_second`, in
    /// milliseconds, and the key of the limit that comes first; `None` for ever.
    pub fn time_left(self, bytes_per_second: i64) -> Option<(i64, &'static str)> {
        let by_size = self.bytes.and_then(|bytes| match bytes {
            0 if self.ms.is_some() => Some(0),
            _ => (bytes_per_second > 0).then(|| bytes.saturating_mul(1_000) / bytes_per_second),
        });
        let by_size = by_size.map(|ms| (ms, RETENTION_BYTES));
        by_size
            .into_iter()
            .chain(self.ms.map(|ms| (ms, RETENTION_MS)))
            .min()
    }
}

impl PassView<'_> {
    /// The headroom of a reader that will next read `position`.
    ///
    /// A reader at the log end has nothing unread that time could take, so only the bytes that may arrive are
    /// bounded.
    pub fn headroom(&self, rules: &Rules, position: i64) -> Headroom {
        let profile = self.profile;
        let position = position.max(self.log_start);
        let size_limit = rules.size_limit_bytes();
        let Some(index) = profile.position_of(position).filter(|_| position < self.log_end) else {
            return Headroom {
                ms: None,
                bytes: size_limit,
            };
        };
        let expires_at = self.expires_at(rules, index);
        let after = profile
            .total_bytes()
            .saturating_sub(profile.bytes_in_first(index + 1));
        Headroom {
            ms: expires_at.map(|at_ms| at_ms.saturating_sub(self.now_ms).max(0)),
            bytes: size_limit.map(|limit| limit.saturating_sub(after).max(0)),
        }
    }

    /// An estimate of the bytes from `offset` on. The records of one segment are taken to be of one size.
    pub fn bytes_from(&self, offset: i64) -> i64 {
        let profile = self.profile;
        let Some(index) = profile.position_of(offset) else {
            return profile.total_bytes();
        };
        let end = profile
            .get(index + 1)
            .map_or(self.log_end, |next| next.base_offset);
        let within = profile.get(index).map_or(0, |segment| {
            let records_from = |offset: i64| profile.gaps.count_outside(offset..end);
            scaled(
                segment.size_bytes,
                records_from(offset),
                records_from(segment.base_offset),
            )
        });
        profile.total_bytes() - profile.bytes_in_first(index + 1) + within
    }

    /// When a pass takes the segment at `index` by age, in milliseconds, if no record comes: `None` for
    /// never, a moment in the past where it only waits for the next pass.
    pub fn expires_at_ms(&self, rules: &Rules, index: usize) -> Option<i64> {
        let by_age = Rules {
            retention_bytes: -1,
            ..*rules
        };
        self.expires_at(&by_age, index)
    }

    fn expires_at(&self, rules: &Rules, index: usize) -> Option<i64> {
        let expires_at = ExpiryTimes::new(self.flushed(), *rules).expires_at(index);
        (expires_at < i64::MAX).then_some(expires_at)
    }

    /// The lowest `retention.ms` under which a pass at this moment takes nothing by age that a reader at
    /// `position` has not read; `None` where it has read all. If the limit in force is higher, it is the
    /// lowest that the guard lets in.
    pub fn lowest_safe_retention_ms(&self, position: i64) -> Option<i64> {
        let index = self
            .profile
            .position_of(position)
            .filter(|_| position < self.log_end)?;
        // The time rule stops at the first segment that is young enough; those below the log start go
        // whatever their age.
        let first = self.profile.closed_ending_by(self.log_start).min(index);
        let latest = self.profile.latest_time_ms(first, index)?;
        Some(self.now_ms.saturating_sub(latest).max(0))
    }
}

#[cfg(test)]
mod tests;
