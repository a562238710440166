//! Groups that the cluster forgets although they will read on.
use tidemark_simulation::Spec;

use crate::ten_days::{assert_ready, declare, play};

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
