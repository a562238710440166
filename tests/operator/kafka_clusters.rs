//! Topics of a real Kafka cluster, declared on a real API server, beside those of an engine.
use std::collections::BTreeSet;
use std::sync::Arc;

use serde_json::{Value, json};
use tidemark_core::telemetry::clock::{Clock as _, SystemClock};
use tidemark_kafka::overrides;
use tidemark_kafka_client::{ClusterClient as _, Connector, KafkaClient, OffsetAt, TopicPartition};
use tidemark_protocol::admin::{ConfigEdit, ConfigOperation, ConfigResource};
use tidemark_protocol::client::{Client, ClientRecord};
use tokio::runtime::Runtime;

use crate::admission::Scene;
use crate::certificates::Certificates;
use crate::deletion_delay;
use crate::running::{
    NAMESPACE, Operator, TIMEOUT, apply, condition, event, gone, kubectl, notes, pause, ready, topic,
};
use crate::stub::Stub;
use crate::support::kafka::{CLUSTER_ID, Kafka, NODE_ID};
use crate::support::kube::KubeApi;
use crate::support::many_topics::{commit_all, create_topics, produce};
use crate::support::peers;
use crate::support::ports::free_port;
use crate::support::random::is_long;
use crate::support::wait::{eventually, until};
use crate::with_engine::passes_in_a_pipeline;

const DAY: &str = "86400000";
const WEEK: &str = "604800000";
const PASSWORD: &str = "scram secret";

/// A broker that tests reach in plaintext, and the operator with TLS and a password.
struct Cluster {
    kafka: Kafka,
    secured: String,
    client: KafkaClient,
    runtime: Runtime,
}

impl Cluster {
    fn start(certificates: &Certificates) -> Self {
        let secured = format!("127.0.0.1:{}", free_port());
        let file = |name: &str| certificates.file(name).display().to_string();
        let login = "org.apache.kafka.common.security.scram.ScramLoginModule required;";
        let kafka = Kafka::start(&[
            ("listeners", &format!(",SASL_SSL://{secured}")),
            (
                "listener.security.protocol.map",
                "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,SASL_SSL:SASL_SSL",
            ),
            ("ssl.keystore.type", "PEM"),
            ("ssl.keystore.location", &file("broker-both.pem")),
            ("sasl.enabled.mechanisms", "SCRAM-SHA-512"),
            ("listener.name.sasl_ssl.scram-sha-512.sasl.jaas.config", login),
            // No pass comes between a change and what a test does about it.
            ("log.retention.check.interval.ms", "600000"),
            ("log.initial.task.delay.ms", "600000"),
        ]);
        let user = format!("SCRAM-SHA-512=[iterations=4096,password={PASSWORD}]");
        let entity = ["--alter", "--entity-type", "users", "--entity-name", "tidemark"];
        kafka.configs(entity.into_iter().chain(["--add-config", &user]));
        Self {
            client: KafkaClient::new(Connector::new([kafka.bootstrap()])),
            runtime: Runtime::new().unwrap(),
            secured,
            kafka,
        }
    }

    /// What the broker has for a setting of the topic's own. It learns of a change a little after the
    /// controller has confirmed it, so a test waits for a new value with [`Self::until_setting`].
    #[track_caller]
    fn setting(&self, key: &str) -> Option<String> {
        let resource = [ConfigResource::Topic("orders".to_owned())];
        let mut settings = eventually("the broker to answer", TIMEOUT, || {
            self.runtime
                .block_on(self.client.settings(NODE_ID, &resource, &[]))
        });
        overrides(&settings.pop()?.ok()?).remove(key)
    }

    fn has(&self, topic: &str) -> bool {
        let topics = eventually("the broker to answer", TIMEOUT, || {
            self.runtime.block_on(self.client.metadata(None))
        });
        topics.contains_key(topic)
    }

    fn set(&self, key: &str, value: &str) {
        let edit = ConfigEdit {
            name: key.to_owned(),
            operation: ConfigOperation::Set,
            value: Some(value.to_owned()),
        };
        let altered = self
            .client
            .alter_topic("orders", std::slice::from_ref(&edit), false);
        self.runtime.block_on(altered).unwrap();
    }

