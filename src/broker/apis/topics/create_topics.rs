//! CreateTopics (19).
//!
//! One broker can hold one replica: a replication factor above 1 is the same error as in Kafka with one node.
use std::sync::Arc;

use kafka_protocol::messages::create_topics_request::{
    CreatableReplicaAssignment, CreatableTopic, CreatableTopicConfig,
};
use kafka_protocol::messages::create_topics_response::{CreatableTopicConfigs, CreatableTopicResult};
use kafka_protocol::messages::{CreateTopicsRequest, CreateTopicsResponse, TopicName};
use tidemark_core::access::Operation;
use tidemark_protocol::admin::NewTopic;
use tidemark_protocol::creator::Creator;
use tidemark_protocol::error_code::ErrorCode;

use crate::api_error::ApiError;
use crate::apis::configs::config_resources::setting;
use crate::apis::{once, repeated, text, weight};
use crate::broker::{Broker, CreatedTopic};
use crate::registry::Call;

/// "The broker's default" for partitions and replication factor.
const DEFAULT: i32 = -1;

/// The first version that answers with the settings of a topic.
const SETTINGS_SINCE: i16 = 5;

pub(in crate::apis) async fn handle<S: Broker>(
    broker: Arc<S>,
    call: Call,
    request: CreateTopicsRequest,
) -> CreateTopicsResponse {
    let repeated = repeated(request.topics.iter().map(|topic| topic.name.clone()));
    let mut results = Vec::with_capacity(request.topics.len());
    for topic in once(request.topics, |topic| topic.name.clone()) {
        let name = topic.name.clone();
        if repeated.contains(&name) {
            let error = ApiError::new(ErrorCode::InvalidRequest, "Duplicate topic name.");
            results.push(rejected(name, error));
            continue;
        }
        if let Err(code) = call.permissions.check_topic(Operation::Create, &name) {
            results.push(rejected(name, ApiError::denied(code)));
            continue;
        }
        let asked = topic.configs.clone();
        let made_by = call.client.creator();
        results.push(
            match create(&*broker, topic, made_by, request.validate_only).await {
                Ok(created) => {
                    let described = describe(name, created, &asked);
                    if call.answer.take(weight(&described, call.version)) {
                        described
                    } else {
                        without_settings(described, call.version)
                    }
                }
                Err(error) => rejected(name, error),
            },
        );
    }
    CreateTopicsResponse::default().with_topics(results)
}

async fn create<S: Broker>(
    broker: &S,
    topic: CreatableTopic,
    made_by: Option<Creator>,
    validate_only: bool,
) -> Result<CreatedTopic, ApiError> {
    let partitions = if topic.assignments.is_empty() {
        check_counts(topic.num_partitions, topic.replication_factor)
    } else {
        check_assignments(&topic, broker.node_id())
    };
    let settings = topic.configs.into_iter();
    let settings = settings.map(|config| setting(config.name, config.value));
    let mut new = NewTopic {
        name: topic.name.to_string(),
        partitions: None,
        config: settings.collect(),
        made_by,
    };
    match partitions {
        Ok(partitions) => {
            new.partitions = partitions;
            broker.create_topic(new, validate_only).await
        }
        Err(error) => {
            // An invalid name or setting comes first, as in Kafka.
            broker.create_topic(new, true).await?;
            Err(error)
        }
    }
}

/// In Kafka's order: counts that cannot be, then the one that this single broker cannot reach.
fn check_counts(partitions: i32, replicas: i16) -> Result<Option<i32>, ApiError> {
    if replicas > 1 {
        check_partitions(partitions)?;
    }
    check_replication(replicas)?;
    check_partitions(partitions)
}

fn check_replication(factor: i16) -> Result<(), ApiError> {
    let message = match factor {
        -1 | 1 => return Ok(()),
        ..=0 => "Replication factor must be larger than 0, or -1 to use the default value.".to_owned(),
        _ => format!(
            "Unable to replicate the partition {factor} time(s): The target replication factor of {factor} cannot be \
             reached because only 1 broker(s) are registered."
        ),
    };
    Err(ApiError::new(ErrorCode::InvalidReplicationFactor, message))
}

fn check_partitions(count: i32) -> Result<Option<i32>, ApiError> {
    match count {
        DEFAULT => Ok(None),
        1.. => Ok(Some(count)),
        _ => Err(ApiError::new(
            ErrorCode::InvalidPartitions,
            format!("Number of partitions was set to {count}, an invalid non-positive value."),
        )),
    }
}

fn check_assignments(topic: &CreatableTopic, node: i32) -> Result<Option<i32>, ApiError> {
    if topic.num_partitions != DEFAULT || i32::from(topic.replication_factor) != DEFAULT {
        return Err(ApiError::new(
            ErrorCode::InvalidRequest,
            "A manual partition assignment was specified, but numPartitions and replicationFactor were not set to -1.",
        ));
    }
    let mut numbers: Vec<i32> = topic
        .assignments
        .iter()
        .map(|assignment| assignment.partition_index)
        .collect();
    numbers.sort_unstable();
    let consecutive = numbers
        .iter()
        .zip(0..)
        .all(|(number, expected)| *number == expected);
    let on_us =
        |assignment: &CreatableReplicaAssignment| matches!(&assignment.broker_ids[..], [id] if id.0 == node);
    if !consecutive || !topic.assignments.iter().all(on_us) {
        return Err(ApiError::new(
            ErrorCode::InvalidReplicaAssignment,
            format!(
                "Partitions must be numbered from 0 without gaps and be assigned to broker {node} alone."
            ),
        ));
    }
    Ok(i32::try_from(numbers.len()).ok())
}

fn rejected(name: TopicName, error: ApiError) -> CreatableTopicResult {
    CreatableTopicResult::default()
        .with_name(name)
        .with_error_code(error.code.code())
        .with_error_message(Some(text(error.message)))
        .with_num_partitions(-1)
        .with_replication_factor(-1)
        .with_configs(Some(Vec::new()))
}

/// The result without settings, which the memory limit of the response excludes; their own error reports
/// that.
fn without_settings(topic: CreatableTopicResult, version: i16) -> CreatableTopicResult {
    let topic = topic.with_configs(None);
    if version >= SETTINGS_SINCE {
        topic.with_topic_config_error_code(ErrorCode::PolicyViolation.code())
    } else {
        topic
    }
}

/// The settings that were asked for are answered as they were written, unlike in DescribeConfigs.
fn describe(name: TopicName, created: CreatedTopic, asked: &[CreatableTopicConfig]) -> CreatableTopicResult {
    let configs = created.config.into_iter().map(|entry| {
        let written = asked.iter().find(|config| *config.name == *entry.name);
        let written = written.and_then(|config| config.value.clone());
        CreatableTopicConfigs::default()
            .with_name(text(entry.name))
            .with_value(written.or(entry.value.map(text)))
            .with_read_only(entry.read_only)
            .with_config_source(entry.source as i8)
    });
    CreatableTopicResult::default()
        .with_name(name)
        .with_topic_id(created.id)
        .with_error_message(None)
        .with_num_partitions(created.partitions)
        .with_replication_factor(1)
        .with_configs(Some(configs.collect()))
}
