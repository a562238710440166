//! The limits of a topic or a partition, and what to raise them to.
use serde::{Deserialize, Serialize};

use super::advice::round_retention_ms;
use super::findings::ABANDONED_AFTER_MS;
use super::{PositionSurvey, ReaderSurvey, least};
use crate::min_age::MinAgeCut;
use crate::retention::DEFAULT_OUTAGE_MS;
use crate::settings::CleanupPolicy;
use crate::units::show_duration_ms;

/// The limits by which records of a topic are deleted; `None` where there is none.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct RetentionLimits {
    /// `retention.ms`.
    pub age_ms: Option<i64>,
    /// `retention.bytes`, of each partition.
    pub size_bytes: Option<i64>,
}

impl RetentionLimits {
    /// The limits that these values of `cleanup.policy`, `retention.ms` and `retention.bytes` make.
    pub fn from_settings(policy: &str, retention_ms: i64, retention_bytes: i64) -> Self {
        let policy = CleanupPolicy::parse(policy);
        Self {
            age_ms: policy.limit(retention_ms),
            size_bytes: policy.limit(retention_bytes),
        }
    }

    /// How they cut into `minAge` on a partition of `size_bytes` whose oldest record is `age_ms` old,
    /// where those are known. The size rule leaves a log that has at least its limit, so a smaller one has
    /// lost nothing to it.
    pub fn min_age_cut(
        self,
        min_age_ms: i64,
        size_bytes: Option<i64>,
        age_ms: Option<i64>,
    ) -> Option<MinAgeCut> {
        if let Some(retention_ms) = self.age_ms.filter(|ms| *ms < min_age_ms) {
            return Some(MinAgeCut::ByAge {
                retention_ms,
                min_age_ms,
            });
        }
        let retention_bytes = self.size_bytes?;
        (size_bytes? >= retention_bytes && age_ms? < min_age_ms).then_some(MinAgeCut::BySize {
            retention_bytes,
            min_age_ms,
        })
    }

    /// The tighter of each.
    #[must_use]
    pub fn or_tighter(self, other: Self) -> Self {
        Self {
            age_ms: least([self.age_ms, other.age_ms]),
            size_bytes: least([self.size_bytes, other.size_bytes]),
        }
    }

    /// The limits that may take a record of `reader` during an outage, which for a stopped one lasts until its offsets expire.
    /// To raise another would not help it, whatever it has lost before.
    #[must_use]
    pub(super) fn threatening(self, reader: &ReaderSurvey) -> Self {
        let away_ms = match reader.live {
            Some(false) => ABANDONED_AFTER_MS,
            _ => DEFAULT_OUTAGE_MS,
        };
        let unread = reader.positions.iter().filter(|one| one.unread > 0);
        let ages = unread.map(|one| one.expiring_age_ms().unwrap_or(i64::MAX));
        let needed_ms = ages.fold(0, i64::max).saturating_add(away_ms);
        Self {
            age_ms: self.age_ms.filter(|limit_ms| *limit_ms <= needed_ms),
            ..self
        }
    }

    /// What to raise them to, so that `reader` survives an outage. Its next record may be older than the limit, until
    /// a pass deletes it.
    pub fn raise_advice_for(self, reader: &ReaderSurvey) -> String {
        let ages = reader
            .positions
            .iter()
            .filter_map(PositionSurvey::expiring_age_ms);
        let age_ms = self
            .threatening(reader)
            .age_ms
            .map(|limit_ms| ages.fold(limit_ms, i64::max));
        Self { age_ms, ..self }.raise_advice()
    }

    /// What to raise them to, so that a reader at the log start survives an outage: `retention.ms to 10d`.
    pub fn raise_advice(self) -> String {
        let by_age = self.age_ms.map(|ms| {
            let raised_ms = round_retention_ms(ms.saturating_add(DEFAULT_OUTAGE_MS));
            format!("retention.ms to {raised_ms} ({})", show_duration_ms(raised_ms))
        });
        // How long bytes last is not known here.
        let by_size = self
            .size_bytes
            .map(|bytes| format!("retention.bytes to {}", bytes.saturating_mul(2).max(1 << 20)));
        let raises: Vec<String> = by_age.into_iter().chain(by_size).collect();
        if raises.is_empty() {
            "the retention".to_owned()
        } else {
            raises.join(" and ")
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_size_limit_cuts_into_min_age_once_a_young_log_is_full() {
        let limits = RetentionLimits {
            age_ms: None,
            size_bytes: Some(1_000),
        };
        let cuts = |size, age| limits.min_age_cut(100, Some(size), Some(age)).is_some();
        assert!(cuts(1_000, 99) && !cuts(999, 99) && !cuts(1_000, 100));
    }
}
