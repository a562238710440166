//! A loss is reported once and stays new until it has been scraped, across any restart.
use tidemark_core::contract::EventKind;
use tidemark_simulation::Membership;
use tidemark_simulation::Simulation;
use tidemark_simulation::cluster::{Health, ORDERS};

use crate::common::after_requests;
use crate::ten_days::{commit, metric, play, settle};

/// The cause and the reader of each new loss.
fn new_losses(simulation: &Simulation) -> Vec<String> {
    let page = simulation.metrics();
    let series = page.lines().filter(|line| line.starts_with("tidemark_new_loss{"));
    let labels = series.map(|line| Vec::from_iter(line.split('"').skip(1).step_by(2)));
    labels
        .map(|values| format!("{} {}", values[3], values[2]))
        .collect()
}

/// Expects these new losses after a restart, none after 15 minutes of scrapes or the next restart, and one event.
async fn assert_told_once(simulation: &mut Simulation, expected: &[&str], kind: EventKind) {
    // A process that was down is killed again after its first poll.
    let seconds = if simulation.manager().is_some() { 90 } else { 2 };
    simulation.start();
    simulation.wait(seconds).await;
    simulation.restart();
    simulation.wait(1_200).await;
    for _ in 0..15 {
        assert_eq!(new_losses(simulation), expected, "{}", simulation.trace());
        simulation.wait(60).await;
    }
    assert_eq!(new_losses(simulation), [""; 0]);
    settle(simulation).await;
    simulation.restart();
    settle(simulation).await;
    assert_eq!(new_losses(simulation), [""; 0], "{}", simulation.trace());
    assert_eq!(simulation.events(kind).len(), 1, "{}", simulation.trace());
}

/// Plays a scene once while Tidemark runs, and once while it is down.
#[track_caller]
fn play_both(position: i64, scene: impl AsyncFn(&mut Simulation)) {
    for is_down in [false, true] {
        play(position, async |simulation| {
            simulation.world().membership = Membership::Classic;
            settle(simulation).await;
            if is_down {
                simulation.kill();
            }
            scene(simulation).await;
        });
    }
}

#[test]
fn lost_records_are_told_once() {
    play_both(4, async |simulation| {
        simulation.world().purge(0, 7);
        assert_told_once(simulation, &["lost billing"], EventKind::RecordsLost).await;
        simulation.world().purge(0, 9);
        settle(simulation).await;
        assert_eq!(new_losses(simulation), ["lost billing"]);
        assert_eq!(metric(simulation, "reader_lost_records_total"), Some(2.0));
    });
}

#[test]
fn records_that_go_before_a_stopped_group_resumes_unseen_are_possibly_lost() {
    play(4, async |simulation| {
        simulation.kill();
        simulation.world().purge(0, 7);
        commit(simulation, "billing", 10);
        assert_told_once(simulation, &["possibly_lost billing"], EventKind::RecordsLost).await;
    });
}

#[test]
fn a_group_that_was_seen_to_resume_loses_nothing_while_tidemark_is_down() {
    play(4, async |simulation| {
        commit(simulation, "billing", 10);
        settle(simulation).await;
        simulation.kill();
        simulation.world().purge(0, 7);
        simulation.start();
        settle(simulation).await;
        assert_eq!(new_losses(simulation), [""; 0], "{}", simulation.trace());
    });
}

#[test]
fn a_deletion_by_another_client_is_told_once() {
    for is_replaced in [false, true] {
        play_both(10, async |simulation| {
            match is_replaced {
                true => simulation.world().replace_topic(ORDERS),
                false => drop(simulation.world().delete_topic(ORDERS)),
            }
            assert_told_once(simulation, &["topic_deleted "], EventKind::DeletedOutside).await;
        });
    }
}

#[test]
fn a_lowering_by_another_client_is_told_once_whether_or_not_it_is_set_back() {
    for observes_only in [false, true] {
        play_both(4, async |simulation| {
            simulation.set_observes_only(observes_only);
            simulation.world().alter(ORDERS, 2);
            assert_told_once(simulation, &["lowered "], EventKind::LoweredBehindReader).await;
        });
    }
}

#[test]
fn a_log_that_comes_back_shorter_is_told_once() {
    for end in [0, 6] {
        play_both(0, async |simulation| {
            simulation.world().cut(0, end, &["billing".into()]);
            assert_told_once(simulation, &["lost (all)"], EventKind::RecordsLost).await;
            let words = format!("partition 0 offsets {end}-9");
            assert!(simulation.events(EventKind::RecordsLost)[0].contains(&words));
        });
    }
}

#[test]
fn an_election_that_cuts_nothing_is_no_loss() {
    play_both(4, async |simulation| {
        simulation.world().cut(0, 10, &["billing".into()]);
        simulation.start();
        settle(simulation).await;
        assert_eq!(new_losses(simulation), [""; 0], "{}", simulation.trace());
    });
}

#[test]
fn a_group_that_moves_on_while_its_log_is_unknown_is_not_reported_again() {
    play(4, async |simulation| {
        simulation.world().purge(0, 7);
        settle(simulation).await;
        simulation.kill();
        commit(simulation, "billing", 10);
        simulation.world().cluster.set_health(3, Health::Lagging);
        simulation.world().cluster.elect_leader(0.into());
        simulation.start();
        settle(simulation).await;
        simulation.world().cluster.set_health(3, Health::Up);
        settle(simulation).await;
        assert_eq!(
            simulation.events(EventKind::RecordsLost).len(),
            1,
            "{}",
            simulation.trace()
        );
    });
}

/// Plays a scene once for each request of a poll:
/// 1. `billing` commits twice, so it counts as live and a survey reads its commit again if that shows a loss.
/// 2. It stops at offset 6, and loses that record. Tidemark reports and stores the loss.
/// 3. It commits offset 8 during that request. The poll may remember 6, while its survey finds 8.
/// 4. The process is killed before its next poll.
#[track_caller]
fn play_resumed_during_a_poll(scene: impl AsyncFn(&mut Simulation)) {
    for requests in 1..30 {
        play(4, async |simulation| {
            for offset in [5, 6] {
                commit(simulation, "billing", offset);
                simulation.wait(10).await;
            }
            simulation.world().purge(0, 7);
            simulation.wait(30).await;
            assert_eq!(simulation.events(EventKind::RecordsLost).len(), 1);
            after_requests(simulation, requests).await;
            commit(simulation, "billing", 8);
            simulation.wait(1).await;
            simulation.kill();
            scene(simulation).await;
        });
    }
}

#[test]
fn a_group_that_resumes_during_the_last_poll_of_a_process_is_not_reported_again() {
    play_resumed_during_a_poll(async |simulation| {
        simulation.start();
        settle(simulation).await;
        let lost = simulation.events(EventKind::RecordsLost);
        assert_eq!(lost.len(), 1, "{}", simulation.trace());
        let stored = simulation.world().stored[ORDERS].clone().unwrap();
        assert_eq!(stored.remembered.logs.unwrap().reported, []);
    });
}

#[test]
fn a_further_loss_of_a_group_that_has_resumed_is_reported_by_the_next_process() {
    play_resumed_during_a_poll(async |simulation| {
        simulation.world().purge(0, 10);
        simulation.start();
        settle(simulation).await;
        let lost = simulation.events(EventKind::RecordsLost);
        assert!(
            matches!(&lost[..], [_, further] if further.contains("2 unread records (8-9)")),
            "{}",
            simulation.trace()
        );
    });
}
