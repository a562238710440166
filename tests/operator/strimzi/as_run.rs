//! Strimzi as it is run: duplicates, partitions that others add, manifests with a pause of their own, and KafkaTopics
//! in another namespace than their Kafka.
use serde_json::{Value, json};

use super::{
    DAY, HELD, MONTH, PAUSE, annotated, answered, apply, behind, dry_run, events, gitops, passes,
    patch_cluster, retaining, retention, stderr, tenants, until_cluster, until_held,
};
use crate::running::TIMEOUT;
use crate::support::operator::strimzi::Strimzi;
use crate::support::ports::free_port;
use crate::support::wait::eventually;

#[test]
#[ignore = "long: takes minutes"]
fn the_guard_holds_among_tenants_and_says_what_it_guards() {
    let strimzi = &Strimzi::start();
    tenants::prepare(strimzi);
    let port = free_port();
    let operator = strimzi.operator("operator", port, &["--namespace=shop"]);
    strimzi.route_to(port);
    until_cluster(strimzi, "True/Healthy", "guards 0 KafkaTopics in kafka");
    behind(strimzi, "orders");
    passes(strimzi, &retaining("orders", MONTH));
    strimzi.reconcile();
    until_cluster(strimzi, "True/Healthy", "guards 1 KafkaTopic in kafka");

    let typo = [
        "annotate",
        "kafkatopic",
        "orders",
        "tidemark.dev/reader=required: [audit]",
    ];
    let denial = stderr(&answered(strimzi, &typo, &Value::Null, true));
    assert!(denial.contains("did you mean tidemark.dev/readers?"), "{denial}");

    a_raise_with_too_few_partitions_is_not_held(strimzi);
    a_duplicate_is_checked_when_it_takes_over(strimzi);
    gitops::a_renamed_kafka_topic_keeps_its_topic(strimzi);
    a_hold_ends_with_its_reason(strimzi);
    tenants::try_each_line(strimzi);
    the_namespace_is_that_of_the_topic_operator(strimzi);
    gitops::a_pruned_guard_ends_no_hold_and_a_restored_one_catches_up(strimzi);
    gitops::nothing_is_stuck_without_the_operator(strimzi, operator);
}

fn a_raise_with_too_few_partitions_is_not_held(strimzi: &Strimzi) {
    strimzi
        .kafka
        .topics(["--alter", "--topic", "orders", "--partitions", "2"]);
    let raised = retaining("orders", 2 * MONTH);
    let warnings = eventually("the partition to be seen", TIMEOUT, || {
        let (_, warnings) = dry_run(strimzi, &raised).unwrap();
        if warnings.contains("partitions cannot be removed") {
            Ok(warnings)
        } else {
            Err(warnings)
        }
    });
    assert!(!warnings.contains("held"), "{warnings}");
    passes(strimzi, &raised);
    strimzi.reconcile();
    assert_eq!(strimzi.settings("orders"), Some(retention(2 * MONTH)));
    let (stored, _) = dry_run(strimzi, &retaining("orders", DAY)).unwrap();
    assert_eq!(stored["metadata"]["annotations"][HELD], "SlowReader");
}

fn a_duplicate_is_checked_when_it_takes_over(strimzi: &Strimzi) {
    behind(strimzi, "clicks");
    strimzi.commit("billing", "clicks", 10);
    passes(strimzi, &retaining("clicks", MONTH));
    strimzi.reconcile();
    let mut duplicate = retaining("clicks-new", DAY);
    duplicate["spec"]["topicName"] = json!("clicks");
    apply(strimzi, &duplicate);
    until_held(strimzi, "clicks-new", Some("Conflict"));

    // It was safe when it was admitted.
    strimzi.commit("billing", "clicks", 3);
    // Strimzi deletes the topic of a duplicate that it sees terminating.
    for (cascade, is_admitted) in [("background", true), ("foreground", false), ("orphan", false)] {
        let cascade = format!("--cascade={cascade}");
        let delete = ["delete", "kafkatopic", "clicks-new", "--dry-run=server", &cascade];
        let deleted = answered(strimzi, &delete, &Value::Null, true);
        assert_eq!(deleted.status.success(), is_admitted, "{deleted:?}");
        assert_eq!(
            stderr(&deleted).contains("KafkaTopic clicks declares"),
            !is_admitted,
            "{deleted:?}"
        );
    }
    apply(
        strimzi,
        &annotated(retaining("clicks", MONTH), "strimzi.io/managed", "false"),
    );
    until_held(strimzi, "clicks-new", Some("SlowReader"));
    strimzi.reconcile();
    assert_eq!(strimzi.settings("clicks"), Some(retention(MONTH)));
    strimzi.commit("billing", "clicks", 10);
    until_held(strimzi, "clicks-new", None);
    strimzi.reconcile();
    assert_eq!(strimzi.settings("clicks"), Some(retention(DAY)));
}

