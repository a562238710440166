//! A backup, and its restore beside the original. The drills of teams that leave follow on the same node.
use std::path::{Path, PathBuf};

use crate::client::Client;
use crate::support::documentation::{command, script, steps};
use crate::support::node::{NODE_TIMEOUT, Node};
use crate::support::process::Start;
use crate::support::temp::TempDir;
use crate::support::wait::eventually;
use crate::{
    give_a_disk, images, metrics, now_ms, produce_orders, records, team, topic_ids, topics_are_ready,
};

/// The values of the original, which serves all namespaces. It is installed without the list, which the chart does not
/// take beside that, so that the copy has both to override.
const VALUES: &str = "{operator: {allNamespaces: true, namespaces: [shop]}, admission: {enabled: true}, \
                      monitoring: {serviceMonitor: true, rules: true, dashboard: true}}";

/// An archive of the image of `deploy/backup/pod.yaml`, from Debian's `busybox-static`.
const PACK_BUSYBOX: &str = r#"mkdir -p root/bin
cp /bin/busybox root/bin
for applet in sleep sync tar gzip; do ln -s busybox root/bin/$applet; done
tar -cf layer.tar -C root .
printf '{"architecture": "amd64", "os": "linux", "config": {"Env": ["PATH=/bin"]}, "rootfs": {"type": "layers", "diff_ids": ["sha256:%s"]}}' \
    "$(sha256sum layer.tar | cut -d' ' -f1)" >config.json
echo '[{"Config": "config.json", "RepoTags": ["docker.io/library/busybox:1.37"], "Layers": ["layer.tar"]}]' >manifest.json
tar -cf "$0" layer.tar config.json manifest.json"#;

#[test]
#[ignore = "long: a further node"]
fn a_backup_is_restored_beside_its_original_and_teams_leave() {
    let node = &Node::start(|folder| {
        images::build(&[images::THIS], folder);
        pack_busybox(&folder.join("busybox.tar"));
    });
    give_a_disk(node);
    define_monitoring_kinds(node);
    node.shell(&format!(
        "echo '{VALUES}' >$HOME/values.yaml
        kubectl create namespace shop
        {} -f $HOME/values.yaml --set-json 'operator.namespaces=[]' --wait
        kubectl -n tidemark apply -f deploy/examples",
        command("helm install tidemark")
    ));
    topics_are_ready(node);
    let mut client = Client::start(node);
    let orders = produce_orders(&mut client);
    client.catch_up("billing", "Orders.v1", 3);
    block_a_lowering_in_shop(node, &mut client);
    drop(client);
    node.shell("kubectl delete pod client --now");
    let ids = topic_ids(node);

    // Commands run in the checkout, so the files go elsewhere.
    let [back_up, restore] = steps("how-to/engine-on-kubernetes.md#back-up-and-restore").map(|step| {
        step.replace("backup.tar.gz", "$HOME/backup.tar.gz")
            .replace("values.yaml", "$HOME/values.yaml")
    });
    // No test can cut the power of the node.
    assert!(back_up.contains("backup.tar.gz)\nsync\n"));
    assert!(restore.contains("backup.tar.gz\nkubectl -n restored exec backup -- sync\n"));
    node.shell(&back_up);
    node.shell("kubectl -n tidemark rollout status statefulset/tidemark");
    topics_are_ready(node);

    let volume = give_another_disk(node);
    let (install, adopt) = restore.trim_end().rsplit_once('\n').unwrap();
    node.shell(install);
    both_advise_to_adopt(node);
    node.shell(adopt);
    node.shell("kubectl -n restored wait --for=condition=Ready topics --all --timeout=3m");
    let restored = r#"kubectl -n restored get topics -o 'jsonpath={range .items[*]}{.metadata.name}={.status.topicId}{"\n"}{end}'"#;
    assert_eq!(node.shell(restored), ids);
    let mut client = Client::of_engine_in(node, "restored");
    assert_eq!(client.read("Orders.v1", 0, 3), orders);
    topics_are_ready(node);
    a_lowering_of_the_copy_stays_there(node);
    only_the_original_is_monitored(node);

    // A reader that catches up on the copy releases nothing of the original.
    client.catch_up("checkout", "carts", 2);
    for resource in ["topics -n shop", "topics -n tidemark"] {
        team::is_forbidden(node, resource);
    }
    shop_is_untouched(node);

    // This ends with the uninstall of the copy.
    team::teams_leave(node, &mut client, &volume);
    shop_is_untouched(node);

    // The original has the Topics of deploy/examples, one of which has a finalizer.
    node.shell(&script("delete namespace tidemark"));
}

/// The Topic also has a finalizer, which the uninstall of an operator that serves it removes.
fn block_a_lowering_in_shop(node: &Node, client: &mut Client) {
    team::declare_with_labels(node, "shop", "carts", "{}", "{deletionPolicy: Delete}");
    client.produce("carts", now_ms() - 600_000, &records("read", 1));
    client.catch_up("checkout", "carts", 1);
    client.produce("carts", now_ms() - 600_000, &records("unread", 2));
    node.shell(
        r#"kubectl -n shop patch topic carts --type=merge -p '{"spec":{"config":{"retention.ms":"1m"}}}'"#,
    );
    node.shell("kubectl -n shop wait --for=condition=Ready=False topic/carts --timeout=3m");
}

