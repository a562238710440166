//! Trim and `maxAge`: what is declared, what is observed, and what a plan says of them.
use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::desired::ReadersPolicy;
use super::verdict::ReaderKind;
use crate::reason::Reason;
use crate::units::about_bytes;

/// Deletes a record before `retention.ms` if it is older than `olderThan` and every counted reader has read it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct TrimPolicy {
    /// The floor: younger records are never trimmed, ms. At least 0 and below `retention.ms`.
    pub older_than_ms: i64,
    /// How long a record has to have been read before it goes, ms; absent for the headroom of the readers.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub read_for_ms: Option<i64>,
}

impl TrimPolicy {
    pub const fn older_than(older_than_ms: i64) -> Self {
        Self {
            older_than_ms,
            read_for_ms: None,
        }
    }

    /// How long the positions of readers with this headroom are watched, ms.
    pub fn window_ms(self, headroom_ms: i64) -> i64 {
        self.read_for_ms.unwrap_or(headroom_ms).max(0)
    }
}

/// What is older than `olderThan` and kept for one reader. Readers overlap: their bytes do not add up.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct KeptBytes {
    pub kind: ReaderKind,
    pub name: String,
    /// Bytes of one replica.
    pub bytes: i64,
}

/// Trim on one partition, by the present positions of its readers.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct PartitionTrim {
    pub partition: i32,
    pub log_start: i64,
    /// The log start after a trim.
    pub start_after: i64,
    /// Bytes that this trim deletes. A Kafka cluster frees them only with their whole segment.
    pub bytes: i64,
    /// The log start after a trim if every record were read: where the floor is.
    pub floor_offset: i64,
    /// Bytes between `startAfter` and the floor.
    pub kept_bytes: i64,
}

/// The state of trim on a topic: the condition `TrimActive` with its figures. In the answer to a plan it
/// describes the first trim.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct ObservedTrim {
    /// As declared, ms.
    pub older_than_ms: i64,
    /// As declared, ms.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub read_for_ms: Option<i64>,
    /// `Trimming` or `KeptForReader` while trim is active; any other says why a partition is not trimmed.
    pub reason: Reason,
    /// The state of trim as a sentence, without figures that change.
    pub message: String,
    /// Every counted reader with what is kept for it on all partitions, the slowest first.
    #[serde(default)]
    pub readers: Vec<KeptBytes>,
    #[serde(default)]
    pub partitions: Vec<PartitionTrim>,
    /// Bytes of all partitions that are older than `olderThan` and kept.
    #[serde(default)]
    pub kept_bytes: i64,
    /// Whether bytes are exact; on a Kafka cluster they are estimates.
    #[serde(default)]
    pub exact: bool,
    /// Whether the brokers report no sizes. A record then counts as one byte, so each figure of bytes is a lower bound.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub sizes_unknown: bool,
    /// Whether the reader for which most is kept is gone, and so does not catch up by itself.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_kept_for_gone_reader: bool,
    /// After a start or an edit of `trim`: the time before which nothing is trimmed, ms.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub waiting_until_ms: Option<i64>,
    /// When trim last ran without an obstacle or error, ms, also with nothing to delete.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last_success_ms: Option<i64>,
    /// In the answer to a plan: `retention.ms` after the change, ms; absent without a limit.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub retention_ms: Option<i64>,
    /// In the answer to a plan: the most the topic can hold, bytes; absent without a limit.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub worst_case_bytes: Option<i64>,
    /// In the answer to a plan on a Kafka cluster: the bytes of one replica that leave the disk at least, which
    /// are those of whole segments.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub freed_bytes: Option<i64>,
}

impl ObservedTrim {
    /// The status of the condition `TrimActive`.
    pub fn is_active(&self) -> bool {
        matches!(self.reason, Reason::Trimming | Reason::KeptForReader)
    }

    /// What is declared.
    pub fn policy(&self) -> TrimPolicy {
        TrimPolicy {
            older_than_ms: self.older_than_ms,
            read_for_ms: self.read_for_ms,
        }
    }

    /// One of its figures of bytes in words, which are records where sizes are unknown.
    pub fn amount(&self, bytes: i64) -> String {
        match bytes {
            1 if self.sizes_unknown => "1 record".to_owned(),
            records if self.sizes_unknown => format!("{records} records"),
            bytes if self.exact || bytes == 0 => about_bytes(bytes),
            bytes => format!("about {}", about_bytes(bytes)),
        }
    }

    /// The reader for which most is kept; `None` where nothing is kept for any.
    pub fn slowest(&self) -> Option<&KeptBytes> {
        self.readers.first().filter(|reader| reader.bytes > 0)
    }
}

/// Body of `POST /v1/topics/{topic}/trim`: one trim of a topic without an owner. The engine stores nothing of it, so
/// the caller watches the readers for the safety margin.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase", default, deny_unknown_fields)]
pub struct TrimOnce {
    /// The id of the topic that `below` is about.
    pub topic_id: String,
    /// Younger records stay, ms.
    pub older_than_ms: i64,
    /// Who counts as a reader, beside those that the topic has stored as required or declared.
    pub readers: ReadersPolicy,
    /// By partition, the offset from which nothing is deleted. Without any, the request only looks.
    pub below: BTreeMap<i32, i64>,
}

/// The answer to a [`TrimOnce`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct TrimmedOnce {
    /// What was old and read when the request came.
    pub due: ObservedTrim,
    /// The safety margin, ms.
    pub headroom_ms: i64,
    /// The partitions of which records were deleted.
    pub deleted: Vec<PartitionTrim>,
}

/// The state of `maxAge` on a topic: the condition `MaxAgeOk` with its figures.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct ObservedMaxAge {
    /// As declared, ms.
    pub max_age_ms: i64,
    /// `WithinMaxAge`, `Overdue` or `WorstCaseExceedsMaxAge`; any other says why it was not checked.
    pub reason: Reason,
    /// The finding as a sentence, with advice.
    pub message: String,
    /// How long a record can stay under the settings, ms; absent where there is no bound.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub worst_case_ms: Option<i64>,
    /// The least timestamp among the first records of the partitions, ms; absent without records.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub oldest_record_ms: Option<i64>,
}

impl ObservedMaxAge {
    /// The status of the condition `MaxAgeOk`.
    pub fn is_ok(&self) -> bool {
        self.reason == Reason::WithinMaxAge
    }
}
