//! What Tidemark does and says under one fault at a time.
use std::sync::Arc;
use std::time::Duration;

use crate::common::{LOWERED, TRIMMED, UNTRIMMED, commit, play, replace_topic, spoil_next_write};

use tidemark_core::contract::{
    DeleteTopic, DeletionPolicy, DesiredTopic, EventKind, ReaderQuery, TrimPolicy,
};
use tidemark_core::storage::Storage;
use tidemark_core::storage::inspect::InspectStorage as _;
use tidemark_core::telemetry::manual_clock::ManualClock;
use tidemark_kafka::manage::ClusterStorage;
use tidemark_simulation::cluster::{BROKERS, Health, ORDERS, TOPICS, coordinator_of};
use tidemark_simulation::log::DAY_MS;
use tidemark_simulation::{Fault, Moment, Simulation, Spec};

fn has_all_readers(simulation: &Simulation) -> bool {
    let page = simulation.metrics();
    let mut lines = page.lines();
    let series = lines.find(|line| line.starts_with("tidemark_readers_complete{"));
    series.unwrap().ends_with(" 1")
}

fn desired(spec: Spec) -> DesiredTopic {
    DesiredTopic {
        config: spec.config(),
        trim: spec
            .older_than_days
            .map(|days| TrimPolicy::older_than(days * DAY_MS)),
        ..DesiredTopic::default()
    }
}

#[test]
fn a_rolling_restart_raises_no_alarm_and_repeats_no_warning() {
    play(TRIMMED, async |simulation| {
        let warnings = simulation.events(EventKind::HeadroomLow);
        assert_eq!(warnings.len(), 1, "that its offsets can expire");
        let mut incomplete_s = 0;
        for broker in BROKERS {
            for health in [Health::Down, Health::Lagging, Health::Up] {
                simulation.world().cluster.set_health(broker, health);
                let until_ms = simulation.world().now_ms() + 1_100;
                simulation.world().cluster.elect_coordinator(0, until_ms);
                for _ in 0..15 {
                    simulation.wait(1).await;
                    incomplete_s = if has_all_readers(simulation) {
                        0
                    } else {
                        incomplete_s + 1
                    };
                    // The alert waits for 15 minutes.
                    assert!(incomplete_s <= 45, "broker {broker} is {health:?}");
                    assert_eq!(simulation.condition("Ready").unwrap().0, "Applied");
                }
            }
        }
        assert_eq!(simulation.events(EventKind::HeadroomLow), warnings);
        for kind in [EventKind::RecordsLost, EventKind::ReaderVanished] {
            assert_eq!(simulation.events(kind), [""; 0]);
        }
        commit(simulation, "billing", 7);
        simulation.wait(30).await;
        assert_eq!(simulation.log_start(0), 7);
    });
}

#[test]
fn a_change_that_is_blocked_is_reported_once_through_a_rolling_restart() {
    play(UNTRIMMED, async |simulation| {
        simulation.declare(LOWERED);
        simulation.wait(20).await;
        for broker in BROKERS {
            for health in [Health::Down, Health::Lagging, Health::Up] {
                simulation.world().cluster.set_health(broker, health);
                simulation.world().cluster.elect_coordinator(0, 0);
                simulation.wait(65).await;
            }
        }
        assert_eq!(simulation.events(EventKind::Refused).len(), 1);
        assert_eq!(simulation.condition("RetentionApplied").unwrap().0, "SlowReader");
    });
}

#[test]
fn a_frozen_broker_shows_in_the_metrics_before_its_requests_time_out() {
    play(TRIMMED, async |simulation| {
        assert!(has_all_readers(simulation));
        simulation.world().cluster.set_health(3, Health::Frozen);
        simulation.wait(21).await;
        assert!(!has_all_readers(simulation));
        simulation.world().cluster.set_health(3, Health::Up);
        simulation.wait(21).await;
        assert!(has_all_readers(simulation));
    });
}

#[test]
fn while_readers_may_be_missing_nothing_is_trimmed_or_deleted() {
    play(UNTRIMMED, async |simulation| {
        commit(simulation, "billing", 10);
        simulation.world().cluster.set_health(1, Health::Lagging);
        simulation.world().cluster.elect_coordinator(0, 0);
        simulation.world().connect_to(2);
        simulation.declare(TRIMMED);
        simulation.wait(120).await;
        assert_eq!(simulation.condition("TrimActive").unwrap().0, "ReadersIncomplete");
        simulation.delete(ORDERS);
        simulation.wait(120).await;
        assert_eq!(simulation.condition("Ready").unwrap().0, "ReadersIncomplete");
        assert_eq!(
            (simulation.log_start(0), simulation.retention_days()),
            (0, Some(50))
        );
    });
}

