//! Readers that pause and loads that come in bursts, while Tidemark runs undisturbed.
use tokio::time::sleep_until;

use super::manifests::{RETENTION_DAYS, SIZES};
use super::steps::Target;
use super::{Step, Team};
use crate::log::DAY_MS;

/// The time within which a manager has brought the former limits back, also after a fault or a start.
const REACTION_S: u64 = 75;

impl Team<'_> {
    /// Mostly the limits are lowered just after all groups have run. Then records come that a pass would delete before
    /// one of the groups runs again: by their age for [`Step::Nights`], and by their size for [`Step::Bursts`].
    pub(super) async fn pause_between_runs(&mut self, step: Step, Target { group, partition, .. }: Target) {
        let topic = partition.topic;
        self.heal();
        self.command = None;
        {
            let network = &mut self.simulation.world().network;
            (network.next_read, network.next_write) = (None, None);
        }
        self.simulation.start();
        self.simulation.set_observes_only(false);
        sleep_until(self.calm_at).await;
        if !self.random.one_in(4) {
            self.catch_up(topic);
            self.declare(topic, |spec| match step {
                Step::Bursts => spec.retention_bytes = Some(SIZES[1]),
                _ => spec.retention_days = RETENTION_DAYS[0],
            });
            self.simulation.wait(11).await;
        }
        for _ in 0..self.random.between(1, 4) {
            let limit_ms = self.specs[topic].retention_days.max(1) * DAY_MS;
            let (count, age_ms) = match step {
                Step::Bursts => (self.random.pick(&[3, 12, 30]), 0),
                _ => (3, limit_ms - 1_000 * self.random.pick(&[-3_600, 30, 70, 400])),
            };
            self.simulation.world().produce_aged(partition, count, age_ms);
            if self.random.one_in(3) {
                self.simulation.restart();
            }
            self.simulation.wait(REACTION_S).await;
            self.simulation.world().watched_pass();
            self.simulation.world().catch_up(group, topic);
            if self.random.one_in(2) {
                self.catch_up(topic);
            }
            self.simulation.wait(11).await;
        }
    }
}
