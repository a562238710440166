//! Heartbeat (12): a member of a classic group is alive.
use std::sync::Arc;

use kafka_protocol::messages::{HeartbeatRequest, HeartbeatResponse};

use crate::resource::access::Operation;
use crate::wire::error_code;
use crate::wire::group_coordinator::GroupCoordinator;
use crate::wire::registry::Call;

pub(super) async fn handle<G: GroupCoordinator>(
    groups: Arc<G>,
    call: Call,
    request: HeartbeatRequest,
) -> HeartbeatResponse {
    let allowed = call.check_group(&*groups, Operation::Read, &request.group_id);
    let error = allowed.and_then(|()| groups.heartbeat(&request)).err();
    HeartbeatResponse::default().with_error_code(error_code::number(error))
}
