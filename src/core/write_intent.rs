//! The record of a change on a Kafka cluster that is under way.
use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// A change of a Kafka cluster that may be in force although it was not verified: it is stored before the
/// cluster is altered.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
#[schemars(rename = "Note")]
pub struct WriteIntent {
    /// Identifies the change.
    pub request_id: String,
    /// When the note was stored, in ms since 1970.
    #[serde(default)]
    pub at_ms: i64,
    /// Every override of the topic before the change.
    pub before: BTreeMap<String, String>,
    /// Every override of the topic after the change.
    pub after: BTreeMap<String, String>,
    /// The logs when the change was checked, in the order of their partitions.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub logs: Vec<NotedLog>,
}

/// A log when a change was checked.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct NotedLog {
    /// Log start offset.
    pub log_start: i64,
    /// The lowest position that was proved safe.
    pub safe_from: i64,
}
