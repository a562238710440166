//! ListGroups (16): every group of either protocol.
use std::sync::Arc;

use kafka_protocol::messages::list_groups_response::ListedGroup;
use kafka_protocol::messages::{ListGroupsRequest, ListGroupsResponse};
use tidemark_core::access::Operation;

use crate::apis::weight;
use crate::group_coordinator::GroupCoordinator;
use crate::registry::Call;

pub(in crate::apis) async fn handle<G: GroupCoordinator>(
    groups: Arc<G>,
    call: Call,
    request: ListGroupsRequest,
) -> ListGroupsResponse {
    let listed = groups.list_groups(&request).into_iter();
    let listed = listed.filter(|ListedGroup { group_id, .. }| {
        call.permissions
            .may_group(Operation::Describe, group_id, || groups.topics_of(group_id))
    });
    let listed = listed.take_while(|group| call.answer.take(weight(group, call.version)));
    ListGroupsResponse::default().with_groups(listed.collect())
}
