//! What the operator publishes on a Kafka cluster: for commands, and for an operator that is restored from Git.
use std::collections::BTreeSet;
use std::sync::Arc;

use kafka_protocol::messages::{DeleteGroupsRequest, GroupId};
use serde_json::json;
use tidemark_core::names::REGISTER_TOPIC;
use tidemark_core::telemetry::clock::{Clock as _, SystemClock};
use tidemark_core::units::DAY_MS;
use tidemark_kafka_client::{ClusterClient as _, Connector, KafkaClient, TopicPartition};
use tidemark_protocol::admin::NewTopic;
use tidemark_protocol::client::{Client, ClientRecord};
use tokio::runtime::Runtime;

use crate::running::{NAMESPACE, Operator, TIMEOUT, apply, delete, gone, install, kubectl, patch, ready};
use crate::support::kafka::Kafka;
use crate::support::kube::KubeApi;
use crate::support::shell::ends_with;
use crate::support::tidemark::tidemark;
use crate::support::wait::{eventually, until};

fn spec(fields: &str) -> String {
    format!("{{clusterRef: {{name: prod}}, {fields}}}")
}

/// `orders` has ten records that are five days old. `billing` has read them, and `archive` three.
async fn fill(bootstrap: &str) -> Option<()> {
    let client = KafkaClient::new(Connector::new([bootstrap]));
    let new = NewTopic {
        name: "orders".to_owned(),
        partitions: Some(1),
        config: vec![("retention.ms".to_owned(), Some((30 * DAY_MS).to_string()))],
        made_by: None,
    };
    let _exists = client.create_topic(&new, Some(1)).await;
    // The topic of all commits comes into being with the first question for a group.
    client
        .committed_offsets(&BTreeSet::from([Arc::from("billing")]))
        .await;
    let mut wire = Client::connect(bootstrap, "test").await.ok()?;
    wire.commit("archive", "orders", 0, 3).await.ok()?;
    wire.commit("billing", "orders", 0, 10).await.ok()?;
    let record = ClientRecord::new(SystemClock::new().wall_ms() - 5 * DAY_MS, "record");
    wire.produce("orders", 0, &vec![record; 10]).await.ok().map(drop)
}

#[test]
fn commands_and_a_restored_operator_know_what_the_operator_knew() {
    let kafka = Kafka::start(&[("log.initial.task.delay.ms", "86400000")]);
    let (kube, runtime, bootstrap) = (&KubeApi::start(), Runtime::new().unwrap(), kafka.bootstrap());
    eventually("records and commits", TIMEOUT, || {
        runtime.block_on(fill(bootstrap)).ok_or("not yet")
    });
    let prints = |line: &str, code: i32, words: &str| {
        let command = tidemark(line.split(' ')).args(["--topic", "orders", "--kafka", bootstrap]);
        eventually(words, TIMEOUT, || ends_with(&command, code, words))
    };
    install(kube);
    let rights = kube.kubeconfig_of_service_account(NAMESPACE, "tidemark");
    let mut operator = Operator::start_with(kube, "off", rights, "operator", &[]);
    let cluster = json!({"apiVersion": "tidemark.dev/v1alpha1", "kind": "KafkaCluster",
        "metadata": {"name": "prod", "namespace": NAMESPACE},
        "spec": {"bootstrapServers": [bootstrap], "mode": "Manage", "poll": "1s"}});
    let from_git = || {
        kube.apply(&cluster.to_string());
        apply(kube, "orders", &spec("minAge: 1d, config: {retention.ms: 2d}"));
    };
    from_git();
    ready(kube, "orders", "False/SlowReader");
    let named = format!("KafkaCluster {NAMESPACE}/prod has published minAge 1d for Topic {NAMESPACE}/orders");
    prints("plan --set retention.ms=1h", 2, &named);
    let edit =
        r#"patch topics.tidemark.dev/orders --type merge -p '{"spec":{"config":{"retention.ms":"20d"}}}'"#;
    prints("apply --set retention.ms=20d --yes", 2, edit);

    let client = KafkaClient::new(Connector::new([bootstrap]));
    until("the stopped group to be published", TIMEOUT, || {
        let fetched =
            runtime.block_on(client.fetch(&TopicPartition::new(&REGISTER_TOPIC.into(), 0), 0, 1 << 20));
        fetched.is_ok_and(|fetched| String::from_utf8_lossy(&fetched.batches).contains("archive"))
    });
    // Its offsets go while no operator runs, and so does all that is not in Git.
    operator.stop();
    let deletion = DeleteGroupsRequest::default().with_groups_names(vec![GroupId("archive".into())]);
    runtime.block_on(async {
        let mut wire = Client::connect(bootstrap, "test").await.unwrap();
        assert_eq!(wire.call(1, &deletion).await.unwrap().results[0].error_code, 0);
    });
    prints(
        "plan --set retention.ms=2d",
        2,
        "the last position of group archive",
    );
    patch(kube, "orders", r#"{"metadata":{"finalizers":null}}"#);
    delete(kube, "orders");
    gone(kube, "orders");
    kubectl(kube, ["delete", "kafkaclusters.tidemark.dev", "prod"]).run();
    from_git();
    operator.start_again();
    let restored = ready(kube, "orders", "False/SlowReader");
    assert!(
        restored["status"].to_string().contains("group archive"),
        "{restored:#}"
    );

    let ignoring = "config: {retention.ms: 2d}, readers: {ignored: [{group: archive, reason: ended}]}";
    apply(kube, "orders", &spec(ignoring));
    ready(kube, "orders", "True/Applied");

    // An entry ends when its Topic lets go. That of the former operator stays while its heartbeat lasts.
    apply(kube, "orders", &spec("minAge: 36h, config: {retention.ms: 2d}"));
    prints("plan --set retention.ms=30h", 2, "has published minAge 36h");
    delete(kube, "orders");
    prints("plan --set retention.ms=30h --ignore-group archive", 0, "orders");

    // So does that of a Topic that is paused from its start, or only observed.
    let restored = json!({"apiVersion": "tidemark.dev/v1alpha1", "kind": "Topic",
        "metadata": {"name": "orders", "namespace": NAMESPACE, "annotations": {"tidemark.dev/paused": "true"}},
        "spec": {"clusterRef": {"name": "prod"}, "minAge": "40h"}});
    kube.apply(&restored.to_string());
    prints("plan --set retention.ms=30h", 2, "has published minAge 40h");
    delete(kube, "orders");
    prints("plan --set retention.ms=30h --ignore-group archive", 0, "orders");
    let mut observed = cluster.clone();
    observed["spec"]["mode"] = "Observe".into();
    kube.apply(&observed.to_string());
    apply(kube, "orders", &spec("minAge: 44h, config: {retention.ms: 3d}"));
    ready(kube, "orders", "False/ObserveOnly");
    prints("plan --set retention.ms=30h", 2, "has published minAge 44h");
    delete(kube, "orders");
    prints("plan --set retention.ms=30h --ignore-group archive", 0, "orders");
}
