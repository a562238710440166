//! The groups of a cluster with their positions, and whether any may be missing.
//!
//! Kafka leaves out silently what a client may not see, so a list is complete only where everything that
//! could hide a group was checked. A lowering needs a complete list.
mod activity;
mod listing;
mod shares;

use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::sync::Arc;

use tidemark_core::contract::ReaderKind;
use tidemark_core::positions::{Departure, KnownPosition, SkippedOffsets};
use tidemark_core::retention::{Advancing, Position, PositionState, Reader};
use tidemark_core::sorted_map::SortedMap;
use tidemark_core::state_topics::restores_table;
use tidemark_core::survey::ReaderSurvey;
use tidemark_core::text::shortened;
use tidemark_kafka_client::{
    Answers, ClusterClient, ClusterDescription, ClusterError, Commits, Coordinators, GroupListing, GroupType,
    NeededAcl, Positions, TopicMetadata, TopicPartition,
};
use tidemark_protocol::error_code::ErrorCode;

use self::listing::{list_loaded, read_commits};
use super::arrivals::Arrivals;
use super::memory::PollCache;
use super::state::LogOffsets;
use super::truncation::EpochCommit;

/// Why a group may be missing from the list, or its position from the group.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ReadersIncomplete {
    /// `ListGroups` then leaves out groups without an error.
    #[error(
        "this client may not Describe the cluster, so groups can be hidden from it; {}",
        NeededAcl::Cluster("Describe")
    )]
    MayNotDescribeCluster,
    /// A group's positions are denied.
    #[error("this client may not Describe group {}; {}", shortened(.0), NeededAcl::Groups("Describe"))]
    MayNotDescribeGroup(Arc<str>),
    /// A broker did not list its groups.
    #[error("broker {broker} did not list its groups: {error}")]
    Broker {
        /// Its node id.
        broker: i32,
        /// Why.
        error: ClusterError,
    },
    /// A group's positions or members cannot be read.
    #[error("group {} cannot be read: {error}", shortened(.group))]
    Group {
        /// Its id.
        group: Arc<str>,
        /// Why.
        error: ClusterError,
    },
    /// Which broker has which groups is not known, or one has not loaded them.
    #[error("the coordinators of groups cannot be checked: {0}")]
    Coordinators(ClusterError),
    /// Groups moved to another broker while they were listed.
    #[error("groups moved to another broker while they were listed")]
    Moved,
}

impl ReadersIncomplete {
    /// Whether an ACL is missing.
    pub fn is_denied(&self) -> bool {
        match self {
            Self::MayNotDescribeCluster | Self::MayNotDescribeGroup(_) => true,
            Self::Broker { error, .. } | Self::Group { error, .. } | Self::Coordinators(error) => {
                error.is_denied()
            }
            Self::Moved => false,
        }
    }

    pub(crate) fn denies_offsets_topic(&self) -> bool {
        matches!(self, Self::Coordinators(error) if error.code() == Some(ErrorCode::TopicAuthorizationFailed))
    }
}

