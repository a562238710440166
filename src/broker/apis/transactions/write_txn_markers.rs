//! WriteTxnMarkers (27) as `kafka-transactions.sh abort` sends it: a super user aborts a transaction that has
//! no coordinator. A commit is refused, because nothing shows that its other partitions were committed.
use std::sync::Arc;

use kafka_protocol::messages::write_txn_markers_request::WritableTxnMarker;
use kafka_protocol::messages::write_txn_markers_response::{
    WritableTxnMarkerPartitionResult, WritableTxnMarkerResult, WritableTxnMarkerTopicResult,
};
use kafka_protocol::messages::{WriteTxnMarkersRequest, WriteTxnMarkersResponse};
use tidemark_core::access::Operation;
use tidemark_protocol::error_code;
use tidemark_protocol::error_code::ErrorCode;

use super::producer;
use crate::broker::Broker;
use crate::registry::Call;

pub(in crate::apis) async fn handle<S: Broker>(
    broker: Arc<S>,
    call: Call,
    request: WriteTxnMarkersRequest,
) -> WriteTxnMarkersResponse {
    let allowed = call.permissions.check_cluster(Operation::Alter);
    let mut markers = Vec::new();
    for marker in &request.markers {
        let mut topics = Vec::new();
        for topic in &marker.topics {
            let mut partitions = Vec::new();
            for index in &topic.partition_indexes {
                let aborted = match allowed {
                    Ok(()) => abort(&*broker, marker, &topic.name, *index).await,
                    denied => denied,
                };
                let result = WritableTxnMarkerPartitionResult::default().with_partition_index(*index);
                partitions.push(result.with_error_code(error_code::number(aborted.err())));
                tokio::task::consume_budget().await;
            }
            let result = WritableTxnMarkerTopicResult::default().with_name(topic.name.clone());
            topics.push(result.with_partitions(partitions));
        }
        let result = WritableTxnMarkerResult::default().with_producer_id(marker.producer_id);
        markers.push(result.with_topics(topics));
    }
    WriteTxnMarkersResponse::default().with_markers(markers)
}

async fn abort<S: Broker>(
    broker: &S,
    marker: &WritableTxnMarker,
    name: &str,
    index: i32,
) -> Result<(), ErrorCode> {
    let transactions = broker.transactions().filter(|_| !marker.transaction_result);
    let transactions = transactions.ok_or(ErrorCode::InvalidRequest)?;
    let topic = broker.topic(name).ok_or(ErrorCode::UnknownTopicOrPartition)?;
    let partition = topic.partition(index).ok_or(ErrorCode::UnknownTopicOrPartition)?;
    let producer = producer(marker.producer_id, marker.producer_epoch);
    transactions
        .abort_orphan(producer, marker.coordinator_epoch, topic.id, partition)
        .await
}
