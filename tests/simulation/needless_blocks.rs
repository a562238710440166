//! A stopped reader is owed what the settings in force would have kept, and no more.
use tidemark_core::contract::{Outcome, Verdict};
use tidemark_simulation::cluster::{ORDERS, PARTITIONS};
use tidemark_simulation::log::{
    DAY_MS, RECORD_BYTES, RETENTION_BYTES, RETENTION_MS, SEGMENT_BYTES, SEGMENT_MS,
};
use tidemark_simulation::{Membership, Simulation, Spec};

use crate::common::commit;
use crate::ten_days::HOUR_MS;

const WEEK: Spec = Spec {
    headroom_s: None,
    ..Spec::days(7)
};

type Settings<'a> = &'a [(&'a str, i64)];

/// Plays a scene on a topic with these settings. Each partition gets the `loads`, which are counts of records with their
/// ages. The members of `billing` have left it before the last `unread` records.
#[track_caller]
fn play(
    settings: Settings<'_>,
    loads: &[(usize, i64)],
    unread: i64,
    scene: impl AsyncFnOnce(&mut Simulation),
) {
    Simulation::scene(async |simulation| {
        simulation.kill();
        {
            let mut world = simulation.world();
            world.membership = Membership::Classic;
            world.create_topic(ORDERS, WEEK.config());
            settings
                .iter()
                .for_each(|(key, value)| world.set(ORDERS, key, value));
            for (count, age_ms) in loads {
                (0..PARTITIONS).for_each(|partition| world.produce_aged(partition, *count, *age_ms));
            }
        }
        let end: usize = loads.iter().map(|(count, _)| count).sum();
        commit(simulation, "billing", end as i64 - unread);
        simulation.wait(1).await;
        scene(simulation).await;
    });
}

/// Asserts what `plan --kafka` says of these settings.
async fn assert_plan(simulation: &Simulation, settings: Settings<'_>, outcome: Outcome) -> Verdict {
    let command = simulation.command(ORDERS, WEEK).unwrap();
    let config = settings
        .iter()
        .map(|(key, value)| ((*key).to_owned(), value.to_string()));
    let verdict = command.verdict(Some(config.collect())).await;
    assert_eq!(verdict.verdict, outcome, "{settings:?}: {}", verdict.message);
    verdict
}

#[test]
fn shorter_segments_pass_if_every_record_lives_longer() {
    let in_force = [(RETENTION_MS, 2 * HOUR_MS), (SEGMENT_MS, HOUR_MS)];
    play(&in_force, &[(10, HOUR_MS / 2)], 6, async |simulation| {
        for (minutes, outcome) in [(720, Outcome::Applied), (150, Outcome::Refused)] {
            let change = [(RETENTION_MS, minutes * 60_000), (SEGMENT_MS, HOUR_MS / 6)];
            assert_plan(simulation, &change, outcome).await;
        }
    });
}

#[test]
fn a_size_limit_passes_if_the_age_limit_keeps_the_topic_below_it() {
    // Two records a minute for two hours.
    let loads = Vec::from_iter((0..120).rev().map(|minutes| (2, minutes * 60_000 + 30_000)));
    play(&[(RETENTION_MS, 2 * HOUR_MS)], &loads, 100, async |simulation| {
        assert_plan(
            simulation,
            &[(RETENTION_BYTES, 400 * RECORD_BYTES)],
            Outcome::Applied,
        )
        .await;
        assert_plan(
            simulation,
            &[(RETENTION_BYTES, 200 * RECORD_BYTES)],
            Outcome::Refused,
        )
        .await;
    });
    // No age limit deletes a record that is stamped in the future, or what follows it.
    let loads = [&[(1, -30 * DAY_MS)], &loads[..]].concat();
    play(&[(RETENTION_MS, 2 * HOUR_MS)], &loads, 200, async |simulation| {
        assert_plan(
            simulation,
            &[(RETENTION_BYTES, 400 * RECORD_BYTES)],
            Outcome::Refused,
        )
        .await;
    });
}

#[test]
fn smaller_segments_pass_on_a_topic_that_fills_none() {
    play(
        &[(RETENTION_MS, 12 * HOUR_MS)],
        &[(4, 2 * HOUR_MS)],
        3,
        async |simulation| {
            let verdict = assert_plan(simulation, &[(SEGMENT_BYTES, 512 << 20)], Outcome::Applied).await;
            assert_eq!(verdict.lowering.map_or(0, |effect| effect.records), 0);
            // Another day like the last would close the segment.
            assert_plan(simulation, &[(SEGMENT_BYTES, 7 * RECORD_BYTES)], Outcome::Refused).await;
            let shorter = [(SEGMENT_BYTES, 512 << 20), (RETENTION_MS, 11 * HOUR_MS)];
            assert_plan(simulation, &shorter, Outcome::Refused).await;
        },
    );
}

#[test]
fn a_size_limit_has_to_leave_a_stopped_group_the_busiest_of_the_last_days() {
    let nights = [(20, 3 * DAY_MS), (60, 2 * DAY_MS - HOUR_MS), (20, 12 * HOUR_MS)];
    play(&[], &nights, 3, async |simulation| {
        let verdict = assert_plan(
            simulation,
            &[(RETENTION_BYTES, 30 * RECORD_BYTES)],
            Outcome::Refused,
        )
        .await;
        assert_eq!(verdict.lowest_safe[0].value, 63 * RECORD_BYTES);
        assert_plan(
            simulation,
            &[(RETENTION_BYTES, 63 * RECORD_BYTES)],
            Outcome::Applied,
        )
        .await;

        simulation.world().cluster.tailed_by = Some("billing");
        simulation.world().catch_up("billing", ORDERS);
        assert_plan(
            simulation,
            &[(RETENTION_BYTES, 30 * RECORD_BYTES)],
            Outcome::Applied,
        )
        .await;
    });
}

#[test]
fn a_fixed_throw_away_name_counts_only_with_members_or_if_it_is_required() {
    const ANONYMOUS: &str = "anonymous.0b6c1c0e-5f0a-4d0e-9c53-7a1f6f1d2e3b";
    let (_, uuid) = ANONYMOUS.split_once('.').unwrap();
    for (group, has_member, is_required, outcome) in [
        (ANONYMOUS, false, false, Outcome::Applied),
        (ANONYMOUS, true, false, Outcome::Refused),
        (ANONYMOUS, false, true, Outcome::Refused),
        (uuid, false, false, Outcome::Refused),
    ] {
        play(&[], &[(10, 5 * DAY_MS)], 0, async |simulation| {
            commit(simulation, group, 4);
            simulation.world().cluster.tailed_by = has_member.then_some(group);
            let required = is_required.then_some(group);
            let command = simulation.command(ORDERS, Spec { required, ..WEEK }).unwrap();
            let config = [(RETENTION_MS.to_owned(), (2 * DAY_MS).to_string())];
            let verdict = command.verdict(Some(config.into())).await;
            assert_eq!(verdict.verdict, outcome, "{group}: {}", verdict.message);
        });
    }
}
