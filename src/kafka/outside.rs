//! What others have changed on a cluster between two polls, and what that has cost its readers. Pure.
use std::sync::Arc;

use tidemark_core::contract::ReadersPolicy;
use tidemark_core::keys::effects::{KeyEffect, deciding_keys, effect, keeps_as_long, rank};
use tidemark_core::keys::{
    CLEANUP_POLICY, DELETE_RETENTION_MS, MIN_COMPACTION_LAG_MS, RETENTION_BYTES, RETENTION_MS, SEGMENT_BYTES,
    SEGMENT_MS,
};
use tidemark_core::positions::add_gone;
use tidemark_core::retention::{CountedPosition, Reader, counted_readers};
use tidemark_core::settings::{Overrides, SettingValues};
use tidemark_core::write_intent::NotedLog;

use crate::check::tightening::Tightening;
use crate::memory::deleted_unread::{DeletedUnread, lost_by};
use crate::memory::markers::TrailingMarkers;
use crate::observe::settings::SettingsByBroker;
use crate::observe::state::ClusterState;

/// Defaults that a topic inherits and that were lowered. They show in the settings of no topic.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct LoweredDefaults {
    /// Overrides that keep as much as the topic kept before, on each of its brokers.
    pub former: Overrides,
    /// What they were lowered to.
    pub now: Overrides,
}

/// What the defaults of the brokers, or a replica on another broker, have lowered for a topic with the overrides
/// of `now`.
pub(crate) fn lowered_defaults(before: &SettingsByBroker, now: &SettingsByBroker) -> Option<LoweredDefaults> {
    if now
        .paired_with(before)
        .all(|(before, now)| before.broker == now.broker)
    {
        return None;
    }
    let before = before.with_overrides(&now.overrides());
    // A value that cannot be read may be a lowering.
    if matches!(Tightening::between(&before, now), Ok(None)) {
        return None;
    }
    let mut lowered = LoweredDefaults::default();
    for key in deciding_keys().filter(|key| effect(key).is_some_and(KeyEffect::decides)) {
        let pairs = now.paired_with(&before);
        let values: Vec<(&str, &str)> = pairs
            .filter_map(|(before, now)| before.value(key).zip(now.value(key)))
            .collect();
        let is_lowered = |(before, now): &&(&str, &str)| !keeps_as_long(key, Some(before), Some(now));
        let Some(&(mut former, now)) = values.iter().find(is_lowered) else {
            continue;
        };
        // An override holds on all brokers, and must lower nothing on any.
        for value in values.iter().flat_map(|(before, now)| [*before, *now]) {
            if rank(key, value) > rank(key, former) {
                former = value;
            }
        }
        lowered.former.insert(key.to_owned(), former.to_owned());
        lowered.now.insert(key.to_owned(), now.to_owned());
    }
    (!lowered.former.is_empty()).then_some(lowered)
}

/// The defaults of these settings are stored, so that a lowering is noticed across a restart.
const STORED_DEFAULTS: [&str; 7] = [
    CLEANUP_POLICY,
    DELETE_RETENTION_MS,
    MIN_COMPACTION_LAG_MS,
    RETENTION_BYTES,
    RETENTION_MS,
    SEGMENT_BYTES,
    SEGMENT_MS,
];

/// Returns, for each stored setting, the default that keeps least among the brokers of a topic. Brokers that merely
/// differ from each other then look like no lowering.
pub(crate) fn defaults_to_store(settings: &SettingsByBroker) -> Overrides {
    let least = |key: &str| {
        let mut values = settings
            .brokers
            .iter()
            .filter_map(|one| one.broker.defaults.get(key));
        let least = values.clone().min_by_key(|value| rank(key, value))?;
        let is_least = values.all(|value| keeps_as_long(key, Some(least), Some(value)));
        is_least.then(|| (key.to_owned(), least.clone()))
    };
    STORED_DEFAULTS.into_iter().filter_map(least).collect()
}

/// Returns `settings` with each default that keeps less than the `stored` one replaced by that.
pub(crate) fn with_stored_defaults(settings: &SettingsByBroker, stored: &Overrides) -> SettingsByBroker {
    let mut former = settings.clone();
    for one in &mut former.brokers {
        for (key, value) in stored {
            if !keeps_as_long(key, Some(value), one.broker.defaults.get(key).map(String::as_str)) {
                Arc::make_mut(&mut one.broker)
                    .defaults
                    .insert(key.clone(), value.clone());
            }
        }
    }
    former
}

/// Where the logs of a topic began at one poll, and where its live groups were.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct LogStarts {
    logs: Vec<NotedLog>,
    /// By partition, the next offset of the live group that is furthest behind, and its name.
    slowest_live: Vec<Option<(i64, Arc<str>)>>,
    /// The readers that were gone. One whose last record is deleted is in no later poll.
    gone: Vec<Reader>,
}

