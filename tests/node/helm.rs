//! The tutorial on a release of the chart, which is upgraded and rolled back while its change is blocked.
use regex::Regex;

use crate::images::{THIS, next, next_release};
use crate::support::documentation::{blocks, script, steps};
use crate::support::node::{NODE_TIMEOUT, Node, Place};
use crate::support::readme;
use crate::support::shell::{KCAT_WITH_TIMEOUTS, ends_with};
use crate::support::temp::TempDir;
use crate::support::wait::{eventually, until};
use crate::uninstall::data_of;
use crate::upgrade::runs;
use crate::{claim_uid, node_with, topic_ids, topics_are_ready};

const TUTORIAL: &str = "tutorials/kubernetes.md";
const DRY_RUN: &str = r#"kubectl patch topic orders --dry-run=server --type=merge \
    -p '{"spec":{"config":{"retention.ms":"1m"}}}'"#;
/// The address of the node, for the name in the documentation.
const NODE: &str = "10.98.0.1";

#[test]
#[ignore = "long: a further node"]
fn a_release_is_installed_upgraded_rolled_back_and_uninstalled() {
    let node = &node_with(&[THIS, &next()]);
    // The node stands in for kind. Commands run in the checkout, so the manifest goes elsewhere.
    let [build, install, forward, lag, lower, catch_up, _clean_up] =
        steps(TUTORIAL).map(|step| step.replace("orders.yaml", "~/orders.yaml"));
    let [blocked, applied] = outputs_of_the_tutorial();
    let name_image = build.lines().next().unwrap();
    assert_eq!(
        node.shell(&format!("{name_image}; echo $image")),
        format!("tidemark:{THIS}\n")
    );
    assert!(
        node.shell(&install)
            .contains("Kafka clients connect to 127.0.0.1:9092")
    );
    let logs = TempDir::new("forward");
    // kubectl gives up when a client resets its connection.
    let forwarding = node
        .command("bash")
        .args(["-c", &format!("while :; do {forward} done")])
        .spawn(logs.path());
    prints(node, "kcat -b 127.0.0.1:9092 -L", "orders");
    node.shell(&format!("{KCAT_WITH_TIMEOUTS}\n{lag}"));
    drop(forwarding);
    // An apply goes through without a warning until the API server can reach the webhook.
    prints(node, DRY_RUN, "Warning: orders: blocked");
    let printed = node.shell(&format!("exec 2>&1\n{lower}"));
    assert_shows(&blocked, &printed);
    the_readme_agrees(node, &install, &printed);

    let before = (claim_uid(node), topic_ids(node));
    let tree = next_release();
    node.shell(&format!(
        "cd {}\n{}",
        tree.path().display(),
        script("--reset-then-reuse-values --wait")
    ));
    runs(node, &next());
    node.shell(&script("helm rollback"));
    runs(node, THIS);

    let [expose, list] = steps("how-to/engine-on-kubernetes.md#clients-outside-kubernetes")
        .map(|step| step.replace("kafka.example.org", NODE));
    let outside = format!("{NODE}:30092");
    let console = script("create secret generic tidemark-console");
    let (create_token, forward) = console.split_once('\n').expect("two commands");
    node.shell(create_token);
    node.shell(&format!("{} --set console.enabled=true", expose.trim_end()));
    prints(node, &list, &format!("at {outside}"));
    prints(node, "kubectl -n tidemark get topics", "SlowReader");
    the_console_accepts_the_token(node, forward);
    let read = node.shell(&format!(
        "{KCAT_WITH_TIMEOUTS}\n{}",
        catch_up.replace("127.0.0.1:9092", &outside)
    ));
    assert!(read.starts_with("5\n6\n7\n8\n9\n10\n"), "{read}");
    // The group stays the slowest reader until the engine's next sample, which may come before or after this.
    let [applied, read] = [applied, read].map(|table| table.replace("billing", "       "));
    assert_shows(&applied, &read);
    assert_eq!((claim_uid(node), topic_ids(node)), before);
    only_the_listed_range_connects(node, &expose);
    an_uninstall_releases_topics_and_keeps_their_data(node);
}

