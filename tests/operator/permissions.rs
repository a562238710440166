//! Least privilege: what the API server saw the operator do is exactly what the Role of `deploy/` allows.
use std::collections::BTreeSet;

use serde_json::Value;

use crate::overlays::apply_overlay;
use crate::running::{NAMESPACE, Operator, TIMEOUT, apply, gone, install, kubectl, ready};
use crate::stub::Stub;
use crate::support::kube::KubeApi;
use crate::support::peers;
use crate::support::temp::TempDir;
use crate::support::wait::until;

/// `group/resource[/subresource] verb`.
type Right = String;

/// What the role of this name in a file allows.
fn allowed(file: &str, name: &str) -> BTreeSet<Right> {
    let text = std::fs::read_to_string(peers::source(file)).expect("a file of the tree");
    let role: Value = text
        .split("---\n")
        .map(|document| serde_saphyr::from_str::<Value>(document).expect("YAML"))
        .find(|document| document["metadata"]["name"] == name && document["rules"].is_array())
        .expect("a role");
    let mut rights = BTreeSet::new();
    let list = |value: &Value| -> Vec<String> {
        value
            .as_array()
            .into_iter()
            .flatten()
            .filter_map(|item| item.as_str().map(str::to_owned))
            .collect()
    };
    for rule in role["rules"].as_array().expect("rules") {
        assert_eq!(rule["apiGroups"].as_array().map(Vec::len), Some(1));
        for resource in list(&rule["resources"]) {
            for verb in list(&rule["verbs"]) {
                assert!(verb != "*" && resource != "*");
                rights.insert(format!(
                    "{}/{resource} {verb}",
                    rule["apiGroups"][0].as_str().unwrap_or_default()
                ));
            }
        }
    }
    rights
}

/// What the audit log reports that the ServiceAccount did.
fn used(log: &str) -> BTreeSet<Right> {
    log.lines()
        .filter_map(|line| serde_json::from_str::<Value>(line).ok())
        .filter(|event| event["user"]["username"] == format!("system:serviceaccount:{NAMESPACE}:tidemark"))
        .filter_map(|event| {
            let object = &event["objectRef"];
            let code = event["responseStatus"]["code"].as_i64().unwrap_or_default();
            assert_ne!(code, 403, "not allowed and not needed: {event}");
            let resource = object["resource"].as_str()?;
            let resource = match object["subresource"].as_str() {
                Some(subresource) => format!("{resource}/{subresource}"),
                None => resource.to_owned(),
            };
            // The one object outside of its namespace that it reads.
            assert!(
                object["namespace"] == NAMESPACE || object["name"] == "topics.tidemark.dev",
                "{event}"
            );
            Some(format!(
                "{}/{resource} {}",
                object["apiGroup"].as_str().unwrap_or_default(),
                event["verb"].as_str()?
            ))
        })
        .collect()
}

