//! The end of a random history has to leave Tidemark a chance to apply what is declared.
use std::collections::BTreeSet;

use tidemark_kafka::POLL_INTERVAL;
use tidemark_simulation::Spec;
use tidemark_simulation::history::{Step, settle};

use crate::common::{UNTRIMMED, after_requests, commit, play};

/// A poll reads groups before logs. Records that came between the two in every poll would always look unread.
#[test]
fn the_last_records_of_a_history_do_not_keep_step_with_the_polls() {
    let compacted = Spec {
        cleanup_policy: Some("compact,delete"),
        ..UNTRIMMED
    };
    play(UNTRIMMED, async |simulation| {
        simulation.world().outdated_group = Some("billing");
        simulation.world().cluster.elect_leader(0.into());
        commit(simulation, "audit", 4);
        after_requests(simulation, 7).await;
        settle(simulation, compacted, &[Step::OutdateEpochs]).await;

        let world = simulation.world();
        let last = &world.cluster.log(0.into()).records[10..];
        let interval_ms = POLL_INTERVAL.as_millis() as i64;
        let phases = BTreeSet::from_iter(last.iter().map(|record| record.appended_ms % interval_ms));
        assert!(phases.len() > 1, "{last:?}");
    });
}
