//! Metrics: what is counted, and the labels.
//!
//! Every name begins with `tidemark_`, and a label means the same on each: `topic`, `partition`, `reader` (a
//! group, or a consumer without one) and its `kind`; `reason`, `outcome` and the like come from fixed sets.
//! There is no global registry. Topics, partitions and readers are cut off at [`MOST_SERIES`], and the number
//! left out is itself a series. Values that something else already keeps (offsets, sizes, lags) are read at
//! each scrape, through [`Metrics::register`].
use std::collections::{BTreeMap, HashSet};
use std::fmt::Write as _;
use std::sync::Arc;

use parking_lot::Mutex;
use prometheus_client::collector::Collector;
use prometheus_client::encoding::{EncodeLabelSet, EncodeLabelValue, LabelValueEncoder};
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::{Family, MetricConstructor};
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::metrics::histogram::Histogram;
use prometheus_client::metrics::info::Info;
use prometheus_client::registry::Registry;

use super::flushes;
use super::new_losses::NewLosses;
use crate::text;

/// The most series of one name that carry a topic, partition or reader.
pub const MOST_SERIES: usize = 10_000;

/// The most clients with a series of their own in a counter.
const MOST_CLIENTS: usize = 1_000;
/// The longest label value, bytes: Kafka's topic names end at 249, groups and client ids have no bound of
/// their own.
const LONGEST_LABEL: usize = 256;

/// A label value from a fixed set.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Fixed(pub &'static str);

impl EncodeLabelValue for Fixed {
    fn encode(&self, encoder: &mut LabelValueEncoder<'_>) -> Result<(), std::fmt::Error> {
        encoder.write_str(self.0)
    }
}

/// One label with a value from a fixed set, such as `api` or `reason`.
pub type Label = [(&'static str, &'static str); 1];

/// Labels `listener` and `protocol`.
#[derive(Debug, Clone, PartialEq, Eq, Hash, EncodeLabelSet)]
struct ListenerLabels {
    listener: String,
    protocol: Fixed,
}

/// Labels `topic`, `reader` and `kind`.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, EncodeLabelSet)]
pub struct TopicReader {
    /// The topic.
    pub topic: String,
    /// The group, or the client of a consumer without a group. See [`reader_label`].
    pub reader: String,
    /// `group` or `fetcher`; `client` where it is a client id.
    pub kind: Fixed,
}

impl TopicReader {
    /// The labels of a reader on a topic.
    pub fn new(topic: &str, reader: &str, kind: &'static str) -> Self {
        Self {
            topic: topic.to_owned(),
            reader: reader_label(reader),
            kind: Fixed(kind),
        }
    }

    /// Label of records that are lost to every reader of a topic, because they had not reached the disk.
    pub fn all(topic: &str) -> Self {
        Self::new(topic, ALL_READERS, "")
    }

    /// Label of the readers without a series of their own.
    pub fn others() -> Self {
        Self::new("", "(others)", "")
    }
}

/// The reader of the records that a log itself has lost.
pub const ALL_READERS: &str = "(all)";

/// The name of a reader as a label. Of one that is longer than 256 bytes or not printable it has the escaped
/// beginning and a checksum: no reader is left out for its name, and no two share a series.
pub fn reader_label(name: &str) -> String {
    if name.len() <= LONGEST_LABEL && name.chars().all(text::is_printable) {
        return name.to_owned();
    }
    let beginning: String = text::name(name).chars().take(60).collect();
    format!("{beginning}…{:08x}", crc_fast::crc32_iscsi(name.as_bytes()))
}

/// A histogram of seconds from 50 µs to 26 s.
#[derive(Debug, Clone, Copy)]
pub struct Seconds;

impl MetricConstructor<Histogram> for Seconds {
    fn new_metric(&self) -> Histogram {
        Histogram::new(prometheus_client::metrics::histogram::exponential_buckets(
            0.000_05, 3.0, 13,
        ))
    }
}

/// Release and commit of this build, as `--version` prints them. The name it is registered under gets `_info`
/// appended.
pub fn build() -> Info<Vec<(&'static str, &'static str)>> {
    Info::new(vec![
        ("version", crate::build_info::RELEASE),
        ("revision", crate::build_info::commit()),
    ])
}

