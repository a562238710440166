//! Transaction markers at the end of a log are no loss and records are one, whatever restarts.
use tidemark_core::contract::EventKind;
use tidemark_core::random::Random;
use tidemark_simulation::Membership;
use tidemark_simulation::{Setup, Simulation};

use crate::ten_days::{MONTH, commit, metric, play, settle};

/// Plays a scene in which `billing` has read the ten records and a transaction of one, and stands at 11 before two markers.
#[track_caller]
fn play_quiet(scene: impl AsyncFnOnce(&mut Simulation)) {
    play(10, async |simulation| {
        simulation.world().transact(0, 1, 2);
        commit(simulation, "billing", 11);
        settle(simulation).await;
        scene(simulation).await;
    });
}

#[track_caller]
fn assert_losses(simulation: &Simulation, expected: &[&str]) {
    let lost = simulation.events(EventKind::RecordsLost);
    let is_as_expected = lost
        .iter()
        .zip(expected)
        .all(|(event, words)| event.contains(words));
    assert!(
        lost.len() == expected.len() && is_as_expected,
        "{}",
        simulation.trace()
    );
}

async fn restart(simulation: &mut Simulation) {
    simulation.restart();
    settle(simulation).await;
}

#[test]
fn the_last_record_is_a_loss_whether_or_not_tidemark_runs() {
    for (has_transactions, is_down, expires) in (0..8).map(|bits| (bits & 1 > 0, bits & 2 > 0, bits & 4 > 0))
    {
        play(10, async |simulation| {
            if has_transactions {
                simulation.world().allow_transactions();
            }
            commit(simulation, "export", 9);
            settle(simulation).await;
            if expires {
                simulation.world().remove_groups(&["export".into()], true);
                settle(simulation).await;
            }
            if is_down {
                simulation.kill();
            }
            simulation.world().purge(0, 10);
            simulation.start();
            settle(simulation).await;
            restart(simulation).await;
            assert_losses(
                simulation,
                &[if expires {
                    "9) was deleted"
                } else {
                    "1 unread record (9)"
                }],
            );
        });
    }
}

#[test]
fn markers_are_no_loss_whether_or_not_tidemark_runs() {
    for is_down in [false, true] {
        play_quiet(async |simulation| {
            if is_down {
                simulation.kill();
            }
            simulation.world().purge(0, 13);
            simulation.start();
            settle(simulation).await;
            simulation.kill();
            simulation.world().transact(0, 1, 1);
            restart(simulation).await;
            assert_losses(simulation, &[]);
            assert_eq!(metric(simulation, "new_loss"), None);
        });
    }
}

#[test]
fn a_group_that_has_lost_records_may_lose_the_last_offsets_too() {
    play_quiet(async |simulation| {
        simulation.world().transact(0, 1, 1);
        settle(simulation).await;
        simulation.world().transact(0, 1, 1);
        simulation.world().purge(0, 15);
        // A single poll sees the end of the log, and stores it with the first loss.
        simulation.restart();
        simulation.wait(1).await;
        simulation.kill();
        simulation.world().purge(0, 17);
        restart(simulation).await;
        assert_losses(simulation, &["(offsets 13-14)", "(offsets 15-16)"]);
    });
}

#[test]
fn a_stopped_group_is_not_overtaken_by_the_markers_that_go_unseen_before_it() {
    play(10, async |simulation| {
        simulation.world().membership = Membership::Classic;
        simulation.world().transact(0, 1, 1);
        commit(simulation, "billing", 11);
        simulation.wait(10).await;
        simulation.kill();
        simulation.world().purge(0, 12);
        restart(simulation).await;
        assert_losses(simulation, &[]);
    });
}

#[test]
fn lost_offsets_with_markers_among_them_are_a_bound() {
    play_quiet(async |simulation| {
        for _ in 0..3 {
            simulation.world().transact(0, 1, 2);
        }
        settle(simulation).await;
        simulation.world().purge(0, 22);
        settle(simulation).await;
        assert_losses(
            simulation,
            &["up to 9 unread records (offsets 13-21) were deleted"],
        );
    });
}

#[test]
fn a_stopped_group_at_a_deleted_marker_is_in_danger_from_the_next_record() {
    for (resumes_at, is_down) in [(13, false), (14, false), (17, false), (14, true), (17, true)] {
        play_quiet(async |simulation| {
            simulation.world().membership = Membership::Classic;
            simulation.world().purge(0, 13);
            settle(simulation).await;
            assert_eq!(simulation.events(EventKind::HeadroomLow), [""; 0]);
            simulation.world().transact(0, 3, 1);
            settle(simulation).await;
            let mut warnings = simulation.events(EventKind::HeadroomLow);
            warnings.retain(|warning| warning.contains("marker"));
            let is_warned =
                matches!(&warnings[..], [only] if only.contains("orders:0 --reset-offsets --to-earliest"));
            assert!(is_warned, "{}", simulation.trace());
            assert_eq!(metric(simulation, "reader_near_limit"), Some(1.0));
            if is_down {
                simulation.kill();
            }
            commit(simulation, "billing", resumes_at);
            simulation.start();
            settle(simulation).await;
            restart(simulation).await;
            let skipped = ["may have skipped up to 4 records (offsets 13-16)"];
            assert_losses(simulation, if resumes_at == 17 { &skipped } else { &[] });
        });
    }
}

/// The ledger demands each loss once, and no report of markers.
#[test]
fn random_transactions_expiries_and_restarts_are_reported_truly() {
    let seeds = match std::env::var("TIDEMARK_SEED") {
        Ok(first) => first.parse().map(|first| first..first + 2_000).unwrap(),
        Err(_) => 0..60_u64,
    };
    let mut reported = 0;
    for seed in seeds {
        let outcome = Simulation::play(Setup::traced(seed), async |simulation| {
            let mut random = Random::seeded(seed);
            simulation.world().allow_transactions();
            simulation.world().membership = random.pick(&[Membership::None, Membership::Classic]);
            simulation.declare(MONTH);
            simulation.wait(1).await;
            for group in ["billing", "export"] {
                commit(simulation, group, 0);
            }
            settle(simulation).await;
            for _ in 0..25 {
                take_step(simulation, &mut random);
                simulation.wait(random.pick(&[0, 1, 20, 50])).await;
            }
            simulation.start();
            settle(simulation).await;
        });
        outcome.assert_sound(&format!("seed {seed}"));
        reported += outcome.totals.losses_reported;
    }
    assert!(reported > 20, "{reported}");
}

fn take_step(simulation: &mut Simulation, random: &mut Random) {
    let log = simulation.world().cluster.log(0.into()).clone();
    let step = random.index(9);
    simulation
        .world()
        .note(format_args!("step {step} on {}..{}", log.start, log.end()));
    match step {
        0 | 1 => simulation
            .world()
            .transact(0, 1 + random.index(3), 1 + random.index(2)),
        2..=4 => {
            let group = random.pick(&["billing", "billing", "export"]);
            if let Some(last) = (log.start..log.end()).rfind(|offset| !log.record(*offset).is_marker) {
                simulation
                    .world()
                    .note(format_args!("{group} commits {}", last + 1));
                commit(simulation, group, last + 1);
            }
        }
        5 | 6 => simulation.world().purge(0, log.end()),
        7 => simulation.kill(),
        _ => simulation.restart(),
    }
}
