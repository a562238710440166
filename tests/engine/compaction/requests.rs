//! What a compacted topic refuses, and the limit on expanded batches.
use kafka_protocol::messages::produce_request::{PartitionProduceData, TopicProduceData};
use kafka_protocol::messages::{ProduceRequest, TopicName};
use tidemark_log::record::batch::{self, BatchHeader, HEADER_LEN};
use tidemark_log::record::compression::{Codec, compress};
use tidemark_protocol::client::{ClientRecord, encode_batch};

use super::{assert_has, by_hand, compacted, record, segment, stored};
use crate::admin_requests::{POLICY_VIOLATION, create_topic, delete_records, set};
use crate::scene::{Scene, T, code};

const INVALID_RECORD: i16 = 87;

#[tokio::test(flavor = "multi_thread")]
async fn a_compacted_topic_takes_no_record_without_a_key_and_no_deletion() {
    let mut scene = Scene::with(by_hand).await;
    scene.apply("declared", &compacted()).await;
    let policy = [("cleanup.policy", "compact")];
    assert_eq!(create_topic(&mut scene, "created", &policy).await.0, 0);
    assert_eq!(create_topic(&mut scene, "altered", &[]).await.0, 0);
    assert_eq!(set(&mut scene, "altered", "cleanup.policy", "compact").await.0, 0);
    for topic in ["declared", "created", "altered"] {
        segment(&mut scene, topic, T, "a").await;
        let mixed = [record("b", None, T), ClientRecord::new(T, "no key")];
        assert_eq!(
            code(scene.kafka.produce(topic, 0, &mixed).await).0,
            INVALID_RECORD
        );
        for offset in [1, 99] {
            assert_eq!(
                delete_records(&mut scene, topic, offset).await.0,
                POLICY_VIOLATION
            );
        }
        assert_eq!(stored(&scene, topic), "0:a", "{topic}");
    }
    assert_eq!(
        set(&mut scene, "created", "cleanup.policy", "compact,delete")
            .await
            .0,
        0
    );
    assert_eq!(delete_records(&mut scene, "created", 1).await, (0, 1));
}

/// Produces `count` records of `bytes` zeros each as one batch of zstd; answers code and message.
async fn produce_zeros(scene: &mut Scene, topic: &'static str, count: usize, bytes: usize) -> (i16, String) {
    let plain = encode_batch(&vec![ClientRecord::new(T, vec![0; bytes]); count]).unwrap();
    let header = BatchHeader {
        attributes: batch::attributes(Codec::Zstd, false, false, false),
        ..BatchHeader::parse(&plain).unwrap()
    };
    let packed = compress(Codec::Zstd, &plain[HEADER_LEN..], Some(1)).unwrap();
    let data = PartitionProduceData::default().with_records(Some(batch::encode(&header, &packed).into()));
    let data = TopicProduceData::default()
        .with_name(TopicName(topic.into()))
        .with_partition_data(vec![data]);
    let request = ProduceRequest::default().with_acks(1).with_topic_data(vec![data]);
    let response = scene.kafka.call(9, &request).await.unwrap();
    let answer = &response.responses[0].partition_responses[0];
    let message = answer.error_message.as_deref().unwrap_or_default();
    (answer.error_code, message.to_owned())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_batch_that_expands_beyond_the_limit_is_refused() {
    const MIB: usize = 1 << 20;
    let mut scene = Scene::new().await;
    create_topic(&mut scene, "t", &[]).await;
    create_topic(&mut scene, "large", &[("max.message.bytes", "8000000")]).await;
    assert_eq!(produce_zeros(&mut scene, "t", 1, 63 * MIB).await.0, 0);
    let (code, message) = produce_zeros(&mut scene, "t", 1, 64 * MIB).await;
    assert_eq!(code, INVALID_RECORD);
    assert_has(&message, "more than 67108864 bytes");
    assert_has(&message, "--max-expanded-batch");

    scene
        .restart(|config| config.max_expanded_batch_bytes = 2 << 20)
        .await;
    assert_eq!(
        produce_zeros(&mut scene, "t", 3_000, 1_000).await.0,
        INVALID_RECORD
    );
    assert_eq!(produce_zeros(&mut scene, "large", 3_000, 1_000).await.0, 0);
    assert_eq!(
        set(&mut scene, "large", "max.message.bytes", "1000000").await.0,
        0
    );
    assert_eq!(
        produce_zeros(&mut scene, "large", 3_000, 1_000).await.0,
        INVALID_RECORD
    );
    assert_eq!(scene.observe("t").await.partitions[0].log_end, 1);
}
