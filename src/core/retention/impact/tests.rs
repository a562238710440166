use super::*;
use crate::contract::{OnLoss, Outcome, WhenNone};
use crate::decision::test_support::check_readers;
use crate::reason::Reason;
use crate::retention::readers::PositionState;
use crate::retention::test_profile::{AT_ONCE, DAY, NOW, ten_days};
use crate::retention::{PartitionView, Proposed, Rules};

fn projection(partition: i32, proposed: Proposed) -> ProjectedPartition {
    let profile = ten_days();
    let view = PartitionView {
        partition,
        profile: &profile,
        log_start: 0,
        high_watermark: 1000,
        log_end: 1000,
        last_stable_offset: 1000,
        active_since_ms: Some(NOW - DAY),
        bytes_per_second: 0,
        in_force: by_days(30),
        proposed,
    };
    ProjectedPartition::of(&view, AT_ONCE)
}

fn by_days(days: i64) -> Rules {
    Rules {
        retention_ms: days * DAY,
        ..Rules::default()
    }
}

/// Takes offsets 0 to 599.
fn lowering() -> Proposed {
    Proposed::Rules(Rules {
        retention_ms: 4 * DAY + DAY / 2,
        ..Rules::default()
    })
}

fn all_data(_: i32, range: Range<i64>) -> Option<i64> {
    Some(range.end - 1)
}

fn on_loss(on_loss: OnLoss) -> ReadersPolicy {
    ReadersPolicy {
        on_loss,
        ..ReadersPolicy::default()
    }
}

#[test]
fn ignoring_is_offered_only_for_a_group_that_does_not_run() {
    let slow = [Reader::group("billing", [PositionState::At(250)])];
    let blocked = check_readers(
        &[projection(0, lowering())],
        &slow,
        &ReadersPolicy::default(),
        &mut all_data,
    );
    for is_live in [true, false] {
        let verdict = blocked.clone().with_live_readers(is_live).verdict();
        assert_eq!(
            verdict.message.contains("readers.ignored"),
            !is_live,
            "{verdict:?}"
        );
        let step = if is_live {
            "Let it catch up"
        } else {
            "Let it run and commit"
        };
        assert!(
            verdict.short_message().ends_with(&format!("partition 0. {step}")),
            "{verdict:?}"
        );
    }
}

#[test]
fn a_required_group_without_a_commit_is_to_run_first() {
    let policy = ReadersPolicy {
        required: vec!["ledger".to_owned()],
        ..ReadersPolicy::default()
    };
    let verdict = check_readers(&[projection(0, lowering())], &[], &policy, &mut all_data).verdict();
    assert_eq!(verdict.reason, Reason::ReaderUnknown);
    assert!(
        verdict
            .opening()
            .ends_with("no committed offset). Let it run and commit"),
        "{verdict:?}"
    );
}

#[test]
fn the_message_names_reader_partition_position_start_and_records() {
    let slow = Reader::group("billing", [PositionState::Absent, PositionState::At(250)]);
    let projections = [
        projection(0, Proposed::Rules(by_days(30))),
        projection(1, lowering()),
    ];
    let impact = check_readers(&projections, &[slow], &ReadersPolicy::default(), &mut all_data);
    let blocked = "retention.ms 30d → 108h blocked: group billing would lose 350 unread records on partition 1. Let it \
                   catch up. At risk: group billing, partition 1: committed offset 250, new log start 600, 350 unread \
                   records (250-599) would be deleted. If the reader will not return, list it under spec.readers.ignored";
    assert_eq!(impact.message(), blocked);
    assert_eq!(
        impact.clone().on("orders").message(),
        format!("orders: {blocked}")
    );
    let verdict = impact.verdict();
    assert_eq!(
        (verdict.verdict, verdict.reason.as_str()),
        (Outcome::Refused, "SlowReader")
    );
    assert_eq!(verdict.readers_at_risk[0].position, Some(250));
    assert_eq!(verdict.readers_at_risk[0].records_at_risk, 350);
    assert_eq!(
        verdict.partitions,
        [PartitionVerdict {
            partition: 1,
            log_start: 0,
            would_be_start_in_force: 0,
            would_be_start: 600,
            would_be_start_at_least: None,
            bytes_freed: 600,
            exact: true,
        }]
    );
}