impl LogStarts {
    /// `None` where one of them is unknown.
    pub fn for_topic(state: &ClusterState, topic: &Arc<str>, policy: &ReadersPolicy) -> Option<Self> {
        let logs = state.logs_of(topic);
        let mut groups = state.groups.readers(topic, logs.len());
        groups.retain(|group| state.groups.is_live(&group.name) == Some(true));
        let groups = counted_readers(groups, policy);
        let slowest_live = logs.iter().map(|(partition, log)| {
            let positions = groups.iter().filter_map(|group| {
                match group.counted_position(*partition, log.high_watermark)? {
                    CountedPosition::At(next) => {
                        Some((next.max(log.log_start), Arc::clone(&group.reader.name)))
                    }
                    _ => None,
                }
            });
            positions.min()
        });
        let noted = logs.iter().map(|(_, log)| NotedLog {
            log_start: log.log_start,
            safe_from: log.log_start,
        });
        (logs.len() == state.metadata(topic)?.partitions.len()).then(|| Self {
            logs: noted.collect(),
            slowest_live: slowest_live.collect(),
            gone: state.groups.gone.get(topic).cloned().unwrap_or_default(),
        })
    }

    /// Whether records were deleted since then.
    pub(crate) fn has_moved(&self, now: &ClusterState, topic: &Arc<str>) -> bool {
        let mut logs = now.logs_of(topic).into_iter().zip(&self.logs);
        logs.any(|((_, log), before)| log.log_start > before.log_start)
    }

    /// A group that was live then, and had not read what is deleted by `now`. If it is past that, it has either caught
    /// up in time or was moved by `auto.offset.reset`.
    pub(crate) fn passed(
        &self,
        now: &ClusterState,
        topic: &Arc<str>,
        markers: &TrailingMarkers,
    ) -> Option<&str> {
        now.logs_of(topic).into_iter().find_map(|(partition, log)| {
            let (next, group) = self
                .slowest_live
                .get(usize::try_from(partition).ok()?)?
                .as_ref()?;
            markers
                .leave_records_in(partition, &(*next..log.log_start))
                .then_some(&**group)
        })
    }

    /// What was deleted behind counted readers since then. A reader that a pass has overtaken has nothing more to
    /// lose, so no verdict names it. `None` where a reader or a log is unknown, then or now.
    pub(crate) fn overtaken(
        &self,
        now: &ClusterState,
        topic: &Arc<str>,
        policy: &ReadersPolicy,
        markers: &TrailingMarkers,
    ) -> Option<Vec<DeletedUnread>> {
        let mut readers = now.readers(topic);
        add_gone(&mut readers, &self.gone);
        lost_by(readers, (&self.logs, markers), now, topic, policy)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_is_pinned_is_the_most_that_a_broker_of_the_topic_kept() {
        const AGE: &str = "retention.ms";
        let table: [(_, &[&str], &[&str], _); 9] = [
            (AGE, &["7", "7"], &["1", "1"], Some("7")),
            (AGE, &["-1"], &["9"], Some("-1")),
            (AGE, &["7", "14"], &["1", "14"], Some("14")),
            (AGE, &["7"], &["1"], Some("7")),
            (AGE, &["14"], &["14"], None),
            (AGE, &["7", "14"], &["8", "14"], None),
            (AGE, &["7", "7"], &["-1", "7"], None),
            // A replica has come to a broker that keeps less.
            (AGE, &["7"], &["7", "1"], Some("7")),
            (
                "cleanup.policy",
                &["delete", "delete"],
                &["delete", "compact"],
                Some("delete"),
            ),
        ];
        for (key, before, now, expected) in table {
            let settings = |own: &str, values: &[&str]| {
                let defaults: Vec<String> = values.iter().map(|value| format!("{key}={value}")).collect();
                SettingsByBroker::of_words(own, &defaults.iter().map(String::as_str).collect::<Vec<_>>())
            };
            let found = lowered_defaults(&settings("", before), &settings("", now));
            let pinned = found.map(|found| found.former[key].clone());
            assert_eq!(pinned.as_deref(), expected, "{before:?} → {now:?}");
            let own = format!("{key}={}", before[0]);
            assert_eq!(
                lowered_defaults(&settings(&own, before), &settings(&own, now)),
                None
            );
        }
    }

    #[test]
    fn brokers_that_differ_are_no_lowering_after_a_restart() {
        let before = SettingsByBroker::of_words(
            "",
            &["retention.ms=7", "retention.ms=14 cleanup.policy=compact,delete"],
        );
        let stored = defaults_to_store(&before);
        assert_eq!(stored["retention.ms"], "7");
        assert_eq!(with_stored_defaults(&before, &stored), before);
    }

    #[test]
    fn whatever_deletes_sooner_is_a_lowering() {
        let lowers = |before, now| {
            let settings = |own| SettingsByBroker::of_words(own, &["retention.ms=100"]);
            Tightening::between(&settings(before), &settings(now))
                .unwrap()
                .is_some()
        };
        let wide = "retention.ms=200";
        let mixed = "retention.ms=-1 retention.bytes=1000";
        assert!(lowers(wide, ""));
        assert!(!lowers("", wide) && !lowers(wide, wide));
        assert!(lowers(wide, mixed) && lowers(mixed, wide));
        assert!(lowers("", "cleanup.policy=compact"));
        assert!(lowers(
            "cleanup.policy=compact min.compaction.lag.ms=7",
            "cleanup.policy=compact"
        ));
        assert!(!lowers("min.compaction.lag.ms=7", ""));
    }
}
