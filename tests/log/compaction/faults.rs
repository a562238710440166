//! Cleanings that are killed, lose power, or meet a full disk or damage.
use std::os::unix::process::ExitStatusExt;
use std::process::Command;
use std::sync::Arc;

use tidemark_core::failpoints;
use tidemark_log::compaction::CleaningError;
use tidemark_log::open_log::OpenLog;
use tidemark_log::record::compression::Codec;

use super::model::{Modelled, SMALL};
use super::*;
use crate::faulty_files::{Effect, Fault, FaultyFiles, Operation};
use crate::support::random::{Random, rounds};
use crate::volatile::VolatileFiles;

/// A durable log whose next cleaning merges segments, and removes values, aborted records, tombstones and
/// markers.
fn before_cleaning(mut log: CompactedLog, seed: u64) -> Modelled {
    log.open(true, 0).unwrap();
    let mut model = Modelled::new(log, seed);
    model.codecs = &[Codec::None];
    model.read_until = i64::MAX;
    (0..16).for_each(|_| model.write());
    model.settle();
    for _ in 0..2 {
        model.log.clean_within(CleaningLimits::NONE);
    }
    model.log.clock.advance_ms(RETENTION);
    for _ in 0..3 {
        (0..3).for_each(|_| model.write());
        model.log.log().idle_roll(i64::MAX).unwrap();
    }
    model.settle();
    model.log.log().flush().unwrap();
    model
}

/// An unopened log on a disk that fails on demand and can lose power.
fn on_volatile_disk() -> (CompactedLog, FaultyFiles, VolatileFiles) {
    let mut log = CompactedLog::unopened(SMALL);
    let disk = VolatileFiles::with_directories(&[log.path()]);
    let files = FaultyFiles::new(Arc::new(disk.clone()));
    log.files = Arc::new(files.clone());
    (log, files, disk)
}

/// Runs a cleaning once for each call of these kinds that it makes, with `effect` on that call.
fn at_each_call(
    operations: &[Operation],
    effect: Effect,
    mut then: impl FnMut(Modelled, CleaningOutcome, &FaultyFiles, &VolatileFiles),
) {
    let mut struck = 0;
    for seed in rounds(1, 30) {
        for operation in operations {
            for nth in 0.. {
                let (log, files, disk) = on_volatile_disk();
                let mut model = before_cleaning(log, seed);
                files.inject(Fault::nth(*operation, nth, effect));
                let outcome = model.log.try_clean(&CleaningLimits::NONE);
                if files.hit() == 0 {
                    break;
                }
                println!("seed {seed}, {effect:?} at {operation:?} {nth}");
                files.heal();
                model.random = Random::seeded(seed * 1_000 + struck);
                then(model, outcome, &files, &disk);
                struck += 1;
            }
        }
    }
    assert!(struck > 20, "{struck}");
}

fn changes() -> Vec<Operation> {
    Operation::ALL
        .into_iter()
        .filter(|operation| operation.changes())
        .collect()
}

/// Opens the log as after a crash, from an old or a new recovery point.
fn recover(model: &mut Modelled, log_end: i64) {
    let recovery_point = model.random.pick(&[0, log_end / 2, log_end, log_end]);
    model.log.open(false, recovery_point).unwrap();
    assert_eq!(model.log.log().log_end(), log_end);
    assert_eq!(model.log.unfinished(), [""; 0]);
    model.check();
    model.check_files();
    model.check_end();
}

#[test]
fn a_crash_at_any_call_of_a_cleaning_loses_nothing() {
    at_each_call(&changes(), Effect::Crash(7), |mut model, _, _, _| {
        let log_end = model.log.log().log_end();
        recover(&mut model, log_end);
    });
}

#[test]
fn nor_does_a_power_loss_with_another_during_the_recovery() {
    at_each_call(&changes(), Effect::Crash(7), |mut model, _, files, disk| {
        let log_end = model.log.log().log_end();
        disk.lose_power(&mut model.random);
        let operation = model
            .random
            .pick(&[Operation::Rename, Operation::Unlink, Operation::SyncDir]);
        files.inject(Fault::nth(operation, model.random.below(4), Effect::Crash(0)));
        drop(model.log.open(false, log_end));
        files.heal();
        disk.lose_power(&mut model.random);
        recover(&mut model, log_end);
    });
}