#[test]
fn while_brokers_disagree_nothing_is_lowered_and_a_raise_goes_in() {
    play(UNTRIMMED, async |simulation| {
        commit(simulation, "billing", 10);
        simulation.world().cluster.set_health(1, Health::Lagging);
        simulation.world().cluster.elect_coordinator(0, 0);
        simulation.world().connect_to(2);
        simulation.declare(LOWERED);
        simulation.wait(60).await;
        assert_eq!(simulation.retention_days(), Some(50));
        assert_eq!(
            simulation.condition("RetentionApplied").unwrap().0,
            "ReadersIncomplete"
        );
        simulation.declare(Spec {
            retention_days: 60,
            ..UNTRIMMED
        });
        simulation.wait(20).await;
        assert_eq!(simulation.retention_days(), Some(60));
    });
}

#[test]
fn a_trim_that_waits_for_its_connection_expires() {
    play(TRIMMED, async |simulation| {
        simulation.world().commit(&["billing".into()], 0, 10, true);
        spoil_next_write(simulation, Fault::SlowConnection(Duration::from_secs(20))).await;
        replace_topic(simulation);
        simulation.wait(60).await;
        assert_eq!([0, 1].map(|partition| simulation.log_start(partition)), [0, 0]);
    });
}

#[test]
fn a_trim_that_arrives_at_a_new_topic_is_reported_as_a_loss() {
    play(TRIMMED, async |simulation| {
        simulation.world().commit(&["billing".into()], 0, 10, true);
        spoil_next_write(simulation, Fault::Late(Duration::from_secs(45))).await;
        replace_topic(simulation);
        simulation.wait(70).await;
        assert_eq!(simulation.log_start(0), 10);
        let lost = simulation.events(EventKind::RecordsLost).join("\n");
        assert!(
            lost.contains("partition 0: up to 10 records (offsets 0-9)"),
            "{lost}"
        );
    });
}

#[test]
fn a_lowering_that_arrives_after_it_was_withdrawn_is_not_blamed_on_others() {
    play(UNTRIMMED, async |simulation| {
        commit(simulation, "billing", 10);
        simulation.declare(LOWERED);
        spoil_next_write(simulation, Fault::Late(Duration::from_secs(65))).await;
        commit(simulation, "billing", 4);
        simulation.declare(UNTRIMMED);
        simulation.wait(90).await;
        assert_eq!(simulation.retention_days(), Some(50));
        let lowered = simulation.events(EventKind::LoweredBehindReader).join("\n");
        assert!(
            lowered.contains("a request of Tidemark that arrived late"),
            "{lowered}"
        );
    });
}

#[test]
fn observe_takes_an_interrupted_lowering_back_and_makes_no_other() {
    play(UNTRIMMED, async |simulation| {
        commit(simulation, "billing", 10);
        simulation.declare(LOWERED);
        spoil_next_write(simulation, Fault::ResponseLost).await;
        simulation.kill();
        assert_eq!(simulation.retention_days(), Some(10));
        commit(simulation, "billing", 4);
        simulation.set_observes_only(true);
        simulation.start();
        simulation.wait(30).await;
        assert_eq!(simulation.retention_days(), Some(50));
        commit(simulation, "billing", 10);
        simulation.wait(60).await;
        assert_eq!(simulation.retention_days(), Some(50));
    });
}

#[test]
fn a_storage_that_only_reads_sends_nothing_whatever_it_is_told() {
    play(UNTRIMMED, async |simulation| {
        commit(simulation, "billing", 10);
        simulation.kill();
        let clock = Arc::new(ManualClock::at(simulation.world().now_ms()));
        let storage = ClusterStorage::read_only(simulation.client(), None, Arc::<ManualClock>::clone(&clock));
        storage.set_manages(true);
        let deletion = DeleteTopic {
            policy: Some(DeletionPolicy::Delete),
            ..DeleteTopic::default()
        };
        let trace = simulation.trace();
        for retention_days in [60, 10, 50] {
            let _any = storage
                .apply(
                    TOPICS[ORDERS],
                    &desired(Spec {
                        retention_days,
                        ..TRIMMED
                    }),
                )
                .await;
            for _ in 0..3 {
                storage.poll().await.unwrap();
                clock.advance_ms(3_600_000);
            }
            let _any = storage.delete(TOPICS[ORDERS], &deletion).await;
        }
        assert_eq!(simulation.trace(), trace);
    });
}