fn a_hold_ends_with_its_reason(strimzi: &Strimzi) {
    behind(strimzi, "views");
    let lowered = annotated(retaining("views", DAY), PAUSE, "false");
    apply(strimzi, &lowered);
    until_held(strimzi, "views", Some("SlowReader"));
    // It is too late to deny it, and its reason is still renewed.
    patch_cluster(strimzi, &json!({"strimzi": {"effect": "Deny"}}));
    strimzi.commit("billing", "views", 99);
    until_held(strimzi, "views", Some("ReaderUnknown"));
    patch_cluster(strimzi, &json!({"strimzi": {"effect": "Warn"}}));
    let released = until_held(strimzi, "views", None);
    assert_eq!(released["metadata"]["annotations"][PAUSE], "false");
    assert!(released["metadata"]["annotations"]["tidemark.dev/verdict"].is_null());
    assert!(events(strimzi, "views", "Released")[0].contains("is Warn"));
    apply(strimzi, &annotated(retaining("views", MONTH), PAUSE, "false"));
    patch_cluster(strimzi, &json!({"strimzi": {"effect": "Hold"}}));
}

fn the_namespace_is_that_of_the_topic_operator(strimzi: &Strimzi) {
    let watch = |namespace: &str| {
        let patch = json!({"spec": {"entityOperator": {"topicOperator": {"watchedNamespace": namespace}}}});
        strimzi
            .kubectl(&["patch", "kafka", "prod", "--type=merge", "-p", &patch.to_string()])
            .run();
    };
    strimzi.kubectl(&["create", "namespace", "topics"]).run();
    let mut manifest = retaining("orders", 2 * MONTH);
    manifest["metadata"]["namespace"] = json!("topics");
    strimzi.kube.apply(&manifest.to_string());
    watch("topics");
    until_cluster(strimzi, "False/NotAuthorized", "strimzi.topicNamespace=topics");

    let rights = "kubectl -n topics apply -f deploy/strimzi/rights.yaml";
    strimzi.shell(rights).run();
    until_cluster(
        strimzi,
        "False/NotGuarded",
        "does not ask the webhook about KafkaTopics in topics",
    );

    let selector = json!([{"op": "add", "path": "/webhooks/0/namespaceSelector/matchExpressions/0/values/-", "value": "topics"}]);
    let configuration = "mutatingwebhookconfiguration/tidemark-tidemark-admission";
    strimzi
        .kubectl(&["patch", configuration, "--type=json", "-p", &selector.to_string()])
        .run();
    until_cluster(strimzi, "True/Healthy", "guards 1 KafkaTopic in topics");
    let delete = [
        "-n",
        "topics",
        "delete",
        "kafkatopic",
        "orders",
        "--dry-run=server",
    ];
    let denial = stderr(&answered(strimzi, &delete, &Value::Null, true));
    assert!(denial.contains("group billing"), "{denial}");

    watch("kafka");
    until_cluster(strimzi, "True/Healthy", "KafkaTopics in kafka");
    // The tenant's Topic of `orders` stayed in conflict while the KafkaTopics could not be listed.
    assert_eq!(strimzi.settings("orders"), Some(retention(2 * MONTH)));
}
