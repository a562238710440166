//! Metadata (3): brokers, topics, partitions, leaders.
//!
//! There is one broker, which leads everything and is its own in-sync set. The leader epoch it shows never
//! goes back (clients ignore older metadata); topics are created only where that is switched on.
use std::sync::Arc;

use kafka_protocol::messages::metadata_response::{
    MetadataResponseBroker, MetadataResponsePartition, MetadataResponseTopic,
};
use kafka_protocol::messages::{BrokerId, MetadataRequest, MetadataResponse, TopicName};
use kafka_protocol::protocol::StrBytes;
use tidemark_core::access::Operation;
use tidemark_protocol::admin::NewTopic;
use tidemark_protocol::error_code::ErrorCode;
use uuid::Uuid;

use crate::apis::{once, operations, text};
use crate::authorization::Permissions;
use crate::broker::{Broker, ServedTopic};
use crate::group_coordinator::ClientIdentity;
use crate::registry::Call;

/// The first version whose empty topic list means none instead of all.
const EMPTY_MEANS_NONE: i16 = 1;
const DENIED: ErrorCode = ErrorCode::TopicAuthorizationFailed;

/// About what a topic without partitions takes in an answer, and what a partition does.
const TOPIC_BYTES: usize = 512;
const PARTITION_BYTES: usize = 320;

pub(in crate::apis) async fn handle<S: Broker>(
    broker: Arc<S>,
    call: Call,
    request: MetadataRequest,
) -> MetadataResponse {
    let node = BrokerId(broker.node_id());
    let permissions = &call.permissions;
    let mut topics = Vec::new();
    let fits = |topic: &MetadataResponseTopic| {
        call.answer
            .take(TOPIC_BYTES + topic.partitions.len() * PARTITION_BYTES)
    };
    let asked = request
        .topics
        .filter(|asked| call.version >= EMPTY_MEANS_NONE || !asked.is_empty());
    match asked {
        None => {
            let all = broker.topics();
            let visible = all
                .iter()
                .filter(|topic| permissions.may_topic(Operation::Describe, &topic.name));
            topics.extend(visible.map(|topic| describe(topic, node)).take_while(fits));
        }
        Some(asked) => {
            for topic in once(asked, |topic| (topic.name.clone(), topic.topic_id)) {
                let answer = match &topic.name {
                    Some(name) if permissions.check_topic(Operation::Describe, name).is_err() => {
                        missing(DENIED).with_name(topic.name)
                    }
                    Some(name) => {
                        let may_create = request.allow_auto_topic_creation
                            && broker.auto_create_topics()
                            && permissions.may_topic(Operation::Create, name);
                        by_name(&*broker, name, may_create.then_some(&*call.client), node).await
                    }
                    None => by_id(&*broker, permissions, topic.topic_id, node),
                };
                if !fits(&answer) {
                    break;
                }
                topics.push(answer);
            }
        }
    }
    for topic in topics
        .iter_mut()
        .filter(|topic| topic.error_code != DENIED.code())
    {
        let authorized = || permissions.topic_operations(topic.name.as_ref().map_or("", |name| name));
        topic.topic_authorized_operations =
            operations(request.include_topic_authorized_operations, authorized);
    }
    let of_cluster = operations(request.include_cluster_authorized_operations, || {
        permissions.cluster_operations()
    });
    let endpoint = broker.advertised();
    MetadataResponse::default()
        .with_brokers(vec![
            MetadataResponseBroker::default()
                .with_node_id(node)
                .with_host(text(endpoint.host))
                .with_port(i32::from(endpoint.port)),
        ])
        .with_cluster_id(Some(text(broker.cluster_id())))
        .with_controller_id(node)
        .with_topics(topics)
        .with_cluster_authorized_operations(of_cluster)
}

async fn by_name<S: Broker>(
    broker: &S,
    name: &TopicName,
    creator: Option<&ClientIdentity>,
    node: BrokerId,
) -> MetadataResponseTopic {
    if let Some(topic) = broker.topic(name) {
        return describe(&topic, node);
    }
    let code = if tidemark_core::names::check(name).is_err() {
        ErrorCode::InvalidTopicException
    } else if let Some(client) = creator {
        let new = NewTopic {
            name: name.to_string(),
            partitions: None,
            config: Vec::new(),
            made_by: client.creator(),
        };
        match broker.create_topic(new, false).await {
            // The topic is there now; as in Kafka the client finds it with its next request.
            Ok(_) => ErrorCode::LeaderNotAvailable,
            Err(error) if error.code == ErrorCode::TopicAlreadyExists => ErrorCode::LeaderNotAvailable,
            Err(error) => error.code,
        }
    } else {
        ErrorCode::UnknownTopicOrPartition
    };
    missing(code).with_name(Some(name.clone()))
}

fn by_id<S: Broker>(
    broker: &S,
    permissions: &Permissions,
    id: Uuid,
    node: BrokerId,
) -> MetadataResponseTopic {
    let code = match broker.topic_by_id(id) {
        Some(topic) if permissions.check_topic(Operation::Describe, &topic.name).is_ok() => {
            return describe(&topic, node);
        }
        Some(_) => DENIED,
        None => ErrorCode::UnknownTopicId,
    };
    missing(code).with_name(None).with_topic_id(id)
}

fn missing(code: ErrorCode) -> MetadataResponseTopic {
    MetadataResponseTopic::default().with_error_code(code.code())
}

fn describe(topic: &ServedTopic, node: BrokerId) -> MetadataResponseTopic {
    let partitions = topic.partitions.iter().map(|partition| {
        let described = MetadataResponsePartition::default()
            .with_partition_index(partition.index())
            .with_leader_epoch(partition.leader_epoch())
            .with_replica_nodes(vec![node]);
        if partition.log().is_some() {
            described.with_leader_id(node).with_isr_nodes(vec![node])
        } else {
            described
                .with_error_code(ErrorCode::LeaderNotAvailable.code())
                .with_leader_id(BrokerId(-1))
                .with_offline_replicas(vec![node])
        }
    });
    MetadataResponseTopic::default()
        .with_name(Some(TopicName(StrBytes::from_string(topic.name.to_string()))))
        .with_topic_id(topic.id)
        .with_is_internal(topic.internal)
        .with_partitions(partitions.collect())
}
