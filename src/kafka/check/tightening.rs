//! Which of a broker's rules a change makes delete sooner. Only those need a proof.
use tidemark_core::keys::InvalidValue;
use tidemark_core::retention::is_lower;

use super::bounds::ClusterLog;
use super::deciding::DecidingSettings;
use super::lowering::Lowering;
use super::partition_logs::ObservedLog;
use crate::observe::settings::SettingsByBroker;

/// Why the size of a log proves nothing.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum OpaqueSize {
    /// Brokers report local bytes, and add up remote segments of several leader epochs, so that bytes may
    /// count twice (`RemoteLogManager.buildRetentionSizeData`).
    #[error("part of the log is in remote storage")]
    Tiered,
    /// The brokers do not report whether the topic is tiered.
    #[error("the brokers do not report remote.storage.enable")]
    TieringUnreported,
    /// The brokers are not Apache Kafka.
    #[error("these brokers may keep part of the log elsewhere")]
    Foreign,
}

/// A lower `segment.bytes`, which closes no segment of a log that stays smaller.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct SmallerSegments {
    bytes: i64,
    /// [`Tightening::age`] without it.
    age: bool,
    /// [`Tightening::size`] without it.
    size: bool,
}

/// What a change can delete sooner, on any broker with a replica.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Tightening {
    /// The tightest limits after it, changed or not.
    pub limits: Lowering,
    /// Whether the time rule can take a segment sooner.
    pub age: bool,
    /// Whether the size rule can.
    pub size: bool,
    /// Set if a lower `segment.bytes` is the only cause of `age` or of `size`.
    pub smaller_segments: Option<SmallerSegments>,
    /// The new `min.compaction.lag.ms`, where it is lowered or compaction is switched on.
    pub compaction_lag_ms: Option<i64>,
    /// The new `delete.retention.ms`, where it is lowered on a compacted topic.
    pub tombstones_ms: Option<i64>,
    /// Whether no unread record counts as kept, as when the topic is deleted.
    pub deletion: bool,
    /// Whether the brokers are not Apache Kafka.
    pub foreign: bool,
    pub opaque_size: Option<OpaqueSize>,
    /// A deciding setting that a broker does not report.
    pub unreported: Option<&'static str>,
}

impl Tightening {
    pub(crate) const DELETION: Self = Self {
        limits: Lowering::DELETION,
        age: false,
        size: false,
        smaller_segments: None,
        compaction_lag_ms: None,
        tombstones_ms: None,
        deletion: true,
        foreign: false,
        opaque_size: None,
        unreported: None,
    };

    /// Compares the settings of a topic at two moments; `None` where it deletes nothing sooner now. A broker that
    /// has got a replica meanwhile is compared with one that had one.
    ///
    /// # Errors
    /// When a deciding value is invalid.
    pub fn between(before: &SettingsByBroker, now: &SettingsByBroker) -> Result<Option<Self>, InvalidValue> {
        let mut pairs = Vec::new();
        for (before, now) in now.paired_with(before) {
            pairs.push((DecidingSettings::parse(before)?, DecidingSettings::parse(now)?));
        }
        Ok(Self::from_brokers(&pairs, false))
    }

    /// Compares the settings before and after a change on each broker; `None` where it deletes nothing sooner.
    pub(crate) fn from_brokers(
        brokers: &[(DecidingSettings, DecidingSettings)],
        foreign: bool,
    ) -> Option<Self> {
        type Pair = (DecidingSettings, DecidingSettings);
        let any = |holds: fn(&Pair) -> bool| brokers.iter().any(holds);
        let limits = Lowering::limits(brokers);
        let lowers = |limit: fn(&DecidingSettings) -> Option<i64>| {
            brokers
                .iter()
                .any(|(before, after)| is_lower(limit(after), limit(before)))
        };
        let age = lowers(|settings| settings.rules.age_limit_ms());
        let size = lowers(|settings| settings.rules.size_limit_bytes())
            // A log that is no longer compacted reaches its limit sooner.
            || any(|(before, after)| before.compact && !after.compact);
        let lag = lowers(|settings| settings.compaction_lag_ms);
        // Where compaction is switched on, the lag keeps the cleaner away from tombstones as well.
        let tombstones =
            any(|(before, after)| before.compact && is_lower(after.tombstones_ms, before.tombstones_ms));
        let least = |limit: fn(&DecidingSettings) -> Option<i64>| {
            brokers.iter().filter_map(|(_, after)| limit(after)).min()
        };
        // Whether the time rule and the size rule delete sooner, given the brokers on which segments close sooner.
        let sooner = |rolls: fn(&Pair) -> bool| {
            let mut rolling = brokers.iter().filter(|pair| rolls(pair));
            let by_size = size || rolling.clone().next().is_some();
            let by_age = age || rolling.any(|(before, after)| foreign || !after.outlasts(before));
            (
                limits.age_limit_ms.is_some() && by_age,
                limits.size_limit_bytes.is_some() && by_size,
            )
        };
        let (age, size) = sooner(|(before, after)| after.rolls_sooner_than(before));
        let (small_age, small_size) = sooner(|&(before, mut after)| {
            after.rules.segment_bytes = before.rules.segment_bytes;
            after.rolls_sooner_than(&before)
        });
        let smaller_segments = least(|after| Some(after.rules.segment_bytes)).map(|bytes| SmallerSegments {
            bytes,
            age: small_age,
            size: small_size,
        });
        let tightening = Self {
            limits,
            age,
            size,
            smaller_segments: smaller_segments.filter(|small| small.age != age || small.size != size),
            compaction_lag_ms: least(|after| after.compaction_lag_ms).filter(|_| lag),
            tombstones_ms: least(|after| after.tombstones_ms).filter(|_| tombstones),
            deletion: false,
            foreign,
            opaque_size: if foreign {
                Some(OpaqueSize::Foreign)
            } else if limits.remote {
                Some(OpaqueSize::Tiered)
            } else {
                any(|(before, _)| before.remote_unreported).then_some(OpaqueSize::TieringUnreported)
            },
            unreported: brokers
                .iter()
                .find_map(|(before, after)| after.unreported.or(before.unreported)),
        };
        // What another policy deletes depends on settings that are unknown.
        let is_blind = tightening.unreported.is_some()
            && any(|(before, after)| {
                let policy = |settings: &DecidingSettings| (settings.rules.delete, settings.compact);
                policy(before) != policy(after)
            });
        (tightening.age || tightening.size || lag || tombstones || limits.drops_remote || is_blind)
            .then_some(tightening)
    }

