//! A reader that commits nothing, and counts by the age and the arrival of records.
use tidemark_core::contract::EventKind;
use tidemark_simulation::log::DAY_MS;
use tidemark_simulation::{Simulation, Spec};

use crate::common::{LOWERED, TRIMMED, UNTRIMMED, after_requests, commit, play};

fn behind(ms: i64, spec: Spec) -> Spec {
    Spec {
        behind_at_most_ms: Some(ms),
        ..spec
    }
}

/// The only group catches up, and a lowering is still blocked for this reason.
async fn assert_blocked(simulation: &mut Simulation, behind_ms: i64, reason: &str) {
    simulation.world().catch_up("billing", 0);
    simulation.declare(behind(behind_ms, LOWERED));
    simulation.wait(15).await;
    assert_eq!(simulation.retention_days(), Some(50), "{}", simulation.trace());
    assert_eq!(simulation.condition("Ready").unwrap().0, reason);
}

#[test]
fn a_clock_that_is_ahead_does_not_make_its_records_read() {
    play(UNTRIMMED, async |simulation| {
        simulation.world().set_clock_ahead(30 * DAY_MS);
        assert_blocked(simulation, 25 * DAY_MS, "ClockInDoubt").await;
    });
}

#[test]
fn a_clock_that_comes_back_at_any_moment_of_a_poll_lets_trim_take_no_unread_record() {
    for requests in 1..30 {
        play(behind(25 * DAY_MS, TRIMMED), async |simulation| {
            commit(simulation, "billing", 10);
            simulation.world().set_clock_ahead(30 * DAY_MS);
            simulation.wait(100).await;
            after_requests(simulation, requests).await;
            simulation.world().set_clock_ahead(0);
            simulation.wait(30).await;
            assert_eq!(simulation.events(EventKind::Trimmed), [""; 0]);
        });
    }
}

#[test]
fn a_clock_that_comes_back_at_any_moment_of_a_poll_lets_no_unread_topic_be_deleted() {
    for requests in 1..30 {
        play(behind(25 * DAY_MS, UNTRIMMED), async |simulation| {
            simulation.world().catch_up("billing", 0);
            simulation.world().set_clock_ahead(30 * DAY_MS);
            simulation.delete(0);
            simulation.wait(100).await;
            after_requests(simulation, requests).await;
            simulation.world().set_clock_ahead(0);
            simulation.wait(200).await;
            assert_eq!(simulation.retention_days(), Some(50), "after {requests} requests");
        });
    }
}

#[test]
fn a_backfill_into_an_idle_topic_is_unread_although_a_new_record_follows() {
    play(behind(90_000, UNTRIMMED), async |simulation| {
        commit(simulation, "billing", 10);
        simulation.wait(200).await;
        simulation.world().produce(0, 5, 20);
        simulation.world().produce(0, 1, 0);
        simulation.wait(11).await;
        assert_blocked(simulation, 90_000, "SlowReader").await;
        simulation.wait(90).await;
        assert_eq!(simulation.retention_days(), Some(10));
    });
}

#[test]
fn a_backfill_is_unread_at_the_offsets_that_an_unclean_election_has_freed() {
    play(behind(90_000, UNTRIMMED), async |simulation| {
        simulation.wait(200).await;
        let end = simulation.world().cluster.logs[0][0].end();
        simulation.world().cut(0, 3, &["billing".into()]);
        simulation.world().produce(0, end as usize - 3, 20);
        simulation.world().produce(0, 1, 0);
        commit(simulation, "billing", end + 1);
        simulation.wait(11).await;
        simulation.restart();
        assert_blocked(simulation, 90_000, "SlowReader").await;
        simulation.wait(90).await;
        assert_eq!(simulation.retention_days(), Some(10));
    });
}

#[test]
fn a_backfill_that_arrived_while_the_clock_was_ahead_stays_unread() {
    play(UNTRIMMED, async |simulation| {
        simulation.world().set_clock_ahead(30 * DAY_MS);
        simulation.declare(behind(90_000, UNTRIMMED));
        simulation.wait(21).await;
        simulation.world().produce(0, 5, 20);
        simulation.world().produce(0, 1, 0);
        simulation.wait(11).await;
        simulation.world().set_clock_ahead(0);
        simulation.wait(11).await;
        assert_blocked(simulation, 90_000, "SlowReader").await;
        simulation.wait(100).await;
        assert_eq!(simulation.retention_days(), Some(10));
    });
}

#[test]
fn a_backfill_is_unread_for_a_reader_that_is_declared_with_the_lowering() {
    play(UNTRIMMED, async |simulation| {
        simulation.wait(400).await;
        simulation.world().produce(0, 6, 20);
        simulation.wait(11).await;
        assert_blocked(simulation, 90_000, "SlowReader").await;
        simulation.wait(150).await;
        assert_eq!(simulation.retention_days(), Some(10));
    });
}

#[test]
fn a_raised_delay_makes_an_earlier_backfill_unread() {
    play(behind(30_000, UNTRIMMED), async |simulation| {
        simulation.world().produce(0, 5, 20);
        simulation.wait(90).await;
        assert_blocked(simulation, DAY_MS, "SlowReader").await;
    });
}

#[test]
fn a_plan_warns_until_the_arrivals_are_known_for_as_long_as_the_reader_may_be_behind() {
    play(UNTRIMMED, async |simulation| {
        commit(simulation, "billing", 10);
        simulation.restart();
        simulation.wait(11).await;
        for (declared_for_s, warns) in [(0, true), (30, true), (90, false)] {
            if declared_for_s > 0 {
                simulation.declare(behind(90_000, UNTRIMMED));
                simulation.wait(declared_for_s).await;
            }
            let plan = simulation.plan(behind(90_000, LOWERED)).await;
            let is_unknown = |warning: &String| warning.starts_with("earlier arrivals are unknown");
            assert_eq!(plan.warnings.iter().any(is_unknown), warns, "{}", plan.message);
            assert_eq!(
                plan.brief().contains(", as far as timestamps show"),
                warns,
                "{}",
                plan.message
            );
            let deletes_nothing = simulation.plan(behind(90_000, Spec::days(40))).await;
            assert_eq!(deletes_nothing.warnings, [""; 0]);
        }
    });
}
