//! Files in a partition's directory that were not written in order.
use std::sync::Arc;

use crate::faulty_files::{FaultyFiles, Operation};
use tidemark_log::fs::files::DiskFiles;

use crate::bench::{Bench, NOW, whole};

fn fifteen() -> Bench {
    let bench = Bench::new(&[]);
    bench.batches(15, NOW);
    bench.log().close().unwrap();
    bench
}

/// A replacement that is none does not take the place of a whole segment.
#[test]
fn a_bogus_replacement_leaves_the_segment_that_is_there() {
    let mut half = std::fs::read(fifteen().file("00000000000000000005.log")).unwrap();
    half.truncate(250);
    for bogus in [&b""[..], b"xx", &[0; 500], &half] {
        for clean in [true, false] {
            let mut bench = fifteen();
            std::fs::write(bench.file("00000000000000000005.log.swap"), bogus).unwrap();
            std::fs::write(bench.file("00000000000000000005.index.swap"), b"").unwrap();
            bench.open(clean, 0).unwrap();
            assert_eq!(bench.all_offsets(), (0..15).collect::<Vec<_>>());
            assert!(!bench.names().iter().any(|name| name.ends_with(".swap")));
        }
    }
}

/// Where the segment has gone already, what there is of its replacement is all there is.
#[test]
fn a_damaged_replacement_of_a_segment_that_is_gone_is_put_in_place() {
    let mut bench = fifteen();
    let log = bench.file("00000000000000000005.log");
    let mut half = std::fs::read(&log).unwrap();
    half.truncate(250);
    std::fs::remove_file(&log).unwrap();
    std::fs::write(bench.file("00000000000000000005.log.swap"), half).unwrap();
    bench.open(false, 0).unwrap();
    assert_eq!(bench.bases(), [0, 5, 10]);
    assert_eq!(bench.log().damage().len(), 1);
}

#[test]
fn names_that_no_segment_can_have_are_left_alone_and_reported() {
    let mut bench = fifteen();
    let strange = ["09223372036854775807.log", "9223372036854775807.log"];
    for name in strange {
        std::fs::write(bench.file(name), b"x").unwrap();
    }
    bench.open(true, 15).unwrap();
    assert_eq!(bench.log().load_report().left_alone, strange);
    assert_eq!(bench.all_offsets(), (0..15).collect::<Vec<_>>());
    assert_eq!(bench.log().log_end(), 15);
    for name in strange {
        assert!(bench.exists(name));
    }
}

/// Thousands of empty segments open and close like any others, without an fsync for each, and every record
/// around them is served.
#[test]
fn thousands_of_empty_segments_hide_no_record() {
    for clean in [true, false] {
        let files = FaultyFiles::new(DiskFiles::shared());
        let mut bench = Bench::with(Arc::new(files.clone()), &[]);
        bench.batches(15, NOW);
        bench.log().close().unwrap();
        let synced = files.count(Operation::Sync);
        for base_offset in 15..5_015 {
            bench.put_log(base_offset, &[]);
        }
        bench.open(clean, 15).unwrap();
        assert_eq!(bench.bases().len(), 5_003);
        assert_eq!(bench.log().log_end(), 5_014);
        let read = bench
            .log()
            .read(10, whole(1 << 20), tidemark_log::read::request::Isolation::LogEnd);
        assert!(read.unwrap().len > 0);
        bench.log().close().unwrap();
        assert!(files.count(Operation::Sync) - synced < 100);
    }
}

/// Better than Kafka, which goes on as if nothing had been there.
#[test]
fn an_end_that_was_on_disk_and_is_gone_is_reported() {
    let mut bench = fifteen();
    std::fs::remove_file(bench.file("00000000000000000010.log")).unwrap();
    bench.open(true, 15).unwrap();
    assert_eq!(bench.log().load_report().lost_end, Some((10, 15)));
    let mut fresh = Bench::unopened(DiskFiles::shared(), &[]);
    fresh.open(true, 0).unwrap();
    assert_eq!(fresh.log().load_report().lost_end, None);
}

#[test]
fn a_recovery_truncates_only_the_indexes_that_are_wrong() {
    let files = FaultyFiles::new(DiskFiles::shared());
    let mut bench = Bench::with(Arc::new(files.clone()), &[]);
    bench.batches(500, NOW);
    let index = bench.file("00000000000000000005.timeindex");
    let intact = std::fs::read(&index).unwrap();
    std::fs::write(&index, vec![7; intact.len()]).unwrap();
    let created = files.count(Operation::Create);
    bench.open(false, 0).unwrap();
    assert_eq!(bench.log().load_report().recovered_segments, 100);
    assert_eq!(files.count(Operation::Create) - created, 1);
    assert_eq!(std::fs::read(&index).unwrap(), intact);
}
