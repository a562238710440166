//! Trim: a record goes before `retention.ms` only if it is older than `olderThan` and every counted reader has
//! read it.
mod kill;
pub mod markers;
mod max_age;
pub mod reports;
mod stalls;
mod undeclared;
pub mod vanished;

use tidemark_core::contract::{DeleteTopic, DeletionPolicy, ObservedTrim, Outcome, TrimPolicy};
use tidemark_core::reason::Reason;
use tidemark_core::storage::Storage as _;

use crate::admin_requests::delete_records;
use crate::open_transaction::leave_in_the_middle;
use crate::scene::{DAY, Desired, HOUR, MINUTE, Scene, T};

/// That of [`Desired::new`].
const HEADROOM: i64 = 5 * MINUTE;

fn with_trim(desired: Desired, older_than_ms: i64) -> Desired {
    desired.change(|topic| topic.trim = Some(TrimPolicy::older_than(older_than_ms)))
}

/// `retention.ms: 30d` and `olderThan: 5d`.
fn trimmed() -> Desired {
    with_trim(Desired::new().set("retention.ms", 30 * DAY), 5 * DAY)
}

fn at_once(desired: Desired) -> Desired {
    desired.readers(|readers| readers.headroom_ms = Some(0))
}

fn requiring(desired: Desired, group: &str) -> Desired {
    desired.readers(|readers| readers.required = vec![group.to_owned()])
}

/// Another topic needs another owner.
fn of_topic(desired: Desired, name: &str) -> Desired {
    desired.change(|topic| {
        let owner = topic.owner.as_mut().unwrap();
        (owner.uid, owner.name) = (name.to_owned(), name.to_owned());
    })
}

/// Passes until the present positions have been observed for a whole headroom.
async fn settle(scene: &Scene) {
    for _ in 0..3 {
        scene.clock.advance_ms(HEADROOM);
        scene.pass().await;
    }
}

async fn state(scene: &Scene, topic: &str) -> ObservedTrim {
    scene.observe(topic).await.trim.unwrap()
}

/// The log start of partition 0 after a pass, and the reason of `TrimActive`.
async fn after_pass(scene: &Scene) -> (i64, Reason) {
    scene.pass().await;
    (scene.log_start("t", 0).await, state(scene, "t").await.reason)
}

