//! `Produce`, which is sent for the register alone.
use std::sync::Arc;

use bytes::Bytes;
use kafka_protocol::messages::produce_request::{PartitionProduceData, TopicProduceData};
use kafka_protocol::messages::{ProduceRequest, TopicName};
use tidemark_protocol::error_code::ErrorCode;

use super::broker::BrokerClient;
use super::requests::text;
use super::routing::Routing;
use super::{Answers, ClusterError, NeededAcl, TopicPartition};

const ALL_REPLICAS_IN_SYNC: i16 = -1;
/// How long a leader waits for its followers, ms. The connection carries no fetch meanwhile.
const FOLLOWERS_TIMEOUT_MS: i32 = 2_000;

pub(super) async fn produce(
    routing: &Routing,
    partition: &TopicPartition,
    batch: &[u8],
) -> Result<(), ClusterError> {
    let data = PartitionProduceData::default()
        .with_index(partition.partition)
        .with_records(Some(Bytes::copy_from_slice(batch)));
    let topic = TopicProduceData::default()
        .with_name(TopicName(text(&partition.topic)))
        .with_partition_data(vec![data]);
    let request = &ProduceRequest::default()
        .with_acks(ALL_REPLICAS_IN_SYNC)
        .with_timeout_ms(FOLLOWERS_TIMEOUT_MS)
        .with_topic_data(vec![topic]);
    let route = |keys, refresh| routing.leaders(keys, refresh);
    let send = |broker: Arc<BrokerClient>, keys: Vec<TopicPartition>| async move {
        let response = routing.send(&broker, request).await?;
        let results = response
            .responses
            .into_iter()
            .flat_map(|topic| topic.partition_responses);
        let results = results.map(|one| ClusterError::check(one.error_code, one.error_message.as_ref()));
        Ok::<Answers<TopicPartition, ()>, ClusterError>(keys.into_iter().zip(results).collect())
    };
    let mut produced = routing.by_broker(vec![partition.clone()], route, send).await;
    produced
        .remove(partition)
        .unwrap_or_else(|| Err(ErrorCode::UnknownTopicOrPartition.into()))
        .map_err(|error| error.needing(NeededAcl::Topic("Write", &partition.topic)))
}
