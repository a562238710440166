//! Transactions on a disk that fails, and in a directory whose coordinator is gone.
use std::sync::Arc;

use tidemark_engine::Platform;
use tidemark_log::fs::files::DiskFiles;
use tidemark_log::store::{Batch, Store, Table};
use tidemark_protocol::error_code::ErrorCode::*;

use super::producer::*;
use super::{address, initialized, with_topics};
use crate::faulty_files::{Effect, Fault, FaultyFiles, Operation};
use crate::scene::{Scene, eventually};

async fn breakable() -> (FaultyFiles, Scene) {
    let files = FaultyFiles::new(DiskFiles::shared());
    let platform = Platform {
        files: Arc::new(files.clone()),
        ask: Default::default(),
    };
    (files, with_topics(Scene::on(Some(platform), |_| {}).await).await)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_completion_that_fails_keeps_its_result_and_is_repeated() {
    let (files, mut scene) = breakable().await;
    let mut producer = initialized(&scene, "a").await;
    let (mut values, mut offset) = (Vec::new(), -1);
    for (number, (commit, path, effect)) in (0..).zip([
        (true, "out-1", Effect::Enospc),
        (false, "out-1", Effect::Torn(20)),
        (true, "out-0", Effect::Torn(20)),
    ]) {
        for partition in 0..2 {
            producer
                .write("out", partition, &number.to_string())
                .await
                .unwrap();
        }
        producer.offset("g", "in", number).await.unwrap();
        files.inject(Fault::every(Operation::Write, effect).on(path));
        producer.end(commit).await.unwrap();
        assert_eq!(
            producer.state().await,
            if commit { "PrepareCommit" } else { "PrepareAbort" }
        );
        assert_eq!(producer.end(commit).await, Err(ConcurrentTransactions));
        assert_eq!(producer.end(!commit).await, Err(InvalidTxnState));
        assert_eq!(producer.add("out", 0).await, Err(ConcurrentTransactions));
        assert_eq!(producer.init().await, Err(ConcurrentTransactions));
        assert_eq!(producer.produce("out", 0, "late").await, Err(NotEnoughReplicas));
        assert_eq!(
            committed_offset(&mut scene.kafka, "g", "in", true).await,
            Err(UnstableOffsetCommit)
        );
        if !commit {
            assert_eq!(committed_values(&mut scene.kafka, "out", 1).await, values);
        }
        files.heal();
        producer
            .wait_for(if commit { "CompleteCommit" } else { "CompleteAbort" })
            .await;
        if commit {
            values.push(number.to_string());
            offset = number;
        }
        for partition in 0..2 {
            assert_eq!(committed_values(&mut scene.kafka, "out", partition).await, values);
        }
        assert_eq!(
            committed_offset(&mut scene.kafka, "g", "in", true).await,
            Ok(offset)
        );
    }
    scene.restart(|_| {}).await;
    assert_eq!(committed_values(&mut scene.kafka, "out", 1).await, values);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_abort_needs_no_space_for_its_index_and_neither_does_a_start() {
    let (files, mut scene) = breakable().await;
    let mut producer = initialized(&scene, "a").await;
    for operation in [Operation::Create, Operation::Write] {
        files.inject(Fault::every(operation, Effect::Enospc).on(".txnindex"));
    }
    for commit in [false, true, false] {
        producer.write("out", 0, &commit.to_string()).await.unwrap();
        producer.end(commit).await.unwrap();
    }
    let index = scene.config.data.join("logs/out-0/00000000000000000000.txnindex");
    let platform = || Platform {
        files: Arc::new(files.clone()),
        ask: Default::default(),
    };
    for _ in 0..2 {
        assert_eq!(ends(&mut scene.kafka, "out", 0).await, (6, 6));
        assert_eq!(committed_values(&mut scene.kafka, "out", 0).await, ["true"]);
        scene.restart_on(Some(platform()), |_| {}).await;
    }
    assert!(!index.exists());
    files.heal();
    eventually("the index", async || std::fs::metadata(&index)).await;
    scene.restart(|_| {}).await;
    assert_eq!(committed_values(&mut scene.kafka, "out", 0).await, ["true"]);
}

/// Whatever `--durability` says.
#[tokio::test(flavor = "multi_thread")]
async fn a_batch_that_cannot_be_flushed_is_not_acknowledged() {
    let (files, scene) = breakable().await;
    let mut producer = initialized(&scene, "a").await;
    files.inject(Fault::every(Operation::Sync, Effect::Eio).on("out-0"));
    assert_eq!(producer.write("out", 0, "x").await, Err(KafkaStorageError));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_transaction_without_a_coordinator_is_ended_only_by_an_abort_of_an_administrator() {
    let mut scene = with_topics(Scene::new().await).await;
    let mut producer = initialized(&scene, "a").await;
    producer.init().await.unwrap();
    producer.write("out", 0, "orphan").await.unwrap();
    producer.offset("g", "in", 0).await.unwrap();
    let id = producer.producer_id;
    assert_eq!(
        write_marker(&mut scene.kafka, "out", (id, 1), false).await,
        Err(InvalidTxnState)
    );

    scene
        .restart(|config| {
            let store = Store::open(&config.data.join("state.redb")).unwrap();
            let mut batch = Batch::new();
            batch.remove(Table::Transactions, "a");
            store.write_blocking(batch).unwrap();
            store.close();
        })
        .await;
    let mut later = TestProducer::connect(&address(&scene), "a").await;
    later.init().await.unwrap();
    later.write("out", 0, "later").await.unwrap();
    later.end(true).await.unwrap();
    assert_eq!(committed_offset(&mut scene.kafka, "g", "in", true).await, Ok(-1));
    let client = &mut scene.kafka;
    assert_eq!(
        write_marker(client, "out", (id, 1), true).await,
        Err(InvalidRequest)
    );
    assert_eq!(
        write_marker(client, "out", (id, 0), false).await,
        Err(InvalidProducerEpoch)
    );
    assert_eq!(
        write_marker(client, "absent", (id, 1), false).await,
        Err(UnknownTopicOrPartition)
    );
    assert_eq!(ends(client, "out", 0).await, (0, 3));
    for _ in 0..2 {
        write_marker(client, "out", (id, 1), false).await.unwrap();
        assert_eq!(ends(client, "out", 0).await, (4, 4));
    }
    assert_eq!(committed_values(client, "out", 0).await, ["later"]);
}
