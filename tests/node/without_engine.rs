//! Two operators without an engine, installed as the documentation says, on a Kafka broker outside of the pods.
use serde_json::{Value, json};

use crate::images;
use crate::support::documentation::script;
use crate::support::kafka::Kafka;
use crate::support::kcat::kcat;
use crate::support::node::{NODE_TIMEOUT, Node};
use crate::support::shell::ends_with;
use crate::support::temp::TempDir;
use crate::support::tidemark::binary;
use crate::support::wait::{eventually, until};

/// On the node itself, in whose network no other test listens.
const BROKER: &str = "10.99.0.1:19092";
const BLOCKED: &str = "blocked: ledger ";

fn invoices(retention: &str) -> Value {
    json!({"apiVersion": "tidemark.dev/v1alpha1", "kind": "Topic", "metadata": {"name": "invoices", "namespace": "tidemark"},
        "spec": {"clusterRef": {"name": "prod"}, "config": {"retention.ms": retention}}})
}

fn get(node: &Node, object: &str, path: &str) -> String {
    node.kubectl(["-n", "tidemark", "get", object, "-o", &format!("jsonpath={path}")])
        .run()
}

/// The holder of the lease: the name of its pod, `_`, and a suffix of the process.
fn holder(node: &Node) -> String {
    get(node, "lease/tidemark", "{.spec.holderIdentity}")
}

#[track_caller]
fn shows(node: &Node, row: &str) {
    node.eventually(row, &["-n", "tidemark", "get", "topic", "invoices"], |shown| {
        shown
            .split_whitespace()
            .collect::<Vec<_>>()
            .join(" ")
            .contains(row)
    });
}

