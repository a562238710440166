//! What a poll shows of whether a group reads on.
use std::sync::Arc;

use tidemark_core::contract::{ReaderKind, ReadersPolicy};
use tidemark_core::positions::{KnownPosition, Sighting, is_followed, outlasts_its_offsets};
use tidemark_core::retention::{GroupProgress, GroupSighting, Membership, Runs};

use super::group::{GroupMemory, GroupPoll};
use super::{LastPositions, PolledPositions, groups_by_name};

impl LastPositions {
    /// The progress of a group with this poll, also of one that has no position.
    pub(super) fn progress_after(&self, poll: &GroupPoll<'_>) -> GroupProgress {
        match self.groups.get(poll.name) {
            Some(group) => group.progress_after(poll),
            None => {
                let progress = self.uncommitted.get(poll.name).copied().unwrap_or_default();
                progress.after(GroupMemory::default().sighting(poll), poll.topic.now_ms)
            }
        }
    }

    /// Takes a poll in for these `groups`, which have never committed. One that has crashed may join and crash again.
    pub(crate) fn follow_uncommitted<'a>(
        &mut self,
        groups: impl Iterator<Item = &'a str>,
        poll: PolledPositions<'_>,
    ) {
        let groups = Vec::from_iter(groups.map(Arc::<str>::from));
        if groups.is_empty() {
            return self.uncommitted.clear();
        }
        let (shown, logs) = (groups_by_name(poll.readers), self.bounds_of(poll));
        let followed = groups.iter().map(|name| {
            let seen = self.group_poll(name, shown.get(name).copied(), poll, &logs);
            (Arc::clone(name), self.progress_after(&seen))
        });
        self.uncommitted = followed.collect();
    }
}

impl GroupPoll<'_> {
    pub fn membership(&self) -> Membership {
        match self.shown {
            Some(_) => self
                .topic
                .groups
                .membership(ReaderKind::Group, self.name, self.topic.topic),
            None => Membership::Left,
        }
    }

    /// A group that is gone, or a log that is unknown, may have unread records.
    fn may_have_unread(&self) -> bool {
        let Some(group) = self.shown else { return true };
        (0..).zip(&group.positions).any(|(partition, position)| {
            let log = self
                .logs
                .get(&partition)
                .map_or(0..i64::MAX, |log| log.start..log.end);
            position.state.may_have_unread(self.reading, log)
        })
    }
}

impl GroupMemory {
    pub fn has_come_back(&self) -> bool {
        self.runs == Runs::Again
    }

    /// Whether it goes on counting when its offsets expire.
    pub fn is_lasting(&self, name: &str, policy: &ReadersPolicy) -> bool {
        outlasts_its_offsets(ReaderKind::Group, name, self.has_come_back(), policy)
    }

    /// Whether the end of its offsets is reported, and what it loses afterwards.
    pub fn is_followed(&self, name: &str, policy: &ReadersPolicy) -> bool {
        is_followed(name, self.has_come_back(), policy)
    }

    /// Its progress with a poll that its positions have not taken in yet.
    pub(crate) fn progress_after(&self, poll: &GroupPoll<'_>) -> GroupProgress {
        self.progress.after(self.sighting(poll), poll.topic.now_ms)
    }

    pub fn sighting(&self, poll: &GroupPoll<'_>) -> GroupSighting {
        let has_advanced = poll.logs.keys().any(|partition| {
            let shown = poll.shown.map(|group| group.position(*partition).state);
            shown.and_then(Sighting::from_commit).is_some_and(|(_, offset)| {
                match self.positions.get(partition) {
                    None => true,
                    Some(cut @ KnownPosition::Truncated { .. }) => !cut.may_be_commit(offset),
                    Some(known) => poll.reading.next_offset(offset) > *known.next(poll.reading).end(),
                }
            })
        });
        GroupSighting {
            membership: poll.membership(),
            has_unread: poll.may_have_unread(),
            has_advanced,
            // The commit may be as old as the poll before, which may have been long ago.
            advanced_ms: poll.former_poll_ms.filter(|_| has_advanced),
        }
    }
}
