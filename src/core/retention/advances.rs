//! When the readers of a topic were last seen to advance on each partition.
use std::sync::Arc;

use super::moving::MAX_PAUSE_MS;
use super::readers::{Position, PositionState, Reader};
use crate::contract::ReaderKind;
use crate::sorted_map::SortedMap;

/// By reader, the sorted partitions on which it has advanced within the last ten minutes.
pub type Advancing = SortedMap<(ReaderKind, Arc<str>), Vec<i32>>;

/// How a storage dates an advance.
#[derive(Debug, Clone, Copy)]
pub enum AdvanceTime {
    /// By [`Position::updated_ms`]. The first position of a reader is an advance if it is from `since_ms` or later.
    Stamped { since_ms: i64 },
    /// By the observation before, because the position may be that old. A first position is no advance: a tool may have
    /// restored it.
    Polled,
}

/// What a process has seen of the positions on one topic.
#[derive(Debug, Clone, Default)]
pub struct Advances {
    readers: SortedMap<(ReaderKind, Arc<str>), SortedMap<i32, LastOffset>>,
    observed_ms: Option<i64>,
}

#[derive(Debug, Clone, Copy)]
struct LastOffset {
    offset: i64,
    advanced_ms: Option<i64>,
}

impl Advances {
    /// Takes in all readers of the topic, and forgets any other.
    pub fn observe(&mut self, readers: &[Reader], time: AdvanceTime, now_ms: i64) {
        let observed = readers.iter().map(|reader| {
            let key = (reader.kind, Arc::clone(&reader.name));
            let known = self.readers.get(&key);
            let offsets = (0..).zip(&reader.positions).filter_map(|(partition, position)| {
                let last = known.and_then(|known| known.get(&partition)).copied();
                Some((partition, self.after(last, *position, time)?))
            });
            let offsets = offsets.collect();
            (key, offsets)
        });
        self.readers = observed.collect();
        self.observed_ms = Some(now_ms);
    }

    fn after(&self, last: Option<LastOffset>, position: Position, time: AdvanceTime) -> Option<LastOffset> {
        let standing_at = |offset| LastOffset {
            offset,
            advanced_ms: None,
        };
        let offset = match position.state {
            PositionState::At(offset) | PositionState::BeyondEpoch(offset) => offset,
            PositionState::Assigned => return Some(standing_at(0)),
            PositionState::Expired(Some(offset)) => return Some(standing_at(offset)),
            _ => return last,
        };
        let advanced_ms = match (last, time) {
            (Some(last), _) if offset <= last.offset => last.advanced_ms,
            (Some(_), AdvanceTime::Stamped { .. }) => Some(position.updated_ms),
            (Some(_), AdvanceTime::Polled) => self.observed_ms,
            (None, AdvanceTime::Stamped { since_ms }) => {
                Some(position.updated_ms).filter(|ms| *ms >= since_ms)
            }
            (None, AdvanceTime::Polled) => None,
        };
        Some(LastOffset { offset, advanced_ms })
    }

    pub fn advancing(&self, now_ms: i64) -> Advancing {
        let is_recent = |ms: i64| (0..=MAX_PAUSE_MS).contains(&now_ms.saturating_sub(ms));
        let readers = self.readers.iter().filter_map(|(reader, offsets)| {
            let recent = offsets
                .iter()
                .filter(|(_, last)| last.advanced_ms.is_some_and(is_recent));
            let partitions = Vec::from_iter(recent.map(|(partition, _)| *partition));
            (!partitions.is_empty()).then(|| (reader.clone(), partitions))
        });
        readers.collect()
    }
}

#[cfg(test)]
mod tests {
    use super::PositionState::{Assigned, At, Expired, Unreadable};
    use super::*;
    use crate::units::MINUTE_MS;

    /// Each step has the minute, the positions of a group that were written then, and where it counts as advancing.
    #[track_caller]
    fn assert_steps(time: AdvanceTime, steps: &[(i64, [PositionState; 2], &[i32])]) {
        let mut advances = Advances::default();
        for &(minute, states, expected) in steps {
            let (now_ms, mut group) = (minute * MINUTE_MS, Reader::group("billing", states));
            group.positions.iter_mut().for_each(|one| one.updated_ms = now_ms);
            advances.observe(&[group], time, now_ms);
            let advancing = advances.advancing(now_ms);
            let partitions = Vec::from_iter(advancing.values().flatten().copied());
            assert_eq!(partitions, expected, "minute {minute}");
        }
    }

    #[test]
    fn an_advance_counts_on_its_own_partition_for_ten_minutes_from_the_poll_before() {
        let steps: [(_, _, &[i32]); _] = [
            (0, [At(4), At(4)], &[]),
            (1, [At(5), At(4)], &[0]),
            (10, [At(5), Unreadable], &[0]),
            (11, [At(5), At(4)], &[]),
            (12, [At(2), At(5)], &[1]),
            (30, [At(9), At(9)], &[]),
        ];
        assert_steps(AdvanceTime::Polled, &steps);
    }

    #[test]
    fn the_first_commit_of_a_member_is_an_advance() {
        let steps: [(_, _, &[i32]); _] = [(0, [Assigned; 2], &[]), (1, [At(0), At(3)], &[1])];
        assert_steps(AdvanceTime::Polled, &steps);
    }

    #[test]
    fn neither_a_commit_from_before_the_start_nor_a_restored_one_is_an_advance() {
        let time = AdvanceTime::Stamped { since_ms: MINUTE_MS };
        let steps: [(_, _, &[i32]); _] = [
            (0, [At(4), Expired(Some(4))], &[]),
            (1, [At(4), At(4)], &[]),
            (30, [At(4), At(5)], &[1]),
        ];
        assert_steps(time, &steps);
        assert_steps(time, &[(1, [At(4), At(4)], &[0, 1])]);
    }
}
