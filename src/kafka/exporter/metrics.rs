//! The metrics of Kafka clusters, the same from the exporter and from the operator. All have the label
//! `cluster`.
//!
//! Figures of readers are those of the last poll, or none once a poll has failed; counters stay.
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::sync::{Arc, OnceLock, Weak};
use std::time::Duration;

use parking_lot::Mutex;
use prometheus_client::collector::Collector;
use prometheus_client::encoding::DescriptorEncoder;
use prometheus_client::registry::Registry;
use tidemark_core::contract::ReaderKind;
use tidemark_core::survey::Survey;
use tidemark_core::telemetry::exposition::Exposition;
use tidemark_core::telemetry::metrics::{ALL_READERS, build, reader_label};
use tidemark_core::telemetry::new_losses::{LossCause, NewLoss, NewLosses};
use tidemark_core::telemetry::process::Process;
use tidemark_core::telemetry::series::{Labels, Series};
use tidemark_kafka_client::Traffic;
use tokio::time::Instant;

use super::ages::{AgeFigures, AgeSeries};
use super::gauges::SurveyGauges;
use crate::observe::verdict_counts::VerdictCounts;

/// Positions that one poll fetches from at most, 16 KiB or a whole batch each.
pub(crate) const MAX_FETCHES: usize = 1_000;
/// How long the counters of a reader that is gone outlast its last loss, ms, so that an alert sees them rise.
const LOSS_SHOWN_FOR_MS: i64 = 3_600_000;

/// A poll that takes this long, and twice as long as usual, waits for a broker.
const OVERDUE_AFTER: Duration = Duration::from_secs(10);

/// The metrics of one cluster.
#[derive(Debug, Default)]
pub struct ClusterMetrics {
    cluster: String,
    traffic: Arc<Traffic>,
    verdicts: Arc<VerdictCounts>,
    /// Kept between scrapes, because it has the time of the start.
    process: Arc<Process>,
    pub(crate) polled: Mutex<PolledFigures>,
    pub(crate) new_losses: NewLosses,
    first_scrape: OnceLock<Instant>,
}

#[derive(Debug, Default)]
pub(crate) struct PolledFigures {
    is_up: bool,
    is_complete: bool,
    /// When the poll began that is under way.
    polling_since: Option<Instant>,
    /// How long the last complete one took.
    usual: Duration,
    survey: Survey,
    /// By topic, kind and reader.
    lost: BTreeMap<(String, ReaderKind, String), LostRecords>,
    /// By topic, all lowerings by others and the safe ones among them.
    lowered: BTreeMap<Arc<str>, (u64, u64)>,
    rolled_back: BTreeMap<Option<bool>, u64>,
    deleted_outside: u64,
    /// By topic, the offsets that logs have lost from their ends.
    cut: BTreeMap<String, u64>,
    ages: Vec<AgeFigures>,
    holds: Vec<HeldTopic>,
}

impl PolledFigures {
    /// The last poll speaks for the groups only until the next one is overdue.
    fn has_all_readers(&self) -> bool {
        let is_overdue = |since: Instant| since.elapsed() > OVERDUE_AFTER.max(2 * self.usual);
        self.is_complete && !self.polling_since.is_some_and(is_overdue)
    }
}

/// A KafkaTopic that is held.
#[derive(Debug, Clone)]
pub struct HeldTopic {
    /// The name of its topic.
    pub topic: String,
    /// Its `namespace/name`.
    pub resource: String,
    /// The reason of the verdict.
    pub reason: String,
}

#[derive(Debug, Default)]
struct LostRecords {
    certain: u64,
    possible: u64,
    /// When either last rose, ms.
    last_ms: Option<i64>,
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
        registry.register_collector(Box::new(Arc::clone(&self.process)));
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

