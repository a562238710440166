//! Groups that the cluster forgets although they will read on.
use tidemark_simulation::Spec;

use crate::ten_days::{assert_ready, commit, declare, play, settle};

const LOWERED: Spec = Spec::days(3);

#[test]
fn a_service_that_crashes_before_its_first_commit_counts_and_a_throw_away_group_does_not() {
    for (group, reason) in [("shipping", "SlowReader"), ("console-consumer-1", "Applied")] {
        play(10, async |simulation| {
            simulation.world().cluster.tailed_by = Some(group);
            simulation.wait(11).await;
            simulation.world().end_tail();
            simulation.restart();
            simulation.declare(LOWERED);
            simulation.wait(15).await;
            assert_ready(simulation, reason);
        });
    }
}

/// The last offset of a log looks like a marker if it is deleted while no Tidemark runs.
#[test]
fn a_group_that_expires_at_a_deleted_marker_counts_and_one_that_has_lost_all_its_records_does_not() {
    for (position, reason) in [(9, "SlowReader"), (8, "Applied")] {
        play(10, async |simulation| {
            commit(simulation, "export", position);
            settle(simulation).await;
            simulation.kill();
            simulation.world().purge(0, 10);
            simulation.start();
            settle(simulation).await;
            simulation.world().remove_groups(&["export".into()], true);
            settle(simulation).await;
            simulation.world().produce(0, 6, 5);
            commit(simulation, "billing", 16);
            declare(simulation, LOWERED).await;
            assert_ready(simulation, reason);
        });
    }
}
