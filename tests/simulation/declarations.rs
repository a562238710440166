//! An action goes by the declaration and the rules as they are now.
use std::time::Duration;

use tidemark_simulation::cluster::ORDERS;
use tidemark_simulation::{Moment, Rule, Simulation, Spec};

use crate::common::{TRIMMED, UNTRIMMED, commit, play};

/// The records of a scene are 20 days old.
const KEEPS_ALL: Rule = Rule {
    topic: None,
    min_age_days: Some(25),
    required: None,
};

fn reason(simulation: &Simulation) -> String {
    simulation.condition("Ready").unwrap().0
}

#[test]
fn a_min_age_that_was_never_applied_holds_a_deletion() {
    play(UNTRIMMED, async |simulation| {
        commit(simulation, "billing", 10);
        // Its trim makes it invalid.
        simulation.declare(Spec {
            min_age_days: Some(25),
            ..TRIMMED
        });
        simulation.wait(20).await;
        assert_eq!(reason(simulation), "Invalid");
        simulation.delete(ORDERS);
        simulation.wait(200).await;
        assert_eq!(simulation.retention_days(), Some(50));
        assert_eq!(reason(simulation), "BelowMinAge");
    });
}

#[test]
fn a_rule_that_comes_during_a_delay_holds_the_deletion_while_it_exists() {
    let delayed = Spec {
        deletion_delay_s: Some(100),
        ..UNTRIMMED
    };
    play(delayed, async |simulation| {
        commit(simulation, "billing", 10);
        simulation.delete(ORDERS);
        simulation.wait(20).await;
        simulation.set_rule(Some(KEEPS_ALL));
        simulation.wait(300).await;
        assert_eq!(simulation.retention_days(), Some(50));
        simulation.set_rule(None);
        simulation.wait(200).await;
        assert_eq!(simulation.retention_days(), None);
    });
}

#[test]
fn an_edit_that_a_rule_has_made_invalid_is_no_drift_when_the_rule_goes() {
    play(Spec::days(400), async |simulation| {
        commit(simulation, "billing", 10);
        simulation.set_rule(Some(KEEPS_ALL));
        // It has a warning, so it would not set back a raise by another client.
        simulation.declare(Spec::days(30).trimmed_after(5));
        simulation.wait(20).await;
        assert_eq!(reason(simulation), "Invalid");
        simulation.set_rule(None);
        simulation.wait(30).await;
        assert_eq!(simulation.retention_days(), Some(30), "{}", simulation.trace());
    });
}

#[test]
fn a_shorter_min_age_shows_in_the_status() {
    let kept = Spec {
        min_age_days: Some(25),
        ..UNTRIMMED
    };
    play(kept, async |simulation| {
        commit(simulation, "billing", 10);
        simulation.declare(Spec::days(10));
        simulation.wait(60).await;
        let (_, message) = simulation.condition("RetentionApplied").unwrap();
        assert!(message.contains("minAge 25d is removed"), "{message}");
        assert_eq!(simulation.retention_days(), Some(10));
    });
}

#[test]
fn a_former_table_gets_no_limit_in_the_edit_that_removes_delete() {
    let table = Spec {
        cleanup_policy: Some("compact"),
        ..Spec::days(10)
    };
    play(table, async |simulation| {
        commit(simulation, "billing", 10);
        simulation.declare(Spec::days(-1));
        simulation.wait(20).await;
        simulation.declare(table);
        simulation.wait(20).await;
        assert_eq!(simulation.condition("Ready").unwrap().0, "CompactedData");
    });
}

#[test]
fn a_former_table_stays_one_when_the_brokers_briefly_list_no_topic() {
    let table = Spec {
        cleanup_policy: Some("compact"),
        ..Spec::days(10)
    };
    play(table, async |simulation| {
        for requests in 1..=80 {
            simulation.declare(Spec {
                headroom_s: Some(requests),
                ..Spec::days(-1)
            });
            simulation
                .until(Moment::Requests(requests as u64), Duration::from_secs(1))
                .await;
            simulation.world().cluster.start_empty(300);
            simulation.wait(20).await;
            let stored = simulation.world().stored[ORDERS].clone().unwrap();
            assert!(stored.remembered.was_compacted, "after {requests} requests");
        }
    });
}
