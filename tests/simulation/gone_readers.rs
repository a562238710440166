//! A blocked change stays blocked while its reader is away, and goes in for each positive reason.
use tidemark_core::contract::{EventKind, OnLoss, ReadersPolicy};
use tidemark_core::retention::PositionState;
use tidemark_kafka::ClusterState;
use tidemark_simulation::cluster::{Health, ORDERS, TAIL};
use tidemark_simulation::hidden::{Copied, MIRROR};
use tidemark_simulation::history::crowd;
use tidemark_simulation::log::{DAY_MS, RETENTION_MS};
use tidemark_simulation::{Simulation, Spec};

use crate::ten_days::{MONTH, TRIMMED_MONTH, assert_ready, commit, declare, play, settle, skip};

const LOWERED: Spec = Spec::days(3);

const fn ignoring(reader: &'static str) -> Spec {
    Spec {
        ignored: Some(reader),
        ..LOWERED
    }
}

fn expire(simulation: &Simulation, group: &str) {
    simulation.world().remove_groups(&[group.into()], true);
}

/// After so many more days, the month's limit deletes offset 2.
async fn overtake(simulation: &Simulation, days: i64) {
    skip(simulation, days * DAY_MS).await;
    simulation.world().purge(0, 3);
}

#[track_caller]
fn assert_blocked_by_gone(simulation: &Simulation, reader: &str) {
    let (_, message) = simulation.condition("RetentionApplied").unwrap();
    let way_out = format!(
        "{reader} is gone and still counts: if it will not return, list it under spec.readers.ignored"
    );
    assert!(
        message.contains("gone, last seen 2027-") && message.contains(&way_out),
        "{message}"
    );
    assert!(!message.contains("Waiting helps"), "{message}");
    let warns = message.contains("Restore its offsets before you start it");
    assert_eq!(warns, reader.starts_with("group"), "{message}");
    assert_eq!(simulation.retention_days(), Some(30));
}

#[test]
fn an_expired_group_blocks_over_weeks_and_restarts_until_there_is_a_reason() {
    for way_out in ["read", "ignored", "accepted", "deleted", "overtaken"] {
        play(10, async |simulation| {
            commit(simulation, "slow", 2);
            declare(simulation, LOWERED).await;
            expire(simulation, "slow");
            skip(simulation, 14 * DAY_MS).await;
            simulation.restart();
            settle(simulation).await;
            assert_blocked_by_gone(simulation, "group slow");
            match way_out {
                "read" => {
                    commit(simulation, "slow", 3);
                    simulation.wait(11).await;
                    commit(simulation, "slow", 10);
                }
                "ignored" => simulation.declare(ignoring("slow")),
                "accepted" => simulation.declare(Spec {
                    on_loss: Some(OnLoss::Allow),
                    ..LOWERED
                }),
                "deleted" => {
                    simulation.wait(5).await;
                    commit(simulation, "slow", 2);
                    simulation.wait(11).await;
                    simulation.world().remove_groups(&["slow".into()], false);
                }
                _ => overtake(simulation, 8).await,
            }
            settle(simulation).await;
            assert_eq!(simulation.retention_days(), Some(3), "{way_out}");
        });
    }
}

#[test]
fn a_group_that_expires_while_tidemark_is_down_blocks_a_later_edit() {
    play(10, async |simulation| {
        commit(simulation, "slow", 2);
        settle(simulation).await;
        simulation.kill();
        expire(simulation, "slow");
        simulation.start();
        declare(simulation, LOWERED).await;
        assert_blocked_by_gone(simulation, "group slow");
    });
}

/// Like a job of Spark or Flink, it commits without members, so nothing shows that it has ended.
#[test]
fn a_job_that_had_read_everything_counts_although_it_expires_while_tidemark_is_down() {
    play(10, async |simulation| {
        commit(simulation, "monthly", 10);
        settle(simulation).await;
        let stored = simulation.world().stored[ORDERS].clone();
        skip(simulation, 2 * DAY_MS).await;
        simulation.restart();
        settle(simulation).await;
        assert_eq!(simulation.world().stored[ORDERS], stored, "one write is enough");
        simulation.kill();
        expire(simulation, "monthly");
        simulation.world().produce(0, 2, 5);
        commit(simulation, "billing", 12);
        simulation.start();
        declare(simulation, LOWERED).await;
        assert_ready(simulation, "SlowReader");
        assert_eq!(simulation.retention_days(), Some(30));
    });
}

