//! After a loss of power a log skips the offsets that it may have handed out, and after a killed process none.
use tidemark_log::open_log::Durability;
use tidemark_log::read::request::{Isolation, ReadError};

use crate::bench::*;
use crate::gaps::shorten;

const FILE: &str = "reserved-offsets";

/// Opens the log as on another machine.
fn lose_power(bench: &mut Bench) {
    if let Ok(text) = std::fs::read_to_string(bench.file(FILE)) {
        let cache = bench.files.page_cache_id(bench.path()).unwrap();
        std::fs::write(bench.file(FILE), text.replace(&cache, "another")).unwrap();
    }
    bench.crash();
}

/// The lost offsets that the log reports, each range as its first and last one.
fn reported(bench: &Bench, known_end: i64) -> Option<Vec<(i64, i64)>> {
    let lost = bench.log().skip_lost(known_end)?;
    Some(lost.into_iter().map(|lost| (lost.start, lost.end - 1)).collect())
}

fn append(bench: &Bench) -> i64 {
    bench.append(&one(NOW)).unwrap().base_offset
}

/// Four batches, of which a loss of power has left two.
fn without_its_end() -> Bench {
    let mut bench = Bench::new(&[("file.delete.delay.ms", "0")]);
    bench.batches(4, NOW);
    shorten(&bench, 0, 2);
    lose_power(&mut bench);
    bench
}

#[test]
fn a_killed_process_a_clean_stop_and_ack_leave_no_gap() {
    let mut bench = Bench::new(&[]);
    bench.batches(2, NOW);
    bench.crash();
    assert_eq!((reported(&bench, 2), append(&bench)), (None, 2));
    bench.restart();
    assert!(!bench.exists(FILE));
    bench.durability = Durability::Ack;
    lose_power(&mut bench);
    assert_eq!(append(&bench), 3);
    lose_power(&mut bench);
    assert_eq!((reported(&bench, 4), append(&bench)), (None, 4));
}

#[test]
fn a_reader_in_the_gap_is_at_the_end_until_it_gets_the_next_record() {
    let bench = without_its_end();
    assert_eq!(reported(&bench, 3), Some(vec![(2, 2)]));
    assert_eq!(
        (bench.log().high_watermark(), bench.log().next_offset()),
        (2, 1_001)
    );
    let at_end = bench.log().read(4, whole(1), Isolation::ReadCommitted).unwrap();
    assert_eq!((at_end.len, at_end.bounds.last_stable_offset), (0, 4));
    assert!(matches!(
        bench.fetch(1_002),
        Err(ReadError::OffsetOutOfRange { .. })
    ));
    assert_eq!(append(&bench), 1_001);
    assert_eq!(bench.fetch(4).unwrap(), [1_001]);
    assert_eq!(bench.log().records_at_most(0..1_002), 3);
    bench.log().delete_records(1_001).unwrap();
    assert_eq!(
        bench.fetch(4).unwrap(),
        [1_001],
        "no record of this reader is deleted"
    );
    assert!(matches!(bench.fetch(1), Err(ReadError::OffsetOutOfRange { .. })));
}

#[test]
fn the_gap_outlasts_every_kind_of_stop_and_is_reported_once() {
    let mut bench = without_its_end();
    assert_eq!(reported(&bench, 4), Some(vec![(2, 3)]));
    let stops: [fn(&mut Bench); 3] = [|bench| _ = bench.crash(), lose_power, |bench| _ = bench.restart()];
    for stop in stops {
        stop(&mut bench);
        assert_eq!((reported(&bench, 4), bench.log().next_offset()), (None, 1_001));
    }
    assert_eq!(append(&bench), 1_001);
    shorten(&bench, 0, 2);
    lose_power(&mut bench);
    assert_eq!(reported(&bench, 1_002), Some(vec![(1_001, 1_001)]));
    assert_eq!(append(&bench), 2_002);
}

#[test]
fn a_commit_beyond_the_end_is_skipped_without_a_reservation_unless_it_is_absurd() {
    let mut bench = Bench::new(&[]);
    bench.batches(2, NOW);
    bench.restart();
    assert_eq!(reported(&bench, i64::MAX), None);
    assert_eq!((reported(&bench, 9), append(&bench)), (Some(vec![(2, 8)]), 1_009));
}

#[test]
fn what_closed_segments_have_lost_is_a_gap_and_no_damage() {
    let mut bench = Bench::new(&[]);
    bench.batches(22, NOW);
    for (base, batches) in [(0, 3), (5, 0), (15, 1), (20, 0)] {
        shorten(&bench, base, batches);
    }
    lose_power(&mut bench);
    assert_eq!(reported(&bench, 0), Some(vec![(3, 9), (16, 19)]));
    for _ in 0..2 {
        assert_eq!((bench.bases(), bench.log().damage()), (vec![0, 10, 15], vec![]));
        assert_eq!(bench.fetch(3).unwrap()[0], 10);
        assert_eq!(bench.log().high_watermark(), 16, "a reader can reach it");
        bench.restart();
        bench.crash();
        assert_eq!(reported(&bench, 0), None);
    }
}

#[test]
fn an_idempotent_producer_goes_on_after_the_batches_that_it_has_lost() {
    let batch = |sequence| Maker::default().producer(7, 0, sequence).stamps(&[NOW]).build();
    let mut bench = Bench::new(&[]);
    bench.append(&batch(0)).unwrap();
    assert!(bench.append(&batch(3)).is_err(), "nothing is lost yet");
    let segment = bench.file("00000000000000000000.log");
    let flushed = std::fs::read(&segment).unwrap();
    for sequence in 1..3 {
        bench.append(&batch(sequence)).unwrap();
    }
    std::fs::write(segment, flushed).unwrap();
    lose_power(&mut bench);
    assert_eq!(bench.append(&batch(3)).unwrap().base_offset, 1_001);
    assert!(bench.append(&batch(3)).unwrap().duplicate);
    assert!(bench.append(&batch(5)).is_err(), "nothing is lost since");
}

#[test]
fn records_that_another_broker_has_written_into_a_gap_count() {
    let mut bench = without_its_end();
    bench.log().close().unwrap();
    let gaps = std::fs::read(bench.file(FILE)).unwrap();
    std::fs::remove_file(bench.file(FILE)).unwrap();
    bench.open(true, 0).unwrap();
    bench.batches(3, NOW).log().close().unwrap();
    std::fs::write(bench.file(FILE), gaps).unwrap();
    bench.open(true, 0).unwrap();
    assert_eq!(bench.fetch(2).unwrap(), [2, 3, 4]);
    assert_eq!(bench.log().records_at_most(0..5), 5);
}