/// The groups of a cluster, each with its positions on all topics.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ClusterGroups {
    /// The groups of each topic are sorted by name.
    by_topic: BTreeMap<Arc<str>, Vec<GroupPositions>>,
    /// Whether each listed group has members.
    live: BTreeMap<Arc<str>, bool>,
    /// By group without members, the topics on which its commits keep advancing.
    moving: BTreeMap<Arc<str>, BTreeSet<Arc<str>>>,
    /// The groups that never had members.
    only_commit: BTreeSet<Arc<str>>,
    /// The classic groups whose members have left. Their offsets expire by that time, and no commit renews them.
    pub(crate) empty_classic: Arc<BTreeSet<Arc<str>>>,
    /// The lags that the brokers report of share groups.
    share_lags: BTreeMap<Arc<str>, BTreeMap<TopicPartition, i64>>,
    /// The topics that the members of each group are assigned; none while it rebalances.
    assigned: BTreeMap<Arc<str>, BTreeSet<Arc<str>>>,
    /// The number of members of each group that has any, and the first of them.
    members: BTreeMap<Arc<str>, (u32, Vec<String>)>,
    /// Whether there are groups although the brokers deny that `__consumer_offsets` exists.
    without_offsets_topic: bool,
    /// Whether the brokers have shown that topic.
    pub(super) has_offsets_topic: bool,
    /// The commits that have a leader epoch, until they are compared with the logs.
    pub(super) epoch_commits: Vec<EpochCommit>,
    /// Commits at the very end of a past epoch. If one names the last record that was read, that record was cut off.
    pub(super) at_epoch_end: Vec<EpochCommit>,
    /// By topic, partition and epoch, the ends of the past epochs in which groups that are now gone were seen.
    pub(crate) past_epoch_ends: BTreeMap<Arc<str>, BTreeMap<(i32, i32), i64>>,
    lacks_barrier: bool,
    pub(super) lacks_epoch_ends: bool,
    /// The topics that streams groups restore their stores from.
    changelogs: BTreeSet<Arc<str>>,
    /// By topic, when its records arrived, where that is remembered. Declared readers are located by it.
    pub(crate) arrivals: BTreeMap<Arc<str>, Arrivals>,
    /// By topic, where its groups and mirrors have advanced lately, by this poll and the client's earlier ones.
    pub(super) advancing: BTreeMap<Arc<str>, Advancing>,
    /// By topic whose readers are remembered, those that count where the cluster does not show them.
    pub(crate) gone: BTreeMap<Arc<str>, Vec<Reader>>,
    /// By such a topic, the groups that were assigned it and have never committed on it.
    pub(crate) uncommitted: BTreeMap<Arc<str>, BTreeSet<String>>,
    /// By such a topic, the groups with a UUID for a name that were seen to run more than once.
    pub(crate) returned: BTreeMap<Arc<str>, BTreeSet<Arc<str>>>,
    /// By such a topic, the gone groups that only another process has seen.
    pub(crate) inherited: BTreeMap<Arc<str>, Vec<Arc<str>>>,
    /// By such a topic, what groups may have skipped.
    pub(crate) skipped: BTreeMap<Arc<str>, Vec<SkippedOffsets>>,
    /// By such a topic, the partitions that groups have left without a commit.
    pub(crate) departures: BTreeMap<Arc<str>, Vec<Departure>>,
    /// The wall time by which gone and declared readers were located, ms.
    pub(crate) located_ms: i64,
    /// Why the list is not complete, if so: the first reason of each kind of request.
    pub incomplete: Vec<ReadersIncomplete>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
struct GroupPositions {
    kind: ReaderKind,
    name: Arc<str>,
    subscribes: bool,
    /// By partition of one topic.
    positions: SortedMap<i32, PositionState>,
}

