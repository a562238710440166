//! OffsetCommit (8): moves the positions of a group, on the topics that allow it.
use std::sync::Arc;

use kafka_protocol::messages::offset_commit_request::OffsetCommitRequestTopic;
use kafka_protocol::messages::offset_commit_response::{
    OffsetCommitResponsePartition, OffsetCommitResponseTopic,
};
use kafka_protocol::messages::{OffsetCommitRequest, OffsetCommitResponse};
use tidemark_core::access::Operation;
use tidemark_core::newtypes::TopicRef;
use tidemark_protocol::error_code::ErrorCode;

use crate::apis::take_denied;
use crate::group_coordinator::GroupCoordinator;
use crate::registry::Call;

pub(in crate::apis) async fn handle<G: GroupCoordinator>(
    groups: Arc<G>,
    call: Call,
    mut request: OffsetCommitRequest,
) -> OffsetCommitResponse {
    let of_group = call.check_group(&*groups, Operation::Read, &request.group_id);
    let denied = take_denied(&call, &mut request.topics, |topic| {
        of_group?;
        let topic = call.topic_name(&*groups, &topic.name, topic.topic_id)?;
        call.permissions.check_topic(Operation::Read, &topic)?;
        call.permissions
            .check_reader(Operation::Read, &request.group_id, TopicRef(&topic))
    });
    let mut response = match of_group {
        Ok(()) => groups.commit_offsets(call.context(), request).await,
        Err(_) => OffsetCommitResponse::default(),
    };
    response.topics.extend(denied.into_iter().map(failed));
    response
}

fn failed((topic, code): (OffsetCommitRequestTopic, ErrorCode)) -> OffsetCommitResponseTopic {
    let partitions = topic.partitions.iter().map(|partition| {
        OffsetCommitResponsePartition::default()
            .with_partition_index(partition.partition_index)
            .with_error_code(code.code())
    });
    OffsetCommitResponseTopic::default()
        .with_partitions(partitions.collect())
        .with_name(topic.name)
        .with_topic_id(topic.topic_id)
}
