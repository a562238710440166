//! SyncGroup.
use std::collections::BTreeMap;

use bytes::Bytes;
use kafka_protocol::messages::{SyncGroupRequest, SyncGroupResponse};
use tidemark_protocol::error_code::ErrorCode;

use super::member::sync_error;
use super::{ClassicGroup, ClassicGroupState, ClassicMember};
use crate::apis::text;
use crate::groups::step::{CoordinatorStep, DelayedResponse, Token};

impl ClassicGroup {
    pub(in crate::groups) fn sync(
        &mut self,
        token: Token,
        request: &SyncGroupRequest,
        step: &mut CoordinatorStep,
    ) {
        let member_id = request.member_id.as_str();
        if let Err(error) = self.check_sync(request) {
            let response = DelayedResponse::Sync(sync_error(error));
            return step.responses.push((token, response));
        }
        self.pending_sync.remove(member_id);
        if self.pending_sync.is_empty() {
            self.sync_deadline_ms = None;
        }
        if self.state == ClassicGroupState::Stable {
            let response = self.members.get(member_id).map(|member| self.synced(member));
            let response = DelayedResponse::Sync(response.unwrap_or_default());
            return step.responses.push((token, response));
        }
        if let Some(member) = self.members.get_mut(member_id) {
            member.await_sync(token, step);
        }
        if self.is_leader(member_id) {
            self.assign(request, step);
        }
    }

    fn check_sync(&self, request: &SyncGroupRequest) -> Result<(), ErrorCode> {
        self.check_member(&request.member_id, request.group_instance_id.as_deref())?;
        if request.generation_id != self.generation {
            return Err(ErrorCode::IllegalGeneration);
        }
        // A name that the request leaves out is not compared.
        let differs =
            |asked: Option<&str>, own: Option<&str>| asked.is_some() && own.is_some() && asked != own;
        if differs(request.protocol_type.as_deref(), self.protocol_type.as_deref())
            || differs(request.protocol_name.as_deref(), self.protocol_name.as_deref())
        {
            return Err(ErrorCode::InconsistentGroupProtocol);
        }
        match self.state {
            ClassicGroupState::Empty => Err(ErrorCode::UnknownMemberId),
            ClassicGroupState::PreparingRebalance => Err(ErrorCode::RebalanceInProgress),
            ClassicGroupState::CompletingRebalance | ClassicGroupState::Stable => Ok(()),
        }
    }

    fn synced(&self, member: &ClassicMember) -> SyncGroupResponse {
        SyncGroupResponse::default()
            .with_protocol_type(self.protocol_type.as_deref().map(text))
            .with_protocol_name(self.protocol_name.as_deref().map(text))
            .with_assignment(member.assignment.clone())
    }

    /// Takes the leader's assignment: every member that waits gets its part.
    fn assign(&mut self, request: &SyncGroupRequest, step: &mut CoordinatorStep) {
        let assignments = request.assignments.iter();
        let assignments: BTreeMap<&str, &Bytes> = assignments
            .map(|assigned| (assigned.member_id.as_str(), &assigned.assignment))
            .collect();
        let mut members = std::mem::take(&mut self.members);
        for member in members.values_mut() {
            // A copy: the request's frame must not stay in memory with it.
            let assigned = assignments.get(&*member.id);
            member.assignment = assigned.map_or_else(Bytes::new, |bytes| Bytes::copy_from_slice(bytes));
            let response = self.synced(member);
            member.answer_sync(response, step);
        }
        self.members = members;
        self.enter(ClassicGroupState::Stable, step);
        step.records.push(self.record());
    }
}
