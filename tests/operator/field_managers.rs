//! Others write the status of a Topic too: a restore, a person with `kubectl patch`, another controller.
use serde_json::{Value, json};

use crate::running::{Operator, TIMEOUT, apply, condition, events, kubectl, patch, pause, ready, topic};
use crate::stub::Stub;
use crate::support::kube::KubeApi;
use crate::support::wait::eventually;

const FAILED_WRITES: &str = "tidemark_operator_api_requests_total{request=\"status\",result=\"error\"}";

fn added_condition(kind: &str) -> Value {
    let value = json!({
        "type": kind, "status": "True", "reason": "Restored", "message": "",
        "lastTransitionTime": "2020-01-01T00:00:00Z",
    });
    json!({"op": "add", "path": "/status/conditions/-", "value": value})
}

pub fn what_another_manager_wrote_into_a_status_goes_when_it_no_longer_holds(kube: &KubeApi) {
    let stub = Stub::start();
    let mut operator = Operator::start(kube, &stub.control());
    apply(kube, "orders", "{config: {retention.ms: 7d}}");
    ready(kube, "orders", "True/Applied");
    operator.kill();
    let edits = json!([
        {"op": "add", "path": "/status/plan", "value": {"changesOmitted": 1}},
        added_condition("Paused"),
        added_condition("Stalled"),
        added_condition("example.com/BackedUp"),
    ]);
    kubectl(
        kube,
        [
            "patch",
            "topic",
            "orders",
            "--subresource=status",
            "--type=json",
            "-p",
            &edits.to_string(),
        ],
    )
    .run();
    pause(kube, "orders", true);
    patch(kube, "orders", r#"{"spec": {"config": {"retention.ms": "8d"}}}"#);
    operator.start_again();

    // What is all of the other manager survives an apply, and is removed after it.
    ready(kube, "orders", "False/Paused");
    eventually("the restored plan and condition to go", TIMEOUT, || {
        let found = topic(kube, "orders");
        let is_gone = condition(&found, "Stalled") == "absent" && found["status"]["plan"].is_null();
        is_gone.then_some(()).ok_or_else(|| found["status"].to_string())
    });

    // The operator has taken over reason and message of `Paused`. Without them the condition is invalid.
    let failed_writes = operator.metric(FAILED_WRITES);
    pause(kube, "orders", false);
    let resumed = ready(kube, "orders", "True/Applied");
    assert!(
        operator.metric(FAILED_WRITES) > failed_writes,
        "the first apply is rejected"
    );
    assert_eq!(condition(&resumed, "Paused"), "absent");
    assert_eq!(condition(&resumed, "example.com/BackedUp"), "True/Restored");
    // The edit was made during the pause, and by the owner of the Topic.
    assert!(!events(kube, "orders").contains(&"DriftRepaired".to_owned()));
}
