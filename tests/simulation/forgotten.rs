//! What the cluster forgets, and Tidemark remembers over its restart.
use tidemark_core::contract::EventKind;
use tidemark_core::reason::Reason;
use tidemark_simulation::cluster::ORDERS;
use tidemark_simulation::log::DAY_MS;
use tidemark_simulation::{Simulation, Spec};

use crate::ten_days::{
    TRIMMED_MONTH, assert_ready, assert_trim, commit, declare, metric, observe, play, settle, skip,
};

#[test]
fn a_group_that_vanishes_holds_trim_and_its_losses_count() {
    play(10, async |simulation| {
        commit(simulation, "stopped", 2);
        declare(simulation, TRIMMED_MONTH).await;
        assert_eq!(simulation.log_start(0), 2);
        let record = "older than 5d (trim.olderThan) and read by group billing, group stopped: partition 0 offsets 0-1";
        let trimmed = simulation.events(EventKind::Trimmed);
        assert!(trimmed[0].ends_with(record), "{trimmed:?}");

        simulation.kill();
        simulation.world().remove_groups(&["stopped".into()], true);
        simulation.start();
        settle(simulation).await;
        assert_eq!(simulation.log_start(0), 2);
        assert_trim(simulation, Reason::KeptForReader, "stopped").await;
        let vanished = simulation.events(EventKind::ReaderVanished);
        assert!(
            matches!(&vanished[..], [only] if only.contains("--from-file: orders,0,2")),
            "{vanished:?}"
        );

        // Once retention has taken its next record, trim goes on, and all that it had not read counts.
        skip(simulation, 22 * DAY_MS).await;
        simulation.world().purge(0, 3);
        settle(simulation).await;
        settle(simulation).await;
        assert_eq!(simulation.log_start(0), 10);
        let lost = simulation.events(EventKind::RecordsLost).join("\n");
        assert!(
            lost.contains("1 record (2)") && lost.contains("up to 7 records (offsets 3-9)"),
            "{lost}"
        );
    });
}

#[test]
fn a_commit_beyond_the_end_is_not_read_when_the_log_grows() {
    play(12, async |simulation| {
        declare(simulation, TRIMMED_MONTH).await;
        simulation.kill();
        simulation.world().produce(0, 5, 0);
        simulation.start();
        settle(simulation).await;
        assert_trim(simulation, Reason::ReaderUnknown, "billing").await;
        assert_eq!(simulation.log_start(0), 0);
        declare(
            simulation,
            Spec {
                retention_days: 6,
                ..TRIMMED_MONTH
            },
        )
        .await;
        assert_ready(simulation, "ReaderUnknown");
        commit(simulation, "billing", 13);
        settle(simulation).await;
        assert_eq!(simulation.log_start(0), 6);
    });
}

#[test]
fn the_unread_records_of_a_topic_that_is_created_again_are_reported() {
    play(3, async |simulation| {
        simulation.world().replace_topic(ORDERS);
        settle(simulation).await;
        let lost = simulation.events(EventKind::RecordsLost);
        assert!(
            matches!(&lost[..], [only] if only.contains("up to 7 records that were unread by group billing")),
            "{lost:?}"
        );
        assert_eq!(
            metric(simulation, "reader_possibly_lost_records_total"),
            Some(7.0)
        );
    });
}

/// The ledger goes by the true time, so the jump is too short to make another record older than `olderThan`.
#[test]
fn a_doubt_about_the_clock_outlasts_a_restart() {
    play(6, async |simulation| {
        let spec = Spec {
            older_than_days: Some(2),
            ..TRIMMED_MONTH
        };
        declare(simulation, spec).await;
        simulation.world().set_clock_ahead(DAY_MS / 4);
        simulation.wait(20).await;
        simulation.restart();
        simulation.world().set_clock_ahead(DAY_MS / 4);
        commit(simulation, "billing", 10);
        settle(simulation).await;
        assert_trim(simulation, Reason::ClockInDoubt, "jumped ahead").await;
        assert_eq!(simulation.log_start(0), 6);

        simulation.manager().unwrap().storage.confirm_clock();
        settle(simulation).await;
        assert_eq!(simulation.log_start(0), 9);
    });
}

const LOWERED: Spec = Spec::days(3);

/// Declares a lowering that `slow` blocks.
async fn block(simulation: &mut Simulation) {
    commit(simulation, "slow", 2);
    declare(simulation, LOWERED).await;
    let verdict = observe(simulation).await.pending.unwrap().verdict;
    assert_eq!(verdict.reason, Reason::SlowReader);
}

#[test]
fn a_pending_change_waits_for_a_valid_topic() {
    play(10, async |simulation| {
        block(simulation).await;
        simulation.spoil(ORDERS);
        simulation.wait(1).await;
        commit(simulation, "slow", 10);
        settle(simulation).await;
        assert_eq!(simulation.events(EventKind::Resumed), [""; 0]);
        assert_eq!(simulation.retention_days(), Some(30));
        declare(simulation, LOWERED).await;
        assert_eq!(simulation.events(EventKind::Resumed).len(), 1);
        assert_eq!(simulation.retention_days(), Some(3));
    });
}
