//! What the scenes share.
use std::time::Duration;

use tidemark_simulation::cluster::{ORDERS, PARTITIONS};
use tidemark_simulation::{Fault, Moment, Simulation, Spec};

pub const UNTRIMMED: Spec = Spec::days(50);
pub const TRIMMED: Spec = UNTRIMMED.trimmed_after(5);
pub const LOWERED: Spec = Spec::days(10);

/// Plays a scene in which each partition has ten records of 20 days, and `billing` has read four.
#[track_caller]
pub fn play(spec: Spec, scene: impl AsyncFnOnce(&mut Simulation)) {
    Simulation::scene(async |simulation| {
        simulation.declare(spec);
        simulation.wait(1).await;
        for partition in 0..PARTITIONS {
            simulation.world().produce(partition, 10, 20);
        }
        commit(simulation, "billing", 4);
        simulation.wait(40).await;
        scene(simulation).await;
    });
}

/// A group commits this offset on every partition.
pub fn commit(simulation: &Simulation, group: &str, offset: i64) {
    for partition in 0..PARTITIONS {
        simulation
            .world()
            .commit(&[group.into()], partition, offset, true);
    }
}

/// Creates the topic again, with twenty young records in each partition.
pub fn replace_topic(simulation: &Simulation) {
    let mut world = simulation.world();
    world.replace_topic(ORDERS);
    (0..PARTITIONS).for_each(|partition| world.produce(partition, 20, 0));
}

/// Lets the next write meet a fault, and returns when it is on its way.
pub async fn spoil_next_write(simulation: &Simulation, fault: Fault) {
    simulation.world().network.next_write = Some(fault);
    simulation.until(Moment::Write, Duration::from_secs(60)).await;
    simulation.wait(1).await;
}

/// Returns when Tidemark has made so many more requests, and the last is still on its way.
pub async fn after_requests(simulation: &Simulation, requests: u64) {
    simulation
        .until(Moment::Requests(requests), Duration::from_secs(60))
        .await;
}
