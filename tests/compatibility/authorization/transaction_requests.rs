//! Requests that name a transactional id: one transaction, which is aborted.
use kafka_protocol::messages::add_partitions_to_txn_request::AddPartitionsToTxnTopic;
use kafka_protocol::messages::produce_request::{PartitionProduceData, TopicProduceData};
use kafka_protocol::messages::txn_offset_commit_request::{
    TxnOffsetCommitRequestPartition, TxnOffsetCommitRequestTopic,
};
use kafka_protocol::messages::write_txn_markers_request::{WritableTxnMarker, WritableTxnMarkerTopic};
use kafka_protocol::messages::*;
use tidemark_broker::apis::{text, topic_name};
use tidemark_log::record::compression::Codec;

use super::brokers::NamedTopic;
use super::probe::Probe;
use crate::transactions::session::encode;

/// Transactional id, producer id and epoch.
type Producer = (TransactionalId, ProducerId, i16);

pub async fn ask(probe: &mut Probe<'_>, name: &str, groups: &[String], cases: &[(&str, Vec<NamedTopic>)]) {
    name.clone_into(&mut probe.case);
    let id = TransactionalId(text(name));
    let find = FindCoordinatorRequest::default().with_key_type(1);
    probe.ask(&[1, 3], find.clone().with_key(text(name))).await;
    probe
        .ask(&[4], find.with_coordinator_keys(vec![text(name)]))
        .await;
    let init = InitProducerIdRequest::default()
        .with_transactional_id(Some(id.clone()))
        .with_transaction_timeout_ms(600_000);
    let given = probe
        .ask(&[0, 5], init)
        .await
        .filter(|response| response.error_code == 0);
    let (producer_id, epoch) = given.map_or((ProducerId(1 << 40), 0), |given| {
        (given.producer_id, given.producer_epoch)
    });
    let producer = (id.clone(), producer_id, epoch);
    for (case, topics) in cases {
        probe.case = format!("{name}, {case}");
        write(probe, &producer, topics).await;
        for group in groups {
            probe.case = format!("{name}, {case}, {group}");
            commit(probe, &producer, group, topics).await;
        }
    }
    name.clone_into(&mut probe.case);
    probe
        .ask(
            &[0],
            DescribeTransactionsRequest::default().with_transactional_ids(vec![id.clone()]),
        )
        .await;
    probe.ask(&[0, 2], ListTransactionsRequest::default()).await;
    let end = EndTxnRequest::default()
        .with_transactional_id(id)
        .with_producer_id(producer_id)
        .with_producer_epoch(epoch);
    probe.ask(&[4], end).await;
    let missing = WritableTxnMarkerTopic::default()
        .with_name(topic_name("t-missing"))
        .with_partition_indexes(vec![0]);
    let marker = WritableTxnMarker::default()
        .with_producer_id(producer_id)
        .with_topics(vec![missing]);
    probe
        .ask(&[1], WriteTxnMarkersRequest::default().with_markers(vec![marker]))
        .await;
}

async fn write(probe: &mut Probe<'_>, (id, producer_id, epoch): &Producer, topics: &[NamedTopic]) {
    let added = topics.iter().map(|topic| {
        AddPartitionsToTxnTopic::default()
            .with_name(topic.name.clone())
            .with_partitions(vec![0])
    });
    let add = AddPartitionsToTxnRequest::default()
        .with_v3_and_below_transactional_id(id.clone())
        .with_v3_and_below_producer_id(*producer_id)
        .with_v3_and_below_producer_epoch(*epoch)
        .with_v3_and_below_topics(added.collect());
    probe.ask(&[0, 3], add).await;
    let batch = encode((producer_id.0, *epoch, 0), true, Codec::None);
    let data = PartitionProduceData::default().with_records(Some(batch.into()));
    let written = topics.iter().map(|topic| {
        TopicProduceData::default()
            .with_name(topic.name.clone())
            .with_partition_data(vec![data.clone()])
    });
    let produce = ProduceRequest::default()
        .with_transactional_id(Some(id.clone()))
        .with_acks(-1)
        .with_timeout_ms(240_000)
        .with_topic_data(written.collect());
    probe.ask(&[9], produce).await;
}

async fn commit(
    probe: &mut Probe<'_>,
    (id, producer_id, epoch): &Producer,
    group: &str,
    topics: &[NamedTopic],
) {
    let add = AddOffsetsToTxnRequest::default()
        .with_transactional_id(id.clone())
        .with_producer_id(*producer_id)
        .with_producer_epoch(*epoch)
        .with_group_id(GroupId(text(group)));
    probe.ask(&[0, 4], add).await;
    let offsets = topics.iter().map(|topic| {
        TxnOffsetCommitRequestTopic::default()
            .with_name(topic.name.clone())
            .with_partitions(vec![TxnOffsetCommitRequestPartition::default()])
    });
    let commit = TxnOffsetCommitRequest::default()
        .with_transactional_id(id.clone())
        .with_producer_id(*producer_id)
        .with_producer_epoch(*epoch)
        .with_group_id(GroupId(text(group)))
        .with_topics(offsets.collect());
    probe.ask(&[0, 4], commit).await;
}
