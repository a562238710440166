use tidemark_core::contract::ReadersPolicy;
use tidemark_core::remembered::{CommitState, Remembered, RememberedPosition};
use tidemark_core::survey::{
    LossTracker, OffsetSpan, PartitionSurvey, PositionSurvey, ReaderSurvey, RetentionLimits,
};

use super::*;
use crate::memory::{DeletedBy, TopicMemory, TopicNews};

/// The offsets of a log, and the position and the lag of `billing`.
type Poll = (Range<i64>, i64, i64);

fn surveyed((log, next, lag): &Poll) -> TopicSurvey {
    let offsets = OffsetSpan {
        log_start: log.start,
        high_watermark: log.end,
    };
    let mut position = PositionSurvey::default();
    position.move_to(*next, offsets);
    (position.lag, position.unread) = (Some(*lag), *lag);
    TopicSurvey {
        partitions: vec![PartitionSurvey::new(0, Ok(offsets))],
        limits: Some(RetentionLimits::default()),
        readers: vec![ReaderSurvey::new(ReaderKind::Group, "billing", vec![position])],
        ..TopicSurvey::new("orders")
    }
}

/// What is stored after these polls.
fn stored(markers: &TrailingMarkers) -> SeenLogs {
    SeenLogs {
        ends: markers.ends().collect(),
        offsets: markers
            .seen_offsets(true)
            .chain(markers.seen_offsets(false))
            .collect(),
        ..SeenLogs::default()
    }
}

/// The offsets that a process reports after these polls, and what it shows as lost at the last.
fn told(polls: &[Poll]) -> String {
    told_by(&mut TrailingMarkers::default(), true, polls)
}

fn told_by(markers: &mut TrailingMarkers, has_transactions: bool, polls: &[Poll]) -> String {
    let (mut tracker, mut reports, mut shown) = (LossTracker::default(), String::new(), String::new());
    for poll in polls {
        let mut topic = surveyed(poll);
        markers.correct(&mut topic, has_transactions, true);
        let position = &topic.readers[0].positions[0];
        shown = match position.unseen_offsets() {
            0 if position.is_loss_bound => format!("shows at most {}", position.lost),
            0 => format!("shows {}", position.lost),
            unseen => format!("shows {}, maybe {unseen}", position.lost),
        };
        let deleted = tracker.observe(&Survey {
            topics: vec![topic],
            ..Survey::default()
        });
        for (verb, losses) in [("lost", deleted.lost), ("passed", deleted.passed)] {
            reports.extend(losses.iter().map(|loss| format!("{verb} {:?}, ", loss.offsets)));
        }
    }
    reports + &shown
}

#[test]
fn offsets_that_were_seen_to_hold_no_record_are_no_loss() {
    let histories: [&[Poll]; 5] = [
        &[(0..6, 5, 0), (6..6, 5, 0), (6..6, 5, 0)],
        // The next transaction comes, and its commit a poll later.
        &[(0..6, 5, 0), (6..6, 5, 0), (6..12, 5, 5)],
        &[(0..6, 5, 0), (0..12, 5, 5), (6..12, 11, 0), (12..12, 11, 0)],
        // Aborted records follow the marker, before or after its deletion.
        &[(0..6, 5, 0), (0..9, 5, 0), (9..9, 5, 0)],
        &[(0..6, 5, 0), (6..6, 5, 0), (6..9, 5, 0), (9..9, 5, 0)],
    ];
    for polls in histories {
        assert_eq!(told(polls), "shows 0", "{polls:?}");
    }
}

#[test]
fn the_last_offsets_of_an_empty_log_that_went_unseen_are_only_a_bound() {
    let histories: [(&[Poll], &str); 6] = [
        (&[(6..6, 5, 0), (6..6, 5, 0)], "shows 0, maybe 1"),
        (&[(6..6, 4, 0)], "shows 0, maybe 2"),
        (&[(6..6, 5, 0), (6..12, 5, 5)], "shows 0, maybe 1"),
        (&[(6..6, 5, 0), (6..9, 5, 0), (9..9, 5, 0)], "shows 0, maybe 1"),
        (&[(0..0, 0, 0), (6..6, 5, 0)], "passed 0..6, shows 0, maybe 1"),
        (&[(0..6, 3, 3), (6..6, 5, 0)], "passed 3..6, shows 0, maybe 1"),
    ];
    for (polls, expected) in histories {
        assert_eq!(told(polls), expected, "{polls:?}");
    }
}

