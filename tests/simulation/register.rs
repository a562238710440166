//! A manager deletes nothing before it has read the register, and goes on with that read afterwards.
use tidemark_simulation::log::{DAY_MS, RETENTION_MS};
use tidemark_simulation::{Simulation, Spec};

use crate::ten_days::{TRIMMED_MONTH, assert_ready, declare, play, setting, settle};

fn lose_register(simulation: &Simulation, for_ms: i64) {
    let mut world = simulation.world();
    assert!(world.register.exists);
    world.register.offline_until_ms = world.now_ms() + for_ms;
}

#[test]
fn a_manager_that_starts_without_the_register_only_raises() {
    play(10, async |simulation| {
        lose_register(simulation, 300_000);
        simulation.restart();
        declare(simulation, Spec::days(40)).await;
        assert_eq!(setting(simulation, RETENTION_MS), Some(40 * DAY_MS));
        declare(simulation, TRIMMED_MONTH).await;
        settle(simulation).await;
        assert_ready(simulation, "ReadersIncomplete");
        assert_eq!(
            (setting(simulation, RETENTION_MS), simulation.log_start(0)),
            (Some(40 * DAY_MS), 0)
        );
        simulation.wait(200).await;
        assert_eq!(
            (setting(simulation, RETENTION_MS), simulation.log_start(0)),
            (Some(30 * DAY_MS), 6)
        );
    });
}

#[test]
fn a_broker_that_starts_and_lists_no_topic_does_not_show_that_there_is_no_register() {
    for starting_ms in [300, 1_500, 5_000, 12_000] {
        play(10, async |simulation| {
            lose_register(simulation, 300_000);
            simulation.restart();
            simulation.wait(5).await;
            simulation.world().cluster.start_empty(starting_ms);
            simulation.wait(starting_ms as u64 / 1_000 + 1).await;
            declare(simulation, Spec::days(20)).await;
            assert_eq!(
                setting(simulation, RETENTION_MS),
                Some(30 * DAY_MS),
                "{starting_ms}"
            );
        });
    }
}

#[test]
fn a_manager_that_has_read_it_goes_on_and_reports_the_failure() {
    play(10, async |simulation| {
        lose_register(simulation, 300_000);
        declare(simulation, Spec::days(20)).await;
        assert_ready(simulation, "Applied");
        let problems = simulation.manager().unwrap().storage.register_problems();
        assert!(problems[0].contains("its last whole read counts"), "{problems:?}");
        simulation.wait(300).await;
        assert_eq!(simulation.manager().unwrap().storage.register_problems(), [""; 0]);
    });
}

#[test]
fn an_entry_that_is_not_understood_blocks_its_topic_until_it_is_withdrawn() {
    play(10, async |simulation| {
        simulation.world().register.put(b"orders/later", Some(b"[]"));
        simulation.wait(11).await;
        declare(simulation, Spec::days(20)).await;
        assert_ready(simulation, "ReadersIncomplete");
        let (_, message) = simulation.condition("RetentionApplied").unwrap();
        assert!(
            message.contains("`tidemark withdraw --kafka HOST:PORT --topic orders --unreadable`"),
            "{message}"
        );
        simulation.world().register.put(b"orders/later", None);
        settle(simulation).await;
        assert_ready(simulation, "Applied");
    });
}
