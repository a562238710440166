//! The settings that decide what a pass deletes.
use crate::settings::TopicSettings;

/// One partition's retention settings, resolved: no unit, no default and no override left to look up.
///
/// `Default` is Kafka's: `cleanup.policy=delete`, seven days, no size limit, weekly segments of one GiB.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct Rules {
    /// Whether `cleanup.policy` contains `delete`. Without it neither age nor size deletes anything.
    pub delete: bool,
    /// `retention.ms` in milliseconds; negative is no limit, 0 is a limit.
    pub retention_ms: i64,
    /// `retention.bytes` per partition; negative is no limit, 0 is a limit.
    pub retention_bytes: i64,
    /// `segment.ms` in milliseconds: the age at which the active segment is closed.
    pub segment_ms: i64,
    /// `segment.bytes`: the size at which the active segment is closed.
    pub segment_bytes: i64,
    /// `tidemark.ignore.timestamps.ahead.ms`: timestamps further ahead of now than this do not count for a
    /// segment's age; negative is off.
    pub ignore_ahead_ms: i64,
}

/// Whether `after` is the tighter limit; `None` is no limit.
pub fn is_lower(after: Option<i64>, before: Option<i64>) -> bool {
    after.is_some_and(|after| before.is_none_or(|before| after < before))
}

/// Whether a limit by age says that the past is wanted. People spell "for ever" as -1, as the largest number, or as
/// some years.
pub(crate) fn is_for_ever(age_limit_ms: Option<i64>) -> bool {
    age_limit_ms.is_none_or(|ms| ms >= 365 * crate::units::DAY_MS)
}

impl Default for Rules {
    fn default() -> Self {
        Self::from(&TopicSettings::default())
    }
}

impl From<&TopicSettings> for Rules {
    fn from(settings: &TopicSettings) -> Self {
        Self {
            delete: settings.cleanup_policy.delete,
            retention_ms: settings.retention_ms,
            retention_bytes: settings.retention_bytes,
            segment_ms: settings.effective_segment_ms(),
            segment_bytes: settings.segment_bytes,
            ignore_ahead_ms: settings.ignore_timestamps_ahead_ms,
        }
    }
}

impl Rules {
    /// Rules that delete nothing by age or size.
    pub fn unlimited() -> Self {
        Self {
            retention_ms: -1,
            retention_bytes: -1,
            ..Self::default()
        }
    }

    /// The age limit in milliseconds where one is in effect.
    pub fn age_limit_ms(&self) -> Option<i64> {
        (self.delete && self.retention_ms >= 0).then_some(self.retention_ms)
    }

    /// The size limit in bytes where one is in effect.
    pub fn size_limit_bytes(&self) -> Option<i64> {
        (self.delete && self.retention_bytes >= 0).then_some(self.retention_bytes)
    }

    /// Whether `new` deletes anything sooner than these rules on some log, now or later.
    pub fn is_lowered_by(&self, new: &Self) -> bool {
        let shorter = |old, new| is_lower(new, old);
        let (by_age, by_size) = (new.age_limit_ms(), new.size_limit_bytes());
        // Segments that close sooner are deleted sooner, where any are deleted.
        let rolls_sooner = new.rolls_sooner_than(self);
        shorter(self.age_limit_ms(), by_age)
            || shorter(self.size_limit_bytes(), by_size)
            || by_age.is_some() && shorter(self.ignored_ahead_ms(), new.ignored_ahead_ms())
            || by_age.or(by_size).is_some() && rolls_sooner
    }

    /// Whether segments close sooner under these rules.
    pub fn rolls_sooner_than(&self, other: &Self) -> bool {
        self.segment_ms < other.segment_ms || self.segment_bytes < other.segment_bytes
    }

    /// For how long the age limit keeps a segment after `new` has closed it, ms. These rules may go on appending to it.
    pub(crate) fn keeps_closed_ms(&self, new: &Self) -> Option<i64> {
        let open_ms = if new.rolls_sooner_than(self) {
            self.segment_ms
        } else {
            0
        };
        Some(self.age_limit_ms()?.saturating_add(open_ms))
    }

    /// Whether these rules keep records for ever, and `new` ends that or adds a limit by size.
    pub fn is_first_limited_by(&self, new: &Self) -> bool {
        let adds_size = self.size_limit_bytes().is_none() && new.size_limit_bytes().is_some();
        is_for_ever(self.age_limit_ms()) && (is_lower(new.age_limit_ms(), self.age_limit_ms()) || adds_size)
    }

    /// These rules for the present records once `bytes` more have arrived: the size limit is that much lower
    /// for them. At most half of it, so that a limit that the partition fills within the headroom can be met
    /// by readers that keep up.
    pub(crate) fn after_arrivals(self, bytes: i64) -> Self {
        match self.size_limit_bytes() {
            Some(limit) => Self {
                retention_bytes: limit.saturating_sub(bytes.clamp(0, limit / 2)),
                ..self
            },
            None => self,
        }
    }

    /// How far ahead of now a timestamp may lie and still count, where there is such a bound.
    pub fn ignored_ahead_ms(&self) -> Option<i64> {
        (self.ignore_ahead_ms >= 0).then_some(self.ignore_ahead_ms)
    }

    /// Whether a timestamp is so far ahead of `now_ms` that it does not count.
    pub fn ignores(&self, timestamp: i64, now_ms: i64) -> bool {
        self.ignored_ahead_ms()
            .is_some_and(|ahead| timestamp > now_ms.saturating_add(ahead))
    }

    /// Whether something last written at `time_ms` is older than the age limit: strictly, as in Kafka's
    /// `UnifiedLog.deleteRetentionMsBreachedSegments`. Never, where there is no age limit.
    pub fn is_expired(&self, time_ms: i64, now_ms: i64) -> bool {
        self.age_limit_ms()
            .is_some_and(|limit| now_ms.saturating_sub(time_ms) > limit)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_default_is_kafkas_default() {
        assert_eq!(Rules::from(&TopicSettings::default()), Rules::default());
    }

    #[test]
    fn without_the_delete_policy_there_is_no_limit() {
        let rules = Rules {
            delete: false,
            retention_ms: 0,
            retention_bytes: 0,
            ..Rules::default()
        };
        assert_eq!(
            (
                rules.age_limit_ms(),
                rules.size_limit_bytes(),
                rules.is_expired(0, i64::MAX)
            ),
            (None, None, false)
        );
    }
}
