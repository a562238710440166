//! What does not start trim, and what stops it.
use tidemark_core::contract::DeclaredReader;
use tidemark_core::reason::Reason;
use tidemark_protocol::client::Client;

use super::reports::metric;
use super::{after_pass, at_once, state, trimmed, with_trim};
use crate::scene::{DAY, HOUR, MINUTE, Scene, T};

#[tokio::test(flavor = "multi_thread")]
async fn a_consumer_without_a_group_only_holds_trim_back_for_as_long_as_offsets_last() {
    let mut scene = Scene::new().await;
    scene.apply("t", &at_once(trimmed())).await;
    scene.ten_days("t", 0).await;
    let address = scene.engine.listening().unwrap();
    let mut kcat = Client::connect(address, "kcat").await.unwrap();
    kcat.fetch("t", 0, 35, 0).await.unwrap();
    assert_eq!(after_pass(&scene).await, (0, Reason::NoReadersKnown));
    assert!(
        state(&scene, "t")
            .await
            .message
            .contains("only consumers without a group")
    );
    scene.kafka.commit("billing", "t", 0, 100).await.unwrap();
    assert_eq!(after_pass(&scene).await, (30, Reason::KeptForReader));

    drop(kcat);
    scene.clock.advance_ms(HOUR);
    assert_eq!(after_pass(&scene).await, (30, Reason::KeptForReader));
    scene.restart(|_| {}).await;
    scene.clock.advance_ms(6 * DAY);
    assert_eq!(after_pass(&scene).await, (30, Reason::KeptForReader));
    scene.kafka.commit("billing", "t", 0, 100).await.unwrap();
    scene.clock.advance_ms(DAY);
    scene.engine.run_periodic_work().await;
    assert_eq!(after_pass(&scene).await, (100, Reason::Trimming));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_consumer_counts_as_its_group_from_its_first_commit_on() {
    let mut scene = Scene::new().await;
    scene.apply("t", &at_once(trimmed())).await;
    scene.ten_days("t", 0).await;
    scene.kafka.fetch("t", 0, 10, 0).await.unwrap();
    scene.engine.run_periodic_work().await;
    scene.kafka.fetch("t", 0, 40, 0).await.unwrap();
    scene.kafka.commit("billing", "t", 0, 45).await.unwrap();
    assert_eq!(after_pass(&scene).await, (40, Reason::KeptForReader));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_commit_beyond_the_end_stays_unknown_when_the_log_grows() {
    let mut scene = Scene::read_to("billing", 108, &at_once(trimmed())).await;
    scene.segment("t", 0, 10, T).await;
    scene.restart(|_| {}).await;
    assert_eq!(after_pass(&scene).await, (0, Reason::ReaderUnknown));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_declared_reader_has_not_read_a_backfill() {
    let mut scene = Scene::new().await;
    let desired = at_once(with_trim(trimmed(), DAY)).readers(|readers| {
        readers.declared = vec![DeclaredReader {
            name: "spark".to_owned(),
            behind_at_most_ms: 2 * DAY,
        }];
    });
    scene.apply("t", &desired).await;
    scene.segment("t", 0, 10, T - 5 * DAY).await;
    scene.clock.advance_ms(DAY);
    scene.segment("t", 0, 10, T - 5 * DAY).await;
    assert_eq!(after_pass(&scene).await, (0, Reason::KeptForReader));
    scene.clock.advance_ms(DAY + MINUTE);
    assert_eq!(after_pass(&scene).await, (10, Reason::KeptForReader));
    scene.clock.advance_ms(DAY);
    assert_eq!(after_pass(&scene).await, (20, Reason::Trimming));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_timestamp_in_the_future_is_in_the_status_and_no_success() {
    let mut scene = Scene::new().await;
    let desired = at_once(trimmed()).change(|topic| topic.max_age_ms = Some(400_000 * DAY));
    scene
        .apply(
            "t",
            &desired.clone().set("message.timestamp.after.max.ms", i64::MAX),
        )
        .await;
    for timestamp in [T - 9 * DAY, T + 365 * DAY, T - 8 * DAY] {
        scene.segment("t", 0, 10, timestamp).await;
    }
    scene.apply("t", &desired).await;
    scene.kafka.commit("billing", "t", 0, 30).await.unwrap();
    for _ in 0..2 {
        scene.clock.advance_ms(HOUR);
        assert_eq!(after_pass(&scene).await, (10, Reason::TrimBlocked));
    }
    let trim = state(&scene, "t").await;
    assert!(
        trim.message
            .starts_with("partition 0 is not trimmed: a timestamp in the future")
    );
    assert_eq!(trim.last_success_ms, None);
    assert_eq!(metric(&scene, "tidemark_max_age_overdue{").await, Some(1.0));
}