impl ClusterGroups {
    /// Reads them: a number of requests that depends on the brokers, not on the topics. Whether groups moved
    /// to another broker meanwhile is checked by [`check_coordinators`](Self::check_coordinators).
    pub async fn observe(
        client: &impl ClusterClient,
        cluster: &ClusterDescription,
        coordinators: &CoordinatorsOrError,
    ) -> Self {
        let (listings, mut incomplete) = list_loaded(client, cluster, coordinators).await;
        if !cluster.may_describe {
            incomplete.push(ReadersIncomplete::MayNotDescribeCluster);
        }
        let of_kind = |share: bool| -> BTreeSet<Arc<str>> {
            let groups = listings.values();
            let of_kind = groups.filter(|group| (group.kind == Some(GroupType::Share)) == share);
            of_kind.map(|group| Arc::clone(&group.id)).collect()
        };
        let has_members = |group: &GroupListing| group.state != "Empty" && group.state != "Dead";
        // A streams group keeps its topology when it stops.
        let described = listings
            .values()
            .filter(|group| has_members(group) || group.kind == Some(GroupType::Streams));
        let described = described
            .filter_map(|group| Some((Arc::clone(&group.id), group.kind?)))
            .collect();
        let (others, share) = (of_kind(false), of_kind(true));
        let (members, committed, shared) = futures::join!(
            client.describe_groups(&described),
            answers_unless_empty(&others, read_commits(client, &others, coordinators)),
            answers_unless_empty(&share, shares::read(client, &share)),
        );
        let mut groups: BTreeMap<Arc<str>, BTreeMap<TopicPartition, PositionState>> = BTreeMap::new();
        let mut epoch_commits = Vec::new();
        let committed = committed.into_iter().map(|(group, commits)| {
            epoch_commits.extend(commits.iter().flat_map(|commits| with_epochs(&group, commits)));
            // An error on one partition is an error of the group, because it may read any topic.
            let positions = commits.and_then(|commits| known_positions(commits.positions, |_| true));
            (group, positions)
        });
        let mut share_lags = BTreeMap::new();
        let shared = shared.into_iter().map(|(group, progress)| {
            let positions = progress.and_then(|progress| {
                share_lags.insert(Arc::clone(&group), progress.lags);
                // The brokers answer for each partition by itself, so one that is offline leaves the others known. A
                // denial may hide further topics.
                known_positions(progress.positions, ClusterError::is_denied)
            });
            (group, positions)
        });
        for (group, positions) in committed.chain(shared) {
            match positions {
                Ok(positions) => _ = groups.insert(group, positions),
                Err(error) => incomplete.extend(unread(group, error)),
            }
        }
        let mut assigned: BTreeMap<Arc<str>, BTreeSet<Arc<str>>> = BTreeMap::new();
        let mut clients = BTreeMap::new();
        let mut changelogs = BTreeSet::new();
        for (group, description) in members {
            match description {
                stopped if listings.get(&group).is_some_and(|listed| !has_members(listed)) => {
                    changelogs.extend(stopped.into_iter().flat_map(|description| description.changelogs));
                }
                Ok(description) => {
                    let listed = description
                        .members
                        .iter()
                        .map(|member| (&*member.client_id, &*member.host));
                    let count = u32::try_from(description.members.len()).unwrap_or(u32::MAX);
                    clients.insert(Arc::clone(&group), (count, ReaderSurvey::list_clients(listed)));
                    changelogs.extend(description.changelogs);
                    let topics = assigned.entry(Arc::clone(&group)).or_default();
                    let positions = groups.entry(group).or_default();
                    for partition in description.members.into_iter().flat_map(|member| member.assigned) {
                        topics.insert(Arc::clone(&partition.topic));
                        positions.entry(partition).or_insert(PositionState::Assigned);
                    }
                }
                Err(error) => incomplete.extend(unread(group, error)),
            }
        }
        // One missing ACL fails every group.
        let mut kinds = HashSet::new();
        incomplete.retain(|why| kinds.insert(std::mem::discriminant(why)));
        let live = listings
            .iter()
            .map(|(id, group)| (Arc::clone(id), has_members(group)));
        let only_commit = listings
            .values()
            .filter(|group| !group.subscribes && !has_members(group));
        // A type that Kafka 4.4 does not have may follow the same rule.
        let empty_classic = listings.values().filter(|group| {
            matches!(group.kind, Some(GroupType::Classic) | None) && group.subscribes && !has_members(group)
        });
        let mut observed = Self {
            empty_classic: Arc::new(empty_classic.map(|group| Arc::clone(&group.id)).collect()),
            by_topic: by_topic(groups, &listings),
            live: live.collect(),
            only_commit: only_commit.map(|group| Arc::clone(&group.id)).collect(),
            share_lags,
            assigned,
            members: clients,
            changelogs,
            without_offsets_topic: !listings.is_empty()
                && coordinators.as_ref().is_ok_and(BTreeMap::is_empty),
            has_offsets_topic: coordinators.as_ref().is_ok_and(|found| !found.is_empty()),
            epoch_commits,
            lacks_barrier: !client.has_stable_reads(),
            incomplete,
            ..Self::default()
        };
        if let Some(memory) = PollCache::of(client) {
            observed.find_moving(memory);
        }
        observed
    }

    /// A list that may lack groups is only compared with what is remembered.
    fn find_moving(&mut self, memory: &PollCache) {
        let (mut moves, now) = (memory.commit_moves.lock(), memory.uptime());
        let is_complete = self.incomplete.iter().all(ReadersIncomplete::is_denied);
        moves.retain(|topic| !is_complete || self.by_topic.contains_key(topic));
        for (topic, groups) in &self.by_topic {
            let without_members = groups.iter().filter(|group| {
                group.kind == ReaderKind::Group && self.live.get(&group.name) == Some(&false)
            });
            if is_complete {
                let commits = without_members
                    .clone()
                    .map(|group| (Arc::clone(&group.name), group.offsets()));
                moves.observe(topic, commits, now);
            }
            for group in without_members.filter(|group| moves.is_moving(topic, &group.name, now)) {
                let topics = self.moving.entry(Arc::clone(&group.name)).or_default();
                topics.insert(Arc::clone(topic));
            }
        }
    }

