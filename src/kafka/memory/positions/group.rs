//! One group on one topic from poll to poll.
//!
//! Offsets that have expired and offsets that were deleted look alike. So a group counts as deleted only if they
//! were renewed too recently to have expired. A commit renews them, except in a classic group that stays empty
//! (Kafka's `ClassicGroup.offsetExpirationCondition`).
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::Arc;

use tidemark_core::contract::{ReaderKind, ReadersPolicy};
use tidemark_core::positions::{
    KnownPosition, LogBounds, NextExpiries, Sighting, is_followed, outlasts_its_offsets, step, widen,
};
use tidemark_core::retention::{
    Activity, LastPosition, Membership, PositionState, Reader, Reading, Runs, VanishCause,
};
use tidemark_core::sorted_map::SortedMap;

use super::{PolledPositions, PositionNews, UnreadAtReturn};
use crate::memory::{idle_after_ms, stopped_after_ms};

/// Where the positions of a group are known from.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) enum Source {
    #[default]
    Poll,
    /// The next poll may have begun before that check, so a group that it lacks has not vanished.
    Check,
    Store,
    /// The stored list is cut off or unreadable, so the group may have had further commits.
    PartialStore,
}

#[derive(Debug, Clone, Default)]
pub(super) struct GroupMemory {
    pub positions: SortedMap<i32, KnownPosition>,
    pub source: Source,
    /// The activity of all its partitions together. A group that does not run is stored, because its offsets may expire.
    pub activity: Activity,
    /// The activity that it gets if its commits go on standing still, and since when they have, ms.
    pub standstill: Option<(Activity, i64)>,
    pub runs: Runs,
    /// If it was gone and is back, the partitions with unread offsets on which it has yet to commit.
    pub returning: BTreeMap<i32, UnreadAtReturn>,
    /// When a poll last showed a commit of it, ms.
    pub last_seen_ms: Option<i64>,
    /// A time before the newest commit that has renewed its offsets, ms.
    pub renewed_after_ms: Option<i64>,
    pub expiries: NextExpiries,
    /// Whether it may be a job that assigns its partitions itself. The cluster shows a job only where it has committed.
    pub is_job: bool,
    /// Whether it is from the register, and no poll has shown a commit of it since.
    pub is_inherited: bool,
    /// The partitions on which a job that is gone counts although it has never committed there. No message has an offset
    /// to restore for them, because nobody might ever advance it.
    pub never_begun: BTreeSet<i32>,
}

/// What a poll shows of one group.
#[derive(Debug)]
pub(super) struct GroupPoll<'a> {
    pub name: &'a Arc<str>,
    pub shown: Option<&'a Reader>,
    pub reading: Reading,
    pub logs: &'a BTreeMap<i32, LogBounds>,
    /// The partitions that the topic has got since the poll before.
    pub added_partitions: Range<i32>,
    /// Whether some of those may be older, because an early release has not stored their number.
    pub may_be_older: bool,
    /// When the last poll began that would have shown any commit of the group, ms.
    pub former_poll_ms: Option<i64>,
    /// Whether it is a classic group that had no members at that poll, and has none now.
    pub has_stayed_empty: bool,
    pub topic: PolledPositions<'a>,
}

impl GroupPoll<'_> {
    fn has_commit(&self) -> bool {
        let mut positions = self.shown.iter().flat_map(|group| &group.positions);
        positions.any(|position| Sighting::from_commit(position.state).is_some())
    }

    fn lacks(&self, partition: i32) -> bool {
        self.shown
            .is_some_and(|group| group.position(partition).state == PositionState::Absent)
    }

    /// What it shows of a partition. An assignment is a position only of a group that `has_commit`.
    fn sighting(&self, partition: i32, has_commit: bool) -> Option<Sighting> {
        match self.shown?.position(partition).state {
            PositionState::Assigned if has_commit => Some(Sighting::NotBegun),
            state => Sighting::from_commit(state).map(|(seen, _)| seen),
        }
    }

    pub fn membership(&self) -> Membership {
        match self.shown {
            Some(_) => self
                .topic
                .groups
                .membership(ReaderKind::Group, self.name, self.topic.topic),
            None => Membership::Left,
        }
    }
}

