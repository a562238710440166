//! A group of the classic protocol: members join, one of them assigns, all of them send heartbeats.
//!
//! Invariants: a group that is Stable or CompletingRebalance has a leader that is a member; the generation
//! never goes back; a member whose JoinGroup waits belongs to a group in PreparingRebalance, one whose
//! SyncGroup waits to a group in CompletingRebalance; each of them has a deadline that ends the wait. The
//! rules are those of Kafka's `ClassicGroup` and `GroupMetadataManager`.
mod join;
mod member;
mod persist;
mod rebalance;
mod session;
mod sync;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

pub use join::Join;
use kafka_protocol::messages::JoinGroupRequest;
use kafka_protocol::messages::describe_groups_response::{DescribedGroup, DescribedGroupMember};
pub(super) use member::{ClassicMember, join_error, sync_error};
pub(super) use session::member_response;
use tidemark_protocol::error_code::ErrorCode;
use tidemark_protocol::member_protocol;
use tidemark_protocol::member_protocol::CONSUMER;

use crate::apis::text;
use crate::groups::config::GroupConfig;
use crate::groups::memory_budget::{sum, texts};
use crate::groups::step::CoordinatorStep;

/// Kafka's states of a classic group.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ClassicGroupState {
    /// No member; offsets may remain.
    Empty,
    /// Waiting for members to join.
    PreparingRebalance,
    /// Waiting for the leader's assignment.
    CompletingRebalance,
    /// Every member has an assignment.
    Stable,
}

impl ClassicGroupState {
    pub fn name(self) -> &'static str {
        match self {
            Self::Empty => "Empty",
            Self::PreparingRebalance => "PreparingRebalance",
            Self::CompletingRebalance => "CompletingRebalance",
            Self::Stable => "Stable",
        }
    }
}

/// When the wait for joining members ends.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct JoinTimer {
    at_ms: i64,
    /// In the first rebalance of an empty group: how much longer the wait may be extended while members come.
    initial_remaining_ms: Option<i64>,
}

#[derive(Debug)]
pub struct ClassicGroup {
    id: Arc<str>,
    config: Arc<GroupConfig>,
    state: ClassicGroupState,
    previous_state: ClassicGroupState,
    state_since_ms: i64,
    generation: i32,
    protocol_type: Option<String>,
    protocol_name: Option<String>,
    leader: Option<Arc<str>>,
    members: BTreeMap<Arc<str>, ClassicMember>,
    /// Instance id -> member id.
    static_members: BTreeMap<Arc<str>, Arc<str>>,
    /// Ids given out with MEMBER_ID_REQUIRED that have not been used yet, with their deadline.
    pending_join: BTreeMap<Arc<str>, i64>,
    /// Members of this generation that have not sent SyncGroup.
    pending_sync: BTreeSet<Arc<str>>,
    join_timer: Option<JoinTimer>,
    sync_deadline_ms: Option<i64>,
    new_member_added: bool,
    /// Topics of all subscriptions; `None` when they are not known.
    subscribed: Option<BTreeSet<String>>,
}

impl ClassicGroup {
    /// A group without members, since `wall_ms`.
    pub(super) fn new(id: Arc<str>, config: Arc<GroupConfig>, wall_ms: i64) -> Self {
        Self {
            id,
            config,
            state: ClassicGroupState::Empty,
            previous_state: ClassicGroupState::Empty,
            state_since_ms: wall_ms,
            generation: 0,
            protocol_type: None,
            protocol_name: None,
            leader: None,
            members: BTreeMap::new(),
            static_members: BTreeMap::new(),
            pending_join: BTreeMap::new(),
            pending_sync: BTreeSet::new(),
            join_timer: None,
            sync_deadline_ms: None,
            new_member_added: false,
            subscribed: None,
        }
    }

    pub fn state(&self) -> ClassicGroupState {
        self.state
    }

    /// Protocol type; `None` before the first member.
    pub(crate) fn protocol_type(&self) -> Option<&str> {
        self.protocol_type.as_deref()
    }

