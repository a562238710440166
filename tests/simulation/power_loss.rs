//! The guard, trim and readers on the real engine around a loss of power, and while a flush is outstanding.
use tidemark_core::contract::OnLoss;
use tidemark_simulation::engine::{Durability, Manifest, Place, Step, Stop, scene};
use tidemark_simulation::log::{DAY_MS, RETENTION_BYTES, RETENTION_MS};

use crate::engine::{declare, produce, set};

/// Plays the steps with each of several losses. Some must take records.
#[track_caller]
fn with_losses(steps: impl Fn(Step) -> Vec<Step>) -> Vec<tidemark_simulation::Totals> {
    let outcomes = (0..6).map(|seed| {
        let unflushed = vec![Step::RunWith(Durability::PageCache, Stop::Clean)];
        scene(&[unflushed, steps(Step::RestartEngine(Stop::PowerLoss(seed)))].concat()).totals
    });
    let lossy = Vec::from_iter(outcomes.filter(|totals| totals.records_lost_with_power > 0));
    assert!(!lossy.is_empty());
    lossy
}

#[test]
fn a_commit_from_before_a_loss_covers_no_later_record() {
    let totals = with_losses(|power_loss| {
        let mut topic = Manifest::new(1);
        vec![
            declare(&topic),
            produce(0, &[5, 5, 5]),
            Step::CommitAll("billing", 100),
            power_loss,
            produce(0, &[5, 5, 5, 5]),
            set(&mut topic, &[(0, RETENTION_MS, DAY_MS)]),
            Step::Wait(DAY_MS),
        ]
    });
    assert!(totals.iter().all(|one| (one.blocked, one.lowered) == (1, 0)));
}

#[test]
fn a_group_that_had_read_everything_blocks_nothing_after_a_loss() {
    let totals = with_losses(|power_loss| {
        let mut topic = Manifest::new(1);
        vec![
            declare(&topic),
            produce(0, &[9, 7, 5, 5]),
            Step::CommitAll("billing", 100),
            power_loss,
            set(&mut topic, &[(0, RETENTION_MS, DAY_MS)]),
            Step::Wait(DAY_MS),
            produce(0, &[0]),
        ]
    });
    assert!(totals.iter().all(|one| (one.blocked, one.lowered) == (0, 1)));
}

/// The log starts in a gap, and the group commits the first record after it as the last one that it has read.
#[test]
fn a_gone_group_has_read_the_first_record_after_a_gap_at_the_log_start() {
    with_losses(|power_loss| {
        let mut topic = Manifest::new(1);
        topic.readers.commit_last_read = vec!["billing".to_owned()];
        vec![
            declare(&topic),
            produce(0, &[29]),
            Step::RestartEngine(Stop::Clean),
            produce(0, &[0]),
            power_loss,
            produce(0, &[0]),
            Step::CommitAll("billing", 90),
            Step::Wait(8 * DAY_MS),
            set(&mut topic, &[(0, RETENTION_MS, DAY_MS)]),
        ]
    });
}

#[test]
fn readers_pass_what_closed_segments_have_lost_also_after_further_stops() {
    with_losses(|power_loss| {
        vec![
            declare(&Manifest::new(1)),
            produce(0, &[9, 9, 7, 7, 5, 5, 3]),
            Step::CommitAll("billing", 30),
            power_loss.clone(),
            Step::RestartEngine(Stop::Crash),
            produce(0, &[1, 0]),
            power_loss,
            Step::RestartEngine(Stop::Clean),
            produce(0, &[0]),
        ]
    });
}

#[test]
fn readers_go_on_after_the_loss_of_a_batch_that_was_deleted_in_part() {
    with_losses(|power_loss| {
        vec![
            declare(&Manifest::new(1)),
            produce(0, &[5, 2]),
            Step::CommitAll("billing", 100),
            Step::Purge(Place {
                partition: 0,
                percent: 99,
            }),
            power_loss,
            produce(0, &[0, 0]),
        ]
    });
}

#[test]
fn a_lowering_is_blocked_while_the_active_segment_awaits_its_flush() {
    let mut topic = Manifest::new(1);
    let outcome = scene(&[
        Step::RunWith(Durability::Ack, Stop::Clean),
        declare(&topic),
        produce(0, &[3]),
        Step::CommitAll("billing", 0),
        Step::ProduceSlowly {
            partition: 0,
            age_ms: 3 * DAY_MS,
        },
        set(&mut topic, &[(0, RETENTION_MS, DAY_MS)]),
    ]);
    assert_eq!((outcome.totals.blocked, outcome.totals.lowered), (1, 0));
}

#[test]
fn an_old_record_that_awaits_its_flush_is_not_younger_than_min_age() {
    let mut topic = Manifest::new(1);
    topic.readers.min_age_ms = Some(DAY_MS);
    topic.readers.on_loss = OnLoss::Allow;
    let outcome = scene(&[
        Step::RunWith(Durability::Ack, Stop::Clean),
        declare(&topic),
        produce(0, &[9]),
        Step::CommitAll("billing", 100),
        Step::Wait(2 * DAY_MS),
        Step::ProduceSlowly {
            partition: 0,
            age_ms: 9 * DAY_MS,
        },
        set(&mut topic, &[(0, RETENTION_BYTES, 0)]),
    ]);
    assert_eq!((outcome.totals.blocked, outcome.totals.lowered), (0, 1));
}

#[test]
fn a_record_that_awaits_its_flush_is_no_open_transaction() {
    let mut topic = Manifest::new(1);
    topic.older_than_ms = Some(DAY_MS);
    let outcome = scene(&[
        Step::RunWith(Durability::Ack, Stop::Clean),
        declare(&topic),
        Step::CommitAll("billing", 100),
        Step::Wait(DAY_MS),
        Step::ProduceSlowly {
            partition: 0,
            age_ms: 2 * DAY_MS,
        },
        declare(&topic),
    ]);
    let trace = outcome.trace.join("\n");
    assert!(!trace.contains("TrimBlocked"), "{trace}");
}

#[test]
fn records_that_are_flushed_after_a_failed_flush_and_a_kill_outlast_a_loss() {
    let interval = Durability::Interval(std::time::Duration::from_secs(1));
    for durability in [Durability::Ack, interval, Durability::PageCache] {
        let steps = [
            Step::RunWith(durability, Stop::Clean),
            declare(&Manifest::new(1)),
            produce(0, &[0, 0]),
            Step::FailFlush(0),
            produce(0, &[0, 0]),
            Step::RestartEngine(Stop::Clean),
            Step::RestartEngine(Stop::PowerLoss(1)),
        ];
        assert_eq!(scene(&steps).totals.records_lost_with_power, 0, "{durability:?}");
    }
}
