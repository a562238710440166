//! Which readers count after a Topic is deleted, while its topic is still there.
use tidemark_core::contract::{EventKind, OnLoss};
use tidemark_simulation::cluster::ORDERS;
use tidemark_simulation::{Simulation, Spec};

use crate::common::{UNTRIMMED, play};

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