    pub(super) fn state_since_ms(&self) -> i64 {
        self.state_since_ms
    }

    pub(super) fn members(&self) -> impl Iterator<Item = &ClassicMember> {
        self.members.values()
    }

    /// Bytes that a member holds in memory.
    pub(super) fn weight_of(&self, member_id: &str, instance_id: Option<&str>) -> usize {
        let known = instance_id.and_then(|instance| self.static_members.get(instance));
        let id = known.map_or(member_id, |id| &**id);
        self.members.get(id).map_or(0, ClassicMember::weight)
    }

    /// Bytes that the group holds in memory.
    pub(super) fn weight(&self) -> usize {
        let members = self.members.values().map(ClassicMember::weight);
        let topics = texts(self.subscribed.iter().flatten());
        sum(members.chain([texts(self.pending_join.keys().map(|id| &**id)), topics]))
    }

    /// Bytes of all assignments.
    pub(super) fn assigned_bytes(&self) -> usize {
        sum(self.members.values().map(|member| member.assignment.len()))
    }

    /// The group has no member, and no member id is given out.
    pub(super) fn is_unused(&self) -> bool {
        self.state == ClassicGroupState::Empty && self.members.is_empty() && self.pending_join.is_empty()
    }

    pub(super) fn uses_consumer_protocol(&self) -> bool {
        self.protocol_type.as_deref() == Some(CONSUMER)
    }

    /// Topics the members subscribe to, where that is known.
    pub(super) fn subscribed(&self) -> Option<&BTreeSet<String>> {
        self.subscribed.as_ref()
    }

    /// Whether commits on `topic` are in use; where subscriptions cannot be read, every topic is.
    pub(super) fn is_subscribed(&self, topic: &str) -> bool {
        match &self.subscribed {
            Some(topics) => topics.contains(topic),
            None => self.uses_consumer_protocol(),
        }
    }

    /// The earliest moment at which [`Self::tick`] has something to do.
    pub(super) fn next_deadline(&self) -> Option<i64> {
        let members = self.members.values().filter_map(|member| member.deadline_ms);
        let pending = self.pending_join.values().copied();
        members
            .chain(pending)
            .chain(self.join_timer.map(|timer| timer.at_ms))
            .chain(self.sync_deadline_ms)
            .min()
    }

    /// DescribeGroups. Kafka shows protocol, metadata and assignments of a stable group only.
    pub(super) fn describe(&self) -> DescribedGroup {
        let protocol = self.protocol_name.as_deref();
        let protocol = protocol.filter(|_| self.state == ClassicGroupState::Stable);
        let members = self.members.values().map(|member| {
            let described = DescribedGroupMember::default()
                .with_member_id(text(&*member.id))
                .with_group_instance_id(member.instance_id.as_deref().map(text))
                .with_client_id(text(&*member.client.id))
                .with_client_host(text(&*member.client.host));
            match protocol {
                Some(protocol) => described
                    .with_member_metadata(member.metadata(protocol))
                    .with_member_assignment(member.assignment.clone()),
                None => described,
            }
        });
        DescribedGroup::default()
            .with_group_state(text(self.state.name()))
            .with_protocol_type(text(self.protocol_type.as_deref().unwrap_or_default()))
            .with_protocol_data(text(protocol.unwrap_or_default()))
            .with_members(members.collect())
    }

    /// Whether a request may be sent for this member.
    fn check_member(&self, member_id: &str, instance_id: Option<&str>) -> Result<(), ErrorCode> {
        if let Some(instance) = instance_id {
            let current = self.static_members.get(instance);
            match current {
                None => return Err(ErrorCode::UnknownMemberId),
                Some(current) if **current != *member_id => return Err(ErrorCode::FencedInstanceId),
                Some(_) => {}
            }
        }
        if self.members.contains_key(member_id) {
            Ok(())
        } else {
            Err(ErrorCode::UnknownMemberId)
        }
    }

