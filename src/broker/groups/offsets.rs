//! The positions of all groups: durable commits, interests in topics, and former positions.
//!
//! Invariant: a position that can be read here is durable. A commit that is being written only counts as
//! pending, which keeps its group from expiring meanwhile.
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet, HashSet, VecDeque};
use std::ops::Bound;
use std::sync::Arc;

use tidemark_core::contract::ReaderKind;
use tidemark_core::newtypes::TopicRef;
use tidemark_core::retention::is_lasting_reader;

use crate::groups::record::{
    CommittedOffset, CoordinatorRecord, FormerPosition, Interest, PositionKey, RemovalReason,
};

/// Topic -> partition -> position.
type PositionsByTopic = BTreeMap<Arc<str>, BTreeMap<i32, CommittedOffset>>;

/// The positions of one group.
#[derive(Debug, Default)]
pub struct GroupOffsets {
    topics: PositionsByTopic,
    interests: BTreeMap<Arc<str>, Interest>,
    /// Commits that are being written, the oldest first.
    pending: VecDeque<(PositionKey, CommittedOffset)>,
}

impl GroupOffsets {
    /// Every topic with its partitions.
    pub fn topics(&self) -> &PositionsByTopic {
        &self.topics
    }

    pub(crate) fn interests(&self) -> &BTreeMap<Arc<str>, Interest> {
        &self.interests
    }

    fn is_idle(&self) -> bool {
        self.topics.is_empty() && self.interests.is_empty() && self.pending.is_empty()
    }

    fn is_on(&self, topic: &str) -> bool {
        self.topics.contains_key(topic) || self.interests.contains_key(topic)
    }
}

/// Group -> partition -> former position.
type FormerOfGroups = BTreeMap<Arc<str>, BTreeMap<i32, FormerPosition>>;

pub(super) fn position_key(
    group: &Arc<str>,
    TopicRef(topic): TopicRef<'_, Arc<str>>,
    partition: i32,
) -> PositionKey {
    PositionKey {
        group: Arc::clone(group),
        topic: Arc::clone(topic),
        partition,
    }
}

/// The positions of all groups.
#[derive(Debug, Default)]
pub struct CommittedOffsets {
    groups: BTreeMap<Arc<str>, GroupOffsets>,
    /// Topic -> groups with a commit or an interest on it.
    readers: BTreeMap<Arc<str>, BTreeSet<Arc<str>>>,
    /// Topic -> group -> partition -> former position.
    former: BTreeMap<Arc<str>, FormerOfGroups>,
    former_count: usize,
    /// Bytes that positions and interests hold in memory.
    held: usize,
}

/// A position without its texts, bytes; the names of group and topic are stored more than once.
const POSITION: usize = 256;

/// Bytes that an interest holds in memory.
fn weight_of_interest(group: &str, topic: &str) -> usize {
    POSITION / 2 + group.len() + topic.len()
}

/// Bytes that a position holds in memory.
fn weight(key: &PositionKey, value: &CommittedOffset) -> usize {
    POSITION + 2 * key.group.len() + key.topic.len() + value.metadata.len()
}

impl CommittedOffsets {
    /// Bytes that all positions hold in memory.
    pub fn held_bytes(&self) -> usize {
        self.held
    }

    /// Bytes that a commit holds beyond those of the position it replaces.
    pub(crate) fn added_by(&self, key: &PositionKey, value: &CommittedOffset) -> usize {
        let before = self.get(&key.group, TopicRef(&key.topic), key.partition);
        let former = self.former(&key.group, TopicRef(&key.topic), key.partition);
        let before = before.or(former.map(|former| &former.last));
        weight(key, value).saturating_sub(before.map_or(0, |before| weight(key, before)))
    }

    fn replaced(&mut self, key: &PositionKey, old: Option<&CommittedOffset>, new: Option<&CommittedOffset>) {
        let weigh = |value: Option<&CommittedOffset>| value.map_or(0, |value| weight(key, value));
        self.held = self.held.saturating_sub(weigh(old)).saturating_add(weigh(new));
    }

    /// The positions of a group that has some, or has some pending.
    pub fn group(&self, group: &str) -> Option<&GroupOffsets> {
        self.groups.get(group)
    }

    /// Groups that have positions, or have some pending.
    pub fn groups(&self) -> impl Iterator<Item = &Arc<str>> {
        self.groups.keys()
    }

    pub fn get(
        &self,
        group: &str,
        TopicRef(topic): TopicRef<'_>,
        partition: i32,
    ) -> Option<&CommittedOffset> {
        self.groups.get(group)?.topics.get(topic)?.get(&partition)
    }

