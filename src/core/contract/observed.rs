//! The present state of topics, partitions, segments, readers and storage.
use serde::{Deserialize, Serialize};

use super::acceptances::Acceptances;
use super::compaction::ObservedCompaction;
use super::desired::{DeletionPolicy, Owner, ReadersPolicy};
use super::probation::ObservedProbation;
use super::trim::{ObservedMaxAge, ObservedTrim};
use super::urgency::Urgency;
use super::verdict::{InForce, NotApplied, PendingChange, ReaderKind};
use crate::access;
use crate::access::AccessRule;
use crate::reason::Reason;
use crate::settings::Overrides;

/// How many warnings about partitions a status shows.
const MOST_WARNINGS: usize = 3;
/// What `clock_jump` means as the `retention_blocked` of a partition.
const CLOCK_JUMPED: &str = "the wall clock jumped, so nothing is deleted for up to an hour; correct the clock, or if it \
                            is right, run `tidemark confirm clock`";

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct ObservedPartition {
    pub partition: i32,
    pub log_start: i64,
    pub high_watermark: i64,
    pub log_end: i64,
    /// On the engine, while a transaction is open: its first offset.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last_stable_offset: Option<i64>,
    /// Bytes of its live segments.
    pub size_bytes: i64,
    pub segments: i32,
    /// Largest timestamp of its oldest segment, ms; -1 where there is none.
    #[serde(default)]
    pub oldest_segment_ms: i64,
    /// Why a retention pass skips segments that are past their limit, if it does.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub retention_blocked: Option<String>,
    /// Bytes of the segments that stay past their limit because of a timestamp of the future.
    #[serde(default)]
    pub held_back_bytes: i64,
    /// Problems that do not stop it from serving.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub warnings: Vec<String>,
    /// Reason from `StorageHealthy` if the partition does not serve, or not all of it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub unhealthy: Option<Health>,
    /// On the engine, with `cleanup.policy=compact`: how far it is cleaned.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub compaction: Option<ObservedCompaction>,
}

/// The slowest reader of a topic.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct SlowestReader {
    pub kind: ReaderKind,
    pub name: String,
    /// Records between its positions and the high watermarks, all partitions together.
    pub lag: i64,
}

/// Who reads a topic, in short.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase", default)]
pub struct ReadersSummary {
    pub checked: u32,
    /// The reader with a known position whose next record is oldest; absent where all keep up with what is
    /// written.
    pub slowest: Option<SlowestReader>,
    /// How long the reader with least headroom may stop before it loses a record under the settings in force,
    /// ms; absent = for ever. Only lists of topics have it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub least_headroom_ms: Option<i64>,
    /// The first reader whose position is not known, with the partition and the cause.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub unknown: Option<String>,
}

/// Whether storage serves, and if not, why.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct Health {
    /// `Healthy`, or `DiskFull`, `ReadOnly`, `IdentityMismatch`, `LockUnsupported`, `Corrupt`,
    /// `StateMissing`, `Recovering`.
    pub reason: Reason,
    pub message: String,
}

impl Health {
    pub fn healthy() -> Self {
        Self {
            reason: Reason::Healthy,
            message: String::new(),
        }
    }

    pub fn is_healthy(&self) -> bool {
        self.reason == Reason::Healthy
    }
}

/// The size of the volume the data directory is on, bytes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase", default)]
pub struct Volume {
    /// Size of the file system, as it reports it, not as a claim requests it.
    pub total_bytes: i64,
    /// Bytes free to us.
    pub free_bytes: i64,
}

/// A topic and the resource that owns it (`GET /v1/owners`), or whose deletion of it is due (`GET /v1/deletions`).
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(schemars::JsonSchema))]
pub struct OwnedTopic {
    pub topic: String,
    pub owner: Owner,
}

/// A topic as it is: `GET /v1/topics/{topic}`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct ObservedTopic {
    pub name: String,
    /// The id, 22 characters of URL-safe base64.
    pub id: String,
    pub owner: Option<Owner>,
    /// The deleted resource that it was kept for, until another resource owns it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub retained_for: Option<Owner>,
    #[serde(default)]
    pub readers_policy: ReadersPolicy,
    /// What has become of each `acceptLoss`.
    #[serde(default, skip_serializing_if = "Acceptances::is_empty")]
    pub acceptances: Acceptances,
    /// Who may do what.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub access: Vec<AccessRule>,
    /// Whether the engine denies what `access` does not allow.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub access_enforced: bool,
    /// Whether `access` is meant although the engine does not enforce it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub accepts_unenforced_access: bool,
    /// What becomes of the data when the resource is deleted.
    #[serde(default)]
    pub deletion_policy: DeletionPolicy,
    /// With the policy `Delete`, how long it stays after the resource, ms.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub deletion_delay_ms: Option<i64>,
    /// When that delay ends, ms, once the resource is deleted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub deletion_due_ms: Option<i64>,
    /// Whether a pending change stays pending when no reader blocks it.
    #[serde(default)]
    pub paused: bool,
    pub in_force: InForce,
    /// On a Kafka cluster, overrides that the resource did not make.
    #[serde(default, skip_serializing_if = "std::collections::BTreeMap::is_empty")]
    pub unmanaged: Overrides,
    pub pending: Option<PendingChange>,
    /// Present while a lowering is on probation, or is blocked again after one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub probation: Option<ObservedProbation>,
    /// On a Kafka cluster, why its `minAge` and its required and declared readers are not in the register.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub unpublished: Option<String>,
    pub partitions: Vec<ObservedPartition>,
    /// On a Kafka cluster, the replicas of the partition that has fewest.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub replicas: Option<i16>,
    pub readers: ReadersSummary,
    pub health: Health,
    /// The engine's listeners that other machines can use without authentication, by name.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub exposed_listeners: Vec<String>,
    #[serde(default)]
    pub volume: Volume,
    /// When settings last came into force, ms; -1 if never since it was created.
    #[serde(default)]
    pub last_applied_ms: i64,
    /// When the next retention pass is due, ms.
    #[serde(default)]
    pub next_pass_ms: i64,
    /// Present where `trim` is declared.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub trim: Option<ObservedTrim>,
    /// Present where `maxAge` is declared.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub max_age: Option<ObservedMaxAge>,
}

