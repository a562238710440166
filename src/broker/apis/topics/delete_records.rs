//! DeleteRecords (21): moves log start offsets, and answers where they are now.
use std::sync::{Arc, LazyLock};

use kafka_protocol::messages::delete_records_request::DeleteRecordsPartition;
use kafka_protocol::messages::delete_records_response::{
    DeleteRecordsPartitionResult, DeleteRecordsTopicResult,
};
use kafka_protocol::messages::{DeleteRecordsRequest, DeleteRecordsResponse};
use tidemark_core::access::Operation;
use tidemark_core::newtypes::TopicRef;
use tidemark_core::telemetry::logging::LineLimit;
use tidemark_core::text;
use tidemark_protocol::error_code;
use tidemark_protocol::error_code::ErrorCode;

use crate::api_error::ApiError;
use crate::broker::Broker;
use crate::registry::Call;

pub(in crate::apis) async fn handle<S: Broker>(
    broker: Arc<S>,
    call: Call,
    request: DeleteRecordsRequest,
) -> DeleteRecordsResponse {
    let mut topics = Vec::with_capacity(request.topics.len());
    for topic in request.topics {
        let allowed = call.permissions.check_topic(Operation::Delete, &topic.name);
        let mut partitions = Vec::with_capacity(topic.partitions.len());
        // One event for a topic: the first message, and the number of partitions.
        let mut blocked = None;
        for asked in topic.partitions {
            let result = DeleteRecordsPartitionResult::default().with_partition_index(asked.partition_index);
            if let Err(code) = allowed {
                partitions.push(result.with_low_watermark(-1).with_error_code(code.code()));
                continue;
            }
            let outcome = delete(&*broker, &topic.name, asked.partition_index, asked.offset).await;
            partitions.push(match outcome {
                Ok(log_start) => result.with_low_watermark(log_start),
                Err(error) => {
                    if error.code == ErrorCode::PolicyViolation {
                        blocked.get_or_insert((error.message, 0)).1 += 1;
                    } else {
                        log_failure(&*broker, &topic.name, &asked, &error);
                    }
                    result.with_low_watermark(-1).with_error_code(error.code.code())
                }
            });
        }
        if let Some((message, count)) = blocked {
            let message = match count {
                1 => message,
                count => format!("{message}. The request is blocked on {count} partitions"),
            };
            broker.report_blocked(&call.client, "DeleteRecords", TopicRef(&topic.name), &message);
        }
        topics.push(
            DeleteRecordsTopicResult::default()
                .with_name(topic.name)
                .with_partitions(partitions),
        );
    }
    DeleteRecordsResponse::default().with_topics(topics)
}

fn log_failure(broker: &impl Broker, topic: &str, asked: &DeleteRecordsPartition, error: &ApiError) {
    static LINES: LazyLock<LineLimit> = LazyLock::new(LineLimit::default);
    if let Some(suppressed) = LINES.pass(broker.clock().monotonic()) {
        tracing::info!(
            topic = %text::name(topic),
            partition = asked.partition_index,
            offset = asked.offset,
            code = error_code::describe(error.code.code()),
            message = text::truncated(&error.message, 1_000),
            suppressed,
            "DeleteRecords request failed"
        );
    }
}

async fn delete<S: Broker>(broker: &S, name: &str, partition: i32, offset: i64) -> Result<i64, ApiError> {
    let topic = broker.topic(name).ok_or_else(|| ApiError::unknown_topic(name))?;
    if topic.internal {
        return Err(ApiError::new(
            ErrorCode::InvalidTopicException,
            format!("Cannot delete records of internal topic {name}"),
        ));
    }
    topic
        .partition(partition)
        .ok_or_else(|| ApiError::unknown_partition(name, partition))?;
    broker.delete_records(name, partition, offset).await
}
