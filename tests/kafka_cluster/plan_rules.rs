//! The table of changes on a real broker: planned by the command line, by the operator and by the console, and
//! applied. And what `plan` and `status` print about a cluster.
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use serde_json::Value;
use tidemark_core::contract::{PlanQuery, WhenNone};
use tidemark_core::spec_rules::StorageKind;
use tidemark_core::storage::Storage as _;
use tidemark_core::storage::inspect::InspectStorage as _;
use tidemark_core::telemetry::clock::SystemClock;
use tidemark_kafka::TopicRecords;
use tidemark_kafka::manage::ClusterStorage;
use tidemark_kafka_client::{ClusterClient as _, Connector, KafkaClient};
use tidemark_operator::preview;
use tidemark_resource::desired::desired;
use tidemark_resource::topic::Topic;
use tokio::runtime::Runtime;

use crate::commands::until_printed;
use crate::support::kafka::Kafka;
use crate::support::plan_table;
use crate::support::ports::free_port;
use crate::support::temp::TempDir;
use crate::support::tidemark::tidemark;

/// Only the reconciler knows of these: from a Topic's annotation, and from its status.
const NOT_OF_STORAGE: [&str; 2] = ["paused", "renamed"];

#[test]
fn every_planner_of_a_cluster_and_its_apply_agree() {
    let (home, runtime) = (TempDir::new("plan-table"), Runtime::new().unwrap());
    let kafka = Kafka::start(&[("log.retention.check.interval.ms", "300000")]);
    let bootstrap = kafka.bootstrap();
    let client = || KafkaClient::new(Connector::new([bootstrap]));
    plan_table::write(home.path());
    let control = format!("127.0.0.1:{}", free_port());
    let run = tidemark(["run", "--kafka", bootstrap, "--control", &control]).directory(home.path());
    let mut running = run.spawn(home.path());
    // The topic of all commits comes into being with the first question for a group.
    runtime.block_on(async {
        client()
            .committed_offsets(&BTreeSet::from([Arc::from("billing")]))
            .await
    });
    plan_table::prepare(&runtime, home.path(), bootstrap);
    status_sees_the_run(&home, bootstrap);
    assert!(running.stop().success());

    let planned = plan_table::planned(tidemark(["plan", "--kafka", bootstrap]), home.path());
    plan_table::assert_planned("plan --kafka", &planned, StorageKind::Kafka, &[]);
    bounds_and_flags(&home, bootstrap, &planned["blocked"]);
    let (by_operator, by_console) = runtime.block_on(async {
        let managed = TopicRecords::open(&home.join("data/cluster.store")).unwrap();
        stored_plans(&ClusterStorage::new(
            client(),
            managed,
            Arc::new(SystemClock::new()),
        ))
        .await
    });
    plan_table::assert_planned("the operator", &by_operator, StorageKind::Kafka, &NOT_OF_STORAGE);
    // The console asks about topics that exist.
    let new = ["new", "new-five-replicas", "new-no-such-partition", "twin"];
    let left_out = [&NOT_OF_STORAGE[..], &new].concat();
    plan_table::assert_planned("the console", &by_console, StorageKind::Kafka, &left_out);
    drop(runtime);

    plan_table::change(home.path());
    let _running = run.spawn(home.path());
    plan_table::assert_applied(home.path(), StorageKind::Kafka);

    let import = tidemark(["import", "clamped", "--out", "imported", "--kafka", bootstrap]);
    let notes = String::from_utf8(import.directory(home.path()).output().stderr).unwrap();
    let manifest = std::fs::read_to_string(home.join("imported/clamped.yaml")).unwrap();
    assert!(
        notes.contains("that of a clamp") && !manifest.contains("retention.ms"),
        "{notes}{manifest}"
    );
}

