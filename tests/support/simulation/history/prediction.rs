//! Histories without a disturbance, in which the plan of each `tidemark apply` has to come true.
use std::collections::BTreeMap;
use std::ops::RangeInclusive;

use tidemark_core::contract::{Outcome as Ruling, Verdict};
use tidemark_core::random::Random;
use tidemark_kafka::manage::once::ChangeEnd;

use super::GROUPS;
use super::manifests::seldom;
use crate::cluster::{Commit, ORDERS, PARTITIONS, Partition, coordinator_of, partitions};
use crate::ledger::Checked;
use crate::log::{DAY_MS, Log};
use crate::{Breach, Command, Outcome, Setup, Simulation, Spec};

/// Every command ignores this group, so the ledger is not told of it.
const IGNORED: &str = "etl";
const ROUNDS: usize = 6;

/// By partition.
type Offsets = [i64; PARTITIONS];

pub(super) fn play(setup: Setup) -> Outcome {
    Simulation::play(setup, async |simulation| {
        simulation.kill();
        simulation.world().create_topic(ORDERS, Spec::days(70).config());
        let mut user = User {
            simulation,
            random: Random::seeded(setup.seed).fork(),
        };
        for _ in 0..ROUNDS {
            user.write_and_read();
            simulation.wait(40).await;
            let checked = match user.random.one_in(3) {
                true => user.trim().await,
                false => user.change().await,
            };
            simulation.world().check(ORDERS, checked);
        }
    })
}

struct User<'a> {
    simulation: &'a Simulation,
    random: Random,
}

impl User<'_> {
    /// No record is within hours of a limit, so the minutes that a command takes move none across it.
    fn write_and_read(&mut self) {
        let (random, world) = (&mut self.random, &mut *self.simulation.world());
        world.set_overrides(ORDERS, Spec::days(70).config(), None);
        let mut ages = [60, 40, 25, 12, 6, 0];
        if random.one_in(4) {
            ages.swap(random.index(6), random.index(6));
        }
        for partition in partitions(ORDERS) {
            for days in ages {
                world.produce_aged(partition, random.index(5), days * DAY_MS + DAY_MS / 2);
            }
        }
        for partition in partitions(ORDERS) {
            let (start, end) = (
                world.cluster.log(partition).start,
                world.cluster.log(partition).end(),
            );
            let mut position = || {
                if random.one_in(3) {
                    random.between(start, end + 1)
                } else {
                    end
                }
            };
            GROUPS
                .iter()
                .for_each(|group| world.commit(&[(*group).into()], partition, position(), true));
            let commit = Commit {
                offset: position(),
                epoch: None,
                at_ms: world.now_ms(),
            };
            world.cluster.write_groups(coordinator_of(IGNORED), |all| {
                all.entry(IGNORED.into()).or_default().insert(partition, commit);
            });
        }
        world.pass();
    }

    fn command(&mut self) -> (Spec, Command) {
        let random = &mut self.random;
        let spec = Spec {
            retention_bytes: seldom(random, &[450, 1_000, 1 << 20], 3),
            min_age_days: seldom(random, &[5, 15], 5),
            headroom_s: random.pick(&[Some(0), Some(20), None]),
            ..Spec::days(random.pick(&[8, 18, 35, 50, 90])).trimmed_after(random.pick(&[15, 30]))
        };
        self.simulation.world().note(format_args!("{spec:?}"));
        let mut command = self.simulation.command(ORDERS, spec).unwrap();
        command.ignored = Some(IGNORED);
        (spec, command)
    }

    /// A change that is blocked is then made by another client, which shows what it would have cost.
    async fn change(&mut self) -> Checked {
        let (spec, command) = self.command();
        let plan = command.verdict(Some(spec.config())).await;
        let before = Before {
            has_hidden_record: self.hides_record_within(spec.retention_days),
            ..self.observe(&plan)
        };
        let ChangeEnd::Decided(end) = command.change(spec.config()).await else {
            return Err(Breach::Mispredicted.because("the change has failed"));
        };
        let overrides = self.simulation.world().cluster.image.topics[ORDERS]
            .clone()
            .unwrap()
            .overrides;
        let expected = if plan.verdict == Ruling::Refused {
            command.former.clone()
        } else {
            spec.config()
        };
        expect("the outcome", (plan.verdict, expected), (end.verdict, overrides))?;
        self.simulation.world().set_overrides(ORDERS, spec.config(), None);
        self.simulation.world().pass();
        let after = self.starts();
        for (partition, (from, to)) in (0..).zip(before.starts.into_iter().zip(after)) {
            let planned = plan.partitions.iter().find(|one| one.partition == partition);
            let bounds = planned.map_or(from..=from, |one| {
                let at_least = if one.exact {
                    Some(one.would_be_start)
                } else {
                    one.would_be_start_at_least
                };
                at_least.filter(|_| !before.has_hidden_record).unwrap_or(from)..=one.would_be_start
            });
            expect_within(&format!("the start of partition {partition}"), bounds, to)?;
        }
        let deleted: i64 = after.iter().zip(before.starts).map(|(to, from)| to - from).sum();
        expect_within(
            "the deleted records",
            0..=plan.lowering.as_ref().map_or(0, |one| one.records),
            deleted,
        )?;
        before.expect_losses(&plan, after)
    }

    /// The groups read on after the plan, which must not make it delete more.
    async fn trim(&mut self) -> Checked {
        let (_, command) = self.command();
        let plan = command.verdict(None).await;
        let before = self.observe(&plan);
        let Some(trim) = plan.trim.as_ref().filter(|_| plan.verdict != Ruling::Refused) else {
            return Ok(());
        };
        if self.random.one_in(2) {
            GROUPS
                .iter()
                .for_each(|group| self.simulation.world().catch_up(group, ORDERS));
        }
        let ends = command.trim_as(Some(&trim.partitions)).await;
        let mut planned = before.starts;
        trim.partitions
            .iter()
            .for_each(|one| planned[one.partition as usize] = one.start_after);
        expect("the log starts", planned, self.starts())?;
        let records: i64 = planned
            .iter()
            .zip(before.starts)
            .map(|(to, from)| to - from)
            .sum();
        let reported = Vec::from_iter(ends.into_iter().map(|end| (end.records as i64, end.obstacle)));
        expect("the end of the trim", vec![(records, None)], reported)?;
        before.expect_losses(&plan, planned)
    }

    /// Whether a segment still has a record below the log start that is younger than so many days.
    fn hides_record_within(&self, days: i64) -> bool {
        let world = self.simulation.world();
        let from_ms = world.now_ms() - days * DAY_MS;
        let hides = |log: &Log| log.first_among(log.on_disk_from..log.start, from_ms) < log.start;
        world.cluster.logs[ORDERS].iter().any(hides)
    }

    fn starts(&self) -> Offsets {
        partitions(ORDERS).map(|partition| self.simulation.log_start(partition))
    }

    fn observe(&self, plan: &Verdict) -> Before {
        let starts = self.starts();
        let world = &mut *self.simulation.world();
        world.note(&plan.message);
        let position =
            |group: &str, partition: Partition| world.cluster.commits_of(group).unwrap()[&partition].offset;
        let groups = GROUPS.into_iter().chain([IGNORED]);
        Before {
            has_hidden_record: false,
            starts,
            positions: groups
                .map(|group| (group, partitions(ORDERS).map(|one| position(group, one))))
                .collect(),
        }
    }
}

