//! The seeds of the tests.
use std::ops::Range;

pub use tidemark_core::random::Random;

/// `TIDEMARK_SEED`, or else `default`. It is printed, so a test that fails shows it.
pub fn seed(default: u64) -> u64 {
    let seed = std::env::var("TIDEMARK_SEED").map_or(default, |text| {
        text.parse()
            .unwrap_or_else(|_| panic!("TIDEMARK_SEED={text} is not a number"))
    });
    eprintln!("TIDEMARK_SEED={seed}");
    seed
}

/// [`seed`] for a test that takes another one in each run.
pub fn fresh_seed() -> u64 {
    // Narrow, so that a test can count on from it.
    seed(fastrand::u32(..).into())
}

/// Whether this is a run of `tests/run --long`.
pub fn is_long() -> bool {
    std::env::var("TIDEMARK_LONG").is_ok_and(|long| long == "1")
}

/// A seed for each round of a test: `normal` of them, or `long` with `TIDEMARK_LONG=1`.
pub fn rounds(normal: u64, long: u64) -> Range<u64> {
    let first = seed(1);
    first..first + if is_long() { long } else { normal }
}
