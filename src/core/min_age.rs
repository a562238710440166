//! `spec.minAge`: records stay at least this long, wherever the readers are. These are the pure rules that the engine
//! and Kafka clusters share; each finds the young records in its own way.
use std::fmt;

use crate::contract::NotApplied;
use crate::keys::{CLEANUP_POLICY, RETENTION_MS};
use crate::reason::Reason;
use crate::retention::is_lower;
use crate::settings::CleanupPolicy;
use crate::units::{about_duration_ms, show_bytes, show_duration_ms};

/// The ages from which the settings of a partition delete records, ms.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct AgeLimits {
    /// `retention.ms`, where it limits anything.
    pub retention_ms: Option<i64>,
    /// `min.compaction.lag.ms`, where the partition is compacted.
    pub compaction_lag_ms: Option<i64>,
}

/// How a change would delete a record that is younger than `minAge`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum MinAgeBreach {
    Retention,
    Compaction,
    /// By the size limit, `DeleteRecords` or the deletion of the topic.
    Records {
        partition: i32,
    },
}

impl MinAgeBreach {
    /// By the settings alone, because a limit by age also takes the records that are still to come. A raise that
    /// stays below `minAge` is no breach.
    pub fn of_limits(min_age_ms: i64, before: AgeLimits, after: AgeLimits) -> Option<Self> {
        let breaks = |before, after| is_lower(after, before) && is_lower(after, Some(min_age_ms));
        if breaks(before.retention_ms, after.retention_ms) {
            return Some(Self::Retention);
        }
        breaks(before.compaction_lag_ms, after.compaction_lag_ms).then_some(Self::Compaction)
    }
}

/// Why a topic whose `retention.ms` is in force does not keep its `minAge`, if it does not.
pub fn below_min_age(min_age_ms: Option<i64>, retention_ms: Option<i64>) -> Option<NotApplied> {
    let (min_age_ms, retention_ms) = min_age_ms
        .zip(retention_ms)
        .filter(|(least, limit)| limit < least)?;
    let cut = MinAgeCut::ByAge {
        retention_ms,
        min_age_ms,
    };
    Some(NotApplied::new(Reason::BelowMinAge, cut.to_string()))
}

/// Why the first of so many `partitions` does not keep its `minAge`, given the `value` of a setting on each. The message names
/// the partition unless they are all alike.
pub fn below_min_age_on<'a>(
    min_age_ms: Option<i64>,
    partitions: i32,
    value: impl Fn(i32, &str) -> Option<&'a str>,
) -> Option<NotApplied> {
    let retention_ms = |partition: i32| {
        // The engine leaves Kafka's default out of what is in force.
        let policy = value(partition, CLEANUP_POLICY).unwrap_or("delete");
        CleanupPolicy::parse(policy).limit(value(partition, RETENTION_MS)?.parse().ok()?)
    };
    let limits = Vec::from_iter(min_age_ms.map(|_| 0..partitions.max(1))?.map(retention_ms));
    let (partition, mut below) = (0..)
        .zip(&limits)
        .find_map(|(partition, ms)| Some((partition, below_min_age(min_age_ms, *ms)?)))?;
    if limits.iter().any(|ms| *ms != limits[0]) {
        below.message.insert_str(0, &format!("partition {partition}: "));
    }
    Some(below)
}

/// How the limits in force delete records that are younger than `minAge`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum MinAgeCut {
    ByAge { retention_ms: i64, min_age_ms: i64 },
    BySize { retention_bytes: i64, min_age_ms: i64 },
}

impl MinAgeCut {
    /// What is so, without figures that change.
    pub fn finding(self) -> String {
        match self {
            Self::ByAge {
                retention_ms,
                min_age_ms,
            } => format!(
                "retention.ms {} is below minAge {}",
                show_duration_ms(retention_ms),
                show_duration_ms(min_age_ms)
            ),
            Self::BySize {
                retention_bytes,
                min_age_ms,
            } => format!(
                "retention.bytes {} holds less than the {} of minAge",
                show_bytes(retention_bytes),
                about_duration_ms(min_age_ms)
            ),
        }
    }

    pub fn next_step(self) -> &'static str {
        match self {
            Self::ByAge { .. } => "raise retention.ms, or lower minAge",
            Self::BySize { .. } => "raise retention.bytes, or lower minAge",
        }
    }
}

impl fmt::Display for MinAgeCut {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}; {}", self.finding(), self.next_step())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_lowering_below_it_is_a_breach() {
        let limits = |retention_ms, compaction_lag_ms| AgeLimits {
            retention_ms,
            compaction_lag_ms,
        };
        let of = |before, after| MinAgeBreach::of_limits(100, before, after);
        assert_eq!(of(limits(None, None), limits(Some(100), Some(100))), None);
        assert_eq!(of(limits(Some(10), Some(0)), limits(Some(20), Some(0))), None);
        assert_eq!(
            of(limits(None, None), limits(Some(99), None)),
            Some(MinAgeBreach::Retention)
        );
        assert_eq!(
            of(limits(None, None), limits(None, Some(99))),
            Some(MinAgeBreach::Compaction)
        );
    }
}
