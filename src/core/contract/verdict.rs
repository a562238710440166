//! The guard's verdict, the settings in force after it, and the pending change.
use std::collections::BTreeMap;
use std::fmt;

use serde::{Deserialize, Serialize};

use super::desired::{IgnoredReader, PartitionConfig};
use crate::keys;
use crate::reason::Reason;
use crate::settings::EffectiveValue;

/// The most readers at risk that a verdict lists; the rest is a count.
pub const MOST_READERS_LISTED: usize = 10;

/// The outcome of an apply, a plan or a deletion.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(schemars::JsonSchema))]
pub enum Outcome {
    /// In force as asked.
    Applied,
    /// Was in force already.
    Unchanged,
    /// Blocked; nothing of it is in force.
    Refused,
    /// The lowest settings that lose nothing are in force instead.
    Clamped,
}

impl Outcome {
    /// All of them.
    pub const ALL: [Self; 4] = [Self::Applied, Self::Unchanged, Self::Refused, Self::Clamped];

    pub fn as_str(self) -> &'static str {
        match self {
            Self::Applied => "Applied",
            Self::Unchanged => "Unchanged",
            Self::Refused => "Refused",
            Self::Clamped => "Clamped",
        }
    }
}

/// What one partition would come to.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct PartitionVerdict {
    pub partition: i32,
    pub log_start: i64,
    pub would_be_start_in_force: i64,
    /// Its log start offset after a pass under the settings asked for.
    pub would_be_start: i64,
    /// Bytes that such a pass would free; 0 where the start is not exact.
    pub bytes_freed: i64,
    /// Whether the start after the change is exact; on a Kafka cluster it is an upper bound.
    #[serde(default = "yes", skip_serializing_if = "is_yes")]
    pub exact: bool,
}

fn yes() -> bool {
    true
}

#[expect(clippy::trivially_copy_pass_by_ref, reason = "the form that serde asks for")]
fn is_yes(value: &bool) -> bool {
    *value
}

/// Where a reader is known from.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(schemars::JsonSchema))]
pub enum ReaderKind {
    /// A consumer group with a committed offset or an assignment.
    Group,
    /// A group that the resource requires and that has no position.
    Required,
    /// A consumer without a group, by its last fetch.
    Fetcher,
    /// A share group, at its start offset (KIP-932).
    Share,
    /// A reader that the resource declares because it commits nowhere, at the first record of its greatest
    /// delay.
    Declared,
}

impl ReaderKind {
    /// Whether its name is that of a group.
    pub fn is_group(self) -> bool {
        matches!(self, Self::Group | Self::Required | Self::Share)
    }

    /// How a sentence introduces the reader's name.
    pub fn noun(self) -> &'static str {
        match self {
            Self::Group | Self::Required => "group",
            Self::Fetcher => "consumer without a group",
            Self::Share => "share group",
            Self::Declared => "declared reader",
        }
    }

    /// The label `kind` of metrics. A required group is a group, also before its first commit: its series go
    /// on.
    pub fn label(self) -> &'static str {
        match self {
            Self::Group | Self::Required => "group",
            Self::Fetcher => "fetcher",
            Self::Share => "share",
            Self::Declared => "declared",
        }
    }
}

/// A reader that would lose records.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct ReaderAtRisk {
    pub kind: ReaderKind,
    pub name: String,
    pub partition: i32,
    /// The next offset it will read; `None` where that is not known.
    pub position: Option<i64>,
    /// Records it would not have read, an upper bound; zero is exact.
    pub records_at_risk: i64,
    /// How old the first record is that it has not read, ms, by the record's own timestamp; absent where that
    /// is not known.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub behind_ms: Option<i64>,
    /// Why it is at risk, in words, where the figures do not say it: `committed on an earlier topic`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub detail: Option<String>,
    /// Whether it loses records for certain; on a Kafka cluster it may be that it only may.
    #[serde(default = "yes", skip_serializing_if = "is_yes")]
    pub certain: bool,
}

/// Values in force by Kafka topic key.
pub type EffectiveConfig = BTreeMap<String, EffectiveValue>;

/// Values in force on a partition that has overrides of its own: only those keys.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct PartitionInForce {
    pub partition: i32,
    pub config: EffectiveConfig,
}

/// What is in force on a topic, read back from the engine.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase", default)]
pub struct InForce {
    /// The overridden keys and the retention keys; every other key has Kafka's default.
    pub config: EffectiveConfig,
    pub partition_config: Vec<PartitionInForce>,
}

