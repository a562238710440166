use tidemark_core::contract::SettingChange;
use tidemark_core::keys::CLEANUP_POLICY;

use super::*;
use crate::apply::clamp_mark::MARK_MS;
use crate::edits::restore_policy;
use crate::topic::change::intent;

const DAY: i64 = 86_400_000;
const NOW: i64 = 1_700_000_000_000;
const AGE: &str = "retention.ms";
const SIZE: &str = "retention.bytes";
/// What a clamp keeps beyond what its reader needs.
const MARGIN: i64 = 600_000 + MARK_MS;

type Pairs<'a> = &'a [(&'a str, i64)];
/// The overrides before and those declared, the `retention.ms` that readers need, and the steps.
type ClampCase<'a> = (Pairs<'a>, Pairs<'a>, i64, &'a [Pairs<'a>]);

fn overrides(pairs: Pairs<'_>) -> Overrides {
    let pairs = pairs.iter();
    pairs
        .map(|(key, value)| ((*key).to_owned(), value.to_string()))
        .collect()
}

fn verdict(outcome: Outcome, reason: Reason) -> Verdict {
    Verdict::of(outcome, reason, String::new())
}

#[test]
fn changes() {
    use ChangeAction::*;
    let (strimzi, unnamed) = (
        &CompetingWriter::KafkaTopic("shop/orders".to_owned()),
        &CompetingWriter::Unnamed,
    );
    for (differs, lowers, manages, competitor, queues, expected) in [
        (false, false, true, None, true, Nothing),
        (false, false, false, None, true, Nothing),
        (true, false, true, None, true, Alter),
        (true, true, true, None, true, Queue),
        (true, true, true, None, false, Lower),
        (true, false, false, None, true, CheckOnly),
        (true, true, false, None, true, CheckOnly),
        (true, true, false, Some(unnamed), true, CheckOnly),
        (true, true, true, Some(unnamed), true, RaiseOnly(unnamed)),
        (true, false, true, Some(strimzi), true, Yield(strimzi)),
        (false, false, true, Some(strimzi), true, Yield(strimzi)),
    ] {
        let facts = DeclaredChange {
            differs,
            lowers,
            manages,
            competitor,
            queues,
        };
        assert_eq!(decide_change(facts), expected, "{facts:?}");
    }
}

#[test]
fn repairs() {
    use RepairAction::*;
    for (lowers, is_blocked, is_reversible, repairs, expected) in [
        (false, Some(false), false, true, Nothing),
        (false, None, false, true, Nothing),
        (true, Some(false), true, true, Count),
        (true, Some(true), true, true, Restore),
        (true, None, true, true, Restore),
        (true, Some(true), true, false, Warn),
        (true, Some(true), false, true, Warn),
        // From `delete` to `compact`: neither direction is a raise.
        (false, Some(true), true, true, Restore),
    ] {
        let facts = OutsideFacts {
            lowers,
            is_blocked,
            is_reversible,
            repairs,
        };
        assert_eq!(decide_repair(facts), expected, "{facts:?}");
    }
}

#[test]
fn limits_return_with_the_policy_under_which_they_act() {
    let table: [[Pairs<'_>; 3]; 5] = [
        [&[(AGE, 30 * DAY)], &[(AGE, 1)], &[(AGE, 30 * DAY)]],
        [&[], &[(AGE, 1), (SIZE, 1)], &[]],
        [&[(AGE, -1)], &[], &[(AGE, -1)]],
        [&[(AGE, DAY)], &[(AGE, 2 * DAY)], &[(AGE, 2 * DAY)]],
        [&[], &[(AGE, -1)], &[(AGE, -1)]],
    ];
    for [former, present, expected] in table {
        let mut present = overrides(present);
        present.insert(CLEANUP_POLICY.to_owned(), "compact".to_owned());
        restore_policy(&mut present, &overrides(former));
        assert_eq!(present, overrides(expected));
    }
}

#[test]
fn each_turn_of_a_change_is_one_event() {
    use Outcome::*;
    let (day, week) = (overrides(&[(AGE, DAY)]), overrides(&[(AGE, 7 * DAY)]));
    let mut record = TopicRecord::default();
    for (config, outcome, reason, expected) in [
        (&day, Refused, Reason::Progressing, None),
        (&day, Refused, Reason::SlowReader, Some(EventKind::Refused)),
        (&day, Refused, Reason::SlowReader, None),
        (&day, Clamped, Reason::Clamped, Some(EventKind::Clamped)),
        (&day, Applied, Reason::Applied, Some(EventKind::Resumed)),
        (&day, Unchanged, Reason::Applied, None),
        (&day, Refused, Reason::SlowReader, Some(EventKind::Refused)),
        (&week, Applied, Reason::Applied, Some(EventKind::Applied)),
        (&day, Refused, Reason::Progressing, None),
        (&day, Applied, Reason::Applied, Some(EventKind::Applied)),
        (&day, Applied, Reason::LossAccepted, Some(EventKind::LossAccepted)),
    ] {
        let mut verdict = verdict(outcome, reason);
        let declared = DeclaredSettings {
            config,
            request_id: "",
        };
        assert_eq!(
            record_outcome(&mut record, declared, &mut verdict, NOW),
            expected,
            "{verdict:?}"
        );
        assert_eq!(record.change.pending().is_some(), verdict.pending);
    }
    assert!(record.owned_keys.iter().eq([AGE]));
}

/// The steps when `declared` is blocked on a topic that has `before`, or else inherits a week.
fn steps(before: Pairs<'_>, declared: Pairs<'_>, least_ms: i64) -> Vec<Overrides> {
    let former = FormerLimits::new(&overrides(before), Some(7 * DAY));
    next_steps(&former, (before, None), declared, least_ms)
}

fn next_steps(
    former: &FormerLimits,
    (present, last_step_ms): (Pairs<'_>, Option<i64>),
    declared: Pairs<'_>,
    least_ms: i64,
) -> Vec<Overrides> {
    let change = intent(overrides(present), overrides(declared));
    let mut blocked = verdict(Outcome::Refused, Reason::SlowReader);
    if change.before.contains_key(AGE) && !change.after.contains_key(AGE) {
        blocked.changes.push(SettingChange {
            key: AGE.to_owned(),
            partition: None,
            from: String::new(),
            to: (7 * DAY).to_string(),
        });
    }
    decide_clamp(ClampFacts {
        change: &change,
        blocked: &blocked,
        former,
        last_step_ms,
        least_ms,
        now_ms: NOW,
    })
}

#[test]
fn a_clamp_lies_between_what_was_and_what_is_declared() {
    let (month, day): (Pairs<'_>, Pairs<'_>) = (&[(AGE, 30 * DAY)], &[(AGE, DAY)]);
    let table: [ClampCase<'_>; 9] = [
        (month, day, 3 * DAY, &[&[(AGE, 3 * DAY + MARGIN)], month]),
        (
            &[(AGE, -1)],
            day,
            90 * DAY,
            &[&[(AGE, 90 * DAY + MARGIN)], &[(AGE, -1)]],
        ),
        (month, day, 30 * DAY, &[month]),
        (month, day, i64::MAX, &[month]),
        // An inherited limit is one from before too.
        (&[], day, 3 * DAY, &[&[(AGE, 3 * DAY + MARGIN)], &[]]),
        (&[], day, 10 * DAY, &[&[]]),
        // The override is removed.
        (month, &[], 10 * DAY, &[&[(AGE, 10 * DAY + MARGIN)], month]),
        // A raise goes in beside a limit by size that cannot.
        (
            day,
            &[(AGE, 2 * DAY), (SIZE, 5)],
            3 * DAY,
            &[&[(AGE, 2 * DAY), (SIZE, 5)], &[(AGE, 2 * DAY)], day],
        ),
        // Settings that are no limits go in at once.
        (
            month,
            &[(AGE, 9 * DAY), (SIZE, 5), ("max.message.bytes", 9)],
            2 * DAY,
            &[
                &[(AGE, 9 * DAY), (SIZE, 5), ("max.message.bytes", 9)],
                &[(AGE, 9 * DAY), ("max.message.bytes", 9)],
                &[(AGE, 30 * DAY), ("max.message.bytes", 9)],
            ],
        ),
    ];
    for (before, declared, least_ms, expected) in table {
        let expected: Vec<Overrides> = expected.iter().map(|step| overrides(step)).collect();
        assert_eq!(
            steps(before, declared, least_ms),
            expected,
            "{before:?} → {declared:?}"
        );
    }
}

#[test]
fn a_step_is_due_after_ten_minutes_or_before_the_reader_is_reached() {
    let former = FormerLimits::new(&overrides(&[(AGE, 30 * DAY)]), None);
    let clamp = 3 * DAY + MARGIN;
    for (ago_ms, least_ms, is_due) in [
        (599_999, DAY, false),
        (600_000, DAY, true),
        (0, clamp, false),
        (0, clamp + 1, true),
    ] {
        let steps = next_steps(
            &former,
            (&[(AGE, clamp)], Some(NOW - ago_ms)),
            &[(AGE, DAY)],
            least_ms,
        );
        assert_eq!(!steps.is_empty(), is_due, "{ago_ms} {least_ms}");
    }
}

#[test]
fn an_inherited_limit_returns_as_an_override_once_the_default_is_lower_or_unknown() {
    let stored = FormerLimits::new(&Overrides::new(), Some(7 * DAY)).stored;
    let clamped = overrides(&[(AGE, 3 * DAY + MARGIN)]);
    let pinned: Pairs<'_> = &[(AGE, 7 * DAY)];
    for (inherited_ms, expected) in [
        (Some(7 * DAY), &[][..]),
        (Some(-1), &[]),
        (Some(DAY), pinned),
        (None, pinned),
    ] {
        let former = FormerLimits::new(&stored, inherited_ms);
        assert_eq!(
            (former.restored(&clamped), &former.stored),
            (overrides(expected), &stored)
        );
    }
}

#[test]
fn a_clamp_is_recognised_by_its_mark_and_then_has_no_upper_bound() {
    let (day, clamp): (Pairs<'_>, Pairs<'_>) = (&[(AGE, DAY)], &[(AGE, 7 * DAY + MARGIN)]);
    for (present, declared) in [(&[(AGE, 7 * DAY)][..], day), (&[], day), (clamp, clamp)] {
        let mut record = TopicRecord::default();
        assert!(!recognise_clamp(
            &mut record,
            &overrides(present),
            &overrides(declared)
        ));
        assert_eq!(record, TopicRecord::default());
    }
    let mut record = TopicRecord::default();
    assert!(recognise_clamp(&mut record, &overrides(clamp), &overrides(day)));
    let former = FormerLimits::new(&record.change.clamp.unwrap().before, Some(7 * DAY));
    let steps = next_steps(&former, (clamp, Some(0)), day, 40 * DAY);
    assert_eq!(
        steps,
        [overrides(&[(AGE, 40 * DAY + MARGIN)]), overrides(&[(AGE, -1)])]
    );
}

#[test]
fn the_reserve_of_a_clamp_is_a_tenth_of_the_former_limit_up_to_twelve_hours() {
    let reserve_ms = |before: Pairs<'_>| FormerLimits::new(&overrides(before), Some(2 * DAY)).reserve_ms();
    assert_eq!(reserve_ms(&[(AGE, DAY)]), DAY / 10);
    assert_eq!(reserve_ms(&[]), DAY / 5);
    assert_eq!(reserve_ms(&[(AGE, 30 * DAY)]), DAY / 2);
    assert_eq!(reserve_ms(&[(AGE, -1)]), DAY / 2);
}
