//! The positions of the groups on one topic from poll to poll, also after the cluster has forgotten them. Pure.
//!
//! Offsets that have expired and offsets that were deleted look alike. So a group counts as deleted only if it
//! committed too recently for them to have expired.
mod stored;

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::Arc;

use tidemark_core::contract::{ReaderKind, ReadersPolicy};
use tidemark_core::remembered::CommitState;
use tidemark_core::retention::{LastPosition, PositionState, Reader, Reading, Role, VanishCause};

use crate::LogOffsets;

/// The most commits that are followed on one topic after they are gone.
const MOST_GONE: usize = 200_000;

/// It stands for the groups that are too many to remember by name. It never has a commit, so it counts as vanished.
const OTHER_GROUPS: &str = "tidemark-unremembered-groups";

/// The least offset of a commit. A group that commits the last record that it has read stands there before it begins.
const BEFORE_ALL: i64 = -1;

/// A group and a partition.
pub type GroupPartition = (Arc<str>, i32);

/// What a complete poll shows of a topic.
#[derive(Debug, Clone, Copy)]
pub struct PolledPositions<'a> {
    pub readers: &'a [Reader],
    /// The logs whose bounds are known, sorted by partition.
    pub logs: &'a [(i32, LogOffsets)],
    pub policy: &'a ReadersPolicy,
    pub offsets_retention_ms: Option<i64>,
    /// When the poll began, ms, if it has every log: what it does not show was committed later.
    pub has_all_since_ms: Option<i64>,
    pub now_ms: i64,
}

impl PolledPositions<'_> {
    fn log(&self, partition: i32) -> Option<LogOffsets> {
        let index = self.logs.binary_search_by_key(&partition, |(number, _)| *number);
        Some(self.logs.get(index.ok()?)?.1)
    }

    /// The commit of a group whose next record is the first one of `log`.
    fn commit_at_start(&self, group: &str, log: LogOffsets) -> i64 {
        log.log_start - read_ahead(group, self.policy)
    }
}

/// What has happened since the poll before.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct PositionNews {
    /// The groups whose commits are gone although they had records to read.
    pub vanished: BTreeMap<(Arc<str>, VanishCause), Vec<LastPosition>>,
    /// The vanished groups of which only bounds of the positions were stored.
    pub bounded: BTreeSet<Arc<str>>,
    /// The offsets that vanished groups have lost.
    pub lost: Vec<(GroupPartition, Range<i64>)>,
    /// The offsets that went between the same two polls as their group's commit, or whose group's commit went
    /// while no process ran. The group may have read on before that.
    pub possibly_lost: Vec<(GroupPartition, Range<i64>)>,
}

#[derive(Debug, Clone, Copy)]
struct Commit {
    offset: i64,
    /// How much greater the offset may be, where only bounds were stored or the commit was in doubt.
    spread: i64,
    /// Whether it lay beyond the end of its leader epoch. Each poll finds that out anew, while the commit is there.
    is_beyond_epoch: bool,
    /// The high watermark at the last poll that had it.
    end: i64,
    /// The log start then, unless that was in an earlier process.
    log_start: Option<i64>,
    state: CommitState,
    /// A time before it was made, ms, if it was seen to replace another.
    made_after_ms: Option<i64>,
    /// Whether the group may have read further: this process has not seen the commit, or has doubted it.
    is_dated: bool,
    /// Whether it stands for the log start of a partition on which its group has no commit.
    is_assumed: bool,
}

/// The commits on one topic.
#[derive(Debug, Default)]
pub struct LastPositions {
    commits: BTreeMap<GroupPartition, Commit>,
    /// The most partitions that a poll has shown.
    partitions: Option<i32>,
    /// When the last poll with every log began, ms.
    polled_ms: Option<i64>,
    /// The groups that were ignored at that poll or since, so that their commits may be older than it.
    unwatched: BTreeSet<Arc<str>>,
    /// The groups of a stored list that is cut off or unreadable, until the first poll. They may have had further
    /// commits.
    partly_stored: BTreeSet<Arc<str>>,
}

