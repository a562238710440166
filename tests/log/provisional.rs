//! A segment that a roll begins under `ack` is not found by a start before the next flush, so the segment before it
//! has to stay.
use std::sync::Arc;

use tidemark_log::append::DiskWait;
use tidemark_log::fs::files::DiskFiles;
use tidemark_log::open_log::Durability;

use crate::bench::*;
use crate::faulty_files::{Effect, Fault, FaultyFiles, Operation};

/// A flushed segment with five old records, and a provisional one with a new record.
fn rolled(settings: &[(&str, &str)]) -> (Bench, FaultyFiles) {
    let files = FaultyFiles::new(DiskFiles::shared());
    let mut bench = Bench::unopened(Arc::new(files.clone()), settings);
    bench.durability = Durability::Ack;
    bench.open(true, 0).unwrap();
    for _ in 0..5 {
        bench.append(&one(NOW - 8 * DAY)).unwrap();
    }
    let syncs = files.count(Operation::Sync) + files.count(Operation::SyncDir);
    let appended = bench
        .log()
        .append_within(&one(NOW), 0, usize::MAX, DiskWait::Refused);
    assert_eq!(appended.unwrap().base_offset, 5);
    assert_eq!(bench.log().segments().len(), 2);
    assert_eq!(
        files.count(Operation::Sync) + files.count(Operation::SyncDir),
        syncs
    );
    (bench, files)
}

#[test]
fn a_start_finds_the_segment_only_after_a_flush() {
    for (is_flushed, log_end) in [(false, 5), (true, 6)] {
        let (mut bench, _) = rolled(&[]);
        if is_flushed {
            bench.log().flush().unwrap();
        }
        bench.crash();
        assert_eq!(bench.all_offsets(), Vec::from_iter(0..log_end));
        assert!(!bench.file("00000000000000000005.log.tmp").exists());
    }
}

#[test]
fn retention_never_leaves_a_log_without_its_end() {
    for (fails, log) in [(false, 5..6), (true, 0..5)] {
        let (mut bench, files) = rolled(&[("retention.ms", "1000")]);
        if fails {
            files.inject(Fault::every(Operation::Sync, Effect::Eio));
        }
        bench.log().retain(NOW).unwrap();
        files.heal();
        bench.crash();
        assert_eq!(bench.log().log_start()..bench.log().log_end(), log);
    }
}

#[test]
fn the_segment_before_it_is_cleanable_only_after_a_flush() {
    let (bench, _) = rolled(&[]);
    let mut settings = (*bench.log().settings()).clone();
    settings.cleanup_policy.compact = true;
    bench.log().set_settings(Arc::new(settings));
    let first_uncleanable = || {
        bench
            .log()
            .cleanable(NOW, None, i64::MAX)
            .unwrap()
            .first_uncleanable
    };
    assert_eq!(first_uncleanable(), 0);
    bench.log().flush().unwrap();
    assert_eq!(first_uncleanable(), 5);
}

#[test]
fn a_start_after_a_crash_flushes_only_a_log_that_has_records_above_its_recovery_point() {
    for (recovery_point, flushes) in [(6, false), (5, true)] {
        let (mut bench, files) = rolled(&[]);
        bench.log().flush().unwrap();
        let syncs = files.count(Operation::Sync);
        bench.open(false, recovery_point).unwrap();
        assert_eq!(files.count(Operation::Sync) > syncs, flushes);
        assert_eq!(bench.log().high_watermark(), 6);
    }
}
