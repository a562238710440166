//! A Topic on an Apache Kafka broker outside of the pods, beside the Topics of the engine.
use crate::support::kafka::Kafka;
use crate::support::kcat::kcat;
use crate::support::temp::TempDir;
use crate::{installed, metrics, topics_are_ready};

/// On the node itself, in whose network no other test listens.
const BROKER: &str = "10.99.0.1:19092";

/// A lowering is blocked until the reader has read on. Nothing of it is left afterwards.
#[test]
#[ignore = "long: a further node"]
fn a_topic_on_a_kafka_cluster_is_guarded() {
    let node = &installed();
    let protocols = "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,PODS:PLAINTEXT";
    let listener = format!(",PODS://{BROKER}");
    let kafka = Kafka::prepare(
        None,
        &[
            ("listeners", &listener),
            ("listener.security.protocol.map", protocols),
        ],
    );
    let logs = TempDir::new("broker");
    let _broker = node.command("env").running(kafka.command()).spawn(logs.path());
    let client = |line: &str| node.command("env").running(kcat(BROKER, line.split(' ')));
    let declare = |kind: &str, name: &str, spec: &str| {
        node.apply(&format!(
            "apiVersion: tidemark.dev/v1alpha1\nkind: {kind}\nmetadata: {{name: {name}, namespace: tidemark}}\nspec: {spec}\n"
        ));
    };
    let retain = |time: &str| {
        declare(
            "Topic",
            "invoices",
            &format!("{{clusterRef: {{name: prod}}, config: {{retention.ms: {time}}}}}"),
        )
    };
    let shows = |row: &str| {
        node.eventually(row, &["-n", "tidemark", "get", "topic", "invoices"], |shown| {
            shown
                .split_whitespace()
                .collect::<Vec<_>>()
                .join(" ")
                .contains(row)
        });
    };

    declare(
        "KafkaCluster",
        "prod",
        &format!("{{bootstrapServers: ['{BROKER}'], mode: Manage, poll: 1s}}"),
    );
    retain("7d");
    shows("7d unlimited True Applied");
    let read = client("-G ledger -X auto.offset.reset=earliest -c 1 invoices");
    client("-P -t invoices").run_with(b"read\n");
    assert_eq!(read.run().trim(), "read");
    client("-P -t invoices").run_with(b"unread\n");

    retain("1s");
    shows("7d unlimited False SlowReader ledger");
    let lag = r#"tidemark_reader_lag_records{cluster="tidemark/prod",topic="invoices""#;
    metrics(node, "/metrics", lag, |text| text.contains(lag));
    assert_eq!(read.run().trim(), "unread");
    shows("1s unlimited True Applied");

    node.shell("kubectl -n tidemark delete topic/invoices kafkacluster/prod");
    topics_are_ready(node);
}