fn shop_is_untouched(node: &Node) {
    let state = r#"{.status.conditions[?(@.type=="Ready")].reason} {.metadata.finalizers}"#;
    assert_eq!(
        node.shell(&format!("kubectl -n shop get topic carts -o 'jsonpath={state}'")),
        r#"SlowReader ["tidemark.dev/topic-data"]"#
    );
}

fn a_lowering_of_the_copy_stays_there(node: &Node) {
    let limit = |seconds: f64| {
        move |text: &str| {
            let series = r#"tidemark_retention_limit_seconds{topic="clicks",partition="1"}"#;
            (sum_of(text, series) - seconds).abs() < 0.5
        }
    };
    node.shell(
        r#"kubectl -n restored patch topic clicks --type=merge -p '{"spec":{"config":{"retention.ms":"18h"}}}'"#,
    );
    let copy = "/api/v1/namespaces/restored/services/tidemark-metrics:metrics/proxy/engine/metrics";
    node.eventually("the copy's limit", &["get", "--raw", copy], limit(64_800.0));

    // The original has one watch for all namespaces, so it gets this Topic after that edit.
    team::declare_with_labels(node, "shop", "later", "{}", "{}");
    let only_its_own = |text: &str| (sum_of(text, "tidemark_operator_topics{") - 5.0).abs() < 0.5;
    metrics(node, "/metrics", "the original's five Topics", only_its_own);
    metrics(node, "/engine/metrics", "the original's limit", limit(86_400.0));
}

/// The sum of the samples of a scrape whose series begin with `prefix`.
fn sum_of(scrape: &str, prefix: &str) -> f64 {
    let samples = scrape.lines().filter(|line| line.starts_with(prefix));
    samples
        .map(|line| line.rsplit_once(' ').unwrap().1.parse::<f64>().unwrap())
        .sum()
}

/// The kinds of the Prometheus operator, without their schemas.
fn define_monitoring_kinds(node: &Node) {
    for kind in ["ServiceMonitor", "PrometheusRule"] {
        let plural = format!("{}s", kind.to_lowercase());
        node.apply(&format!(
            r"
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {{name: {plural}.monitoring.coreos.com}}
spec:
  group: monitoring.coreos.com
  names: {{kind: {kind}, plural: {plural}}}
  scope: Namespaced
  versions:
    - name: v1
      served: true
      storage: true
      schema: {{openAPIV3Schema: {{type: object, x-kubernetes-preserve-unknown-fields: true}}}}
"
        ));
    }
    node.shell("kubectl wait --for=condition=Established crd --all --timeout=3m");
}

fn only_the_original_is_monitored(node: &Node) {
    let namespaces = "-A -o 'jsonpath={.items[*].metadata.namespace}'";
    for objects in [
        "servicemonitors",
        "prometheusrules",
        "configmaps -l grafana_dashboard",
    ] {
        let found = node.shell(&format!("kubectl get {objects} {namespaces}"));
        assert_eq!(found, "tidemark", "{objects}");
    }
}

/// The webhook and the status of the copy, for a Topic without `spec.adopt`.
fn both_advise_to_adopt(node: &Node) {
    let apply = "kubectl label --local -f deploy/examples/orders.yaml tidemark.dev/engine=restored -o json | \
                 kubectl -n restored apply -f -";
    // An apply goes through without a warning until the API server can reach the webhook.
    let warnings = eventually("the verdict of the webhook", NODE_TIMEOUT, || {
        let printed = node.shell(&format!("{apply} --dry-run=server 2>&1"));
        printed
            .contains("blocked")
            .then(|| printed.clone())
            .ok_or(printed)
    });
    assert!(
        warnings.contains("set spec.adopt to true") && !warnings.contains("delete that one"),
        "{warnings}"
    );
    node.shell(apply);
    let status = node.eventually(
        "the advice to adopt",
        &[
            "-n",
            "restored",
            "get",
            "topic",
            "orders",
            "-o",
            "jsonpath={.status}",
        ],
        |status| status.contains("set spec.adopt to true"),
    );
    assert!(
        status.contains("Conflict") && !status.contains("Status {"),
        "{status}"
    );
}

fn pack_busybox(archive: &Path) {
    let work = TempDir::new("busybox");
    Start::new("busybox", "bash")
        .args(["-euc", PACK_BUSYBOX])
        .arg(archive)
        .directory(work.path())
        .run();
}

/// Returns its folder.
fn give_another_disk(node: &Node) -> PathBuf {
    let folder = node.volume().with_file_name("another-volume");
    std::fs::create_dir(&folder).unwrap();
    node.apply(&format!(
        r"
apiVersion: v1
kind: PersistentVolume
metadata: {{name: another}}
spec:
  storageClassName: disk
  capacity: {{storage: 20Gi}}
  accessModes: [ReadWriteOnce]
  local: {{path: {}}}
  nodeAffinity: {{required: {{nodeSelectorTerms: [{{matchExpressions: [{{key: kubernetes.io/hostname, operator: In, values: [node]}}]}}]}}}}
",
        folder.display()
    ));
    folder
}
