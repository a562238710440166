//! The oldest Kubernetes that is supported. With `--long`, `schema` and `misspelt` run their cases on it too.
use crate::chart::{every_example_is_taken, helm};
use crate::running::{NAMESPACE, Operator, install, ready};
use crate::support::kube::KubeApi;
use crate::support::peers;
use crate::support::temp::TempDir;
use crate::support::tidemark::Tidemark;
use crate::support::wait::TIMEOUT;

#[test]
#[ignore = "long: takes minutes"]
fn chart_and_manifests_install_and_the_examples_become_ready() {
    let kube = KubeApi::start_oldest();
    let version = kube.kubectl(["get", "--raw=/version"]).run();
    assert!(version.contains("\"v1.30."), "{version}");
    let chart = std::fs::read_to_string(peers::source("deploy/helm/tidemark/Chart.yaml")).unwrap();
    assert!(chart.contains("kubeVersion: \">=1.30.0-0\""));

    let values = "admission.enabled=true,console.enabled=true,crds.keep=false";
    helm(
        &kube,
        &format!("install charted deploy/helm/tidemark -n {NAMESPACE} --create-namespace --set {values}"),
    );
    every_example_is_taken(&kube);
    // The hook needs a node.
    helm(
        &kube,
        &format!("uninstall charted -n {NAMESPACE} --no-hooks --wait"),
    );
    // Applying a definition that is still being deleted succeeds, and does not keep it.
    kube.eventually("the CRDs to go", TIMEOUT, ["get", "crd", "-o", "name"], |names| {
        !names.contains("tidemark.dev")
    });

    install(&kube);
    kube.shell("kubectl apply -k deploy/policies");
    let home = TempDir::new("oldest");
    let engine = Tidemark::engine(home.path(), &[]);
    let _operator = Operator::start(&kube, engine.control());
    kube.shell(&format!(
        "kubectl -n {NAMESPACE} apply -f deploy/examples -f deploy/kafka-cluster.yaml"
    ));
    for name in ["audit", "clicks", "orders"] {
        ready(&kube, name, "True/Applied");
    }
    let table = kube.shell(&format!(
        "kubectl -n {NAMESPACE} get topics.tidemark.dev payments"
    ));
    let (header, row) = table.split_once('\n').expect("two lines");
    assert_eq!(
        row.find("prod"),
        Some(header.find("CLUSTER").expect("a column")),
        "{table}"
    );
}
