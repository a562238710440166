//! For eight days after a lowering, the former limits keep what its readers have not read, and nothing else.
use tidemark_core::contract::{EventKind, EventList, IgnoredReader, OnLoss, Outcome};
use tidemark_core::reason::Reason;
use tidemark_core::storage::Storage as _;

use crate::scene::{DAY, Desired, HOUR, MINUTE, Scene, T};

fn month() -> Desired {
    Desired::new().set("retention.ms", 30 * DAY)
}

fn half_day() -> Desired {
    month().set("retention.ms", 12 * HOUR)
}

/// `nightly` has read the offsets 0 to 99 when `desired` goes in, and two segments of ten records come afterwards.
async fn lowered_to(desired: &Desired) -> Scene {
    let mut scene = Scene::read_to("nightly", 100, &month()).await;
    scene
        .apply_expecting("t", desired, Outcome::Applied, "Applied")
        .await;
    scene.clock.advance_ms(10 * MINUTE);
    for _ in 0..2 {
        scene.segment("t", 0, 10, T).await;
    }
    scene
}

/// The log start after so much time and a pass.
async fn start_after(scene: &Scene, ms: i64) -> i64 {
    scene.clock.advance_ms(ms);
    scene.pass().await;
    scene.log_start("t", 0).await
}

async fn blocked_message(scene: &Scene) -> String {
    let verdict = scene.observe("t").await.pending.unwrap().verdict;
    assert_eq!(verdict.reason, Reason::SlowReader, "{}", verdict.message);
    verdict.message
}

/// Has the change fail twice, and `nightly` read all 130 records.
async fn failed_twice() -> Scene {
    let mut scene = lowered_to(&half_day()).await;
    assert_eq!(start_after(&scene, 11 * HOUR).await, 100);
    assert_eq!(start_after(&scene, 13 * HOUR).await, 100);
    scene.kafka.commit("nightly", "t", 0, 120).await.unwrap();
    scene.resumed("t").await;
    scene.segment("t", 0, 10, T + DAY).await;
    assert!(start_after(&scene, DAY).await <= 120);
    scene.kafka.commit("nightly", "t", 0, 130).await.unwrap();
    scene.restart(|_| {}).await;
    scene.pass().await;
    assert!(
        blocked_message(&scene)
            .await
            .contains("stays blocked until 2023-11-24T23:00:00Z")
    );
    scene
}

#[tokio::test]
async fn each_kind_of_lowering_is_blocked_again_for_a_reader_that_needs_later_records() {
    let by_age =
        "its unread records for at least 1d; the change goes in again when that reader has caught up";
    for (desired, needed, advice) in [
        (half_day(), by_age, "retention.ms 2d"),
        (
            month().partition(0, "retention.ms", 12 * HOUR),
            by_age,
            "retention.ms 2d",
        ),
        (
            month().set("retention.bytes", 2_000),
            "room for about 4.0 KiB of unread records",
            "retention.bytes 16Ki",
        ),
    ] {
        let mut scene = lowered_to(&desired).await;
        assert_eq!(
            scene.observe("t").await.probation.unwrap().until_ms,
            Some(T + 8 * DAY)
        );
        scene.restart(|_| {}).await;
        assert!(start_after(&scene, DAY).await <= 100);
        let message = blocked_message(&scene).await;
        assert!(
            message.contains(&format!("group nightly needed {needed}")) && message.contains(advice),
            "{message}"
        );
        assert_eq!(scene.in_force("t", "retention.ms").await, (30 * DAY).to_string());
        let events: EventList = scene.control.get("/v1/events/history").await.unwrap();
        assert!(
            events
                .events
                .iter()
                .any(|event| event.kind == EventKind::Refused && event.message == message)
        );

        scene.kafka.commit("nightly", "t", 0, 120).await.unwrap();
        scene.resumed("t").await;
        assert!(start_after(&scene, 0).await >= 110);
        assert!(scene.observe("t").await.probation.unwrap().until_ms > Some(T + 9 * DAY));
    }
}

#[tokio::test]
async fn a_removed_setting_is_on_probation() {
    let scene = lowered_to(&month().unset("retention.ms")).await;
    assert!(start_after(&scene, 7 * DAY + HOUR).await <= 100);
    blocked_message(&scene).await;
}

#[tokio::test]
async fn smaller_segments_take_no_record_that_the_former_ones_would_have_kept() {
    let large = Desired::new()
        .set("retention.ms", DAY)
        .set("internal.segment.bytes", 1 << 20);
    let mut scene = Scene::new().await;
    scene.apply("t", &large).await;
    scene.kafka.commit("nightly", "t", 0, 0).await.unwrap();
    let small = Desired::new().set("retention.ms", DAY);
    scene
        .apply_expecting("t", &small, Outcome::Applied, "Applied")
        .await;
    for hours in [1, 20, 30] {
        scene.clock.advance_ms(10 * HOUR);
        scene.segment("t", 0, 10, T + hours * HOUR).await;
    }
    // The second pass has the former settings, and still the small segments.
    for _ in 0..2 {
        assert_eq!(start_after(&scene, HOUR).await, 0);
    }
}

#[tokio::test]
async fn a_raise_of_one_limit_holds_while_the_other_is_on_probation() {
    let shorter = month().set("retention.ms", 11 * DAY);
    let mut scene = Scene::read_to("nightly", 100, &shorter).await;
    scene.apply("t", &shorter.set("retention.bytes", 2_000)).await;
    scene.apply("t", &month().set("retention.bytes", 2_000)).await;
    scene.clock.advance_ms(10 * MINUTE);
    for _ in 0..2 {
        scene.segment("t", 0, 10, T - 12 * DAY).await;
    }
    assert!(start_after(&scene, 0).await <= 100);
    assert!(blocked_message(&scene).await.contains("needed room for"));
}

