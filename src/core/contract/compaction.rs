//! The state of compaction on a partition.
use serde::{Deserialize, Serialize};

/// How far a compacted partition is cleaned.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase", default)]
pub struct ObservedCompaction {
    /// The first dirty offset.
    pub cleaned_to: i64,
    /// Bytes before it.
    pub clean_bytes: i64,
    /// Cleanable bytes after it.
    pub dirty_bytes: i64,
    /// When it was last cleaned since the engine started, ms.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub last_cleaned_ms: Option<i64>,
    /// The position of the slowest reader, while expired tombstones are kept for it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub tombstones_kept_from: Option<i64>,
}

impl ObservedCompaction {
    /// What `min.cleanable.dirty.ratio` is compared with; 0 without bytes.
    pub fn dirty_ratio(&self) -> f64 {
        let all = self.clean_bytes.saturating_add(self.dirty_bytes).max(1);
        self.dirty_bytes as f64 / all as f64
    }
}
