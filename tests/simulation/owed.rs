//! Records that a group is owed although its commits do not show it.
use tidemark_core::contract::EventKind;
use tidemark_simulation::cluster::ORDERS;
use tidemark_simulation::log::DAY_MS;
use tidemark_simulation::{Membership, Simulation, Spec};

use crate::returning::surveyed;
use crate::ten_days::{MONTH, TRIMMED_MONTH, assert_ready, commit, declare, play, settle, skip};

#[test]
fn an_overtaken_group_that_commits_the_end_may_have_skipped_what_was_left() {
    for (first_commit, reason) in [(10, "SlowReader"), (6, "Applied")] {
        play(1, async |simulation| {
            simulation.world().purge(0, 3);
            commit(simulation, "billing", first_commit);
            simulation.wait(11).await;
            commit(simulation, "billing", 10);
            settle(simulation).await;
            simulation.restart();
            declare(simulation, Spec::days(3)).await;
            assert_ready(simulation, reason);
            let topic = surveyed(simulation).await;
            let read_to = topic.read_to(&topic.partitions[0]);
            assert_eq!(read_to, Some(if reason == "Applied" { 10 } else { 3 }));
            let mut events = simulation.events(EventKind::HeadroomLow);
            events.retain(|event| event.ends_with("--from-file: orders,0,3"));
            assert_eq!(events.len(), usize::from(reason != "Applied"));
            skip(simulation, DAY_MS).await;
            settle(simulation).await;
            assert_ready(simulation, "Applied");
        });
    }
}

#[test]
fn trim_keeps_for_a_day_what_a_gone_group_may_have_skipped() {
    play(10, async |simulation| {
        commit(simulation, "export", 1);
        declare(simulation, TRIMMED_MONTH).await;
        simulation.world().remove_groups(&["export".into()], true);
        settle(simulation).await;
        commit(simulation, "export", 10);
        simulation.wait(400).await;
        assert_eq!(simulation.log_start(0), 1);
        skip(simulation, DAY_MS).await;
        simulation.wait(400).await;
        assert!(simulation.log_start(0) >= 6);
    });
}

/// `export` runs and stops without a commit on partition 1, which gets three records before or after that.
async fn leave(simulation: &mut Simulation, has_commit: bool, is_late: bool) {
    simulation.world().membership = Membership::Classic;
    simulation.world().produce(1, if is_late { 0 } else { 3 }, 1);
    simulation.world().cluster.tailed_by = Some("export");
    if has_commit {
        simulation.world().commit(&["export".into()], 0, 10, false);
    }
    settle(simulation).await;
    simulation.world().end_tail();
    // A group without any commit is remembered for a minute here.
    simulation.wait(15).await;
    simulation.restart();
    simulation.world().produce(1, if is_late { 3 } else { 0 }, 1);
    simulation.world().commit(&["billing".into()], 1, 3, false);
    simulation.wait(15).await;
}

#[test]
fn a_group_without_a_commit_loses_only_the_records_that_came_after_it_left() {
    for (has_commit, is_late) in [(true, true), (true, false), (false, true), (false, false)] {
        play(10, async |simulation| {
            leave(simulation, has_commit, is_late).await;
            simulation.world().purge(1, 3);
            settle(simulation).await;
            let mut lost = simulation.events(EventKind::RecordsLost);
            lost.retain(|event| event.contains("export"));
            assert_eq!(
                lost.len(),
                usize::from(is_late),
                "{has_commit}: {}",
                simulation.trace()
            );
        });
    }
}

#[test]
fn a_lowering_names_an_idle_job_whose_commit_is_a_marker_that_it_deletes() {
    for (position, is_named) in [(11, true), (12, false)] {
        play(10, async |simulation| {
            simulation.world().membership = Membership::None;
            simulation.world().transact(0, 1, 1);
            commit(simulation, "billing", position);
            skip(simulation, 4 * DAY_MS).await;
            let verdict = simulation.plan(Spec::days(3)).await;
            assert_eq!(verdict.reason.to_string(), "Applied", "{}", verdict.message);
            let warning = verdict
                .warnings
                .iter()
                .find(|one| one.ends_with("--from-file: orders,0,12"));
            assert_eq!(warning.is_some(), is_named, "{verdict:?}");
        });
    }
}

/// That is why only trim stores the positions of all groups.
#[test]
fn a_group_that_runs_causes_writes_only_under_trim() {
    for (spec, has_writes) in [(MONTH, false), (TRIMMED_MONTH, true)] {
        play(10, async |simulation| {
            simulation.world().cluster.tailed_by = Some("billing");
            declare(simulation, spec).await;
            let mut stored = Vec::new();
            for end in 11..60 {
                simulation.world().produce(0, 1, 0);
                commit(simulation, "billing", end);
                simulation.wait(10).await;
                stored.push(
                    simulation.world().stored[ORDERS]
                        .as_ref()
                        .unwrap()
                        .remembered
                        .clone(),
                );
            }
            stored.dedup();
            assert_eq!(stored.len() > 5, has_writes, "{}", stored.len());
        });
    }
}
