//! A group comes or goes while a broker keeps the polls incomplete, or keeps them from storing.
use tidemark_core::contract::EventKind;
use tidemark_simulation::Simulation;
use tidemark_simulation::cluster::{Health, ORDERS, coordinator_of};

use crate::common::{LOWERED, TRIMMED, UNTRIMMED, commit, play};
use crate::ten_days::assert_ready;

/// Where the brokers do not report the end of an epoch, the incomplete poll is the only witness of the cut.
#[test]
fn a_truncated_commit_that_expires_during_incomplete_polls_holds_trim() {
    for has_epoch_ends in [true, false] {
        play(TRIMMED, async |simulation| {
            simulation.world().cluster.has_epoch_ends = has_epoch_ends;
            commit(simulation, "audit", 10);
            simulation.wait(60).await;
            simulation.world().cut(0, 6, &["audit".into()]);
            // Polls are incomplete until `billing` commits again.
            let stale_until_ms = simulation.world().now_ms() + 60_000;
            simulation
                .world()
                .cluster
                .elect_coordinator(coordinator_of("billing"), stale_until_ms);
            simulation.wait(21).await;

            simulation.world().produce(0, 6, 20);
            simulation.world().remove_groups(&["audit".into()], true);
            simulation.world().catch_up("billing", ORDERS);
            simulation.wait(40).await;
            assert!(simulation.log_start(0) <= 6, "{}", simulation.trace());
            assert_eq!(simulation.log_start(1), 10);
        });
    }
}

#[test]
fn a_group_does_not_vanish_with_the_purge_of_a_partition_that_it_has_not_begun() {
    play(UNTRIMMED, async |simulation| {
        simulation.world().membership = tidemark_simulation::Membership::Classic;
        // Polls are incomplete while the brokers disagree on a coordinator.
        simulation.world().cluster.set_health(1, Health::Lagging);
        simulation
            .world()
            .cluster
            .elect_coordinator(coordinator_of("billing"), 0);
        simulation.world().commit(&["audit".into()], 0, 4, true);
        simulation.wait(60).await;
        simulation.world().purge(1, 3);
        simulation.world().cluster.set_health(1, Health::Up);
        simulation.wait(30).await;
        assert_eq!(simulation.events(EventKind::ReaderVanished), [""; 0]);
        let lost = simulation.events(EventKind::RecordsLost).concat();
        assert!(lost.contains("group audit, partition 1"), "{lost}");
    });
}

#[test]
fn a_group_is_stored_although_changes_that_wait_for_a_broker_hold_the_lock_at_every_poll() {
    Simulation::scene(async |simulation| {
        simulation.declare(UNTRIMMED);
        simulation.wait(1).await;
        simulation.world().produce(0, 10, 20);
        // The brokers disagree on the limit before any poll has read it, so each attempt at a change waits for them.
        simulation.world().cluster.set_health(1, Health::Lagging);
        simulation.world().alter(ORDERS, 70);
        simulation.declare(LOWERED);
        simulation.world().commit(&["audit".into()], 0, 2, true);
        simulation.wait(70).await;
        simulation.world().remove_groups(&["audit".into()], true);
        simulation.wait(30).await;

        simulation.restart();
        simulation.world().cluster.set_health(1, Health::Up);
        simulation.wait(40).await;
        assert_ready(simulation, "SlowReader");
        assert_eq!(simulation.retention_days(), Some(70));
    });
}
