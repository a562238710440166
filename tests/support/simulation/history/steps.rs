//! The steps of a history.
use std::sync::Arc;

use tokio::time::Instant;
use tokio_util::task::AbortOnDropHandle;

use super::manifests::{COMPACTION_DAYS, MARGINS_S, RETENTION_DAYS, SIZES, seldom};
use super::{GROUPS, THROW_AWAY_GROUP, Team, crowd, seconds};
use crate::cluster::{BROKERS, COORDINATORS, Health, PARTITIONS, Partition, TAIL, partitions};
use crate::log::{DAY_MS, DELETE_RETENTION_MS, MIN_COMPACTION_LAG_MS, RETENTION_BYTES};
use crate::{Fault, Moment, Spec};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Step {
    Produce,
    /// Records come that are seconds or minutes from a limit of the topic.
    ProduceNearLimit,
    CatchUp,
    Read,
    Reset,
    /// `retention.ms`, `trim`, the required group and the safety margin are chosen anew.
    Edit,
    Pass,
    Heal,
    DeleteGroup,
    ExpireGroup,
    /// Two weeks pass without an edit, in which a group expires.
    QuietWeeks,
    /// Hours pass without Tidemark.
    Outage,
    /// A group is deleted, and commits on only one partition. The groups of such a history subscribe.
    StartOver,
    /// All groups are deleted, and a throw-away group may have a look.
    Abandon,
    /// A thousand groups commit on one partition.
    Crowd,
    /// The client of a group commits the first leader epoch from now on, and a leader is elected.
    OutdateEpochs,
    EditSize,
    EditSegments,
    EditClamp,
    /// `onLoss` becomes `Allow` or `Refuse`, and `retention.ms` is chosen anew.
    EditAllow,
    EditDeclared,
    EditIgnored,
    /// `cleanup.policy` or a limit of the cleaner is chosen anew.
    EditCompaction,
    /// The topic becomes a table, and then loses `compact` without getting a limit.
    Uncompact,
    /// `maxAge` and `replicas`, which change nothing on the cluster, are chosen anew.
    EditReported,
    /// The Topic is deleted, mostly with `Retain`. One of another name declares its topic, with or without `adopt`.
    Rename,
    /// A group reads all but the last record. In such a history `billing` commits the last record that it has read.
    CommitLastRead,
    EditMinAge,
    /// `whenNone` and `retention.ms` are chosen anew. Such a history begins with `Refuse`.
    EditWhenNone,
    EditRules,
    /// Retention is lowered to within seconds or minutes of the only unread records.
    LowerNearLimit,
    /// A group is reset while a lowering is on its way.
    LowerAndReset,
    /// Retention is lowered while only a record that trim is about to delete keeps it from unread ones.
    LowerBehindShield,
    /// Another client raises retention further while Tidemark raises it.
    RaiseAndAlter,
    Pause,
    Spoil,
    DeleteResource,
    /// The Topic gets a `deletionDelay` and is deleted, and some time passes.
    DeleteWithDelay,
    ToggleObserve,
    /// Somebody runs `tidemark apply`, which kills the one before.
    ApplyChange,
    ApplyTrim,
    Alter,
    AlterSize,
    /// Another client sets a limit of the cleaner.
    AlterCompaction,
    Purge,
    /// All groups catch up, and their application deletes what they have read. The brokers have a size limit.
    ReadAndPurge,
    /// Another client deletes records, and a group goes on at the end, as with `auto.offset.reset=latest`.
    PurgeAndSkip,
    /// Somebody tails `orders` until the next `Heal`.
    Tail,
    /// Another client deletes the topic, and may create it again.
    Replace,
    Kill,
    Freeze,
    TakeOver,
    JumpClock,
    Lag,
    CutOff,
    FreezeBroker,
    KillBroker,
    ElectCoordinator,
    ElectLeader,
    ElectUnclean,
    /// The brokers list no topic for some seconds.
    StartEmpty,
    /// A quota holds up each fetch until the next `Heal`.
    Throttle,
    Reconnect,
    SpoilRead,
    SpoilWrite,
    /// The topic gets its second partition, with old records that only one group reads. Such a history begins with one.
    AddPartition,
    /// A group runs only now and then after a lowering of `retention.ms`.
    Nights,
    /// Loads come in bursts after a lowering of `retention.bytes`.
    Bursts,
    /// The register has no leader for a while, and the manager may start meanwhile.
    LoseRegister,
}

/// What a step is about. It uses what it needs.
#[derive(Debug, Clone, Copy)]
pub(super) struct Target {
    pub group: &'static str,
    pub partition: Partition,
    /// Within the log, or its end.
    offset: i64,
    broker: i32,
}