#[test]
fn the_log_is_asked_only_for_a_range_that_is_not_empty_and_once_for_a_partition() {
    let readers = [
        Reader::group("a", [PositionState::At(600)]),
        Reader::group("b", [PositionState::At(599), PositionState::At(300)]),
    ];
    let mut asked = Vec::new();
    let projections = [
        projection(0, lowering()),
        projection(1, lowering()),
        projection(2, lowering()),
    ];
    let impact = check_readers(
        &projections,
        &readers,
        &ReadersPolicy::default(),
        &mut |partition, range| {
            asked.push((partition, range.clone()));
            (partition == 1).then_some(450)
        },
    );
    assert_eq!(asked, [(0, 599..600), (1, 300..600), (2, 0..600)]);
    let at_risk: Vec<_> = impact
        .at_risk
        .iter()
        .map(|risk| (risk.partition, risk.records()))
        .collect();
    assert_eq!(at_risk, [(1, 300)], "599 is a marker");
    assert_eq!(
        impact.blocked[0].safe_at, 451,
        "from there on only markers would go"
    );
}

#[test]
fn markers_alone_are_no_loss_to_any_reader() {
    let readers = [Reader::group("a", [PositionState::At(500)])];
    let impact = check_readers(
        &[projection(0, lowering())],
        &readers,
        &ReadersPolicy::default(),
        &mut |_, _| None,
    );
    assert_eq!(
        (impact.outcome, impact.reason),
        (Outcome::Applied, Reason::Applied)
    );
    assert!(impact.lowering);
}

#[test]
fn an_unknown_position_is_the_reason_shown_even_beside_a_slow_reader() {
    let readers = [
        Reader::group("slow", [PositionState::At(0)]),
        Reader::group("lost", [PositionState::At(1001)]),
    ];
    let impact = check_readers(
        &[projection(0, lowering())],
        &readers,
        &ReadersPolicy::default(),
        &mut all_data,
    );
    assert_eq!(
        (impact.outcome, impact.reason),
        (Outcome::Refused, Reason::ReaderUnknown)
    );
    assert!(impact.message().contains(
        "group lost, partition 0: position unknown (committed offset 1001 is beyond the log end), new log start 600, \
         600 unread records (0-599) would be deleted"
    ));
}

#[test]
fn an_unknown_position_refuses_only_what_takes_data() {
    let readers = [Reader::group("lost", [PositionState::EarlierTopic(3)])];
    let raise = Proposed::Rules(by_days(60));
    let impact = check_readers(
        &[projection(0, raise)],
        &readers,
        &ReadersPolicy::default(),
        &mut all_data,
    );
    assert_eq!(
        (impact.outcome, impact.reason),
        (Outcome::Applied, Reason::Applied)
    );
}

#[test]
fn what_is_below_the_log_start_is_reported_apart_and_refuses_nothing() {
    let profile = ten_days();
    let view = PartitionView {
        partition: 0,
        profile: &profile,
        log_start: 600,
        high_watermark: 1000,
        log_end: 1000,
        last_stable_offset: 1000,
        active_since_ms: None,
        bytes_per_second: 0,
        in_force: by_days(30),
        proposed: lowering(),
    };
    let readers = [Reader::group("late", [PositionState::At(250)])];
    let impact = check_readers(
        &[ProjectedPartition::of(&view, AT_ONCE)],
        &readers,
        &ReadersPolicy::default(),
        &mut all_data,
    );
    assert_eq!(impact.outcome, Outcome::Applied);
    assert_eq!(
        (impact.already_lost[0].position, impact.already_lost[0].records),
        (250, 350)
    );
    assert!(
        impact
            .message()
            .contains("Earlier deletions took up to 350 unread records below the log start")
    );
}

#[test]
fn at_most_ten_readers_are_listed_with_most_to_lose_first() {
    let readers: Vec<Reader> = (0..15)
        .map(|k| Reader::group(&format!("g{k:02}"), [PositionState::At(k * 10)]))
        .collect();
    let impact = check_readers(
        &[projection(0, lowering())],
        &readers,
        &ReadersPolicy::default(),
        &mut all_data,
    );
    let verdict = impact.verdict();
    assert_eq!(
        (verdict.readers_at_risk.len(), verdict.more_readers_at_risk),
        (10, 5)
    );
    assert_eq!(verdict.readers_at_risk[0].name, "g00");
    assert_eq!(impact.losses.len(), 15, "the watch needs all of them");
    let message = impact.message();
    assert!(message.contains("g02") && !message.contains("g03") && message.contains("; and 12 more"));
}

