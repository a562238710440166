//! The positions of the groups on one topic from poll to poll, also after the cluster has forgotten them. Pure.
mod group;
mod stored;

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::Arc;

use tidemark_core::contract::{ReaderKind, ReadersPolicy};
use tidemark_core::positions::{
    KnownPosition, LogBounds, LostOffsets, NextExpiries, Sighting, SkippedOffsets,
};
use tidemark_core::retention::{LastPosition, Reader, Reading, VanishCause};
use tidemark_core::sorted_map::SortedMap;
use tidemark_core::survey::TopicSurvey;
use tidemark_kafka_client::TopicMetadata;

use self::group::{GroupMemory, GroupPoll, Source};
use super::markers::TrailingMarkers;
use super::stopped_after_ms;
use crate::{ClusterGroups, LogOffsets};

/// The most commits that are followed on one topic after they are gone.
const MAX_EXPIRED_COMMITS: usize = 200_000;

/// This name stands for the groups that are too many to remember by name. It never has a commit, so it counts as gone.
const OTHER_GROUPS: &str = "tidemark-unremembered-groups";

/// A group and a partition.
pub type GroupPartition = (Arc<str>, i32);

/// What a poll shows of a topic.
#[derive(Debug, Clone, Copy)]
pub struct PolledPositions<'a> {
    pub readers: &'a [Reader],
    /// The list of groups tells which of them have members.
    pub groups: &'a ClusterGroups,
    pub topic: &'a str,
    pub metadata: Option<&'a TopicMetadata>,
    /// The logs whose bounds are known, sorted by partition.
    pub logs: &'a [(i32, LogOffsets)],
    pub policy: &'a ReadersPolicy,
    pub offsets_retention_ms: Option<i64>,
    /// When the poll began, ms, if it has every log: what it does not show was committed later.
    pub has_all_since_ms: Option<i64>,
    pub now_ms: i64,
}

impl PolledPositions<'_> {
    /// The number of partitions, also of those whose log is unknown.
    fn partitions(&self) -> i32 {
        let described = self
            .metadata
            .and_then(|topic| topic.partitions.keys().next_back());
        let last = described.or(self.logs.last().map(|(partition, _)| partition));
        last.map_or(0, |last| last.saturating_add(1))
    }

    fn leader_epoch(&self, partition: i32) -> Option<i32> {
        let found = self.metadata?.partitions.get(&partition)?;
        Some(found.leader_epoch).filter(|epoch| *epoch >= 0)
    }
}

fn groups_by_name(readers: &[Reader]) -> BTreeMap<&Arc<str>, &Reader> {
    let groups = readers.iter().filter(|reader| reader.kind == ReaderKind::Group);
    groups.map(|group| (&group.name, group)).collect()
}

/// What has happened since the poll before.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct PositionNews {
    /// The groups whose commits are gone although they had records to read.
    pub vanished: BTreeMap<(Arc<str>, VanishCause), Vec<LastPosition>>,
    /// The vanished groups of which only bounds of the positions were stored.
    pub bounded: BTreeSet<Arc<str>>,
    /// The groups that were gone and are forgotten because they are ignored, with their next offsets by partition.
    pub ignored: BTreeMap<Arc<str>, Vec<(i32, i64)>>,
    /// The offsets that vanished groups have lost, or may have lost.
    pub lost: Vec<(GroupPartition, LostOffsets)>,
}

/// The groups that have committed on one topic.
#[derive(Debug, Clone, Default)]
pub struct LastPositions {
    groups: SortedMap<Arc<str>, GroupMemory>,
    /// By partition, the log start at the last poll of this process that had it.
    starts: SortedMap<i32, i64>,
    /// By partition, the last high watermark that is known.
    ends: SortedMap<i32, i64>,
    /// By partition, the high watermark that was known before that one.
    former_ends: SortedMap<i32, i64>,
    /// By partition, a leader epoch in or after which all positions were seen. A later leader may have cut the log below them.
    epochs: SortedMap<i32, i32>,
    /// The most partitions that a poll has shown.
    partitions: Option<i32>,
    /// Where that number is known from.
    partitions_source: Source,
    /// When the last poll with every log began, ms.
    polled_ms: Option<i64>,
    /// The groups that were ignored at that poll or since, so that their commits may be older than it.
    unwatched: BTreeSet<Arc<str>>,
    /// The classic groups of the cluster that were empty at that poll.
    empty_classic: Arc<BTreeSet<Arc<str>>>,
    /// Since when every poll may have hidden groups, ms.
    incomplete_since_ms: Option<i64>,
}

