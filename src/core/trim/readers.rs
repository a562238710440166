//! Where the readers of trim differ from those of the guard.
use std::ops::Range;

use crate::contract::{ReaderKind, ReadersPolicy};
use crate::retention::{PositionState, Reader, Reading, Role};

/// Puts groups whose offsets have expired back at their last positions, as long as the log has their next
/// record. `log` gives the offsets of a partition from its start to its end.
///
/// A required group stays unknown, which keeps more.
pub fn recall_expired(
    readers: &mut [Reader],
    policy: &ReadersPolicy,
    log: impl Fn(i32) -> Option<Range<i64>>,
) {
    for reader in readers {
        for (partition, position) in (0..).zip(&mut reader.positions) {
            let last = match position.state {
                PositionState::Expired(Some(last)) => last,
                // It had copied nothing of this partition.
                PositionState::Expired(None) if reader.kind == ReaderKind::Mirror => 0,
                _ => continue,
            };
            let next = Reading::named(reader.kind, &reader.name, policy).next_offset(last);
            let Some(log) =
                log(partition).filter(|log| (log.start..=log.end).contains(&next) || last == log.start)
            else {
                continue;
            };
            if Role::named(reader.kind, &reader.name, policy) == Role::Counted {
                // Where a group had not begun, the log start stands for its commit, and is no record that it has read.
                position.state = match last == log.start && next > last {
                    true => PositionState::Assigned,
                    false => PositionState::At(last),
                };
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_expired_group_that_commits_what_it_has_read_keeps_the_first_record_where_it_had_not_begun() {
        let policy = ReadersPolicy {
            commit_last_read: vec!["billing".to_owned()],
            ..ReadersPolicy::default()
        };
        let expired = [4, 5, 3, 2].map(|last| PositionState::Expired(Some(last)));
        let mut readers = [Reader::group("billing", expired)];
        recall_expired(&mut readers, &policy, |_| Some(4..10));
        assert_eq!(
            [0, 1, 2, 3].map(|partition| readers[0].position(partition).state),
            [
                PositionState::Assigned,
                PositionState::At(5),
                PositionState::At(3),
                expired[3]
            ]
        );
    }
}
