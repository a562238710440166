//! Random histories of a partition with trim, beside a twin without it: disordered timestamps, resets, expiry,
//! open transactions, pauses, edits and crashes. Trim takes no record that is younger than `olderThan` or that
//! a counted reader has not read, and each trap that is left open is found.
//!
//! 20,000 histories in the normal run, a million with `TIDEMARK_LONG=1`.
mod max_age;
mod rules;
mod world;

use self::world::{Broken, Trap, TrimWorld};
use crate::support::random::rounds;

/// Records that trim took in a history, or the promise that it broke.
fn history(seed: u64, trap: Option<Trap>) -> Result<i64, (Broken, String)> {
    let mut world = TrimWorld::new(seed, trap);
    for _ in 0..60 {
        world.step()?;
    }
    let trimmed = world.trimmed;
    world.finish()?;
    Ok(trimmed)
}

#[test]
fn no_history_trims_a_young_or_unread_record() {
    let seeds = rounds(20_000, 1_000_000);
    let count = seeds.end - seeds.start;
    let (mut with_trim, mut records) = (0, 0);
    for seed in seeds {
        let trimmed =
            history(seed, None).unwrap_or_else(|(broken, state)| panic!("seed {seed}: {broken:?}\n{state}"));
        with_trim += u64::from(trimmed > 0);
        records += trimmed;
    }
    println!("{count} histories, {with_trim} of them trimmed {records} records");
    assert!(with_trim >= count / 5, "{with_trim} of {count} is too few");
}

/// Requires that some history breaks this promise first.
fn is_found(trap: Trap, expected: Broken) {
    let breaks = |seed: &u64| history(*seed, Some(trap)).is_err_and(|(broken, _)| broken == expected);
    let seed = (1..20_000).find(breaks);
    println!("{trap:?}: {expected:?} with seed {seed:?}");
    assert!(seed.is_some(), "no history shows {trap:?}");
}

#[test]
fn trimming_a_partition_without_readers_is_found() {
    is_found(Trap::NoReaderMeansAllRead, Broken::NoReader);
}

#[test]
fn trimming_by_the_present_position_is_found() {
    is_found(Trap::PresentPosition, Broken::ResetCannotBeUndone);
}

#[test]
fn trimming_the_young_segment_before_expired_ones_is_found() {
    is_found(Trap::YoungSegment, Broken::ExposedToTheTimeRule);
}
