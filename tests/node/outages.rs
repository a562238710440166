//! What runs Tidemark ends without a word, and comes back.
mod full_volume;

use crate::client::Client;
use crate::support::node::Node;
use crate::{
    another_pod_is_ready, claim_uid, images, install_as_the_manual_says, metrics, node_with, pod_uid,
    produce_orders, topics_are_ready,
};

#[test]
fn records_survive_the_end_of_whatever_runs_them() {
    let node = &node_with(&[images::THIS]);
    node.limit_volume(full_volume::MEGABYTES);
    install_as_the_manual_says(node);
    let mut client = Client::start(node);
    let kept = produce_orders(&mut client);
    let claim = claim_uid(node);
    full_volume::has_a_way_out(node, &mut client);
    kill_the_engine(node);
    assert_eq!(client.read("Orders.v1", 0, 3), kept);
    kill_the_pod(node);
    assert_eq!(client.read("Orders.v1", 0, 3), kept);
    take_a_right_of_the_operator(node, &mut client, &kept);
    drop(client);
    kill_what_runs_the_pods(node, &kept);
    assert_eq!(claim_uid(node), claim);
}

fn kill_the_engine(node: &Node) {
    node.kill_process("/tidemark engine");
    let engine =
        "jsonpath={.status.initContainerStatuses[0].restartCount} {.status.initContainerStatuses[0].ready}";
    node.eventually(
        "the engine to be ready again",
        &["-n", "tidemark", "get", "pod", "tidemark-0", "-o", engine],
        |status| status == "1 true",
    );
    topics_are_ready(node);
}

fn kill_the_pod(node: &Node) {
    let before = pod_uid(node);
    node.shell("kubectl -n tidemark delete pod tidemark-0 --grace-period=0 --force");
    another_pod_is_ready(node, &before);
    topics_are_ready(node);
}

/// The operator may not list Topics and never becomes ready. Clients do not notice, and a drain does not wait
/// for it.
fn take_a_right_of_the_operator(node: &Node, client: &mut Client, kept: &[String]) {
    metrics(node, "/metrics", "the operator to lead", |text| {
        text.contains("tidemark_operator_leader 1")
    });
    node.shell("kubectl -n tidemark patch role tidemark --type=json -p '[{\"op\": \"remove\", \"path\": \"/rules/0\"}]'");
    let holder = "jsonpath={.spec.holderIdentity}";
    let holder = ["-n", "tidemark", "get", "lease", "tidemark", "-o", holder];
    let killed = node.kubectl(holder).run();
    node.kill_process("/tidemark operator");
    // Until the lease of the killed process runs out, the next one is a standby, and ready as such.
    node.eventually("the next process to lead", &holder, |holder| holder != killed);
    let ready = "jsonpath={.status.conditions[?(@.type==\"Ready\")].status}";
    let ready = ["-n", "tidemark", "get", "pod", "tidemark-0", "-o", ready];
    node.eventually("the pod to be not ready", &ready, |status| status == "False");
    assert_eq!(client.read("Orders.v1", 0, 3), kept);
    // A connection that is new too, by the Service.
    *client = Client::start_again(node);
    assert_eq!(client.read("Orders.v1", 0, 3), kept);
    assert_eq!(node.kubectl(ready).run(), "False");

    let before = pod_uid(node);
    node.shell("kubectl drain node --pod-selector=app.kubernetes.io/name=tidemark --timeout=2m");
    node.shell("kubectl apply -k deploy/");
    node.shell("kubectl uncordon node");
    another_pod_is_ready(node, &before);
    topics_are_ready(node);
}

/// containerd and the kubelet die and come back. The pods go on meanwhile, and nothing of theirs is lost.
fn kill_what_runs_the_pods(node: &Node, kept: &[String]) {
    let pod = "jsonpath={.metadata.uid} {.status.initContainerStatuses[0].restartCount} {.status.containerStatuses[0].restartCount}";
    let pod = ["-n", "tidemark", "get", "pod", "tidemark-0", "-o", pod];
    let before = node.kubectl(pod).run();
    for command_line in [
        "containerd --config containerd.toml",
        "kubelet --config=kubelet.yaml --kubeconfig=kubeconfig --hostname-override=node --node-ip=10.98.0.1",
    ] {
        node.kill_process(command_line);
        // A new pod needs both of them; what it reads needs the pod that was there.
        assert_eq!(
            Client::start_again(node).read("Orders.v1", 0, 3),
            kept,
            "{command_line}"
        );
        node.kubectl(["wait", "--for=condition=Ready", "node/node", "--timeout=120s"])
            .run();
        topics_are_ready(node);
        assert_eq!(
            node.kubectl(pod).run(),
            before,
            "{command_line}: the same pod, not restarted"
        );
    }
}
