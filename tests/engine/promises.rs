//! What the guard promised holds in every pass after it, however fast records arrive.
use std::sync::Arc;

use tidemark_core::contract::{OnLoss, Outcome};
use tidemark_protocol::client::{Client, ClientRecord};
use tokio::sync::Semaphore;

use crate::scene::{Desired, MINUTE, Scene, T};

/// Produces a batch to every partition for each permit, as fast as it can, until the semaphore is closed.
fn produce(scene: &Scene, partitions: i32, permits: &Arc<Semaphore>) -> tokio::task::JoinHandle<()> {
    let (address, permits) = (scene.engine.listening().unwrap(), Arc::clone(permits));
    tokio::spawn(async move {
        let mut client = Client::connect(address, "producer").await.unwrap();
        let records = vec![ClientRecord::new(T, vec![b'v'; 2_500]); 2];
        while let Ok(permit) = permits.acquire().await {
            permit.forget();
            for partition in 0..partitions {
                client.produce("t", partition, &records).await.unwrap();
            }
        }
    })
}

/// A size limit that is clamped to what a reader has read is computed from the size of a moment, and the pass
/// comes later. Records that arrive in between make the limit too low; the pass leaves what is unread all the
/// same.
#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn a_clamped_size_limit_never_passes_a_reader_while_records_arrive() {
    const PARTITIONS: i32 = 3;
    let mut scene = Scene::new().await;
    let base = Desired::new().partitions(PARTITIONS);
    scene.apply("t", &base).await;
    for partition in 0..PARTITIONS {
        scene.ten_days("t", partition).await;
        scene.kafka.commit("billing", "t", partition, 25).await.unwrap();
    }
    let clamp = base
        .set("retention.bytes", 10_000)
        .readers(|readers| readers.on_loss = OnLoss::Clamp);
    scene
        .apply_expecting("t", &clamp, Outcome::Clamped, "Clamped")
        .await;

    let permits = Arc::new(Semaphore::new(0));
    let producer = produce(&scene, PARTITIONS, &permits);
    for pass in 0..300_i64 {
        // The whole limit arrives while the pass runs. Without a bound the log grows with the time that the
        // test takes, and the test with the log.
        permits.add_permits(2);
        let engine = Arc::clone(&scene.engine);
        tokio::task::spawn_blocking(move || engine.retention_pass())
            .await
            .unwrap();
        let read_to = 25 + pass / 10;
        for partition in 0..PARTITIONS {
            let start = scene.log_start("t", usize::try_from(partition).unwrap()).await;
            assert!(
                start <= read_to,
                "pass {pass}: partition {partition} starts at {start}, billing is at {read_to}"
            );
            let next = 25 + (pass + 1) / 10;
            scene.kafka.commit("billing", "t", partition, next).await.unwrap();
        }
    }
    permits.close();
    producer.await.unwrap();
    assert!(scene.log_start("t", 0).await >= 40, "what was read goes");
}

/// A group that a probation does not cover, so that the promise alone protects it.
const THROWAWAY: &str = "0b6c1c0e-5f0a-4d0e-9c53-7a1f6f1d2e3b";

/// A lowering that costs no reader anything by the figures of the moment, and then records arrive faster than
/// projected: within the headroom nothing that was unread at the check goes, over a restart too; after it the
/// limit holds.
#[tokio::test(flavor = "multi_thread")]
async fn nothing_unread_at_the_check_goes_within_the_headroom() {
    let mut scene = Scene::read_to(THROWAWAY, 95, &Desired::new()).await;
    let lower = Desired::new()
        .set("retention.bytes", 20_000)
        .readers(|readers| readers.headroom_ms = Some(10 * MINUTE));
    scene
        .apply_expecting("t", &lower, Outcome::Applied, "NoReadersKnown")
        .await;
    scene.pass().await;
    let after_the_change = scene.log_start("t", 0).await;
    assert!((20..=90).contains(&after_the_change), "{after_the_change}");
    for age in 0..20 {
        scene.segment("t", 0, 10, T - age).await;
    }
    let report = scene.pass().await;
    assert_eq!(
        scene.log_start("t", 0).await,
        90,
        "segment 90-99 holds five unread records"
    );
    assert_eq!(report.partitions[0].left.as_deref(), Some("unread"));
    scene.clock.advance_ms(5 * MINUTE);
    scene.restart(|_| {}).await;
    scene.pass().await;
    assert_eq!(scene.log_start("t", 0).await, 90);
    // Records that came after the check are not covered by the guarantee.
    scene.kafka.commit(THROWAWAY, "t", 0, 100).await.unwrap();
    scene.pass().await;
    assert!(scene.log_start("t", 0).await > 200);
}

/// After the headroom the limit applies, even to unread records.
#[tokio::test(flavor = "multi_thread")]
async fn the_promise_ends_with_the_headroom() {
    let mut scene = Scene::read_to(THROWAWAY, 95, &Desired::new()).await;
    let lower = Desired::new().set("retention.bytes", 20_000);
    scene
        .apply_expecting("t", &lower, Outcome::Applied, "NoReadersKnown")
        .await;
    for age in 0..20 {
        scene.segment("t", 0, 10, T - age).await;
    }
    scene.clock.advance_ms(5 * MINUTE);
    scene.pass().await;
    assert_eq!(scene.log_start("t", 0).await, 90);
    scene.clock.advance_ms(1);
    scene.pass().await;
    assert!(scene.log_start("t", 0).await > 200);
}
