//! SyncGroup (14): the leader sends the assignment, every member gets its part.
use std::sync::Arc;

use kafka_protocol::messages::{SyncGroupRequest, SyncGroupResponse};
use tidemark_core::access::Operation;
use tidemark_protocol::error_code::ErrorCode;

use crate::group_coordinator::GroupCoordinator;
use crate::registry::Call;

/// The first version that names the protocol, in request and response; it must.
const PROTOCOL_SINCE: i16 = 5;

pub(in crate::apis) async fn handle<G: GroupCoordinator>(
    groups: Arc<G>,
    call: Call,
    request: SyncGroupRequest,
) -> SyncGroupResponse {
    let names_both = request.protocol_type.is_some() && request.protocol_name.is_some();
    if call.version >= PROTOCOL_SINCE && !names_both {
        return SyncGroupResponse::default().with_error_code(ErrorCode::InconsistentGroupProtocol.code());
    }
    if let Err(code) = call.check_group(&*groups, Operation::Read, &request.group_id) {
        return SyncGroupResponse::default().with_error_code(code.code());
    }
    // The leader may take long.
    drop(call);
    groups.sync_group(request).await
}
