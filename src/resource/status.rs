//! The status of a Topic.
//!
//! Its size is bounded for any number of partitions and readers: each list has at most `MAX_LISTED`
//! entries and a count of the others.
use std::collections::{BTreeMap, BTreeSet};

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use tidemark_core::contract::{ReaderKind, SettingChange};
use tidemark_core::reason::Reason;
use tidemark_core::remembered::Remembered;
use tidemark_core::settings::EffectiveValue;
use tidemark_core::write_intent::WriteIntent;

use super::conditions::{READY, RETENTION_APPLIED, TRIM_ACTIVE, with_advice};
use super::{schema, stored_messages};

/// The most readers, partitions and overrides that a status lists.
pub const MAX_LISTED: usize = 10;

/// Settings in force and the pending change, as observed in the engine.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
#[schemars(extend("default" = {"observedGeneration": -1}))]
pub struct TopicStatus {
    /// Generation of the resource that this status is about; -1 until first reconciled.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub observed_generation: Option<i64>,
    /// Whether the spec of observedGeneration has yet to be sent to the engine or Kafka cluster, as after an
    /// edit during a pause.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub edit_deferred: Option<bool>,
    /// Name of the topic in the engine.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub topic_name: Option<String>,
    /// Id of the topic; another id is another topic, even under the same name.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub topic_id: Option<String>,
    /// Number of partitions that the topic has.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub partitions: Option<i32>,
    /// retention.ms in force, human-readable: 7d, unlimited, or compact where the topic only compacts.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub retention: Option<String>,
    /// retention.bytes in force of each partition, human-readable: 2Gi, or unlimited.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub retention_size: Option<String>,
    /// segment.ms in force, human-readable.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub segment: Option<String>,
    /// A summary of who may do what, with a note if the engine does not enforce spec.access.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub access: Option<String>,
    /// Settings in force and where each comes from: those that do not have Kafka's default, and the retention
    /// settings.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub in_force: Option<StatusInForce>,
    /// On a Kafka cluster, overrides of the topic that this Topic did not set. They stay as they are.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub unmanaged_config: BTreeMap<String, String>,
    /// On a Kafka cluster, the settings that this Topic has set. A setting that is removed from the spec is
    /// reset.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    #[schemars(schema_with = "schema::owned_keys")]
    pub owned_keys: BTreeSet<String>,
    /// On a Kafka cluster, the retention limits from before a change under onLoss: Clamp. The clamp never
    /// raises a limit above them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub clamped_from: Option<BTreeMap<String, String>>,
    /// On a Kafka cluster, a change that is being verified. The operator resumes the verification after a
    /// restart.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub note: Option<WriteIntent>,
    /// On a Kafka cluster, state that the brokers may discard, such as readers' positions, stored here to
    /// survive a restart of the operator.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub remembered: Option<Remembered>,
    /// The pending change, and who would lose records by it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub plan: Option<StatusPlan>,
    /// For eight days after a lowering, the former limits still keep what its readers have not read.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub probation: Option<StatusProbation>,
    /// Readers of the topic. Updated together with the rest of the status; for live figures see the metrics.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub readers: Option<StatusReaders>,
    /// The most bytes that the topic can take, and the size of the volume.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub capacity: Option<StatusCapacity>,
    /// With spec.trim: olderThan in force, and the readers for which older records are kept. retention and
    /// retentionSize remain the upper limits.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub trim: Option<StatusTrim>,
    /// With spec.maxAge: the declared maximum age, and how long the settings in force let a record stay.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub max_age: Option<StatusMaxAge>,
    /// The warning that minAge was lowered or removed, while the message of RetentionApplied has it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub weakened_min_age: Option<StatusWeakenedMinAge>,
    /// The last 32 values of the annotation tidemark.dev/accept-loss that are spent, and cover nothing any more.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub spent_acceptances: Vec<String>,
    /// When settings last came into force.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(schema_with = "schema::date_time")]
    pub last_applied_time: Option<String>,
    /// Conditions: Ready, RetentionApplied, StorageHealthy, CapacityOk; TrimActive with spec.trim and MaxAgeOk
    /// with spec.maxAge, which do not affect Ready; and, only while True, Reconciling, Stalled, Paused and Exposed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(schema_with = "schema::conditions")]
    pub conditions: Option<Vec<Condition>>,
}

