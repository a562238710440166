use std::sync::LazyLock;

use tidemark_core::contract::IgnoredReader;
use tidemark_core::remembered::{CommitState, Remembered, RememberedPosition};
use tidemark_core::retention::PositionState;

use super::*;

const DAY: i64 = 86_400_000;

/// Retention is what moves the log starts in these tests.
fn all_expired(known: &mut LastPositions) -> &mut LastPositions {
    for group in known.groups.values_mut() {
        group.expiries.0 = group.positions.keys().map(|partition| (*partition, 0)).collect();
    }
    known
}

fn logs(partitions: i32, log: Range<i64>) -> Vec<(i32, LogOffsets)> {
    let log = LogOffsets {
        log_start: log.start,
        high_watermark: log.end,
    };
    (0..partitions).map(|partition| (partition, log)).collect()
}

fn on_day<'a>(day: i64, readers: &'a [Reader], logs: &'a [(i32, LogOffsets)]) -> PolledPositions<'a> {
    static DEFAULTS: LazyLock<(ClusterGroups, ReadersPolicy)> = LazyLock::new(Default::default);
    PolledPositions {
        groups: &DEFAULTS.0,
        policy: &DEFAULTS.1,
        topic: "orders",
        metadata: None,
        readers,
        logs,
        offsets_retention_ms: Some(7 * DAY),
        has_all_since_ms: Some(day * DAY),
        now_ms: day * DAY,
    }
}

/// A poll on this day, with `billing` at `position` or gone.
fn poll(known: &mut LastPositions, day: i64, position: Option<i64>, log: Range<i64>) -> PositionNews {
    let billing = position.map(|offset| Reader::group("billing", [PositionState::At(offset)]));
    all_expired(known).observe(on_day(day, billing.as_slice(), &logs(1, log)))
}

/// The positions that count otherwise than a poll shows them.
fn corrections(known: &LastPositions) -> BTreeMap<(&str, i32), PositionState> {
    let corrected = known.positions().filter_map(|(name, partition, position)| {
        let state = match position {
            KnownPosition::Truncated { offset } => PositionState::BeyondEnd((*offset)?),
            other => other.as_gone()?.state,
        };
        Some(((&**name, partition), state))
    });
    corrected.collect()
}

fn correction(known: &LastPositions) -> Option<PositionState> {
    corrections(known).into_values().next()
}

#[test]
fn a_vanished_group_holds_trim_until_its_next_record_goes_and_each_loss_counts_once() {
    let mut before = LastPositions::default();
    poll(&mut before, 0, Some(2), 0..10);
    let mut known = LastPositions::default();
    known.restore(&stored(&before), &ReadersPolicy::default());
    let news = poll(&mut known, 8, None, 0..10);
    let causes: Vec<_> = news.vanished.keys().map(|(_, cause)| *cause).collect();
    assert_eq!(causes, [VanishCause::Unknown]);
    assert_eq!(poll(&mut known, 9, None, 2..12), PositionNews::default());
    assert_eq!(correction(&known), Some(PositionState::Gone(2)));
    for (log, lost) in [
        (5..12, Some(2..5)),
        (5..12, None),
        (11..12, Some(5..11)),
        (12..12, Some(11..12)),
    ] {
        let news = poll(&mut known, 30, None, log);
        assert!(news.lost.iter().all(|(_, lost)| !lost.is_certain));
        assert_eq!(news.lost.into_iter().next().map(|(_, lost)| lost.offsets), lost);
        assert_eq!(correction(&known), None);
    }
    assert_eq!(stored(&known), Remembered::default());
}

#[test]
fn a_deleted_group_before_a_marker_is_forgotten_and_an_expired_one_counts_on() {
    for (day, counts_on) in [(2, false), (7, true)] {
        let mut known = LastPositions::default();
        poll(&mut known, 0, Some(2), 0..10);
        poll(&mut known, 1, Some(9), 0..10);
        let (_, positions) = poll(&mut known, day, None, 0..10).vanished.pop_first().unwrap();
        known.forget_released("billing", &positions);
        let news = poll(&mut known, 30, None, 12..12);
        assert_eq!(!news.lost.is_empty(), counts_on);
    }
}

#[test]
fn only_a_commit_that_is_too_young_to_expire_was_deleted() {
    for (day, cause) in [(2, VanishCause::Deleted), (7, VanishCause::Unknown)] {
        let mut known = LastPositions::default();
        poll(&mut known, 0, Some(2), 0..10);
        poll(&mut known, 1, Some(3), 0..10);
        let news = poll(&mut known, day, None, 0..10);
        assert_eq!(news.vanished[&(Arc::from("billing"), cause)][0].unread, 7);
        assert_eq!(correction(&known).is_some(), cause == VanishCause::Unknown);
    }
}

