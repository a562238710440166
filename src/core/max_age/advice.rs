//! The settings that keep a `maxAge`.
use std::fmt;

use super::{AgeSettings, is_unlimited};
use crate::keys;
use crate::keys::{
    CLEANUP_POLICY, FILE_DELETE_DELAY_MS, MESSAGE_TIMESTAMP_AFTER_MAX_MS,
    MESSAGE_TIMESTAMP_DIFFERENCE_MAX_MS, REMOTE_STORAGE_ENABLE, RETENTION_MS, SEGMENT_MS,
};
use crate::settings::CleanupPolicy;
use crate::units::show_duration_ms;

/// Edits after which no partition or broker exceeds `maxAge`. None raises the largest value of a setting.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct MaxAgeAdvice {
    /// Keys of `spec.config` with canonical values, in the order in which they are shown.
    pub config: Vec<(&'static str, String)>,
    /// A shorter check interval, ms, which is a setting of the engine or the brokers.
    pub check_interval_ms: Option<i64>,
    /// A lower `spec.trim.olderThan`, ms, where the declared one is not below the advised `retention.ms`.
    pub trim_older_than_ms: Option<i64>,
    /// Whether entries of `partitionConfig` need the edits too.
    pub in_partition_config: bool,
    /// Whether it ends compaction.
    pub ends_compaction: bool,
    /// Whether values are written in milliseconds: a KafkaTopic and Kafka's own tools take no units.
    pub in_milliseconds: bool,
}

impl MaxAgeAdvice {
    /// Lowers one setting after the other to a twelfth of `maxAge` until the promise holds, and `retention.ms`
    /// last, because that one costs readers their time. `None` without settings, and for a few milliseconds.
    pub fn new(settings: &[AgeSettings], max_age_ms: i64, trim_older_than_ms: Option<i64>) -> Option<Self> {
        let largest = |term: fn(&AgeSettings) -> i64| {
            let values = settings.iter().map(term);
            values
                .map(|ms| if is_unlimited(ms) { i64::MAX } else { ms })
                .max()
        };
        let retention_ms = largest(|one| one.retention_ms)?;
        let mut check_interval_ms = largest(|one| one.check_interval_ms)?;
        let ahead_key = if settings.iter().any(|one| one.lacks_ahead_key) {
            MESSAGE_TIMESTAMP_DIFFERENCE_MAX_MS
        } else {
            MESSAGE_TIMESTAMP_AFTER_MAX_MS
        };
        let mut terms = [
            (SEGMENT_MS, largest(|one| one.segment_ms)?),
            (ahead_key, largest(|one| one.ahead_ms)?),
            (FILE_DELETE_DELAY_MS, largest(|one| one.file_delete_delay_ms)?),
        ];
        let sum = |terms: &[(&str, i64)]| terms.iter().fold(0_i64, |sum, (_, ms)| sum.saturating_add(*ms));
        let twelfth = rounded_down(max_age_ms / 12).max(1);

        let mut advice = Self::for_policies(settings);
        // It holds for every topic, so it is changed only where it leaves too little.
        if check_interval_ms > max_age_ms / 4 {
            check_interval_ms = twelfth;
            advice.check_interval_ms = Some(twelfth);
        }
        let budget_ms = max_age_ms.saturating_sub(check_interval_ms);
        let mut excess_ms = i128::from(retention_ms) - i128::from(budget_ms)
            + terms.iter().map(|(_, ms)| i128::from(*ms)).sum::<i128>();
        for (key, ms) in &mut terms {
            if (excess_ms > 0 || *ms == i64::MAX) && *ms > twelfth {
                excess_ms -= i128::from(*ms - twelfth);
                *ms = twelfth;
                advice.config.push((key, twelfth.to_string()));
            }
        }
        if excess_ms > 0 {
            let advised_ms =
                Some(rounded_down(budget_ms.saturating_sub(sum(&terms)))).filter(|ms| *ms > 0)?;
            advice.config.push((RETENTION_MS, advised_ms.to_string()));
            advice.trim_older_than_ms = trim_older_than_ms
                .filter(|older_than| *older_than >= advised_ms)
                .map(|_| rounded_down(advised_ms / 2));
        }
        advice.in_partition_config =
            !advice.config.is_empty() && settings.iter().any(|one| one.has_partition_config);
        Some(advice)
    }

    /// The edits without which there is no bound at all.
    fn for_policies(settings: &[AgeSettings]) -> Self {
        let mut config = Vec::new();
        if settings
            .iter()
            .any(|one| one.cleanup_policy != CleanupPolicy::DELETE)
        {
            config.push((CLEANUP_POLICY, "delete".to_owned()));
        }
        if settings.iter().any(|one| one.tiered) {
            // Kafka refuses the first without the second.
            config.push((REMOTE_STORAGE_ENABLE, "false".to_owned()));
            config.push(("remote.log.delete.on.disable", "true".to_owned()));
        }
        Self {
            config,
            in_milliseconds: settings.iter().any(|one| one.is_of_broker),
            ends_compaction: settings.iter().any(|one| one.cleanup_policy.compact),
            ..Self::default()
        }
    }
}

/// `set segment.ms: 2h and retention.ms: 20h`.
impl fmt::Display for MaxAgeAdvice {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let config = self.config.iter();
        let mut edits: Vec<String> = config
            .map(|(key, value)| match keys::shown(RETENTION_MS, value) {
                shown if !key.ends_with(".ms") || shown == *value => format!("{key}: {value}"),
                shown if self.in_milliseconds => format!("{key}: {value} ({shown})"),
                shown => format!("{key}: {shown}"),
            })
            .collect();
        if let Some(ms) = self.trim_older_than_ms {
            edits.push(format!("trim.olderThan: {}", show_duration_ms(ms)));
        }
        if let Some(ms) = self.check_interval_ms {
            edits.push(format!(
                "a check interval of {} (--check-interval of the engine, log.retention.check.interval.ms of \
                 brokers)",
                show_duration_ms(ms)
            ));
        }
        match edits.split_last() {
            None => return formatter.write_str("change nothing"),
            Some((only, [])) => write!(formatter, "set {only}")?,
            Some((last, others)) => write!(formatter, "set {} and {last}", others.join(", "))?,
        }
        if self.in_partition_config {
            formatter.write_str(", also where partitionConfig has these keys")?;
        }
        if self
            .config
            .iter()
            .any(|(key, _)| *key == MESSAGE_TIMESTAMP_DIFFERENCE_MAX_MS)
        {
            formatter.write_str("; these brokers then also reject timestamps that lie as far in the past")?;
        }
        if self.ends_compaction {
            formatter.write_str("; without compact, the latest value of a key expires too")?;
        }
        Ok(())
    }
}

/// Down to whole days, hours, minutes or seconds, whichever is the largest to cost at most a tenth.
fn rounded_down(ms: i64) -> i64 {
    let units = [86_400_000, 3_600_000, 60_000, 1_000];
    let unit = units.into_iter().find(|unit| ms % unit <= ms / 10);
    unit.map_or(ms, |unit| ms - ms % unit)
}
