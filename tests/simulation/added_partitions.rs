//! A job that assigns its partitions itself counts on a partition that is added, and on no older one.
use tidemark_core::contract::{EventKind, OnLoss};
use tidemark_simulation::cluster::{Health, ORDERS};
use tidemark_simulation::history::{Step, play, play_with};
use tidemark_simulation::log::{DAY_MS, RETENTION_MS};
use tidemark_simulation::{Setup, Simulation, Spec};

use crate::common::after_requests;
use crate::ten_days::{MONTH, assert_ready, declare, setting, settle};

const NARROW: Spec = Spec {
    partitions: 1,
    ..MONTH
};
const LOWERED: Spec = Spec::days(3);

fn commit(simulation: &Simulation, group: &str, partition: usize) {
    simulation.world().commit(&[group.into()], partition, 6, false);
}

/// `flink` reads the first partition to its end.
fn start_job(simulation: &Simulation) {
    simulation.world().produce(0, 6, 10);
    commit(simulation, "flink", 0);
}

/// The second partition gets records, and `billing` reads the whole topic.
fn fill_second_partition(simulation: &Simulation) {
    simulation.world().produce(1, 6, 10);
    simulation.world().catch_up("billing", ORDERS);
}

/// A lowering is blocked until `flink` has read the second partition.
async fn assert_blocked_by_job(simulation: &mut Simulation) {
    declare(simulation, LOWERED).await;
    let (reason, message) = simulation.condition("RetentionApplied").unwrap();
    let cause = "on partition 1 (no committed offset for a partition: reads from the log start)";
    assert!(
        reason == "SlowReader" && message.contains("blocked: group flink ") && message.contains(cause),
        "{message}"
    );
    commit(simulation, "flink", 1);
    settle(simulation).await;
    assert_ready(simulation, "Applied");
    assert_eq!(simulation.events(EventKind::ReaderVanished), [""; 0]);
}

#[test]
fn a_partition_that_is_added_while_tidemark_is_down_waits_for_the_job_over_restarts() {
    Simulation::scene(async |simulation| {
        declare(simulation, NARROW).await;
        start_job(simulation);
        simulation.wait(11).await;
        simulation.kill();
        simulation.world().add_partition(ORDERS);
        simulation.declare(MONTH);
        simulation.start();
        simulation.wait(11).await;
        simulation.restart();
        simulation.wait(11).await;
        fill_second_partition(simulation);
        assert_blocked_by_job(simulation).await;
    });
}

#[test]
fn a_partition_that_is_added_on_adoption_waits_for_the_job() {
    Simulation::scene(async |simulation| {
        simulation.world().create_topic_of(ORDERS, MONTH.config(), 1);
        start_job(simulation);
        simulation.wait(11).await;
        declare(simulation, MONTH).await;
        fill_second_partition(simulation);
        assert_blocked_by_job(simulation).await;
    });
}

#[test]
fn a_clamp_keeps_an_added_partition_for_the_job() {
    Simulation::scene(async |simulation| {
        declare(simulation, NARROW).await;
        start_job(simulation);
        declare(simulation, MONTH).await;
        fill_second_partition(simulation);
        let on_loss = Some(OnLoss::Clamp);
        declare(simulation, Spec { on_loss, ..LOWERED }).await;
        assert_ready(simulation, "Clamped");
        assert!(setting(simulation, RETENTION_MS) > Some(10 * DAY_MS));
    });
}

#[test]
fn a_job_that_begins_after_a_partition_was_added_has_not_chosen_it() {
    Simulation::scene(async |simulation| {
        declare(simulation, NARROW).await;
        declare(simulation, MONTH).await;
        start_job(simulation);
        fill_second_partition(simulation);
        settle(simulation).await;
        simulation.restart();
        declare(simulation, LOWERED).await;
        assert_ready(simulation, "Applied");
    });
}

#[test]
fn histories_in_which_partitions_are_added_keep_the_guarantee() {
    use Step::*;
    let troubles = [
        AddPartition,
        AddPartition,
        Kill,
        ExpireGroup,
        EditClamp,
        DeleteResource,
        Lag,
    ];
    for seed in tidemark_testkit::random::rounds(10, 2_000) {
        play_with(Setup::traced(seed), 1, &troubles).assert_sound(&format!("seed {seed}"));
    }
}

/// The brokers disagree on the leaders at the poll that shows both the added partition and the expiry.
#[test]
fn a_group_that_expires_while_a_log_is_unknown_holds_trim_on_an_added_partition() {
    play(Setup::traced(803_013_891_248)).assert_sound("a partition is added, and a group expires");
}

/// `flink` has read its own partition, and the added one has records that are ten days old.
async fn grow_beside_job(simulation: &mut Simulation) {
    declare(simulation, NARROW).await;
    start_job(simulation);
    declare(simulation, MONTH).await;
    fill_second_partition(simulation);
    settle(simulation).await;
}

