//! Teams leave whose namespaces `operator.namespaces` lists: in the order of the manual, and in the wrong ones.
use std::path::Path;

use crate::client::Client;
use crate::support::documentation::{command, script};
use crate::support::node::{NODE_TIMEOUT, Node};
use crate::support::temp::TempDir;
use crate::support::wait::until;
use crate::{now_ms, records};

const OPERATOR: &str = "--as=system:serviceaccount:restored:tidemark";
const TEAMS: [&str; 4] = ["team", "patient", "hasty", "unlisted"];
const DELAYED: &str = "{deletionPolicy: Delete, deletionDelay: 1s}";
/// The name of each Topic, with the reason of its condition `Ready`.
const REASONS: &str =
    r#"jsonpath={range .items[*]}{.metadata.name} {.status.conditions[?(@.type=="Ready")].reason};{end}"#;

/// The release `tidemark` runs in the namespace `restored`, on `volume`.
pub fn teams_leave(node: &Node, client: &mut Client, volume: &Path) {
    let exists = |topic: &str| volume.join(format!("logs/{topic}-0")).exists();
    for team in TEAMS {
        node.shell(&format!("kubectl create namespace {team}"));
    }
    node.shell(&upgrade_to(&TEAMS.join(",")));
    for resource in [
        "topics -n default",
        "topics -A",
        "namespace/default -n default",
        "secrets -n team",
    ] {
        is_forbidden(node, resource);
    }
    a_listed_namespace_goes(node, client, &exists);
    a_delay_ends_on_the_list(node, &exists);
    declare_with_a_slow_reader(node, client, "team");
    the_wrong_orders_have_a_way_back(node, client);
    a_team_leaves_by_the_manual(node, client, &exists);

    // The topics of the wrong orders have stayed, and a Topic that adopts one can delete it.
    client.catch_up("hasty", "hasty", 1);
    assert!(exists("unlisted"));
    assert!(is_deletion_pending(node, "stranded"));
    for topic in ["kept", "hasty", "stranded"] {
        assert!(exists(topic), "{topic}");
        let spec = format!("{{topicName: {topic}, adopt: true, deletionPolicy: Delete}}");
        declare(node, "restored", "heir", &spec);
        node.shell("kubectl -n restored delete topic heir");
        until("the adopted topic to go", NODE_TIMEOUT, || !exists(topic));
    }
    until("no deletion to be pending", NODE_TIMEOUT, || {
        !is_deletion_pending(node, "stranded")
    });

    node.shell(&in_restored(&command("helm uninstall")));
    node.shell("kubectl -n restored delete topics --all");
}

fn in_restored(commands: &str) -> String {
    commands.replace("-n tidemark", "-n restored")
}

fn upgrade_to(namespaces: &str) -> String {
    in_restored(&command("operator.namespaces={team}")).replace("{team}", &format!("{{{namespaces}}}"))
}

#[track_caller]
pub fn is_forbidden(node: &Node, resource: &str) {
    let answer = node.shell(&format!("kubectl auth can-i get {resource} {OPERATOR} || true"));
    assert!(answer.starts_with("no"), "{resource}: {answer}");
}

/// Declares a topic with the name of its namespace, whose reader is one record behind.
fn declare_with_a_slow_reader(node: &Node, client: &mut Client, team: &str) {
    declare(node, team, team, "{deletionPolicy: Delete}");
    client.produce(team, now_ms(), &records("read", 1));
    client.catch_up(team, team, 1);
    client.produce(team, now_ms(), &records("unread", 1));
}

fn only_a_blocked_topic_is_left(node: &Node, namespace: &str, name: &str) {
    node.eventually(
        "only the Topic with a reader behind to be left",
        &["-n", namespace, "get", "topics", "-o", REASONS],
        |left| left == format!("{name} SlowReader;"),
    );
}

/// By the metric that `TidemarkDeletionOverdue` reads.
fn is_deletion_pending(node: &Node, topic: &str) -> bool {
    let path = "/api/v1/namespaces/restored/pods/tidemark-0:9098/proxy/engine/metrics";
    let scrape = node.eventually("the engine's metrics", &["get", "--raw", path], |_| true);
    scrape.contains(&format!(
        r#"tidemark_deletion_due_timestamp_seconds{{topic="{topic}"}}"#
    ))
}

/// The manual has a team with a `deletionDelay` delete its Topics first, and wait.
fn a_delay_ends_on_the_list(node: &Node, exists: &dyn Fn(&str) -> bool) {
    declare(node, "team", "awaited", DELAYED);
    assert!(exists("awaited"));
    node.shell(command("kubectl -n team delete topics").trim_end_matches('&'));
    until("the awaited topic to go", NODE_TIMEOUT, || !exists("awaited"));
}

