//! Probation on a Kafka cluster: the manager brings the former limits back for a reader that needs them, and for no other.
use tidemark_core::contract::{EventKind, OnLoss};
use tidemark_kafka::clamp_mark::is_clamp;
use tidemark_simulation::cluster::ORDERS;
use tidemark_simulation::log::{DAY_MS, RETENTION_BYTES, RETENTION_MS};
use tidemark_simulation::{Fault, Simulation, Spec};

use crate::common::after_requests;
use crate::ten_days::{HOUR_MS, MONTH, assert_ready, commit, declare, observe, play, setting, settle, skip};

/// With the default safety margins.
const DAY: Spec = Spec {
    headroom_s: None,
    ..Spec::days(1)
};

/// `billing` has read the offsets 0 to 9 when `spec` goes in. They are deleted, and three more records come.
#[track_caller]
fn play_lowered(spec: Spec, scene: impl AsyncFnOnce(&mut Simulation)) {
    play(10, async |simulation| {
        declare(simulation, spec).await;
        assert_ready(simulation, "Applied");
        simulation.world().pass();
        simulation.world().produce(0, 3, 0);
        simulation.wait(30).await;
        scene(simulation).await;
    });
}

/// Lets almost a day pass unobserved, and then the minutes in which records of its start reach the limit.
async fn night(simulation: &Simulation) {
    skip(simulation, DAY_MS - 300_000).await;
    for _ in 0..12 {
        simulation.wait(30).await;
        simulation.world().pass();
    }
}

/// `billing` reads all records, and three more come.
async fn run(simulation: &Simulation) {
    simulation.world().catch_up("billing", ORDERS);
    settle(simulation).await;
    simulation.world().produce(0, 3, 0);
    simulation.wait(11).await;
}

fn message(simulation: &Simulation) -> String {
    simulation.condition("RetentionApplied").unwrap().1
}

#[test]
fn the_manager_goes_back_as_late_as_is_safe_and_as_far_as_the_reader_needs() {
    play_lowered(DAY, async |simulation| {
        simulation.restart();
        skip(simulation, DAY_MS - 300_000).await;
        assert_ready(simulation, "Applied");
        assert_eq!(setting(simulation, RETENTION_MS), Some(DAY_MS));
        simulation.wait(200).await;
        assert_ready(simulation, "SlowReader");
        let message = message(simulation);
        let words = [
            "group billing needed its unread records for at least 1d",
            "choose retention.ms 2d",
        ];
        assert!(words.iter().all(|words| message.contains(words)), "{message}");
        assert_eq!(simulation.events(EventKind::Refused).len(), 1);

        for days in [1, 2, 3] {
            let in_force = setting(simulation, RETENTION_MS).unwrap();
            let needed = days * DAY_MS + 22 * HOUR_MS..(days + 1) * DAY_MS + HOUR_MS;
            assert!(
                is_clamp(in_force) && needed.contains(&in_force),
                "{in_force}\n{}",
                simulation.trace()
            );
            for _ in 0..2 {
                skip(simulation, 12 * HOUR_MS).await;
                simulation.world().pass();
            }
        }
        assert_eq!(simulation.log_start(0), 10);
        skip(simulation, 27 * DAY_MS).await;
        assert_eq!(setting(simulation, RETENTION_MS), Some(30 * DAY_MS));
    });
}

#[test]
fn after_the_second_failure_the_change_waits_for_eight_days_without_a_need() {
    play_lowered(DAY, async |simulation| {
        for number in 1..=10 {
            night(simulation).await;
            assert_ready(simulation, "SlowReader");
            assert!(simulation.log_start(0) <= 7 + 3 * number, "night {number}");
            assert_eq!(message(simulation).contains("stays blocked until"), number > 1);
            if number % 3 == 0 {
                simulation.restart();
            }
            run(simulation).await;
            assert_ready(simulation, if number == 1 { "Applied" } else { "SlowReader" });
        }
        assert!(simulation.plan(DAY).await.message.contains("stays blocked until"));
        for _ in 0..16 {
            assert_ready(simulation, "SlowReader");
            skip(simulation, 12 * HOUR_MS).await;
            run(simulation).await;
        }
        simulation.world().catch_up("billing", ORDERS);
        skip(simulation, HOUR_MS).await;
        assert_ready(simulation, "Applied");
        assert_eq!(observe(simulation).await.probation.unwrap().failure, None);
    });
}

