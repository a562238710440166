//! Histories that a search has found, written out because seeds change with the model.
use std::time::Duration;

use tidemark_core::contract::EventKind;
use tidemark_simulation::cluster::{Health, ORDERS};
use tidemark_simulation::log::{DAY_MS, RETENTION_BYTES};
use tidemark_simulation::{Fault, Moment, Simulation, Spec};

use crate::common::{
    LOWERED, TRIMMED, UNTRIMMED, after_requests, commit, play, replace_topic, spoil_next_write,
};
use crate::ten_days::setting;

#[test]
fn positions_are_stored_while_a_change_is_pending() {
    play(TRIMMED, async |simulation| {
        simulation.declare(LOWERED.trimmed_after(5));
        commit(simulation, "audit", 6);
        // Each poll finds that something has moved, and so has the change checked again.
        for _ in 0..6 {
            simulation.world().produce(0, 1, 0);
            simulation.wait(10).await;
        }
        simulation.kill();
        simulation.world().remove_groups(&["audit".into()], true);
        commit(simulation, "billing", 8);
        simulation.start();
        simulation.wait(40).await;
        assert_eq!([0, 1].map(|partition| simulation.log_start(partition)), [6, 6]);
    });
}

#[test]
fn the_last_commit_of_a_group_is_stored_before_it_expires() {
    play(TRIMMED, async |simulation| {
        commit(simulation, "audit", 4);
        simulation.wait(30).await;
        commit(simulation, "billing", 8);
        simulation.wait(55).await;
        simulation.kill();
        simulation.world().remove_groups(&["billing".into()], true);
        simulation.start();
        simulation.wait(30).await;
        simulation.world().purge(0, 6);
        commit(simulation, "audit", 9);
        simulation.wait(40).await;
        assert_eq!([0, 1].map(|partition| simulation.log_start(partition)), [8, 8]);
    });
}

#[test]
fn an_expired_group_stops_counting_with_its_next_record() {
    play(TRIMMED, async |simulation| {
        commit(simulation, "audit", 10);
        simulation.world().purge(0, 10);
        simulation.wait(30).await;
        simulation.world().remove_groups(&["billing".into()], true);
        simulation.wait(20).await;
        simulation.world().produce(0, 3, 20);
        simulation.world().catch_up("audit", ORDERS);
        simulation.wait(30).await;
        assert_eq!([0, 1].map(|partition| simulation.log_start(partition)), [13, 4]);
    });
}

#[test]
fn a_reset_and_a_purge_at_any_moment_of_a_poll_are_reported() {
    for requests in 1..20 {
        play(UNTRIMMED, async |simulation| {
            after_requests(simulation, requests).await;
            simulation.world().commit(&["billing".into()], 0, 1, false);
            simulation.world().purge(0, 3);
            simulation.wait(40).await;
            let lost = simulation.events(EventKind::RecordsLost);
            assert!(
                matches!(&lost[..], [only] if only.contains("2 unread records (1-2)")),
                "{requests}: {lost:?}"
            );
        });
    }
}

#[test]
fn the_deletion_of_a_topic_that_was_let_go_is_not_reported() {
    play(UNTRIMMED, async |simulation| {
        simulation.delete(ORDERS);
        simulation.wait(20).await;
        simulation.set_observes_only(true);
        simulation.wait(20).await;
        assert!(simulation.world().resources[ORDERS].is_none());
        simulation.world().delete_topic(ORDERS);
        simulation.set_observes_only(false);
        simulation.declare(UNTRIMMED);
        simulation.wait(30).await;
        assert_eq!(simulation.events(EventKind::RecordsLost), [""; 0]);
    });
}

#[test]
fn a_trim_just_after_a_purge_is_not_late() {
    play(TRIMMED, async |simulation| {
        simulation.wait(8).await;
        simulation.world().purge(0, 10);
        simulation.world().produce(0, 5, 20);
        simulation.world().catch_up("billing", ORDERS);
        simulation.wait(30).await;
        assert_eq!(simulation.log_start(0), 15);
        assert_eq!(simulation.events(EventKind::RecordsLost), [""; 0]);
    });
}

#[test]
fn a_position_beyond_the_end_stays_unknown_until_another_offset_is_committed() {
    play(UNTRIMMED, async |simulation| {
        commit(simulation, "billing", 10);
        simulation.world().cut(0, 8, &["billing".into()]);
        simulation.declare(LOWERED);
        simulation.wait(20).await;
        for (records, reason) in [(2, "ReaderUnknown"), (1, "Applied")] {
            simulation.world().produce(0, records, 0);
            simulation.world().catch_up("billing", ORDERS);
            simulation.wait(30).await;
            assert_eq!(simulation.condition("Ready").unwrap().0, reason);
        }
    });
}

