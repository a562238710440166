//! Heartbeat, LeaveGroup, the sessions of members, and which of them may commit.
use std::sync::Arc;

use kafka_protocol::messages::leave_group_request::MemberIdentity;
use kafka_protocol::messages::leave_group_response::MemberResponse;
use kafka_protocol::messages::{HeartbeatRequest, LeaveGroupRequest, OffsetCommitRequest};
use tidemark_core::text;
use tidemark_protocol::error_code;
use tidemark_protocol::error_code::ErrorCode;

use super::{ClassicGroup, ClassicGroupState};
use crate::groups::step::CoordinatorStep;

impl ClassicGroup {
    pub(in crate::groups) fn heartbeat(
        &mut self,
        request: &HeartbeatRequest,
        now_ms: i64,
    ) -> Result<(), ErrorCode> {
        self.check_member(&request.member_id, request.group_instance_id.as_deref())?;
        if request.generation_id != self.generation {
            return Err(ErrorCode::IllegalGeneration);
        }
        if self.state == ClassicGroupState::Empty {
            return Err(ErrorCode::UnknownMemberId);
        }
        if let Some(member) = self.members.get_mut(request.member_id.as_str()) {
            member.renew(now_ms);
        }
        match self.state {
            ClassicGroupState::PreparingRebalance => Err(ErrorCode::RebalanceInProgress),
            _ => Ok(()),
        }
    }

    /// Handles a LeaveGroup for this group; returns one result per member.
    pub(in crate::groups) fn leave(
        &mut self,
        request: &LeaveGroupRequest,
        step: &mut CoordinatorStep,
    ) -> Vec<MemberResponse> {
        let mut has_left = false;
        let leave = |member: &MemberIdentity| {
            let left = self.leave_one(member, step);
            has_left |= left == Ok(true);
            member_response(member, left.err())
        };
        let results = request.members.iter().map(leave).collect();
        if has_left {
            self.rebalance_after_loss(step);
        } else {
            self.complete_join_if_all_joined(step);
        }
        results
    }

    /// Returns whether a member has left, and not only an unused member id.
    fn leave_one(&mut self, leaving: &MemberIdentity, step: &mut CoordinatorStep) -> Result<bool, ErrorCode> {
        let instance_id = leaving.group_instance_id.as_deref();
        let member_id: Arc<str> = match instance_id {
            Some(instance) if leaving.member_id.is_empty() => {
                let member_id = self.static_members.get(instance).cloned();
                member_id.ok_or(ErrorCode::UnknownMemberId)?
            }
            _ => Arc::from(leaving.member_id.as_str()),
        };
        if instance_id.is_none() && self.pending_join.remove(&member_id).is_some() {
            return Ok(false);
        }
        self.check_member(&member_id, instance_id)?;
        tracing::debug!(group = %text::name(&self.id), member = %text::name(&member_id), reason = leaving.reason.as_deref().map(text::name), "member left");
        self.remove_member(&member_id, step);
        Ok(true)
    }

    /// A member is gone: the others rebalance.
    fn rebalance_after_loss(&mut self, step: &mut CoordinatorStep) {
        if self.state != ClassicGroupState::Empty {
            self.rebalance_or_complete_join(step);
        }
    }

    pub(in crate::groups) fn check_commit(&self, request: &OffsetCommitRequest) -> Result<(), ErrorCode> {
        let instance_id = request.group_instance_id.as_deref();
        if request.generation_id_or_member_epoch < 0 {
            if self.state == ClassicGroupState::Empty {
                return Ok(());
            }
            if request.member_id.is_empty() && instance_id.is_none() {
                return Err(ErrorCode::UnknownMemberId);
            }
        }
        self.check_member(&request.member_id, instance_id)?;
        if request.generation_id_or_member_epoch != self.generation {
            return Err(ErrorCode::IllegalGeneration);
        }
        if self.state == ClassicGroupState::CompletingRebalance {
            return Err(ErrorCode::RebalanceInProgress);
        }
        Ok(())
    }

    /// A commit renews the member's session, as a heartbeat does.
    pub(in crate::groups) fn committed(&mut self, member_id: &str, now_ms: i64) {
        if matches!(
            self.state,
            ClassicGroupState::Stable | ClassicGroupState::PreparingRebalance
        ) && let Some(member) = self.members.get_mut(member_id)
        {
            member.renew(now_ms);
        }
    }

    pub(in crate::groups) fn tick(&mut self, step: &mut CoordinatorStep) {
        let now_ms = step.now.monotonic_ms;
        let pending = self.pending_join.len();
        self.pending_join.retain(|_, deadline| *deadline > now_ms);
        if self.pending_join.len() < pending {
            self.complete_join_if_all_joined(step);
        }
        self.expire_sessions(step);
        if let Some(timer) = self.join_timer.take_if(|timer| timer.at_ms <= now_ms)
            && self.state == ClassicGroupState::PreparingRebalance
        {
            self.join_timer_fired(timer, step);
        }
        if self
            .sync_deadline_ms
            .take_if(|deadline| *deadline <= now_ms)
            .is_some()
        {
            self.expire_syncs(step);
        }
    }

    fn expire_sessions(&mut self, step: &mut CoordinatorStep) {
        let mut expired = Vec::new();
        for member in self.members.values_mut() {
            // A member that waits gets a new session with the response.
            let deadline = member
                .deadline_ms
                .take_if(|deadline| *deadline <= step.now.monotonic_ms);
            if deadline.is_some() && !member.is_excused() {
                expired.push(Arc::clone(&member.id));
            }
        }
        if expired.is_empty() {
            return;
        }
        for member_id in expired {
            tracing::info!(group = %text::name(&self.id), member = %text::name(&member_id), "session timed out, member removed");
            self.remove_member(&member_id, step);
        }
        self.rebalance_after_loss(step);
    }

    /// Removes members that joined the generation and never sent SyncGroup.
    fn expire_syncs(&mut self, step: &mut CoordinatorStep) {
        let is_expected = matches!(
            self.state,
            ClassicGroupState::CompletingRebalance | ClassicGroupState::Stable
        );
        if !is_expected || self.pending_sync.is_empty() {
            return;
        }
        for member_id in std::mem::take(&mut self.pending_sync) {
            tracing::info!(group = %text::name(&self.id), member = %text::name(&member_id), "no SyncGroup in time, member removed");
            self.remove_member(&member_id, step);
        }
        self.prepare_rebalance(step);
    }
}

/// The result for one member of a LeaveGroup.
pub(in crate::groups) fn member_response(
    member: &MemberIdentity,
    error: Option<ErrorCode>,
) -> MemberResponse {
    MemberResponse::default()
        .with_member_id(member.member_id.clone())
        .with_group_instance_id(member.group_instance_id.clone())
        .with_error_code(error_code::number(error))
}
