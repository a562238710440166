//! The gauges of topics and their readers. A figure that is unknown has no series.
#![allow(clippy::cast_precision_loss, reason = "a gauge: its first 15 digits do")]
use std::sync::Arc;

use tidemark_core::survey::{PositionSurvey, RetentionLimits, Survey, TopicSurvey};
use tidemark_core::telemetry::metrics::reader_label;
use tidemark_core::telemetry::series::{Labels, Series};

/// A figure of a reader on a partition; `None` where it is unknown.
type ReaderFigure = fn(&TopicSurvey, &PositionSurvey) -> Option<f64>;
/// A figure of a topic at the time of its survey, ms; `None` where it is unknown, or there is none.
type TopicFigure = fn(&TopicSurvey, i64) -> Option<f64>;

const READER_GAUGES: [(&str, &str, ReaderFigure); 8] = [
    (
        "tidemark_reader_lag_records",
        "Records that a reader has not read",
        |_, one| Some(one.lag? as f64),
    ),
    (
        "tidemark_reader_behind_seconds",
        "Age of the next record that a reader reads",
        |_, one| match one.lag {
            Some(0) => Some(0.0),
            _ => one.behind_ms.map(seconds),
        },
    ),
    (
        "tidemark_reader_age_is_bound",
        "1 where the age of the next record is only an upper bound, and the headroom a lower one",
        |_, one| one.is_age_bound.then_some(1.0),
    ),
    (
        HEADROOM_SECONDS,
        "How long a reader may stop before retention.ms, or retention.bytes at the present rate, deletes its next record",
        |topic, one| match one.shown_headroom_ms() {
            _ if one.is_assumed() => None,
            Some(left_ms) => Some(seconds(left_ms)),
            None if one.is_headroom_unknown() => {
                (topic.limits? == RetentionLimits::default()).then_some(f64::INFINITY)
            }
            None => Some(f64::INFINITY),
        },
    ),
    (
        "tidemark_reader_headroom_bytes",
        "Bytes that may arrive before retention.bytes deletes the next record of a reader, estimated",
        |topic, one| match one.headroom_bytes {
            _ if one.is_assumed() => None,
            Some(left) => Some(left as f64),
            None if one.is_headroom_unknown() => topic.limits?.size_bytes.is_none().then_some(f64::INFINITY),
            None => Some(f64::INFINITY),
        },
    ),
    (
        "tidemark_reader_kept_bytes",
        "Bytes older than trim.olderThan that are kept for a reader, estimated",
        |_, one| Some(one.kept_bytes? as f64),
    ),
    (
        "tidemark_reader_near_limit",
        "1 where a reader has less than a quarter of retention.ms, retention.bytes or delete.retention.ms left",
        // The threshold in time is that of the alert's rule.
        |topic, one| {
            (one.tombstone_headroom.is_some() || one.is_headroom_low(topic.limits?, i64::MAX)).then_some(1.0)
        },
    ),
    (
        "tidemark_reader_position_unknown",
        "1 where a reader has no position, and counts from the log start",
        |_, one| one.is_assumed().then_some(1.0),
    ),
];

const TOPIC_GAUGES: [(&str, &str, TopicFigure); 5] = [
    (
        "tidemark_min_age_cut",
        "1 if the limits in force delete records that are younger than minAge, else 0; absent without minAge",
        |topic, at_ms| {
            let is_cut = topic.min_age_ms.map(|_| topic.min_age_cut(at_ms).is_some());
            is_cut.map(f64::from)
        },
    ),
    (
        "tidemark_topic_size_bytes",
        "Bytes of all replicas of a topic",
        |topic, _| Some(topic.size_bytes()? as f64),
    ),
    (
        "tidemark_retention_limit_seconds",
        "The retention.ms in force; absent where there is no limit",
        |topic, _| topic.limits?.age_ms.map(seconds),
    ),
    (
        "tidemark_retention_limit_bytes",
        "The retention.bytes in force; absent where there is no limit",
        |topic, _| Some(topic.limits?.size_bytes? as f64),
    ),
    (
        "tidemark_lowest_safe_retention_seconds",
        "The lowest retention.ms that the guard accepts, rounded up; absent where none is known",
        |topic, _| topic.lowest_safe_ms.as_ref().ok().copied().map(seconds),
    ),
];