    /// A poll found these topics. Their counted readers get series, and their new losses are counted. The `vanished`
    /// groups, by topic and name, keep their counters.
    pub fn surveyed(&self, survey: Survey, vanished: &BTreeSet<(String, String)>) {
        let mut polled = self.polled.lock();
        (polled.is_up, polled.is_complete) = (true, survey.incomplete.is_empty());
        if let Some(since) = polled.polling_since.take().filter(|_| polled.is_complete) {
            polled.usual = since.elapsed();
        }
        let mut before = std::mem::take(&mut polled.lost);
        for topic in &survey.topics {
            polled.lowered.entry(Arc::from(topic.name.as_str())).or_default();
            for reader in topic.counted() {
                let key = (topic.name.clone(), reader.kind.or_group(), reader.name.clone());
                let lost = before.remove(&key).unwrap_or_default();
                polled.lost.insert(key, lost);
            }
        }
        before.retain(|(topic, _, name), lost| {
            let is_recent = lost
                .last_ms
                .is_some_and(|ms| survey.at_ms - ms < LOSS_SHOWN_FOR_MS);
            is_recent
                || survey.may_hide_readers_of(topic)
                || vanished.contains(&(topic.clone(), name.clone()))
        });
        polled.lost.append(&mut before);
        for loss in &survey.losses {
            let key = (loss.topic.clone(), loss.kind.or_group(), loss.reader.clone());
            let lost = polled.lost.entry(key).or_default();
            lost.last_ms = Some(survey.at_ms);
            if loss.certain {
                lost.certain += loss.records();
            } else {
                lost.possible += loss.records();
            }
        }
        polled.lowered.retain(|topic, _| survey.topic(topic).is_some());
        polled.survey = survey;
    }

    /// What the last poll could not read.
    pub(crate) fn problems(&self) -> Vec<String> {
        self.polled.lock().survey.all_problems()
    }

    pub(crate) fn poll_began(&self) {
        self.polled.lock().polling_since = Some(Instant::now());
    }

    /// A poll got no answer.
    pub(crate) fn poll_failed(&self) {
        let mut polled = self.polled.lock();
        (polled.is_up, polled.is_complete) = (false, false);
        polled.survey = Survey::default();
    }

    /// Replaces the figures of trim and of the age of records. They stay when a poll fails, so that an alert on
    /// them does not end with an outage.
    pub(crate) fn set_ages(&self, ages: Vec<AgeFigures>) {
        self.polled.lock().ages = ages;
    }

    /// Replaces the KafkaTopics that are held.
    pub fn set_holds(&self, holds: Vec<HeldTopic>) {
        self.polled.lock().holds = holds;
    }

    /// Another client lowered the retention of a topic. `is_safe` says whether a check afterwards found no loss.
    pub fn count_lowering(&self, topic: &Arc<str>, is_safe: bool) {
        let mut polled = self.polled.lock();
        let (all, safe) = polled.lowered.entry(Arc::clone(topic)).or_default();
        *all += 1;
        *safe += u64::from(is_safe);
        if !is_safe {
            self.new_losses.add(topic, NewLoss::of_topic(LossCause::Lowered));
        }
    }

    /// The logs of a topic have lost so many offsets from their ends.
    pub(crate) fn count_cut(&self, topic: &str, offsets: u64) {
        if offsets > 0 {
            *self.polled.lock().cut.entry(topic.to_owned()).or_default() += offsets;
        }
    }

    /// Another client deleted a declared topic.
    pub(crate) fn deleted_outside(&self) {
        self.polled.lock().deleted_outside += 1;
    }

    /// A change was rolled back. `lost` is whether a reader lost records meanwhile, if that is known.
    pub(crate) fn rolled_back(&self, lost: Option<bool>) {
        *self.polled.lock().rolled_back.entry(lost).or_default() += 1;
    }

