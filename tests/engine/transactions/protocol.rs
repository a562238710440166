//! The requests of the coordinator with their errors, and what readers see.
use kafka_protocol::messages::{FindCoordinatorRequest, ListTransactionsRequest};
use kafka_protocol::records::RecordBatchDecoder;
use tidemark_broker::apis::text;
use tidemark_log::open_log::Durability;
use tidemark_protocol::client::{Client, ClientRecord};
use tidemark_protocol::error_code::ErrorCode::*;

use super::producer::*;
use super::{address, initialized, with_topics};
use crate::scene::{Scene, T};

#[tokio::test(flavor = "multi_thread")]
async fn readers_of_committed_records_get_a_transaction_when_it_commits_and_never_if_it_aborts() {
    for durability in [Durability::PageCache, Durability::Ack] {
        let mut scene = with_topics(Scene::with(|config| config.durability = durability).await).await;
        let find = FindCoordinatorRequest::default()
            .with_key_type(1)
            .with_key(text("a"));
        assert_eq!(scene.kafka.call(2, &find).await.unwrap().node_id.0, 1);
        let (mut a, mut b) = (initialized(&scene, "a").await, initialized(&scene, "b").await);
        a.write("out", 0, "a1").await.unwrap();
        b.write("out", 0, "b1").await.unwrap();
        a.write("out", 1, "a2").await.unwrap();
        scene
            .kafka
            .produce("out", 0, &[ClientRecord::new(T, "plain")])
            .await
            .unwrap();
        b.end(false).await.unwrap();
        assert_eq!(ends(&mut scene.kafka, "out", 0).await, (0, 4));
        let metrics = scene.metrics().await;
        for series in [
            "tidemark_last_stable_offset{topic=\"out\",partition=\"0\"} 0",
            "tidemark_transactions{state=\"Ongoing\"} 1",
            "tidemark_transactions{state=\"CompleteAbort\"} 1",
            "tidemark_transactions_completed_total{result=\"abort\"} 1",
            "tidemark_transactions_completed_total{result=\"commit\"} 0",
        ] {
            assert!(metrics.contains(series), "{series} in {metrics}");
        }

        // Only the marker ends this wait.
        let mut reader = Client::connect(address(&scene), "waits").await.unwrap();
        let waiting = tokio::spawn(async move { fetch_committed(&mut reader, "out", 1, 0, 200_000).await });
        a.end(true).await.unwrap();
        let mut records = waiting.await.unwrap().records.unwrap();
        let marker = RecordBatchDecoder::decode_all(&mut records)
            .unwrap()
            .remove(1)
            .records
            .remove(0);
        assert!(marker.control && marker.transactional);
        assert_eq!(
            (marker.producer_id, marker.producer_epoch, marker.offset),
            (a.producer_id, 0, 1)
        );
        assert_eq!(marker.key.unwrap()[..], [0, 0, 0, 1]);
        assert_eq!(marker.value.unwrap()[..], [0; 6]);

        b.write("out", 0, "b2").await.unwrap();
        b.end(true).await.unwrap();
        for _ in 0..2 {
            assert_eq!(
                committed_values(&mut scene.kafka, "out", 0).await,
                ["a1", "plain", "b2"]
            );
            assert_eq!(committed_values(&mut scene.kafka, "out", 1).await, ["a2"]);
            assert_eq!(ends(&mut scene.kafka, "out", 0).await, (7, 7));
            scene.restart(|_| {}).await;
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn aborts_are_hidden_across_segments_and_restarts() {
    let mut scene = with_topics(Scene::new().await).await;
    let mut producer = initialized(&scene, "a").await;
    let mut wanted = Vec::new();
    for number in 0..12 {
        // Two of them fill a segment.
        let values = [0, 1, 2].map(|part| format!("{number}-{part}-{}", "x".repeat(2_500)));
        for value in &values {
            producer.write("out", 0, value).await.unwrap();
        }
        if number % 5 == 4 {
            scene.restart(|_| {}).await;
            producer = producer.again(&address(&scene)).await;
        }
        producer.end(number % 3 == 0).await.unwrap();
        wanted.extend(values.into_iter().filter(|_| number % 3 == 0));
    }
    assert!(scene.observe("out").await.partitions[0].segments > 12);
    assert!(committed_values(&mut scene.kafka, "out", 0).await == wanted);
}

#[tokio::test(flavor = "multi_thread")]
async fn init_producer_id_validates_and_raises_the_epoch() {
    let mut scene = with_topics(Scene::new().await).await;
    let mut producer = TestProducer::connect(&address(&scene), "").await;
    assert_eq!(producer.init().await, Err(InvalidRequest));
    producer.id = "a".to_owned();
    for timeout_ms in [i32::MIN, 0, TIMEOUT_MS + 1] {
        producer.timeout_ms = timeout_ms;
        assert_eq!(producer.init().await, Err(InvalidTransactionTimeout));
    }
    producer.timeout_ms = TIMEOUT_MS;
    assert_eq!(producer.init_as(5, -1).await, Err(InvalidRequest));
    assert_eq!(producer.add("out", 0).await, Err(InvalidProducerIdMapping));
    assert_eq!(producer.describe().await.err(), Some(TransactionalIdNotFound));
    assert_eq!(list(&mut scene.kafka, &Default::default()).await, Ok(Vec::new()));

    producer.init().await.unwrap();
    let id = producer.producer_id;
    for (named, epoch) in [((-1, -1), 1), ((id, 1), 2), ((id, 1), 2), ((id, 2), 3)] {
        producer.init_as(named.0, named.1).await.unwrap();
        assert_eq!((producer.producer_id, producer.epoch), (id, epoch));
    }
    for (id, epoch) in [(id, 1), (id, 4), (id + 1, 3)] {
        assert_eq!(producer.init_as(id, epoch).await, Err(ProducerFenced));
    }
    producer.version = Some(3);
    assert_eq!(producer.init_as(id, 0).await, Err(InvalidProducerEpoch));

    scene.restart(|config| config.max_transaction_timeout *= 4).await;
    let mut producer = producer.again(&address(&scene)).await;
    producer.timeout_ms = 3_600_000;
    producer.init().await.unwrap();
    assert_eq!((producer.producer_id, producer.epoch), (id, 4));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_refused_request_stores_nothing() {
    let mut scene = with_topics(Scene::new().await).await;
    let mut producer = initialized(&scene, "a").await;
    assert_eq!(producer.end(true).await, Err(InvalidTxnState));
    assert_eq!(producer.end(false).await, Err(InvalidTxnState));
    assert_eq!(producer.produce("out", 0, "early").await, Err(InvalidTxnState));
    assert_eq!(
        producer
            .add_each(&[("out", 0), ("out", 2), ("absent", 0)])
            .await
            .unwrap(),
        [
            OperationNotAttempted,
            UnknownTopicOrPartition,
            UnknownTopicOrPartition
        ]
        .map(Err)
    );
    assert_eq!(producer.state().await, "Empty");

    producer.add("out", 1).await.unwrap();
    let before = producer.describe().await.unwrap();
    assert_eq!(producer.produce("out", 0, "beside").await, Err(InvalidTxnState));
    assert_eq!(producer.send_offset("g", "in", 1).await, Err(InvalidTxnState));
    let without_id = producer.batch("out", 1, "anonymous").with_transactional_id(None);
    assert_eq!(
        producer.send(&without_id).await,
        Err(TransactionalIdAuthorizationFailed)
    );
    producer.version = Some(11);
    assert_eq!(
        producer.produce("out", 0, "beside").await,
        Err(TransactionAbortable)
    );
    producer.version = Some(4);
    assert_eq!(
        producer.send_offset("g", "in", 1).await,
        Err(TransactionAbortable)
    );
    producer.version = None;

    for (id, epoch, of_coordinator, of_data) in [
        (1, 0, InvalidProducerIdMapping, InvalidProducerIdMapping),
        (0, 1, ProducerFenced, InvalidProducerEpoch),
    ] {
        let mut other = producer.again(&address(&scene)).await;
        (other.producer_id, other.epoch) = (producer.producer_id + id, epoch);
        assert_eq!(other.produce("out", 1, "other").await, Err(of_data));
        assert_eq!(other.send_offset("g", "in", 1).await, Err(of_data));
        for (version, code) in [(2, of_coordinator), (1, of_data)] {
            other.version = Some(version);
            assert_eq!(other.add("out", 0).await, Err(code));
            assert_eq!(other.add_group("g").await, Err(code));
            assert_eq!(other.end(true).await, Err(code));
        }
    }
    scene.restart(|_| {}).await;
    let mut producer = producer.again(&address(&scene)).await;
    assert_eq!(producer.describe().await.unwrap(), before);
    assert_eq!(committed_offset(&mut scene.kafka, "g", "in", true).await, Ok(-1));
    for partition in 0..2 {
        assert_eq!(ends(&mut scene.kafka, "out", partition).await, (0, 0));
    }

    let batch = producer.batch("out", 1, "once");
    assert_eq!(producer.send(&batch).await, Ok(0));
    assert_eq!(producer.send(&batch).await, Ok(0));
    producer.end(true).await.unwrap();
    producer.sequences.insert(("out".to_owned(), 1), 1);
    assert_eq!(producer.produce("out", 1, "late").await, Err(InvalidTxnState));
    assert_eq!(producer.end(false).await, Err(InvalidTxnState));
    // Flink commits again after a restore.
    scene.restart(|_| {}).await;
    producer.again(&address(&scene)).await.end(true).await.unwrap();
    assert_eq!(ends(&mut scene.kafka, "out", 1).await, (2, 2));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_new_producer_aborts_the_transaction_of_the_old_one_and_fences_it() {
    let mut scene = with_topics(Scene::new().await).await;
    let mut old = initialized(&scene, "a").await;
    old.write("out", 0, "old").await.unwrap();
    old.offset("g", "in", 0).await.unwrap();
    let mut new = TestProducer::connect(&address(&scene), "a").await;
    assert_eq!(new.init().await, Err(ConcurrentTransactions));
    new.init().await.unwrap();
    assert_eq!((new.producer_id, new.epoch), (old.producer_id, 2));
    new.write("out", 0, "new").await.unwrap();
    assert_eq!(old.produce("out", 0, "zombie").await, Err(InvalidProducerEpoch));
    assert_eq!(old.end(true).await, Err(ProducerFenced));
    new.end(true).await.unwrap();
    assert_eq!(old.init_as(old.producer_id, 0).await, Err(ProducerFenced));
    assert_eq!(committed_values(&mut scene.kafka, "out", 0).await, ["new"]);
    assert_eq!(committed_offset(&mut scene.kafka, "g", "in", true).await, Ok(-1));
}

/// A batch behind the marker would begin a transaction that nothing ends.
#[tokio::test(flavor = "multi_thread")]
async fn no_batch_slips_behind_the_marker_of_its_transaction() {
    let mut scene = with_topics(Scene::new().await).await;
    let mut producer = initialized(&scene, "a").await;
    let mut ending = producer.again(&address(&scene)).await;
    let mut acknowledged = 0;
    for _ in 0..30 {
        producer.add("out", 0).await.unwrap();
        let produce = async {
            while producer.produce("out", 0, "x").await.is_ok() {
                acknowledged += 1;
            }
        };
        tokio::join!(produce, ending.end(true)).1.unwrap();
        let (stable, end) = ends(&mut scene.kafka, "out", 0).await;
        assert_eq!(stable, end);
    }
    assert_eq!(
        committed_values(&mut scene.kafka, "out", 0).await.len(),
        acknowledged
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn transactions_are_described_and_listed() {
    let mut scene = with_topics(Scene::new().await).await;
    let (mut early, mut late) = (
        initialized(&scene, "app-1").await,
        initialized(&scene, "app-2").await,
    );
    let idle = initialized(&scene, "other").await;
    early.add_each(&[("out", 1), ("out", 0)]).await.unwrap();
    scene.clock.advance_ms(5_000);
    late.add("in", 0).await.unwrap();
    let state = early.describe().await.unwrap();
    assert_eq!(
        (state.transaction_start_time_ms, state.transaction_timeout_ms),
        (T, TIMEOUT_MS)
    );
    assert_eq!(
        (state.topics[0].topic.as_str(), &state.topics[0].partitions[..]),
        ("out", &[0, 1][..])
    );

    let all = ListTransactionsRequest::default;
    let ongoing = || all().with_state_filters(vec![text("Ongoing"), text("Nonsense")]);
    let matching = |pattern: &str| all().with_transactional_id_pattern(Some(text(pattern)));
    for (request, wanted) in [
        (all(), &["app-1", "app-2", "other"][..]),
        (ongoing(), &["app-1", "app-2"]),
        (ongoing().with_duration_filter(4_999), &["app-1"]),
        (all().with_state_filters(vec![text("Nonsense")]), &[]),
        (
            all().with_producer_id_filters(vec![idle.producer_id.into()]),
            &["other"],
        ),
        (matching("app-[2-9]"), &["app-2"]),
        (matching("app"), &[]),
    ] {
        assert_eq!(
            list(&mut scene.kafka, &request).await.unwrap(),
            wanted,
            "{request:?}"
        );
    }
    assert_eq!(
        list(&mut scene.kafka, &matching("(")).await,
        Err(InvalidRegularExpression)
    );
    let response = scene.kafka.call(0, &ongoing()).await.unwrap();
    assert_eq!(response.unknown_state_filters, [text("Nonsense")]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_topic_that_is_deleted_and_created_again_is_not_part_of_the_transaction() {
    let mut scene = with_topics(Scene::new().await).await;
    create_topic(&mut scene.kafka, "short", 1).await;
    let mut producer = initialized(&scene, "a").await;
    producer.write("short", 0, "gone").await.unwrap();
    producer.write("out", 0, "stays").await.unwrap();
    producer.offset("g", "short", 0).await.unwrap();
    delete_topic(&mut scene.kafka, "short").await;
    create_topic(&mut scene.kafka, "short", 1).await;
    assert_eq!(producer.produce("short", 0, "x").await, Err(InvalidTxnState));
    assert_eq!(
        committed_offset(&mut scene.kafka, "g", "short", true).await,
        Ok(-1)
    );
    producer.end(true).await.unwrap();
    assert_eq!(producer.state().await, "CompleteCommit");
    assert_eq!(ends(&mut scene.kafka, "short", 0).await, (0, 0));
    assert_eq!(committed_values(&mut scene.kafka, "out", 0).await, ["stays"]);
    assert_eq!(
        committed_offset(&mut scene.kafka, "g", "short", true).await,
        Ok(-1)
    );
}
