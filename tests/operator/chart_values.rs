//! What single values of the chart do, and which are refused.
use std::collections::BTreeMap;

use serde_json::{Value, json};

use crate::chart::{helm, objects, template};
use crate::support::documentation::script;
use crate::support::kube::KubeApi;
use crate::support::peers;
use crate::support::temp::TempDir;
use crate::support::tidemark::{Tidemark, tidemark};
use crate::support::wait::TIMEOUT;

fn of_kind<'a>(objects: &'a BTreeMap<String, Value>, kind: &'a str) -> impl Iterator<Item = &'a Value> {
    objects.values().filter(move |object| object["kind"] == kind)
}

fn statefulset(release: &str, args: &[&str]) -> Value {
    let objects = objects(&template(release, args).arg("--set=crds.enabled=false").run());
    of_kind(&objects, "StatefulSet").next().expect("one").clone()
}

fn variable<'a>(container: &'a Value, name: &str) -> &'a Value {
    let all = container["env"].as_array().expect("a list").iter();
    let found: Vec<&Value> = all.filter(|variable| variable["name"] == name).collect();
    assert_eq!(found.len(), 1, "{name}: {container}");
    found[0]
}

/// Flux drops symbolic links, so the chart has copies. `TIDEMARK_UPDATE=1` writes them.
#[test]
fn the_files_of_the_chart_are_copies_of_their_sources() {
    let sources = [
        "crds",
        "deploy/admission",
        "deploy/cluster",
        "deploy/monitoring",
        "deploy/strimzi",
    ]
    .map(peers::source);
    let files = std::fs::read_dir(peers::source("deploy/helm/tidemark/files")).unwrap();
    let files: Vec<_> = files.map(Result::unwrap).collect();
    assert!(!files.is_empty());
    for file in files {
        let copy = file.path();
        assert!(file.file_type().unwrap().is_file(), "{}", copy.display());
        let mut candidates = sources.iter().map(|folder| folder.join(file.file_name()));
        let source = candidates.find(|source| source.exists()).expect("a source");
        if std::env::var_os("TIDEMARK_UPDATE").is_some() {
            std::fs::copy(&source, &copy).unwrap();
        }
        assert!(
            std::fs::read(&source).unwrap() == std::fs::read(&copy).unwrap(),
            "out of date: cp {} {}",
            source.display(),
            copy.display()
        );
    }
}

#[test]
fn the_values_for_a_hosted_kubernetes_reach_their_objects() {
    let objects = objects(&template("any", &["--values=deploy/helm/tidemark/ci/hosted.yaml"]).run());
    for (name, object) in &objects {
        assert_eq!(object["metadata"]["labels"]["example.org/team"], "data", "{name}");
    }
    let one = |kind| of_kind(&objects, kind).next().expect("one");
    let (set, hook) = (one("StatefulSet"), one("Job"));
    assert_eq!(set["metadata"]["name"], "streams");
    let immutable = json!([set["spec"]["selector"], set["spec"]["volumeClaimTemplates"]]);
    assert!(!immutable.to_string().contains("example.org"), "{immutable}");
    for pod in [&set["spec"]["template"], &hook["spec"]["template"]] {
        assert_eq!(pod["metadata"]["labels"]["example.org/team"], "data");
        let image = pod["spec"]["containers"][0]["image"].as_str().unwrap();
        assert!(
            image.starts_with("registry.example.org/tidemark@sha256:"),
            "{image}"
        );
        let context = &pod["spec"]["securityContext"];
        assert!(
            ["runAsUser", "runAsGroup", "fsGroup"]
                .iter()
                .all(|id| context[id].is_null()),
            "{context}"
        );
        assert!(
            context["runAsNonRoot"] == true && context["supplementalGroups"].is_array(),
            "{context}"
        );
    }
    assert_eq!(
        one("ServiceAccount")["metadata"]["annotations"]["example.org/identity"],
        "tidemark"
    );

    let pod = &set["spec"]["template"]["spec"];
    let (engine, operator) = (&pod["initContainers"][0], &pod["containers"][0]);
    assert_eq!(variable(engine, "TIDEMARK_DURABILITY")["value"], "interval=1s");
    assert_eq!(variable(operator, "TIDEMARK_ADMISSION")["value"], "0.0.0.0:10250");
    assert_eq!(operator["ports"][1]["containerPort"], 10250.0);
    assert_eq!(
        one("NetworkPolicy")["spec"]["ingress"][2]["ports"][0]["port"],
        10250.0
    );
    assert_eq!(
        operator["volumeMounts"][1]["mountPath"],
        "/var/run/secrets/tidemark"
    );
    assert_eq!(pod["volumes"][1]["name"], operator["volumeMounts"][1]["name"]);
    for rule in one("PrometheusRule")["spec"]["groups"][0]["rules"]
        .as_array()
        .unwrap()
    {
        let link = rule["annotations"]["runbook_url"].as_str().unwrap();
        assert!(
            link.starts_with("https://git.example.org/tidemark/blob/main/docs/"),
            "{link}"
        );
    }
}