impl LastPositions {
    pub fn observe(&mut self, poll: PolledPositions<'_>) -> PositionNews {
        let known_partitions = self.known_partitions();
        let mut before = std::mem::take(&mut self.commits);
        let mut partly_stored = std::mem::take(&mut self.partly_stored);
        let (mut seen, mut ignored, mut news) = (Vec::new(), BTreeSet::new(), PositionNews::default());
        let groups = poll
            .readers
            .iter()
            .filter(|reader| reader.kind == ReaderKind::Group);
        for group in groups {
            if !counts(&group.name, poll.policy) {
                ignored.insert(Arc::clone(&group.name));
                continue;
            }
            partly_stored.remove(&group.name);
            let polled_ms = self.polled_ms.filter(|_| !self.unwatched.contains(&group.name));
            seen.extend(commits_of(group, &mut before, poll, polled_ms, &mut news));
        }
        self.commits = BTreeMap::from_iter(seen);
        self.partitions = self
            .partitions
            .max(poll.logs.last().map(|(partition, _)| partition + 1));
        for group in partly_stored {
            for (partition, _) in poll.logs {
                let anywhere = Commit::between(BEFORE_ALL, i64::MAX, CommitState::Committed);
                before.entry((Arc::clone(&group), *partition)).or_insert(anywhere);
            }
        }
        if poll.has_all_since_ms.is_some() {
            self.polled_ms = poll.has_all_since_ms;
            self.unwatched.clear();
        }
        self.unwatched.append(&mut ignored);
        let (mut gone, mut read_to_end) = (Vec::new(), Vec::new());
        for (key, mut commit) in before
            .into_iter()
            .filter(|((group, _), _)| counts(group, poll.policy))
        {
            // The groups that have no name may all be there.
            let news = if *key.0 == *OTHER_GROUPS {
                &mut PositionNews::default()
            } else {
                &mut news
            };
            if poll
                .log(key.1)
                .is_none_or(|log| commit.follow_gone(&key, log, poll, news))
            {
                gone.push((key, commit));
            } else if commit.state != CommitState::Released {
                read_to_end.push((key, commit));
            }
        }
        keep_for_awaited_groups(read_to_end, &mut gone, &mut news);
        if let Some(known) = known_partitions {
            gone.extend(self.on_added_partitions(&gone, known, poll));
        }
        self.keep_most_needed(gone, poll.policy);
        news
    }

    /// A group that trim waits for counts at the log start of the partitions beyond the `known` ones.
    fn on_added_partitions(
        &self,
        gone: &[(GroupPartition, Commit)],
        known: i32,
        poll: PolledPositions<'_>,
    ) -> Vec<(GroupPartition, Commit)> {
        let mut added = Vec::new();
        for group in groups_in(gone, CommitState::Vanished) {
            for (partition, log) in poll.logs.iter().filter(|(partition, _)| *partition >= known) {
                let first = poll.commit_at_start(&group, *log);
                let commit = Commit {
                    end: log.high_watermark,
                    ..Commit::between(first, first, CommitState::Vanished)
                };
                let key = (Arc::clone(&group), *partition);
                added.extend((!self.commits.contains_key(&key)).then_some((key, commit)));
            }
        }
        added
    }

    /// Follows the commits that are `gone`. Beyond [`MOST_GONE`], one for each partition stands for the rest.
    fn keep_most_needed(&mut self, mut gone: Vec<(GroupPartition, Commit)>, policy: &ReadersPolicy) {
        gone.sort_by_cached_key(|((group, _), commit)| commit.importance(group, policy));
        let excess = gone.split_off(gone.len().min(MOST_GONE));
        self.commits.extend(gone);
        for ((group, partition), commit) in excess {
            if commit.is_needed(&group, policy) {
                let others = self.commits.entry((Arc::from(OTHER_GROUPS), partition));
                others.and_modify(|others| others.widen(commit)).or_insert(commit);
            }
        }
    }

    /// How many partitions the topic had before this poll, if that is known. What was stored tells it only if it is
    /// whole and has the groups that are still there.
    fn known_partitions(&self) -> Option<i32> {
        let is_whole = self.partly_stored.is_empty() && self.commits.values().any(|commit| !commit.is_gone());
        let followed = self
            .commits
            .keys()
            .map(|(_, partition)| partition.saturating_add(1))
            .max();
        self.partitions
            .max(followed.filter(|_| is_whole || self.partitions.is_some()))
    }