#[test]
fn a_group_that_had_read_everything_counts_without_an_event() {
    let mut known = LastPositions::default();
    poll(&mut known, 0, Some(10), 0..10);
    assert_eq!(poll(&mut known, 8, None, 0..10), PositionNews::default());
    assert_eq!(correction(&known), Some(PositionState::Gone(10)));
}

#[test]
fn a_commit_beyond_the_end_stays_unknown_until_the_next() {
    let mut known = LastPositions::default();
    poll(&mut known, 0, Some(8), 0..5);
    poll(&mut known, 0, Some(8), 0..10);
    assert_eq!(correction(&known), Some(PositionState::BeyondEnd(8)));
    poll(&mut known, 0, Some(9), 0..10);
    assert_eq!(correction(&known), None);
}

fn stored(known: &LastPositions) -> Remembered {
    let all = known.to_store(&ReadersPolicy::default(), |_| true);
    Remembered {
        positions: all.exact,
        position_bounds: all.bounds,
        group_times: all.times,
        leader_epochs: all.leader_epochs,
        partitions: all.partitions,
        ..Remembered::default()
    }
}

fn restarted(known: &LastPositions) -> LastPositions {
    let mut restored = LastPositions::default();
    restored.restore(&stored(known), &ReadersPolicy::default());
    restored
}

/// A poll of so many `partitions`, which all have this `log`.
fn poll_wide(
    known: &mut LastPositions,
    readers: &[Reader],
    partitions: i32,
    log: Range<i64>,
) -> PositionNews {
    all_expired(known).observe(PolledPositions {
        offsets_retention_ms: None,
        has_all_since_ms: None,
        ..on_day(0, readers, &logs(partitions, log))
    })
}

fn group_at(name: &str, offset: i64, partitions: usize) -> Reader {
    Reader::group(name, vec![PositionState::At(offset); partitions])
}

/// The least offset at which a vanished group holds trim on partition 0.
fn held_at(known: &LastPositions) -> Option<i64> {
    let corrections = corrections(known).into_iter();
    let offsets = corrections.filter_map(|((_, partition), state)| match state {
        PositionState::Gone(next) if partition == 0 => Some(next),
        _ => None,
    });
    offsets.min()
}

#[test]
fn a_hundred_groups_on_a_thousand_partitions_take_little_space_and_none_is_forgotten() {
    const BASE: i64 = 5_000_000_000;
    let groups = Vec::from_iter((0..100).map(|number| {
        group_at(
            &format!("com.example.payments.settlement-{number:03}"),
            BASE + 100_000 * number,
            1_000,
        )
    }));
    let (mut known, end) = (LastPositions::default(), BASE + 20_000_000);
    poll_wide(&mut known, &groups, 1_000, 0..end);
    let mut known = restarted(&known);
    assert_eq!(
        poll_wide(&mut known, &groups, 1_000, 0..end),
        PositionNews::default()
    );

    // The fastest one vanishes while no process runs.
    let mut known = restarted(&known);
    let news = poll_wide(&mut known, &groups[..99], 1_000, 0..end);
    assert_eq!((news.vanished.len(), news.bounded.len()), (1, 1));
    assert!(serde_json::to_string(&stored(&known)).unwrap().len() < 73 << 10);
    for (log_start, held) in [
        (0, Some(BASE)),
        (BASE + 9_900_000, Some(BASE + 9_900_000)),
        (BASE + 9_900_001, None),
    ] {
        known = restarted(&known);
        let news = poll_wide(&mut known, &groups[..99], 1_000, log_start..end);
        assert_eq!(
            (
                held_at(&known),
                news.vanished.len(),
                news.lost.iter().filter(|(_, lost)| lost.is_certain).count()
            ),
            (held, 0, 0),
            "{log_start}"
        );
    }
}

#[test]
fn a_group_does_not_vanish_from_partitions_that_it_never_read() {
    let states = (0..1_200).map(|partition| match partition % 7 {
        0 | 2 => PositionState::Absent,
        _ => PositionState::At(4),
    });
    let groups = [Reader::group("some", states), group_at("all", 9, 1_200)];
    let mut known = LastPositions::default();
    poll_wide(&mut known, &groups, 1_200, 0..10);
    assert_eq!(
        poll_wide(&mut restarted(&known), &groups, 1_200, 0..10),
        PositionNews::default()
    );
}

