//! librdkafka commits nothing on a partition that has given it no record. Once such a group has left, only the end that
//! the log had until then shows which records it is owed. The guard counts it from the log start all the same.
use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::contract::ReaderKind;
use crate::retention::{PositionState, Reader};
use crate::units::MINUTE_MS;

/// The most partitions without a commit that are followed on one topic.
const MAX_FOLLOWED: usize = 256;
/// A group that has got records for this long without a commit only tails the topic, and is owed nothing, ms.
const TAILS_AFTER_MS: i64 = 10 * MINUTE_MS;

/// A partition that a group has left without a commit.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Departure {
    /// The id of the group.
    pub group: String,
    /// The number of the partition.
    pub partition: i32,
    /// The end of the log when the group was last seen to run.
    pub end: i64,
}

impl Departure {
    /// The next offset of a group in a `log`, if that has records which came after it left, and none from before.
    pub fn next_offset(all: &[Self], group: &str, partition: i32, log: Range<i64>) -> Option<i64> {
        let found = all
            .iter()
            .find(|one| one.partition == partition && one.group == group)?;
        (found.end <= log.start && found.end < log.end).then_some(found.end)
    }
}

/// The groups of one topic on the partitions where they have no commit.
#[derive(Debug, Clone, Default)]
pub struct Departures {
    pub left: Vec<Departure>,
    running: BTreeMap<(Arc<str>, i32), RunningGroup>,
}

#[derive(Debug, Clone, Copy)]
struct RunningGroup {
    end: i64,
    /// When the log was first seen to grow, ms.
    fed_since_ms: Option<i64>,
    is_tailing: bool,
}

impl Departures {
    pub fn restored(left: Vec<Departure>) -> Self {
        Self {
            left,
            ..Self::default()
        }
    }

    pub fn is_empty(&self) -> bool {
        self.left.is_empty() && self.running.is_empty()
    }

    /// Takes in the `shown` readers. A group that they lack stays while it `is_remembered`.
    pub fn observe(
        &mut self,
        shown: &[Reader],
        (is_live, is_remembered): (impl Fn(&Reader) -> bool, impl Fn(&str) -> bool),
        log_end: impl Fn(i32) -> Option<i64>,
        now_ms: i64,
    ) {
        let groups = || shown.iter().filter(|reader| reader.kind == ReaderKind::Group);
        let mut former = std::mem::take(&mut self.running);
        let uncommitted = groups().flat_map(|group| {
            let positions = (0..).zip(&group.positions);
            let assigned = positions.filter(|(_, position)| position.state == PositionState::Assigned);
            assigned.map(move |(partition, _)| (group, partition))
        });
        let running = uncommitted.filter(|(group, _)| !group.is_throwaway() && is_live(group));
        for (group, partition) in running.take(MAX_FOLLOWED) {
            let key = (Arc::clone(&group.name), partition);
            let before = former.remove(&key);
            let Some(end) = log_end(partition).or(before.map(|before| before.end)) else {
                continue;
            };
            let fed_since_ms = before.and_then(|one| one.fed_since_ms.or((one.end < end).then_some(now_ms)));
            let is_tailing = fed_since_ms.is_some_and(|ms| now_ms.saturating_sub(ms) >= TAILS_AFTER_MS);
            self.running.insert(
                key,
                RunningGroup {
                    end,
                    fed_since_ms,
                    is_tailing,
                },
            );
        }
        let left = former.into_iter().filter(|(_, last)| !last.is_tailing);
        self.left.extend(left.map(|((group, partition), last)| Departure {
            group: group.to_string(),
            partition,
            end: last.end,
        }));
        self.left
            .retain(|one| match groups().find(|group| *group.name == *one.group) {
                Some(group) => {
                    group.position(one.partition).state == PositionState::Assigned && !is_live(group)
                }
                None => is_remembered(&one.group),
            });
        self.left.truncate(MAX_FOLLOWED);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::retention::PositionState::{Assigned, At};

    /// Each look has the state of partition 1, whether the group runs, the log end, and the minute.
    fn left_after(looks: &[(PositionState, bool, i64, i64)]) -> Vec<i64> {
        let mut departures = Departures::default();
        for &(state, is_live, end, minute) in looks {
            let shown = [Reader::group("billing", [At(3), state])];
            departures.observe(
                &shown,
                (|_: &Reader| is_live, |_: &str| true),
                |_| Some(end),
                minute * MINUTE_MS,
            );
        }
        departures.left.iter().map(|one| one.end).collect()
    }

    #[test]
    fn a_group_is_owed_what_came_after_it_was_last_seen_to_run() {
        let left = [
            (Assigned, true, 5, 0),
            (Assigned, false, 9, 1),
            (Assigned, false, 12, 2),
        ];
        assert_eq!(left_after(&left), [5]);
        assert_eq!(left_after(&left[1..]), [0; 0]);
        for back in [(Assigned, true, 12, 3), (At(12), false, 12, 3)] {
            assert_eq!(left_after(&[left[0], left[1], back]), [0; 0]);
        }
    }

    #[test]
    fn a_group_that_only_tails_is_owed_nothing() {
        let looks = |minute| {
            [
                (Assigned, true, 5, 0),
                (Assigned, true, 6, 1),
                (Assigned, true, 6, minute),
                (Assigned, false, 9, 20),
            ]
        };
        assert_eq!(left_after(&looks(2)), [6]);
        assert_eq!(left_after(&looks(11)), [0; 0]);
    }
}
