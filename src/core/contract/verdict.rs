//! The guard's verdict, the settings in force after it, and the pending change.
use std::collections::BTreeMap;
use std::fmt;

use serde::{Deserialize, Serialize};

use super::LoweringEffect;
use super::desired::{IgnoredReader, PartitionConfig};
use super::explanation::Explanation;
use super::reader_total::ReaderTotal;
use super::trim::{ObservedMaxAge, ObservedTrim};
use super::warning::WarningKind;
use crate::access::{AccessRule, UNENFORCED_ACCESS_ANNOTATION};
use crate::keys;
use crate::keys::RETENTION_MS;
use crate::origin::Origin;
use crate::reason::Reason;
use crate::settings::EffectiveValue;
use crate::text;
use crate::units::{
    about_bytes, about_duration_ms, show_bytes, show_duration_ms, show_limit_change_ms, show_limit_ms,
};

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
    /// Where that is an upper bound: the offset up to which records are deleted for certain.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub would_be_start_at_least: Option<i64>,
    /// Bytes that such a pass would free; an estimate where the start is not exact, 0 without one.
    pub bytes_freed: i64,
    /// Whether the start after the change is exact; on a Kafka cluster it is an upper bound.
    #[serde(default = "yes", skip_serializing_if = "is_yes")]
    pub exact: bool,
}

impl PartitionVerdict {
    /// The new log start for people: `600`, `at most 9`, `at least 2, at most 9`.
    pub fn shown_start(&self) -> String {
        let at_least = self
            .would_be_start_at_least
            .filter(|start| *start > self.log_start);
        shown_bounds(
            if self.exact {
                Some(self.would_be_start)
            } else {
                at_least
            },
            self.would_be_start,
        )
    }

    /// The bytes freed for people: `1.2 MiB`, `about 1.2 MiB`; `None` where there is not even an estimate.
    pub fn shown_bytes_freed(&self) -> Option<String> {
        let bytes = about_bytes(self.bytes_freed);
        if self.exact {
            return Some(bytes);
        }
        // Where no segment is known to end among the expired records, none may go.
        let is_some_certain = self.would_be_start_at_least > Some(self.log_start);
        let bound = if is_some_certain { "" } else { "up to " };
        (self.bytes_freed > 0).then(|| format!("{bound}about {bytes}"))
    }
}

/// A number of which bounds are known; one number where they meet.
fn shown_bounds(at_least: Option<i64>, at_most: i64) -> String {
    match at_least {
        Some(at_least) if at_least >= at_most => at_most.to_string(),
        Some(at_least) => format!("at least {at_least}, at most {at_most}"),
        None => format!("at most {at_most}"),
    }
}

fn yes() -> bool {
    true
}

#[expect(clippy::trivially_copy_pass_by_ref, reason = "the form that serde asks for")]
fn is_yes(value: &bool) -> bool {
    *value
}

#[expect(clippy::trivially_copy_pass_by_ref, reason = "the form that serde asks for")]
fn is_zero(count: &u32) -> bool {
    *count == 0
}

/// Where a reader is known from.
#[derive(
    Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord, Serialize, Deserialize, schemars::JsonSchema,
)]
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
    /// A MirrorMaker 2 that copies from a Kafka cluster, by the alias of its target, at its last offset sync.
    Mirror,
}

impl ReaderKind {
    /// Whether its name is that of a group.
    pub fn is_group(self) -> bool {
        matches!(self, Self::Group | Self::Required | Self::Share)
    }

    /// A required group is a group, also before its first commit.
    #[must_use]
    pub fn or_group(self) -> Self {
        match self {
            Self::Required => Self::Group,
            kind => kind,
        }
    }

    /// Whether `readers.required` and `readers.ignored` can name it.
    pub fn can_be_listed(self) -> bool {
        self.is_group() || self == Self::Mirror
    }

    /// How a sentence introduces the reader's name.
    pub fn noun(self) -> &'static str {
        match self {
            Self::Group | Self::Required => "group",
            Self::Fetcher => "consumer without a group",
            Self::Share => "share group",
            Self::Declared => "declared reader",
            Self::Mirror => "mirror",
        }
    }

    /// `group billing`.
    pub fn named(self, name: &str) -> String {
        format!("{} {}", self.noun(), text::name(name))
    }

    /// The label `kind` of metrics. A required group is a group, also before its first commit: its series go
    /// on.
    pub fn label(self) -> &'static str {
        match self {
            Self::Group | Self::Required => "group",
            Self::Fetcher => "fetcher",
            Self::Share => "share",
            Self::Declared => "declared",
            Self::Mirror => "mirror",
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
    /// On a Kafka cluster: how many of them are deleted for certain.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub records_at_least: Option<i64>,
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

impl ReaderAtRisk {
    /// The records at risk for people: `350`, `at most 7`, `at least 2, at most 7`.
    pub fn shown_records(&self) -> String {
        let at_least = self.records_at_least.unwrap_or(self.records_at_risk);
        shown_bounds(self.certain.then_some(at_least), self.records_at_risk)
    }
}

/// The reader that is closest to a loss under the new settings, of a change that no reader blocks.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct ClosestReader {
    pub kind: ReaderKind,
    pub name: String,
    pub partition: i32,
    /// How long it may stop from the check on before it loses a record, ms.
    pub headroom_ms: i64,
    /// The limit that ends it: `retention.ms`, or `retention.bytes` at the present rate of growth.
    pub limit: String,
    /// Whether it has unread records and less than a day left, or less than half of a shorter `retention.ms`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_endangered: bool,
    /// Whether the group has members, or commits that keep advancing; absent for a reader that is no group.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub live: Option<bool>,
    /// Whether the guard takes it for stopped before unread records, which by default gives it a safety margin of 23 hours.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_stopped: bool,
}