impl LastPositions {
    /// Takes in a poll that hides no group.
    pub fn observe(&mut self, poll: PolledPositions<'_>) -> PositionNews {
        let (shown, logs) = (groups_by_name(poll.readers), self.bounds_of(poll));
        let (mut groups, mut news) = (std::mem::take(&mut self.groups), PositionNews::default());
        for name in shown.keys() {
            groups.entry(Arc::clone(name)).or_default();
        }
        for (name, group) in groups.iter().filter(|(name, _)| !counts(name, poll.policy)) {
            if group.is_gone() {
                news.ignored.insert(Arc::clone(name), group.gone_offsets());
            }
        }
        let mut has_skipped = false;
        for (name, group) in groups.iter_mut() {
            // The groups that have no name may all be there, and nobody misses a throw-away group.
            let news = match **name == *OTHER_GROUPS || !group.is_followed(name, poll.policy) {
                true => &mut PositionNews::default(),
                false => &mut news,
            };
            if group.source == Source::Check && !shown.contains_key(name) {
                (group.source, has_skipped) = (Source::Poll, true);
            } else {
                let shown = shown.get(name).copied();
                group.returning = self.still_returning(group, shown);
                group.observe(&self.group_poll(name, shown, poll, &logs), news);
            }
        }
        // Ignoring forgets only what is gone, so that its revert finds a running job on an added partition again.
        for (_, group) in groups.iter_mut().filter(|(name, _)| !counts(name, poll.policy)) {
            group.positions.retain(|_, position| position.is_present());
        }
        groups.retain(|_, group| !group.positions.is_empty());
        (self.groups, self.incomplete_since_ms) = (groups, None);
        self.fold_excess(|_, group| group.positions.values().any(KnownPosition::is_present));
        self.epochs
            .retain(|partition, _| has_skipped || !logs.contains_key(partition));
        self.note_first_epochs(poll);
        for (partition, log) in logs {
            self.starts.insert(partition, log.start);
            let former = self.ends.insert(partition, log.end);
            self.former_ends.extend(former.map(|end| (partition, end)));
        }
        self.partitions = self
            .partitions
            .max(Some(poll.partitions()).filter(|count| *count > 0));
        self.partitions_source = Source::Poll;
        if poll.has_all_since_ms.is_some() {
            self.polled_ms = poll.has_all_since_ms;
            self.empty_classic = Arc::clone(&poll.groups.empty_classic);
            self.unwatched.clear();
        }
        let ignored = shown.into_keys().filter(|name| !counts(name, poll.policy));
        self.unwatched.extend(ignored.cloned());
        news
    }

    /// A commit below the start of an empty log means that the group has lost all it had to read, and so is forgotten
    /// with its offsets. If only markers lay between, the group is at the log start, and wants the records that come.
    pub(crate) fn skip_deleted_markers(&mut self, poll: PolledPositions<'_>, markers: &TrailingMarkers) {
        for (name, group) in self.groups.iter_mut() {
            let reading = reading(name, poll.policy);
            for (partition, log) in poll
                .logs
                .iter()
                .filter(|(_, log)| log.log_start == log.high_watermark)
            {
                if let Some(position) = group.positions.get_mut(partition)
                    && let KnownPosition::Committed { offset } = *position
                    && let deleted = (reading.next_offset(offset)..log.log_start)
                    && !deleted.is_empty()
                    && !markers.leave_records_in(*partition, &deleted)
                {
                    let offsets = offset..=reading.commit_for(log.log_start);
                    *position = KnownPosition::Bounded { offsets };
                }
            }
        }
    }

    /// Takes in a poll that may hide groups, or show former commits. No group goes with it, and none is held to have
    /// read more. What it shows may expire before a complete poll comes.
    pub fn widen(&mut self, poll: PolledPositions<'_>) {
        // A commit cannot expire soon after it was made, and a deposed coordinator may show a group that was deleted.
        let since_ms = *self.incomplete_since_ms.get_or_insert(poll.now_ms);
        let takes_new_commits = poll.now_ms - since_ms >= stopped_after_ms(poll.offsets_retention_ms);
        let (all_shown, logs) = (groups_by_name(poll.readers), self.bounds_of(poll));
        for (&name, shown) in &all_shown {
            if counts(name, poll.policy) {
                let shown = self.group_poll(name, Some(shown), poll, &logs);
                let group = self.groups.entry(Arc::clone(name)).or_default();
                group.widen(&shown, takes_new_commits);
                if group.positions.is_empty() {
                    self.groups.remove(name);
                }
            }
        }
        if takes_new_commits {
            self.fold_excess(|name, _| all_shown.contains_key(name));
        }
        self.note_first_epochs(poll);
    }

