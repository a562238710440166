//! Offsets of a partition that have no record, and never get one, because a loss of power took what they had or
//! may have had.
//!
//! Invariant: the ranges are sorted, and neither empty nor adjacent.
use std::ops::Range;

use super::{PositionState, Reader, Reading};
use crate::contract::ReadersPolicy;

/// The gaps of one partition. Those that compaction leaves are not among them. Those below the log start stay, so
/// that no reader is said to have lost records there.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Gaps {
    ranges: Vec<Range<i64>>,
    /// The offsets that the log start has passed last, if they had only transaction markers and aborted records. They
    /// are no gap, but a reader that is among them has missed nothing either.
    pub deleted_markers: Range<i64>,
}

impl Gaps {
    /// All gaps, by offset.
    pub fn ranges(&self) -> &[Range<i64>] {
        &self.ranges
    }

    /// The first offset from `offset` on that is in no gap.
    pub fn skip(&self, offset: i64) -> i64 {
        let mut gaps = self.ranges.iter();
        gaps.find(|gap| gap.contains(&offset))
            .map_or(offset, |gap| gap.end)
    }

    /// The parts of `offsets` that are in no gap.
    pub fn outside(&self, offsets: Range<i64>) -> impl Iterator<Item = Range<i64>> {
        let starts = [i64::MIN]
            .into_iter()
            .chain(self.ranges.iter().map(|gap| gap.end));
        let ends = self.ranges.iter().map(|gap| gap.start).chain([i64::MAX]);
        starts
            .zip(ends)
            .map(move |(start, end)| start.max(offsets.start)..end.min(offsets.end))
            .filter(|part| !part.is_empty())
    }

    /// How many of `offsets` are in no gap.
    pub fn count_outside(&self, offsets: Range<i64>) -> i64 {
        let lengths = self
            .outside(offsets)
            .map(|part| part.end.saturating_sub(part.start));
        lengths.fold(0, i64::saturating_add)
    }

    /// The offset from which `offsets` has `count` that are in no gap.
    pub(super) fn start_of_last(&self, mut count: i64, offsets: Range<i64>) -> i64 {
        let parts = Vec::from_iter(self.outside(offsets.clone()));
        for part in parts.into_iter().rev() {
            if count <= part.end - part.start {
                return part.end - count;
            }
            count -= part.end - part.start;
        }
        offsets.start
    }

    /// Where a reader at `next` reads on: at the end of the gap that it is in, or at `log_end` if no record has
    /// followed that gap yet.
    pub fn cross(&self, next: i64, log_end: i64) -> i64 {
        match next <= self.skip(log_end) {
            true => self.skip(next).min(log_end),
            false => next,
        }
    }

    /// As [`Self::cross`], and also past the deleted markers.
    fn cross_with_markers(&self, next: i64, log_end: i64) -> i64 {
        match self.cross(next, log_end) {
            next if self.deleted_markers.contains(&next) => self.cross(self.deleted_markers.end, log_end),
            next => next,
        }
    }

    /// The commit that stands for `offset` outside the gaps and the deleted markers.
    pub fn cross_commit(&self, reading: Reading, offset: i64, log_end: i64) -> i64 {
        let next = reading.next_offset(offset);
        let moved = self.cross_with_markers(next, log_end);
        match moved == next {
            true => offset,
            // What is negative would be no position.
            false => reading.commit_for(moved).max(0),
        }
    }

    /// Moves each position that `readers` have in a gap or at a deleted marker of this partition, whose `log` has these
    /// offsets, to where its reader reads on.
    pub fn move_readers(
        &self,
        readers: &mut [Reader],
        policy: &ReadersPolicy,
        partition: i32,
        log: Range<i64>,
    ) {
        let moves_any = !self.ranges.is_empty() || !self.deleted_markers.is_empty();
        let Some(index) = usize::try_from(partition).ok().filter(|_| moves_any) else {
            return;
        };
        for reader in readers {
            let reading = Reading::named(reader.kind, &reader.name, policy);
            match reader
                .positions
                .get_mut(index)
                .map(|position| &mut position.state)
            {
                // The log start stands for the commit of a group that had not begun, so its record may be unread.
                Some(PositionState::Expired(Some(offset)))
                    if *offset == log.start && self.skip(*offset) == *offset => {}
                Some(PositionState::At(offset) | PositionState::Expired(Some(offset))) => {
                    *offset = self.cross_commit(reading, *offset, log.end);
                }
                Some(PositionState::Gone(next)) => *next = self.cross_with_markers(*next, log.end),
                _ => {}
            }
        }
    }

