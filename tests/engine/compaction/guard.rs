//! Changes that let the cleaner, or a pass, take from a compacted topic what it kept.
use std::sync::Arc;

use tidemark_core::contract::{OnLoss, Outcome, TrimPolicy, WhenNone};
use tidemark_engine::offline::AtRest;

use super::{assert_has, by_hand, clean, compacted, segment, stored};
use crate::admin_requests::{POLICY_VIOLATION, set};
use crate::scene::{DAY, Desired, HOUR, MINUTE, Scene, T};

const LAG: &str = "min.compaction.lag.ms";
const ALL: &str = "0:a 2:a 4:a 6:a 8:a";

fn lag(ms: i64) -> Desired {
    compacted().set(LAG, ms)
}

/// Five segments of the key `a` and a pad, 4 to 0 days old, which `billing` has read up to `position`.
async fn five_days(scene: &mut Scene, topic: &str, desired: &Desired, position: i64) {
    scene.apply(topic, desired).await;
    for age in (0..5).rev() {
        segment(scene, topic, T - age * DAY, "a").await;
    }
    scene.kafka.commit("billing", topic, 0, position).await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_lower_lag_waits_for_the_reader() {
    let mut scene = Scene::with(by_hand).await;
    five_days(&mut scene, "t", &lag(30 * DAY), 1).await;
    let lower = lag(36 * HOUR);
    for on_loss in [OnLoss::Clamp, OnLoss::Refuse] {
        let lower = lower.clone().readers(|readers| readers.on_loss = on_loss);
        let verdict = scene
            .apply_expecting("t", &lower, Outcome::Refused, "SlowReader")
            .await;
        assert_eq!(
            verdict.short_message(),
            "t: min.compaction.lag.ms 30d → 36h blocked: group billing may lose up to 5 unread records on partition 0 by \
             compaction. Let it run and commit"
        );
    }
    assert_eq!(set(&mut scene, "t", LAG, "0").await.0, POLICY_VIOLATION);
    scene.restart(|_| {}).await;
    assert_eq!(scene.in_force("t", LAG).await, (30 * DAY).to_string());
    assert_eq!((clean(&scene).await, stored(&scene, "t")), (0, ALL.to_owned()));

    scene.kafka.commit("billing", "t", 0, 6).await.unwrap();
    scene.resumed("t").await;
    clean(&scene).await;
    assert_eq!(stored(&scene, "t"), "4:a 6:a 8:a");
}

#[tokio::test(flavor = "multi_thread")]
async fn the_next_batch_must_stay_young_for_the_headroom() {
    let mut scene = Scene::with(by_hand).await;
    five_days(&mut scene, "t", &lag(30 * DAY), 6).await;
    let (too_low, enough) = (lag(DAY + 5 * MINUTE), lag(DAY + 5 * MINUTE + 1));
    scene
        .apply_expecting("t", &too_low, Outcome::Refused, "SlowReader")
        .await;
    scene
        .apply_expecting("t", &enough, Outcome::Applied, "Applied")
        .await;

    // An old batch behind young ones.
    segment(&mut scene, "t", T - 9 * DAY, "a").await;
    scene.kafka.commit("billing", "t", 0, 10).await.unwrap();
    scene
        .apply_expecting("t", &lag(HOUR), Outcome::Refused, "SlowReader")
        .await;
    // These only set when the cleaner runs.
    let timing = enough
        .set("min.cleanable.dirty.ratio", 0.1)
        .set("max.compaction.lag.ms", 30 * DAY);
    scene
        .apply_expecting("t", &timing, Outcome::Applied, "Applied")
        .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn adding_compact_is_checked_and_warns_also_at_rest() {
    let mut scene = Scene::with(by_hand).await;
    five_days(&mut scene, "t", &Desired::new(), 9).await;
    let verdict = scene
        .apply_expecting("t", &compacted(), Outcome::Refused, "SlowReader")
        .await;
    assert_has(&verdict.message, "t: cleanup.policy delete → compact blocked");
    assert_has(&verdict.warnings[0], "every record without a key");

    scene.engine.shutdown().await;
    let scratch = tempfile::tempdir().unwrap();
    let (config, clock) = (&scene.config, Arc::clone(&scene.config.clock));
    let at_rest = AtRest::open(&config.data, scratch.path(), config.check_interval, clock).unwrap();
    let planned = at_rest.plan("t", &compacted().0).unwrap();
    assert_eq!(planned.reason, "SlowReader");
    // At rest it is unknown whether the group has members, so the first step differs.
    assert_eq!(planned.brief(), verdict.brief());
    assert_eq!(planned.explanation.details, verdict.explanation.details);
    assert_eq!(planned.warnings, verdict.warnings);
    assert_eq!(at_rest.plan("t", &lag(HOUR).0).unwrap().reason, "Applied");
    drop(at_rest);

    scene.restart(|_| {}).await;
    let allowed = compacted().readers(|readers| readers.on_loss = OnLoss::Allow);
    scene
        .apply_expecting("t", &allowed, Outcome::Applied, "LossAccepted")
        .await;

    scene.apply("unread", &Desired::new()).await;
    segment(&mut scene, "unread", T, "a").await;
    let refusing = compacted().readers(|readers| readers.when_none = WhenNone::Refuse);
    scene
        .apply_expecting("unread", &refusing, Outcome::Refused, "NoReadersKnown")
        .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn compacted_data_gets_no_limit_wherever_its_readers_are() {
    let mut scene = Scene::with(by_hand).await;
    let kept = compacted().set("retention.ms", 30 * DAY);
    five_days(&mut scene, "t", &kept, 10).await;
    let clamping = kept.clone().readers(|readers| readers.on_loss = OnLoss::Clamp);
    for desired in [
        kept.clone().set("cleanup.policy", "compact,delete"),
        clamping.set("cleanup.policy", "delete"),
        kept.clone().unset("cleanup.policy"),
        Desired::new().change(|desired| desired.trim = Some(TrimPolicy::older_than(HOUR))),
    ] {
        let verdict = scene
            .apply_expecting("t", &desired, Outcome::Refused, "CompactedData")
            .await;
        assert_has(&verdict.message, "waiting does not help");
        assert_eq!(scene.in_force("t", "cleanup.policy").await, "compact");
    }
    assert_eq!(
        set(&mut scene, "t", "cleanup.policy", "delete").await.0,
        POLICY_VIOLATION
    );
    let allowed = kept
        .clone()
        .unset("cleanup.policy")
        .readers(|readers| readers.on_loss = OnLoss::Allow);
    let verdict = scene
        .apply_expecting("t", &allowed, Outcome::Applied, "LossAccepted")
        .await;
    assert_has(&verdict.message, "the latest value of old keys");

    five_days(&mut scene, "unlimited", &kept, 0).await;
    scene
        .apply_expecting("unlimited", &Desired::new(), Outcome::Applied, "Applied")
        .await;
    scene.apply("empty", &kept).await;
    scene
        .apply_expecting(
            "empty",
            &kept.unset("cleanup.policy"),
            Outcome::Applied,
            "Applied",
        )
        .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_table_stays_one_in_however_many_edits() {
    let mut scene = Scene::with(by_hand).await;
    let at_once = |desired: Desired| desired.readers(|readers| readers.headroom_ms = Some(0));
    let trimmed = at_once(Desired::new()).change(|desired| desired.trim = Some(TrimPolicy::older_than(HOUR)));
    five_days(&mut scene, "t", &compacted(), 10).await;
    for policy in ["compact,delete", "delete"] {
        let unlimited = at_once(compacted()).set("cleanup.policy", policy);
        scene
            .apply_expecting("t", &unlimited, Outcome::Applied, "Applied")
            .await;
        assert_eq!(
            set(&mut scene, "t", "retention.ms", "900000").await.0,
            POLICY_VIOLATION
        );
        for desired in [
            unlimited.clone().set("retention.ms", 15 * MINUTE),
            unlimited.clone().partition(0, "retention.bytes", 1),
            trimmed.clone(),
        ] {
            scene
                .apply_expecting("t", &desired, Outcome::Refused, "CompactedData")
                .await;
            scene.restart(|_| {}).await;
            scene.pass().await;
            assert_eq!(scene.log_start("t", 0).await, 0, "{policy}");
        }
    }
    let allowed = trimmed.clone().readers(|readers| readers.on_loss = OnLoss::Allow);
    scene
        .apply_expecting("t", &allowed, Outcome::Applied, "LossAccepted")
        .await;
    assert!(!scene.apply("t", &trimmed).await.pending);
    scene.pass().await;
    assert_eq!(scene.log_start("t", 0).await, 8);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_lower_delete_retention_is_checked_where_unread_tombstones_can_go() {
    let mut scene = Scene::with(by_hand).await;
    let lower = compacted().set("delete.retention.ms", HOUR);
    five_days(&mut scene, "t", &compacted(), 0).await;
    five_days(&mut scene, "exact", &compacted(), 0).await;
    scene
        .apply_expecting("t", &lower, Outcome::Applied, "Applied")
        .await;
    let unguarded = |desired: Desired| desired.change(|desired| desired.owner = None);
    five_days(&mut scene, "free", &unguarded(compacted()), 0).await;
    scene
        .apply_expecting("free", &unguarded(lower.clone()), Outcome::Refused, "SlowReader")
        .await;
    scene.restart(|config| config.kafka_exact = true).await;
    scene
        .apply_expecting("exact", &lower, Outcome::Refused, "SlowReader")
        .await;
    scene.kafka.commit("billing", "exact", 0, 8).await.unwrap();
    scene.resumed("exact").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn within_the_headroom_cleaning_stops_before_the_slowest_reader() {
    let mut scene = Scene::with(by_hand).await;
    five_days(&mut scene, "t", &lag(30 * DAY), 10).await;
    scene
        .apply_expecting("t", &lag(0), Outcome::Applied, "Applied")
        .await;
    scene.kafka.commit("billing", "t", 0, 5).await.unwrap();
    scene.clock.advance_ms(5 * MINUTE);
    scene.restart(|_| {}).await;
    assert_eq!(clean(&scene).await, 1);
    assert_eq!(stored(&scene, "t"), "2:a 4:a 6:a 8:a");
    assert_eq!(clean(&scene).await, 0);
    scene.clock.advance_ms(1);
    clean(&scene).await;
    assert_eq!(stored(&scene, "t"), "6:a 8:a");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_gap_blocks_no_change() {
    let mut scene = Scene::with(by_hand).await;
    let both = compacted()
        .set("cleanup.policy", "compact,delete")
        .set("retention.ms", 30 * DAY);
    scene.apply("t", &both).await;
    for age in [9, 8, 0, 0] {
        segment(&mut scene, "t", T - age * DAY, "a").await;
    }
    scene.kafka.commit("billing", "t", 0, 0).await.unwrap();
    let lower = both.set("retention.ms", DAY);
    scene
        .apply_expecting("t", &lower, Outcome::Refused, "SlowReader")
        .await;
    clean(&scene).await;
    assert_eq!(stored(&scene, "t"), "4:a 6:a");
    scene.resumed("t").await;
    assert_eq!(scene.kafka.fetch("t", 0, 0, 0).await.unwrap()[0].offset, 4);
}