/// Settings in force.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct StatusInForce {
    /// Settings of the topic by Kafka's names.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub config: BTreeMap<String, EffectiveValue>,
    /// Partitions with other settings.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 10))]
    pub partitions: Vec<StatusPartitionValues>,
    /// How many more partitions differ.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub partitions_omitted: i32,
}

/// Settings of a partition that differs from its topic.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct StatusPartitionValues {
    /// The partition.
    pub partition: i32,
    /// The settings that differ from the topic's.
    pub config: BTreeMap<String, String>,
}

/// The probation of a lowering.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct StatusProbation {
    /// When the probation ends; absent while the lowering is blocked again.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(schema_with = "schema::date_time")]
    pub until: Option<String>,
    /// How often a reader has needed the former limits since the limits were last edited.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub failures: i32,
    /// After the second failure, until when the change stays blocked if its readers keep within it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(schema_with = "schema::date_time")]
    pub blocked_until: Option<String>,
}

/// A pending change.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct StatusPlan {
    /// When the change became pending.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(schema_with = "schema::date_time")]
    pub since: Option<String>,
    /// Whether it sets back what another client has changed. Such a change is never applied at a loss.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub drift_repair: bool,
    /// What would change: the settings that differ.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 10))]
    pub changes: Vec<SettingChange>,
    /// How many more settings would change.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub changes_omitted: i32,
    /// Where each log would start.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 10))]
    pub partitions: Vec<StatusPlanPartition>,
    /// How many more logs would start later.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub partitions_omitted: i32,
    /// Who would lose records, the worst first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 10))]
    pub readers_at_risk: Vec<StatusReaderAtRisk>,
    /// How many more readers would lose records.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub readers_at_risk_omitted: i32,
}

/// Where a partition's log would start.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct StatusPlanPartition {
    /// The partition.
    pub partition: i32,
    /// First offset now.
    pub log_start: i64,
    /// First offset under the requested settings; on a Kafka cluster at most this.
    pub would_be_start: i64,
    /// On a Kafka cluster, the offset up to which records would be deleted for certain.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub would_be_start_at_least: Option<i64>,
    /// Bytes that would be deleted; on a Kafka cluster an estimate, or 0 without one.
    pub bytes_freed: i64,
}

/// A reader that would lose records.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct StatusReaderAtRisk {
    /// Group, Required, Fetcher, Share or Declared.
    #[schemars(with = "String")]
    pub kind: ReaderKind,
    /// Name of the group, or of the client that reads without one.
    pub name: String,
    /// The partition.
    pub partition: i32,
    /// Offset that it reads next; absent if that is unknown.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub position: Option<i64>,
    /// Records that it would lose, at most.
    pub records_at_risk: i64,
    /// On a Kafka cluster, records that it would lose at least.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub records_at_least: Option<i64>,
    /// Why the reader's position cannot be used, if it cannot.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub detail: Option<String>,
}

/// Summary of the readers.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct StatusReaders {
    /// How many readers the guard checks.
    pub checked: i32,
    /// The reader whose next record is oldest.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub slowest: Option<String>,
    /// The first reader whose position is unknown, with the partition and the cause. It is assumed to be at
    /// the log start.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub unknown: Option<String>,
}

/// The most bytes that the topic can take, and the size of the volume.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct StatusCapacity {
    /// Sum over partitions of retention.bytes + segment.bytes; absent where a partition has no size limit.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub worst_case_bytes: Option<i64>,
    /// Size that the volume's file system reports.
    pub volume_bytes: i64,
}

/// With spec.trim: olderThan in force, and the readers for which older records are kept. retention and
/// retentionSize remain the upper limits.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct StatusTrim {
    /// spec.trim.olderThan in force, human-readable: 3d.
    pub older_than: String,
    /// Bytes of one replica that are older than olderThan and kept; 0 where the brokers report no sizes.
    /// Updated together with the rest of the status; for live figures see the metrics.
    #[serde(default)]
    pub kept_bytes: i64,
    /// Whether bytes are estimates, as on a Kafka cluster.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub estimated: bool,
    /// The readers that keptBytes are kept for, most bytes first. Readers overlap, so their bytes do not add
    /// up.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 10))]
    pub kept_for: Vec<StatusKeptBytes>,
    /// For how many more readers records are kept.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub kept_for_omitted: i32,
    /// Whether the reader for which most is kept is gone, and so does not catch up by itself.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub kept_for_gone_reader: bool,
}

