//! One reader on one partition, as the control API shows it. What is not known is absent, with the cause.
use tidemark_core::contract::ReaderPosition;
use tidemark_core::retention::{CountedPosition, CountedReader};
use tidemark_core::survey::UnknownCause;
use tidemark_log::log_state::OffsetBounds;

use crate::observe::trim::kept_bytes;
use crate::readers::TopicReaders;
use crate::topics::catalog::TopicState;

/// `None` where the reader does not read the partition. Nothing is read from files.
pub(crate) fn position_of(
    readers: &TopicReaders,
    topic: &TopicState,
    partition: i32,
    counted: &CountedReader,
    now_ms: i64,
) -> Option<ReaderPosition> {
    let without_figures = |unknown| ReaderPosition {
        partition,
        position: None,
        lag: None,
        behind_ms: None,
        headroom_ms: None,
        headroom_bytes: None,
        already_lost: 0,
        unknown,
        updated_ms: counted.reader.position(partition).updated_ms,
        kept_bytes: kept_bytes(readers, topic, partition, counted, now_ms),
    };
    let bounds = match topic.partition(partition)? {
        Ok(log) => log.bounds(),
        Err(offline) => {
            counted.counted_position(partition, i64::MAX)?;
            return Some(without_figures(Some(format!(
                "the partition is offline: {}",
                offline.reason
            ))));
        }
    };
    let position = counted.counted_position(partition, bounds.log_end)?;
    let Some(next) = position.position(bounds.log_start) else {
        return Some(without_figures(position.why_unknown()));
    };
    let left = readers.headroom_of(topic, partition, &counted.reader, now_ms);
    if lacks_commit(counted, position, &bounds) {
        // It is counted from the log start, so it has at least this headroom.
        return Some(ReaderPosition {
            headroom_ms: left.and_then(|left| left.ms),
            headroom_bytes: left.and_then(|left| left.bytes),
            ..without_figures(Some(UnknownCause::NoCommit.to_string()))
        });
    }
    Some(ReaderPosition {
        position: Some(next),
        lag: Some(
            bounds
                .high_watermark
                .saturating_sub(next.max(bounds.log_start))
                .max(0),
        ),
        headroom_ms: left.and_then(|left| left.ms),
        headroom_bytes: left.and_then(|left| left.bytes),
        already_lost: bounds.log_start.saturating_sub(next).max(0),
        ..without_figures(None)
    })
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

/// With the age of the first unread record, from the log. Transaction markers at its end are no lag.
pub(crate) fn with_age(topic: &TopicState, mut on: ReaderPosition, now_ms: i64) -> ReaderPosition {
    if let (Some(log), Some(position), Some(lag @ 1..)) = (topic.log(on.partition), on.position, on.lag) {
        let next = position.saturating_add(on.already_lost);
        on.behind_ms = log
            .timestamp_from(next)
            .map(|since| now_ms.saturating_sub(since).max(0));
        if on.behind_ms.is_none() && log.last_data(next..next.saturating_add(lag)).is_none() {
            on.lag = Some(0);
        }
    }
    on
}
