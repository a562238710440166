//! The requests of Argo CD and Flux when they delete an application, prune and restore, in their order.
use serde_json::{Value, json};

use super::{
    DAY, HELD, MONTH, PAUSE, annotated, answered, apply, behind, events, passes, retaining, retention,
    stderr, until_cluster, until_held,
};
use crate::running::{self, NAMESPACE, Operator, TIMEOUT, kubectl};
use crate::support::documentation::command;
use crate::support::operator::strimzi::Strimzi;
use crate::support::peers;
use crate::support::process::{ProcessGuard, Start};
use crate::support::tidemark::tidemark;
use crate::support::wait::{eventually, until};

const GUARD: &str = "tidemark.dev/guard";

/// The KafkaCluster; null if it is gone.
fn cluster(strimzi: &Strimzi) -> Value {
    let get = ["get", "kafkacluster", "prod", "-o", "json", "--ignore-not-found"];
    serde_json::from_str(&kubectl(&strimzi.kube, get).run()).unwrap_or_default()
}

fn until_finalizers(strimzi: &Strimzi, expected: &Value) {
    eventually("the finalizers of the KafkaCluster", TIMEOUT, || {
        let found = cluster(strimzi)["metadata"]["finalizers"].clone();
        (found == *expected).then_some(()).ok_or(found)
    });
}

/// The message of `Ready`.
fn message(object: &Value) -> String {
    let mut conditions = object["status"]["conditions"].as_array().into_iter().flatten();
    let ready = conditions.find(|condition| condition["type"] == "Ready");
    ready
        .and_then(|ready| ready["message"].as_str())
        .unwrap_or_default()
        .to_owned()
}

/// The command that a message prints.
fn printed_command(message: &str) -> &str {
    &message[message.find("kubectl ").unwrap()..=message.rfind('\'').unwrap()]
}

fn delete_in_foreground(strimzi: &Strimzi, name: &str) -> Result<(), String> {
    let delete = [
        "delete",
        "kafkatopic",
        name,
        "--cascade=foreground",
        "--wait=false",
    ];
    let output = answered(strimzi, &delete, &Value::Null, true);
    output
        .status
        .success()
        .then_some(())
        .ok_or_else(|| stderr(&output))
}

/// The KafkaCluster is deleted first. Other checks use the minute for which it guards in any case.
pub fn begin_to_delete_the_application(strimzi: &Strimzi) -> ProcessGuard {
    let collector = Start::new("garbage-collector", peers::executable("kube-controller-manager"))
        .arg(format!("--kubeconfig={}", strimzi.kube.kubeconfig().display()))
        .args([
            "--leader-elect=false",
            "--secure-port=0",
            "--controllers=garbage-collector-controller",
        ])
        .spawn(strimzi.kube.home());
    behind(strimzi, "invoices");
    passes(strimzi, &retaining("invoices", MONTH));
    until_finalizers(strimzi, &json!([GUARD]));
    kubectl(
        &strimzi.kube,
        [
            "delete",
            "kafkacluster",
            "prod",
            "--cascade=foreground",
            "--wait=false",
        ],
    )
    .run();
    assert!(
        delete_in_foreground(strimzi, "invoices")
            .unwrap_err()
            .contains("group billing")
    );
    until_cluster(
        strimzi,
        "False/SlowReader",
        "KafkaTopic kafka/invoices (SlowReader) is denied",
    );
    collector
}

