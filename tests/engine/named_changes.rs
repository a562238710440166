//! An edit of several limits is named whole: by a plan, by admission, by a status and by an event.
use tidemark_core::contract::{EventKind, OnLoss, Outcome};
use tidemark_core::storage::Storage as _;
use tidemark_operator::admission::answer::Answer;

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
    let lead = match words.contains(", ") {
        true => format!("t: changes blocked ({words}): group g"),
        false => format!("t: {words} blocked: group g"),
    };
    for message in [&plan.message, &applied.message, &pending.message, &event.message] {
        assert!(message.starts_with(&lead), "{message}");
    }
    let loss = plan.readers[0].loss();
    let warnings = Answer::from(Ok(plan)).warnings;
    assert!(warnings[0].ends_with(&loss), "{warnings:?}");
    assert!(warnings[..2].concat().contains(words), "{warnings:?}");
    assert_eq!(warnings.concat().matches(&loss).count(), 1, "{warnings:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn too_few_partitions_hide_nothing_that_a_plan_says_of_a_lowering() {
    let mut scene = Scene::new().await;
    scene.apply("t", &base()).await;
    scene.ten_days("t", 0).await;
    scene.kafka.commit("g", "t", 0, 25).await.unwrap();
    for (days, summary) in [
        (12, "applies in part"),
        (2, "applies in part, and deletes unread records"),
    ] {
        let mut lowered = base().set("retention.ms", days * DAY);
        lowered.0.readers.on_loss = OnLoss::Allow;
        let alone = scene.control.plan("t", &lowered.0).await.unwrap();
        let plan = scene.control.plan("t", &lowered.partitions(1).0).await.unwrap();
        assert_eq!(
            (plan.verdict, plan.reason.as_str()),
            (Outcome::Refused, "PartitionDecrease")
        );
        assert_eq!(plan.summary().1, summary);
        assert!(
            plan.message.starts_with("spec.partitions is 1"),
            "{}",
            plan.message
        );
        assert!(
            plan.message.ends_with(&alone.message),
            "{}\n{}",
            plan.message,
            alone.message
        );
        let warnings = Answer::from(Ok(plan)).warnings;
        assert!(
            warnings[0].starts_with("applies in part: spec.partitions is 1"),
            "{warnings:?}"
        );
        assert_eq!(warnings[1..], Answer::from(Ok(alone)).warnings);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_new_topic_is_warned_of_a_retention_without_its_unit() {
    let scene = Scene::new().await;
    for (ms, warning) in [
        (7, "retention.ms is only 7ms"),
        (604_800, "did you mean seconds?"),
        (60_000, ""),
    ] {
        let desired = Desired::new().set("retention.ms", ms);
        let warnings = scene
            .control
            .plan("new", &desired.0)
            .await
            .unwrap()
            .warnings
            .concat();
        assert!(
            warnings.contains(warning) && warnings.is_empty() == warning.is_empty(),
            "{warnings}"
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn other_limits_on_two_partitions() {
    let after = base()
        .partition(0, "retention.ms", 5 * DAY)
        .partition(1, "retention.bytes", 4_096);
    let words = "retention.ms 30d → 5d on partition 0, retention.bytes unlimited → 4Ki on partition 1";
    is_named(&base(), &after, words).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_same_limit_on_two_partitions() {
    let after = base()
        .partition(0, "retention.ms", 5 * DAY)
        .partition(2, "retention.ms", 5 * DAY);
    is_named(&base(), &after, "retention.ms 30d → 5d on partitions 0,2").await;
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
    let words = "retention.ms 30d → 5d on 20 partitions, retention.ms 30d → 101d on partition 1, \
                 retention.ms 30d → 103d on partition 3, and 18 more changes";
    is_named(&before, &after, words).await;
}
