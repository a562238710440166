//! A broker that has not heard the controller's news, and answers all the same.
use std::time::Duration;

use tidemark_core::contract::EventKind;
use tidemark_kafka::ClusterState;
use tidemark_simulation::cluster::{BROKERS, Health, ORDERS};
use tidemark_simulation::log::DAY_MS;
use tidemark_simulation::{Fault, Moment, Spec};

use crate::common::{LOWERED, TRIMMED, UNTRIMMED, after_requests, play};

#[test]
fn trim_does_not_believe_the_limit_of_a_broker_that_lags() {
    for broker in BROKERS {
        play(TRIMMED, async |simulation| {
            simulation.world().cluster.set_health(broker, Health::Lagging);
            // Under 18 days, only the first of these keeps retention from the others.
            simulation.world().produce(0, 1, 16);
            simulation.world().produce(0, 2, 20);
            simulation.world().alter(ORDERS, 18);
            simulation.world().commit(&["billing".into()], 0, 11, true);
            simulation.wait(60).await;
            let is_set_back = simulation.retention_days() == Some(50);
            assert!(is_set_back || simulation.log_start(0) < 11, "{broker}");
        });
    }
}

#[test]
fn trim_does_not_believe_the_policy_of_a_broker_that_lags() {
    for broker in BROKERS {
        play(UNTRIMMED, async |simulation| {
            simulation.kill();
            simulation.world().cluster.set_health(broker, Health::Lagging);
            simulation.world().set(ORDERS, "cleanup.policy", "compact,delete");
            simulation.command(ORDERS, TRIMMED).unwrap().trim().await;
            assert_eq!(simulation.log_start(0), 0, "{broker}");
        });
    }
}

#[test]
fn the_end_of_an_epoch_that_a_lagging_broker_has_reported_is_forgotten() {
    for (broker, elections) in BROKERS.into_iter().flat_map(|broker| [(broker, 1), (broker, 2)]) {
        play(UNTRIMMED, async |simulation| {
            simulation.world().cluster.set_health(broker, Health::Lagging);
            simulation.world().connect_to(broker % 3 + 1);
            simulation.world().cluster.elect_leader(0.into());
            simulation.world().produce(0, 2, 20);
            simulation.world().catch_up("billing", ORDERS);
            (0..elections).for_each(|_| simulation.world().cluster.elect_leader(0.into()));
            simulation.wait(30).await;
            simulation.world().cluster.set_health(broker, Health::Up);
            simulation.world().catch_up("billing", ORDERS);
            simulation.declare(LOWERED);
            simulation.wait(40).await;
            assert_eq!(simulation.retention_days(), Some(10), "{broker} {elections}");
        });
    }
}

#[test]
fn a_broker_that_leads_again_and_catches_up_amid_a_poll_reports_no_former_end() {
    for requests in 1..30 {
        play(UNTRIMMED, async |simulation| {
            let leader = simulation.world().cluster.acting_leader(0.into()).unwrap().leader;
            simulation.world().cluster.set_health(leader, Health::Lagging);
            simulation.world().connect_to(leader % 3 + 1);
            simulation.world().cluster.elect_leader(0.into());
            simulation.world().produce(0, 2, 20);
            simulation.world().catch_up("billing", ORDERS);
            (0..2).for_each(|_| simulation.world().cluster.elect_leader(0.into()));
            after_requests(simulation, requests).await;
            simulation.world().cluster.set_health(leader, Health::Up);
            simulation.declare(LOWERED);
            simulation.wait(60).await;
            assert_eq!(simulation.retention_days(), Some(10), "{requests}");
        });
    }
}

#[test]
fn a_broker_that_lags_does_not_make_a_lowering_look_like_a_raise() {
    for requests in 1..25 {
        play(Spec::days(30), async |simulation| {
            simulation.world().cluster.set_health(2, Health::CutOff);
            simulation.world().cluster.set_health(3, Health::Down);
            simulation.world().connect_to(1);
            simulation.declare(Spec::days(40));
            simulation.wait(15).await;
            simulation.world().alter(ORDERS, 70);
            simulation.declare(Spec::days(50));
            // Only the broker that still has 30 days answers.
            after_requests(simulation, requests).await;
            simulation.world().network.next_read = Some(Fault::Lost);
            simulation.wait(60).await;
        });
    }
}