/// The machine outside is not in the range of the page. Its own range admits it only if the Service keeps its address.
fn only_the_listed_range_connects(node: &Node, expose: &str) {
    let connects = |wanted: bool| {
        until("connections as the ranges say", NODE_TIMEOUT, || {
            node.connects(Place::Outside, NODE, 30092) == wanted
        });
    };
    connects(true);
    let mut enforcing = node.enforce_policies();
    connects(false);
    node.shell(&expose.replace("192.0.2.0/24", "10.98.0.9/32"));
    connects(true);
    assert!(enforcing.stop().success());
}

fn outputs_of_the_tutorial() -> [String; 2] {
    let outputs = blocks()
        .into_iter()
        .filter(|block| block.page.ends_with(TUTORIAL) && block.info == "text");
    let outputs: Vec<String> = outputs.map(|block| block.text).collect();
    outputs.try_into().unwrap()
}

/// The README has the tutorial's Topic and output, and its installation without the loopback address.
fn the_readme_agrees(node: &Node, install: &str, printed: &str) {
    assert!(install.starts_with(&readme::commands::<2>("helm ").join("\n")));
    assert_eq!(readme::blocks("yaml"), [node.shell("cat ~/orders.yaml")]);
    assert_shows(&readme::blocks("console")[0], printed);
}

/// Each line of output that a page shows was printed, in that order. Only ages may differ.
#[track_caller]
fn assert_shows(shown: &str, printed: &str) {
    let age = Regex::new(r"( +[0-9][0-9ms]*[ms])+( behind|$)").unwrap();
    let mut lines = printed.lines().map(|line| age.replace(line, ""));
    for expected in shown.lines().filter(|line| !line.starts_with(['$', '…'])) {
        let expected = age.replace(expected, "");
        assert!(
            lines.any(|line| line == expected),
            "{expected:?} is not in:\n{printed}"
        );
    }
}

fn the_console_accepts_the_token(node: &Node, forward: &str) {
    let logs = TempDir::new("forward");
    let _forwarding = node
        .command("bash")
        .args(["-c", &format!("while :; do {forward} done")])
        .spawn(logs.path());
    let page = r#"token=$(kubectl -n tidemark get secret tidemark-console -o 'jsonpath={.data.token}' | base64 -d)
        exec 3<>/dev/tcp/127.0.0.1/9099
        printf 'GET / HTTP/1.0\r\nhost: localhost\r\nauthorization: Bearer %s\r\n\r\n' "$token" >&3
        cat <&3"#;
    prints(node, page, "href=\"/topics/orders");
}

fn an_uninstall_releases_topics_and_keeps_their_data(node: &Node) {
    node.apply("apiVersion: tidemark.dev/v1alpha1\nkind: Topic\nmetadata: {name: kept, namespace: tidemark}\nspec: {deletionPolicy: Delete}\n");
    topics_are_ready(node);
    node.shell(&format!(
        "{KCAT_WITH_TIMEOUTS}\necho record | kcat -b {NODE}:30092 -t kept -P"
    ));
    let finalizers = || node.shell("kubectl -n tidemark get topic kept -o jsonpath={.metadata.finalizers}");
    assert_ne!(finalizers(), "");
    let claim = claim_uid(node);
    node.shell(&script("helm uninstall"));
    assert_eq!(finalizers(), "");
    node.eventually(
        "the pods to be gone",
        &["-n", "tidemark", "get", "pods", "-o", "name"],
        str::is_empty,
    );
    node.shell("kubectl -n tidemark delete topics --all");
    assert_eq!(claim_uid(node), claim);
    assert!(data_of(node, "kept") > 0);
}

#[track_caller]
fn prints(node: &Node, script: &str, text: &str) {
    let command = node.command("bash").args(["-ec", script]);
    eventually(script, NODE_TIMEOUT, || ends_with(&command, 0, text));
}
