//! The kustomize paths and the chart render the recorded objects, and nothing changes in them that
//! an API server refuses to update.
use std::path::Path;

use serde_json::Value;

use crate::support::peers;
use crate::support::process::Start;
use crate::support::releases::{Build, Facts, documents, hold, values};
use crate::support::temp::TempDir;

/// Kinds with their immutable fields.
const IMMUTABLE: [(&str, &[&str]); 5] = [
    ("ClusterRoleBinding", &["/roleRef"]),
    ("CustomResourceDefinition", &["/spec/group", "/spec/scope"]),
    ("RoleBinding", &["/roleRef"]),
    ("Service", &["/spec/clusterIP"]),
    (
        "StatefulSet",
        &[
            "/spec/podManagementPolicy",
            "/spec/selector",
            "/spec/serviceName",
            "/spec/volumeClaimTemplates",
        ],
    ),
];

/// Values that turn on every optional object of the chart.
const EVERYTHING: &str = "admission.enabled=true,console.enabled=true,\
    external.advertise=kafka.example.org:9094,\
    monitoring.dashboard=true,monitoring.rules=true,monitoring.serviceMonitor=true,\
    operator.namespaces={shop},secure.enabled=true,secure.issuerRef.name=internal";

#[test]
fn kustomize_paths_keep_their_objects() {
    hold("kustomize.txt", |build| {
        let folders = std::fs::read_dir(build.checkout.join("deploy")).unwrap();
        let folders = folders.map(|entry| format!("deploy/{}", entry.unwrap().file_name().display()));
        let paths = folders.chain(["crds", "deploy"].map(str::to_owned));
        let paths = paths.filter(|path| build.checkout.join(path).join("kustomization.yaml").is_file());
        paths
            .flat_map(|path| objects(&path, &kustomize(build, &path)))
            .collect()
    });
}

#[test]
fn the_chart_keeps_its_objects() {
    hold("chart.txt", |build| {
        let mut facts = Facts::new();
        for (variant, release, set) in [
            ("defaults", "tidemark", ""),
            ("another name", "blue", ""),
            ("everything", "tidemark", EVERYTHING),
            ("all namespaces", "tidemark", "operator.allNamespaces=true"),
            ("existing claim", "tidemark", "storage.existingClaim=data"),
        ] {
            let helm = Start::new("helm", peers::executable("helm")).directory(&build.checkout);
            let chart = [
                "template",
                release,
                "deploy/helm/tidemark",
                "--namespace=tidemark",
                "--set",
                set,
            ];
            facts.extend(objects(variant, &helm.args(chart).run()));
        }
        facts
    });
}

/// A kustomization by itself, or a component in an overlay on `deploy/`.
fn kustomize(build: &Build, path: &str) -> String {
    let render = |folder: &Path| {
        let kubectl = Start::new("kubectl", peers::executable("kubectl"));
        kubectl.arg("kustomize").arg(folder).run()
    };
    let folder = build.checkout.join(path);
    let kustomization = std::fs::read_to_string(folder.join("kustomization.yaml")).unwrap();
    if documents(&kustomization)[0]["kind"] != "Component" {
        return render(&folder);
    }
    let overlay = TempDir::new("overlay");
    std::os::unix::fs::symlink(&build.checkout, overlay.join("checkout")).unwrap();
    let text = format!("namespace: tidemark\nresources: [checkout/deploy]\ncomponents: [checkout/{path}]\n");
    std::fs::write(overlay.join("kustomization.yaml"), text).unwrap();
    render(overlay.path())
}

fn objects(origin: &str, manifests: &str) -> Facts {
    let mut facts = Facts::new();
    for object in documents(manifests) {
        let text = |pointer| {
            object
                .pointer(pointer)
                .and_then(Value::as_str)
                .unwrap_or_default()
        };
        let (kind, namespace, name) = (text("/kind"), text("/metadata/namespace"), text("/metadata/name"));
        let subject = format!("{origin}: {kind} {namespace}/{name}");
        let immutable = IMMUTABLE.iter().filter(|(of, _)| *of == kind);
        for pointer in immutable.flat_map(|(_, pointers)| *pointers) {
            // As a whole: an addition to an immutable field is refused too.
            let field = values("", object.pointer(pointer).unwrap_or(&Value::Null));
            facts.insert(format!(
                "{subject} {pointer}: {}",
                Vec::from_iter(field).join(", ")
            ));
        }
        for port in object["spec"]["ports"].as_array().into_iter().flatten() {
            facts.insert(format!("{subject} port {} is {}", port["name"], port["port"]));
        }
        facts.insert(subject);
    }
    facts
}
