//! Random histories on fixed seeds. The command `simulate` plays new ones.
use tidemark_simulation::history::play;
use tidemark_simulation::search::search;
use tidemark_simulation::{Setup, Totals};
use tidemark_testkit::random::rounds;

#[test]
fn every_history_keeps_the_guarantee() {
    let findings = search(play, rounds(70, 50_000), |_, _| {});
    assert!(findings.is_sound(), "{findings}");
    let Totals {
        trimmed,
        lowered,
        rolled_back,
        topics_deleted,
        losses_reported,
        ..
    } = findings.totals;
    let sums = [trimmed, lowered, rolled_back, topics_deleted, losses_reported];
    assert!(sums.iter().all(|sum| *sum > 0), "{findings}");
}

#[test]
fn a_seed_replays_its_history() {
    for seed in rounds(2, 20) {
        let traced = play(Setup::traced(seed));
        assert_eq!(traced, play(Setup::traced(seed)), "seed {seed}");
        assert_eq!(
            traced.totals,
            play(Setup {
                seed,
                ..Setup::default()
            })
            .totals,
            "seed {seed}"
        );
    }
}
