//! When the cleaner runs, what it keeps for readers, and what it reports.
use std::time::Duration;

use tidemark_core::contract::IgnoredReader;
use tidemark_protocol::client::Client;

use super::{assert_has, by_hand, clean, compacted, segment, stored};
use crate::admin_requests::{create_topic, delete_topic};
use crate::groups::in_time;
use crate::members::{Member, assignment};
use crate::scene::{DAY, Scene, T, eventually};

const UNREAD: &str = "tidemark_retention_blocked{reason=\"unread_tombstones\",topic=\"t\",partition=\"0\"} 1";

fn checkpoint(scene: &Scene) -> String {
    std::fs::read_to_string(scene.config.data.join("logs/cleaner-offset-checkpoint")).unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn the_thread_cleans_what_is_due_and_reports_it() {
    let mut scene = Scene::with(by_hand).await;
    scene.apply("t", &compacted()).await;
    scene
        .apply("never", &compacted().set("min.cleanable.dirty.ratio", 1))
        .await;
    for keys in ["a b", "a c", "a"] {
        segment(&mut scene, "t", T, keys).await;
        segment(&mut scene, "never", T, keys).await;
    }
    scene
        .restart(|config| config.cleaner_backoff = Duration::from_millis(10))
        .await;
    let observed = eventually("a cleaning", async || {
        let observed = scene.observe("t").await.partitions.remove(0).compaction;
        observed
            .filter(|found| found.last_cleaned_ms == Some(T))
            .ok_or("none yet")
    })
    .await;
    assert_eq!(observed.cleaned_to, 6);
    assert_eq!(stored(&scene, "t"), "1:b 3:a 4:c 6:a");
    assert_eq!(stored(&scene, "never"), "0:a 1:b 3:a 4:c 6:a");
    assert_eq!(checkpoint(&scene), "0\n1\nt 0 6\n");
    assert_eq!(scene.log_start("t", 0).await, 0);
    let metrics = scene.metrics().await;
    for line in [
        "tidemark_compaction_dirty_ratio{topic=\"t\",partition=\"0\"} 0",
        "tidemark_compaction_dirty_ratio{topic=\"never\",partition=\"0\"} 1",
        "tidemark_compaction_removed_records_total 2",
        "tidemark_compaction_errors_total 0",
        "tidemark_compaction_last_success_timestamp_seconds{topic=\"t\",partition=\"0\"} 1700000000",
    ] {
        assert_has(&metrics, line);
    }
}

/// With the checkpoint of its namesake, the new topic would lose a tombstone and keep the value before it.
#[tokio::test(flavor = "multi_thread")]
async fn the_checkpoint_outlives_a_restart_but_not_its_topic() {
    let mut scene = Scene::with(by_hand).await;
    let settings = [("cleanup.policy", "compact"), ("internal.segment.bytes", "6000")];
    for _ in 0..2 {
        create_topic(&mut scene, "t", &settings).await;
        for keys in ["a", "-a", "b"] {
            segment(&mut scene, "t", T, keys).await;
        }
        assert_eq!(clean(&scene).await, 1);
        assert_eq!(stored(&scene, "t"), "2:-a 4:b");
        scene.restart(|_| {}).await;
        assert_eq!(clean(&scene).await, 0);
        delete_topic(&mut scene, "t").await;
        assert_eq!(checkpoint(&scene), "0\n0\n");
    }
}

/// `a` and `b` are deleted at offsets 3 and 5, whose horizons have passed; `late` has read their values only.
async fn expired_tombstones(scene: &mut Scene) {
    for keys in ["a b", "-a", "-b", ""] {
        segment(scene, "t", T, keys).await;
    }
    scene.kafka.commit("late", "t", 0, 3).await.unwrap();
    clean(scene).await;
    assert_eq!(stored(scene, "t"), "3:-a 5:-b");
    assert!(!scene.metrics().await.contains(UNREAD));
    scene.clock.advance_ms(DAY);
    clean_again(scene).await;
}

async fn clean_again(scene: &mut Scene) {
    segment(scene, "t", T, "").await;
    assert_eq!(clean(scene).await, 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_tombstone_stays_until_every_counted_reader_has_read_it() {
    let mut scene = Scene::with(by_hand).await;
    scene.apply("t", &compacted()).await;
    expired_tombstones(&mut scene).await;
    assert_eq!(stored(&scene, "t"), "3:-a 5:-b");
    assert_has(&scene.metrics().await, UNREAD);
    let partition = scene.observe("t").await.partitions.remove(0);
    assert_eq!(partition.compaction.unwrap().tombstones_kept_from, Some(3));
    assert_has(
        &partition.retention_blocked.unwrap(),
        "until group late has read them",
    );

    scene.kafka.commit("late", "t", 0, 5).await.unwrap();
    scene.restart(|_| {}).await;
    assert_has(&scene.metrics().await, UNREAD);
    assert_has(
        &scene.observe("t").await.warnings(),
        "partition 0: about 16 bytes of tombstones past delete.retention.ms are kept until group late has",
    );
    clean_again(&mut scene).await;
    assert_eq!(stored(&scene, "t"), "5:-b");
    assert_has(&scene.metrics().await, UNREAD);

    let ignored = IgnoredReader {
        group: "late".to_owned(),
        reason: String::new(),
    };
    scene
        .apply("t", &compacted().readers(|readers| readers.ignored.push(ignored)))
        .await;
    assert!(!scene.metrics().await.contains(UNREAD));
    clean_again(&mut scene).await;
    assert_eq!(stored(&scene, "t"), "");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_subscriber_without_a_commit_has_read_what_it_has_fetched_while_it_lives() {
    let mut scene = Scene::with(by_hand).await;
    scene.apply("t", &compacted()).await;
    expired_tombstones(&mut scene).await;
    scene.kafka.commit("late", "t", 0, 7).await.unwrap();
    let address = scene.engine.listening().unwrap();
    let mut member = Member::new(address, "cache", "t").await;
    in_time(&scene, member.join()).await;
    member
        .sync(vec![(member.id.clone(), assignment("t", &[0]))])
        .await;
    clean_again(&mut scene).await;
    assert_eq!(stored(&scene, "t"), "3:-a 5:-b");

    let mut fetching = Client::connect(address, "member").await.unwrap();
    fetching.fetch("t", 0, 5, 0).await.unwrap();
    clean_again(&mut scene).await;
    assert_eq!(stored(&scene, "t"), "5:-b");

    fetching.fetch("t", 0, 7, 0).await.unwrap();
    assert!(!scene.metrics().await.contains(UNREAD));
    member.leave().await;
    clean_again(&mut scene).await;
    assert_eq!(stored(&scene, "t"), "5:-b");
    assert_has(
        &scene.observe("t").await.warnings(),
        "until group cache has read them",
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn as_kafka_or_without_a_guard_an_unread_tombstone_goes() {
    let mut exact = Scene::with(|config| {
        by_hand(config);
        config.kafka_exact = true;
    })
    .await;
    exact.apply("t", &compacted()).await;
    let mut unguarded = Scene::with(by_hand).await;
    let settings = compacted().0.config;
    let settings: Vec<_> = settings.iter().map(|(key, value)| (&**key, &**value)).collect();
    create_topic(&mut unguarded, "t", &settings).await;
    for scene in [&mut exact, &mut unguarded] {
        expired_tombstones(scene).await;
        assert_eq!(stored(scene, "t"), "");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_clock_that_jumps_stops_the_cleaner() {
    let mut scene = Scene::with(by_hand).await;
    scene
        .apply("t", &compacted().set("min.compaction.lag.ms", DAY))
        .await;
    for _ in 0..3 {
        segment(&mut scene, "t", T, "a").await;
    }
    scene.clock.step_wall_ms(2 * DAY);
    assert_eq!(clean(&scene).await, 0);
    scene.clock.step_wall_ms(-2 * DAY);
    assert_eq!(clean(&scene).await, 0);
    scene.clock.advance_ms(2 * DAY);
    scene.clock.step_wall_ms(-DAY / 2);
    assert_eq!(clean(&scene).await, 0);
    scene.clock.step_wall_ms(DAY / 2);
    assert_eq!(clean(&scene).await, 1);
    assert_eq!(stored(&scene, "t"), "2:a 4:a");
}
