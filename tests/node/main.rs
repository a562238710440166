//! Tidemark on a whole Kubernetes node, by the commands that the documentation gives. Needs root and the
//! peers: `tests/run node`.
#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::print_stdout,
    clippy::print_stderr,
    reason = "what a test needs it takes, or fails; it prints what it found"
)]

use tidemark_testkit as support;

mod client;
mod console;
mod helm;
mod images;
mod kafka_cluster;
mod outages;
mod plugin_role;
mod policy;
mod restore;
mod secure;
mod slow_reader;
mod team;
mod uninstall;
mod upgrade;
mod without_engine;

use client::Client;
use slow_reader::HeldEdit;
use support::node::Node;
use support::tidemark::binary;

const DAY_MS: i64 = 24 * 60 * 60 * 1000;

/// A node of the test's own, with a disk and the images of these releases.
fn node_with(releases: &[&str]) -> Node {
    let node = Node::start(|folder| images::build(releases, folder));
    give_a_disk(&node);
    node
}

/// A node of the test's own, on which this release runs with the Topics of `deploy/examples`.
fn installed() -> Node {
    let node = node_with(&[images::THIS]);
    install_as_the_manual_says(&node);
    node
}

/// Three records in `Orders.v1`, to be read again later.
fn produce_orders(client: &mut Client) -> Vec<String> {
    let orders = records("order", 3);
    assert_eq!(client.produce("Orders.v1", now_ms(), &orders), 0);
    assert_eq!(client.read("Orders.v1", 0, 3), orders);
    orders
}

#[test]
fn a_blocked_change_shows_in_status_metrics_and_the_plugin() {
    let node = &installed();
    let mut client = Client::start(node);
    produce_orders(&mut client);
    metrics_come_through_their_service(node);
    let held = HeldEdit::new(node, &mut client, "payments", "billing");
    held.outlasts_the_pod(node);
    held.goes_in(node, &mut client);
    kubectl_asks_the_engine(node);
    plugin_role::plans_and_cannot_control(node);
    console::the_plugin_opens_it(node);
}

/// What a cluster has before anything is installed: a default storage class and a disk.
fn give_a_disk(node: &Node) {
    node.apply(&format!(
        r#"
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata: {{name: disk, annotations: {{storageclass.kubernetes.io/is-default-class: "true"}}}}
provisioner: kubernetes.io/no-provisioner
volumeBindingMode: WaitForFirstConsumer
---
apiVersion: v1
kind: PersistentVolume
metadata: {{name: disk}}
spec:
  storageClassName: disk
  capacity: {{storage: 20Gi}}
  accessModes: [ReadWriteOnce]
  local: {{path: {}}}
  nodeAffinity: {{required: {{nodeSelectorTerms: [{{matchExpressions: [{{key: kubernetes.io/hostname, operator: In, values: [node]}}]}}]}}}}
"#,
        node.volume().display()
    ));
    // The scheduler may not try again for five minutes if it has found no volume that is available.
    node.shell("kubectl wait --for=jsonpath='{.status.phase}'=Available persistentvolume/disk --timeout=3m");
}

fn install_as_the_manual_says(node: &Node) {
    let script = support::documentation::script("kubectl -n tidemark apply -f deploy/examples");
    let lines: Vec<String> = script.lines().map(str::to_owned).collect();
    let [crds, install, wait, examples, list] = lines.try_into().unwrap();
    node.shell(&crds);
    let output = node.command("bash").args(["-euc", &install]).output();
    let said = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{said}");
    assert_eq!(said, "", "nothing in deploy/ is warned about");
    node.shell(&wait);
    node.shell(&examples);
    node.shell(&list);
    topics_are_ready(node);
    let shown = node.shell("kubectl -n tidemark get topics");
    for topic in ["audit", "clicks", "orders"] {
        let line = shown.lines().find(|line| line.starts_with(topic)).unwrap();
        assert!(line.contains("True") && line.contains("Applied"), "{shown}");
    }
}