/// The demo's log: 1,000 records in ten segments.
#[tokio::test(flavor = "multi_thread")]
async fn trim_stops_at_the_slowest_reader_or_the_floor() {
    let mut scene = Scene::new().await;
    let rows = [
        ("behind", trimmed(), Some(250), 200, Reason::KeptForReader),
        ("done", trimmed(), Some(1_000), 600, Reason::Trimming),
        ("none", trimmed(), None, 0, Reason::NoReadersKnown),
        (
            "required",
            requiring(trimmed(), "late"),
            Some(1_000),
            0,
            Reason::ReaderUnknown,
        ),
        ("beyond", trimmed(), Some(1_001), 0, Reason::ReaderUnknown),
    ];
    for (topic, desired, position, ..) in &rows {
        scene.apply(topic, &of_topic(desired.clone(), topic)).await;
        for age in (1..=10).rev() {
            scene.segment(topic, 0, 100, T - age * DAY).await;
        }
        if let Some(position) = position {
            scene.kafka.commit("billing", topic, 0, *position).await.unwrap();
        }
    }
    for _ in 0..2 {
        settle(&scene).await;
        for (topic, _, _, log_start, reason) in &rows {
            let found = (scene.log_start(topic, 0).await, state(&scene, topic).await.reason);
            assert_eq!(found, (*log_start, *reason), "{topic}");
        }
        scene.restart(|_| {}).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_partition_without_a_reader_stays_whatever_on_loss_allows() {
    let mut scene = Scene::new().await;
    let desired = at_once(trimmed()).partitions(2).readers(|readers| {
        readers.on_loss = tidemark_core::contract::OnLoss::Allow;
    });
    scene.apply("t", &desired).await;
    for partition in 0..2 {
        scene.ten_days("t", partition).await;
    }
    scene.kafka.commit("billing", "t", 0, 25).await.unwrap();
    assert_eq!(after_pass(&scene).await, (20, Reason::NoReadersKnown));
    assert_eq!(scene.log_start("t", 1).await, 0);
    let message = state(&scene, "t").await.message;
    assert_eq!(message, "partition 1 is not trimmed: no reader of it is known");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_wrong_reset_can_be_undone_for_one_headroom() {
    let mut scene = Scene::read_to("billing", 25, &trimmed()).await;
    settle(&scene).await;
    scene.kafka.commit("billing", "t", 0, 100).await.unwrap();
    for ms in [0, HEADROOM / 2, HEADROOM / 2 - 1] {
        scene.clock.advance_ms(ms);
        assert_eq!(after_pass(&scene).await.0, 20);
    }
    scene.kafka.commit("billing", "t", 0, 25).await.unwrap();
    settle(&scene).await;
    assert_eq!(scene.log_start("t", 0).await, 20);
}

#[tokio::test(flavor = "multi_thread")]
async fn nothing_is_trimmed_for_one_headroom_after_a_start_or_an_edit() {
    let mut scene = Scene::read_to("billing", 100, &Desired::new()).await;
    for (older_than_days, restarts, before, after) in
        [(8, false, 0, 30), (6, false, 30, 50), (4, true, 50, 70)]
    {
        let desired = with_trim(Desired::new(), older_than_days * DAY);
        let verdict = scene.apply("t", &desired).await;
        assert_eq!(verdict.verdict, Outcome::Applied, "{}", verdict.message);
        if restarts {
            scene.pass().await;
            scene.clock.advance_ms(HEADROOM - 1);
            scene.restart(|_| {}).await;
        }
        for ms in [0, HEADROOM - 1] {
            scene.clock.advance_ms(ms);
            assert_eq!(after_pass(&scene).await, (before, Reason::TrimWaiting));
            let waiting = state(&scene, "t").await;
            assert!(waiting.waiting_until_ms.is_some());
            assert!(waiting.last_success_ms.is_none() || !restarts);
        }
        scene.clock.advance_ms(1);
        assert_eq!(after_pass(&scene).await, (after, Reason::Trimming));
        assert_eq!(state(&scene, "t").await.waiting_until_ms, None);
    }
}

/// Without the first segment the time rule would take the next two, which are unread.
#[tokio::test(flavor = "multi_thread")]
async fn a_young_segment_stays_while_it_keeps_unread_ones_from_expiring() {
    let mut scene = Scene::new().await;
    scene.apply("t", &with_trim(trimmed(), 3 * DAY)).await;
    for age in [5, 40, 40, 0] {
        scene.segment("t", 0, 10, T - age * DAY).await;
    }
    scene.kafka.commit("billing", "t", 0, 10).await.unwrap();
    settle(&scene).await;
    assert_eq!(after_pass(&scene).await, (0, Reason::TrimBlocked));
    scene.kafka.commit("billing", "t", 0, 30).await.unwrap();
    settle(&scene).await;
    assert_eq!(after_pass(&scene).await, (30, Reason::Trimming));
}

#[tokio::test(flavor = "multi_thread")]
async fn nothing_is_trimmed_while_paused_or_in_doubt() {
    let desired = at_once(trimmed());
    let mut scene = Scene::read_to(
        "billing",
        15,
        &desired.clone().change(|topic| topic.paused = true),
    )
    .await;
    assert_eq!(after_pass(&scene).await, (0, Reason::Paused));
    scene.apply("t", &desired).await;
    for jump in [20 * DAY, -HOUR] {
        scene.clock.step_wall_ms(jump);
        assert_eq!(after_pass(&scene).await, (0, Reason::ClockInDoubt));
        scene.restart(|_| {}).await;
        assert_eq!(after_pass(&scene).await, (0, Reason::ClockInDoubt));
        scene.clock.step_wall_ms(-jump);
    }
    assert_eq!(after_pass(&scene).await, (10, Reason::KeptForReader));

    // An older state store has a position from before a reset.
    scene.kafka.commit("billing", "t", 0, 100).await.unwrap();
    let (store, mut older) = (scene.config.data.join("state.redb"), Vec::new());
    scene.restart(|_| older = std::fs::read(&store).unwrap()).await;
    scene.kafka.commit("billing", "t", 0, 15).await.unwrap();
    scene.restart(|_| std::fs::write(&store, &older).unwrap()).await;
    assert_eq!(after_pass(&scene).await, (10, Reason::ReadersIncomplete));
}

#[tokio::test(flavor = "multi_thread")]
async fn trim_does_not_pass_the_last_stable_offset() {
    let mut scene = Scene::new().await;
    scene.apply("t", &at_once(with_trim(trimmed(), 0))).await;
    scene.restart(|config| leave_in_the_middle(&config.data)).await;
    scene.kafka.commit("uncommitted", "t", 0, 1_663).await.unwrap();
    assert_eq!(after_pass(&scene).await, (200, Reason::TrimBlocked));
    let message = state(&scene, "t").await.message;
    assert!(
        message.starts_with("partition 0 is not trimmed: a transaction is open"),
        "{message}"
    );
    assert_eq!(
        scene.observe("t").await.partitions[0].last_stable_offset,
        Some(200)
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn trim_goes_on_beside_a_blocked_change_and_ends_with_the_resource() {
    let base = at_once(Desired::new().set("retention.ms", 30 * DAY));
    let mut scene = Scene::read_to("billing", 25, &base).await;
    let lower = with_trim(base.set("retention.ms", 2 * DAY), DAY);
    scene
        .apply_expecting("t", &lower, Outcome::Refused, "SlowReader")
        .await;
    assert_eq!(after_pass(&scene).await, (20, Reason::KeptForReader));
    for policy in [DeletionPolicy::Delete, DeletionPolicy::Retain] {
        scene.apply("t", &lower).await;
        let request = DeleteTopic {
            owner: "uid-1".to_owned(),
            policy: Some(policy),
            ..DeleteTopic::default()
        };
        scene.control.delete("t", &request).await.unwrap();
        assert_eq!(scene.observe("t").await.trim, None, "{policy:?}");
    }
    scene.kafka.commit("billing", "t", 0, 100).await.unwrap();
    scene.pass().await;
    assert_eq!(scene.log_start("t", 0).await, 20);
}

#[tokio::test(flavor = "multi_thread")]
async fn invalid_values_are_rejected_with_field_and_bound() {
    let mut scene = Scene::new().await;
    for (desired, expected) in [
        (with_trim(trimmed(), -1), "at least 0"),
        (with_trim(trimmed(), 30 * DAY), "below retention.ms, which is 30d"),
        (
            with_trim(trimmed().unset("retention.ms"), 8 * DAY),
            "below retention.ms, which is 7d",
        ),
        (
            trimmed().partition(0, "retention.ms", DAY),
            "below retention.ms, which is 1d",
        ),
        (trimmed().change(|topic| topic.max_age_ms = Some(0)), "at least 1"),
    ] {
        let error = scene.try_apply("t", &desired).await.unwrap_err().to_string();
        assert!(error.contains(expected), "{error}");
    }
    assert_eq!(scene.control.observe("t").await.unwrap(), None);
}

#[tokio::test(flavor = "multi_thread")]
async fn deleted_records_in_the_active_segment_are_kept_for_nobody() {
    let mut scene = Scene::new().await;
    scene.apply("t", &at_once(trimmed())).await;
    scene.segment("t", 0, 10, T - 6 * DAY).await;
    scene.kafka.commit("billing", "t", 0, 10).await.unwrap();
    assert_eq!(delete_records(&mut scene, "t", 10).await, (0, 10));
    assert_eq!(after_pass(&scene).await, (10, Reason::Trimming));
    assert_eq!(scene.observe("t").await.partitions[0].size_bytes, 0);
}