impl ObservedTopic {
    /// Who may do what, in one line; `None` where access is neither declared nor enforced.
    pub fn access_summary(&self) -> Option<String> {
        if self.access_enforced {
            return Some(access::summary(&self.access));
        }
        let open = "not enforced: the engine runs without --authorization declared";
        (!self.access.is_empty()).then(|| open.to_owned())
    }

    /// Why its Topic is not ready although its rules are stored.
    pub fn unenforced_access(&self) -> Option<NotApplied> {
        let is_open = self.owner.is_some() && !self.access_enforced;
        NotApplied::unenforced_access(&self.access, self.accepts_unenforced_access).filter(|_| is_open)
    }

    pub fn partition_count(&self) -> i32 {
        i32::try_from(self.partitions.len()).unwrap_or(i32::MAX)
    }

    /// The warnings of a healthy engine and of all partitions, cut to a readable length. What blocks retention comes first.
    pub fn warnings(&self) -> String {
        let about =
            |entry: &ObservedPartition, what: &String| format!("partition {}: {what}", entry.partition);
        let blocked = self.partitions.iter().filter_map(|entry| {
            Some(match entry.retention_blocked.as_ref()? {
                why if why == "clock_jump" => CLOCK_JUMPED.to_owned(),
                why => about(entry, why),
            })
        });
        let others = self.partitions.iter().flat_map(|entry| {
            let own = entry.warnings.iter();
            let own = own.filter(|warning| entry.retention_blocked.as_ref() != Some(*warning));
            own.map(|warning| about(entry, warning))
        });
        let mut all = Vec::from_iter(blocked.chain(others));
        all.dedup();
        if self.health.is_healthy() && !self.health.message.is_empty() {
            all.insert(0, self.health.message.clone());
        }
        let shown = all.len().min(MOST_WARNINGS);
        let mut text = all.get(..shown).unwrap_or_default().join("; ");
        if all.len() > shown {
            text.push_str(&format!("; {} more warnings", all.len() - shown));
        }
        text
    }
}

/// Body of `GET /v1/topics`.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase", default)]
pub struct TopicList {
    /// Every topic, by name.
    pub topics: Vec<ObservedTopic>,
}

/// One reader on one partition.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct ReaderPosition {
    pub partition: i32,
    /// The next offset it will read; `None` where that is not known.
    pub position: Option<i64>,
    /// Records between it and the high watermark; `None` where the position is not known.
    pub lag: Option<i64>,
    /// How old the first record is that it has not read, ms, by the record's own timestamp; absent with
    /// nothing unread, or where that is not known.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub behind_ms: Option<i64>,
    /// How long it may stop before it loses a record under the settings in force, ms: by age, or by size at the
    /// present rate of growth. `None` = for ever, unless the position is unknown.
    pub headroom_ms: Option<i64>,
    /// How many bytes may arrive before the size rule takes a record of it; `None` = any number.
    pub headroom_bytes: Option<i64>,
    /// Records below the log start that it has not read.
    #[serde(default)]
    pub already_lost: i64,
    /// Why the position is not known, where it is not.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub unknown: Option<String>,
    /// When the position was last committed or fetched, ms; -1 where unknown.
    #[serde(default)]
    pub updated_ms: i64,
    /// With `trim`: bytes older than `olderThan` that are kept for it; an estimate on a Kafka cluster.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub kept_bytes: Option<i64>,
    /// Whether `behindMs` is only an upper bound, and `headroomMs` a lower one.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_age_bound: bool,
}

/// One reader of a topic: an element of `GET /v1/topics/{topic}/readers`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct ObservedReader {
    pub kind: ReaderKind,
    pub name: String,
    /// Whether it is behind what a pass under the pending or in-force settings would take.
    pub at_risk: bool,
    /// Whether the topic's resource leaves it out, and the reason given.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ignored: Option<String>,
    /// State of the group as Kafka prints it: `Stable`, `Empty`; absent for a consumer without a group.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub state: Option<String>,
    /// Number of members of the group.
    #[serde(default)]
    pub members: u32,
    /// The first of them, each as its client id and address.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub clients: Vec<String>,
    pub positions: Vec<ReaderPosition>,
}