/// `billing` has not read a record that only the higher value keeps.
fn raise_to_60_days(simulation: &mut Simulation) {
    simulation.world().produce(0, 1, 65);
    simulation.world().commit(&["billing".into()], 0, 10, true);
    simulation.world().purge(0, 10);
    simulation.declare(Spec::days(60));
}

#[test]
fn a_raise_leaves_a_higher_value_that_is_set_before_it_is_sent() {
    let (mut requests, mut is_sent) = (0, false);
    while !is_sent {
        requests += 1;
        play(UNTRIMMED, async |simulation| {
            raise_to_60_days(simulation);
            // The fault is gone once a write has met it.
            simulation.world().network.next_write = Some(Fault::Refused);
            after_requests(simulation, requests).await;
            is_sent = simulation.world().network.next_write.take().is_none();
            simulation.world().alter(ORDERS, 70);
            simulation.wait(60).await;
            assert_eq!(simulation.retention_days(), Some(70), "{requests}");
        });
    }
}

#[test]
fn a_raise_that_waits_for_its_connection_is_decided_again() {
    play(UNTRIMMED, async |simulation| {
        raise_to_60_days(simulation);
        spoil_next_write(simulation, Fault::SlowConnection(Duration::from_secs(20))).await;
        simulation.world().alter(ORDERS, 70);
        simulation.wait(60).await;
        assert_eq!(simulation.retention_days(), Some(70));
    });
}

#[test]
fn a_rollback_leaves_a_higher_value_too() {
    for requests in 1..40 {
        play(UNTRIMMED, async |simulation| {
            commit(simulation, "billing", 10);
            simulation.declare(LOWERED);
            simulation.until(Moment::Write, Duration::from_secs(60)).await;
            commit(simulation, "billing", 4);
            simulation.world().network.next_write = Some(Fault::Refused);
            after_requests(simulation, requests).await;
            simulation.world().network.next_write = None;
            simulation.world().alter(ORDERS, 70);
            simulation.wait(30).await;
            assert_eq!(simulation.retention_days(), Some(70), "{requests}");
        });
    }
}

#[test]
fn a_pending_change_waits_while_its_topic_is_rejected() {
    play(UNTRIMMED, async |simulation| {
        simulation.declare(LOWERED);
        simulation.wait(20).await;
        // Trim must not go below `minAge`, so none of this edit is applied.
        simulation.declare(Spec {
            min_age_days: Some(30),
            ..LOWERED.trimmed_after(5)
        });
        simulation.wait(1).await;
        commit(simulation, "billing", 10);
        simulation.wait(60).await;
        assert_eq!(simulation.condition("Ready").unwrap().0, "Invalid");
        assert_eq!(simulation.retention_days(), Some(50));
    });
}

#[test]
fn a_clock_that_jumps_ahead_lifts_no_min_age() {
    let kept = Spec {
        min_age_days: Some(30),
        ..UNTRIMMED
    };
    for deletes in [false, true] {
        play(kept, async |simulation| {
            commit(simulation, "billing", 10);
            simulation.world().set_clock_ahead(15 * DAY_MS);
            match deletes {
                true => simulation.delete(ORDERS),
                false => simulation.declare(Spec {
                    retention_bytes: Some(200),
                    ..kept
                }),
            }
            simulation.wait(200).await;
            assert_eq!(simulation.condition("Ready").unwrap().0, "ClockInDoubt");
        });
    }
}

#[test]
fn a_purge_that_a_live_group_skips_at_any_moment_of_a_poll_is_reported() {
    for requests in 1..30 {
        play(UNTRIMMED, async |simulation| {
            simulation.world().produce(0, 20, 0);
            for offset in 5..9 {
                commit(simulation, "billing", offset);
                simulation.wait(10).await;
            }
            commit(simulation, "billing", 9);
            after_requests(simulation, requests).await;
            simulation.world().purge(0, 20);
            simulation.world().catch_up("billing", ORDERS);
            simulation.wait(40).await;
            let events =
                [EventKind::TopicChanged, EventKind::RecordsLost].map(|kind| simulation.events(kind));
            assert_eq!(events.concat().len(), 1, "{requests}: {events:?}");
        });
    }
}

#[test]
fn a_group_that_is_away_while_the_logs_are_unknown_keeps_its_losses() {
    play(UNTRIMMED, async |simulation| {
        // Broker 3 leads nothing of the topic, and misses the election.
        simulation.world().connect_to(1);
        simulation.world().cluster.set_health(3, Health::Lagging);
        simulation.world().cluster.elect_leader(0.into());
        simulation.world().purge(0, 8);
        simulation.world().remove_groups(&["billing".into()], false);
        simulation.wait(20).await;
        simulation.world().cluster.set_health(3, Health::Up);
        commit(simulation, "billing", 10);
        simulation.wait(30).await;
        let passed = simulation.events(EventKind::TopicChanged).concat();
        assert!(passed.contains("partition 0 offsets 4-7"), "{passed}");
    });
}

