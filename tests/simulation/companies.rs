//! Clusters as companies have them: odd clients, quotas, many groups, hidden topics and local trouble.
use std::time::Duration;

use tidemark_core::contract::EventKind;
use tidemark_kafka::manage::Declarations;
use tidemark_simulation::cluster::{ORDERS, PARTITIONS, coordinator_of};
use tidemark_simulation::history::crowd;
use tidemark_simulation::{Simulation, Spec};

use crate::common::{LOWERED, TRIMMED, UNTRIMMED, commit, play};

/// Every leader changes, five old records follow, and `billing` commits 12 under the first epoch.
async fn outdate_epochs(simulation: &Simulation) {
    simulation.world().outdated_group = Some("billing");
    for partition in 0..PARTITIONS {
        simulation.world().cluster.elect_leader(partition.into());
        simulation.world().produce(partition, 5, 20);
    }
    commit(simulation, "billing", 12);
    simulation.wait(30).await;
}

#[test]
fn a_group_that_moves_under_an_outdated_epoch_has_its_position() {
    play(TRIMMED, async |simulation| {
        outdate_epochs(simulation).await;
        commit(simulation, "billing", 12);
        simulation.wait(30).await;
        assert_eq!(simulation.log_start(0), 4, "a repeated commit proves nothing");
        let (reason, message) = simulation.condition("TrimActive").unwrap();
        assert_eq!(reason, "ReaderUnknown");
        assert!(
            message.contains("unclean election") && message.contains("epoch"),
            "{message}"
        );
        commit(simulation, "billing", 14);
        simulation.wait(30).await;
        assert_eq!(simulation.log_start(0), 14);
    });
}

#[test]
fn a_cut_is_noticed_under_a_group_with_an_outdated_epoch() {
    play(UNTRIMMED, async |simulation| {
        outdate_epochs(simulation).await;
        commit(simulation, "billing", 15);
        simulation.wait(30).await;
        simulation.world().cut(0, 11, &["billing".into()]);
        simulation.world().produce(0, 4, 20);
        simulation.declare(LOWERED);
        simulation.wait(40).await;
        assert_eq!(simulation.retention_days(), Some(50));
        assert_eq!(
            simulation.condition("RetentionApplied").unwrap().0,
            "ReaderUnknown"
        );
    });
}

#[test]
fn trim_and_repairs_do_not_wait_for_fetches_that_a_quota_holds_up() {
    play(TRIMMED, async |simulation| {
        simulation.world().cluster.throttle(Some(Duration::from_secs(29)));
        for age_days in [19, 18, 17] {
            simulation.world().produce(0, 2, age_days);
        }
        simulation.world().commit(&["billing".into()], 0, 12, true);
        simulation.wait(21).await;
        assert_eq!(simulation.log_start(0), 12, "{}", simulation.trace());
        simulation.world().alter(ORDERS, 8);
        simulation.wait(30).await;
        assert_eq!(simulation.retention_days(), Some(50), "{}", simulation.trace());
    });
}

#[test]
fn trim_goes_on_with_more_positions_than_are_stored() {
    // The names of the larger crowd are too many as well.
    for (count, start_after_restart) in [(500, 9), (1_000, 8)] {
        play(TRIMMED, async |simulation| {
            let crowd = &crowd()[..count];
            for partition in 0..PARTITIONS {
                simulation.world().commit(crowd, partition, 8, true);
            }
            commit(simulation, "billing", 10);
            simulation.wait(30).await;
            assert_eq!(simulation.log_start(0), 8);
            simulation.restart();
            simulation.world().commit(crowd, 0, 9, true);
            simulation.wait(40).await;
            assert_eq!(simulation.log_start(0), start_after_restart);
            let (_, message) = simulation.condition("TrimActive").unwrap();
            assert_eq!(message.contains("unremembered"), count == 1_000, "{message}");
        });
    }
}

#[test]
fn a_coordinator_that_stalls_is_named_with_the_commit_that_cures_it() {
    play(UNTRIMMED, async |simulation| {
        commit(simulation, "billing", 10);
        let number = coordinator_of("audit");
        simulation.world().cluster.elect_coordinator(number, i64::MAX / 2);
        simulation.declare(LOWERED);
        simulation.wait(120).await;
        let (reason, message) = simulation.condition("RetentionApplied").unwrap();
        assert_eq!(reason, "ReadersIncomplete");
        for part in [
            "broker 1 ",
            "partition 1 of __consumer_offsets",
            "--reset-offsets",
        ] {
            assert!(message.contains(part), "{message}");
        }
        commit(simulation, "audit", 10);
        simulation.wait(40).await;
        assert_eq!(simulation.retention_days(), Some(10));
    });
}

