//! A Kafka of Strimzi: its real CRDs on a real API server, a real broker, and a stand-in for its Topic Operator.
use std::collections::BTreeSet;
use std::net::UdpSocket;

use serde_json::{Value, json};
use tidemark_core::settings::Overrides;
use tidemark_core::telemetry::clock::{Clock as _, SystemClock};
use tidemark_kafka::{edits, overrides};
use tidemark_kafka_client::{ClusterClient as _, Connector, KafkaClient, OffsetAt, TopicPartition};
use tidemark_protocol::admin::{ConfigResource, NewTopic};
use tidemark_protocol::client::{Client, ClientRecord};
use tokio::runtime::Runtime;

use super::running::{NAMESPACE, Operator, TIMEOUT};
use crate::certificates::Certificates;
use crate::documentation::script;
use crate::kafka::{CLUSTER_ID, Kafka, NODE_ID};
use crate::kube::KubeApi;
use crate::peers;
use crate::ports::free_port;
use crate::process::Start;
use crate::wait::{eventually, until};

/// Strimzi's namespace.
pub const KAFKA_NAMESPACE: &str = "kafka";
const FINALIZER: &str = "strimzi.io/topic-operator";

/// The Kafka `prod`, with Tidemark installed as its how-to page says.
pub struct Strimzi {
    pub kube: KubeApi,
    pub kafka: Kafka,
    /// They sign the certificate of the listener `tls`.
    pub certificates: Certificates,
    client: KafkaClient,
    runtime: Runtime,
}

impl Strimzi {
    pub fn start() -> Self {
        let (certificates, secured) = (Certificates::new(), format!("127.0.0.1:{}", free_port()));
        let login = "org.apache.kafka.common.security.scram.ScramLoginModule required;";
        let kafka = Kafka::start(&[
            ("listeners", &format!(",SASL_SSL://{secured}")),
            (
                "listener.security.protocol.map",
                "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,SASL_SSL:SASL_SSL",
            ),
            ("ssl.keystore.type", "PEM"),
            (
                "ssl.keystore.location",
                &certificates.file("broker-both.pem").display().to_string(),
            ),
            ("sasl.enabled.mechanisms", "SCRAM-SHA-512"),
            ("listener.name.sasl_ssl.scram-sha-512.sasl.jaas.config", login),
            // No pass comes between a change and what a test does about it.
            ("log.initial.task.delay.ms", "3600000"),
            ("log.cleaner.backoff.ms", "3600000"),
        ]);
        let strimzi = Self {
            // There is no network of Services here, so the API server connects to the endpoint itself.
            kube: KubeApi::start_with(&["--enable-aggregator-routing=true"]),
            client: KafkaClient::new(Connector::new([kafka.bootstrap()])),
            runtime: Runtime::new().expect("a runtime"),
            kafka,
            certificates,
        };
        strimzi.declare_kafka(&secured);
        strimzi.set_password("first password");
        let authority = std::fs::read_to_string(strimzi.certificates.file("ca.pem")).expect("a file");
        strimzi.secret("prod-cluster-ca-cert", &json!({"ca.crt": authority}));
        // Helm does not wait until a CRD is served.
        let install = script("strimzi.enabled=true");
        let (helm, applies) = install.split_at(install.find("kubectl").expect("applies"));
        strimzi.shell(helm).run();
        strimzi.until_crds_are_served();
        strimzi.shell(applies).run();
        let often = r#"--patch={"spec": {"poll": "1s"}}"#;
        strimzi
            .kube
            .kubectl([
                "-n",
                NAMESPACE,
                "patch",
                "kafkacluster",
                "prod",
                "--type=merge",
                often,
            ])
            .run();
        strimzi
    }

    fn declare_kafka(&self, address: &str) {
        let definitions = peers::folder("strimzi").display().to_string();
        self.kubectl(&["create", "namespace", KAFKA_NAMESPACE]).run();
        self.kubectl(&["create", "-f", &definitions]).run();
        self.until_crds_are_served();
        let listeners = json!([
            {"name": "plain", "port": 9092, "type": "internal", "tls": false},
            {"name": "tls", "port": 9093, "type": "internal", "tls": true, "authentication": {"type": "scram-sha-512"}},
        ]);
        let kafka = json!({"apiVersion": "kafka.strimzi.io/v1", "kind": "Kafka",
            "metadata": {"name": "prod", "namespace": KAFKA_NAMESPACE}, "spec": {"kafka": {"listeners": listeners}, "entityOperator": {"topicOperator": {}}}});
        self.kube.apply(&kafka.to_string());
        let status = json!({"status": {"clusterId": CLUSTER_ID, "listeners": [{"name": "tls", "bootstrapServers": address}]}});
        self.kubectl(&[
            "patch",
            "kafka",
            "prod",
            "--subresource=status",
            "--type=merge",
            "-p",
            &status.to_string(),
        ])
        .run();
    }

