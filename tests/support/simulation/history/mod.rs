//! Random histories: a careless team, its producers and readers, and a troubled cluster.
mod absences;
mod manifests;
mod prediction;
mod probation;
mod settling;
mod steps;

use std::sync::Arc;
use std::time::Duration;

use tidemark_core::random::Random;
use tokio::time::Instant;
use tokio_util::task::AbortOnDropHandle;

use self::absences::WayOut;
pub use self::steps::Step;
use crate::cluster::{GROUPS, PARTITIONS, Partition, partitions};
use crate::{Membership, Moment, Outcome, Setup, Simulation, Spec};

/// A group whose name shows that it has only had a look.
const THROW_AWAY_GROUP: &str = "console-consumer-2";
const STEPS: usize = 30;
/// The seeds that this divides have a history without a disturbance, in which plans are held to what then happens.
pub const PREDICTION_EVERY: u64 = 10;

/// What every history has, each as often as it is named.
const DAILY: [Step; 10] = {
    use Step::*;
    [
        Produce,
        Produce,
        ProduceNearLimit,
        CatchUp,
        CatchUp,
        Read,
        Reset,
        Edit,
        Pass,
        Heal,
    ]
};

/// A history has only some of these, so that each meets the others in every mix, and also alone.
const TROUBLES: &[Step] = {
    use Step::*;
    &[
        DeleteGroup,
        ExpireGroup,
        QuietWeeks,
        Outage,
        StartOver,
        Abandon,
        OutdateEpochs,
        EditSize,
        EditSegments,
        EditClamp,
        EditAllow,
        EditDeclared,
        EditIgnored,
        EditCompaction,
        Uncompact,
        EditReported,
        Rename,
        CommitLastRead,
        EditMinAge,
        EditWhenNone,
        EditRules,
        LowerNearLimit,
        LowerAndReset,
        LowerBehindShield,
        RaiseAndAlter,
        Pause,
        Spoil,
        DeleteResource,
        DeleteWithDelay,
        ToggleObserve,
        ApplyChange,
        ApplyTrim,
        Alter,
        AlterSize,
        AlterCompaction,
        Purge,
        ReadAndPurge,
        PurgeAndSkip,
        Tail,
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
        StartEmpty,
        Throttle,
        Reconnect,
        SpoilRead,
        SpoilWrite,
        AddPartition,
        Nights,
        Bursts,
        LoseRegister,
    ]
};

/// Plays the history of a seed.
pub fn play(setup: Setup) -> Outcome {
    if setup.seed.is_multiple_of(PREDICTION_EVERY) {
        return prediction::play(setup);
    }
    let mut random = Random::seeded(setup.seed);
    let share = random.pick(&[2, 4, 8]);
    let mut troubles: Vec<Step> = TROUBLES
        .iter()
        .copied()
        .filter(|_| random.one_in(share))
        .collect();
    // It makes every poll slow.
    troubles.extend(random.one_in(500).then_some(Step::Crowd));
    play_with(setup, random.pick(&[1, 1, 1, 1, 1, 2, 2, 3]), &troubles)
}

/// Plays a history on so many topics with these troubles.
pub fn play_with(setup: Setup, topics: usize, troubles: &[Step]) -> Outcome {
    Simulation::play(setup, async |simulation| {
        simulation.world().has_election = troubles.contains(&Step::TakeOver);
        simulation.world().membership = match troubles.contains(&Step::StartOver) {
            true if setup.seed.is_multiple_of(4) => Membership::Consumer,
            true => Membership::Classic,
            false => Membership::None,
        };
        if troubles.contains(&Step::ReadAndPurge) {
            simulation.world().cluster.limit_size();
        }
        let commit_last_read = troubles.contains(&Step::CommitLastRead).then_some(GROUPS[0]);
        simulation.world().last_read_group = commit_last_read;
        let spec = Spec {
            partitions: if troubles.contains(&Step::AddPartition) {
                1
            } else {
                PARTITIONS
            },
            commit_last_read,
            needs_reader: troubles.contains(&Step::EditWhenNone),
            ..Spec::days(50).trimmed_after(5)
        };
        let mut team = Team::new(simulation, setup.seed, vec![spec; topics]);
        team.begin().await;
        for _ in 0..STEPS {
            let is_daily = troubles.is_empty() || team.random.one_in(2);
            let step = team.random.pick(if is_daily { &DAILY } else { troubles });
            team.take(step).await;
            team.linger().await;
            if team.simulation.world().violation.is_some() {
                return;
            }
        }
        team.settle().await;
    })
}

/// Ends a scene as a history ends that has `taken` these steps: the readers catch up, and `spec` has to come into force.
pub async fn settle(simulation: &mut Simulation, spec: Spec, taken: &[Step]) {
    let mut team = Team::new(simulation, 0, vec![spec]);
    team.taken.extend(taken);
    team.settle().await;
}

struct Team<'a> {
    simulation: &'a mut Simulation,
    random: Random,
    /// The manifest of each topic that the history has.
    specs: Vec<Spec>,
    taken: Vec<Step>,
    /// The end that a log had before each unclean election.
    cut_ends: Vec<(Partition, i64)>,
    /// The last `tidemark apply`.
    command: Option<AbortOnDropHandle<()>>,
    /// When the last process that was frozen runs again.
    calm_at: Instant,
    /// How the second group ceases to count at the end, if it does not come back.
    way_out: Option<WayOut>,
}

fn seconds(count: u64) -> Duration {
    Duration::from_secs(count)
}

impl<'a> Team<'a> {
    fn new(simulation: &'a mut Simulation, seed: u64, specs: Vec<Spec>) -> Self {
        Self {
            simulation,
            random: Random::seeded(seed).fork(),
            specs,
            taken: Vec::new(),
            cut_ends: Vec::new(),
            command: None,
            way_out: None,
            calm_at: Instant::now(),
        }
    }

    async fn begin(&mut self) {
        for (topic, spec) in self.specs.iter().enumerate() {
            self.simulation.declare_topic(topic, *spec);
        }
        self.simulation.wait(1).await;
        let mut world = self.simulation.world();
        for partition in (0..self.specs.len()).flat_map(partitions) {
            world.produce(partition, 6, 40);
            world.produce(partition, 6, 20);
            for group in GROUPS {
                world.commit(&[group.into()], partition, self.random.between(0, 8), true);
            }
        }
    }

    /// Most steps fall into the middle of what Tidemark does.
    async fn linger(&mut self) {
        if self.random.one_in(3) {
            self.simulation.start();
        }
        match self.random.below(8) {
            0..=2 => {}
            3 | 4 => self.until_some_requests(30).await,
            5 => self.simulation.until(Moment::Write, seconds(11)).await,
            _ => self.simulation.wait(self.random.pick(&[1, 6, 11, 21])).await,
        }
    }

    async fn until_some_requests(&mut self, most: u64) {
        let moment = Moment::Requests(1 + self.random.below(most));
        self.simulation.until(moment, seconds(11)).await;
    }
}

/// A thousand groups of one coordinator.
pub fn crowd() -> Vec<Arc<str>> {
    (0..1_000)
        .map(|number| format!("crowd-{number}").into())
        .collect()
}
