//! JoinGroup.
use std::sync::Arc;

use bytes::Bytes;
use kafka_protocol::messages::{JoinGroupRequest, JoinGroupResponse};
use tidemark_protocol::error_code::ErrorCode;
use uuid::Uuid;

use super::member::{join_error, protocols_of};
use super::{ClassicGroup, ClassicGroupState, ClassicMember};
use crate::apis::text;
use crate::group_coordinator::RequestContext;
use crate::groups::step::{CoordinatorStep, DelayedResponse, Token};

/// The first version whose dynamic members must join a second time, with the id they were given (KIP-394).
const KNOWN_MEMBER_ID_SINCE: i16 = 4;
/// The first version that can tell a static leader to keep the assignment (KIP-814).
const SKIP_ASSIGNMENT_SINCE: i16 = 9;

#[derive(Debug)]
pub struct Join {
    /// Identifies its response.
    pub token: Token,
    pub context: RequestContext,
    pub request: JoinGroupRequest,
    pub new_id: Uuid,
}

impl Join {
    pub(in crate::groups) fn reject(&self, error: ErrorCode, step: &mut CoordinatorStep) {
        self.answer(join_error(error, &self.request.member_id), step);
    }

    fn answer(&self, response: JoinGroupResponse, step: &mut CoordinatorStep) {
        step.responses.push((self.token, DelayedResponse::Join(response)));
    }
}

impl ClassicGroup {
    pub(in crate::groups) fn join(&mut self, join: Join, step: &mut CoordinatorStep) {
        let request = &join.request;
        let instance_id = request.group_instance_id.as_deref();
        if !self.accepts(&request.member_id) {
            self.remove_member(&request.member_id, step);
            return join.reject(ErrorCode::GroupMaxSizeReached, step);
        }
        if !self.supports(request) {
            return join.reject(ErrorCode::InconsistentGroupProtocol, step);
        }
        if request.member_id.is_empty() {
            return self.join_new(join, step);
        }
        if instance_id.is_none() && self.pending_join.contains_key(request.member_id.as_str()) {
            let id = Arc::from(request.member_id.as_str());
            return self.add_and_rebalance(join, id, step);
        }
        match self.check_member(&request.member_id, instance_id) {
            Ok(()) => self.rejoin(join, step),
            Err(error) => join.reject(error, step),
        }
    }

    /// Whether `group.max.size` allows the member to join.
    fn accepts(&self, member_id: &str) -> bool {
        let max_size = self.config.max_size;
        if member_id.is_empty() && self.pending_join.len() >= max_size {
            return false;
        }
        match self.state {
            ClassicGroupState::Empty => true,
            // Members that wait already stay; of the rest the first to come are accepted.
            ClassicGroupState::PreparingRebalance => {
                let waits = |member: &ClassicMember| member.awaiting_join.is_some();
                self.members.get(member_id).is_some_and(waits)
                    || self.members.values().filter(|member| waits(member)).count() < max_size
            }
            ClassicGroupState::CompletingRebalance | ClassicGroupState::Stable => {
                self.members.contains_key(member_id) || self.members.len() < max_size
            }
        }
    }

    /// A member without an id.
    fn join_new(&mut self, join: Join, step: &mut CoordinatorStep) {
        let instance_id = join.request.group_instance_id.as_deref();
        let prefix = instance_id.unwrap_or(&join.context.client.id);
        let id: Arc<str> = Arc::from(format!("{prefix}-{}", join.new_id));
        let old = instance_id.and_then(|instance| self.static_members.get(instance));
        if let Some(old) = old.cloned() {
            return self.replace_static(join, &old, id, step);
        }
        if instance_id.is_none() && join.context.version >= KNOWN_MEMBER_ID_SINCE {
            join.answer(join_error(ErrorCode::MemberIdRequired, &id), step);
            self.pending_join
                .insert(id, step.deadline(join.request.session_timeout_ms));
            return;
        }
        self.add_and_rebalance(join, id, step);
    }

    fn add_and_rebalance(&mut self, join: Join, id: Arc<str>, step: &mut CoordinatorStep) {
        let member = ClassicMember {
            id,
            instance_id: join.request.group_instance_id.as_deref().map(Arc::from),
            protocols: protocols_of(&join.request),
            client: join.context.client,
            session_timeout_ms: join.request.session_timeout_ms,
            rebalance_timeout_ms: join.request.rebalance_timeout_ms,
            assignment: Bytes::new(),
            awaiting_join: Some(join.token),
            awaiting_sync: None,
            is_new: true,
            deadline_ms: Some(step.deadline(self.config.new_member_join_timeout_ms)),
        };
        if self.state == ClassicGroupState::PreparingRebalance
            && self.previous_state == ClassicGroupState::Empty
        {
            self.new_member_added = true;
        }
        self.add_member(member, &join.request.protocol_type);
        self.rebalance_or_complete_join(step);
    }

