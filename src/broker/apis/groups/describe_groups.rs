//! DescribeGroups (15): classic groups and their members.
use std::sync::Arc;

use kafka_protocol::messages::describe_groups_response::DescribedGroup;
use kafka_protocol::messages::{DescribeGroupsRequest, DescribeGroupsResponse};
use tidemark_core::access::Operation;

use crate::apis::{OPERATIONS_NOT_ASKED, once, operations, text, weight};
use crate::group_coordinator::GroupCoordinator;
use crate::registry::Call;

/// KIP-1043: before this version an unknown group is described as dead, without an error.
const NOT_FOUND_SINCE: i16 = 6;

pub(in crate::apis) async fn handle<G: GroupCoordinator>(
    groups: Arc<G>,
    call: Call,
    request: DescribeGroupsRequest,
) -> DescribeGroupsResponse {
    let described = once(request.groups, Clone::clone).into_iter().map(|group_id| {
        if let Err(code) = call.check_group(&*groups, Operation::Describe, &group_id) {
            return DescribedGroup::default()
                .with_group_id(group_id)
                .with_error_code(code.code());
        }
        let allowed = || {
            operations(request.include_authorized_operations, || {
                call.permissions
                    .group_operations(&group_id, || groups.topics_of(&group_id))
            })
        };
        let group = match groups.describe_group(&group_id) {
            Ok(group) => group.with_authorized_operations(allowed()),
            Err(error) => {
                let dead = DescribedGroup::default().with_group_state(text("Dead"));
                if call.version >= NOT_FOUND_SINCE {
                    dead.with_authorized_operations(OPERATIONS_NOT_ASKED)
                        .with_error_code(error.code.code())
                        .with_error_message(Some(text(error.message)))
                } else {
                    dead.with_authorized_operations(allowed())
                }
            }
        };
        group.with_group_id(group_id)
    });
    let described = described.take_while(|group| call.answer.take(weight(group, call.version)));
    DescribeGroupsResponse::default().with_groups(described.collect())
}
