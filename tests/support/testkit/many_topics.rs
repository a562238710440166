//! Thousands of topics and partitions on Kafka, with their records and commits, in few requests.
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use kafka_protocol::messages::create_topics_request::CreatableTopic;
use kafka_protocol::messages::offset_commit_request::{
    OffsetCommitRequestPartition, OffsetCommitRequestTopic,
};
use kafka_protocol::messages::produce_request::{PartitionProduceData, TopicProduceData};
use kafka_protocol::messages::{
    CreateTopicsRequest, GroupId, OffsetCommitRequest, ProduceRequest, TopicName,
};
use kafka_protocol::protocol::StrBytes;
use tidemark_kafka_client::{ClusterClient as _, KafkaClient};
use tidemark_protocol::client::{Client, ClientRecord, encode_batch};

/// Each has one replica. The brokers may still be making their directories when this returns.
pub async fn create_topics(bootstrap: &str, names: &[String], partitions: i32) {
    let mut wire = Client::connect(bootstrap, "test").await.expect("a connection");
    for names in names.chunks(50) {
        let topic = |name: &String| {
            CreatableTopic::default()
                .with_name(topic_name(name))
                .with_num_partitions(partitions)
                .with_replication_factor(1)
        };
        let request = CreateTopicsRequest::default().with_topics(names.iter().map(topic).collect());
        let response = wire
            .call(5, &request.with_timeout_ms(600_000))
            .await
            .expect("a response");
        assert!(
            response.topics.iter().all(|topic| topic.error_code == 0),
            "{response:?}"
        );
    }
}

fn topic_name(name: &str) -> TopicName {
    TopicName(StrBytes::from_string(name.to_owned()))
}

/// The address of each broker.
pub async fn addresses(client: &KafkaClient) -> BTreeMap<i32, String> {
    let brokers = client.describe_cluster().await.unwrap().brokers.into_iter();
    brokers
        .map(|broker| (broker.id, format!("{}:{}", broker.host, broker.port)))
        .collect()
}

/// Appends one batch to each partition. A broker refuses those that it does not lead, or not yet.
pub async fn produce(client: &KafkaClient, mut open: BTreeSet<(&str, i32)>, records: &[ClientRecord]) {
    let (addresses, batch) = (addresses(client).await, encode_batch(records).unwrap());
    for address in addresses.values().cycle() {
        let topics = open.iter().map(|(name, partition)| {
            let data = PartitionProduceData::default()
                .with_index(*partition)
                .with_records(Some(batch.clone()));
            (*name, data)
        });
        let mut by_topic: BTreeMap<&str, Vec<PartitionProduceData>> = BTreeMap::new();
        topics.for_each(|(name, data)| by_topic.entry(name).or_default().push(data));
        let topics = by_topic.into_iter().map(|(name, data)| {
            TopicProduceData::default()
                .with_name(topic_name(name))
                .with_partition_data(data)
        });
        let request = ProduceRequest::default()
            .with_acks(1)
            .with_timeout_ms(30_000)
            .with_topic_data(topics.collect());
        let response = Client::connect(address, "test")
            .await
            .unwrap()
            .call(9, &request)
            .await
            .unwrap();
        let mut taken = BTreeSet::new();
        for topic in &response.responses {
            let results = topic
                .partition_responses
                .iter()
                .filter(|result| result.error_code == 0);
            taken.extend(results.map(|result| (topic.name.as_str(), result.index)));
        }
        open.retain(|(name, partition)| !taken.contains(&(*name, *partition)));
        if open.is_empty() {
            return;
        }
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
}

/// Commits one position on every partition, at whichever broker takes it.
pub async fn commit_all(client: &KafkaClient, group: &str, names: &[String], partitions: i32, position: i64) {
    let addresses = addresses(client).await;
    for names in names.chunks(100) {
        let partitions = (0..partitions).map(|partition| {
            OffsetCommitRequestPartition::default()
                .with_partition_index(partition)
                .with_committed_offset(position)
        });
        let topics = names.iter().map(|name| {
            OffsetCommitRequestTopic::default()
                .with_name(topic_name(name))
                .with_partitions(partitions.clone().collect())
        });
        let request = OffsetCommitRequest::default()
            .with_group_id(GroupId(StrBytes::from_string(group.to_owned())))
            .with_generation_id_or_member_epoch(-1)
            .with_topics(topics.collect());
        for address in addresses.values().cycle() {
            let response = Client::connect(address, "test")
                .await
                .unwrap()
                .call(7, &request)
                .await
                .unwrap();
            if response
                .topics
                .iter()
                .flat_map(|topic| &topic.partitions)
                .all(|result| result.error_code == 0)
            {
                break;
            }
            // The topic of all commits comes into being with the first question.
            let _offsets = client.committed_offsets(&[group.into()].into()).await;
        }
    }
}
