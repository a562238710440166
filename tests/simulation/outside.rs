//! Settings that other clients change, and records that they delete.
use tidemark_core::contract::{EventKind, ReaderKind};
use tidemark_core::survey::ReaderLoss;
use tidemark_kafka::EventFacts;
use tidemark_simulation::cluster::ORDERS;
use tidemark_simulation::log::{DAY_MS, RETENTION_BYTES, RETENTION_MS};
use tidemark_simulation::{Moment, Simulation, Spec};

use crate::ten_days::{
    HOUR_MS, MONTH, assert_ready, commit, declare, fill, metric, observe, play, setting, skip,
};

/// Another client sets a limit. Returns the topic's own value after the next polls.
async fn set(simulation: &Simulation, key: &str, value: i64) -> Option<i64> {
    simulation.world().set(ORDERS, key, value);
    simulation.wait(20).await;
    setting(simulation, key)
}

#[test]
fn making_a_blocked_change_by_hand_is_no_way_past_the_guard() {
    play(0, async |simulation| {
        declare(simulation, Spec::days(1)).await;
        assert_ready(simulation, "SlowReader");
        assert_eq!(set(simulation, RETENTION_MS, DAY_MS).await, Some(30 * DAY_MS));
        assert_ready(simulation, "SlowReader");
    });
}

#[test]
fn a_lowering_is_set_back_although_no_reader_is_behind() {
    play(10, async |simulation| {
        assert_eq!(set(simulation, RETENTION_MS, 1_000).await, Some(30 * DAY_MS));
    });
}

#[test]
fn a_key_that_is_not_declared_is_guarded_unless_the_topic_is_paused() {
    play(0, async |simulation| {
        for (theirs, in_force) in [(1, None), (1 << 30, Some(1 << 30))] {
            assert_eq!(set(simulation, RETENTION_BYTES, theirs).await, in_force);
            assert_eq!(observe(simulation).await.pending, None);
        }
        simulation.pause(ORDERS);
        simulation.wait(1).await;
        assert_eq!(set(simulation, RETENTION_BYTES, 1).await, Some(1));
        assert_eq!(observe(simulation).await.pending, None);
    });
}

#[test]
fn after_the_third_flip_limits_are_only_raised() {
    play(0, async |simulation| {
        let month_ms = MONTH.retention_days * DAY_MS;
        for reason in ["Applied", "Applied", "Conflict"] {
            assert_eq!(set(simulation, RETENTION_MS, HOUR_MS).await, Some(month_ms));
            assert_ready(simulation, reason);
        }
        commit(simulation, "billing", 10);
        for (theirs, in_force) in [(2 * month_ms, 2 * month_ms), (month_ms / 2, month_ms)] {
            assert_eq!(set(simulation, RETENTION_MS, theirs).await, Some(in_force));
            assert_ready(simulation, "Conflict");
        }
    });
}

#[test]
fn every_loss_is_an_event_and_is_counted() {
    Simulation::scene(async |simulation| {
        simulation.kill();
        simulation.world().create_topic(ORDERS, MONTH.config());
        fill(simulation, 0, 3);
        simulation.declare(MONTH);
        simulation.start();
        // The first loss comes before the first poll of the managed topic.
        simulation.wait(1).await;
        for (log_start, events, lost) in [(5, 1, 2.0), (5, 1, 2.0), (8, 2, 5.0)] {
            simulation.world().purge(0, log_start);
            simulation.wait(21).await;
            let found = simulation.events(EventKind::RecordsLost);
            let counted = metric(simulation, "reader_lost_records_total");
            assert_eq!((found.len(), counted), (events, Some(lost)), "{found:?}");
        }
        let first = &simulation.events(EventKind::RecordsLost)[0];
        assert!(
            first.contains("group billing") && first.contains("(3-4)"),
            "{first}"
        );

        // The next record of the group is 2.5 days old, and its commits stand still.
        skip(simulation, 2 * DAY_MS).await;
        let expiry = simulation.events(EventKind::HeadroomLow);
        assert!(
            matches!(&expiry[..], [only] if only.contains("its offsets expire")),
            "{expiry:?}"
        );
        skip(simulation, 25 * DAY_MS + 12 * HOUR_MS - HOUR_MS / 2).await;
        let warnings = simulation.events(EventKind::HeadroomLow);
        let close = warnings
            .iter()
            .filter(|warning| warning.contains("may lose records"));
        assert_eq!(close.count(), 1, "{warnings:?}");
    });
}

#[test]
fn the_raise_that_is_advised_keeps_records_that_are_older_than_the_limit() {
    crate::common::play(crate::common::UNTRIMMED, async |simulation| {
        simulation.pause(ORDERS);
        simulation.wait(1).await;
        simulation.world().alter(ORDERS, 1);
        simulation.wait(30).await;
        // The unread records are just over 20 days old, and an outage takes three.
        let warnings = simulation.events(EventKind::HeadroomLow).concat();
        assert!(warnings.contains("(24d)"), "{warnings}");
    });
}