    /// Takes in a group that a check has seen before any poll has.
    pub fn add(&mut self, reader: &Reader, poll: PolledPositions<'_>) {
        let (mut group, logs) = (GroupMemory::default(), self.bounds_of(poll));
        group.observe(
            &self.group_poll(&reader.name, Some(reader), poll, &logs),
            &mut PositionNews::default(),
        );
        if !group.positions.is_empty() {
            group.source = Source::Check;
            self.groups.entry(Arc::clone(&reader.name)).or_insert(group);
            for (partition, log) in logs {
                self.ends.entry(partition).or_insert(log.end);
            }
            self.note_first_epochs(poll);
        }
    }

    /// The topic has so many partitions, which no poll may have shown yet.
    pub(crate) fn note_partitions(&mut self, count: i32) {
        self.partitions.get_or_insert(count);
    }

    fn added_partitions(&self, poll: PolledPositions<'_>) -> Range<i32> {
        self.partitions.unwrap_or(i32::MAX)..poll.partitions()
    }

    fn note_first_epochs(&mut self, poll: PolledPositions<'_>) {
        let topic = poll.metadata.filter(|_| !self.groups.is_empty());
        for &partition in topic.iter().flat_map(|topic| topic.partitions.keys()) {
            if let Some(epoch) = poll.leader_epoch(partition) {
                self.epochs.entry(partition).or_insert(epoch);
            }
        }
    }

    /// By partition, the past epochs with a position whose commit `groups` lack. Only the end of such an epoch shows
    /// whether the log was cut below that position.
    pub(crate) fn past_epochs(
        &self,
        topic: &Arc<str>,
        metadata: &TopicMetadata,
        groups: &ClusterGroups,
    ) -> BTreeMap<i32, i32> {
        let past = |partition: &i32| {
            let (epoch, now) = (*self.epochs.get(partition)?, metadata.partitions.get(partition)?);
            (epoch < now.leader_epoch).then_some((*partition, epoch))
        };
        if self.epochs.keys().find_map(past).is_none() {
            return BTreeMap::new();
        }
        let readers = groups.readers(topic, metadata.partitions.len());
        let shown = groups_by_name(&readers);
        let missing = self.positions().filter(|(name, partition, _)| {
            let state = shown.get(name).map(|group| group.position(*partition).state);
            state.and_then(Sighting::from_commit).is_none()
        });
        missing.filter_map(|(_, partition, _)| past(&partition)).collect()
    }

    /// Takes from a survey when retention reaches the groups that are gone.
    pub(crate) fn note_headrooms(&mut self, topic: &TopicSurvey, at_ms: i64) {
        for reader in topic.counted().filter(|reader| reader.kind == ReaderKind::Group) {
            if let Some(group) = self.groups.get_mut(reader.name.as_str()) {
                group.expiries = NextExpiries::surveyed(reader, at_ms);
            }
        }
    }

    pub fn contains(&self, group: &str) -> bool {
        self.groups.contains_key(group)
    }

    /// The groups that count where a poll that is not taken in does not show them: those that are gone, and jobs on
    /// added partitions. Where that poll may hide groups, none goes with it.
    pub(crate) fn unshown_in(&self, poll: PolledPositions<'_>, partitions: usize) -> Vec<Reader> {
        let (shown, logs) = (groups_by_name(poll.readers), self.bounds_of(poll));
        let (has_grown, unknown) = (!self.added_partitions(poll).is_empty(), GroupMemory::default());
        let new = shown.keys().filter(|name| has_grown && !self.contains(name));
        let groups = self.groups.iter().chain(new.map(|name| (*name, &unknown)));
        let unshown = groups.filter_map(|(name, group)| {
            let reader = shown.get(name).copied();
            let mut group = Some(group)
                .filter(|group| has_grown || !group.is_shown_by(reader))?
                .clone();
            if !poll.groups.may_hide_groups() {
                group.observe(
                    &self.group_poll(name, reader, poll, &logs),
                    &mut PositionNews::default(),
                );
            }
            group.unshown(name, reader, partitions)
        });
        unshown.collect()
    }

    /// The groups with a UUID for a name that were seen to run more than once.
    pub(crate) fn returned(&self) -> impl Iterator<Item = Arc<str>> {
        let returned = self.groups.iter().filter(|(_, group)| group.has_come_back());
        returned.map(|(name, _)| Arc::clone(name))
    }