    pub fn interest(&self, group: &str, TopicRef(topic): TopicRef<'_>) -> Option<&Interest> {
        self.groups.get(group)?.interests.get(topic)
    }

    /// Restores when a group left a topic from what an earlier version wrote, unless that is known.
    pub fn left(&mut self, group: &Arc<str>, topic: TopicRef<'_, Arc<str>>, left_ms: i64) {
        let mut interest = self
            .interest(group, TopicRef(topic.0))
            .cloned()
            .unwrap_or_default();
        interest.left_ms.get_or_insert(left_ms);
        self.put_interest(group, topic, interest);
    }

    pub(crate) fn put_interest(
        &mut self,
        group: &Arc<str>,
        TopicRef(topic): TopicRef<'_, Arc<str>>,
        interest: Interest,
    ) {
        let offsets = self.groups.entry(Arc::clone(group)).or_default();
        if offsets.interests.insert(Arc::clone(topic), interest).is_none() {
            self.held = self.held.saturating_add(weight_of_interest(group, topic));
            self.note_reader(TopicRef(topic), group);
        }
    }

    /// Marks commits for which `is_beyond_end` holds, before that is durable: they are unknown positions from
    /// now on. Returns the records to write.
    pub fn mark_beyond_end(
        &mut self,
        is_beyond_end: impl Fn(&PositionKey, &CommittedOffset) -> bool,
    ) -> Vec<CoordinatorRecord> {
        let mut records = Vec::new();
        for (group, offsets) in &mut self.groups {
            let mut newest = BTreeMap::new();
            for (topic, partitions) in &mut offsets.topics {
                for (partition, value) in partitions {
                    let key = position_key(group, TopicRef(topic), *partition);
                    if !value.beyond_end && is_beyond_end(&key, value) {
                        newest.insert((Arc::clone(topic), *partition), (key, value.clone()));
                        value.beyond_end = true;
                    }
                }
            }
            // The marks are written after these commits, and must not undo them.
            for (key, value) in &offsets.pending {
                newest.insert(
                    (Arc::clone(&key.topic), key.partition),
                    (key.clone(), value.clone()),
                );
            }
            for (key, mut value) in newest.into_values() {
                if !value.beyond_end && is_beyond_end(&key, &value) {
                    value.beyond_end = true;
                    records.push(CoordinatorRecord::Commit { key, value });
                }
            }
        }
        records
    }

    fn end_interests(&mut self, group: &Arc<str>, ends: impl Fn(&str) -> bool) {
        let offsets = self.groups.get(group).into_iter();
        let interests = offsets.flat_map(|offsets| offsets.interests.keys());
        for topic in interests.filter(|topic| ends(topic)).cloned().collect::<Vec<_>>() {
            if let Some(offsets) = self.groups.get_mut(group) {
                offsets.interests.remove(&topic);
            }
            self.held = self.held.saturating_sub(weight_of_interest(group, &topic));
            self.no_longer_on(TopicRef(&topic), group);
        }
        self.drop_if_idle(group);
    }

    fn drop_if_idle(&mut self, group: &Arc<str>) {
        if self.groups.get(group).is_some_and(GroupOffsets::is_idle) {
            self.groups.remove(group);
        }
    }

    /// Groups with a commit or an interest on `topic`.
    pub fn groups_on(&self, topic: &str) -> impl Iterator<Item = &Arc<str>> {
        self.readers.get(topic).into_iter().flatten()
    }

    /// Topics with a commit or an interest whose names begin with `prefix`.
    pub fn topics_from(&self, prefix: &str) -> impl Iterator<Item = &Arc<str>> {
        let from = (Bound::Included(prefix), Bound::Unbounded);
        let topics = self.readers.range::<str, _>(from).map(|(topic, _)| topic);
        topics.take_while(move |topic| topic.starts_with(prefix))
    }

    /// Groups with former positions on `topic`, by partition.
    pub(crate) fn former_on(
        &self,
        topic: &str,
    ) -> impl Iterator<Item = (&Arc<str>, &BTreeMap<i32, FormerPosition>)> {
        self.former.get(topic).into_iter().flatten()
    }

    /// Topics on which the group has former positions.
    pub(crate) fn former_topics(&self, group: &str) -> impl Iterator<Item = &Arc<str>> {
        let topics = self
            .former
            .iter()
            .filter(move |(_, groups)| groups.contains_key(group));
        topics.map(|(topic, _)| topic)
    }

