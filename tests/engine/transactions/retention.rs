//! A pass and a transaction that is open.
use super::producer::*;
use super::{address, desired};
use crate::scene::{HOUR, MINUTE, Scene, T};

/// A transaction has begun at offset 20, in a log of which only the last of four segments may stay.
async fn begun(kafka_exact: bool) -> (Scene, TestProducer) {
    let mut scene = Scene::with(|config| config.kafka_exact = kafka_exact).await;
    scene
        .apply("out", &desired("out").set("retention.bytes", 1))
        .await;
    scene.segment("out", 0, 10, T - HOUR).await;
    scene.segment("out", 0, 10, T - HOUR).await;
    let mut producer = TestProducer::connect(&address(&scene), "a").await;
    producer.timeout_ms = 120_000;
    producer.init().await.unwrap();
    producer.write("out", 0, "first").await.unwrap();
    scene.segment("out", 0, 10, T).await;
    scene.segment("out", 0, 10, T).await;
    producer.produce("out", 0, "second").await.unwrap();
    (scene, producer)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_pass_stops_at_the_last_stable_offset_until_the_transaction_ends() {
    let (mut scene, mut producer) = begun(false).await;
    assert_eq!(
        scene.pass().await.partitions[0].left.as_deref(),
        Some("open_transaction")
    );
    assert_eq!(scene.log_start("out", 0).await, 10);
    producer.end(true).await.unwrap();
    producer.wait_for("CompleteCommit").await;
    let batches = fetch_committed(&mut scene.kafka, "out", 0, 20, 0).await;
    assert_eq!(batches.error_code, 0);
    scene.pass().await;
    assert_eq!(scene.log_start("out", 0).await, 31);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_pass_waits_for_no_transaction_beyond_its_timeout_or_as_kafka() {
    for kafka_exact in [false, true] {
        let (scene, _producer) = begun(kafka_exact).await;
        scene.clock.advance_ms(if kafka_exact { 0 } else { 3 * MINUTE });
        scene.pass().await;
        assert_eq!(scene.log_start("out", 0).await, 31);
    }
}
