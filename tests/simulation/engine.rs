//! Histories on the real engine: random ones on fixed seeds, and the faults that such histories have found.
use tidemark_core::contract::{DeclaredReader, DeletionPolicy, IgnoredReader, OnLoss, WhenNone};
use tidemark_simulation::engine::{Manifest, Place, Step, play, scene};
use tidemark_simulation::log::{
    CLEANUP_POLICY, DAY_MS, MAX_COMPACTION_LAG_MS, RETENTION_BYTES, RETENTION_MS, SEGMENT_MS,
};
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

pub fn declare(manifest: &Manifest) -> Step {
    Step::Declare(Box::new(manifest.clone()))
}

/// Edits settings of single partitions.
pub fn set(manifest: &mut Manifest, settings: &[(usize, &str, i64)]) -> Step {
    for (partition, key, value) in settings {
        manifest
            .config
            .set(Some(*partition), key, Some(value.to_string()));
    }
    declare(manifest)
}

pub fn produce(partition: usize, days: &[i64]) -> Step {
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

/// The log has segments of 320, 160, 320 and 480 bytes, and grows by 300 within the headroom. With those, the former limit
/// would delete two segments too. Without them it deletes none.
#[test]
fn a_clamp_of_the_size_of_a_growing_log_settles() {
    let mut topic = Manifest::new(1);
    topic.readers.on_loss = OnLoss::Clamp;
    let outcome = scene(&[
        set(&mut topic, &[(0, RETENTION_BYTES, 1_000)]),
        produce(0, &[9, 9, 6, 3, 3]),
        Step::Wait(2 * DAY_MS),
        produce(0, &[0, 0, 0]),
        Step::CommitAll("billing", 0),
        Step::Wait(360_000),
        set(&mut topic, &[(0, RETENTION_BYTES, 640)]),
    ]);
    assert_eq!((outcome.totals.clamped, outcome.totals.losses_reported), (1, 0));
}

/// Without compaction, `max.compaction.lag.ms` no longer closes segments. That stays so when the clamp ends.
#[test]
fn a_table_whose_compaction_a_clamp_has_ended_gets_no_limit() {
    let mut topic = Manifest::new(2);
    topic.readers.on_loss = OnLoss::Clamp;
    topic
        .config
        .set(Some(0), CLEANUP_POLICY, Some("compact".to_owned()));
    let table = set(
        &mut topic,
        &[
            (0, MAX_COMPACTION_LAG_MS, 4 * DAY_MS),
            (0, SEGMENT_MS, 30 * DAY_MS),
        ],
    );
    topic.config.set(Some(0), CLEANUP_POLICY, None);
    let outcome = scene(&[
        table,
        produce(0, &[9, 0]),
        produce(1, &[9]),
        Step::CommitAll("billing", 0),
        set(
            &mut topic,
            &[
                (0, RETENTION_MS, -1),
                (0, SEGMENT_MS, DAY_MS),
                (1, RETENTION_MS, DAY_MS),
            ],
        ),
        set(&mut topic, &[(0, RETENTION_MS, DAY_MS)]),
    ]);
    let totals = outcome.totals;
    assert_eq!((totals.blocked, totals.clamped, totals.lowered), (1, 1, 0));
}

#[test]
fn a_clamp_does_not_make_a_table_of_a_partition_that_a_client_adds() {
    let mut first = Manifest::new(1);
    first.readers.on_loss = OnLoss::Clamp;
    let mut second = first.clone();
    for (partition, policy) in [(None, "compact"), (Some(0), "delete")] {
        second
            .config
            .set(partition, CLEANUP_POLICY, Some(policy.to_owned()));
    }
    let outcome = scene(&[
        declare(&first),
        produce(0, &[9, 6, 0]),
        Step::CommitAll("billing", 0),
        set(&mut second, &[(0, RETENTION_MS, DAY_MS)]),
        Step::AddPartition,
        Step::CommitAll("billing", 100),
    ]);
    let totals = outcome.totals;
    assert_eq!((totals.blocked, totals.clamped, totals.lowered), (1, 0, 1));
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

fn ignore(manifest: &mut Manifest, pattern: &str) -> Step {
    manifest.readers.ignored.push(IgnoredReader {
        group: pattern.to_owned(),
        reason: "it is retired".to_owned(),
    });
    declare(manifest)
}

/// A topic that keeps a month is lowered behind a reader, beside `audit`, which has read all.
fn blocked_by(reader: Step) -> (Manifest, Vec<Step>) {
    let mut topic = Manifest::new(1);
    let steps = vec![
        set(&mut topic, &[(0, RETENTION_MS, 30 * DAY_MS)]),
        produce(0, &[9]),
        Step::CommitAll("audit", 100),
        reader,
        set(&mut topic, &[(0, RETENTION_MS, 5 * DAY_MS)]),
    ];
    (topic, steps)
}

/// Nothing is lowered by `steps`, and each of the `ways_out` after them lets the change in.
fn assert_blocked_until(steps: &[Step], ways_out: impl IntoIterator<Item = Step>) {
    let outcome = scene(steps);
    assert_eq!((outcome.totals.blocked, outcome.totals.lowered), (1, 0));
    for way_out in ways_out {
        let outcome = scene(&[steps, std::slice::from_ref(&way_out)].concat());
        assert_eq!(outcome.totals.lowered, 1, "{way_out:?}");
    }
}

#[test]
fn an_expired_group_blocks_until_it_has_read_is_ignored_or_is_overtaken() {
    let (mut topic, mut steps) = blocked_by(Step::CommitAll("billing", 0));
    steps.push(Step::Wait(8 * DAY_MS));
    let read = Step::CommitAll("billing", 100);
    assert_blocked_until(
        &steps,
        [read, ignore(&mut topic, "billing"), Step::Wait(14 * DAY_MS)],
    );
}

#[test]
fn a_pass_deletes_up_to_the_very_position_of_an_expired_group() {
    let mut topic = Manifest::new(1);
    let outcome = scene(&[
        set(&mut topic, &[(0, RETENTION_MS, 30 * DAY_MS)]),
        produce(0, &[9, 0]),
        Step::CommitAll("billing", 50),
        Step::Wait(8 * DAY_MS),
        set(&mut topic, &[(0, RETENTION_MS, 14 * DAY_MS)]),
        Step::Wait(0),
    ]);
    assert_eq!((outcome.totals.lowered, outcome.totals.losses_reported), (1, 0));
}

#[test]
fn a_job_without_a_group_blocks_between_its_runs_for_as_long_as_offsets_last() {
    let fetch = |percent| {
        Step::Fetch(Place {
            partition: 0,
            percent,
        })
    };
    let (mut topic, mut steps) = blocked_by(fetch(0));
    steps.push(Step::Wait(6 * DAY_MS));
    assert_blocked_until(
        &steps,
        [fetch(100), ignore(&mut topic, "job@*"), Step::Wait(DAY_MS)],
    );
}

#[test]
fn a_deletion_waits_for_an_expired_group() {
    let mut topic = Manifest::new(1);
    topic.deletion_policy = DeletionPolicy::Delete;
    let outcome = scene(&[
        set(&mut topic, &[(0, RETENTION_MS, 30 * DAY_MS)]),
        produce(0, &[9]),
        Step::CommitAll("billing", 0),
        Step::DeleteResource,
        Step::Wait(8 * DAY_MS),
    ]);
    assert_eq!((outcome.totals.blocked, outcome.totals.topics_deleted), (1, 0));
}

#[test]
fn a_commit_within_a_segment_ends_the_clamp_of_a_size_limit() {
    let mut topic = Manifest::new(1);
    topic.readers.on_loss = OnLoss::Clamp;
    let outcome = scene(&[
        declare(&topic),
        produce(0, &[0, 0, 0]),
        Step::CommitAll("billing", 17),
        set(&mut topic, &[(0, RETENTION_BYTES, 320)]),
        Step::CommitAll("billing", 67),
    ]);
    assert_eq!((outcome.totals.blocked, outcome.totals.lowered), (1, 1));
}

#[test]
fn a_restart_puts_off_the_idle_roll_that_a_verdict_expects() {
    let mut topic = Manifest::new(1);
    topic.readers.headroom_ms = Some(300_000);
    let outcome = scene(&[
        set(&mut topic, &[(0, RETENTION_MS, DAY_MS / 2)]),
        produce(0, &[0]),
        Step::CommitAll("billing", 0),
        Step::Wait(DAY_MS / 2 - 120_000),
        produce(0, &[9]),
        set(&mut topic, &[(0, SEGMENT_MS, DAY_MS / 24)]),
    ]);
    let totals = outcome.totals;
    assert_eq!((totals.blocked, totals.intended_differences), (1, 1));
}

/// Without a restart the segment is about to close anyway, so the shorter `segment.ms` costs nothing.
#[test]
fn a_restart_puts_off_the_idle_roll_that_would_have_come_without_a_change() {
    let mut topic = Manifest::new(1);
    topic.readers.headroom_ms = Some(60_000);
    let first = set(&mut topic, &[(0, SEGMENT_MS, DAY_MS)]);
    let lower = set(&mut topic, &[(0, RETENTION_MS, DAY_MS / 24)]);
    topic.readers.headroom_ms = Some(DAY_MS / 12);
    let outcome = scene(&[
        first,
        produce(0, &[0]),
        Step::CommitAll("billing", 100),
        Step::Wait(DAY_MS),
        produce(0, &[0]),
        lower,
        set(&mut topic, &[(0, SEGMENT_MS, DAY_MS / 24)]),
    ]);
    let totals = outcome.totals;
    assert_eq!((totals.blocked, totals.intended_differences), (0, 1));
}

#[test]
fn a_gone_group_counts_on_a_partition_that_is_added() {
    let mut topic = Manifest::new(1);
    let first = declare(&topic);
    topic.partitions = 2;
    let outcome = scene(&[
        first,
        produce(0, &[0]),
        Step::CommitAll("audit", 100),
        Step::Wait(8 * DAY_MS),
        declare(&topic),
        produce(1, &[9, 0]),
        Step::CommitAll("billing", 100),
        set(&mut topic, &[(1, RETENTION_MS, DAY_MS)]),
    ]);
    assert_eq!((outcome.totals.blocked, outcome.totals.lowered), (1, 0));
}

/// No time passes between the three edits, so the time of the last one does not tell it from the first.
#[test]
fn a_trim_that_is_declared_again_does_not_go_by_the_positions_of_the_former() {
    let mut topic = Manifest::new(1);
    topic.readers.headroom_ms = Some(DAY_MS / 12);
    let untrimmed = declare(&topic);
    topic.older_than_ms = Some(2 * DAY_MS);
    let outcome = scene(&[
        declare(&topic),
        produce(0, &[9, 0]),
        Step::CommitAll("billing", 100),
        untrimmed,
        declare(&topic),
        Step::Wait(30_000),
        Step::Wait(DAY_MS),
    ]);
    assert_eq!(outcome.totals.trimmed, 2);
}

/// The new limit deletes the batch in ten hours, which is within the safety margin of the stopped group only. A lower
/// one deletes it at once, so that both readers are listed with their records.
#[test]
fn a_reader_from_the_start_is_listed_beside_a_stopped_group_before_it_loses_a_record() {
    for retention_ms in [7 * DAY_MS / 2, DAY_MS] {
        let mut topic = Manifest::new(1);
        topic.readers.required.push("billing".to_owned());
        topic.readers.declared.push(DeclaredReader {
            name: "spark".to_owned(),
            behind_at_most_ms: DeclaredReader::FROM_START,
        });
        let outcome = scene(&[
            declare(&topic),
            produce(0, &[3]),
            Step::CommitAll("billing", 0),
            Step::Wait(DAY_MS / 12),
            set(&mut topic, &[(0, RETENTION_MS, retention_ms)]),
        ]);
        assert_eq!(outcome.totals.lowered, 0);
    }
}

/// The declared limit would delete the batch in nine hours. A stopped group keeps it for a day, unless it has read it.
#[test]
fn an_accepted_loss_does_not_set_back_a_raise_within_the_margin_of_a_stopped_group() {
    for (percent, lowered) in [(0, 0), (100, 1)] {
        let mut topic = Manifest::new(1);
        topic.readers.on_loss = OnLoss::Allow;
        topic
            .config
            .set(None, RETENTION_MS, Some((DAY_MS / 2).to_string()));
        let outcome = scene(&[
            declare(&topic),
            produce(0, &[0]),
            Step::CommitAll("billing", percent),
            Step::Wait(DAY_MS / 8),
            Step::Alter(RETENTION_MS, Some((3 * DAY_MS).to_string())),
        ]);
        assert_eq!(outcome.totals.lowered, lowered);
    }
}
