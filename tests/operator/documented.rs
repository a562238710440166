//! The pages that need an API server and no node, and the command of the chart's hook.
use serde_json::json;

use crate::running::{NAMESPACE, Operator, apply, install, patch, ready, topic};
use crate::support::documentation::{overlay, script};
use crate::support::kube::KubeApi;
use crate::support::peers;
use crate::support::shell::{Shell, ends_with};
use crate::support::tidemark::tidemark;
use crate::support::wait::{TIMEOUT, eventually};

/// A claim as a storage driver leaves it.
const BOUND_CLAIM: &str = r#"kubectl apply -f - <<EOF
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata: {name: disk}
provisioner: example.org/disk
allowVolumeExpansion: true
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: data-tidemark-0}
spec: {storageClassName: disk, accessModes: [ReadWriteOnce], resources: {requests: {storage: 20Gi}}}
EOF
kubectl patch pvc data-tidemark-0 --subresource=status -p '{"status":{"phase":"Bound"}}'"#;

#[test]
fn the_commands_for_kubectl_work() {
    let kube = KubeApi::start();
    install(&kube);
    let shell = Shell::new("kubectl").with_programs(&peers::folder("kubectl"));
    std::os::unix::fs::symlink(peers::source("deploy"), shell.join("deploy")).unwrap();
    std::fs::copy(kube.kubeconfig(), shell.join("kubeconfig")).unwrap();
    let run = |script: &str| {
        shell
            .start(script)
            .env("KUBECONFIG", "kubeconfig")
            .env("HOME", kube.home())
            .run()
    };
    run("kubectl config set-context --current --namespace=tidemark");
    let _engine = shell.serve_engine("tidemark engine");
    let operator = Operator::start(&kube, &shell.control);

    apply(&kube, "orders", "{deletionPolicy: Delete}");
    ready(&kube, "orders", "True/Applied");
    run(&script("generation=$(kubectl get topic").replace("NAME", "orders"));
    the_hook_removes_our_finalizer_from_selected_topics(&kube);
    drop(operator);

    run(&script("apply -f deploy/kafka-cluster.yaml"));
    run(&script("kubectl patch kafkaclusters").replace("NAME", "prod"));
    run(BOUND_CLAIM);
    run(&script("patch pvc data-tidemark-0"));

    let objects = run(&script("deploy/overlays/example"));
    assert!(
        objects.contains("image: registry.example.org/tidemark:") && !objects.contains("tidemark-tidemark")
    );
    kube.apply(&objects);

    std::fs::write(
        shell.join("kustomization.yaml"),
        overlay("application/kustomization.yaml"),
    )
    .unwrap();
    run("cp deploy/examples/orders.yaml deploy/argocd/presync.yaml .
         kubectl -n streaming apply -k . --dry-run=server --warnings-as-errors");
}

fn the_hook_removes_our_finalizer_from_selected_topics(kube: &KubeApi) {
    let both = json!(["tidemark.dev/topic-data", "example.org/other"]);
    patch(
        kube,
        "orders",
        &json!({"metadata": {"finalizers": both}}).to_string(),
    );
    let account = kube.kubeconfig_of_service_account(NAMESPACE, "tidemark");
    for (selector, left) in [("engine=blue", both), ("!engine", json!(["example.org/other"]))] {
        let hook = tidemark(["release-topics", "--namespace", NAMESPACE, "--selector", selector])
            .env("KUBECONFIG", &account);
        // As its Job does, where a status is written meanwhile.
        eventually("the hook", TIMEOUT, || ends_with(&hook, 0, ""));
        assert_eq!(topic(kube, "orders")["metadata"]["finalizers"], left);
    }
}
