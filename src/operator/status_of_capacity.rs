//! Whether the limits of a topic fit on the engine's volume.
use tidemark_core::contract::ObservedTopic;
use tidemark_core::reason::Reason;
use tidemark_core::units;

use crate::resource::conditions::{CAPACITY_OK, ConditionStatus, Finding};
use crate::resource::status::StatusCapacity;

/// Partitions x (retention.bytes + segment.bytes): the size that the topic can reach before a retention pass.
pub fn capacity(found: &ObservedTopic) -> Option<StatusCapacity> {
    if found.volume.total_bytes <= 0 {
        return None;
    }
    let worst = found.partitions.iter().try_fold(0_i64, |sum, partition| {
        let limit = number(found, "retention.bytes", partition.partition).filter(|limit| *limit >= 0)?;
        let segment = number(found, "segment.bytes", partition.partition).unwrap_or(1 << 30);
        Some(sum.saturating_add(limit).saturating_add(segment))
    });
    Some(StatusCapacity {
        worst_case_bytes: worst,
        volume_bytes: found.volume.total_bytes,
    })
}

pub fn fits(worst: i64, volume: i64) -> Finding {
    let (worst_text, volume_text) = (units::about_bytes(worst), units::about_bytes(volume));
    let sum = "partitions x (retention.bytes + segment.bytes)";
    if worst > volume {
        let message = format!(
            "worst case {worst_text} ({worst} bytes: {sum}) exceeds the volume of {volume_text} ({volume} bytes); lower \
             retention.bytes or enlarge the volume"
        );
        Finding::new(
            CAPACITY_OK,
            ConditionStatus::False,
            Reason::WorstCaseExceedsVolume,
            message,
        )
    } else {
        let message = format!("worst case {worst_text} ({sum}) fits on the volume of {volume_text}");
        Finding::new(CAPACITY_OK, ConditionStatus::True, Reason::Fits, message)
    }
}

/// A setting in force on a partition, where it is a number.
pub fn number(found: &ObservedTopic, key: &str, partition: i32) -> Option<i64> {
    found.in_force.value_on(partition, key)?.parse().ok()
}
