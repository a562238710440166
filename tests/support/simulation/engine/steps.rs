//! The steps of a history. They are drawn before it begins, so that both of its plays take the same ones.
use std::time::Duration;

use tidemark_core::random::Random;
use tidemark_log::open_log::Durability;

use super::manifest::{Edit, LIMIT_KEYS, Manifest, RETENTIONS_MS, draw_value};
use super::{GROUPS, HOUR_MS, MAX_PARTITIONS, MINUTE_MS};
use crate::log::{DAY_MS, RETENTION_MS};

const STEPS: usize = 16;
const DURABILITIES: [Durability; 3] = [
    Durability::PageCache,
    Durability::Interval(Duration::from_secs(1)),
    Durability::Ack,
];

/// How the engine ends before it starts again.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Stop {
    Clean,
    Crash,
    /// The machine fails. The seed decides what each file keeps of the bytes that were not synced.
    PowerLoss(u64),
}

/// A place in a log, as a percentage of the way from its start to its end.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Place {
    pub partition: usize,
    pub percent: i64,
}

/// A partition that the topic does not have stands for one that it has.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Step {
    /// The Topic is created or edited.
    Declare(Box<Manifest>),
    DeleteResource,
    /// A batch is appended for each age of its timestamp.
    Produce {
        partition: usize,
        ages_ms: Vec<i64>,
    },
    /// A batch of this age is appended. Under `--durability ack` it awaits its flush until the next step is done, if
    /// that edits the Topic or a setting.
    ProduceSlowly {
        partition: usize,
        age_ms: i64,
    },
    /// A batch is appended to this partition, a flush fails, and the engine is killed. Under `--durability ack` that
    /// is the flush of a second batch, and otherwise that of all unflushed records.
    FailFlush(usize),
    /// A group reads on, or is reset.
    Commit(&'static str, Place),
    CommitBeyondEnd(&'static str, usize),
    /// A group moves to this percentage of every log.
    CommitAll(&'static str, i64),
    DeleteGroup(&'static str),
    /// A consumer without a group fetches.
    Fetch(Place),
    /// Another client sets or removes a setting of the topic.
    Alter(&'static str, Option<String>),
    /// Another client adds a partition.
    AddPartition,
    /// Another client deletes records.
    Purge(Place),
    /// Another client deletes the topic.
    DeleteTopic,
    /// So many milliseconds pass, and then a retention pass runs.
    Wait(i64),
    RestartEngine(Stop),
    /// The engine starts again with this `--durability`, unless it has it.
    RunWith(Durability, Stop),
    StopOperator,
    StartOperator,
    /// The operator is killed after its next reconciliation has acted and before it has written anything.
    KillOperator,
}

/// What only some histories have, so that each meets the others in every mix.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Trouble {
    Edit(Edit),
    /// Timestamps are old, near a limit, or ahead of the clock.
    Replay,
    CommitBeyondEnd,
    DeleteGroup,
    Fetch,
    Alter,
    AddPartition,
    Purge,
    DeleteTopic,
    DeleteResource,
    ShortWait,
    /// Two weeks pass without an edit, in which only one group reads.
    QuietWeeks,
    /// A limit is edited just after all groups have run, and then one runs only once a day, after a burst of records.
    Nights,
    RestartEngine,
    PowerLoss,
    FailedFlush,
    ChangeDurability,
    StopOperator,
    KillOperator,
}

const TROUBLES: [Trouble; 19] = {
    use Trouble::*;
    [
        Replay,
        CommitBeyondEnd,
        DeleteGroup,
        Fetch,
        Alter,
        AddPartition,
        Purge,
        DeleteTopic,
        DeleteResource,
        ShortWait,
        QuietWeeks,
        Nights,
        RestartEngine,
        PowerLoss,
        PowerLoss,
        FailedFlush,
        ChangeDurability,
        StopOperator,
        KillOperator,
    ]
};

/// The steps of the history of a seed.
pub fn draw(seed: u64) -> Vec<Step> {
    let mut random = Random::seeded(seed);
    let share = random.pick(&[2, 4, 6]);
    let troubles = Edit::OPTIONAL.map(Trouble::Edit).into_iter().chain(TROUBLES);
    let troubles = Vec::from_iter(troubles.filter(|_| random.one_in(share)));
    let durability = random.pick(&DURABILITIES);
    let mut team = Team {
        durability,
        manifest: Manifest::new(1 + random.index(MAX_PARTITIONS - 1)),
        per_partition: !random.one_in(4),
        groups: random.pick(&[&GROUPS[..1], &GROUPS[..1], &GROUPS[..2], &GROUPS[1..]]),
        steps: vec![Step::RunWith(durability, Stop::Clean)],
        random,
    };
    team.begin(&troubles);
    for _ in 0..STEPS {
        if troubles.is_empty() || team.random.below(5) < 3 {
            team.work();
        } else {
            let trouble = team.random.pick(&troubles);
            team.cause(trouble);
        }
        if troubles.contains(&Trouble::StopOperator) && team.random.one_in(4) {
            team.steps.push(Step::StartOperator);
        }
    }
    team.steps.extend(
        troubles
            .contains(&Trouble::StopOperator)
            .then_some(Step::StartOperator),
    );
    team.wait(3 * HOUR_MS);
    team.steps
}

struct Team {
    random: Random,
    manifest: Manifest,
    durability: Durability,
    /// Whether its Topic has settings per partition.
    per_partition: bool,
    groups: &'static [&'static str],
    steps: Vec<Step>,
}

impl Team {
    /// Declares the topic, fills it with some days of records, and mostly lets the groups read a part of them.
    fn begin(&mut self, troubles: &[Trouble]) {
        for trouble in troubles {
            match trouble {
                Trouble::Edit(edit) => self.edit(*edit),
                Trouble::DeleteResource => self.edit(Edit::Deletion),
                _ => {}
            }
        }
        if self.per_partition {
            let retention_ms = self.random.pick(&RETENTIONS_MS[3..]).to_string();
            self.manifest
                .config
                .set(Some(0), RETENTION_MS, Some(retention_ms));
        }
        self.declare(&[]);
        for partition in 0..self.manifest.partitions {
            let days = [9, 6, 5, 2, 0].into_iter().filter(|_| !self.random.one_in(4));
            let ages_ms = days.map(|days| days * DAY_MS).collect();
            self.steps.push(Step::Produce { partition, ages_ms });
        }
        if !troubles.contains(&Trouble::Edit(Edit::WhenNone)) || self.random.one_in(2) {
            for group in self.groups {
                self.steps
                    .push(Step::CommitAll(group, self.random.between(0, 100)));
            }
        }
    }

    fn edit(&mut self, edit: Edit) {
        self.manifest.edit(&mut self.random, edit, self.per_partition);
    }

    /// A pause and a typo last until the next edit.
    fn declare(&mut self, edits: &[Edit]) {
        (self.manifest.is_paused, self.manifest.has_typo) = (false, false);
        edits.iter().for_each(|edit| self.edit(*edit));
        self.steps.push(Step::Declare(Box::new(self.manifest.clone())));
    }

    /// Trim goes by the positions that an earlier pass has seen.
    fn wait(&mut self, ms: i64) {
        self.steps
            .extend(self.manifest.older_than_ms.map(|_| Step::Wait(MINUTE_MS / 2)));
        self.steps.push(Step::Wait(ms));
    }

    fn place(&mut self) -> Place {
        Place {
            partition: self.random.index(MAX_PARTITIONS),
            percent: self.random.between(-10, 130).clamp(0, 100),
        }
    }

    /// A step that every history has.
    fn work(&mut self) {
        let (group, place) = (self.random.pick(self.groups), self.place());
        let count = 1 + self.random.index(3);
        let step = match self.random.below(14) {
            0..=3 => Step::Produce {
                partition: place.partition,
                ages_ms: vec![0; count],
            },
            4 | 5 => Step::Commit(group, place),
            6 => Step::CommitAll(group, 100),
            7..=10 => {
                if self.durability == Durability::Ack && self.random.one_in(2) {
                    self.steps.push(Step::ProduceSlowly {
                        partition: place.partition,
                        age_ms: self.random.pick(&[0, 2, 9, 9]) * DAY_MS,
                    });
                }
                return self.declare(&vec![Edit::Limit; count]);
            }
            _ => {
                let hours = self.random.pick(&[1, 3, 12, 24, 24, 48, 192]);
                let ms = hours * HOUR_MS + self.random.pick(&[0, 0, 1, -2 * MINUTE_MS]);
                return self.wait(ms);
            }
        };
        self.steps.push(step);
    }

    /// Mostly a producer has just begun segments and a group has read them, and more records come afterwards.
    fn lose_power(&mut self, group: &'static str, partition: usize) {
        let days = [5, 3, 1, 0].into_iter().filter(|_| !self.random.one_in(3));
        let ages_ms = days.map(|days| days * DAY_MS).collect();
        self.steps.push(Step::Produce { partition, ages_ms });
        if !self.random.one_in(3) {
            self.steps.push(Step::CommitAll(group, 100));
        }
        self.steps
            .push(Step::RestartEngine(Stop::PowerLoss(self.random.any())));
        let ages_ms = vec![self.random.pick(&[0, 0, 2 * DAY_MS]); self.random.index(4)];
        self.steps.push(Step::Produce { partition, ages_ms });
    }

    fn run_nightly(&mut self, group: &'static str, partition: usize) {
        self.steps
            .extend(self.groups.iter().map(|group| Step::CommitAll(group, 100)));
        self.declare(&[Edit::Limit, Edit::Limit]);
        for _ in 0..3 {
            let ages_ms = vec![0; self.random.pick(&[1, 2, 6])];
            self.steps.push(Step::Produce { partition, ages_ms });
            let days = self.random.pick(&[1, 1, 3]);
            self.wait(days * DAY_MS);
            self.steps.push(Step::CommitAll(group, 100));
        }
    }

    fn cause(&mut self, trouble: Trouble) {
        let (group, place) = (self.random.pick(self.groups), self.place());
        let random = &mut self.random;
        let step = match trouble {
            Trouble::Edit(edit) => {
                let count = 1 + random.index(2);
                return self.declare(&[edit, Edit::Limit][..count]);
            }
            Trouble::Replay => {
                let near_ms = [-1, 0, 1, 5 * MINUTE_MS - 1, 5 * MINUTE_MS, 30 * MINUTE_MS];
                let ages_ms = (0..3).map(|_| random.pick(&RETENTIONS_MS) - random.pick(&near_ms));
                Step::Produce {
                    partition: place.partition,
                    ages_ms: ages_ms.collect(),
                }
            }
            Trouble::CommitBeyondEnd => Step::CommitBeyondEnd(group, place.partition),
            Trouble::DeleteGroup => Step::DeleteGroup(group),
            Trouble::Fetch => Step::Fetch(place),
            Trouble::Alter => {
                let key = random.pick(&LIMIT_KEYS);
                let value = draw_value(random, key);
                Step::Alter(key, (!random.one_in(6)).then_some(value))
            }
            Trouble::AddPartition => Step::AddPartition,
            Trouble::Purge => Step::Purge(place),
            Trouble::DeleteTopic => Step::DeleteTopic,
            Trouble::DeleteResource => Step::DeleteResource,
            Trouble::ShortWait => Step::Wait(random.pick(&[0, 1, 4, 6]) * MINUTE_MS),
            Trouble::QuietWeeks => {
                for _ in 0..2 {
                    self.steps.push(Step::CommitAll(group, 100));
                    self.wait(7 * DAY_MS - HOUR_MS);
                }
                return;
            }
            Trouble::Nights => return self.run_nightly(group, place.partition),
            Trouble::RestartEngine => Step::RestartEngine(random.pick(&[Stop::Clean, Stop::Crash])),
            Trouble::PowerLoss => return self.lose_power(group, place.partition),
            Trouble::FailedFlush => {
                self.steps.push(Step::FailFlush(place.partition));
                // What the engine flushes meanwhile has to outlast the loss.
                self.wait(MINUTE_MS);
                return self.lose_power(group, place.partition);
            }
            Trouble::ChangeDurability => {
                self.durability = random.pick(&DURABILITIES);
                let power_loss = Stop::PowerLoss(random.any());
                Step::RunWith(
                    self.durability,
                    random.pick(&[Stop::Clean, Stop::Crash, power_loss]),
                )
            }
            Trouble::StopOperator => Step::StopOperator,
            Trouble::KillOperator => Step::KillOperator,
        };
        self.steps.push(step);
    }
}
