//! Histories on the real engine: random ones on fixed seeds, and the faults that such histories have found.
use tidemark_core::contract::{OnLoss, WhenNone};
use tidemark_simulation::engine::{Manifest, Step, play, scene};
use tidemark_simulation::log::{DAY_MS, RETENTION_BYTES, RETENTION_MS, SEGMENT_MS};
use tidemark_simulation::search::search;
use tidemark_simulation::{Setup, Totals};
use tidemark_testkit::random::rounds;

#[test]
fn every_history_keeps_the_guarantee_with_and_without_restarts() {
    let findings = search(play, rounds(20, 2_000), |_, _| {});
    assert!(findings.is_sound(), "{findings}");
    let Totals {
        lowered,
        blocked,
        clamped,
        losses_reported,
        ..
    } = findings.totals;
    assert!(
        ![lowered, blocked, clamped, losses_reported].contains(&0),
        "{findings}"
    );
}

#[test]
fn a_seed_replays_its_history() {
    let [first, second] = [Setup::traced(1); 2].map(play).map(|mut outcome| {
        // The id of a topic is random.
        outcome.trace.retain(|line| !line.contains("(id "));
        outcome
    });
    assert_eq!(first, second);
}

fn declare(manifest: &Manifest) -> Step {
    Step::Declare(Box::new(manifest.clone()))
}

/// Edits settings of single partitions.
fn set(manifest: &mut Manifest, settings: &[(usize, &str, i64)]) -> Step {
    for (partition, key, value) in settings {
        manifest
            .config
            .set(Some(*partition), key, Some(value.to_string()));
    }
    declare(manifest)
}

fn produce(partition: usize, days: &[i64]) -> Step {
    Step::Produce {
        partition,
        ages_ms: days.iter().map(|days| days * DAY_MS).collect(),
    }
}

#[test]
fn a_blocked_change_per_partition_goes_in_when_its_reader_has_caught_up() {
    let mut topic = Manifest::new(2);
    let outcome = scene(&[
        declare(&topic),
        produce(1, &[9, 6, 0]),
        Step::CommitAll("billing", 0),
        set(
            &mut topic,
            &[
                (1, RETENTION_MS, DAY_MS / 2),
                (1, RETENTION_BYTES, 1_000),
                (1, SEGMENT_MS, 60_000),
            ],
        ),
        Step::CommitAll("billing", 100),
    ]);
    assert_eq!((outcome.totals.blocked, outcome.totals.lowered), (1, 1));
}

#[test]
fn what_a_clamp_has_raised_is_not_lowered_again_without_a_check() {
    let mut first = Manifest::new(2);
    first.readers.on_loss = OnLoss::Clamp;
    let outcome = scene(&[
        declare(&first),
        produce(0, &[29]),
        produce(1, &[9]),
        Step::CommitAll("billing", 0),
        set(
            &mut first.clone(),
            &[(0, RETENTION_MS, -1), (1, RETENTION_MS, DAY_MS)],
        ),
        Step::Wait(2 * DAY_MS),
        declare(&first),
        Step::Wait(0),
        Step::DeleteResource,
        Step::Wait(0),
    ]);
    assert_eq!((outcome.totals.blocked, outcome.totals.losses_reported), (1, 0));
}

#[test]
fn a_harmless_setting_of_a_partition_does_not_end_the_wait_for_a_reader() {
    let mut topic = Manifest::new(1);
    topic.readers.when_none = WhenNone::Refuse;
    let outcome = scene(&[
        declare(&topic),
        produce(0, &[9]),
        set(&mut topic, &[(0, RETENTION_MS, DAY_MS)]),
        Step::CommitAll("audit", 100),
        set(&mut topic, &[(0, "max.message.bytes", 1 << 21)]),
    ]);
    assert_eq!((outcome.totals.blocked, outcome.totals.lowered), (1, 0));
}

#[test]
fn a_harmless_setting_of_a_partition_does_not_set_back_a_manual_raise() {
    let mut topic = Manifest::new(1);
    let outcome = scene(&[
        declare(&topic),
        produce(0, &[9]),
        Step::Alter(RETENTION_MS, Some("-1".to_owned())),
        set(&mut topic, &[(0, "max.message.bytes", 1 << 21)]),
    ]);
    assert_eq!((outcome.totals.blocked, outcome.totals.lowered), (1, 0));
}

/// The ledger holds `Ready` to the limit of every partition.
#[test]
fn a_topic_is_not_ready_while_one_partition_keeps_less_than_min_age() {
    let mut topic = Manifest::new(2);
    let created = set(&mut topic, &[(1, RETENTION_MS, DAY_MS)]);
    topic.readers.min_age_ms = Some(5 * DAY_MS);
    scene(&[created, declare(&topic)]);
}

/// The former limits would have one segment, which is too large for the size limit to take and too young to expire.
#[test]
fn old_records_in_a_smaller_segment_do_not_take_the_young_ones_before_them() {
    let mut topic = Manifest::new(1);
    let outcome = scene(&[
        set(&mut topic, &[(0, RETENTION_BYTES, 320)]),
        produce(0, &[0, 0]),
        Step::CommitAll("billing", 25),
        set(&mut topic, &[(0, "internal.segment.bytes", 400)]),
        produce(0, &[40, 40]),
        Step::Wait(0),
    ]);
    assert_eq!((outcome.totals.lowered, outcome.totals.losses_reported), (1, 0));
}
