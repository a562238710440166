//! The deletion of a namespace that `operator.namespaces` lists.
use std::path::Path;

use crate::client::Client;
use crate::support::documentation::command;
use crate::support::node::{NODE_TIMEOUT, Node};
use crate::support::wait::until;
use crate::{now_ms, records};

const OPERATOR: &str = "--as=system:serviceaccount:restored:tidemark";

/// The release `tidemark` runs in the namespace `restored`, on `volume`.
pub fn its_namespace_goes(node: &Node, client: &mut Client, volume: &Path) {
    let documented = |text: &str| command(text).replace("-n tidemark", "-n restored");
    let exists = |topic: &str| volume.join(format!("logs/{topic}-0")).exists();
    node.shell("kubectl create namespace team");
    node.shell(&documented("operator.namespaces={team}"));
    for resource in [
        "topics -n default",
        "topics -A",
        "namespace/default -n default",
        "secrets -n team",
    ] {
        let answer = node.shell(&format!("kubectl auth can-i get {resource} {OPERATOR} || true"));
        assert!(answer.starts_with("no"), "{resource}: {answer}");
    }
    declare(node, "team", "kept", "{}");
    declare(node, "team", "read", "{deletionPolicy: Delete}");
    declare(node, "team", "held", "{deletionPolicy: Delete}");
    declare(
        node,
        "team",
        "delayed",
        "{deletionPolicy: Delete, deletionDelay: 1s}",
    );
    for topic in ["read", "held", "delayed"] {
        client.produce(topic, now_ms(), &records(topic, 2));
        client.catch_up(topic, topic, 2);
    }
    for topic in ["held", "delayed"] {
        client.produce(topic, now_ms(), &records("unread", 1));
    }

    // The worst order: the operator is down until Kubernetes has tried to delete everything.
    node.shell("kubectl -n restored scale statefulset/tidemark --replicas=0");
    node.shell("kubectl -n restored wait --for=delete pod/tidemark-0 --timeout=3m");
    node.shell(&format!("{} --wait=false", command("delete namespace team")));
    node.eventually(
        "the namespace to name what holds it",
        &["get", "namespace", "team", "-o", "jsonpath={.status.conditions}"],
        |conditions| conditions.contains("the operator needs it until Topic"),
    );
    start_pod(node, "scale statefulset/tidemark --replicas=1");
    let left =
        r#"jsonpath={range .items[*]}{.metadata.name} {.status.conditions[?(@.type=="Ready")].reason};{end}"#;
    node.eventually(
        "only the Topic with a reader behind to be left",
        &["-n", "team", "get", "topics", "-o", left],
        |left| left == "held SlowReader;",
    );
    until("the topic that was read to go", NODE_TIMEOUT, || !exists("read"));
    assert!(exists("held") && exists("delayed"));
    client.catch_up("held", "held", 1);
    node.shell("kubectl wait --for=delete namespace/team --timeout=5m");
    until("the held topic to go", NODE_TIMEOUT, || !exists("held"));

    // The next pod is ready, names the namespace, and goes on with deletions.
    start_pod(node, "delete pod tidemark-0");
    node.eventually(
        "the namespace to be named",
        &[
            "get",
            "--raw",
            "/api/v1/namespaces/restored/pods/tidemark-0:9098/proxy/readyz",
        ],
        |body| body.starts_with("ok\nnamespace team is missing"),
    );
    let log = node.shell("kubectl -n restored logs tidemark-0");
    assert!(log.contains("namespace team is missing") && !log.contains("Status {"));
    client.catch_up("delayed", "delayed", 1);
    until("the delayed topic to go", NODE_TIMEOUT, || !exists("delayed"));
    declare(
        node,
        "restored",
        "heir",
        "{topicName: kept, adopt: true, deletionPolicy: Delete}",
    );
    assert!(exists("kept"));
    node.shell("kubectl -n restored delete topic heir");
    until("the adopted topic to go", NODE_TIMEOUT, || !exists("kept"));

    node.shell(&documented("helm uninstall"));
    node.shell("kubectl -n restored delete topics --all");
}

fn declare(node: &Node, namespace: &str, name: &str, spec: &str) {
    node.apply(&format!(
        "{{apiVersion: tidemark.dev/v1alpha1, kind: Topic, metadata: {{name: {name}, namespace: {namespace}}}, spec: {spec}}}"
    ));
    node.shell(&format!(
        "kubectl -n {namespace} wait --for=condition=Ready topic/{name} --timeout=3m"
    ));
}

fn start_pod(node: &Node, arguments: &str) {
    node.shell(&format!("kubectl -n restored {arguments}"));
    let ready = r#"jsonpath={.status.conditions[?(@.type=="Ready")].status}"#;
    node.eventually(
        "the pod to be ready",
        &["-n", "restored", "get", "pod", "tidemark-0", "-o", ready],
        |status| status == "True",
    );
}