/// The cluster at the time of a plan.
struct Before {
    /// Whether the lower bounds need not hold ("Hidden young record").
    has_hidden_record: bool,
    starts: Offsets,
    positions: BTreeMap<&'static str, Offsets>,
}

impl Before {
    /// Each group has lost as much as the plan says of it, and one that it does not name nothing.
    fn expect_losses(&self, plan: &Verdict, starts: Offsets) -> Checked {
        for (group, positions) in &self.positions {
            let lost = (0..PARTITIONS).map(|one| (starts[one] - positions[one].max(self.starts[one])).max(0));
            let named = plan
                .readers
                .iter()
                .chain(&plan.ignored_losses)
                .find(|one| one.name == *group);
            let bounds = named.map_or(0..=0, |one| {
                let at_least = if self.has_hidden_record {
                    0
                } else {
                    one.records_at_least
                };
                at_least..=one.records_at_risk
            });
            expect_within(&format!("the loss of {group}"), bounds, lost.sum())?;
        }
        Ok(())
    }
}

fn expect<T: PartialEq + std::fmt::Debug>(what: &str, planned: T, found: T) -> Checked {
    match planned == found {
        true => Ok(()),
        false => {
            Err(Breach::Mispredicted.because(format_args!("{what}: {planned:?} was planned, not {found:?}")))
        }
    }
}

fn expect_within(what: &str, bounds: RangeInclusive<i64>, found: i64) -> Checked {
    match bounds.contains(&found) {
        true => Ok(()),
        false => {
            Err(Breach::Mispredicted.because(format_args!("{what}: {bounds:?} was planned, not {found}")))
        }
    }
}
