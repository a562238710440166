//! A transaction that stays open, on the engine or a single broker, and what the commands say of a reader before it.
use bytes::BytesMut;
use kafka_protocol::messages as m;
use kafka_protocol::messages::add_partitions_to_txn_request::AddPartitionsToTxnTopic;
use kafka_protocol::messages::produce_request::{PartitionProduceData, TopicProduceData};
use kafka_protocol::messages::txn_offset_commit_request::{
    TxnOffsetCommitRequestPartition, TxnOffsetCommitRequestTopic,
};
use kafka_protocol::protocol::StrBytes;
use kafka_protocol::records::{Compression, RecordBatchDecoder, RecordBatchEncoder, RecordEncodeOptions};
use serde_json::Value;
use tidemark_core::telemetry::clock::{Clock as _, SystemClock};
use tidemark_core::units::DAY_MS;
use tidemark_protocol::client::{Client, ClientRecord, encode_batch};
use tokio::runtime::Runtime;

use crate::shell::ends_with;
use crate::tidemark::tidemark;
use crate::wait::{TIMEOUT, eventually};

/// Appends the records to partition 0 in a transaction that stays open. The request commits it. `None` while the
/// broker is not ready for it.
pub async fn open_transaction(
    wire: &mut Client,
    topic: &str,
    records: &[ClientRecord],
) -> Option<m::EndTxnRequest> {
    let name = m::TopicName(StrBytes::from_string(topic.to_owned()));
    let id = m::TransactionalId(name.0.clone());
    let producer = init_producer(wire, &id).await?;
    let mut records = RecordBatchDecoder::decode(&mut encode_batch(records).ok()?)
        .ok()?
        .records;
    for (sequence, record) in (0..).zip(&mut records) {
        (record.transactional, record.sequence) = (true, sequence);
        (record.producer_id, record.producer_epoch) = (producer.producer_id.0, producer.producer_epoch);
    }
    let options = RecordEncodeOptions {
        version: 2,
        compression: Compression::None,
    };
    let mut batch = BytesMut::new();
    RecordBatchEncoder::encode(&mut batch, &records, &options).ok()?;
    let partitions = AddPartitionsToTxnTopic::default()
        .with_name(name.clone())
        .with_partitions(vec![0]);
    let add = m::AddPartitionsToTxnRequest::default()
        .with_v3_and_below_transactional_id(id.clone())
        .with_v3_and_below_producer_id(producer.producer_id)
        .with_v3_and_below_producer_epoch(producer.producer_epoch)
        .with_v3_and_below_topics(vec![partitions]);
    let data = PartitionProduceData::default().with_records(Some(batch.freeze()));
    let produce = m::ProduceRequest::default()
        .with_transactional_id(Some(id.clone()))
        .with_acks(-1)
        .with_timeout_ms(30_000)
        .with_topic_data(vec![
            TopicProduceData::default()
                .with_name(name)
                .with_partition_data(vec![data]),
        ]);
    wire.call(3, &add).await.ok()?;
    let response = wire.call(9, &produce).await.ok()?;
    let end = m::EndTxnRequest::default()
        .with_transactional_id(id)
        .with_producer_id(producer.producer_id)
        .with_producer_epoch(producer.producer_epoch)
        .with_committed(true);
    (response.responses[0].partition_responses[0].error_code == 0).then_some(end)
}

async fn init_producer(wire: &mut Client, id: &m::TransactionalId) -> Option<m::InitProducerIdResponse> {
    let find = m::FindCoordinatorRequest::default()
        .with_key(id.0.clone())
        .with_key_type(1);
    wire.call(3, &find).await.ok()?;
    let init = m::InitProducerIdRequest::default()
        .with_transactional_id(Some(id.clone()))
        .with_transaction_timeout_ms(900_000);
    let producer = wire.call(2, &init).await.ok()?;
    (producer.error_code == 0).then_some(producer)
}

