//! What a retention pass did.
use serde::{Deserialize, Serialize};

/// What a pass did to one partition.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct PartitionPass {
    pub topic: String,
    pub partition: i32,
    pub rolled: bool,
    pub log_start_before: i64,
    pub log_start: i64,
    /// Segments deleted because they were below the log start.
    pub deleted_by_start: i32,
    /// Segments deleted by `retention.bytes`.
    pub deleted_by_size: i32,
    /// Segments deleted by `retention.ms`.
    pub deleted_by_time: i32,
    /// Segments deleted by `trim`.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub deleted_by_trim: i32,
    pub bytes_freed: i64,
    /// Why something past its limit was left, if so: `future_timestamp`, `clock_jump`, `error`, `unread`,
    /// `open_transaction`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub left: Option<String>,
    /// Why something past its limit was left, as a sentence.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub message: Option<String>,
}

#[expect(clippy::trivially_copy_pass_by_ref, reason = "the form that serde asks for")]
fn is_zero(count: &i32) -> bool {
    *count == 0
}

/// Answer of `POST /v1/retention/pass`.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase", default)]
pub struct PassReport {
    /// When the pass ran, ms.
    pub at_ms: i64,
    pub partitions_checked: u32,
    pub segments_deleted: u32,
    pub records_deleted: i64,
    /// Why nothing was deleted at all, if so: `clock_jump`.
    pub held: Option<String>,
    /// Every partition where something was rolled, deleted or left although past its limit.
    pub partitions: Vec<PartitionPass>,
}