    /// The former positions of one group on `topic`, by partition.
    pub(crate) fn former_of(
        &self,
        group: &str,
        TopicRef(topic): TopicRef<'_>,
    ) -> Option<&BTreeMap<i32, FormerPosition>> {
        self.former.get(topic)?.get(group)
    }

    pub(crate) fn former(
        &self,
        group: &str,
        TopicRef(topic): TopicRef<'_>,
        partition: i32,
    ) -> Option<&FormerPosition> {
        self.former.get(topic)?.get(group)?.get(&partition)
    }

    /// The record is going to be written. Interests change at once, commits become pending.
    pub fn begin(&mut self, record: &CoordinatorRecord) {
        match record {
            CoordinatorRecord::Commit { key, value } => {
                let offsets = self.groups.entry(Arc::clone(&key.group)).or_default();
                offsets.pending.push_back((key.clone(), value.clone()));
            }
            CoordinatorRecord::Interest {
                group,
                topic,
                interest: Some(interest),
            } => self.put_interest(group, TopicRef(topic), interest.clone()),
            CoordinatorRecord::Interest { group, topic, .. } => {
                self.end_interests(group, |own| *own == **topic)
            }
            CoordinatorRecord::RemoveGroup { group, .. } => self.end_interests(group, |_| true),
            CoordinatorRecord::RemoveCommit { .. }
            | CoordinatorRecord::RemoveFormer { .. }
            | CoordinatorRecord::Group { .. } => {}
        }
    }

    /// Writing the record failed.
    pub(crate) fn abandon(&mut self, record: &CoordinatorRecord) {
        if let CoordinatorRecord::Commit { key, .. } = record {
            self.settle(&key.group);
        }
    }

    fn settle(&mut self, group: &Arc<str>) {
        if let Some(offsets) = self.groups.get_mut(group) {
            if offsets.pending.pop_front().is_some() && offsets.pending.is_empty() {
                offsets.pending.shrink_to_fit();
            }
            self.drop_if_idle(group);
        }
    }

    /// The record is durable.
    pub fn apply(&mut self, record: &CoordinatorRecord) {
        match record {
            CoordinatorRecord::Commit { key, value } => {
                self.put(key, value.clone());
                self.settle(&key.group);
            }
            CoordinatorRecord::RemoveCommit { key, former } => {
                self.take(key);
                if let Some(former) = former {
                    self.put_former(key, former.clone());
                }
            }
            CoordinatorRecord::RemoveFormer { key } => self.remove_former(key),
            CoordinatorRecord::Interest { .. } | CoordinatorRecord::Group { .. } => {}
            CoordinatorRecord::RemoveGroup { group, remove_former } => self.drop_group(group, *remove_former),
        }
    }

    pub fn put(&mut self, key: &PositionKey, value: CommittedOffset) {
        let offsets = self.groups.entry(Arc::clone(&key.group)).or_default();
        let partitions = offsets.topics.entry(Arc::clone(&key.topic)).or_default();
        let old = partitions.insert(key.partition, value.clone());
        self.replaced(key, old.as_ref(), Some(&value));
        if old.is_none() {
            self.note_reader(TopicRef(&key.topic), &key.group);
        }
    }

    fn note_reader(&mut self, TopicRef(topic): TopicRef<'_, Arc<str>>, group: &Arc<str>) {
        let groups = self.readers.entry(Arc::clone(topic)).or_default();
        groups.insert(Arc::clone(group));
    }

    pub(crate) fn put_former(&mut self, key: &PositionKey, former: FormerPosition) {
        let groups = self.former.entry(Arc::clone(&key.topic)).or_default();
        let partitions = groups.entry(Arc::clone(&key.group)).or_default();
        let last = former.last.clone();
        let old = partitions.insert(key.partition, former);
        self.former_count += usize::from(old.is_none());
        self.replaced(key, old.as_ref().map(|old| &old.last), Some(&last));
    }

    fn take(&mut self, key: &PositionKey) {
        let Some(offsets) = self.groups.get_mut(&key.group) else {
            return;
        };
        let Some(partitions) = offsets.topics.get_mut(&key.topic) else {
            return;
        };
        let old = partitions.remove(&key.partition);
        if partitions.is_empty() {
            offsets.topics.remove(&key.topic);
            self.no_longer_on(TopicRef(&key.topic), &key.group);
        }
        self.drop_if_idle(&key.group);
        self.replaced(key, old.as_ref(), None);
    }

    fn no_longer_on(&mut self, TopicRef(topic): TopicRef<'_, Arc<str>>, group: &Arc<str>) {
        if self.groups.get(group).is_some_and(|offsets| offsets.is_on(topic)) {
            return;
        }
        if let Some(groups) = self.readers.get_mut(topic) {
            groups.remove(group);
            if groups.is_empty() {
                self.readers.remove(topic);
            }
        }
    }