#[test]
fn a_group_whose_stored_partitions_are_unreadable_holds_trim() {
    let mut known = LastPositions::default();
    poll_wide(&mut known, &[group_at("billing", 4, 1_200)], 1_200, 0..10);
    let mut damaged = stored(&known);
    damaged.position_bounds[0].groups[0].partitions = "all".to_owned();
    let mut known = LastPositions::default();
    known.restore(&damaged, &ReadersPolicy::default());
    poll_wide(&mut known, &[], 1_200, 0..10);
    assert!(held_at(&known).is_some_and(|offset| offset <= 4));
}

#[test]
fn groups_that_are_too_many_to_name_hold_trim_after_a_restart() {
    let groups = Vec::from_iter((0..5_000).map(|number| group_at(&format!("group-{number}"), 4, 1)));
    let mut known = LastPositions::default();
    poll_wide(&mut known, &groups, 1, 0..10);
    assert!(serde_json::to_string(&stored(&known)).unwrap().len() < 36 << 10);
    let mut known = restarted(&known);
    poll_wide(&mut known, &groups, 1, 0..10);
    assert_eq!(
        (held_at(&known), Vec::from_iter(known.gone().map(|name| &**name))),
        (Some(4), vec![OTHER_GROUPS])
    );
}

#[test]
fn many_commits_beyond_the_end_stay_unknown_over_a_restart() {
    let (groups, mut known) = ([group_at("billing", 8, 1_200)], LastPositions::default());
    poll_wide(&mut known, &groups, 1_200, 0..5);
    let mut known = restarted(&known);
    poll_wide(&mut known, &groups, 1_200, 0..10);
    assert_eq!(correction(&known), Some(PositionState::BeyondEnd(8)));
}

#[test]
fn a_list_that_release_0_4_0_has_cut_off_still_counts() {
    let position = |index: i32| RememberedPosition {
        group: format!("group-{}", index / 190),
        partition: 10 + index % 190,
        offset: 4,
        spread: None,
        end: 10,
        standing: CommitState::Committed,
    };
    let stored = Remembered {
        positions: (0..1_000).map(position).collect(),
        ..Remembered::default()
    };
    let groups = Vec::from_iter((0..6).map(|number| group_at(&format!("group-{number}"), 6, 200)));
    for (present, held) in [(6, None), (5, Some(0))] {
        let mut known = LastPositions::default();
        known.restore(&stored, &ReadersPolicy::default());
        poll_wide(&mut known, &groups[..present], 200, 0..10);
        assert_eq!(held_at(&known), held);
    }
}

#[test]
fn a_commit_beyond_its_epoch_counts_from_the_log_start_once_it_is_gone() {
    let (groups, mut known) = (
        [Reader::group("billing", [PositionState::BeyondEpoch(8)])],
        LastPositions::default(),
    );
    poll_wide(&mut known, &groups, 1, 2..10);
    for mut known in [restarted(&known), known] {
        assert_eq!(correction(&known), None);
        poll_wide(&mut known, &[], 1, 2..10);
        assert_eq!(held_at(&known), Some(2));
    }
}

#[test]
fn a_doubted_commit_that_is_gone_holds_trim_until_the_log_start_has_passed_it() {
    for (partitions, restarts_before, restarts_after) in [
        (1, false, false),
        (1, false, true),
        (1, true, false),
        (1, true, true),
        (1_200, true, true),
    ] {
        let mut known = LastPositions::default();
        let doubted = (0..partitions).map(|_| PositionState::BeyondEpoch(8));
        poll_wide(
            &mut known,
            &[Reader::group("billing", doubted)],
            partitions,
            2..10,
        );
        if restarts_before {
            known = restarted(&known);
        }
        poll_wide(&mut known, &[], partitions, 2..10);
        // Release 0.4.0 reads no bounds.
        assert_eq!(stored(&known).position_bounds.is_empty(), partitions == 1);
        if restarts_after {
            known = restarted(&known);
        }
        for (log_start, held) in [(3, Some(3)), (8, Some(8)), (9, None)] {
            poll_wide(&mut known, &[], partitions, log_start..10);
            assert_eq!(held_at(&known), held);
        }
    }
}

