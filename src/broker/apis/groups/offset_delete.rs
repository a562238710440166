//! OffsetDelete (47): removes positions of a group, and with them its protection.
use std::sync::Arc;

use kafka_protocol::messages::offset_delete_response::{
    OffsetDeleteResponsePartition, OffsetDeleteResponseTopic,
};
use kafka_protocol::messages::{OffsetDeleteRequest, OffsetDeleteResponse};
use tidemark_core::access::Operation;
use tidemark_core::newtypes::TopicRef;

use crate::apis::take_denied;
use crate::group_coordinator::GroupCoordinator;
use crate::registry::Call;

pub(in crate::apis) async fn handle<G: GroupCoordinator>(
    groups: Arc<G>,
    call: Call,
    mut request: OffsetDeleteRequest,
) -> OffsetDeleteResponse {
    if let Err(code) = call.check_group(&*groups, Operation::Delete, &request.group_id) {
        return OffsetDeleteResponse::default().with_error_code(code.code());
    }
    let denied = take_denied(&call, &mut request.topics, |topic| {
        call.permissions.check_topic(Operation::Read, &topic.name)?;
        call.permissions
            .check_reader(Operation::Delete, &request.group_id, TopicRef(&topic.name))
    });
    let mut response = groups.delete_offsets(call.context(), request).await;
    if response.error_code == 0 {
        response.topics.extend(denied.into_iter().map(|(topic, code)| {
            let partitions = topic.partitions.iter().map(|partition| {
                OffsetDeleteResponsePartition::default()
                    .with_partition_index(partition.partition_index)
                    .with_error_code(code.code())
            });
            OffsetDeleteResponseTopic::default()
                .with_partitions(partitions.collect())
                .with_name(topic.name)
        }));
    }
    response
}
