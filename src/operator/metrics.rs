//! Metrics of the operator. Labels come from fixed sets, except the names of Topics that are not ready.
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use kube::api::ObjectMeta;
use parking_lot::Mutex;
use prometheus_client::encoding::EncodeLabelSet;
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::{Family, MetricConstructor as _};
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::metrics::histogram::Histogram;
use prometheus_client::registry::Registry;
use tidemark_core::metrics;
use tidemark_core::reason::Reason;
use tidemark_core::telemetry::metrics::{Fixed, Seconds};
use tidemark_resource::conditions::{CAPACITY_OK, READY};
use tidemark_resource::topic::Topic;

/// Label `result`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, EncodeLabelSet)]
pub struct ResultLabel {
    /// The result of a [`Reconciliation`](super::reconcile::Reconciliation::result), or `safe`, `warned`, `denied`,
    /// `unchecked` of a change that an API server asked about.
    pub result: Fixed,
}

/// Label `request` to the Kubernetes API.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, EncodeLabelSet)]
pub struct RequestLabel {
    /// `status`, `finalizer`, `event`, `owner`, `removal`, `lease`, `list`, `webhook`, `secret`, `record`,
    /// `kafkatopics`.
    pub request: Fixed,
    /// `ok` or `error`.
    pub result: Fixed,
}

/// Labels of Topics by their state.
#[derive(Debug, Clone, PartialEq, Eq, Hash, EncodeLabelSet)]
pub struct TopicsLabel {
    /// Status of `Ready`.
    pub ready: String,
    /// Reason of `Ready`.
    pub reason: String,
}

/// Labels of a Topic that is not ready. A scrape sets `namespace` to that of the operator.
#[derive(Debug, Clone, PartialEq, Eq, Hash, EncodeLabelSet)]
struct NotReadyLabel {
    topic_namespace: String,
    name: String,
    reason: Fixed,
}

/// The most Topics that have a series of their own.
const MAX_NAMED_TOPICS: usize = 10_000;

/// A counter whose results are there at 0, so that the first of each kind shows as an increase.
fn from_zero(results: &[&'static str]) -> Family<ResultLabel, Counter> {
    let family = Family::default();
    for result in results {
        let label = ResultLabel {
            result: Fixed(result),
        };
        drop(family.get_or_create(&label));
    }
    family
}

metrics! {
    /// The operator's metrics.
    OperatorMetrics, "tidemark_operator_build";
    reconciles: Family<ResultLabel, Counter> = from_zero(&["settled", "applied", "refused", "blocked", "deleted", "retry", "error"]),
        "tidemark_operator_reconciles", "Reconciliations by result";
    reconcile_seconds: Histogram = Seconds.new_metric(),
        "tidemark_operator_reconcile_seconds", "Time of a reconciliation";
    running: Gauge, "tidemark_operator_reconciles_running", "Reconciliations in progress";
    requests: Family<RequestLabel, Counter>,
        "tidemark_operator_api_requests", "Requests to the Kubernetes API, except watches";
    admissions: Family<ResultLabel, Counter> = from_zero(&["safe", "warned", "denied", "unchecked"]),
        "tidemark_operator_admission_reviews", "Admission reviews by result";
    pub relists: Counter, "tidemark_operator_relists", "Times Topics were listed to start a watch";
    pub engine_events: Counter, "tidemark_operator_engine_events", "Events received from the engine";
    pub leader: Gauge,
        "tidemark_operator_leader", "Whether this process reconciles the Topics: it holds the lease, or needs none";
    pub without_engine: Gauge,
        "tidemark_operator_without_engine", "Whether this operator runs without an engine, for Kafka clusters alone";
    topics: Family<TopicsLabel, Gauge>,
        "tidemark_operator_topics", "Topics by status and reason of their Ready condition";
    not_ready: Family<NotReadyLabel, Gauge>,
        "tidemark_operator_topic_not_ready", "1 for each Topic that is not ready, with the reason; at most 10,000";
    over_capacity: Gauge,
        "tidemark_operator_topics_over_capacity", "Topics whose worst-case size exceeds their volume";
    manifest_errors: Gauge,
        "tidemark_operator_invalid_manifests", "Manifests of the watched directory with a validation error";
}

/// A reconciliation that counts as running until this is dropped, as it is midway when the lease is lost.
#[derive(Debug)]
pub(crate) struct RunningReconciliation<'a>(&'a OperatorMetrics);