    fn labels(&self, others: &[(&'static str, &str)]) -> Labels {
        let all = [("cluster", self.cluster.as_str())]
            .into_iter()
            .chain(others.iter().copied());
        all.map(|(name, value)| (name, value.to_owned())).collect()
    }

    /// In the order of [`COUNTERS`].
    fn add_counters(&self, counters: &mut [Series<u64>; 9]) {
        let [
            deleted,
            lost,
            possibly_lost,
            lowered,
            lowered_safely,
            verdicts,
            rolled_back,
            requests,
            fetched,
        ] = counters;
        let polled = self.polled.lock();
        for (topic, offsets) in &polled.cut {
            lost.push(
                self.labels(&[("topic", topic), ("reader", ALL_READERS), ("kind", "")]),
                *offsets,
            );
        }
        // Readers that have lost records come first: there may be more than fit.
        let mut readers: Vec<_> = polled.lost.iter().collect();
        readers.sort_by_key(|(_, records)| records.certain == 0 && records.possible == 0);
        for ((topic, kind, reader), records) in readers {
            let labels = self.labels(&[
                ("topic", topic),
                ("reader", &reader_label(reader)),
                ("kind", kind.label()),
            ]);
            lost.push(labels.clone(), records.certain);
            possibly_lost.push(labels, records.possible);
        }
        for (topic, (all, safe)) in &polled.lowered {
            lowered.push(self.labels(&[("topic", topic)]), *all);
            lowered_safely.push(self.labels(&[("topic", topic)]), *safe);
        }
        for ((verdict, proof), count) in self.verdicts.all() {
            verdicts.push(self.labels(&[("verdict", verdict), ("proof", proof)]), count);
        }
        for (lost, label) in [(Some(false), "false"), (Some(true), "true"), (None, "unknown")] {
            let count = polled.rolled_back.get(&lost).copied().unwrap_or(0);
            rolled_back.push(self.labels(&[("lost", label)]), count);
        }
        deleted.push(self.labels(&[]), polled.deleted_outside);
        requests.push(self.labels(&[]), self.traffic.requests());
        fetched.push(self.labels(&[]), self.traffic.fetched_bytes());
    }
}

const COUNTERS: [(&str, &str); 9] = [
    (
        "tidemark_topics_deleted_outside",
        "Declared topics that another client deleted",
    ),
    (
        "tidemark_reader_lost_records",
        "Offsets that brokers deleted before a reader had read them; for the reader (all), those that a log has lost",
    ),
    (
        "tidemark_reader_possibly_lost_records",
        "Deleted records that a reader may not have read: its position is unknown, or it passed them between two polls",
    ),
    (
        "tidemark_retention_lowered_outside",
        "How often the retention of a topic was lowered by others",
    ),
    (
        "tidemark_retention_lowered_safely",
        "How many of the lowerings by others a check afterwards has shown to be safe",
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
        let mut gauges = SurveyGauges::default();
        let mut ages = AgeSeries::default();
        for cluster in &clusters {
            let polled = cluster.polled.lock();
            gauges.add(&cluster.cluster, &polled.survey);
            ages.add(&cluster.cluster, &polled.ages);
        }
        for series in gauges.all().chain(ages.gauges).chain([ages.oldest]) {
            left_out.push(vec![("name", series.name.to_owned())], series.left_out);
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
        let mut expiring = Series::new(
            "tidemark_readers_expiring",
            "Stopped groups with unread records whose offsets will expire",
        );
        let mut held = Series::new("tidemark_kafka_topic_held", "1 for each KafkaTopic that is held");
        let mut new_losses = NewLosses::series();
        for cluster in &clusters {
            let now = cluster.first_scrape.get_or_init(Instant::now).elapsed();
            cluster
                .new_losses
                .scrape(now, &cluster.labels(&[]), &mut new_losses);
            cluster.add_counters(&mut counters);
            let polled = cluster.polled.lock();
            let readers = polled.survey.topics.iter().flat_map(|topic| topic.counted());
            let groups = readers.filter(|reader| reader.expires_after_ms.is_some()).count();
            expiring.push(cluster.labels(&[]), i64::try_from(groups).unwrap_or(i64::MAX));
            for hold in &polled.holds {
                let labels = [
                    ("topic", &*hold.topic),
                    ("kafka_topic", &hold.resource),
                    ("reason", &hold.reason),
                ];
                held.push(cluster.labels(&labels), 1);
            }
            up.push(cluster.labels(&[]), i64::from(polled.is_up));
            complete.push(cluster.labels(&[]), i64::from(polled.has_all_readers()));
        }
        for series in counters.into_iter().chain([ages.trimmed]) {
            left_out.push(vec![("name", series.name.to_owned())], series.left_out);
            series.write_counters(&mut encoder)?;
        }
        [left_out, up, complete, expiring, held, new_losses]
            .iter()
            .try_for_each(|series| series.write(&mut encoder))
    }
}
