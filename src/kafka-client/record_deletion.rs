//! `DeleteRecords`, and the last stable offsets that bound it.
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use futures::future::join_all;
use kafka_protocol::messages::delete_records_request::{DeleteRecordsPartition, DeleteRecordsTopic};
use kafka_protocol::messages::{DeleteRecordsRequest, TopicName};
use tidemark_protocol::error_code::ErrorCode;

use super::broker::BrokerClient;
use super::offsets::by_topic;
use super::requests::{MAX_PARTITIONS, text};
use super::routing::{Routing, list_offsets_request};
use super::{Answers, ClusterError, ListedOffset, NeededAcl, TopicPartition};

/// Kafka's `IsolationLevel.READ_COMMITTED`.
const READ_COMMITTED: i8 = 1;

/// How long a leader waits for its followers, ms. Its own log start has moved before, and the connection carries
/// nothing else meanwhile.
const FOLLOWERS_TIMEOUT_MS: i32 = 1_000;

pub(super) async fn last_stable_offsets(
    routing: &Routing,
    partitions: &BTreeSet<TopicPartition>,
) -> Answers<TopicPartition, i64> {
    let route = |keys, refresh| routing.leaders(keys, refresh);
    let send = async |broker: Arc<BrokerClient>, keys: Vec<TopicPartition>| {
        let mut stable = Answers::new();
        for keys in keys.chunks(MAX_PARTITIONS) {
            let request =
                list_offsets_request(routing, keys, &BTreeMap::new()).with_isolation_level(READ_COMMITTED);
            for topic in routing.send(&broker, &request).await?.topics {
                let name: Arc<str> = Arc::from(topic.name.as_str());
                for found in &topic.partitions {
                    let offset = ListedOffset::found(found)
                        .and_then(|listed| Ok(listed.ok_or(ErrorCode::OffsetNotAvailable)?.offset));
                    stable.insert(TopicPartition::new(&name, found.partition_index), offset);
                }
            }
        }
        Ok(stable)
    };
    routing
        .by_broker(partitions.iter().cloned().collect(), route, send)
        .await
}

/// Sends to `broker`, or else to the leader of each partition.
pub(super) async fn delete_records(
    routing: &Routing,
    broker: Option<i32>,
    below: &BTreeMap<TopicPartition, i64>,
) -> Answers<TopicPartition, ()> {
    let keys = below.keys().cloned();
    let leaders = match broker {
        Some(broker) => keys.map(|key| (key, Ok(broker))).collect(),
        None => routing.leaders(keys.collect(), false).await,
    };
    let mut deleted = Answers::new();
    let mut by_leader: BTreeMap<i32, Vec<TopicPartition>> = BTreeMap::new();
    for (key, leader) in leaders {
        // To Kafka, −1 is the high watermark.
        let is_offset = below.get(&key).is_some_and(|offset| *offset >= 0);
        match leader {
            Ok(leader) if is_offset => by_leader.entry(leader).or_default().push(key),
            Ok(_) => _ = deleted.insert(key, Err(ErrorCode::OffsetOutOfRange.into())),
            Err(error) => _ = deleted.insert(key, Err(error)),
        }
    }
    let mut requests = Vec::new();
    for (leader, keys) in &by_leader {
        for keys in keys.chunks(MAX_PARTITIONS) {
            requests.push(delete_at_leader(routing, *leader, keys, below));
        }
    }
    deleted.extend(join_all(requests).await.into_iter().flatten());
    deleted
}

async fn delete_at_leader(
    routing: &Routing,
    leader: i32,
    keys: &[TopicPartition],
    below: &BTreeMap<TopicPartition, i64>,
) -> Answers<TopicPartition, ()> {
    let response = routing.send_to_node(leader, &request(keys, below)).await;
    let mut codes = BTreeMap::new();
    for topic in response.iter().flat_map(|response| &response.topics) {
        for result in &topic.partitions {
            codes.insert((topic.name.as_str(), result.partition_index), result.error_code);
        }
    }
    let result = |key: &TopicPartition| match (&response, codes.get(&(&*key.topic, key.partition))) {
        (Err(error), _) => Err(error.clone()),
        // Followers take the log start over with their next fetch.
        (_, Some(code)) if *code == ErrorCode::RequestTimedOut.code() => Ok(()),
        (_, Some(code)) => ClusterError::check(*code, None)
            .map_err(|error| error.needing(NeededAcl::Topic("Delete", &key.topic))),
        (_, None) => Err(ErrorCode::UnknownServerError.into()),
    };
    keys.iter().map(|key| (key.clone(), result(key))).collect()
}

fn request(keys: &[TopicPartition], below: &BTreeMap<TopicPartition, i64>) -> DeleteRecordsRequest {
    let topics = by_topic(keys, |key| {
        DeleteRecordsPartition::default()
            .with_partition_index(key.partition)
            .with_offset(below.get(key).copied().unwrap_or(0))
    });
    let topics = topics.into_iter().map(|(topic, partitions)| {
        DeleteRecordsTopic::default()
            .with_name(TopicName(text(&topic)))
            .with_partitions(partitions)
    });
    DeleteRecordsRequest::default()
        .with_topics(topics.collect())
        .with_timeout_ms(FOLLOWERS_TIMEOUT_MS)
}
