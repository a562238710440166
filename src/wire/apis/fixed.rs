//! The APIs whose answer never changes, because there is one broker, without authentication and quotas.
use std::sync::Arc;

use kafka_protocol::messages::describe_user_scram_credentials_response::DescribeUserScramCredentialsResult;
use kafka_protocol::messages::elect_leaders_response::{PartitionResult, ReplicaElectionResult};
use kafka_protocol::messages::{
    DescribeAclsRequest, DescribeAclsResponse, DescribeClientQuotasRequest, DescribeClientQuotasResponse,
    DescribeUserScramCredentialsRequest, DescribeUserScramCredentialsResponse, ElectLeadersRequest,
    ElectLeadersResponse, ListPartitionReassignmentsRequest, ListPartitionReassignmentsResponse,
};

use crate::wire::apis::text;
use crate::wire::broker::Broker;
use crate::wire::error_code::ErrorCode;
use crate::wire::registry::Call;

/// DescribeAcls (29): there is no authorizer.
pub(super) async fn acls<S: Broker>(
    _broker: Arc<S>,
    _call: Call,
    _request: DescribeAclsRequest,
) -> DescribeAclsResponse {
    DescribeAclsResponse::default()
        .with_error_code(ErrorCode::SecurityDisabled.code())
        .with_error_message(Some(text("No Authorizer is configured.")))
}

/// ElectLeaders (43): the only broker leads already.
pub(super) async fn elect_leaders<S: Broker>(
    broker: Arc<S>,
    _call: Call,
    request: ElectLeadersRequest,
) -> ElectLeadersResponse {
    // Asked about all partitions, Kafka names only those where something happened: none.
    let asked = request.topic_partitions.unwrap_or_default();
    let results = asked.into_iter().map(|asked| {
        let topic = broker.topic(&asked.topic);
        let partitions = asked.partitions.into_iter().map(|index| {
            let known = topic.as_ref().and_then(|topic| topic.partition(index)).is_some();
            let (code, message) = if known {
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
    ElectLeadersResponse::default().with_replica_election_results(results.collect())
}

/// ListPartitionReassignments (46): none, ever. `kafka-topics --describe` asks.
pub(super) async fn partition_reassignments<S: Broker>(
    _broker: Arc<S>,
    _call: Call,
    _request: ListPartitionReassignmentsRequest,
) -> ListPartitionReassignmentsResponse {
    ListPartitionReassignmentsResponse::default().with_error_message(None)
}

/// DescribeClientQuotas (48): there are none.
pub(super) async fn client_quotas<S: Broker>(
    _broker: Arc<S>,
    _call: Call,
    _request: DescribeClientQuotasRequest,
) -> DescribeClientQuotasResponse {
    DescribeClientQuotasResponse::default()
        .with_error_message(None)
        .with_entries(Some(Vec::new()))
}

/// DescribeUserScramCredentials (50): there are none.
pub(super) async fn user_scram_credentials<S: Broker>(
    _broker: Arc<S>,
    _call: Call,
    request: DescribeUserScramCredentialsRequest,
) -> DescribeUserScramCredentialsResponse {
    let results = request.users.unwrap_or_default().into_iter().map(|user| {
        let message = format!(
            "Attempt to describe a user credential that does not exist: {}",
            user.name
        );
        DescribeUserScramCredentialsResult::default()
            .with_user(user.name)
            .with_error_code(ErrorCode::ResourceNotFound.code())
            .with_error_message(Some(text(message)))
    });
    DescribeUserScramCredentialsResponse::default()
        .with_error_message(None)
        .with_results(results.collect())
}
