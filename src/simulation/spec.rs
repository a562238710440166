//! What a manifest and the rules declare, in the terms of the ledger.
use serde_json::json;
use tidemark_core::contract::{ReadersPolicy, WhenNone};
use tidemark_core::settings::Overrides;
use tidemark_operator::resource::reader_rules::TopicRule;
use tidemark_operator::resource::topic::Topic;

use crate::cluster::{PARTITIONS, TOPICS};
use crate::log::{DAY_MS, RETENTION_BYTES, RETENTION_MS, SEGMENT_MS};

/// The check interval of the brokers and a minute.
const DEFAULT_MARGIN_S: i64 = 70;

/// What a manifest declares. Its `deletionPolicy` is `Delete`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Spec {
    pub retention_days: i64,
    pub retention_bytes: Option<i64>,
    pub segment_s: Option<i64>,
    pub older_than_days: Option<i64>,
    pub min_age_days: Option<i64>,
    pub required: Option<&'static str>,
    pub headroom_s: Option<i64>,
    /// `onLoss: Clamp`.
    pub clamps: bool,
    /// `whenNone: Refuse`.
    pub needs_reader: bool,
    pub deletion_delay_s: Option<i64>,
}

/// An entry of the rules file.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Rule {
    /// The topic that it names; `None` for `*`.
    pub topic: Option<usize>,
    pub min_age_days: Option<i64>,
    pub required: Option<&'static str>,
}

/// What a write is held to: a spec with the rule that covers it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Terms {
    pub spec: Spec,
    pub min_age_ms: Option<i64>,
    pub required: [Option<&'static str>; 2],
}

impl Spec {
    /// Only a limit by age, with no safety margin.
    pub const fn days(retention_days: i64) -> Self {
        Self {
            retention_days,
            retention_bytes: None,
            segment_s: None,
            older_than_days: None,
            min_age_days: None,
            required: None,
            headroom_s: Some(0),
            clamps: false,
            needs_reader: false,
            deletion_delay_s: None,
        }
    }

    #[must_use]
    pub const fn trimmed_after(self, days: i64) -> Self {
        Self {
            older_than_days: Some(days),
            ..self
        }
    }

    pub fn config(self) -> Overrides {
        let limits = [
            (RETENTION_MS, Some(self.retention_days * DAY_MS)),
            (RETENTION_BYTES, self.retention_bytes),
            (SEGMENT_MS, self.segment_s.map(|seconds| seconds * 1_000)),
        ];
        let set = limits
            .into_iter()
            .filter_map(|(key, value)| Some((key.to_owned(), value?.to_string())));
        set.collect()
    }

    /// The resource with this spec.
    pub(crate) fn resource(self, topic: usize) -> Topic {
        let unit = |count: Option<i64>, unit: &str| count.map(|count| format!("{count}{unit}"));
        let spec = json!({
            "partitions": PARTITIONS,
            "deletionPolicy": "Delete",
            "deletionDelay": unit(self.deletion_delay_s, "s"),
            "config": self.config(),
            "minAge": unit(self.min_age_days, "d"),
            "trim": unit(self.older_than_days, "d").map(|age| json!({"olderThan": age})),
            "readers": {
                "headroom": unit(self.headroom_s, "s"),
                "required": Vec::from_iter(self.required),
                "onLoss": self.clamps.then_some("Clamp"),
                "whenNone": self.needs_reader.then_some("Refuse"),
            },
        });
        let metadata = json!({"name": TOPICS[topic], "namespace": "shop", "generation": 1});
        let topic = json!({"apiVersion": "tidemark.dev/v1alpha1", "kind": "Topic", "metadata": metadata, "spec": spec});
        serde_json::from_value(topic).unwrap()
    }

    pub(crate) fn under(self, rule: Option<Rule>, topic: usize) -> Terms {
        let rule = rule.filter(|rule| rule.topic.is_none_or(|named| named == topic));
        let rule = rule.unwrap_or_default();
        Terms {
            spec: self,
            min_age_ms: self.min_age_days.max(rule.min_age_days).map(|days| days * DAY_MS),
            required: [self.required, rule.required],
        }
    }
}

impl Rule {
    /// The entry as a file or a KafkaCluster has it.
    pub(crate) fn written(self) -> TopicRule {
        let rule = json!({
            "topics": [self.topic.map_or("*", |topic| TOPICS[topic])],
            "minAge": self.min_age_days.map(|days| format!("{days}d")),
            "readers": {"required": Vec::from_iter(self.required)},
        });
        serde_json::from_value(rule).unwrap()
    }
}

impl Terms {
    pub fn margin_ms(self) -> i64 {
        self.spec.headroom_s.unwrap_or(DEFAULT_MARGIN_S) * 1_000
    }

    pub fn required(self) -> impl Iterator<Item = &'static str> {
        self.required.into_iter().flatten()
    }

    /// Whether a record with this timestamp is younger than `minAge` at `at_ms`.
    pub fn is_too_young(self, timestamp_ms: i64, at_ms: i64) -> bool {
        self.min_age_ms
            .is_some_and(|min_age_ms| timestamp_ms > at_ms - min_age_ms)
    }

    /// The guard's settings as the flags of a command give them.
    pub fn policy(self) -> ReadersPolicy {
        ReadersPolicy {
            when_none: if self.spec.needs_reader {
                WhenNone::Refuse
            } else {
                WhenNone::Allow
            },
            headroom_ms: self.spec.headroom_s.map(|seconds| seconds * 1_000),
            min_age_ms: self.min_age_ms,
            required: self.required().map(str::to_owned).collect(),
            ..ReadersPolicy::default()
        }
    }
}