#[test]
#[ignore = "long: a further node"]
fn the_leader_is_killed_during_a_change_and_the_other_pod_ends_it() {
    // Without a disk.
    let node = &Node::start(|folder| images::build(&[images::THIS], folder));
    let listener = format!(",PODS://{BROKER}");
    let protocols = "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,PODS:PLAINTEXT";
    let kafka = Kafka::prepare(
        None,
        &[
            ("listeners", &listener),
            ("listener.security.protocol.map", protocols),
        ],
    );
    let logs = TempDir::new("broker");
    let _broker = node.command("env").running(kafka.command()).spawn(logs.path());
    let install = script("rollout status deployment/tidemark");
    // The routes of the failpoints are served only on request.
    node.shell(&install.replacen("--set ", "--set 'operator.env[0].name=FAILPOINTS' --set ", 1));
    assert_eq!(get(node, "deployment/tidemark", "{.status.readyReplicas}"), "2");
    assert_eq!(get(node, "statefulsets,persistentvolumeclaims", "{.items}"), "[]");
    assert_eq!(
        get(node, "services", "{.items[*].spec.ports[*].name}"),
        "admission metrics"
    );

    let cluster = json!({"apiVersion": "tidemark.dev/v1alpha1", "kind": "KafkaCluster",
        "metadata": {"name": "prod", "namespace": "tidemark"},
        "spec": {"bootstrapServers": [BROKER], "mode": "Manage", "poll": "1s"}});
    node.apply(&cluster.to_string());
    node.apply(&invoices("7d").to_string());
    shows(node, "7d unlimited True Applied");
    let client = |line: &str| node.command("env").running(kcat(BROKER, line.split(' ')));
    client("-P -t invoices").run_with(b"read\n");
    let read = client("-G ledger -X auto.offset.reset=earliest -c 1 invoices");
    assert_eq!(read.run().trim(), "read");
    client("-P -t invoices").run_with(b"unread\n");

    let lowering = logs.join("invoices.json");
    std::fs::write(&lowering, invoices("1s").to_string()).unwrap();
    let lowering = lowering.display();
    let dry_run = format!("kubectl apply --dry-run=server -f {lowering}");
    prints(node, &dry_run, 0, BLOCKED);
    every_pod_answers_with_the_registered_certificate(node);
    prints(node, "kubectl tidemark topics", 0, "ledger");
    prints(node, "kubectl tidemark topics --by broker", 0, "invoices");
    prints(
        node,
        "kubectl tidemark readers -n tidemark --below 8d",
        2,
        "ledger",
    );
    prints(
        node,
        "kubectl tidemark readers invoices --below 6d",
        0,
        "tidemark/prod",
    );
    prints(
        node,
        "kubectl tidemark readers nothing",
        1,
        "there is no topic nothing",
    );
    prints(
        node,
        &format!("kubectl tidemark plan -n tidemark -f {lowering}"),
        2,
        "ledger",
    );
    the_console_of_the_plugin_has_the_cluster(node);

    let before = holder(node);
    let (leader, _) = before.split_once('_').unwrap();
    let failpoint =
        format!("/api/v1/namespaces/tidemark/pods/{leader}:9098/proxy/failpoints/cluster::altered/1");
    let arm = format!("echo '{{}}' | kubectl create --raw {failpoint} -f -");
    if images::has_failpoints() {
        // The process aborts between altering the topic and verifying the change.
        node.shell(&arm);
        node.apply(&invoices("2d").to_string());
        until("the leader to die", NODE_TIMEOUT, || {
            get(
                node,
                &format!("pod/{leader}"),
                "{.status.containerStatuses[0].restartCount}",
            ) != "0"
        });
    } else {
        // Nobody can make a released binary abort, so its pod is deleted at whichever step of the change it is.
        prints(node, &arm, 1, "could not find the requested resource");
        node.apply(&invoices("2d").to_string());
    }
    node.kubectl(["-n", "tidemark", "delete", "pod", leader, "--wait=false"])
        .run();
    shows(node, "2d unlimited True Applied");
    until("the change to be verified", NODE_TIMEOUT, || {
        get(node, "topic/invoices", "{.status.note}") == "null"
    });
    until("another leader", NODE_TIMEOUT, || holder(node) != before);

    node.apply(&invoices("1s").to_string());
    shows(node, "2d unlimited False SlowReader ledger");
    prints(node, "kubectl tidemark events invoices", 0, "Refused");
    assert_eq!(read.run().trim(), "unread");
    shows(node, "1s unlimited True Applied");

    // Readers that are unknown pass no check.
    let away = cluster
        .to_string()
        .replace("prod", "away")
        .replace(r#""mode""#, r#""tls":{"caSecretRef":{"name":"none"}},"mode""#);
    node.apply(&away);
    prints(
        node,
        "kubectl tidemark readers --below 1s",
        1,
        "KafkaCluster tidemark/away: its readers are unknown",
    );
}

fn with_plugin(line: &str) -> String {
    format!(
        "mkdir -p $HOME/bin; PATH=$HOME/bin:$PATH; ln -sf {} $HOME/bin/kubectl-tidemark; {line}",
        binary()
    )
}

#[track_caller]
fn prints(node: &Node, line: &str, code: i32, text: &str) {
    let command = node.command("bash").args(["-euc", &with_plugin(line)]);
    let printed = eventually(line, NODE_TIMEOUT, || ends_with(&command, code, text));
    println!("$ {line}\n{printed}");
}

/// An API server keeps its connection to one pod, so each is asked as an API server would.
fn every_pod_answers_with_the_registered_certificate(node: &Node) {
    let review = json!({"apiVersion": "admission.k8s.io/v1", "kind": "AdmissionReview", "request": {
        "uid": "1", "name": "invoices", "namespace": "tidemark", "operation": "CREATE", "userInfo": {},
        "kind": {"group": "tidemark.dev", "version": "v1alpha1", "kind": "Topic"},
        "resource": {"group": "tidemark.dev", "version": "v1alpha1", "resource": "topics"},
        "object": invoices("1s")}});
    let (host, pods) = (
        "tidemark-admission.tidemark.svc",
        get(node, "pods", "{.items[*].status.podIP}"),
    );
    assert_eq!(pods.split(' ').count(), 2, "{pods}");
    for address in pods.split(' ') {
        let line = format!(
            "kubectl get validatingwebhookconfiguration tidemark-tidemark-admission \
               -o jsonpath='{{.webhooks[0].clientConfig.caBundle}}' | base64 -d > $HOME/ca.crt
             curl -sS --noproxy '*' --cacert $HOME/ca.crt --resolve {host}:9443:{address} -d '{review}' https://{host}:9443/topics"
        );
        prints(node, &line, 0, BLOCKED);
    }
}

fn the_console_of_the_plugin_has_the_cluster(node: &Node) {
    let line = r#"exec 3< <(BROWSER=echo exec kubectl tidemark console -n tidemark)
        trap "kill $!" EXIT
        url=$(grep -m1 ^http <&3)
        curl -sSf --noproxy '*' "$url/" "$url/groups/ledger" "$url/topics/invoices/what-if?retention.ms=1s" |
            grep -o 'Advised retention.ms\|age of its oldest\|Closest to a loss</dt>\|is blocked' | xargs"#;
    prints(
        node,
        line,
        0,
        "Closest to a loss</dt> age of its oldest Advised retention.ms is blocked",
    );
}
