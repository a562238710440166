//! Requests about partition 0 of topics.
use kafka_protocol::messages::*;
use tidemark_broker::apis::text;
use tidemark_protocol::client::{ClientRecord, encode_batch};

use super::brokers::NamedTopic;
use super::probe::Probe;

const TOPIC: i8 = 2;
const TIMEOUT_MS: i32 = 120_000;

/// A part of a request for each topic.
pub fn each<T: Default>(topics: &[NamedTopic], part: impl Fn(T, NamedTopic) -> T) -> Vec<T> {
    topics
        .iter()
        .map(|topic| part(T::default(), topic.clone()))
        .collect()
}

/// Partition 0, with defaults.
pub fn first<T: Default>() -> Vec<T> {
    vec![T::default()]
}

pub async fn ask(probe: &mut Probe<'_>, topics: &[NamedTopic]) {
    records(probe, topics).await;
    describe(probe, topics).await;
    alter(probe, topics).await;
}

async fn records(probe: &mut Probe<'_>, topics: &[NamedTopic]) {
    let batch = encode_batch(&[ClientRecord::new(jiff::Timestamp::now().as_millisecond(), "a")]).unwrap();
    let data = vec![produce_request::PartitionProduceData::default().with_records(Some(batch))];
    let parts = each::<produce_request::TopicProduceData>(topics, |part, topic| {
        part.with_name(topic.name)
            .with_topic_id(topic.id)
            .with_partition_data(data.clone())
    });
    probe
        .ask(
            &[3, 12, 13],
            ProduceRequest::default()
                .with_acks(1)
                .with_timeout_ms(TIMEOUT_MS)
                .with_topic_data(parts),
        )
        .await;
    let parts = each::<fetch_request::FetchTopic>(topics, |part, topic| {
        part.with_topic(topic.name)
            .with_topic_id(topic.id)
            .with_partitions(first())
    });
    let fetch = FetchRequest::default().with_topics(parts);
    probe.ask(&[4, 12, 13, 18], fetch.clone()).await;
    probe.ask(&[11, 17], fetch.with_session_epoch(0)).await;
    let parts = each::<list_offsets_request::ListOffsetsTopic>(topics, |part, topic| {
        part.with_name(topic.name).with_partitions(first())
    });
    probe
        .ask(
            &[1, 11],
            ListOffsetsRequest::default()
                .with_replica_id((-1).into())
                .with_topics(parts),
        )
        .await;
    let parts = each::<offset_for_leader_epoch_request::OffsetForLeaderTopic>(topics, |part, topic| {
        part.with_topic(topic.name).with_partitions(first())
    });
    probe
        .ask(&[2, 4], OffsetForLeaderEpochRequest::default().with_topics(parts))
        .await;
    let parts = each::<delete_records_request::DeleteRecordsTopic>(topics, |part, topic| {
        part.with_name(topic.name).with_partitions(first())
    });
    probe
        .ask(
            &[0, 2],
            DeleteRecordsRequest::default()
                .with_timeout_ms(TIMEOUT_MS)
                .with_topics(parts),
        )
        .await;
}

async fn describe(probe: &mut Probe<'_>, topics: &[NamedTopic]) {
    let metadata = |parts| MetadataRequest::default().with_topics(Some(parts));
    let by_name = metadata(each::<metadata_request::MetadataRequestTopic>(
        topics,
        |part, topic| part.with_name(Some(topic.name)),
    ));
    probe.ask(&[0, 4], by_name.clone()).await;
    probe
        .ask(&[8, 13], by_name.with_include_topic_authorized_operations(true))
        .await;
    probe
        .ask(
            &[12],
            metadata(each::<metadata_request::MetadataRequestTopic>(
                topics,
                |part, topic| part.with_name(None).with_topic_id(topic.id),
            )),
        )
        .await;
    let parts = each::<describe_topic_partitions_request::TopicRequest>(topics, |part, topic| {
        part.with_name(topic.name)
    });
    probe
        .ask(&[0], DescribeTopicPartitionsRequest::default().with_topics(parts))
        .await;
    let parts = each::<describe_producers_request::TopicRequest>(topics, |part, topic| {
        part.with_name(topic.name).with_partition_indexes(first())
    });
    probe
        .ask(&[0], DescribeProducersRequest::default().with_topics(parts))
        .await;
    let parts = each::<describe_configs_request::DescribeConfigsResource>(topics, |part, topic| {
        part.with_resource_type(TOPIC)
            .with_resource_name(topic.name.0)
            .with_configuration_keys(Some(vec![text("retention.ms")]))
    });
    probe
        .ask(&[1, 4], DescribeConfigsRequest::default().with_resources(parts))
        .await;
}

async fn alter(probe: &mut Probe<'_>, topics: &[NamedTopic]) {
    let parts = each::<alter_configs_request::AlterConfigsResource>(topics, |part, topic| {
        part.with_resource_type(TOPIC).with_resource_name(topic.name.0)
    });
    probe
        .ask(&[2], AlterConfigsRequest::default().with_resources(parts))
        .await;
    let parts = each::<incremental_alter_configs_request::AlterConfigsResource>(topics, |part, topic| {
        part.with_resource_type(TOPIC).with_resource_name(topic.name.0)
    });
    probe
        .ask(
            &[1],
            IncrementalAlterConfigsRequest::default().with_resources(parts),
        )
        .await;
    let parts = each::<create_topics_request::CreatableTopic>(topics, |part, topic| {
        part.with_name(topic.name)
            .with_num_partitions(1)
            .with_replication_factor(1)
    });
    probe
        .ask(&[2, 7], CreateTopicsRequest::default().with_topics(parts))
        .await;
    let parts = each::<create_partitions_request::CreatePartitionsTopic>(topics, |part, topic| {
        part.with_name(topic.name).with_count(2).with_assignments(None)
    });
    probe
        .ask(
            &[3],
            CreatePartitionsRequest::default()
                .with_topics(parts)
                .with_timeout_ms(TIMEOUT_MS)
                .with_validate_only(true),
        )
        .await;
    let parts = each::<elect_leaders_request::TopicPartitions>(topics, |part, topic| {
        part.with_topic(topic.name).with_partitions(first())
    });
    probe
        .ask(
            &[0, 2],
            ElectLeadersRequest::default().with_topic_partitions(Some(parts)),
        )
        .await;
}

pub async fn delete(probe: &mut Probe<'_>, topic: &NamedTopic, by_id: bool) {
    let request = DeleteTopicsRequest::default().with_timeout_ms(TIMEOUT_MS);
    if by_id {
        let part = delete_topics_request::DeleteTopicState::default().with_topic_id(topic.id);
        probe.ask(&[6], request.with_topics(vec![part])).await;
    } else {
        probe
            .ask(&[5], request.with_topic_names(vec![topic.name.clone()]))
            .await;
    }
}
