//! What the topics of an engine can take of its volume, and the way out once it is full.
use serde::{Deserialize, Serialize};

use crate::contract::ObservedTopic;

/// What to do on a full volume, for every view. No step needs a write, because the engine refuses those.
pub const FULL_VOLUME_STEPS: &str = "enlarge the volume, or else free whole segments with the steps that \
     `tidemark topics` shows. A partition with one segment can only be emptied: let its readers catch up, then set \
     spec.trim.olderThan to 0s";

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
    /// The same with one more partition.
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

    /// Whether the statuses that report `reported` have to be written again. Each edit of a limit changes the sum, so a
    /// small change that leaves the verdict as it is waits for the next resync.
    pub fn outdates(self, reported: Self, volume_bytes: i64) -> bool {
        let verdict = |demand: Self| {
            let exceeds = [demand.worst_case_bytes, demand.segment_bytes].map(|bytes| bytes > volume_bytes);
            (exceeds, demand.unlimited_partitions > 0)
        };
        let change = self.worst_case_bytes.saturating_sub(reported.worst_case_bytes);
        verdict(self) != verdict(reported) || change.saturating_abs() > reported.worst_case_bytes / 10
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
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn statuses_are_outdated_by_another_verdict_or_a_tenth_more() {
        let of = |limit| VolumeDemand::default().with_partition(Some(limit), 10);
        assert!(!of(95).outdates(of(90), 1_000));
        assert!(of(95).outdates(of(90), 100));
        assert!(of(110).outdates(of(90), 1_000) && of(70).outdates(of(90), 1_000));
        assert!(of(90).with_partition(None, 10).outdates(of(90), 1_000));
    }
}
