use super::*;

const LIMITS: TrimLimits = TrimLimits {
    future_from_ms: i64::MAX,
    young_from_ms: 1_000,
    kept_from_ms: Some(500),
    tiered: false,
};

/// Offsets 10 to 99, young from 60 on.
fn log(read_to: i64) -> TrimmableLog {
    TrimmableLog {
        limits: LIMITS,
        read_to,
        log_start: 10,
        high_watermark: 100,
        last_stable: 100,
        first_young: Some(ListedOffset {
            offset: 60,
            timestamp_ms: Some(1_000),
            leader_epoch: None,
        }),
        largest_ms: None,
        next: None,
        seen_to: None,
        milestone: None,
    }
}

fn next(max_timestamp: i64) -> Option<NextBatch> {
    Some(NextBatch::Data {
        max_timestamp,
        bytes: 1,
    })
}

#[test]
fn the_lesser_of_position_and_floor_goes_without_a_fetch_where_the_floor_is_less() {
    for (read_to, step) in [
        (-1, TrimStep::Nothing),
        (10, TrimStep::Nothing),
        (59, TrimStep::Peek),
        (60, TrimStep::DeleteBelow(60)),
        (100, TrimStep::DeleteBelow(60)),
    ] {
        assert_eq!(log(read_to).next_step(), step, "{read_to}");
    }
}

#[test]
fn the_next_batch_must_outlast_the_headroom() {
    let shields = TrimStep::LeaveAlone(TrimStall::ShieldsUnread);
    for (next, step) in [
        (next(500), TrimStep::DeleteBelow(25)),
        (next(499), shields),
        (next(-1), shields),
        (Some(NextBatch::Unknown), shields),
        (Some(NextBatch::Nothing), TrimStep::DeleteBelow(25)),
    ] {
        assert_eq!(TrimmableLog { next, ..log(25) }.next_step(), step, "{next:?}");
    }
    let mut unlimited = log(25);
    unlimited.limits.kept_from_ms = None;
    assert_eq!(unlimited.next_step(), TrimStep::DeleteBelow(25));
}

#[test]
fn no_young_record_counts_only_with_an_old_largest_timestamp() {
    let unknown = TrimStep::LeaveAlone(TrimStall::AgeUnknown);
    let facts = |largest_ms| TrimmableLog {
        first_young: None,
        largest_ms,
        ..log(100)
    };
    assert_eq!(facts(Some(999)).next_step(), TrimStep::DeleteBelow(100));
    assert_eq!(facts(Some(1_000)).next_step(), unknown);
    assert_eq!(facts(None).next_step(), unknown);
    let mut tiered = facts(Some(999));
    tiered.limits.tiered = true;
    assert_eq!(tiered.next_step(), unknown);
}

#[test]
fn an_open_transaction_stays() {
    let facts = TrimmableLog {
        last_stable: 40,
        next: next(900),
        ..log(100)
    };
    assert_eq!(facts.next_step(), TrimStep::DeleteBelow(40));
}

#[test]
fn records_without_a_timestamp_go_once_they_have_been_seen_for_long_enough() {
    for first_young in [log(100).first_young, None] {
        let facts = |seen_to| TrimmableLog {
            first_young,
            seen_to: Some(seen_to),
            ..log(100)
        };
        assert_eq!(facts(0).next_step(), TrimStep::Nothing);
        assert_eq!(facts(30).next_step(), TrimStep::DeleteBelow(30));
    }
}

#[test]
fn without_the_next_batch_a_record_that_outlasts_the_headroom_stays() {
    let kept_from_ms = LIMITS.kept_from_ms.unwrap();
    for (offset, timestamp_ms, step) in [
        (22, kept_from_ms, TrimStep::DeleteBelow(22)),
        (10, kept_from_ms, TrimStep::Nothing),
        (22, kept_from_ms - 1, TrimStep::Peek),
        (26, kept_from_ms, TrimStep::Peek),
    ] {
        let milestone = Some(Milestone { offset, timestamp_ms });
        assert_eq!(
            TrimmableLog { milestone, ..log(25) }.next_step(),
            step,
            "{milestone:?}"
        );
    }
}