/// A reader for which records older than spec.trim.olderThan are kept.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct StatusKeptBytes {
    /// Group, Required, Fetcher, Share or Declared.
    #[schemars(with = "String")]
    pub kind: ReaderKind,
    /// Name of the group, or of the client that reads without one.
    pub name: String,
    /// Bytes of one replica that are kept for it.
    pub bytes: i64,
}

/// With spec.maxAge: the declared maximum age, and how long the settings in force let a record stay.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct StatusMaxAge {
    /// spec.maxAge, human-readable: 24h.
    pub declared: String,
    /// The longest that a record can stay, human-readable: 8d 1h 6m. Absent where no bound is known.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub worst_case: Option<String>,
}

/// The warning that minAge was lowered or removed, while the message of RetentionApplied has it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct StatusWeakenedMinAge {
    /// The warning, human-readable.
    pub warning: String,
    /// Whether it is a note, which stays until the next edit or until minAge is raised. Otherwise it ends with
    /// the verdict that gave it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_note: bool,
}

/// One condition.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Condition {
    /// Type of the condition.
    #[serde(rename = "type")]
    pub kind: String,
    /// True, False or Unknown.
    pub status: String,
    /// Generation of the resource that it is about.
    #[serde(default)]
    pub observed_generation: i64,
    /// When the status last changed.
    pub last_transition_time: String,
    /// Why, in one word.
    pub reason: String,
    /// Why, in a sentence.
    #[serde(default)]
    pub message: String,
}

#[expect(clippy::trivially_copy_pass_by_ref, reason = "the form that serde asks for")]
fn is_zero(value: &i32) -> bool {
    *value == 0
}

impl Condition {
    /// Why, as far as this version knows the reason.
    pub fn known_reason(&self) -> Reason {
        Reason::named(&self.reason)
    }
}

impl TopicStatus {
    /// What a reconciliation writes: the rest is written when a change of a Kafka cluster is made.
    pub fn reported(&self) -> Self {
        Self {
            owned_keys: BTreeSet::new(),
            clamped_from: None,
            note: None,
            remembered: None,
            ..self.clone()
        }
    }

    /// The message of `Ready`, with the whole verdict where that has only the start of one.
    pub fn whole_message(&self) -> Option<String> {
        let ready = self.condition(READY)?;
        let is_same = |one: &&Condition| (&one.status, &one.reason) == (&ready.status, &ready.reason);
        Some(match self.condition(RETENTION_APPLIED).filter(is_same) {
            Some(whole) if whole.status == "False" => with_advice(&whole.message, whole.known_reason()),
            _ => ready.message.clone(),
        })
    }

    /// `weakenedMinAge`, also of a status that an earlier release has stored.
    pub fn min_age_warning(&self) -> Option<StatusWeakenedMinAge> {
        let applied = self
            .condition(RETENTION_APPLIED)
            .filter(|one| one.status != "Unknown")?;
        self.weakened_min_age.clone().or_else(|| {
            let (warning, is_note) = stored_messages::weakened_min_age(&applied.message)?;
            let warning = warning.to_owned();
            Some(StatusWeakenedMinAge { warning, is_note })
        })
    }

    /// The message of `TrimActive`, if it says how to stop keeping records for a reader that does not catch up.
    pub fn trim_advice(&self) -> Option<&str> {
        let active = self.condition(TRIM_ACTIVE)?;
        let is_gone = active.reason == Reason::KeptForReader && self.trim.as_ref()?.kept_for_gone_reader;
        (is_gone || stored_messages::advises_to_ignore(&active.message)).then_some(&active.message)
    }

    /// The condition of this type.
    pub fn condition(&self, kind: &str) -> Option<&Condition> {
        self.conditions
            .iter()
            .flatten()
            .find(|condition| condition.kind == kind)
    }
}
