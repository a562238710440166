//! `onLoss: Clamp` beside a lost record and an inherited limit, and what follows a clamp.
use tidemark_core::contract::EventKind;
use tidemark_core::contract::OnLoss;
use tidemark_core::settings::Overrides;
use tidemark_kafka::clamp_mark::{is_clamp, marked};
use tidemark_simulation::cluster::ORDERS;
use tidemark_simulation::log::{DAY_MS, RECORD_BYTES, RETENTION_BYTES, RETENTION_MS};
use tidemark_simulation::{Simulation, Spec};

use crate::ten_days::{HOUR_MS, assert_ready, commit, declare, fill, play, setting, settle, skip};

/// Its margin is that of a running reader, although `billing` stands still.
const DAY: Spec = Spec {
    headroom_s: Some(70),
    needs_reader: true,
    ..Spec::days(1)
};
const CLAMPED: Spec = Spec {
    on_loss: Some(OnLoss::Clamp),
    ..DAY
};

/// The limit in force is a clamp, just over twelve hours above this age of the reader's next record.
#[track_caller]
fn assert_clamped_to(simulation: &Simulation, age_ms: i64) {
    let in_force = setting(simulation, RETENTION_MS).unwrap();
    assert!(
        (age_ms + 12 * HOUR_MS..age_ms + 13 * HOUR_MS).contains(&in_force) && is_clamp(in_force),
        "{in_force} for {age_ms}\n{}",
        simulation.trace()
    );
}

fn lose_record(simulation: &mut Simulation) {
    simulation.kill();
    simulation.world().stored[ORDERS] = None;
    simulation.start();
}

async fn release(simulation: &Simulation) {
    simulation.delete(ORDERS);
    simulation.retain(ORDERS);
    settle(simulation).await;
    assert!(simulation.world().resources[ORDERS].is_none());
}

#[test]
fn a_clamp_holds_without_tidemark_for_as_long_as_its_status_says() {
    for (headroom_s, hours) in [(None, 12), (Some(20 * 3_600), 20)] {
        play(3, async |simulation| {
            declare(
                simulation,
                Spec {
                    headroom_s,
                    ..CLAMPED
                },
            )
            .await;
            // The next step is almost due.
            simulation.wait(480).await;
            let (_, message) = simulation.condition("RetentionApplied").unwrap();
            assert!(
                message.contains(&format!("keeps unread records for {hours}h,")),
                "{message}"
            );
            simulation.kill();
            simulation.wait(hours * 3_600).await;
            simulation.world().pass();
            assert!(simulation.log_start(0) <= 3, "{}", simulation.trace());
        });
    }
}

#[test]
fn a_clamp_whose_record_is_lost_goes_on_protecting() {
    play(3, async |simulation| {
        declare(simulation, CLAMPED).await;
        assert_ready(simulation, "Clamped");

        lose_record(simulation);
        settle(simulation).await;
        assert_ready(simulation, "Clamped");
        let changed = simulation.events(EventKind::TopicChanged).join("\n");
        assert!(changed.contains("the record of that is lost"), "{changed}");
        for hours in 1..=3 {
            skip(simulation, HOUR_MS).await;
            assert_clamped_to(simulation, 7 * DAY_MS + (12 + hours) * HOUR_MS);
        }

        // Where the clamp cannot go on, it does not stay as a limit.
        lose_record(simulation);
        declare(simulation, DAY).await;
        assert_ready(simulation, "SlowReader");
        assert_eq!(setting(simulation, RETENTION_MS), Some(-1));
        simulation.world().produce(0, 1, 0);
        commit(simulation, "billing", 11);
        settle(simulation).await;
        assert_eq!(setting(simulation, RETENTION_MS), Some(DAY_MS));
    });
}

#[test]
fn a_step_of_a_clamp_that_arrives_late_lifts_no_limit() {
    play(10, async |simulation| {
        let declared_ms = setting(simulation, RETENTION_MS).unwrap();
        simulation
            .world()
            .set(ORDERS, RETENTION_MS, declared_ms + DAY_MS + 7_357);
        settle(simulation).await;
        assert_eq!(setting(simulation, RETENTION_MS), Some(declared_ms));
        let changed = simulation.events(EventKind::TopicChanged).join("\n");
        assert!(!changed.contains("the record of that is lost"), "{changed}");
    });
}