#[test]
fn a_reader_is_stored_with_the_block_although_no_poll_has_seen_it() {
    play(10, async |simulation| {
        commit(simulation, "slow", 2);
        simulation.declare(LOWERED);
        simulation.wait(1).await;
        assert_ready(simulation, "SlowReader");
        simulation.kill();
        settle(simulation).await;
        expire(simulation, "slow");
        simulation.start();
        settle(simulation).await;
        assert_blocked_by_gone(simulation, "group slow");
    });
}

#[test]
fn a_check_counts_a_group_that_has_expired_since_the_last_poll() {
    play(2, async |simulation| {
        expire(simulation, "billing");
        simulation.declare(LOWERED);
        simulation.wait(1).await;
        assert_blocked_by_gone(simulation, "group billing");
    });
}

/// Broker 2 coordinates the other groups and leads the log, so polls show neither while it hangs.
#[test]
fn a_commit_that_comes_and_expires_during_incomplete_polls_counts() {
    for (former, restarts) in [(None, false), (Some(10), false), (None, true), (Some(10), true)] {
        play(10, async |simulation| {
            former.inspect(|offset| commit(simulation, "slow", *offset));
            settle(simulation).await;
            simulation.world().cluster.set_health(2, Health::Frozen);
            simulation.wait(1).await;
            commit(simulation, "slow", 2);
            simulation.wait(900).await;
            expire(simulation, "slow");
            if restarts {
                simulation.restart();
            }
            simulation.world().cluster.set_health(2, Health::Up);
            settle(simulation).await;
            declare(simulation, LOWERED).await;
            assert_blocked_by_gone(simulation, "group slow");
        });
    }
}

#[test]
fn a_group_that_expires_between_two_topics_counts_where_it_stopped() {
    for (former, position, restarts) in [(10, 2, false), (10, 2, true), (2, 10, false), (2, 10, true)] {
        play(10, async |simulation| {
            commit(simulation, "slow", former);
            settle(simulation).await;
            simulation.retain(ORDERS);
            simulation.delete(ORDERS);
            settle(simulation).await;
            assert!(simulation.world().resources[ORDERS].is_none());
            commit(simulation, "slow", position);
            skip(simulation, 7 * DAY_MS).await;
            expire(simulation, "slow");
            settle(simulation).await;
            if restarts {
                simulation.restart();
            }
            declare(simulation, LOWERED).await;
            simulation.restart();
            settle(simulation).await;
            match position {
                2 => assert_blocked_by_gone(simulation, "group slow"),
                _ => assert_eq!(simulation.retention_days(), Some(3)),
            }
        });
    }
}

/// The status of a Topic from a backup knows `slow` on partition 0, and the manager knows it only on partition 1.
#[test]
fn a_restored_topic_adds_its_positions_to_those_that_were_followed() {
    play(10, async |simulation| {
        simulation.retain(ORDERS);
        simulation.delete(ORDERS);
        settle(simulation).await;
        simulation.world().commit(&["slow".into()], 1, 0, false);
        commit(simulation, "late", 4);
        skip(simulation, 7 * DAY_MS).await;
        expire(simulation, "late");
        settle(simulation).await;

        let storage = &simulation.manager().unwrap().storage;
        let mut backup = storage.topics().get("orders").remembered().clone();
        backup
            .positions
            .retain(|one| one.group == "late" && one.partition == 0);
        (backup.positions[0].group, backup.positions[0].offset) = ("slow".to_owned(), 2);
        let mut state = ClusterState::observe(&simulation.client(), None).await.unwrap();
        storage.add_stored_readers(&mut state, "orders", &ReadersPolicy::default(), &backup);
        let readers = state.readers(&"orders".into());
        for (group, next) in [("slow", 2), ("late", 4)] {
            let reader = readers.iter().find(|one| *one.name == *group).expect(group);
            assert_eq!(reader.position(0).state, PositionState::Gone(next), "{group}");
        }
    });
}

/// The group stands at 8. An election keeps the log up to `kept`, and old records fill it again before any poll.
#[test]
fn an_expired_group_keeps_the_records_that_replace_what_it_had_read() {
    for (kept, is_down, expires_first) in [7, 8].into_iter().flat_map(|kept| {
        [(false, false), (false, true), (true, false), (true, true)].map(|(down, first)| (kept, down, first))
    }) {
        play(10, async |simulation| {
            simulation.world().commit(&["slow".into()], 0, 8, true);
            declare(simulation, TRIMMED_MONTH).await;
            if expires_first {
                expire(simulation, "slow");
            }
            settle(simulation).await;
            if is_down {
                simulation.kill();
            }
            simulation
                .world()
                .cut(0, kept, &["slow".into(), "billing".into()]);
            simulation.world().produce(0, 5, 9);
            commit(simulation, "billing", kept + 5);
            expire(simulation, "slow");
            simulation.start();
            settle(simulation).await;
            simulation.restart();
            skip(simulation, 7 * DAY_MS).await;
            settle(simulation).await;
            let start = if kept < 8 { 6 } else { 8 };
            assert_eq!(simulation.log_start(0), start, "{}", simulation.trace());
        });
    }
}

