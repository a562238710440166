//! Groups that the cluster forgets although they will read on.
use tidemark_core::contract::EventKind;
use tidemark_core::storage::inspect::InspectStorage as _;
use tidemark_core::survey::{SurveyQuery, TopicSurvey};
use tidemark_simulation::log::DAY_MS;
use tidemark_simulation::{Membership, Simulation, Spec};

use crate::ten_days::{assert_ready, commit, declare, play, settle, skip};

const LOWERED: Spec = Spec::days(3);
const UUID: &str = "0b6c1c0e-5f0a-4d0e-9c53-7a1f6f1d2e3b";

/// The group with a UUID for a name runs once for each of these positions.
async fn run_and_stop(simulation: &Simulation, positions: impl Iterator<Item = i64>) {
    simulation.world().membership = Membership::Classic;
    for position in positions {
        simulation.world().cluster.tailed_by = Some(UUID);
        commit(simulation, UUID, position);
        settle(simulation).await;
        simulation.world().end_tail();
        settle(simulation).await;
    }
}

#[test]
fn a_service_that_crashes_before_its_first_commit_counts_and_a_throw_away_group_does_not() {
    for (group, reason) in [("shipping", "SlowReader"), ("console-consumer-1", "Applied")] {
        play(10, async |simulation| {
            simulation.world().cluster.tailed_by = Some(group);
            simulation.wait(11).await;
            simulation.world().end_tail();
            simulation.restart();
            simulation.declare(LOWERED);
            simulation.wait(15).await;
            assert_ready(simulation, reason);
        });
    }
}

#[test]
fn a_service_that_crashes_before_its_first_commit_keeps_its_day_when_it_joins_again() {
    // The oldest record has half a day left under this limit.
    const ELEVEN_DAYS: Spec = Spec {
        headroom_s: None,
        ..Spec::days(11)
    };
    for restarts in [false, true] {
        play(10, async |simulation| {
            simulation.world().cluster.tailed_by = Some("shipping");
            simulation.wait(11).await;
            simulation.world().end_tail();
            simulation.declare(ELEVEN_DAYS);
            simulation.wait(15).await;
            let (_, message) = simulation.condition("RetentionApplied").unwrap();
            assert!(
                message.contains("deleting it does not help") && !message.contains("Restore"),
                "{message}"
            );
            simulation.world().cluster.tailed_by = Some("shipping");
            if restarts {
                simulation.restart();
            }
            settle(simulation).await;
            assert_eq!(simulation.retention_days(), Some(30));
            commit(simulation, "shipping", 1);
            simulation.wait(15).await;
            assert_ready(simulation, "Applied");
        });
    }
}

/// The last offset of a log looks like a marker if a group reaches it and it is deleted while no Tidemark runs.
#[test]
fn a_group_that_expires_at_a_deleted_marker_counts_and_one_that_has_lost_all_its_records_does_not() {
    for (position, reason) in [(9, "SlowReader"), (7, "Applied")] {
        play(10, async |simulation| {
            simulation.world().allow_transactions();
            commit(simulation, "export", 3);
            settle(simulation).await;
            simulation.kill();
            commit(simulation, "export", position);
            simulation.world().purge(0, 10);
            simulation.start();
            settle(simulation).await;
            simulation.world().remove_groups(&["export".into()], true);
            settle(simulation).await;
            simulation.world().produce(0, 6, 5);
            commit(simulation, "billing", 16);
            declare(simulation, LOWERED).await;
            assert_ready(simulation, reason);
        });
    }
}

/// A lowering waits for `export`, which has expired at offset 1.
async fn wait_for_gone_group(simulation: &mut Simulation) {
    commit(simulation, "export", 1);
    settle(simulation).await;
    simulation.world().remove_groups(&["export".into()], true);
    declare(simulation, LOWERED).await;
    assert_ready(simulation, "SlowReader");
}

fn skips(simulation: &Simulation) -> Vec<String> {
    let mut events = simulation.events(EventKind::ReaderVanished);
    events.retain(|event| event.contains("may have skipped"));
    events
}

pub async fn surveyed(simulation: &Simulation) -> TopicSurvey {
    let query = SurveyQuery {
        advice: true,
        ..SurveyQuery::default()
    };
    let page = simulation.manager().unwrap().storage.survey_page(&query).await;
    page.unwrap().unwrap().survey.topics[0].clone()
}

#[test]
fn a_gone_group_that_joins_and_leaves_without_a_commit_keeps_its_position() {
    for restarts in [false, true] {
        play(10, async |simulation| {
            wait_for_gone_group(simulation).await;
            simulation.world().cluster.tailed_by = Some("export");
            settle(simulation).await;
            assert_ready(simulation, "SlowReader");
            simulation.world().end_tail();
            if restarts {
                simulation.restart();
            }
            settle(simulation).await;
            let topic = surveyed(simulation).await;
            let export = topic.readers.iter().find(|one| one.name == "export").unwrap();
            assert_eq!((export.positions[0].position, export.unread()), (Some(1), 9));
            let (_, message) = simulation.condition("RetentionApplied").unwrap();
            assert!(
                message.contains("Restore its offsets") && !message.contains("never committed"),
                "{message}"
            );
            // This limit deletes the first record that it has not read, and the next one only the record before.
            declare(simulation, Spec::days(9)).await;
            assert_ready(simulation, "SlowReader");
            declare(simulation, Spec::days(10)).await;
            assert_ready(simulation, "Applied");
        });
    }
}

