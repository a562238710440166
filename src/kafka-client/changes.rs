//! The requests that change a cluster.
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use kafka_protocol::messages as m;
use kafka_protocol::messages::TopicName;
use kafka_protocol::messages::create_partitions_request::CreatePartitionsTopic;
use kafka_protocol::messages::create_topics_request::{CreatableTopic, CreatableTopicConfig};
use kafka_protocol::messages::delete_topics_request::DeleteTopicState;
use kafka_protocol::messages::incremental_alter_configs_request::{AlterConfigsResource, AlterableConfig};
use tidemark_protocol::admin::{ConfigEdit, ConfigOperation, NewTopic};
use tidemark_protocol::error_code::ErrorCode;
use tokio::time::{Instant, sleep};
use uuid::Uuid;

use super::broker::BrokerClient;
use super::requests::{CREATE_TOPICS, TypedRequest as _, text};
use super::routing::Routing;
use super::settings::TOPIC;
use super::throttle::MAX_THROTTLE;
use super::topics::created;
use super::{Answers, ClusterDescription, ClusterError, NeededAcl};

/// The pause before a change that the controller did not take is sent again.
const BACKOFF: Duration = Duration::from_millis(200);

/// Topics in one request. A KRaft controller takes at most 10,000 changed settings at once.
const MAX_ALTERED_TOPICS: usize = 250;

/// A change that a plan cannot have the brokers validate.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ChangeRequest {
    CreatePartitions,
    DeleteRecords,
    DeleteTopics,
}

pub(super) async fn check_request(routing: &Routing, request: ChangeRequest) -> Result<(), ClusterError> {
    let api = match request {
        ChangeRequest::CreatePartitions => m::CreatePartitionsRequest::API,
        ChangeRequest::DeleteRecords => m::DeleteRecordsRequest::API,
        ChangeRequest::DeleteTopics => m::DeleteTopicsRequest::API,
    };
    let broker = routing.connected(routing.deadline()).await?;
    broker
        .check_support(&routing.connector(), routing.deadline(), api)
        .await
}

pub(super) async fn alter_topics(
    routing: &Routing,
    edits: &BTreeMap<Arc<str>, Vec<ConfigEdit>>,
    validate_only: bool,
) -> Answers<Arc<str>, ()> {
    let edits: Vec<_> = edits.iter().collect();
    let mut altered = Answers::new();
    for part in edits.chunks(MAX_ALTERED_TOPICS) {
        let resources = part.iter().map(|(topic, edits)| resource(topic, edits));
        let request = m::IncrementalAlterConfigsRequest::default()
            .with_resources(resources.collect())
            .with_validate_only(validate_only);
        let mut response = send_edits(routing, &request).await;
        for (topic, _) in part {
            let result = match &mut response {
                Ok((broker, results)) => results.remove(*topic).unwrap_or_else(|| {
                    Err(broker.invalid("IncrementalAlterConfigs", "the topic is missing"))
                }),
                Err(error) => Err(error.clone()),
            };
            let result = result.map_err(|error| error.needing(NeededAcl::Topic("AlterConfigs", topic)));
            altered.insert(Arc::clone(topic), result);
        }
    }
    altered
}

async fn send_edits(
    routing: &Routing,
    request: &m::IncrementalAlterConfigsRequest,
) -> Result<(Arc<BrokerClient>, Answers<Arc<str>, ()>), ClusterError> {
    let broker = routing.connected(routing.deadline()).await?;
    let response = routing.send(&broker, request).await;
    if has_timed_out(&response) {
        *broker.change_timed_out_at.lock() = Some(Instant::now());
    }
    let results = response?.responses.into_iter().map(|result| {
        let checked = ClusterError::check(result.error_code, result.error_message.as_ref());
        (Arc::from(result.resource_name.as_str()), checked)
    });
    Ok((broker, results.collect()))
}

pub(super) async fn create_topic(
    routing: &Routing,
    topic: &NewTopic,
    replicas: Option<i16>,
    validate_only: bool,
) -> Result<Uuid, ClusterError> {
    let settings = topic.config.iter().map(|(name, value)| {
        CreatableTopicConfig::default()
            .with_name(text(name))
            .with_value(value.as_deref().map(text))
    });
    let acl = NeededAcl::Topic("Create", &topic.name);
    let topic = CreatableTopic::default()
        .with_name(TopicName(text(&topic.name)))
        .with_num_partitions(topic.partitions.unwrap_or(-1))
        .with_replication_factor(replicas.unwrap_or(-1))
        .with_configs(settings.collect());
    let request = m::CreateTopicsRequest::default()
        .with_topics(vec![topic])
        .with_validate_only(validate_only)
        .with_timeout_ms(timeout_ms(routing));
    let request = &request;
    let send = |broker: Arc<BrokerClient>| async move {
        let response = broker
            .exchange(&routing.connector(), routing.deadline(), CREATE_TOPICS, request)
            .await?;
        created(&response).map_err(|error| broker.invalid(CREATE_TOPICS.name, error.to_string()))?
    };
    at_controller(routing, send)
        .await
        .map_err(|error| error.needing(acl))
}

