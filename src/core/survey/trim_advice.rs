//! What `spec.trim` would free on a topic that has none.
use serde::{Deserialize, Serialize};

use super::findings::ABANDONED_AFTER_MS;
use super::{ReaderSurvey, TopicSurvey};
use crate::contract::ReaderKind;
use crate::text;
use crate::units::{DAY_MS, HOUR_MS, show_duration_ms};

/// The floors that are proposed, ms.
const FLOORS_MS: [i64; 6] = [600_000, HOUR_MS, 6 * HOUR_MS, DAY_MS, 3 * DAY_MS, 7 * DAY_MS];

/// A trim that the topic could have.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct TrimAdvice {
    pub older_than_ms: i64,
    /// The bytes that it frees now at least on all replicas; `None` where sizes are unknown.
    pub saving_bytes: Option<i64>,
}

impl TrimAdvice {
    /// The `olderThan` to propose, ms: `chosen_ms`, or the first round value from a tenth of `retention.ms` on,
    /// and a week at most, or `minAge`. `None` where the topic has trim, cannot have this one, looks like state, or has
    /// no lasting reader.
    pub fn proposed_floor_ms(topic: &TopicSurvey, chosen_ms: Option<i64>) -> Option<i64> {
        let ceiling_ms = topic.limits?.age_ms.unwrap_or(i64::MAX);
        let longest_ms = topic
            .all_limits()
            .filter_map(|limits| limits.age_ms)
            .fold(ceiling_ms, i64::max);
        let round_ms = FLOORS_MS.into_iter().find(|ms| *ms >= longest_ms / 10);
        let least_ms = topic.min_age_ms.unwrap_or(0);
        let floor_ms = chosen_ms.unwrap_or(round_ms.unwrap_or(7 * DAY_MS).max(least_ms));
        let can_trim = topic.looks_like_state().is_none() && !topic.internal && topic.has_known_reader();
        let is_valid = topic
            .declared_spec
            .as_ref()
            .is_none_or(|spec| spec.accepts_trim(floor_ms));
        (can_trim
            && is_valid
            && topic.trim_older_than_ms.is_none()
            && (least_ms..ceiling_ms).contains(&floor_ms))
        .then_some(floor_ms)
    }

    /// The `segment.ms` that this trim needs, if the topic's is too long: only a closed segment leaves the disk.
    pub fn segment_ms(self, topic: &TopicSurvey) -> Option<i64> {
        let segment_ms = FLOORS_MS.into_iter().rfind(|ms| *ms <= self.older_than_ms / 3);
        let segment_ms = segment_ms.unwrap_or(FLOORS_MS[0]);
        (topic.disk.as_ref()?.segment_ms > self.older_than_ms.max(segment_ms)).then_some(segment_ms)
    }

    /// The fields of `spec` that give a Topic this trim, as lines. The groups that are there to stay are required, so
    /// that trim waits for them whatever becomes of their offsets.
    pub fn manifest(self, topic: &TopicSurvey, segment_ms: Option<i64>) -> Vec<String> {
        let floor = show_duration_ms(self.older_than_ms);
        let mut lines = vec!["trim:".to_owned(), format!("  olderThan: {floor}")];
        if let Some(segment_ms) = segment_ms {
            lines.extend([
                "config:".to_owned(),
                format!("  segment.ms: {}", show_duration_ms(segment_ms)),
            ]);
        }
        let quoted = |reader: &ReaderSurvey| {
            let is_printable = reader.name.chars().all(text::is_printable);
            is_printable.then(|| format!("'{}'", reader.name.replace('\'', "''")))
        };
        let lasting = topic.counted().filter(|reader| can_be_required(topic, reader));
        let required: Vec<String> = lasting
            .filter_map(quoted)
            .map(|name| format!("  - {name}"))
            .collect();
        // The saving leaves them out. A name with `*` would ignore others too.
        let left_out = topic
            .readers
            .iter()
            .filter(|reader| reader.ignored.is_some() && !reader.name.contains('*'));
        let ignored: Vec<String> = left_out
            .filter_map(quoted)
            .map(|name| format!("  - {{group: {name}, reason: trim does not wait for it}}"))
            .collect();
        if !required.is_empty() || !ignored.is_empty() {
            lines.push("readers:".to_owned());
        }
        for (field, entries) in [("required", required), ("ignored", ignored)] {
            if !entries.is_empty() {
                lines.push(format!("  {field}:"));
                lines.extend(entries);
            }
        }
        lines
    }
}

/// A required group without a commit on some partition would keep all of that one.
fn can_be_required(topic: &TopicSurvey, reader: &ReaderSurvey) -> bool {
    let is_abandoned = reader.live == Some(false)
        && (reader.lost() > 0 || reader.behind_ms().is_some_and(|ms| ms >= ABANDONED_AFTER_MS));
    let reads_all = reader.positions.len() == topic.partitions.len()
        && reader
            .positions
            .iter()
            .all(|one| one.position.is_some() && !one.is_gone);
    let is_throwaway = !reader.is_lasting() || reader.name.contains('*');
    reader.required || (reader.kind == ReaderKind::Group && reads_all && !is_abandoned && !is_throwaway)
}
