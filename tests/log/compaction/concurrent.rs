//! What happens to a log while it is cleaned.
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use tidemark_core::settings::TopicSettings;
use tidemark_log::compaction::CleaningError;
use tidemark_log::read::request::ReadError;

use super::*;

/// One group, whose cleaning removes a value and an expired tombstone at offset 1.
fn about_to_expire(settings: &[(&str, &str)]) -> CompactedLog {
    let mut log = CompactedLog::new(settings);
    log.segment(&["a=1", "b=-"]);
    log.clean();
    log.clock.advance_ms(RETENTION);
    log.segment(&["a=2"]);
    log
}

/// Cleans, with `meanwhile` happening just before the first swap.
fn clean_while(log: &CompactedLog, mut meanwhile: impl FnMut(&mut CleaningLimits)) -> CleaningOutcome {
    let mut limits = CleaningLimits::NONE;
    log.try_clean(&ScriptedGuard::new(|call| {
        if call == 1 {
            meanwhile(&mut limits);
        }
        limits
    }))
}

#[test]
fn a_reader_that_has_moved_back_discards_the_result() {
    for (stop_before, read_until, allowed) in [(2, i64::MAX, false), (i64::MAX, 1, false), (3, 2, true)] {
        let log = about_to_expire(&[]);
        let before = log.shown();
        let outcome = clean_while(&log, |limits| {
            *limits = CleaningLimits {
                stop_before,
                read_until,
            }
        });
        if allowed {
            assert_eq!(
                (outcome.removed_records, log.shown()),
                (2, vec!["2..2 a=2@2".to_owned()])
            );
        } else {
            assert!(
                matches!(outcome.result, Err(CleaningError::Outdated)),
                "{outcome:?}"
            );
            assert_eq!(
                (outcome.removed_records, log.shown(), log.unfinished()),
                (0, before, vec![])
            );
        }
    }
}

#[test]
fn settings_that_keep_more_discard_the_result() {
    for (key, value, allowed) in [
        ("cleanup.policy", "delete", false),
        ("min.compaction.lag.ms", "1", false),
        ("delete.retention.ms", "101", false),
        ("delete.retention.ms", "99", true),
        ("segment.ms", "1000", true),
    ] {
        let log = about_to_expire(&[]);
        let change = [(key.to_owned(), value.to_owned())].into();
        let changed = Arc::new(TopicSettings::resolve(&[&log.settings, &change]).unwrap());
        let outcome = clean_while(&log, |_| log.log().set_settings(Arc::clone(&changed)));
        assert_eq!(
            (outcome.result.is_ok(), log.shown().len() == 1),
            (allowed, allowed),
            "{key}={value}"
        );
    }
}

#[test]
fn a_group_that_a_pass_has_deleted_from_is_cleaned_again_without_those_segments() {
    let mut log = about_to_expire(&[("cleanup.policy", "compact,delete")]);
    log.segment(&["c=1", "c=2"]);
    let outcome = clean_while(&log, |_| {
        log.log().delete_records(2).unwrap();
        assert_eq!(log.run().deleted.len(), 1);
    });
    assert_eq!((outcome.result.unwrap(), outcome.removed_records), (5, 1));
    log.crash();
    assert_eq!(log.shape(), (2, vec![2, 5]));
    assert_eq!(log.shown(), ["2..2 a=2@2", "4..4 c=2@4"]);
}

#[test]
fn the_flag_a_close_and_a_deletion_cancel_a_cleaning() {
    let endings: [fn(&CompactedLog); 3] = [
        |log| log.cancel.store(true, Ordering::Relaxed),
        |log| log.log().close().unwrap(),
        |log| log.log().retire(),
    ];
    for end in endings {
        let mut log = about_to_expire(&[]);
        let before = log.shown();
        let outcome = clean_while(&log, |_| end(&log));
        assert!(
            matches!(outcome.result, Err(CleaningError::Cancelled)),
            "{outcome:?}"
        );
        log.crash();
        assert_eq!((log.shown(), log.unfinished()), (before, vec![]));
    }
}

const KEYS: i64 = 40;