#[test]
fn a_group_that_vanishes_holds_trim_on_a_partition_that_it_had_not_begun() {
    let groups = [Reader::group(
        "billing",
        [PositionState::Assigned, PositionState::At(10)],
    )];
    let mut known = LastPositions::default();
    poll_wide(&mut known, &groups, 2, 2..10);
    let mut still_there = restarted(&known);
    assert_eq!(
        poll_wide(&mut still_there, &groups, 2, 3..10),
        PositionNews::default()
    );
    for mut known in [restarted(&known), known, still_there] {
        let news = poll_wide(&mut known, &[], 2, 3..10);
        assert_eq!(news.vanished.len(), 1);
        poll_wide(&mut known, &[], 2, 3..10);
        assert_eq!(held_at(&known), Some(3));
    }
}

#[test]
fn a_group_that_has_never_committed_is_not_remembered() {
    let mut known = LastPositions::default();
    poll_wide(
        &mut known,
        &[Reader::group("look", [PositionState::Assigned])],
        1,
        0..10,
    );
    assert_eq!(poll_wide(&mut known, &[], 1, 0..10), PositionNews::default());
}

#[test]
fn a_commit_that_goes_while_its_group_stays_has_vanished() {
    let mut known = LastPositions::default();
    poll_wide(&mut known, &[group_at("billing", 4, 2)], 2, 0..10);
    let groups = [Reader::group(
        "billing",
        [PositionState::Assigned, PositionState::At(4)],
    )];
    assert_eq!(poll_wide(&mut known, &groups, 2, 0..10).vanished.len(), 1);
}

#[test]
fn a_commit_is_not_young_because_its_group_was_ignored_until_now() {
    let mut known = LastPositions::default();
    known.observe(PolledPositions {
        policy: &ReadersPolicy {
            ignored: vec![IgnoredReader {
                group: "billing".to_owned(),
                reason: String::new(),
            }],
            ..ReadersPolicy::default()
        },
        ..on_day(5, &[group_at("billing", 4, 1)], &logs(1, 0..10))
    });
    poll(&mut known, 5, Some(4), 0..10);
    poll(&mut known, 7, None, 0..10);
    assert_eq!(held_at(&known), Some(4));
}

#[test]
fn a_required_group_is_among_the_bounds_because_it_may_cease_to_be_required() {
    let mut known = LastPositions::default();
    let groups = [group_at("billing", 4, 1_200), group_at("audit", 10, 1_200)];
    poll_wide(&mut known, &groups, 1_200, 0..10);
    let policy = ReadersPolicy {
        required: vec!["billing".to_owned()],
        ..ReadersPolicy::default()
    };
    let stored = Remembered {
        position_bounds: known.to_store(&policy, |_| true).bounds,
        ..Remembered::default()
    };
    let mut known = LastPositions::default();
    known.restore(&stored, &ReadersPolicy::default());
    poll_wide(&mut known, &groups[1..], 1_200, 0..10);
    assert_eq!(held_at(&known), Some(4));
}

#[test]
fn a_group_does_not_vanish_where_it_has_not_begun_while_the_log_of_its_commit_is_unknown() {
    let groups = [Reader::group(
        "billing",
        [PositionState::Assigned, PositionState::At(10)],
    )];
    let mut known = LastPositions::default();
    for known_logs in [2, 1, 2] {
        assert_eq!(
            poll_wide(&mut known, &groups, known_logs, 2..10),
            PositionNews::default()
        );
    }
}

#[test]
fn a_vanished_group_that_commits_what_it_has_read_keeps_the_first_record_of_all() {
    let policy = ReadersPolicy {
        commit_last_read: vec!["billing".to_owned()],
        ..ReadersPolicy::default()
    };
    let poll = |known: &mut LastPositions, readers: &[Reader]| {
        known.observe(PolledPositions {
            policy: &policy,
            offsets_retention_ms: None,
            has_all_since_ms: None,
            ..on_day(0, readers, &logs(2, 0..10))
        })
    };
    for state in [PositionState::Assigned, PositionState::BeyondEpoch(8)] {
        let mut known = LastPositions::default();
        poll(
            &mut known,
            &[Reader::group("billing", [state, PositionState::At(9)])],
        );
        let mut restored = LastPositions::default();
        let positions = known.to_store(&policy, |_| true).exact;
        restored.restore(
            &Remembered {
                positions,
                ..Remembered::default()
            },
            &policy,
        );
        for mut known in [restored, known] {
            assert_eq!(poll(&mut known, &[]).lost, []);
            assert_eq!(correction(&known), Some(PositionState::Gone(0)));
        }
    }
}

