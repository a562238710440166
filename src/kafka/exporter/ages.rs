//! The series of trim and of the age of records. A figure that is unknown has none.
use std::sync::Arc;

use tidemark_core::deletion::DUE_METRIC;
use tidemark_core::max_age::LongestStay;
use tidemark_core::telemetry::series::Series;

use super::gauges::{seconds, topic_labels};
use crate::trim::TrimCounters;

/// How long the records of one topic stay.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct AgeFigures {
    pub topic: Arc<str>,
    /// Each partition that has a record with a timestamp, with that of its first one, ms.
    pub first_records: Vec<(i32, i64)>,
    pub worst_case: Option<LongestStay>,
    /// `spec.maxAge`, ms.
    pub max_age_ms: Option<i64>,
    /// Whether `MaxAgeOk` is `Overdue`; present with `spec.maxAge`.
    pub is_overdue: Option<bool>,
    /// `spec.trim.olderThan`, ms.
    pub older_than_ms: Option<i64>,
    /// Present with `spec.trim`.
    pub trim: Option<TrimCounters>,
    /// When the `spec.deletionDelay` of its deleted Topic ends, ms.
    pub deletion_due_ms: Option<i64>,
}

/// A figure of a topic; `None` where it is unknown, or there is none.
type AgeFigure = fn(&AgeFigures) -> Option<f64>;

const GAUGES: [(&str, &str, AgeFigure); 6] = [
    (
        "tidemark_trim_older_than_seconds",
        "The declared trim.olderThan",
        |topic| topic.older_than_ms.map(seconds),
    ),
    (
        "tidemark_retention_worst_case_seconds",
        "How long a record can stay under the settings in force; absent without a bound",
        |topic| topic.worst_case?.ms().map(seconds),
    ),
    ("tidemark_max_age_seconds", "The declared maxAge", |topic| {
        topic.max_age_ms.map(seconds)
    }),
    (
        "tidemark_max_age_overdue",
        "1 if MaxAgeOk is Overdue, else 0; absent without maxAge",
        |topic| topic.is_overdue.map(f64::from),
    ),
    (
        "tidemark_trim_last_success_timestamp_seconds",
        "When trim last ran while active and without an error; before that, when this process first polled it",
        |topic| Some(seconds(topic.trim?.healthy_at_ms)),
    ),
    (DUE_METRIC.0, DUE_METRIC.1, |topic| {
        topic.deletion_due_ms.map(seconds)
    }),
];

/// The series of several clusters.
#[derive(Debug)]
pub(super) struct AgeSeries {
    pub gauges: [Series<f64>; 6],
    pub oldest: Series<f64>,
    pub trimmed: Series<u64>,
}

impl Default for AgeSeries {
    fn default() -> Self {
        Self {
            gauges: GAUGES.map(|(name, help, _)| Series::new(name, help)),
            oldest: Series::new(
                "tidemark_oldest_record_timestamp_seconds",
                "Timestamp of the first record of a partition",
            ),
            trimmed: Series::new(
                "tidemark_trimmed_records",
                "Offsets deleted by trim; not every offset had a record",
            ),
        }
    }
}

impl AgeSeries {
    /// Adds those of one cluster, topics with `maxAge` first: there may be more than fit.
    pub fn add(&mut self, cluster: &str, topics: &[AgeFigures]) {
        let mut topics: Vec<&AgeFigures> = topics.iter().collect();
        topics.sort_by_key(|topic| topic.max_age_ms.is_none());
        for topic in topics {
            let labels = || topic_labels(cluster, &topic.topic);
            for (series, (.., figure)) in self.gauges.iter_mut().zip(GAUGES) {
                if let Some(value) = figure(topic) {
                    series.push(labels(), value);
                }
            }
            for (partition, first_ms) in &topic.first_records {
                let mut labels = labels();
                labels.push(("partition", partition.to_string()));
                self.oldest.push(labels, seconds(*first_ms));
            }
            if let Some(trim) = topic.trim {
                self.trimmed.push(labels(), trim.records);
            }
        }
    }
}
