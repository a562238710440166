//! Batches whose checksum is right and whose records are not: what Apache Kafka refuses must not get in here,
//! or it stops every consumer.
use kafka_protocol::messages::create_topics_request::CreatableTopic;
use kafka_protocol::messages::produce_request::{PartitionProduceData, TopicProduceData};
use kafka_protocol::messages::{CreateTopicsRequest, ProduceRequest, TopicName};
use kafka_protocol::protocol::StrBytes;
use tidemark_core::telemetry::clock::{Clock, SystemClock};
use tidemark_log::record::batch::{BatchHeader, attributes, encode};
use tidemark_log::record::compression::{Codec, compress};
use tidemark_log::record::records::RecordWriter;
use tidemark_protocol::client::Client;

use crate::support::kafka::Kafka;
use crate::support::temp::TempDir;
use crate::support::tidemark::Tidemark;

const NONE: i16 = 0;
const UNKNOWN: i16 = -1;
const INVALID_RECORD: i16 = 87;

fn name() -> TopicName {
    TopicName(StrBytes::from_static_str("poisoned"))
}

/// A batch that claims `count` records from `base` on, and holds `payload`.
fn batch(codec: Codec, count: i32, base: i64, payload: &[u8]) -> Vec<u8> {
    let header = BatchHeader {
        base_offset: 0,
        size: 0,
        leader_epoch: -1,
        magic: 2,
        crc: 0,
        attributes: attributes(codec, false, false, false),
        last_offset_delta: count - 1,
        base_timestamp: base,
        max_timestamp: base,
        producer_id: -1,
        producer_epoch: -1,
        base_sequence: -1,
        record_count: count,
    };
    encode(&header, payload)
}

fn records(deltas: &[i64]) -> Vec<u8> {
    let mut writer = RecordWriter::default();
    for delta in deltas {
        writer.push(*delta, Some(b"key"), Some(&[b'v'; 200]), 0, &[]);
    }
    writer.into_bytes()
}

/// What is wrong, and the batch.
fn cases(codec: Codec, now: i64) -> Vec<(&'static str, Vec<u8>)> {
    let plain = records(&[0, 0]);
    let pack = |plain: &[u8]| compress(codec, plain, None).unwrap();
    let packed = pack(&plain);
    let mut cases = vec![
        ("nothing", batch(codec, 2, now, &packed)),
        ("a record too few", batch(codec, 3, now, &packed)),
        ("a record too many", batch(codec, 1, now, &packed)),
        (
            "a record cut off",
            batch(codec, 2, now, &pack(&plain[..plain.len() - 9])),
        ),
        (
            "a tail",
            batch(codec, 2, now, &pack(&[&plain[..], &[0; 3]].concat())),
        ),
        ("time at the least", batch(codec, 2, i64::MIN, &packed)),
        (
            "time beyond the most",
            batch(codec, 2, i64::MAX, &pack(&records(&[0, 1]))),
        ),
    ];
    // A batch that is cut off is none, so it does not matter that it belongs to no transaction.
    let mut torn = batch(codec, 2, now, &packed);
    torn[21..23].copy_from_slice(&attributes(codec, false, true, false).to_be_bytes());
    torn.pop();
    cases.push(("a transactional batch cut off", torn));
    if codec != Codec::None {
        cases.push(("garbage", batch(codec, 2, now, &[0x5a; 100])));
        cases.push(("half a stream", batch(codec, 2, now, &packed[..packed.len() / 2])));
    }
    cases
}

async fn codes(bootstrap: &str, now: i64) -> Vec<(Codec, &'static str, i16)> {
    let mut client = Client::connect(bootstrap, "poison").await.unwrap();
    let topic = CreatableTopic::default()
        .with_name(name())
        .with_num_partitions(1)
        .with_replication_factor(1);
    let create = CreateTopicsRequest::default()
        .with_topics(vec![topic])
        .with_timeout_ms(30_000);
    assert_eq!(client.call(5, &create).await.unwrap().topics[0].error_code, 0);
    let mut codes = Vec::new();
    for codec in Codec::ALL {
        for (what, batch) in cases(codec, now) {
            let code = loop {
                let data = PartitionProduceData::default()
                    .with_index(0)
                    .with_records(Some(batch.clone().into()));
                let data = TopicProduceData::default()
                    .with_name(name())
                    .with_partition_data(vec![data]);
                let request = ProduceRequest::default()
                    .with_acks(-1)
                    .with_timeout_ms(30_000)
                    .with_topic_data(vec![data]);
                let answer = client.call(9, &request).await.unwrap();
                let code = answer.responses[0].partition_responses[0].error_code;
                // Kafka has yet to elect a leader for the new topic.
                if ![3, 6].contains(&code) {
                    break code;
                }
            };
            codes.push((codec, what, code));
        }
    }
    codes
}

pub fn poison_is_refused_as_by_kafka(kafka: &Kafka) {
    let home = TempDir::new("poison");
    let engine = Tidemark::engine(home.path(), &["--kafka-exact"]);
    let now = SystemClock::new().wall_ms();
    let runtime = tokio::runtime::Runtime::new().unwrap();
    let theirs = runtime.block_on(codes(kafka.bootstrap(), now));
    let ours = runtime.block_on(codes(engine.bootstrap(), now));
    println!("{theirs:#?}");
    println!("{ours:#?}");
    for (theirs, ours) in theirs.into_iter().zip(ours) {
        // For what its decoder throws Kafka has no code of its own; a producer gives up for either.
        let theirs = (
            theirs.0,
            theirs.1,
            if theirs.2 == UNKNOWN {
                INVALID_RECORD
            } else {
                theirs.2
            },
        );
        assert_eq!(ours, theirs);
        assert_eq!(ours.2 == NONE, ours.1 == "nothing");
    }
}
