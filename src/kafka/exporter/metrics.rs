//! The metrics of Kafka clusters, the same from the exporter and from the operator. All have the label
//! `cluster`.
//!
//! Figures of readers are those of the last poll, or none once a poll has failed; counters stay.
use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::fmt;
use std::sync::{Arc, Weak};

use parking_lot::Mutex;
use prometheus_client::collector::Collector;
use prometheus_client::encoding::DescriptorEncoder;
use prometheus_client::registry::Registry;
use tidemark_core::telemetry::exposition::Exposition;
use tidemark_core::telemetry::metrics::{build, reader_label};
use tidemark_core::telemetry::series::{Labels, Series};

use super::lag::ReaderLag;
use super::lost_records::LostRecords;
use crate::client::Traffic;
use crate::observe::state::ClusterState;
use crate::observe::verdict_counts::VerdictCounts;

/// Positions that one poll fetches from at most, 16 KiB or a whole batch each.
pub const MOST_FETCHES: usize = 1_000;

/// The metrics of one cluster.
#[derive(Debug, Default)]
pub struct ClusterMetrics {
    cluster: String,
    traffic: Arc<Traffic>,
    verdicts: Arc<VerdictCounts>,
    polled: Mutex<PolledFigures>,
}

#[derive(Debug, Default)]
struct PolledFigures {
    is_up: bool,
    is_complete: bool,
    readers: Vec<ReaderLag>,
    lost: LostRecords,
    lowered: BTreeMap<Arc<str>, u64>,
    rolled_back: BTreeMap<Option<bool>, u64>,
}

impl ClusterMetrics {
    /// Metrics with `cluster` as the label of this name; nothing is known yet.
    pub fn new(cluster: &str, traffic: Arc<Traffic>) -> Arc<Self> {
        Arc::new(Self {
            cluster: cluster.to_owned(),
            traffic,
            ..Self::default()
        })
    }

    /// All of them, for a process that has no others.
    pub fn encode(self: &Arc<Self>, format: Exposition) -> String {
        let mut registry = Registry::default();
        let label = ("cluster".into(), self.cluster.clone().into());
        let labelled = registry.sub_registry_with_label(label);
        labelled.register("tidemark_build", "Version and commit of this build", build());
        let collector = ClustersCollector::default();
        collector.add(self);
        collector.register(&mut registry);
        format.encode(&registry)
    }

    /// Where checks count what they find.
    pub fn verdicts(&self) -> &Arc<VerdictCounts> {
        &self.verdicts
    }

    /// A poll found these readers.
    pub fn polled(&self, state: &ClusterState, mut readers: Vec<ReaderLag>) {
        // Those that lose a record first come first: there may be more than fit.
        readers.sort_by_key(|lag| (lag.headroom_ms.unwrap_or(i64::MAX), Reverse(lag.lag)));
        let mut polled = self.polled.lock();
        (polled.is_up, polled.is_complete) = (true, state.groups.incomplete.is_empty());
        polled.lost.poll(&readers);
        if polled.is_complete && state.logs.values().all(Result::is_ok) {
            polled.lost.forget_others(&readers);
        }
        polled.readers = readers;
        polled.lowered.retain(|topic, _| state.topics.contains_key(topic));
        for topic in state.topics.keys() {
            polled.lowered.entry(Arc::clone(topic)).or_default();
        }
    }

    /// A poll got no answer.
    pub fn poll_failed(&self) {
        let mut polled = self.polled.lock();
        (polled.is_up, polled.is_complete) = (false, false);
        polled.readers.clear();
    }

    /// Another client lowered the retention of a topic.
    pub fn lowered_outside(&self, topic: &Arc<str>) {
        *self.polled.lock().lowered.entry(Arc::clone(topic)).or_default() += 1;
    }

    /// A change was rolled back. `lost` is whether a reader lost records meanwhile, if that is known.
    pub fn rolled_back(&self, lost: Option<bool>) {
        *self.polled.lock().rolled_back.entry(lost).or_default() += 1;
    }