#[test]
fn an_edit_an_accepted_loss_and_ignoring_each_end_the_wait() {
    let ways_out = [
        (
            Spec {
                retention_days: 2,
                ..DAY
            },
            true,
        ),
        (
            Spec {
                on_loss: Some(OnLoss::Allow),
                ..DAY
            },
            false,
        ),
        (
            Spec {
                ignored: Some("billing"),
                ..DAY
            },
            true,
        ),
    ];
    for (spec, stays_on_probation) in ways_out {
        play_lowered(DAY, async |simulation| {
            commit(simulation, "audit", 13);
            for _ in 0..2 {
                night(simulation).await;
                run(simulation).await;
                simulation.world().catch_up("audit", ORDERS);
            }
            assert_ready(simulation, "SlowReader");
            declare(simulation, spec).await;
            assert_ready(simulation, "Applied");
            assert_eq!(
                setting(simulation, RETENTION_MS),
                Some(spec.retention_days * DAY_MS)
            );
            let probation = observe(simulation).await.probation;
            assert_eq!(
                probation.is_some_and(|one| one.until_ms.is_some()),
                stays_on_probation
            );
        });
    }
}

#[test]
fn a_load_beside_a_stopped_reader_brings_the_former_size_limit_back() {
    let sized = Spec {
        retention_bytes: Some(2_000),
        headroom_s: None,
        ..MONTH
    };
    play_lowered(sized, async |simulation| {
        for _ in 0..20 {
            simulation.world().produce(0, 3, 0);
            simulation.wait(11).await;
            simulation.world().pass();
        }
        assert!(simulation.log_start(0) <= 10);
        assert_ready(simulation, "SlowReader");
        assert_eq!(setting(simulation, RETENTION_BYTES), Some(-1));
        assert_eq!(setting(simulation, RETENTION_MS), Some(30 * DAY_MS));
        simulation.world().catch_up("billing", ORDERS);
        settle(simulation).await;
        assert_eq!(setting(simulation, RETENTION_BYTES), Some(2_000));
    });
}

#[test]
fn trim_without_a_margin_leaves_the_former_limits_the_time_to_return() {
    for left_ms in [12_000, 22_000, 32_000, 42_000] {
        let spec = Spec {
            headroom_s: Some(0),
            ..Spec::days(18).trimmed_after(15)
        };
        play(10, async |simulation| {
            declare(simulation, spec).await;
            // A pass stops at the first record, which is read and which trim may take shortly before the next ones expire.
            simulation.world().produce_aged(1, 1, 15 * DAY_MS - 200_000);
            simulation.world().catch_up("billing", ORDERS);
            simulation
                .world()
                .produce_aged(1, 3, 18 * DAY_MS - 200_000 - left_ms);
            for _ in 0..400 {
                simulation.wait(1).await;
                simulation.world().pass();
            }
            assert!(simulation.log_start(1) <= 1, "{left_ms}\n{}", simulation.trace());
        });
    }
}

#[test]
fn a_size_limit_that_a_clamp_has_applied_is_on_probation() {
    play(4, async |simulation| {
        let spec = Spec {
            on_loss: Some(OnLoss::Clamp),
            retention_bytes: Some(2_000),
            ..Spec::days(2)
        };
        // The ten records have just come, and at that rate the limit would be reached within a poll.
        simulation.wait(900).await;
        declare(simulation, spec).await;
        assert_ready(simulation, "Clamped");
        assert_eq!(setting(simulation, RETENTION_BYTES), Some(2_000));
        simulation.world().produce(0, 60, 0);
        simulation.wait(30).await;
        simulation.world().pass();
        assert_ready(simulation, "SlowReader");
        assert!(simulation.log_start(0) <= 4);
    });
}

#[test]
fn a_limit_that_another_client_has_raised_during_a_failure_is_a_former_limit() {
    let spec = Spec {
        retention_bytes: Some(2_000),
        ..DAY
    };
    play(10, async |simulation| {
        declare(
            simulation,
            Spec {
                retention_days: 30,
                ..spec
            },
        )
        .await;
        skip(simulation, 9 * DAY_MS).await;
        declare(simulation, spec).await;
        simulation.world().pass();
        simulation.world().produce(0, 3, 0);
        night(simulation).await;
        assert_ready(simulation, "SlowReader");
        simulation.world().set(ORDERS, RETENTION_BYTES, 1_000_000);
        simulation.wait(30).await;
        run(simulation).await;
        assert_eq!(setting(simulation, RETENTION_BYTES), Some(2_000));
        simulation.world().produce(0, 60, 0);
        simulation.wait(30).await;
        assert_eq!(setting(simulation, RETENTION_BYTES), Some(1_000_000));
    });
}

