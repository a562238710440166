//! A history on the simulated brokers, under their ledger.
use std::time::Duration;

use tidemark_core::contract::EngineEvent;
use tidemark_resource::topic::Topic;
use tidemark_simulation::cluster::{OFFSETS_RETENTION_MS, ORDERS};
use tidemark_simulation::{Membership, Setup, Simulation, Spec};

use super::table::{Change, History};
use super::{AGE_DAYS, BATCH, BackEnd, HEALTHY, Play};

pub fn play(history: History, expected: Option<&str>) {
    let outcome = Simulation::play(Setup::traced(1), async |simulation| {
        simulation.world().membership = history.kind.membership();
        Play::run(simulation, history, expected).await;
    });
    outcome.assert_sound(&format!("{history:?}"));
}

impl BackEnd for Simulation {
    async fn produce(&mut self, partition: usize) {
        self.world().produce(partition, BATCH as usize, AGE_DAYS);
    }

    async fn join(&mut self, group: &'static str, membership: Membership) {
        self.world().cluster.tailed_by = (membership != Membership::None).then_some(group);
    }

    async fn leave(&mut self, _: &'static str) {
        self.world().end_tail();
    }

    async fn commit(&mut self, group: &'static str, offset: i64) {
        let mut world = self.world();
        let is_member = world.cluster.tailed_by == Some(group);
        world.commit(&[group.into()], 0, offset, is_member);
    }

    async fn read_second_partition(&mut self) {
        self.world().commit(&[HEALTHY.into()], 1, BATCH, false);
    }

    /// A fetch leaves no trace on the brokers.
    async fn fetch(&mut self, _: &str, _: i64) {}

    async fn delete_group(&mut self, group: &'static str) {
        self.world().remove_groups(&[group.into()], false);
    }

    async fn declare(&mut self, spec: Spec) {
        match self.topic().and_then(|topic| topic.metadata.deletion_timestamp) {
            Some(_) => self.edit_deleted(ORDERS, spec),
            None => self.declare_topic(ORDERS, spec),
        }
        self.wait(1).await;
    }

    async fn delete_resource(&mut self) {
        self.delete(ORDERS);
    }

    async fn restart(&mut self) {
        Simulation::restart(self);
    }

    async fn glance(&mut self) {
        self.wait(11).await;
    }

    async fn wait_days(&mut self, days: i64, group: &'static str) {
        tokio::time::sleep(Duration::from_millis(
            ((days * OFFSETS_RETENTION_MS) as u64).div_ceil(7),
        ))
        .await;
        let mut world = self.world();
        if world.time_to_expiry(group).is_zero() {
            world.remove_groups(&[group.into()], true);
        }
    }

    async fn settle(&mut self, change: Change) {
        self.wait(if change == Change::Deletion { 150 } else { 15 }).await;
        self.world().pass();
        self.glance().await;
    }

    fn topic(&self) -> Option<Topic> {
        Some(self.world().resources[ORDERS].as_ref()?.topic.clone())
    }

    fn events(&self) -> Vec<EngineEvent> {
        self.world().events.clone()
    }
}
