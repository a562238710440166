//! Without `readers.headroom`, a reader that has stopped keeps its unread records for 23 hours.
use std::time::Duration;

use tidemark_core::contract::{OnLoss, Outcome, Verdict, WarningKind};
use tidemark_core::storage::Storage as _;
use tidemark_core::telemetry::clock::Clock as _;

use crate::groups::in_time;
use crate::members::{Member, assignment};
use crate::scene::{DAY, Desired, HOUR, MINUTE, Scene, T, eventually};

fn keep(retention_ms: i64) -> Desired {
    let desired = Desired::new().set("retention.ms", retention_ms);
    desired.readers(|readers| readers.headroom_ms = None)
}

/// A topic that keeps a fortnight, and has one segment of ten records of this age.
async fn scene(age_ms: i64) -> Scene {
    let mut scene = Scene::with(|config| config.check_interval = Duration::from_secs(300)).await;
    scene.apply("t", &keep(14 * DAY)).await;
    scene.segment("t", 0, 10, T - age_ms).await;
    scene
}

async fn join(scene: &Scene) -> Member {
    let mut member = Member::new(scene.engine.listening().unwrap(), "billing", "t").await;
    in_time(scene, member.join()).await;
    member
        .sync(vec![(member.id.clone(), assignment("t", &[0]))])
        .await;
    member
}

async fn read_and_leave(scene: &Scene, offset: i64) {
    let mut member = join(scene).await;
    assert_eq!(member.commit(0, offset).await, 0);
    member.leave().await;
}

async fn assert_plan(scene: &Scene, desired: &Desired, outcome: Outcome) -> Verdict {
    let verdict = scene.control.plan("t", &desired.0).await.unwrap();
    assert_eq!(verdict.verdict, outcome, "{}", verdict.message);
    verdict
}

