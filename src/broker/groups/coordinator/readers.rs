//! The groups that read a topic, for the guard.
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use tidemark_core::contract::ReaderKind;
use tidemark_core::newtypes::TopicRef;
use tidemark_core::retention::{Position, PositionState, Reader, is_throwaway};
use tidemark_net::principal::Principal;
use uuid::Uuid;

use super::Coordinator;
use super::patterns::interest_name;
use crate::group_coordinator::ClientIdentity;
use crate::groups::classic::ClassicGroupState;
use crate::groups::group::Group;
use crate::groups::offsets::{CommittedOffsets, position_key};
use crate::groups::record::{CommittedOffset, CoordinatorRecord, FormerPosition, PositionKey, RemovalReason};
use crate::groups::step::CoordinatorStep;

/// The most patterns and names of absent topics that a group keeps after it has unsubscribed from them. A
/// client can invent others with every heartbeat.
const MAX_FUTURE_INTERESTS: usize = 100;

/// A group that has, had or will have a position on a topic.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct GroupReader {
    pub group: Arc<str>,
    /// State as Kafka prints it; `Empty` for a group that only ever committed.
    pub state: &'static str,
    pub members: usize,
    /// A member is known to subscribe to the topic.
    pub subscribed: bool,
    /// A member did, and its interest has not expired. A throw-away group without commits ends with its members.
    pub subscribed_last: bool,
    /// The group has a UUID for a name and has run more than once, so it is no throw-away group.
    pub has_come_back: bool,
    /// Number of partitions the topic had when the group first committed on it.
    pub partitions_at_first: Option<i32>,
    /// Partitions that are assigned to a member, or not revoked yet.
    pub owned: BTreeSet<i32>,
    /// Durable commits, on this topic or an earlier one of the name: compare the topic id. A lower offset
    /// that is pending in a transaction takes the place of the committed one.
    pub committed: BTreeMap<i32, CommittedOffset>,
    /// Positions that are no longer committed.
    pub former: BTreeMap<i32, FormerPosition>,
}

impl GroupReader {
    /// Whether it has members.
    pub fn is_live(&self) -> bool {
        !matches!(self.state, "Empty" | "Dead")
    }

    pub fn reader(&self, id: Uuid, partitions: i32) -> Reader {
        Reader {
            kind: ReaderKind::Group,
            name: Arc::clone(&self.group),
            positions: (0..partitions)
                .map(|partition| self.position(id, partition))
                .collect(),
            has_come_back: self.has_come_back,
            is_empty: !self.is_live(),
        }
    }

    fn position(&self, id: Uuid, partition: i32) -> Position {
        // A group that subscribes reads every partition, also one that is not assigned yet because the group
        // rebalances or the partition is new. That holds for as long after it left as its commits last,
        // whether it made any or not.
        let is_assigned = self.subscribed || self.subscribed_last || self.owned.contains(&partition);
        // A group that commits without members reads the partitions it chose; new partitions it could not
        // choose yet.
        let is_new = self.partitions_at_first.is_some_and(|known| partition >= known);
        let (state, updated_ms) = match (self.committed.get(&partition), self.former.get(&partition)) {
            (Some(committed), _) => {
                let state = match committed.offset {
                    offset if !committed.is_on(id) => PositionState::EarlierTopic(offset),
                    offset if committed.beyond_end => PositionState::BeyondEnd(offset),
                    offset => PositionState::At(offset),
                };
                (state, committed.commit_ms)
            }
            (None, Some(former)) => {
                let resumed = former.resumable_on(id).map(|last| last.offset);
                let state = match former.reason {
                    RemovalReason::TopicDeleted => PositionState::EarlierTopic(former.last.offset),
                    // The group is back, and may never commit on a partition that gets no further record.
                    RemovalReason::Expired if is_assigned => {
                        resumed.map_or(PositionState::Assigned, PositionState::At)
                    }
                    RemovalReason::Expired => PositionState::Expired(resumed),
                };
                (state, former.last.commit_ms)
            }
            (None, None) if is_assigned || is_new => return PositionState::Assigned.into(),
            (None, None) => return Position::default(),
        };
        Position { state, updated_ms }
    }

