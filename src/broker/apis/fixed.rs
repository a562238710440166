//! The APIs whose answer never changes, because there is one broker, which stores no quotas and no credentials.
use std::sync::Arc;

use kafka_protocol::messages::describe_user_scram_credentials_response::DescribeUserScramCredentialsResult;
use kafka_protocol::messages::elect_leaders_response::{PartitionResult, ReplicaElectionResult};
use kafka_protocol::messages::{
    DescribeClientQuotasRequest, DescribeClientQuotasResponse, DescribeUserScramCredentialsRequest,
    DescribeUserScramCredentialsResponse, ElectLeadersRequest, ElectLeadersResponse,
    ListPartitionReassignmentsRequest, ListPartitionReassignmentsResponse,
};
use tidemark_core::access::Operation;
use tidemark_protocol::error_code;
use tidemark_protocol::error_code::ErrorCode;

use crate::api_error::ApiError;
use crate::apis::text;
use crate::broker::Broker;
use crate::registry::Call;

/// ElectLeaders (43): the only broker leads already.
pub(super) async fn elect_leaders<S: Broker>(
    broker: Arc<S>,
    call: Call,
    request: ElectLeadersRequest,
) -> ElectLeadersResponse {
    let denied = call.permissions.check_cluster(Operation::Alter).err();
    // Asked about all partitions, Kafka names only those where something happened: none.
    let asked = request.topic_partitions.unwrap_or_default();
    let results = asked.into_iter().map(|asked| {
        let topic = broker.topic(&asked.topic);
        let partitions = asked.partitions.into_iter().map(|index| {
            let known = topic.as_ref().and_then(|topic| topic.partition(index)).is_some();
            let (code, message) = if let Some(code) = denied {
                (code, "Only super users may elect leaders.")
            } else if known {
                (
                    ErrorCode::ElectionNotNeeded,
                    "Leader election not needed for topic partition.",
                )
            } else {
                (
                    ErrorCode::UnknownTopicOrPartition,
                    "This server does not host this topic-partition.",
                )
            };
            PartitionResult::default()
                .with_partition_id(index)
                .with_error_code(code.code())
                .with_error_message(Some(text(message)))
        });
        ReplicaElectionResult::default()
            .with_partition_result(partitions.collect())
            .with_topic(asked.topic)
    });
    // Version 0 has no error of the whole response.
    ElectLeadersResponse::default()
        .with_error_code(error_code::number(denied.filter(|_| call.version > 0)))
        .with_replica_election_results(results.collect())
}

/// ListPartitionReassignments (46): none, ever. `kafka-topics --describe` asks.
pub(super) async fn partition_reassignments<S: Broker>(
    _broker: Arc<S>,
    call: Call,
    _request: ListPartitionReassignmentsRequest,
) -> ListPartitionReassignmentsResponse {
    if let Err(code) = call.permissions.check_cluster(Operation::Describe) {
        return ListPartitionReassignmentsResponse::default().with_error_code(code.code());
    }

    ListPartitionReassignmentsResponse::default().with_error_message(None)
}

/// DescribeClientQuotas (48): there are none.
pub(super) async fn client_quotas<S: Broker>(
    _broker: Arc<S>,
    call: Call,
    _request: DescribeClientQuotasRequest,
) -> DescribeClientQuotasResponse {
    if let Err(code) = call.permissions.check_cluster(Operation::DescribeConfigs) {
        return DescribeClientQuotasResponse::default().with_error_code(code.code());
    }

    DescribeClientQuotasResponse::default()
        .with_error_message(None)
        .with_entries(Some(Vec::new()))
}

/// DescribeUserScramCredentials (50): there are none.
pub(super) async fn user_scram_credentials<S: Broker>(
    _broker: Arc<S>,
    call: Call,
    request: DescribeUserScramCredentialsRequest,
) -> DescribeUserScramCredentialsResponse {
    let denied = call.permissions.check_cluster(Operation::Describe).err();
    let results = request.users.unwrap_or_default().into_iter().map(|user| {
        let message = format!(
            "Attempt to describe a user credential that does not exist: {}",
            user.name
        );
        let error = denied.map_or(
            ApiError::new(ErrorCode::ResourceNotFound, message),
            ApiError::denied,
        );
        DescribeUserScramCredentialsResult::default()
            .with_user(user.name)
            .with_error_code(error.code.code())
            .with_error_message(Some(text(error.message)))
    });
    DescribeUserScramCredentialsResponse::default()
        .with_error_code(error_code::number(denied))
        .with_error_message(None)
        .with_results(results.collect())
}
