//! ConsumerGroupDescribe (69, KIP-848): groups of the consumer protocol, their members and assignments.
use std::sync::Arc;

use kafka_protocol::messages::consumer_group_describe_response::DescribedGroup;
use kafka_protocol::messages::{ConsumerGroupDescribeRequest, ConsumerGroupDescribeResponse};
use tidemark_core::access::Operation;

use crate::apis::{once, operations, text, weight};
use crate::group_coordinator::GroupCoordinator;
use crate::registry::Call;

pub(in crate::apis) async fn handle<G: GroupCoordinator>(
    groups: Arc<G>,
    call: Call,
    request: ConsumerGroupDescribeRequest,
) -> ConsumerGroupDescribeResponse {
    let described = once(request.group_ids, Clone::clone).into_iter().map(|group_id| {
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
        let group = match groups.describe_consumer_group(&group_id) {
            Ok(group) => group.with_authorized_operations(allowed()),
            Err(error) => DescribedGroup::default()
                .with_error_code(error.code.code())
                .with_error_message(Some(text(error.message)))
                .with_group_state(text("Dead")),
        };
        group.with_group_id(group_id)
    });
    let described = described.take_while(|group| call.answer.take(weight(group, call.version)));
    ConsumerGroupDescribeResponse::default().with_groups(described.collect())
}
