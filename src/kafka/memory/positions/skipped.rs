//! Finds the gone groups that have come back at the end of a log.
use tidemark_core::positions::{KnownPosition, Sighting, SkippedOffsets};

use super::{LastPositions, PolledPositions, groups_by_name, reading};

impl LastPositions {
    /// The `earlier` skipped offsets that still count with a poll that is not taken in yet, and those that it shows anew.
    ///
    /// A group whose first commit lies before the end that the log had at the poll before is seen to read its records.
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
            // A job that is still there may have lost only the offset of an idle partition.
            let gone = self
                .groups
                .get(name)
                .filter(|group| group.is_followed(name, poll.policy))
                .filter(|group| !group.positions.values().any(KnownPosition::is_present));
            for (&partition, position) in gone.iter().flat_map(|group| &group.positions) {
                let (KnownPosition::Gone { next, .. }, Some((_, offset)), Some(&end)) = (
                    position,
                    Sighting::from_commit(shown.position(partition).state),
                    self.ends.get(&partition),
                ) else {
                    continue;
                };
                let next = log_start(partition).max(*next.start());
                let is_known = kept
                    .iter()
                    .any(|one| one.partition == partition && *one.group == **name);
                if next < end && end <= reading(name, poll.policy).next_offset(offset) && !is_known {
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
