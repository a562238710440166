//! From the release before to this one and back, by the page on upgrades.
use std::path::Path;
use std::time::Duration;

use serde_json::json;

use super::{DAY, MONTH, apply as apply_kafka_topic, behind, retaining, retention, until_held};
use crate::running::{NAMESPACE, Operator, TIMEOUT, apply, kubectl, ready};
use crate::support::documentation::{command, script};
use crate::support::operator::strimzi::Strimzi;
use crate::support::ports::free_port;
use crate::support::process::Start;
use crate::support::releases::build_last_release;
use crate::support::temp::TempDir;
use crate::support::tidemark::{Tidemark, binary};
use crate::support::wait::until;

/// The manifests in Git.
fn apply_manifests(strimzi: &Strimzi, blocked_retention: &str) {
    let on_kafka = |fields: &str| format!("{{clusterRef: {{name: prod}}, {fields}}}");
    let kube = &strimzi.kube;
    apply(
        kube,
        "blocked",
        &on_kafka(&format!("config: {{retention.ms: {blocked_retention}}}")),
    );
    apply(
        kube,
        "trimmed",
        &on_kafka("config: {retention.ms: 30d}, trim: {olderThan: 1d}, readers: {headroom: 1s}"),
    );
    apply(
        kube,
        "young",
        &format!("{{config: {{retention.ms: {blocked_retention}}}, minAge: 20d}}"),
    );
}

#[track_caller]
fn nothing_is_lost(strimzi: &Strimzi, engine: &Tidemark) {
    ready(&strimzi.kube, "trimmed", "True/Applied");
    for (topic, start) in [("blocked", 0), ("held", 0), ("delayed", 0), ("trimmed", 3)] {
        assert_eq!(
            (strimzi.log_start(topic), strimzi.settings(topic)),
            (start, Some(retention(MONTH))),
            "{topic}"
        );
    }
    let young = engine.get("/v1/topics/young");
    assert_eq!(
        young["inForce"]["config"]["retention.ms"]["value"],
        MONTH.to_string()
    );
    assert_eq!(young["readersPolicy"]["minAgeMs"], 20 * DAY);
    let pending = "jsonpath={.status.pendingDeletions.delayed.owner}";
    assert_eq!(
        kubectl(&strimzi.kube, ["get", "kafkacluster", "prod", "-o", pending]).run(),
        "tidemark/delayed"
    );
}

#[test]
#[ignore = "long: it builds the release before"]
fn there_and_back_with_helm_loses_nothing() {
    let before = build_last_release(env!("CARGO_TARGET_TMPDIR").as_ref());
    let (strimzi, home, port) = (Strimzi::start(), TempDir::new("rollback"), free_port());
    let kube = &strimzi.kube;
    // No pod runs here, so Helm has nothing to wait for; the test replaces the processes.
    let upgrade = command("--reset-then-reuse-values --wait").replace(" --wait", "");
    let start = |program: &Path| {
        let engine = Tidemark::engine_by(Start::new("tidemark", program).arg("engine"), home.path(), &[]);
        let flags = [
            "--admission-secret=tidemark-generated",
            "--admission",
            &format!("0.0.0.0:{port}"),
        ];
        (
            Operator::start_program(program, kube, engine.control(), &flags),
            engine,
        )
    };
    strimzi.shell(&upgrade).directory(&before).run();
    strimzi.route_to(port);
    kubectl(
        kube,
        [
            "patch",
            "kafkacluster",
            "prod",
            "--type=merge",
            "-p",
            &json!({"spec": {"mode": "Manage"}}).to_string(),
        ],
    )
    .run();
    let (mut operator, mut engine) = start(&before.join("bin/tidemark"));
    for topic in ["blocked", "held", "delayed", "trimmed"] {
        behind(&strimzi, topic);
    }
    apply_manifests(&strimzi, "30d");
    apply(
        kube,
        "delayed",
        "{clusterRef: {name: prod}, deletionPolicy: Delete, deletionDelay: 1d}",
    );
    for name in ["delayed", "young", "blocked"] {
        ready(kube, name, "True/Applied");
    }
    kubectl(kube, ["delete", "topic", "delayed"]).run();
    apply_kafka_topic(&strimzi, &retaining("held", MONTH));
    strimzi.reconcile();
    apply_kafka_topic(&strimzi, &retaining("held", DAY));
    apply_manifests(&strimzi, "1d");
    until("the trim", TIMEOUT + Duration::from_secs(60), || {
        strimzi.log_start("trimmed") == 3
    });
    let all_is_blocked = || {
        ready(kube, "blocked", "False/SlowReader");
        until("the block of the engine", TIMEOUT, || {
            ["BelowMinAge", "Invalid"].iter().any(|reason| {
                crate::running::topic(kube, "young")["status"]
                    .to_string()
                    .contains(reason)
            })
        });
        until_held(&strimzi, "held", Some("SlowReader"));
        strimzi.reconcile();
    };
    all_is_blocked();

    strimzi.shell(&upgrade).run();
    operator.stop();
    engine.stop();
    let (mut operator, mut engine) = start(Path::new(binary()));
    all_is_blocked();
    nothing_is_lost(&strimzi, &engine);

    std::os::unix::fs::symlink(binary(), kube.home().join("kubectl-tidemark")).unwrap();
    let listed = strimzi.shell(&script("@.spec.partitionConfig")).run();
    assert!(
        ["SlowReader", "held", "young"]
            .iter()
            .all(|word| listed.contains(word)),
        "{listed}"
    );
    apply_manifests(&strimzi, "30d");
    apply_kafka_topic(&strimzi, &retaining("held", MONTH));
    ready(kube, "blocked", "True/Applied");
    strimzi
        .shell(&script("helm rollback").replace(" --wait", ""))
        .run();
    operator.stop();
    engine.stop();
    let (_operator, engine) = start(&before.join("bin/tidemark"));
    apply_manifests(&strimzi, "30d");
    nothing_is_lost(&strimzi, &engine);
    apply_kafka_topic(&strimzi, &retaining("held", DAY));
    apply_manifests(&strimzi, "1d");
    all_is_blocked();
    nothing_is_lost(&strimzi, &engine);
    assert!(
        strimzi
            .shell(&format!("helm -n {NAMESPACE} history tidemark"))
            .run()
            .contains("Rollback to 2")
    );
}
