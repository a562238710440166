//! Which readers count after a Topic is deleted, while its topic is still there.
use std::time::Duration;

use tidemark_core::contract::{EventKind, OnLoss};
use tidemark_simulation::cluster::ORDERS;
use tidemark_simulation::{Simulation, Spec};

use crate::common::{LOWERED, UNTRIMMED, play};
use crate::ten_days::assert_ready;

#[test]
fn a_required_group_is_the_reader_that_a_delayed_deletion_needs() {
    Simulation::scene(async |simulation| {
        simulation.declare(Spec {
            needs_reader: true,
            required: Some("billing"),
            on_loss: Some(OnLoss::Allow),
            deletion_delay_s: Some(30),
            ..UNTRIMMED
        });
        simulation.wait(1).await;
        simulation.world().produce(0, 10, 20);
        simulation.wait(20).await;
        simulation.delete(ORDERS);
        simulation.wait(200).await;
        let deleted = simulation.events(EventKind::TopicDeleted).concat();
        assert!(deleted.contains("group billing"), "{}", simulation.trace());
    });
}

#[test]
fn a_group_that_expires_while_no_topic_owns_its_records_loses_only_those_after_its_last_commit() {
    // Under trim, the first commit is stored.
    play(UNTRIMMED.trimmed_after(30), async |simulation| {
        simulation.retain(ORDERS);
        simulation.delete(ORDERS);
        simulation.wait(20).await;
        simulation.world().commit(&["billing".into()], 0, 8, true);
        simulation.wait(70).await;
        simulation.world().remove_groups(&["billing".into()], true);
        simulation.wait(20).await;
        simulation.declare(UNTRIMMED);
        simulation.wait(20).await;
        simulation.world().purge(0, 10);
        simulation.wait(30).await;
        let lost = simulation.events(EventKind::RecordsLost).concat();
        assert!(lost.contains("8-9)"), "{}", simulation.trace());
    });
}

/// 1. The deletion of a Topic is blocked.
/// 2. Another client replaces the topic, and a poll sees a group on the new one.
/// 3. The Topic goes, and leaves the new topic alone.
/// 4. The offsets expire before the next poll.
#[test]
fn a_group_on_a_topic_that_replaced_that_of_a_deleted_topic_counts_after_it_expires() {
    for (offset, reason) in [(4, "SlowReader"), (10, "Applied")] {
        play(UNTRIMMED, async |simulation| {
            simulation.delete(ORDERS);
            simulation.wait(5).await;
            simulation.world().replace_topic(ORDERS);
            simulation.world().produce(0, 10, 20);
            simulation.world().commit(&["audit".into()], 0, offset, true);
            while simulation.world().resources[ORDERS].is_some() {
                simulation.wait(1).await;
            }
            simulation.manager().unwrap().freeze(Duration::from_secs(70));
            simulation.wait(65).await;
            simulation.world().remove_groups(&["audit".into()], true);
            simulation.wait(30).await;
            simulation.declare(LOWERED);
            simulation.wait(30).await;
            assert_ready(simulation, reason);
        });
    }
}
