//! Readers from the start, groups that commit the last record read, limits on what was kept for ever, and bounds.
use super::test_profile::{AT_ONCE, DAY, NOW, ten_days};
use super::*;
use crate::contract::{
    ClosestReader, DeclaredReader, IgnoredReader, OnLoss, Outcome, ReaderKind, ReadersPolicy, WhenNone,
};
use crate::decision::test_support::{Checked, check_readers};
use crate::reason::Reason;

fn days(days: i64) -> Rules {
    Rules {
        retention_ms: if days < 0 { -1 } else { days * DAY + DAY / 2 },
        ..Rules::default()
    }
}

fn projection(in_force: Rules, proposed: Proposed) -> ProjectedPartition {
    let view = PartitionView {
        partition: 0,
        profile: &ten_days(),
        log_start: 0,
        high_watermark: 1000,
        log_end: 1000,
        last_stable_offset: 1000,
        active_since_ms: Some(NOW - DAY),
        bytes_per_second: 0,
        in_force,
        proposed,
    };
    ProjectedPartition::of(&view, AT_ONCE)
}

fn check(projection: ProjectedPartition, readers: &[Reader], policy: &ReadersPolicy) -> Checked {
    check_readers(&[projection], readers, policy, &mut |_, range| {
        Some(range.end - 1)
    })
}

fn group(name: &str, offset: i64) -> Reader {
    Reader::group(name, [PositionState::At(offset)])
}

fn from_start(on_loss: OnLoss) -> ReadersPolicy {
    ReadersPolicy {
        on_loss,
        declared: vec![DeclaredReader {
            name: "registry".to_owned(),
            behind_at_most_ms: DeclaredReader::FROM_START,
        }],
        ..ReadersPolicy::default()
    }
}

#[test]
fn a_reader_from_the_start_blocks_every_lowering_and_the_deletion() {
    let sized = Rules {
        retention_bytes: 1 << 40,
        ..days(-1)
    };
    let lowerings = [days(365), days(4), sized].map(Proposed::Rules);
    // Wherever a caller believes it to be, and also if it is left out.
    let at_the_end = [Reader::declared("registry", [PositionState::At(1000)])];
    for proposed in lowerings
        .into_iter()
        .chain([Proposed::DeleteTopic, Proposed::DeleteRecords(1)])
    {
        for readers in [&at_the_end[..], &[]] {
            let outcome = |on_loss| {
                let verdict = check(projection(days(-1), proposed), readers, &from_start(on_loss));
                (verdict.outcome, verdict.reason, verdict.readers_checked)
            };
            assert_eq!(outcome(OnLoss::Refuse), (Outcome::Refused, Reason::SlowReader, 1));
            assert_eq!(outcome(OnLoss::Clamp), (Outcome::Refused, Reason::SlowReader, 1));
            assert_eq!(
                outcome(OnLoss::Allow),
                (Outcome::Applied, Reason::LossAccepted, 1)
            );
        }
    }
    let policy = from_start(OnLoss::Refuse);
    assert_eq!(
        check(projection(days(-1), lowerings[0]), &[], &policy).message(),
        "retention.ms unlimited → 8772h blocked: declared reader registry reads from the log start at each restart \
         (behindAtMost: -1). Waiting does not help: such a reader blocks every lowering and the deletion"
    );
    let smaller_segments = Rules {
        segment_bytes: 1 << 20,
        ..days(-1)
    };
    for (in_force, harmless) in [
        (days(30), Proposed::Rules(days(60))),
        (days(-1), Proposed::Rules(smaller_segments)),
        (days(-1), Proposed::DeleteRecords(0)),
    ] {
        assert_eq!(
            check(projection(in_force, harmless), &[], &policy).reason,
            Reason::Applied
        );
    }
}

#[test]
fn the_first_limit_counts_for_when_none_however_young_the_records_are() {
    let policy = ReadersPolicy {
        when_none: WhenNone::Refuse,
        ..ReadersPolicy::default()
    };
    let year = |in_force| projection(in_force, Proposed::Rules(days(365)));
    let verdict = check(year(days(-1)), &[], &policy);
    assert_eq!(
        (verdict.outcome, verdict.reason),
        (Outcome::Refused, Reason::NoReadersKnown)
    );
    assert_eq!(
        check(year(days(400)), &[], &policy).reason,
        Reason::NoReadersKnown
    );
    let shorter = projection(days(364), Proposed::Rules(days(300)));
    assert_eq!(check(shorter, &[], &policy).reason, Reason::Applied);
    assert_eq!(
        check(year(days(-1)), &[group("g", 0)], &policy).reason,
        Reason::Applied
    );
    let empty = ProjectedPartition {
        log_start: 1000,
        ..year(days(-1))
    };
    assert_eq!(check(empty, &[], &policy).reason, Reason::Applied);
}

