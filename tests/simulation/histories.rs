//! Random histories on fixed seeds. The command `simulate` plays new ones.
use tidemark_simulation::history::play;
use tidemark_simulation::search::search;
use tidemark_simulation::{Setup, Totals};
use tidemark_testkit::random::rounds;

#[test]
fn every_history_keeps_the_guarantee() {
    let findings = search(play, rounds(60, 50_000), |_, _| {});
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

/// Each of these takes a path that fewer than one history in 100,000 takes.
#[test]
fn rare_histories_keep_the_guarantee() {
    for (seed, what) in [
        (
            993_287_225_274,
            "a truncated commit expires while polls are incomplete",
        ),
        (
            993_287_218_459,
            "another client repeats a part of a change that is being rolled back",
        ),
        (
            993_287_211_371,
            "another client limits a table after a lost response",
        ),
        (
            993_287_260_692,
            "only a required group counts at a delayed deletion",
        ),
        (
            45_060_628_088,
            "the topic is deleted before an accepted loss is verified",
        ),
        (
            45_060_736_368,
            "a partition without a commit is purged while polls are incomplete",
        ),
        (993_287_236_675, "a group expires while no Topic owns its topic"),
        (
            22_544_523_272,
            "a deposed coordinator answers a poll in which groups move",
        ),
        (
            939_513_842_613,
            "changes that wait for a broker keep polls from storing",
        ),
        (
            939_513_780_815,
            "another client repeats a part of a change that is late",
        ),
        (
            939_513_803_116,
            "compaction is rolled back after another client's edit",
        ),
        (939_513_697_801, "the last records come amid every poll"),
        (578_866_797_418, "a broker that lags hides compaction from trim"),
        (502_839_886_365, "a clock comes back amid the poll of a trim"),
        (585_034_159_228, "an unstored group expires between two Topics"),
        (
            585_034_244_448,
            "a log is cut amid the last poll that can read it",
        ),
        (
            585_034_277_286,
            "a deposed coordinator shows a group that has expired",
        ),
        (806_586_380_337, "a fenced leader answers beside the last broker"),
        (861_934_067_693, "compaction is to end during a conflict"),
        (
            861_933_885_654,
            "a group is deleted after its coordinator has shown a former commit",
        ),
    ] {
        play(Setup::traced(seed)).assert_sound(what);
    }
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
