//! A size limit is checked with what arrives within the headroom.
use super::*;
use crate::contract::{Outcome, ReadersPolicy};
use crate::decision::test_support::{Checked, check_readers};
use crate::retention::test_profile::{NOW, ten_days};

/// Ten segments; all that is asked for is `retention.bytes`.
fn verdict_for(segments: i64, bytes_per_second: i64, position: i64) -> Checked {
    let profile = ten_days();
    let segment_bytes = profile.total_bytes() / 10;
    let view = PartitionView {
        partition: 0,
        profile: &profile,
        log_start: 0,
        high_watermark: 1000,
        log_end: 1000,
        last_stable_offset: 1000,
        active_since_ms: Some(NOW),
        bytes_per_second,
        in_force: Rules::unlimited(),
        proposed: Proposed::Rules(Rules {
            retention_bytes: segments * segment_bytes,
            ..Rules::unlimited()
        }),
    };
    let projection = ProjectedPartition::of(
        &view,
        CheckPeriod {
            now_ms: NOW,
            headroom_ms: 600_000,
        },
    );
    let readers = [Reader::group("billing", [PositionState::At(position)])];
    let mut last_data = |_: i32, range: std::ops::Range<i64>| Some(range.end - 1);
    check_readers(&[projection], &readers, &ReadersPolicy::default(), &mut last_data)
}

#[test]
fn what_arrives_within_the_headroom_leaves_less_room() {
    let segment_bytes = ten_days().total_bytes() / 10;
    // Six segments may stay; a reader in the fifth from the end is safe as long as nothing comes.
    assert_eq!(verdict_for(6, 0, 550).outcome, Outcome::Applied);
    let fast = verdict_for(6, 2 * segment_bytes / 600 + 1, 550);
    assert_eq!(fast.outcome, Outcome::Refused);
    let message = fast.message();
    assert!(
        message.contains("that may arrive on partition 0 within readers.headroom"),
        "{message}"
    );
    assert_eq!(
        verdict_for(6, 2 * segment_bytes / 600 + 1, 700).outcome,
        Outcome::Applied
    );
}

#[test]
fn a_limit_that_fills_within_the_headroom_goes_in_with_a_warning() {
    let segment_bytes = ten_days().total_bytes() / 10;
    let impact = verdict_for(6, segment_bytes, 900);
    assert_eq!(impact.outcome, Outcome::Applied);
    let (_, stop) = impact.short_stop.unwrap();
    assert_eq!((stop.ms, stop.limit), (6_000, "retention.bytes"));
    let message = impact.message();
    assert!(
        message.contains("partition 0 that stops for 6s loses records"),
        "{message}"
    );
    assert_eq!(verdict_for(6, 1, 900).short_stop, None);
}
