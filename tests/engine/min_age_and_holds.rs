//! What stays although no reader is behind: by `minAge`, under a size limit, for want of a reader, and after a rescue.
use tidemark_core::contract::{DeleteTopic, DeletionPolicy, EventKind, OnLoss, Outcome, WhenNone};
use tidemark_core::origin::Origin;
use tidemark_core::storage::Storage as _;

use crate::admin_requests::{POLICY_VIOLATION, delete_records, delete_topic, set};
use crate::scene::{DAY, Desired, HOUR, MINUTE, Scene, T, eventually};
use crate::trim::reports::events;

fn keeping(min_age_ms: i64) -> Desired {
    Desired::new().readers(|readers| readers.min_age_ms = Some(min_age_ms))
}

fn deletion() -> DeleteTopic {
    DeleteTopic {
        owner: "uid-1".to_owned(),
        policy: Some(DeletionPolicy::Delete),
        ..DeleteTopic::default()
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn min_age_blocks_every_way_to_a_younger_record_whatever_loss_is_allowed() {
    let base = keeping(5 * DAY + HOUR).readers(|readers| readers.on_loss = OnLoss::Allow);
    let mut scene = Scene::read_to("billing", 100, &base).await;
    for (key, value) in [
        ("retention.ms", "432000000"),
        ("retention.bytes", "7000"),
        ("cleanup.policy", "compact"),
    ] {
        scene
            .apply_expecting(
                "t",
                &base.clone().set(key, value),
                Outcome::Refused,
                "BelowMinAge",
            )
            .await;
        scene.apply("t", &base).await;
        assert_eq!(
            set(&mut scene, "t", key, value).await.0,
            POLICY_VIOLATION,
            "{key}"
        );
    }
    scene.restart(|_| {}).await;
    assert_eq!(delete_records(&mut scene, "t", 51).await.0, POLICY_VIOLATION);
    assert_eq!(delete_topic(&mut scene, "t").await.0, POLICY_VIOLATION);
    assert_eq!(delete_records(&mut scene, "t", 50).await, (0, 50));
    scene
        .apply_expecting(
            "t",
            &base.set("retention.ms", 6 * DAY),
            Outcome::Applied,
            "Applied",
        )
        .await;
    assert_eq!(
        scene
            .control
            .delete("t", &deletion())
            .await
            .unwrap()
            .reason
            .as_str(),
        "BelowMinAge"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_size_limit_in_force_that_cuts_into_min_age_is_reported() {
    let mut scene = Scene::read_to("billing", 100, &keeping(5 * DAY).set("retention.bytes", 7_000)).await;
    assert!(
        scene
            .metrics()
            .await
            .contains("tidemark_min_age_cut{topic=\"t\"} 0")
    );
    scene.segment("t", 0, 10, T).await;
    scene.pass().await;
    assert!(
        scene
            .metrics()
            .await
            .contains("tidemark_min_age_cut{topic=\"t\"} 1")
    );
    let warnings = scene.observe("t").await.partitions[0].warnings.join("\n");
    assert!(
        warnings.contains("holds less than the 5d of minAge"),
        "{warnings}"
    );
    scene.pass().await;
    assert_eq!(events(&scene, EventKind::MinAgeCut).len(), 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_size_limit_below_what_is_unread_is_blocked_on_an_idle_topic() {
    let mut scene = Scene::read_to("billing", 90, &Desired::new()).await;
    let lower = Desired::new().set("retention.bytes", 1).set("segment.ms", 1_000);
    let verdict = scene
        .apply_expecting("t", &lower, Outcome::Refused, "SlowReader")
        .await;
    assert!(
        verdict.message.contains("more is unread than retention.bytes"),
        "{}",
        verdict.message
    );
    scene.kafka.commit("billing", "t", 0, 100).await.unwrap();
    scene.resumed("t").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn shorter_segments_take_nothing_unread_within_the_safety_margin() {
    let base = Desired::new()
        .set("retention.bytes", 5_000)
        .set("internal.segment.bytes", 1 << 20)
        .readers(|readers| readers.headroom_ms = Some(HOUR));
    let mut scene = Scene::new().await;
    scene.apply("t", &base).await;
    scene.segment("t", 0, 10, T).await;
    scene.kafka.commit("billing", "t", 0, 0).await.unwrap();
    scene
        .apply_expecting("t", &base.set("segment.ms", 1_000), Outcome::Applied, "Applied")
        .await;
    for minute in 1..=4 {
        scene.clock.advance_ms(MINUTE);
        scene.segment("t", 0, 10, T + minute * MINUTE).await;
        scene.pass().await;
    }
    assert_eq!(scene.log_start("t", 0).await, 0);
    scene.clock.advance_ms(HOUR);
    scene.pass().await;
    assert_eq!(scene.log_start("t", 0).await, 0, "the probation goes on keeping");
    assert_eq!(events(&scene, EventKind::RecordsLost), Vec::<String>::new());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_look_does_not_end_a_block_for_want_of_a_reader() {
    let base = Desired::new()
        .set("retention.ms", 365 * DAY)
        .readers(|readers| readers.when_none = WhenNone::Refuse);
    let mut scene = Scene::read_to("console-consumer-1", 100, &base).await;
    let lower = base.set("retention.ms", DAY);
    scene
        .apply_expecting("t", &lower, Outcome::Refused, "NoReadersKnown")
        .await;
    scene.kafka.commit("debug", "t", 0, 100).await.unwrap();
    scene.restart(|_| {}).await;
    let lower = lower.set("max.message.bytes", 2_000_000);
    scene
        .apply_expecting("t", &lower, Outcome::Refused, "NoReadersKnown")
        .await;
    assert_eq!(
        set(&mut scene, "t", "retention.ms", "86400000").await.0,
        POLICY_VIOLATION
    );
    scene.pass().await;
    assert_eq!(scene.log_start("t", 0).await, 0);
    let required = lower.readers(|readers| readers.required = vec!["debug".to_owned()]);
    scene
        .apply_expecting("t", &required, Outcome::Applied, "Applied")
        .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_look_does_not_release_a_deletion() {
    let base = Desired::new().readers(|readers| readers.when_none = WhenNone::Refuse);
    let mut scene = Scene::read_to("console-consumer-1", 100, &base).await;
    for _ in 0..2 {
        let verdict = scene.control.delete("t", &deletion()).await.unwrap();
        assert_eq!(
            (verdict.verdict, verdict.reason.as_str()),
            (Outcome::Refused, "NoReadersKnown")
        );
        scene.kafka.commit("debug", "t", 0, 100).await.unwrap();
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_raised_size_limit_stays_while_half_of_the_former_one_is_unread() {
    let declared = Desired::new().set("retention.bytes", 1 << 20);
    let mut scene = Scene::read_to("billing", 0, &declared).await;
    let limit = scene.observe("t").await.partitions[0].size_bytes * 3 / 2;
    let declared = declared.set("retention.bytes", limit);
    scene
        .apply_expecting("t", &declared, Outcome::Applied, "Applied")
        .await;
    assert_eq!(
        set(&mut scene, "t", "retention.bytes", &(2 * limit).to_string())
            .await
            .0,
        0
    );
    let repair = declared.change(|desired| desired.request_id = Origin::DriftRepair.request_id("1"));
    let verdict = scene
        .apply_expecting("t", &repair, Outcome::Refused, "RaiseKept")
        .await;
    assert!(verdict.message.contains("more than half"), "{}", verdict.message);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_rescue_stays_until_its_reader_has_caught_up() {
    let declared = Desired::new().set("retention.ms", 10 * DAY + 4 * HOUR);
    let mut scene = Scene::read_to("billing", 0, &declared).await;
    assert_eq!(
        set(&mut scene, "t", "retention.ms", &(20 * DAY).to_string())
            .await
            .0,
        0
    );
    let repair = declared.change(|desired| desired.request_id = Origin::DriftRepair.request_id("1"));
    let verdict = scene
        .apply_expecting("t", &repair, Outcome::Refused, "RaiseKept")
        .await;
    assert!(
        verdict.message.contains("write `retention.ms: 20d`"),
        "{}",
        verdict.message
    );
    scene.restart(|_| {}).await;
    scene.pass().await;
    assert_eq!(scene.in_force("t", "retention.ms").await, (20 * DAY).to_string());
    scene.kafka.commit("billing", "t", 0, 100).await.unwrap();
    scene.clock.advance_ms(6 * MINUTE);
    scene.pass().await;
    scene.resumed("t").await;
    // The event follows the end of the pending change.
    let resumed = eventually("the event", async || {
        events(&scene, EventKind::Resumed).pop().ok_or("none")
    })
    .await;
    assert!(
        resumed.contains("a change by another client is set back"),
        "{resumed}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_deletion_by_a_client_is_reported_with_no_reader_behind() {
    let mut scene = Scene::read_to("billing", 100, &Desired::new()).await;
    assert_eq!(delete_topic(&mut scene, "t").await.0, 0);
    assert_eq!(events(&scene, EventKind::DeletedOutside).len(), 1);
    assert!(
        scene
            .metrics()
            .await
            .contains("tidemark_topics_deleted_outside_total 1")
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_plan_holds_min_age_to_the_limits_that_partitions_have() {
    let with = |desired: Desired| {
        desired
            .unset("retention.ms")
            .partitions(2)
            .partition(0, "retention.ms", 30 * DAY)
            .partition(1, "retention.ms", 20 * DAY)
    };
    let mut scene = Scene::new().await;
    scene.apply("t", &with(Desired::new())).await;
    let kept = scene.control.plan("t", &with(keeping(20 * DAY)).0).await.unwrap();
    assert_ne!(kept.verdict, Outcome::Refused, "{}", kept.message);
    let unkept = scene.control.plan("t", &with(keeping(25 * DAY)).0).await.unwrap();
    assert!(
        unkept
            .message
            .contains("partition 1: retention.ms 20d is below minAge 25d"),
        "{}",
        unkept.message
    );
}