#[test]
fn a_declared_limit_that_has_replaced_a_clamp_stays_beside_a_rival() {
    play(10, async |simulation| {
        for days in [20, 21] {
            simulation.world().alter(ORDERS, days);
            simulation.wait(20).await;
        }
        simulation.world().set(ORDERS, RETENTION_MS, marked(22 * DAY_MS));
        settle(simulation).await;
        assert_ready(simulation, "Conflict");
        assert_eq!(simulation.retention_days(), Some(30));
    });
}

#[test]
fn a_clamp_stays_below_an_inherited_limit() {
    Simulation::scene(async |simulation| {
        // The default is 90 days, and the records are 93.5 to 84.5 days old.
        simulation.world().create_topic(ORDERS, Overrides::new());
        fill(simulation, 83, 0);
        declare(simulation, CLAMPED).await;
        assert_ready(simulation, "Clamped");
        assert_eq!(setting(simulation, RETENTION_MS), None);

        commit(simulation, "billing", 7);
        settle(simulation).await;
        assert_clamped_to(simulation, 86 * DAY_MS + 12 * HOUR_MS);
        skip(simulation, 4 * DAY_MS).await;
        assert_eq!(setting(simulation, RETENTION_MS), None);

        commit(simulation, "billing", 9);
        skip(simulation, HOUR_MS / 4).await;
        assert_clamped_to(simulation, 88 * DAY_MS + 12 * HOUR_MS);
        release(simulation).await;
        assert_eq!(setting(simulation, RETENTION_MS), None);
    });
}

#[test]
fn the_limit_from_before_returns_when_the_topic_is_released() {
    play(0, async |simulation| {
        declare(simulation, CLAMPED).await;
        assert_ready(simulation, "Clamped");
        assert_clamped_to(simulation, 10 * DAY_MS + 12 * HOUR_MS);
        release(simulation).await;
        assert_eq!(simulation.retention_days(), Some(30));
    });
}

#[test]
fn the_limit_from_before_returns_when_no_reader_is_known() {
    play(0, async |simulation| {
        declare(simulation, CLAMPED).await;
        assert_clamped_to(simulation, 10 * DAY_MS + 12 * HOUR_MS);
        simulation.declare(CLAMPED);
        let readers =
            serde_json::json!({"onLoss": "Clamp", "whenNone": "Refuse", "ignored": [{"group": "billing"}]});
        simulation.world().resources[ORDERS]
            .as_mut()
            .unwrap()
            .topic
            .spec
            .readers = serde_json::from_value(readers).unwrap();
        settle(simulation).await;
        assert_ready(simulation, "NoReadersKnown");
        assert_eq!(simulation.retention_days(), Some(30));
    });
}

#[test]
fn the_limit_from_before_returns_while_the_topic_is_invalid_or_being_deleted() {
    for withdraw in [Simulation::spoil, Simulation::delete] {
        play(3, async |simulation| {
            let before = setting(simulation, RETENTION_MS);
            declare(simulation, CLAMPED).await;
            assert_ready(simulation, "Clamped");
            withdraw(simulation, ORDERS);
            simulation.wait(1_200).await;
            simulation.world().pass();
            assert_eq!(setting(simulation, RETENTION_MS), before);
            assert_eq!(simulation.log_start(0), 0);
        });
    }
}

#[test]
fn a_clamp_says_that_it_does_not_lower_a_size_limit() {
    play(3, async |simulation| {
        for retention_bytes in [None, Some(RECORD_BYTES)] {
            declare(
                simulation,
                Spec {
                    retention_bytes,
                    ..CLAMPED
                },
            )
            .await;
            assert_ready(simulation, "Clamped");
            assert_eq!(setting(simulation, RETENTION_BYTES), None);
            let (_, message) = simulation.condition("RetentionApplied").unwrap();
            assert_eq!(
                message.contains("retention.bytes stays as it is"),
                retention_bytes.is_some(),
                "{message}"
            );
        }
    });
}