#[test]
fn new_records_at_offsets_that_were_read_get_their_own_margin() {
    let spec = Spec {
        headroom_s: Some(60),
        ..TRIMMED
    };
    // A clean election keeps the ten records, and costs trim no time.
    for (end, first_start) in [(6, 6), (10, 10)] {
        play(spec, async |simulation| {
            commit(simulation, "billing", 10);
            simulation.wait(55).await;
            simulation.world().cut(0, end, &["billing".into()]);
            simulation.world().produce(0, 12 - end as usize, 20);
            simulation.world().catch_up("billing", ORDERS);
            simulation.wait(50).await;
            assert_eq!(simulation.log_start(0), first_start);
            simulation.wait(60).await;
            assert_eq!(simulation.log_start(0), 12);
        });
    }
}

#[test]
fn a_trim_that_a_deposed_leader_has_confirmed_does_not_go_to_a_new_topic() {
    for requests in 1..40 {
        play(TRIMMED, async |simulation| {
            commit(simulation, "billing", 10);
            after_requests(simulation, requests).await;
            // Broker 2 goes on to answer for partition 1 of the former topic.
            simulation.world().cluster.set_health(2, Health::CutOff);
            replace_topic(simulation);
            simulation.wait(30).await;
            assert_eq!(simulation.log_start(1), 0, "{requests}");
        });
    }
}

#[test]
fn a_round_of_trim_is_put_off_by_a_lowering_that_another_client_overwrites() {
    for requests in 1..40 {
        play(TRIMMED, async |simulation| {
            // Under 35 days, only the records that trim is about to delete keep the two unread ones.
            simulation.world().produce(0, 2, 40);
            commit(simulation, "billing", 10);
            after_requests(simulation, requests).await;
            simulation.declare(Spec {
                retention_days: 45,
                ..TRIMMED
            });
            simulation.until(Moment::Write, Duration::from_secs(11)).await;
            simulation.world().alter(ORDERS, 35);
            simulation.wait(30).await;
        });
    }
}

#[test]
fn a_size_limit_is_checked_against_the_log_that_a_pass_has_left() {
    for requests in 1..30 {
        play(
            Spec {
                segment_s: Some(1),
                ..Spec::days(18)
            },
            async |simulation| {
                simulation.world().produce(0, 2, 20);
                simulation.world().produce(0, 1, 0);
                simulation.declare(Spec {
                    segment_s: Some(1),
                    retention_bytes: Some(1_000),
                    ..Spec::days(18)
                });
                after_requests(simulation, requests).await;
                simulation.world().pass();
                simulation.wait(30).await;
            },
        );
    }
}

#[test]
fn a_clock_that_is_ahead_for_a_moment_of_a_check_lifts_no_min_age() {
    let kept = Spec {
        min_age_days: Some(30),
        ..UNTRIMMED
    };
    for requests in 1..60 {
        play(kept, async |simulation| {
            commit(simulation, "billing", 10);
            simulation.wait(20).await;
            simulation.declare(Spec {
                retention_bytes: Some(200),
                ..kept
            });
            after_requests(simulation, requests).await;
            simulation.world().set_clock_ahead(15 * DAY_MS);
            after_requests(simulation, 1).await;
            simulation.world().set_clock_ahead(0);
            simulation.wait(40).await;
            assert_eq!(simulation.events(EventKind::Resumed), [""; 0]);
            assert_ne!(simulation.condition("Ready").unwrap().0, "Reconciled");
        });
    }
}

#[test]
fn a_cut_below_a_group_that_has_vanished_holds_trim_at_the_log_start() {
    play(TRIMMED, async |simulation| {
        commit(simulation, "audit", 4);
        commit(simulation, "billing", 8);
        simulation.wait(120).await;
        simulation.world().remove_groups(&["billing".into()], true);
        simulation.wait(30).await;
        simulation.world().cut(0, 5, &["audit".into()]);
        simulation.wait(30).await;
        simulation.world().produce(0, 7, 20);
        simulation.world().catch_up("audit", ORDERS);
        simulation.wait(120).await;
        assert_eq!((simulation.log_start(0), simulation.log_start(1)), (4, 8));
    });
}

#[test]
fn a_late_trim_is_reported_after_a_second_recreation() {
    play(TRIMMED, async |simulation| {
        commit(simulation, "billing", 9);
        spoil_next_write(simulation, Fault::Late(Duration::from_secs(65))).await;
        replace_topic(simulation);
        (0..2).for_each(|partition| simulation.world().purge(partition, 10));
        simulation.wait(55).await;
        replace_topic(simulation);
        simulation.wait(60).await;
        assert_eq!(simulation.log_start(0).max(simulation.log_start(1)), 9);
    });
}

