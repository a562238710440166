//! CreatePartitions (37): one result per topic, always.
use std::sync::Arc;

use kafka_protocol::messages::create_partitions_request::CreatePartitionsTopic;
use kafka_protocol::messages::create_partitions_response::CreatePartitionsTopicResult;
use kafka_protocol::messages::{CreatePartitionsRequest, CreatePartitionsResponse};
use tidemark_core::access::Operation;
use tidemark_protocol::creator::Creator;
use tidemark_protocol::error_code::ErrorCode;

use crate::api_error::ApiError;
use crate::apis::{once, repeated, text};
use crate::broker::Broker;
use crate::registry::Call;

pub(in crate::apis) async fn handle<S: Broker>(
    broker: Arc<S>,
    call: Call,
    request: CreatePartitionsRequest,
) -> CreatePartitionsResponse {
    let repeated = repeated(request.topics.iter().map(|topic| topic.name.clone()));
    let mut results = Vec::with_capacity(request.topics.len());
    for topic in once(request.topics, |topic| topic.name.clone()) {
        let outcome = if repeated.contains(&topic.name) {
            Err(ApiError::new(ErrorCode::InvalidRequest, "Duplicate topic name."))
        } else if let Err(code) = call.permissions.check_topic(Operation::Alter, &topic.name) {
            Err(ApiError::denied(code))
        } else {
            grow(&*broker, &topic, call.client.creator(), request.validate_only).await
        };
        let result = CreatePartitionsTopicResult::default().with_name(topic.name);
        results.push(match outcome {
            Ok(()) => result,
            Err(error) => result
                .with_error_code(error.code.code())
                .with_error_message(Some(text(error.message))),
        });
    }
    CreatePartitionsResponse::default().with_results(results)
}

async fn grow<S: Broker>(
    broker: &S,
    asked: &CreatePartitionsTopic,
    made_by: Option<Creator>,
    validate_only: bool,
) -> Result<(), ApiError> {
    let topic = broker
        .topic(&asked.name)
        .ok_or_else(|| ApiError::unknown_topic(&asked.name))?;
    let current = topic.partitions.len();
    if let Some(assignments) = &asked.assignments {
        let node = broker.node_id();
        let added = usize::try_from(asked.count).unwrap_or(0).saturating_sub(current);
        let on_us = assignments
            .iter()
            .all(|one| matches!(&one.broker_ids[..], [id] if id.0 == node));
        if assignments.len() != added || !on_us {
            return Err(ApiError::new(
                ErrorCode::InvalidReplicaAssignment,
                format!(
                    "{} assignments were given for {added} added partitions; each must name broker {node} alone.",
                    assignments.len()
                ),
            ));
        }
    }
    broker
        .create_partitions(&asked.name, asked.count, made_by, validate_only)
        .await
}