pub(super) async fn create_partitions(
    routing: &Routing,
    topic: &str,
    count: i32,
) -> Result<(), ClusterError> {
    let acl = NeededAcl::Topic("Alter", topic);
    let topic = CreatePartitionsTopic::default()
        .with_name(TopicName(text(topic)))
        .with_count(count)
        .with_assignments(None);
    let request = m::CreatePartitionsRequest::default()
        .with_topics(vec![topic])
        .with_timeout_ms(timeout_ms(routing));
    let request = &request;
    let send = |broker: Arc<BrokerClient>| async move {
        let response = routing.send(&broker, request).await?;
        let result = response.results.first();
        let result = result.ok_or_else(|| broker.invalid("CreatePartitions", "the topic is missing"))?;
        ClusterError::check(result.error_code, result.error_message.as_ref())
    };
    at_controller(routing, send)
        .await
        .map_err(|error| error.needing(acl))
}

pub(super) async fn delete_topic(routing: &Routing, id: Uuid) -> Result<(), ClusterError> {
    if id.is_nil() {
        // By name, another topic that took the name since the check could be deleted.
        return Err(ClusterError::explained(
            ErrorCode::UnsupportedVersion,
            "the cluster has no topic ids; delete the topic with kafka-topics.sh",
        ));
    }
    let topic = DeleteTopicState::default().with_name(None).with_topic_id(id);
    let request = m::DeleteTopicsRequest::default()
        .with_topics(vec![topic])
        .with_timeout_ms(timeout_ms(routing));
    let request = &request;
    let send = |broker: Arc<BrokerClient>| async move {
        let response = routing.send(&broker, request).await?;
        let result = response.responses.first();
        let result = result.ok_or_else(|| broker.invalid("DeleteTopics", "the topic is missing"))?;
        ClusterError::check(result.error_code, result.error_message.as_ref())
    };
    at_controller(routing, send).await
}

/// Sends a change to the controller; with KRaft every broker passes it on. It is sent again only after the
/// two refusals that pass: the controller has moved, or the quota on mutations is used up (KIP-599).
async fn at_controller<T, Sent>(
    routing: &Routing,
    send: impl Fn(Arc<BrokerClient>) -> Sent,
) -> Result<T, ClusterError>
where
    Sent: Future<Output = Result<T, ClusterError>>,
{
    let start = Instant::now();
    loop {
        let deadline = routing.deadline();
        let cluster = ClusterDescription::from(routing.describe_again(deadline).await?);
        let controller = cluster.controller.ok_or(ErrorCode::BrokerNotAvailable)?;
        let broker = routing.broker(controller, deadline).await?;
        broker.connect(&routing.connector(), routing.deadline()).await?;
        let result = send(broker).await;
        let retry_for = match result.as_ref().err().and_then(ClusterError::code) {
            Some(ErrorCode::NotController) => routing.timeout() / 4,
            Some(ErrorCode::ThrottlingQuotaExceeded) => MAX_THROTTLE,
            _ => return result,
        };
        if start.elapsed() >= retry_for {
            return result;
        }
        sleep(BACKOFF).await;
    }
}

fn timeout_ms(routing: &Routing) -> i32 {
    // The broker gives up before this client does, so that its response still arrives.
    i32::try_from(routing.timeout().as_millis() / 2).unwrap_or(i32::MAX)
}

/// Whether this client has given up waiting for the broker, or the broker for the controller.
fn has_timed_out(response: &Result<m::IncrementalAlterConfigsResponse, ClusterError>) -> bool {
    match response {
        Ok(response) => response
            .responses
            .iter()
            .any(|result| result.error_code == ErrorCode::RequestTimedOut.code()),
        Err(error) => error.is_timeout(),
    }
}

fn resource(topic: &str, edits: &[ConfigEdit]) -> AlterConfigsResource {
    let edits = edits.iter().map(|edit| {
        AlterableConfig::default()
            .with_name(text(&edit.name))
            .with_config_operation(match edit.operation {
                ConfigOperation::Set => 0,
                ConfigOperation::Delete => 1,
                ConfigOperation::Append => 2,
                ConfigOperation::Subtract => 3,
            })
            .with_value(edit.value.as_deref().map(text))
    });
    AlterConfigsResource::default()
        .with_resource_type(TOPIC)
        .with_resource_name(text(topic))
        .with_configs(edits.collect())
}
