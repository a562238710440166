//! `spec.maxAge`: how long a record can stay under given settings, whether a topic keeps the promise, and
//! which settings would. Nothing here deletes.
//!
//! `retention.ms` says when a record may go, not when it is gone. A segment takes records until one is
//! `segment.ms` later than its first, whose timestamp may lie `message.timestamp.after.max.ms` ahead. It
//! expires `retention.ms` after its largest timestamp, the next pass finds it, and its files are unlinked
//! `file.delete.delay.ms` later. Trim and `retention.bytes` depend on readers and traffic, so they lower no
//! bound.
use std::fmt;

use crate::contract::ObservedMaxAge;
use crate::keys;
use crate::keys::{
    FILE_DELETE_DELAY_MS, MESSAGE_TIMESTAMP_AFTER_MAX_MS, REMOTE_STORAGE_ENABLE, RETENTION_MS, SEGMENT_MS,
};
use crate::reason::Reason;
use crate::settings::{CleanupPolicy, SettingValues, TimestampType, TopicSettings};
use crate::units::show_duration_ms;

mod advice;
pub(crate) use advice::MaxAgeAdvice;

/// The least `maxAge` that a spec may declare, ms.
pub const MIN_MAX_AGE_MS: i64 = 1_000;

/// By how much the clock of a broker may differ from the one that checks its timestamps.
const CLOCK_SKEW_MS: i64 = 60_000;

/// The settings that decide how long a record stays, on one partition or broker. Times in milliseconds; a
/// negative one and `i64::MAX` are unlimited.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct AgeSettings {
    pub cleanup_policy: CleanupPolicy,
    /// `remote.storage.enable`.
    pub tiered: bool,
    pub retention_ms: i64,
    pub segment_ms: i64,
    /// `message.timestamp.after.max.ms`; 0 with `LogAppendTime`.
    pub ahead_ms: i64,
    pub check_interval_ms: i64,
    pub file_delete_delay_ms: i64,
    /// `tidemark.ignore.timestamps.ahead.ms`; negative is off.
    pub ignore_ahead_ms: i64,
    /// Whether these come from an entry of `partitionConfig`, which a change of `config` may not reach.
    pub has_partition_config: bool,
    /// Whether these are the settings of a Kafka broker.
    pub is_of_broker: bool,
    /// Whether that broker does not know `message.timestamp.after.max.ms`.
    pub lacks_ahead_key: bool,
}

impl AgeSettings {
    /// The age settings of a partition of the engine.
    pub fn new(settings: &TopicSettings, check_interval_ms: i64) -> Self {
        Self {
            cleanup_policy: settings.cleanup_policy,
            tiered: false,
            retention_ms: settings.retention_ms,
            segment_ms: settings.segment_ms,
            ahead_ms: match settings.message_timestamp_type {
                TimestampType::LogAppendTime => 0,
                TimestampType::CreateTime => settings.message_timestamp_after_max_ms,
            },
            check_interval_ms,
            file_delete_delay_ms: settings.file_delete_delay_ms,
            ignore_ahead_ms: settings.ignore_timestamps_ahead_ms,
            has_partition_config: false,
            is_of_broker: false,
            lacks_ahead_key: false,
        }
    }

    /// From canonical values by Kafka's keys, as a broker describes them. An absent key has Kafka's default;
    /// a value that cannot be read counts as unlimited.
    pub fn from_values(values: &impl SettingValues, check_interval_ms: i64) -> Self {
        let number = |key: &str| {
            let text = values.value(key).or_else(|| keys::topic_key(key)?.default);
            text.and_then(|text| text.parse().ok()).unwrap_or(-1)
        };
        Self {
            cleanup_policy: values.cleanup_policy().unwrap_or(CleanupPolicy::DELETE),
            tiered: values.is_on(REMOTE_STORAGE_ENABLE),
            retention_ms: number(RETENTION_MS),
            segment_ms: number(SEGMENT_MS),
            ahead_ms: match values.has_log_append_time() {
                true => 0,
                false => number(MESSAGE_TIMESTAMP_AFTER_MAX_MS),
            },
            check_interval_ms,
            file_delete_delay_ms: number(FILE_DELETE_DELAY_MS),
            ignore_ahead_ms: number("tidemark.ignore.timestamps.ahead.ms"),
            has_partition_config: false,
            is_of_broker: false,
            lacks_ahead_key: false,
        }
    }