    fn labels(&self, others: &[(&'static str, &str)]) -> Labels {
        let all = [("cluster", self.cluster.as_str())]
            .into_iter()
            .chain(others.iter().copied());
        all.map(|(name, value)| (name, value.to_owned())).collect()
    }

    fn add_reader_gauge(&self, series: &mut Series<f64>, figure: ReaderFigure) {
        for lag in &self.polled.lock().readers {
            let Some(value) = figure(lag) else { continue };
            let labels = self.labels(&[
                ("topic", &lag.topic),
                ("partition", &lag.partition.to_string()),
                ("reader", &reader_label(&lag.reader)),
                ("kind", lag.kind.label()),
            ]);
            series.push(labels, value);
        }
    }

    /// In the order of [`COUNTERS`].
    fn add_counters(&self, [lost, lowered, verdicts, rolled_back, requests, fetched]: &mut [Series<u64>; 6]) {
        let polled = self.polled.lock();
        for ((topic, kind, reader), records) in polled.lost.all() {
            let reader = reader_label(reader);
            lost.push(
                self.labels(&[("topic", topic), ("reader", &reader), ("kind", kind.label())]),
                *records,
            );
        }
        for (topic, times) in &polled.lowered {
            lowered.push(self.labels(&[("topic", topic)]), *times);
        }
        for ((verdict, proof), count) in self.verdicts.all() {
            verdicts.push(self.labels(&[("verdict", verdict), ("proof", proof)]), count);
        }
        for (lost, label) in [(Some(false), "false"), (Some(true), "true"), (None, "unknown")] {
            let count = polled.rolled_back.get(&lost).copied().unwrap_or(0);
            rolled_back.push(self.labels(&[("lost", label)]), count);
        }
        requests.push(self.labels(&[]), self.traffic.requests());
        fetched.push(self.labels(&[]), self.traffic.fetched_bytes());
    }
}

/// A figure of a reader on a partition; `None` where it is unknown.
type ReaderFigure = fn(&ReaderLag) -> Option<f64>;

#[allow(clippy::cast_precision_loss, reason = "a gauge: its first 15 digits do")]
const READER_GAUGES: [(&str, &str, ReaderFigure); 4] = [
    (
        "tidemark_reader_lag_records",
        "Records that a reader has not read",
        |lag| Some(lag.lag as f64),
    ),
    (
        "tidemark_reader_behind_seconds",
        "Age of the next record that a reader reads",
        |lag| match lag.lag {
            0 => Some(0.0),
            _ => Some(lag.next_record_age_ms?.max(0) as f64 / 1000.0),
        },
    ),
    (
        "tidemark_reader_headroom_seconds",
        "How long a reader may stop before retention.ms deletes its next record, at least",
        |lag| match lag.lag == 0 || lag.limits?.age_ms.is_none() {
            true => Some(f64::INFINITY),
            false => Some(lag.headroom_ms? as f64 / 1000.0),
        },
    ),
    (
        "tidemark_reader_headroom_bytes",
        "Bytes that may arrive before retention.bytes deletes the next record of a reader, estimated",
        |lag| match lag.lag == 0 || lag.limits?.size_bytes.is_none() {
            true => Some(f64::INFINITY),
            false => Some(lag.headroom_bytes? as f64),
        },
    ),
];

const COUNTERS: [(&str, &str); 6] = [
    (
        "tidemark_reader_lost_records",
        "Records that brokers deleted before a reader had read them",
    ),
    (
        "tidemark_retention_lowered_outside",
        "How often the retention of a topic was lowered by others",
    ),
    (
        "tidemark_positions_checked",
        "Reader positions checked against a lowered retention, by verdict and proof",
    ),
    (
        "tidemark_apply_rolled_back",
        "Retention changes rolled back, by whether a reader lost records",
    ),
    ("tidemark_cluster_requests", "Requests to the cluster"),
    (
        "tidemark_probe_bytes",
        "Bytes of records fetched for their timestamps and sizes",
    ),
];

/// Puts the metrics of several clusters on one page, each for as long as it exists.
#[derive(Debug, Clone, Default)]
pub struct ClustersCollector(Arc<Mutex<BTreeMap<String, Weak<ClusterMetrics>>>>);

impl ClustersCollector {
    /// Puts it into `registry`. Without a cluster it adds nothing to a page.
    pub fn register(&self, registry: &mut Registry) {
        registry.register_collector(Box::new(self.clone()));
    }

    /// Adds a cluster, in the place of an earlier one of its name.
    pub fn add(&self, metrics: &Arc<ClusterMetrics>) {
        let mut clusters = self.0.lock();
        clusters.retain(|_, known| known.strong_count() > 0);
        clusters.insert(metrics.cluster.clone(), Arc::downgrade(metrics));
    }
}

impl Collector for ClustersCollector {
    fn encode(&self, mut encoder: DescriptorEncoder<'_>) -> fmt::Result {
        let clusters: Vec<_> = self.0.lock().values().filter_map(Weak::upgrade).collect();
        if clusters.is_empty() {
            return Ok(());
        }
        let mut left_out = Series::new(
            "tidemark_series_left_out",
            "Series omitted by the cardinality limit, by metric",
        );
        for (name, help, figure) in READER_GAUGES {
            let mut series = Series::new(name, help);
            for cluster in &clusters {
                cluster.add_reader_gauge(&mut series, figure);
            }
            left_out.push(vec![("name", name.to_owned())], series.left_out);
            series.write(&mut encoder)?;
        }
        let mut counters = COUNTERS.map(|(name, help)| Series::new(name, help));
        let mut up = Series::new(
            "tidemark_cluster_up",
            "Whether the last poll of the cluster was answered",
        );
        let mut complete = Series::new(
            "tidemark_readers_complete",
            "Whether no group can be missing from the last poll",
        );
        for cluster in &clusters {
            cluster.add_counters(&mut counters);
            let polled = cluster.polled.lock();
            up.push(cluster.labels(&[]), i64::from(polled.is_up));
            complete.push(cluster.labels(&[]), i64::from(polled.is_complete));
        }
        for series in counters {
            left_out.push(vec![("name", series.name.to_owned())], series.left_out);
            series.write_counters(&mut encoder)?;
        }
        [left_out, up, complete]
            .iter()
            .try_for_each(|series| series.write(&mut encoder))
    }
}
