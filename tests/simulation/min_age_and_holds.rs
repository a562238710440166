//! What stays although no reader is behind.
use tidemark_core::contract::EventKind;
use tidemark_simulation::cluster::{ORDERS, PARTITIONS};
use tidemark_simulation::{Rule, Simulation, Spec};
use tidemark_testkit::random::{Random, is_long};

use crate::common::commit;

fn days(retention_days: i64) -> Spec {
    Spec {
        needs_reader: true,
        ..Spec::days(retention_days)
    }
}

/// Plays a scene under `whenNone: Refuse` in which each partition has ten records of 20 days, and no reader.
#[track_caller]
fn play(spec: Spec, min_age_days: Option<i64>, scene: impl AsyncFnOnce(&mut Simulation)) {
    Simulation::scene(async |simulation| {
        simulation.set_rule(Some(Rule {
            min_age_days,
            ..Rule::default()
        }));
        declare(simulation, spec).await;
        (0..PARTITIONS).for_each(|partition| simulation.world().produce(partition, 10, 20));
        simulation.wait(70).await;
        scene(simulation).await;
    });
}

async fn declare(simulation: &mut Simulation, spec: Spec) {
    simulation.declare(spec);
    simulation.wait(40).await;
}

async fn restart(simulation: &mut Simulation) {
    simulation.restart();
    simulation.wait(40).await;
}

#[track_caller]
fn assert_ready(simulation: &Simulation, reason: &str, words: &str) {
    let found = ["Ready", "RetentionApplied"].map(|kind| simulation.condition(kind).unwrap());
    assert!(
        found[0].0 == reason && found.iter().any(|one| one.1.contains(words)),
        "{found:?}"
    );
}

fn metric(simulation: &Simulation, name: &str) -> String {
    let page = simulation.metrics();
    let series = page.lines().find(|line| line.starts_with(name));
    series.unwrap().rsplit(' ').next().unwrap().to_owned()
}

#[test]
fn min_age_blocks_a_lowering_and_the_deletion_of_what_all_have_read() {
    play(days(50), Some(30), async |simulation| {
        commit(simulation, "billing", 10);
        declare(simulation, days(29)).await;
        assert_ready(simulation, "BelowMinAge", "below minAge 30d");
        assert_eq!(simulation.retention_days(), Some(50));
        declare(simulation, days(30)).await;
        assert_eq!(simulation.retention_days(), Some(30));
        declare(
            simulation,
            Spec {
                older_than_days: Some(5),
                ..days(30)
            },
        )
        .await;
        assert_ready(simulation, "Invalid", "at least minAge");
        declare(simulation, days(30)).await;
        simulation.delete(ORDERS);
        simulation.wait(200).await;
        assert_ready(simulation, "BelowMinAge", "younger than minAge 30d");
        assert_eq!(
            (simulation.retention_days(), simulation.log_start(0)),
            (Some(30), 0)
        );
    });
}

#[test]
fn records_that_are_older_than_min_age_may_be_deleted() {
    play(days(50), Some(10), async |simulation| {
        commit(simulation, "billing", 10);
        simulation.delete(ORDERS);
        simulation.wait(200).await;
        assert_eq!(simulation.retention_days(), None);
        assert_eq!(simulation.events(EventKind::DeletedOutside), [""; 0]);
    });
}

#[test]
fn a_limit_in_force_below_min_age_is_reported() {
    play(days(50), Some(30), async |simulation| {
        assert_eq!(metric(simulation, "tidemark_min_age_cut{"), "0.0");
        simulation.set_observes_only(true);
        simulation.world().alter(ORDERS, 25);
        simulation.wait(60).await;
        assert_eq!(metric(simulation, "tidemark_min_age_cut{"), "1.0");
        assert_eq!(simulation.events(EventKind::MinAgeCut).len(), 1);
    });
}

#[test]
fn a_look_does_not_end_a_block_for_want_of_a_reader() {
    play(days(365), None, async |simulation| {
        declare(simulation, days(1)).await;
        assert_ready(simulation, "NoReadersKnown", "");
        simulation.world().look("debug", ORDERS);
        simulation.wait(60).await;
        restart(simulation).await;
        assert_ready(simulation, "NoReadersKnown", "may not be a lasting reader");
        assert_eq!(simulation.retention_days(), Some(365));
        commit(simulation, "billing", 10);
        declare(
            simulation,
            Spec {
                required: Some("billing"),
                ..days(1)
            },
        )
        .await;
        assert_eq!(simulation.retention_days(), Some(1));
    });
}

#[test]
fn a_look_does_not_release_a_deletion() {
    play(days(365), None, async |simulation| {
        simulation.delete(ORDERS);
        simulation.wait(40).await;
        simulation.world().look("debug", ORDERS);
        simulation.wait(200).await;
        restart(simulation).await;
        simulation.wait(200).await;
        assert_ready(simulation, "NoReadersKnown", "");
        assert_eq!(simulation.retention_days(), Some(365));
    });
}

