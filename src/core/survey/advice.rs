//! The `retention.ms` that people are advised to set, and the topics that get no advice.
use serde::{Deserialize, Serialize};

use super::findings::ABANDONED_AFTER_MS;
use super::{PositionSurvey, TopicSurvey};
use crate::contract::{EffectiveValue, Verdict, WarningKind};
use crate::keys::RETENTION_MS;
use crate::retention::{DEFAULT_OUTAGE_MS, is_for_ever, is_lasting_reader};
use crate::settings::ValueSource;
use crate::state_topics::looks_like_state;
use crate::units::{DAY_MS, HOUR_MS, MINUTE_MS, rounded_up, show_duration_ms};

const OFFSETS_RETENTION: &str = "offsets.retention.minutes";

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
                Some(false) if reader.is_lasting() || reader.is_published => {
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

    /// Has its first step name the advised `retention.ms`, if there is one, in the place of the lowest that passes. With
    /// `needs_ms`, it is for a file that takes no unit.
    pub fn advise(&mut self, topic: &str, needs_ms: bool) {
        let Some(ms) = self.advised_retention_ms(topic) else {
            return;
        };
        let limits = match (needs_ms, show_duration_ms(ms)) {
            (true, shown) => format!("{RETENTION_MS} {ms} ({shown})"),
            (false, shown) => format!("{RETENTION_MS} {shown}"),
        };
        let is_one_reader = self.readers.len() == 1;
        self.reword_next_steps(|kind| kind.with_limits(is_one_reader, Some(limits.clone())));
    }

    /// The `retention.ms` to choose instead of one that is blocked: the age of the oldest unread record plus an outage, which
    /// for a stopped group lasts until its offsets expire. `None` for a topic that looks like state, and unless that value
    /// alone lifts the verdict and still lowers the limit.
    pub fn advised_retention_ms(&self, topic: &str) -> Option<i64> {
        let [lowest] = self.lowest_safe.as_slice() else {
            return None;
        };
        if lowest.key != RETENTION_MS || lowest.partition.is_some() || lowest.value < 0 {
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
        let is_state = looks_like_state(topic, self.has_gaps(), for_ever).is_some()
            || self.warning_kinds.contains(&WarningKind::RestoresTable);
        (!is_state && self.partitions_without_reader == 0 && advised_ms < limit_ms).then_some(advised_ms)
    }
}

pub(super) fn round_retention_ms(needed_ms: i64) -> i64 {
    rounded_up(needed_ms, if needed_ms > 2 * DAY_MS { DAY_MS } else { HOUR_MS })
}