    fn remove_former(&mut self, key: &PositionKey) {
        let Some(groups) = self.former.get_mut(&key.topic) else {
            return;
        };
        let Some(partitions) = groups.get_mut(&key.group) else {
            return;
        };
        let old = partitions.remove(&key.partition);
        self.former_count = self.former_count.saturating_sub(usize::from(old.is_some()));
        if partitions.is_empty() {
            groups.remove(&key.group);
        }
        if groups.is_empty() {
            self.former.remove(&key.topic);
        }
        self.replaced(key, old.as_ref().map(|old| &old.last), None);
    }

    fn drop_group(&mut self, group: &Arc<str>, remove_former: bool) {
        let offsets = self.groups.get(group).into_iter();
        let topics = offsets.flat_map(|offsets| &offsets.topics);
        let committed = topics.flat_map(|(topic, partitions)| {
            let partitions = partitions.keys();
            partitions.map(move |partition| position_key(group, TopicRef(topic), *partition))
        });
        for key in committed.collect::<Vec<_>>() {
            self.take(&key);
        }
        if remove_former {
            let topics = self.former.iter();
            let former = topics.flat_map(|(topic, groups)| {
                let partitions = groups.get(group).into_iter().flat_map(BTreeMap::keys);
                partitions.map(move |partition| position_key(group, TopicRef(topic), *partition))
            });
            for key in former.collect::<Vec<_>>() {
                self.remove_former(&key);
            }
        }
    }

    /// Records that delete commits of a group at a user's request. Once none is left on the topic, the
    /// group's interest ends too.
    pub fn delete(
        &self,
        group: &Arc<str>,
        TopicRef(topic): TopicRef<'_, Arc<str>>,
        partitions: &BTreeSet<i32>,
    ) -> Vec<CoordinatorRecord> {
        let Some(offsets) = self.groups.get(group).filter(|_| !partitions.is_empty()) else {
            return Vec::new();
        };
        let committed = offsets.topics.get(topic).into_iter().flat_map(BTreeMap::keys);
        let (deleted, left): (Vec<i32>, Vec<i32>) =
            committed.partition(|partition| partitions.contains(partition));
        let remove = |partition| CoordinatorRecord::RemoveCommit {
            key: position_key(group, TopicRef(topic), partition),
            former: None,
        };
        let interest = (left.is_empty() && offsets.interests.contains_key(topic))
            .then(|| CoordinatorRecord::interest(group, TopicRef(topic), None));
        deleted.into_iter().map(remove).chain(interest).collect()
    }

    /// Records that turn every commit on a deleted topic into a former position.
    pub(crate) fn topic_deleted(&self, topic: &Arc<str>, now_ms: i64) -> Vec<CoordinatorRecord> {
        let mut records = Vec::new();
        for group in self.groups_on(topic) {
            let offsets = self.groups.get(group);
            let committed = offsets.and_then(|offsets| offsets.topics.get(topic));
            for (partition, last) in committed.into_iter().flatten() {
                let key = position_key(group, TopicRef(topic), *partition);
                let reason = RemovalReason::TopicDeleted;
                records.push(CoordinatorRecord::retire(key, last, now_ms, reason));
            }
        }
        records
    }

