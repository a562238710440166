use super::*;
use crate::contract::ReadersPolicy;
use crate::retention::{PositionState, Reader, counted_readers};

const LOG: [Option<Range<i64>>; 1] = [Some(0..100)];

fn counted(groups: &[(&str, PositionState)]) -> Vec<CountedReader> {
    let readers = groups.iter().map(|(name, state)| Reader::group(name, [*state]));
    counted_readers(readers.collect(), &ReadersPolicy::default())
}

fn at(groups: &[(&str, i64)]) -> Vec<CountedReader> {
    counted(&Vec::from_iter(
        groups
            .iter()
            .map(|(name, offset)| (*name, PositionState::At(*offset))),
    ))
}

fn lower(probation: &mut Probation<i64>, former: i64, groups: &[(&str, i64)], now_ms: i64) {
    probation.begin(former, (&at(groups), &LOG), now_ms, |one, other| *one.max(other));
}

fn on_probation() -> Probation<i64> {
    let mut probation = Probation::default();
    lower(&mut probation, 7, &[("nightly", 10)], 0);
    probation
}

fn limits(retention_ms: &str) -> Overrides {
    [("retention.ms".to_owned(), retention_ms.to_owned())].into()
}

fn need(ms: i64) -> ReaderNeed {
    ReaderNeed {
        kind: ReaderKind::Group,
        name: "nightly".to_owned(),
        ms: Some(ms),
        bytes: None,
    }
}

fn next(probation: &mut Probation<i64>, marks: &mut ReadMarks, counted: &[CountedReader]) -> Vec<i64> {
    let unread = probation.follow(marks, (counted, &LOG), true);
    unread.iter().map(|one| one.offsets.start).collect()
}

#[test]
fn a_lowering_without_a_lasting_reader_has_no_probation() {
    let mut probation = Probation::default();
    lower(&mut probation, 7, &[("console-consumer-1", 10)], 0);
    assert_eq!(probation, Probation::default());
}

#[test]
fn a_second_lowering_shortens_nothing_and_covers_a_later_reader_alone() {
    let mut probation = on_probation();
    lower(&mut probation, 3, &[("late", 0), ("nightly", 20)], DAY_MS);
    let covering = |probation: &Probation<i64>, reader: usize, now_ms| {
        let first_until_ms = probation.readers[reader].first_until_ms;
        let lowerings = probation.running(now_ms).filter(|one| one.covers(first_until_ms));
        Vec::from_iter(lowerings.map(|one| one.former))
    };
    assert_eq!(covering(&probation, 0, PROBATION_MS), [3]);
    assert_eq!(covering(&probation, 1, PROBATION_MS), [7, 3]);
    assert_eq!(covering(&probation, 1, PROBATION_MS + 1), [3]);
    probation.expire(DAY_MS + PROBATION_MS + 1);
    assert_eq!(probation, Probation::default());
}

#[test]
fn too_many_lowerings_still_keep_the_highest_former_limit() {
    let mut probation = Probation::default();
    for step in 0..20 {
        lower(&mut probation, 100 - step, &[("nightly", 10)], step);
    }
    assert_eq!(probation.lowerings.len(), MAX_LOWERINGS);
    assert_eq!(probation.lowerings[0].former, 100);
}

#[test]
fn only_a_second_failure_has_a_date_which_each_need_moves() {
    let (mut probation, declared) = (on_probation(), limits("1"));
    probation.fail(need(12 * HOUR_MS + 1), &declared, DAY_MS);
    probation.fail(need(23 * HOUR_MS + 5), &declared, 2 * DAY_MS);
    let failure = probation.blocking().unwrap();
    assert_eq!((failure.count, failure.blocked_until_ms), (1, None));
    probation.declare(&declared, false);
    assert!(probation.blocking().is_none());

    for day in [3, 4] {
        probation.fail(need(12 * HOUR_MS), &declared, day * DAY_MS);
        let failure = probation.blocking().unwrap();
        assert_eq!((failure.count, &failure.need), (2, &need(23 * HOUR_MS)));
        assert_eq!(failure.blocked_until_ms, Some(day * DAY_MS + PROBATION_MS));
    }
    probation.expire(4 * DAY_MS + PROBATION_MS);
    assert!(probation.blocking().is_some() && probation.lowerings.is_empty());
    probation.expire(4 * DAY_MS + PROBATION_MS + 1);
    assert_eq!(probation, Probation::default());
}

#[test]
fn an_edit_or_the_end_of_the_reader_clears_the_failures_and_leaves_the_lowering() {
    let mut failed = on_probation();
    failed.fail(need(1), &limits("1"), 0);
    let (mut edited, mut ended, mut same) = (failed.clone(), failed.clone(), failed.clone());
    edited.declare(&limits("2"), true);
    ended.forget_absent(&at(&[("other", 0)]));
    assert_eq!([edited, ended], [on_probation(), on_probation()]);
    same.declare(&limits("1"), true);
    same.forget_absent(&at(&[("nightly", 0)]));
    assert_eq!(same, failed);
}

#[test]
fn what_a_reader_has_read_stays_read_after_a_reset_and_a_restart() {
    let (mut probation, marks) = (on_probation(), &mut ReadMarks::default());
    assert_eq!(
        next(&mut probation, marks, &at(&[("nightly", 60), ("late", 0)])),
        [60]
    );
    assert_eq!(probation, on_probation(), "an advance stores nothing");
    assert_eq!(next(&mut probation, marks, &at(&[("nightly", 5)])), [60]);
    let restarted = &mut ReadMarks::default();
    assert_eq!(next(&mut probation, restarted, &at(&[("nightly", 6)])), [60]);
}

#[test]
fn a_log_that_was_cut_voids_the_mark() {
    let (mut probation, marks) = (on_probation(), &mut ReadMarks::default());
    assert_eq!(next(&mut probation, marks, &at(&[("nightly", 60)])), [60]);
    let beyond = counted(&[("nightly", PositionState::BeyondEpoch(60))]);
    assert_eq!(next(&mut probation, marks, &beyond), [0]);
    assert_eq!(
        next(&mut probation, &mut ReadMarks::default(), &at(&[("nightly", 4)])),
        [4]
    );
}

#[test]
fn a_reader_that_an_incomplete_poll_lacks_stays_where_it_was() {
    let (mut probation, marks) = (on_probation(), &mut ReadMarks::default());
    assert_eq!(probation.follow(marks, (&[], &LOG), false)[0].offsets, 10..100);
    assert_eq!(next(&mut probation, marks, &[]), [0; 0]);
}

#[test]
fn a_lowering_after_a_step_back_of_the_clock_gives_no_reader_the_marks_of_another() {
    let (mut probation, marks) = (on_probation(), &mut ReadMarks::default());
    assert_eq!(next(&mut probation, marks, &at(&[("nightly", 60)])), [60]);
    let both = [("late", 5), ("nightly", 60)];
    lower(&mut probation, 3, &both, -HOUR_MS);
    assert_eq!(next(&mut probation, marks, &at(&both)), [5, 60]);
}

#[test]
fn a_probation_is_plausible_only_as_a_manager_could_have_made_it() {
    let mut probation = on_probation();
    lower(&mut probation, 3, &[("late", 0), ("nightly", 20)], DAY_MS);
    assert!(probation.is_plausible(DAY_MS));
    assert!(!probation.is_plausible(-DAY_MS), "it would last for ten days");
    probation.readers.reverse();
    assert!(!probation.is_plausible(DAY_MS));
}
