//! Without `readers.headroom`, a reader that has stopped keeps its unread records for 23 hours.
use std::sync::mpsc;
use std::time::Duration;

use tidemark_core::contract::{OnLoss, Outcome, Verdict, WarningKind};
use tidemark_core::storage::inspect::InspectStorage as _;
use tidemark_core::survey::SurveyQuery;
use tidemark_kafka::planned::AdvanceWatch;
use tidemark_simulation::cluster::ORDERS;
use tidemark_simulation::hidden::{Copied, MIRROR};
use tidemark_simulation::log::{DAY_MS, RETENTION_MS};
use tidemark_simulation::{Membership, Simulation, Spec};

use crate::common::commit;
use crate::ten_days::{HOUR_MS, assert_ready, declare, setting, settle, skip};

const MINUTE_MS: i64 = 60_000;

const fn days(days: i64) -> Spec {
    Spec {
        headroom_s: None,
        ..Spec::days(days)
    }
}

/// Plays a scene on a topic that keeps a fortnight. Each partition has ten records of this age, and `billing` read four
/// of them before Tidemark started.
#[track_caller]
fn play(membership: Membership, age_ms: i64, scene: impl AsyncFnOnce(&mut Simulation)) {
    Simulation::scene(async |simulation| {
        simulation.kill();
        {
            let mut world = simulation.world();
            world.membership = membership;
            world.create_topic(ORDERS, days(14).config());
            (0..2).for_each(|partition| world.produce_aged(partition, 10, age_ms));
        }
        commit(simulation, "billing", 4);
        simulation.wait(1).await;
        simulation.start();
        simulation.declare(days(14));
        scene(simulation).await;
    });
}

fn join(simulation: &Simulation) {
    simulation.world().cluster.tailed_by = Some("billing");
}

/// What `plan --kafka` says of this `retention.ms`.
async fn plan(simulation: &Simulation, retention_ms: i64) -> Verdict {
    let command = simulation.command(ORDERS, days(14)).unwrap();
    let config = [(RETENTION_MS.to_owned(), retention_ms.to_string())];
    command.verdict(Some(config.into())).await
}

#[track_caller]
fn assert_outcome(verdict: &Verdict, outcome: Outcome) {
    assert_eq!(verdict.verdict, outcome, "{}", verdict.message);
}

#[test]
fn a_group_whose_members_have_left_blocks_a_limit_that_leaves_it_less_than_a_day() {
    play(Membership::Classic, MINUTE_MS, async |simulation| {
        let verdict = plan(simulation, 20 * HOUR_MS).await;
        assert_outcome(&verdict, Outcome::Refused);
        for words in [
            "group billing would have at most 20h left",
            "Start it and keep it running, or choose at least retention.ms 1d",
            "readers.headroom",
        ] {
            assert!(verdict.message.contains(words), "{}", verdict.message);
        }
        assert_eq!(
            verdict.lowering.unwrap().records,
            0,
            "the next pass deletes nothing"
        );
        assert_outcome(
            &plan(simulation, verdict.lowest_safe[0].value + MINUTE_MS).await,
            Outcome::Applied,
        );

        simulation.world().catch_up("billing", ORDERS);
        join(simulation);
        assert_outcome(&plan(simulation, 7 * MINUTE_MS).await, Outcome::Applied);
    });
}