    /// A present or former commit on the topic with this id.
    fn any_commit_on(&self, id: Uuid) -> Option<&CommittedOffset> {
        let former = self.former.values().map(|former| &former.last);
        self.committed
            .values()
            .chain(former)
            .find(|commit| commit.is_on(id))
    }

    /// Whether it counts as a reader. An interest alone does not: it is recorded before the first commit is
    /// durable.
    fn is_reader(&self) -> bool {
        self.subscribed
            || self.subscribed_last
            || !(self.owned.is_empty() && self.committed.is_empty() && self.former.is_empty())
    }
}

/// A group with its state and number of members.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct GroupCensus {
    pub id: Arc<str>,
    /// `classic` or `consumer`.
    pub kind: &'static str,
    /// State, as Kafka prints it.
    pub state: &'static str,
    pub members: usize,
}

impl Coordinator {
    /// Every group, by name; one that only ever committed is a classic one without members.
    pub(crate) fn census(&self) -> Vec<GroupCensus> {
        let census = self.group_ids().into_iter().map(|id| {
            let group = self.groups.get(id);
            GroupCensus {
                id: Arc::clone(id),
                kind: group.map_or("classic", Group::kind),
                state: group.map_or(ClassicGroupState::Empty.name(), Group::state),
                members: group.map_or(0, |group| group.members().len()),
            }
        });
        census.collect()
    }

    pub fn clients_of(&self, group: &str) -> Vec<Arc<ClientIdentity>> {
        let members = self.groups.get(group).map(Group::members).unwrap_or_default();
        members
            .into_iter()
            .map(|(_, client)| Arc::clone(client))
            .collect()
    }

    /// Every group that reads the topic, by name.
    pub(crate) fn readers_of(&self, topic: &str) -> Vec<GroupReader> {
        let committed = self.offsets.groups_on(topic);
        let former = self.offsets.former_on(topic).map(|(group, _)| group);
        let groups = self.groups.iter().filter(|(_, group)| group.reads(topic));
        let ids: BTreeSet<_> = committed.chain(former).chain(groups.map(|(id, _)| id)).collect();
        let readers = ids.into_iter().map(|id| self.reader(id, topic));
        readers.filter(GroupReader::is_reader).collect()
    }

    /// Whether a group reads the topic and has members.
    pub(crate) fn is_live_on(&self, group: &Arc<str>, topic: &str) -> bool {
        let reader = self.reader(group, topic);
        reader.is_reader() && reader.is_live()
    }

    /// By partition, the highest offset that a group has committed on a topic while the log had it.
    pub(crate) fn highest_commits(&self, topic: &str, id: Uuid) -> BTreeMap<i32, i64> {
        let groups = self.offsets.groups_on(topic);
        let commits = groups.filter_map(|group| self.offsets.group(group)?.topics().get(topic));
        let mut highest = BTreeMap::new();
        for (partition, commit) in commits.flatten() {
            if commit.is_on(id) && !commit.beyond_end {
                let offset = highest.entry(*partition).or_insert(commit.offset);
                *offset = commit.offset.max(*offset);
            }
        }
        highest
    }

    pub fn reader(&self, id: &Arc<str>, topic: &str) -> GroupReader {
        let group = self.groups.get(id);
        let interest = self.offsets.interest(id, TopicRef(topic));
        let image = self.topics.by_name(topic);
        let committed = self.lowest_offsets(id, topic);
        let has_come_back = self.has_come_back(id, topic);
        let may_return = !committed.is_empty() || !is_throwaway(ReaderKind::Group, id, has_come_back);
        GroupReader {
            group: Arc::clone(id),
            state: group.map_or(ClassicGroupState::Empty.name(), Group::state),
            members: group.map_or(0, |group| group.members().len()),
            subscribed: group.is_some_and(|group| group.reads(topic)),
            subscribed_last: may_return && interest.is_some_and(|interest| interest.left_ms.is_some()),
            has_come_back,
            partitions_at_first: interest.and_then(|interest| interest.partitions),
            owned: group.map(|group| group.owned(topic, image)).unwrap_or_default(),
            committed,
            former: self
                .offsets
                .former_of(id, TopicRef(topic))
                .cloned()
                .unwrap_or_default(),
        }
    }