#[test]
fn a_blocked_limit_that_came_into_force_while_no_process_ran_is_set_back() {
    play(UNTRIMMED, async |simulation| {
        simulation.declare(Spec {
            retention_bytes: Some(200),
            ..UNTRIMMED
        });
        simulation.wait(30).await;
        simulation.kill();
        simulation.world().set(ORDERS, RETENTION_BYTES, 200);
        simulation.start();
        simulation.wait(30).await;
        assert_eq!(simulation.events(EventKind::LoweredBehindReader).len(), 1);
        assert_eq!(simulation.condition("Ready").unwrap().0, "SlowReader");
    });
}

#[test]
fn one_failed_read_leaves_no_size_limit_of_another_client_in_force() {
    for requests in 1..50 {
        play(UNTRIMMED, async |simulation| {
            simulation.world().set(ORDERS, RETENTION_BYTES, 200);
            after_requests(simulation, requests).await;
            simulation.world().network.next_read = Some(Fault::Refused);
            simulation.wait(40).await;
            assert_eq!(setting(simulation, RETENTION_BYTES), None, "{requests}");
        });
    }
}

#[test]
fn a_broker_that_dies_while_the_others_start_makes_no_topic_look_deleted() {
    for requests in 1..40 {
        play(UNTRIMMED, async |simulation| {
            let set_health = |broker, health| simulation.world().cluster.set_health(broker, health);
            set_health(1, Health::Down);
            set_health(2, Health::Down);
            simulation.delete(ORDERS);
            after_requests(simulation, requests).await;
            simulation.world().cluster.start_empty(30_000);
            simulation.wait(1).await;
            set_health(1, Health::Up);
            set_health(3, Health::Down);
            simulation.wait(60).await;
            assert!(simulation.world().resources[ORDERS].is_some());
        });
    }
}

#[test]
fn a_group_that_has_come_back_counts_at_the_log_start_where_it_has_not_begun_again() {
    play(TRIMMED, async |simulation| {
        simulation.world().membership = tidemark_simulation::Membership::Classic;
        commit(simulation, "audit", 4);
        commit(simulation, "billing", 8);
        simulation.wait(60).await;
        simulation.world().remove_groups(&["billing".into()], true);
        simulation.wait(20).await;
        simulation.world().commit(&["billing".into()], 1, 8, true);
        simulation.wait(60).await;
        simulation.world().remove_groups(&["billing".into()], true);
        commit(simulation, "audit", 10);
        simulation.wait(60).await;
        assert_eq!([0, 1].map(|partition| simulation.log_start(partition)), [4, 8]);
    });
}

#[test]
fn a_commit_of_the_last_record_read_is_doubted_if_only_that_record_was_cut_off() {
    let listed = |spec| Spec {
        commit_last_read: Some("billing"),
        ..spec
    };
    play(listed(UNTRIMMED), async |simulation| {
        simulation.world().last_read_group = Some("billing");
        commit(simulation, "billing", 10);
        simulation.world().cut(0, 9, &["billing".into()]);
        simulation.world().produce(0, 1, 20);
        simulation.declare(listed(LOWERED.trimmed_after(5)));
        simulation.wait(40).await;
        assert_eq!(simulation.retention_days(), Some(50));
        assert_eq!([0, 1].map(|partition| simulation.log_start(partition)), [0, 10]);
    });
}

#[test]
fn a_lowering_is_rolled_back_if_another_client_changes_the_policy_meanwhile() {
    play(UNTRIMMED, async |simulation| {
        commit(simulation, "billing", 10);
        simulation.declare(LOWERED);
        simulation.until(Moment::Write, Duration::from_secs(60)).await;
        commit(simulation, "billing", 4);
        simulation.world().set(ORDERS, "cleanup.policy", "compact");
        simulation.wait(30).await;
        assert_eq!(simulation.retention_days(), Some(50), "{}", simulation.trace());
    });
}

/// 1. The cluster has never had a transaction, and the last two records of a log are deleted unread.
/// 2. The next poll has read groups and logs when the brokers begin to list no topic.
/// 3. It finds no `__transaction_state` and no `__consumer_offsets`, as on a service that hides both and may have markers.
#[test]
fn brokers_that_start_during_a_poll_make_no_markers_of_lost_records() {
    for requests in 1..25 {
        play(UNTRIMMED, async |simulation| {
            commit(simulation, "billing", 8);
            simulation.wait(25).await;
            simulation.world().purge(0, 10);
            after_requests(simulation, requests).await;
            simulation.world().cluster.start_empty(300);
            simulation.wait(30).await;
            let lost = simulation.events(EventKind::RecordsLost);
            assert_eq!(lost.len(), 1, "{requests}: {}", simulation.trace());
        });
    }
}
