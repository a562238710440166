//! ListOffsets (2): the offset at a timestamp, or at a special one such as the latest.
//!
//! If there is none, the response is offset -1 with timestamp -1 and no error, as in Kafka. A search by
//! timestamp may read compressed batches, so it runs on a blocking thread, partition by partition, and ends
//! with the connection.
use std::sync::Arc;

use kafka_protocol::messages::list_offsets_request::ListOffsetsPartition;
use kafka_protocol::messages::list_offsets_response::{
    ListOffsetsPartitionResponse, ListOffsetsTopicResponse,
};
use kafka_protocol::messages::{ListOffsetsRequest, ListOffsetsResponse};
use tidemark_core::access::Operation;
use tidemark_log::partition::PartitionLog;
use tidemark_log::read::request::Isolation;
use tidemark_log::read::timestamp_lookup::FoundOffset;
use tidemark_protocol::error_code::ErrorCode;

use crate::api_error;
use crate::apis::repeated;
use crate::broker::{Broker, ServedTopic};
use crate::partition::Partition;
use crate::registry::Call;

/// The high watermark, or the last stable offset with read_committed.
const LATEST: i64 = -1;
/// The log start offset.
const EARLIEST: i64 = -2;
/// The record with the largest timestamp (KIP-734).
const MAX_TIMESTAMP: i64 = -3;
/// The first offset on local disks (KIP-405); everything is here.
const EARLIEST_LOCAL: i64 = -4;
/// The last offset in remote storage (KIP-1005); there is none.
const LATEST_TIERED: i64 = -5;
/// The first offset still to be uploaded (KIP-1023); there is none.
const EARLIEST_PENDING_UPLOAD: i64 = -6;

/// The first version whose answer has a leader epoch.
const WITH_EPOCH: i16 = 4;

/// The replica ids of a consumer and of a debugging one; others are followers.
const CONSUMER: i32 = -1;

pub(super) async fn handle<S: Broker>(
    broker: Arc<S>,
    call: Call,
    request: ListOffsetsRequest,
) -> ListOffsetsResponse {
    let isolation = match (request.replica_id.0, request.isolation_level) {
        (CONSUMER, 1) => Isolation::ReadCommitted,
        (CONSUMER, _) => Isolation::ReadUncommitted,
        _ => Isolation::LogEnd,
    };
    let partitions = request.topics.iter().flat_map(|topic| {
        let partitions = topic.partitions.iter();
        partitions.map(|partition| (topic.name.clone(), partition.partition_index))
    });
    let repeated = repeated(partitions);
    let mut topics = Vec::with_capacity(request.topics.len());
    for requested in request.topics {
        let allowed = call.permissions.check_topic(Operation::Describe, &requested.name);
        let topic = broker.topic(&requested.name);
        let mut partitions = Vec::with_capacity(requested.partitions.len());
        for partition in requested.partitions {
            let index = partition.partition_index;
            let found = if let Err(code) = allowed {
                Err(code)
            } else if repeated.contains(&(requested.name.clone(), index)) {
                Err(ErrorCode::InvalidRequest)
            } else if partition.timestamp >= 0 || partition.timestamp == MAX_TIMESTAMP {
                let permit = call.answer.permit().await;
                let (topic, version) = (topic.clone(), call.version);
                let looked_up = tokio::task::spawn_blocking(move || {
                    let found = look_up(topic.as_deref(), &partition, isolation, version);
                    drop(permit);
                    found
                });
                looked_up.await.unwrap_or(Err(ErrorCode::UnknownServerError))
            } else {
                look_up(topic.as_deref(), &partition, isolation, call.version)
            };
            partitions.push(encode(index, found, call.version));
        }
        let topic = ListOffsetsTopicResponse::default()
            .with_name(requested.name)
            .with_partitions(partitions);
        topics.push(topic);
    }
    ListOffsetsResponse::default().with_topics(topics)
}

fn encode(
    partition: i32,
    found: Result<Option<FoundOffset>, ErrorCode>,
    version: i16,
) -> ListOffsetsPartitionResponse {
    let response = ListOffsetsPartitionResponse::default()
        .with_partition_index(partition)
        .with_timestamp(-1)
        .with_offset(-1)
        .with_leader_epoch(-1);
    match found {
        Ok(Some(found)) => {
            let epoch = if version >= WITH_EPOCH {
                found.leader_epoch
            } else {
                -1
            };
            response
                .with_offset(found.offset)
                .with_timestamp(found.timestamp)
                .with_leader_epoch(epoch)
        }
        Ok(None) => response,
        Err(code) => response.with_error_code(code.code()),
    }
}

fn look_up(
    topic: Option<&ServedTopic>,
    requested: &ListOffsetsPartition,
    isolation: Isolation,
    version: i16,
) -> Result<Option<FoundOffset>, ErrorCode> {
    // Before anything is looked for, as in Kafka.
    let known_since = match requested.timestamp {
        MAX_TIMESTAMP => 7,
        EARLIEST_LOCAL => 8,
        LATEST_TIERED => 9,
        EARLIEST_PENDING_UPLOAD => 11,
        LATEST | EARLIEST | 0.. => 1,
        _ => return Err(ErrorCode::UnsupportedVersion),
    };
    if version < known_since {
        return Err(ErrorCode::UnsupportedVersion);
    }
    let partition = topic.and_then(|topic| topic.partition(requested.partition_index));
    let partition = partition.ok_or(ErrorCode::UnknownTopicOrPartition)?;
    partition.check_leader_epoch(requested.current_leader_epoch)?;
    let log = partition.log().ok_or(ErrorCode::KafkaStorageError)?;
    match requested.timestamp {
        LATEST => Ok(Some(latest(partition, log, isolation))),
        EARLIEST | EARLIEST_LOCAL => Ok(Some(earliest(partition, log))),
        MAX_TIMESTAMP => log
            .max_timestamp(isolation)
            .map_err(|error| api_error::read_code(&error)),
        LATEST_TIERED | EARLIEST_PENDING_UPLOAD => Ok(None),
        0.. => log
            .offset_for_timestamp(requested.timestamp, isolation)
            .map_err(|error| api_error::read_code(&error)),
        _ => Err(ErrorCode::UnsupportedVersion),
    }
}

fn latest(partition: &Partition, log: &PartitionLog, isolation: Isolation) -> FoundOffset {
    let bounds = log.bounds();
    FoundOffset {
        offset: match isolation {
            Isolation::ReadUncommitted => bounds.high_watermark,
            Isolation::ReadCommitted => bounds.last_stable_offset,
            Isolation::LogEnd => bounds.log_end,
        },
        timestamp: -1,
        leader_epoch: partition.leader_epoch(),
    }
}

fn earliest(partition: &Partition, log: &PartitionLog) -> FoundOffset {
    FoundOffset {
        offset: log.log_start(),
        timestamp: -1,
        leader_epoch: log.epoch_at_log_start(partition.leader_epoch()).unwrap_or(-1),
    }
}
