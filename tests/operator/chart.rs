//! The Helm chart: the same objects as `kubectl apply -k`, and a release from its installation to its end.
use std::collections::BTreeMap;

use serde_json::Value;

use crate::overlays::overlay_folder;
use crate::support::documentation::{command, overlay};
use crate::support::kube::KubeApi;
use crate::support::peers;
use crate::support::process::Start;

const KEEP: &str = "helm.sh/resource-policy";

/// Runs a line of Helm in the root of the source tree, as the administrator of `kube`.
#[track_caller]
pub fn helm(kube: &KubeApi, line: &str) -> String {
    let words = line.split(' ');
    Start::new("helm", peers::executable("helm"))
        .env("KUBECONFIG", kube.kubeconfig())
        .env("HOME", kube.home())
        .directory(peers::source("."))
        .args(words)
        .run()
}

/// What the chart makes of these values, which need no cluster.
pub fn template(release: &str, args: &[&str]) -> Start {
    Start::new("helm", peers::executable("helm"))
        .directory(peers::source("."))
        .args([
            "template",
            release,
            "deploy/helm/tidemark",
            "--namespace=tidemark",
        ])
        .args(args.iter().copied())
}

/// Objects by kind and name. An integer may be written as 17 or as 17.0.
pub fn objects(manifests: &str) -> BTreeMap<String, Value> {
    fn with_plain_numbers(value: &mut Value) {
        match value {
            Value::Number(number) => *value = number.as_f64().into(),
            Value::Array(items) => items.iter_mut().for_each(with_plain_numbers),
            Value::Object(fields) => fields.values_mut().for_each(with_plain_numbers),
            _ => {}
        }
    }
    let parse = |text: &str| -> Option<(String, Value)> {
        let mut object: Value = serde_saphyr::from_str(text).expect("YAML");
        with_plain_numbers(&mut object);
        // A patch puts its variables first.
        for containers in ["initContainers", "containers"] {
            if let Some(Value::Array(variables)) =
                object.pointer_mut(&format!("/spec/template/spec/{containers}/0/env"))
            {
                variables.sort_by_key(|variable| variable["name"].to_string());
            }
        }
        let name = format!("{} {}", object.get("kind")?, object["metadata"]["name"]);
        Some((name, object))
    };
    manifests.split("\n---\n").filter_map(parse).collect()
}

#[test]
fn the_chart_gives_the_objects_of_the_kustomizations() {
    compare("resources: [../deploy]\n", &[]);
    compare(
        "resources: [../deploy]\ncomponents: [../deploy/admission]\n",
        &["--set", "admission.enabled=true"],
    );
    compare(
        "resources: [../deploy]\ncomponents: [../deploy/console]\n",
        &["--set=console.enabled=true"],
    );
    compare(
        "resources: [../deploy]\ncomponents: [../deploy/all-namespaces]\nnamespace: tidemark\n",
        &["--set=operator.allNamespaces=true"],
    );
    // The namespace of these objects is that of the overlay.
    compare(
        "resources: [../deploy]\ncomponents: [../deploy/monitoring]\nnamespace: tidemark\n",
        &["--set=monitoring.serviceMonitor=true,monitoring.rules=true,monitoring.dashboard=true"],
    );
    compare(
        "resources: [../deploy]\ncomponents: [../deploy/openshift]\n",
        &["--set=openshift=true"],
    );
    compare(
        &overlay("runbooks/kustomization.yaml"),
        &[
            "--set=monitoring.serviceMonitor=true,monitoring.rules=true,monitoring.dashboard=true",
            "--set=monitoring.runbookBase=https://git.example.org/tidemark/blob/main",
        ],
    );
    compare(
        &overlay("alone/kustomization.yaml"),
        &["--set=engine.enabled=false,admission.enabled=true"],
    );
    compare(
        "resources: [../deploy]\nnamespace: tidemark\n\
         components: [../deploy/console, ../deploy/monitoring, ../deploy/without-engine]\n",
        &[
            "--set=engine.enabled=false,console.enabled=true",
            "--set=monitoring.serviceMonitor=true,monitoring.rules=true,monitoring.dashboard=true",
        ],
    );
    compare(
        "resources: [../deploy]\ncomponents: [../deploy/existing-claim]\n",
        &["--set=storage.existingClaim=tidemark-data"],
    );
    compare(
        "resources: [../deploy]\ncomponents: [../deploy/secure, ../deploy/cert-manager]\nnamespace: tidemark\n",
        &["--set=secure.enabled=true,secure.issuerRef.name=tidemark"],
    );
}

