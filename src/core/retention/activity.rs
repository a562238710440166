//! Whether a reader runs or has stopped. One that has stopped does not catch up within minutes, so a change has to leave
//! it its unread records for a day.
use std::ops::Range;
use std::sync::Arc;

use super::moving::MAX_PAUSE_MS;
use super::readers::{CountedReader, PositionState, Reading};
use crate::contract::{ReaderKind, ReadersPolicy};
use crate::sorted_map::SortedMap;
use crate::units::{DAY_MS, HOUR_MS};

/// The safety margin of a reader that has stopped, unless `readers.headroom` is set.
pub const STOPPED_MARGIN_MS: i64 = DAY_MS;
/// A group that stands before unread records for this long has stopped, whether or not it has members.
const MAX_STANDSTILL_MS: i64 = HOUR_MS;

/// Whether a reader reads on.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Activity {
    #[default]
    Running,
    /// It is a job without members that was not seen to commit lately, so the age of its next record decides.
    Unseen,
    Stopped,
}

impl Activity {
    /// Whether the reader has stopped before a record of this age, ms. A record of unknown age counts as old.
    pub fn has_stopped(self, age_ms: impl FnOnce() -> Option<i64>) -> bool {
        match self {
            Self::Running => false,
            Self::Unseen => age_ms().is_none_or(|ms| ms > MAX_PAUSE_MS),
            Self::Stopped => true,
        }
    }

    /// The safety margin of a reader with an unread record of this age, where that of a running one is `running_ms`.
    pub fn margin_ms(
        self,
        policy: &ReadersPolicy,
        running_ms: i64,
        age_ms: impl FnOnce() -> Option<i64>,
    ) -> i64 {
        let longer_ms = policy.stopped_margin_ms(running_ms);
        longer_ms
            .filter(|_| self.has_stopped(age_ms))
            .unwrap_or(running_ms)
    }
}

impl ReadersPolicy {
    /// The safety margin of a stopped reader, if it is longer than `running_ms`, that of a running one.
    pub fn stopped_margin_ms(&self, running_ms: i64) -> Option<i64> {
        (self.headroom_ms.is_none() && running_ms < STOPPED_MARGIN_MS).then_some(STOPPED_MARGIN_MS)
    }
}

/// What the storage shows of the members of a group on one topic.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Membership {
    /// Members read the topic, or the commits of the group advance again and again without them.
    Live,
    /// Its members have left, or the group is gone.
    Left,
    /// It commits, and never had members.
    Job,
}

/// One observation of a group on one topic.
#[derive(Debug, Clone, Copy)]
pub struct GroupSighting {
    pub membership: Membership,
    pub has_unread: bool,
    /// Whether its commits have advanced since the observation before.
    pub has_advanced: bool,
    /// When they last did, where this observation shows that, ms.
    pub advanced_ms: Option<i64>,
}

/// Whether the members of a group have left it, or its offsets have gone, before unread records. Only a commit that
/// advances ends that, because a consumer may join and crash, and a tool may restore the offsets.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
enum WasLeft {
    #[default]
    No,
    /// An earlier process may have seen it.
    Perhaps,
    Yes,
}

/// What a process remembers of the commits of one group on one topic.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct GroupProgress {
    advanced_ms: Option<i64>,
    /// Since when it has stood before unread records, ms.
    standing_since_ms: Option<i64>,
    was_left: WasLeft,
}

impl GroupProgress {
    /// The progress of a group that an earlier process may have found stopped.
    pub const RECALLED: Self = Self {
        advanced_ms: None,
        standing_since_ms: None,
        was_left: WasLeft::Perhaps,
    };

    #[must_use]
    pub fn after(self, seen: GroupSighting, now_ms: i64) -> Self {
        let standing_since_ms = self.standing_since_ms.filter(|_| !seen.has_advanced);
        let was_left = match seen.membership {
            _ if !seen.has_unread => WasLeft::No,
            Membership::Left => WasLeft::Yes,
            _ if seen.has_advanced => WasLeft::No,
            Membership::Live | Membership::Job => self.was_left,
        };
        Self {
            advanced_ms: seen.advanced_ms.or(self.advanced_ms),
            standing_since_ms: seen.has_unread.then(|| standing_since_ms.unwrap_or(now_ms)),
            was_left,
        }
    }

    pub fn activity(self, membership: Membership, now_ms: i64) -> Activity {
        let since = |ms: Option<i64>| ms.map(|ms| now_ms.saturating_sub(ms));
        let has_just_advanced = since(self.advanced_ms).is_some_and(|ms| (0..=MAX_PAUSE_MS).contains(&ms));
        match membership {
            Membership::Left => Activity::Stopped,
            _ if since(self.standing_since_ms) >= Some(MAX_STANDSTILL_MS) => Activity::Stopped,
            Membership::Live if self.was_left != WasLeft::No => Activity::Stopped,
            // A group whose offsets were restored looks like a job.
            Membership::Job if self.was_left == WasLeft::Yes => Activity::Stopped,
            Membership::Job if !has_just_advanced => Activity::Unseen,
            Membership::Live | Membership::Job => Activity::Running,
        }
    }
}