#[tokio::test(flavor = "multi_thread")]
async fn a_group_whose_members_have_left_blocks_a_limit_that_leaves_it_less_than_a_day() {
    let scene = scene(MINUTE).await;
    read_and_leave(&scene, 4).await;
    let verdict = assert_plan(&scene, &keep(20 * HOUR), Outcome::Refused).await;
    for words in [
        "6 unread records (4-9) would be deleted within 23h",
        "group billing would have at most 20h left",
        "group billing has stopped and would lose 6 unread records on partition 0. Let it run and commit, or choose at least retention.ms 1d",
        "readers.headroom",
    ] {
        assert!(verdict.message.contains(words), "{}", verdict.message);
    }
    let mut advised = verdict.clone();
    advised.advise("t", false);
    assert!(
        advised.opening().ends_with("or choose retention.ms 8d"),
        "{}",
        advised.message
    );
    assert_eq!(
        advised.message.matches("choose ").count(),
        1,
        "{}",
        advised.message
    );
    assert_eq!(
        verdict.lowering.unwrap().records,
        0,
        "the next pass deletes nothing"
    );
    let lowest_ms = verdict.lowest_safe[0].value;
    assert_plan(&scene, &keep(lowest_ms), Outcome::Applied).await;
    assert_plan(&scene, &keep(lowest_ms - 1), Outcome::Refused).await;

    let explicit = keep(20 * HOUR).readers(|readers| readers.headroom_ms = Some(10 * MINUTE));
    assert_plan(&scene, &explicit, Outcome::Applied).await;
    let compacted = keep(14 * DAY).set("cleanup.policy", "compact,delete");
    assert_plan(
        &scene,
        &compacted.clone().set("min.compaction.lag.ms", HOUR),
        Outcome::Refused,
    )
    .await;
    assert_plan(
        &scene,
        &compacted.set("min.compaction.lag.ms", 2 * DAY),
        Outcome::Applied,
    )
    .await;

    read_and_leave(&scene, 10).await;
    assert_plan(&scene, &keep(7 * MINUTE), Outcome::Applied).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_block_ends_with_a_commit_and_not_with_a_member() {
    let mut scene = scene(4 * DAY).await;
    read_and_leave(&scene, 4).await;
    scene.clock.advance_ms(11 * MINUTE);
    scene
        .apply_expecting("t", &keep(99 * HOUR), Outcome::Refused, "SlowReader")
        .await;
    let mut member = join(&scene).await;
    assert_eq!(member.commit(0, 4).await, 0);
    assert_plan(&scene, &keep(99 * HOUR), Outcome::Refused).await;
    assert_eq!(member.commit(0, 5).await, 0);
    scene.resumed("t").await;
    assert_eq!(scene.in_force("t", "retention.ms").await, (99 * HOUR).to_string());
}

#[tokio::test(flavor = "multi_thread")]
async fn restoring_the_offsets_of_a_gone_group_does_not_end_its_block() {
    let mut scene = scene(MINUTE).await;
    read_and_leave(&scene, 10).await;
    scene.clock.advance_ms(8 * DAY);
    eventually("the offsets to expire", async || {
        scene.clock.advance_ms(MINUTE / 2);
        let metrics = scene.metrics().await;
        let mut groups = metrics
            .lines()
            .filter(|line| line.starts_with("tidemark_groups{"));
        groups
            .all(|line| line.ends_with(" 0"))
            .then_some(())
            .ok_or("they are there")
    })
    .await;
    scene.segment("t", 0, 10, scene.clock.wall_ms() - HOUR).await;
    assert_plan(&scene, &keep(20 * HOUR), Outcome::Refused).await;
    scene.kafka.commit("billing", "t", 0, 10).await.unwrap();
    assert_plan(&scene, &keep(20 * HOUR), Outcome::Refused).await;
    scene.kafka.commit("billing", "t", 0, 11).await.unwrap();
    assert_plan(&scene, &keep(20 * HOUR), Outcome::Applied).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_running_group_keeps_the_short_margin_beside_a_stopped_one_ahead_of_it() {
    let mut scene = scene(20 * HOUR).await;
    let mut member = join(&scene).await;
    assert_eq!(member.commit(0, 2).await, 0);
    assert_plan(&scene, &keep(DAY), Outcome::Applied).await;
    let required = keep(DAY).readers(|readers| readers.required = vec!["audit".to_owned()]);
    let verdict = assert_plan(&scene, &required, Outcome::Refused).await;
    assert_eq!(
        Vec::from_iter(verdict.readers.iter().map(|one| one.name.as_str())),
        ["audit"]
    );
    scene.kafka.commit("audit", "t", 0, 10).await.unwrap();
    assert_plan(&scene, &required, Outcome::Applied).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_job_has_stopped_once_its_last_advance_and_its_next_record_are_ten_minutes_old() {
    let mut scene = scene(HOUR).await;
    scene.kafka.commit("flink", "t", 0, 4).await.unwrap();
    assert_plan(&scene, &keep(6 * HOUR), Outcome::Applied).await;
    scene.clock.advance_ms(11 * MINUTE);
    scene.kafka.commit("flink", "t", 0, 4).await.unwrap();
    assert_plan(&scene, &keep(6 * HOUR), Outcome::Refused).await;
    assert_plan(&scene, &keep(3 * DAY), Outcome::Applied).await;

    scene.segment("t", 0, 10, T + 20 * MINUTE).await;
    scene.kafka.commit("flink", "t", 0, 10).await.unwrap();
    scene.clock.advance_ms(11 * MINUTE);
    assert_plan(&scene, &keep(6 * HOUR), Outcome::Applied).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_group_runs_only_on_the_partitions_where_it_advances() {
    let mut scene = Scene::with(|config| config.check_interval = Duration::from_secs(300)).await;
    scene.apply("t", &keep(14 * DAY).partitions(2)).await;
    for partition in 0..2 {
        scene.segment("t", partition, 10, T - HOUR).await;
        scene.kafka.commit("flink", "t", partition, 4).await.unwrap();
    }
    let lower = keep(6 * HOUR).partitions(2);
    assert_plan(&scene, &lower, Outcome::Applied).await;
    scene.clock.advance_ms(11 * MINUTE);
    for (partition, outcome) in [(0, Outcome::Refused), (1, Outcome::Applied)] {
        scene.kafka.commit("flink", "t", partition, 5).await.unwrap();
        assert_plan(&scene, &lower, outcome).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_verdict_says_when_the_name_of_a_group_has_shortened_its_margin() {
    let mut scene = scene(HOUR).await;
    let group = "0b6c1c0e-5f0a-4d0e-9c53-7a1f6f1d2e3b";
    scene.kafka.commit(group, "t", 0, 4).await.unwrap();
    for is_said in [false, true] {
        let verdict = assert_plan(&scene, &keep(6 * HOUR), Outcome::Applied).await;
        assert_eq!(
            verdict.warning_kinds.contains(&WarningKind::ThrowawayMargin),
            is_said
        );
        scene.clock.advance_ms(11 * MINUTE);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_clamp_leaves_a_stopped_group_a_day() {
    let mut scene = scene(4 * DAY).await;
    read_and_leave(&scene, 4).await;
    let clamped = keep(2 * DAY).readers(|readers| readers.on_loss = OnLoss::Clamp);
    scene
        .apply_expecting("t", &clamped, Outcome::Clamped, "Clamped")
        .await;
    let in_force = scene.observe("t").await.in_force;
    let clamp_ms: i64 = in_force.value_on(0, "retention.ms").unwrap().parse().unwrap();
    assert_eq!(clamp_ms / HOUR, 4 * 24 + 23);
}

/// The state of the reader that blocks a limit of half an hour, and the warning on one of 90 minutes with a short margin.
async fn words(scene: &Scene) -> (&'static str, String) {
    let blocked = assert_plan(scene, &keep(30 * MINUTE), Outcome::Refused).await;
    let short = keep(90 * MINUTE).readers(|readers| readers.headroom_ms = Some(MINUTE));
    let passed = assert_plan(scene, &short, Outcome::Applied).await;
    (
        blocked.readers[0].state(),
        passed.endangered_reader().unwrap().warning(),
    )
}

#[tokio::test(flavor = "multi_thread")]
async fn a_plan_calls_a_group_stopped_only_if_it_would_get_the_margin_of_a_day() {
    for (group, later) in [
        ("flink", "stopped"),
        ("c0ffee00-0000-4000-8000-000000004711", "no members"),
    ] {
        let mut scene = scene(HOUR).await;
        scene.kafka.commit(group, "t", 0, 4).await.unwrap();
        for state in ["no members", later] {
            let (found, warning) = words(&scene).await;
            let is_stopped = state == "stopped";
            assert_eq!(
                (found, warning.contains("is stopped")),
                (state, is_stopped),
                "{warning}"
            );
            let outcome = if is_stopped {
                Outcome::Refused
            } else {
                Outcome::Applied
            };
            assert_plan(&scene, &keep(6 * HOUR), outcome).await;
            scene.clock.advance_ms(11 * MINUTE);
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_plan_calls_a_group_with_a_member_stuck_until_its_commit_advances() {
    let scene = scene(HOUR).await;
    read_and_leave(&scene, 4).await;
    assert_eq!(words(&scene).await.0, "stopped");
    scene.clock.advance_ms(11 * MINUTE);
    let mut member = join(&scene).await;
    assert_eq!(words(&scene).await.0, "stuck");
    assert_eq!(member.commit(0, 5).await, 0);
    assert_eq!(words(&scene).await.0, "live");
}
