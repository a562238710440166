//! Readers that a resource declares because they commit nowhere. Their positions follow from the time at
//! which records arrived.
use tidemark_core::contract::{DeclaredReader, ReadersPolicy};
use tidemark_core::retention::{PositionState, Reader};
use tidemark_log::partition::PartitionLog;
use tidemark_log::read::request::Isolation;

use crate::topics::catalog::TopicState;

/// The readers that `policy` declares, where they are at `now_ms`.
pub(crate) fn readers(topic: &TopicState, policy: &ReadersPolicy, now_ms: i64) -> Vec<Reader> {
    let reader = |declared: &DeclaredReader| {
        let positions = topic
            .partitions
            .iter()
            .map(|log| match (log, declared.unread_since_ms(now_ms)) {
                (Ok(log), Some(since_ms)) => PositionState::At(first_unread(log, since_ms)),
                _ => PositionState::Assigned,
            });
        Reader::declared(&declared.name, positions)
    };
    policy.declared.iter().map(reader).collect()
}

/// The first offset that may have arrived, or is stamped, at or after `since_ms`. Arrival is known of whole
/// segments.
fn first_unread(log: &PartitionLog, since_ms: i64) -> i64 {
    let stamped = first_since(log, since_ms);
    log.with_profile(|profile, bounds| {
        let mut earlier = profile.iter().take_while(|segment| segment.base_offset < stamped);
        let arrived = earlier.find(|segment| segment.is_written_since(since_ms));
        arrived.map_or(stamped, |segment| segment.base_offset.max(bounds.log_start))
    })
}

/// The first offset that may be stamped at or after `since_ms`; the log end where all records are older.
pub(crate) fn first_since(log: &PartitionLog, since_ms: i64) -> i64 {
    let (segment, bounds) = log.with_profile(|profile, bounds| {
        let segment = profile
            .first_reaching(since_ms)
            .and_then(|index| profile.get(index));
        (segment.map(|segment| segment.base_offset), *bounds)
    });
    let Some(base_offset) = segment else {
        return bounds.log_end;
    };
    // Only that segment is searched. Where its young records are deleted, have no timestamp or cannot be read,
    // all of it counts as unread.
    let found = log
        .offset_for_timestamp(since_ms, Isolation::LogEnd)
        .ok()
        .flatten();
    let offset = found.map_or(base_offset, |found| found.offset);
    offset.max(bounds.log_start).min(bounds.log_end)
}
