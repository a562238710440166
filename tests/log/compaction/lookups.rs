//! Fetches and searches where a cleaning has left gaps, empty batches and empty segments.
use super::*;

/// Segments 0 (empty), 1 (an empty batch with the largest timestamp), 2 and 8.
fn gaps() -> CompactedLog {
    let mut log = CompactedLog::new(&[]);
    log.segment(&["a=1"]);
    log.produce(7, keyed("a=2", NOW + 900));
    log.roll();
    log.append(&keyed("a=3 b=1 a=4 c=- a=5", NOW + 10).build())
        .unwrap();
    log.segment(&["a=6"]);
    log.append(&keyed("a=7", NOW + 20).build()).unwrap();
    log.roll();
    log.set("internal.segment.bytes", "1");
    assert_eq!(
        log.clean(),
        ["1..1 empty", "2..6 b=1@3 c=-@5 horizon+100", "8..8 a=7@8"]
    );
    assert_eq!(log.shape(), (0, vec![0, 1, 2, 8, 9]));
    log
}

#[test]
fn a_fetch_in_a_gap_gets_the_next_batch() {
    let log = gaps();
    let first = |offset| {
        log.log()
            .read(offset, whole(1), Isolation::ReadCommitted)
            .unwrap()
            .base_offset
    };
    assert_eq!((0..9).map(first).collect::<Vec<_>>(), [1, 1, 2, 2, 2, 2, 2, 8, 8]);
}

#[test]
fn gaps_and_empty_batches_are_no_data() {
    let log = gaps();
    for (range, last) in [
        (0..3, None),
        (0..4, Some(3)),
        (0..5, Some(3)),
        (4..5, None),
        (0..8, Some(5)),
        (6..8, None),
    ] {
        assert_eq!(log.log().last_data(range.clone()), last, "{range:?}");
    }
    for (offset, timestamp) in [(0, NOW + 10), (5, NOW + 10), (6, NOW + 20)] {
        assert_eq!(log.log().timestamp_from(offset), Some(timestamp), "{offset}");
    }
    assert_eq!(
        [0, 1, 2].map(|base| log.log().first_timestamp_of(base)),
        [-1, -1, NOW + 10]
    );
}

#[test]
fn a_search_by_time_goes_on_past_what_was_emptied() {
    let mut log = gaps();
    for _ in 0..2 {
        let at = |timestamp| {
            log.log()
                .offset_for_timestamp(timestamp, Isolation::ReadUncommitted)
                .unwrap()
        };
        let found =
            [0, NOW + 10, NOW + 11, NOW + 21].map(|timestamp| at(timestamp).map(|found| found.offset));
        assert_eq!(found, [Some(3), Some(3), Some(8), None]);
        let largest = log
            .log()
            .max_timestamp(Isolation::ReadUncommitted)
            .unwrap()
            .unwrap();
        assert_eq!((largest.offset, largest.timestamp), (8, NOW + 20));
        log.restart();
    }
}

#[test]
fn a_running_fetch_finishes_on_the_old_file() {
    let mut log = CompactedLog::new(&[("file.delete.delay.ms", "0")]);
    log.segment(&["a=1", "a=2"]);
    let before = stored(log.log());
    let running = log
        .log()
        .read(0, whole(1 << 20), Isolation::ReadUncommitted)
        .unwrap();
    assert_eq!(log.clean(), ["1..1 a=2@1"]);
    assert!(!log.exists("00000000000000000000.log.deleted"));
    assert_eq!(parse(&running.to_vec().unwrap()), before);
}
