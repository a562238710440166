//! The upgrade from the manifests of the release `1beea8c`, by the commands of the changelog.
use serde_json::Value;

use crate::running::{apply, kubectl, topic};
use crate::support::documentation::steps;
use crate::support::kube::KubeApi;
use crate::support::peers;

fn get(kube: &KubeApi, object: &str) -> Value {
    serde_json::from_str(&kubectl(kube, ["get", object, "-o", "json"]).run()).expect("JSON")
}

/// Whether the Service `tidemark` selects the first pod of the StatefulSet.
fn clients_reach_the_pod(kube: &KubeApi) -> bool {
    let mut labels = get(kube, "statefulset/tidemark")["spec"]["template"]["metadata"]["labels"].take();
    labels["apps.kubernetes.io/pod-index"] = "0".into();
    let service = get(kube, "service/tidemark");
    let mut selector = service["spec"]["selector"].as_object().expect("labels").iter();
    selector.all(|(name, value)| labels[name] == *value)
}

#[test]
fn the_page_replaces_the_statefulset_and_keeps_claim_and_topics() {
    let [detect, upgrade, _needs_a_node] = steps("CHANGELOG.md#from-the-first-manifests");
    let kube = KubeApi::start();
    kube.shell(
        "kubectl apply -k crds -o name && kubectl wait --for=condition=Established --timeout=300s crd --all",
    );
    kube.apply(&std::fs::read_to_string(peers::source("tests/operator/first_manifests.yaml")).unwrap());
    apply(&kube, "orders", "{deletionPolicy: Delete}");
    let (claim, orders) = (get(&kube, "pvc/data-tidemark-0"), topic(&kube, "orders"));
    assert_eq!(kube.shell(&detect), "");
    assert!(clients_reach_the_pod(&kube));

    // What the page warns of, and repairs.
    let refused = kube.shell("! kubectl apply -k deploy/ 2>&1");
    assert!(
        refused.contains("StatefulSet \"tidemark\" is invalid"),
        "{refused}"
    );
    assert!(!clients_reach_the_pod(&kube));

    kube.shell(&upgrade);
    assert_eq!(kube.shell(&detect), "tidemark");
    assert!(clients_reach_the_pod(&kube));
    // A StatefulSet takes the claim TEMPLATE-NAME-INDEX if it is there.
    let set = get(&kube, "statefulset/tidemark");
    assert_eq!(set["spec"]["volumeClaimTemplates"][0]["metadata"]["name"], "data");
    assert_eq!(get(&kube, "pvc/data-tidemark-0"), claim);
    assert_eq!(topic(&kube, "orders"), orders);
    let marks = &get(&kube, "crd/topics.tidemark.dev")["metadata"]["annotations"];
    assert_eq!(marks["kustomize.toolkit.fluxcd.io/prune"], "disabled");
    assert_eq!(
        marks["argocd.argoproj.io/sync-options"],
        "Prune=false,Delete=false"
    );
}
