//! Holds while operators, Kafka, rights and credentials come and go.
use rustix::process::Signal;
use serde_json::{Value, json};

use super::{
    DAY, MONTH, PAUSE, annotated, answered, apply, behind, dry_run, events, passes, retaining, retention,
    stderr, until_cluster, until_held,
};
use crate::certificates::Certificates;
use crate::running::TIMEOUT;
use crate::support::operator::strimzi::Strimzi;
use crate::support::ports::free_port;
use crate::support::wait::until;

#[test]
#[ignore = "long: takes minutes"]
fn a_hold_outlives_operators_and_nothing_passes_unchecked() {
    let mut strimzi = Strimzi::start();
    let ports = [free_port(), free_port()];
    let mut first = strimzi.operator("first", ports[0], &[]);
    let mut second = strimzi.operator("second", ports[1], &[]);
    strimzi.route_to(ports[1]);
    until_cluster(&strimzi, "True/Healthy", "");
    for topic in ["orders", "clicks"] {
        behind(&strimzi, topic);
        passes(&strimzi, &retaining(topic, MONTH));
    }

    // The standby holds, and dies. Then the leader does.
    apply(&strimzi, &retaining("orders", DAY));
    until_held(&strimzi, "orders", Some("SlowReader"));
    second.kill();
    strimzi.route_to(ports[0]);
    assert!(
        dry_run(&strimzi, &retaining("clicks", DAY))
            .unwrap()
            .1
            .contains("held: ")
    );
    first.kill();
    let unanswered = strimzi
        .kubectl(&["apply", "--server-side", "-f", "-"])
        .output_with(retaining("clicks", DAY).to_string().as_bytes());
    assert!(
        stderr(&unanswered).contains("failed calling webhook"),
        "{unanswered:?}"
    );
    // Strimzi's own writes, and a sync that changes nothing, need no operator.
    strimzi.reconcile();
    strimzi
        .kubectl(&["apply", "--server-side", "-f", "-"])
        .run_with(retaining("orders", DAY).to_string().as_bytes());
    assert_eq!(strimzi.settings("orders"), Some(retention(MONTH)));
    first.start_again();

    a_missing_right_is_named(&strimzi);
    until_held(&strimzi, "orders", None);
    assert_eq!(events(&strimzi, "orders", "Resumed").len(), 1);

    // A broker that hangs. The API server would say "failed calling webhook" of a late answer.
    strimzi.kafka.process().signal(Signal::STOP);
    apply(&strimzi, &retaining("clicks", 2 * MONTH));
    until_held(&strimzi, "clicks", None);
    strimzi.kafka.process().signal(Signal::CONT);
    strimzi.reconcile();

    // One that is down, and comes back to a CA and a password that were both renewed meanwhile.
    strimzi.set_password("second password");
    strimzi.secret("tidemark", &json!({"password": "first password"}));
    let pem = |certificates: &Certificates| std::fs::read_to_string(certificates.file("ca.pem")).unwrap();
    let (old, new) = (pem(&strimzi.certificates), pem(&Certificates::new()));
    strimzi.secret("prod-cluster-ca-cert", &json!({"ca.crt": new}));
    strimzi.kafka.kill();
    apply(&strimzi, &retaining("clicks", 5 * DAY));
    until_held(&strimzi, "clicks", Some("ClusterUnreachable"));
    let denial = stderr(&answered(
        &strimzi,
        &["delete", "kafkatopic", "orders", "--wait=false"],
        &Value::Null,
        false,
    ));
    assert!(
        denial.contains("denied the request") && denial.contains("cannot be checked"),
        "{denial}"
    );
    assert!(
        denial.contains("tidemark.dev/accept-loss: \"deletion\""),
        "{denial}"
    );
    // That way out needs no broker, and neither does a KafkaTopic that Strimzi never applied.
    let waived = annotated(retaining("orders", DAY), "tidemark.dev/accept-loss", "deletion");
    for (name, manifest) in [
        ("orders", waived),
        ("new", annotated(retaining("new", DAY), PAUSE, "true")),
    ] {
        apply(&strimzi, &manifest);
        let deleted = answered(
            &strimzi,
            &["delete", "kafkatopic", name, "--dry-run=server"],
            &Value::Null,
            false,
        );
        assert!(deleted.status.success(), "{deleted:?}");
    }
    strimzi.kafka.start_again();
    until_cluster(&strimzi, "", "certificate");
    strimzi.secret(
        "prod-cluster-ca-cert",
        &json!({"ca.crt": new, "ca-2026-01-01T00-00-00Z.crt": old}),
    );
    until_cluster(&strimzi, "False/NotAuthorized", "");
    strimzi.secret("tidemark", &json!({"password": "second password"}));
    until_held(&strimzi, "clicks", None);

    a_large_review_is_answered(&strimzi);
    until("holds to be counted", TIMEOUT, || {
        first.metric(r#"tidemark_operator_admission_reviews_total{result="held"}"#) > 0.0
    });
    first.stop();
}

/// The reader of `orders` catches up meanwhile.
fn a_missing_right_is_named(strimzi: &Strimzi) {
    let set = |rule: usize, verbs: &[&str]| {
        let patch =
            json!([{"op": "replace", "path": format!("/rules/{rule}/verbs"), "value": verbs}]).to_string();
        strimzi
            .kubectl(&[
                "patch",
                "role",
                "tidemark-tidemark-strimzi",
                "--type=json",
                "-p",
                &patch,
            ])
            .run();
    };
    set(2, &["watch"]);
    until_cluster(
        strimzi,
        "False/NotAuthorized",
        "may not get Kafka prod in namespace kafka",
    );
    set(0, &["list"]);
    set(2, &["get"]);
    strimzi.commit("billing", "orders", 10);
    until_cluster(
        strimzi,
        "False/NotAuthorized",
        "without the right to patch the KafkaTopics in kafka",
    );
    set(0, &["list", "patch"]);
}

fn a_large_review_is_answered(strimzi: &Strimzi) {
    let mut large = retaining("clicks", DAY);
    large["spec"]["config"]["leader.replication.throttled.replicas"] = json!("0:1,".repeat(300_000) + "0:1");
    match dry_run(strimzi, &large) {
        Ok((_, warnings)) => assert!(warnings.contains("held: "), "{warnings}"),
        Err(denial) => assert!(denial.contains("denied the request"), "{denial}"),
    }
}
