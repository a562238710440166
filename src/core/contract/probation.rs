//! What is reported of the probation of a lowering.
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::verdict::ReaderKind;
use crate::settings::Overrides;

/// The probation of a topic.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct ObservedProbation {
    /// Until when the former limits keep what the readers of a lowering have not read, ms; absent while that lowering
    /// is blocked again.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub until_ms: Option<i64>,
    /// Present if a reader has needed the former limits.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub failure: Option<ProbationFailure>,
}

impl ObservedProbation {
    /// Whether the former limits have returned, and the change is pending again.
    pub fn has_failed(&self) -> bool {
        self.failure.as_ref().is_some_and(|failure| failure.is_pending)
    }
}

/// The times that a reader has needed the limits from before a lowering.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ProbationFailure {
    /// How often the change was blocked again.
    pub count: i32,
    /// Whether the change is pending now.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_pending: bool,
    /// From the second time on, until when the change stays blocked if its readers keep within it, in ms since 1970.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub blocked_until_ms: Option<i64>,
    /// The declared limits that have failed. A key of one partition begins with its number and a slash.
    pub declared: Overrides,
    /// The most that a reader has needed.
    pub need: ReaderNeed,
}

/// What a reader has needed beyond the declared limits.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ReaderNeed {
    /// Where the reader is known from.
    pub kind: ReaderKind,
    /// The name of the reader.
    pub name: String,
    /// Where retention.ms is too low, a lower bound of the age that its next record has reached, in ms.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ms: Option<i64>,
    /// Where retention.bytes is too low, an estimate of the bytes that it had to read on one partition.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub bytes: Option<i64>,
}