#[test]
fn a_group_that_trim_waits_for_also_keeps_what_comes_later_on_other_partitions() {
    let groups = [Reader::group(
        "billing",
        [PositionState::At(10), PositionState::At(4)],
    )];
    let mut known = LastPositions::default();
    poll_wide(&mut known, &groups, 2, 0..10);
    let news = poll_wide(&mut known, &[], 2, 0..10);
    let last = news.vanished.values().flatten();
    assert_eq!(
        Vec::from_iter(last.map(|last| (last.offset, last.unread))),
        [(Some(10), 0), (Some(4), 6)]
    );
    let audit = [group_at("audit", 10, 2)];
    poll_wide(&mut known, &audit, 2, 0..10);
    for mut known in [restarted(&known), known] {
        for (log_start, held) in [(0, &[10, 4, 0][..]), (5, &[10]), (11, &[])] {
            poll_wide(&mut known, &audit, 3, log_start..20);
            let held = held.iter().map(|offset| PositionState::Gone(*offset));
            assert!(corrections(&known).into_values().eq(held), "{log_start}");
        }
    }
}

#[test]
fn a_partition_that_was_read_to_its_end_is_forgotten_with_its_next_record() {
    let groups = [Reader::group(
        "billing",
        [PositionState::At(10), PositionState::At(4)],
    )];
    let mut known = LastPositions::default();
    poll_wide(&mut known, &groups, 2, 0..10);
    poll_wide(&mut known, &[], 2, 0..10);
    poll_wide(&mut known, &[], 2, 10..10);
    assert_eq!(
        corrections(&known),
        [(("billing", 0), PositionState::Gone(10))].into()
    );
    poll_wide(&mut known, &[], 2, 11..11);
    assert_eq!(stored(&known), Remembered::default());
}

#[test]
fn a_stored_commit_time_shows_a_deletion_only_of_a_group_that_this_process_has_seen() {
    for (is_seen, held) in [(true, None), (false, Some(3))] {
        let mut known = LastPositions::default();
        poll(&mut known, 0, Some(2), 0..10);
        poll(&mut known, 1, Some(3), 0..10);
        let mut known = restarted(&known);
        poll(&mut known, 1, is_seen.then_some(3), 0..10);
        poll(&mut known, 2, None, 0..10);
        assert_eq!(held_at(&known), held);
    }
}

#[test]
fn a_commit_time_of_release_0_6_0_shows_no_deletion_because_it_may_be_that_of_a_reset() {
    let (mut before, mut known) = (LastPositions::default(), LastPositions::default());
    poll(&mut before, 0, Some(2), 0..10);
    poll(&mut before, 1, Some(3), 0..10);
    let mut stored = stored(&before);
    stored.group_times[0].committed_after_ms = stored.group_times[0].renewed_after_ms.take();
    known.restore(&stored, &ReadersPolicy::default());
    poll(&mut known, 1, Some(3), 0..10);
    poll(&mut known, 2, None, 0..10);
    assert_eq!(held_at(&known), Some(3));
}

#[test]
fn incomplete_polls_fold_the_groups_that_are_too_many() {
    let (mut known, logs) = (LastPositions::default(), logs(1_000, 0..900));
    let groups = Vec::from_iter((100..310).map(|n| group_at(&format!("job-{n}"), 400 - n, 1_000)));
    for (day, readers) in [(0, &[][..]), (1, &groups), (2, &[])] {
        known.widen(on_day(day, readers, &logs));
    }
    assert_eq!((known.groups.len(), held_at(&known)), (201, Some(91)));
}

/// Two partitions are added. The poll that first shows them lacks one log, and may lack the group.
#[test]
fn a_group_that_expires_counts_on_an_added_partition_whichever_log_was_unknown() {
    use PositionState::{Assigned, At, Gone};
    let subscribed = [Reader::group("billing", [At(3), Assigned, Assigned])];
    for (unknown, shown) in [(0, &[][..]), (1, &[]), (0, &subscribed), (1, &subscribed)] {
        for (day, expected) in [(9, &[Gone(3), Gone(0), Gone(0)][..]), (2, &[])] {
            let mut known = LastPositions::default();
            poll(&mut known, 0, Some(2), 0..10);
            poll(&mut known, 1, Some(3), 0..10);
            let mut some = logs(3, 0..10);
            some.remove(unknown);
            known.observe(on_day(day, shown, &some));
            known.observe(on_day(day, &[], &logs(3, 0..10)));
            let counted = Vec::from_iter(corrections(&known).into_values());
            assert_eq!(counted, expected, "day {day}, without log {unknown}, {shown:?}");
        }
    }
}
