//! Why the oldest bytes of a topic are still on disk, when they will go, and the one step that makes it sooner.
//!
//! `cause` answers for one log, `step` finds what frees most, `lossy` what unread records would, and `render` has the sentences. On the engine the segments
//! are known and the answer is exact. On a Kafka cluster bytes and times are bounds.
mod cause;
mod lossy;
mod render;
mod step;

use std::collections::BTreeMap;

pub use lossy::{ExpectedLoss, LossyStep};
pub(super) use render::{COMPACTION_CURE, FUTURE_CURE, IGNORE_FUTURE, SECONDS_CURE};
use serde::{Deserialize, Serialize};
pub use step::{FreeingStep, MIN_DIAGNOSED_BYTES};

use self::step::{Examined, floors_ms};
use super::{PartitionSurvey, TopicSurvey};
use crate::keys::{CLEANUP_POLICY, RETENTION_BYTES, RETENTION_MS, SEGMENT_BYTES, SEGMENT_MS};
use crate::units::HOUR_MS;

/// A timestamp is in the future if it is so far ahead that no skew of clocks explains it, ms.
pub const FUTURE_FROM_MS: i64 = HOUR_MS;
/// The settings of a topic that decide when its bytes leave the disk, beside its limits.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase", default)]
pub struct DiskSettings {
    /// Whether `cleanup.policy` contains `delete`.
    pub deletes: bool,
    pub segment_bytes: i64,
    pub segment_ms: i64,
    /// The check interval and `file.delete.delay.ms` together, where both are known, ms.
    pub pass_within_ms: Option<i64>,
    pub remote: Option<RemoteStorage>,
    /// The keys among the policy, the limits and the segment's limits that the topic does not set itself.
    pub inherited: Vec<String>,
    /// Whether a Topic declares these settings, so that a command cannot change them.
    pub is_declared: bool,
    /// Whether the engine stores the topic, so that its segments are known.
    pub is_exact: bool,
}

impl DiskSettings {
    /// The keys that [`inherited`](Self::inherited) can have.
    pub const KEYS: [&str; 5] = [
        CLEANUP_POLICY,
        RETENTION_BYTES,
        RETENTION_MS,
        SEGMENT_BYTES,
        SEGMENT_MS,
    ];

    /// What to do about a segment that keeps bytes.
    pub(super) fn segment_cure(&self) -> String {
        let cure = match self.segment_ms > HOUR_MS {
            true => {
                "segment.ms=1h frees nothing by itself, but closes the active one at the next write and keeps later ones small"
            }
            false => "segment.ms is low enough, so wait for further writes",
        };
        format!("only whole segments leave the disk; {cure}")
    }

    /// The bytes that a log loses at least by a trim up to an offset. Only the engine's trim takes the active segment.
    fn freed_by_trim(&self, log: &PartitionSurvey, end: i64) -> Option<i64> {
        match self.is_exact {
            true => log.expiring_before(end),
            false => log.closed_before(end),
        }
    }

    pub(crate) fn inherits(&self, key: &str) -> bool {
        self.inherited.iter().any(|inherited| inherited == key)
    }
}

/// How a topic moves its records to remote storage.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase", rename_all_fields = "camelCase")]
pub enum RemoteStorage {
    /// By Apache Kafka's tiered storage.
    Tiered {
        /// `local.retention.ms`, or the `retention.ms` that stands in for it; absent without a limit.
        local_age_ms: Option<i64>,
        /// `remote.log.copy.disable`.
        is_copy_disabled: bool,
    },
    /// By that of another vendor.
    Foreign {
        /// The key of that vendor for the time that records stay on disk.
        local_key: String,
    },
}

/// What keeps the oldest bytes of a log on disk.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(schemars::JsonSchema))]
pub enum KeptBy {
    /// They are younger than `retention.ms`.
    RetentionMs,
    /// They fit under `retention.bytes`.
    RetentionBytes,
    /// The topic has no limit.
    NoLimit,
    /// Trim is on, and they are younger than `olderThan`.
    OlderThan,
    /// Trim is on, and a reader has not read them.
    Reader,
    /// They are past a limit or deleted, and share a segment with records that are not.
    ActiveSegment,
    /// Their segment has a record with a timestamp in the future.
    FutureTimestamp,
    /// Only the cleaner removes records of this topic.
    Compaction,
    /// They are deleted or expired, and the next retention pass removes them.
    NextPass,
    /// Trim is on, and they lie behind a transaction that is open.
    OpenTransaction,
    /// The topic has tiered storage, and keeps a local copy.
    LocalRetention,
    /// The topic has tiered storage, and its uploads are switched off.
    Uploads,
    /// The topic has the tiered storage of another vendor.
    ForeignTiering,
    /// Trim is on, they are read and older than `olderThan`, and it has yet to delete them.
    PendingTrim,
}

