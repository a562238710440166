//! A backup, and its restore into another namespace. The drill of a deleted namespace follows on the same node.
use std::path::{Path, PathBuf};

use crate::client::Client;
use crate::support::documentation::{script, steps};
use crate::support::node::Node;
use crate::support::process::Start;
use crate::support::temp::TempDir;
use crate::{
    give_a_disk, images, install_as_the_manual_says, produce_orders, team, topic_ids, topics_are_ready,
};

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
fn a_backup_is_restored_and_a_namespace_is_deleted() {
    let node = &Node::start(|folder| {
        images::build(&[images::THIS], folder);
        pack_busybox(&folder.join("busybox.tar"));
    });
    give_a_disk(node);
    install_as_the_manual_says(node);
    let mut client = Client::start(node);
    let orders = produce_orders(&mut client);
    client.catch_up("billing", "Orders.v1", 3);
    drop(client);
    node.shell("kubectl delete pod client --now");
    let ids = topic_ids(node);

    // Commands run in the checkout, so the archive goes elsewhere.
    let [_, _, _, back_up, restore] =
        steps("how-to/back-up.md").map(|step| step.replace("backup.tar.gz", "$HOME/backup.tar.gz"));
    // No test can cut the power of the node.
    assert!(back_up.contains("backup.tar.gz\nsync\n"));
    assert!(restore.contains("backup.tar.gz\nkubectl -n restored exec backup -- sync\n"));
    node.shell(&back_up);
    node.shell("kubectl -n tidemark rollout status statefulset/tidemark");
    topics_are_ready(node);

    let volume = give_another_disk(node);
    let (install, adopt) = restore.trim_end().rsplit_once('\n').unwrap();
    node.shell(install);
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
    node.shell(adopt);
    node.shell("kubectl -n restored wait --for=condition=Ready topics --all --timeout=3m");
    let restored = r#"kubectl -n restored get topics -o 'jsonpath={range .items[*]}{.metadata.name}={.status.topicId}{"\n"}{end}'"#;
    assert_eq!(node.shell(restored), ids);
    let mut client = Client::of_engine_in(node, "restored");
    assert_eq!(client.read("Orders.v1", 0, 3), orders);
    topics_are_ready(node);

    // The original has the Topics of deploy/examples, one of which has a finalizer.
    node.shell(&script("delete namespace tidemark"));

    team::its_namespace_goes(node, &mut client, &volume);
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
