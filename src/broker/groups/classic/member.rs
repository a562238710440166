//! A member of a classic group.
use std::collections::BTreeSet;
use std::sync::Arc;

use bytes::Bytes;
use kafka_protocol::messages::join_group_response::JoinGroupResponseMember;
use kafka_protocol::messages::{JoinGroupRequest, JoinGroupResponse, SyncGroupResponse};
use tidemark_protocol::error_code::ErrorCode;

use crate::apis::text;
use crate::group_coordinator::ClientIdentity;
use crate::groups::memory_budget::{MEMBER, TEXT, sum};
use crate::groups::record::Blob;
use crate::groups::step::{CoordinatorStep, DelayedResponse, Token};

/// The response to a rejected JoinGroup, with the member id to continue with.
pub(in crate::groups) fn join_error(error: ErrorCode, member_id: &str) -> JoinGroupResponse {
    JoinGroupResponse::default()
        .with_error_code(error.code())
        .with_protocol_name(None)
        .with_member_id(text(member_id))
}

/// The response to a rejected SyncGroup.
pub(in crate::groups) fn sync_error(error: ErrorCode) -> SyncGroupResponse {
    SyncGroupResponse::default().with_error_code(error.code())
}

/// A member of a classic group.
#[derive(Debug)]
pub struct ClassicMember {
    pub(super) id: Arc<str>,
    pub(super) instance_id: Option<Arc<str>>,
    pub(super) client: Arc<ClientIdentity>,
    pub(super) session_timeout_ms: i32,
    pub(super) rebalance_timeout_ms: i32,
    /// Protocols with their metadata, in order of preference: copies, so that they do not keep the request's
    /// frame in memory.
    pub(super) protocols: Vec<(String, Blob)>,
    pub(super) assignment: Bytes,
    pub(super) awaiting_join: Option<Token>,
    pub(super) awaiting_sync: Option<Token>,
    /// The member has not been answered yet, so it does not know its id and cannot send heartbeats.
    pub(super) is_new: bool,
    /// When it is removed unless it sends a request, monotonic.
    pub(super) deadline_ms: Option<i64>,
}

/// The protocols of a request, copied out of its frame.
pub(super) fn protocols_of(request: &JoinGroupRequest) -> Vec<(String, Blob)> {
    let protocols = request.protocols.iter();
    let copy = protocols.map(|protocol| {
        let metadata = Bytes::copy_from_slice(&protocol.metadata);
        (protocol.name.to_string(), Blob(metadata))
    });
    copy.collect()
}

impl ClassicMember {
    pub(in crate::groups) fn id(&self) -> &Arc<str> {
        &self.id
    }

    pub(in crate::groups) fn client(&self) -> &Arc<ClientIdentity> {
        &self.client
    }

    pub(in crate::groups) fn assignment(&self) -> &Bytes {
        &self.assignment
    }

    /// Bytes it holds in memory.
    pub(in crate::groups) fn weight(&self) -> usize {
        let texts = [Some(&self.id), self.instance_id.as_ref(), Some(&self.client.id)];
        let texts = texts.into_iter().flatten().map(|text| TEXT + text.len());
        let protocols = self.protocols.iter();
        let protocols = protocols.map(|(name, metadata)| TEXT + name.len() + metadata.0.len());
        MEMBER + self.assignment.len() + sum(texts.chain(protocols))
    }

    pub(super) fn protocol_names(&self) -> BTreeSet<&str> {
        self.protocols.iter().map(|(name, _)| name.as_str()).collect()
    }

    /// Its metadata for `protocol`.
    pub(super) fn metadata(&self, protocol: &str) -> Bytes {
        let mut protocols = self.protocols.iter();
        let found = protocols.find(|(name, _)| name == protocol);
        found.map(|(_, metadata)| metadata.0.clone()).unwrap_or_default()
    }

    /// The member as the leader gets it.
    pub(super) fn described(&self, protocol: &str) -> JoinGroupResponseMember {
        JoinGroupResponseMember::default()
            .with_member_id(text(&*self.id))
            .with_group_instance_id(self.instance_id.as_deref().map(text))
            .with_metadata(self.metadata(protocol))
    }

    /// A member that waits for the coordinator is not expected to send heartbeats, unless it never had an id
    /// to send them with.
    pub(super) fn is_excused(&self) -> bool {
        !self.is_new && (self.awaiting_join.is_some() || self.awaiting_sync.is_some())
    }

    /// Starts its session again.
    pub(super) fn renew(&mut self, now_ms: i64) {
        self.deadline_ms = Some(now_ms.saturating_add(i64::from(self.session_timeout_ms)));
    }

    /// Waits for the end of the rebalance. An earlier pending request is one whose client gave up and
    /// asked again.
    pub(super) fn await_join(&mut self, token: Token, step: &mut CoordinatorStep) {
        if let Some(earlier) = self.awaiting_join.replace(token) {
            let response = join_error(ErrorCode::RebalanceInProgress, &self.id);
            step.responses.push((earlier, DelayedResponse::Join(response)));
        }
    }

    /// Waits for the assignment.
    pub(super) fn await_sync(&mut self, token: Token, step: &mut CoordinatorStep) {
        if let Some(earlier) = self.awaiting_sync.replace(token) {
            let response = sync_error(ErrorCode::RebalanceInProgress);
            step.responses.push((earlier, DelayedResponse::Sync(response)));
        }
    }

    /// Answers its JoinGroup, if one waits.
    pub(super) fn answer_join(&mut self, response: JoinGroupResponse, step: &mut CoordinatorStep) {
        if let Some(token) = self.awaiting_join.take() {
            step.responses.push((token, DelayedResponse::Join(response)));
        }
    }

    /// Answers its SyncGroup, if one waits; its session starts again then.
    pub(super) fn answer_sync(&mut self, response: SyncGroupResponse, step: &mut CoordinatorStep) {
        if let Some(token) = self.awaiting_sync.take() {
            step.responses.push((token, DelayedResponse::Sync(response)));
            self.renew(step.now.monotonic_ms);
        }
    }

    /// Answers whatever request of it waits with an error.
    pub(super) fn reject_waiting(&mut self, error: ErrorCode, step: &mut CoordinatorStep) {
        self.answer_join(join_error(error, &self.id), step);
        self.answer_sync(sync_error(error), step);
    }
}