    /// The first and the last position from which a reader reads on in a log with these offsets: the log, the
    /// deleted markers before it, and the gaps at its two ends.
    pub fn around(&self, log: Range<i64>) -> Range<i64> {
        let start = match self.deleted_markers.end == log.start {
            true => self.deleted_markers.start,
            false => log.start,
        };
        let before = self
            .ranges
            .iter()
            .find(|gap| (gap.start..=gap.end).contains(&start));
        before.map_or(start, |gap| gap.start)..self.skip(log.end)
    }

    /// Takes out the offsets that have records after all: a broker that ignores the gaps has written to the
    /// directory, or someone has restored a segment. `last_data` finds the last record among some offsets.
    #[must_use]
    pub fn without_records(&self, last_data: impl Fn(Range<i64>) -> Option<i64>) -> Self {
        let empty = |gap: &Range<i64>| {
            last_data(gap.clone()).map_or(gap.start, |last| last.saturating_add(1))..gap.end
        };
        Self {
            deleted_markers: self.deleted_markers.clone(),
            ..self.ranges.iter().map(empty).collect()
        }
    }

    /// Adds a gap, and joins it with those that it touches.
    pub fn add(&mut self, mut new: Range<i64>) {
        if new.is_empty() {
            return;
        }
        self.ranges.retain(|gap| {
            let is_apart = gap.end < new.start || new.end < gap.start;
            if !is_apart {
                new = gap.start.min(new.start)..gap.end.max(new.end);
            }
            is_apart
        });
        let index = self.ranges.partition_point(|gap| gap.start < new.start);
        self.ranges.insert(index, new);
    }
}

impl FromIterator<Range<i64>> for Gaps {
    fn from_iter<I: IntoIterator<Item = Range<i64>>>(ranges: I) -> Self {
        let mut gaps = Self::default();
        ranges.into_iter().for_each(|range| gaps.add(range));
        gaps
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::positions::recall_expired;

    #[test]
    fn gaps_that_touch_become_one() {
        let gaps = Gaps::from_iter([50..60, 10..20, 7..7, 20..30, 55..70, 0..1]);
        assert_eq!(gaps.ranges(), [0..1, 10..30, 50..70]);
        assert_eq!([9, 10, 29, 30].map(|offset| gaps.skip(offset)), [9, 30, 30, 30]);
        assert_eq!(Vec::from_iter(gaps.outside(5..60)), [5..10, 30..50]);
        assert_eq!(gaps.count_outside(5..80), 35);
        assert_eq!(
            [0, 10, 11, 35].map(|count| gaps.start_of_last(count, 5..80)),
            [80, 70, 49, 5]
        );
    }

    #[test]
    fn an_expired_group_that_had_not_begun_keeps_a_single_record_before_a_gap() {
        let policy = ReadersPolicy {
            commit_last_read: vec!["billing".to_owned()],
            ..ReadersPolicy::default()
        };
        let mut readers = [Reader::group("billing", [PositionState::Expired(Some(5))])];
        Gaps::from_iter([6..20, 40..50]).move_readers(&mut readers, &policy, 0, 5..30);
        recall_expired(&mut readers, &policy, |_| Some(5..30));
        assert_eq!(readers[0].position(0).state, PositionState::Gone(5));
    }

    #[test]
    fn an_expired_group_at_a_deleted_marker_counts_and_one_at_a_deleted_record_does_not() {
        let policy = ReadersPolicy::default();
        let gaps = Gaps {
            deleted_markers: 5..8,
            ..Gaps::default()
        };
        let mut readers =
            [4, 5, 7].map(|offset| Reader::group("billing", [PositionState::Expired(Some(offset))]));
        gaps.move_readers(&mut readers, &policy, 0, 8..30);
        recall_expired(&mut readers, &policy, |_| Some(8..30));
        assert_eq!(
            readers.map(|reader| reader.position(0).state),
            [
                PositionState::Expired(Some(4)),
                PositionState::Gone(8),
                PositionState::Gone(8)
            ]
        );
        assert_eq!([gaps.around(8..30), gaps.around(9..30)], [5..30, 9..30]);
    }

    #[test]
    fn a_position_crosses_a_gap_and_stays_within_the_log() {
        let gaps = Gaps::from_iter([10..20, 50..70]);
        let crossed = [9, 10, 19, 35, 50, 70, 71].map(|next| gaps.cross(next, 50));
        assert_eq!(crossed, [9, 20, 20, 35, 50, 50, 71]);
    }
}
