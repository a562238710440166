//! The worked examples of the rules, and each rule's edge.
use tidemark_core::newtypes::Millis;
use tidemark_core::retention::{PassView, Rules, SegmentFacts, SegmentProfile};

use super::*;
use crate::DecidingSettings;

const NOW: i64 = 1_700_000_000_000;
const MINUTE: i64 = 60_000;
const HOUR: i64 = 60 * MINUTE;
const DAY: i64 = 24 * HOUR;
const MIB: i64 = 1 << 20;

pub fn settings(retention_ms: i64, retention_bytes: i64) -> DecidingSettings {
    DecidingSettings {
        rules: Rules {
            retention_ms,
            retention_bytes,
            ..Rules::default()
        },
        compact: false,
        log_append_time: false,
        remote: false,
        compaction_lag_ms: None,
        tombstones_ms: None,
        jitter_ms: 0,
        index_bytes: 0,
        index_interval_bytes: 0,
        remote_unreported: false,
        unreported: None,
    }
}

/// From settings without limits to these, seen from `headroom_ms` before a pass.
fn check(after: DecidingSettings, headroom_ms: i64) -> ReaderCheck {
    ReaderCheck {
        lowering: Lowering::limits(&[(settings(-1, -1), after)]),
        now_ms: NOW,
        headroom_ms,
    }
}

fn log(high_watermark: i64) -> ClusterLog {
    ClusterLog {
        partition: 0,
        log_start: 0,
        high_watermark,
        largest_replica_bytes: None,
        arrivals_bytes: 0,
        first_kept: None,
        local_start: 0,
    }
}

fn next(max_timestamp: i64, bytes: Option<i64>) -> Option<Unread> {
    Some(Unread::Data {
        max_timestamp,
        bytes,
        segment_end: None,
    })
}

fn kept(size: SizeProof, time: TimeProof) -> ReaderVerdict {
    ReaderVerdict::Safe(Proof::Kept(size, time))
}

/// Segments as (base offset, largest timestamp), of `record_bytes` a record.
fn segments(end: i64, record_bytes: i64, of: &[(i64, i64)]) -> SegmentProfile {
    let ends = of.iter().skip(1).map(|(base, _)| *base).chain([end]);
    of.iter()
        .zip(ends)
        .map(|(&(base_offset, largest_timestamp), end)| SegmentFacts {
            base_offset,
            size_bytes: (end - base_offset) * record_bytes,
            largest_timestamp,
            modified_ms: NOW,
            without_future: None,
        })
        .collect()
}

#[test]
fn example_1_a_shorter_time() {
    let check = check(settings(DAY, -1), 10 * MINUTE);
    assert_eq!(check.oldest_kept_ms(), Some(NOW - (23 * HOUR + 50 * MINUTE)));
    let log = log(1_000);
    let at_age = |age_ms| check.verdict(&log, 500, next(NOW - age_ms, None));
    assert_eq!(at_age(2 * HOUR), kept(SizeProof::LogFits, TimeProof::NextIsKept));
    assert_eq!(at_age(23 * HOUR + 55 * MINUTE), ReaderVerdict::MayLose);
    assert_eq!(at_age(30 * HOUR), ReaderVerdict::MayLose);
    assert_eq!(check.least_retention_ms(NOW - 30 * HOUR), 108_600_000);
}

#[test]
fn example_2_a_size_limit() {
    let check = check(settings(-1, 4096 * MIB), 10 * MINUTE);
    let arrivals = arrivals_bytes(100 * 1024, Millis(10 * MINUTE));
    assert_eq!(arrivals / MIB, 117);
    let sized = |bytes| ClusterLog {
        largest_replica_bytes: Some(bytes),
        arrivals_bytes: arrivals,
        ..log(1_000)
    };
    let (small, large) = (sized(3584 * MIB), sized(10_240 * MIB));
    let log_fits = kept(SizeProof::LogFits, TimeProof::NoLimit);
    assert_eq!(check.verdict(&small, 0, None), log_fits);
    let unread_fits = kept(SizeProof::UnreadFits, TimeProof::NoLimit);
    assert_eq!(check.verdict(&large, 900, next(NOW, Some(20 * MIB))), unread_fits);
    assert_eq!(
        check.verdict(&large, 100, next(NOW, None)),
        ReaderVerdict::MayLose
    );
}

