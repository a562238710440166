//! What `tidemark apply` does on a Kafka cluster: one change, or one trim.
use std::time::Duration;

use tidemark_core::contract::{Outcome, Verdict};
use tidemark_core::reason::Reason;
use tidemark_core::settings::Overrides;
use tidemark_kafka::clamp_mark::marked;
use tidemark_kafka::manage::once::ChangeEnd;
use tidemark_simulation::cluster::{Health, ORDERS, PARTITIONS};
use tidemark_simulation::log::{DAY_MS, RETENTION_MS, SEGMENT_MS};
use tidemark_simulation::{Command, Fault, Moment, Simulation, Spec};

use crate::common::commit;

const MARGIN_S: u64 = 120;

fn retention(days: i64) -> Overrides {
    Spec::days(days).config()
}

/// No Tidemark runs. The topic keeps 50 days; each partition has ten records of 20 days, which `billing` has read, and
/// ten young ones.
#[track_caller]
fn play(scene: impl AsyncFnOnce(&Simulation, &Command)) {
    Simulation::scene(async |simulation| {
        simulation.kill();
        simulation.world().create_topic(ORDERS, retention(50));
        for partition in 0..PARTITIONS {
            simulation.world().produce(partition, 10, 20);
            simulation.world().produce(partition, 10, 0);
        }
        commit(simulation, "billing", 10);
        simulation.wait(40).await;
        let flags = Spec {
            headroom_s: Some(MARGIN_S as i64),
            needs_reader: true,
            ..Spec::days(50).trimmed_after(5)
        };
        scene(simulation, &simulation.command(ORDERS, flags).unwrap()).await;
    });
}

#[track_caller]
fn verdict(end: ChangeEnd) -> Verdict {
    match end {
        ChangeEnd::Decided(verdict) => *verdict,
        end => panic!("{end:?}"),
    }
}

async fn until_write(simulation: &Simulation) {
    simulation.until(Moment::Write, Duration::from_secs(60)).await;
}

#[test]
fn a_lowering_is_applied_and_an_override_removed() {
    for (config, days) in [(retention(10), 10), (Overrides::new(), 90)] {
        play(async |simulation, command| {
            assert_eq!(verdict(command.change(config).await).verdict, Outcome::Applied);
            assert_eq!(simulation.retention_days(), Some(days));
        });
    }
}

#[test]
fn a_blocked_change_is_not_tried_again_by_the_polls_of_a_trim() {
    play(async |simulation, command| {
        commit(simulation, "billing", 4);
        let verdict = verdict(command.change(retention(10)).await);
        assert_eq!((verdict.reason, verdict.pending), (Reason::SlowReader, false));
        commit(simulation, "billing", 10);
        assert_eq!(command.trim().await[0].records, 20);
        assert_eq!(simulation.retention_days(), Some(50));
    });
}

#[test]
fn a_reader_that_moves_back_during_the_write_has_it_rolled_back() {
    play(async |simulation, command| {
        let (end, ()) = tokio::join!(command.change(retention(10)), async {
            until_write(simulation).await;
            commit(simulation, "billing", 4);
        });
        let verdict = verdict(end);
        assert_eq!(
            (verdict.verdict, verdict.reason),
            (Outcome::Refused, Reason::SlowReader)
        );
        let cost = "was rolled back; no unread record was deleted";
        assert!(verdict.message.contains(cost), "{}", verdict.message);
        assert_eq!(simulation.retention_days(), Some(50));
    });
}

#[test]
fn a_change_that_cannot_be_verified_is_rolled_back_and_promises_no_other_try() {
    play(async |simulation, command| {
        let (end, ()) = tokio::join!(command.change(retention(10)), async {
            until_write(simulation).await;
            // Between the two verifications.
            tokio::time::sleep(Duration::from_millis(600)).await;
            simulation.world().network.next_read = Some(Fault::Refused);
        });
        let message = verdict(end).message;
        assert!(
            message.contains("rolled back") && !message.contains("again"),
            "{message}"
        );
        assert_eq!(simulation.retention_days(), Some(50));
    });
}

#[test]
fn a_rollback_outlasts_several_timeouts_and_is_shown_meanwhile() {
    play(async |simulation, command| {
        let (end, ()) = tokio::join!(command.change(retention(10)), async {
            until_write(simulation).await;
            commit(simulation, "billing", 4);
            for _ in 0..3 {
                simulation.world().network.next_write = Some(Fault::Lost);
                until_write(simulation).await;
            }
            assert_eq!(command.retried_rollbacks(), ["orders".into()]);
        });
        assert_eq!(verdict(end).reason, Reason::SlowReader);
        assert_eq!(simulation.retention_days(), Some(50));
        assert!(command.retried_rollbacks().is_empty());
    });
}

