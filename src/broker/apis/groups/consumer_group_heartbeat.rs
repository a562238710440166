//! ConsumerGroupHeartbeat (68, KIP-848): the only request of a member of the consumer protocol.
use std::sync::Arc;

use kafka_protocol::messages::{ConsumerGroupHeartbeatRequest, ConsumerGroupHeartbeatResponse};
use tidemark_core::access::Operation;
use tidemark_core::newtypes::TopicRef;
use tidemark_protocol::error_code::ErrorCode;

use crate::api_error::ApiError;
use crate::apis::text;
use crate::group_coordinator::GroupCoordinator;
use crate::registry::Call;

pub(in crate::apis) async fn handle<G: GroupCoordinator>(
    groups: Arc<G>,
    call: Call,
    request: ConsumerGroupHeartbeatRequest,
) -> ConsumerGroupHeartbeatResponse {
    let response = match authorize(&*groups, &call, &request) {
        Ok(()) => groups.consumer_group_heartbeat(call.context(), request).await,
        Err(code) => Err(ApiError::denied(code)),
    };
    response.unwrap_or_else(|error| {
        ConsumerGroupHeartbeatResponse::default()
            .with_error_code(error.code.code())
            .with_error_message(Some(text(error.message)))
    })
}

/// A regular expression needs no check: it matches only topics that the member may read.
fn authorize(
    groups: &impl GroupCoordinator,
    call: &Call,
    request: &ConsumerGroupHeartbeatRequest,
) -> Result<(), ErrorCode> {
    call.check_group(groups, Operation::Read, &request.group_id)?;
    request
        .subscribed_topic_names
        .iter()
        .flatten()
        .try_for_each(|topic| {
            call.permissions.check_topic(Operation::Describe, topic)?;
            call.permissions
                .check_reader(Operation::Read, &request.group_id, TopicRef(topic))
        })
}