impl ClosestReader {
    /// The one of these with least time left, an endangered one before all others.
    pub fn of(readers: impl Iterator<Item = Self>) -> Option<Self> {
        readers.min_by_key(|reader| (!reader.is_endangered, reader.headroom_ms))
    }

    /// `group export is stopped and loses its first record in 58m (partition 0, retention.ms)`.
    pub fn warning(&self) -> String {
        let (name, left) = (text::name(&self.name), about_duration_ms(self.headroom_ms));
        let loss = match self.is_stopped {
            true => format!("is stopped and loses its first record in {left}"),
            false => format!("loses its first record in {left} unless it advances"),
        };
        format!(
            "{} {name} {loss} (partition {}, {})",
            self.kind.noun(),
            self.partition,
            self.limit
        )
    }

    /// What the message of a verdict says of it.
    pub fn sentence(&self) -> String {
        if self.is_endangered {
            format!("Warning: {}", self.warning())
        } else {
            format!("Closest to a loss: {self}")
        }
    }
}

impl fmt::Display for ClosestReader {
    /// `group billing, partition 0, with 3d left (retention.ms)`.
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            formatter,
            "{}, partition {}, with {} left ({})",
            self.kind.named(&self.name),
            self.partition,
            about_duration_ms(self.headroom_ms),
            self.limit
        )
    }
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

impl InForce {
    /// The value of a setting on one partition.
    pub fn value_on(&self, partition: i32, key: &str) -> Option<&str> {
        let own = self
            .partition_config
            .iter()
            .find(|own| own.partition == partition);
        let set = own.and_then(|own| own.config.get(key)).or(self.config.get(key))?;
        Some(&set.value)
    }
}

/// The answer to an apply, a plan or a deletion.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct Verdict {
    pub verdict: Outcome,
    pub reason: Reason,
    /// The reason for the verdict as a sentence, with the figures.
    pub message: String,
    /// The parts that the message is made of.
    #[serde(default)]
    pub explanation: Explanation,
    pub readers_checked: u32,
    /// Each reader at risk with its totals, those with most to lose first, at most [`MOST_READERS_LISTED`].
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub readers: Vec<ReaderTotal>,
    /// How many more readers are at risk.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub more_readers: u32,
    /// How many partitions lose records and have no reader, although the topic has one.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub partitions_without_reader: u32,
    /// Every partition whose log start would move, or that a reader at risk is on.
    #[serde(default)]
    pub partitions: Vec<PartitionVerdict>,
    /// A reader at risk on a partition, those with most to lose first, at most [`MOST_READERS_LISTED`].
    #[serde(default)]
    pub readers_at_risk: Vec<ReaderAtRisk>,
    /// How many more there are.
    #[serde(default)]
    pub more_readers_at_risk: u32,
    /// Readers left out by name, with the reason given for it.
    #[serde(default)]
    pub ignored: Vec<IgnoredReader>,
    /// The ignored readers that would lose records, with most to lose first, at most [`MOST_READERS_LISTED`].
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub ignored_losses: Vec<ReaderTotal>,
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
    /// The warnings of the message, one by one.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub warnings: Vec<String>,
    /// The kind of each of the `warnings`, in their order.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub warning_kinds: Vec<WarningKind>,
    /// What the check left out or had to assume, one sentence each; the message has them too.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub not_checked: Vec<String>,
    /// The reader with least time left after a lowering that no reader blocks; the message has it too.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub closest_reader: Option<ClosestReader>,
    /// In the answer to a plan with `trim`: the first trim, by the present positions of the readers.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub trim: Option<Box<ObservedTrim>>,
    /// In the answer to a plan with `maxAge`: whether the settings keep it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub max_age: Option<Box<ObservedMaxAge>>,
    /// What the change deletes, if it lowers a limit by age or size.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lowering: Option<Box<LoweringEffect>>,
    /// In the answer to a plan: until when the topic is on probation if the change is applied now, ms.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub probation_until_ms: Option<i64>,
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

/// The most characters that list the partitions of a change; beyond that they are counted.
const MAX_RANGES_LENGTH: usize = 24;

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

/// Whether the key of a change is the path of a policy or of `access`, and no setting of the topic.
pub fn is_policy_field(key: &str) -> bool {
    key.starts_with("readers.")
        || key.starts_with("trim.")
        || matches!(
            key,
            "deletionPolicy" | "deletionDelay" | "access" | "maxAge" | "minAge"
        )
}