#[test]
fn a_policy_decides_what_a_loss_comes_to() {
    let slow = [Reader::group("slow", [PositionState::At(1)])];
    let outcome = |policy, proposed| {
        let impact = check_readers(&[projection(0, proposed)], &slow, &policy, &mut all_data);
        (impact.outcome, impact.reason)
    };
    assert_eq!(
        outcome(on_loss(OnLoss::Refuse), lowering()),
        (Outcome::Refused, Reason::SlowReader)
    );
    assert_eq!(
        outcome(on_loss(OnLoss::Clamp), lowering()),
        (Outcome::Clamped, Reason::Clamped)
    );
    assert_eq!(
        outcome(on_loss(OnLoss::Allow), lowering()),
        (Outcome::Applied, Reason::LossAccepted)
    );
    for deletion in [Proposed::DeleteRecords(5), Proposed::DeleteTopic] {
        assert_eq!(
            outcome(on_loss(OnLoss::Clamp), deletion),
            (Outcome::Refused, Reason::SlowReader)
        );
    }
}

#[test]
fn without_any_reader_a_lowering_is_applied_by_name_or_refused_on_demand() {
    let policy = |when_none| ReadersPolicy {
        when_none,
        ..ReadersPolicy::default()
    };
    let outcome = |policy: &ReadersPolicy, proposed| {
        let impact = check_readers(&[projection(0, proposed)], &[], policy, &mut all_data);
        (impact.outcome, impact.reason, impact.readers_checked)
    };
    let (allow, refuse) = (policy(WhenNone::Allow), policy(WhenNone::Refuse));
    assert_eq!(
        outcome(&allow, lowering()),
        (Outcome::Applied, Reason::NoReadersKnown, 0)
    );
    assert_eq!(
        outcome(&refuse, lowering()),
        (Outcome::Refused, Reason::NoReadersKnown, 0)
    );
    let raise = Proposed::Rules(by_days(60));
    assert_eq!(outcome(&refuse, raise), (Outcome::Applied, Reason::Applied, 0));
}

#[test]
fn deleting_records_and_topics_is_checked_by_where_the_log_would_start() {
    let at = |position, proposed| {
        let readers = [Reader::group("g", [PositionState::At(position)])];
        let impact = check_readers(
            &[projection(0, proposed)],
            &readers,
            &ReadersPolicy::default(),
            &mut all_data,
        );
        impact.at_risk.first().map(|risk| (risk.start, risk.records()))
    };
    assert_eq!(at(250, Proposed::DeleteRecords(251)), Some((251, 1)));
    assert_eq!(at(250, Proposed::DeleteRecords(250)), None);
    assert_eq!(
        at(250, Proposed::DeleteRecords(-1)),
        Some((1000, 750)),
        "-1 is the high watermark"
    );
    assert_eq!(at(999, Proposed::DeleteTopic), Some((1000, 1)));
    assert_eq!(at(1000, Proposed::DeleteTopic), None);
}

#[test]
fn a_gone_group_has_no_offset_to_expire_and_is_dated_only_if_the_time_is_known() {
    let at_risk = |state, updated_ms| {
        let mut reader = Reader::group("nightly", [state]);
        reader.positions[0].updated_ms = updated_ms;
        let (projections, policy) = ([projection(0, lowering())], ReadersPolicy::default());
        super::check_readers(&projections, &[reader], &policy, &mut all_data)
            .at_risk
            .remove(0)
    };
    let undated = at_risk(PositionState::Gone(250), -1);
    assert_eq!(undated.detail().unwrap(), "gone, last seen at an unknown time");
    assert_eq!(
        at_risk(PositionState::Gone(250), DAY).detail().unwrap(),
        "gone, last seen 1970-01-02T00:00:00Z"
    );
    assert!(!undated.can_expire() && at_risk(PositionState::At(250), -1).can_expire());
}
