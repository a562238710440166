//! Compaction begins or ends while another client edits the same topic.
use std::time::Duration;

use tidemark_core::contract::EventKind;
use tidemark_simulation::cluster::ORDERS;
use tidemark_simulation::log::{DAY_MS, DELETE_RETENTION_MS, MIN_COMPACTION_LAG_MS, RETENTION_BYTES};
use tidemark_simulation::{Fault, Moment, Simulation, Spec};

use crate::common::{UNTRIMMED, after_requests, commit, play, spoil_next_write};
use crate::ten_days::{HOUR_MS, assert_ready, skip};

const UNLIMITED: Spec = Spec::days(-1);
/// The cleaner may remove every record of a scene.
const TABLE: Spec = Spec {
    cleanup_policy: Some("compact"),
    min_compaction_lag_days: Some(10),
    ..UNLIMITED
};

fn compacts(simulation: &Simulation) -> bool {
    simulation.world().cluster.image.limits(ORDERS).unwrap().compacts
}

/// Another client makes one of the three edits that lead to [`TABLE`].
fn repeat_one_edit(simulation: &Simulation) {
    simulation.world().set(ORDERS, MIN_COMPACTION_LAG_MS, 10 * DAY_MS);
}

#[track_caller]
fn assert_rolled_back(simulation: &Simulation) {
    let rollbacks = simulation.events(EventKind::RolledBack);
    assert_eq!(rollbacks.len(), 1, "{}", simulation.trace());
}

/// If the change counted as applied, the repair of drift would turn compaction on without a check.
#[test]
fn a_late_change_does_not_count_as_applied_if_another_client_repeats_a_part() {
    play(UNTRIMMED, async |simulation| {
        commit(simulation, "billing", 10);
        simulation.declare(TABLE);
        spoil_next_write(simulation, Fault::Late(Duration::from_secs(65))).await;
        repeat_one_edit(simulation);
        simulation.wait(100).await;
        assert_rolled_back(simulation);
        assert_ready(simulation, "Applied");
    });
}

#[test]
fn an_interrupted_rollback_goes_on_if_another_client_repeats_a_part_of_the_change() {
    play(UNTRIMMED, async |simulation| {
        commit(simulation, "billing", 10);
        simulation.declare(TABLE);
        simulation.until(Moment::Write, Duration::from_secs(60)).await;
        // A reset causes a rollback, and Tidemark dies before it learns the result.
        commit(simulation, "billing", 4);
        spoil_next_write(simulation, Fault::ResponseLost).await;
        simulation.kill();
        assert!(!compacts(simulation));

        repeat_one_edit(simulation);
        commit(simulation, "billing", 10);
        simulation.start();
        simulation.wait(60).await;
        assert_rolled_back(simulation);
        assert_ready(simulation, "Applied");
    });
}

#[test]
fn compaction_that_is_rolled_back_after_the_edit_of_another_client_leaves_no_table() {
    play(UNLIMITED, async |simulation| {
        commit(simulation, "billing", 10);
        simulation.declare(TABLE);
        simulation.until(Moment::Write, Duration::from_secs(60)).await;
        after_requests(simulation, 1).await;
        simulation.kill();
        assert!(compacts(simulation));

        simulation.world().set(ORDERS, DELETE_RETENTION_MS, 0);
        commit(simulation, "billing", 4);
        simulation.wait(20).await;
        simulation.start();
        simulation.wait(20).await;
        assert_rolled_back(simulation);

        // A table would get its first limit only with `onLoss: Allow`.
        simulation.declare(UNTRIMMED);
        simulation.wait(20).await;
        assert_eq!(simulation.retention_days(), Some(50));
    });
}

/// Tidemark cannot know that its own request has ended compaction, so the ledger allows this ("Restored policy").
#[test]
fn compaction_is_restored_if_another_client_limits_a_table_after_a_lost_response() {
    let compacted = Spec {
        cleanup_policy: Some("compact"),
        ..UNTRIMMED
    };
    play(compacted, async |simulation| {
        simulation.declare(UNLIMITED);
        spoil_next_write(simulation, Fault::ResponseLost).await;
        simulation.wait(24).await;
        assert!(!compacts(simulation));
        simulation.world().alter(ORDERS, 70);
        simulation.wait(60).await;
        let report = simulation.events(EventKind::LoweredBehindReader).concat();
        assert!(report.contains("were restored"), "{}", simulation.trace());
        assert_ready(simulation, "Applied");
    });
}

/// As a mere raise, the end of compaction would leave no trace of the table, and trim would delete its latest values.
#[test]
fn compaction_does_not_end_during_a_conflict() {
    let table = Spec {
        delete_retention_days: Some(1),
        ..TABLE
    };
    play(table, async |simulation| {
        commit(simulation, "billing", 10);
        for _ in 0..3 {
            simulation.world().set(ORDERS, DELETE_RETENTION_MS, 1);
            simulation.wait(20).await;
        }
        simulation.declare(UNLIMITED.trimmed_after(5));
        simulation.wait(30).await;
        assert_ready(simulation, "Conflict");

        skip(simulation, HOUR_MS).await;
        assert_eq!(simulation.log_start(0), 0, "{}", simulation.trace());
        assert_ready(simulation, "CompactedData");
        assert!(compacts(simulation));
    });
}

/// 1. A table gets an empty `cleanup.policy`, under which no limit has an effect.
/// 2. Tidemark finds that `compact,delete` gives it no limit.
/// 3. Another client sets `retention.ms`.
/// 4. Tidemark sets the policy, and then takes the limit back.
#[test]
fn a_limit_that_another_client_sets_during_a_change_of_a_former_table_does_not_stay() {
    let under = |cleanup_policy| Spec {
        cleanup_policy: Some(cleanup_policy),
        min_compaction_lag_days: Some(30),
        ..UNLIMITED
    };
    for requests in 1..100 {
        play(under("compact"), async |simulation| {
            simulation.declare(under(""));
            simulation.wait(20).await;
            simulation.declare(under("compact,delete"));
            after_requests(simulation, requests).await;
            simulation.world().alter(ORDERS, 70);
            simulation.wait(40).await;
            let limits = simulation.world().cluster.image.limits(ORDERS).unwrap();
            assert!(!limits.is_limited(), "{}", simulation.trace());
        });
    }
}

/// 1. A table has a size limit without effect, for which the check will block the policy `delete`.
/// 2. Another client removes the limit, so the check allows the policy.
/// 3. Tidemark has to remember the table all the same, or trim would delete its latest values.
#[test]
fn a_table_is_remembered_if_another_client_removes_its_limit_while_compaction_ends() {
    for requests in 1..100 {
        play(TABLE, async |simulation| {
            commit(simulation, "billing", 10);
            simulation.world().set(ORDERS, RETENTION_BYTES, 1 << 21);
            simulation.wait(20).await;
            simulation.declare(UNLIMITED);
            after_requests(simulation, requests).await;
            simulation.world().set(ORDERS, RETENTION_BYTES, -1);
            simulation.wait(120).await;
            // The edit only delays the change.
            assert!(!compacts(simulation), "{}", simulation.trace());
            assert_ready(simulation, "Applied");

            simulation.declare(UNLIMITED.trimmed_after(5));
            simulation.wait(60).await;
            assert_eq!(simulation.log_start(0), 0, "{}", simulation.trace());
            assert_ready(simulation, "CompactedData");
        });
    }
}