/// Why records go before `retention.ms` has passed since they were written.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
pub enum GoesEarly {
    /// A producer sends seconds where Kafka takes milliseconds, which dates its records to 1970.
    TimestampsInSeconds,
    /// A partition has reached `retention.bytes`.
    RetentionBytes,
}

/// The diagnosis of a topic: that of the logs which hold most of its bytes.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct Diagnosis {
    pub kept_by: KeptBy,
    /// The partition with most bytes of those that have this cause.
    pub partition: i32,
    /// When the oldest bytes of that partition go, ms; absent where no time decides it. On a Kafka cluster it is the
    /// earliest time, and for `NextPass` and `ActiveSegment` the latest.
    pub until_ms: Option<i64>,
    /// The cause in a few words.
    pub summary: String,
    /// Bytes on all replicas that are deleted or expired, and that the next pass removes.
    pub due_bytes: i64,
    /// Bytes on all replicas that the declared trim frees at least, once it has deleted what is read and old enough.
    #[serde(default)]
    pub pending_trim_bytes: i64,
    pub step: Option<FreeingStep>,
    /// Why there is no step, or what to do instead of one.
    pub no_step: Option<String>,
    /// What frees more, at a loss.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lossy_step: Option<LossyStep>,
    /// By partition, its part of `due_bytes` and of `freed_bytes`, on its largest replica.
    #[serde(skip)]
    pub by_partition: BTreeMap<i32, (i64, i64)>,
}

impl Diagnosis {
    /// The ages for which a diagnosis needs `first_younger`, ms.
    pub fn ages_needed(topic: &TopicSurvey, trim_floor_ms: Option<i64>) -> Vec<i64> {
        let is_local = topic.disk.as_ref().is_some_and(|disk| disk.remote.is_none());
        if !is_local || topic.largest_replicas_bytes() < MIN_DIAGNOSED_BYTES {
            return Vec::new();
        }
        let mut ages = Vec::from_iter(topic.limits.and_then(|limits| limits.age_ms));
        if topic.looks_like_state().is_none() {
            ages.extend(floors_ms(topic, trim_floor_ms));
        }
        let declared_ms = topic.running_trim_ms().filter(|ms| !ages.contains(ms));
        ages.extend(declared_ms);
        ages
    }

    /// What comes free at least on all replicas without a loss: by its step, or else by the trim that is declared.
    pub(super) fn freed_bytes(&self) -> i64 {
        self.step
            .as_ref()
            .map_or(self.pending_trim_bytes, |step| step.frees_bytes)
    }

    /// The diagnosis of a topic. There is none where it is empty, or where its sizes or settings are unknown.
    pub fn of(topic: &TopicSurvey, terms: DiagnosisTerms) -> Option<Self> {
        let settings = topic.disk.as_ref()?;
        let logs = topic.partitions.iter().filter_map(|partition| {
            let cause = cause::of_log(topic, settings, partition, terms)?;
            Some((partition, cause))
        });
        let examined = Examined {
            topic,
            settings,
            declared: topic.edited_in().map(|declared| declared.spec),
            terms,
            logs: logs.collect(),
        };
        let &(partition, cause) = examined.deciding()?;
        let pending = examined.pending_trim();
        let pending_trim_bytes = examined.on_all_replicas(&pending);
        let (step, no_step, freed) = match examined.step(cause.kept_by) {
            Ok((step, freed)) => (Some(step), None, freed),
            Err(why) => (
                None,
                Some(why.advice(&examined, partition, pending_trim_bytes)),
                pending,
            ),
        };
        let shares = examined.logs.iter().map(|(log, cause)| {
            let freed = freed.get(&log.partition).copied().unwrap_or(0);
            (log.partition, (cause.due_bytes, freed))
        });
        let due = examined.logs.iter();
        let due = due.filter_map(|(log, cause)| log.on_all_replicas(cause.due_bytes));
        Some(Self {
            kept_by: cause.kept_by,
            partition: partition.partition,
            until_ms: cause.until_ms,
            summary: render::summary(topic, partition, cause.kept_by),
            due_bytes: due.fold(0, i64::saturating_add),
            pending_trim_bytes,
            step,
            no_step,
            lossy_step: examined.lossy_step(cause.kept_by),
            by_partition: shares.collect(),
        })
    }
}

/// What a diagnosis is asked for.
#[derive(Debug, Clone, Copy)]
pub struct DiagnosisTerms {
    pub now_ms: i64,
    /// The `olderThan` of a trim, if the user has chosen one, ms.
    pub trim_floor_ms: Option<i64>,
    /// Whether every reader of the topic is known to be listed.
    pub has_all_readers: bool,
    /// Whether the engine's volume is full, so that no write will close a segment or push one over a limit.
    pub is_full: bool,
}

#[cfg(test)]
mod tests;