    /// Corrects the positions of share groups by their lags and by `logs`, which were read after them.
    pub(super) fn settle_shares(&mut self, logs: &Answers<TopicPartition, LogOffsets>) {
        for (name, lags) in &self.share_lags {
            for (key, lag) in lags {
                let mut groups = self.by_topic.get_mut(&key.topic).into_iter().flatten();
                let group = groups.find(|group| group.name == *name);
                let position = group.and_then(|group| group.positions.get_mut(&key.partition));
                if let (Some(PositionState::At(start)), Some(Ok(log))) = (position, logs.get(key)) {
                    *start = shares::position(*start, *lag, *log);
                }
            }
        }
    }

    /// The lag of a share group, where the brokers report it.
    pub(crate) fn share_lag(&self, group: &str, key: &TopicPartition) -> Option<i64> {
        self.share_lags.get(group)?.get(key).copied()
    }

    /// Whether a group never had members, so that their absence does not show that it has stopped.
    pub(crate) fn only_commits(&self, group: &str) -> bool {
        self.only_commit.contains(group)
    }

    /// A broker that has failed to list its groups.
    pub(super) fn silent_broker(&self) -> Option<i32> {
        self.incomplete.iter().find_map(|why| match why {
            ReadersIncomplete::Broker { broker, .. } => Some(*broker),
            _ => None,
        })
    }

    /// Whether a broker has not confirmed the poll, so that any of it may be out of date. A missing right is no
    /// sign of that. If groups have moved, the brokers confirm other coordinators than those that answered.
    pub(crate) fn is_unconfirmed(&self) -> bool {
        use ReadersIncomplete::{Broker, Coordinators, Moved};
        let mut reasons = self.incomplete.iter();
        reasons.any(|why| matches!(why, Broker { .. } | Coordinators(_) | Moved) && !why.is_denied())
    }

    /// Whether a group that is not listed may exist all the same. Some brokers deny `__consumer_offsets` to everybody.
    pub(crate) fn may_hide_groups(&self) -> bool {
        !self
            .incomplete
            .iter()
            .all(ReadersIncomplete::denies_offsets_topic)
    }