#[test]
fn readers_that_run_or_have_a_day_left_block_nothing() {
    for (membership, has_member, age_ms, retention_ms, outcome) in [
        (
            Membership::Classic,
            true,
            MINUTE_MS,
            15 * MINUTE_MS,
            Outcome::Applied,
        ),
        (Membership::Classic, true, 20 * HOUR_MS, DAY_MS, Outcome::Refused),
        (
            Membership::Classic,
            false,
            55 * MINUTE_MS,
            DAY_MS,
            Outcome::Applied,
        ),
        (
            Membership::Classic,
            false,
            65 * MINUTE_MS,
            DAY_MS,
            Outcome::Refused,
        ),
        (
            Membership::Classic,
            false,
            20 * HOUR_MS,
            3 * DAY_MS,
            Outcome::Applied,
        ),
        (
            Membership::Classic,
            false,
            4 * DAY_MS,
            99 * HOUR_MS,
            Outcome::Refused,
        ),
        (
            Membership::None,
            false,
            2 * MINUTE_MS,
            6 * HOUR_MS,
            Outcome::Applied,
        ),
        (
            Membership::None,
            false,
            11 * MINUTE_MS,
            6 * HOUR_MS,
            Outcome::Refused,
        ),
    ] {
        play(membership, age_ms, async |simulation| {
            if has_member {
                join(simulation);
            }
            assert_outcome(&plan(simulation, retention_ms).await, outcome);
        });
    }
}

#[test]
fn a_stopped_group_blocks_although_a_running_one_is_further_behind() {
    play(
        Membership::Classic,
        4 * DAY_MS + 2 * HOUR_MS,
        async |simulation| {
            join(simulation);
            settle(simulation).await;
            commit(simulation, "billing", 5);
            commit(simulation, "audit", 8);
            settle(simulation).await;
            let verdict = simulation.plan(days(5)).await;
            let names = Vec::from_iter(verdict.readers.iter().map(|reader| reader.name.as_str()));
            assert_eq!((verdict.verdict, names), (Outcome::Refused, vec!["audit"]));
        },
    );
}

#[test]
fn the_block_ends_with_a_commit_and_not_with_a_member_or_a_restart() {
    play(
        Membership::Classic,
        4 * DAY_MS + 2 * HOUR_MS,
        async |simulation| {
            declare(simulation, days(5)).await;
            assert_ready(simulation, "SlowReader");
            join(simulation);
            settle(simulation).await;
            simulation.restart();
            settle(simulation).await;
            assert_eq!(simulation.retention_days(), Some(14));
            commit(simulation, "billing", 5);
            simulation.wait(15).await;
            assert_eq!(simulation.retention_days(), Some(5), "{}", simulation.trace());
        },
    );
}

#[test]
fn restoring_the_offsets_of_a_gone_group_does_not_end_its_block() {
    play(Membership::None, 2 * HOUR_MS, async |simulation| {
        simulation.wait(25).await;
        simulation.world().remove_groups(&["billing".into()], true);
        simulation.wait(25).await;
        simulation.declare(days(1));
        simulation.wait(25).await;
        assert_ready(simulation, "SlowReader");
        commit(simulation, "billing", 4);
        simulation.wait(25).await;
        assert_eq!(simulation.retention_days(), Some(14), "{}", simulation.trace());
        commit(simulation, "billing", 5);
        simulation.wait(25).await;
        assert_eq!(simulation.retention_days(), Some(1), "{}", simulation.trace());
    });
}

#[test]
fn a_group_that_returns_blocks_until_it_has_advanced_on_each_partition() {
    play(
        Membership::Classic,
        4 * DAY_MS + 2 * HOUR_MS,
        async |simulation| {
            declare(simulation, days(5)).await;
            join(simulation);
            for (partition, days) in [(0, 14), (1, 5)] {
                simulation.world().commit(&["billing".into()], partition, 5, true);
                simulation.wait(25).await;
                assert_eq!(simulation.retention_days(), Some(days), "{}", simulation.trace());
            }
        },
    );
}

