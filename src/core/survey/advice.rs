//! The `retention.ms` that people are advised to set, and the topics that get no advice.
use serde::{Deserialize, Serialize};

use super::findings::ABANDONED_AFTER_MS;
use super::{PositionSurvey, TopicSurvey};
use crate::contract::{EffectiveValue, Verdict};
use crate::decision::WarningKind;
use crate::retention::{is_for_ever, is_lasting_reader, matches};
use crate::settings::ValueSource;
use crate::spec_rules::has_gaps;
use crate::state_topics::SCHEMA_HISTORIES;
use crate::units::{DAY_MS, HOUR_MS, MINUTE_MS, rounded_up};

/// How long readers must be able to stop under an advised value, unless the user names a time: a long weekend, ms.
pub const DEFAULT_OUTAGE_MS: i64 = 3 * DAY_MS;

const OFFSETS_RETENTION: &str = "offsets.retention.minutes";

/// The names that other programs give to topics which they read again from the start, and what each is.
const STATE_TOPICS: [(&[&str], &str); 5] = [
    (
        &[
            "*dlq*",
            "*.dlt",
            "*-dlt",
            "*_dlt",
            "*dead*letter*",
            "*parking*lot*",
            "*error",
            "*errors",
            "*failed",
        ],
        "it is named like a topic of dead letters",
    ),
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
    (&SCHEMA_HISTORIES, "it is named like a schema history of Debezium"),
];

/// The ends of the client ids by which Kafka Streams reads a table from its start.
const TABLE_CLIENTS: [&str; 2] = ["-global-consumer", "-restore-consumer"];

/// What a verdict says of a topic from which an application restores a table.
pub(crate) const TABLE_WARNING: &str = "the topic looks like state (an application restores a table from it), so records that every \
                             reader has read may be needed again";

/// Whether a reader or client of this name reads a table from its start.
pub fn restores_table(name: &str) -> bool {
    TABLE_CLIENTS.iter().any(|end| name.contains(end))
}

/// A lower `retention.ms` under which every counted reader survives an outage.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct RetentionAdvice {
    pub retention_ms: i64,
    /// How long every counted reader may stop under it, at least, ms.
    pub outage_ms: i64,
    /// The bytes that it frees now at least on all replicas; `None` where sizes are unknown.
    pub saving_bytes: Option<i64>,
}

impl RetentionAdvice {
    /// The age of the oldest next record plus `outage_ms`, rounded up to hours, and to days from two days on. A stopped
    /// group may stay away until its offsets expire. `None` for a topic that looks like state, and unless the guard
    /// accepts the value, and it lies between the floor of trim and the limit in force.
    pub fn value_for(topic: &TopicSurvey, outage_ms: i64) -> Option<i64> {
        // A value for the topic promises nothing on a partition with limits of its own.
        if topic.partition_without_reader().is_some() || topic.has_partition_limits() {
            return None;
        }
        let lowest_ms = topic
            .lowering_ms()
            .filter(|_| topic.looks_like_state().is_none())?;
        let needed_ms = topic.counted().map(|reader| {
            let oldest_ms = reader
                .positions
                .iter()
                .filter_map(PositionSurvey::expiring_age_ms)
                .max();
            let away_ms = match reader.live {
                Some(false) if reader.is_lasting() => {
                    topic.offsets_retention_ms.unwrap_or(ABANDONED_AFTER_MS)
                }
                _ => 0,
            };
            // A reader at the end is behind again with the next write, which must not change the advice.
            oldest_ms
                .unwrap_or(0)
                .max(1)
                .saturating_add(outage_ms.max(away_ms))
        });
        let advised_ms = round_retention_ms(needed_ms.fold(lowest_ms, i64::max));
        let limit_ms = topic.limits?.age_ms.unwrap_or(i64::MAX);
        (advised_ms < limit_ms && Some(advised_ms) > topic.trim_older_than_ms).then_some(advised_ms)
    }

