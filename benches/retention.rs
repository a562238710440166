//! What planning and checks cost. `cargo bench --bench retention` prints the least, the median and the most
//! of a number of rounds, and the goal beside it.
#![allow(clippy::print_stdout, reason = "it prints its figures")]
use std::hint::black_box;
use std::time::{Duration, Instant};

use tidemark_core::contract::{Outcome, ReaderKind, ReadersPolicy};
use tidemark_core::decision::test_support::check_readers;
use tidemark_core::reason::Reason;
use tidemark_core::retention::{
    CheckPeriod, PartitionView, PassView, PositionState, ProjectedPartition, Proposed, Reader, Rules,
    SegmentFacts, SegmentProfile, Watch,
};

const NOW: i64 = 1_700_000_000_000;
const HOUR: i64 = 3_600_000;

/// `count` segments, one an hour, the last one of this hour.
fn profile(count: i64) -> SegmentProfile {
    (0..count)
        .map(|k| SegmentFacts {
            base_offset: k * 1_000,
            size_bytes: 1 << 20,
            largest_timestamp: NOW - (count - 1 - k) * HOUR,
            modified_ms: NOW,
            without_future: None,
        })
        .collect()
}

fn keep_hours(hours: i64) -> Rules {
    Rules {
        retention_ms: hours * HOUR,
        ..Rules::default()
    }
}

fn measure(what: &str, goal: &str, rounds: usize, mut round: impl FnMut()) {
    round();
    let mut times: Vec<Duration> = (0..rounds)
        .map(|_| {
            let start = Instant::now();
            round();
            start.elapsed()
        })
        .collect();
    times.sort();
    println!(
        "{what:<64} min {:>10.3?}  median {:>10.3?}  max {:>10.3?}  goal {goal}",
        times[0],
        times[times.len() / 2],
        times[times.len() - 1]
    );
}

/// One whole verdict: a projection of each partition, then all pairs of partition and reader.
fn verdict(partitions: usize, readers: usize, behind: bool, goal: &str) {
    let profile = profile(10);
    let position = if behind { 2_500 } else { 9_500 };
    let readers: Vec<Reader> = (0..readers)
        .map(|k| {
            Reader::group(
                &format!("group-{k}"),
                std::iter::repeat_n(PositionState::At(position), partitions),
            )
        })
        .collect();
    let policy = ReadersPolicy::default();
    let run_check = || {
        let projections: Vec<ProjectedPartition> = (0..partitions)
            .map(|partition| {
                let view = PartitionView {
                    partition: i32::try_from(partition).unwrap_or(i32::MAX),
                    profile: &profile,
                    log_start: 0,
                    high_watermark: 10_000,
                    log_end: 10_000,
                    last_stable_offset: 10_000,
                    active_since_ms: Some(NOW),
                    bytes_per_second: 0,
                    in_force: keep_hours(168),
                    proposed: Proposed::Rules(keep_hours(4)),
                };
                ProjectedPartition::of(
                    &view,
                    CheckPeriod {
                        now_ms: NOW,
                        headroom_ms: 300_000,
                    },
                )
            })
            .collect();
        check_readers(&projections, &readers, &policy, &mut |_, range| {
            Some(range.end - 1)
        })
    };
    let (expected, how) = if behind {
        (Outcome::Refused, "all behind")
    } else {
        (Outcome::Applied, "all caught up")
    };
    assert_eq!(run_check().outcome, expected);
    let what = format!(
        "verdict, {partitions} partitions x {} readers, {how}",
        readers.len()
    );
    measure(&what, goal, 20, || {
        black_box(run_check());
    });
    if behind {
        let mut watch = Watch::until_safe(&run_check(), Reason::SlowReader);
        measure(
            "  a million commits that change nothing, while it waits",
            "O(1) each",
            5,
            || {
                for offset in 0..1_000_000 {
                    black_box(watch.moved(ReaderKind::Group, "group-7", 11, black_box(offset % 2_000)));
                }
            },
        );
    }
}

fn main() {
    verdict(1_000, 50, false, "10 ms");
    verdict(1_000, 50, true, "10 ms");
    verdict(10_000, 100, false, "100 ms");
    verdict(10_000, 100, true, "100 ms");

    for (partitions, segments) in [(10_000, 10), (100, 10_000)] {
        let profiles: Vec<SegmentProfile> = (0..partitions).map(|_| profile(segments)).collect();
        let end = segments * 1_000;
        let rules = Rules {
            retention_bytes: 1 << 40,
            ..keep_hours(20_000)
        };
        let what = format!("a pass that deletes nothing, {partitions} partitions x {segments} segments");
        measure(&what, "50 ms", 20, || {
            for profile in &profiles {
                assert!(black_box(PassView::new(profile, 0..end, NOW).plan(&rules)).is_empty());
            }
        });
    }
}
