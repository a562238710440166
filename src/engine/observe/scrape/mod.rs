//! Figures that the engine keeps anyway, read at each scrape.
//!
//! A series that names a topic, partition or reader costs memory wherever it is stored, so each name has at
//! most [`MOST_SERIES`] of them, and `tidemark_series_left_out` reports for each name how many are missing.
//! What matters most comes first: each guarded reader, on each topic, by the partition where it is closest to
//! a loss. None of those is ever left out.
//!
//! [`MOST_SERIES`]: tidemark_core::telemetry::metrics::MOST_SERIES
mod partitions;
mod reader_series;
mod readers;
mod topics;
mod volume;

use std::fmt;
use std::sync::{Arc, Weak};

use prometheus_client::collector::Collector;
use prometheus_client::encoding::DescriptorEncoder;
use tidemark_core::telemetry::series::{GaugeValue, Labels, Series};

use crate::guard::Guard;
use crate::observe::observer::Observer;
use crate::observe::scrape::reader_series::ReadersScraped;
use crate::observe::scrape::volume::VolumeSeries;
use crate::readers::record_times::RecordTimes;
use crate::readers::watch::Danger;

/// The components that are read at each scrape.
#[derive(Debug)]
pub(crate) struct Scrape {
    pub observer: Arc<Observer>,
    pub guard: Arc<Guard>,
}

/// A [`Scrape`] in the metrics registry.
#[derive(Debug)]
pub(crate) struct ScrapeCollector {
    /// Weak, because its components own the registry: a cycle would keep the logs and the store open.
    scrape: Weak<Scrape>,
    times: RecordTimes,
    volume: VolumeSeries,
}

/// Every state a group can be in, by the protocol its members speak.
const GROUP_STATES: &[(&str, &[&str])] = &[
    (
        "classic",
        &["Empty", "PreparingRebalance", "CompletingRebalance", "Stable"],
    ),
    ("consumer", &["Empty", "Assigning", "Reconciling", "Stable"]),
];

fn figure(count: usize) -> i64 {
    i64::try_from(count).unwrap_or(i64::MAX)
}

/// How many groups there are of each kind and state, all of them reported, and the members of each.
fn groups(scrape: &Scrape) -> [Series<GaugeValue>; 2] {
    let mut count = Series::new("tidemark_groups", "Groups by protocol and state");
    let mut members = Series::new("tidemark_group_members", "Members of a group");
    let groups = scrape.guard.groups.groups();
    for (protocol, states) in GROUP_STATES {
        for state in *states {
            let in_it = groups
                .iter()
                .filter(|group| group.kind == *protocol && group.state == *state);
            let labels = vec![
                ("protocol", (*protocol).to_owned()),
                ("state", (*state).to_owned()),
            ];
            count.push(labels, GaugeValue::Whole(figure(in_it.count())));
        }
    }
    for group in groups {
        members.push(
            readers::labels(&group.id, "group"),
            GaugeValue::Whole(figure(group.members)),
        );
    }
    [count, members]
}

/// The changes that are pending, each with its reason and since when.
fn pending(scrape: &Scrape) -> [Series<GaugeValue>; 3] {
    let all = scrape.guard.pending.overview();
    let count = Series::single(
        "tidemark_pending_changes",
        "Changes that are pending",
        figure(all.len()),
    );
    let mut changes = Series::new(
        "tidemark_pending_change",
        "1 for each topic with a pending change, with the reason",
    );
    let mut since = Series::new(
        "tidemark_pending_change_since_timestamp_seconds",
        "When the pending change of a topic was requested, in seconds since 1970",
    );
    for (topic, reason, since_ms) in all {
        let labels: Labels = vec![("topic", topic)];
        since.push(labels.clone(), GaugeValue::Millis(since_ms));
        let labels = labels
            .into_iter()
            .chain([("reason", reason.to_string())])
            .collect();
        changes.push(labels, GaugeValue::Whole(1));
    }
    [count, changes, since]
}

/// Figures of the engine as a whole.
fn whole(scrape: &Scrape) -> Vec<Series<GaugeValue>> {
    let (volume, watch) = (scrape.observer.health.volume(), &scrape.observer.passes.watch);
    [
        (
            "tidemark_volume_size_bytes",
            "Size of the volume",
            volume.total_bytes,
        ),
        (
            "tidemark_volume_free_bytes",
            "Bytes free on the volume",
            volume.free_bytes,
        ),
        (
            "tidemark_open_segment_files",
            "Segment files open",
            figure(scrape.guard.topics.opener.handles.len()),
        ),
        (
            "tidemark_group_memory_bytes",
            "Memory that groups and their positions use",
            figure(scrape.guard.groups.held_bytes()),
        ),
        (
            "tidemark_readers_expiring",
            "Stopped groups with unread records whose offsets will expire",
            figure(watch.count_dangers(|one| matches!(one, Danger::Expiry { .. }))),
        ),
        (
            "tidemark_readers_low_headroom",
            "Readers about to lose records",
            figure(watch.count_dangers(|one| matches!(one, Danger::Loss { .. }))),
        ),
    ]
    .map(|(name, help, value)| Series::single(name, help, value))
    .into()
}

impl ScrapeCollector {
    pub fn new(scrape: Weak<Scrape>, directory_id: String) -> Self {
        Self {
            scrape,
            times: RecordTimes::default(),
            volume: VolumeSeries::new(directory_id),
        }
    }
}

impl Collector for ScrapeCollector {
    fn encode(&self, mut encoder: DescriptorEncoder<'_>) -> fmt::Result {
        let Some(scrape) = self.scrape.upgrade() else {
            return Ok(());
        };
        let now_ms = scrape.observer.clock_guard.now_for_verdict();
        let known = ReadersScraped::read(&scrape.observer.catalog, &scrape.observer.readers, now_ms);
        readers::lost(&scrape, &known, &mut encoder)?;
        let mut times = self.times.lookup();
        let mut all: Vec<Series<GaugeValue>> = readers::gauges(&scrape, &known, &mut times, now_ms).into();
        all.extend(partitions::gauges(&scrape, &mut times, now_ms));
        all.extend(groups(&scrape));
        all.extend(pending(&scrape));
        all.extend(whole(&scrape));
        let (of_topics, trimmed) = topics::series(&scrape);
        all.extend(of_topics);
        trimmed.write_counters(&mut encoder)?;
        self.volume.write(&scrape.observer, now_ms, &mut encoder)?;
        let mut left_out = Series::new(
            "tidemark_series_left_out",
            "Series omitted by the cardinality limit, by metric; for tidemark_reader, reader-partition pairs",
        );
        let mut missing = |name: &str, count: i64| {
            left_out.push(vec![("name", name.to_owned())], GaugeValue::Whole(count));
        };
        missing("tidemark_reader", known.left_out);
        for series in &all {
            if series.left_out > 0 {
                missing(series.name, series.left_out);
            }
            series.write(&mut encoder)?;
        }
        left_out.write(&mut encoder)
    }
}
