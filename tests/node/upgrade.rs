//! From this release to the next one and back, by the command that the documentation gives.
use crate::client::Client;
use crate::images::{THIS, binary_version, next, next_release};
use crate::slow_reader::HeldEdit;
use crate::support::node::Node;
use crate::support::peers;
use crate::{
    another_pod_is_ready, claim_uid, install_as_the_manual_says, metrics, node_with, pod_uid, produce_orders,
    topic_ids, topics_are_ready,
};
use std::path::Path;

#[test]
#[ignore = "long: a further node"]
fn records_and_blocked_changes_survive_upgrades_and_rollbacks() {
    let node = &node_with(&[THIS, &next()]);
    install_as_the_manual_says(node);
    let mut client = Client::start(node);
    let kept = produce_orders(&mut client);
    to_an_image_that_is_not_there(node);
    there_and_back(node, &mut client);
    assert_eq!(client.read("Orders.v1", 0, 3), kept);
}

fn there_and_back(node: &Node, client: &mut Client) {
    runs(node, THIS);
    let held = HeldEdit::new(node, client, "invoices", "ledger");
    replace(node, client, next_release().path(), &next(), held);
    let held = HeldEdit::new(node, client, "refunds", "returns");
    replace(node, client, &peers::source(""), THIS, held);
}

/// An image that does not exist. The way back is the command that the documentation gives, and no pod is
/// deleted by hand.
fn to_an_image_that_is_not_there(node: &Node) {
    let before = pod_uid(node);
    node.shell("kubectl -n tidemark set image statefulset/tidemark '*=tidemark:none'");
    let waiting = "jsonpath={.metadata.uid} {.status.initContainerStatuses[0].state.waiting.reason}";
    node.eventually(
        "a pod that cannot start",
        &["-n", "tidemark", "get", "pod", "tidemark-0", "-o", waiting],
        |found| !found.starts_with(&before) && found.contains("Image"),
    );
    let broken = pod_uid(node);
    node.shell("kubectl apply -k deploy/");
    another_pod_is_ready(node, &broken);
    runs(node, THIS);
    topics_are_ready(node);
}

/// The release in `tree` takes the place of the one that runs. A pending change stays pending, and goes in
/// when its time has come; nothing else changes.
fn replace(node: &Node, client: &mut Client, tree: &Path, version: &str, held: HeldEdit) {
    let before = (claim_uid(node), topic_ids(node));
    let pod = pod_uid(node);
    node.shell(&format!(
        "cd {} && kubectl apply -k deploy/cluster && kubectl apply -k deploy/",
        tree.display()
    ));
    another_pod_is_ready(node, &pod);
    runs(node, version);
    held.waits(node);
    held.goes_in(node, client);
    topics_are_ready(node);
    assert_eq!((claim_uid(node), topic_ids(node)), before);
}

/// Engine and operator that answer are of this release.
pub fn runs(node: &Node, release: &str) {
    let pod = "jsonpath={.spec.initContainers[0].image} {.spec.containers[0].image} \
               {.status.conditions[?(@.type==\"Ready\")].status}";
    let ready = format!("tidemark:{release} tidemark:{release} True");
    node.eventually(
        &ready,
        &["-n", "tidemark", "get", "pod", "tidemark-0", "-o", pod],
        |found| found == ready,
    );
    let version = binary_version(release);
    for (path, metric) in [
        ("/metrics", "tidemark_operator_build_info"),
        ("/engine/metrics", "tidemark_build_info"),
    ] {
        let wanted = format!("{metric}{{version=\"{version}\",");
        metrics(node, path, &wanted, |text| text.contains(&wanted));
    }
}