#[test]
fn a_mirror_blocks_like_a_group_until_it_advances() {
    Simulation::scene(async |simulation| {
        // The mirror copies only partition 0, so the other stays empty.
        simulation.world().create_topic(ORDERS, days(14).config());
        simulation.declare(days(14));
        simulation.wait(1).await;
        simulation.world().produce_aged(0, 10, 3 * HOUR_MS);
        simulation.world().mirror(|_| Copied::Done);
        simulation.world().produce_aged(0, 10, 3 * HOUR_MS);
        simulation.world().catch_up("billing", ORDERS);
        let verdict = plan(simulation, 4 * HOUR_MS).await;
        assert_outcome(&verdict, Outcome::Refused);
        assert_eq!(verdict.readers[0].name, MIRROR);
        assert_outcome(&plan(simulation, 27 * HOUR_MS).await, Outcome::Applied);

        settle(simulation).await;
        simulation.world().mirror(|_| Copied::Done);
        simulation.world().produce_aged(0, 10, 3 * HOUR_MS);
        simulation.world().catch_up("billing", ORDERS);
        settle(simulation).await;
        assert_outcome(&simulation.plan(days(1)).await, Outcome::Applied);
        skip(simulation, 11 * MINUTE_MS).await;
        assert_outcome(&simulation.plan(days(1)).await, Outcome::Refused);
    });
}

#[test]
fn a_verdict_says_when_the_name_of_a_group_has_shortened_its_margin() {
    play(Membership::Classic, HOUR_MS, async |simulation| {
        simulation.world().catch_up("billing", ORDERS);
        join(simulation);
        commit(simulation, "0b6c1c0e-5f0a-4d0e-9c53-7a1f6f1d2e3b", 4);
        for (retention_ms, is_said) in [(6 * HOUR_MS, true), (2 * DAY_MS, false)] {
            let verdict = plan(simulation, retention_ms).await;
            assert_outcome(&verdict, Outcome::Applied);
            assert_eq!(
                verdict.warning_kinds.contains(&WarningKind::ThrowawayMargin),
                is_said
            );
        }
    });
}

#[test]
fn a_job_blocks_until_it_is_seen_to_commit() {
    play(Membership::None, 4 * DAY_MS + 2 * HOUR_MS, async |simulation| {
        declare(simulation, days(5)).await;
        commit(simulation, "billing", 4);
        settle(simulation).await;
        assert_ready(simulation, "SlowReader");
        commit(simulation, "billing", 5);
        simulation.wait(15).await;
        assert_eq!(simulation.retention_days(), Some(5), "{}", simulation.trace());
    });
}

#[test]
fn a_group_with_members_runs_for_ten_minutes_after_it_has_advanced() {
    play(
        Membership::Classic,
        4 * DAY_MS + 2 * HOUR_MS,
        async |simulation| {
            join(simulation);
            settle(simulation).await;
            assert_outcome(&simulation.plan(days(5)).await, Outcome::Refused);
            commit(simulation, "billing", 5);
            settle(simulation).await;
            assert_outcome(&simulation.plan(days(5)).await, Outcome::Applied);
            skip(simulation, 10 * MINUTE_MS).await;
            assert_outcome(&simulation.plan(days(5)).await, Outcome::Refused);
        },
    );
}

#[test]
fn a_gone_group_has_the_day_too_and_an_explicit_margin_holds_for_all() {
    play(
        Membership::Classic,
        4 * DAY_MS + 2 * HOUR_MS,
        async |simulation| {
            settle(simulation).await;
            simulation.world().remove_groups(&["billing".into()], true);
            declare(simulation, days(5)).await;
            assert_ready(simulation, "SlowReader");
            let headroom_s = Some(600);
            declare(
                simulation,
                Spec {
                    headroom_s,
                    ..days(5)
                },
            )
            .await;
            assert_ready(simulation, "Applied");
        },
    );
}