#[test]
fn without_transactions_each_offset_was_a_record() {
    for next in [3, 4, 5] {
        let told = told_by(&mut TrailingMarkers::default(), false, &[(6..6, next, 0)]);
        assert_eq!(told, format!("lost {next}..6, shows {}", 6 - next));
    }
}

#[test]
fn a_record_is_a_loss_beside_any_marker() {
    let histories: [(&[Poll], &str); 9] = [
        (&[(0..6, 5, 1), (6..6, 5, 0)], "lost 5..6, shows 1"),
        (&[(0..5, 5, 0), (6..6, 5, 0)], "lost 5..6, shows at most 1"),
        (&[(0..6, 4, 1), (6..6, 4, 0)], "lost 4..6, shows at most 2"),
        (&[(0..6, 5, 0), (0..7, 5, 1), (7..7, 5, 0)], "lost 5..7, shows 1"),
        (&[(0..6, 5, 0), (6..7, 5, 1), (7..7, 5, 0)], "lost 6..7, shows 1"),
        (&[(6..6, 5, 0), (6..7, 5, 1), (7..7, 5, 0)], "lost 6..7, shows 1"),
        // No process has seen these.
        (&[(6..6, 3, 0)], "lost 3..6, shows at most 3"),
        (&[(6..9, 5, 3)], "lost 5..6, shows at most 1"),
        // A cut gives the offset of the marker to a record.
        (
            &[(0..6, 5, 0), (0..5, 5, 0), (0..6, 5, 1), (6..6, 5, 0)],
            "lost 5..6, shows 1",
        ),
    ];
    for (polls, expected) in histories {
        assert_eq!(told(polls), expected, "{polls:?}");
    }
}

#[test]
fn the_next_process_knows_the_end_of_a_quiet_log() {
    let histories: [(Poll, Poll, &str); 4] = [
        ((0..9, 3, 0), (9..9, 3, 0), "shows 0"),
        ((0..9, 8, 1), (9..9, 8, 0), "lost 8..9, shows 1"),
        ((9..9, 7, 0), (9..12, 7, 2), "shows 0, maybe 2"),
        ((0..9, 9, 0), (10..10, 9, 0), "lost 9..10, shows at most 1"),
    ];
    for (before, after, expected) in histories {
        let mut markers = TrailingMarkers::default();
        told_by(&mut markers, true, &[before]);
        assert_eq!(
            told_by(&mut TrailingMarkers::restored(&stored(&markers)), true, &[after]),
            expected
        );
    }
}

#[test]
fn a_reader_that_has_lost_records_loses_no_more_with_aborted_ones() {
    for (lag, expected) in [
        (0, "lost 3..8, shows at most 8"),
        (3, "lost 3..8, lost 8..11, shows at most 8"),
    ] {
        assert_eq!(told(&[(8..8, 3, 0), (8..11, 3, lag), (11..11, 3, 0)]), expected);
    }
}

#[test]
fn a_run_is_forgotten_once_all_readers_are_known_to_have_left_it() {
    for has_all_readers in [false, true] {
        let mut markers = TrailingMarkers::default();
        markers.correct(&mut surveyed(&(0..6, 5, 0)), true, true);
        markers.correct(&mut surveyed(&(0..12, 11, 0)), true, has_all_readers);
        assert_eq!(markers.leave_records_in(0, &(5..6)), has_all_readers);
    }
}

#[test]
fn a_gone_group_without_a_lag_loses_nothing_with_its_topic() {
    for (lag, events) in [(0, 0), (1, 1)] {
        let stored = Remembered {
            topic_id: Some("id".to_owned()),
            positions: vec![RememberedPosition {
                group: "billing".to_owned(),
                partition: 0,
                offset: 9,
                spread: None,
                end: 10,
                standing: CommitState::Vanished,
            }],
            ..Remembered::default()
        };
        let (policy, mut news) = (ReadersPolicy::default(), TopicNews::default());
        let mut memory = TopicMemory::restored(None, &stored, &policy);
        Arc::make_mut(&mut memory.logs.markers).follow_logs([(0, 0..10)].into_iter(), true);
        memory.note_survey(&surveyed(&(0..10, 9, lag)), &Survey::default());
        memory.end("orders", &policy, DeletedBy::Tidemark, &mut news);
        assert_eq!((news.events.len(), news.with_topic.len()), (events, events));
    }
}