/// Body of `GET /v1/topics/{topic}/readers`.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase", default)]
pub struct ReaderList {
    /// Every reader, by kind and name.
    pub readers: Vec<ObservedReader>,
    /// Why a reader or its headroom may be missing.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub incomplete: Vec<String>,
}

/// A reader of a topic in short: an element of `GET /v1/readers`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct ReaderOverview {
    /// The topic.
    pub topic: String,
    /// Where it is known from.
    pub kind: ReaderKind,
    /// Group id, or client id and address.
    pub name: String,
    /// Whether it is behind what a pass under the pending or in-force settings would take.
    pub at_risk: bool,
    /// Records between its positions and the high watermarks, all partitions together.
    pub lag: i64,
    /// The partition on which it has least headroom.
    pub partition: i32,
    /// The next offset it will read there; `None` where no position is known.
    #[serde(default)]
    pub position: Option<i64>,
    /// How long it may stop before it loses a record there, ms; `None` = for ever.
    pub headroom_ms: Option<i64>,
    /// How many bytes may arrive on a partition before the size rule takes a record of it; `None` = any.
    pub headroom_bytes: Option<i64>,
    /// Records below the log starts that it has not read.
    #[serde(default)]
    pub already_lost: i64,
    /// The first partition on which its position is not known, and why. The other figures leave such partitions
    /// out.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub unknown: Option<String>,
    /// With `trim`: bytes older than `olderThan` that are kept for it, all partitions together.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub kept_bytes: Option<i64>,
}

impl ReaderOverview {
    /// A reader without a position yet.
    pub fn new(topic: &str, kind: ReaderKind, name: &str) -> Self {
        Self {
            topic: topic.to_owned(),
            kind,
            name: name.to_owned(),
            at_risk: false,
            lag: 0,
            partition: 0,
            position: None,
            headroom_ms: None,
            headroom_bytes: None,
            already_lost: 0,
            unknown: None,
            kept_bytes: None,
        }
    }

    /// Counts in its position on another partition.
    pub fn add(&mut self, on: &ReaderPosition) {
        if let Some(kept) = on.kept_bytes {
            self.kept_bytes = Some(self.kept_bytes.unwrap_or(0).saturating_add(kept));
        }
        if let Some(cause) = &on.unknown {
            self.unknown
                .get_or_insert_with(|| format!("partition {}: {cause}", on.partition));
            return;
        }
        self.lag = self.lag.saturating_add(on.lag.unwrap_or(0));
        self.already_lost = self.already_lost.saturating_add(on.already_lost);
        self.at_risk |= on.headroom_ms == Some(0);
        self.headroom_bytes = self.headroom_bytes.into_iter().chain(on.headroom_bytes).min();
        if self.position.is_none() || on.headroom_ms.unwrap_or(i64::MAX) < self.rank().0 {
            (self.partition, self.position, self.headroom_ms) = (on.partition, on.position, on.headroom_ms);
        }
    }

    /// How close it is to a loss.
    pub fn urgency(&self) -> Urgency {
        Urgency::new(
            self.already_lost,
            self.headroom_ms,
            self.unknown.is_some(),
            self.lag,
        )
    }

    /// Sorts by least headroom, then by largest lag.
    pub fn rank(&self) -> (i64, i64) {
        (self.headroom_ms.unwrap_or(i64::MAX), self.lag.saturating_neg())
    }
}

/// Body of `GET /v1/readers`.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase", default)]
pub struct ReaderOverviews {
    /// Readers of all topics, those with least headroom first.
    pub readers: Vec<ReaderOverview>,
    /// How many more there are, all with more headroom.
    pub omitted: u32,
    /// Why a reader or its headroom may be missing.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub incomplete: Vec<String>,
}

/// One segment: an element of `GET /v1/topics/{topic}/partitions/{n}/segments`.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct ObservedSegment {
    pub base_offset: i64,
    /// The offset after its last record.
    #[serde(default)]
    pub next_offset: i64,
    /// The number of segments: more than 1 where neighbours are joined.
    #[serde(default)]
    pub count: usize,
    /// Bytes of its log file.
    pub size_bytes: i64,
    /// Timestamp of its first record, ms; -1 where there is none. With `limit` only the oldest has it.
    pub first_timestamp: i64,
    /// Largest timestamp, ms; -1 where there is none.
    pub largest_timestamp: i64,
    pub active: bool,
    /// When the time rule lets it go, ms; `None` = never.
    pub expires_ms: Option<i64>,
    /// `time`, `size`, `start`, `trim`: what would take it in a pass now; `None` = it would stay.
    pub deletable: Option<String>,
}

/// Body of `GET /v1/topics/{topic}/partitions/{n}/segments`.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase", default)]
pub struct SegmentList {
    /// The segments, oldest first.
    pub segments: Vec<ObservedSegment>,
    /// How far ahead of now the guard checks a change of this topic, ms.
    pub headroom_ms: i64,
}
