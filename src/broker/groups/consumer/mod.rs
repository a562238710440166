//! A group of the consumer protocol (KIP-848): the coordinator assigns, members get their assignment with a
//! heartbeat.
//!
//! There are three epochs. The *group epoch* grows with every change of members, subscriptions or topics; the
//! *assignment epoch* is the group epoch for which the target assignment was computed; a *member epoch* is
//! the assignment epoch the member has reached. Invariants: no epoch of the group goes back; a partition is
//! owned by at most one member; a member that does not answer in time is removed.
pub(crate) mod assignor;
mod heartbeat;
mod member;
mod persist;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use assignor::{Assignor, Partitions};
pub use heartbeat::ConsumerHeartbeat;
pub(crate) use heartbeat::compile as compile_pattern;
pub(super) use heartbeat::{check_request, matching_topics};
use kafka_protocol::messages::consumer_group_describe_response::{
    Assignment, DescribedGroup, Member, TopicPartitions,
};
use kafka_protocol::messages::{OffsetCommitRequest, TopicName};
use member::{AWAY, ConsumerMember, MemberState, PartitionOwners};
use tidemark_protocol::error_code::ErrorCode;
use uuid::Uuid;

use crate::api_error::ApiError;
use crate::apis::text;
use crate::groups::config::GroupConfig;
use crate::groups::memory_budget::{PARTITION, TEXT, sum, texts};
use crate::groups::step::CoordinatorStep;
use crate::groups::topics::TopicImages;

/// Marks a member of the consumer protocol in ConsumerGroupDescribe.
const CONSUMER_MEMBER: i8 = 1;

/// A group of the consumer protocol.
#[derive(Debug)]
pub struct ConsumerGroup {
    id: Arc<str>,
    config: Arc<GroupConfig>,
    group_epoch: i32,
    assignment_epoch: i32,
    members: BTreeMap<Arc<str>, ConsumerMember>,
    /// Instance id -> member id.
    static_members: BTreeMap<Arc<str>, Arc<str>>,
    target: BTreeMap<Arc<str>, Partitions>,
    owners: PartitionOwners,
    /// Subscribed topics that exist, with id and number of partitions, as of the group epoch.
    subscribed_topics: BTreeMap<String, (Uuid, i32)>,
    /// [`TopicImages::version`] of `subscribed_topics`.
    topics_version: Option<u64>,
}

impl ConsumerGroup {
    /// A group without members.
    pub(super) fn new(id: Arc<str>, config: Arc<GroupConfig>) -> Self {
        Self {
            id,
            config,
            group_epoch: 0,
            assignment_epoch: 0,
            members: BTreeMap::new(),
            static_members: BTreeMap::new(),
            target: BTreeMap::new(),
            owners: PartitionOwners::new(),
            subscribed_topics: BTreeMap::new(),
            topics_version: None,
        }
    }

    pub fn state(&self) -> &'static str {
        let is_stable = |member: &ConsumerMember| {
            member.state == MemberState::Stable
                && (member.epoch == self.assignment_epoch || member.epoch == AWAY)
        };
        if self.members.is_empty() {
            "Empty"
        } else if self.group_epoch > self.assignment_epoch {
            "Assigning"
        } else if self.members.values().all(is_stable) {
            "Stable"
        } else {
            "Reconciling"
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.members.is_empty()
    }

    pub(super) fn members(&self) -> impl Iterator<Item = &ConsumerMember> {
        self.members.values()
    }

    /// Bytes that a member holds in memory.
    pub(super) fn weight_of(&self, member_id: &str, instance_id: Option<&str>) -> usize {
        let known = instance_id.and_then(|instance| self.static_members.get(instance));
        let id = known.map_or(member_id, |id| &**id);
        self.members.get(id).map_or(0, ConsumerMember::weight)
    }

    /// Bytes that the group holds in memory.
    pub(super) fn weight(&self) -> usize {
        let members = self.members.values().map(ConsumerMember::weight);
        let targets = self.target.values().flat_map(BTreeMap::values);
        let targets = targets.map(|partitions| TEXT + PARTITION * partitions.len());
        sum(members
            .chain(targets)
            .chain([texts(self.subscribed_topics.keys())]))
    }

    pub(super) fn is_subscribed(&self, topic: &str) -> bool {
        let mut members = self.members.values();
        members.any(|member| member.topics.contains(topic) || member.matched.contains(topic))
    }