/// Commits `offset` on partition 0 in a transaction that stays open. `None` while the broker is not ready for it.
pub async fn commit_pending(wire: &mut Client, group: &str, topic: &str, offset: i64) -> Option<()> {
    let group = m::GroupId(StrBytes::from_string(group.to_owned()));
    let id = m::TransactionalId(group.0.clone());
    let producer = init_producer(wire, &id).await?;
    let add = m::AddOffsetsToTxnRequest::default()
        .with_transactional_id(id.clone())
        .with_producer_id(producer.producer_id)
        .with_producer_epoch(producer.producer_epoch)
        .with_group_id(group.clone());
    wire.call(3, &add).await.ok()?;
    let offsets = TxnOffsetCommitRequestTopic::default()
        .with_name(m::TopicName(StrBytes::from_string(topic.to_owned())))
        .with_partitions(vec![
            TxnOffsetCommitRequestPartition::default().with_committed_offset(offset),
        ]);
    let commit = m::TxnOffsetCommitRequest::default()
        .with_transactional_id(id)
        .with_group_id(group)
        .with_producer_id(producer.producer_id)
        .with_producer_epoch(producer.producer_epoch)
        .with_topics(vec![offsets]);
    let response = wire.call(3, &commit).await.ok()?;
    (response.topics[0].partitions[0].error_code == 0).then_some(())
}

/// `topic` keeps 30 days in segments of an hour, and `billing` has read the one record that it has. `backend` are the
/// flags that ask about it.
pub fn assert_open_ones_are_named_and_aborted_ones_are_no_lag(
    bootstrap: &str,
    topic: &str,
    backend: [&str; 2],
) {
    let runtime = Runtime::new().expect("a runtime");
    let mut wire = runtime
        .block_on(Client::connect(bootstrap, "test"))
        .expect("a connection");
    // More than a first fetch brings.
    let records = vec![ClientRecord::new(SystemClock::new().wall_ms() - 10 * DAY_MS, vec![0; 1_000]); 40];
    let end = eventually("an open transaction", TIMEOUT, || {
        runtime
            .block_on(open_transaction(&mut wire, topic, &records))
            .ok_or("refused")
    });
    let command = |line: &str| tidemark(line.split(' ')).arg(topic).args(backend);
    let row = || {
        let rows: Value = serde_json::from_str(&command("readers -o json").run()).expect("JSON");
        rows[0].clone()
    };
    let plan = command("plan --set retention.ms=1d --topic");
    let producer = format!(
        "open transaction of producer {} on partition 0",
        end.producer_id.0
    );
    let abort = format!("abort --topic {topic} --partition 0 --start-offset 1");
    for (command, code) in [(&plan, 2), (&command("topics"), 0)] {
        let printed = eventually("the producer to be named", TIMEOUT, || {
            ends_with(command, code, &producer)
        });
        assert!(printed.contains(&abort), "{printed}");
    }
    assert_eq!(row()["openTransaction"]["producerId"], end.producer_id.0);
    assert_eq!(row()["lag"], 40);

    let aborted = runtime
        .block_on(wire.call(3, &end.with_committed(false)))
        .expect("an answer");
    assert_eq!(aborted.error_code, 0);
    eventually("no lag", TIMEOUT, || {
        let row = row();
        (row["lag"] == 0 && row["openTransaction"].is_null())
            .then_some(())
            .ok_or(row)
    });
    plan.run();

    // It cannot commit past those, so it stands before the next one too.
    let next = eventually("another open transaction", TIMEOUT, || {
        runtime
            .block_on(open_transaction(&mut wire, topic, &records))
            .ok_or("refused")
    });
    eventually("that to be named", TIMEOUT, || {
        ends_with(&plan, 2, "--start-offset 42")
    });
    assert_eq!(row()["openTransaction"]["producerId"], next.producer_id.0);
    runtime
        .block_on(wire.call(3, &next.with_committed(false)))
        .expect("an answer");
    eventually("the abort", TIMEOUT, || ends_with(&plan, 0, ""));

    // They count again once a record follows them.
    runtime
        .block_on(wire.produce(topic, 0, &records[..1]))
        .expect("an append");
    ends_with(&plan, 2, "SlowReader").expect("a blocked change");
}