/// The claim is named after the StatefulSet, so a name that got its pod must stay.
#[test]
fn only_names_that_get_no_pod_are_shortened() {
    let name = |release: &str| {
        statefulset(release, &[])["metadata"]["name"]
            .as_str()
            .unwrap()
            .to_owned()
    };
    let longest = "a".repeat(43);
    assert_eq!(name(&longest), format!("{longest}-tidemark"));
    let names = ["b", "c", "-123456789"].map(|end| name(&format!("{longest}{end}")));
    assert!(names.iter().all(|name| name.len() == 52), "{names:?}");
    assert_ne!(names[0], names[1]);
}

#[test]
fn a_second_pod_is_not_selected_and_its_engine_does_not_start() {
    let values = "--set=admission.enabled=true,console.enabled=true,secure.enabled=true,external.advertise=kafka.example.org:9094";
    let objects = objects(&template("tidemark", &[values]).run());
    let selected: Vec<&Value> = of_kind(&objects, "Service")
        .map(|service| &service["spec"]["selector"]["apps.kubernetes.io/pod-index"])
        .collect();
    assert_eq!(selected, ["0"; 6]);
    let engine =
        &of_kind(&objects, "StatefulSet").next().unwrap()["spec"]["template"]["spec"]["initContainers"][0];
    assert_eq!(
        variable(engine, "TIDEMARK_POD_INDEX")["valueFrom"]["fieldRef"]["fieldPath"],
        "metadata.labels['apps.kubernetes.io/pod-index']"
    );

    let home = TempDir::new("second");
    let second = tidemark(["engine", "--listen=127.0.0.1:0", "--control=127.0.0.1:0"])
        .env("TIDEMARK_DATA", home.join("data"))
        .env("TIDEMARK_POD_INDEX", "1");
    let mut second = second.spawn(home.path());
    assert_eq!(second.wait(TIMEOUT).code(), Some(1));
    assert!(second.log().contains("--replicas=1"), "{}", second.log());
    assert!(!home.join("data").exists());
    for first in ["0", ""] {
        let program = tidemark(["engine"]).env("TIDEMARK_POD_INDEX", first);
        Tidemark::engine_by(program, home.path(), &[]).stop();
    }
}