impl<'a> RunningReconciliation<'a> {
    pub fn begin(metrics: &'a OperatorMetrics) -> Self {
        metrics.running.inc();
        Self(metrics)
    }

    pub fn end(self, result: &'static str, took: Duration) {
        let result = Fixed(result);
        self.0.reconciles.get_or_create(&ResultLabel { result }).inc();
        self.0.reconcile_seconds.observe(took.as_secs_f64());
    }
}

impl Drop for RunningReconciliation<'_> {
    fn drop(&mut self) {
        self.0.running.dec();
    }
}

impl OperatorMetrics {
    /// An API server was answered about a change.
    pub fn admission(&self, result: &'static str) {
        let label = ResultLabel {
            result: Fixed(result),
        };
        self.admissions.get_or_create(&label).inc();
    }

    /// A request to the Kubernetes API was answered.
    pub fn request(&self, request: &'static str, ok: bool) {
        for (result, count) in [("ok", ok), ("error", !ok)] {
            let label = RequestLabel {
                request: Fixed(request),
                result: Fixed(result),
            };
            // Both begin at once: a counter that begins with the first error shows no increase.
            self.requests.get_or_create(&label).inc_by(u64::from(count));
        }
    }

    /// How many manifests have a validation error.
    pub(crate) fn invalid_manifests(&self, count: usize) {
        self.manifest_errors.set(i64::try_from(count).unwrap_or(i64::MAX));
    }

    /// Counts the Topics that there are, by status and reason of `Ready`, and names those that are not ready.
    pub fn topics<'a>(&self, topics: impl Iterator<Item = &'a Topic>) {
        let mut over_capacity = 0;
        self.count_topics(topics.map(|topic| {
            let capacity = topic.condition(CAPACITY_OK);
            over_capacity += i64::from(capacity.is_some_and(|capacity| capacity.status == "False"));
            let ready = topic.condition(READY).filter(|_| !topic.has_outdated_status());
            let state = ready.map_or(("Unknown", Reason::Progressing), |ready| {
                (ready.status.as_str(), ready.known_reason())
            });
            (&topic.metadata, state)
        }));
        self.over_capacity.set(over_capacity);
    }

    /// Counts Topics as not ready for a reason that their statuses cannot have.
    pub(crate) fn stopped_topics(&self, topics: &[ObjectMeta], reason: Reason) {
        self.count_topics(topics.iter().map(|metadata| (metadata, ("False", reason))));
    }

    fn count_topics<'a>(&self, topics: impl Iterator<Item = (&'a ObjectMeta, (&'a str, Reason))>) {
        let mut counts: BTreeMap<(&str, Reason), i64> = BTreeMap::new();
        let mut not_ready = Vec::new();
        for (metadata, state) in topics {
            *counts.entry(state).or_default() += 1;
            if state.0 != "True" && not_ready.len() < MAX_NAMED_TOPICS {
                not_ready.push(NotReadyLabel {
                    topic_namespace: metadata.namespace.clone().unwrap_or_default(),
                    name: metadata.name.clone().unwrap_or_default(),
                    reason: Fixed(state.1.as_str()),
                });
            }
        }
        self.not_ready.clear();
        for label in &not_ready {
            self.not_ready.get_or_create(label).set(1);
        }
        self.topics.clear();
        for ((ready, reason), count) in counts {
            let label = TopicsLabel {
                ready: ready.to_owned(),
                reason: reason.to_string(),
            };
            self.topics.get_or_create(&label).set(count);
        }
    }
}