impl Team<'_> {
    pub(super) async fn take(&mut self, step: Step) {
        let partition = Partition {
            topic: self.random.index(self.specs.len()),
            number: self.random.index(PARTITIONS),
        };
        let target = {
            let mut world = self.simulation.world();
            let (start, end) = (
                world.cluster.log(partition).start,
                world.cluster.log(partition).end(),
            );
            let (group, broker) = (self.random.pick(&GROUPS), self.random.pick(&BROKERS));
            let offset = self.random.between(start, end + 1);
            world.note(format_args!(
                "{step:?} ({group}, {partition} {start}..{end}, offset {offset}, broker {broker})"
            ));
            Target {
                group,
                partition,
                offset,
                broker,
            }
        };
        self.taken.push(step);
        let (topic, simulation) = (partition.topic, &mut *self.simulation);
        match step {
            Step::Edit
            | Step::EditSize
            | Step::EditSegments
            | Step::EditClamp
            | Step::EditAllow
            | Step::EditDeclared
            | Step::EditIgnored
            | Step::EditCompaction
            | Step::EditReported
            | Step::EditMinAge
            | Step::EditWhenNone => {
                self.edit(step, target);
            }
            Step::EditRules => self.edit_rules(target),
            Step::LowerNearLimit | Step::LowerAndReset | Step::LowerBehindShield => {
                self.lower(step, target).await
            }
            Step::RaiseAndAlter => {
                self.declare(topic, |spec| spec.retention_days = 60);
                self.until_some_requests(15).await;
                self.simulation.world().alter(topic, 70);
            }
            Step::Nights | Step::Bursts => self.pause_between_runs(step, target).await,
            Step::Uncompact => self.uncompact(topic).await,
            Step::AddPartition => self.add_partition(target).await,
            Step::Rename => self.rename(topic).await,
            Step::Pause => simulation.pause(topic),
            Step::Spoil => simulation.spoil(topic),
            Step::DeleteResource => simulation.delete(topic),
            Step::DeleteWithDelay => self.delete_with_delay(topic).await,
            Step::ToggleObserve => {
                let observes_only = simulation.world().observes_only;
                simulation.set_observes_only(!observes_only);
            }
            Step::ApplyChange | Step::ApplyTrim => self.apply(step, topic),
            Step::Kill => simulation.kill(),
            Step::LoseRegister => {
                let for_s = self.random.pick(&[2, 15, 50]);
                let for_ms = for_s as i64 * 1_000;
                {
                    let mut world = simulation.world();
                    world.register.offline_until_ms =
                        world.register.offline_until_ms.max(world.now_ms() + for_ms);
                    world.cluster.unsettle(for_ms);
                }
                self.calm_at = self.calm_at.max(Instant::now() + seconds(for_s));
                if !self.random.one_in(3) {
                    simulation.restart();
                }
            }
            Step::Freeze => {
                let time = seconds(self.random.pick(&[3, 20, 70]));
                simulation.manager().inspect(|manager| manager.freeze(time));
                self.calm_at = self.calm_at.max(Instant::now() + time);
            }
            Step::TakeOver => simulation.take_over(seconds(self.random.pick(&[1, 25]))).await,
            Step::ExpireGroup => self.expire(target.group).await,
            Step::QuietWeeks => self.quiet_weeks(target).await,
            Step::Outage => self.outage(target).await,
            Step::Heal => self.heal(),
            Step::Lag => self.trouble(target.broker, Health::Lagging),
            Step::CutOff => self.trouble(target.broker, Health::CutOff),
            Step::FreezeBroker => self.trouble(target.broker, Health::Frozen),
            Step::KillBroker => self.trouble(target.broker, Health::Down),
            Step::SpoilRead | Step::SpoilWrite => self.spoil(step),
            _ => self.act(step, target),
        }
    }

    /// Lets all groups catch up, and lowers retention to the least of the usual values.
    async fn lower(&mut self, step: Step, target: Target) {
        let (partition, days) = (target.partition, RETENTION_DAYS[0]);
        self.catch_up(partition.topic);
        let end = self.simulation.world().cluster.log(partition).end();
        if step == Step::LowerNearLimit {
            let age_ms = self.near(days);
            self.simulation.world().produce_aged(partition, 2, age_ms);
        } else if step == Step::LowerBehindShield {
            let mut world = self.simulation.world();
            world.produce(partition, 1, 16);
            world.produce(partition, 2, 20);
            let read = world.cluster.log(partition).end().min(end + 1);
            for group in GROUPS {
                world.commit(&[group.into()], partition, read, true);
            }
        }
        let headroom_s = self.random.pick(&MARGINS_S);
        self.declare(partition.topic, |spec| {
            spec.retention_days = days;
            spec.headroom_s = if step == Step::LowerNearLimit {
                headroom_s
            } else {
                spec.headroom_s
            };
        });
        if step == Step::LowerAndReset {
            self.simulation.until(Moment::Write, seconds(11)).await;
            let mut world = self.simulation.world();
            let start = world.cluster.log(partition).start;
            world.commit(&[target.group.into()], partition, start, false);
        }
    }

    async fn add_partition(&mut self, Target { group, partition, .. }: Target) {
        let topic = partition.topic;
        if self.random.one_in(2) {
            self.simulation.world().add_partition(topic);
        }
        self.declare(topic, |spec| spec.partitions = PARTITIONS);
        self.simulation.wait(1).await;
        let mut world = self.simulation.world();
        world.produce(partitions(topic)[1], 6, 20);
        world.catch_up(group, topic);
    }

    /// An age that is seconds or minutes more or less than so many days.
    fn near(&mut self, days: i64) -> i64 {
        days * DAY_MS - 1_000 * self.random.pick(&[-60, -5, 2, 10, 15, 25, 60, 75, 120, 400])
    }

    pub(super) fn catch_up(&mut self, topic: usize) {
        GROUPS[..if self.way_out.is_some() { 1 } else { 2 }]
            .iter()
            .for_each(|group| self.simulation.world().catch_up(group, topic));
    }

    async fn delete_with_delay(&mut self, topic: usize) {
        let delay_s = self.random.pick(&[1, 90]);
        self.declare(topic, |spec| spec.deletion_delay_s = Some(delay_s));
        self.simulation.wait(1).await;
        self.simulation.delete(topic);
        if !self.random.one_in(3) {
            self.catch_up(topic);
        }
        self.simulation.wait(self.random.pick(&[0, 0, 20, 80, 170])).await;
    }

    fn apply(&mut self, step: Step, topic: usize) {
        let spec = Spec {
            retention_bytes: seldom(&mut self.random, &SIZES, 4),
            headroom_s: self.random.pick(&MARGINS_S),
            needs_reader: self.specs[topic].needs_reader,
            commit_last_read: self.specs[topic].commit_last_read,
            ..Spec::days(self.random.pick(&[8, 18, 35, 70])).trimmed_after(self.random.pick(&[5, 15]))
        };
        self.simulation.world().note(format_args!("{spec:?}"));
        let Some(command) = self.simulation.command(topic, spec) else {
            return;
        };
        self.command = Some(AbortOnDropHandle::new(tokio::spawn(async move {
            if step == Step::ApplyTrim {
                command.trim().await;
            } else {
                let mut config = command.former.clone();
                config.extend(spec.config());
                command.change(config).await;
            }
        })));
    }

    /// Waits until the offsets of a group expire.
    pub(super) async fn expire(&mut self, group: &str) {
        let left = self.simulation.world().time_to_expiry(group);
        tokio::time::sleep(left).await;
        self.simulation.world().remove_groups(&[group.into()], true);
    }

    pub(super) fn heal(&mut self) {
        let cluster = &mut self.simulation.world().cluster;
        cluster.tailed_by = None;
        cluster.throttle(None);
        cluster
            .troubled()
            .into_iter()
            .for_each(|id| cluster.set_health(id, Health::Up));
    }

    fn trouble(&mut self, broker: i32, health: Health) {
        let cluster = &mut self.simulation.world().cluster;
        let troubled = cluster.troubled();
        // The guarantee needs one broker that is current ("Stale brokers").
        if troubled.len() < 2 && !troubled.contains(&broker) {
            cluster.set_health(broker, health);
        }
    }

    fn spoil(&mut self, step: Step) {
        let slow = Fault::SlowConnection(seconds(self.random.pick(&[3, 12, 20, 29])));
        let late = Fault::Late(seconds(self.random.pick(&[3, 20, 45, 65])));
        let fault = self
            .random
            .pick(&[Fault::Lost, Fault::ResponseLost, Fault::Refused, slow, late]);
        let mut world = self.simulation.world();
        match step {
            Step::SpoilRead => world.network.next_read = Some(fault),
            _ => world.network.next_write = Some(fault),
        }
        world.note(format_args!("{fault:?}"));
    }

    /// A step that takes no time, and that Tidemark is not told of.
    fn act(
        &mut self,
        step: Step,
        Target {
            group,
            partition,
            offset,
            broker,
        }: Target,
    ) {
        let (topic, spec) = (partition.topic, self.specs[partition.topic]);
        let limits = [
            Some(spec.retention_days).filter(|days| *days > 0),
            spec.older_than_days,
            spec.min_age_days,
            Some(RETENTION_DAYS[0]),
        ];
        let limit_days = self.random.pick(&limits).unwrap_or(5);
        let near_ms = self.near(limit_days);
        let (random, world) = (&mut self.random, &mut *self.simulation.world());
        let (groups, end) = ([Arc::from(group)], world.cluster.log(partition).end());
        match step {
            Step::Produce => world.produce(
                partition,
                1 + random.index(6),
                random.pick(&[0, 10, 20, 20, 40, 60]),
            ),
            Step::ProduceNearLimit => world.produce_aged(partition, 1 + random.index(3), near_ms),
            Step::CatchUp => (0..self.specs.len()).for_each(|topic| world.catch_up(group, topic)),
            Step::Read => world.commit(&groups, partition, offset, true),
            Step::CommitLastRead => world.commit(&groups, partition, offset.max(end - 1), true),
            Step::Reset => {
                world.commit(&groups, partition, end, true);
                world.commit(&groups, partition, offset, false);
            }
            Step::Pass => world.pass(),
            Step::Tail => world.cluster.tailed_by = Some(TAIL),
            Step::ReadAndPurge => {
                GROUPS
                    .iter()
                    .for_each(|group| world.commit(&[Arc::from(*group)], partition, end, true));
                world.purge(partition, end);
            }
            Step::PurgeAndSkip => {
                world.purge(partition, offset);
                world.commit(&groups, partition, end, true);
            }
            Step::DeleteGroup => world.remove_groups(&groups, false),
            Step::StartOver => {
                world.remove_groups(&groups, false);
                world.commit(&groups, partition, offset, true);
            }
            Step::Abandon => {
                for group in GROUPS {
                    world.remove_groups(&[group.into()], false);
                }
                if random.one_in(2) {
                    world.look(THROW_AWAY_GROUP, topic);
                }
            }
            Step::Crowd => world.commit(&crowd(), 0, world.cluster.logs[0][0].start, false),
            Step::Alter => world.alter(topic, random.pick(&[8, 35, 70])),
            Step::AlterSize => world.set(topic, RETENTION_BYTES, random.pick(&[-1, 450, 2_000, 1 << 21])),
            Step::AlterCompaction => {
                let key = random.pick(&[MIN_COMPACTION_LAG_MS, DELETE_RETENTION_MS]);
                world.set(topic, key, random.pick(&COMPACTION_DAYS) * DAY_MS);
            }
            Step::Purge => world.purge(partition, offset),
            Step::Replace if random.one_in(4) => _ = world.delete_topic(topic),
            Step::Replace => {
                world.replace_topic(topic);
                let age_days = random.pick(&[0, 20]);
                partitions(topic)
                    .into_iter()
                    .for_each(|partition| world.produce(partition, 20, age_days));
            }
            Step::JumpClock => world.set_clock_ahead(30 * DAY_MS - world.processes[world.leader].ahead_ms),
            Step::ElectCoordinator => {
                let until_ms = world.now_ms() + random.pick(&[0, 1_100, 32_000]);
                world
                    .cluster
                    .elect_coordinator(random.index(COORDINATORS), until_ms);
            }
            Step::ElectLeader => world.cluster.elect_leader(partition),
            Step::ElectUnclean => {
                let crowd = self
                    .taken
                    .contains(&Step::Crowd)
                    .then(crowd)
                    .into_iter()
                    .flatten();
                let named = GROUPS.into_iter().chain([THROW_AWAY_GROUP]);
                self.cut_ends.push((partition, end));
                world.cut(
                    partition,
                    offset,
                    &Vec::from_iter(named.map(Arc::from).chain(crowd)),
                );
                world.produce(partition, random.index(12), 20);
            }
            Step::OutdateEpochs => {
                world.outdated_group.get_or_insert(group);
                world.cluster.elect_leader(partition);
                world.produce(partition, 2, 20);
            }
            Step::StartEmpty => world.cluster.start_empty(random.pick(&[300, 5_000, 15_000])),
            Step::Throttle => world.cluster.throttle(Some(seconds(random.pick(&[1, 3, 9])))),
            Step::Reconnect => world.connect_to(broker),
            _ => unreachable!("{step:?} is taken elsewhere"),
        }
    }
}