fn topics_are_ready(node: &Node) {
    node.shell("kubectl -n tidemark wait --for=condition=Ready topics --all --timeout=3m");
}

fn metrics_come_through_their_service(node: &Node) {
    let leads = |text: &str| text.contains("tidemark_operator_leader 1");
    metrics(node, "/metrics", "the operator's metrics", leads);
    let serves = |text: &str| text.contains("Orders.v1");
    metrics(node, "/engine/metrics", "the engine's metrics", serves);
}

/// As a person uses the plugin: kubectl finds it, and it forwards a port to the pod.
fn kubectl_asks_the_engine(node: &Node) {
    let bin = "mkdir -p $HOME/bin; PATH=$HOME/bin:$PATH";
    let binary = binary();
    node.shell(&format!("{bin}; ln -s {binary} $HOME/bin/kubectl-tidemark"));
    let ask = |args: &str| node.shell(&format!("{bin}; kubectl tidemark {args}"));
    let events = ask("events payments -n tidemark");
    assert!(
        events.contains("Refused") && events.contains("Resumed"),
        "{events}"
    );
    // Found in another namespace than that of the context.
    let readers = ask("readers payments");
    assert!(readers.contains("billing"), "{readers}");
    let topics = ask("topics");
    assert!(
        topics.contains("payments") && topics.contains("billing"),
        "{topics}"
    );
    let plan = ask("plan -n tidemark -f deploy/examples/orders.yaml");
    assert!(plan.contains("Orders.v1"), "{plan}");
    assert!(ask("status -A").contains("payments"));
}

/// Waits for a scrape that `accept` takes.
fn metrics(node: &Node, path: &str, what: &str, accept: impl Fn(&str) -> bool) {
    let service = "/api/v1/namespaces/tidemark/services/tidemark-metrics:metrics/proxy";
    node.eventually(what, &["get", "--raw", &format!("{service}{path}")], accept);
}

/// A line `name=id` for each Topic.
fn topic_ids(node: &Node) -> String {
    let ids = "jsonpath={range .items[*]}{.metadata.name}={.status.topicId}{\"\\n\"}{end}";
    node.kubectl(["-n", "tidemark", "get", "topics", "-o", ids]).run()
}

fn topic_id(node: &Node, name: &str) -> String {
    let ids = topic_ids(node);
    let id = ids
        .lines()
        .find_map(|line| line.strip_prefix(name)?.strip_prefix('='));
    id.filter(|id| !id.is_empty()).expect("it has one").to_owned()
}

fn claim_uid(node: &Node) -> String {
    node.kubectl([
        "-n",
        "tidemark",
        "get",
        "pvc",
        "data-tidemark-0",
        "-o",
        "jsonpath={.metadata.uid} {.status.phase}",
    ])
    .run()
}

fn pod_uid(node: &Node) -> String {
    node.kubectl([
        "-n",
        "tidemark",
        "get",
        "pod",
        "tidemark-0",
        "-o",
        "jsonpath={.metadata.uid}",
    ])
    .run()
}

/// The pod of that name is another one than before, and ready.
fn another_pod_is_ready(node: &Node, before: &str) {
    let ready = "jsonpath={.metadata.uid} {.status.conditions[?(@.type==\"Ready\")].status}";
    node.eventually(
        "another pod to be ready",
        &["-n", "tidemark", "get", "pod", "tidemark-0", "-o", ready],
        |status| status.ends_with(" True") && !status.starts_with(before),
    );
}

fn records(what: &str, count: usize) -> Vec<String> {
    (0..count).map(|n| format!("{what} {n}")).collect()
}

fn now_ms() -> i64 {
    let now = std::time::SystemTime::now()
        .duration_since(std::time::UNIX_EPOCH)
        .unwrap();
    i64::try_from(now.as_millis()).unwrap()
}