#[test]
fn a_lowering_that_deletes_nothing_stays_beside_a_throw_away_group() {
    play(days(50), None, async |simulation| {
        simulation.world().look("console-consumer-1", ORDERS);
        declare(simulation, days(21)).await;
        assert_eq!(simulation.events(EventKind::RolledBack), [""; 0]);
        assert_eq!(simulation.retention_days(), Some(21));
    });
}

#[test]
fn a_throw_away_group_starts_no_trim_and_holds_it_back() {
    play(
        Spec {
            older_than_days: Some(5),
            ..days(50)
        },
        None,
        async |simulation| {
            simulation
                .world()
                .look("c0ffee00-0000-4000-8000-000000004711", ORDERS);
            simulation.wait(60).await;
            assert_eq!(simulation.log_start(0), 0);
            commit(simulation, "c0ffee00-0000-4000-8000-000000004711", 4);
            commit(simulation, "billing", 10);
            simulation.wait(60).await;
            assert_eq!(simulation.log_start(0), 4);
        },
    );
}

#[test]
fn a_rescue_stays_until_its_reader_has_caught_up() {
    play(days(21), None, async |simulation| {
        commit(simulation, "billing", 4);
        simulation.wait(70).await;
        simulation.world().raise_by_hand(ORDERS, 40);
        simulation.wait(60).await;
        assert_ready(
            simulation,
            "RaiseKept",
            "write `retention.ms: 40d` under spec.config",
        );
        restart(simulation).await;
        assert_ready(simulation, "RaiseKept", "group billing would be close to a loss");
        assert_eq!(simulation.retention_days(), Some(40));
        commit(simulation, "billing", 10);
        simulation.wait(60).await;
        assert_eq!(simulation.retention_days(), Some(21));
        let trace = simulation.trace();
        assert!(trace.contains("sets back a change by another client"), "{trace}");
    });
}

#[test]
fn a_deletion_by_another_client_is_reported_with_no_reader_behind() {
    play(days(50), None, async |simulation| {
        commit(simulation, "billing", 10);
        simulation.wait(20).await;
        simulation.world().delete_topic(ORDERS);
        simulation.wait(60).await;
        assert_eq!(simulation.events(EventKind::DeletedOutside).len(), 1);
        assert_eq!(metric(simulation, "tidemark_topics_deleted_outside_total{"), "1");
    });
}

#[test]
fn a_loss_says_which_time_went_and_how_to_keep_the_rest() {
    play(days(50), None, async |simulation| {
        simulation.world().produce(0, 5, 10);
        commit(simulation, "billing", 4);
        simulation.wait(20).await;
        simulation.world().purge(0, 10);
        simulation.wait(30).await;
        let lost = simulation.events(EventKind::RecordsLost).join("\n");
        for words in [
            "between 20d",
            "and 10d",
            "auto.offset.reset=latest",
            "--group billing --topic orders:0",
        ] {
            assert!(lost.contains(words), "{lost}");
        }
    });
}

#[test]
fn trim_leaves_new_records_without_a_timestamp() {
    play(
        Spec {
            older_than_days: Some(5),
            ..days(50)
        },
        None,
        async |simulation| {
            commit(simulation, "billing", 10);
            simulation.wait(60).await;
            for partition in 0..PARTITIONS {
                simulation.world().produce_unstamped(partition, 5);
            }
            simulation.world().produce(0, 1, 0);
            commit(simulation, "billing", 15);
            simulation.wait(120).await;
            assert_eq!([0, 1].map(|partition| simulation.log_start(partition)), [10, 10]);
        },
    );
}

#[test]
fn no_history_of_edits_looks_and_raises_takes_what_was_meant_to_be_kept() {
    for seed in 0..if is_long() { 1_000 } else { 20 } {
        let mut random = Random::seeded(seed);
        play(
            days(50),
            random.pick(&[None, Some(15), Some(30)]),
            async |simulation| {
                simulation.world().note(format_args!("seed {seed}"));
                for _ in 0..15 {
                    let end = simulation.world().cluster.logs[ORDERS][0].end();
                    match random.below(8) {
                        0 | 1 => simulation.declare(Spec {
                            older_than_days: random.pick(&[None, None, Some(5), Some(15)]),
                            ..days(random.pick(&[18, 21, 21, 50]))
                        }),
                        2 => simulation.world().look("console-consumer-1", ORDERS),
                        3 => simulation.world().raise_by_hand(ORDERS, 70),
                        4 => commit(simulation, "billing", random.pick(&[end / 2, end])),
                        5 => restart(simulation).await,
                        6 if random.one_in(4) => simulation.delete(ORDERS),
                        _ => simulation.world().pass(),
                    }
                    simulation.wait(random.pick(&[11, 70])).await;
                }
            },
        );
    }
}