    /// What trim is to take instead of the positions of a poll.
    pub fn corrections(&self) -> BTreeMap<GroupPartition, PositionState> {
        let corrected = |(key, commit): (&GroupPartition, &Commit)| match commit.state {
            // The next poll shows which offset it is.
            CommitState::BeyondEnd if commit.spread > 0 => None,
            CommitState::BeyondEnd => Some((key.clone(), PositionState::BeyondEnd(commit.offset))),
            CommitState::Vanished if commit.offset < 0 => Some((key.clone(), PositionState::Assigned)),
            CommitState::Vanished => Some((key.clone(), PositionState::Expired(Some(commit.offset)))),
            CommitState::Committed | CommitState::Released => None,
        };
        self.commits.iter().filter_map(corrected).collect()
    }

    /// The groups of which a commit is gone, each once for every such commit.
    pub fn gone(&self) -> impl Iterator<Item = &Arc<str>> {
        let gone = self.commits.iter().filter(|(_, commit)| commit.is_gone());
        gone.map(|((group, _), _)| group)
    }

    /// Forgets the commits that the cluster has.
    pub fn keep_gone(&mut self) {
        self.commits.retain(|_, commit| commit.is_gone());
    }

    /// The offsets that groups had not read at the last poll, of a topic that no longer exists.
    pub fn unread(
        &self,
        log_start: impl Fn(i32) -> i64,
        policy: &ReadersPolicy,
    ) -> Vec<(GroupPartition, Range<i64>)> {
        let bounded = self
            .commits
            .iter()
            .filter(|((group, _), commit)| commit.end < i64::MAX && **group != *OTHER_GROUPS);
        let unread = bounded.map(|(key, commit)| {
            let next = commit.first_unread(&key.0, policy);
            (key.clone(), next.max(log_start(key.1))..commit.end)
        });
        unread.filter(|(_, offsets)| !offsets.is_empty()).collect()
    }
}

fn counts(group: &str, policy: &ReadersPolicy) -> bool {
    !matches!(Role::named(ReaderKind::Group, group, policy), Role::Ignored(_))
}

/// How far the next record of a group lies above its commit.
fn read_ahead(group: &str, policy: &ReadersPolicy) -> i64 {
    Reading::named(ReaderKind::Group, group, policy).next_offset(0)
}

fn committed(state: PositionState) -> Option<i64> {
    match state {
        PositionState::At(offset) | PositionState::BeyondEnd(offset) | PositionState::BeyondEpoch(offset) => {
            Some(offset)
        }
        _ => None,
    }
}

/// The commits that a poll shows of a group, each in the place of the one from `before`. A group that has any commit
/// counts at the log start of the partitions that it has not begun.
fn commits_of(
    group: &Reader,
    before: &mut BTreeMap<GroupPartition, Commit>,
    poll: PolledPositions<'_>,
    polled_ms: Option<i64>,
    news: &mut PositionNews,
) -> Vec<(GroupPartition, Commit)> {
    let (mut seen, mut not_begun) = (Vec::new(), Vec::new());
    for (partition, position) in (0..).zip(&group.positions) {
        let Some(log) = poll.log(partition) else { continue };
        let key = (Arc::clone(&group.name), partition);
        if let Some(offset) = committed(position.state) {
            let mut commit = Commit::seen(offset, log, before.remove(&key), polled_ms);
            commit.is_beyond_epoch = matches!(position.state, PositionState::BeyondEpoch(_));
            // An earlier poll has shown a cut that the log has outgrown.
            if matches!(position.state, PositionState::BeyondEnd(_)) {
                commit.state = CommitState::BeyondEnd;
            }
            seen.push((key, commit));
        } else if position.state == PositionState::Assigned {
            not_begun.push((key, log));
        }
    }
    if !group
        .positions
        .iter()
        .any(|position| committed(position.state).is_some())
    {
        return seen;
    }
    // These go with the last commit of the group.
    let made_after_ms = seen.iter().filter_map(|(_, commit)| commit.made_after_ms).max();
    for (key, log) in not_begun {
        let first = poll.commit_at_start(&group.name, log);
        // What was stored does not tell an assumed position from a commit at the log start.
        let was_assumed = |last: &Commit| {
            let is_recalled = last.log_start.is_none() && last.state == CommitState::Committed;
            last.is_assumed || (is_recalled && last.offset <= log.log_start)
        };
        // The end of a former commit is reported, but the group does not go on from there.
        if let Some(mut last) = before.remove(&key).filter(|last| !was_assumed(last)) {
            last.follow_gone(&key, log, poll, news);
        }
        let assumed = Commit {
            is_assumed: true,
            ..Commit::seen(first, log, None, made_after_ms)
        };
        seen.push((key, assumed));
    }
    seen
}