    /// `kubectl wait` fails on a CRD that has no conditions yet.
    fn until_crds_are_served(&self) {
        let wait = self.kubectl(&["wait", "--for=condition=Established", "crd", "--all"]);
        until("the CRDs to be served", TIMEOUT, || {
            wait.output().status.success()
        });
    }

    /// In Strimzi's namespace.
    pub fn kubectl(&self, args: &[&str]) -> Start {
        self.kube
            .kubectl(["-n", KAFKA_NAMESPACE])
            .args(args.iter().copied())
    }

    /// Lines as a person types them in the root of the source tree; programs are in the home folder too.
    pub fn shell(&self, lines: &str) -> Start {
        let programs = [
            peers::folder("kubectl"),
            peers::folder("helm"),
            self.kube.home().to_owned(),
        ];
        let programs = programs.map(|folder| folder.display().to_string()).join(":");
        Start::new("bash", "bash")
            .env("KUBECONFIG", self.kube.kubeconfig())
            .env("HOME", self.kube.home())
            .env(
                "PATH",
                format!("{programs}:{}", std::env::var("PATH").unwrap_or_default()),
            )
            .directory(peers::checkout())
            .args(["-euc", lines])
    }

    /// Replaces a Secret, as Strimzi's operators do.
    pub fn secret(&self, name: &str, data: &Value) {
        let secret =
            json!({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": name}, "stringData": data});
        self.kubectl(&["delete", "secret", name, "--ignore-not-found"])
            .run();
        self.kubectl(&["create", "-f", "-"])
            .run_with(secret.to_string().as_bytes());
    }

    /// Sets the password of the KafkaUser `tidemark`, on the broker and in its Secret.
    pub fn set_password(&self, password: &str) {
        let user = format!("SCRAM-SHA-512=[iterations=4096,password={password}]");
        self.kafka.configs([
            "--alter",
            "--entity-type",
            "users",
            "--entity-name",
            "tidemark",
            "--add-config",
            &user,
        ]);
        self.secret("tidemark", &json!({"password": password}));
    }

    /// A pod of the chart's Deployment, with its webhook on this port.
    pub fn operator(&self, name: &str, port: u16, more: &[&str]) -> Operator {
        let address = format!("0.0.0.0:{port}");
        let flags = [
            &["--admission-secret=tidemark-generated", "--admission", &address],
            more,
        ]
        .concat();
        let rights = self.kube.kubeconfig_of_service_account(NAMESPACE, "tidemark");
        Operator::start_with(&self.kube, "off", rights, name, &flags)
    }

    /// Has the Service of the webhook lead to this port.
    pub fn route_to(&self, port: u16) {
        // An endpoint may not be loopback. This only picks the address of the machine; nothing is sent.
        let socket = UdpSocket::bind("0.0.0.0:0").expect("a port");
        socket.connect("198.51.100.1:9").expect("a network");
        let address = socket.local_addr().expect("bound").ip().to_string();
        let slice = json!({"apiVersion": "discovery.k8s.io/v1", "kind": "EndpointSlice",
            "metadata": {"name": "operator", "namespace": NAMESPACE, "labels": {"kubernetes.io/service-name": "tidemark-admission"}},
            "addressType": "IPv4", "endpoints": [{"addresses": [address], "conditions": {"ready": true}}],
            "ports": [{"name": "admission", "port": port, "protocol": "TCP"}]});
        self.kube.apply(&slice.to_string());
    }

    /// The KafkaTopic of this name.
    #[track_caller]
    pub fn kafka_topic(&self, name: &str) -> Value {
        serde_json::from_str(&self.kubectl(&["get", "kafkatopic", name, "-o", "json"]).run()).expect("JSON")
    }

    /// One round of the Topic Operator over all KafkaTopics.
    #[track_caller]
    pub fn reconcile(&self) {
        let listed: Value =
            serde_json::from_str(&self.kubectl(&["get", "kafkatopics", "-o", "json"]).run()).expect("JSON");
        let mut objects = listed["items"].as_array().expect("a list").clone();
        objects.sort_by_key(|object| object["metadata"]["creationTimestamp"].to_string());
        let mut applied = BTreeSet::new();
        for object in &objects {
            self.reconcile_one(object, &mut applied);
        }
    }

    /// `applied` are the topics of older KafkaTopics.
    fn reconcile_one(&self, object: &Value, applied: &mut BTreeSet<String>) {
        let (metadata, spec) = (&object["metadata"], &object["spec"]);
        let name = metadata["name"].as_str().expect("a name");
        let topic = spec["topicName"].as_str().unwrap_or(name);
        let annotation = |name: &str| metadata["annotations"][name].as_str().unwrap_or_default();
        let is_managed = annotation("strimzi.io/managed") != "false";
        let patch = |patch: Value| {
            self.kubectl(&[
                "patch",
                "kafkatopic",
                name,
                "--type=merge",
                "-p",
                &patch.to_string(),
            ])
        };
        // Neither a pause nor another finalizer holds a deletion.
        if metadata["deletionTimestamp"].is_string() {
            if is_managed {
                self.delete_topic(topic);
            }
            patch(json!({"metadata": {"finalizers": null}})).run();
            return;
        }
        // A duplicate waits for as long as the older one is there. What was never applied gets no finalizer.
        let is_duplicate = is_managed && !applied.insert(topic.to_owned());
        if !is_managed
            || is_duplicate
            || annotation("strimzi.io/pause-reconciliation").eq_ignore_ascii_case("true")
        {
            return;
        }
        if metadata["finalizers"].is_null() {
            patch(json!({"metadata": {"finalizers": [FINALIZER]}})).run();
        }
        // The settings of a spec with too few partitions are applied all the same.
        let text = |value: &Value| value.as_str().map_or_else(|| value.to_string(), str::to_owned);
        let config = spec["config"].as_object().into_iter().flatten();
        self.set_topic(
            topic,
            &config.map(|(key, value)| (key.clone(), text(value))).collect(),
        );
        if object["status"]["observedGeneration"] != metadata["generation"] {
            let status = json!({"topicName": topic, "observedGeneration": metadata["generation"],
                "conditions": [{"type": "Ready", "status": "True"}]});
            patch(json!({"status": status})).arg("--subresource=status").run();
        }
    }

    /// The settings that a topic has of its own; `None` without the topic.
    #[track_caller]
    pub fn settings(&self, topic: &str) -> Option<Overrides> {
        let resource = [ConfigResource::Topic(topic.to_owned())];
        let mut answers = eventually("the broker to answer", TIMEOUT, || {
            self.runtime
                .block_on(self.client.settings(NODE_ID, &resource, &[]))
        });
        Some(overrides(&answers.pop()?.ok()?))
    }

    /// Has a topic of one partition with exactly these settings.
    #[track_caller]
    pub fn set_topic(&self, topic: &str, config: &Overrides) {
        eventually("the topic to have its settings", TIMEOUT, || {
            let changed = match self.settings(topic) {
                Some(present) if present == *config => return Ok(()),
                Some(present) => {
                    self.runtime
                        .block_on(self.client.alter_topic(topic, &edits(&present, config), false))
                }
                None => {
                    let new = NewTopic {
                        name: topic.to_owned(),
                        partitions: Some(1),
                        config: config
                            .iter()
                            .map(|(key, value)| (key.clone(), Some(value.clone())))
                            .collect(),
                        made_by: None,
                    };
                    self.runtime
                        .block_on(self.client.create_topic(&new, None))
                        .map(drop)
                }
            };
            Err(format!("{changed:?}"))
        });
    }

    fn delete_topic(&self, topic: &str) {
        self.kafka.topics(["--delete", "--if-exists", "--topic", topic]);
        until("the topic to be gone", TIMEOUT, || self.settings(topic).is_none());
    }

    /// Appends ten records that are two days old.
    #[track_caller]
    pub fn fill(&self, topic: &str) {
        let then = SystemClock::new().wall_ms() - 48 * 3_600_000;
        let records = vec![ClientRecord::new(then, "unread"); 10];
        eventually("a leader", TIMEOUT, || {
            self.runtime.block_on(async {
                Client::connect(self.kafka.bootstrap(), "test")
                    .await?
                    .produce(topic, 0, &records)
                    .await
            })
        });
    }

    #[track_caller]
    pub fn log_start(&self, topic: &str) -> i64 {
        let partition = TopicPartition {
            topic: topic.into(),
            partition: 0,
        };
        let asked = [(partition.clone(), OffsetAt::Earliest)].into();
        eventually("the log start", TIMEOUT, || {
            match self
                .runtime
                .block_on(self.client.list_offsets(&asked))
                .remove(&partition)
            {
                Some(Ok(Some(listed))) => Ok(listed.offset),
                other => Err(format!("{other:?}")),
            }
        })
    }

    #[track_caller]
    pub fn commit(&self, group: &str, topic: &str, position: i64) {
        eventually("a coordinator", TIMEOUT, || {
            self.runtime.block_on(async {
                // The first question for a coordinator creates it.
                let _offsets = self.client.committed_offsets(&[group.into()].into()).await;
                Client::connect(self.kafka.bootstrap(), "test")
                    .await?
                    .commit(group, topic, 0, position)
                    .await
            })
        });
    }
}

/// A KafkaTopic of the Kafka `prod`.
pub fn kafka_topic(name: &str, config: &Value, annotations: &Value) -> Value {
    // A server-side apply of an empty map over one with keys leaves a null, which the schema refuses.
    let spec = if *config == json!({}) {
        json!({"partitions": 1})
    } else {
        json!({"partitions": 1, "config": config})
    };
    json!({"apiVersion": "kafka.strimzi.io/v1", "kind": "KafkaTopic", "spec": spec,
        "metadata": {"name": name, "namespace": KAFKA_NAMESPACE, "labels": {"strimzi.io/cluster": "prod"}, "annotations": annotations}})
}
