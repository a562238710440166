//! What is cleanable, when that is due, and the checkpoint.
use tidemark_log::compaction::{Cleanable, CleanerCheckpoint};

use super::*;

/// Four closed segments of one batch, an hour apart, and a batch in the active one. Returns the size of each.
fn five_segments(settings: &[(&str, &str)]) -> (CompactedLog, i64) {
    let log = CompactedLog::new(settings);
    for _ in 0..4 {
        log.segment(&["a=1 b=1"]);
        log.clock.advance_ms(HOUR);
    }
    log.append(&keyed("a=1 b=1", log.now()).build()).unwrap();
    let size = log.log().size_bytes() / 5;
    (log, size)
}

fn cleanable(log: &CompactedLog, checkpoint: Option<i64>) -> Cleanable {
    log.log().cleanable(log.now(), checkpoint, i64::MAX).unwrap()
}

#[test]
fn the_first_dirty_offset_is_the_checkpoint_if_that_lies_in_the_log() {
    let (log, size) = five_segments(&[("cleanup.policy", "compact,delete")]);
    log.log().delete_records(2).unwrap();
    for (checkpoint, first_dirty, clean, dirty) in [
        (None, 2, 1, 3),
        (Some(1), 2, 1, 3),
        (Some(11), 2, 1, 3),
        (Some(6), 6, 3, 1),
        // As in Kafka, a segment that is partly clean counts on both sides.
        (Some(5), 5, 3, 2),
        (Some(10), 10, 5, 0),
    ] {
        let found = cleanable(&log, checkpoint);
        assert_eq!(
            (
                found.first_dirty,
                found.first_uncleanable,
                found.clean_bytes,
                found.dirty_bytes
            ),
            (first_dirty, 8, clean * size, dirty * size),
            "{checkpoint:?}"
        );
    }
}

#[test]
fn a_log_is_due_strictly_above_the_ratio() {
    let (mut log, _) = five_segments(&[]);
    let half = cleanable(&log, Some(4));
    assert_eq!((half.dirty_ratio(), half.due), (0.5, false));
    assert!(cleanable(&log, Some(2)).due);
    log.set("min.cleanable.dirty.ratio", "0");
    assert!(cleanable(&log, Some(6)).due);
    assert!(!cleanable(&log, Some(8)).due);
}

#[test]
fn the_largest_lag_makes_a_log_due_whatever_its_ratio() {
    let (mut log, _) = five_segments(&[]);
    // The one dirty segment is an hour old.
    for (lag_ms, checkpoint, due) in [(HOUR, 6, false), (HOUR - 1, 6, true), (1, 8, false)] {
        log.set("max.compaction.lag.ms", &lag_ms.to_string());
        assert_eq!(cleanable(&log, Some(checkpoint)).due, due, "{lag_ms}");
    }
}

#[test]
fn the_active_segment_and_young_ones_are_not_cleanable() {
    let (mut log, _) = five_segments(&[]);
    for (lag_ms, end) in [(0, 8), (2 * HOUR, 6), (2 * HOUR + 1, 4), (DAY, 0)] {
        log.set("min.compaction.lag.ms", &lag_ms.to_string());
        assert_eq!(cleanable(&log, None).first_uncleanable, end, "{lag_ms}");
    }
    assert!(!cleanable(&log, None).due);
    log.set("min.compaction.lag.ms", &(2 * HOUR + 1).to_string());
    assert_eq!(log.clean()[..2], ["2..3 a=1@2 b=1@3", "4..5 a=1@4 b=1@5"]);
    assert_eq!(log.checkpoint, Some(4));
}

#[test]
fn cleaning_stops_before_the_segment_of_a_reader() {
    let (mut log, _) = five_segments(&[]);
    for (stop_before, end) in [(-1, 0), (3, 2), (4, 4), (5, 4), (10, 8)] {
        let found = log.log().cleanable(log.now(), None, stop_before).unwrap();
        assert_eq!(found.first_uncleanable, end, "{stop_before}");
    }
    let before = |stop_before| CleaningLimits {
        stop_before,
        ..CleaningLimits::NONE
    };
    assert_eq!(log.clean_within(before(5)).removed_records, 2);
    assert_eq!((log.checkpoint, log.shown().len()), (Some(4), 4));
    // A reader that has gone back does not move the checkpoint.
    assert_eq!(log.clean_within(before(0)).removed_records, 0);
    assert_eq!(log.checkpoint, Some(4));
}

#[test]
fn nothing_is_cleaned_from_the_segment_of_an_open_transaction_on() {
    let mut log = CompactedLog::new(&[]);
    log.segment(&["a=1"]);
    log.append(&keyed("a=2", NOW).build()).unwrap();
    log.transact(7, "a=3");
    log.segment(&["a=4"]);
    assert_eq!(cleanable(&log, None).first_uncleanable, 1);
    assert_eq!(log.clean().len(), 4);
}

#[test]
fn a_log_without_the_policy_is_not_cleaned() {
    let (log, _) = five_segments(&[("cleanup.policy", "delete")]);
    assert_eq!(log.log().cleanable(log.now(), None, i64::MAX), None);
    assert!(log.try_clean(&CleaningLimits::NONE).result.is_err());
    assert_eq!(log.shown().len(), 5);
}

#[test]
fn no_entry_of_the_checkpoint_outlives_its_topic_or_the_end_of_its_log() {
    let (log, _) = five_segments(&[]);
    let logs = scratch();
    let path = logs.path().join("cleaner-offset-checkpoint");
    let open = || CleanerCheckpoint::open(DiskFiles::shared(), logs.path());
    let text = || std::fs::read_to_string(&path).unwrap();
    std::fs::write(&path, "0\n2\nother 3 9\nt 0 11\n").unwrap();
    assert_eq!(open().first_dirty(log.log()), None);
    assert_eq!(text(), "0\n1\nother 3 9\n");
    open().store(log.log(), 8).unwrap();
    assert_eq!(text(), "0\n2\nother 3 9\nt 0 8\n");
    let checkpoint = open();
    assert_eq!(checkpoint.first_dirty(log.log()), Some(8));
    log.log().retire();
    checkpoint.forget("t").unwrap();
    checkpoint.store(log.log(), 10).unwrap();
    assert_eq!(text(), "0\n1\nother 3 9\n");
    std::fs::write(&path, "0\n2\nt 0 8\n").unwrap();
    assert_eq!(open().first_dirty(log.log()), None);
}