#[test]
fn a_topic_that_is_released_while_its_probation_fails_has_no_pending_change() {
    for requests in 0..40 {
        play_lowered(DAY, async |simulation| {
            simulation.world().produce_aged(1, 3, DAY_MS - 30_000);
            after_requests(simulation, requests).await;
            simulation.retain(ORDERS);
            simulation.delete(ORDERS);
            settle(simulation).await;
            simulation.world().catch_up("billing", ORDERS);
            settle(simulation).await;
            assert!(simulation.events(EventKind::Resumed).is_empty(), "{requests}");
        });
    }
}

#[test]
fn a_group_that_has_read_everything_and_has_expired_is_on_probation() {
    play(10, async |simulation| {
        let left = simulation.world().time_to_expiry("billing");
        skip(simulation, left.as_millis() as i64).await;
        simulation.world().remove_groups(&["billing".into()], true);
        settle(simulation).await;
        declare(simulation, DAY).await;
        assert_eq!(setting(simulation, RETENTION_MS), Some(DAY_MS));
        simulation.world().produce(0, 3, 0);
        simulation.wait(11).await;
        night(simulation).await;
        assert_ready(simulation, "SlowReader");
        assert!(simulation.log_start(0) <= 10);
    });
}

#[test]
fn nothing_goes_back_for_a_reader_that_keeps_up_or_is_ignored_reset_or_new() {
    for case in ["keeps up", "ignored", "reset", "new", "accepted"] {
        play_lowered(DAY, async |simulation| {
            match case {
                "ignored" => simulation.declare(Spec {
                    ignored: Some("billing"),
                    ..DAY
                }),
                "accepted" => simulation.declare(Spec {
                    on_loss: Some(OnLoss::Allow),
                    ..DAY
                }),
                _ => commit(simulation, "billing", 13),
            }
            simulation.wait(21).await;
            match case {
                "reset" => commit(simulation, "billing", 10),
                "new" => commit(simulation, "audit", 10),
                _ => {}
            }
            simulation.wait(21).await;
            simulation.restart();
            night(simulation).await;
            assert_eq!(simulation.log_start(0), 13, "{case}");
            assert_eq!(simulation.events(EventKind::Refused), [""; 0], "{case}");
            assert_eq!(setting(simulation, RETENTION_MS), Some(DAY_MS), "{case}");
        });
    }
}

#[test]
fn the_probation_ends_after_eight_days_as_its_plan_has_said() {
    play(10, async |simulation| {
        let planned_ms = simulation.plan(DAY).await.probation_until_ms.unwrap();
        assert_eq!(simulation.plan(MONTH).await.probation_until_ms, None);
        declare(simulation, DAY).await;
        let until_ms = observe(simulation).await.probation.unwrap().until_ms.unwrap();
        assert!((0..30_000).contains(&(until_ms - planned_ms)));
        assert_eq!(simulation.plan(DAY).await.probation_until_ms, Some(until_ms));
        skip(simulation, 8 * DAY_MS).await;
        assert_eq!(observe(simulation).await.probation, None);
        simulation.world().produce(0, 3, 0);
        night(simulation).await;
        assert_eq!(simulation.log_start(0), 13);
    });
}

#[test]
fn pausing_or_deleting_the_topic_ends_it_with_a_warning() {
    for cause in ["paused", "deleted"] {
        play_lowered(DAY, async |simulation| {
            if cause == "paused" {
                simulation.pause(ORDERS);
            } else {
                simulation.delete(ORDERS);
                simulation.retain(ORDERS);
            }
            settle(simulation).await;
            let events = simulation.events(EventKind::ProbationEnded);
            assert!(events.len() == 1 && events[0].contains(cause), "{events:?}");
        });
    }
}

#[test]
fn no_crash_or_lost_write_leaves_a_lowering_unguarded_or_counts_a_failure_twice() {
    for requests in 1..60 {
        play(10, async |simulation| {
            simulation.declare(DAY);
            after_requests(simulation, requests).await;
            simulation.restart();
            settle(simulation).await;
            simulation.world().produce_aged(0, 3, DAY_MS - 60_000);
            simulation.world().network.next_write = requests.is_multiple_of(2).then_some(Fault::Lost);
            after_requests(simulation, requests).await;
            simulation.restart();
            settle(simulation).await;
            simulation.world().pass();
            assert!(
                simulation.log_start(0) <= 10,
                "{requests}\n{}",
                simulation.trace()
            );
            assert_ready(simulation, "SlowReader");
            assert_eq!(
                observe(simulation)
                    .await
                    .probation
                    .unwrap()
                    .failure
                    .unwrap()
                    .count,
                1
            );
        });
    }
}
