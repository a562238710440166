//! An interrupted change: its response is lost, it cannot be verified or rolled back, or a broker dies.
use std::time::Duration;

use tidemark_core::contract::{EventKind, OnLoss};
use tidemark_simulation::cluster::{BROKERS, Health, ORDERS};
use tidemark_simulation::{Fault, Moment, Simulation, Spec};
use tidemark_testkit::random::is_long;

use crate::common::{after_requests, spoil_next_write};
use crate::ten_days::{assert_ready, commit, play, settle};

/// It takes the six records that `billing` has read.
const LOWERED: Spec = Spec::days(5);

async fn until_write(simulation: &Simulation) {
    simulation.until(Moment::Write, Duration::from_secs(60)).await;
}

/// The change has ended with this limit, and has left no note.
#[track_caller]
fn assert_ended(simulation: &Simulation, reason: &str, days: i64) {
    assert_ready(simulation, reason);
    assert_eq!(simulation.retention_days(), Some(days));
    assert_eq!(simulation.world().stored[ORDERS].as_ref().unwrap().note, None);
}

fn alterations(simulation: &Simulation) -> usize {
    simulation.trace().matches("sends Alter").count()
}

#[test]
fn a_response_that_timed_out_is_read_back() {
    play(6, async |simulation| {
        simulation.declare(LOWERED);
        spoil_next_write(simulation, Fault::ResponseLost).await;
        settle(simulation).await;
        assert_ended(simulation, "Applied", 5);
        assert_eq!(alterations(simulation), 1, "{}", simulation.trace());
    });
}

#[test]
fn only_a_lowering_is_rolled_back_unverified() {
    for (days, reason, in_force, writes) in [(5, "Progressing", 30, 2), (60, "Applied", 60, 1)] {
        play(6, async |simulation| {
            simulation.declare(Spec::days(days));
            until_write(simulation).await;
            // The read that follows the write fails, and so does that of the verification.
            for _ in 0..2 {
                simulation.world().network.next_read = Some(Fault::Refused);
                after_requests(simulation, 1).await;
            }
            simulation.wait(1).await;
            assert_ended(simulation, reason, in_force);
            assert_eq!(alterations(simulation), writes);
        });
    }
}

#[test]
fn an_accepted_loss_is_reported_with_a_topic_that_is_deleted_before_the_verification() {
    play(2, async |simulation| {
        simulation.declare(Spec {
            on_loss: Some(OnLoss::Allow),
            ..LOWERED
        });
        while simulation.retention_days() != Some(5) {
            after_requests(simulation, 1).await;
        }
        simulation.world().purge(0, 6);
        simulation.world().delete_topic(ORDERS);
        settle(simulation).await;
        let lost = simulation.events(EventKind::RecordsLost).concat();
        assert!(
            lost.contains("8 records that were unread by group billing"),
            "{}",
            simulation.trace()
        );
        assert_ended(simulation, "Applied", 5);
    });
}

#[test]
fn a_rollback_waits_for_the_cluster() {
    play(6, async |simulation| {
        simulation.declare(LOWERED);
        until_write(simulation).await;
        commit(simulation, "billing", 0);
        for fault in [Fault::Refused, Fault::Lost, Fault::Refused] {
            simulation.world().network.next_write = Some(fault);
            until_write(simulation).await;
            assert_eq!(simulation.retention_days(), Some(5));
        }
        settle(simulation).await;
        assert_ended(simulation, "SlowReader", 30);
    });
}

/// Broker 1 leads the log, and the others coordinate the groups.
/// Outside the long run they take turns at the requests.
#[test]
fn a_broker_that_dies_at_any_request_of_a_lowering_costs_no_reader_a_record() {
    let step = if is_long() { 1 } else { BROKERS.len() as u64 };
    for broker in BROKERS {
        let (mut requests, mut is_over) = (1 + broker as u64 % step, false);
        while !is_over {
            play(6, async |simulation| {
                simulation.declare(LOWERED);
                after_requests(simulation, requests).await;
                is_over = simulation.events(EventKind::Applied).concat().contains("→ 5d");
                assert!(requests < 200, "{}", simulation.trace());
                for (health, seconds) in [(Health::Down, 15), (Health::Up, 45)] {
                    simulation.world().cluster.set_health(broker, health);
                    simulation.wait(seconds).await;
                    simulation.world().pass();
                }
                assert_ended(simulation, "Applied", 5);
                let start = simulation.log_start(0);
                assert!(
                    (1..=6).contains(&start),
                    "broker {broker}, request {requests}: {start}"
                );
            });
            requests += step;
        }
    }
}
