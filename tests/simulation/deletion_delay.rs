//! `spec.deletionDelay` on a Kafka cluster. The ledger fails a deletion within the delay or past a reader.
use tidemark_core::contract::EventKind;
use tidemark_core::storage::inspect::InspectStorage as _;
use tidemark_simulation::cluster::{ORDERS, PARTITIONS, TOPICS};
use tidemark_simulation::{Simulation, Spec};

use crate::common::commit;

const DELAY_S: u64 = 600;
/// Longer than all that follows a delay: the next request, and the minute without unread records.
const AFTERWARDS_S: u64 = 120;
const SPEC: Spec = Spec {
    deletion_delay_s: Some(DELAY_S as i64),
    ..Spec::days(50)
};

/// Plays a scene from when the Topic has gone. `billing` has read so many of ten records on each partition.
fn after_the_prune(position: i64, scene: impl AsyncFnOnce(&mut Simulation)) {
    Simulation::scene(async |simulation| {
        simulation.declare(SPEC);
        simulation.wait(1).await;
        (0..PARTITIONS).for_each(|partition| simulation.world().produce(partition, 10, 20));
        commit(simulation, "billing", position);
        simulation.wait(25).await;
        simulation.delete(ORDERS);
        simulation.wait(5).await;
        assert!(
            simulation.world().resources[ORDERS].is_none(),
            "the resource goes at once"
        );
        scene(simulation).await;
    });
}

fn has_records(simulation: &Simulation) -> bool {
    simulation.retention_days().is_some() && simulation.world().cluster.logs[ORDERS][0].end() == 10
}

fn is_pending(simulation: &Simulation) -> bool {
    let page = simulation.metrics();
    page.contains("tidemark_deletion_due_timestamp_seconds{")
}

#[test]
fn a_topic_outlasts_its_delay_a_restart_and_its_slowest_reader() {
    after_the_prune(3, async |simulation| {
        simulation.restart();
        simulation.wait(DELAY_S + AFTERWARDS_S).await;
        assert!(has_records(simulation) && is_pending(simulation));
        let refusals = simulation.events(EventKind::Refused);
        assert!(
            matches!(&refusals[..], [only] if only.contains("billing")),
            "{refusals:?}"
        );
        let storage = &simulation.manager().unwrap().storage;
        let shown = storage.topic(TOPICS[ORDERS]).await.unwrap().unwrap();
        assert_eq!(shown.pending.unwrap().verdict.readers_at_risk[0].name, "billing");
        let surveyed = storage.survey().await.unwrap().unwrap();
        assert!(shown.deletion_due_ms.is_some());
        assert_eq!(surveyed.survey.topics[0].deletion_due_ms, shown.deletion_due_ms);

        commit(simulation, "billing", 10);
        simulation.wait(AFTERWARDS_S).await;
        assert_eq!(simulation.events(EventKind::TopicDeleted).len(), 1);
        assert!(!has_records(simulation) && !is_pending(simulation));
        assert_eq!(simulation.world().stored[ORDERS], None);
    });
}

#[test]
fn a_topic_that_is_read_stays_for_its_delay() {
    after_the_prune(10, async |simulation| {
        simulation.wait(DELAY_S - 10).await;
        assert!(has_records(simulation));
        simulation.wait(AFTERWARDS_S).await;
        assert!(!has_records(simulation));
    });
}

#[test]
fn a_revert_takes_the_topic_back_for_good() {
    after_the_prune(10, async |simulation| {
        simulation.wait(DELAY_S / 2).await;
        simulation.declare(SPEC);
        simulation.wait(20).await;
        assert_eq!(simulation.condition("Ready").unwrap().0, "Applied");
        // As when its finalizer is removed, and nothing runs.
        simulation.world().resources[ORDERS] = None;
        simulation.restart();
        simulation.wait(DELAY_S + AFTERWARDS_S).await;
        assert!(has_records(simulation) && !is_pending(simulation));
    });
}

#[test]
fn a_lowering_by_others_is_set_back_meanwhile() {
    after_the_prune(3, async |simulation| {
        for is_restarted in [false, true] {
            simulation.world().alter(ORDERS, 1);
            if is_restarted {
                simulation.restart();
            }
            simulation.wait(30).await;
            assert_eq!(simulation.retention_days(), Some(50));
        }
    });
}

#[test]
fn a_topic_stays_without_its_record_and_in_the_mode_observe() {
    let mishaps: [fn(&mut Simulation); 2] = [
        |simulation| {
            simulation.world().stored[ORDERS] = None;
            simulation.restart();
        },
        |simulation| simulation.set_observes_only(true),
    ];
    for mishap in mishaps {
        after_the_prune(10, async |simulation| {
            mishap(simulation);
            simulation.wait(DELAY_S + AFTERWARDS_S).await;
            assert!(has_records(simulation) && !is_pending(simulation));
        });
    }
}

#[test]
fn another_topic_of_the_name_is_not_deleted() {
    after_the_prune(10, async |simulation| {
        simulation.kill();
        simulation.world().replace_topic(ORDERS);
        (0..PARTITIONS).for_each(|partition| simulation.world().produce(partition, 10, 20));
        commit(simulation, "billing", 10);
        simulation.start();
        simulation.wait(30).await;
        assert!(!is_pending(simulation));
        simulation.wait(DELAY_S + AFTERWARDS_S).await;
        assert!(has_records(simulation));
    });
}

#[test]
fn a_clock_that_jumps_ahead_ends_no_delay() {
    after_the_prune(10, async |simulation| {
        simulation.world().set_clock_ahead(86_400_000);
        simulation.wait(AFTERWARDS_S).await;
        simulation.restart();
        simulation.world().set_clock_ahead(86_400_000);
        simulation.wait(AFTERWARDS_S).await;
        assert!(has_records(simulation));
    });
}