#[test]
fn a_change_that_cannot_be_rolled_back_is_reported_as_unverified() {
    play(async |simulation, command| {
        let refusing = async {
            until_write(simulation).await;
            commit(simulation, "billing", 4);
            loop {
                simulation.world().network.next_write = Some(Fault::Lost);
                simulation.until(Moment::Write, Duration::from_secs(60)).await;
            }
        };
        let end = tokio::select! {
            end = command.change(retention(10)) => end,
            end = refusing => end,
        };
        assert!(matches!(end, ChangeEnd::Unverified(_)), "{end:?}");
        assert_eq!(simulation.retention_days(), Some(10));
    });
}

#[test]
fn what_another_client_has_changed_since_the_plan_is_left_alone() {
    play(async |simulation, command| {
        simulation.world().alter(ORDERS, 60);
        let verdict = verdict(command.change(retention(10)).await);
        assert!(
            verdict
                .message
                .contains("changed retention.ms 50d → 60d since the plan")
        );
        assert_eq!(simulation.retention_days(), Some(60));
    });
    play(async |simulation, command| {
        simulation.world().replace_topic(ORDERS);
        let verdict = verdict(command.change(retention(60)).await);
        assert_eq!(verdict.reason, Reason::IdentityMismatch);
        let obstacle = command.trim().await.remove(0).obstacle;
        assert_eq!(obstacle.unwrap().0, Reason::IdentityMismatch);
        assert_eq!(simulation.retention_days(), Some(50));
    });
}

#[test]
fn a_trim_waits_for_the_margin_and_goes_by_the_least_position_in_it() {
    play(async |simulation, command| {
        let (ends, ()) = tokio::join!(command.trim(), async {
            simulation.wait(30).await;
            commit(simulation, "billing", 4);
            simulation.wait(30).await;
            commit(simulation, "billing", 20);
            simulation.wait(MARGIN_S - 61).await;
            assert_eq!(simulation.log_start(0), 0);
        });
        let [end] = &ends[..] else { panic!("{ends:?}") };
        assert_eq!((end.records, &end.obstacle), (8, &None));
        let offsets = "read by group billing: partition 0 offsets 0-3, partition 1 offsets 0-3";
        assert!(end.deleted.concat().ends_with(offsets), "{end:?}");
        assert_eq!([simulation.log_start(0), simulation.log_start(1)], [4, 4]);
    });
}

#[test]
fn a_trim_that_is_interrupted_in_its_margin_deletes_nothing() {
    play(async |simulation, command| {
        let (ends, ()) = tokio::join!(command.trim(), async {
            simulation.wait(MARGIN_S - 5).await;
            command.stop.cancel();
        });
        assert_eq!((ends, simulation.log_start(0)), (Vec::new(), 0));
    });
}

#[test]
fn a_trim_ends_with_the_reason_where_readers_may_be_missing() {
    play(async |simulation, command| {
        let (ends, ()) = tokio::join!(command.trim(), async {
            simulation.wait(MARGIN_S - 15).await;
            let coordinator = simulation.world().cluster.image.coordinators[0].leader;
            simulation.world().cluster.set_health(coordinator, Health::Frozen);
        });
        assert!(ends[0].obstacle.is_some(), "{ends:?}");
        assert_eq!((ends[0].records, simulation.log_start(0)), (0, 0));
    });
}

#[test]
fn a_change_of_another_setting_leaves_the_limit_of_a_clamp_alone() {
    play(async |simulation, _| {
        let clamp_ms = marked(40 * DAY_MS);
        simulation.world().set(ORDERS, RETENTION_MS, clamp_ms);
        simulation.wait(5).await;
        let command = simulation.command(ORDERS, Spec::days(40)).unwrap();
        let config = Overrides::from([
            (RETENTION_MS.to_owned(), clamp_ms.to_string()),
            (SEGMENT_MS.to_owned(), (200 * DAY_MS).to_string()),
        ]);
        let verdict = verdict(command.change(config).await);
        assert_eq!(verdict.verdict, Outcome::Applied, "{}", verdict.message);
        assert_eq!(simulation.retention_days(), Some(40));
    });
}
