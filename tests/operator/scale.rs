//! Hundreds of Topics in the normal run; thousands in `cargo bench --bench operator`.
use std::time::Duration;

use crate::fleet::Fleet;
use crate::running::{Operator, apply, ready};
use crate::support::kube::KubeApi;
use crate::support::temp::TempDir;
use crate::support::tidemark::Tidemark;

/// The operator serves fifty settled Topics.
#[test]
fn a_settled_operator_does_not_wake_itself() {
    let mut fleet = Fleet::start();
    fleet.grow_to(50, Duration::ZERO);
    fleet.wakes_only_when_notified();
    fleet.hang_is_reported_after();
}

#[test]
fn a_topic_costs_at_most_three_requests_and_nothing_when_settled() {
    // More than one page of a list.
    let mut fleet = Fleet::start();
    let figures = fleet.grow_to(600, Duration::ZERO);
    println!("{figures}");
    assert!(figures.requests_per_topic <= 3.0, "{figures}");
    assert_eq!(figures.pages, 2);
    fleet.writes_a_condition_and_not_every_figure();
}

/// Each of them changes what all topics can take of the engine's volume.
pub fn new_topics_cause_no_write_for_the_others(kube: &KubeApi) {
    let home = TempDir::new("capacity");
    let engine = Tidemark::engine(home.path(), &[]);
    let operator = Operator::start(kube, engine.control());
    let create = |name: &str| {
        apply(kube, name, "{config: {retention.bytes: 2Mi, segment.bytes: 1Mi}}");
        ready(kube, name, "True/Applied");
    };
    let status_writes =
        || operator.metric(r#"tidemark_operator_api_requests_total{request="status",result="ok"}"#);
    let names = ["a", "b", "c", "d", "e", "f", "g", "h"];
    names.into_iter().for_each(create);
    operator.settles(kube);
    assert_eq!(status_writes(), 8.0);
}