    /// The faults of a cluster for which these brokers give no evidence, in words.
    pub(crate) fn unchecked(&self) -> impl Iterator<Item = &'static str> {
        let barrier =
            "whether a new coordinator serves the last commit, because the brokers have no require_stable";
        let epochs =
            "whether an unclean election has cut a log, because the brokers have no OffsetForLeaderEpoch";
        let coordinators = "whether a broker that lags hides a group or serves a former commit, because the brokers \
                            hide __consumer_offsets";
        let lacking = [
            (self.lacks_barrier, barrier),
            (self.lacks_epoch_ends, epochs),
            (self.hides_offsets_topic(true), coordinators),
        ];
        lacking
            .into_iter()
            .filter_map(|(lacks, what)| lacks.then_some(what))
    }

    /// Records where a group may have been missed: `before` and `after` are the coordinators around the
    /// listing.
    pub(crate) fn check_coordinators(
        &mut self,
        cluster: &ClusterDescription,
        before: &CoordinatorsOrError,
        after: &CoordinatorsOrError,
    ) {
        self.incomplete.extend(match (before, after) {
            (Err(error), _) | (_, Err(error)) => Some(ReadersIncomplete::Coordinators(error.clone())),
            (Ok(before), Ok(after)) => (before != after
                || after.values().any(|(leader, _)| !cluster.is_up(*leader)))
            .then_some(ReadersIncomplete::Moved),
        });
    }

    /// Makes a position unknown if it is still this commit, which lay beyond the end of its log.
    pub(crate) fn mark_truncated(
        &mut self,
        topic: &str,
        group: &str,
        partition: i32,
        truncated: &KnownPosition,
    ) {
        if let Some(position) = self.position_mut(topic, group, partition)
            && let PositionState::At(offset) | PositionState::BeyondEpoch(offset) = *position
            && truncated.may_be_commit(offset)
        {
            *position = PositionState::BeyondEnd(offset);
        }
    }

    /// Makes the position of a commit unknown that lies beyond the end of its leader epoch.
    pub(super) fn mark_beyond_epoch(&mut self, commit: &EpochCommit) {
        let TopicPartition { topic, partition } = &commit.partition;
        if let Some(position) = self.position_mut(topic, &commit.group, *partition) {
            *position = PositionState::BeyondEpoch(commit.offset);
        }
    }

    fn position_mut(&mut self, topic: &str, group: &str, partition: i32) -> Option<&mut PositionState> {
        let groups = self.by_topic.get_mut(topic)?;
        let index = groups.binary_search_by(|one| (*one.name).cmp(group)).ok()?;
        groups.get_mut(index)?.positions.get_mut(&partition)
    }

    /// Whether a group has a commit beyond its leader epoch, which its next commit may clear up.
    pub(super) fn awaits_commit(&self) -> bool {
        let mut positions = self
            .by_topic
            .values()
            .flatten()
            .flat_map(|group| group.positions.values());
        positions.any(|position| matches!(position, PositionState::BeyondEpoch(_)))
    }

    /// Whether an application restores a table from this topic, by the topology of a streams group or a client's name.
    pub(crate) fn is_table_source(&self, topic: &str) -> bool {
        let groups = self.by_topic.get(topic).into_iter().flatten();
        let mut clients = groups
            .filter_map(|group| self.members.get(&group.name))
            .flat_map(|(_, clients)| clients);
        self.changelogs.contains(topic) || clients.any(|client| restores_table(client))
    }

    /// Whether a group has members, or commits that keep advancing; `None` for one that was not listed.
    pub fn is_live(&self, group: &str) -> Option<bool> {
        Some(*self.live.get(group)? || self.moving.contains_key(group))
    }

    /// The number of a group's members, and the first of them.
    pub(crate) fn members(&self, group: &str) -> (u32, Vec<String>) {
        self.members.get(group).cloned().unwrap_or_default()
    }

    /// Whether a group has members that read a topic or rebalance, or keeps committing there. Its offsets there do not
    /// expire then.
    pub(crate) fn is_subscribed(&self, group: &str, topic: &str) -> bool {
        let assigned = self.assigned.get(group);
        assigned.is_some_and(|topics| topics.is_empty() || topics.contains(topic))
            || self
                .moving
                .get(group)
                .is_some_and(|topics| topics.contains(topic))
    }

    /// Whether the brokers hide `__consumer_offsets`. On Apache Kafka a denial is an ACL that can be granted; on
    /// a `foreign` broker it is not.
    pub(crate) fn hides_offsets_topic(&self, foreign: bool) -> bool {
        self.without_offsets_topic
            || (foreign
                && self
                    .incomplete
                    .iter()
                    .any(ReadersIncomplete::denies_offsets_topic))
    }

    /// The groups with a position or an assignment on a topic that has `partitions` partitions.
    pub fn readers(&self, topic: &Arc<str>, partitions: usize) -> Vec<Reader> {
        let groups = self.by_topic.get(topic).into_iter().flatten();
        let returned = self.returned.get(topic);
        let reader = |group: &GroupPositions| Reader {
            kind: group.kind,
            name: Arc::clone(&group.name),
            positions: group.on_each(partitions),
            has_come_back: returned.is_some_and(|returned| returned.contains(&group.name)),
            is_empty: self.live.get(&group.name) == Some(&false),
        };
        groups.map(reader).collect()
    }
}

impl GroupPositions {
    fn offsets(&self) -> impl Iterator<Item = i64> {
        self.positions.values().filter_map(|position| match position {
            PositionState::At(offset) | PositionState::BeyondEpoch(offset) => Some(*offset),
            _ => None,
        })
    }

    fn on_each(&self, partitions: usize) -> Vec<Position> {
        // Kafka shows no assignment while a group is stopped or rebalances. It will get every partition
        // again.
        let without_commit = if self.subscribes {
            PositionState::Assigned
        } else {
            PositionState::Absent
        };
        let known = |partition| self.positions.get(&partition).copied().unwrap_or(without_commit);
        (0..).take(partitions).map(known).map(Position::from).collect()
    }
}

