//! The end of a history: the faults end, every reader catches up, and what is declared has to come about.
use tidemark_core::contract::OnLoss;
use tidemark_core::names::format_id;
use tokio::time::sleep_until;

use super::absences::WayOut;
use super::{GROUPS, Step, THROW_AWAY_GROUP, Team, crowd};
use crate::cluster::{ORDERS, partitions};
use crate::log::DAY_MS;
use crate::{Breach, Spec};

/// The polls within which all that is allowed has happened, once the faults have ended.
const POLLS_TO_SETTLE: u64 = 8;
/// The polls after which a way out is taken again.
const POLLS_PER_WAY_OUT: u64 = 5;
const OLDER_THAN_DAYS: i64 = 5;

impl Team<'_> {
    pub(super) async fn settle(&mut self) {
        self.simulation.world().note("the faults end");
        self.heal();
        self.command = None;
        {
            let mut world = self.simulation.world();
            (world.network.next_read, world.network.next_write) = (None, None);
            world.set_clock_ahead(0);
        }
        self.simulation.start();
        self.simulation.set_observes_only(false);
        self.simulation.manager().unwrap().storage.confirm_clock();
        for spec in &mut self.specs {
            *spec = Spec {
                headroom_s: Some(0),
                read_for_s: None,
                min_age_days: None,
                behind_at_most_ms: None,
                adopts: true,
                replicas: None,
                older_than_days: spec.can_trim().then_some(OLDER_THAN_DAYS),
                ..*spec
            };
            // A setting that is not declared stays as a late write has set it.
            if self.taken.contains(&Step::EditCompaction) || self.taken.contains(&Step::Uncompact) {
                spec.cleanup_policy.get_or_insert("delete");
            }
        }
        self.way_out = self.choose_way_out();
        self.simulation.set_rule(None);
        // A position that is in doubt becomes known with the commit of another offset.
        for (partition, cut_end) in std::mem::take(&mut self.cut_ends) {
            let mut world = self.simulation.world();
            let missing = cut_end + 1 - world.cluster.log(partition).end();
            world.produce(partition, missing.max(0) as usize, 0);
        }
        sleep_until(self.calm_at).await;
        let old_before_ms = self.simulation.world().now_ms() - OLDER_THAN_DAYS * DAY_MS;
        for polls in 1.. {
            if polls % POLLS_PER_WAY_OUT == 2 {
                self.take_way_out().await;
            }
            let missing = Vec::from_iter(
                (0..self.specs.len()).filter_map(|topic| Some((topic, self.missing(topic, old_before_ms)?))),
            );
            let Some(&(topic, what)) = missing.first() else {
                return;
            };
            if polls > POLLS_TO_SETTLE + self.polls_owed() {
                let conditions =
                    ["Ready", "TrimActive", "MaxAgeOk"].map(|kind| self.simulation.condition_of(topic, kind));
                let violation =
                    Breach::NeverSettled.because(format_args!("{what} after {polls} polls: {conditions:?}"));
                return self.simulation.world().check(topic, Err(violation));
            }
            // Records that always came amid a poll would always look unread.
            let is_uneven = self.needs_further_commits();
            self.simulation
                .wait(if is_uneven { 9 + polls % 2 * 2 } else { 10 })
                .await;
        }
    }

    /// The polls of what has a documented time of its own: a request that hangs or comes late, the minute before a
    /// deletion, the one after a quota, and the ten minutes after which a competing writer is forgotten.
    fn polls_owed(&self) -> u64 {
        use Step::*;
        let count = |steps: &[Step]| self.taken.iter().filter(|step| steps.contains(step)).count();
        let owed = [
            (self.way_out.is_some(), 2 * POLLS_PER_WAY_OUT),
            (count(&[SpoilRead, SpoilWrite]) > 0, 7),
            (count(&[StartEmpty, LoseRegister]) > 0, 2),
            (
                count(&[ExpireGroup, QuietWeeks, Outage, DeleteGroup, StartOver, Abandon]) > 0,
                4,
            ),
            (count(&[Throttle]) > 0, 6),
            (count(&[DeleteResource, DeleteWithDelay, Rename]) > 0, 9),
            (
                count(&[
                    Alter,
                    AlterSize,
                    AlterCompaction,
                    RaiseAndAlter,
                    ApplyChange,
                    SpoilWrite,
                    Replace,
                ]) > 1,
                60,
            ),
        ];
        owed.into_iter()
            .map(|(is_owed, polls)| u64::from(is_owed) * polls)
            .sum()
    }

    /// Whether a change or a deletion waits for a required group, because it was first checked without a reader. A
    /// history in which no commit was ever removed has no excuse for that.
    fn awaits_reader(&self, topic: usize) -> bool {
        use Step::*;
        let removals = [
            Abandon,
            DeleteGroup,
            ExpireGroup,
            QuietWeeks,
            Outage,
            StartOver,
            Replace,
            DeleteResource,
            DeleteWithDelay,
            Rename,
            EditIgnored,
        ];
        let ready = self.simulation.condition_of(topic, "Ready");
        removals.iter().any(|step| self.taken.contains(step))
            && ready.is_some_and(|(reason, _)| reason == "NoReadersKnown")
    }

    /// Such a change stays blocked for eight days, unless it is edited.
    fn has_failed_twice(&self, topic: usize) -> bool {
        let world = self.simulation.world();
        let probation = world.stored[topic]
            .as_ref()
            .and_then(|stored| stored.remembered.probation.as_ref());
        probation
            .and_then(|one| one.blocking())
            .is_some_and(|failure| failure.count > 1)
    }

    fn is_drift_kept_under_allow(&self, topic: usize) -> bool {
        self.simulation.world().stored[topic]
            .as_ref()
            .is_some_and(|stored| {
                let mut pending = stored.pending.iter();
                stored.readers.on_loss == OnLoss::Allow
                    && pending.any(|one| one.request_id.starts_with("drift-"))
            })
    }

    /// Only a commit of another offset shows that an outdated epoch is no sign of a cut. The same holds for a truncated
    /// commit that was stored among bounds, which leave its offset out.
    fn needs_further_commits(&self) -> bool {
        let has = |step| self.taken.contains(&step);
        has(Step::OutdateEpochs) || (has(Step::Crowd) && has(Step::ElectUnclean))
    }

    /// The groups that Tidemark suspects of having skipped records go back to the log start. Returns whether there are any.
    fn go_back(&self, topic: usize) -> bool {
        let mut world = self.simulation.world();
        // A paused Topic still has the positions on a topic that was replaced.
        let id = world.cluster.image.topics[topic]
            .as_ref()
            .map(|present| format_id(present.id));
        let skipped = world.stored[topic]
            .as_ref()
            .filter(|stored| stored.remembered.topic_id == id)
            .map(|stored| stored.remembered.skipped.clone())
            .unwrap_or_default();
        let comes_back = |group: &str| self.way_out.is_none() || group != GROUPS[1];
        let skipped = Vec::from_iter(skipped.iter().filter(|one| comes_back(&one.group)));
        for one in &skipped {
            let partition = partitions(topic)[one.partition as usize];
            let start = world
                .cluster
                .log(partition)
                .start
                .max(i64::from(world.last_read_group == Some(one.group.as_str())));
            world.commit(&[one.group.as_str().into()], partition, start, false);
        }
        !skipped.is_empty()
    }

    /// Has the readers catch up and the Topic declared. Returns what has not come about yet.
    fn missing(&mut self, topic: usize, old_before_ms: i64) -> Option<&'static str> {
        if self.needs_further_commits() {
            for partition in partitions(topic) {
                self.simulation.world().produce(partition, 1, 0);
            }
        }
        if self.go_back(topic) {
            return Some("a group may have skipped records");
        }
        self.catch_up(topic);
        if self.taken.contains(&Step::Crowd) {
            // After a restart, this name stands for those of them that were too many to store.
            self.specs[topic].ignored = Some("tidemark-unremembered-groups");
            let mut world = self.simulation.world();
            for partition in partitions(ORDERS) {
                let end = world.cluster.log(partition).end();
                world.commit(&crowd(), partition, end, false);
            }
        }
        if self.taken.contains(&Step::Abandon) {
            self.simulation.world().look(THROW_AWAY_GROUP, topic);
        }
        if self.awaits_reader(topic) {
            self.specs[topic].required = Some(GROUPS[0]);
            self.simulation.require(topic, GROUPS[0]);
        }
        let reason = |kind| {
            self.simulation
                .condition_of(topic, kind)
                .map(|(reason, _)| reason)
        };
        let max_age = reason("MaxAgeOk");
        let may_be_table = self
            .taken
            .iter()
            .any(|step| matches!(step, Step::EditCompaction | Step::Uncompact));
        if may_be_table && reason("Ready").as_deref() == Some("CompactedData") {
            self.specs[topic].on_loss = Some(OnLoss::Allow);
        }
        // Another client's change is not set back on a table or at a loss, until the manifest is edited.
        let stays = match reason("Ready").as_deref() {
            // A group whose loss is accepted never catches up, and records that keep coming endanger a small size limit.
            Some("RaiseKept") => {
                may_be_table || self.way_out == Some(WayOut::AcceptLoss) || self.needs_further_commits()
            }
            Some("SlowReader") if self.has_failed_twice(topic) => true,
            Some("SlowReader" | "CompactedData") => self.is_drift_kept_under_allow(topic),
            _ => false,
        };
        if stays {
            self.specs[topic].retention_days = if self.specs[topic].retention_days == 70 {
                71
            } else {
                70
            };
        }
        let spec = self.specs[topic];
        let declared = self.simulation.world().resources[topic]
            .as_ref()
            .and_then(|resource| resource.spec);
        if declared != Some(spec) {
            // The way out of a deletion that `minAge`, a declared reader or a group without a name blocks.
            let goes_by_age = |world: &crate::World| {
                world.stored[topic]
                    .as_ref()
                    .is_some_and(|one| one.readers.min_age_ms.is_some() || !one.readers.declared.is_empty())
            };
            if goes_by_age(&self.simulation.world()) || self.taken.contains(&Step::Crowd) {
                self.simulation.retain(topic);
            }
            self.simulation.declare_topic(topic, spec);
            return Some("the former Topic is not deleted");
        }
        let world = self.simulation.world();
        let overrides = world.cluster.image.topics[topic]
            .as_ref()
            .map(|present| &present.overrides);
        if !overrides.is_some_and(|present| {
            spec.config()
                .iter()
                .all(|(key, value)| present.get(key) == Some(value))
        }) {
            return Some("the declared settings are not in force");
        }
        // The brokers take timestamps from any future, so no `maxAge` is certain to hold.
        if max_age.is_some() != spec.max_age_days.is_some() || max_age.as_deref() == Some("WithinMaxAge") {
            return Some("MaxAgeOk is wrong");
        }
        let mut logs = world.cluster.logs[topic].iter();
        (spec.older_than_days.is_some() && logs.any(|log| log.start < log.first_since(old_before_ms)))
            .then_some("old records that all have read are not trimmed")
    }
}
