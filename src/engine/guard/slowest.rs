//! How close a lowering that is allowed brings the slowest reader of each partition to a loss.
use std::ops::Range;

use tidemark_core::contract::ClosestReader;
use tidemark_core::decision::UnreadBytes;
use tidemark_core::retention::{
    Activity, CountedReader, PositionState, Proposed, Reader, Rules, is_short_headroom,
};
use tidemark_log::partition::PartitionLog;

use crate::readers::headroom_in;
use crate::topics::catalog::TopicState;

/// The reader that is furthest behind on a partition with these offsets, after its next offset.
pub(crate) fn slowest_of(
    readers: &[CountedReader],
    partition: i32,
    offsets: Range<i64>,
) -> Option<(i64, &Reader)> {
    let positions = readers.iter().filter_map(|counted| {
        let position = counted.counted_position(partition, offsets.end)?;
        Some((position.next_offset(offsets.start), &counted.reader))
    });
    positions.min_by_key(|(position, _)| *position)
}

pub(super) struct SlowestReader<'a> {
    reader: &'a Reader,
    partition: i32,
    log: &'a PartitionLog,
    position: i64,
    /// The proposed ones.
    rules: Rules,
}

impl<'a> SlowestReader<'a> {
    /// One for each partition that is lowered and has a reader.
    pub(crate) fn of_lowered(
        topic: &'a TopicState,
        readers: &'a [CountedReader],
        proposed: &[(i32, Rules, Proposed)],
    ) -> Vec<Self> {
        let on = |&(partition, in_force, change): &(i32, Rules, Proposed)| {
            let rules = match change {
                Proposed::Rules(rules) if in_force.is_lowered_by(&rules) => rules,
                _ => return None,
            };
            let log = topic.log(partition)?;
            let bounds = log.bounds();
            let (position, reader) = slowest_of(readers, partition, bounds.log_start..bounds.log_end)?;
            Some(Self {
                reader,
                partition,
                log,
                position,
                rules,
            })
        };
        proposed.iter().filter_map(on).collect()
    }

    /// `None` where it may stop for ever. `activity` is asked for that of the reader.
    pub fn time_left(&self, now_ms: i64, activity: impl Fn(&Reader) -> Activity) -> Option<ClosestReader> {
        let headroom = headroom_in(self.log, PositionState::At(self.position), &self.rules, now_ms)?;
        let (headroom_ms, limit) = headroom.time_left(self.log.bytes_per_second())?;
        let age_ms = || Some(now_ms.saturating_sub(self.log.timestamp_from(self.position)?));
        Some(ClosestReader {
            kind: self.reader.kind,
            name: self.reader.name.to_string(),
            partition: self.partition,
            headroom_ms,
            limit: limit.to_owned(),
            is_endangered: is_short_headroom(headroom_ms, self.rules.age_limit_ms()) && self.has_unread(),
            live: None,
            is_stopped: activity(self.reader).has_stopped(age_ms) && self.has_unread(),
        })
    }

    /// `None` without a size limit, or with nothing unread.
    pub fn unread_bytes(&self, now_ms: i64) -> Option<UnreadBytes> {
        Some(UnreadBytes {
            limit: self.rules.size_limit_bytes().filter(|_| self.has_unread())?,
            kind: self.reader.kind,
            name: self.reader.name.to_string(),
            partition: self.partition,
            bytes: self
                .log
                .with_pass_view(now_ms, |view| view.bytes_from(self.position)),
        })
    }

    fn has_unread(&self) -> bool {
        let end = self.log.log_end();
        self.position < end && self.log.last_data(self.position..end).is_some()
    }
}
