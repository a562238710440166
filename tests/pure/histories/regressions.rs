//! Histories that the long run found, cut down.
use tidemark_core::contract::{OnLoss, ReadersPolicy, WhenNone};
use tidemark_core::retention::Rules;

use super::run;
use crate::world::{Action, Crash, Stamp, To};

/// The consumer without a group, in [`super::CLIENTS`].
const FETCHER: usize = 3;

fn rules(retention_ms: i64, retention_bytes: i64, segment_ms: i64, segment_bytes: i64) -> Rules {
    Rules {
        delete: true,
        retention_ms,
        retention_bytes,
        segment_ms,
        segment_bytes,
        ignore_ahead_ms: -1,
    }
}

fn append(count: usize, ahead_ms: i64, size: i64) -> Action {
    Action::Append {
        partition: 0,
        count,
        timestamp: Stamp::Now(ahead_ms),
        size,
        marker: false,
    }
}

fn fetch_beyond_the_end(by: i64) -> Action {
    Action::Commit {
        client: FETCHER,
        partition: 0,
        to: To::End(-by),
    }
}

fn edit(rules: Rules, policy: Option<ReadersPolicy>) -> Action {
    Action::Edit {
        rules: vec![rules],
        policy,
        headroom: 60,
        crash: Crash::No,
    }
}

fn pass(late: bool) -> Action {
    Action::Pass {
        killed_after: None,
        late,
    }
}

/// A change that goes in between two records of one append owes nothing for the second.
#[test]
fn a_clamped_change_goes_in_during_an_append() {
    let clamp = ReadersPolicy {
        on_loss: OnLoss::Clamp,
        when_none: WhenNone::Allow,
        ..ReadersPolicy::default()
    };
    let actions = [
        append(2, 0, 1),
        fetch_beyond_the_end(1),
        edit(rules(50, 0, 400, 100_000), Some(clamp)),
        append(4, -344, 53),
        pass(true),
    ];
    run(rules(0, -1, 100_000, 100_000), 1, &actions).unwrap();
}

#[test]
fn a_blocked_change_goes_in_during_an_append() {
    let actions = [
        append(2, 253, 49),
        fetch_beyond_the_end(2),
        edit(rules(-1, 0, 100_000, 100_000), None),
        append(3, 0, 2),
        pass(false),
    ];
    run(rules(500, 120, 100_000, 100), 1, &actions).unwrap();
}

/// The former settings would have one segment, which is too large for the size limit to take and too young to expire.
#[test]
fn old_records_in_a_smaller_segment_do_not_take_the_young_ones_before_them() {
    let fetch = Action::Commit {
        client: FETCHER,
        partition: 0,
        to: To::By(1),
    };
    let actions = [
        append(4, 214, 49),
        fetch,
        edit(rules(50, 120, 400, 200), None),
        append(4, -749, 44),
        pass(false),
    ];
    run(rules(50, 120, 400, 100_000), 1, &actions).unwrap();
}
