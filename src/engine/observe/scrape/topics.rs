//! Series of whole topics: trim, how long records can stay, and pending deletions.
use tidemark_core::deletion::DUE_METRIC;
use tidemark_core::max_age::LongestStay;
use tidemark_core::telemetry::series::{GaugeValue, Series};

use crate::observe::scrape::Scrape;
use crate::topics::ages::settings_in_force;
use crate::topics::findings::min_age_cut;

/// The gauges, and the counter of trimmed records.
pub(super) fn series(scrape: &Scrape) -> ([Series<GaugeValue>; 7], Series<u64>) {
    let mut floor = Series::new(
        "tidemark_trim_older_than_seconds",
        "The trim.olderThan of a topic; absent without trim",
    );
    let mut last_success = Series::new(
        "tidemark_trim_last_success_timestamp_seconds",
        "When trim last ran unblocked and without error (until then, when it began), in seconds since 1970",
    );
    let mut trimmed = Series::new(
        "tidemark_trimmed_records",
        "Offsets deleted by trim; not every offset had a record",
    );
    let mut max_age = Series::new(
        "tidemark_max_age_seconds",
        "The maxAge of a topic; absent without one",
    );
    let mut overdue = Series::new(
        "tidemark_max_age_overdue",
        "1 if condition MaxAgeOk was Overdue at the last retention pass, else 0; absent without maxAge",
    );
    let mut worst_case = Series::new(
        "tidemark_retention_worst_case_seconds",
        "How long a record can stay under the settings in force; absent where there is no bound",
    );
    let mut cut = Series::new(
        "tidemark_min_age_cut",
        "1 if the limits in force delete records that are younger than minAge, else 0; absent without minAge",
    );
    let mut deletion = Series::new(DUE_METRIC.0, DUE_METRIC.1);
    let passes = &scrape.observer.passes;
    for topic in scrape.observer.catalog.snapshot().iter() {
        let record = &topic.record;
        let labels = || vec![("topic", record.name.clone())];
        if let Some(trim) = record.trim {
            let counters = passes.trimmer.topics.counters(topic);
            floor.push(labels(), GaugeValue::Millis(trim.older_than_ms));
            trimmed.push(labels(), counters.map_or(0, |counters| counters.records));
            if let Some(counters) = counters {
                let at_ms = counters.last_success_ms.unwrap_or(counters.since_ms);
                last_success.push(labels(), GaugeValue::Millis(at_ms));
            }
        }
        if let Some(ms) = record.max_age_ms {
            max_age.push(labels(), GaugeValue::Millis(ms));
            overdue.push(
                labels(),
                GaugeValue::Whole(passes.max_age.topics.is_overdue(topic).into()),
            );
        }
        if record.readers.min_age_ms.is_some() {
            let now_ms = passes.config.clock.wall_ms();
            let is_cut = topic
                .logs()
                .any(|(_, log)| min_age_cut(log, record.readers.min_age_ms, now_ms).is_some());
            cut.push(labels(), GaugeValue::Whole(is_cut.into()));
        }
        if let Some(ms) = record.deletion_due_ms {
            deletion.push(labels(), GaugeValue::Millis(ms));
        }
        let settings = settings_in_force(record, passes.config.check_interval);
        if let Some(ms) = LongestStay::from_settings(&settings).and_then(LongestStay::ms) {
            worst_case.push(labels(), GaugeValue::Millis(ms));
        }
    }
    (
        [floor, last_success, max_age, overdue, worst_case, cut, deletion],
        trimmed,
    )
}