    /// What advice on a topic rests on. Under the classic protocol no broker knows the tables of a Kafka Streams application.
    pub fn assumption(topic: &TopicSurvey) -> &'static str {
        let mut clients = topic.counted().flat_map(|reader| &reader.clients);
        if clients.any(|client| client.contains("-StreamThread-")) {
            "this assumes that no record is needed again once it is read, and loses keys if Kafka Streams restores a table from the topic"
        } else {
            "this assumes that no record is needed again once it is read"
        }
    }
}

impl Verdict {
    /// Adds `offsets.retention.minutes` to the settings in force, where [`Self::advised_retention_ms`] needs it and it is
    /// not Kafka's default. The released type has no field for it.
    #[doc(hidden)]
    pub fn note_offsets_retention(&mut self, ms: i64) {
        if !self.lowest_safe.is_empty() && ms != ABANDONED_AFTER_MS {
            let (value, source) = ((ms / MINUTE_MS).to_string(), ValueSource::EngineDefault);
            let config = &mut self.in_force.config;
            config.insert(OFFSETS_RETENTION.to_owned(), EffectiveValue { value, source });
        }
    }

    fn offsets_retention_ms(&self) -> i64 {
        let setting = self.in_force.config.get(OFFSETS_RETENTION);
        let minutes = setting.and_then(|setting| setting.value.parse::<i64>().ok());
        minutes.map_or(ABANDONED_AFTER_MS, |minutes| minutes.saturating_mul(MINUTE_MS))
    }

    /// The `retention.ms` to choose instead of one that is blocked: the age of the oldest unread record plus an outage, which
    /// for a stopped group lasts until its offsets expire. `None` for a topic that looks like state, and unless that value
    /// alone lifts the verdict and still lowers the limit.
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
        // A group with a throw-away name counts as stopped only if it has come back or is required.
        let has_stopped = self.readers.iter().any(|reader| {
            reader.live == Some(false)
                && (reader.is_stopped || is_lasting_reader(reader.kind, &reader.name, false))
        });
        let away_ms = if has_stopped {
            self.offsets_retention_ms().max(DEFAULT_OUTAGE_MS)
        } else {
            DEFAULT_OUTAGE_MS
        };
        // The lowest value has the safety margin in it, which is part of the outage.
        let ages = self
            .readers
            .iter()
            .map(|reader| reader.behind_ms.unwrap_or(i64::MAX));
        let oldest_ms = ages.max().unwrap_or(i64::MAX).min(lowest.value);
        let advised_ms = round_retention_ms(oldest_ms.saturating_add(away_ms).max(lowest.value));
        let for_ever = Some((limit_ms >= 0).then_some(limit_ms)).filter(|ms| is_for_ever(*ms));
        let is_state = looks_like_state(topic, has_gaps(self), for_ever).is_some()
            || self
                .warnings
                .iter()
                .any(|warning| WarningKind::from_text(warning) == WarningKind::RestoresTable);
        (!is_state && self.partitions_without_reader == 0 && advised_ms < limit_ms).then_some(advised_ms)
    }
}

/// `for_ever` is the limit by age, if that is one which keeps records for ever.
pub(crate) fn looks_like_state(
    name: &str,
    is_compacted: bool,
    for_ever: Option<Option<i64>>,
) -> Option<&'static str> {
    let name = name.to_ascii_lowercase();
    let named = STATE_TOPICS
        .iter()
        .find(|(patterns, _)| patterns.iter().any(|pattern| matches(pattern, &name)));
    match named {
        _ if is_compacted => Some("it is compacted"),
        Some((_, what)) => Some(what),
        None => for_ever.map(|limit_ms| match limit_ms {
            None => "it has no limit by age",
            Some(_) => "it keeps records for a year or more",
        }),
    }
}

pub(super) fn round_retention_ms(needed_ms: i64) -> i64 {
    rounded_up(needed_ms, if needed_ms > 2 * DAY_MS { DAY_MS } else { HOUR_MS })
}
