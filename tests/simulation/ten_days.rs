//! A log with a record for each of ten days, and what the scenes on it share.
use std::time::Duration;

use tidemark_core::contract::ObservedTopic;
use tidemark_core::reason::Reason;
use tidemark_core::storage::Storage as _;
use tidemark_simulation::cluster::{ORDERS, TOPICS};
use tidemark_simulation::log::DAY_MS;
use tidemark_simulation::{Simulation, Spec};

pub const HOUR_MS: i64 = 3_600_000;
pub const MONTH: Spec = Spec::days(30);
/// Six of the ten records are old enough.
pub const TRIMMED_MONTH: Spec = Spec {
    headroom_s: Some(60),
    ..MONTH.trimmed_after(5)
};

/// Plays a scene on a topic that keeps a month. Offsets 0 to 9 of partition 0 are 10.5 to 1.5 days old,
/// and `billing` reads `position` next. Partition 1 is empty.
#[track_caller]
pub fn play(position: i64, scene: impl AsyncFnOnce(&mut Simulation)) {
    Simulation::scene(async |simulation| {
        simulation.declare(MONTH);
        simulation.wait(1).await;
        fill(simulation, 0, position);
        simulation.wait(74).await;
        scene(simulation).await;
    });
}

/// Appends the ten records, each older by `extra_days`, and has `billing` at `position`.
pub fn fill(simulation: &Simulation, extra_days: i64, position: i64) {
    for days in (1..=10).rev() {
        simulation
            .world()
            .produce_aged(0, 1, (extra_days + days) * DAY_MS + DAY_MS / 2);
    }
    commit(simulation, "billing", position);
}

/// A group commits this offset of partition 0, and the start of the empty partition.
pub fn commit(simulation: &Simulation, group: &str, offset: i64) {
    for (partition, offset) in [(0, offset), (1, 0)] {
        simulation
            .world()
            .commit(&[group.into()], partition, offset, false);
    }
}

/// Waits for a safety margin and the polls around it: whatever may be trimmed or lowered is.
pub async fn settle(simulation: &Simulation) {
    simulation.wait(90).await;
}

pub async fn declare(simulation: &mut Simulation, spec: Spec) {
    simulation.declare(spec);
    settle(simulation).await;
}

/// Lets a long time pass without the cost of its polls, and then a few polls.
pub async fn skip(simulation: &Simulation, ms: i64) {
    let time = Duration::from_millis(ms as u64);
    simulation.manager().unwrap().freeze(time);
    simulation.wait(time.as_secs() + 30).await;
}

/// A setting of the topic's own.
pub fn setting(simulation: &Simulation, key: &str) -> Option<i64> {
    let world = simulation.world();
    let topic = world.cluster.image.topics[ORDERS].as_ref().unwrap();
    topic.overrides.get(key).map(|value| value.parse().unwrap())
}

pub async fn observe(simulation: &Simulation) -> ObservedTopic {
    let storage = &simulation.manager().unwrap().storage;
    storage.observe(TOPICS[ORDERS]).await.unwrap().unwrap()
}

pub async fn assert_trim(simulation: &Simulation, reason: Reason, words: &str) {
    let trim = observe(simulation).await.trim.unwrap();
    assert!(trim.reason == reason && trim.message.contains(words), "{trim:?}");
}

#[track_caller]
pub fn assert_ready(simulation: &Simulation, reason: &str) {
    let found = simulation.condition("Ready").unwrap();
    assert_eq!(found.0, reason, "{}\n{}", found.1, simulation.trace());
}

/// The sum of the series of a metric, if it has any.
pub fn metric(simulation: &Simulation, name: &str) -> Option<f64> {
    let (page, name) = (simulation.metrics(), format!("tidemark_{name}{{"));
    let series = page.lines().filter(|line| line.starts_with(&name));
    let values = series.map(|line| line.rsplit(' ').next().unwrap().parse::<f64>().unwrap());
    values.reduce(|sum, value| sum + value)
}
