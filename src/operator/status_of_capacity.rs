//! Whether the limits of a topic fit on the engine's volume, alone and with those of the other topics.
use tidemark_core::capacity::VolumeDemand;
use tidemark_core::contract::ObservedTopic;
use tidemark_core::reason::Reason;
use tidemark_core::units::about_bytes;

use crate::resource::conditions::{CAPACITY_OK, ConditionStatus, Finding};
use crate::resource::status::StatusCapacity;
use crate::status::only_compacts;

/// Partitions x (retention.bytes + segment.bytes): the size that the topic can reach before a retention pass.
pub fn capacity(found: &ObservedTopic) -> Option<StatusCapacity> {
    if found.volume.total_bytes <= 0 {
        return None;
    }
    let worst = found.partitions.iter().try_fold(0_i64, |sum, partition| {
        let limit = number(found, "retention.bytes", partition.partition);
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
        .or_else(|| number(found, "segment.bytes", partition))
        .unwrap_or(1 << 30)
}

/// The condition `CapacityOk`, given what `all` topics can take. A topic without a size limit has it only if its segments
/// exceed the volume.
pub fn fits(found: &ObservedTopic, all: Option<VolumeDemand>) -> Option<Finding> {
    let capacity = capacity(found)?;
    let (worst, volume) = (capacity.worst_case_bytes, capacity.volume_bytes);
    let all = all.filter(|_| worst.is_some());
    let partitions = found.partitions.iter();
    let segments = partitions.map(|one| segment_bytes(found, one.partition));
    let segments = segments.fold(0, i64::saturating_add);
    let of_all = all.unwrap_or_default();

    let mut clauses = Vec::from_iter(worst.map(|worst| {
        let sum = "partitions x (retention.bytes + segment.bytes)";
        format!("worst case {} ({worst} bytes: {sum})", about_bytes(worst))
    }));
    clauses.extend(all.map(together));
    let too_large = [
        ("its segments", segments),
        ("their segments", of_all.segment_bytes),
    ];
    let too_large = too_large.into_iter().find(|(_, bytes)| *bytes > volume);
    clauses.extend(too_large.map(|(whose, bytes)| {
        format!(
            "{whose} alone can take {} (partitions x segment.bytes)",
            about_bytes(bytes)
        )
    }));
    if clauses.is_empty() {
        return None;
    }

    let is_full = found.health.reason == Reason::DiskFull;
    let size = format!("the volume of {} ({volume} bytes)", about_bytes(volume));
    let exceeds = too_large.is_some() || worst.unwrap_or(0).max(of_all.worst_case_bytes) > volume;
    let verdict = match (is_full, exceeds, too_large) {
        (true, ..) => format!("{size} is full; the condition StorageHealthy has the steps"),
        (_, _, Some(_)) => format!("that exceeds {size}; enlarge the volume, or lower segment.bytes first"),
        (_, true, _) => {
            format!("that exceeds {size}; enlarge the volume, or lower retention.bytes or segment.bytes")
        }
        _ => format!("that fits on {size}"),
    };
    let (state, reason) = match is_full || exceeds {
        true => (ConditionStatus::False, Reason::WorstCaseExceedsVolume),
        false => (ConditionStatus::True, Reason::Fits),
    };
    let message = format!("{}; {verdict}", clauses.join("; "));
    Some(Finding::new(CAPACITY_OK, state, reason, message))
}

fn together(all: VolumeDemand) -> String {
    let left_out = match all.unlimited_partitions {
        0 => "",
        _ => ", not counting partitions without retention.bytes",
    };
    let bytes = about_bytes(all.worst_case_bytes);
    format!("all topics together can take {bytes}{left_out}")
}

/// A setting in force on a partition, where it is a number.
pub fn number(found: &ObservedTopic, key: &str, partition: i32) -> Option<i64> {
    found.in_force.value_on(partition, key)?.parse().ok()
}
