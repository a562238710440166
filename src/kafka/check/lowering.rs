//! Whether a change of settings can delete anything sooner, and under which limits it is to be checked then.
use tidemark_core::retention::Rules;
use tidemark_core::settings::{TimestampType, TopicSettings};

/// A topic's effective settings on one broker that holds a replica of it: defaults differ from broker to
/// broker.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ReplicaSettings {
    /// What deletes by age and size.
    pub rules: Rules,
    /// Whether `cleanup.policy` contains `compact`.
    pub compact: bool,
    /// Whether `message.timestamp.type` is `LogAppendTime`.
    pub log_append_time: bool,
    /// Whether `remote.storage.enable` is on.
    pub remote: bool,
}

impl ReplicaSettings {
    /// From the settings of a topic on one broker; `remote` is its `remote.storage.enable`.
    pub fn new(settings: &TopicSettings, remote: bool) -> Self {
        Self {
            rules: Rules::from(settings),
            compact: settings.cleanup_policy.compact,
            log_append_time: settings.message_timestamp_type == TimestampType::LogAppendTime,
            remote,
        }
    }
}

/// A change that can delete records sooner than the settings in effect: the tightest of the limits after it,
/// over all replicas.
///
/// A limit that is raised beside one that is lowered counts with its new value.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Lowering {
    /// `retention.ms`, where it limits anything.
    pub age_limit_ms: Option<i64>,
    /// `retention.bytes`, where it limits anything.
    pub size_limit_bytes: Option<i64>,
    /// Whether the topic is compacted too: a record that a proof leans on may then go.
    pub compact: bool,
    /// Whether every broker stamps records as it appends them, before the change as well as after it.
    pub log_append_time: bool,
    /// Whether `compact` is added, which may take any record below the high watermark.
    pub adds_compaction: bool,
    /// Whether the log is, or was, partly in remote storage: its size is then not that of the replicas'
    /// directories.
    pub remote: bool,
    /// Whether remote storage is switched off, which deletes what only it holds.
    pub drops_remote: bool,
}

impl Lowering {
    /// What the deletion of a topic is: nothing that is unread stays.
    pub const DELETION: Self = Self {
        age_limit_ms: None,
        size_limit_bytes: None,
        compact: false,
        log_append_time: false,
        adds_compaction: true,
        remote: false,
        drops_remote: false,
    };

    /// Compares the settings before and after a change on each broker that holds a replica; `None` where it
    /// deletes nothing sooner on any of them.
    pub fn of(brokers: &[(ReplicaSettings, ReplicaSettings)]) -> Option<Self> {
        let lowers = brokers.iter().any(|(before, after)| {
            is_lower(after.rules.age_limit_ms(), before.rules.age_limit_ms())
                || is_lower(after.rules.size_limit_bytes(), before.rules.size_limit_bytes())
                || rolls_sooner(&before.rules, &after.rules)
        });
        Some(Self::limits(brokers)).filter(|limits| lowers || limits.adds_compaction || limits.drops_remote)
    }

    /// The limits after a change, whether or not it lowers one.
    pub(super) fn limits(brokers: &[(ReplicaSettings, ReplicaSettings)]) -> Self {
        let any = |holds: fn(&ReplicaSettings, &ReplicaSettings) -> bool| {
            brokers.iter().any(|(before, after)| holds(before, after))
        };
        let adds_compaction = any(|before, after| after.compact && !before.compact);
        let drops_remote = any(|before, after| before.remote && !after.remote);
        let tightest = |limit: fn(&Rules) -> Option<i64>| {
            brokers.iter().filter_map(|(_, after)| limit(&after.rules)).min()
        };
        Self {
            age_limit_ms: tightest(Rules::age_limit_ms),
            size_limit_bytes: tightest(Rules::size_limit_bytes),
            compact: any(|_, after| after.compact),
            log_append_time: !any(|before, after| !before.log_append_time || !after.log_append_time),
            adds_compaction,
            remote: any(|before, after| before.remote || after.remote),
            drops_remote,
        }
    }
}

/// Whether `after` is the tighter limit; `None` is no limit.
pub(super) fn is_lower(after: Option<i64>, before: Option<i64>) -> bool {
    after.is_some_and(|after| before.is_none_or(|before| after < before))
}

/// Segments that close sooner are deleted sooner.
pub(super) fn rolls_sooner(before: &Rules, after: &Rules) -> bool {
    after.segment_ms < before.segment_ms || after.segment_bytes < before.segment_bytes
}

#[cfg(test)]
mod tests {
    use super::*;

    const HOUR: i64 = 3_600_000;

    fn settings(retention_ms: i64, retention_bytes: i64) -> ReplicaSettings {
        ReplicaSettings {
            rules: Rules {
                retention_ms,
                retention_bytes,
                ..Rules::default()
            },
            compact: false,
            log_append_time: false,
            remote: false,
        }
    }

    fn lowering(before: ReplicaSettings, after: ReplicaSettings) -> Option<Lowering> {
        Lowering::of(&[(before, after)])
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
        assert_eq!(Lowering::of(&unset[..1]), None);
        let found = Lowering::of(&unset).and_then(|found| found.age_limit_ms);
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
        let tiered = ReplicaSettings {
            remote: true,
            ..deletes
        };
        assert!(lowering(tiered, deletes).is_some_and(|found| found.drops_remote));
        assert_eq!(lowering(deletes, tiered), None);
    }
}