#[test]
fn a_pin_is_stored_before_it_is_sent() {
    play(0, async |simulation| {
        simulation.world().cluster.set_default_retention_bytes(1);
        simulation
            .until(Moment::Write, std::time::Duration::from_secs(60))
            .await;
        assert_eq!(setting(simulation, RETENTION_BYTES), None);
        let stored = simulation.world().stored[ORDERS].clone().unwrap();
        assert!(stored.owned_keys.contains(RETENTION_BYTES));
    });
}

#[test]
fn a_default_that_is_lowered_while_tidemark_is_down_is_pinned_and_reported_once() {
    play(0, async |simulation| {
        simulation.kill();
        simulation.world().cluster.set_default_retention_bytes(1);
        for _ in 0..2 {
            simulation.restart();
            simulation.wait(60).await;
            assert_eq!(
                setting(simulation, RETENTION_BYTES),
                Some(-1),
                "{}",
                simulation.trace()
            );
        }
        let events = simulation.events(EventKind::LoweredBehindReader);
        assert!(
            matches!(&events[..], [only] if only.contains("by a default of the cluster")),
            "{events:?}"
        );
    });
}

#[test]
fn the_ledger_rejects_a_loss_of_records_that_had_been_read_or_were_reported() {
    for (certain, is_deleted) in [(false, false), (true, false), (false, true)] {
        play(0, async |simulation| {
            commit(simulation, "billing", 4);
            simulation.wait(40).await;
            let world = &mut *simulation.world();
            world.purge(0, 6);
            if is_deleted {
                world.remove_groups(&["billing".into()], false);
            }
            let are_possible = [0..6, 4..6, 4..7, 5..6].map(|offsets| {
                let loss = ReaderLoss {
                    certain,
                    ..ReaderLoss::possible("orders", 0, (ReaderKind::Group, "billing"), offsets)
                };
                world
                    .judge(0, ORDERS, EventKind::RecordsLost, &EventFacts::Losses(vec![loss]))
                    .is_ok()
            });
            assert_eq!(are_possible, [false, true, false, false]);
        });
    }
}

#[test]
fn a_group_that_reads_to_the_end_and_is_deleted_between_two_polls_has_no_certain_loss() {
    play(0, async |simulation| {
        commit(simulation, "billing", 4);
        simulation.wait(10).await;
        commit(simulation, "billing", 10);
        simulation.world().remove_groups(&["billing".into()], false);
        simulation.wait(20).await;
        simulation.world().purge(0, 10);
        simulation.wait(20).await;
        let events = simulation.events(EventKind::RecordsLost);
        assert!(
            matches!(&events[..], [only] if only.contains("may not have read")),
            "{events:?}"
        );
    });
}

#[test]
fn the_loss_of_a_required_group_that_is_gone_is_counted_once() {
    play(4, async |simulation| {
        declare(
            simulation,
            Spec {
                required: Some("billing"),
                ..MONTH
            },
        )
        .await;
        simulation.world().remove_groups(&["billing".into()], true);
        simulation.wait(30).await;
        simulation.world().purge(0, 7);
        simulation.wait(30).await;
        let events = simulation.events(EventKind::RecordsLost);
        assert!(
            matches!(&events[..], [only] if only.contains("4-6") && !only.contains("in all")),
            "{events:?}"
        );
        assert_eq!(metric(simulation, "reader_lost_records_total"), Some(3.0));
    });
}

#[test]
fn during_a_conflict_a_table_loses_its_limit_but_not_its_compaction() {
    let spec = |days, policy| Spec {
        cleanup_policy: Some(policy),
        ..Spec::days(days)
    };
    for (declared, in_force) in [("delete", "compact,delete"), ("compact", "compact")] {
        Simulation::scene(async |simulation| {
            declare(simulation, spec(30, "compact,delete")).await;
            fill(simulation, 0, 0);
            for _ in 0..3 {
                set(simulation, RETENTION_MS, HOUR_MS).await;
            }
            declare(simulation, spec(40, declared)).await;
            assert_ready(simulation, "Conflict");
            assert_eq!(setting(simulation, RETENTION_MS), Some(40 * DAY_MS));
            let topic = simulation.world().cluster.image.topics[ORDERS].clone().unwrap();
            assert_eq!(topic.overrides["cleanup.policy"], in_force);
        });
    }
}

#[test]
fn a_lowering_while_no_process_ran_is_not_called_safe() {
    play(10, async |simulation| {
        simulation.kill();
        simulation.world().set(ORDERS, RETENTION_MS, 20 * DAY_MS);
        simulation.world().purge(0, 2);
        simulation.start();
        simulation.wait(20).await;
        let events = simulation.events(EventKind::TopicChanged);
        let says_so = |event: &String| event.contains("whether a reader has lost records by it is unknown");
        assert!(events.iter().any(says_so), "{events:?}");
    });
}
