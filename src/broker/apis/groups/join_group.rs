//! JoinGroup (11): become a member; answered when the rebalance completes.
use std::sync::Arc;

use kafka_protocol::messages::{JoinGroupRequest, JoinGroupResponse};

use crate::group_coordinator::GroupCoordinator;
use crate::registry::Call;

/// The first version with a rebalance timeout; before, it is the session timeout.
const REBALANCE_TIMEOUT_SINCE: i16 = 1;
const NULLABLE_PROTOCOL_SINCE: i16 = 7;

pub(in crate::apis) async fn handle<G: GroupCoordinator>(
    groups: Arc<G>,
    call: Call,
    mut request: JoinGroupRequest,
) -> JoinGroupResponse {
    let (context, version) = (call.context(), call.version);
    // The other members may take long.
    drop(call);
    if version < REBALANCE_TIMEOUT_SINCE {
        request.rebalance_timeout_ms = request.session_timeout_ms;
    }
    let mut response = groups.join_group(context, request).await;
    if version < NULLABLE_PROTOCOL_SINCE {
        response.protocol_name.get_or_insert_default();
    }
    response
}