#[test]
fn values_that_the_api_server_would_refuse_halfway_are_refused_first() {
    let mount = "{name: extra, mountPath: /extra}";
    let volume = "{name: extra, emptyDir: {}}";
    for (values, path) in [
        ("fullnameOverride: My_Engine", "/fullnameOverride"),
        (
            &format!("fullnameOverride: {}", "a".repeat(53)),
            "/fullnameOverride",
        ),
        ("commonLabels: {team: a b}", "/commonLabels/team"),
        ("commonLabels: {a b: c}", "/commonLabels"),
        (
            "commonLabels: {app.kubernetes.io/name: mine}",
            "/commonLabels/app.kubernetes.io~1name",
        ),
        (
            "podLabels: {app.kubernetes.io/component: mine}",
            "/podLabels/app.kubernetes.io~1component",
        ),
        (
            "podLabels: {app.kubernetes.io/instance: mine}",
            "/podLabels/app.kubernetes.io~1instance",
        ),
        ("podAnnotations: {a b: c}", "/podAnnotations"),
        (
            "serviceAccount: {annotations: {a: 1}}",
            "/serviceAccount/annotations/a",
        ),
        ("image: {digest: abc}", "/image/digest"),
        ("image: {tag: a b}", "/image/tag"),
        ("admission: {port: 9098}", "/admission/port"),
        ("admission: {port: 443}", "/admission/port"),
        ("engine: {advertise: 'kafka:70000'}", "/engine/advertise"),
        ("engine: {durability: interval=soon}", "/engine/durability"),
        ("engine: {env: [{name: A, value: 1}]}", "/engine/env/0/value"),
        (
            "engine: {resources: {limits: {memory: 1GB}}}",
            "/engine/resources/limits/memory",
        ),
        (
            "engine: {resources: {requests: {memory: 1.1Gi}}}",
            "/engine/resources/requests/memory",
        ),
        (
            "operator: {resources: {limits: {cpu: 0.005}}}",
            "/operator/resources/requests/cpu",
        ),
        ("operator: {resources: {limit: {cpu: 1}}}", "/operator/resources"),
        ("operator: {selector: 'a b'}", "/operator/selector"),
        ("operator: {ownNamespace: false}", "/operator/namespaces"),
        (
            &format!("operator: {{extraVolumeMounts: [{mount}]}}"),
            "/operator/extraVolumeMounts/0/name",
        ),
        (
            &format!("extraVolumes: [{volume}, {volume}]"),
            "/extraVolumes/1/name",
        ),
        (
            "extraVolumes: [{name: data, emptyDir: {}}]",
            "/extraVolumes/0/name",
        ),
        ("storage: {size: 0Gi}", "/storage/size"),
        ("storage: {className: Fast SSD}", "/storage/className"),
        ("secure: {issuerRef: {kind: Issuer}}", "/secure/issuerRef"),
        (
            "podSecurityContext: {runAsUser: root}",
            "/podSecurityContext/runAsUser",
        ),
        ("tolerations: [{key: a, effect: Never}]", "/tolerations/0/effect"),
        ("affinity: {node: {}}", "/affinity"),
        ("monitoring: {runbookBase: wiki}", "/monitoring/runbookBase"),
    ] {
        let output = template("tidemark", &["--values=-"]).output_with(values.as_bytes());
        let error = String::from_utf8_lossy(&output.stderr);
        assert!(
            !output.status.success() && error.contains(&format!("at '{path}'")),
            "{values}: {error}"
        );
    }
    let dotted = template("kafka.shop", &[]).output();
    assert!(
        String::from_utf8_lossy(&dotted.stderr).contains("at '/fullnameOverride'"),
        "{dotted:?}"
    );

    let fine = "engine: {durability: ack, resources: {requests: {memory: 1073741824, cpu: 0.5}, limits: {cpu: 500m}}}\n\
                operator: {selector: 'tier in (a, b),!old, team!=web'}\ntolerations: [{operator: Exists}]";
    template("tidemark", &["--values=-"]).run_with(fine.as_bytes());
}