    #[track_caller]
    fn until_setting(&self, key: &str, value: &str) {
        until(&format!("{key} to be {value}"), TIMEOUT, || {
            self.setting(key).as_deref() == Some(value)
        });
    }

    /// Ten records that are two days old.
    fn fill(&self) {
        let then = SystemClock::new().wall_ms() - 48 * 3_600_000;
        let connected = Client::connect(self.kafka.bootstrap(), "test");
        let mut wire = self.runtime.block_on(connected).unwrap();
        for _ in 0..10 {
            // A topic exists before its partitions have their leader.
            eventually("the partition to take a record", TIMEOUT, || {
                let record = ClientRecord::new(then, b"unread".to_vec());
                self.runtime.block_on(wire.produce("orders", 0, &[record]))
            });
        }
    }

    /// Has the reader `billing` at this offset. The group's coordinator comes into being with the first
    /// question for it.
    #[track_caller]
    fn commit(&self, position: i64) {
        let groups = BTreeSet::from([Arc::from("billing")]);
        until("a coordinator", TIMEOUT, || {
            self.runtime.block_on(async {
                let _coordinator = self.client.committed_offsets(&groups).await;
                let mut wire = Client::connect(self.kafka.bootstrap(), "test").await.unwrap();
                wire.commit("billing", "orders", 0, position).await.is_ok()
            })
        });
    }
}

fn secret(kube: &KubeApi, name: &str, key: &str, value: &str) {
    let manifest = json!({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": name, "namespace": NAMESPACE},
        "stringData": {key: value}});
    kube.apply(&manifest.to_string());
}

pub fn declare_cluster(kube: &KubeApi, name: &str, spec: &str) {
    kube.apply(&format!(
        "apiVersion: tidemark.dev/v1alpha1\nkind: KafkaCluster\nmetadata: {{name: {name}, namespace: {NAMESPACE}}}\nspec: {spec}\n"
    ));
}

/// Waits until `Ready` of a KafkaCluster is `STATUS/REASON`; answers it.
#[track_caller]
pub fn cluster_ready(kube: &KubeApi, name: &str, wanted: &str) -> Value {
    let kubectl = kubectl(kube, ["get", "kafkacluster", name, "-o", "json"]);
    eventually(&format!("KafkaCluster {name} to be {wanted}"), TIMEOUT, || {
        let cluster: Value =
            serde_json::from_slice(&kubectl.output().stdout).map_err(|error| error.to_string())?;
        if condition(&cluster, "Ready") == wanted {
            Ok(cluster)
        } else {
            Err(cluster["status"].to_string())
        }
    })
}

fn orders(retention: &str) -> String {
    format!("{{clusterRef: {{name: prod}}, partitions: 2, config: {{retention.ms: {retention}}}}}")
}