/// Reads the log once. The record at each offset has that as its value, and `offset % KEYS` as its key. Unless
/// a pass deletes, each key must be found at least as new as it was at the start.
fn read_all(log: &PartitionLog, passes_delete: bool) {
    let (mut next, end) = (log.log_start(), log.log_end());
    let mut newest = HashMap::new();
    // The last version of a key may move ahead of the reader as long as records are appended.
    while next < log.log_end() {
        let slice = match log.read(next, whole(900), Isolation::ReadCommitted) {
            Err(ReadError::OffsetOutOfRange { .. }) if passes_delete => return,
            slice => slice.unwrap(),
        };
        for batch in parse(&slice.to_vec().unwrap()) {
            assert!(batch.header.last_offset() >= next);
            for record in &batch.records {
                assert_eq!(record.key, (record.offset % KEYS).to_string());
                assert_eq!(record.value, Some(record.offset.to_string()));
                newest.insert(record.offset % KEYS, record.offset);
            }
            next = batch.header.next_offset();
        }
    }
    for offset in ((end - KEYS).max(0)..end).filter(|_| !passes_delete) {
        assert!(newest[&(offset % KEYS)] >= offset);
    }
    let found = log.offset_for_timestamp(NOW, Isolation::ReadCommitted).unwrap();
    assert!(passes_delete || end == 0 || (found.is_some() && log.last_data(0..i64::MAX).is_some()));
}

fn everything_at_once(retention_bytes: &str) {
    let mut log = CompactedLog::new(&[
        ("cleanup.policy", "compact,delete"),
        ("retention.bytes", retention_bytes),
        ("internal.segment.bytes", "500"),
        ("index.interval.bytes", "100"),
        ("file.delete.delay.ms", "0"),
    ]);
    let passes_delete = retention_bytes != "-1";
    let (done, cleanings) = (AtomicBool::new(false), AtomicU32::new(0));
    std::thread::scope(|scope| {
        let log = &log;
        let (done, cleanings) = (&done, &cleanings);
        let mut checkpoint = None;
        let clean = move || {
            let outcome = log.log().clean(&Cleaning {
                now_ms: NOW,
                checkpoint,
                map_bytes: DEFAULT_MAP_BYTES,
                cancel: &log.cancel,
                guard: &CleaningLimits::NONE,
            });
            checkpoint = Some(outcome.result.unwrap());
            cleanings.fetch_add(1, Ordering::Relaxed);
        };
        let jobs: [Box<dyn FnMut() + Send>; 4] = [
            Box::new(clean),
            Box::new(|| read_all(log.log(), passes_delete)),
            Box::new(|| _ = log.run()),
            Box::new(|| log.log().flush().unwrap()),
        ];
        let threads = jobs.map(|mut job| {
            scope.spawn(move || {
                while !done.load(Ordering::Relaxed) {
                    job();
                    std::thread::sleep(Duration::from_micros(100));
                }
            })
        });
        // Some segments for each cleaning, however the threads are scheduled.
        for round in 0..100 {
            let before = cleanings.load(Ordering::Relaxed);
            for first in (round * 60..).step_by(3).take(20) {
                let records =
                    [first, first + 1, first + 2].map(|offset| format!("{}={offset}", offset % KEYS));
                let appended = log.append(&keyed(&records.join(" "), NOW).build());
                done.fetch_or(appended.is_err(), Ordering::Relaxed);
                appended.unwrap();
            }
            while cleanings.load(Ordering::Relaxed) == before && !threads[0].is_finished() {
                std::thread::sleep(Duration::from_micros(100));
            }
        }
        done.store(true, Ordering::Relaxed);
    });
    let before = stored(log.log());
    assert_eq!((log.log().damage(), log.log().rebuilt_indexes()), (vec![], 0));
    assert_eq!(stored(log.crash()), before);
    read_all(log.log(), passes_delete);
}

#[test]
fn readers_find_every_key_while_others_append_flush_and_clean() {
    everything_at_once("-1");
}

#[test]
fn and_while_passes_delete_what_is_being_cleaned() {
    everything_at_once("700");
}