    /// Whether every replica of a log stays within the lower `segment.bytes`, although `arrivals_bytes` come.
    pub(crate) fn fits_one_segment(&self, log: &ClusterLog, arrivals_bytes: i64) -> bool {
        let sizes = self.smaller_segments.zip(log.largest_replica_bytes);
        sizes.is_some_and(|(small, bytes)| bytes.saturating_add(arrivals_bytes) <= small.bytes)
    }

    /// What the change can delete sooner of one log.
    pub(crate) fn on(mut self, log: &ObservedLog) -> Self {
        if let Some(small) = self.smaller_segments.filter(|_| log.fits_one_segment) {
            self.age &= small.age;
            self.size &= small.size;
        }
        self
    }

    /// Whether the cleaner can remove records sooner.
    pub(crate) fn compacts_sooner(&self) -> bool {
        self.compaction_lag_ms.is_some() || self.tombstones_ms.is_some()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::check::bounds::tests::settings;

    const HOUR: i64 = 3_600_000;

    fn limits(brokers: &[(DecidingSettings, DecidingSettings)]) -> Option<Lowering> {
        let deciding = |replica: DecidingSettings| DecidingSettings {
            compaction_lag_ms: replica.compact.then_some(0),
            tombstones_ms: replica.compact.then_some(0),
            ..replica
        };
        let pairs = brokers
            .iter()
            .map(|(before, after)| (deciding(*before), deciding(*after)));
        Tightening::from_brokers(&Vec::from_iter(pairs), false).map(|found| found.limits)
    }

    fn lowering(before: DecidingSettings, after: DecidingSettings) -> Option<Lowering> {
        limits(&[(before, after)])
    }

    #[test]
    fn a_tighter_limit_is_a_lowering_and_a_looser_one_is_none() {
        let (day, hour) = (settings(24 * HOUR, -1), settings(HOUR, -1));
        assert_eq!(
            lowering(day, hour).and_then(|found| found.age_limit_ms),
            Some(HOUR)
        );
        assert_eq!(lowering(hour, day), None);
        assert_eq!(lowering(day, day), None);
        assert_eq!(lowering(day, settings(-1, -1)), None);
        assert!(lowering(settings(-1, -1), day).is_some());
        assert!(lowering(settings(-1, 100), settings(-1, 99)).is_some());
    }

    #[test]
    fn one_limit_up_and_one_down_is_a_lowering_checked_with_both() {
        let found = lowering(settings(HOUR, -1), settings(24 * HOUR, 1_000)).unwrap();
        assert_eq!(
            (found.age_limit_ms, found.size_limit_bytes),
            (Some(24 * HOUR), Some(1_000))
        );
    }

    #[test]
    fn one_broker_with_a_lower_default_is_enough() {
        let overridden = settings(24 * HOUR, -1);
        let unset = [
            (overridden, settings(168 * HOUR, -1)),
            (overridden, settings(12 * HOUR, -1)),
        ];
        assert_eq!(limits(&unset[..1]), None);
        let found = limits(&unset).and_then(|found| found.age_limit_ms);
        assert_eq!(found, Some(12 * HOUR));
    }

    #[test]
    fn segments_that_close_sooner_are_a_lowering() {
        let before = settings(HOUR, -1);
        let mut after = before;
        after.rules.segment_ms = HOUR;
        assert!(lowering(before, after).is_some());
        assert_eq!(lowering(after, before), None);
        after = before;
        after.rules.segment_bytes = 1 << 20;
        assert!(lowering(before, after).is_some());
    }

    #[test]
    fn shorter_segments_are_no_lowering_beside_an_age_limit_that_rises_by_the_former_ones() {
        let change = |retention_ms, retention_bytes| {
            let mut before = settings(2 * HOUR, retention_bytes);
            let mut after = settings(retention_ms, retention_bytes);
            (before.rules.segment_ms, after.rules.segment_ms) = (HOUR, HOUR / 6);
            lowering(before, after)
        };
        assert_eq!(change(3 * HOUR, -1), None);
        assert!(change(3 * HOUR - 1, -1).is_some());
        assert!(change(3 * HOUR, 1_000).is_some());
    }

    #[test]
    fn the_policies_and_remote_storage_count() {
        let deletes = settings(HOUR, -1);
        let mut compacts = deletes;
        (compacts.rules.delete, compacts.compact) = (false, true);
        let adds_delete = lowering(compacts, deletes).unwrap();
        assert_eq!(
            (adds_delete.age_limit_ms, adds_delete.adds_compaction),
            (Some(HOUR), false)
        );
        assert!(lowering(deletes, compacts).is_some_and(|found| found.adds_compaction));
        let tiered = DecidingSettings {
            remote: true,
            ..deletes
        };
        assert!(lowering(tiered, deletes).is_some_and(|found| found.drops_remote));
        assert_eq!(lowering(deletes, tiered), None);
    }
}