#[test]
fn a_deletion_waits_for_an_expired_group() {
    for deletion_delay_s in [None, Some(30)] {
        play(10, async |simulation| {
            commit(simulation, "slow", 2);
            declare(
                simulation,
                Spec {
                    deletion_delay_s,
                    ..MONTH
                },
            )
            .await;
            simulation.delete(ORDERS);
            settle(simulation).await;
            expire(simulation, "slow");
            simulation.restart();
            simulation.wait(300).await;
            assert_eq!(simulation.retention_days(), Some(30));
            overtake(simulation, 22).await;
            simulation.wait(300).await;
            assert_eq!(simulation.retention_days(), None);
            assert_eq!(simulation.events(EventKind::Released).len(), 1);
        });
    }
}

#[test]
fn a_purge_of_its_next_record_does_not_release_an_expired_group() {
    for (spec, is_down) in [(LOWERED, false), (LOWERED, true), (TRIMMED_MONTH, false)] {
        play(10, async |simulation| {
            commit(simulation, "slow", 2);
            declare(simulation, spec).await;
            expire(simulation, "slow");
            settle(simulation).await;
            if is_down {
                simulation.kill();
            }
            simulation.world().purge(0, 3);
            simulation.start();
            simulation.wait(300).await;
            assert_eq!(simulation.retention_days(), Some(30));
            assert_eq!(simulation.log_start(0), 3);
            assert_eq!(simulation.events(EventKind::Released), [""; 0]);
        });
    }
}

#[test]
fn a_clamp_follows_an_expired_group() {
    play(10, async |simulation| {
        commit(simulation, "slow", 2);
        let on_loss = Some(OnLoss::Clamp);
        declare(simulation, Spec { on_loss, ..LOWERED }).await;
        let clamped = simulation.retention_days().unwrap();
        expire(simulation, "slow");
        skip(simulation, 2 * DAY_MS).await;
        assert_ready(simulation, "Clamped");
        assert_eq!(simulation.retention_days(), Some(clamped + 2));
    });
}

#[test]
fn a_throw_away_group_ends_with_its_offsets() {
    play(10, async |simulation| {
        commit(simulation, "c0ffee00-0000-4000-8000-000000004711", 2);
        declare(simulation, LOWERED).await;
        assert_ready(simulation, "SlowReader");
        simulation
            .world()
            .remove_groups(&["c0ffee00-0000-4000-8000-000000004711".into()], false);
        settle(simulation).await;
        assert_eq!(
            simulation.events(EventKind::Released),
            [
                "orders: pending change released because group c0ffee00-0000-4000-8000-000000004711 went away without catching up"
            ]
        );
    });
}

#[test]
fn a_throw_away_group_that_goes_during_a_restart_takes_no_bounds_from_others() {
    play(2, async |simulation| {
        for partition in 0..2 {
            simulation
                .world()
                .commit(&crowd()[..499], partition, 10 - 10 * partition as i64, false);
        }
        commit(simulation, "c0ffee00-0000-4000-8000-000000004711", 10);
        let ignored = Some("tidemark-unremembered-groups");
        declare(
            simulation,
            Spec {
                ignored,
                ..TRIMMED_MONTH
            },
        )
        .await;
        assert_ne!(
            simulation.world().stored[ORDERS]
                .as_ref()
                .unwrap()
                .remembered
                .position_bounds,
            []
        );
        simulation.kill();
        simulation
            .world()
            .remove_groups(&["c0ffee00-0000-4000-8000-000000004711".into()], false);
        commit(simulation, "billing", 10);
        simulation.start();
        settle(simulation).await;
        assert_eq!(simulation.log_start(0), 6);
    });
}

#[test]
fn a_group_without_commits_that_has_blocked_counts_for_as_long_as_offsets_last() {
    for is_ignored in [false, true] {
        play(10, async |simulation| {
            simulation.world().cluster.tailed_by = Some("cache");
            declare(simulation, LOWERED).await;
            simulation.world().cluster.tailed_by = None;
            simulation.restart();
            simulation.wait(15).await;
            let (reason, message) = simulation.condition("RetentionApplied").unwrap();
            assert!(
                reason == "SlowReader" && message.contains("The group cache is gone and still counts"),
                "{message}"
            );
            if is_ignored {
                simulation.declare(ignoring("cache"));
            }
            simulation.wait(if is_ignored { 11 } else { 70 }).await;
            assert_eq!(simulation.retention_days(), Some(3));
        });
    }
}