fn groups_in(commits: &[(GroupPartition, Commit)], state: CommitState) -> BTreeSet<Arc<str>> {
    let commits = commits.iter().filter(|(_, commit)| commit.state == state);
    commits.map(|((group, _), _)| Arc::clone(group)).collect()
}

/// Adds to the `gone` commits those that were `read_to_end`, if trim waits for their group on another partition: it
/// has not finished, so it will want the records that come later. Its last positions name these partitions too.
fn keep_for_awaited_groups(
    read_to_end: Vec<(GroupPartition, Commit)>,
    gone: &mut Vec<(GroupPartition, Commit)>,
    news: &mut PositionNews,
) {
    let awaited = groups_in(gone, CommitState::Vanished);
    // Their logs are unknown, so a later poll decides.
    let undecided = groups_in(gone, CommitState::Committed);
    for ((group, partition), mut commit) in read_to_end {
        let event = [VanishCause::Unknown, VanishCause::Deleted]
            .map(|cause| (Arc::clone(&group), cause))
            .into_iter()
            .find(|event| !commit.is_gone() && news.vanished.contains_key(event));
        if let Some(positions) = event.and_then(|event| news.vanished.get_mut(&event)) {
            let place = positions.partition_point(|last| last.partition < partition);
            positions.insert(
                place,
                LastPosition {
                    partition,
                    offset: commit.offset,
                    unread: 0,
                },
            );
        }
        if awaited.contains(&group) {
            // Whether it would have come back for later records is unknown.
            (commit.state, commit.is_dated) = (CommitState::Vanished, true);
        } else if !undecided.contains(&group) {
            continue;
        }
        gone.push(((group, partition), commit));
    }
}

impl Commit {
    /// One from before this process, at an offset from `least` to `most`.
    fn between(least: i64, most: i64, state: CommitState) -> Self {
        Self {
            offset: least,
            spread: most.saturating_sub(least),
            is_beyond_epoch: false,
            end: most,
            log_start: None,
            state,
            made_after_ms: None,
            is_dated: true,
            is_assumed: false,
        }
    }

    fn seen(offset: i64, log: LogOffsets, before: Option<Self>, polled_ms: Option<i64>) -> Self {
        let may_be_same = |before: &Self| (before.offset..=before.most()).contains(&offset);
        let same = before.filter(|before| may_be_same(before) && !before.is_gone());
        let is_beyond =
            offset > log.high_watermark || same.is_some_and(|same| same.state == CommitState::BeyondEnd);
        Self {
            offset,
            spread: 0,
            is_beyond_epoch: false,
            end: log.high_watermark,
            log_start: Some(log.log_start),
            state: if is_beyond {
                CommitState::BeyondEnd
            } else {
                CommitState::Committed
            },
            made_after_ms: same.map_or(polled_ms, |same| same.made_after_ms),
            is_dated: false,
            is_assumed: false,
        }
    }

    /// The greatest offset that it may have.
    fn most(&self) -> i64 {
        self.offset.saturating_add(self.spread)
    }

    /// Makes it stand for `other` too.
    fn widen(&mut self, other: Self) {
        let most = self.most().max(other.most());
        self.offset = self.offset.min(other.offset);
        (self.spread, self.end) = (most.saturating_sub(self.offset), self.end.max(other.end));
    }

    /// Whether other records may have the offsets that the group has read.
    fn is_doubted(&self) -> bool {
        self.state == CommitState::BeyondEnd || self.is_beyond_epoch
    }

    fn is_gone(&self) -> bool {
        matches!(self.state, CommitState::Vanished | CommitState::Released)
    }

    fn next(&self, group: &str, policy: &ReadersPolicy) -> i64 {
        self.offset.saturating_add(read_ahead(group, policy))
    }

    fn first_unread(&self, group: &str, policy: &ReadersPolicy) -> i64 {
        match self.is_doubted() {
            true => 0,
            false => self.next(group, policy).max(0),
        }
    }