#[test]
fn a_job_has_stopped_only_if_it_is_behind_on_a_partition_that_it_has_begun() {
    Simulation::scene(async |simulation| {
        grow_beside_job(simulation).await;
        for (records, expiring) in [(0, 0), (1, 1)] {
            simulation.world().produce(0, records, 0);
            simulation.world().catch_up("billing", ORDERS);
            settle(simulation).await;
            let warnings = simulation.events(EventKind::HeadroomLow);
            let is_of_job = |warning: &String| warning.contains("group flink has stopped");
            assert!(
                warnings.len() == expiring && warnings.iter().all(is_of_job),
                "{warnings:?}"
            );
            let metrics = simulation.metrics();
            let gauge = metrics
                .lines()
                .find(|line| line.starts_with("tidemark_readers_expiring{"));
            assert!(gauge.unwrap().ends_with(&format!(" {expiring}")), "{gauge:?}");
        }
    });
}

#[test]
fn a_running_job_counts_on_an_added_partition_again_when_it_is_no_longer_ignored() {
    Simulation::scene(async |simulation| {
        grow_beside_job(simulation).await;
        let ignoring = Spec {
            ignored: Some("fl*"),
            ..MONTH
        };
        assert_eq!(simulation.plan(ignoring).await.warnings, [""; 0]);
        declare(simulation, ignoring).await;
        simulation.restart();
        settle(simulation).await;
        assert_eq!(simulation.events(EventKind::Released), [""; 0]);
        assert_blocked_by_job(simulation).await;
    });
}

#[test]
fn a_job_that_expires_while_it_is_ignored_is_forgotten() {
    Simulation::scene(async |simulation| {
        grow_beside_job(simulation).await;
        let ignored = Some("flink");
        declare(simulation, Spec { ignored, ..MONTH }).await;
        simulation.world().remove_groups(&["flink".into()], true);
        settle(simulation).await;
        declare(simulation, LOWERED).await;
        assert_ready(simulation, "Applied");
    });
}

/// Nothing is stored of a throw-away group.
#[test]
fn a_throw_away_job_counts_on_an_added_partition_until_a_restart_unless_it_is_required() {
    const JOB: &str = "c0ffee00-0000-4000-8000-000000004711";
    for (required, restarts, reason) in [
        (None, false, "SlowReader"),
        (None, true, "Applied"),
        (Some(JOB), true, "ReaderUnknown"),
    ] {
        Simulation::scene(async |simulation| {
            declare(simulation, NARROW).await;
            simulation.world().produce(0, 6, 10);
            commit(simulation, JOB, 0);
            settle(simulation).await;
            declare(simulation, MONTH).await;
            fill_second_partition(simulation);
            settle(simulation).await;
            if restarts {
                simulation.restart();
            }
            declare(simulation, Spec { required, ..LOWERED }).await;
            assert_ready(simulation, reason);
        });
    }
}

/// 1. A broker is cut off.
/// 2. A partition is added, and a group commits there.
/// 3. A poll begins with the metadata of a current broker, and ends with that of the stale one.
#[test]
fn a_poll_that_ends_at_a_broker_without_the_added_partition_misses_no_group() {
    for requests in 1..25 {
        Simulation::scene(async |simulation| {
            declare(simulation, NARROW).await;
            start_job(simulation);
            // A broker that leads nothing differs from the others only in the partitions.
            simulation.world().cluster.set_health(1, Health::Down);
            simulation.world().cluster.set_health(1, Health::Up);
            simulation.world().connect_to(2);
            simulation.wait(30).await;
            simulation.world().cluster.set_health(1, Health::CutOff);
            assert!(simulation.world().add_partition(ORDERS));
            fill_second_partition(simulation);
            simulation.world().produce(1, 2, 10);
            simulation.wait(30).await;
            after_requests(simulation, requests).await;
            simulation.world().connect_to(1);
            simulation.wait(30).await;
            assert_eq!(
                simulation.events(EventKind::ReaderVanished),
                [""; 0],
                "{requests}"
            );
        });
    }
}

#[test]
fn a_job_that_vanishes_has_offsets_to_restore_only_where_it_has_committed() {
    for (restarts, has_begun, lines) in [
        (false, false, "--from-file: orders,0,6"),
        (true, false, "--from-file: orders,0,6"),
        (false, true, "--from-file: orders,0,6 orders,1,2"),
    ] {
        Simulation::scene(async |simulation| {
            grow_beside_job(simulation).await;
            if has_begun {
                simulation.world().commit(&["flink".into()], 1_usize, 2, false);
            }
            if restarts {
                simulation.restart();
            }
            settle(simulation).await;
            simulation.world().remove_groups(&["flink".into()], true);
            settle(simulation).await;
            let vanished = simulation.events(EventKind::ReaderVanished);
            assert!(
                matches!(&vanished[..], [only] if only.ends_with(lines)),
                "{vanished:?}"
            );
        });
    }
}

#[test]
fn a_gone_job_counts_on_an_added_partition_and_is_released_without_an_offset_for_it() {
    Simulation::scene(async |simulation| {
        grow_beside_job(simulation).await;
        // Offsets that go sooner after their commit count as deleted.
        settle(simulation).await;
        simulation.world().remove_groups(&["flink".into()], true);
        settle(simulation).await;
        declare(simulation, LOWERED).await;
        assert_ready(simulation, "SlowReader");
        let ignored = Some("flink");
        declare(simulation, Spec { ignored, ..MONTH }).await;
        let released = simulation.events(EventKind::Released);
        let is_own = |event: &String| event.ends_with("--from-file: orders,0,6");
        assert!(released.iter().any(is_own), "{released:?}");
    });
}
