//! The command that searches random histories for a violation of the guarantee.
use std::io::{Write as _, stderr, stdout};
use std::process::ExitCode;
use std::time::Instant;

use clap::Parser;
use tidemark_simulation::search::search;
use tidemark_simulation::{Setup, engine, history};

/// A history spends a fifth of its time in the allocator of the system.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// The histories between two lines of progress.
const PROGRESS_INTERVAL: u64 = 2_000;

/// Plays random histories of Tidemark on a simulated Kafka cluster, and lists by kind the seeds that break the guarantee.
///
/// The exit code is 1 if there is any.
#[derive(Debug, Parser)]
struct Arguments {
    /// How many histories to play, on all cores. A single one prints its steps
    #[arg(value_parser = clap::value_parser!(u64).range(1..=u64::from(u32::MAX)))]
    histories: u64,
    /// The seed of the first history, from which the others count on [default: a random one]
    #[arg(long, value_parser = clap::value_parser!(u64).range(..=u64::MAX / 2))]
    seed: Option<u64>,
    /// Play them on the real storage engine, each a second time with further restarts
    #[arg(long = "engine")]
    is_on_engine: bool,
}

fn main() -> ExitCode {
    let Arguments {
        histories,
        seed,
        is_on_engine,
    } = Arguments::parse();
    let play = if is_on_engine { engine::play } else { history::play };
    let first = seed.unwrap_or_else(|| fastrand::u64(..1 << 40));
    // A reader that has gone changes no result.
    let say = |line: &str| _ = writeln!(stdout(), "{line}");
    say(&format!("The first seed is {first}."));
    if histories == 1 {
        say(&play(Setup::traced(first)).trace.join("\n"));
    }
    let began = Instant::now();
    let findings = search(play, first..first + histories, |so_far, failed| {
        failed.inspect(|seed| _ = writeln!(stderr(), "The seed {seed} fails."));
        if so_far.histories % PROGRESS_INTERVAL == 0 {
            let (played, failed, seconds) =
                (so_far.histories, so_far.violations(), began.elapsed().as_secs());
            _ = writeln!(
                stderr(),
                "{played} of {histories} after {seconds} s, {failed} with a violation"
            );
        }
    });
    say(&findings.to_string());
    if findings.violations() > 0 && histories > 1 {
        say("To replay a seed, give `1 --seed SEED` in place of the number of histories.");
    }
    ExitCode::from(u8::from(!findings.is_sound()))
}