    /// The terms of the worst case, by name.
    pub fn terms(&self) -> [(&'static str, i64); 5] {
        [
            (RETENTION_MS, self.retention_ms),
            (SEGMENT_MS, self.segment_ms),
            (MESSAGE_TIMESTAMP_AFTER_MAX_MS, self.ahead_ms),
            ("the check interval", self.check_interval_ms),
            (FILE_DELETE_DELAY_MS, self.file_delete_delay_ms),
        ]
    }

    /// How long a record can stay on disk, from the time of writing.
    pub fn longest_stay(&self) -> LongestStay {
        // With `compact,delete` too: the cleaner merges old records into young segments.
        if self.cleanup_policy.compact {
            return LongestStay::Unbounded(NoBound::Compacted);
        }
        if !self.cleanup_policy.delete {
            return LongestStay::Unbounded(NoBound::NoDeletePolicy);
        }
        if self.tiered {
            return LongestStay::Unbounded(NoBound::Tiered);
        }
        let mut sum: i64 = 0;
        for (name, ms) in self.terms() {
            if is_unlimited(ms) {
                return LongestStay::Unbounded(NoBound::Unlimited(name));
            }
            sum = sum.saturating_add(ms);
        }
        LongestStay::AtMost(sum)
    }

    /// Whether `timestamp` lies further ahead than a producer may write, and retention waits for it.
    fn is_kept_by(&self, timestamp: i64, now_ms: i64) -> bool {
        let ahead_ms = timestamp.saturating_sub(now_ms);
        let is_ignored = self.ignore_ahead_ms >= 0 && ahead_ms > self.ignore_ahead_ms;
        !is_unlimited(self.ahead_ms) && ahead_ms > self.ahead_ms.saturating_add(CLOCK_SKEW_MS) && !is_ignored
    }
}

fn is_unlimited(ms: i64) -> bool {
    !(0..i64::MAX).contains(&ms)
}

/// Why settings give no bound.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, thiserror::Error)]
pub enum NoBound {
    /// The term of this name is unlimited.
    #[error("{0} is unlimited")]
    Unlimited(&'static str),
    #[error("the topic has tiered storage")]
    Tiered,
    #[error("cleanup.policy lacks delete")]
    NoDeletePolicy,
    #[error("the topic is compacted")]
    Compacted,
}

/// The worst case: how long a record can stay on disk. The longer one is the greater.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum LongestStay {
    /// Milliseconds from the time of writing.
    AtMost(i64),
    Unbounded(NoBound),
}

impl LongestStay {
    /// Over all partitions and brokers; `None` without any.
    pub fn from_settings(settings: &[AgeSettings]) -> Option<Self> {
        settings.iter().map(AgeSettings::longest_stay).max()
    }

    /// The bound in milliseconds, where there is one.
    pub fn ms(self) -> Option<i64> {
        match self {
            Self::AtMost(ms) => Some(ms),
            Self::Unbounded(_) => None,
        }
    }

    pub fn exceeds(self, max_age_ms: i64) -> bool {
        self > Self::AtMost(max_age_ms)
    }
}

/// Completes "records can stay": `8d 1h 6m`, or `without a bound (the topic is compacted)`.
impl fmt::Display for LongestStay {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::AtMost(ms) => formatter.write_str(&exact_duration(*ms)),
            Self::Unbounded(cause) => write!(formatter, "without a bound ({cause})"),
        }
    }
}

/// A sum of durations with all its units, since a bound must not be rounded down: `8d 1h 6m`.
pub fn exact_duration(ms: i64) -> String {
    let units = [
        ("d", 86_400_000),
        ("h", 3_600_000),
        ("m", 60_000),
        ("s", 1_000),
        ("ms", 1),
    ];
    let mut rest = ms.max(0);
    let mut parts = Vec::new();
    for (unit, factor) in units {
        if rest >= factor {
            parts.push(format!("{}{unit}", rest / factor));
            rest %= factor;
        }
    }
    if parts.is_empty() {
        "0s".to_owned()
    } else {
        parts.join(" ")
    }
}

/// A `maxAge` as people write it: one day is `24h`.
pub fn show_max_age(ms: i64) -> String {
    if ms == 86_400_000 {
        "24h".to_owned()
    } else {
        show_duration_ms(ms)
    }
}

/// The timestamps of one partition, ms; `None` where it has no record with one.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct PartitionTimestamps {
    pub partition: i32,
    /// The timestamp of the partition's first record.
    pub first_ms: Option<i64>,
    pub largest_ms: Option<i64>,
}

/// A blocked or clamped change of settings.
#[derive(Debug, Clone, Copy)]
pub struct BlockedSettings<'a> {
    /// The settings once all of it is in force.
    pub settings: &'a [AgeSettings],
    /// The reader that blocks it, as `group billing`.
    pub reader: Option<&'a str>,
}