fn by_topic(
    groups: BTreeMap<Arc<str>, BTreeMap<TopicPartition, PositionState>>,
    listings: &BTreeMap<Arc<str>, GroupListing>,
) -> BTreeMap<Arc<str>, Vec<GroupPositions>> {
    let mut by_topic: BTreeMap<Arc<str>, Vec<GroupPositions>> = BTreeMap::new();
    for (name, positions) in groups {
        let listing = listings.get(&name);
        let mut topics: BTreeMap<Arc<str>, SortedMap<i32, PositionState>> = BTreeMap::new();
        for (key, known) in positions {
            topics.entry(key.topic).or_default().insert(key.partition, known);
        }
        for (topic, positions) in topics {
            by_topic.entry(topic).or_default().push(GroupPositions {
                kind: match listing.and_then(|listing| listing.kind) {
                    Some(GroupType::Share) => ReaderKind::Share,
                    _ => ReaderKind::Group,
                },
                name: Arc::clone(&name),
                subscribes: listing.is_some_and(|listing| listing.subscribes),
                positions,
            });
        }
    }
    by_topic.values_mut().for_each(Vec::shrink_to_fit);
    by_topic
}

/// The leader and its epoch by partition of `__consumer_offsets`, from its metadata: none where no group ever
/// committed.
pub type CoordinatorsOrError = Result<Coordinators, ClusterError>;

/// Who coordinates the groups by the metadata of `__consumer_offsets`.
pub(crate) fn coordinators(
    offsets_topic: Option<Result<TopicMetadata, ClusterError>>,
) -> CoordinatorsOrError {
    let metadata = match offsets_topic {
        Some(Ok(metadata)) => metadata,
        Some(Err(error)) if error.code() != Some(ErrorCode::UnknownTopicOrPartition) => return Err(error),
        Some(Err(_)) | None => return Ok(BTreeMap::new()),
    };
    let leaders = metadata.partitions.into_iter();
    leaders
        .map(|(partition, metadata)| Ok((partition, (metadata.leader?, metadata.leader_epoch))))
        .collect()
}

async fn answers_unless_empty<V>(
    groups: &BTreeSet<Arc<str>>,
    asked: impl Future<Output = Answers<Arc<str>, V>>,
) -> Answers<Arc<str>, V> {
    if groups.is_empty() {
        return Answers::new();
    }
    asked.await
}

fn with_epochs(group: &Arc<str>, commits: &Commits) -> impl Iterator<Item = EpochCommit> {
    commits
        .leader_epochs
        .iter()
        .filter_map(move |(partition, leader_epoch)| {
            Some(EpochCommit {
                group: Arc::clone(group),
                partition: partition.clone(),
                offset: (*commits.positions.get(partition)?.as_ref().ok()?)?,
                leader_epoch: *leader_epoch,
            })
        })
}

/// The positions of a group. An error on a partition makes that one unreadable, unless it `fails_group`.
fn known_positions(
    positions: Positions,
    fails_group: fn(&ClusterError) -> bool,
) -> Result<BTreeMap<TopicPartition, PositionState>, ClusterError> {
    let mut known = BTreeMap::new();
    for (partition, position) in positions {
        match position {
            Ok(offset) => known.extend(offset.map(|offset| (partition, PositionState::At(offset)))),
            Err(error) if fails_group(&error) => return Err(error),
            Err(_) => _ = known.insert(partition, PositionState::Unreadable),
        }
    }
    Ok(known)
}

/// Why a group cannot be read; nothing where it is gone since it was listed.
fn unread(group: Arc<str>, error: ClusterError) -> Option<ReadersIncomplete> {
    match error.code() {
        Some(ErrorCode::GroupIdNotFound) => None,
        Some(ErrorCode::GroupAuthorizationFailed) => Some(ReadersIncomplete::MayNotDescribeGroup(group)),
        // Kafka describes a group only to those who may Describe every topic that it reads.
        _ => Some(ReadersIncomplete::Group {
            group,
            error: error.needing(NeededAcl::Topic("Describe", "*")),
        }),
    }
}

#[cfg(test)]
mod tests;
