//! The `retention.ms` that people are advised to set, and the topics that get no advice.
use serde::{Deserialize, Serialize};

use super::TopicSurvey;
use crate::contract::Verdict;
use crate::reason::Reason;
use crate::retention::matches;
use crate::spec_rules::has_gaps;
use crate::units::{DAY_MS, HOUR_MS, rounded_up};

/// How long readers must be able to stop under an advised value, unless the user names a time: a long weekend, ms.
pub const DEFAULT_OUTAGE_MS: i64 = 3 * DAY_MS;

/// The names that other programs give to topics which they read again from the start, and what each is.
const STATE_TOPICS: [(&[&str], &str); 4] = [
    (&["*-changelog"], "it is named like a changelog of Kafka Streams"),
    (
        &["_schemas*", "kafkasql-*"],
        "it is named like the topic of a schema registry",
    ),
    (
        &[
            "*connect*config*",
            "*connect*offset*",
            "*connect*status*",
            "mm2-*",
        ],
        "it is named like a topic of Kafka Connect",
    ),
    (
        &[
            "*schema-history*",
            "*schema_history*",
            "*schemahistory*",
            "*schema-changes*",
            "*dbhistory*",
        ],
        "it is named like a schema history of Debezium",
    ),
];

/// A lower `retention.ms` under which every counted reader survives an outage.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct RetentionAdvice {
    pub retention_ms: i64,
    /// How long every counted reader may stop under it, at least, ms.
    pub outage_ms: i64,
    /// An estimate of the bytes that it frees now on all replicas; `None` where sizes are unknown.
    pub saving_bytes: Option<i64>,
}

impl TopicSurvey {
    /// Why its records may be needed after every known reader has read them, if so. No lowering, trim or deletion
    /// is advised for such a topic.
    pub fn looks_like_state(&self) -> Option<&'static str> {
        let is_unlimited = self
            .limits
            .is_some_and(|limits| limits.age_ms.is_none() && limits.size_bytes.is_none());
        looks_like_state(&self.name, self.compacted, is_unlimited)
    }

    /// The age of the oldest next record plus `outage_ms`, rounded up to hours, and to days from two days on. `None`
    /// for a topic that looks like state, and unless the guard accepts a value that is this low and lowers the limit.
    pub fn advised_retention_ms(&self, outage_ms: i64) -> Option<i64> {
        if self.partition_without_reader().is_some() {
            return None;
        }
        let lowest_ms = self.lowering_ms().filter(|_| self.looks_like_state().is_none())?;
        let positions = self.counted().flat_map(|reader| &reader.positions);
        let oldest_ms = positions.filter_map(|one| one.expiring_age_ms()).max();
        let needed_ms = oldest_ms.unwrap_or(0).saturating_add(outage_ms).max(lowest_ms);
        let advised_ms = round_retention_ms(needed_ms);
        let limit_ms = self.limits?.age_ms.unwrap_or(i64::MAX);
        (advised_ms < limit_ms).then_some(advised_ms)
    }

    /// The first partition that has records and no counted reader.
    pub(super) fn partition_without_reader(&self) -> Option<i32> {
        let is_read = |partition: &i32| {
            self.counted().any(|reader| {
                reader
                    .positions
                    .binary_search_by_key(partition, |one| one.partition)
                    .is_ok()
            })
        };
        let filled = self
            .partitions
            .iter()
            .filter(|one| one.offsets.is_ok() && !one.is_empty());
        filled
            .map(|one| one.partition)
            .find(|partition| !is_read(partition))
    }
}

impl Verdict {
    /// The warning on an allowed change that deletes records of a topic that is compacted or named like state.
    pub(crate) fn state_warning(&self, topic: &str) -> Option<String> {
        let deletes = self
            .partitions
            .iter()
            .any(|one| one.would_be_start > one.would_be_start_in_force.max(one.log_start));
        if self.reason != Reason::Applied || !deletes {
            return None;
        }
        let why = looks_like_state(topic, has_gaps(self), false)?;
        Some(format!(
            "the topic looks like state ({why}), so records that every reader has read may be needed again"
        ))
    }

    /// The `retention.ms` to choose instead of one that is blocked: the lowest that passes now plus an outage. `None`
    /// for a topic that looks like state, and unless that value alone lifts the verdict and still lowers the limit.
    pub fn advised_retention_ms(&self, topic: &str) -> Option<i64> {
        let [lowest] = self.lowest_safe.as_slice() else {
            return None;
        };
        if lowest.key != "retention.ms" || lowest.partition.is_some() || lowest.value < 0 {
            return None;
        }
        let change = self
            .changes
            .iter()
            .find(|change| change.key == lowest.key && change.partition.is_none())?;
        let limit_ms: i64 = change.from.parse().ok()?;
        let advised_ms = round_retention_ms(lowest.value.saturating_add(DEFAULT_OUTAGE_MS));
        let is_state = looks_like_state(topic, has_gaps(self), limit_ms < 0).is_some();
        (!is_state && self.partitions_without_reader == 0 && advised_ms < limit_ms).then_some(advised_ms)
    }
}

fn looks_like_state(name: &str, is_compacted: bool, is_unlimited: bool) -> Option<&'static str> {
    let name = name.to_ascii_lowercase();
    let named = STATE_TOPICS
        .iter()
        .find(|(patterns, _)| patterns.iter().any(|pattern| matches(pattern, &name)));
    match named {
        _ if is_compacted => Some("it is compacted"),
        Some((_, what)) => Some(what),
        None => is_unlimited.then_some("it has no limit"),
    }
}

fn round_retention_ms(needed_ms: i64) -> i64 {
    rounded_up(needed_ms, if needed_ms > 2 * DAY_MS { DAY_MS } else { HOUR_MS })
}