/// The values that the manual puts after the user's own, for a restore beside the original.
#[test]
fn a_restored_copy_reaches_no_further_than_its_namespace() {
    let restore = script("helm install -n restored");
    let overrides = restore.split("EOF\n").nth(1).expect("a here-document");
    let guarding = "strimzi: {enabled: true}\nexternal: {advertise: 'kafka.example.org:9094'}\n\
                    operator: {namespaces: [shop], ownNamespace: false, env: [{name: TIDEMARK_NAMESPACE, value: shop}]}";
    let home = TempDir::new("restore");
    let render = |values: &str| {
        let file = home.join("values.yaml");
        std::fs::write(&file, values).unwrap();
        let args = [&format!("--values={}", file.display()), "--values=-"];
        template("tidemark", &args).run_with(overrides.as_bytes())
    };
    let example = |name: &str| {
        std::fs::read_to_string(peers::source(&format!("deploy/helm/tidemark/ci/{name}.yaml"))).unwrap()
    };
    for values in [
        example("everywhere"),
        example("outside"),
        example("second"),
        guarding.to_owned(),
    ] {
        let rendered = render(&values);
        for reach in [
            "TIDEMARK_NAMESPACE",
            "--all-namespaces",
            "kafka.example.org:",
            "NodePort",
            "ipBlock",
            "kind: MutatingWebhookConfiguration",
            "kind: Topic\n",
        ] {
            assert!(!rendered.contains(reach), "{reach} with {values}");
        }
        assert!(rendered.contains("- --namespace=tidemark\n"), "{values}");
        assert!(rendered.contains(r#"claimName: "data-tidemark-0""#), "{values}");
        for object in objects(&rendered).values() {
            let namespace = &object["metadata"]["namespace"];
            assert!(namespace.is_null() || namespace == "tidemark", "{object}");
        }
    }
    assert!(
        render(&example("outside")).contains("retention.ms=14d"),
        "the other values stay"
    );
}

#[test]
fn further_namespaces_add_topics_and_no_secrets() {
    let kube = KubeApi::start();
    // The longest release name, in a namespace that YAML could take for a number.
    let release = "a".repeat(53);
    let values = "operator.namespaces={default},operator.trustedNamespaces={default},admission.enabled=true,console.enabled=true";
    helm(
        &kube,
        &format!("install {release} deploy/helm/tidemark -n 2024 --create-namespace --set {values}"),
    );
    let set = kube
        .kubectl(["get", "statefulsets", "-n", "2024", "-o", "json"])
        .run();
    let set: Value = serde_json::from_str(&set).expect("JSON");
    let pod = &set["items"][0]["spec"]["template"]["spec"];
    assert_eq!(
        variable(&pod["containers"][0], "TIDEMARK_NAMESPACE")["value"],
        "default,2024"
    );
    assert_eq!(
        variable(&pod["containers"][0], "TIDEMARK_TRUSTED_NAMESPACE")["value"],
        "default"
    );
    let hooks = helm(&kube, &format!("get hooks {release} -n 2024"));
    assert!(hooks.contains("--namespace=default,2024\n"), "{hooks}");

    let account = format!(
        "--as=system:serviceaccount:2024:{}",
        pod["serviceAccountName"].as_str().unwrap()
    );
    for (namespace, resource, allowed) in [
        ("2024", "secrets", "yes"),
        ("2024", "kafkaclusters.tidemark.dev", "yes"),
        ("default", "secrets", "no"),
        ("default", "topics.tidemark.dev", "yes"),
        ("default", "kafkaclusters.tidemark.dev", "yes"),
        ("kube-public", "topics.tidemark.dev", "no"),
    ] {
        let asked = ["auth", "can-i", "get", resource, "-n", namespace, &account];
        let answer = kube.kubectl(asked).output();
        assert_eq!(
            String::from_utf8_lossy(&answer.stdout).trim(),
            allowed,
            "{asked:?}"
        );
    }

    let alone = statefulset(
        "tidemark",
        &["--set=operator.namespaces={default},operator.ownNamespace=false"],
    );
    let operator = &alone["spec"]["template"]["spec"]["containers"][0];
    assert_eq!(variable(operator, "TIDEMARK_NAMESPACE")["value"], "default");
}