#[test]
fn the_chart_guards_kafka_topics_as_the_component_does() {
    let overlay = overlay_folder(
        "resources: [../deploy]\ncomponents: [../deploy/admission, ../deploy/strimzi, ../deploy/without-engine]\n",
    );
    let built = Start::new("kubectl", peers::executable("kubectl"))
        .arg("kustomize")
        .arg(overlay.path())
        .run();
    let charted = objects(&template("tidemark", &["--set=strimzi.enabled=true,engine.enabled=false"]).run());
    let mut expected = objects(&built);
    expected.retain(|name, _| name.contains("admission") || name.contains("Deployment"));
    assert!(
        expected
            .keys()
            .any(|name| name.contains("MutatingWebhookConfiguration"))
    );
    for (name, object) in &expected {
        assert_eq!(charted.get(name), Some(object), "{name}");
    }
    let rights = objects(&std::fs::read_to_string(peers::source("deploy/strimzi/rights.yaml")).unwrap());
    assert_eq!(
        charted[r#""Role" "tidemark-tidemark-strimzi""#]["rules"],
        rights[r#""Role" "tidemark-strimzi""#]["rules"]
    );
}

/// Compares an overlay with what the chart makes of these arguments.
#[track_caller]
fn compare(overlay: &str, args: &[&str]) {
    let overlay = overlay_folder(overlay);
    let mut expected = BTreeMap::new();
    for folder in [overlay.path(), &peers::source("deploy/cluster")] {
        let folder = folder.display().to_string();
        let built = Start::new("kubectl", peers::executable("kubectl"))
            .args(["kustomize", &folder])
            .run();
        expected.extend(objects(&built));
    }
    // `helm install --create-namespace` makes it.
    expected.remove(r#""Namespace" "tidemark""#).expect("a namespace");

    let mut charted = objects(&template("tidemark", args).arg("--no-hooks").run());
    for (name, object) in &mut charted {
        let once = [
            "ClusterRole",
            "CustomResourceDefinition",
            "ValidatingAdmissionPolicy",
        ]
        .iter()
        .any(|kind| name.contains(kind) && !name.contains("tidemark-tidemark"));
        let metadata = object["metadata"].as_object_mut().expect("an object");
        let annotations = metadata.get_mut("annotations").and_then(Value::as_object_mut);
        let kept = annotations.and_then(|annotations| annotations.remove(KEEP));
        assert_eq!(kept.is_some(), once, "{name}");
        if metadata
            .get("annotations")
            .is_some_and(|left| *left == serde_json::json!({}))
        {
            metadata.remove("annotations");
        }
    }
    let names = |objects: &BTreeMap<String, Value>| objects.keys().cloned().collect::<Vec<_>>();
    assert_eq!(names(&charted), names(&expected));
    for (name, object) in &expected {
        assert_eq!(&charted[name], object, "{name}");
    }
}

#[test]
fn wrong_values_are_refused_with_their_place() {
    for (value, reported) in [
        (
            "operator.selectr=a",
            "'/operator': additional properties 'selectr' not allowed",
        ),
        ("image.pullPolicy=Sometimes", "'/image/pullPolicy'"),
        ("service.nodePort=70000", "'/service/nodePort'"),
        ("service.nodePort=30092", "'/service/type'"),
        ("console.trustedHeader=X-User", "'/console/trustedFrom'"),
        (r"engine.defaults.retention\.sm=7d", "'retention.sm' not allowed"),
        (
            r"engine.defaults.retention\.ms=1.5d",
            "'/engine/defaults/retention.ms'",
        ),
        ("engine.enabled=false,secure.enabled=true", "'/secure/enabled'"),
        ("operator.replicas=-1", "'/operator/replicas'"),
        ("storage.size=lots", "'/storage/size'"),
        ("engine.advertise=kafka.example.org", "'/engine/advertise'"),
        (
            "operator.allNamespaces=true,operator.namespaces={shop}",
            "'/operator/namespaces'",
        ),
    ] {
        let output = template("tidemark", &["--set", value]).output();
        let error = String::from_utf8_lossy(&output.stderr);
        assert!(
            !output.status.success() && error.contains(reported),
            "{value}: {error}"
        );
    }
    helm_lints();
}

#[test]
fn numbers_of_a_values_file_reach_the_engine_as_written() {
    let values = b"engine: {defaults: {retention.ms: 604800000, segment.bytes: 1Gi}}";
    let objects = template("tidemark", &["-f", "-"]).run_with(values);
    assert!(
        objects.contains("retention.ms=604800000;segment.bytes=1Gi"),
        "{objects}"
    );
}

fn helm_lints() {
    Start::new("helm", peers::executable("helm"))
        .directory(peers::source("."))
        .args(["lint", "--strict", "deploy/helm/tidemark"])
        .run();
}

#[test]
#[ignore = "long: takes minutes"]
fn a_release_comes_and_goes_and_topics_stay() {
    let kube = KubeApi::start();
    install(&kube);
    kube.until_crds_are_served();
    every_example_is_taken(&kube);

    let topic = peers::source("deploy/examples/orders.yaml").display().to_string();
    kube.kubectl(["apply", "-n", "tidemark", "-f", &topic]).run();

    // An upgrade brings the definition up to date, which Helm does not do for what is in a folder `crds`.
    let older = r#"{"spec": {"names": {"shortNames": ["old"]}}}"#;
    kube.kubectl(["patch", "crd", "topics.tidemark.dev", "--type=merge", "-p", older])
        .run();
    let names = "jsonpath={.spec.names.shortNames}";
    let names = || {
        kube.kubectl(["get", "crd", "topics.tidemark.dev", "-o", names])
            .run()
    };
    let memory = "jsonpath={.spec.template.spec.initContainers[0].resources.limits.memory}";
    let memory = || {
        kube.kubectl(["get", "statefulset", "-n", "tidemark", "tidemark", "-o", memory])
            .run()
    };
    let upgrade = "upgrade tidemark deploy/helm/tidemark -n tidemark --force-conflicts";
    helm(
        &kube,
        &format!("{upgrade} --set engine.resources.limits.memory=4Gi"),
    );
    assert_eq!((names().as_str(), memory().as_str()), (r#"["tpc"]"#, "4Gi"));
    helm(&kube, "rollback tidemark 1 -n tidemark");
    assert_eq!(memory(), "1Gi");

    // A second release beside the first, which leaves the definition to it when it goes.
    let values = "crds.enabled=false,operator.selector=tidemark.dev/engine=blue";
    helm(
        &kube,
        &format!("install blue deploy/helm/tidemark -n tidemark --set {values}"),
    );
    let notes = helm(&kube, "get notes blue -n tidemark");
    let (_, example) = notes.split_once("<<EOF\n").expect("a first Topic");
    let (example, _) = example.split_once("EOF\n").expect("its end");
    let example = example.replace("name: orders", "name: first");
    kube.kubectl(["apply", "-n", "tidemark", "-f", "-"])
        .run_with(example.as_bytes());
    let selected = [
        "get",
        "topics",
        "-n",
        "tidemark",
        "-l",
        "tidemark.dev/engine=blue",
        "-o",
        "name",
    ];
    assert_eq!(kube.kubectl(selected).run().trim(), "topic.tidemark.dev/first");
    // The hook needs a node.
    helm(&kube, "uninstall tidemark -n tidemark --no-hooks");
    for left in [
        "topic/orders",
        "statefulset/blue-tidemark",
        "clusterrolebinding/tidemark-definition",
    ] {
        kube.kubectl(["get", "-n", "tidemark", left]).run();
    }
    install(&kube);
}

/// As the documentation says.
#[track_caller]
fn install(kube: &KubeApi) {
    let line = command("helm install tidemark");
    helm(kube, line.strip_prefix("helm ").expect("a command of Helm"));
}

/// The API server checks what the chart makes of each file of values in `ci/`, field by field.
pub fn every_example_is_taken(kube: &KubeApi) {
    let definitions = peers::folder("prometheus-crds").display().to_string();
    kube.kubectl(["apply", "--server-side", "-f", &definitions]).run();
    kube.until_crds_are_served();
    let folder = std::fs::read_dir(peers::source("deploy/helm/tidemark/ci")).expect("a folder");
    let files: Vec<String> = folder
        .map(|file| file.expect("an entry").path().display().to_string())
        .collect();
    assert!(!files.is_empty());
    for file in files {
        let manifests = template("example", &["--values", &file]).run();
        let apply = [
            "apply",
            "--server-side",
            "--force-conflicts",
            "--dry-run=server",
            "--validate=strict",
            "-f",
            "-",
        ];
        let output = kube.kubectl(apply).output_with(manifests.as_bytes());
        let reported = String::from_utf8_lossy(&output.stderr);
        assert!(
            output.status.success() && !reported.contains("arning"),
            "{file}: {reported}"
        );
    }
}

/// With one copy, no replica makes up for a machine that stops.
#[test]
fn an_installation_flushes_before_it_acknowledges() {
    let manifest = std::fs::read_to_string(peers::source("deploy/statefulset.yaml")).unwrap();
    assert!(manifest.contains("{name: TIDEMARK_DURABILITY, value: ack}"));
}

#[test]
fn manifests_name_the_image_of_this_version() {
    for file in ["deploy/argocd/presync.yaml", "deploy/helm/tidemark/Chart.yaml"] {
        let manifest = std::fs::read_to_string(peers::source(file)).unwrap();
        assert!(
            manifest.contains(concat!("tidemark:", env!("CARGO_PKG_VERSION"))),
            "{file}"
        );
    }
}