#[test]
#[ignore = "long: takes minutes"]
fn topics_of_a_cluster_are_kept_beside_those_of_the_engine() {
    let scene = Scene::start();
    let kube = &scene.kube;
    what_the_api_server_refuses(kube);
    let certificates = Certificates::new();
    let mut cluster = Cluster::start(&certificates);
    let stub = Stub::start();
    let authority = std::fs::read_to_string(certificates.file("ca.pem")).unwrap();
    secret(kube, "prod-ca", "ca.crt", &authority);
    secret(kube, "prod-user", "password", PASSWORD);
    let spec = |mode: &str| {
        format!(
            "{{bootstrapServers: ['{}'], mode: {mode}, poll: 1s, tls: {{caSecretRef: {{name: prod-ca}}}}, \
             sasl: {{mechanism: SCRAM-SHA-512, username: tidemark, passwordSecretRef: {{name: prod-user}}}}}}",
            cluster.secured
        )
    };
    let (observe, manage) = (spec("Observe"), spec("Manage"));
    declare_cluster(kube, "prod", &observe);
    declare_cluster(kube, "away", "{bootstrapServers: ['127.0.0.1:1'], poll: 1s}");
    let rights = kube.kubeconfig_of_service_account(NAMESPACE, "tidemark");
    let admission = ["--admission", &format!("0.0.0.0:{}", scene.port)];
    let mut operator = Operator::start_with(kube, &stub.control(), rights, "operator", &admission);

    // Observed: reported what would be, and nothing done. One that is away holds up neither this one nor the
    // engine.
    apply(kube, "orders", &orders("7d"));
    apply(kube, "lost", "{clusterRef: {name: away}}");
    apply(kube, "clicks", "{config: {retention.ms: 7d}}");
    ready(kube, "clicks", "True/Applied");
    ready(kube, "orders", "False/ObserveOnly");
    ready(kube, "lost", "Unknown/ClusterUnreachable");
    let prod = cluster_ready(kube, "prod", "True/Healthy");
    assert_eq!(prod["status"]["clusterId"], CLUSTER_ID);
    assert_eq!(
        (&prod["status"]["brokers"], &prod["status"]["checkInterval"]),
        (&json!(1), &json!("10m"))
    );
    cluster_ready(kube, "away", "Unknown/ClusterUnreachable");
    assert_eq!(cluster.setting("retention.ms"), None);

    only_an_edit_that_protects_less_is_warned_of(kube);

    // Managed: created, and a lowering blocked by a slow reader until it has read on.
    declare_cluster(kube, "prod", &manage);
    ready(kube, "orders", "True/Applied");
    cluster.until_setting("retention.ms", WEEK);
    cluster.fill();
    cluster.commit(3);
    apply(kube, "orders", &orders("6d"));
    assert!(passes_in_a_pipeline(kube), "a safe lowering");
    apply(kube, "orders", &orders("7d"));
    assert!(passes_in_a_pipeline(kube), "a raise");
    cluster.until_setting("retention.ms", WEEK);
    a_slow_reader_is_in_warnings_and_metrics(&scene, &operator);
    apply(kube, "orders", &orders("1d"));
    assert!(!passes_in_a_pipeline(kube), "a blocked lowering");
    let blocked = ready(kube, "orders", "False/SlowReader");
    assert_eq!(
        blocked["status"]["plan"]["readersAtRisk"][0]["name"], "billing",
        "{blocked}"
    );
    assert_eq!(cluster.setting("retention.ms").as_deref(), Some(WEEK));
    cluster.commit(10);
    let applied = ready(kube, "orders", "True/Applied");
    assert_eq!(applied["status"]["ownedKeys"], json!(["retention.ms"]));
    cluster.until_setting("retention.ms", DAY);

    // What others change is set back, and what is not declared stays.
    cluster.set("max.message.bytes", "2000000");
    cluster.set("retention.ms", "1000");
    cluster.until_setting("retention.ms", DAY);
    until("the other setting to be listed", TIMEOUT, || {
        topic(kube, "orders")["status"]["unmanagedConfig"] == json!({"max.message.bytes": "2000000"})
    });

    // The oldest Topic has the topic.
    apply(kube, "second", "{clusterRef: {name: prod}, topicName: orders}");
    ready(kube, "second", "False/Conflict");
    kubectl(kube, ["delete", "topic", "second"]).run();

    a_changed_password_is_picked_up(kube);
    apply(
        kube,
        "first",
        "{clusterRef: {name: prod}, topicName: kept, deletionPolicy: Delete}",
    );
    ready(kube, "first", "True/Applied");
    assert!(
        !stub.engine().topics.contains_key("kept"),
        "it is no topic of the engine"
    );
    let pruned = deletion_delay::prune_on_a_cluster(kube);
    a_kafka_topic_is_a_conflict(kube);
    a_kept_topic_is_taken_by_adoption_only(kube, || {
        killed_before_a_change_is_verified(kube, &mut operator, &cluster);
    });
    a_pause_lets_others_lower(kube, &cluster);

    cluster.kafka.kill();
    ready(kube, "orders", "Unknown/ClusterUnreachable");
    apply(kube, "clicks", "{config: {retention.ms: 8d}}");
    ready(kube, "clicks", "True/Applied");
    cluster.kafka.start_again();
    ready(kube, "orders", "False/SlowReader");
    each_condition_of_a_blocked_change_names_the_reader(kube);
    deletion_delay::one_is_reverted_and_one_deleted(kube, &operator, &pruned, |name| cluster.has(name));

    crate::accepted_loss::is_spent_once_on_a_cluster(kube, &mut operator, cluster.kafka.bootstrap());
    more_positions_than_are_stored_do_not_stop_trim(kube, &cluster);
    crate::unreadable::stored_positions_stay_until_they_are_corrected(kube, &mut operator);

    // Sooner than the resync, which is longer than the test waits.
    kubectl(kube, ["delete", "kafkacluster", "prod"]).run();
    ready(kube, "orders", "Unknown/ClusterUnreachable");
    the_name_of_a_secret_stays_text(kube);
    operator.stop();
}

