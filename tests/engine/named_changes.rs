//! An edit of several limits is named whole: by a plan, by admission, by a status and by an event.
use tidemark_core::contract::{EventKind, Outcome};
use tidemark_operator::admission::answer::Answer;
use tidemark_operator::backend::storage::Storage as _;

use crate::scene::{DAY, Desired, Scene};

fn base() -> Desired {
    Desired::new().partitions(3).set("retention.ms", 30 * DAY)
}

/// Edits a topic whose reader is behind on all partitions, and furthest on the first.
async fn is_named(before: &Desired, after: &Desired, words: &str) {
    let mut scene = Scene::new().await;
    scene.apply("t", before).await;
    for partition in 0..3 {
        scene.ten_days("t", partition).await;
        scene
            .kafka
            .commit("g", "t", partition, i64::from(partition))
            .await
            .unwrap();
    }
    let plan = scene.control.plan("t", &after.0).await.unwrap();
    let applied = scene
        .apply_expecting("t", after, Outcome::Refused, "SlowReader")
        .await;
    let pending = scene.observe("t").await.pending.unwrap().verdict;
    let mut events = scene.engine.recent_events(0).into_iter();
    let event = events.find(|event| event.kind == EventKind::Refused).unwrap();
    for message in [&plan.message, &applied.message, &pending.message, &event.message] {
        assert!(
            message.starts_with(&format!("t: {words} blocked: group g")),
            "{message}"
        );
    }
    let loss = plan.readers[0].loss();
    let warnings = Answer::from(Ok(plan)).warnings;
    assert!(warnings[0].ends_with(&loss), "{warnings:?}");
    assert!(warnings[..2].concat().contains(words), "{warnings:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn other_limits_on_two_partitions() {
    let after = base()
        .partition(0, "retention.ms", 5 * DAY)
        .partition(1, "retention.bytes", 4_096);
    let words = "retention.ms of partition 0 30d → 5d, retention.bytes of partition 1 unlimited → 4Ki";
    is_named(&base(), &after, words).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_same_limit_on_two_partitions() {
    let after = base()
        .partition(0, "retention.ms", 5 * DAY)
        .partition(2, "retention.ms", 5 * DAY);
    is_named(&base(), &after, "retention.ms of partitions 0,2 30d → 5d").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_limit_of_the_topic_that_the_worst_partition_overrides() {
    let before = base().partition(0, "retention.ms", 20 * DAY);
    let after = before
        .clone()
        .set("retention.ms", 5 * DAY)
        .set("retention.bytes", 4_096);
    is_named(
        &before,
        &after,
        "retention.bytes unlimited → 4Ki, retention.ms 30d → 5d",
    )
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn more_changes_than_a_message_holds_are_counted() {
    let before = base().partitions(40);
    let after = (0..40).fold(before.clone(), |after, partition| {
        let days = if partition % 2 == 0 {
            5
        } else {
            100 + i64::from(partition)
        };
        after.partition(partition, "retention.ms", days * DAY)
    });
    let words = "retention.ms of 20 partitions 30d → 5d, retention.ms of partition 1 30d → 101d, \
                 retention.ms of partition 3 30d → 103d, and 18 more changes";
    is_named(&before, &after, words).await;
}
