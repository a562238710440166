//! Records that another client deletes, where no position shows a loss.
use tidemark_core::contract::EventKind;
use tidemark_simulation::{Simulation, Spec};

use crate::common::{UNTRIMMED, after_requests, commit, play};

const KEPT: Spec = Spec {
    min_age_days: Some(15),
    ..UNTRIMMED
};

fn raises_no_alert(simulation: &Simulation) -> bool {
    let page = simulation.metrics();
    let mut counters = page
        .lines()
        .filter(|line| line.starts_with("tidemark_reader_") && line.contains("lost_records"));
    simulation.events(EventKind::RecordsLost).is_empty() && counters.all(|line| line.ends_with(" 0"))
}

#[test]
fn a_purge_that_a_group_has_passed_by_the_next_poll_is_reported_without_an_alert() {
    play(UNTRIMMED, async |simulation| {
        simulation.world().purge(0, 9);
        commit(simulation, "billing", 10);
        simulation.wait(30).await;
        let expected = "orders: records were deleted that group billing had not read at the poll before, and has either \
                        read or skipped since: partition 0 offsets 4-8";
        assert_eq!(simulation.events(EventKind::TopicChanged), [expected]);
        assert!(raises_no_alert(simulation));
    });
}

#[test]
fn purges_that_follow_each_other_are_summed_up() {
    play(UNTRIMMED, async |simulation| {
        for end in 11..=20 {
            simulation.world().produce(0, 1, 0);
            simulation.world().commit(&["billing".into()], 0, end, true);
            simulation.world().purge(0, end);
            simulation.wait(10).await;
        }
        assert_eq!(simulation.events(EventKind::TopicChanged).len(), 1);
        simulation.wait(600).await;
        let events = simulation.events(EventKind::TopicChanged);
        assert!(
            matches!(&events[..], [_, sum] if sum.ends_with("offsets 11-19")),
            "{events:?}"
        );
    });
}

#[test]
fn a_purge_below_min_age_is_reported_although_all_have_read_it() {
    play(KEPT, async |simulation| {
        simulation.world().produce(0, 5, 10);
        simulation.world().commit(&["billing".into()], 0, 15, true);
        simulation.wait(20).await;
        simulation.world().purge(0, 10);
        simulation.wait(20).await;
        assert_eq!(simulation.events(EventKind::MinAgeCut), [""; 0]);

        simulation.world().purge(0, 13);
        simulation.wait(30).await;
        let events = simulation.events(EventKind::MinAgeCut);
        let is_it = |event: &str| event.contains("minAge 15d") && event.contains("partition 0 offsets 10-12");
        assert!(matches!(&events[..], [only] if is_it(only)), "{events:?}");
    });
}

#[test]
fn trim_and_retention_at_min_age_are_no_purge() {
    let specs = [
        KEPT.trimmed_after(15),
        Spec {
            retention_days: 15,
            ..KEPT
        },
    ];
    for spec in specs {
        play(spec, async |simulation| {
            for seconds in (0..600).step_by(7) {
                simulation
                    .world()
                    .produce_aged(0, 1, 15 * 86_400_000 - seconds * 1_000);
            }
            simulation.world().catch_up("billing", 0);
            for _ in 0..70 {
                simulation.wait(10).await;
                simulation.world().pass();
            }
            assert_eq!(simulation.log_start(0), 96);
            assert_eq!(simulation.events(EventKind::MinAgeCut), [""; 0]);
        });
    }
}

#[test]
fn a_longer_min_age_watches_earlier_records() {
    play(KEPT, async |simulation| {
        simulation.world().produce(0, 5, 10);
        simulation.wait(20).await;
        simulation.declare(Spec {
            min_age_days: Some(25),
            ..KEPT
        });
        simulation.wait(20).await;
        simulation.world().purge(0, 2);
        simulation.wait(20).await;
        assert_eq!(simulation.events(EventKind::MinAgeCut).len(), 1);
    });
}

#[test]
fn a_purge_during_the_first_poll_after_an_election_is_reported() {
    for requests in 1..40 {
        play(KEPT, async |simulation| {
            simulation.world().produce(0, 5, 10);
            simulation.world().catch_up("billing", 0);
            simulation.wait(20).await;
            simulation.world().cluster.elect_leader(0.into());
            after_requests(simulation, requests).await;
            simulation.world().purge(0, 15);
            simulation.wait(30).await;
            assert_eq!(simulation.events(EventKind::MinAgeCut).len(), 1, "{requests}");
        });
    }
}

#[test]
fn a_purge_is_reported_if_its_group_starts_over_on_another_partition() {
    play(UNTRIMMED, async |simulation| {
        {
            let mut world = simulation.world();
            world.membership = tidemark_simulation::Membership::Classic;
            world.purge(1, 8);
            world.remove_groups(&["billing".into()], false);
            world.commit(&["billing".into()], 0, 10, true);
        }
        simulation.wait(30).await;
        let lost = simulation.events(EventKind::RecordsLost);
        assert!(matches!(&lost[..], [only] if only.contains("4-7")), "{lost:?}");
    });
}

/// Without a commit, Kafka does not show where a group reads.
#[test]
fn a_first_commit_that_no_poll_has_seen_shows_no_purge() {
    play(UNTRIMMED, async |simulation| {
        simulation.world().membership = tidemark_simulation::Membership::Classic;
        simulation.world().commit(&["audit".into()], 0, 10, true);
        simulation.wait(20).await;
        simulation.world().commit(&["audit".into()], 1, 1, true);
        simulation.world().purge(1, 4);
        commit(simulation, "audit", 10);
        simulation.wait(30).await;
        assert_eq!(simulation.events(EventKind::RecordsLost), [""; 0]);
    });
}
