//! Random histories of a Topic on the real engine, through the real reconciler, with real files and sockets.
//!
//! | | |
//! |---|---|
//! | `manifest`, `steps` | what a careless team declares and does, by a seed |
//! | `sidecar`, `operator`, `clients` | the two processes of Tidemark, and Kafka clients |
//! | `disk` | the page cache, which a loss of power empties |
//! | `history` | one play of the steps |
//! | `limits`, `ledger` | what must hold, checked after every act |
//! | `pod` | both processes without a ledger, for tests with clients of their own |
//! | `restarts` | the comparison with a second play that has further restarts |
//!
//! One thing happens at a time, except that an append may await its flush, and the cleaner does not run. `tests/engine` has races, kills in the middle of a change,
//! transactions, members of groups and cleaning.
mod clients;
mod disk;
mod history;
mod ledger;
mod limits;
mod manifest;
mod operator;
mod pod;
mod restarts;
mod sidecar;
mod steps;

use tidemark_core::random::Random;
pub use tidemark_log::open_log::Durability;

use self::history::History;
pub use self::limits::{Config, Limits};
pub use self::manifest::Manifest;
pub use self::pod::Pod;
use self::restarts::IntendedDifference;
pub use self::steps::{Place, Step, Stop, draw};
use crate::ledger::Checked;
use crate::{Defence, Outcome, Setup};

const TOPIC: &str = "orders";
/// The name of the last group shows that it is a throw-away one.
const GROUPS: [&str; 3] = ["billing", "audit", "console-consumer-2"];
const MAX_PARTITIONS: usize = 4;
const MINUTE_MS: i64 = 60_000;
const HOUR_MS: i64 = 60 * MINUTE_MS;
/// The second play of a random history restarts the engine after one in so many steps: without a pending change, and
/// with one.
const STEPS_PER_RESTART: [u64; 2] = [12, 5];

/// Plays the history of a seed.
pub fn play(setup: Setup) -> Outcome {
    play_steps(setup, &draw(setup.seed), STEPS_PER_RESTART)
}

/// Plays written steps, with a restart after each in the second play. It fails if the ledger finds anything.
/// A scene with a loss of power has no further restarts, because they would flush what it is meant to lose.
#[track_caller]
pub fn scene(steps: &[Step]) -> Outcome {
    let has_power_loss = steps
        .iter()
        .any(|step| matches!(step, Step::RestartEngine(Stop::PowerLoss(_))));
    let steps_per_restart = if has_power_loss { u64::MAX } else { 1 };
    let outcome = play_steps(Setup::traced(1), steps, [steps_per_restart; 2]);
    outcome.assert_sound("the scene");
    outcome
}

fn play_steps(setup: Setup, steps: &[Step], steps_per_restart: [u64; 2]) -> Outcome {
    Defence::remove_only(setup.without);
    let mut random = Random::seeded(setup.seed).fork();
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()
        .unwrap();
    runtime.block_on(async {
        let durability = match steps.first() {
            Some(Step::RunWith(durability, _)) => *durability,
            _ => Durability::default(),
        };
        let (mut plain, mut restarted) = (
            History::begin(setup.is_traced, durability).await,
            History::begin(setup.is_traced, durability).await,
        );
        let mut difference = None;
        let mut take_all = async || -> Checked {
            for step in steps {
                plain.take(step).await?;
                restarted.take(step).await?;
                let is_due = random.one_in(steps_per_restart[usize::from(plain.ledger.has_pending())]);
                if is_due && !plain.awaits_flush() {
                    plain.settle().await?;
                    restarted.settle().await?;
                    let stop = random.pick(&[Stop::Clean, Stop::Crash]);
                    restarted.take(&Step::RestartEngine(stop)).await?;
                    if stop == Stop::Clean {
                        // A later loss of power takes the same from both.
                        plain.sidecar.write_back();
                    }
                }
                if difference.is_none() && plain.is_settled {
                    difference = restarts::compare(&mut plain, &mut restarted)?;
                }
            }
            Ok(())
        };
        let violation = take_all().await.err();
        plain.sidecar.stop().await;
        restarted.sidecar.stop().await;
        let mut totals = plain.ledger.totals;
        totals.intended_differences = difference.is_some().into();
        totals.forgotten_rates = (difference == Some(IntendedDifference::AppendRate)).into();
        let second = restarted
            .trace
            .map(|trace| [vec!["With further restarts:".to_owned()], trace].concat());
        let mut trace = Vec::from_iter(plain.trace.into_iter().chain(second).flatten());
        trace.extend(difference.map(|cause| format!("The plays differ as intended: {cause:?}")));
        Outcome {
            violation,
            totals,
            trace,
        }
    })
}