#[test]
fn readers_and_plan_show_a_vanished_group_that_trim_waits_for() {
    play(TRIMMED, async |simulation| {
        commit(simulation, "audit", 10);
        simulation.wait(60).await;
        simulation.world().remove_groups(&["billing".into()], true);
        simulation.wait(30).await;
        assert_eq!(simulation.log_start(0), 4);
        let storage = &simulation.manager().unwrap().storage;
        let listed = storage.all_readers(ReaderQuery::default()).await.unwrap();
        let billing = listed.readers.iter().find(|reader| reader.name == "billing");
        assert_eq!(billing.map(|reader| reader.lag), Some(12), "{listed:?}");
        let owner = storage.topics().get(TOPICS[ORDERS]).owner().cloned();
        let wanted = DesiredTopic {
            owner,
            ..desired(TRIMMED)
        };
        let trim = Storage::plan(&**storage, TOPICS[ORDERS], &wanted)
            .await
            .unwrap()
            .trim
            .unwrap();
        assert_eq!(trim.slowest().unwrap().name, "billing", "{trim:?}");
        assert_eq!(trim.partitions[0].start_after, 4);
    });
}

#[test]
fn a_commit_whose_records_were_replaced_stays_in_doubt_when_it_expires() {
    play(TRIMMED, async |simulation| {
        simulation.world().commit(&["audit".into()], 0, 8, true);
        simulation.wait(11).await;
        simulation.world().cut(0, 5, &["audit".into()]);
        simulation.world().produce(0, 5, 20);
        simulation.wait(60).await;
        simulation.world().remove_groups(&["audit".into()], true);
        commit(simulation, "billing", 10);
        simulation.wait(40).await;
        assert_eq!(simulation.log_start(0), 4);
    });
}

#[test]
fn a_verdict_names_the_evidence_that_brokers_cannot_give() {
    for has_stable_reads in [true, false] {
        play(UNTRIMMED, async |simulation| {
            simulation.world().cluster.has_stable_reads = has_stable_reads;
            simulation.wait(10).await;
            let storage = &simulation.manager().unwrap().storage;
            let owner = storage.topics().get(TOPICS[ORDERS]).owner().cloned();
            let wanted = DesiredTopic {
                owner,
                ..desired(LOWERED)
            };
            let verdict = Storage::plan(&**storage, TOPICS[ORDERS], &wanted).await.unwrap();
            let is_named = verdict.not_checked.concat().contains("require_stable");
            assert_eq!(is_named, !has_stable_reads, "{verdict:?}");
        });
    }
}

#[test]
fn a_stale_position_hides_no_loss() {
    play(UNTRIMMED, async |simulation| {
        simulation.world().commit(&["billing".into()], 0, 10, true);
        simulation.world().commit(&["billing".into()], 0, 4, false);
        let until_ms = simulation.world().now_ms() + 32_000;
        simulation
            .world()
            .cluster
            .elect_coordinator(coordinator_of("billing"), until_ms);
        simulation.world().purge(0, 6);
        simulation.wait(60).await;
        let lost = simulation.events(EventKind::RecordsLost);
        assert!(
            lost.len() == 1 && lost[0].contains("2 unread records (4-5)"),
            "{lost:?}"
        );
    });
}

#[test]
fn a_topic_that_is_replaced_just_before_its_deletion_takes_no_record_untold() {
    play(UNTRIMMED, async |simulation| {
        replace_topic(simulation);
        simulation.delete(ORDERS);
        simulation.wait(30).await;
        let lost = simulation.events(EventKind::RecordsLost);
        assert!(
            lost.len() == 1 && lost[0].contains("up to 12 records"),
            "{lost:?}"
        );
    });
}

#[test]
fn a_clock_that_jumps_before_the_first_round_is_doubted() {
    play(TRIMMED, async |simulation| {
        simulation.kill();
        simulation.world().produce(0, 5, 0);
        commit(simulation, "billing", 10);
        simulation.world().commit(&["billing".into()], 0, 15, true);
        simulation.start();
        simulation.world().set_clock_ahead(10 * DAY_MS);
        simulation.wait(40).await;
        assert_eq!(simulation.condition("TrimActive").unwrap().0, "ClockInDoubt");
    });
}

#[test]
fn a_clock_that_comes_back_during_a_round_makes_no_record_old() {
    for requests in 1..30 {
        play(TRIMMED, async |simulation| {
            simulation.world().set_clock_ahead(10 * DAY_MS);
            simulation.world().produce(0, 5, 0);
            commit(simulation, "billing", 10);
            simulation.world().commit(&["billing".into()], 0, 15, true);
            simulation.wait(51 + requests * 2).await;
            for _ in 0..12 {
                // An election makes the round wait for a broker after it has read the time.
                simulation.world().set_clock_ahead(10 * DAY_MS);
                simulation.wait(10).await;
                simulation.world().cluster.elect_leader(0.into());
                simulation
                    .until(Moment::Requests(requests), Duration::from_secs(60))
                    .await;
                simulation.world().set_clock_ahead(0);
                simulation.manager().unwrap().storage.confirm_clock();
                simulation.wait(1).await;
            }
            assert!(simulation.log_start(0) <= 10, "after {requests} requests");
        });
    }
}