impl SettingChange {
    /// `retention.ms 30d → 5d`.
    pub fn shown(&self) -> String {
        self.shown_on(self.partition.as_slice())
    }

    /// Each of `changes` in words, in their order. The same change of several partitions is one item:
    /// `retention.ms 30d → 5d on partitions 0-2,5`.
    pub fn all_shown<'a>(changes: impl IntoIterator<Item = &'a Self>) -> Vec<String> {
        let mut alike = BTreeMap::new();
        for (index, change) in changes.into_iter().enumerate() {
            let key = (&change.key, &change.from, &change.to, change.partition.is_some());
            let (.., partitions) = alike.entry(key).or_insert((index, change, Vec::new()));
            partitions.extend(change.partition);
        }
        let mut alike = Vec::from_iter(alike.into_values());
        alike.sort_by_key(|(index, ..)| *index);
        Vec::from_iter(
            alike
                .iter()
                .map(|(_, change, partitions)| change.shown_on(partitions)),
        )
    }

    fn shown_on(&self, partitions: &[i32]) -> String {
        let value = |value: &str| match (self.key.rsplit('.').next(), value.parse::<i64>()) {
            (Some("ms"), Ok(ms)) => show_duration_ms(ms),
            (Some("bytes"), Ok(bytes)) => show_bytes(bytes),
            (Some("policy"), _) if value.is_empty() => "empty".to_owned(),
            _ => value.to_owned(),
        };
        let on = match (partitions, text::ranges(partitions)) {
            ([], _) => String::new(),
            ([only], _) => format!(" on partition {only}"),
            (_, ranges) if ranges.len() <= MAX_RANGES_LENGTH => format!(" on partitions {ranges}"),
            _ => format!(" on {} partitions", partitions.len()),
        };
        let [from, to] = match (self.key.as_str(), self.from.parse(), self.to.parse()) {
            (RETENTION_MS, Ok(from_ms), Ok(to_ms)) => show_limit_change_ms(from_ms, to_ms),
            (RETENTION_MS, Ok(from_ms), _) => [show_limit_ms(from_ms), value(&self.to)],
            _ => [value(&self.from), value(&self.to)],
        };
        format!("{} {from} → {to}{on}", self.key)
    }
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
            keys::shown_in_force(&self.key, &self.from),
            keys::shown(&self.key, &self.to)
        )
    }
}

impl Verdict {
    /// The verdict on a change that needed no check.
    pub fn applied(message: String) -> Self {
        Self::of(Outcome::Applied, Reason::Applied, message)
    }

    /// The verdict on a request that changes nothing.
    pub fn unchanged(message: String) -> Self {
        Self::of(Outcome::Unchanged, Reason::Applied, message)
    }

    /// The verdict on a change that does not get as far as the check of its readers.
    pub fn blocked(reason: Reason, message: String) -> Self {
        Self::of(Outcome::Refused, reason, message)
    }

    /// The verdict on a change that waits for its check. The JSON has no outcome of its own for that.
    pub fn queued(message: String) -> Self {
        Self::blocked(Reason::Progressing, message)
    }

    /// Whether the change waits for a check, and nothing is known to block it.
    pub fn is_queued(&self) -> bool {
        self.reason == Reason::Progressing
    }

    /// A verdict of one sentence, without figures.
    pub fn of(outcome: Outcome, reason: Reason, message: String) -> Self {
        Self {
            verdict: outcome,
            reason,
            explanation: Explanation {
                finding: message.clone(),
                ..Explanation::default()
            },
            message,
            readers_checked: 0,
            readers: Vec::new(),
            more_readers: 0,
            partitions_without_reader: 0,
            partitions: Vec::new(),
            readers_at_risk: Vec::new(),
            more_readers_at_risk: 0,
            ignored: Vec::new(),
            ignored_losses: Vec::new(),
            in_force: InForce::default(),
            pending: false,
            created: false,
            topic_id: String::new(),
            partition_count: 0,
            not_applied: Vec::new(),
            changes: Vec::new(),
            lowest_safe: Vec::new(),
            warnings: Vec::new(),
            warning_kinds: Vec::new(),
            not_checked: Vec::new(),
            closest_reader: None,
            trim: None,
            max_age: None,
            lowering: None,
            probation_until_ms: None,
        }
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
    /// Why a Topic with these `rules` is not ready on an engine that enforces none, unless the Topic accepts that.
    pub fn unenforced_access(rules: &[AccessRule], is_accepted: bool) -> Option<Self> {
        (!rules.is_empty() && !is_accepted).then(|| {
            let message = format!(
                "spec.access is not enforced, so any client may read and write; start the engine with --authorization \
                 declared (chart: secure.enabled), or annotate {UNENFORCED_ACCESS_ANNOTATION}: \"true\""
            );
            Self::new(Reason::AccessNotEnforced, message)
        })
    }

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

impl PendingChange {
    /// Why it was requested.
    pub fn origin(&self) -> Origin {
        Origin::of_request(&self.request_id)
    }
}