/// The promise of one topic, and the settings that must keep it.
#[derive(Debug, Clone, Copy)]
pub struct MaxAgeCheck<'a> {
    pub topic: &'a str,
    pub max_age_ms: i64,
    /// In force, or in a plan the declared ones: an entry for each partition or broker that differs.
    pub settings: &'a [AgeSettings],
    /// `spec.trim.olderThan`, which must stay below an advised `retention.ms`.
    pub trim_older_than_ms: Option<i64>,
    pub blocked: Option<BlockedSettings<'a>>,
}

impl MaxAgeCheck<'_> {
    /// Decides the condition. A plan, which checks settings alone, passes no `timestamps`. `None` where no
    /// settings are known and no record is overdue: what was not checked is not reported as kept. The message has
    /// no figure that changes with time.
    pub fn observed(&self, timestamps: &[PartitionTimestamps], now_ms: i64) -> Option<ObservedMaxAge> {
        let (topic, max_age) = (self.topic, show_max_age(self.max_age_ms));
        let stay = LongestStay::from_settings(self.settings);
        let too_long = stay.filter(|stay| stay.exceeds(self.max_age_ms));
        let (reason, message) = match (self.overdue(timestamps, now_ms), too_long) {
            (Some((overdue, _)), Some(stay)) => (
                Reason::Overdue,
                format!("{topic}: {overdue}; records can stay {stay}; {}", self.cure()),
            ),
            (Some((overdue, cause)), None) => (Reason::Overdue, format!("{topic}: {overdue}; {cause}")),
            (None, Some(stay)) => (
                Reason::WorstCaseExceedsMaxAge,
                format!(
                    "{topic}: records can stay {stay}, maxAge is {max_age}; {}",
                    self.cure()
                ),
            ),
            (None, None) => (
                Reason::WithinMaxAge,
                format!("{topic}: records stay at most {}, maxAge is {max_age}", stay?),
            ),
        };
        let firsts = timestamps.iter().filter_map(|found| found.first_ms);
        Some(ObservedMaxAge {
            max_age_ms: self.max_age_ms,
            reason,
            message,
            worst_case_ms: stay.and_then(LongestStay::ms),
            oldest_record_ms: firsts.filter(|ms| *ms >= 0).min(),
        })
    }

    /// What is overdue, and the likely cause where the settings are right.
    fn overdue(&self, timestamps: &[PartitionTimestamps], now_ms: i64) -> Option<(String, &'static str)> {
        let max_age = show_max_age(self.max_age_ms);
        let lowest = |is_overdue: &dyn Fn(&PartitionTimestamps) -> bool| {
            let overdue = timestamps.iter().filter(|partition| is_overdue(partition));
            overdue.map(|found| found.partition).min()
        };
        // Which entry of the settings is this partition's is unknown, so none of them may allow the timestamp.
        let is_kept_by = |largest: i64| {
            !self.settings.is_empty() && self.settings.iter().all(|one| one.is_kept_by(largest, now_ms))
        };
        if let Some(partition) = lowest(&|found| found.largest_ms.is_some_and(is_kept_by)) {
            return Some((
                format!(
                    "partition {partition} has a timestamp further ahead than is allowed, which keeps its \
                     segment and all later ones, maxAge is {max_age}"
                ),
                "delete the records up to it with kafka-delete-records.sh once they are read",
            ));
        }
        let is_old = |first: i64| first >= 0 && now_ms.saturating_sub(first) > self.max_age_ms;
        let partition = lowest(&|found| found.first_ms.is_some_and(is_old))?;
        Some((
            format!("the first record of partition {partition} is older than maxAge {max_age}"),
            "it was written under earlier settings or with an old timestamp, or retention does not run",
        ))
    }

    /// What to do about settings that allow too much.
    fn cure(&self) -> String {
        let declared = self.blocked.map_or(self.settings, |blocked| blocked.settings);
        let keeps_promise =
            LongestStay::from_settings(declared).is_some_and(|stay| !stay.exceeds(self.max_age_ms));
        match self.blocked {
            Some(blocked) if keeps_promise => {
                let by = blocked
                    .reader
                    .map(|reader| format!(" by {reader}"))
                    .unwrap_or_default();
                format!(
                    "the change that keeps maxAge is blocked{by}: let the reader catch up, ignore it if it is gone, \
                     or set readers.onLoss: Allow, which deletes what it has not read"
                )
            }
            _ => match MaxAgeAdvice::new(declared, self.max_age_ms, self.trim_older_than_ms) {
                Some(advice) => advice.to_string(),
                None => "no settings keep so short a maxAge".to_owned(),
            },
        }
    }
}

#[cfg(test)]
mod tests;