#[test]
fn a_recovery_that_is_killed_between_its_renames_keeps_the_new_indexes() {
    for nth in 0..4 {
        let (mut log, files, _) = on_volatile_disk();
        log.open(true, 0).unwrap();
        log.transact(1, "a=1");
        log.end(1, 0, true);
        log.segment(&["b=1"]);
        files.inject(Fault::every(Operation::Rename, Effect::Crash(0)).on("0.log.swap"));
        assert!(log.try_clean(&CleaningLimits::NONE).result.is_err());
        files.heal();
        files.inject(Fault::nth(Operation::Rename, nth, Effect::Crash(0)));
        assert!(log.open(false, 3).is_err());
        files.heal();
        log.open(false, 3).unwrap();
        let slice = log
            .log()
            .read(0, whole(1 << 20), Isolation::ReadCommitted)
            .unwrap();
        assert_eq!(
            (slice.aborted.len(), log.log().segments()[0].largest_timestamp),
            (1, NOW)
        );
    }
}

#[test]
fn after_a_failure_of_any_call_the_log_is_served_and_the_next_cleaning_succeeds() {
    at_each_call(&Operation::ALL, Effect::Eio, |mut model, outcome, _, _| {
        assert!(
            matches!(outcome.result, Ok(_) | Err(CleaningError::Storage(_))),
            "{outcome:?}"
        );
        assert_eq!(model.log.unfinished(), [""; 0]);
        model.check();
        model.write();
        model.check_end();
    });
}

#[test]
fn a_swap_that_cannot_be_finished_is_served_as_it_is_and_finished_later() {
    for path in ["00.log", "00.log.swap", "00.timeindex.swap"] {
        for ending in ["cleaning", "restart", "pass"] {
            let (mut log, files, _) = on_volatile_disk();
            log.open(true, 0).unwrap();
            log.segment(&["a=1 b=1"]).segment(&["a=2"]);
            let guard = ScriptedGuard::new(|call| {
                // Only the commit renames the `.cleaned` log.
                let skipped = u64::from(path == "00.log");
                for nth in (skipped..skipped + 2).filter(|_| call == 1) {
                    files.inject(Fault::nth(Operation::Rename, nth, Effect::Enospc).on(path));
                }
                CleaningLimits::NONE
            });
            assert!(matches!(
                log.try_clean(&guard).result,
                Err(CleaningError::Storage(_))
            ));
            assert!(!log.unfinished().is_empty(), "{path}");
            let mut expected = log.shown();
            assert_eq!(expected, ["0..1 b=1@1", "2..2 a=2@2"]);
            match ending {
                "cleaning" => _ = log.clean(),
                "pass" => {
                    log.set("cleanup.policy", "compact,delete");
                    log.log().delete_records(3).unwrap();
                    assert_eq!(log.after_run(), (3, vec![3], 1));
                    assert_eq!(log.restart().segments().len(), 1);
                    expected.clear();
                }
                _ => _ = log.restart(),
            }
            assert_eq!(
                (log.shown(), log.unfinished()),
                (expected, vec![]),
                "{path} {ending}"
            );
        }
    }
}

#[test]
fn a_full_disk_ends_the_cleaning_and_leaves_none_of_its_files() {
    let needing_space = [
        Operation::Create,
        Operation::Write,
        Operation::Sync,
        Operation::Rename,
    ];
    at_each_call(&needing_space, Effect::Enospc, |mut model, outcome, _, _| {
        assert!(
            matches!(&outcome.result, Err(CleaningError::Storage(error)) if error.is_full_disk()),
            "{outcome:?}"
        );
        let names = model.log.files.list(model.log.path()).unwrap();
        assert!(!names.iter().any(|entry| entry.name.ends_with(".deleted")));
        assert_eq!(model.log.unfinished(), [""; 0]);
        model.check();
    });
}

#[test]
fn a_record_goes_only_once_the_one_that_supersedes_it_is_durable() {
    for seed in 0..12 {
        let (mut log, _, disk) = on_volatile_disk();
        log.open(true, 0).unwrap();
        log.segment(&["a=1 b=1"]).log().flush().unwrap();
        log.segment(&["a=2"]);
        // The second segment stays as it is, so it is not fsynced as a replacement.
        log.set("internal.segment.bytes", "1");
        log.clean();
        disk.lose_power(&mut Random::seeded(seed));
        log.crash();
        assert_eq!(log.shown(), ["0..1 b=1@1", "2..2 a=2@2"]);
    }
}