pub(super) fn seconds(ms: i64) -> f64 {
    ms as f64 / 1000.0
}

pub(super) fn topic_labels(cluster: &str, topic: &str) -> Labels {
    vec![("cluster", cluster.to_owned()), ("topic", topic.to_owned())]
}

/// The gauges of the surveys of several clusters.
#[derive(Debug)]
pub struct SurveyGauges {
    readers: [Series<f64>; 8],
    unknown: Series<f64>,
    topics: [Series<f64>; 5],
}

impl Default for SurveyGauges {
    fn default() -> Self {
        Self {
            readers: READER_GAUGES.map(|(name, help, _)| Series::new(name, help)),
            unknown: Series::new(
                "tidemark_reader_unknown",
                "1 for each cause by which a figure of a reader is unknown",
            ),
            topics: TOPIC_GAUGES.map(|(name, help, _)| Series::new(name, help)),
        }
    }
}

/// An alert rests on this gauge, so a throw-away group that has ended does not have it.
const HEADROOM_SECONDS: &str = "tidemark_reader_headroom_seconds";

impl SurveyGauges {
    /// Adds the series of one cluster, those closest to a loss first: there may be more than fit.
    pub fn add(&mut self, cluster: &str, survey: &Survey) {
        let labels = |topic: &TopicSurvey| topic_labels(cluster, &topic.name);
        let mut topics: Vec<&TopicSurvey> = survey.topics.iter().collect();
        topics.sort_by_cached_key(|topic| topic.urgency());
        let mut positions = Vec::new();
        for topic in topics {
            for (series, (.., figure)) in self.topics.iter_mut().zip(TOPIC_GAUGES) {
                if let Some(value) = figure(topic, survey.at_ms) {
                    series.push(labels(topic), value);
                }
            }
            for reader in topic.counted() {
                positions.extend(reader.positions.iter().map(|position| (topic, reader, position)));
            }
        }
        positions.sort_by_cached_key(|(.., position)| position.urgency());
        for (topic, reader, position) in positions {
            let mut labels: Labels = labels(topic);
            labels.extend([
                ("partition", position.partition.to_string()),
                ("reader", reader_label(&reader.name).to_string()),
                ("kind", reader.kind.label().to_owned()),
            ]);
            let labels = Arc::new(labels);
            for (series, (name, _, figure)) in self.readers.iter_mut().zip(READER_GAUGES) {
                let is_shown = name != HEADROOM_SECONDS || reader.is_reported();
                if let Some(value) = figure(topic, position).filter(|_| is_shown) {
                    series.push_shared(Arc::clone(&labels), value);
                }
            }
            for cause in &position.unknown {
                self.unknown.push(
                    [&labels[..], &[("cause", cause.label().to_owned())]].concat(),
                    1.0,
                );
            }
        }
    }

    /// All of them.
    pub fn all(self) -> impl Iterator<Item = Series<f64>> {
        self.readers.into_iter().chain([self.unknown]).chain(self.topics)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_reader_is_near_a_limit_below_a_quarter_of_it_however_long_that_lasts() {
        const DAY: i64 = 86_400_000;
        let mut topic = TopicSurvey::new("orders");
        topic.limits = Some(RetentionLimits {
            age_ms: Some(8 * DAY),
            size_bytes: Some(1_000),
        });
        let gauge = READER_GAUGES
            .into_iter()
            .find(|(name, ..)| *name == "tidemark_reader_near_limit");
        let (.., figure) = gauge.unwrap();
        let near_limit = |behind_ms: i64, headroom_bytes: i64| {
            let position = PositionSurvey {
                behind_ms: Some(behind_ms),
                headroom_ms: Some(8 * DAY - behind_ms),
                headroom_bytes: Some(headroom_bytes),
                ..PositionSurvey::default()
            };
            figure(&topic, &position)
        };
        assert_eq!(near_limit(5 * DAY, 300), None);
        assert_eq!(near_limit(7 * DAY, 300), Some(1.0));
        assert_eq!(near_limit(5 * DAY, 200), Some(1.0));
    }
}