/// The answer to an apply, a plan or a deletion.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct Verdict {
    pub verdict: Outcome,
    pub reason: Reason,
    /// The same in a sentence with the figures.
    pub message: String,
    pub readers_checked: u32,
    /// Every partition whose log start would move, or that a reader at risk is on.
    #[serde(default)]
    pub partitions: Vec<PartitionVerdict>,
    /// The readers at risk, those with most to lose first, at most [`MOST_READERS_LISTED`].
    #[serde(default)]
    pub readers_at_risk: Vec<ReaderAtRisk>,
    /// How many more there are.
    #[serde(default)]
    pub more_readers_at_risk: u32,
    /// Readers left out by name, with the reason given for it.
    #[serde(default)]
    pub ignored: Vec<IgnoredReader>,
    /// What is in force after this call.
    #[serde(default)]
    pub in_force: InForce,
    #[serde(default)]
    pub pending: bool,
    #[serde(default)]
    pub created: bool,
    /// The topic's id, 22 characters of URL-safe base64; empty where a plan names a topic that does not
    /// exist.
    #[serde(default)]
    pub topic_id: String,
    #[serde(default)]
    pub partition_count: i32,
    /// Parts that were not applied for a reason of their own: reason and sentence.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub not_applied: Vec<NotApplied>,
    /// In the answer to a plan: the effective settings that change, then other fields by their path below
    /// `spec`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub changes: Vec<SettingChange>,
    /// In the answer to a plan with readers at risk: the limits that would lose nothing instead.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub lowest_safe: Vec<SafeLimit>,
    /// The warnings that end the message, one by one.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub warnings: Vec<String>,
}

/// The lowest value of a lowered limit under which no reader loses a record at the time of the check.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(schemars::JsonSchema))]
pub struct SafeLimit {
    /// `retention.ms` or `retention.bytes`.
    pub key: String,
    /// The partition, where it is an override of one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub partition: Option<i32>,
    /// ms or bytes; -1 is no limit.
    pub value: i64,
}

/// One setting that would change.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct SettingChange {
    /// Kafka's name.
    pub key: String,
    /// The partition, where it is an override of one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub partition: Option<i32>,
    /// In force now.
    pub from: String,
    /// Asked for.
    pub to: String,
}

impl fmt::Display for SettingChange {
    /// `retention.ms is 30d, declared 7d`.
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let partition = self
            .partition
            .map(|partition| format!(" of partition {partition}"));
        write!(
            formatter,
            "{}{} is {}, declared {}",
            self.key,
            partition.unwrap_or_default(),
            keys::shown(&self.key, &self.from),
            keys::shown(&self.key, &self.to)
        )
    }
}

impl Verdict {
    /// A verdict on something that needed no check.
    pub fn of(outcome: Outcome, reason: Reason, message: String) -> Self {
        Self {
            verdict: outcome,
            reason,
            message,
            readers_checked: 0,
            partitions: Vec::new(),
            readers_at_risk: Vec::new(),
            more_readers_at_risk: 0,
            ignored: Vec::new(),
            in_force: InForce::default(),
            pending: false,
            created: false,
            topic_id: String::new(),
            partition_count: 0,
            not_applied: Vec::new(),
            changes: Vec::new(),
            lowest_safe: Vec::new(),
            warnings: Vec::new(),
        }
    }

    /// With changes that need no check, such as more partitions.
    #[must_use]
    pub fn with_changes(mut self, changes: Vec<SettingChange>) -> Self {
        if self.verdict == Outcome::Unchanged && !changes.is_empty() {
            self.verdict = Outcome::Applied;
        }
        self.changes.extend(changes);
        self
    }
}

/// Why the desired state, or a part of it, is not applied.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct NotApplied {
    pub reason: Reason,
    pub message: String,
}

impl NotApplied {
    pub fn new(reason: Reason, message: impl Into<String>) -> Self {
        Self {
            reason,
            message: message.into(),
        }
    }
}

/// A pending change.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct PendingChange {
    /// The request that asked for it.
    pub request_id: String,
    /// Since when, ms.
    pub since_ms: i64,
    /// Whether it is the deletion of the topic; then nothing else is asked for.
    #[serde(default)]
    pub deletion: bool,
    pub config: BTreeMap<String, String>,
    #[serde(default)]
    pub partition_config: Vec<PartitionConfig>,
    pub verdict: Verdict,
}