#[test]
fn a_broker_that_lags_stops_neither_a_second_raise_nor_a_repair() {
    for broker in BROKERS {
        play(UNTRIMMED, async |simulation| {
            simulation.world().cluster.set_health(broker, Health::Lagging);
            for days in [60, 70] {
                simulation.declare(Spec::days(days));
                simulation.wait(40).await;
                assert_eq!(simulation.retention_days(), Some(days), "{broker}");
            }
            assert_eq!(simulation.events(EventKind::LoweredBehindReader), [""; 0]);
            simulation.world().alter(ORDERS, 8);
            simulation.wait(40).await;
            assert_eq!(simulation.retention_days(), Some(70), "{broker}");
        });
    }
}

#[test]
fn a_broker_that_lags_makes_no_raise_look_like_a_lowering() {
    for (broker, restarts) in BROKERS
        .into_iter()
        .flat_map(|broker| [(broker, false), (broker, true)])
    {
        play(UNTRIMMED, async |simulation| {
            simulation.world().cluster.set_health(broker, Health::Lagging);
            simulation.declare(Spec::days(60));
            simulation.wait(40).await;
            match restarts {
                true => simulation.restart(),
                false => simulation.world().alter(ORDERS, 70),
            }
            simulation.wait(60).await;
            assert_eq!(
                simulation.events(EventKind::LoweredBehindReader),
                [""; 0],
                "{broker} {restarts}"
            );
        });
    }
}

#[test]
fn the_end_of_an_epoch_in_an_earlier_topic_is_not_remembered() {
    for requests in 1..30 {
        play(UNTRIMMED, async |simulation| {
            simulation.world().cluster.elect_leader(0.into());
            simulation.world().produce(0, 15, 0);
            simulation.wait(20).await;
            simulation.world().cluster.set_health(2, Health::Lagging);
            simulation.world().connect_to(1);
            simulation.world().replace_topic(ORDERS);
            simulation.world().produce(0, 20, 20);
            simulation.world().catch_up("billing", ORDERS);
            simulation.world().cluster.elect_leader(0.into());
            simulation.wait(20).await;
            after_requests(simulation, requests).await;
            simulation.world().cluster.set_health(2, Health::Up);
            simulation.wait(40).await;
            simulation.declare(LOWERED);
            simulation.wait(40).await;
            assert_eq!(simulation.retention_days(), Some(10), "{requests}");
        });
    }
}

#[test]
fn a_leader_that_catches_up_amid_a_poll_reports_no_log_of_an_earlier_topic() {
    for requests in 1..30 {
        play(UNTRIMMED, async |simulation| {
            simulation.world().cluster.set_health(2, Health::Lagging);
            simulation.world().connect_to(1);
            simulation.world().replace_topic(ORDERS);
            simulation.kill();
            let (client, topics) = (simulation.client(), ["orders".into()].into());
            let catch_up = async {
                after_requests(simulation, requests).await;
                simulation.world().cluster.set_health(2, Health::Up);
            };
            let ((), state) = tokio::join!(catch_up, ClusterState::observe(&client, Some(&topics)));
            let logs = state.unwrap().logs_of(&"orders".into());
            assert!(
                logs.iter().all(|(_, log)| log.high_watermark == 0),
                "{requests}: {logs:?}"
            );
        });
    }
}

#[test]
fn a_leader_that_lags_hides_no_lowering_by_another_client() {
    // The topic is as it was created, or has had a raise.
    for (broker, days) in BROKERS
        .into_iter()
        .flat_map(|broker| [(broker, 50), (broker, 60)])
    {
        play(UNTRIMMED, async |simulation| {
            simulation.declare(Spec::days(days));
            simulation.wait(20).await;
            simulation.world().cluster.set_health(broker, Health::Lagging);
            simulation.world().alter(ORDERS, 8);
            simulation.wait(40).await;
            assert_eq!(simulation.retention_days(), Some(days), "{broker}");
        });
    }
}

#[test]
fn a_rollback_keeps_the_higher_value_that_a_lagging_broker_reports() {
    play(UNTRIMMED, async |simulation| {
        simulation.declare(Spec {
            retention_bytes: Some(1 << 30),
            ..Spec::days(70)
        });
        simulation.until(Moment::Write, Duration::from_secs(60)).await;
        after_requests(simulation, 1).await;
        assert_eq!(simulation.retention_days(), Some(70));
        simulation.manager().unwrap().freeze(Duration::from_secs(20));
        simulation.world().alter(ORDERS, 60);
        simulation.world().cluster.set_health(3, Health::Lagging);
        simulation.world().alter(ORDERS, 70);
        simulation.until(Moment::Write, Duration::from_secs(60)).await;
        simulation.wait(1).await;
        let limits = simulation.world().cluster.image.limits(ORDERS).unwrap();
        assert_eq!(limits.retention_ms, 60 * DAY_MS, "{}", simulation.trace());
        assert!(limits.retention_bytes > 1 << 30);
    });
}
