//! Others write the status of a Topic too: a restore, a person with `kubectl patch`, another controller.
use serde_json::json;

use crate::running::{
    Operator, TIMEOUT, apply, condition, event, events, install, kubectl, patch, pause, ready, topic,
};
use crate::stub::Stub;
use crate::support::kube::KubeApi;
use crate::support::wait::eventually;

#[test]
fn what_another_manager_wrote_into_a_status_goes_when_it_no_longer_holds() {
    let kube = KubeApi::start();
    install(&kube);
    let stub = Stub::start();
    let mut operator = Operator::start(&kube, &stub.control());
    apply(&kube, "orders", "{config: {retention.ms: 7d}}");
    ready(&kube, "orders", "True/Applied");
    pause(&kube, "orders", true);
    patch(&kube, "orders", r#"{"spec": {"config": {"retention.ms": "8d"}}}"#);
    let paused = ready(&kube, "orders", "False/Paused");
    operator.kill();

    let conditions = paused["status"]["conditions"].as_array().unwrap();
    let index = conditions.iter().position(|one| one["type"] == "Paused").unwrap();
    let added = |kind: &str| {
        let value = json!({
            "type": kind, "status": "True", "reason": "Restored", "message": "",
            "lastTransitionTime": "2020-01-01T00:00:00Z",
        });
        json!({"op": "add", "path": "/status/conditions/-", "value": value})
    };
    let edits = json!([
        // Without our part of it, this condition lacks required fields.
        {"op": "replace", "path": format!("/status/conditions/{index}/message"), "value": "until Monday"},
        {"op": "add", "path": "/status/plan", "value": {"changesOmitted": 1}},
        added("Stalled"),
        added("example.com/BackedUp"),
    ])
    .to_string();
    kubectl(
        &kube,
        [
            "patch",
            "topic",
            "orders",
            "--subresource=status",
            "--type=json",
            "-p",
            &edits,
        ],
    )
    .run();
    pause(&kube, "orders", false);
    operator.start_again();

    let resumed = ready(&kube, "orders", "True/Applied");
    assert_eq!(condition(&resumed, "Paused"), "absent");
    assert_eq!(condition(&resumed, "Stalled"), "absent");
    assert_eq!(condition(&resumed, "example.com/BackedUp"), "True/Restored");
    assert!(resumed["status"]["plan"].is_null(), "{resumed}");
    // The edit was made during the pause, and by the owner of the Topic.
    event(&kube, "orders", "Applied");
    assert!(!events(&kube, "orders").contains(&"DriftRepaired".to_owned()));

    // What is all of another manager makes no apply invalid, and goes as well.
    let edits = json!([added("Stalled")]).to_string();
    kubectl(
        &kube,
        [
            "patch",
            "topic",
            "orders",
            "--subresource=status",
            "--type=json",
            "-p",
            &edits,
        ],
    )
    .run();
    patch(&kube, "orders", r#"{"spec": {"config": {"retention.ms": "9d"}}}"#);
    eventually("the condition to go", TIMEOUT, || {
        match condition(&topic(&kube, "orders"), "Stalled") {
            found if found == "absent" => Ok(()),
            found => Err(found),
        }
    });
}
