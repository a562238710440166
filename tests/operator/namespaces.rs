//! Namespaces that the operator may not read, watched or not, and one that is being deleted.
use crate::running::{NAMESPACE, Operator, TIMEOUT, apply, delete, gone, manifest, patch, ready};
use crate::support::kube::KubeApi;
use crate::support::shell::ends_with;
use crate::support::temp::TempDir;
use crate::support::tidemark::{Tidemark, tidemark};
use crate::support::wait::{eventually, until};

const FORBIDDEN: &str = "may not list the Topics of namespace team";

pub fn only_a_hidden_owner_gives_way(kube: &KubeApi) {
    let run = |line: &str| kube.kubectl(line.split(' ')).run();
    let home = TempDir::new("namespaces");
    let engine = Tidemark::engine(home.path(), &[]);
    let rights = kube.kubeconfig_of_service_account(NAMESPACE, "tidemark");
    let bind = "-n team create rolebinding operator --clusterrole=tidemark-operator --serviceaccount=tidemark:tidemark";
    let owner = || engine.get("/v1/topics/orders")["owner"]["namespace"].clone();

    // The operator is ready without the namespace, names it, and deletes nothing that a Topic there may declare.
    run("create namespace team");
    kube.apply(&manifest("orders", "{}").replace(&format!("namespace: {NAMESPACE}"), "namespace: team"));
    let flags = ["--namespace", "team"];
    let mut operator = Operator::start_with(kube, engine.control(), rights.clone(), "operator", &flags);
    assert!(operator.get("/readyz").body.contains(FORBIDDEN));
    apply(kube, "brief", "{deletionPolicy: Delete}");
    ready(kube, "brief", "True/Applied");
    delete(kube, "brief");
    let status = ready(kube, "brief", "False/DeletionUnconfirmed").to_string();
    assert!(status.contains(FORBIDDEN), "{status}");

    run(bind);
    run("-n team wait --for=condition=Ready topic/orders --timeout=5m");
    gone(kube, "brief");
    assert_eq!(operator.get("/readyz").body, "ok\n");

    // An owner in a watched namespace keeps its topic.
    operator.stop();
    run("-n team delete rolebinding operator");
    let may_read =
        kube.kubectl("auth can-i get topics -n team --as=system:serviceaccount:tidemark:tidemark".split(' '));
    until("the right to end", TIMEOUT, || {
        may_read.output().stdout.starts_with(b"no")
    });
    apply(kube, "orders", "{adopt: true}");
    operator.start_again();
    let status = ready(kube, "orders", "False/Conflict").to_string();
    assert!(
        status.contains("is forbidden") && !status.contains("Status {"),
        "{status}"
    );
    assert_eq!(owner(), "team");
    let hook = tidemark(["release-topics", "--namespace=team,tidemark"]).env("KUBECONFIG", &rights);
    ends_with(&hook, 0, "namespace team is missing or forbidden").unwrap();

    // Once the namespace is not watched, the status advises the adoption, and that works.
    operator.stop();
    patch(kube, "orders", r#"{"spec": {"adopt": null}}"#);
    let _operator = Operator::start(kube, engine.control());
    until("the advice", TIMEOUT, || {
        ready(kube, "orders", "False/Conflict")
            .to_string()
            .contains("set spec.adopt to true")
    });
    patch(kube, "orders", r#"{"spec": {"adopt": true}}"#);
    ready(kube, "orders", "True/Applied");
    assert_eq!(owner(), NAMESPACE);
    run("-n team delete topic orders");
}

/// No controller empties a namespace here, so the test tries what Kubernetes would.
pub fn the_operators_roles_outlast_its_finalizers(kube: &KubeApi) {
    let kubectl = |line: &str| kube.kubectl(["-n", "ending"].into_iter().chain(line.split(' ')));
    let deletion = |object: &str| kubectl(&format!("delete --dry-run=server {object}"));
    let is_denied_for = |holder: &str| {
        for object in ["rolebinding/bound", "role/labelled"] {
            eventually(object, TIMEOUT, || ends_with(&deletion(object), 1, holder));
        }
    };
    let release = |resource: &str| {
        kubectl(&format!(
            r#"patch {resource} --type=merge -p {{"metadata":{{"finalizers":null}}}}"#
        ))
        .run()
    };
    for line in [
        "create namespace ending",
        "create rolebinding bound --clusterrole=tidemark-operator --serviceaccount=tidemark:tidemark",
        "create role labelled --verb=get --resource=pods",
        "label role labelled app.kubernetes.io/name=tidemark",
        "create role other --verb=get --resource=pods",
    ] {
        kubectl(line).run();
    }
    for (kind, name, finalizers, spec) in [
        ("Topic", "free", "", "{}"),
        ("Topic", "held", "tidemark.dev/topic-data", "{}"),
        (
            "KafkaCluster",
            "held",
            "tidemark.dev/guard",
            "{bootstrapServers: ['127.0.0.1:1']}",
        ),
    ] {
        kube.apply(&format!(
            "{{apiVersion: tidemark.dev/v1alpha1, kind: {kind}, spec: {spec}, \
             metadata: {{name: {name}, namespace: ending, finalizers: [{finalizers}]}}}}"
        ));
    }
    deletion("rolebinding/bound").run();

    kubectl("delete namespace ending --wait=false").run();
    is_denied_for("the operator needs it until");
    deletion("role/other").run();
    release("topic/held");
    is_denied_for("KafkaCluster held");
    release("kafkacluster/held");
    eventually("the roles to be free", TIMEOUT, || {
        ends_with(&deletion("rolebinding/bound role/labelled"), 0, "")
    });
    kubectl("delete topics,kafkaclusters --all").run();
}