impl PositionState {
    /// Whether a group in this state may have records to read in a log with these offsets.
    pub fn may_have_unread(self, reading: Reading, log: Range<i64>) -> bool {
        match self {
            Self::Absent => false,
            Self::At(offset) if reading.next_offset(offset) == log.end => false,
            _ => !log.is_empty(),
        }
    }
}

/// The activity of each group that the storage shows on one topic.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Activities {
    pub by_group: SortedMap<Arc<str>, Activity>,
}

impl Activities {
    /// A declared or throw-away reader counts as running, because nobody waits for it to come back.
    pub fn for_reader(&self, CountedReader { reader, required, .. }: &CountedReader) -> Activity {
        match reader.kind {
            ReaderKind::Declared => Activity::Running,
            _ if reader.is_gone() => Activity::Stopped,
            _ if !required && reader.is_throwaway() => Activity::Running,
            ReaderKind::Fetcher | ReaderKind::Mirror => Activity::Running,
            ReaderKind::Group | ReaderKind::Share | ReaderKind::Required => self
                .by_group
                .get(&reader.name)
                .copied()
                .unwrap_or(Activity::Stopped),
        }
    }

    /// The activity of the one among `counted` that a verdict names.
    pub fn for_name(&self, counted: &[CountedReader], kind: ReaderKind, name: &str) -> Activity {
        let reader = counted.iter().find(|one| one.is_named(kind, name));
        reader.map_or(Activity::Running, |reader| self.for_reader(reader))
    }
}

#[cfg(test)]
mod tests {
    use super::Activity::{Running, Stopped, Unseen};
    use super::Membership::{Job, Left, Live};
    use super::*;
    use crate::units::MINUTE_MS;

    /// Each step has the minute, the membership, whether the group has unread records, and whether it has advanced.
    #[track_caller]
    fn assert_steps(mut progress: GroupProgress, steps: &[(i64, Membership, bool, bool, Activity)]) {
        for &(minute, membership, has_unread, has_advanced, expected) in steps {
            let now_ms = minute * MINUTE_MS;
            let seen = GroupSighting {
                membership,
                has_unread,
                has_advanced,
                advanced_ms: has_advanced.then_some(now_ms),
            };
            progress = progress.after(seen, now_ms);
            assert_eq!(progress.activity(membership, now_ms), expected, "minute {minute}");
        }
    }

    #[test]
    fn a_group_that_has_stopped_runs_again_only_when_its_commit_advances() {
        let steps = [
            (0, Live, true, false, Running),
            (1, Left, true, true, Stopped),
            (2, Live, true, false, Stopped),
            (3, Live, true, true, Running),
            (4, Live, true, false, Running),
        ];
        assert_steps(GroupProgress::default(), &steps);
        assert_steps(GroupProgress::RECALLED, &steps[2..]);
    }

    #[test]
    fn restored_offsets_make_no_running_job_of_a_gone_group() {
        let steps = [
            (0, Left, true, false, Stopped),
            (1, Job, true, false, Stopped),
            (2, Job, true, true, Running),
        ];
        assert_steps(GroupProgress::default(), &steps);
        assert_steps(GroupProgress::RECALLED, &[(0, Job, true, false, Unseen)]);
    }

    #[test]
    fn a_group_that_left_with_nothing_to_read_runs_when_it_joins() {
        let steps = [(0, Left, false, false, Stopped), (1, Live, true, false, Running)];
        assert_steps(GroupProgress::default(), &steps);
    }

    #[test]
    fn members_do_not_help_a_group_that_stands_before_unread_records_for_an_hour() {
        let steps = [
            (0, Live, false, false, Running),
            (100, Live, true, false, Running),
            (159, Live, true, false, Running),
            (160, Live, true, false, Stopped),
            (161, Live, true, true, Running),
        ];
        assert_steps(GroupProgress::default(), &steps);
    }

    #[test]
    fn a_job_runs_while_it_is_seen_to_commit_or_its_next_record_is_young() {
        let steps = [
            (0, Job, true, false, Unseen),
            (1, Job, true, true, Running),
            (11, Job, true, false, Running),
            (12, Job, true, false, Unseen),
        ];
        assert_steps(GroupProgress::default(), &steps);
        let ages = [Some(2 * MINUTE_MS), Some(11 * MINUTE_MS), None];
        assert_eq!(ages.map(|ms| Unseen.has_stopped(|| ms)), [false, true, true]);
    }
}
