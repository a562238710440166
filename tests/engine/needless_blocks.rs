//! A reader is owed what the settings in force would have kept of the records that it reads, and no more.
use std::time::Duration;

use tidemark_core::contract::{Outcome, Verdict};
use tidemark_core::storage::Storage as _;

use crate::groups::in_time;
use crate::members::{Member, assignment};
use crate::scene::{DAY, Desired, HOUR, Scene, T};

fn keep(retention_ms: i64) -> Desired {
    let desired = Desired::new().set("retention.ms", retention_ms);
    desired.readers(|readers| readers.headroom_ms = None)
}

async fn join(scene: &Scene, group: &'static str) -> Member {
    let mut member = Member::new(scene.engine.listening().unwrap(), group, "t").await;
    in_time(scene, member.join()).await;
    member
        .sync(vec![(member.id.clone(), assignment("t", &[0]))])
        .await;
    member
}

/// A topic with a segment of ten records for each of `ages_ms`, and the size of one. The members of `billing` have left it
/// before the last three records.
async fn stopped_behind(desired: &Desired, ages_ms: &[i64]) -> (Scene, i64) {
    let mut scene = Scene::with(|config| config.check_interval = Duration::from_secs(300)).await;
    scene.apply("t", desired).await;
    for age_ms in ages_ms {
        scene.segment("t", 0, 10, T - age_ms).await;
    }
    // The engine forgets the rate at which the test has written.
    scene.restart(|_| {}).await;
    let mut member = join(&scene, "billing").await;
    assert_eq!(member.commit(0, ages_ms.len() as i64 * 10 - 3).await, 0);
    member.leave().await;
    let bytes = scene.observe("t").await.partitions[0].size_bytes;
    (scene, bytes / ages_ms.len() as i64)
}

async fn assert_plan(scene: &Scene, desired: &Desired, outcome: Outcome) -> Verdict {
    let verdict = scene.control.plan("t", &desired.0).await.unwrap();
    assert_eq!(verdict.verdict, outcome, "{}", verdict.message);
    verdict
}

#[tokio::test(flavor = "multi_thread")]
async fn a_size_limit_has_to_leave_a_stopped_group_the_busiest_of_the_last_days() {
    let week = keep(7 * DAY).set("segment.ms", HOUR);
    let ages_ms = [[36 * HOUR; 6].as_slice(), &[12 * HOUR; 2]].concat();
    let (scene, segment) = stopped_behind(&week, &ages_ms).await;
    let limited = |bytes: i64| week.clone().set("retention.bytes", bytes);
    let verdict = assert_plan(&scene, &limited(3 * segment), Outcome::Refused).await;
    let lowest = verdict.lowest_safe[0].value;
    assert!((5 * segment..=6 * segment + 1).contains(&lowest), "{lowest}");
    assert_plan(&scene, &limited(lowest), Outcome::Applied).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_size_limit_passes_if_the_age_limit_keeps_the_topic_below_it() {
    let hours = keep(2 * HOUR).set("segment.ms", HOUR);
    let ages_ms = Vec::from_iter((1..=12).rev().map(|hours| hours * HOUR - HOUR / 2));
    let (scene, segment) = stopped_behind(&hours, &ages_ms).await;
    let limited = |bytes: i64| hours.clone().set("retention.bytes", bytes);
    assert_plan(&scene, &limited(3 * segment), Outcome::Applied).await;
    assert_plan(&scene, &limited(segment), Outcome::Refused).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_first_fetch_is_the_position_of_a_running_group_without_a_commit() {
    for (first, outcome) in [(100, Outcome::Applied), (0, Outcome::Refused)] {
        let mut scene = Scene::new().await;
        scene.apply("t", &keep(30 * DAY)).await;
        scene.ten_days("t", 0).await;
        let mut member = join(&scene, "billing").await;
        assert_plan(&scene, &keep(5 * DAY), Outcome::Refused).await;
        member.fetch(0, first).await;
        member.fetch(0, 100).await;
        assert_plan(&scene, &keep(5 * DAY), outcome).await;
        // Nothing says where it would begin again.
        member.leave().await;
        assert_plan(&scene, &keep(5 * DAY), Outcome::Refused).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_fixed_throw_away_name_blocks_a_change_only_while_it_has_members() {
    let mut scene = Scene::new().await;
    scene.apply("t", &keep(30 * DAY)).await;
    scene.ten_days("t", 0).await;
    let mut member = join(&scene, "anonymous.0b6c1c0e-5f0a-4d0e-9c53-7a1f6f1d2e3b").await;
    assert_eq!(member.commit(0, 4).await, 0);
    scene
        .apply_expecting("t", &keep(5 * DAY), Outcome::Refused, "SlowReader")
        .await;
    member.leave().await;
    scene.resumed("t").await;
}
