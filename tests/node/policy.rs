//! `deploy/networkpolicy.yaml` on a cluster that enforces what it says.
use crate::client::Client;
use crate::support::documentation::command;
use crate::support::node::{NODE_TIMEOUT, Node, Place};
use crate::support::process::ProcessGuard;
use crate::support::temp::TempDir;
use crate::support::wait::eventually;
use crate::{installed, metrics, produce_orders};

const CLIENT: Place = Place::Container("client");
const KAFKA: u16 = 9092;
const METRICS: u16 = 9098;
/// No port of Tidemark's: a second operator in the pod listens there, which leaves the work to the first.
const OTHER: u16 = 9100;

const ALLOWED: [(Place, u16); 2] = [(CLIENT, KAFKA), (CLIENT, METRICS)];
const FORBIDDEN: [(Place, u16); 2] = [(CLIENT, OTHER), (Place::Outside, KAFKA)];

/// The same connections with and without the policy, and with and without enforcement.
#[test]
fn the_network_policy_admits_only_what_it_names() {
    let node = &installed();
    let mut client = Client::start(node);
    let address = "jsonpath={.status.podIP}";
    let address = node
        .kubectl(["-n", "tidemark", "get", "pod", "tidemark-0", "-o", address])
        .run();
    let logs = TempDir::new("policy");
    let _listener = listen_on_another_port(node, &logs);
    let all = |places: &[(Place, u16)], wanted: bool| {
        for &(from, port) in places {
            eventually("connections as the policy says", NODE_TIMEOUT, || {
                let found = node.connects(from, &address, port);
                (found == wanted)
                    .then_some(())
                    .ok_or(format!("{from:?}, port {port}: {found}"))
            });
        }
    };
    let everything_is_open = || {
        all(&ALLOWED, true);
        all(&FORBIDDEN, true);
    };
    let the_policy_holds = || {
        all(&FORBIDDEN, false);
        all(&ALLOWED, true);
        for (from, port) in FORBIDDEN {
            assert!(!node.connects(from, &address, port), "{from:?}, port {port}");
        }
        metrics(node, "/metrics", "the node's own way in", |text| {
            text.contains("tidemark_operator_leader 1")
        });
    };
    everything_is_open();
    let mut enforcing = node.enforce_policies();
    // The client's namespace is not admitted yet, but it may scrape.
    all(&[(CLIENT, KAFKA)], false);
    all(&[(CLIENT, METRICS)], true);
    node.shell(&command("label namespace shop").replace("shop", "default"));
    the_policy_holds();
    produce_orders(&mut client);
    node.shell("kubectl -n tidemark delete networkpolicy tidemark");
    everything_is_open();
    node.shell("kubectl apply -k deploy/");
    the_policy_holds();
    drop(client);
    move_the_client_beside_the_engine(node);
    the_policy_holds();
    assert!(enforcing.stop().success());
    everything_is_open();
}

/// The engine's own namespace needs no label. It enforces the Pod Security Standard `restricted`.
fn move_the_client_beside_the_engine(node: &Node) {
    node.shell("kubectl delete pod client --now");
    node.apply(
        "
apiVersion: v1
kind: Pod
metadata: {name: client, namespace: tidemark}
spec:
  securityContext: {runAsNonRoot: true, seccompProfile: {type: RuntimeDefault}}
  containers:
    - name: client
      image: client:1
      imagePullPolicy: Never
      securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
",
    );
    node.shell("kubectl -n tidemark wait --for=condition=Ready pod/client --timeout=3m");
}

fn listen_on_another_port(node: &Node, logs: &TempDir) -> ProcessGuard {
    let probes = format!("0.0.0.0:{OTHER}");
    node.kubectl(["-n", "tidemark", "exec", "tidemark-0", "-c", "operator", "--"])
        .args([
            "/tidemark",
            "operator",
            "--identity",
            "second",
            "--probes",
            &probes,
            "--read-api",
            "127.0.0.1:0",
        ])
        .spawn(logs.path())
}