#[test]
fn no_value_is_called_safe_while_changes_wait_for_skipped_records() {
    play(10, async |simulation| {
        wait_for_gone_group(simulation).await;
        commit(simulation, "export", 10);
        settle(simulation).await;
        let why = surveyed(simulation).await.lowest_safe_ms.unwrap_err().to_string();
        assert!(why.contains("may have skipped records from offset 1"), "{why}");
        let (_, message) = simulation.condition("RetentionApplied").unwrap();
        assert!(
            message.contains("may have skipped records")
                && message.contains(" orders,0,1")
                && !message.contains("catch up"),
            "{message}"
        );
        skip(simulation, DAY_MS).await;
        settle(simulation).await;
        assert!(surveyed(simulation).await.lowest_safe_ms.is_ok());
    });
}

#[test]
fn a_lowering_waits_a_day_for_what_a_gone_group_may_have_skipped() {
    for goes_back in [false, true] {
        play(10, async |simulation| {
            wait_for_gone_group(simulation).await;
            commit(simulation, "export", 10);
            settle(simulation).await;
            simulation.restart();
            settle(simulation).await;
            let (events, (_, message)) = (
                skips(simulation),
                simulation.condition("RetentionApplied").unwrap(),
            );
            assert!(
                matches!(&events[..], [only] if only.ends_with("--from-file: orders,0,1")),
                "{events:?}"
            );
            assert!(message.contains("may have skipped"), "{message}");
            assert_eq!(simulation.retention_days(), Some(30));
            if goes_back {
                commit(simulation, "export", 1);
                simulation.wait(11).await;
                commit(simulation, "export", 10);
            } else {
                skip(simulation, DAY_MS).await;
            }
            settle(simulation).await;
            assert_eq!(simulation.retention_days(), Some(3), "{}", simulation.trace());
        });
    }
}

#[test]
fn a_gone_group_may_have_skipped_records_although_the_log_grows_before_its_first_commit() {
    for (first_commit, days) in [(11, 30), (9, 3)] {
        play(10, async |simulation| {
            wait_for_gone_group(simulation).await;
            simulation.world().cluster.tailed_by = Some("export");
            simulation.world().produce(0, 5, 0);
            simulation.wait(45).await;
            commit(simulation, "export", first_commit);
            settle(simulation).await;
            assert_eq!(simulation.retention_days(), Some(days), "{}", simulation.trace());
        });
    }
}

#[test]
fn a_gone_group_may_have_skipped_records_of_a_partition_that_it_commits_later() {
    for membership in [Membership::None, Membership::Classic] {
        for (first_commit, days) in [(10, 30), (9, 3)] {
            play(10, async |simulation| {
                simulation.world().membership = membership;
                wait_for_gone_group(simulation).await;
                simulation.world().commit(&["export".into()], 1, 0, true);
                simulation.wait(21).await;
                simulation
                    .world()
                    .commit(&["export".into()], 0, first_commit, true);
                settle(simulation).await;
                assert_eq!(simulation.retention_days(), Some(days), "{}", simulation.trace());
            });
        }
    }
}

#[test]
fn a_gone_group_that_is_seen_to_read_its_records_has_skipped_nothing() {
    for first_commit in [1, 5] {
        play(10, async |simulation| {
            wait_for_gone_group(simulation).await;
            commit(simulation, "export", first_commit);
            simulation.wait(11).await;
            commit(simulation, "export", 10);
            settle(simulation).await;
            assert_eq!(
                (simulation.retention_days(), skips(simulation)),
                (Some(3), Vec::new())
            );
        });
    }
}

#[test]
fn a_group_that_is_named_by_a_uuid_outlasts_its_offsets_if_it_has_come_back() {
    for (runs, reason) in [(2, "SlowReader"), (1, "Applied")] {
        play(10, async |simulation| {
            run_and_stop(simulation, 1..=runs).await;
            simulation.restart();
            settle(simulation).await;
            simulation.world().remove_groups(&[UUID.into()], true);
            declare(simulation, LOWERED).await;
            assert_ready(simulation, reason);
        });
    }
}

#[test]
fn a_group_that_is_named_by_a_uuid_is_a_known_reader_if_it_has_come_back() {
    for (first, reason) in [(9, "Applied"), (10, "NoReadersKnown")] {
        play(10, async |simulation| {
            simulation.world().remove_groups(&["billing".into()], false);
            run_and_stop(simulation, first..=10).await;
            let storage = &simulation.manager().unwrap().storage;
            let survey = storage
                .survey_page(&SurveyQuery::default())
                .await
                .unwrap()
                .unwrap()
                .survey;
            let mut readers = survey.topics.iter().flat_map(|topic| &topic.readers);
            let group = readers.find(|reader| reader.name == UUID).unwrap();
            assert_eq!(group.is_lasting(), reason == "Applied");
            let spec = Spec {
                needs_reader: true,
                ignored: Some("billing"),
                ..LOWERED
            };
            assert_eq!(simulation.plan(spec).await.reason.to_string(), reason);
        });
    }
}
