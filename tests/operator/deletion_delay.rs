//! `spec.deletionDelay` on a real API server: a prune, its revert, and the deletion after a restart.
use serde_json::Value;

use crate::running::{NAMESPACE, Operator, TIMEOUT, apply, delete, gone, kubectl, notes, ready};
use crate::support::kcat::produce;
use crate::support::kube::KubeApi;
use crate::support::process::Start;
use crate::support::temp::TempDir;
use crate::support::tidemark::{Tidemark, binary};
use crate::support::wait::until;
use crate::with_engine::read;

/// Creates and deletes a Topic with these further fields, and returns the id of its topic.
fn prune(kube: &KubeApi, name: &str, fields: &str, meanwhile: impl FnOnce()) -> Value {
    apply(kube, name, &format!("{{deletionPolicy: Delete, {fields}}}"));
    let id = ready(kube, name, "True/Applied")["status"]["topicId"].clone();
    meanwhile();
    delete(kube, name);
    gone(kube, name);
    id
}

pub fn a_prune_on_the_engine_can_be_undone(kube: &KubeApi) {
    let home = TempDir::new("delay");
    let engine = Tidemark::engine(home.path(), &[]);
    let mut operator = Operator::start(kube, engine.control());
    let id = prune(kube, "reverted", "deletionDelay: 24h", || {
        produce(engine.bootstrap(), "reverted", 0, &["a", "b"].map(str::to_owned));
        read(&engine, "billing", "reverted", 1);
    });
    assert!(engine.get("/v1/topics/reverted")["deletionDueMs"].is_number());
    apply(kube, "reverted", "{}");
    assert_eq!(ready(kube, "reverted", "True/Applied")["status"]["topicId"], id);
    assert!(engine.get("/v1/topics/reverted")["deletionDueMs"].is_null());

    // A reader keeps `wanted` until a Topic of another name declares it, which does not even get it.
    prune(kube, "wanted", "deletionDelay: 1s", || {
        produce(engine.bootstrap(), "wanted", 0, &["a", "b"].map(str::to_owned));
        read(&engine, "audit", "wanted", 1);
    });
    apply(kube, "stranger", "{topicName: wanted}");
    ready(kube, "stranger", "False/Conflict");
    operator.kill();
    read(&engine, "audit", "wanted", 1);
    operator.start_again();
    until("the objection", TIMEOUT, || {
        operator.log().contains("tidemark/stranger declares it")
    });
    // So the deletion has ended, and that of this Topic deletes nothing.
    until("the deletion to end", TIMEOUT, || {
        engine.get("/v1/topics/wanted")["deletionDueMs"].is_null()
    });
    delete(kube, "stranger");
    prune(kube, "unwanted", "deletionDelay: 1s", || {});
    until("the topic to go", TIMEOUT, || {
        engine.http("GET", "/v1/topics/unwanted", None).status == 404
    });
    until("its event", TIMEOUT, || {
        notes(kube, "unwanted", "Deleted")
            .iter()
            .any(|note| note.starts_with("deletionDelay is over"))
    });
    assert_eq!(engine.get("/v1/topics/wanted")["partitions"][0]["logEnd"], 2);
}

/// The table of `kubectl tidemark status`.
fn plugin_status(kube: &KubeApi) -> String {
    let home = TempDir::new("plugin");
    let plugin = home.join("kubectl-tidemark");
    std::os::unix::fs::symlink(binary(), &plugin).unwrap();
    let status = Start::new("plugin", plugin).args(["status", "-n", NAMESPACE]);
    status.env("KUBECONFIG", kube.kubeconfig()).run()
}

/// Whether the row of `name` has something below this header.
fn has_cell(table: &str, name: &str, header: &str) -> bool {
    let column = table.lines().find_map(|line| line.find(header)).expect(table);
    let row = table.lines().find(|line| line.split(' ').next() == Some(name));
    row.expect(table)
        .chars()
        .nth(column)
        .is_some_and(|first| first != ' ')
}

pub fn only_this_one_is_deleting(kube: &KubeApi, deleted: &str, other: &str) {
    for table in [kubectl(kube, ["get", "topics"]).run(), plugin_status(kube)] {
        let cells = [deleted, other].map(|name| has_cell(&table, name, "DELETING"));
        assert_eq!(cells, [true, false], "{table}");
    }
}

fn pending(kube: &KubeApi) -> Value {
    let cluster = kubectl(kube, ["get", "kafkacluster", "prod", "-o", "json"]).run();
    serde_json::from_str::<Value>(&cluster).unwrap()["status"]["pendingDeletions"].clone()
}

/// Leaves two pending deletions on the KafkaCluster `prod`. Returns the id of the topic `reverted`.
pub fn prune_on_a_cluster(kube: &KubeApi) -> Value {
    let fields = "clusterRef: {name: prod}, deletionDelay: 24h, readers: {required: [audit]}";
    let id = prune(kube, "reverted", fields, || {});
    let stored = &pending(kube)["reverted"];
    assert_eq!(stored["owner"], "tidemark/reverted");
    assert_eq!(stored["readers"]["required"][0], "audit");
    let clusters = kubectl(kube, ["get", "kafkaclusters"]).run();
    let cells = ["prod", "away"].map(|name| has_cell(&clusters, name, "DELETIONS"));
    assert_eq!(cells, [true, false], "{clusters}");
    let shown = plugin_status(kube);
    let is_row = |line: &str| line.contains("tidemark/reverted") && line.contains("deletionDelay, ");
    assert!(
        shown.starts_with("PENDING DELETION") && shown.lines().any(is_row),
        "{shown}"
    );
    prune(
        kube,
        "doomed",
        "clusterRef: {name: prod}, deletionDelay: 1s, readers: {whenNone: Allow}",
        || {},
    );
    id
}

/// The operator is another process than in [`prune_on_a_cluster`].
pub fn one_is_reverted_and_one_deleted(
    kube: &KubeApi,
    operator: &Operator,
    id: &Value,
    exists: impl Fn(&str) -> bool,
) {
    let series = r#"tidemark_deletion_due_timestamp_seconds{cluster="tidemark/prod",topic="reverted"}"#;
    until("the metric", TIMEOUT, || operator.metric(series) > 0.0);
    apply(kube, "reverted", "{clusterRef: {name: prod}}");
    assert_eq!(ready(kube, "reverted", "True/Applied")["status"]["topicId"], *id);
    assert_eq!(pending(kube)["reverted"], Value::Null);
    until("the other topic to go", TIMEOUT, || {
        pending(kube).is_null() && !exists("doomed")
    });
    assert!(exists("reverted"));
}