fn what_the_api_server_refuses(kube: &KubeApi) {
    let example = peers::source("deploy/kafka-cluster.yaml").display().to_string();
    let checked = ["apply", "--dry-run=server", "--validate=strict", "-f", &example];
    kubectl(kube, checked).run();
    let header = |kind: &str| {
        format!(
            "apiVersion: tidemark.dev/v1alpha1\nkind: {kind}\nmetadata: {{name: fixed, namespace: {NAMESPACE}}}\n"
        )
    };
    apply(kube, "fixed", "{clusterRef: {name: a}}");
    for (kind, spec, fragment) in [
        ("Topic", "{clusterRef: {name: b}}", "spec.clusterRef is immutable"),
        ("Topic", "{}", "spec.clusterRef is immutable"),
        (
            "Topic",
            "{clusterRef: {name: a}, partitionConfig: [{partition: 0}]}",
            "not possible on a Kafka cluster",
        ),
        (
            "KafkaCluster",
            "{bootstrapServers: ['kafka']}",
            "spec.bootstrapServers[0]",
        ),
        (
            "KafkaCluster",
            "{bootstrapServers: ['k:1'], topicsFrom: Some}",
            "spec.topicsFrom",
        ),
        (
            "KafkaCluster",
            "{bootstrapServers: ['k:1'], sasl: {mechanism: PLAIN, username: u}}",
            "passwordSecretRef",
        ),
        // Not the token that the operator has for the API server.
        (
            "KafkaCluster",
            "{bootstrapServers: ['k:1'], sasl: {mechanism: OAUTHBEARER, tokenFile: /var/run/secrets/kubernetes.io/serviceaccount/token}}",
            "spec.sasl.tokenFile",
        ),
    ] {
        let manifest = format!("{}spec: {spec}\n", header(kind));
        let refused = kubectl(kube, ["apply", "-f", "-"]).output_with(manifest.as_bytes());
        let error = String::from_utf8_lossy(&refused.stderr);
        assert!(
            !refused.status.success() && error.contains(fragment),
            "{spec}: {error}"
        );
    }
    kubectl(kube, ["delete", "topic", "fixed"]).run();
}