    /// A member that joins again.
    fn rejoin(&mut self, join: Join, step: &mut CoordinatorStep) {
        let id = join.request.member_id.as_str();
        let member = self.members.get(id);
        let is_same = member.is_some_and(|member| member.protocols == protocols_of(&join.request));
        match self.state {
            // The response may have been lost; a rebalance would disturb all members for it.
            ClassicGroupState::CompletingRebalance if is_same => self.answer_current(&join, id, step),
            ClassicGroupState::Stable if is_same && !self.is_leader(id) => {
                self.answer_current(&join, id, step)
            }
            ClassicGroupState::Empty => join.reject(ErrorCode::UnknownMemberId, step),
            _ => {
                if let Some(member) = self.members.get_mut(id) {
                    member.update(&join);
                    member.await_join(join.token, step);
                }
                self.rebalance_or_complete_join(step);
            }
        }
    }

    fn answer_current(&self, join: &Join, member_id: &str, step: &mut CoordinatorStep) {
        let leader = self.leader.as_deref().unwrap_or_default();
        join.answer(self.joined(member_id, leader, self.is_leader(member_id)), step);
    }

    /// The response to a member of the current generation. Only the leader gets the list of members.
    pub(super) fn joined(&self, member_id: &str, leader: &str, with_members: bool) -> JoinGroupResponse {
        let protocol = self.protocol_name.as_deref().unwrap_or_default();
        let members = self.members.values().filter(|_| with_members);
        JoinGroupResponse::default()
            .with_generation_id(self.generation)
            .with_protocol_type(self.protocol_type.as_deref().map(text))
            .with_protocol_name(Some(text(protocol)))
            .with_leader(text(leader))
            .with_member_id(text(member_id))
            .with_members(members.map(|member| member.described(protocol)).collect())
    }

    /// A static member came back under a new member id, which fences the old one.
    fn replace_static(
        &mut self,
        join: Join,
        old_id: &Arc<str>,
        new_id: Arc<str>,
        step: &mut CoordinatorStep,
    ) {
        let Some(mut member) = self.members.remove(old_id) else {
            return self.add_and_rebalance(join, new_id, step);
        };
        let old_leader = self.leader.clone();
        member.reject_waiting(ErrorCode::FencedInstanceId, step);
        member.id = Arc::clone(&new_id);
        member.update(&join);
        member.renew(step.now.monotonic_ms);
        if let Some(instance) = &member.instance_id {
            self.static_members
                .insert(Arc::clone(instance), Arc::clone(&new_id));
        }
        if self.is_leader(old_id) {
            self.leader = Some(Arc::clone(&new_id));
        }
        if self.pending_sync.remove(old_id) {
            self.pending_sync.insert(Arc::clone(&new_id));
        }
        self.members.insert(Arc::clone(&new_id), member);
        if self.state == ClassicGroupState::Stable && self.select_protocol() == self.protocol_name {
            // Only an id changed: all members keep their assignments.
            if join.context.version >= SKIP_ASSIGNMENT_SINCE {
                let leader = self.leader.as_deref().unwrap_or_default();
                let is_leader = self.is_leader(&new_id);
                let response = self.joined(&new_id, leader, is_leader);
                join.answer(response.with_skip_assignment(is_leader), step);
            } else {
                // An older client would assign again without a rebalance if it were named the leader, so it
                // gets the old one's id.
                let leader = old_leader.as_deref().unwrap_or_default();
                join.answer(self.joined(&new_id, leader, false), step);
            }
            step.records.push(self.record());
            return;
        }
        if let Some(member) = self.members.get_mut(&new_id) {
            member.await_join(join.token, step);
        }
        self.rebalance_or_complete_join(step);
    }
}

impl ClassicMember {
    /// Takes over what a member reports about itself when it joins again.
    fn update(&mut self, join: &Join) {
        self.protocols = protocols_of(&join.request);
        self.session_timeout_ms = join.request.session_timeout_ms;
        self.rebalance_timeout_ms = join.request.rebalance_timeout_ms;
        self.client = Arc::clone(&join.context.client);
    }
}