#[test]
fn example_3_a_future_timestamp_that_the_size_rule_takes() {
    let after = settings(HOUR, 10_440);
    let old = NOW - 2 * HOUR;
    let layout = [(0, NOW + 10 * HOUR), (3, old), (6, old), (9, old), (12, NOW)];
    let pass = PassView::new(&segments(15, 870, &layout), 0..15, NOW).plan(&after.rules);
    assert_eq!(pass.new_log_start, 12);
    let log = ClusterLog {
        largest_replica_bytes: Some(15 * 870),
        first_kept: Some(0),
        ..log(15)
    };
    let verdict = check(after, 0).verdict(&log, 6, next(old, Some(9 * 870)));
    assert_eq!(verdict, ReaderVerdict::MayLose);
    let without_size = check(settings(HOUR, -1), 0).verdict(&log, 6, next(old, None));
    assert_eq!(without_size, kept(SizeProof::LogFits, TimeProof::AfterFirstKept));
}

#[test]
fn example_4_deleted_records_hide_the_first_that_is_kept() {
    let after = settings(HOUR, -1);
    let old = NOW - 2 * HOUR;
    let layout = [(0, NOW), (3, old), (6, NOW), (9, NOW)];
    let pass = PassView::new(&segments(12, 870, &layout), 1..12, NOW).plan(&after.rules);
    assert_eq!(pass.new_log_start, 1);
    let log = ClusterLog {
        log_start: 1,
        ..log(12)
    };
    for position in 0..12 {
        let timestamp = if position < 6 { old } else { NOW };
        let verdict = check(after, 0).verdict(&log, position, next(timestamp, None));
        assert_eq!(verdict.is_safe(), position >= 6, "{position}");
    }
}

#[test]
fn a_reader_that_has_read_all_data_is_safe_whatever_changes() {
    let mut compacts = settings(0, 0);
    compacts.compact = true;
    let check = check(compacts, DAY);
    let nothing_unread = ReaderVerdict::Safe(Proof::NothingUnread);
    assert_eq!(check.verdict(&log(10), 10, None), nothing_unread);
    assert_eq!(check.verdict(&log(10), 9, Some(Unread::Nothing)), nothing_unread);
    assert_eq!(check.verdict(&log(10), 9, None), ReaderVerdict::MayLose);
}

#[test]
fn a_time_limit_longer_than_all_of_time_takes_nothing() {
    let check = check(settings(NOW + HOUR, -1), HOUR);
    assert_eq!(check.oldest_kept_ms(), None);
    let no_limit = kept(SizeProof::LogFits, TimeProof::NoLimit);
    assert_eq!(check.verdict(&log(10), 0, None), no_limit);
}

#[test]
fn a_segment_that_ends_below_the_first_kept_record_is_lost_for_certain() {
    let check = check(settings(HOUR, -1), 0);
    let log = ClusterLog {
        first_kept: Some(8),
        ..log(12)
    };
    let unread = |end| {
        Some(Unread::Data {
            max_timestamp: NOW - DAY,
            bytes: None,
            segment_end: Some(end),
        })
    };
    assert_eq!(check.verdict(&log, 3, unread(6)), ReaderVerdict::Loses(6));
    assert_eq!(check.verdict(&log, 3, unread(9)), ReaderVerdict::MayLose);
}

#[test]
fn a_compacted_topic_leans_on_the_brokers_clock_only() {
    let mut after = settings(HOUR, -1);
    after.compact = true;
    let before = DecidingSettings {
        rules: Rules::unlimited(),
        ..after
    };
    let verdict = |log_append_time, age_ms| {
        let [before, after] = [before, after].map(|settings| DecidingSettings {
            log_append_time,
            ..settings
        });
        let check = ReaderCheck {
            lowering: Lowering::limits(&[(before, after)]),
            now_ms: NOW,
            headroom_ms: 0,
        };
        let log = ClusterLog {
            first_kept: Some(0),
            ..log(10)
        };
        check.verdict(&log, 5, next(NOW - age_ms, None)).is_safe()
    };
    assert!(verdict(true, HOUR - MINUTE));
    assert!(!verdict(true, HOUR - MINUTE + 1));
    assert!(!verdict(false, 0));
}

#[test]
fn remote_storage_has_bounds_of_its_own() {
    let tiered = DecidingSettings {
        remote: true,
        ..settings(-1, 1_000)
    };
    let log = ClusterLog {
        largest_replica_bytes: Some(10),
        local_start: 50,
        ..log(100)
    };
    let limited = check(tiered, 0);
    assert_eq!(
        limited.verdict(&log, 99, next(NOW, Some(1))),
        ReaderVerdict::MayLose
    );
    let on = DecidingSettings {
        remote: true,
        ..settings(-1, -1)
    };
    let off = ReaderCheck {
        lowering: Lowering::limits(&[(on, settings(-1, -1))]),
        ..limited
    };
    assert_eq!(off.verdict(&log, 49, next(NOW, None)), ReaderVerdict::Loses(50));
    assert!(off.verdict(&log, 50, next(NOW, None)).is_safe());
}