fn only_an_edit_that_protects_less_is_warned_of(kube: &KubeApi) {
    let warnings = |readers: &str| {
        let edit = format!(r#"{{"spec": {{"readers": {readers}}}}}"#);
        let patch = [
            "patch",
            "kafkacluster",
            "prod",
            "--dry-run=server",
            "--type=merge",
            "-p",
            &edit,
        ];
        let output = kubectl(kube, patch).output();
        assert!(output.status.success(), "{output:?}");
        String::from_utf8(output.stderr).unwrap()
    };
    until("a warning", TIMEOUT, || {
        warnings(r#"{"ignored": [{"group": "billing"}]}"#)
            .contains(": protects less: group billing is ignored")
    });
    assert_eq!(warnings(r#"{"required": ["billing"]}"#), "");
}

fn a_changed_password_is_picked_up(kube: &KubeApi) {
    secret(kube, "prod-user", "password", "wr0ng");
    let refused = cluster_ready(kube, "prod", "False/NotAuthorized");
    assert!(!refused.to_string().contains("wr0ng"), "{refused}");
    ready(kube, "orders", "False/NotAuthorized");
    secret(kube, "prod-user", "password", PASSWORD);
    cluster_ready(kube, "prod", "True/Healthy");
    ready(kube, "orders", "True/Applied");
}

/// The change is in force and no process checks its readers, one of which is reset meanwhile: the next
/// process sets it back.
fn killed_before_a_change_is_verified(kube: &KubeApi, operator: &mut Operator, cluster: &Cluster) {
    operator.arm("cluster::altered");
    apply(kube, "orders", &orders("12h"));
    operator.wait_for_death("cluster::altered");
    cluster.until_setting("retention.ms", "43200000");
    assert!(topic(kube, "orders")["status"]["note"].is_object());
    cluster.commit(3);
    operator.start_again();
    cluster.until_setting("retention.ms", DAY);
    let reported = event(kube, "orders", "RolledBack");
    assert!(
        reported.contains("retention.ms 1d → 12h was in force for"),
        "{reported}"
    );
    assert!(reported.contains("no unread record was deleted"), "{reported}");
    let rolled_back = r#"tidemark_apply_rolled_back_total{cluster="tidemark/prod",lost="false"}"#;
    until("the rollback to be counted", TIMEOUT, || {
        operator.metric(rolled_back) > 0.0
    });
    assert_eq!(operator.metric(rolled_back), 1.0);
    ready(kube, "orders", "False/SlowReader");
    until("the note to be gone", TIMEOUT, || {
        topic(kube, "orders")["status"]["note"].is_null()
    });
    assert_eq!(notes(kube, "orders", "RolledBack").len(), 1);
}

fn a_slow_reader_is_in_warnings_and_metrics(scene: &Scene, operator: &Operator) {
    let billing = r#"{cluster="tidemark/prod",topic="orders",partition="0",reader="billing",kind="group"}"#;
    until("the lag of the reader", TIMEOUT, || {
        operator.metric(&format!("tidemark_reader_lag_records{billing}")) == 7.0
    });
    for (cluster, up) in [("prod", 1), ("away", 0)] {
        let series = format!("tidemark_cluster_up{{cluster=\"tidemark/{cluster}\"}} {up}");
        until(&series, TIMEOUT, || {
            operator.get("/metrics").body.contains(&series)
        });
    }
    eventually("the verdict at kubectl apply", TIMEOUT, || {
        let warning = scene.warned("orders", &orders("1d")).remove(0);
        warning
            .starts_with("orders: blocked: billing may lose up to 7 records")
            .then_some(())
            .ok_or(warning)
    });
}

/// With the definition of Strimzi's resource only; its operator does not run.
fn a_kafka_topic_is_a_conflict(kube: &KubeApi) {
    let schema = json!({"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": true}});
    let definition = json!({"apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition",
        "metadata": {"name": "kafkatopics.kafka.strimzi.io"},
        "spec": {"group": "kafka.strimzi.io", "scope": "Namespaced", "names": {"kind": "KafkaTopic", "plural": "kafkatopics"},
            "versions": [{"name": "v1beta2", "served": true, "storage": true, "schema": schema}]}});
    kube.apply(&definition.to_string());
    let id = topic(kube, "first")["status"]["topicId"].clone();
    for (id, managed, expected) in [
        (&Value::Null, "true", "False/Conflict"),
        (&json!("of another cluster"), "true", "True/Applied"),
        (&id, "true", "False/Conflict"),
        (&id, "false", "True/Applied"),
    ] {
        let theirs = json!({"apiVersion": "kafka.strimzi.io/v1beta2", "kind": "KafkaTopic",
            "metadata": {"name": "theirs", "annotations": {"strimzi.io/managed": managed}},
            "spec": {"topicName": "kept"}, "status": {"topicId": id}});
        until("the definition to be served", TIMEOUT, || {
            kubectl(kube, ["apply", "-f", "-"])
                .output_with(theirs.to_string().as_bytes())
                .status
                .success()
        });
        ready(kube, "first", expected);
    }
    let note = event(kube, "first", "Conflict");
    assert!(note.contains("KafkaTopic tidemark/theirs"), "{note}");
}

/// The Topic `first` goes and leaves its topic. That is remembered over a `restart` of the operator.
fn a_kept_topic_is_taken_by_adoption_only(kube: &KubeApi, restart: impl FnOnce()) {
    let spec = |more: &str| format!("{{clusterRef: {{name: prod}}, topicName: kept, {more}}}");
    apply(kube, "first", &spec("deletionPolicy: Retain"));
    ready(kube, "first", "True/Applied");
    kubectl(kube, ["delete", "topic", "first"]).run();
    gone(kube, "first");
    apply(kube, "stranger", &spec("partitions: 1"));
    ready(kube, "stranger", "False/Conflict");
    restart();
    apply(kube, "stranger", &spec("partitions: 2"));
    let refused = ready(kube, "stranger", "False/Conflict");
    assert!(refused.to_string().contains("set spec.adopt"), "{refused}");
    apply(kube, "heir", &spec("adopt: true"));
    ready(kube, "heir", "True/Applied");
    // That it is the older one gives it no right either.
    apply(kube, "stranger", &spec("partitions: 3"));
    ready(kube, "stranger", "False/Conflict");
}

/// `billing` has unread records.
fn a_pause_lets_others_lower(kube: &KubeApi, cluster: &Cluster) {
    let reported = |effect: &str| {
        until(effect, TIMEOUT, || {
            let notes = notes(kube, "orders", "LoweredBehindReader");
            notes.iter().any(|note| note.contains(effect))
        });
    };
    cluster.set("retention.bytes", "1");
    reported("the retention limits were restored");
    until("the limit to be gone", TIMEOUT, || {
        cluster.setting("retention.bytes").is_none()
    });
    pause(kube, "orders", true);
    ready(kube, "orders", "False/Paused");
    cluster.set("retention.bytes", "2");
    reported("the next retention pass may delete unread records");
    assert_eq!(cluster.setting("retention.bytes").as_deref(), Some("2"));
    pause(kube, "orders", false);
}

fn each_condition_of_a_blocked_change_names_the_reader(kube: &KubeApi) {
    let conditions = topic(kube, "orders")["status"]["conditions"].to_string();
    let counts =
        ["blocked: group billing", "waits for group billing"].map(|text| conditions.matches(text).count());
    assert_eq!(counts, [2, 1], "{conditions}");
    assert!(!conditions.contains("orders: "), "{conditions}");
}

fn the_name_of_a_secret_stays_text(kube: &KubeApi) {
    let role = kubectl(kube, ["get", "role", "tidemark", "-o", "json"]).run();
    kube.apply(&role.replace("\"secrets\"", "\"limitranges\""));
    let spec = "{bootstrapServers: ['127.0.0.1:1'], tls: {caSecretRef: {name: 'a;id'}}}";
    declare_cluster(kube, "odd", spec);
    let status = cluster_ready(kube, "odd", "False/NotAuthorized")["status"].to_string();
    assert!(
        status.contains("role 'tidemark-a;id' ") && status.contains("name='a;id'"),
        "{status}"
    );
}

fn more_positions_than_are_stored_do_not_stop_trim(kube: &KubeApi, cluster: &Cluster) {
    let (groups, partitions) = if is_long() { (100, 1_000) } else { (6, 200) };
    let (names, client) = (["wide".to_owned()], &cluster.client);
    let then = SystemClock::new().wall_ms() - 48 * 3_600_000;
    cluster.runtime.block_on(async {
        create_topics(cluster.kafka.bootstrap(), &names, partitions).await;
        let records = Vec::from_iter((0..10).map(|_| ClientRecord::new(then, "old")));
        produce(
            client,
            (0..partitions).map(|number| ("wide", number)).collect(),
            &records,
        )
        .await;
        for group in 0..groups {
            let name = format!("com.example.payments.settlement-worker-{group}");
            commit_all(client, &name, &names, partitions, 3 + group % 5).await;
        }
    });
    apply(
        kube,
        "wide",
        "{clusterRef: {name: prod}, trim: {olderThan: 1h}, readers: {headroom: 1s}}",
    );
    let key = |partition| TopicPartition {
        topic: "wide".into(),
        partition,
    };
    let starts = (0..partitions)
        .map(|number| (key(number), OffsetAt::Earliest))
        .collect();
    eventually("every partition to be trimmed", TIMEOUT, || {
        let found = cluster.runtime.block_on(client.list_offsets(&starts));
        let is_trimmed = found
            .into_values()
            .all(|start| start.ok().flatten().is_some_and(|start| start.offset == 3));
        let status = topic(kube, "wide")["status"].clone();
        (is_trimmed && status["remembered"]["positionBounds"].is_array())
            .then_some(())
            .ok_or(status["conditions"].to_string())
    });
    let bytes = topic(kube, "wide")["status"].to_string().len();
    eprintln!("the status of {groups} groups on {partitions} partitions has {bytes} bytes");
    assert!(bytes < 100 << 10, "{bytes}");
}
