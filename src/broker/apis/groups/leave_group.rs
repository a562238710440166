//! LeaveGroup (13): one or several members leave.
use std::sync::Arc;

use kafka_protocol::messages::leave_group_request::MemberIdentity;
use kafka_protocol::messages::{LeaveGroupRequest, LeaveGroupResponse};
use tidemark_core::access::Operation;

use crate::group_coordinator::GroupCoordinator;
use crate::registry::Call;

/// The first version that names several members.
const BATCHED_SINCE: i16 = 3;

pub(in crate::apis) async fn handle<G: GroupCoordinator>(
    groups: Arc<G>,
    call: Call,
    mut request: LeaveGroupRequest,
) -> LeaveGroupResponse {
    if let Err(code) = call.check_group(&*groups, Operation::Read, &request.group_id) {
        return LeaveGroupResponse::default().with_error_code(code.code());
    }
    let is_batched = call.version >= BATCHED_SINCE;
    if !is_batched {
        let member = MemberIdentity::default().with_member_id(std::mem::take(&mut request.member_id));
        request.members = vec![member];
    }
    let mut response = groups.leave_group(request).await;
    if !is_batched {
        // The member's error is that of the whole response.
        let of_member = std::mem::take(&mut response.members)
            .first()
            .map(|member| member.error_code);
        response.error_code = of_member.unwrap_or(response.error_code);
    }
    response
}