async fn stored_plans(
    storage: &ClusterStorage<KafkaClient>,
) -> (BTreeMap<String, Value>, BTreeMap<String, Value>) {
    let (mut plans, mut what_ifs) = (BTreeMap::new(), BTreeMap::new());
    for case in plan_table::cases() {
        let mut topic: Topic = serde_json::from_value(case.after).unwrap();
        topic.metadata.namespace = Some("default".to_owned());
        topic.spec.readers.get_or_insert_default().when_none = Some(WhenNone::Refuse);
        let (name, desired) = (
            topic.topic_name(),
            desired(&topic, preview::owner(&topic)).unwrap(),
        );
        let plan = storage.plan(name, &desired).await.unwrap();
        plans.insert(case.name.to_owned(), serde_json::to_value(plan).unwrap());
        let what_if = storage.what_if(name, &desired, PlanQuery::default()).await;
        what_ifs.insert(case.name.to_owned(), serde_json::to_value(what_if.ok()).unwrap());
    }
    (plans, what_ifs)
}

fn status_sees_the_run(home: &TempDir, bootstrap: &str) {
    let manifest = "apiVersion: tidemark.dev/v1alpha1\nkind: Topic\nmetadata: {name: insync}\n\
                    spec: {config: {min.insync.replicas: 2}}\n";
    std::fs::write(home.join("topics/insync.yaml"), manifest).unwrap();
    let status = tidemark(["status", "insync", "-o", "wide"]).directory(home.path());
    let text = until_printed(&status, 0, "True Applied");
    assert!(
        text.contains("of the Kafka cluster") && text.contains(bootstrap),
        "{text}"
    );
    assert!(
        !text.contains("not running") && !text.contains("engine"),
        "{text}"
    );
}

fn bounds_and_flags(home: &TempDir, bootstrap: &str, blocked: &Value) {
    let plan = |flags: &str| {
        tidemark(["plan", "--kafka", bootstrap])
            .args(flags.split(' '))
            .directory(home.path())
    };
    let set = |flags: &str| plan(&format!("--topic blocked --set retention.ms={flags}"));
    assert_eq!(blocked["asked"], format!("the Kafka cluster at {bootstrap}"));
    assert_eq!(blocked["lowestSafe"][0]["key"], "retention.ms");

    // Only the first of the three records is older than ten days.
    let verdict: Value = serde_json::from_slice(&set("10d -o json").output().stdout).unwrap();
    let (partition, reader) = (&verdict[0]["partitions"][0], &verdict[0]["readersAtRisk"][0]);
    assert!(
        partition["exact"] == false && partition["wouldBeStart"] == 1,
        "{verdict}"
    );
    assert!(
        partition["bytesFreed"].as_i64() > Some(0) && reader["recordsAtRisk"] == 1,
        "{verdict}"
    );
    for format in ["table", "markdown"] {
        let text = until_printed(
            &set(&format!("10d -v -o {format}")),
            2,
            "with no time for an outage: retention.ms 16d",
        );
        assert!(text.contains(" about "), "{text}");
    }
    until_printed(&set("16d"), 0, "applies");
    until_printed(&set("361h"), 2, "(SlowReader)");
    until_printed(&set("361h --headroom 5m"), 0, "leaves little headroom");
    until_printed(&set("361h --headroom 2h"), 2, "(SlowReader)");
    let blocked = until_printed(&set("1d --ignore-group bill*"), 2, "(NoReadersKnown)");
    assert!(blocked.contains("groups whose offsets have expired"), "{blocked}");
    until_printed(
        &set("1d --ignore-group bill* --when-none allow"),
        0,
        "no reader is known",
    );
    until_printed(
        &set("1d --ignore-group bill* --require-group audit"),
        2,
        "on partition 0 (required group, no committed offset)",
    );
    until_printed(
        &plan("-f after/blocked.json --ignore-group bill* --when-none allow"),
        0,
        "only with the flags",
    );
    until_printed(
        &plan("--topic same --set vendor.setting=1"),
        2,
        "the Kafka cluster rejects it",
    );

    let text = until_printed(
        &plan("-f after/policies.json"),
        0,
        "deletionPolicy: Delete, readers.onLoss: Allow",
    );
    assert!(!text.contains("changes nothing"), "{text}");
}