    fn is_leader(&self, member_id: &str) -> bool {
        self.leader.as_deref() == Some(member_id)
    }

    fn enter(&mut self, state: ClassicGroupState, step: &mut CoordinatorStep) {
        self.previous_state = std::mem::replace(&mut self.state, state);
        self.state_since_ms = step.now.wall_ms;
        self.report_change(step);
    }

    /// Reports that the readers of the group's topics may have changed.
    fn report_change(&self, step: &mut CoordinatorStep) {
        let topics = self.subscribed.iter().flatten();
        let changed = topics.map(|topic| (Arc::from(topic.as_str()), Arc::clone(&self.id)));
        step.changed.extend(changed);
    }

    /// The protocols that every member supports.
    fn candidates(&self) -> BTreeSet<&str> {
        let mut members = self.members.values();
        let first = members.next().map(ClassicMember::protocol_names);
        members.fold(first.unwrap_or_default(), |common, member| {
            &common & &member.protocol_names()
        })
    }

    /// Each member votes for the first of its protocols that all support; the most votes win.
    fn select_protocol(&self) -> Option<String> {
        let candidates = self.candidates();
        let mut votes: BTreeMap<&str, usize> = BTreeMap::new();
        for member in self.members.values() {
            let mut names = member.protocols.iter().map(|(name, _)| name.as_str());
            if let Some(vote) = names.find(|name| candidates.contains(name)) {
                *votes.entry(vote).or_default() += 1;
            }
        }
        let most = votes.values().copied().max()?;
        let winner = votes.into_iter().find(|(_, count)| *count == most);
        winner.map(|(name, _)| name.to_owned())
    }

    /// Whether a member with the protocols of this request could be in the group.
    fn supports(&self, request: &JoinGroupRequest) -> bool {
        if request.protocol_type.is_empty() || request.protocols.is_empty() {
            return false;
        }
        if self.members.is_empty() {
            return true;
        }
        let candidates = self.candidates();
        self.protocol_type.as_deref() == Some(request.protocol_type.as_str())
            && request
                .protocols
                .iter()
                .any(|protocol| candidates.contains(protocol.name.as_str()))
    }

    /// Reads the topics from the members' metadata for the chosen protocol.
    fn update_subscriptions(&mut self) {
        self.subscribed = match &self.protocol_name {
            Some(protocol) if self.uses_consumer_protocol() => self
                .members
                .values()
                .map(|member| member_protocol::subscribed_topics(&member.metadata(protocol)))
                .try_fold(BTreeSet::new(), |mut all, topics| {
                    all.extend(topics?);
                    Some(all)
                }),
            None if self.uses_consumer_protocol() && self.members.is_empty() => Some(BTreeSet::new()),
            _ => None,
        };
    }

    fn add_member(&mut self, member: ClassicMember, protocol_type: &str) {
        if self.members.is_empty() {
            self.protocol_type = Some(protocol_type.to_owned());
        }
        if self.leader.is_none() {
            self.leader = Some(Arc::clone(&member.id));
        }
        if let Some(instance) = &member.instance_id {
            self.static_members
                .insert(Arc::clone(instance), Arc::clone(&member.id));
        }
        self.pending_join.remove(&member.id);
        self.members.insert(Arc::clone(&member.id), member);
    }

    /// Removes a member; its pending request is answered as for an unknown member.
    fn remove_member(&mut self, member_id: &str, step: &mut CoordinatorStep) {
        let Some(mut member) = self.members.remove(member_id) else {
            return;
        };
        member.reject_waiting(ErrorCode::UnknownMemberId, step);
        if let Some(instance) = &member.instance_id
            && self.static_members.get(instance) == Some(&member.id)
        {
            self.static_members.remove(instance);
        }
        self.pending_sync.remove(member_id);
        if self.is_leader(member_id) {
            self.leader = self.members.keys().next().cloned();
        }
    }
}

#[cfg(test)]
mod tests;

#[cfg(test)]
mod random_tests;
