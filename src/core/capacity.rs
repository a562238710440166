//! What the topics of an engine can take of its volume, and the way out once it is full.
use serde::{Deserialize, Serialize};

use crate::contract::ObservedTopic;

macro_rules! full_volume_steps {
    ($place:literal) => {
        concat!(
            "enlarge the volume, or else free whole segments with the steps ",
            $place,
            ". A compacted topic needs the larger volume. Any other partition with one segment can only be emptied: \
             let its readers catch up, then set spec.trim.olderThan to 0s"
        )
    };
}

/// What to do on a full volume. No step needs a write, because the engine refuses those.
pub const FULL_VOLUME_STEPS: &str = full_volume_steps!("that `tidemark topics` shows");
/// What to do on a full volume, for the view that lists those steps.
pub const FULL_VOLUME_STEPS_BELOW: &str = full_volume_steps!("below");

/// The most that some partitions can take of a volume.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase", default)]
#[non_exhaustive]
pub struct VolumeDemand {
    /// The sum of `retention.bytes` and `segment.bytes` over the partitions that have a size limit.
    pub worst_case_bytes: i64,
    /// The part of that which is `segment.bytes`.
    pub segment_bytes: i64,
    /// The partitions without a size limit, which the sums leave out.
    pub unlimited_partitions: u32,
}

impl VolumeDemand {
    /// This demand with one more partition.
    #[must_use]
    pub fn with_partition(mut self, limit_bytes: Option<i64>, segment_bytes: i64) -> Self {
        match limit_bytes {
            Some(limit) => {
                let worst = limit.saturating_add(segment_bytes);
                self.worst_case_bytes = self.worst_case_bytes.saturating_add(worst);
                self.segment_bytes = self.segment_bytes.saturating_add(segment_bytes);
            }
            None => self.unlimited_partitions = self.unlimited_partitions.saturating_add(1),
        }
        self
    }

    /// Whether the limits exceed a volume of this size, and whether the segments alone do. A status has no other
    /// figure of the other topics, so their edits seldom have it written again.
    pub fn exceeds(self, volume_bytes: i64) -> (bool, bool) {
        (
            self.worst_case_bytes > volume_bytes,
            self.segment_bytes > volume_bytes,
        )
    }
}

/// A topic of an engine: `GET /v1/topics/{topic}`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct TopicOnVolume {
    #[serde(flatten)]
    pub topic: ObservedTopic,
    /// What all topics together can take of the volume; present if this one has a size limit.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub volume_demand: Option<VolumeDemand>,
    /// The topic with the largest part of that; present if the sum exceeds the volume.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub largest_topic: Option<String>,
}

/// What a status says of the other topics on a volume.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct AllTopics {
    pub demand: VolumeDemand,
    /// See [`TopicOnVolume::largest_topic`].
    pub largest: Option<String>,
}