impl GroupMemory {
    pub fn observe(&mut self, poll: &GroupPoll<'_>, news: &mut PositionNews) {
        self.runs = self
            .runs
            .after(poll.name, poll.membership(), self.has_advanced(poll));
        let has_commit = poll.has_commit();
        let is_lasting = self.is_lasting(poll.name, poll.topic.policy);
        let source = std::mem::take(&mut self.source);
        let is_restored = matches!(source, Source::Store | Source::PartialStore);
        let is_bounded = is_restored && self.has_bounds();
        if !has_commit && !is_lasting {
            return self.positions.clear();
        }
        if !has_commit && source == Source::PartialStore {
            for partition in poll.logs.keys() {
                let offsets = poll.reading.commit_for(0)..=i64::MAX;
                self.positions
                    .entry(*partition)
                    .or_insert(KnownPosition::Bounded { offsets });
            }
        }
        // While no process ran, the brokers may have kept offsets for a shorter time.
        let is_deleted = !has_commit && !is_restored && self.cannot_have_expired(poll.topic);
        let missing = match is_deleted || !is_lasting {
            true => Sighting::Ended,
            false => Sighting::Missing {
                last_seen_ms: self.last_seen_ms.or(self.renewed_after_ms),
            },
        };
        let has_moved = self.has_moved(poll);
        self.extend_present(poll, has_commit);
        let vanished = self.step_all(poll, missing, news);
        if has_commit && !vanished.is_empty() {
            // The newest commit may be among those that went.
            self.renewed_after_ms = None;
        }
        if has_moved && !poll.has_stayed_empty {
            self.renewed_after_ms = poll.former_poll_ms.or(self.renewed_after_ms);
        }
        if has_commit {
            self.note_commit(poll, has_moved);
        } else if !self.positions.values().any(KnownPosition::is_present) {
            self.renewed_after_ms = None;
        }
        self.extend_gone(poll);
        if vanished.iter().any(|last| last.unread > 0) {
            let cause = if is_deleted {
                VanishCause::Deleted
            } else {
                VanishCause::Unknown
            };
            news.vanished.insert((Arc::clone(poll.name), cause), vanished);
            news.bounded.extend(is_bounded.then(|| Arc::clone(poll.name)));
        }
    }

    /// Takes in an incomplete poll. A commit that its log was cut below always counts, because it may be about to expire.
    pub fn widen(&mut self, poll: &GroupPoll<'_>, takes_new_commits: bool) {
        let is_lasting = self.is_lasting(poll.name, poll.topic.policy);
        let (has_commit, has_moved) = (poll.has_commit(), self.has_moved(poll));
        let takes_all = takes_new_commits && is_lasting && has_commit;
        for (partition, _) in (0..).zip(poll.shown.iter().flat_map(|group| &group.positions)) {
            let log = poll.logs.get(&partition).copied().unwrap_or((0..i64::MAX).into());
            let before = self.positions.get(&partition);
            let is_cut = |seen: &Sighting| seen.is_cut(log) && before.is_some_and(KnownPosition::is_present);
            let seen = poll
                .sighting(partition, has_commit)
                .filter(|seen| takes_all || is_cut(seen));
            if let Some(position) = seen.and_then(|seen| widen(before.cloned(), seen, log, poll.reading)) {
                self.positions.insert(partition, position);
            }
        }
        if takes_all {
            self.note_commit(poll, has_moved);
        }
    }

    fn note_commit(&mut self, poll: &GroupPoll<'_>, has_moved: bool) {
        if has_moved {
            self.expiries = NextExpiries::default();
        }
        (self.last_seen_ms, self.is_inherited) = (Some(poll.topic.now_ms), false);
        self.is_job = poll.topic.groups.only_commits(poll.name)
            || (0..poll.topic.partitions()).any(|partition| poll.lacks(partition));
        self.note_activity(poll, has_moved);
    }

    /// Returns the positions whose commit has gone. A partition whose log is unknown waits for a later poll.
    fn step_all(
        &mut self,
        poll: &GroupPoll<'_>,
        missing: Sighting,
        news: &mut PositionNews,
    ) -> Vec<LastPosition> {
        let (mut vanished, has_commit) = (Vec::new(), poll.has_commit());
        for (&partition, &log) in poll.logs {
            let mut before = self.positions.get(&partition).cloned();
            let seen = match poll.sighting(partition, has_commit) {
                Some(seen) => seen,
                None if has_commit && before.as_ref().is_some_and(has_not_begun) => Sighting::NotBegun,
                None => missing,
            };
            if let Some(KnownPosition::Gone { next, .. }) = &mut before
                && !self.expiries.releases(partition, poll.topic.now_ms)
            {
                *next = *next.start()..=log.start.max(*next.end());
            }
            if !matches!(seen, Sighting::Missing { .. } | Sighting::Ended) {
                self.never_begun.remove(&partition);
            } else if self.is_job
                && before
                    .as_ref()
                    .is_some_and(|before| has_never_committed(before, log))
            {
                self.never_begun.insert(partition);
            }
            let mut stepped = step(before, seen, log, poll.reading);
            // A group that was deleted may have read to the end since the poll before.
            if let (Some(KnownPosition::Released { is_certain, .. }), Some(_)) =
                (&mut stepped.position, stepped.vanished_at)
            {
                *is_certain = false;
            }
            match stepped.position {
                Some(position) => self.positions.insert(partition, position),
                None => self.positions.remove(&partition),
            };
            news.lost.extend(
                stepped
                    .lost
                    .map(|lost| ((Arc::clone(poll.name), partition), lost)),
            );
            vanished.extend(stepped.vanished_at.map(|next| LastPosition {
                partition,
                offset: (!self.never_begun.contains(&partition)).then(|| poll.reading.commit_for(next)),
                unread: log.end - next,
            }));
        }
        vanished
    }

