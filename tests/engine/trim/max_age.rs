//! `maxAge` checks and reports; it deletes nothing.
use std::time::Duration;

use tidemark_core::contract::{EventKind, ObservedMaxAge, Outcome};
use tidemark_core::reason::Reason;
use tidemark_core::storage::Storage as _;
use tidemark_protocol::client::ClientRecord;

use super::reports::{events, metric};
use crate::scene::{DAY, Desired, HOUR, MINUTE, Scene, T};

async fn scene() -> Scene {
    Scene::with(|config| config.check_interval = Duration::from_secs(300)).await
}

fn one_day(retention_ms: i64) -> Desired {
    let desired = Desired::new().set("retention.ms", retention_ms);
    desired.change(|topic| topic.max_age_ms = Some(DAY))
}

fn advised() -> Desired {
    one_day(20 * HOUR).set("segment.ms", 2 * HOUR)
}

async fn state(scene: &Scene) -> ObservedMaxAge {
    scene.observe("t").await.max_age.unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn the_worst_case_is_reported_with_the_settings_that_keep_the_promise() {
    let mut scene = scene().await;
    let planned = scene.control.plan("t", &one_day(DAY).0).await.unwrap().max_age;
    scene.apply("t", &one_day(DAY)).await;
    let found = state(&scene).await;
    assert_eq!(planned.as_deref(), Some(&found));
    assert_eq!(found.reason, Reason::WorstCaseExceedsMaxAge);
    assert_eq!(
        found.message,
        "t: records can stay 8d 1h 6m, maxAge is 24h; set segment.ms: 2h and retention.ms: 20h"
    );
    scene.pass().await;
    scene.apply("t", &advised()).await;
    scene.pass().await;
    let kept = state(&scene).await;
    assert_eq!(
        (kept.reason, kept.worst_case_ms),
        (Reason::WithinMaxAge, Some(23 * HOUR + 6 * MINUTE))
    );
    assert_eq!(
        events(&scene, EventKind::MaxAgeChanged),
        [found.message, kept.message]
    );
    assert_eq!(
        metric(&scene, "tidemark_retention_worst_case_seconds{").await,
        Some(83_160.0)
    );
    assert_eq!(metric(&scene, "tidemark_max_age_seconds{").await, Some(86_400.0));

    scene
        .apply("t", &advised().partitions(2).partition(1, "retention.ms", -1))
        .await;
    let unbounded = state(&scene).await;
    assert_eq!(
        (unbounded.reason, unbounded.worst_case_ms),
        (Reason::WorstCaseExceedsMaxAge, None)
    );
    assert_eq!(
        metric(&scene, "tidemark_retention_worst_case_seconds{").await,
        None
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn an_old_first_record_and_a_timestamp_of_the_future_are_overdue() {
    let mut scene = scene().await;
    scene.apply("t", &advised()).await;
    let batch = [T - 2 * DAY, T].map(|at_ms| ClientRecord::new(at_ms, "v"));
    scene.kafka.produce("t", 0, &batch).await.unwrap();
    scene.pass().await;
    let found = state(&scene).await;
    assert_eq!(
        (found.reason, found.oldest_record_ms),
        (Reason::Overdue, Some(T - 2 * DAY))
    );
    let oldest = metric(&scene, "tidemark_oldest_record_timestamp_seconds{").await;
    assert_eq!(
        (oldest, scene.log_start("t", 0).await),
        (Some(((T - 2 * DAY) / 1_000) as f64), 0)
    );
    scene.clock.advance_ms(21 * HOUR);
    scene.pass().await;
    assert_eq!(state(&scene).await.reason, Reason::WithinMaxAge);

    scene
        .apply("t", &advised().set("message.timestamp.after.max.ms", 100 * DAY))
        .await;
    scene.segment("t", 0, 10, T + 50 * DAY).await;
    scene.apply("t", &advised()).await;
    let found = state(&scene).await;
    assert_eq!(found.reason, Reason::Overdue);
    assert!(found.message.contains("further ahead"), "{}", found.message);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_blocked_change_that_would_keep_the_promise_names_the_reader() {
    let mut scene = scene().await;
    scene
        .apply("t", &Desired::new().set("retention.ms", 30 * DAY))
        .await;
    scene.ten_days("t", 0).await;
    scene.kafka.commit("billing", "t", 0, 25).await.unwrap();
    let planned = scene
        .control
        .plan("t", &advised().0)
        .await
        .unwrap()
        .max_age
        .unwrap();
    scene
        .apply_expecting("t", &advised(), Outcome::Refused, "SlowReader")
        .await;
    for message in [planned.message, state(&scene).await.message] {
        assert!(
            message.contains("group billing") && message.contains("onLoss: Allow"),
            "{message}"
        );
    }
}
