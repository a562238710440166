//! Whether the limits of a topic fit on the engine's volume, alone and with those of the other topics.
use tidemark_core::capacity::AllTopics;
use tidemark_core::contract::ObservedTopic;
use tidemark_core::keys::{RETENTION_BYTES, SEGMENT_BYTES};
use tidemark_core::reason::Reason;
use tidemark_core::units::about_bytes;
use tidemark_resource::conditions::{CAPACITY_OK, ConditionStatus, Finding};
use tidemark_resource::status::StatusCapacity;

use super::only_compacts;

/// Partitions x (retention.bytes + segment.bytes): the size that the topic can reach before a retention pass.
pub fn capacity(found: &ObservedTopic) -> Option<StatusCapacity> {
    if found.volume.total_bytes <= 0 {
        return None;
    }
    let worst = found.partitions.iter().try_fold(0_i64, |sum, partition| {
        let limit = number(found, RETENTION_BYTES, partition.partition);
        let limit = limit.filter(|limit| *limit >= 0 && !only_compacts(found, partition.partition))?;
        let segment = segment_bytes(found, partition.partition);
        Some(sum.saturating_add(limit).saturating_add(segment))
    });
    Some(StatusCapacity {
        worst_case_bytes: worst,
        volume_bytes: found.volume.total_bytes,
    })
}

fn segment_bytes(found: &ObservedTopic, partition: i32) -> i64 {
    let internal = number(found, "internal.segment.bytes", partition).filter(|bytes| *bytes > 0);
    internal
        .or_else(|| number(found, SEGMENT_BYTES, partition))
        .unwrap_or(1 << 30)
}

/// The condition `CapacityOk`, given what `all` topics can take. A topic without a size limit has it only if its segments
/// exceed the volume. The message has no figure of other topics, which each of their edits would outdate.
pub(crate) fn fits(found: &ObservedTopic, all: Option<AllTopics>) -> Option<Finding> {
    let capacity = capacity(found)?;
    let (worst, volume) = (capacity.worst_case_bytes, capacity.volume_bytes);
    let all = all.filter(|_| worst.is_some());
    let (all_exceed, their_segments_exceed) = all
        .as_ref()
        .map(|all| all.demand)
        .unwrap_or_default()
        .exceeds(volume);
    let partitions = found.partitions.iter();
    let segments = partitions.map(|one| segment_bytes(found, one.partition));
    let segments = segments.fold(0, i64::saturating_add);

    let mut clauses = Vec::from_iter(worst.map(|worst| {
        let sum = "partitions x (retention.bytes + segment.bytes)";
        format!("worst case {} ({worst} bytes: {sum})", about_bytes(worst))
    }));
    if segments > volume {
        let bytes = about_bytes(segments);
        clauses.push(format!(
            "its segments alone can take {bytes} (partitions x segment.bytes)"
        ));
    }
    if clauses.is_empty() {
        return None;
    }

    let is_full = found.health.reason == Reason::DiskFull;
    let exceeds_alone = segments.max(worst.unwrap_or(0)) > volume;
    let size = format!("the volume of {} ({volume} bytes)", about_bytes(volume));
    let subject = match all {
        Some(_) if !exceeds_alone => "with all other topics that have retention.bytes, that",
        _ => "that",
    };
    let lowered = match segments > volume || their_segments_exceed {
        true => "segment.bytes first",
        false => "retention.bytes or segment.bytes",
    };
    let largest = all.and_then(|all| all.largest).filter(|_| !exceeds_alone);
    let cause = largest.map_or_else(String::new, |largest| match largest == found.name {
        true => "; this topic can take the most".to_owned(),
        false => format!("; topic {largest} can take the most"),
    });
    let (state, reason) = match is_full || exceeds_alone || all_exceed {
        true => (ConditionStatus::False, Reason::WorstCaseExceedsVolume),
        false => (ConditionStatus::True, Reason::Fits),
    };
    clauses.push(match reason {
        _ if is_full => format!("{size} is full; the condition StorageHealthy has the steps"),
        Reason::Fits => format!("{subject} fits on {size}"),
        _ => format!("{subject} exceeds {size}{cause}; enlarge the volume, or lower {lowered}"),
    });
    Some(Finding::new(CAPACITY_OK, state, reason, clauses.join("; ")))
}

/// A setting in force on a partition, where it is a number.
pub fn number(found: &ObservedTopic, key: &str, partition: i32) -> Option<i64> {
    found.in_force.value_on(partition, key)?.parse().ok()
}