    fn has_bounds(&self) -> bool {
        let mut positions = self.positions.values();
        positions
            .any(|one| matches!(one, KnownPosition::Bounded { offsets } if offsets.start() < offsets.end()))
    }

    /// Half of `offsets.retention.minutes` leaves room for clocks that differ.
    fn cannot_have_expired(&self, poll: PolledPositions<'_>) -> bool {
        let times = self.renewed_after_ms.zip(poll.offsets_retention_ms);
        times.is_some_and(|(after_ms, kept_ms)| {
            (0..kept_ms / 2).contains(&poll.now_ms.saturating_sub(after_ms))
        })
    }

    /// Whether the poll shows a commit that is not known yet.
    fn has_moved(&self, poll: &GroupPoll<'_>) -> bool {
        poll.logs.keys().any(|partition| {
            let commit = poll
                .shown
                .and_then(|group| Sighting::from_commit(group.position(*partition).state));
            let known = self.positions.get(partition);
            commit.is_some_and(|(_, offset)| !known.is_some_and(|known| known.may_be_commit(offset)))
        })
    }

    /// Whether a log has records that it has not read, at a position that the cluster has. A log that is unknown may have.
    fn has_unread(&self, poll: &GroupPoll<'_>) -> bool {
        self.positions.iter().any(|(partition, position)| {
            let next = *position.next(poll.reading).start();
            let log = poll.logs.get(partition);
            log.is_none_or(|log| position.is_present() && next.max(log.start) < log.end)
        })
    }

    /// A group whose members have left before unread records is stored at once, and any other that may have stopped
    /// once its commits have stood still for a while. A job that has read everything may just be waiting for records.
    fn note_activity(&mut self, poll: &GroupPoll<'_>, has_moved: bool) {
        let (now_ms, kept_ms) = (poll.topic.now_ms, poll.topic.offsets_retention_ms);
        let (next, wait_ms) = match (poll.membership(), self.has_unread(poll)) {
            (Membership::Live, false) => (Activity::Running, 0),
            (Membership::Left, true) => (Activity::Stopped, 0),
            (Membership::Job, false) => (Activity::Unseen, idle_after_ms(kept_ms)),
            _ => (Activity::Stopped, stopped_after_ms(kept_ms)),
        };
        let since_ms = match self.standstill {
            Some((awaited, since_ms)) if awaited == next && !has_moved => since_ms,
            _ => now_ms,
        };
        let is_due = !(0..wait_ms).contains(&(now_ms - since_ms));
        let stays = self.activity != Activity::Running && !has_moved;
        self.activity = if is_due || stays { next } else { Activity::Running };
        self.standstill = Some((next, since_ms));
    }

    /// A job could not choose a partition that is added, and will find it at its next start. Only this poll shows
    /// the partition as added, so any group gets a position there if an unknown log puts off its step.
    fn extend_present(&mut self, poll: &GroupPoll<'_>, has_commit: bool) {
        let is_unknown = |partition: &i32| !poll.logs.contains_key(partition);
        for partition in poll.added_partitions.clone() {
            let will_read = match has_commit {
                true if poll.lacks(partition) => !poll.may_be_older,
                true => is_unknown(&partition),
                false => {
                    let mut positions = self.positions.iter();
                    positions.any(|(other, position)| position.is_present() && is_unknown(other))
                }
            };
            if will_read {
                self.positions.entry(partition).or_insert(KnownPosition::NotBegun);
            }
        }
    }