/// The commands wait for the slow reader of `team`, and leave its namespace alone until then.
fn a_team_leaves_by_the_manual(node: &Node, client: &mut Client, exists: &dyn Fn(&str) -> bool) {
    let logs = TempDir::new("leave");
    let done = logs.join("done");
    let leave = in_restored(&script("delete namespace team"));
    let _leaving = node
        .command("bash")
        .args(["-c", &format!("{leave}echo $? >{}", done.display())])
        .spawn(logs.path());
    only_a_blocked_topic_is_left(node, "team", "team");
    let phase = node.shell("kubectl get namespace team -o jsonpath={.status.phase}");
    assert!(phase == "Active" && exists("team") && !done.exists());

    client.catch_up("team", "team", 1);
    let status = || std::fs::read_to_string(&done).unwrap_or_default();
    until("the commands to end", NODE_TIMEOUT * 2, || !status().is_empty());
    assert_eq!(status(), "0\n");
    assert_eq!(node.shell("kubectl get namespace team --ignore-not-found"), "");
    until("the topic to go", NODE_TIMEOUT, || !exists("team"));
}

/// One upgrade takes `hasty` off the list after its deletion, and `unlisted` before it. The upgrade for the next team
/// stands in for its repetition.
fn the_wrong_orders_have_a_way_back(node: &Node, client: &mut Client) {
    declare(node, "unlisted", "unlisted", "{deletionPolicy: Delete}");
    // Its reader keeps the deletion pending until the namespace is off the list.
    declare(node, "unlisted", "stranded", DELAYED);
    client.produce("stranded", now_ms(), &records("read", 1));
    client.catch_up("stranded", "stranded", 1);
    client.produce("stranded", now_ms(), &records("unread", 1));
    node.shell("kubectl -n unlisted delete topic stranded");
    declare_with_a_slow_reader(node, client, "hasty");
    node.shell("kubectl delete namespace hasty --wait=false");
    only_a_blocked_topic_is_left(node, "hasty", "hasty");
    let failure = node.shell(&format!("! {} 2>&1", upgrade_to("team")));
    assert!(
        failure.contains("the operator needs it until Topic hasty"),
        "{failure}"
    );
    node.shell("kubectl -n restored rollout status statefulset/tidemark");
    client.catch_up("stranded", "stranded", 1);
    node.eventually(
        "the delayed deletion to be blocked",
        &["-n", "restored", "logs", "tidemark-0"],
        |log| log.contains("does not watch namespace unlisted"),
    );
    node.shell("kubectl delete namespace unlisted --wait=false");
    for team in ["hasty", "unlisted"] {
        node.eventually(
            "the namespace to name the finalizer that holds it",
            &["get", "namespace", team, "-o", "jsonpath={.status.conditions}"],
            |conditions| conditions.contains("tidemark.dev/topic-data"),
        );
        node.shell(&script("kubectl -n team patch").replace("-n team", &format!("-n {team}")));
    }
    node.eventually(
        "both namespaces to be gone",
        &["get", "namespace", "hasty", "unlisted", "--ignore-not-found"],
        str::is_empty,
    );
}

/// The namespace is deleted first, and no upgrade comes before it is gone.
fn a_listed_namespace_goes(node: &Node, client: &mut Client, exists: &dyn Fn(&str) -> bool) {
    declare(node, "patient", "kept", "{}");
    declare(node, "patient", "read", "{deletionPolicy: Delete}");
    declare(node, "patient", "held", "{deletionPolicy: Delete}");
    declare(node, "patient", "delayed", DELAYED);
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
    node.shell("kubectl delete namespace patient --wait=false");
    node.eventually(
        "the namespace to name what holds it",
        &[
            "get",
            "namespace",
            "patient",
            "-o",
            "jsonpath={.status.conditions}",
        ],
        |conditions| conditions.contains("the operator needs it until Topic"),
    );
    start_pod(node, "scale statefulset/tidemark --replicas=1");
    only_a_blocked_topic_is_left(node, "patient", "held");
    until("the topic that was read to go", NODE_TIMEOUT, || !exists("read"));
    assert!(exists("held") && exists("delayed"));
    client.catch_up("held", "held", 1);
    node.shell("kubectl wait --for=delete namespace/patient --timeout=5m");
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
        |body| body.starts_with("ok\nnamespace patient is missing"),
    );
    let log = node.shell("kubectl -n restored logs tidemark-0");
    assert!(log.contains("namespace patient is missing") && !log.contains("Status {"));
    client.catch_up("delayed", "delayed", 1);
    until("the delayed topic to go", NODE_TIMEOUT, || !exists("delayed"));
}

/// Declares a Topic that the release in `restored` selects.
fn declare(node: &Node, namespace: &str, name: &str, spec: &str) {
    declare_with_labels(node, namespace, name, "{tidemark.dev/engine: restored}", spec);
}

pub fn declare_with_labels(node: &Node, namespace: &str, name: &str, labels: &str, spec: &str) {
    node.apply(&format!(
        "{{apiVersion: tidemark.dev/v1alpha1, kind: Topic, metadata: {{name: {name}, namespace: {namespace}, labels: {labels}}}, spec: {spec}}}"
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