#[test]
fn a_clamp_and_the_lowest_safe_value_leave_a_stopped_group_a_day() {
    play(
        Membership::Classic,
        4 * DAY_MS + 2 * HOUR_MS,
        async |simulation| {
            let on_loss = Some(OnLoss::Clamp);
            declare(simulation, Spec { on_loss, ..days(2) }).await;
            assert_ready(simulation, "Clamped");
            let clamp_ms = setting(simulation, RETENTION_MS).unwrap();
            assert_eq!(clamp_ms / HOUR_MS, 5 * 24 + 1);

            let query = SurveyQuery {
                advice: true,
                ..SurveyQuery::default()
            };
            let page = simulation.manager().unwrap().storage.survey_page(&query).await;
            let lowest_ms = page.unwrap().unwrap().survey.topics[0].lowest_safe_ms.clone();
            assert_eq!(lowest_ms, Ok(5 * DAY_MS + 2 * HOUR_MS));
        },
    );
}

#[test]
fn a_lowering_by_another_client_is_set_back_for_a_stopped_group() {
    play(
        Membership::Classic,
        4 * DAY_MS + 2 * HOUR_MS,
        async |simulation| {
            declare(simulation, days(5)).await;
            simulation.world().alter(ORDERS, 5);
            settle(simulation).await;
            assert_eq!(simulation.retention_days(), Some(14));
        },
    );
}

#[test]
fn a_plan_calls_a_job_stopped_only_if_it_would_get_the_margin_of_a_day() {
    for (age_ms, state) in [(2 * MINUTE_MS, "no members"), (HOUR_MS, "stopped")] {
        play(Membership::None, age_ms, async |simulation| {
            assert_eq!(plan(simulation, MINUTE_MS).await.readers[0].state(), state);
            let verdict = plan(simulation, 2 * DAY_MS).await;
            assert_eq!(verdict.closest_reader.unwrap().is_stopped, state == "stopped");
        });
    }
}

/// What a command that watches says of this `retention.ms` while `billing` commits on each of `partitions` after 25 s,
/// and how often it has reported progress, which it does every ten seconds.
async fn watched_plan(simulation: &Simulation, retention_ms: i64, partitions: &[usize]) -> (Outcome, usize) {
    let command = simulation.command(ORDERS, days(14)).unwrap();
    let config = [(RETENTION_MS.to_owned(), retention_ms.to_string())];
    let (report, reports) = mpsc::channel();
    let watch = AdvanceWatch::new(move |progress| report.send(progress).unwrap());
    let commits = async {
        tokio::time::sleep(Duration::from_secs(25)).await;
        for partition in partitions {
            simulation
                .world()
                .commit(&["billing".into()], *partition, 5, true);
        }
    };
    let (verdict, ()) = tokio::join!(command.verdict_with(Some(config.into()), Some(&watch)), commits);
    (verdict.verdict, reports.try_iter().count())
}

#[test]
fn a_command_watches_a_reader_until_it_has_advanced_on_each_partition() {
    for membership in [Membership::None, Membership::Classic] {
        for (partitions, expected) in [
            (&[0, 1][..], (Outcome::Applied, 3)),
            (&[0], (Outcome::Refused, 7)),
            (&[], (Outcome::Refused, 7)),
        ] {
            play(membership, 24 * MINUTE_MS, async |simulation| {
                if membership == Membership::Classic {
                    join(simulation);
                }
                assert_eq!(watched_plan(simulation, 12 * HOUR_MS, partitions).await, expected);
            });
        }
    }
}

#[test]
fn a_command_does_not_watch_where_an_advance_would_not_decide() {
    for (membership, retention_ms, outcome) in [
        (Membership::None, 2 * DAY_MS, Outcome::Applied),
        (Membership::None, 10 * MINUTE_MS, Outcome::Refused),
        (Membership::Classic, 12 * HOUR_MS, Outcome::Refused),
    ] {
        play(membership, 24 * MINUTE_MS, async |simulation| {
            assert_eq!(watched_plan(simulation, retention_ms, &[]).await, (outcome, 0));
        });
    }
}

