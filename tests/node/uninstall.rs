//! Ways to take Tidemark off a cluster, and what stays on its volume.
use crate::client::Client;
use crate::slow_reader::HeldEdit;
use crate::support::documentation::{command, script};
use crate::support::node::{NODE_TIMEOUT, Node};
use crate::support::wait::eventually;
use crate::{claim_uid, installed, now_ms, produce_orders, records, topic_id, topics_are_ready};

#[test]
#[ignore = "long: a further node"]
fn no_way_to_uninstall_takes_data_along() {
    let node = &installed();
    let mut client = Client::start(node);
    let kept = produce_orders(&mut client);
    // The reader that the last deletion waits for.
    HeldEdit::new(node, &mut client, "payments", "billing").goes_in(node, &mut client);
    drop(client);

    a_foreground_deletion_ends(node);
    all_but_the_namespace(node);
    assert_eq!(Client::start_again(node).read("Orders.v1", 0, 3), kept);
    the_namespace_last(node);
    let mut client = Client::start_again(node);
    assert_eq!(client.read("Orders.v1", 0, 3), kept);
    the_namespace_with_everything_in_it(node, &mut client);
    the_definition_at_the_very_end(node);
    free_the_volume(node);
}

/// The reverse of the install command: the claim and the Topics stay, and what is installed again goes on with
/// them.
fn all_but_the_namespace(node: &Node) {
    let before = (claim_uid(node), topic_id(node, "orders"));
    let denied = node.shell("! kubectl delete -k deploy/ 2>&1");
    assert!(denied.contains("the namespace stays"), "{denied}");
    the_pod_goes_and_the_data_stays(node);
    install_again(node);
    assert_eq!((claim_uid(node), topic_id(node, "orders")), before);
}

/// The uninstall of the manual, and then the namespace. Nothing holds it; what is on the volume is kept, and taken up by a new
/// installation.
fn the_namespace_last(node: &Node) {
    let before = topic_id(node, "orders");
    let kept = data_of(node, "Orders.v1");
    assert!(kept > 0);
    node.shell(&command("tidemark.dev/uninstall!=keep"));
    the_pod_goes_and_the_data_stays(node);
    node.shell(&script(
        "get kafkaclusters.tidemark.dev -o name | xargs -I{} kubectl -n tidemark",
    ));
    node.shell(&script("delete namespace tidemark"));
    let left = node
        .kubectl(["get", "namespace", "tidemark", "--ignore-not-found", "-o", "name"])
        .run();
    assert_eq!(left, "", "the command waits for its end");
    assert_eq!(
        data_of(node, "Orders.v1"),
        kept,
        "the volume keeps what was on it"
    );

    free_the_volume(node);
    install_again(node);
    assert_eq!(topic_id(node, "orders"), before);
}

/// Makes the volume of a deleted claim available again, with its data.
fn free_the_volume(node: &Node) {
    node.eventually(
        "the volume to be free of its claim",
        &["get", "pv", "disk", "-o", "jsonpath={.status.phase}"],
        |phase| phase == "Released",
    );
    node.shell(&command("claimRef").replace("NAME", "disk"));
}

/// After the last installation: with the definition goes what Topics there are, and still no data.
fn the_definition_at_the_very_end(node: &Node) {
    node.shell(&command("delete -k deploy/cluster"));
    assert!(data_of(node, "Orders.v1") > 0);
}

fn the_pod_goes_and_the_data_stays(node: &Node) {
    eventually("the pod to be gone", NODE_TIMEOUT, || {
        let pods = node
            .kubectl(["-n", "tidemark", "get", "pods", "-o", "name"])
            .run();
        if pods.is_empty() { Ok(()) } else { Err(pods) }
    });
    assert!(data_of(node, "Orders.v1") > 0);
}

fn install_again(node: &Node) {
    node.shell(&script(
        "rollout status statefulset/tidemark\nkubectl -n tidemark apply -f deploy/examples",
    ));
    topics_are_ready(node);
}

/// As a GitOps tool prunes: with the garbage collector's own finalizer on the resource.
fn a_foreground_deletion_ends(node: &Node) {
    let manifest = |policy: &str| {
        format!(
            "apiVersion: tidemark.dev/v1alpha1\nkind: Topic\nmetadata: {{name: pruned, namespace: tidemark}}\n\
             spec: {{partitions: 1, deletionPolicy: {policy}}}\n"
        )
    };
    let folder = node.volume().join("logs/pruned-0");
    for (policy, stays) in [("Retain", true), ("Delete", false)] {
        node.apply(&manifest(policy));
        topics_are_ready(node);
        node.shell("kubectl -n tidemark delete topic pruned --cascade=foreground");
        eventually("the data to be as the policy says", NODE_TIMEOUT, || {
            (folder.exists() == stays).then_some(()).ok_or(policy)
        });
    }
}

/// The way that the documentation warns of: the namespace goes with the operator in it, while a Topic waits
/// for a reader.
fn the_namespace_with_everything_in_it(node: &Node, client: &mut Client) {
    node.apply(
        "apiVersion: tidemark.dev/v1alpha1\nkind: Topic\nmetadata: {name: payments, namespace: tidemark}\n\
         spec: {partitions: 2, config: {retention.ms: 1d, segment.ms: 1h}, deletionPolicy: Delete}\n",
    );
    topics_are_ready(node);
    client.produce("payments", now_ms(), &records("unread", 7));
    node.shell(&command("tidemark.dev/uninstall-"));
    node.shell("kubectl delete namespace tidemark --wait=false");
    node.eventually(
        "everything but Topics to be gone",
        &["-n", "tidemark", "get", "pods,statefulsets,topics", "-o", "name"],
        |left| left.lines().all(|line| line.starts_with("topic.tidemark.dev/")),
    );
    let waiting = "jsonpath={range .items[*]}{.metadata.name} {.metadata.finalizers}{\"\\n\"}{end}";
    node.eventually(
        "every Topic that nothing holds to be gone too",
        &["-n", "tidemark", "get", "topics", "-o", waiting],
        |left| {
            // The example that asks for it may wait too, if the operator was ended before it came to it.
            let waits = |line: &str| line.contains("tidemark.dev/");
            left.contains("payments ") && left.lines().all(waits)
        },
    );
    let data = || ["payments", "Orders.v1"].map(|topic| data_of(node, topic));
    let kept = data();
    assert!(kept.iter().all(|bytes| *bytes > 0), "{kept:?}");
    node.shell(&command("finalizers\":null"));
    eventually("the namespace to be gone", NODE_TIMEOUT, || {
        let left = node
            .kubectl(["get", "namespace", "tidemark", "--ignore-not-found", "-o", "name"])
            .run();
        if left.is_empty() { Ok(()) } else { Err(left) }
    });
    assert_eq!(data(), kept, "the volume keeps what was on it");
}

pub fn data_of(node: &Node, topic: &str) -> u64 {
    let folder = node.volume().join(format!("logs/{topic}-0"));
    let logs = std::fs::read_dir(folder).into_iter().flatten().flatten();
    logs.filter(|entry| entry.path().extension().is_some_and(|ending| ending == "log"))
        .map(|entry| entry.metadata().map_or(0, |metadata| metadata.len()))
        .sum()
}
