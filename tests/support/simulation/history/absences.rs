//! Long times in which nobody edits anything, and the ways in which a group that is gone ceases to count.
use std::time::Duration;

use tidemark_core::contract::OnLoss;

use super::steps::Target;
use super::{GROUPS, Step, Team};
use crate::cluster::partitions;
use crate::log::DAY_MS;

const HOUR: Duration = Duration::from_secs(3_600);
/// An age beyond every declared limit.
const EXPIRED_DAYS: i64 = 400;

/// A positive reason for which a group counts no more, other than its return.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum WayOut {
    Ignore,
    AcceptLoss,
    DeleteGroup,
    DeleteNextRecord,
}

impl Team<'_> {
    /// Two weeks pass in which one group has stopped and the other keeps up. Tidemark polls only now and then, which
    /// keeps the history cheap.
    pub(super) async fn quiet_weeks(&mut self, Target { group, partition, .. }: Target) {
        self.command = None;
        // Tidemark believes a clock that has been ahead for an hour, and the ledger goes by the true time.
        self.simulation.world().set_clock_ahead(0);
        for _ in 0..2 {
            for healthy in GROUPS.iter().filter(|other| **other != group) {
                self.simulation.world().catch_up(healthy, partition.topic);
            }
            self.simulation.wait(11).await;
            tokio::time::sleep_until(self.calm_at).await;
            self.simulation
                .manager()
                .inspect(|manager| manager.freeze(HOUR * 168));
            tokio::time::sleep(HOUR * 168).await;
            self.expire(group).await;
            self.simulation.world().pass();
        }
    }

    /// No Tidemark runs for some hours, in which a group may expire. A clamp that it had adjusted has to hold.
    pub(super) async fn outage(&mut self, Target { group, partition, .. }: Target) {
        let (topic, began_ms) = (partition.topic, self.simulation.world().now_ms());
        self.command = None;
        let is_clamped = |team: &Self| {
            let ready = team.simulation.condition_of(topic, "Ready");
            team.simulation.manager().is_some() && ready.is_some_and(|(reason, _)| reason == "Clamped")
        };
        let mut must_hold = is_clamped(self);
        if must_hold {
            self.simulation.wait(31).await;
            must_hold = is_clamped(self) && self.simulation.world().cluster.is_calm_since(began_ms);
        }
        self.simulation.kill();
        tokio::time::sleep(HOUR * self.random.pick(&[1, 11])).await;
        if must_hold {
            self.check_clamp(topic);
        }
        if self.random.one_in(2) {
            self.expire(group).await;
        }
        self.simulation.world().pass();
        self.simulation.start();
    }

    fn check_clamp(&self, topic: usize) {
        let world = &mut *self.simulation.world();
        let limit_ms = world
            .cluster
            .image
            .limits(topic)
            .map(|limits| limits.retention_ms);
        let spec = world.resources[topic].as_ref().and_then(|resource| resource.spec);
        // Every other limit of a history is a number of days.
        if let Some((limit_ms, spec)) = limit_ms.filter(|ms| *ms > 0 && ms % DAY_MS != 0).zip(spec) {
            let (terms, logs) = (spec.under(world.rule, topic), &world.cluster.logs[topic]);
            let checked = world.ledgers[topic].has_read_before(world.now_ms() - limit_ms, logs, terms);
            world.check(topic, checked);
        }
    }

    /// Chooses how the second group ceases to count, if it is gone and every Topic can still be edited.
    pub(super) fn choose_way_out(&mut self) -> Option<WayOut> {
        use WayOut::*;
        let world = self.simulation.world();
        let mut resources = world.resources.iter().flatten();
        if world.cluster.commits_of(GROUPS[1]).is_some()
            || resources.any(|resource| resource.topic.metadata.deletion_timestamp.is_some())
            || self.taken.contains(&Step::Crowd)
            || self.random.one_in(5)
        {
            return None;
        }
        let way_out = self
            .random
            .pick(&[Ignore, AcceptLoss, DeleteGroup, DeleteNextRecord]);
        for spec in &mut self.specs {
            (spec.required, spec.ignored) = (None, (way_out == Ignore).then_some(GROUPS[1]));
            if way_out == AcceptLoss {
                // Trim accepts no loss.
                (spec.on_loss, spec.older_than_days) = (Some(OnLoss::Allow), None);
            }
        }
        Some(way_out)
    }

    /// Takes a way out that lies on the cluster. Tidemark sees it only once the faults have worn off, so it is repeated.
    pub(super) async fn take_way_out(&mut self) {
        let (group, all) = ([GROUPS[1].into()], (0..self.specs.len()).flat_map(partitions));
        match self.way_out {
            Some(WayOut::DeleteGroup) => {
                for partition in all {
                    let mut world = self.simulation.world();
                    let start = world.cluster.log(partition).start;
                    world.commit(&group, partition, start, false);
                }
                self.simulation.wait(11).await;
                self.simulation.world().remove_groups(&group, false);
            }
            Some(WayOut::DeleteNextRecord) => {
                for partition in all.clone() {
                    let mut world = self.simulation.world();
                    let end = world.cluster.log(partition).end();
                    world.produce(partition, 3, EXPIRED_DAYS);
                    world.purge(partition, end);
                }
                self.simulation.wait(21).await;
                // Its next record has expired, and goes as with a pass. Without an age limit, nothing is left to read.
                for partition in all {
                    let mut world = self.simulation.world();
                    let (log, limits) = (
                        world.cluster.log(partition),
                        world.cluster.image.limits(partition.topic),
                    );
                    let expires = limits.is_some_and(|limits| {
                        limits.deletes && (0..EXPIRED_DAYS * DAY_MS).contains(&limits.retention_ms)
                    });
                    let start = if expires {
                        log.end().min(log.start + 1)
                    } else {
                        log.end()
                    };
                    world.purge(partition, start);
                }
                self.simulation.wait(11).await;
            }
            Some(WayOut::Ignore | WayOut::AcceptLoss) | None => {}
        }
    }
}