    /// Records that remove former positions: those on deleted topics after `retention_ms`, and beyond
    /// `max` the oldest of the topics that have most, so that no topic displaces the positions of another.
    /// The positions of a group that a topic requires stay (`required` holds topic and group).
    pub(crate) fn expire_former(
        &self,
        now_ms: i64,
        retention_ms: i64,
        max: usize,
        required: &HashSet<(String, String)>,
    ) -> Vec<CoordinatorRecord> {
        let all = self.former.iter().flat_map(|(topic, groups)| {
            groups.iter().flat_map(move |(group, partitions)| {
                let entries = partitions.iter();
                entries.map(move |(partition, former)| {
                    (position_key(group, TopicRef(topic), *partition), former)
                })
            })
        });
        let is_old = |former: &FormerPosition| {
            former.reason == RemovalReason::TopicDeleted
                && now_ms.saturating_sub(former.removed_ms) >= retention_ms
        };
        let is_required = |key: &PositionKey| {
            !required.is_empty() && required.contains(&(key.topic.to_string(), key.group.to_string()))
        };
        let removable = all.filter(|(key, _)| !is_required(key));
        let (old, mut kept): (Vec<_>, Vec<_>) = removable.partition(|(_, former)| is_old(former));
        // Required ones count towards the limit as well.
        let surplus = self.former_count.saturating_sub(old.len()).saturating_sub(max);
        let mut ranked = Vec::new();
        if surplus == 0 {
            kept.clear();
        }
        // They are in the order of their topics.
        for of_topic in kept.chunk_by_mut(|(one, _), (other, _)| one.topic == other.topic) {
            of_topic.sort_by_key(|(_, former)| former.removed_ms);
            ranked.extend(of_topic.iter().rev().enumerate());
        }
        // Expired positions first: without one on a deleted topic, the guard would not know that the group
        // reads the topic. Those of throw-away groups count for nothing.
        ranked.sort_by_cached_key(|(newer, (key, former))| {
            let is_lasting = is_lasting_reader(ReaderKind::Group, &key.group, former.has_come_back);
            (
                former.reason == RemovalReason::TopicDeleted,
                is_lasting,
                Reverse(*newer),
            )
        });
        let displaced = ranked.into_iter().take(surplus).map(|(_, position)| position);
        old.iter()
            .chain(displaced)
            .map(|(key, _)| CoordinatorRecord::RemoveFormer { key: key.clone() })
            .collect()
    }
}

/// When the commits of a group expire (Kafka's `OffsetExpirationCondition`).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ExpirationCondition {
    /// Never: the group is rebalancing, or its subscriptions cannot be read.
    Never,
    /// When the retention time has passed since the commit.
    SinceCommit,
    /// When it has passed since the group became empty, at this time, and since the commit. Kafka ignores the
    /// latter, which would hide a group that goes on committing without members from the guard.
    SinceEmpty(i64),
}

impl ExpirationCondition {
    /// Whether a commit expires. A retention time set by the client can only extend that: in Kafka it decides
    /// alone, so one millisecond would hide a reader from the guard.
    pub(crate) fn is_met(self, value: &CommittedOffset, now_ms: i64, retention_ms: i64) -> bool {
        let base_ms = match self {
            Self::Never => return false,
            Self::SinceCommit => value.commit_ms,
            Self::SinceEmpty(since_ms) => since_ms.max(value.commit_ms),
        };
        now_ms.saturating_sub(base_ms) >= retention_ms
            && value.expire_ms.is_none_or(|expire_ms| now_ms >= expire_ms)
    }
}

impl CommittedOffsets {
    /// Records that remove a group's expired commits and interests, and whether none would be left.
    pub fn expire(
        &self,
        group: &Arc<str>,
        condition: ExpirationCondition,
        is_subscribed: impl Fn(&str) -> bool,
        now_ms: i64,
        retention_ms: i64,
    ) -> (Vec<CoordinatorRecord>, bool) {
        let Some(offsets) = self.groups.get(group) else {
            return (Vec::new(), true);
        };
        // Whether a pending commit replaces an expired one is known once it is durable.
        if !offsets.pending.is_empty() || condition == ExpirationCondition::Never {
            return (Vec::new(), false);
        }
        let is_recent = |since_ms: i64| now_ms.saturating_sub(since_ms) < retention_ms;
        let mut records = Vec::new();
        let mut none_left = true;
        let topics: BTreeSet<&Arc<str>> = offsets.topics.keys().chain(offsets.interests.keys()).collect();
        for topic in topics {
            if is_subscribed(topic) {
                none_left = false;
                continue;
            }
            let interest = offsets.interests.get(topic);
            // A group that left recently comes back to its commits, however old they are.
            let left_recently = interest
                .and_then(|interest| interest.left_ms)
                .is_some_and(is_recent);
            let mut is_expired = !left_recently;
            for (partition, value) in offsets.topics.get(topic).into_iter().flatten() {
                if left_recently || !condition.is_met(value, now_ms, retention_ms) {
                    is_expired = false;
                    continue;
                }
                let key = position_key(group, TopicRef(topic), *partition);
                records.push(CoordinatorRecord::retire(
                    key,
                    value,
                    now_ms,
                    RemovalReason::Expired,
                ));
            }
            // A former position on a deleted topic of this name still counts, and so does the number of
            // partitions it knew.
            let former = self.former_of(group, TopicRef(topic)).into_iter().flatten();
            is_expired &= !former.into_iter().any(|(_, former)| {
                former.reason == RemovalReason::TopicDeleted && is_recent(former.removed_ms)
            });
            none_left &= is_expired;
            if is_expired && interest.is_some() {
                records.push(CoordinatorRecord::interest(group, TopicRef(topic), None));
            }
        }
        (records, none_left)
    }
}