#[test]
fn a_share_group_on_an_offline_topic_blocks_only_that() {
    const CLICKS: usize = 2;
    play(UNTRIMMED, async |simulation| {
        simulation.declare_topic(CLICKS, UNTRIMMED);
        simulation.wait(11).await;
        for partition in tidemark_simulation::cluster::partitions(CLICKS) {
            simulation.world().produce(partition, 10, 20);
        }
        simulation.world().catch_up("billing", CLICKS);
        commit(simulation, "billing", 10);
        simulation.world().purge(1, 10);
        (0..2).for_each(|_| simulation.world().accept_all());
        simulation.world().share_offline_topic(CLICKS);
        simulation.declare(LOWERED);
        simulation.declare_topic(CLICKS, LOWERED);
        simulation.wait(40).await;
        assert_eq!(simulation.retention_days(), Some(10), "{}", simulation.trace());
        let (reason, message) = simulation.condition_of(CLICKS, "RetentionApplied").unwrap();
        assert!(
            reason == "ReaderUnknown" && message.contains("workers"),
            "{reason}: {message}"
        );
    });
}

#[test]
fn brokers_that_start_are_not_taken_for_an_empty_cluster() {
    play(UNTRIMMED, async |simulation| {
        simulation.world().cluster.start_empty(40_000);
        simulation.declare(Spec::days(10));
        simulation.wait(70).await;
        for kind in [EventKind::RecordsLost, EventKind::DeletedOutside] {
            assert_eq!(simulation.events(kind), [""; 0]);
        }
        assert_eq!(simulation.condition("RetentionApplied").unwrap().0, "SlowReader");
    });
}

#[test]
fn where_the_offsets_topic_is_hidden_trim_reads_the_last_commit_and_names_the_rest() {
    play(TRIMMED, async |simulation| {
        simulation.world().cluster.hides_offsets_topic = true;
        simulation.manager().unwrap().storage.declare(Declarations {
            assumes_apache_kafka: true,
            ..Declarations::default()
        });
        simulation.wait(11).await;
        simulation.world().commit(&["billing".into()], 0, 10, true);
        simulation.world().commit(&["billing".into()], 0, 6, false);
        let until_ms = simulation.world().now_ms() + 45_000;
        let number = coordinator_of("billing");
        simulation.world().cluster.elect_coordinator(number, until_ms);
        simulation.wait(80).await;
        assert_eq!(simulation.log_start(0), 6);
        let (_, message) = simulation.condition("TrimActive").unwrap();
        assert!(message.contains("hide __consumer_offsets"), "{message}");
    });
}

#[test]
fn a_group_that_vanishes_under_an_outdated_epoch_has_no_certain_loss() {
    for restarts in [false, true] {
        play(TRIMMED, async |simulation| {
            outdate_epochs(simulation).await;
            simulation.wait(60).await;
            simulation.world().remove_groups(&["billing".into()], true);
            simulation.wait(30).await;
            if restarts {
                simulation.restart();
            }
            simulation.world().purge(0, 8);
            simulation.wait(30).await;
            let lost = simulation.events(EventKind::RecordsLost).concat();
            assert!(lost.contains("may "), "{lost}");
        });
    }
}

#[test]
fn a_group_that_vanishes_under_an_outdated_epoch_holds_trim_beyond_a_small_purge() {
    for is_down in [false, true] {
        play(TRIMMED, async |simulation| {
            outdate_epochs(simulation).await;
            commit(simulation, "audit", 15);
            simulation.wait(60).await;
            if is_down {
                simulation.kill();
            }
            simulation.world().remove_groups(&["billing".into()], true);
            simulation.wait(30).await;
            simulation.restart();
            simulation.wait(30).await;
            simulation.world().purge(0, 5);
            simulation.wait(120).await;
            assert_eq!(simulation.log_start(0), 5, "{}", simulation.trace());
            // Only retention releases it.
            crate::ten_days::skip(simulation, 50 * tidemark_simulation::log::DAY_MS).await;
            simulation.world().purge(0, 13);
            simulation.wait(120).await;
            assert_eq!(simulation.log_start(0), 15, "{}", simulation.trace());
        });
    }
}

/// No position is stored while a change waits for a broker.
#[test]
fn a_stopped_group_is_stored_before_a_quota_holds_up_a_change() {
    play(UNTRIMMED, async |simulation| {
        simulation.world().cluster.throttle(Some(Duration::from_secs(29)));
        simulation.declare(LOWERED.trimmed_after(5));
        simulation.wait(25).await;
        simulation.kill();
        simulation.world().cluster.throttle(None);
        simulation.world().remove_groups(&["billing".into()], true);
        commit(simulation, "audit", 10);
        simulation.start();
        simulation.wait(90).await;
        assert_eq!(simulation.log_start(0), 4, "{}", simulation.trace());
    });
}
