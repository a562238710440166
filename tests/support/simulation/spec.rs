//! What a manifest and the rules declare, in the terms of the ledger.
use serde_json::json;
use tidemark_core::contract::{OnLoss, ReadersPolicy, WhenNone};
use tidemark_core::settings::Overrides;
use tidemark_resource::reader_rules::TopicRule;
use tidemark_resource::topic::Topic;

use crate::cluster::{PARTITIONS, TOPICS};
use crate::log::{
    CLEANUP_POLICY, DAY_MS, DELETE_RETENTION_MS, MAX_COMPACTION_LAG_MS, MIN_COMPACTION_LAG_MS,
    RETENTION_BYTES, RETENTION_MS, SEGMENT_BYTES, SEGMENT_MS,
};

/// The check interval of the brokers and a minute.
const DEFAULT_MARGIN_S: i64 = 70;
/// The name of the reader that a manifest declares.
pub(crate) const DECLARED_READER: &str = "spark";

/// What a manifest declares.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Spec {
    pub partitions: usize,
    /// -1 for no limit.
    pub retention_days: i64,
    pub retention_bytes: Option<i64>,
    pub segment_s: Option<i64>,
    pub segment_bytes: Option<i64>,
    pub cleanup_policy: Option<&'static str>,
    pub min_compaction_lag_days: Option<i64>,
    pub max_compaction_lag_days: Option<i64>,
    pub delete_retention_days: Option<i64>,
    pub max_age_days: Option<i64>,
    pub older_than_days: Option<i64>,
    pub read_for_s: Option<i64>,
    pub min_age_days: Option<i64>,
    pub required: Option<&'static str>,
    pub headroom_s: Option<i64>,
    pub ignored: Option<&'static str>,
    pub commit_last_read: Option<&'static str>,
    /// `behindAtMost` of a declared reader; -1 for one that reads from the start.
    pub behind_at_most_ms: Option<i64>,
    pub on_loss: Option<OnLoss>,
    /// `whenNone: Refuse`.
    pub needs_reader: bool,
    pub deletion_delay_s: Option<i64>,
    /// `deletionPolicy: Retain`, and not `Delete`.
    pub retains: bool,
    /// Whether a Topic that is created from it has another name than its topic.
    pub is_renamed: bool,
    pub adopts: bool,
    pub replicas: Option<i32>,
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
            partitions: PARTITIONS,
            retention_days,
            retention_bytes: None,
            segment_s: None,
            segment_bytes: None,
            cleanup_policy: None,
            min_compaction_lag_days: None,
            max_compaction_lag_days: None,
            delete_retention_days: None,
            max_age_days: None,
            older_than_days: None,
            read_for_s: None,
            min_age_days: None,
            required: None,
            headroom_s: Some(0),
            ignored: None,
            commit_last_read: None,
            behind_at_most_ms: None,
            on_loss: None,
            needs_reader: false,
            deletion_delay_s: None,
            retains: false,
            is_renamed: false,
            adopts: false,
            replicas: None,
        }
    }

    #[must_use]
    pub const fn trimmed_after(self, days: i64) -> Self {
        Self {
            older_than_days: Some(days),
            ..self
        }
    }

    /// Whether its `cleanup.policy` allows `trim`.
    pub(crate) fn can_trim(self) -> bool {
        self.cleanup_policy.is_none_or(|policy| policy == "delete")
    }

    pub fn config(self) -> Overrides {
        let ms = |days: Option<i64>| days.map(|days| (days * DAY_MS).max(-1));
        let limits = [
            (RETENTION_MS, ms(Some(self.retention_days))),
            (RETENTION_BYTES, self.retention_bytes),
            (SEGMENT_MS, self.segment_s.map(|seconds| seconds * 1_000)),
            (SEGMENT_BYTES, self.segment_bytes),
            (MIN_COMPACTION_LAG_MS, ms(self.min_compaction_lag_days)),
            (MAX_COMPACTION_LAG_MS, ms(self.max_compaction_lag_days)),
            (DELETE_RETENTION_MS, ms(self.delete_retention_days)),
        ];
        let set = limits
            .into_iter()
            .filter_map(|(key, value)| Some((key.to_owned(), value?.to_string())));
        let policy = self
            .cleanup_policy
            .map(|policy| (CLEANUP_POLICY.to_owned(), policy.to_owned()));
        set.chain(policy).collect()
    }

    /// The resource with this spec.
    pub(crate) fn resource(self, topic: usize) -> Topic {
        let unit = |count: Option<i64>, unit: &str| count.map(|count| format!("{count}{unit}"));
        let spec = json!({
            "partitions": self.partitions,
            "topicName": self.is_renamed.then_some(TOPICS[topic]),
            "replicas": self.replicas,
            "adopt": self.adopts.then_some(true),
            "deletionPolicy": if self.retains { "Retain" } else { "Delete" },
            "deletionDelay": unit(self.deletion_delay_s, "s"),
            "config": self.config(),
            "minAge": unit(self.min_age_days, "d"),
            "maxAge": unit(self.max_age_days, "d"),
            "trim": unit(self.older_than_days, "d").map(|age| json!({"olderThan": age, "readFor": unit(self.read_for_s, "s")})),
            "readers": {
                "headroom": unit(self.headroom_s, "s"),
                "required": Vec::from_iter(self.required),
                "ignored": self.ignored.map(|group| [json!({"group": group, "reason": "it can start over"})]),
                "commitLastRead": self.commit_last_read.map(|group| [group]),
                "declared": self.behind_at_most_ms.map(|ms| [json!({"name": DECLARED_READER, "behindAtMost": ms})]),
                "onLoss": self.on_loss,
                "whenNone": if self.needs_reader { "Refuse" } else { "Allow" },
            },
        });
        let name = format!("{}{}", TOPICS[topic], if self.is_renamed { "-v2" } else { "" });
        let metadata = json!({"name": name, "namespace": "shop", "generation": 1});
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

    /// How long every reader has to have been past a record before it is trimmed.
    pub fn read_for_ms(self) -> i64 {
        self.spec
            .read_for_s
            .map_or(self.margin_ms(), |seconds| seconds * 1_000)
    }

    pub fn required(self) -> impl Iterator<Item = &'static str> {
        self.required.into_iter().flatten()
    }

    /// A group that is both required and ignored is required.
    pub fn counts(self, group: &str) -> bool {
        let matches = |pattern: &str| {
            pattern
                .strip_suffix('*')
                .map_or(pattern == group, |start| group.starts_with(start))
        };
        // In a history, no console consumer with a commit has members.
        let is_left_out = self.spec.ignored.is_some_and(matches) || matches("console-consumer-*");
        !is_left_out || self.required().any(|required| required == group)
    }

    pub fn accepts_loss(self) -> bool {
        self.spec.on_loss == Some(OnLoss::Allow)
    }

    /// Whether a change has to leave a group what it has not read.
    pub fn protects(self, group: &str) -> bool {
        self.counts(group) && !self.accepts_loss()
    }

    /// The same without `onLoss: Allow`.
    pub fn refusing_loss(mut self) -> Self {
        if self.accepts_loss() {
            // A loss that is a day away is not reported as accepted.
            self.spec.headroom_s.get_or_insert(DEFAULT_MARGIN_S);
        }
        self.spec.on_loss = None;
        self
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
            commit_last_read: Vec::from_iter(self.spec.commit_last_read.map(str::to_owned)),
            ..ReadersPolicy::default()
        }
    }
}
