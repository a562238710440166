//! Plays many histories on all cores, and goes on after a violation.
use std::collections::BTreeMap;
use std::fmt;
use std::ops::Range;
use std::panic::catch_unwind;
use std::sync::atomic::{AtomicU64, Ordering};

use parking_lot::Mutex;

use crate::{Breach, Outcome, Setup, Totals};

/// A trim that is held up on its way is excused, and so is an intended difference after a restart. At most one in so many
/// histories may have either, so that the excuse cannot hide a fault.
const HISTORIES_PER_EXCUSE: u64 = 100;
/// The same for a restart that forgets the rate of appends. It has a bound of its own, because that rate counts for 23 hours
/// beside every stopped reader, and so decides in about one history in a hundred.
const HISTORIES_PER_FORGOTTEN_RATE: u64 = 50;
/// The seeds of one kind that are listed.
const MAX_LISTED: usize = 12;

/// What some histories have come to.
#[derive(Debug, Clone, Default)]
pub struct Findings {
    pub histories: u64,
    pub totals: Totals,
    /// By kind, the seeds that end in a violation, each with its detail.
    pub failures: BTreeMap<Breach, BTreeMap<u64, String>>,
}

/// Plays the history of each seed. After each one, `progress` hears of the findings so far, and of its seed if it failed.
pub fn search(
    play: fn(Setup) -> Outcome,
    seeds: Range<u64>,
    progress: impl Fn(&Findings, Option<u64>) + Sync,
) -> Findings {
    let (next, findings) = (AtomicU64::new(seeds.start), Mutex::new(Findings::default()));
    let play_some = || {
        for seed in std::iter::repeat_with(|| next.fetch_add(1, Ordering::Relaxed))
            .take_while(|seed| *seed < seeds.end)
        {
            let (violation, totals) = match catch_unwind(|| {
                play(Setup {
                    seed,
                    ..Setup::default()
                })
            }) {
                Ok(outcome) => (outcome.violation, outcome.totals),
                Err(_) => (
                    Some(Breach::Panicked.because("the history has panicked")),
                    Totals::default(),
                ),
            };
            let mut findings = findings.lock();
            findings.histories += 1;
            findings.totals += totals;
            let failed = violation.as_ref().map(|_| seed);
            if let Some(violation) = violation {
                findings
                    .failures
                    .entry(violation.breach)
                    .or_default()
                    .insert(seed, violation.detail);
            }
            progress(&findings, failed);
        }
    };
    let cores = std::thread::available_parallelism().map_or(1, usize::from);
    std::thread::scope(|scope| (0..cores).for_each(|_| _ = scope.spawn(play_some)));
    findings.into_inner()
}

impl Findings {
    pub fn violations(&self) -> usize {
        self.failures.values().map(BTreeMap::len).sum()
    }

    fn has_too_many_excuses(&self) -> bool {
        let totals = &self.totals;
        let others = totals.late_trims + totals.intended_differences - totals.forgotten_rates;
        // A short search may meet a few by chance.
        others > 5 + self.histories / HISTORIES_PER_EXCUSE
            || totals.forgotten_rates > 5 + self.histories / HISTORIES_PER_FORGOTTEN_RATE
    }

    pub fn is_sound(&self) -> bool {
        self.failures.is_empty() && !self.has_too_many_excuses()
    }
}

impl fmt::Display for Findings {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (breach, seeds) in &self.failures {
            let listed = Vec::from_iter(seeds.keys().take(MAX_LISTED).map(u64::to_string));
            writeln!(formatter, "{breach:?} ({}): {}", seeds.len(), listed.join(" "))?;
            seeds
                .values()
                .take(1)
                .try_for_each(|detail| writeln!(formatter, "  {detail}"))?;
        }
        if self.has_too_many_excuses() {
            writeln!(
                formatter,
                "Too many histories have a late trim or an intended difference; {} have a forgotten rate.",
                self.totals.forgotten_rates
            )?;
        }
        write!(
            formatter,
            "{} histories, {} with a violation",
            self.histories,
            self.violations()
        )?;
        let totals = self.totals;
        let sums = [
            (totals.trimmed, "records trimmed"),
            (totals.lowered, "lowerings"),
            (totals.blocked, "blocked changes"),
            (totals.clamped, "steps of clamps"),
            (totals.rolled_back, "rollbacks"),
            (totals.topics_deleted, "topics deleted"),
            (totals.losses_reported, "losses reported"),
            (totals.records_lost_with_power, "records lost with the power"),
            (totals.late_trims, "late trims"),
            (
                totals.intended_differences,
                "intended differences after a restart",
            ),
        ];
        let mut happened = sums.into_iter().filter(|(sum, _)| *sum > 0);
        happened.try_for_each(|(sum, what)| write!(formatter, ", {sum} {what}"))
    }
}
