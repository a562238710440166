//! Series of readers. They were bounded when they were read: none of them is cut here.
use std::collections::BTreeSet;
use std::fmt;

use prometheus_client::encoding::DescriptorEncoder;
use tidemark_core::telemetry::metrics::{TopicReader, reader_label};
use tidemark_core::telemetry::new_losses::NewLosses;
use tidemark_core::telemetry::series::{GaugeValue, Labels, Series};

use crate::observe::scrape::Scrape;
use crate::observe::scrape::reader_series::{ReaderSeries, ReadersScraped};
use crate::readers::record_times::Lookup;

/// The labels `reader` and `kind`.
pub(super) fn labels(reader: &str, kind: &str) -> Labels {
    vec![("reader", reader_label(reader)), ("kind", kind.to_owned())]
}

fn on_partition(one: &ReaderSeries) -> Labels {
    let place = [
        ("topic", one.topic.to_string()),
        ("partition", one.partition.to_string()),
    ];
    let reader = labels(&one.reader, one.kind.label());
    place.into_iter().chain(reader).collect()
}

/// Where each reader is on a partition, and how far from a loss.
pub(super) fn gauges(
    scrape: &Scrape,
    readers: &ReadersScraped,
    times: &mut Lookup<'_>,
    now_ms: i64,
) -> [Series<GaugeValue>; 9] {
    let mut committed = Series::new(
        "tidemark_reader_committed_offset",
        "The next offset a group will read",
    );
    let mut lag = Series::new("tidemark_reader_lag_records", "Records a reader has not read");
    let mut unknown = Series::new(
        "tidemark_reader_position_unknown",
        "1 if the position of a reader is unknown, else 0; its lag series is then absent",
    );
    let mut behind = Series::new(
        "tidemark_reader_behind_seconds",
        "Age of the next record a reader will read; 0 if it has read everything",
    );
    let mut seconds = Series::new(
        "tidemark_reader_headroom_seconds",
        "How long a reader may stop before a loss by age or size (at the present rate); absent if unlimited",
    );
    let mut bytes = Series::new(
        "tidemark_reader_headroom_bytes",
        "Bytes that may arrive before a reader loses a record; absent if unlimited",
    );
    let mut at_risk = Series::new(
        "tidemark_reader_at_risk_records",
        "Unread records that the next retention pass deletes",
    );
    let mut kept = Series::new(
        "tidemark_reader_kept_bytes",
        "Bytes older than trim.olderThan that are kept for a reader; absent without trim",
    );
    for one in readers.closest.iter().chain(&readers.others) {
        let labels = on_partition(one);
        committed.put(&labels, one.committed.map(GaugeValue::Whole));
        lag.put(&labels, one.lag.map(GaugeValue::Whole));
        unknown.put(&labels, Some(GaugeValue::Whole(one.lag.is_none().into())));
        behind.put(
            &labels,
            behind_ms(scrape, one, times, now_ms).map(GaugeValue::Millis),
        );
        seconds.put(&labels, one.headroom_ms.map(GaugeValue::Millis));
        bytes.put(&labels, one.headroom_bytes.map(GaugeValue::Whole));
        at_risk.put(&labels, one.at_risk.map(GaugeValue::Whole));
        kept.put(&labels, one.kept_bytes.map(GaugeValue::Whole));
    }
    let mut safe = Series::new(
        "tidemark_lowest_safe_retention_seconds",
        "The lowest retention.ms under which no reader loses a record by age",
    );
    for (topic, ms) in &readers.safe_retention_ms {
        safe.push(vec![("topic", topic.to_string())], GaugeValue::Millis(*ms));
    }
    [
        committed, lag, unknown, behind, seconds, bytes, at_risk, kept, safe,
    ]
}

fn behind_ms(scrape: &Scrape, one: &ReaderSeries, times: &mut Lookup<'_>, now_ms: i64) -> Option<i64> {
    if one.lag? == 0 {
        return Some(0);
    }
    let topic = scrape.observer.catalog.by_name(&one.topic)?;
    let next_ms = times.at(&topic, one.partition, one.next)?;
    Some(now_ms.saturating_sub(next_ms).max(0))
}

/// What readers lost, by retention and by changes that were allowed to. A reader has its series from the
/// moment it is known, at 0: an alert on the increase needs the figure from before the first loss.
pub(super) fn lost(
    scrape: &Scrape,
    readers: &ReadersScraped,
    encoder: &mut DescriptorEncoder<'_>,
) -> fmt::Result {
    let known: BTreeSet<TopicReader> = readers
        .closest
        .iter()
        .map(|one| TopicReader::new(&one.topic, &one.reader, one.kind.label()))
        .collect();
    for (name, help, mut sums) in [
        (
            "tidemark_reader_lost_records",
            "Records that retention deleted before a reader had read them; for the reader (all), those lost with a machine",
            scrape.guard.metrics.lost_records(),
        ),
        (
            "tidemark_loss_accepted_records",
            "Unread records whose loss was accepted by a change with onLoss: Allow",
            scrape.guard.losses.sums(),
        ),
    ] {
        for label in &known {
            sums.entry(label.clone()).or_default();
        }
        let mut series = Series::new(name, help);
        for (label, records) in sums {
            let topic = [("topic", label.topic)];
            let reader = [("reader", label.reader), ("kind", label.kind.0.to_owned())];
            series.put(&topic.into_iter().chain(reader).collect(), Some(records));
        }
        series.write_counters(encoder)?;
    }
    new_losses(scrape).write(encoder)
}

/// The losses that an alert has yet to report. This counts as a scrape of them.
fn new_losses(scrape: &Scrape) -> Series<i64> {
    let (mut series, now) = (NewLosses::series(), scrape.guard.config.clock.monotonic());
    let losses = &scrape.guard.metrics.new_losses;
    losses.scrape(now, &Labels::new(), &mut series);
    series
}
