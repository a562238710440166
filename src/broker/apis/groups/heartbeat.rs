//! Heartbeat (12): a member of a classic group is alive.
use std::sync::Arc;

use kafka_protocol::messages::{HeartbeatRequest, HeartbeatResponse};
use tidemark_core::access::Operation;
use tidemark_protocol::error_code;

use crate::group_coordinator::GroupCoordinator;
use crate::registry::Call;

pub(in crate::apis) async fn handle<G: GroupCoordinator>(
    groups: Arc<G>,
    call: Call,
    request: HeartbeatRequest,
) -> HeartbeatResponse {
    let allowed = call.check_group(&*groups, Operation::Read, &request.group_id);
    let error = allowed.and_then(|()| groups.heartbeat(&request)).err();
    HeartbeatResponse::default().with_error_code(error_code::number(error))
}