    /// Removes the expired positions on a topic of the groups that are `chosen`, and returns those groups as they were.
    /// It takes effect at once: if the write fails, a restart only brings readers back.
    pub(crate) fn forget_expired(
        &mut self,
        topic: &str,
        chosen: impl Fn(&str) -> bool,
        step: &mut CoordinatorStep,
    ) -> Vec<GroupReader> {
        let is_expired = |former: &FormerPosition| former.reason == RemovalReason::Expired;
        let groups = self
            .offsets
            .former_on(topic)
            .filter(|(group, former)| chosen(group) && former.values().any(is_expired));
        let groups = Vec::from_iter(groups.map(|(group, _)| self.reader(group, topic)));
        for reader in &groups {
            for (partition, _) in reader.former.iter().filter(|(_, former)| is_expired(former)) {
                let key = position_key(&reader.group, TopicRef(&Arc::from(topic)), *partition);
                let record = CoordinatorRecord::RemoveFormer { key };
                self.change_offsets(&record, CommittedOffsets::apply);
                step.records.push(record);
            }
        }
        groups
    }

    /// The records that give a group an expired position at the start of each partition that a topic is about to get.
    /// There are none while it has an interest in the topic, which makes it count there anyway. The interest ends as
    /// soon as its commits are due to expire.
    pub(crate) fn positions_on_new_partitions(
        &self,
        group: &Arc<str>,
        topic: &str,
        partitions: i32,
        now_ms: i64,
    ) -> Vec<CoordinatorRecord> {
        let reader = self.reader(group, topic);
        let image = self.topics.by_name(topic);
        let Some((image, commit)) = image
            .filter(|_| reader.partitions_at_first.is_none())
            .and_then(|image| Some((image, reader.any_commit_on(image.id)?)))
        else {
            return Vec::new();
        };
        let keys = (image.partitions..partitions).map(|new| position_key(group, TopicRef(&image.name), new));
        keys.map(|key| retire_at(key, 0, commit, now_ms)).collect()
    }

    /// Completes the `records` of an expiry. Where a group had not begun a partition, or its commit lay beyond the end,
    /// its former position is the log start, so that trim waits for it.
    pub(super) fn with_unknown_positions(
        &self,
        mut records: Vec<CoordinatorRecord>,
        log_start: impl Fn(&str, i32) -> Option<i64>,
        now_ms: i64,
    ) -> Vec<CoordinatorRecord> {
        let mut not_begun = Vec::new();
        for record in &mut records {
            match record {
                CoordinatorRecord::RemoveCommit {
                    key,
                    former: Some(FormerPosition { last, .. }),
                } if last.beyond_end => {
                    if let Some(start) = log_start(&key.topic, key.partition) {
                        (last.offset, last.beyond_end) = (start, false);
                    }
                }
                CoordinatorRecord::Interest {
                    group,
                    topic,
                    interest: None,
                } => {
                    not_begun.extend(self.retire_not_begun(group, topic, &log_start, now_ms));
                }
                _ => {}
            }
        }
        records.append(&mut not_begun);
        records
    }

    /// Former positions on the partitions that a group reads without a commit. One that never committed leaves none.
    fn retire_not_begun(
        &self,
        group: &Arc<str>,
        topic: &Arc<str>,
        log_start: impl Fn(&str, i32) -> Option<i64>,
        now_ms: i64,
    ) -> Vec<CoordinatorRecord> {
        let (reader, image) = (self.reader(group, topic), self.topics.by_name(topic));
        let Some((image, commit)) = image.and_then(|image| Some((image, reader.any_commit_on(image.id)?)))
        else {
            return Vec::new();
        };
        let not_begun = (0..image.partitions)
            .filter(|partition| reader.position(image.id, *partition).state == PositionState::Assigned);
        let retired = not_begun.filter_map(|partition| {
            let key = position_key(group, TopicRef(topic), partition);
            Some(retire_at(key, log_start(topic, partition)?, commit, now_ms))
        });
        retired.collect()
    }

