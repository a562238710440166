//! A fenced broker or a new coordinator answers with a former log end, topic or commit.
//!
//! At first broker 1 leads partition 0. Broker 2 leads partition 1 and coordinates `billing`.
use tidemark_core::contract::EventKind;
use tidemark_simulation::Simulation;
use tidemark_simulation::cluster::{Health, ORDERS, coordinator_of};

use crate::common::{UNTRIMMED, after_requests, commit, play, replace_topic};

/// A poll gets the list of brokers from the `live` one, and after so many requests its metadata from the `fenced` one.
async fn reconnect_amid_poll(simulation: &Simulation, requests: u64, live: i32, fenced: i32) {
    after_requests(simulation, requests).await;
    simulation.world().connect_to(fenced);
    simulation.wait(1).await;
    simulation.world().connect_to(live);
    simulation.wait(20).await;
}

#[test]
fn the_log_end_of_a_fenced_leader_beside_the_last_broker_puts_no_commit_in_doubt() {
    for requests in 1..8 {
        play(UNTRIMMED, async |simulation| {
            simulation.world().cluster.set_health(2, Health::Down);
            simulation.world().cluster.set_health(1, Health::CutOff);
            simulation.world().connect_to(3);
            simulation.world().produce(0, 2, 20);
            simulation.world().catch_up("billing", ORDERS);
            simulation.wait(20).await;
            reconnect_amid_poll(simulation, requests, 3, 1).await;
            simulation.world().purge(0, 12);
            simulation.wait(20).await;
            assert_eq!(simulation.events(EventKind::RecordsLost), [""; 0], "{requests}");
        });
    }
}

/// The fenced broker names the right leaders. Only its coordinators show that it is out of date.
#[test]
fn a_poll_in_which_groups_move_to_a_deposed_coordinator_reports_no_loss() {
    for requests in 1..8 {
        play(UNTRIMMED, async |simulation| {
            (0..2).for_each(|_| simulation.world().cluster.elect_leader(1.into()));
            simulation.world().cluster.set_health(2, Health::CutOff);
            simulation.world().cluster.set_health(3, Health::CutOff);
            simulation.world().connect_to(1);
            replace_topic(simulation);
            commit(simulation, "billing", 4);
            simulation.wait(40).await;
            simulation.world().events.clear();
            reconnect_amid_poll(simulation, requests, 1, 2).await;
            for kind in [EventKind::RecordsLost, EventKind::DeletedOutside] {
                assert_eq!(simulation.events(kind), [""; 0], "{requests}");
            }
        });
    }
}

/// `billing` had read the records. But a poll cannot tell a former commit from a reset, so the ledger allows the doubt.
#[track_caller]
fn assert_possible_loss(simulation: &Simulation) {
    let lost = simulation.events(EventKind::RecordsLost).concat();
    let words = "(offsets 4-7) were deleted that it may not have read";
    assert!(lost.contains(words), "{}", simulation.trace());
}

#[test]
fn an_expired_group_that_a_deposed_coordinator_shows_may_have_lost_records() {
    play(UNTRIMMED, async |simulation| {
        simulation.world().cluster.set_health(2, Health::CutOff);
        simulation.world().connect_to(1);
        commit(simulation, "billing", 8);
        simulation.wait(70).await;
        simulation.world().connect_to(2);
        simulation.world().remove_groups(&["billing".into()], true);
        simulation.world().purge(0, 8);
        // Both coordinators claim the group, and only some polls ask the deposed one.
        simulation.wait(200).await;
        simulation.world().cluster.set_health(2, Health::Up);
        simulation.wait(30).await;
        assert_possible_loss(simulation);
    });
}

#[test]
fn a_group_that_is_deleted_after_a_new_coordinator_has_shown_a_former_commit_may_have_lost_records() {
    play(UNTRIMMED, async |simulation| {
        simulation.world().commit(&["billing".into()], 0, 8, true);
        simulation.wait(20).await;
        let stale_until_ms = simulation.world().now_ms() + 60_000;
        simulation
            .world()
            .cluster
            .elect_coordinator(coordinator_of("billing"), stale_until_ms);
        simulation.wait(50).await;
        simulation.world().remove_groups(&["billing".into()], false);
        simulation.world().purge(0, 8);
        simulation.wait(30).await;
        assert_possible_loss(simulation);
    });
}
