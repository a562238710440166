//! Each defence is taken out of the product by a failpoint, and then the search has to fail.
use std::time::Duration;

use tidemark_simulation::cluster::{ORDERS, PARTITIONS};
use tidemark_simulation::history::{Step, crowd, play_with};
use tidemark_simulation::{Breach, Defence, Setup, Simulation, Spec};

use crate::common::{TRIMMED, UNTRIMMED, after_requests};

/// Searches histories with these troubles until one has this breach for want of a defence. It begins with the
/// seed that had it last, and prints the one to record here after a change of the model.
#[track_caller]
fn is_caught(defence: Defence, troubles: &[Step], breach: Breach, first_seed: u64) {
    let has_it = |seed: &u64| {
        let setup = Setup {
            seed: *seed,
            without: Some(defence),
            is_traced: false,
        };
        play_with(setup, 1, troubles)
            .violation
            .is_some_and(|found| found.breach == breach)
    };
    let seed = (first_seed..first_seed + 2_000)
        .find(has_it)
        .expect("a history that needs the defence");
    eprintln!("{defence:?}, {breach:?}: seed {seed}");
    play_with(Setup::traced(seed), 1, troubles).assert_sound("with the defence");
}

#[test]
fn without_agreement_a_lagging_broker_hides_a_group() {
    let troubles = [Step::Lag, Step::ElectCoordinator, Step::Reconnect];
    is_caught(Defence::Agreement, &troubles, Breach::FalseReport, 3);
}

#[test]
fn without_agreement_a_deposed_coordinator_is_believed() {
    is_caught(
        Defence::Agreement,
        &[Step::CutOff, Step::Reconnect],
        Breach::TrimmedUnread,
        641,
    );
}

#[test]
fn without_the_barrier_trim_passes_a_reset() {
    is_caught(
        Defence::Barrier,
        &[Step::ElectCoordinator],
        Breach::TrimmedUnread,
        3,
    );
}

#[test]
fn without_epochs_new_records_count_as_read() {
    is_caught(Defence::Epochs, &[Step::ElectUnclean], Breach::TrimmedUnread, 2);
}

#[test]
fn without_the_deadline_trim_deletes_from_a_new_topic() {
    let troubles = [Step::Freeze, Step::SpoilWrite, Step::Replace];
    is_caught(Defence::Deadline, &troubles, Breach::TrimmedYoung, 128);
}

#[test]
fn without_the_lease_two_leaders_write() {
    is_caught(Defence::Lease, &[Step::TakeOver], Breach::WroteWithoutLease, 1);
}

#[test]
fn without_the_mode_observe_writes() {
    is_caught(Defence::Mode, &[Step::ToggleObserve], Breach::WroteInObserve, 21);
}

#[test]
fn without_the_margin_a_lowering_takes_a_record_a_minute_later() {
    is_caught(
        Defence::Margin,
        &[Step::LowerNearLimit],
        Breach::LoweredBehindReader,
        15,
    );
}

#[test]
fn without_the_margin_trim_follows_a_reader_at_once() {
    is_caught(Defence::Margin, &[], Breach::TrimmedWithinMargin, 3);
}

#[test]
fn without_the_rollback_a_reset_stays_overtaken() {
    is_caught(
        Defence::Rollback,
        &[Step::LowerAndReset],
        Breach::NotRolledBack,
        1,
    );
}

#[test]
fn without_the_lock_trim_takes_the_record_that_a_lowering_rests_on() {
    let troubles = [Step::LowerBehindShield, Step::SpoilWrite];
    is_caught(Defence::TrimLock, &troubles, Breach::LoweredBehindReader, 198);
}

#[test]
fn without_probation_a_reader_that_pauses_loses_records_to_a_lowering() {
    is_caught(Defence::Probation, &[Step::Nights], Breach::LostOnProbation, 1);
    is_caught(Defence::Probation, &[Step::Bursts], Breach::LostOnProbation, 1);
}

#[test]
fn without_the_wait_for_the_register_a_manager_deletes_before_it_knows_the_rules() {
    is_caught(
        Defence::Register,
        &[Step::LoseRegister],
        Breach::RegisterUnread,
        1,
    );
}

/// Too rare for a random search. Another client raises further after each request in turn, and Tidemark is then held up.
#[test]
fn without_the_last_read_a_raise_overwrites_a_higher_value() {
    let play = |without, requests: u64| {
        let setup = Setup {
            without,
            ..Setup::traced(1)
        };
        Simulation::play(setup, async |simulation| {
            simulation.declare(UNTRIMMED);
            simulation.wait(25).await;
            simulation.declare(Spec::days(60));
            after_requests(simulation, requests).await;
            simulation.world().alter(ORDERS, 70);
            simulation.manager().unwrap().freeze(Duration::from_secs(20));
            simulation.wait(150).await;
        })
    };
    let is_caught = |requests: &u64| {
        let violation = play(Some(Defence::LastRead), *requests).violation;
        violation.is_some_and(|found| found.breach == Breach::LoweredUnchecked)
    };
    let requests = (1..40).find(is_caught).expect("a race that needs the defence");
    play(None, requests).assert_sound("with the defence");
}

/// Too rare and too slow for a random search.
#[test]
fn without_bounds_the_memory_forgets_a_group() {
    let play = |without| {
        Simulation::play(
            Setup {
                without,
                ..Setup::traced(1)
            },
            async |simulation| {
                simulation.declare(TRIMMED);
                simulation.wait(1).await;
                for partition in 0..PARTITIONS {
                    simulation.world().produce(partition, 10, 20);
                    simulation.world().commit(&["audit".into()], partition, 10, true);
                }
                // They have more to lose, so `billing` is not among the positions that are stored.
                simulation.world().commit(&crowd(), 0, 0, false);
                simulation.world().commit(&["billing".into()], 1, 4, true);
                simulation.wait(61).await;
                simulation.kill();
                simulation.world().remove_groups(&crowd(), true);
                simulation.world().remove_groups(&["billing".into()], true);
                simulation.world().purge(0, 10);
                simulation.start();
                simulation.wait(40).await;
            },
        )
    };
    let violation = play(Some(Defence::PositionBounds)).violation.unwrap();
    assert_eq!(violation.breach, Breach::TrimmedUnread, "{violation}");
    play(None).assert_sound("with the defence");
}