#[test]
fn a_throw_away_group_without_commits_is_not_remembered_even_if_it_has_blocked_a_change() {
    for spec in [MONTH, LOWERED] {
        play(10, async |simulation| {
            simulation.world().cluster.tailed_by = Some(TAIL);
            declare(simulation, spec).await;
            simulation.world().cluster.tailed_by = None;
            simulation.declare(LOWERED);
            simulation.wait(11).await;
            assert_eq!(simulation.retention_days(), Some(3), "{spec:?}");
        });
    }
}

#[test]
fn a_group_without_commits_that_has_held_trim_counts_for_as_long_as_offsets_last() {
    play(10, async |simulation| {
        simulation.world().cluster.tailed_by = Some("cache");
        let headroom_s = Some(10);
        declare(
            simulation,
            Spec {
                headroom_s,
                ..TRIMMED_MONTH
            },
        )
        .await;
        simulation.world().cluster.tailed_by = None;
        simulation.wait(45).await;
        assert_eq!(simulation.log_start(0), 0);
        settle(simulation).await;
        assert_eq!(simulation.log_start(0), 6);
    });
}

#[test]
fn a_mirror_whose_syncs_become_hidden_goes_on_blocking() {
    play(10, async |simulation| {
        simulation.world().mirror(|_| Copied::Done);
        simulation.world().produce(0, 2, 9);
        commit(simulation, "billing", 12);
        declare(simulation, Spec::days(1)).await;
        simulation.world().hide_syncs();
        simulation.wait(25).await;
        assert_blocked_by_gone(simulation, "mirror dr");
        simulation.declare(ignoring(MIRROR));
        simulation.wait(11).await;
        assert_eq!(simulation.retention_days(), Some(3));
    });
}

#[test]
fn a_silent_mirror_is_released_by_retention_and_not_by_a_purge() {
    play(10, async |simulation| {
        simulation.world().mirror_long_ago();
        simulation.world().produce(0, 5, 9);
        commit(simulation, "billing", 15);
        skip(simulation, 8 * DAY_MS).await;
        declare(simulation, LOWERED).await;
        assert_ready(simulation, "SlowReader");
        simulation.kill();
        simulation.world().purge(0, 12);
        simulation.start();
        settle(simulation).await;
        assert_ready(simulation, "SlowReader");
        skip(simulation, 14 * DAY_MS).await;
        assert_ready(simulation, "SlowReader");
        simulation.world().expire_mirror();
        simulation.world().purge(0, 13);
        settle(simulation).await;
        assert_eq!(simulation.retention_days(), Some(3));
    });
}

#[test]
fn a_group_is_stored_only_while_it_has_stopped() {
    play(10, async |simulation| {
        let stored = || simulation.world().stored[ORDERS].clone().unwrap().remembered;
        let read_on = async |offset| {
            simulation.world().produce(0, 1, 0);
            commit(simulation, "billing", offset);
            simulation.wait(7).await;
        };
        read_on(11).await;
        read_on(12).await;
        let healthy = stored();
        assert!(!healthy.has_positions());
        for offset in 12..32 {
            read_on(offset).await;
            assert_eq!(stored(), healthy);
        }
        settle(simulation).await;
        assert!(stored().has_positions());
        commit(simulation, "billing", 32);
        simulation.wait(11).await;
        // Each write takes the ends of the logs along.
        let mut resumed = stored();
        resumed.logs.clone_from(&healthy.logs);
        assert_eq!(resumed, healthy);
    });
}

#[test]
fn a_lowering_by_others_that_takes_all_that_a_gone_group_had_left_is_set_back() {
    play(10, async |simulation| {
        commit(simulation, "slow", 8);
        settle(simulation).await;
        expire(simulation, "slow");
        settle(simulation).await;
        simulation.world().set(ORDERS, RETENTION_MS, DAY_MS);
        simulation.world().purge(0, 10);
        settle(simulation).await;
        let events = simulation.events(EventKind::LoweredBehindReader);
        let names_it = matches!(&events[..], [only] if only.contains("slow"));
        assert!(names_it, "{events:?}\n{}", simulation.trace());
        assert_eq!(simulation.retention_days(), Some(30));
    });
}
