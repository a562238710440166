//! More than one installation, and more than one engine in a namespace, by the overlays of the documentation.
use serde_json::Value;

use crate::running::{NAMESPACE, Operator, TIMEOUT, apply, install, kubectl, ready};
use crate::stub::Stub;
use crate::support::documentation::overlay;
use crate::support::kube::KubeApi;
use crate::support::peers;
use crate::support::process::Start;
use crate::support::temp::TempDir;
use crate::support::wait::until;

/// The folder of a kustomization, as if it were beside `deploy`.
#[track_caller]
pub fn overlay_folder(text: &str) -> TempDir {
    let folder = TempDir::new("overlay");
    // Kustomize takes a base by a relative path only.
    let own = folder.path().canonicalize().expect("a folder");
    let root = "../".repeat(own.components().count() - 1);
    let source = format!("{root}{}/deploy", &env!("CARGO_MANIFEST_DIR")[1..]);
    std::fs::write(
        folder.join("kustomization.yaml"),
        text.replace("../deploy", &source),
    )
    .expect("a file in our own folder");
    folder
}

/// The objects of a kustomization.
#[track_caller]
pub fn build_overlay(text: &str) -> String {
    let folder = overlay_folder(text);
    Start::new("kubectl", peers::executable("kubectl"))
        .arg("kustomize")
        .arg(folder.path())
        .run()
}

/// Applies a kustomization.
#[track_caller]
pub fn apply_overlay(kube: &KubeApi, text: &str) {
    let folder = overlay_folder(text);
    let folder = folder.path().display().to_string();
    kube.kubectl(["apply", "-k", &folder]).run();
}

/// The items of a kind in a namespace; in all, where there is none.
fn list(kube: &KubeApi, kind: &str, namespace: &str) -> Vec<Value> {
    let text = kube.kubectl(["get", kind, "-n", namespace, "-o", "json"]).run();
    let list: Value = serde_json::from_str(&text).expect("JSON");
    list["items"].as_array().expect("a list").clone()
}

/// What the pod template of an engine sets in the environment of its containers.
fn environment(engine: &Value, name: &str) -> String {
    let pod = &engine["spec"]["template"]["spec"];
    let containers = ["initContainers", "containers"].map(|kind| pod[kind].as_array().expect("a list"));
    let mut all = containers
        .into_iter()
        .flatten()
        .flat_map(|container| container["env"].as_array().expect("a list"));
    let found = all.find(|variable| variable["name"] == name && variable["value"].is_string());
    found.expect("it is set")["value"]
        .as_str()
        .expect("text")
        .to_owned()
}

#[test]
fn engines_share_a_namespace_and_installations_a_cluster() {
    let kube = KubeApi::start();
    install(&kube);
    for file in ["shop", "blue", "everywhere"] {
        apply_overlay(&kube, &overlay(&format!("{file}/kustomization.yaml")));
    }
    each_service_leads_to_one_engine(&kube);
    bindings_name_accounts_that_are_there(&kube);

    // Both engines of the namespace work at once, each under its own account, lease and selector.
    let stubs = [Stub::start(), Stub::start()];
    let engines = list(&kube, "statefulsets", NAMESPACE);
    assert_eq!(engines.len(), 2);
    let operators: Vec<Operator> = engines
        .iter()
        .zip(&stubs)
        .map(|(engine, stub)| {
            let account = engine["spec"]["template"]["spec"]["serviceAccountName"].as_str();
            let account = account.expect("text");
            let rights = kube.kubeconfig_of_service_account(NAMESPACE, account);
            let (lease, selector) = (
                environment(engine, "TIDEMARK_LEASE"),
                environment(engine, "TIDEMARK_SELECTOR"),
            );
            let flags = ["--lease", &lease, "--selector", &selector];
            Operator::start_with(&kube, &stub.control(), rights, account, &flags)
        })
        .collect();
    until("both to lead", TIMEOUT, || {
        operators
            .iter()
            .all(|operator| operator.metric("tidemark_operator_leader") >= 1.0)
    });
    let labelled = |name: &str, engine: &str| {
        let text = crate::running::manifest(name, "{config: {retention.ms: 7d}}");
        let label = format!("metadata: {{labels: {{tidemark.dev/engine: {engine}}}, ");
        kube.apply(&text.replace("metadata: {", &label));
    };
    labelled("nobodys", "green");
    labelled("second", "blue");
    apply(&kube, "first", "{config: {retention.ms: 7d}}");
    for (stub, name) in stubs.iter().zip(["first", "second"]) {
        ready(&kube, name, "True/Applied");
        let topics: Vec<String> = stub.engine().topics.keys().cloned().collect();
        assert_eq!(topics, [name]);
    }
    // What no operator takes is seen to be so where a user looks first.
    let shown = kubectl(&kube, ["get", "topics", "--no-headers"]).run();
    let columns = |name: &str| {
        let line = shown.lines().find(|line| line.starts_with(name));
        line.expect("a line").split_whitespace().count()
    };
    assert_eq!(columns("nobodys"), 2, "name and age: {shown}");
    assert!(columns("first") > 4, "{shown}");
}

/// Clients of one engine are never led to another, and the advertised address is the name of the Service that
/// they came by.
fn each_service_leads_to_one_engine(kube: &KubeApi) {
    for (namespace, count) in [(NAMESPACE, 2), ("shop", 1), ("platform", 1)] {
        let engines = list(kube, "statefulsets", namespace);
        assert_eq!(engines.len(), count);
        let services = list(kube, "services", namespace);
        let mut kafka = Vec::new();
        for service in &services {
            let selects = |engine: &&Value| {
                let mut labels = engine["spec"]["template"]["metadata"]["labels"].clone();
                // Kubernetes adds it to the first pod.
                labels["apps.kubernetes.io/pod-index"] = "0".into();
                let wanted = service["spec"]["selector"].as_object().expect("labels");
                wanted.iter().all(|(name, value)| labels[name] == *value)
            };
            let selected: Vec<&Value> = engines.iter().filter(selects).collect();
            assert_eq!(selected.len(), 1, "{service}");
            if service["metadata"]["name"] == environment(selected[0], "SERVICE") {
                assert_eq!(service["spec"]["ports"][0]["name"], "kafka");
                kafka.push(selected[0]["metadata"]["name"].clone());
            }
        }
        kafka.dedup();
        assert_eq!(kafka.len(), count);
    }
}

fn bindings_name_accounts_that_are_there(kube: &KubeApi) {
    let mut checked = 0;
    for kind in ["rolebindings", "clusterrolebindings"] {
        let text = kube.kubectl(["get", kind, "-A", "-o", "json"]).run();
        let all: Value = serde_json::from_str(&text).expect("JSON");
        for binding in all["items"].as_array().expect("a list") {
            let name = binding["metadata"]["name"].as_str();
            let ours = name.is_some_and(|name| name.starts_with("tidemark"));
            for subject in binding["subjects"].as_array().into_iter().flatten() {
                if ours && subject["kind"] == "ServiceAccount" {
                    let (namespace, name) = (subject["namespace"].as_str(), subject["name"].as_str());
                    let account = [
                        "get",
                        "serviceaccount",
                        "-n",
                        namespace.expect("text"),
                        name.expect("text"),
                    ];
                    kube.kubectl(account).run();
                    checked += 1;
                }
            }
        }
    }
    assert_eq!(checked, 5, "one each, and one for all namespaces");
}
