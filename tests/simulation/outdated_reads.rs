//! The topic changes between what Tidemark has read of it and a write that needs no check of the readers.
use std::time::Duration;

use tidemark_simulation::cluster::{BROKERS, Health, ORDERS};
use tidemark_simulation::{Fault, Moment, Simulation, Spec};

use crate::common::{LOWERED, UNTRIMMED, after_requests, commit, play};

const UNLIMITED: Spec = Spec::days(-1);
const TABLE: Spec = Spec {
    cleanup_policy: Some("compact"),
    ..UNLIMITED
};

/// Returns when a lowering is in force that cannot be verified, because only broker 1 responds.
async fn lower_and_freeze_two_brokers(simulation: &mut Simulation) {
    commit(simulation, "billing", 10);
    simulation.world().connect_to(1);
    simulation.declare(LOWERED);
    while simulation.retention_days() != Some(10) {
        after_requests(simulation, 1).await;
    }
    for broker in [2, 3] {
        simulation.world().cluster.set_health(broker, Health::Frozen);
    }
}

#[test]
fn a_repeated_rollback_overwrites_no_raise_while_no_broker_reports_the_limit() {
    for fault in [Fault::Refused, Fault::SlowConnection(Duration::from_secs(29))] {
        for requests in 1..40 {
            play(UNTRIMMED, async |simulation| {
                lower_and_freeze_two_brokers(simulation).await;
                simulation.wait(70).await;
                // The rollback is in force. The frozen brokers do not confirm it, so it will be repeated.
                assert_eq!(simulation.retention_days(), Some(50), "{}", simulation.trace());
                simulation.world().alter(ORDERS, 70);
                simulation.wait(70).await;
                after_requests(simulation, requests).await;
                simulation.world().network.next_read = Some(fault);
                simulation.wait(60).await;
                assert_eq!(
                    simulation.retention_days(),
                    Some(70),
                    "{requests}: {}",
                    simulation.trace()
                );
            });
        }
    }
}

#[test]
fn a_rollback_is_sent_although_the_only_broker_that_responds_is_slow() {
    play(UNTRIMMED, async |simulation| {
        lower_and_freeze_two_brokers(simulation).await;
        for _ in 0..100 {
            simulation.world().network.next_read = Some(Fault::SlowConnection(Duration::from_secs(4)));
            after_requests(simulation, 1).await;
        }
        assert_eq!(simulation.retention_days(), Some(50), "{}", simulation.trace());
    });
}

/// Returns when the write that ends the compaction of an empty table is on its way. It takes 10 s.
async fn uncompact_empty_table(simulation: &mut Simulation, spec: Spec) {
    simulation.declare(TABLE);
    simulation.wait(40).await;
    simulation.world().network.next_write = Some(Fault::Late(Duration::from_secs(10)));
    simulation.declare(spec);
    simulation.until(Moment::Write, Duration::from_secs(60)).await;
}

async fn produce_and_read(simulation: &Simulation) {
    simulation.world().produce(0, 10, 20);
    simulation.world().catch_up("billing", ORDERS);
    simulation.wait(60).await;
}

#[test]
fn a_table_that_gets_its_first_records_just_before_compaction_ends_stays_one() {
    for spec in [UNLIMITED, UNLIMITED.trimmed_after(5)] {
        Simulation::scene(async |simulation| {
            uncompact_empty_table(simulation, spec).await;
            produce_and_read(simulation).await;
            simulation.declare(LOWERED);
            simulation.wait(40).await;
            let (reason, _) = simulation.condition("Ready").unwrap();
            assert_eq!(reason, "CompactedData", "{}", simulation.trace());
            assert_eq!(simulation.log_start(0), 0);
        });
    }
}

#[test]
fn a_topic_that_is_empty_until_compaction_has_ended_is_no_table() {
    Simulation::scene(async |simulation| {
        uncompact_empty_table(simulation, UNLIMITED).await;
        simulation.wait(11).await;
        produce_and_read(simulation).await;
        simulation.declare(LOWERED);
        simulation.wait(40).await;
        assert_eq!(simulation.retention_days(), Some(10), "{}", simulation.trace());
    });
}

#[test]
fn a_former_table_stays_one_while_a_lagging_broker_reports_compaction() {
    for broker in BROKERS {
        play(TABLE, async |simulation| {
            commit(simulation, "billing", 10);
            simulation.world().cluster.set_health(broker, Health::Lagging);
            for headroom_s in [Some(0), Some(1)] {
                simulation.declare(Spec {
                    headroom_s,
                    ..UNLIMITED
                });
                simulation.wait(40).await;
            }
            simulation.world().cluster.set_health(broker, Health::Up);
            simulation.declare(LOWERED);
            simulation.wait(40).await;
            let (reason, _) = simulation.condition("Ready").unwrap();
            assert_eq!(reason, "CompactedData", "{}", simulation.trace());
        });
    }
}