#[test]
fn a_transaction_index_that_a_recovery_rebuilds_is_durable() {
    for seed in 0..12 {
        let (mut log, _, disk) = on_volatile_disk();
        log.open(true, 0).unwrap();
        log.transact(1, "a=1");
        log.end(1, 0, true);
        log.log().flush().unwrap();
        // As if the process had been killed between the marker and its entry.
        log.files
            .unlink(&log.file("00000000000000000000.txnindex"))
            .unwrap();
        log.crash().close().unwrap();
        disk.lose_power(&mut Random::seeded(seed));
        log.open(true, 2).unwrap();
        assert_eq!(committed(log.log(), 1), [], "seed {seed}");
    }
}

#[test]
fn a_damaged_byte_ends_the_cleaning_and_changes_nothing() {
    let mut log = CompactedLog::new(&[]);
    log.segment(&["a=1", "b=1"]);
    log.clean();
    log.segment(&["a=2", "c=1"]);
    for name in ["00000000000000000000.log", "00000000000000000002.log"] {
        let good = std::fs::read(log.file(name)).unwrap();
        // No checksum covers the leader epoch.
        for at in (0..good.len()).filter(|at| !(12..16).contains(&(at % (good.len() / 2)))) {
            let mut bad = good.clone();
            bad[at] ^= 0x10;
            std::fs::write(log.file(name), &bad).unwrap();
            let outcome = log.try_clean(&CleaningLimits::NONE);
            assert!(
                matches!(outcome.result, Err(CleaningError::Damaged(_))),
                "byte {at}: {outcome:?}"
            );
            assert!(outcome.result.unwrap_err().to_string().contains(name));
            assert_eq!(std::fs::read(log.file(name)).unwrap(), bad);
            assert_eq!((log.bases(), log.unfinished()), (vec![0, 2, 4], vec![]));
        }
        std::fs::write(log.file(name), &good).unwrap();
    }
    assert_eq!(log.clean(), ["1..1 b=1@1", "2..2 a=2@2", "3..3 c=1@3"]);
}

#[test]
fn batches_that_were_lost_whole_stop_the_cleaning_until_they_are_deleted() {
    let mut log = CompactedLog::new(&[("cleanup.policy", "delete")]);
    log.segment(&["a=1", "b=1"]).segment(&["a=2", "a=3"]);
    // All is flushed, so no loss of power explains what is missing.
    log.restart();
    let path = log.file("00000000000000000000.log");
    let bytes = std::fs::read(&path).unwrap();
    std::fs::write(&path, &bytes[..bytes.len() / 2]).unwrap();
    assert_eq!(log.crash().damage().len(), 1);
    log.set("cleanup.policy", "compact,delete");
    assert!(matches!(
        log.try_clean(&CleaningLimits::NONE).result,
        Err(CleaningError::Damaged(_))
    ));
    log.log().delete_records(2).unwrap();
    assert_eq!(log.clean(), ["3..3 a=3@3"]);
}

/// For the child process: a fail point, which time it is passed, and a directory.
const CHILD: &str = "TIDEMARK_CLEANING_CHILD";

#[test]
fn a_process_that_is_killed_at_each_step_of_a_swap_loses_nothing() {
    if let Ok(task) = std::env::var(CHILD) {
        let words: Vec<&str> = task.splitn(3, ' ').collect();
        let log = PartitionLog::open(OpenLog {
            directory: words[2].into(),
            ..CompactedLog::unopened(SMALL).open_log(true, 0)
        });
        assert!(failpoints::arm(words[0].to_owned(), words[1].parse().unwrap()));
        log.unwrap().clean(&Cleaning {
            now_ms: NOW + RETENTION,
            checkpoint: None,
            map_bytes: DEFAULT_MAP_BYTES,
            cancel: &AtomicBool::new(false),
            guard: &CleaningLimits::NONE,
        });
        return;
    }
    for step in [
        "cleaned-written",
        "swap-committed",
        "swap-old-renamed",
        "swap-log-renamed",
        "swap-done",
    ] {
        for group in [1, 2] {
            let mut model = before_cleaning(CompactedLog::unopened(SMALL), 1);
            let log_end = model.log.log().log_end();
            model.log.log().close().unwrap();
            let name = "compaction::faults::a_process_that_is_killed_at_each_step_of_a_swap_loses_nothing";
            let child = Command::new(std::env::current_exe().unwrap())
                .args(["--exact", name])
                .env(
                    CHILD,
                    format!("log::{step} {group} {}", model.log.path().display()),
                )
                .current_dir(model.log.path())
                .output()
                .unwrap();
            assert!(child.status.signal().is_some(), "{step} {group}: {child:?}");
            recover(&mut model, log_end);
        }
    }
}