    /// The groups that only another process has seen.
    pub(crate) fn inherited(&self) -> impl Iterator<Item = Arc<str>> {
        let inherited = self.groups.iter().filter(|(_, group)| group.is_inherited);
        inherited.map(|(name, _)| Arc::clone(name))
    }

    fn bounds_of(&self, poll: PolledPositions<'_>) -> BTreeMap<i32, LogBounds> {
        let bounds = |(partition, log): &(i32, LogOffsets)| {
            let intact_end = match self.epochs.get(partition) {
                Some(&epoch) if Some(epoch) < poll.leader_epoch(*partition) => {
                    // Where the poll has not asked, any record may be a new one.
                    let ends = poll.groups.past_epoch_ends.get(poll.topic);
                    ends.and_then(|ends| ends.get(&(*partition, epoch)))
                        .map_or(log.log_start, |end| log.log_start.max(*end))
                }
                _ => log.high_watermark,
            };
            let bounds = LogBounds {
                former_start: self.starts.get(partition).copied().unwrap_or(log.log_start),
                start: log.log_start,
                end: log.high_watermark,
                intact_end: intact_end.min(log.high_watermark),
            };
            (*partition, bounds)
        };
        poll.logs.iter().map(bounds).collect()
    }

    fn group_poll<'a>(
        &self,
        name: &'a Arc<str>,
        shown: Option<&'a Reader>,
        poll: PolledPositions<'a>,
        logs: &'a BTreeMap<i32, LogBounds>,
    ) -> GroupPoll<'a> {
        GroupPoll {
            name,
            shown,
            reading: reading(name, poll.policy),
            logs,
            added_partitions: self.added_partitions(poll),
            may_be_older: self.partitions_source == Source::PartialStore,
            former_poll_ms: self.polled_ms.filter(|_| !self.unwatched.contains(name)),
            has_stayed_empty: self.empty_classic.contains(name) && poll.groups.empty_classic.contains(name),
            topic: poll,
        }
    }

    /// Beyond [`MAX_EXPIRED_COMMITS`], one position for each partition stands for the groups that are out of view.
    fn fold_excess(&mut self, is_in_view: impl Fn(&Arc<str>, &GroupMemory) -> bool) {
        let (mut count, mut others) = (0, self.groups.remove(OTHER_GROUPS).unwrap_or_default());
        self.groups.retain(|name, group| {
            if is_in_view(name, group) {
                return true;
            }
            count += group.positions.len();
            if count > MAX_EXPIRED_COMMITS {
                others.stand_for(group);
            }
            count <= MAX_EXPIRED_COMMITS
        });
        if !others.positions.is_empty() {
            self.groups.insert(Arc::from(OTHER_GROUPS), others);
        }
    }

    fn positions(&self) -> impl Iterator<Item = (&Arc<str>, i32, &KnownPosition)> {
        self.groups.iter().flat_map(|(name, group)| {
            let positions = group.positions.iter();
            positions.map(move |(partition, position)| (name, *partition, position))
        })
    }

    /// The commits that lay beyond the end of their log.
    pub fn truncated(&self) -> impl Iterator<Item = (&Arc<str>, i32, &KnownPosition)> {
        self.positions()
            .filter(|(.., position)| matches!(position, KnownPosition::Truncated { .. }))
    }

    /// The groups of which a commit is gone.
    pub fn gone(&self) -> impl Iterator<Item = &Arc<str>> {
        let groups = self.groups.iter();
        let gone = groups.filter(|(_, group)| !group.positions.values().all(KnownPosition::is_present));
        gone.map(|(name, _)| name)
    }

    /// Stops following a deleted group at these positions, where it had no record to read.
    pub(crate) fn forget_released(&mut self, group: &str, at: &[LastPosition]) {
        let Some(group) = self.groups.get_mut(group) else {
            return;
        };
        for LastPosition { partition, .. } in at {
            if matches!(
                group.positions.get(partition),
                Some(KnownPosition::Released { .. })
            ) {
                group.positions.remove(partition);
            }
        }
    }

    /// Forgets the commits that the cluster has.
    pub(crate) fn keep_gone(&mut self) {
        for group in self.groups.values_mut() {
            group.positions.retain(|_, position| !position.is_present());
        }
    }

    /// The offsets that groups had not read at the last poll.
    pub fn unread(&self, policy: &ReadersPolicy) -> Vec<(GroupPartition, Range<i64>)> {
        let named = self.positions().filter(|(name, ..)| {
            ***name != *OTHER_GROUPS
                && self
                    .groups
                    .get(*name)
                    .is_some_and(|group| group.is_followed(name, policy))
        });
        let unread = named.filter_map(|(name, partition, position)| {
            let next = *position.next(reading(name, policy)).start();
            let offsets = next.max(self.start(partition))..self.end(partition, position)?;
            (!offsets.is_empty()).then(|| ((Arc::clone(name), partition), offsets))
        });
        unread.collect()
    }

    /// The least offset that a group may read next on a partition, if it has a position there.
    pub(super) fn least_next(&self, group: &str, partition: i32, policy: &ReadersPolicy) -> Option<i64> {
        let position = self.groups.get(group)?.positions.get(&partition)?;
        Some(*position.next(reading(group, policy)).start())
    }

    /// Whether the cluster had a commit of a group on a partition at the last poll.
    pub(super) fn has_commit(&self, group: &str, partition: i32) -> bool {
        let position = self
            .groups
            .get(group)
            .and_then(|group| group.positions.get(&partition));
        position.is_some_and(KnownPosition::is_present)
    }

    /// The last log start that is known.
    pub(super) fn start(&self, partition: i32) -> i64 {
        self.starts.get(&partition).copied().unwrap_or(0)
    }

    /// The end of the records that a group at this position can lose, if it is known.
    fn end(&self, partition: i32, position: &KnownPosition) -> Option<i64> {
        match position {
            KnownPosition::Released { unread, .. } => Some(unread.end),
            _ => self.ends.get(&partition).copied(),
        }
    }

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

    /// What `group` may skip because its next record is deleted. A reader that purges behind its own commits seems to be
    /// overtaken too, but was not behind for a whole poll.
    fn unread_when_overtaken(
        &self,
        name: &str,
        group: &GroupMemory,
        poll: PolledPositions<'_>,
    ) -> BTreeMap<i32, UnreadAtReturn> {
        let logs = poll.logs.iter().filter(|_| !poll.topic.ends_with("-repartition"));
        let unread = logs.filter_map(|(partition, log)| {
            let position = group
                .positions
                .get(partition)
                .filter(|position| position.is_present())?;
            let (next, end) = (
                *position.next(reading(name, poll.policy)).end(),
                *self.ends.get(partition)?,
            );
            let former_end = self
                .former_ends
                .get(partition)
                .map_or(end, |former| end.min(*former));
            (next < log.log_start.min(former_end)).then_some((
                *partition,
                UnreadAtReturn {
                    next,
                    end,
                    least_end: end,
                },
            ))
        });
        unread.collect()
    }

    /// The part of that which a poll leaves open, because it has not `shown` a commit there.
    fn still_returning(&self, group: &GroupMemory, shown: Option<&Reader>) -> BTreeMap<i32, UnreadAtReturn> {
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
        let mut kept = Vec::from_iter(earlier.iter().filter(counts).cloned());
        let mut new = Vec::new();
        for (name, shown) in groups_by_name(poll.readers) {
            let group = self.groups.get(name);
            let followed = group.filter(|group| group.is_followed(name, poll.policy));
            let unread = followed.into_iter().flat_map(|group| {
                let overtaken = self.unread_when_overtaken(name, group, poll);
                self.unread_at_return(group).into_iter().chain(overtaken)
            });
            for (partition, unread) in unread {
                let Some((_, offset)) = Sighting::from_commit(shown.position(partition).state) else {
                    continue;
                };
                let next = log_start(partition).max(unread.next);
                let resumed = reading(name, poll.policy).next_offset(offset);
                if unread.end.min(resumed) <= next || resumed < unread.least_end {
                    continue;
                }
                let is_same = |one: &SkippedOffsets| one.partition == partition && *one.group == **name;
                match kept.iter_mut().find(|one| is_same(one)) {
                    Some(known) if known.end.is_some_and(|end| end <= unread.next) => {
                        (known.at_ms, known.end) = (poll.now_ms, Some(resumed));
                    }
                    Some(_) => {}
                    None => new.push(SkippedOffsets {
                        at_ms: poll.now_ms,
                        end: Some(resumed),
                        group: name.to_string(),
                        next,
                        partition,
                    }),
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

fn counts(group: &str, policy: &ReadersPolicy) -> bool {
    !policy.ignores(group)
}

fn reading(group: &str, policy: &ReadersPolicy) -> Reading {
    Reading::named(ReaderKind::Group, group, policy)
}

/// What a group had not read of a partition when it came back, or was overtaken.
#[derive(Debug, Clone, Copy)]
struct UnreadAtReturn {
    next: i64,
    end: i64,
    /// The least offset at which it can have found the end of the log. A poll reads groups before logs, so the last poll
    /// without the group may have a later end already.
    least_end: i64,
}

#[cfg(test)]
mod tests;