#[test]
fn a_group_that_commits_the_last_record_read_is_one_further() {
    let policy = ReadersPolicy {
        commit_last_read: vec!["mimir-*".to_owned()],
        ..ReadersPolicy::default()
    };
    let deletion = |reader| check(projection(days(30), Proposed::DeleteTopic), &[reader], &policy);
    assert_eq!(deletion(group("mimir-0", 999)).reason, Reason::Applied);
    assert_eq!(deletion(group("billing", 999)).reason, Reason::SlowReader);
    assert_eq!(deletion(group("mimir-0", 1000)).reason, Reason::ReaderUnknown);
    assert_eq!(deletion(group("mimir-0", -1)).reason, Reason::ReaderUnknown);
    let fetcher = Reader::fetcher("mimir-0", [PositionState::At(999)]);
    assert_eq!(deletion(fetcher).reason, Reason::SlowReader);
    let blocked = deletion(group("mimir-0", 997));
    assert_eq!(
        blocked.verdict().explanation.details[0],
        "At risk: group mimir-0, partition 0: next offset 998 (commits the last record it has read: 997), \
         new log start 1000, 2 unread records (998-999) would be deleted"
    );
    let mut watch = Watch::until_safe(&blocked, blocked.reason);
    assert!(!watch.moved(ReaderKind::Group, "mimir-0", 0, 998));
    assert!(watch.moved(ReaderKind::Group, "mimir-0", 0, 999));
    let counted = counted_readers(vec![group("mimir-0", 5)], &policy);
    assert_eq!(counted[0].counted_position(0, 1000), Some(CountedPosition::At(6)));
}

#[test]
fn bounds_are_worded_as_bounds() {
    let bounded = |certain_to| {
        let projection = ProjectedPartition {
            certain_to: Some(certain_to),
            ..projection(days(30), Proposed::Rules(days(4)))
        };
        let verdict = check(projection, &[group("g", 250)], &ReadersPolicy::default()).verdict();
        let (_, sentence) = verdict.explanation.details[0].split_once("250, ").unwrap();
        let (start, records) = (
            verdict.partitions[0].shown_start(),
            verdict.readers_at_risk[0].shown_records(),
        );
        format!("{sentence} | {start} | {records}")
    };
    assert_eq!(
        bounded(0),
        "new log start at most 600, at most 350 unread records (250-599) may be deleted | at most 600 | at most 350"
    );
    assert_eq!(
        bounded(500),
        "new log start at least 500 and at most 600, at least 250 and at most 350 unread records (250-599) would be \
         deleted | at least 500, at most 600 | at least 250, at most 350"
    );
    assert_eq!(
        bounded(600),
        "new log start 600, 350 unread records (250-599) would be deleted | 600 | 350"
    );
}

#[test]
fn notes_come_once_and_before_the_warnings() {
    let seconds = Rules {
        retention_ms: days(30).retention_ms / 1000,
        ..Rules::default()
    };
    let readers = [group("g", 1000)];
    let mut verdict = check(
        projection(days(30), Proposed::Rules(seconds)),
        &readers,
        &ReadersPolicy::default(),
    )
    .verdict();
    verdict.closest_reader = Some(ClosestReader {
        kind: ReaderKind::Group,
        name: "g".to_owned(),
        partition: 0,
        headroom_ms: 3 * DAY,
        limit: "retention.ms".to_owned(),
        is_endangered: false,
        live: None,
        is_stopped: false,
    });
    verdict.render();
    verdict.add_not_checked("readers without commits");
    verdict.add_not_checked("readers without commits");
    let notes = "deleted. Closest to a loss: group g, partition 0, with 3d left (retention.ms). Warning: ";
    assert!(
        verdict
            .message
            .ends_with("seconds. Not checked: readers without commits")
    );
    assert!(verdict.message.contains(notes), "{}", verdict.message);
}

#[test]
fn the_time_left_is_that_of_the_limit_that_comes_first() {
    let left = |ms, bytes, rate| Headroom { ms, bytes }.time_left(rate);
    assert_eq!(
        left(Some(9_000), Some(500), 100),
        Some((5_000, "retention.bytes"))
    );
    assert_eq!(left(Some(4_000), Some(500), 100), Some((4_000, "retention.ms")));
    assert_eq!(left(Some(0), Some(0), 0), Some((0, "retention.bytes")));
    assert_eq!(left(None, Some(500), 0), None);
}

#[test]
fn a_topic_keeps_its_own_entries_and_gets_those_of_the_defaults() {
    let policy = |headroom_ms, ignored: &[(&str, &str)]| ReadersPolicy {
        headroom_ms,
        ignored: ignored
            .iter()
            .map(|(group, reason)| IgnoredReader {
                group: (*group).to_owned(),
                reason: (*reason).to_owned(),
            })
            .collect(),
        ..ReadersPolicy::default()
    };
    let defaults = policy(Some(5), &[("a", "default"), ("b", "default")]);
    assert_eq!(
        policy(None, &[("b", "own")]).with_defaults(&defaults),
        policy(Some(5), &[("b", "own"), ("a", "default")])
    );
    assert_eq!(policy(Some(1), &[]).with_defaults(&defaults).headroom_ms, Some(1));
}