#[test]
fn a_command_applies_what_it_has_planned_by_a_watch() {
    play(Membership::None, 24 * MINUTE_MS, async |simulation| {
        simulation.kill();
        let command = simulation.command(ORDERS, days(1)).unwrap();
        let mut config = command.former.clone();
        config.insert(RETENTION_MS.to_owned(), (12 * HOUR_MS).to_string());
        let watch = AdvanceWatch::new(drop);
        let commits = async {
            tokio::time::sleep(Duration::from_secs(5)).await;
            commit(simulation, "billing", 5);
        };
        tokio::join!(command.verdict_with(Some(config.clone()), Some(&watch)), commits);
        command.change(config).await;
        assert_eq!(setting(simulation, RETENTION_MS), Some(12 * HOUR_MS));
    });
}

#[test]
fn where_nobody_will_watch_a_group_that_has_left_keeps_its_margin_at_the_end_of_the_log() {
    play(Membership::Classic, HOUR_MS, async |simulation| {
        simulation.kill();
        simulation.world().catch_up("billing", ORDERS);
        let verdict = plan(simulation, 6 * HOUR_MS).await;
        assert_outcome(&verdict, Outcome::Refused);
        for words in [
            "group billing has stopped",
            "at least retention.ms 23h",
            "readers.headroom",
        ] {
            assert!(verdict.message.contains(words), "{}", verdict.message);
        }
        assert_outcome(
            &plan(simulation, verdict.lowest_safe[0].value).await,
            Outcome::Applied,
        );

        let headroom_s = Some(600);
        for (spec, in_force_ms) in [
            (days(14), 14 * DAY_MS),
            (
                Spec {
                    headroom_s,
                    ..days(14)
                },
                6 * HOUR_MS,
            ),
        ] {
            let command = simulation.command(ORDERS, spec).unwrap();
            let mut config = command.former.clone();
            config.insert(RETENTION_MS.to_owned(), (6 * HOUR_MS).to_string());
            command.change(config).await;
            assert_eq!(setting(simulation, RETENTION_MS), Some(in_force_ms));
        }
        assert_outcome(&plan(simulation, 12 * HOUR_MS).await, Outcome::Applied);
    });
}

#[test]
fn the_end_of_the_log_is_safe_for_members_a_job_that_has_just_read_or_a_quiet_topic() {
    for (membership, has_member, age_ms, outcome) in [
        (Membership::Classic, true, HOUR_MS, Outcome::Applied),
        (Membership::None, false, MINUTE_MS, Outcome::Applied),
        (Membership::None, false, 8 * DAY_MS + HOUR_MS, Outcome::Applied),
        (Membership::Classic, false, 8 * DAY_MS + HOUR_MS, Outcome::Applied),
        (Membership::Classic, false, 8 * DAY_MS - HOUR_MS, Outcome::Refused),
    ] {
        play(membership, age_ms, async |simulation| {
            simulation.world().catch_up("billing", ORDERS);
            if has_member {
                join(simulation);
            }
            assert_outcome(&plan(simulation, 6 * HOUR_MS).await, outcome);
        });
    }
}

#[test]
fn a_job_that_has_had_nothing_to_read_for_a_while_may_come_back_only_tomorrow() {
    play(Membership::None, HOUR_MS, async |simulation| {
        simulation.world().catch_up("billing", ORDERS);
        let verdict = plan(simulation, 6 * HOUR_MS).await;
        assert_outcome(&verdict, Outcome::Refused);
        let opening = verdict.opening();
        for words in [
            "group billing may have stopped",
            "Choose at least retention.ms 23h",
        ] {
            assert!(opening.contains(words), "{opening}");
        }
        assert_outcome(&plan(simulation, 23 * HOUR_MS).await, Outcome::Applied);
    });
}

#[test]
fn a_manager_applies_what_a_command_may_not() {
    play(Membership::Classic, HOUR_MS, async |simulation| {
        simulation.world().catch_up("billing", ORDERS);
        settle(simulation).await;
        assert_outcome(&plan(simulation, 0).await, Outcome::Refused);
        assert_outcome(&simulation.plan(days(0)).await, Outcome::Applied);
    });
}
