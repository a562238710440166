//! What is removed with an installation, and with the definition of Topics: no data, and nothing of another
//! installation.
use crate::running::{
    NAMESPACE, Operator, TIMEOUT, apply, delete, event, gone, install, kubectl, manifest, ready, topic,
};
use crate::stub::Stub;
use crate::support::documentation::command;
use crate::support::kube::KubeApi;
use crate::support::wait::until;

const DELETE: &str = "{config: {retention.ms: 7d}, deletionPolicy: Delete}";

/// The commands of the documentation, with a second installation beside the one that is removed.
#[test]
fn the_definition_takes_no_data_along_and_an_installation_nothing_of_another() {
    let kube = KubeApi::start();
    install(&kube);
    let stub = Stub::start();
    let operator = Operator::start(&kube, &stub.control());
    kube.kubectl(["create", "namespace", "shop"]).run();
    let other = manifest("other", DELETE).replace(&format!("namespace: {NAMESPACE}"), "namespace: shop");
    kube.apply(&other);
    let deletions = || {
        let deletes = |change: &&String| change.starts_with("DELETE") && change.contains("Delete)");
        stub.engine().changes.iter().filter(deletes).count()
    };

    // Without the right to check the cause nothing is deleted, and that is reported; with it the deletion
    // goes on.
    apply(&kube, "orders", DELETE);
    ready(&kube, "orders", "True/Applied");
    kube.kubectl(["delete", "clusterrolebinding", "tidemark-definition"])
        .run();
    // The API server decides by a cache of the bindings.
    let may_check = kube.kubectl([
        "auth",
        "can-i",
        "get",
        "customresourcedefinitions.apiextensions.k8s.io/topics.tidemark.dev",
        "--as=system:serviceaccount:tidemark:tidemark",
    ]);
    until("the right to end", TIMEOUT, || {
        may_check.output().stdout.starts_with(b"no")
    });
    delete(&kube, "orders");
    event(&kube, "orders", "DeletionUnconfirmed");
    assert_eq!(
        topic(&kube, "orders")["metadata"]["finalizers"][0],
        "tidemark.dev/topic-data"
    );
    assert_eq!(deletions(), 0);
    kube.shell(&command("apply -k deploy/cluster"));
    gone(&kube, "orders");
    assert_eq!(deletions(), 1);

    // One installation goes; the definition, and with it the Topics of others, stay.
    apply(&kube, "clicks", DELETE);
    ready(&kube, "clicks", "True/Applied");
    kube.shell(&command("tidemark.dev/uninstall!=keep"));
    kube.kubectl(["get", "topic", "-n", "shop", "other"]).run();
    install(&kube);
    // The account of the first operator went with its installation.
    drop(operator);
    let _operator = Operator::start(&kube, &stub.control());

    // The definition goes, and with it each Topic.
    kube.shell(&command("delete -k deploy/cluster"));
    let engine = stub.engine();
    assert!(engine.topics["clicks"]["owner"].is_null(), "{:?}", engine.changes);
    drop(engine);
    assert_eq!(deletions(), 1);
    install(&kube);
    apply(&kube, "clicks", DELETE);
    ready(&kube, "clicks", "True/Applied");
    until("the topic to be owned again", TIMEOUT, || {
        !stub.engine().topics["clicks"]["owner"].is_null()
    });
    let left = kubectl(&kube, ["get", "topics", "-A", "-o", "name"]).run();
    assert_eq!(left.trim(), "topic.tidemark.dev/clicks");
}
