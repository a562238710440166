//! What a process has seen of the logs of a topic on a Kafka cluster, in the form in which it is stored. Without it, the
//! next process would take deleted markers for lost records, and report each loss again.
use std::ops::Range;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::contract::ReaderKind;

/// What was seen of the logs of the topic with one id.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct SeenLogs {
    /// The id of the topic.
    pub topic_id: String,
    /// By partition, an end that the log has reached. A log that ends earlier has lost records.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub ends: Vec<i64>,
    /// What lies between readers and the ends of quiet logs, on a cluster with transactions.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub offsets: Vec<SeenOffsets>,
    /// The losses that were reported, of the readers that have not moved past them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub reported: Vec<ReportedLoss>,
}

/// Offsets of one partition.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct SeenOffsets {
    /// The number of the partition.
    pub partition: i32,
    /// The first offset.
    pub start: i64,
    /// The offset after the last.
    pub end: i64,
    /// What they hold.
    pub content: OffsetContent,
}

impl SeenOffsets {
    pub fn range(&self) -> Range<i64> {
        self.start..self.end
    }
}

/// What some offsets hold.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize, JsonSchema)]
pub enum OffsetContent {
    // The next record of a reader.
    Record,
    // Only transaction markers and aborted records.
    Markers,
    // They were the last of a log, and were deleted before any process had seen them.
    Unknown,
}

/// The reported losses of one reader.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ReportedLoss {
    /// The kind of the reader.
    #[schemars(with = "String")]
    pub kind: ReaderKind,
    /// Its name.
    pub reader: String,
    /// By partition, the offset below which its losses were reported.
    pub below: Vec<i64>,
}