    /// Whether trim could pass unread records without it. That holds for a required group too, once it is required
    /// no more.
    fn is_needed(&self, group: &str, policy: &ReadersPolicy) -> bool {
        match self.state {
            CommitState::BeyondEnd => true,
            CommitState::Released => false,
            CommitState::Committed | CommitState::Vanished => counts(group, policy),
        }
    }

    /// Smaller is what trim needs more.
    fn importance(&self, group: &str, policy: &ReadersPolicy) -> impl Ord + use<> {
        let rank = match self.state {
            CommitState::BeyondEnd | CommitState::Vanished => 0,
            CommitState::Committed => 1,
            CommitState::Released => 2,
        };
        (
            !self.is_needed(group, policy),
            rank,
            Reverse(self.end.saturating_sub(self.offset)),
        )
    }

    /// Follows a commit that the poll does not have. Returns whether it still matters.
    fn follow_gone(
        &mut self,
        key: &GroupPartition,
        log: LogOffsets,
        poll: PolledPositions<'_>,
        news: &mut PositionNews,
    ) -> bool {
        let (group, partition) = key;
        if !self.is_gone() {
            let committed = self.offset;
            // What lay below the log start of the poll before was reported while the group was there.
            let from = self
                .first_unread(group, poll.policy)
                .max(self.log_start.unwrap_or(i64::MAX));
            if from < log.log_start {
                news.possibly_lost.push((key.clone(), from..log.log_start));
            }
            let first = poll.commit_at_start(group, log);
            let most = self.most().min(log.high_watermark);
            // Beyond the end, the log was cut since the commit was last seen.
            let is_unknown = self.is_doubted() || self.offset > log.high_watermark;
            self.offset = if is_unknown { first } else { self.offset.max(first) };
            // A doubted position may be right, so trim waits until the log start has passed the commit itself.
            self.spread = (most - self.offset).max(0);
            (self.is_beyond_epoch, self.is_dated) = (false, self.is_dated || is_unknown);
            self.end = log.high_watermark;
            let unread = self.end - self.next(group, poll.policy);
            if unread <= 0 {
                if committed < first {
                    self.state = CommitState::Released;
                }
                return false;
            }
            // Half of it leaves room for clocks that differ.
            let kept_until_ms = self.made_after_ms.zip(poll.offsets_retention_ms);
            let is_deleted = kept_until_ms
                .is_some_and(|(made_ms, kept_ms)| (0..kept_ms / 2).contains(&(poll.now_ms - made_ms)));
            let cause;
            (self.state, cause) = if is_deleted {
                (CommitState::Released, VanishCause::Deleted)
            } else {
                (CommitState::Vanished, VanishCause::Unknown)
            };
            let last = LastPosition {
                partition: *partition,
                offset: committed.max(first),
                unread,
            };
            let is_bounded = self.spread > 0 && !is_unknown;
            news.bounded.extend(is_bounded.then(|| Arc::clone(group)));
            news.vanished
                .entry((Arc::clone(group), cause))
                .or_default()
                .push(last);
        }
        let had_read_all = self.state == CommitState::Vanished && self.next(group, poll.policy) >= self.end;
        // Without an end, no bounds were stored of this partition.
        if self.end == i64::MAX || had_read_all {
            self.end = log.high_watermark;
        }
        if self.state == CommitState::Vanished && self.offset > log.high_watermark {
            // The log was cut, so other records will have the offsets that the group had read.
            self.offset = poll.commit_at_start(group, log);
            (self.spread, self.is_dated) = (log.high_watermark - self.offset, true);
        }
        let next = self.next(group, poll.policy);
        let lost = next..log.log_start.min(self.end);
        if next < log.log_start {
            // Trim waits for as long as the log may have its next record.
            let deleted = log.log_start - next;
            if deleted > self.spread {
                self.state = CommitState::Released;
            }
            (self.offset, self.spread) = (self.offset + deleted, (self.spread - deleted).max(0));
        }
        if !lost.is_empty() {
            let losses = if self.is_dated {
                &mut news.possibly_lost
            } else {
                &mut news.lost
            };
            losses.push((key.clone(), lost));
        }
        self.next(group, poll.policy) < self.end
    }
}

#[cfg(test)]
mod tests;
