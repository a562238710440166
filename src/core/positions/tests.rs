use super::*;
use crate::contract::{IgnoredReader, ReaderKind, ReadersPolicy};
use crate::retention::Reader;

const MISSING: Sighting = Sighting::Missing {
    last_seen_ms: Some(7),
};

/// Where the reader counts as gone after each of these steps, and what it has lost.
fn follow<const N: usize>(steps: [(Sighting, Range<i64>); N]) -> ([Option<i64>; N], i64) {
    let (mut position, mut lost) = (None, 0);
    let counted = steps.map(|(seen, log)| {
        let stepped = step(position.take(), seen, log.into(), Reading::NextOffset);
        lost += stepped
            .lost
            .map_or(0, |lost| lost.offsets.end - lost.offsets.start);
        position = stepped.position;
        match position.as_ref()?.as_gone()?.state {
            PositionState::Gone(next) => Some(next),
            other => panic!("{other:?}"),
        }
    });
    (counted, lost)
}

#[test]
fn a_group_that_had_not_begun_in_an_incomplete_poll_loses_records_but_does_not_vanish() {
    let (seen, reading) = (Sighting::NotBegun, Reading::NextOffset);
    let bounded = widen(None, seen, (4..15).into(), reading);
    let purged = LogBounds {
        former_start: 4,
        ..(9..15).into()
    };
    let stepped = step(bounded, seen, purged, reading);
    assert_eq!((stepped.vanished_at, stepped.lost.unwrap().offsets), (None, 4..9));
}

#[test]
fn a_missing_reader_counts_until_its_next_record_is_deleted() {
    let steps = [
        (Sighting::Commit(4), 0..10),
        (MISSING, 0..10),
        (MISSING, 4..12),
        (MISSING, 5..12),
        (MISSING, 20..20),
    ];
    assert_eq!(follow(steps), ([None, Some(4), Some(4), None, None], 8));
}

#[test]
fn a_deleted_group_counts_no_more_and_its_losses_are_reported() {
    let steps = [
        (Sighting::Commit(4), 0..10),
        (Sighting::Ended, 0..10),
        (MISSING, 20..20),
    ];
    assert_eq!(follow(steps), ([None; 3], 6));
}

#[test]
fn a_cut_below_a_reader_that_is_gone_puts_it_at_the_log_start() {
    let steps = [
        (Sighting::Commit(8), 2..10),
        (MISSING, 2..10),
        (MISSING, 2..5),
        (MISSING, 5..20),
        (MISSING, 6..20),
    ];
    assert_eq!(follow(steps).0, [None, Some(8), Some(2), Some(5), None]);
}

fn states(reader: &Reader) -> Vec<PositionState> {
    reader.positions.iter().map(|position| position.state).collect()
}

#[test]
fn an_expired_group_that_commits_what_it_has_read_keeps_the_first_record_where_it_had_not_begun() {
    let policy = ReadersPolicy {
        commit_last_read: vec!["*".to_owned()],
        ..ReadersPolicy::default()
    };
    let expired = [4, 5, 3, 2].map(|last| PositionState::Expired(Some(last)));
    let mut readers = ["billing", "console-consumer-1"].map(|name| Reader::group(name, expired));
    recall_expired(&mut readers, &policy, |_| Some(4..10));
    let [first, second, third] = [4, 6, 4].map(PositionState::Gone);
    assert_eq!(states(&readers[0]), [first, second, third, expired[3]]);
    assert_eq!(states(&readers[1]), expired);
}

#[test]
fn an_expired_mirror_counts_on_a_partition_without_a_sync_while_it_counts_elsewhere() {
    for (log_start, counts) in [(4, true), (7, false)] {
        let mut mirror = [Reader {
            kind: ReaderKind::Mirror,
            ..Reader::group("dr", [Some(6), None].map(PositionState::Expired))
        }];
        recall_expired(&mut mirror, &ReadersPolicy::default(), |_| Some(log_start..10));
        assert_eq!(
            mirror[0].position(1).state == PositionState::Gone(log_start),
            counts
        );
    }
}

