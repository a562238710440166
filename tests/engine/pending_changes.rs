//! A pending change with settings per partition, over a restart and an upgrade.
use serde_json::json;
use tidemark_core::contract::{EventKind, OnLoss, Outcome, WhenNone};
use tidemark_core::origin::Origin;
use tidemark_log::store::Table;

use crate::remembered::while_stopped;
use crate::scene::{DAY, Desired, Scene, T};

/// The key that the store of release 0.5.0 lacks.
const UPGRADED: &str = "pending-changes-read";
const LOWER_MS: i64 = 4 * DAY + DAY / 2;

fn base() -> Desired {
    Desired::new().set("retention.ms", 30 * DAY)
}

fn lower() -> Desired {
    base().partition(0, "retention.ms", LOWER_MS)
}

/// Restarts as after release 0.5.0, and then once more. The pending change has to be the same at once.
async fn is_kept(scene: &mut Scene) {
    let state = async |scene: &Scene| {
        let topic = scene.observe("t").await;
        let pending = topic.pending.expect("a pending change");
        (
            topic.in_force,
            pending.since_ms,
            pending.partition_config,
            pending.verdict.reason,
        )
    };
    let before = state(scene).await;
    while_stopped(scene, |batch| _ = batch.remove(Table::Engine, UPGRADED)).await;
    assert_eq!(state(scene).await, before);
    scene.restart(|_| {}).await;
    assert_eq!(state(scene).await, before);
    // A first verdict with another reason would be corrected with this event.
    let events = scene.engine.recent_events(0);
    assert!(
        events.iter().all(|event| event.kind != EventKind::Refused),
        "{events:?}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_blocked_change_and_a_clamp_survive_a_restart_and_resume() {
    for (on_loss, outcome) in [
        (OnLoss::Refuse, Outcome::Refused),
        (OnLoss::Clamp, Outcome::Clamped),
    ] {
        let mut scene = Scene::read_to("g", 25, &base()).await;
        let lower = lower().readers(|readers| readers.on_loss = on_loss);
        assert_eq!(scene.apply("t", &lower).await.verdict, outcome);
        is_kept(&mut scene).await;
        scene.kafka.commit("g", "t", 0, 100).await.unwrap();
        scene.resumed("t").await;
        scene.pass().await;
        assert_eq!(scene.log_start("t", 0).await, 60);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_first_verdict_after_a_start_knows_that_the_change_awaits_a_reader() {
    let mut scene = Scene::new().await;
    scene.apply("t", &base()).await;
    scene.ten_days("t", 0).await;
    let lower = lower().readers(|readers| readers.when_none = WhenNone::Refuse);
    scene
        .apply_expecting("t", &lower, Outcome::Refused, "NoReadersKnown")
        .await;
    scene.kafka.commit("passing", "t", 0, 100).await.unwrap();
    is_kept(&mut scene).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_first_verdict_after_a_start_knows_that_the_change_sets_back_a_raise() {
    let mut scene = Scene::read_to("g", 100, &base()).await;
    let repair = base()
        .partition(0, "retention.ms", DAY / 2)
        .change(|topic| topic.request_id = Origin::DriftRepair.request_id("1"));
    scene
        .apply_expecting("t", &repair, Outcome::Refused, "RaiseKept")
        .await;
    is_kept(&mut scene).await;
}

/// Release 0.5.0 forgets the change at a start and leaves its record. The Topic then declares other settings, or
/// those in force, which takes no request.
#[tokio::test(flavor = "multi_thread")]
async fn a_lowering_that_was_withdrawn_under_an_earlier_release_is_not_applied() {
    let left = json!({
        "target": {"kind": "settings", "config": base().0.config,
            "partitionConfig": {"0": {"retention.ms": LOWER_MS.to_string()}}},
        "requestId": "request-2",
        "sinceMs": T,
    });
    for (is_superseded, position) in [(true, 25), (true, 100), (false, 100)] {
        let mut scene = Scene::read_to("g", 25, &base()).await;
        scene
            .apply_expecting("t", &lower(), Outcome::Refused, "SlowReader")
            .await;
        while_stopped(&mut scene, |batch| _ = batch.remove(Table::PendingChanges, "t")).await;
        if is_superseded {
            scene.apply("t", &base().set("retention.ms", 40 * DAY)).await;
        }
        scene.kafka.commit("g", "t", 0, position).await.unwrap();
        let in_force = scene.observe("t").await.in_force;
        while_stopped(&mut scene, |batch| {
            batch
                .put_json(Table::PendingChanges, "t", &left)
                .remove(Table::Engine, UPGRADED);
        })
        .await;
        for _ in 0..2 {
            let topic = scene.observe("t").await;
            assert!(topic.pending.is_none() && topic.health.is_healthy());
            assert_eq!(topic.in_force, in_force);
            scene.restart(|_| {}).await;
        }
    }
}
