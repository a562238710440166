//! DescribeProducers (61): the idempotent producers whose state a partition keeps.
use std::sync::Arc;

use kafka_protocol::messages::describe_producers_response::{
    PartitionResponse, ProducerState, TopicResponse,
};
use kafka_protocol::messages::{DescribeProducersRequest, DescribeProducersResponse, ProducerId};
use tidemark_core::access::Operation;
use tidemark_log::partition::PartitionLog;
use tidemark_protocol::error_code::ErrorCode;

use crate::api_error::ApiError;
use crate::apis::{once, text, weight};
use crate::broker::Broker;
use crate::registry::Call;

pub(super) async fn handle<S: Broker>(
    broker: Arc<S>,
    call: Call,
    request: DescribeProducersRequest,
) -> DescribeProducersResponse {
    let topics = once(request.topics, |asked| asked.name.clone());
    let topics = topics.into_iter().map(|asked| {
        let denied = call.permissions.check_topic(Operation::Read, &asked.name).err();
        let topic = broker.topic(&asked.name);
        let partitions = once(asked.partition_indexes, |index| *index);
        let partitions = partitions.into_iter().map(|index| {
            let partition = topic.as_ref().and_then(|topic| topic.partition(index));
            let log = match (denied, partition) {
                (Some(code), _) => Err(ApiError::denied(code)),
                (None, None) => Err(ApiError::unknown_partition(&asked.name, index)),
                (None, Some(partition)) => partition
                    .online_log()
                    .map_err(|reason| ApiError::new(ErrorCode::KafkaStorageError, reason)),
            };
            let response = PartitionResponse::default().with_partition_index(index);
            match log {
                Ok(log) => response
                    .with_error_message(None)
                    .with_active_producers(producers(log)),
                Err(error) => response
                    .with_error_code(error.code.code())
                    .with_error_message(Some(text(error.message))),
            }
        });
        let partitions = partitions
            .take_while(|partition| call.answer.take(weight(partition, call.version)))
            .collect();
        TopicResponse::default()
            .with_name(asked.name)
            .with_partitions(partitions)
    });
    DescribeProducersResponse::default().with_topics(topics.collect())
}

fn producers(log: &PartitionLog) -> Vec<ProducerState> {
    log.with_producers(|states| {
        let states = states.producers().iter();
        let states = states.map(|(id, state)| {
            ProducerState::default()
                .with_producer_id(ProducerId(*id))
                .with_producer_epoch(i32::from(state.epoch))
                .with_last_sequence(state.last_sequence())
                .with_last_timestamp(state.last_timestamp)
                .with_coordinator_epoch(state.coordinator_epoch)
                .with_current_txn_start_offset(state.open_txn_from.unwrap_or(-1))
        });
        states.collect()
    })
}
