//! One reader on one partition. What is not known is absent, with the cause.
use tidemark_core::contract::{OpenTransaction, ReaderKind};
use tidemark_core::positions::SkippedOffsets;
use tidemark_core::retention::{CountedPosition, CountedReader};
use tidemark_core::survey::{OffsetSpan, PositionSurvey, UnknownCause};
use tidemark_log::log_state::OffsetBounds;
use tidemark_log::partition::PartitionLog;

use crate::readers::TopicReaders;
use crate::readers::trim::kept_bytes;
use crate::topics::catalog::TopicState;

/// `None` where the reader does not read the partition. Only a log that may end with a marker is read.
pub(crate) fn position_of(
    readers: &TopicReaders,
    topic: &TopicState,
    partition: i32,
    counted: &CountedReader,
    now_ms: i64,
) -> Option<PositionSurvey> {
    let stored = counted.reader.position(partition);
    let mut found = PositionSurvey {
        partition,
        updated_ms: (stored.updated_ms >= 0).then_some(stored.updated_ms),
        is_gone: stored.is_gone(),
        kept_bytes: kept_bytes(readers, topic, partition, counted, now_ms),
        ..PositionSurvey::default()
    };
    let log = match topic.partition(partition)? {
        Ok(log) => log,
        Err(offline) => {
            counted.counted_position(partition, i64::MAX)?;
            let why = format!("the partition is offline: {}", offline.log.reason);
            found.unknown.push(UnknownCause::Offsets(why));
            return Some(found);
        }
    };
    let bounds = log.bounds();
    let offsets = OffsetSpan {
        log_start: bounds.log_start,
        high_watermark: bounds.high_watermark,
    };
    let position = counted.counted_position(partition, bounds.log_end)?;
    found.unread = offsets.count();
    let Some(next) = position.position(bounds.log_start) else {
        found
            .unknown
            .extend(position.why_unknown().map(UnknownCause::Position));
        return Some(found);
    };
    let departed_at = readers.departed_at(topic, &counted.reader, partition);
    let next = departed_at.unwrap_or(next);
    if departed_at.is_none() && lacks_commit(counted, position, &bounds) {
        // It is counted from the log start, so it has at least that headroom.
        found.unknown.push(UnknownCause::NoCommit);
    } else {
        found.position = Some(next);
        found.lost = log.records_at_most(next..bounds.log_start);
        if found.lost > 0
            && log.was_deleted_unseen(next)
            && log.records_at_most(next + 1..bounds.log_start) == 0
        {
            (found.lost, found.may_have_lost_one) = (0, true);
        }
        // The last offset that counts was a record, and the log does not know of the deleted markers before it.
        found.is_loss_bound = found.lost > 1;
        found.unread = log.records_at_most(next.max(bounds.log_start)..bounds.high_watermark);
        found.lag = Some(found.unread);
    }
    if counted.reader.kind == ReaderKind::Group {
        let kept = bounds.log_start..bounds.high_watermark;
        found.skipped =
            SkippedOffsets::offsets(&readers.skipped(topic), &counted.reader.name, partition, kept);
    }
    if let Some(left) = readers.headroom_of(topic, partition, &counted.reader, now_ms) {
        found.headroom_ms = left.ms;
        found.headroom_bytes = left.bytes;
    }
    Some(found)
}

/// Whether a group reads a partition with records and has committed nothing there: it may be anywhere in them.
pub(crate) fn lacks_commit(
    counted: &CountedReader,
    position: CountedPosition,
    bounds: &OffsetBounds,
) -> bool {
    position == CountedPosition::FromStart
        && counted.reader.kind.is_group()
        && bounds.log_start < bounds.high_watermark
}

/// With the age of the first unread record, from the log. Markers and aborted records at its end are no lag.
pub(crate) fn with_age(topic: &TopicState, mut on: PositionSurvey, now_ms: i64) -> PositionSurvey {
    let Some(log) = topic.log(on.partition) else {
        return on;
    };
    let next = match on.position {
        _ if on.unread == 0 => return on,
        Some(position) => position.max(log.log_start()),
        None if on.unknown == [UnknownCause::NoCommit] => log.bounds().log_start,
        None => return on,
    };
    match log.next_record_from(next) {
        Some(found) => {
            on.set_ages(found.record_ms, found.batch_ms, now_ms);
            on.open_transaction = on.position.and_then(|_| open_transaction_at(log, next));
        }
        None if log.last_data(next..next.saturating_add(on.unread)).is_none() => {
            on.unread = 0;
            on.lag = on.lag.map(|_| 0);
        }
        None => {}
    }
    on
}

/// The transaction that is open at the next record of a reader at `position`, if one is.
pub(crate) fn open_transaction_at(log: &PartitionLog, position: i64) -> Option<OpenTransaction> {
    let stable = log.bounds().first_unstable_offset()?;
    if position > stable || log.has_unaborted_data(position..stable) {
        return None;
    }
    log.with_producers(|states| {
        let open = states
            .producers()
            .iter()
            .filter_map(|(id, entry)| Some((entry.open_txn_from?, *id)));
        let (first_offset, producer_id) = open.min().filter(|(first, _)| *first <= stable)?;
        Some(OpenTransaction {
            producer_id,
            first_offset,
        })
    })
}