/// The KafkaCluster has the mode Manage by now.
pub fn the_guard_outlasts_what_needs_it(strimzi: &Strimzi, operator: &mut Operator) {
    behind(strimzi, "carts");
    running::apply(
        &strimzi.kube,
        "carts",
        "{clusterRef: {name: prod}, deletionPolicy: Delete}",
    );
    running::ready(&strimzi.kube, "carts", "True/Applied");
    running::delete(&strimzi.kube, "carts");
    let blocked = message(&running::ready(&strimzi.kube, "carts", "False/SlowReader"));
    assert!(
        blocked.contains("A revert in Git does not stop this deletion"),
        "{blocked}"
    );

    // The next process knows of the denial too.
    operator.kill();
    operator.start_again();
    until_finalizers(strimzi, &json!([GUARD]));
    let stays = eventually("the first minute to end", TIMEOUT, || {
        let stays = message(&cluster(strimzi));
        if stays.contains("Topic tidemark/carts") && !stays.contains(" until ") {
            Ok(stays)
        } else {
            Err(stays)
        }
    });
    assert!(
        stays.contains("kafka/invoices") && !stays.contains("kafka/clicks"),
        "a dry run is no attempt: {stays}"
    );
    strimzi
        .shell(&format!("{} --dry-run=server", printed_command(&stays)))
        .run();
    assert!(
        delete_in_foreground(strimzi, "invoices")
            .unwrap_err()
            .contains("group billing")
    );

    strimzi.commit("billing", "invoices", 10);
    until_cluster(strimzi, "False/Progressing", "stays because Topic tidemark/carts");
    strimzi.shell(printed_command(&blocked)).run();
    running::gone(&strimzi.kube, "carts");
    until("the KafkaCluster to go", TIMEOUT, || cluster(strimzi).is_null());
    assert_eq!(strimzi.log_start("carts"), 0);
    assert_eq!(strimzi.log_start("invoices"), 0);
}

/// A rename in one commit creates the successor first. Every record is read, so no reader blocks the prune.
pub fn a_renamed_kafka_topic_keeps_its_topic(strimzi: &Strimzi) {
    behind(strimzi, "stock");
    strimzi.commit("billing", "stock", 10);
    passes(strimzi, &retaining("stock", MONTH));
    strimzi.reconcile();
    let mut successor = retaining("stock-new", MONTH);
    successor["spec"]["topicName"] = json!("stock");
    apply(strimzi, &successor);
    events(strimzi, "stock-new", "Held");
    let delete = || {
        answered(
            strimzi,
            &["delete", "kafkatopic", "stock", "--wait=false"],
            &Value::Null,
            true,
        )
    };
    let denial = stderr(&delete());
    assert!(
        denial.contains("KafkaTopic stock-new")
            && denial.contains("annotate stock with strimzi.io/managed: \"false\""),
        "{denial}"
    );
    apply(
        strimzi,
        &annotated(retaining("stock", MONTH), "strimzi.io/managed", "false"),
    );
    assert!(delete().status.success());
    until_held(strimzi, "stock-new", None);
    strimzi.reconcile();
    assert_eq!(strimzi.settings("stock"), Some(retention(MONTH)));
    an_internal_topic_outlasts_its_kafka_topic(strimzi);
}

/// Older versions of Strimzi made a KafkaTopic for every topic.
fn an_internal_topic_outlasts_its_kafka_topic(strimzi: &Strimzi) {
    let mut offsets = annotated(
        retaining("offsets", MONTH),
        "tidemark.dev/accept-loss",
        "deletion",
    );
    let config =
        json!({"cleanup.policy": "compact", "compression.type": "producer", "segment.bytes": 104_857_600});
    offsets["spec"] = json!({"topicName": "__consumer_offsets", "config": config});
    apply(strimzi, &offsets);
    let delete = || {
        answered(
            strimzi,
            &["delete", "kafkatopic", "offsets", "--wait=false"],
            &Value::Null,
            true,
        )
    };
    let denial = stderr(&delete());
    assert!(
        denial.contains("every group would lose") && denial.contains("strimzi.io/managed: \"false\""),
        "{denial}"
    );
    apply(strimzi, &annotated(offsets, "strimzi.io/managed", "false"));
    assert!(delete().status.success());
}