    /// A group that is gone will want the records that come later too, also on partitions that are added.
    fn extend_gone(&mut self, poll: &GroupPoll<'_>) {
        let Some(gone) = self.positions.values().find_map(KnownPosition::as_gone) else {
            return;
        };
        for partition in poll.added_partitions.clone() {
            let start = poll.logs.get(&partition).map_or(0, |log| log.start);
            if self.is_job && !poll.may_be_older && !self.positions.contains_key(&partition) {
                self.never_begun.insert(partition);
            }
            self.positions.entry(partition).or_insert(KnownPosition::Gone {
                next: start..=start,
                last_seen_ms: Some(gone.updated_ms),
                is_certain: false,
            });
        }
    }

    /// Whether it is a job that has yet to begin an added partition. Only this memory knows that.
    pub(crate) fn awaits_partition(&self) -> bool {
        self.is_job && self.positions.values().any(has_not_begun)
    }

    fn is_awaited_on(&self, partition: i32, shown: &Reader) -> bool {
        self.positions.get(&partition).is_some_and(has_not_begun)
            && shown.position(partition).state == PositionState::Absent
    }

    /// Whether it counts on a partition where its commit is gone.
    pub fn is_gone(&self) -> bool {
        self.positions
            .values()
            .any(|position| position.as_gone().is_some())
    }

    /// Whether a poll has a position wherever one is remembered.
    pub(crate) fn is_shown_by(&self, shown: Option<&Reader>) -> bool {
        let mut partitions = self.positions.keys();
        shown.is_some_and(|group| {
            partitions.all(|partition| group.position(*partition).state != PositionState::Absent)
        })
    }

    /// The positions at which the guard counts the group although a poll does not show them; `None` if there are none.
    pub(crate) fn unshown(
        &self,
        name: &Arc<str>,
        shown: Option<&Reader>,
        partitions: usize,
    ) -> Option<Reader> {
        let unshown = |partition| match shown.is_some_and(|shown| self.is_awaited_on(partition, shown)) {
            true => Some(PositionState::Assigned.into()),
            false => self.positions.get(&partition)?.as_gone(),
        };
        let positions = (0..)
            .take(partitions)
            .map(|partition| unshown(partition).unwrap_or_default());
        let reader = Reader {
            kind: ReaderKind::Group,
            name: Arc::clone(name),
            positions: positions.collect(),
            has_come_back: self.has_come_back(),
            is_empty: false,
        };
        let has_any = reader
            .positions
            .iter()
            .any(|one| one.state != PositionState::Absent);
        has_any.then_some(reader)
    }

    /// By partition, the first unread offset of each position that is gone and can be restored.
    pub(crate) fn gone_offsets(&self) -> Vec<(i32, i64)> {
        let gone = self
            .positions
            .iter()
            .filter(|(partition, _)| !self.never_begun.contains(*partition))
            .filter_map(|(partition, position)| match position {
                KnownPosition::Gone { next, .. } => Some((*partition, *next.start())),
                _ => None,
            });
        gone.collect()
    }

    /// Makes it count as a group that is gone wherever `other` counts.
    pub(crate) fn stand_for(&mut self, other: &Self) {
        for (partition, position) in &other.positions {
            if matches!(position, KnownPosition::Released { .. }) {
                continue;
            }
            let next = position.next(Reading::NextOffset);
            let own = self
                .positions
                .get(partition)
                .unwrap_or(position)
                .next(Reading::NextOffset);
            let widened = KnownPosition::Gone {
                next: *own.start().min(next.start())..=*own.end().max(next.end()),
                last_seen_ms: None,
                is_certain: false,
            };
            self.positions.insert(*partition, widened);
        }
    }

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

    /// Whether a poll that its positions have not taken in yet shows a later commit.
    fn has_advanced(&self, poll: &GroupPoll<'_>) -> bool {
        poll.logs.keys().any(|partition| {
            let shown = poll.shown.map(|group| group.position(*partition).state);
            shown.and_then(Sighting::from_commit).is_some_and(|(_, offset)| {
                match self.positions.get(partition) {
                    None => true,
                    Some(cut @ KnownPosition::Truncated { .. }) => !cut.may_be_commit(offset),
                    Some(known) => poll.reading.next_offset(offset) > *known.next(poll.reading).end(),
                }
            })
        })
    }
}

/// The offset that is stored for a job on a partition that it has not begun, as Kafka has it for a missing commit.
pub(super) const NO_COMMIT: i64 = -1;

fn has_not_begun(position: &KnownPosition) -> bool {
    match position {
        KnownPosition::Bounded { offsets } => *offsets.start() == NO_COMMIT,
        other => *other == KnownPosition::NotBegun,
    }
}

/// Bounds that reach beyond the log start may be those of a commit.
fn has_never_committed(position: &KnownPosition, log: LogBounds) -> bool {
    has_not_begun(position) && *position.next(Reading::NextOffset).end() <= log.start
}
