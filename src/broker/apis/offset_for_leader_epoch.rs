//! OffsetForLeaderEpoch (23): where an epoch ended, so that a client finds out whether its position is still
//! on this log.
use std::sync::Arc;

use kafka_protocol::messages::offset_for_leader_epoch_request::OffsetForLeaderPartition;
use kafka_protocol::messages::offset_for_leader_epoch_response::{
    EpochEndOffset, OffsetForLeaderTopicResult,
};
use kafka_protocol::messages::{OffsetForLeaderEpochRequest, OffsetForLeaderEpochResponse};
use tidemark_core::access::Operation;
use tidemark_protocol::error_code::ErrorCode;

use crate::broker::{Broker, ServedTopic};
use crate::registry::Call;

pub(super) async fn handle<S: Broker>(
    broker: Arc<S>,
    call: Call,
    request: OffsetForLeaderEpochRequest,
) -> OffsetForLeaderEpochResponse {
    let topics = request.topics.into_iter().map(|asked| {
        let allowed = call.permissions.check_topic(Operation::Describe, &asked.topic);
        let topic = broker.topic(&asked.topic);
        let partitions = asked.partitions.iter().map(|partition| {
            let result = EpochEndOffset::default().with_partition(partition.partition);
            match allowed.and_then(|()| end_of(topic.as_deref(), partition)) {
                Ok((epoch, end)) => result.with_leader_epoch(epoch).with_end_offset(end),
                Err(code) => result
                    .with_error_code(code.code())
                    .with_leader_epoch(-1)
                    .with_end_offset(-1),
            }
        });
        OffsetForLeaderTopicResult::default()
            .with_topic(asked.topic)
            .with_partitions(partitions.collect())
    });
    OffsetForLeaderEpochResponse::default().with_topics(topics.collect())
}

fn end_of(topic: Option<&ServedTopic>, asked: &OffsetForLeaderPartition) -> Result<(i32, i64), ErrorCode> {
    let partition = topic.and_then(|topic| topic.partition(asked.partition));
    let partition = partition.ok_or(ErrorCode::UnknownTopicOrPartition)?;
    partition.check_leader_epoch(asked.current_leader_epoch)?;
    let log = partition.log().ok_or(ErrorCode::KafkaStorageError)?;
    Ok(log.end_offset_for_epoch(asked.leader_epoch, partition.leader_epoch()))
}
