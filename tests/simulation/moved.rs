//! The groups of a topic outlast the KafkaTopic that declares it.
use tidemark_core::contract::ReadersPolicy;
use tidemark_core::remembered::Remembered;
use tidemark_core::retention::PositionState;
use tidemark_kafka::ClusterState;
use tidemark_kafka::manage::Declarations;
use tidemark_simulation::Simulation;
use tidemark_simulation::cluster::ORDERS;

use crate::ten_days::{MONTH, commit, fill, settle};

/// Declares a KafkaTopic with this annotation, or none, and returns what is then to be stored on it.
async fn watch(simulation: &Simulation, annotation: Option<Remembered>) -> Option<Remembered> {
    let (storage, mut declarations) = (&simulation.manager().unwrap().storage, Declarations::default());
    if let Some(stored) = annotation {
        declarations
            .watched
            .entry("orders".to_owned())
            .or_default()
            .remembered = stored;
    }
    storage.declare(declarations);
    settle(simulation).await;
    storage.to_remember("orders")
}

#[test]
fn a_new_kafka_topic_takes_over_a_group_that_expired_before_or_during_the_move() {
    for (expires_first, restarts) in [(true, false), (true, true), (false, false), (false, true)] {
        Simulation::scene(async |simulation| {
            simulation.world().create_topic(ORDERS, MONTH.config());
            fill(simulation, 0, 10);
            commit(simulation, "slow", 2);
            let stored = watch(simulation, Some(Remembered::default())).await;
            let stored = stored.filter(|_| expires_first);
            watch(simulation, stored).await;
            simulation.world().remove_groups(&["slow".into()], true);
            settle(simulation).await;
            if restarts {
                // The operator has the record in the status of the KafkaCluster.
                let record = simulation.manager().unwrap().storage.topics().get("orders");
                simulation.world().stored[ORDERS] = Some((&*record).into());
                simulation.restart();
            } else {
                watch(simulation, None).await;
            }

            // The webhook is asked before any poll has the new KafkaTopic.
            let mut state = ClusterState::observe(&simulation.client(), None).await.unwrap();
            let storage = &simulation.manager().unwrap().storage;
            storage.add_stored_readers(
                &mut state,
                "orders",
                &ReadersPolicy::default(),
                &Remembered::default(),
            );
            let readers = state.readers(&"orders".into());
            assert_eq!(readers.last().unwrap().position(0).state, PositionState::Gone(2));
            let stored = watch(simulation, Some(Remembered::default())).await.unwrap();
            assert_eq!(stored.vanished_groups(), ["slow"].into());

            commit(simulation, "slow", 10);
            assert!(
                watch(simulation, Some(stored))
                    .await
                    .unwrap()
                    .vanished_groups()
                    .is_empty()
            );
            assert!(!storage.topics().get("orders").remembered().has_positions());
        });
    }
}

#[test]
fn an_old_annotation_hides_no_group_that_has_expired_since() {
    Simulation::scene(async |simulation| {
        simulation.world().create_topic(ORDERS, MONTH.config());
        fill(simulation, 0, 5);
        let exported = watch(simulation, Some(Remembered::default())).await;
        assert!(exported.as_ref().unwrap().has_positions());
        commit(simulation, "slow", 2);
        watch(simulation, None).await;
        simulation.world().remove_groups(&["slow".into()], true);
        settle(simulation).await;
        simulation.restart();
        let stored = watch(simulation, exported).await.unwrap();
        assert_eq!(stored.vanished_groups(), ["slow"].into());
    });
}

#[test]
fn two_copies_of_the_positions_are_joined_so_that_every_reader_of_either_counts() {
    let on_topic = |json: &str| -> Remembered {
        let mut remembered: Remembered = serde_json::from_str(json).unwrap();
        remembered.topic_id = Some("id".to_owned());
        remembered
    };
    let annotation = on_topic(
        r#"{"partitions": 2, "leaderEpochs": [7, -1],
            "positions": [{"group": "slow", "partition": 0, "offset": 1, "end": 3, "standing": "Released"}]}"#,
    );
    let copy = on_topic(
        r#"{"partitions": 1, "leaderEpochs": [5, 4, 3], "groupTimes": [{"name": "slow", "lastSeenMs": 9}],
            "positions": [{"group": "slow", "partition": 0, "offset": 4, "end": 8, "standing": "Vanished"}],
            "uncommitted": [{"kind": "Group", "name": "tail", "positions": [{"partition": 0, "lastSeenMs": 9}]}]}"#,
    );
    assert_eq!(annotation.clone().and_positions_of(copy.clone()), copy);
    assert_eq!(copy.clone().and_positions_of(annotation), copy);
}