    /// The regular expressions by which its members subscribe.
    pub(super) fn patterns(&self) -> impl Iterator<Item = &String> {
        self.members.values().filter_map(|member| member.regex.as_ref())
    }

    pub(super) fn subscribed(&self) -> BTreeSet<&String> {
        self.members
            .values()
            .flat_map(ConsumerMember::subscribed)
            .collect()
    }

    /// The earliest moment at which [`Self::tick`] has something to do.
    pub(super) fn next_deadline(&self) -> Option<i64> {
        self.members
            .values()
            .flat_map(|member| [Some(member.session_deadline_ms), member.revoke_deadline_ms])
            .flatten()
            .min()
    }

    pub(super) fn check_commit(&self, version: i16, request: &OffsetCommitRequest) -> Result<(), ErrorCode> {
        let epoch = request.generation_id_or_member_epoch;
        if epoch < 0 && self.members.is_empty() {
            return Ok(());
        }
        match self.members.get(request.member_id.as_str()) {
            None => Err(ErrorCode::UnknownMemberId),
            Some(_) if version < 9 => Err(ErrorCode::UnsupportedVersion),
            Some(member) if member.epoch != epoch => Err(ErrorCode::StaleMemberEpoch),
            Some(_) => Ok(()),
        }
    }

    /// Whether a member may read the group's commits.
    pub(super) fn check_fetch(&self, member_id: Option<&str>, epoch: i32) -> Result<(), ErrorCode> {
        if member_id.is_none() && epoch < 0 {
            return Ok(());
        }
        match self.members.get(member_id.unwrap_or_default()) {
            None => Err(ErrorCode::UnknownMemberId),
            Some(member) if member.epoch != epoch => Err(ErrorCode::StaleMemberEpoch),
            Some(_) => Ok(()),
        }
    }

    /// The assignor most members ask for.
    fn assignor(&self) -> Assignor {
        let asked = self.members.values().filter_map(|member| {
            let name = member.assignor.as_deref()?;
            Assignor::named(name)
        });
        let mut votes: BTreeMap<Assignor, usize> = BTreeMap::new();
        for assignor in asked {
            *votes.entry(assignor).or_default() += 1;
        }
        let most = votes.values().copied().max();
        votes
            .into_iter()
            .find(|(_, count)| Some(*count) == most)
            .map_or(Assignor::Uniform, |(assignor, _)| assignor)
    }

    pub(super) fn describe(&self, topics: &TopicImages) -> DescribedGroup {
        let described = |partitions: &Partitions| {
            let partitions = partitions.iter().filter_map(|(id, partitions)| {
                let described = TopicPartitions::default()
                    .with_topic_id(*id)
                    .with_topic_name(TopicName(text(&*topics.by_id(*id)?.name)))
                    .with_partitions(partitions.iter().copied().collect());
                Some(described)
            });
            Assignment::default().with_topic_partitions(partitions.collect())
        };
        let members = self.members.values().map(|member| {
            let names = member.topics.iter().map(|name| TopicName(text(name)));
            Member::default()
                .with_member_id(text(&*member.id))
                .with_instance_id(member.instance_id.as_deref().map(text))
                .with_rack_id(member.rack_id.as_deref().map(text))
                .with_member_epoch(member.epoch)
                .with_client_id(text(&*member.client.id))
                .with_client_host(text(&*member.client.host))
                .with_subscribed_topic_names(names.collect())
                .with_subscribed_topic_regex(member.regex.as_deref().map(text))
                .with_assignment(described(&member.assigned))
                .with_target_assignment(self.target.get(&member.id).map(described).unwrap_or_default())
                .with_member_type(CONSUMER_MEMBER)
        });
        DescribedGroup::default()
            .with_group_state(text(self.state()))
            .with_group_epoch(self.group_epoch)
            .with_assignment_epoch(self.assignment_epoch)
            .with_assignor_name(text(self.assignor().name()))
            .with_members(members.collect())
    }

    /// Reports that the readers of the group's topics may have changed.
    fn report_change(&self, step: &mut CoordinatorStep) {
        let topics = self.subscribed().into_iter();
        let changed = topics.map(|topic| (Arc::from(topic.as_str()), Arc::clone(&self.id)));
        step.changed.extend(changed);
    }

    fn unknown_member(&self, member_id: &str) -> ApiError {
        let message = format!("Member {member_id} is not a member of group {}.", self.id);
        ApiError::new(ErrorCode::UnknownMemberId, message)
    }
}

#[cfg(test)]
mod tests;