#[test]
fn each_right_is_used_and_nothing_more_is_asked_for() {
    let home = TempDir::new("audit");
    let (policy, log) = (home.join("policy.yaml"), home.join("audit.log"));
    let text = "apiVersion: audit.k8s.io/v1\nkind: Policy\nomitStages: [RequestReceived]\nrules: [{level: Metadata}]\n";
    std::fs::write(&policy, text).expect("a file in our own folder");
    let flags = [
        format!("--audit-policy-file={}", policy.display()),
        format!("--audit-log-path={}", log.display()),
    ];
    let kube = KubeApi::start_with(&[&flags[0], &flags[1]]);
    install(&kube);
    let stub = Stub::start();
    let mut operator = Operator::start(&kube, &stub.control());
    // The whole of what an operator does: finalizers, statuses, events and their series, owners that are
    // looked up, the lease.
    apply(
        &kube,
        "orders",
        "{config: {retention.ms: 7d}, deletionPolicy: Delete}",
    );
    ready(&kube, "orders", "True/Applied");
    apply(&kube, "second", "{topicName: orders}");
    ready(&kube, "second", "False/Conflict");
    // The cluster is unreachable; the Secret is read and the status written all the same.
    kube.apply(&format!(
        "{{apiVersion: v1, kind: Secret, metadata: {{name: user, namespace: {NAMESPACE}}}, stringData: {{password: p}}}}\n---\n\
         {{apiVersion: tidemark.dev/v1alpha1, kind: KafkaCluster, metadata: {{name: away, namespace: {NAMESPACE}}}, spec: \
         {{bootstrapServers: ['127.0.0.1:1'], mode: Manage, sasl: {{mechanism: PLAIN, username: u, passwordSecretRef: {{name: user}}}}}}}}\n"
    ));
    // The same event again becomes a series of the first.
    for _ in 0..2 {
        stub.emit("HeadroomLow", "orders");
    }
    kubectl(&kube, ["delete", "topic", "orders"]).run();
    gone(&kube, "orders");
    ready(&kube, "second", "True/Applied");
    let mut wanted = allowed("deploy/rbac.yaml", "tidemark");
    wanted.extend(allowed("deploy/cluster/roles.yaml", "tidemark-definition"));
    // Used only after a status could not be written, to learn whether the resource is still the same.
    let after_a_failure = "tidemark.dev/kafkaclusters get";
    assert!(wanted.remove(after_a_failure));
    // Used only where Strimzi is installed, as in its tests.
    assert!(wanted.remove("kafka.strimzi.io/kafkatopics watch"));
    assert!(wanted.remove("tidemark.dev/kafkaclusters patch"));
    until("each right to be used", TIMEOUT, || {
        let text = std::fs::read_to_string(&log).expect("a log");
        let missing: Vec<_> = wanted.difference(&used(&text)).cloned().collect();
        missing.is_empty()
    });
    operator.stop();
    let text = std::fs::read_to_string(&log).expect("a log");
    let mut used = used(&text);
    used.remove(after_a_failure);
    assert_eq!(used, wanted);
}

/// The component of `deploy/all-namespaces` beside the base, as its comment says it is used. What it allows
/// everywhere is what the Role allows in one namespace, each right of which is used; but for the lease, the
/// namespace itself and its Secrets.
#[test]
fn the_component_for_all_namespaces_gives_the_rights_that_it_takes() {
    let mut everywhere = allowed("deploy/rbac.yaml", "tidemark");
    let own = ["/leases ", "/namespaces ", "/secrets "];
    everywhere.retain(|right| !own.iter().any(|resource| right.contains(resource)));
    assert_eq!(
        allowed("deploy/cluster/roles.yaml", "tidemark-operator"),
        everywhere
    );
    let kube = KubeApi::start();
    kube.shell("kubectl apply -k deploy/cluster");
    apply_overlay(
        &kube,
        "resources: [../deploy]\ncomponents: [../deploy/all-namespaces]\n",
    );
    kube.until_crds_are_served();
    // What the pod gets is the flag that is given here.
    let set = [
        "get",
        "statefulset",
        "-n",
        NAMESPACE,
        "tidemark",
        "-o",
        "jsonpath={.spec.template.spec.containers[?(@.name==\"operator\")].env[?(@.name==\"TIDEMARK_ALL_NAMESPACES\")].value}",
    ];
    assert_eq!(kube.kubectl(set).run(), "true");
    let stub = Stub::start();
    let rights = kube.kubeconfig_of_service_account(NAMESPACE, "tidemark");
    let _operator = Operator::start_with(
        &kube,
        &stub.control(),
        rights,
        "everywhere",
        &["--all-namespaces"],
    );
    kube.kubectl(["create", "namespace", "shop"]).run();
    for (namespace, name) in [(NAMESPACE, "orders"), ("shop", "clicks")] {
        let spec = "{config: {retention.ms: 7d}, deletionPolicy: Delete}";
        let text = crate::running::manifest(name, spec).replace(
            &format!("namespace: {NAMESPACE}"),
            &format!("namespace: {namespace}"),
        );
        kube.apply(&text);
        let topic = format!("topic/{name}");
        kube.kubectl([
            "wait",
            "-n",
            namespace,
            "--for=condition=Ready",
            "--timeout=300s",
            &topic,
        ])
        .run();
        kube.kubectl(["delete", "-n", namespace, "--timeout=300s", &topic])
            .run();
        assert!(!stub.engine().topics.contains_key(name));
    }
    until("the events of both", TIMEOUT, || {
        let events = kube
            .kubectl(["get", "events.events.k8s.io", "-n", "shop", "-o", "name"])
            .output();
        !events.stdout.is_empty()
    });
}