/// A set of metrics. A row: `visibility field: type = initial value, "name", "help";`. A field without a name
/// is not exported. The name after that of the set is its `…_info` with the version.
#[macro_export]
macro_rules! metrics {
    ($(#[$about:meta])* $set:ident, $build:literal;
     $($(#[$doc:meta])* $visible:vis $field:ident: $type:ty $(= $initial:expr)? $(, $name:literal, $help:literal)?;)+) => {
        $(#[$about])*
        #[derive(Debug, Clone)]
        pub struct $set {
            registry: Arc<Mutex<Registry>>,
            $($(#[$doc])* $(#[doc = $help])? $visible $field: $type,)+
        }

        impl Default for $set {
            fn default() -> Self {
                Self::new()
            }
        }

        impl $set {
            /// Registers every metric, at zero, with those of the process.
            pub fn new() -> Self {
                let mut registry = Registry::default();
                registry.register_collector(Box::<$crate::telemetry::process::Process>::default());
                Self::within(Arc::new(Mutex::new(registry)))
            }

            /// Registers every metric, at zero, in a registry that another set has: one process, one page.
            pub fn within(shared: Arc<Mutex<Registry>>) -> Self {
                let mut registry = shared.lock();
                registry.register($build, "Version and commit of this build", $crate::telemetry::metrics::build());
                $(let $field: $type = $crate::initial_metric!($($initial)?);
                $(registry.register($name, $help, $field.clone());)?)+
                drop(registry);
                Self { registry: shared, $($field,)+ }
            }

            /// The registry, for [`Self::within`] of another set.
            pub fn registry(&self) -> Arc<Mutex<Registry>> {
                Arc::clone(&self.registry)
            }

            /// All metrics as text.
            pub fn encode(&self, format: $crate::telemetry::exposition::Exposition) -> String {
                format.encode(&self.registry.lock())
            }
        }
    };
}

#[doc(hidden)]
#[macro_export]
macro_rules! initial_metric {
    () => {
        Default::default()
    };
    ($initial:expr) => {
        $initial
    };
}

metrics! {
    /// The engine's own metrics.
    Metrics, "tidemark_build";
    pub requests: Family<Label, Counter>, "tidemark_requests", "Requests answered";
    pub request_seconds: Family<Label, Histogram, Seconds> = Family::new_with_constructor(Seconds),
        "tidemark_request_duration_seconds", "Time from a fully received request to its response";
    pub request_errors: Family<Label, Counter>, "tidemark_request_errors", "Requests answered with an error";
    pub connections: Gauge, "tidemark_connections", "Connections open now";
    exposed_listeners: Family<ListenerLabels, Gauge>,
        "tidemark_listener_exposed", "1 if other machines can connect without authentication, else 0";
    authentications: Family<Label, Counter>,
        "tidemark_authentications", "Authentications and reauthentications that succeeded";
    authentication_failures: Family<Label, Counter>,
        "tidemark_authentication_failures", "Authentications and TLS handshakes that failed";
    pub expired_sessions: Counter,
        "tidemark_expired_sessions", "Connections closed because they did not authenticate again in time";
    pub connections_refused: Counter,
        "tidemark_connections_refused", "Connections refused because there were too many";
    pub malformed_requests: Counter, "tidemark_malformed_requests", "Requests that could not be read";
    unsupported_requests: Family<Label, Counter>,
        "tidemark_unsupported_requests", "Requests of an API or version that is not served";
    authorization_denied: Family<[(&'static str, &'static str); 2], Counter>,
        "tidemark_authorization_denied", "Operations that no access rule allowed";
    pub bytes_in: Counter, "tidemark_produced_bytes", "Bytes of records taken from producers";
    pub bytes_out: Counter, "tidemark_fetched_bytes", "Bytes of records given to consumers";
    pub flush_seconds: Histogram = flushes::SECONDS.clone(),
        "tidemark_flush_duration_seconds", "Time of one flush of a file, a directory or the state store";
    pub flush_failures: Counter = flushes::FAILURES.clone(), "tidemark_flush_failures", "Flushes that failed";
    fetches_below_log_start: Family<TopicReader, Counter>,
        "tidemark_fetches_below_log_start", "Fetches of offsets below the log start, by client id";
    pub retention_deleted_records: Family<Label, Counter>,
        "tidemark_retention_deleted_records", "Offsets deleted by retention; not every offset had a record";
    pub retention_deleted_bytes: Family<Label, Counter>,
        "tidemark_retention_deleted_bytes", "Bytes deleted by retention";
    pub retention_deleted_segments: Family<Label, Counter>,
        "tidemark_retention_deleted_segments", "Segments deleted by retention";
    pub retention_pass_seconds: Histogram = Seconds.new_metric(),
        "tidemark_retention_pass_duration_seconds", "Time of one retention pass";
    pub retention_errors: Counter, "tidemark_retention_errors", "Partitions where a retention pass failed";
    pub compaction_removed_records: Counter,
        "tidemark_compaction_removed_records", "Records removed by compaction";
    pub compaction_errors: Counter, "tidemark_compaction_errors", "Cleanings that failed";
    transactions_completed: Family<Label, Counter>,
        "tidemark_transactions_completed", "Transactions completed";
    pub guard_verdicts: Family<Label, Counter>, "tidemark_guard_verdicts", "Verdicts of the guard";
    pub indexes_rebuilt: Counter, "tidemark_indexes_rebuilt", "Indexes rebuilt at start";
    pub topics_deleted_outside: Counter, "tidemark_topics_deleted_outside", "Guarded topics that a Kafka client deleted";
    /// The losses that an alert has yet to report.
    pub new_losses: Arc<NewLosses>;
    /// Label sets of `fetches_below_log_start`.
    below_log_start: Arc<Mutex<HashSet<TopicReader>>>;
    /// Records that retention deleted before they were read, by topic and reader.
    lost_records: Arc<Mutex<BTreeMap<TopicReader, u64>>>;
}

impl Metrics {
    /// Adds metrics that are computed at each scrape.
    pub fn register(&self, collector: Box<dyn Collector>) {
        self.registry.lock().register_collector(collector);
    }

    /// Reports a listener for Kafka clients.
    pub fn listener(&self, name: &str, protocol: &'static str, is_exposed: bool) {
        let labels = ListenerLabels {
            listener: name.to_owned(),
            protocol: Fixed(protocol),
        };
        self.exposed_listeners
            .get_or_create(&labels)
            .set(is_exposed.into());
    }

    /// Counts authentications; with none, the series begin at 0.
    pub fn authentications(&self, mechanism: &'static str, succeeded: u64, failed: u64) {
        let label = [("mechanism", mechanism)];
        self.authentications.get_or_create(&label).inc_by(succeeded);
        self.authentication_failures.get_or_create(&label).inc_by(failed);
    }

    /// Counts one answered request.
    pub fn request(&self, api: &'static str, seconds: f64, error: bool) {
        let label = [("api", api)];
        self.requests.get_or_create(&label).inc();
        self.request_seconds.get_or_create(&label).observe(seconds);
        // Also where there was none: a counter that begins with its first error shows no increase.
        self.request_errors.get_or_create(&label).inc_by(u64::from(error));
    }

    /// Counts a request that closed its connection because its API or version is not served.
    pub fn unsupported_request(&self, api: &'static str) {
        let label = [("api", api)];
        self.unsupported_requests.get_or_create(&label).inc();
    }

    /// Counts operations that requests were not allowed; with none, the series begins at 0.
    pub fn authorization_denied(&self, api: &'static str, operation: &'static str, count: u64) {
        let labels = [("api", api), ("operation", operation)];
        self.authorization_denied.get_or_create(&labels).inc_by(count);
    }

    /// Counts a fetch below the log start. Client ids are chosen by clients: the first thousand have a series
    /// each, the others share one.
    pub fn fetched_below_log_start(&self, topic: &str, client_id: &str) {
        let mut label = TopicReader::new(topic, client_id, "client");
        let mut known = self.below_log_start.lock();
        if !known.contains(&label) {
            if known.len() < MOST_CLIENTS {
                known.insert(label.clone());
            } else {
                label = TopicReader::others();
            }
        }
        drop(known);
        self.fetches_below_log_start.get_or_create(&label).inc();
    }

    /// Counts records that a pass took before this reader had read them. Readers beyond [`MOST_SERIES`] share
    /// a series.
    pub fn reader_lost(&self, mut label: TopicReader, records: u64) {
        let mut lost = self.lost_records.lock();
        if !lost.contains_key(&label) && lost.len() >= MOST_SERIES - 1 {
            label = TopicReader::others();
        }
        let count = lost.entry(label).or_default();
        *count = count.saturating_add(records);
    }

    /// What [`Self::reader_lost`] has counted.
    pub fn lost_records(&self) -> BTreeMap<TopicReader, u64> {
        self.lost_records.lock().clone()
    }

    /// Counts what a pass deleted for one reason: `start`, `size`, `time` or `trim`. With nothing, the
    /// series begin at 0.
    pub fn retention_deleted(&self, reason: &'static str, segments: u64, records: u64, bytes: u64) {
        let label = [("reason", reason)];
        self.retention_deleted_segments
            .get_or_create(&label)
            .inc_by(segments);
        self.retention_deleted_records
            .get_or_create(&label)
            .inc_by(records);
        self.retention_deleted_bytes.get_or_create(&label).inc_by(bytes);
    }

    /// Counts completed transactions; with none, the series begins at 0.
    pub fn transactions_completed(&self, result: &'static str, count: u64) {
        let label = [("result", result)];
        self.transactions_completed.get_or_create(&label).inc_by(count);
    }

    /// Counts answers of the guard; with none, the series begins at 0.
    pub fn verdicts(&self, outcome: &'static str, count: u64) {
        let label = [("outcome", outcome)];
        self.guard_verdicts.get_or_create(&label).inc_by(count);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::telemetry::exposition::Exposition;

    #[test]
    fn clients_without_end_share_a_series() {
        let metrics = Metrics::new();
        for number in 0..3_000 {
            metrics.fetched_below_log_start("t", &format!("client-{number}"));
        }
        metrics.fetched_below_log_start("t", "client-0");
        let text = metrics.encode(Exposition::Text);
        let series: Vec<&str> = text
            .lines()
            .filter(|line| line.starts_with("tidemark_fetches_below_log_start_total{"))
            .collect();
        assert_eq!(series.len(), MOST_CLIENTS + 1);
        let count = |labels: &str| {
            let line = series.iter().find(|line| line.contains(labels));
            line.and_then(|line| line.rsplit(' ').next()?.parse::<u64>().ok())
        };
        assert_eq!(count("reader=\"client-0\""), Some(2));
        assert_eq!(count("reader=\"(others)\""), Some(2_000));
    }

    #[test]
    fn a_long_name_is_a_short_label_of_its_own() {
        let (one, other) = (format!("{}1", "ä".repeat(200)), format!("{}2", "ä".repeat(200)));
        assert_ne!(reader_label(&one), reader_label(&other));
        assert!(reader_label(&one).len() <= LONGEST_LABEL);
        assert_eq!(reader_label("billing"), "billing");
    }

    #[test]
    fn names_have_the_prefix_and_errors_begin_at_zero() {
        let metrics = Metrics::new();
        metrics.request("Produce", 0.001, false);
        metrics.request("Produce", 0.2, true);
        metrics.request("Fetch", 0.2, false);
        metrics.retention_deleted("time", 2, 150, 4096);
        metrics.verdicts("Refused", 1);
        let text = metrics.encode(Exposition::Text);
        for line in [
            "tidemark_requests_total{api=\"Produce\"} 2",
            "tidemark_request_errors_total{api=\"Produce\"} 1",
            "tidemark_request_errors_total{api=\"Fetch\"} 0",
            "tidemark_request_duration_seconds_count{api=\"Produce\"} 2",
            "tidemark_retention_deleted_records_total{reason=\"time\"} 150",
            "tidemark_guard_verdicts_total{outcome=\"Refused\"} 1",
            "tidemark_connections 0",
        ] {
            assert!(text.lines().any(|found| found == line), "{line} not in\n{text}");
        }
    }
}
