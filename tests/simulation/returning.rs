//! Groups that the cluster forgets although they will read on.
use tidemark_core::contract::EventKind;
use tidemark_simulation::log::DAY_MS;
use tidemark_simulation::{Membership, Simulation, Spec};

use crate::ten_days::{assert_ready, commit, declare, play, settle, skip};

const LOWERED: Spec = Spec::days(3);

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

/// The last offset of a log looks like a marker if it is deleted while no Tidemark runs.
#[test]
fn a_group_that_expires_at_a_deleted_marker_counts_and_one_that_has_lost_all_its_records_does_not() {
    for (position, reason) in [(9, "SlowReader"), (8, "Applied")] {
        play(10, async |simulation| {
            commit(simulation, "export", position);
            settle(simulation).await;
            simulation.kill();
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
    const UUID: &str = "0b6c1c0e-5f0a-4d0e-9c53-7a1f6f1d2e3b";
    for (runs, reason) in [(2, "SlowReader"), (1, "Applied")] {
        play(10, async |simulation| {
            simulation.world().membership = Membership::Classic;
            for position in 1..=runs {
                simulation.world().cluster.tailed_by = Some(UUID);
                commit(simulation, UUID, position);
                settle(simulation).await;
                simulation.world().end_tail();
                settle(simulation).await;
            }
            simulation.restart();
            settle(simulation).await;
            simulation.world().remove_groups(&[UUID.into()], true);
            declare(simulation, LOWERED).await;
            assert_ready(simulation, reason);
        });
    }
}