    /// Topics that members of the group are known to subscribe to, and [`interest_name`] of the patterns by
    /// which they do.
    pub(super) fn subscribed(&self, id: &str) -> BTreeSet<String> {
        let group = self.groups.get(id);
        let mut subscribed = group.map(Group::subscribed).unwrap_or_default();
        if let Some(Group::Consumer(group)) = group {
            subscribed.extend(group.patterns().map(|pattern| interest_name(pattern)));
        }
        subscribed
    }

    /// Records the interest in the topics subscribed to `before` that no member of the group subscribes to
    /// any more.
    pub(super) fn unsubscribed(
        &self,
        id: &Arc<str>,
        before: &BTreeSet<String>,
        wall_ms: i64,
    ) -> Vec<CoordinatorRecord> {
        if before.is_empty() {
            return Vec::new();
        }
        let record = |topic: &String| {
            let interest = self.interest_on_leaving(id, topic, wall_ms);
            CoordinatorRecord::interest(id, TopicRef(&Arc::from(topic.as_str())), Some(interest))
        };
        let subscribed = self.subscribed(id);
        let exists = |topic: &str| self.topics.by_name(topic).is_some();
        let (mut left, absent): (Vec<_>, Vec<_>) = before
            .difference(&subscribed)
            .partition(|topic| exists(topic) || self.offsets.interest(id, TopicRef(topic)).is_some());
        if !absent.is_empty() && self.free_bytes() > 0 {
            let known = self
                .offsets
                .group(id)
                .into_iter()
                .flat_map(|offsets| offsets.interests().keys());
            let count = known.filter(|topic| !exists(topic)).count();
            left.extend(
                absent
                    .into_iter()
                    .take(MAX_FUTURE_INTERESTS.saturating_sub(count)),
            );
        }
        left.into_iter().map(record).collect()
    }

    /// Members whose client has this id, address and principal, of groups that read the topic, as group and
    /// member id.
    pub(crate) fn members_at(
        &self,
        topic: &str,
        client_id: &str,
        host: &str,
        principal: &Principal,
    ) -> BTreeSet<(Arc<str>, Arc<str>)> {
        let groups = self.groups.iter().filter(|(_, group)| group.reads(topic));
        let members = groups.flat_map(|(id, group)| {
            let members = group.members().into_iter();
            let members = members.filter(|(_, client)| {
                &*client.id == client_id && &*client.host == host && client.principal == *principal
            });
            members.map(|(member, _)| (Arc::clone(id), Arc::clone(member)))
        });
        members.collect()
    }

    /// The ids among `member_ids` that are members of `group`, each with its client.
    pub fn clients(&self, group: &str, member_ids: &BTreeSet<&str>) -> Vec<(Arc<str>, Arc<ClientIdentity>)> {
        let members = self.groups.get(group).into_iter().flat_map(Group::members);
        let members = members.filter(|(id, _)| member_ids.contains(&***id));
        members
            .map(|(id, client)| (Arc::clone(id), Arc::clone(client)))
            .collect()
    }
}

/// An expired position on a partition that a group had not begun, with the time and the topic of its `commit` elsewhere.
fn retire_at(key: PositionKey, log_start: i64, commit: &CommittedOffset, now_ms: i64) -> CoordinatorRecord {
    let last = CommittedOffset {
        offset: log_start,
        leader_epoch: -1,
        metadata: Arc::default(),
        beyond_end: false,
        ..commit.clone()
    };
    CoordinatorRecord::retire(key, &last, now_ms, RemovalReason::Expired)
}

#[cfg(test)]
mod tests;