/// `orders` keeps two months, and `billing` is behind on it.
pub fn a_pruned_guard_ends_no_hold_and_a_restored_one_catches_up(strimzi: &Strimzi) {
    apply(strimzi, &retaining("orders", DAY));
    until_held(strimzi, "orders", Some("SlowReader"));
    let mut manifest = cluster(strimzi);
    manifest["metadata"] = json!({"name": "prod", "namespace": NAMESPACE});
    manifest.as_object_mut().unwrap().remove("status");
    let replace = |manifest: &Value| {
        strimzi
            .kube
            .kubectl(["replace", "-f", "-"])
            .output_with(manifest.to_string().as_bytes())
    };
    until("Replace=true", TIMEOUT, || replace(&manifest).status.success());
    until_finalizers(strimzi, &json!([GUARD]));

    // The hook of an uninstall, which the operator does not undo.
    let account = strimzi.kube.kubeconfig_of_service_account(NAMESPACE, "tidemark");
    let hook = tidemark(["release-topics", "--namespace", NAMESPACE]).env("KUBECONFIG", &account);
    until("the hook", TIMEOUT, || hook.output().status.success());
    super::patch_cluster(strimzi, &json!({"mode": "Observe"}));
    until_cluster(strimzi, "True/Healthy", "its mode is Observe");
    assert_eq!(cluster(strimzi)["metadata"]["finalizers"], Value::Null);
    kubectl(&strimzi.kube, ["delete", "kafkacluster", "prod"]).run();
    until("the event", TIMEOUT, || {
        events(strimzi, "orders", "Held")
            .concat()
            .contains("no KafkaCluster guards it")
    });

    // Neither an edit nor a replacement ends the hold, and nor does a manifest with a pause of its own.
    let edited = retaining("orders", DAY + 1);
    apply(strimzi, &edited);
    until("Replace=true", TIMEOUT, || replace(&edited).status.success());
    let replaced = eventually("Replace=true", TIMEOUT, || {
        let output = replace(&annotated(edited.clone(), PAUSE, "false"));
        if output.status.success() {
            Ok(output)
        } else {
            Err(stderr(&output))
        }
    });
    assert!(
        stderr(&replaced).contains("no KafkaCluster guards it"),
        "{replaced:?}"
    );
    strimzi.reconcile();
    assert_eq!(
        strimzi.kafka_topic("orders")["metadata"]["annotations"][HELD],
        "SlowReader"
    );
    assert_eq!(strimzi.settings("orders"), Some(retention(2 * MONTH)));
    // A person does.
    strimzi.shell(&command("strimzi.io/pause-reconciliation-")).run();
    until_held(strimzi, "orders", None);

    // A restore brings KafkaTopics before their guard: that edit, a lowering, a raise and an invalid one.
    for topic in ["lowered", "raised", "misspelt"] {
        behind(strimzi, topic);
    }
    passes(strimzi, &retaining("lowered", DAY));
    passes(strimzi, &retaining("raised", 2 * MONTH));
    passes(
        strimzi,
        &annotated(
            retaining("misspelt", DAY),
            "tidemark.dev/reader",
            "required: [audit]",
        ),
    );
    let mut large = retaining("large", MONTH);
    large["spec"]["config"]["many"] = json!(vec![json!({"a": 1}); 100_000]);
    let create = ["create", "--validate=false", "-f", "-"];
    assert!(answered(strimzi, &create, &large, true).status.success());
    strimzi.kube.apply(&manifest.to_string());
    until_cluster(
        strimzi,
        "True/Healthy",
        "KafkaTopic large is invalid: spec.config has more than 10000 values",
    );
    assert!(
        answered(strimzi, &["delete", "kafkatopic", "large"], &Value::Null, true)
            .status
            .success()
    );
    let denial = stderr(&answered(strimzi, &create, &large, true));
    assert!(
        denial.contains("spec.config has more than 10000 values"),
        "{denial}"
    );
    for (name, reason) in [
        ("orders", "SlowReader"),
        ("lowered", "SlowReader"),
        ("misspelt", "Invalid"),
    ] {
        until_held(strimzi, name, Some(reason));
    }
    until_held(strimzi, "raised", None);
    strimzi.reconcile();
    for (topic, retention_ms) in [
        ("orders", 2 * MONTH),
        ("lowered", MONTH),
        ("raised", 2 * MONTH),
        ("misspelt", MONTH),
    ] {
        assert_eq!(strimzi.settings(topic), Some(retention(retention_ms)), "{topic}");
    }
}

/// An earlier release does not know the finalizer, and an uninstall with kustomize has no hook.
pub fn nothing_is_stuck_without_the_operator(strimzi: &Strimzi, mut operator: Operator) {
    until_finalizers(strimzi, &json!([GUARD]));
    operator.stop();
    strimzi
        .shell(&command("get kafkaclusters.tidemark.dev -o name"))
        .run();
    kubectl(&strimzi.kube, ["delete", "kafkacluster", "prod", "--wait=false"]).run();
    assert_eq!(cluster(strimzi), Value::Null);
}