#[tokio::test]
async fn a_lowering_that_reaches_only_a_later_partition_is_on_probation() {
    let lowered = half_day().partition(0, "retention.ms", 30 * DAY);
    let mut scene = lowered_to(&lowered).await;
    scene.apply("t", &lowered.partitions(2)).await;
    scene.kafka.commit("nightly", "t", 1, 0).await.unwrap();
    scene.segment("t", 1, 10, T).await;
    start_after(&scene, DAY).await;
    assert_eq!(scene.log_start("t", 1).await, 0);
    assert!(blocked_message(&scene).await.contains("group nightly needed"));
}

#[tokio::test]
async fn a_second_lowering_shortens_no_probation_and_a_plan_says_when_it_ends() {
    let mut scene = lowered_to(&month().set("retention.ms", 3 * DAY)).await;
    let second = month().set("retention.ms", 2 * DAY);
    let plan = scene.control.plan("t", &second.0).await.unwrap();
    assert_eq!(plan.probation_until_ms, Some(T + 10 * MINUTE + 8 * DAY));
    scene
        .apply_expecting("t", &second, Outcome::Applied, "Applied")
        .await;
    assert!(start_after(&scene, 5 * DAY).await <= 100);
    assert_eq!(scene.in_force("t", "retention.ms").await, (30 * DAY).to_string());
}

#[tokio::test]
async fn a_raise_to_the_former_limit_ends_the_probation() {
    let mut scene = lowered_to(&half_day()).await;
    scene.apply("t", &month()).await;
    assert_eq!(scene.observe("t").await.probation, None);
}

#[tokio::test]
async fn nothing_goes_back_for_a_reader_that_is_ignored_throw_away_reset_or_new() {
    let ignoring = half_day().readers(|readers| {
        let (group, reason) = ("nightly".to_owned(), String::new());
        readers.ignored.push(IgnoredReader { group, reason });
    });
    for case in ["ignored", "throw-away", "reset", "new"] {
        let mut scene = Scene::read_to("nightly", 100, &month()).await;
        scene
            .kafka
            .commit("console-consumer-7", "t", 0, 100)
            .await
            .unwrap();
        scene
            .apply_expecting("t", &half_day(), Outcome::Applied, "Applied")
            .await;
        scene.segment("t", 0, 10, T).await;
        if case == "ignored" {
            scene.apply("t", &ignoring).await;
        } else {
            scene.kafka.commit("nightly", "t", 0, 110).await.unwrap();
            scene.pass().await;
        }
        match case {
            "reset" => scene.kafka.commit("nightly", "t", 0, 100).await.unwrap(),
            "new" => scene.kafka.commit("newcomer", "t", 0, 100).await.unwrap(),
            _ => {}
        }
        scene.pass().await;
        scene.restart(|_| {}).await;
        assert_eq!(start_after(&scene, DAY).await, 110, "{case}");
        assert_eq!(scene.observe("t").await.pending, None, "{case}");
    }
}

#[tokio::test]
async fn after_eight_days_a_reader_that_falls_behind_loses_records() {
    let mut scene = lowered_to(&half_day()).await;
    scene.kafka.commit("nightly", "t", 0, 120).await.unwrap();
    start_after(&scene, 6 * DAY).await;
    scene.kafka.commit("nightly", "t", 0, 120).await.unwrap();
    start_after(&scene, 2 * DAY).await;
    scene.segment("t", 0, 10, T + 8 * DAY).await;
    assert_eq!(start_after(&scene, DAY).await, 130);
    let topic = scene.observe("t").await;
    assert_eq!((topic.pending, topic.probation), (None, None));
}

#[tokio::test]
async fn an_accepted_loss_ends_every_probation_and_starts_none() {
    let once = half_day().change(|desired| desired.accept_loss = Some("once".to_owned()));
    let always = half_day().readers(|readers| readers.on_loss = OnLoss::Allow);
    for accepting in [once, always] {
        let mut scene = lowered_to(&accepting).await;
        assert_eq!(start_after(&scene, DAY).await, 120);

        let mut scene_before_failure = lowered_to(&half_day()).await;
        scene_before_failure.apply("t", &accepting).await;
        assert_eq!(start_after(&scene_before_failure, DAY).await, 120);

        scene = failed_twice().await;
        assert_eq!(scene.apply("t", &accepting).await.verdict, Outcome::Applied);
        assert_eq!(scene.observe("t").await.probation, None);
    }
}

#[tokio::test]
async fn an_accepted_loss_that_loses_nothing_says_that_it_ends_the_probation() {
    let mut scene = lowered_to(&month().set("retention.ms", 20 * DAY)).await;
    let mut accepting = month().set("retention.ms", 9 * DAY);
    let plain = scene.apply("t", &month().set("retention.ms", 10 * DAY)).await;
    assert!(!plain.message.contains("probation"), "{}", plain.message);
    accepting.0.accept_loss = Some("once".to_owned());
    let verdict = scene.apply("t", &accepting).await;
    assert!(
        verdict.message.contains("ends every probation"),
        "{}",
        verdict.message
    );
    assert_eq!(scene.observe("t").await.probation, None);
}

#[tokio::test]
async fn an_edit_is_checked_afresh_after_a_second_failure() {
    let mut scene = failed_twice().await;
    scene
        .apply_expecting("t", &half_day(), Outcome::Refused, "SlowReader")
        .await;
    let edited = month().set("retention.ms", 13 * HOUR);
    scene
        .apply_expecting("t", &edited, Outcome::Applied, "Applied")
        .await;
    let probation = scene.observe("t").await.probation.unwrap();
    assert!(probation.until_ms.is_some() && probation.failure.is_none());
}
