//! Finds the gone groups that have come back at the end of a log.
use std::collections::BTreeMap;

use tidemark_core::positions::{KnownPosition, Sighting, SkippedOffsets};
use tidemark_core::retention::Reader;

use super::group::GroupMemory;
use super::{LastPositions, PolledPositions, groups_by_name, reading};

/// What a gone group had not read of a partition when it came back.
#[derive(Debug, Clone, Copy)]
pub(super) struct UnreadAtReturn {
    next: i64,
    end: i64,
    /// The least offset at which it can have found the end of the log. A poll reads groups before logs, so the last poll
    /// without the group may have a later end already.
    least_end: i64,
}

impl LastPositions {
    /// What `group` may skip, if a poll shows it. Its members may commit the partitions one by one, and long after they
    /// have joined.
    fn unread_at_return(&self, group: &GroupMemory) -> BTreeMap<i32, UnreadAtReturn> {
        // A job that is still there may have lost only the offset of an idle partition.
        if !group.returning.is_empty() || group.positions.values().any(KnownPosition::is_present) {
            return group.returning.clone();
        }
        let unread = group.positions.iter().filter_map(|(partition, position)| {
            let KnownPosition::Gone { next, .. } = position else {
                return None;
            };
            let (next, end) = (*next.start(), *self.ends.get(partition)?);
            let least_end = self
                .former_ends
                .get(partition)
                .map_or(end, |former| end.min(*former));
            (next < end).then_some((*partition, UnreadAtReturn { next, end, least_end }))
        });
        unread.collect()
    }

    /// The part of that which a poll leaves open, because it has not `shown` a commit there.
    pub(super) fn still_returning(
        &self,
        group: &GroupMemory,
        shown: Option<&Reader>,
    ) -> BTreeMap<i32, UnreadAtReturn> {
        let Some(shown) = shown else {
            return BTreeMap::new();
        };
        let mut unread = self.unread_at_return(group);
        unread.retain(|partition, _| Sighting::from_commit(shown.position(*partition).state).is_none());
        unread
    }

    /// The `earlier` skipped offsets that still count with a poll that is not taken in yet, and those that it shows anew.
    ///
    /// A group whose first commit lies before the end that the log had at its return is seen to read its records.
    pub(crate) fn skipped_in(
        &self,
        earlier: &[SkippedOffsets],
        poll: PolledPositions<'_>,
    ) -> [Vec<SkippedOffsets>; 2] {
        let log_start = |partition: i32| {
            let found = poll.logs.binary_search_by_key(&partition, |(number, _)| *number);
            found.map_or(0, |index| poll.logs[index].1.log_start)
        };
        let counts = |one: &&SkippedOffsets| {
            one.counts(poll.readers, poll.policy, log_start(one.partition), poll.now_ms)
        };
        let kept = Vec::from_iter(earlier.iter().filter(counts).cloned());
        let mut new = Vec::new();
        for (name, shown) in groups_by_name(poll.readers) {
            let group = self.groups.get(name);
            let followed = group.filter(|group| group.is_followed(name, poll.policy));
            for (partition, unread) in followed
                .into_iter()
                .flat_map(|group| self.unread_at_return(group))
            {
                let Some((_, offset)) = Sighting::from_commit(shown.position(partition).state) else {
                    continue;
                };
                let next = log_start(partition).max(unread.next);
                let resumed = reading(name, poll.policy).next_offset(offset);
                let is_known = kept
                    .iter()
                    .any(|one| one.partition == partition && *one.group == **name);
                if next < unread.end.min(resumed) && unread.least_end <= resumed && !is_known {
                    new.push(SkippedOffsets {
                        at_ms: poll.now_ms,
                        group: name.to_string(),
                        next,
                        partition,
                    });
                }
            }
        }
        [kept, new]
    }

    /// The last high watermark of a partition that is known.
    pub(crate) fn last_end(&self, partition: i32) -> i64 {
        self.ends.get(&partition).copied().unwrap_or(i64::MAX)
    }
}