#[test]
fn a_reader_without_commits_is_followed_until_it_commits_expires_or_is_ignored() {
    let (mut policy, mut known) = (ReadersPolicy::default(), UncommittedReaders::default());
    for name in ["cache", "new", "console-consumer-1"] {
        known.remember(&Reader::group(name, [PositionState::Assigned]), &policy, 0);
    }
    known.remember(&Reader::fetcher("job@host", [PositionState::At(3)]), &policy, 0);
    let at_six = [PositionState::At(6)];
    known.follow(
        &[Reader::group("new", at_six), Reader::fetcher("job@host", at_six)],
        5,
    );
    let gone = |known: &UncommittedReaders, policy: &ReadersPolicy| {
        Vec::from_iter(known.as_gone(1, policy, |_| Some(4..10)).iter().flat_map(states))
    };
    assert_eq!(gone(&known, &policy), [4, 6].map(PositionState::Gone));
    known.expire(10, 10);
    assert_eq!(gone(&known, &policy), [PositionState::Gone(6)]);
    policy.ignored.push(IgnoredReader {
        group: "job@*".to_owned(),
        reason: String::new(),
    });
    assert_eq!(gone(&known, &policy), []);
}

/// The name and the position on each of two partitions of all that count once the consumers of `runs` have fetched in
/// turn, while those of the last run are in view.
fn after_runs(runs: &[&[(&str, [PositionState; 2])]]) -> Vec<(String, Vec<PositionState>)> {
    let (mut known, policy, mut shown) = (
        UncommittedReaders::default(),
        ReadersPolicy::default(),
        Vec::new(),
    );
    for run in runs {
        shown = Vec::from_iter(
            run.iter()
                .map(|(name, positions)| Reader::fetcher(name, *positions)),
        );
        known.remember_consumers(&shown, &policy, 0);
        known.follow(&shown, 0);
    }
    add_gone(&mut shown, &known.as_gone(2, &policy, |_| Some(0..100)));
    let states = |reader: &Reader| reader.positions.iter().map(|one| one.state).collect();
    shown
        .iter()
        .map(|reader| (reader.name.to_string(), states(reader)))
        .collect()
}

#[test]
fn a_consumer_without_a_group_is_known_by_its_client_id_and_user() {
    use PositionState::{At, Gone};
    let first = [("export@10.0.0.1 (User:a@b.c)", [At(10); 2])];
    let moved = "export@::1 (User:a@b.c)";
    assert_eq!(
        after_runs(&[&first, &[(moved, [At(20); 2])], &[]]),
        [(moved.to_owned(), vec![Gone(20); 2])]
    );
    for other in [
        "export@10.0.0.1",
        "export@10.0.0.1 (User:x@b.c)",
        "import@10.0.0.1 (User:a@b.c)",
    ] {
        let counted = after_runs(&[&first, &[(other, [At(20); 2])], &[]]);
        assert_eq!(counted.len(), 2, "{other}");
    }
    assert_eq!(after_runs(&[&[("kowl@10.0.0.1", [At(10); 2])], &[]]), []);
}

#[test]
fn the_slowest_instance_of_a_consumer_counts_and_none_is_gone_while_it_fetches() {
    use PositionState::{Absent, At, Gone};
    let instances = [
        ("job@10.0.0.1", [At(10), At(5)]),
        ("job@10.0.0.2", [At(30), Absent]),
    ];
    let states =
        |counted: Vec<(String, Vec<PositionState>)>| Vec::from_iter(counted.into_iter().map(|one| one.1));
    assert_eq!(
        states(after_runs(&[&instances])),
        [[At(10), At(5)], [At(30), Absent]]
    );
    assert_eq!(states(after_runs(&[&instances, &[]])), [[Gone(10), Gone(5)]]);
}

#[test]
fn consumers_with_ever_new_client_ids_leave_a_place_for_one_that_blocks_a_change() {
    let (mut known, policy) = (UncommittedReaders::default(), ReadersPolicy::default());
    let consumer = |number| Reader::fetcher(&format!("job-{number}@10.0.0.1"), [PositionState::At(0)]);
    assert!(known.remember_consumers(&Vec::from_iter((0..200).map(consumer)), &policy, 0));
    known.remember(&consumer(199), &policy, 0);
    assert!(known.contains(ReaderKind::Fetcher, "job-199@10.0.0.1"));
}
