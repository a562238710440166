//! DescribeTopicPartitions (75): Metadata in pages, for clients that describe many partitions (KIP-966).
//!
//! Topics come in the order of their names; the cursor names the first partition of the next page.
use std::sync::Arc;

use kafka_protocol::messages::describe_topic_partitions_response::{
    Cursor, DescribeTopicPartitionsResponsePartition, DescribeTopicPartitionsResponseTopic,
};
use kafka_protocol::messages::{
    BrokerId, DescribeTopicPartitionsRequest, DescribeTopicPartitionsResponse, TopicName,
};
use tidemark_core::access::Operation;
use tidemark_protocol::error_code::ErrorCode;

use crate::apis::topic_name;
use crate::broker::{Broker, ServedTopic};
use crate::partition::Partition;
use crate::registry::Call;

/// The most partitions of one page (`max.request.partition.size.limit`).
const LARGEST_PAGE: usize = 2_000;

pub(in crate::apis) async fn handle<S: Broker>(
    broker: Arc<S>,
    call: Call,
    request: DescribeTopicPartitionsRequest,
) -> DescribeTopicPartitionsResponse {
    let node = BrokerId(broker.node_id());
    let mut names: Vec<TopicName> = if request.topics.is_empty() {
        broker
            .topics()
            .iter()
            .filter(|topic| call.permissions.may_topic(Operation::Describe, &topic.name))
            .map(|topic| topic_name(&topic.name))
            .collect()
    } else {
        request.topics.into_iter().map(|topic| topic.name).collect()
    };
    names.sort_unstable();
    names.dedup();
    let (first_topic, first_partition) = match request.cursor {
        Some(cursor) => (
            cursor.topic_name,
            usize::try_from(cursor.partition_index).unwrap_or(0),
        ),
        None => (TopicName::default(), 0),
    };
    let asked = usize::try_from(request.response_partition_limit).unwrap_or(0);
    let mut left = asked.clamp(1, LARGEST_PAGE);
    let mut topics = Vec::new();
    let mut next = None;
    for name in names.into_iter().filter(|name| *name >= first_topic) {
        let skip = if name == first_topic { first_partition } else { 0 };
        if let Err(code) = call.permissions.check_topic(Operation::Describe, &name) {
            topics.push(missing(name).with_error_code(code.code()));
            continue;
        }
        let operations = call.permissions.topic_operations(&name);
        let Some(topic) = broker.topic(&name) else {
            topics.push(missing(name).with_topic_authorized_operations(operations));
            continue;
        };
        if left == 0 {
            next = Some(cursor(name, skip));
            break;
        }
        let rest = topic.partitions.get(skip..).unwrap_or_default();
        let page = rest.get(..left.min(rest.len())).unwrap_or_default();
        topics.push(describe(&topic, page, node).with_topic_authorized_operations(operations));
        left -= page.len();
        if page.len() < rest.len() {
            next = Some(cursor(name, skip + page.len()));
            break;
        }
    }
    DescribeTopicPartitionsResponse::default()
        .with_topics(topics)
        .with_next_cursor(next)
}

fn cursor(name: TopicName, partition: usize) -> Cursor {
    Cursor::default()
        .with_topic_name(name)
        .with_partition_index(i32::try_from(partition).unwrap_or(i32::MAX))
}

fn missing(name: TopicName) -> DescribeTopicPartitionsResponseTopic {
    let code = match tidemark_core::names::check(&name) {
        Ok(()) => ErrorCode::UnknownTopicOrPartition,
        Err(_) => ErrorCode::InvalidTopicException,
    };
    DescribeTopicPartitionsResponseTopic::default()
        .with_error_code(code.code())
        .with_name(Some(name))
}

fn describe(
    topic: &ServedTopic,
    page: &[Arc<Partition>],
    node: BrokerId,
) -> DescribeTopicPartitionsResponseTopic {
    let partitions = page.iter().map(|partition| {
        let described = DescribeTopicPartitionsResponsePartition::default()
            .with_partition_index(partition.index())
            .with_leader_epoch(partition.leader_epoch())
            .with_replica_nodes(vec![node])
            .with_eligible_leader_replicas(Some(Vec::new()))
            .with_last_known_elr(Some(Vec::new()));
        if partition.log().is_some() {
            described.with_leader_id(node).with_isr_nodes(vec![node])
        } else {
            described
                .with_error_code(ErrorCode::LeaderNotAvailable.code())
                .with_leader_id(BrokerId(-1))
                .with_offline_replicas(vec![node])
        }
    });
    DescribeTopicPartitionsResponseTopic::default()
        .with_name(Some(topic_name(&topic.name)))
        .with_topic_id(topic.id)
        .with_is_internal(topic.internal)
        .with_partitions(partitions.collect())
}
