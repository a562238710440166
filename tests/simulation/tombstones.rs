//! A group that stands still on a compacted topic is warned before it can miss a deletion.
use tidemark_core::contract::EventKind;
use tidemark_simulation::{Simulation, Spec};

use crate::ten_days::{HOUR_MS, commit, declare, fill, settle, skip};

/// It keeps tombstones for a day.
const TABLE: Spec = Spec {
    cleanup_policy: Some("compact"),
    ..Spec::days(-1)
};

fn warnings(simulation: &Simulation) -> Vec<String> {
    let mut events = simulation.events(EventKind::HeadroomLow);
    events.retain(|event| event.contains("may miss the deletion of a key"));
    events
}

/// On every broker, offset 1 is in a closed segment and offset 9 in the active one.
#[test]
fn only_a_group_that_knows_keys_and_stands_before_a_closed_segment_is_warned_and_only_once() {
    Simulation::scene(async |simulation| {
        declare(simulation, TABLE).await;
        fill(simulation, 0, 1);
        for (group, offset) in [("unbegun", 0), ("nightly", 9), ("done", 10)] {
            commit(simulation, group, offset);
        }
        settle(simulation).await;
        skip(simulation, 22 * HOUR_MS).await;
        assert_eq!(
            warnings(simulation),
            [""; 0],
            "the table is old, and its readers are new"
        );
        for _ in 0..2 {
            skip(simulation, 3 * HOUR_MS / 2).await;
            let warnings = warnings(simulation);
            assert!(
                matches!(&warnings[..], [only] if only.contains("group billing") && only.contains("at the earliest")),
                "{warnings:?}"
            );
        }
    });
}

#[test]
fn the_time_of_a_group_in_the_active_segment_begins_when_that_closes() {
    Simulation::scene(async |simulation| {
        declare(simulation, TABLE).await;
        fill(simulation, 0, 9);
        settle(simulation).await;
        skip(simulation, 48 * HOUR_MS).await;
        simulation.world().produce(0, 5, 0);
        skip(simulation, 22 * HOUR_MS).await;
        assert_eq!(warnings(simulation), [""; 0]);
        skip(simulation, 3 * HOUR_MS / 2).await;
        assert_eq!(warnings(simulation).len(), 1);
    });
}

#[test]
fn a_topic_that_is_not_compacted_has_no_such_warning() {
    Simulation::scene(async |simulation| {
        declare(simulation, Spec::days(-1)).await;
        fill(simulation, 0, 1);
        settle(simulation).await;
        skip(simulation, 25 * HOUR_MS).await;
        assert_eq!(warnings(simulation), [""; 0]);
    });
}
