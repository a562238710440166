//! Two operators without an engine, on a real API server and a real Kafka broker. The API server asks the one
//! that starts as the standby.
use axum::http::Method;
use serde_json::{Value, json};
use tidemark_core::telemetry::clock::{Clock as _, SystemClock};
use tidemark_kafka::overrides;
use tidemark_kafka_client::{ClusterClient as _, Connector, KafkaClient};
use tidemark_protocol::admin::ConfigResource;
use tidemark_protocol::client::{Client, ClientRecord};
use tokio::runtime::Runtime;

use crate::admission::Scene;
use crate::overlays::{apply_overlay, build_overlay};
use crate::running::{NAMESPACE, Operator, TIMEOUT, apply, event, gone, kubectl, ready};
use crate::support::documentation::overlay;
use crate::support::kafka::{Kafka, NODE_ID};
use crate::support::kube::KubeApi;
use crate::support::operator::fleet;
use crate::support::operator::proxy::{Fault, Proxy};
use crate::support::ports::free_port;
use crate::support::shell::ends_with;
use crate::support::tidemark::{request, tidemark};
use crate::support::wait::{eventually, until};

const WEEK: &str = "604800000";
const DAY: &str = "86400000";

/// A broker with the topic `orders`.
struct Broker {
    kafka: Kafka,
    client: KafkaClient,
    runtime: Runtime,
}

impl Broker {
    fn start() -> Self {
        // No pass comes between a change and what a test does about it.
        let kafka = Kafka::start(&[
            ("log.retention.check.interval.ms", "600000"),
            ("log.initial.task.delay.ms", "3600000"),
        ]);
        Self {
            client: KafkaClient::new(Connector::new([kafka.bootstrap()])),
            runtime: Runtime::new().unwrap(),
            kafka,
        }
    }

    fn retention(&self) -> Option<String> {
        let resource = [ConfigResource::Topic("orders".to_owned())];
        let settings = self
            .runtime
            .block_on(self.client.settings(NODE_ID, &resource, &[]));
        overrides(&settings.ok()?.pop()?.ok()?).remove("retention.ms")
    }

    fn wire(&self) -> Client {
        let connected = Client::connect(self.kafka.bootstrap(), "test");
        self.runtime.block_on(connected).unwrap()
    }

    /// Ten records that are two days old.
    fn fill(&self) {
        let then = SystemClock::new().wall_ms() - 48 * 3_600_000;
        let (mut wire, records) = (self.wire(), vec![ClientRecord::new(then, "unread"); 10]);
        until("a leader", TIMEOUT, || {
            self.runtime.block_on(wire.produce("orders", 0, &records)).is_ok()
        });
    }

    fn commit(&self, group: &str, position: i64) {
        until("a coordinator", TIMEOUT, || {
            // The first question for a coordinator creates it.
            let _offsets = self
                .runtime
                .block_on(self.client.committed_offsets(&[group.into()].into()));
            let mut wire = self.wire();
            self.runtime
                .block_on(wire.commit(group, "orders", 0, position))
                .is_ok()
        });
    }

    fn declare(&self, kube: &KubeApi, readers: Value) {
        self.declare_in(kube, "Manage", readers);
    }

    fn declare_in(&self, kube: &KubeApi, mode: &str, readers: Value) {
        let spec = json!({"bootstrapServers": [self.kafka.bootstrap()], "mode": mode, "poll": "1s", "readers": readers});
        let cluster = json!({"apiVersion": "tidemark.dev/v1alpha1", "kind": "KafkaCluster",
            "metadata": {"name": "prod", "namespace": NAMESPACE}, "spec": spec});
        kube.apply(&cluster.to_string());
    }
}

/// An operator, and the address of its read-only API.
fn replica(kube: &KubeApi, name: &str, admission: u16) -> (Operator, String) {
    let (admission, api) = (
        format!("0.0.0.0:{admission}"),
        format!("127.0.0.1:{}", free_port()),
    );
    let flags = [
        "--admission-secret=tidemark-generated",
        "--admission-rotation=20s",
        "--admission",
        &admission,
        "--read-api",
        &api,
    ];
    let rights = kube.kubeconfig_of_service_account(NAMESPACE, "tidemark");
    (Operator::start_with(kube, "off", rights, name, &flags), api)
}

fn orders(retention: &str) -> String {
    format!("{{clusterRef: {{name: prod}}, config: {{retention.ms: {retention}}}}}")
}

#[track_caller]
fn until_warned(scene: &Scene, name: &str, spec: &str, start: &str) -> String {
    eventually(start, TIMEOUT, || {
        let warnings = scene.warned(name, spec).join("\n");
        warnings
            .starts_with(&format!("{name}: {start}"))
            .then(|| warnings.clone())
            .ok_or(warnings)
    })
}

fn stored_certificate(kube: &KubeApi) -> String {
    let text = r#"go-template={{index .data "certificates.json" | base64decode}}"#;
    let stored = kubectl(kube, ["get", "secret", "tidemark-generated", "-o", text]).run();
    serde_json::from_str::<Value>(&stored).unwrap()["current"]["certificate"].to_string()
}

#[test]
#[ignore = "long: takes minutes"]
fn one_leads_all_answer_and_a_change_outlives_its_leader() {
    let (scene, broker) = (Scene::start(), Broker::start());
    let kube = &scene.kube;
    apply_overlay(kube, &overlay("alone/kustomization.yaml"));
    let (mut leader, _) = replica(kube, "first", free_port());
    let first_certificate = stored_certificate(kube);
    let (mut standby, api) = replica(kube, "second", scene.port);
    assert_eq!(standby.get("/engine/metrics").status, 404);
    a_topic_without_a_cluster_gets_cause_and_cure(&scene);

    broker.declare(
        kube,
        json!({"ignored": [{"group": "debug-*", "reason": "by hand"}]}),
    );
    apply(kube, "orders", &orders("7d"));
    ready(kube, "orders", "True/Applied");
    broker.fill();
    broker.commit("debug-4711", 0);
    broker.commit("billing", 3);
    let warned = until_warned(&scene, "orders", &orders("1d"), "blocked: billing ");
    assert!(!warned.contains("debug"), "{warned}");
    the_read_api_has_the_cluster(&api);
    assert_eq!(standby.writes(), 0.0);
    assert!(!standby.get("/metrics").body.contains("tidemark_cluster_up"));

    // The defaults of the cluster count in admission and in a reconciliation, and an edit of them is enough.
    broker.commit("billing", 10);
    broker.declare(kube, json!({}));
    until_warned(&scene, "orders", &orders("1d"), "blocked: debug-4711 ");
    apply(kube, "orders", &orders("1d"));
    ready(kube, "orders", "False/SlowReader");
    until("another certificate", TIMEOUT, || {
        stored_certificate(kube) != first_certificate
    });
    until_warned(&scene, "orders", &orders("2h"), "blocked: debug-4711 ");

    // The leader dies with the lowering in force and not verified, and a reader is reset meanwhile.
    standby.signal(rustix::process::Signal::STOP);
    leader.arm("cluster::altered");
    broker.declare(
        kube,
        json!({"ignored": [{"group": "debug-*", "reason": "by hand"}]}),
    );
    leader.wait_for_death("cluster::altered");
    assert_eq!(broker.retention().as_deref(), Some(DAY));
    broker.commit("billing", 3);
    standby.signal(rustix::process::Signal::CONT);
    until("the former limit", TIMEOUT, || {
        broker.retention().as_deref() == Some(WEEK)
    });
    assert_eq!(standby.metric("tidemark_operator_leader"), 1.0);
    event(kube, "orders", "RolledBack");
    ready(kube, "orders", "False/SlowReader");
    until_warned(&scene, "orders", &orders("2h"), "blocked: billing ");
    broker.commit("billing", 10);
    ready(kube, "orders", "True/Applied");
    assert_eq!(broker.retention().as_deref(), Some(DAY));
    one_edit_manages_and_adds_a_reader(kube, &broker);
    standby.stop();
    many_topics_are_recorded_a_few_at_a_time_and_without_conflicts(kube);
}

#[test]
fn a_standby_that_is_behind_answers_by_the_request_and_keeps_nothing_of_it() {
    let (scene, broker) = (Scene::start(), Broker::start());
    let kube = &scene.kube;
    apply_overlay(kube, &overlay("alone/kustomization.yaml"));
    // The standby learns of Topics with its polls, and the second one never comes.
    let spec = json!({"bootstrapServers": [broker.kafka.bootstrap()], "mode": "Manage", "poll": "1h"});
    let cluster = json!({"apiVersion": "tidemark.dev/v1alpha1", "kind": "KafkaCluster",
        "metadata": {"name": "prod", "namespace": NAMESPACE}, "spec": spec});
    kube.apply(&cluster.to_string());
    let (_leader, _) = replica(kube, "first", free_port());
    let (_standby, api) = replica(kube, "second", scene.port);
    let remembered = || {
        let topics = request(&api, "GET", "/api/clusters/tidemark/prod/v1/topics", None, None).unwrap();
        (topics.status == 200)
            .then(|| topics.json(200)["topics"].take())
            .ok_or(topics.body)
    };
    assert_eq!(eventually("the first poll", TIMEOUT, remembered), json!([]));

    let keeping = |min_age: &str| {
        format!(
            "{{clusterRef: {{name: prod}}, config: {{retention.ms: 7d}}, minAge: {min_age}, deletionPolicy: Delete}}"
        )
    };
    apply(kube, "orders", &keeping("5d"));
    ready(kube, "orders", "True/Applied");
    broker.fill();
    // Only the request has the former `minAge`.
    eventually("a warning about minAge", TIMEOUT, || {
        let warnings = scene.warned("orders", &keeping("4d")).concat();
        warnings
            .contains("lowered from 5d to 4d")
            .then_some(())
            .ok_or(warnings)
    });
    eventually("a blocked deletion", TIMEOUT, || {
        let deletion = kubectl(kube, ["delete", "topic", "orders", "--dry-run=server"]).output();
        let warnings = String::from_utf8_lossy(&deletion.stderr).into_owned();
        warnings.contains("blocked").then_some(()).ok_or(warnings)
    });
    assert_eq!(eventually("the topics", TIMEOUT, remembered), json!([]));
}

fn many_topics_are_recorded_a_few_at_a_time_and_without_conflicts(kube: &KubeApi) {
    let mut proxy = Proxy::start(kube, &kube.kubeconfig_of_service_account(NAMESPACE, "tidemark"));
    let operator = Operator::start_with(kube, "off", proxy.kubeconfig(kube), "third", &[]);
    let requests = |kind: &str, result: &str| {
        operator.metric(&format!(
            "tidemark_operator_api_requests_total{{request=\"{kind}\",result=\"{result}\"}}"
        ))
    };
    proxy.fail(Method::PATCH, "/topics/topic-", Fault::Hold, usize::MAX);
    fleet::create_with(kube, 0..30, "clusterRef: {name: prod}");
    until("the first writes", TIMEOUT, || proxy.hits() >= 16);
    let renewals = requests("lease", "ok");
    until("a renewal", TIMEOUT, || requests("lease", "ok") > renewals + 2.0);
    assert_eq!(proxy.hits(), 16);
    proxy.heal();
    for number in 0..30 {
        ready(kube, &format!("topic-{number}"), "True/Applied");
    }
    // A poll may store what it remembers of a topic at the very moment.
    assert!(requests("status", "error") < 15.0);
}

/// The lowering that waits in mode Observe is checked against the reader that comes with mode Manage.
fn one_edit_manages_and_adds_a_reader(kube: &KubeApi, broker: &Broker) {
    let ignored = json!([{"group": "debug-*"}]);
    broker.declare_in(kube, "Observe", json!({"ignored": ignored}));
    let generations = [
        "get",
        "kafkacluster/prod",
        "-o=jsonpath={.metadata.generation} {.status.observedGeneration}",
    ];
    until("the edit to be observed", TIMEOUT, || {
        let shown = kubectl(kube, generations).run();
        shown
            .split_once(' ')
            .is_some_and(|(edited, observed)| edited == observed)
    });
    apply(kube, "orders", &orders("12h"));
    ready(kube, "orders", "False/ObserveOnly");
    broker.declare(
        kube,
        json!({"ignored": ignored, "declared": [{"name": "registry", "behindAtMost": -1}]}),
    );
    ready(kube, "orders", "False/SlowReader");
    assert_eq!(broker.retention().as_deref(), Some(DAY));
}

fn a_topic_without_a_cluster_gets_cause_and_cure(scene: &Scene) {
    let (kube, spec) = (&scene.kube, "{deletionPolicy: Delete}");
    until_warned(scene, "stray", spec, "blocked: spec.clusterRef is missing");
    apply(kube, "stray", spec);
    let status = ready(kube, "stray", "False/Unsupported")["status"].to_string();
    for words in [
        "without an engine",
        "create the Topic anew with spec.clusterRef.name",
    ] {
        assert!(status.contains(words), "{status}");
    }
    kubectl(kube, ["delete", "topic", "stray"]).run();
    gone(kube, "stray");
}

/// `billing` is at 3 of 10 records that have five days left.
fn the_read_api_has_the_cluster(api: &str) {
    let index = eventually("the topic in the index", TIMEOUT, || {
        let index = request(api, "GET", "/api/v1/storages", None, None).unwrap().body;
        index
            .contains(r#""topics":["orders"]"#)
            .then(|| index.clone())
            .ok_or(index)
    });
    assert!(index.starts_with(r#"{"engine":false,"leader":false,"#), "{index}");
    let control = format!("--control=http://{api}/api/clusters/tidemark/prod");
    for (below, code) in [("--below=6d", 2), ("--below=4d", 0)] {
        let readers = tidemark(["readers", &control, below]);
        eventually(below, TIMEOUT, || ends_with(&readers, code, "billing"));
    }
    for (method, path, status) in [
        (
            "GET",
            "/api/clusters/tidemark/prod/v1/topics/nothing/readers",
            404,
        ),
        ("GET", "/api/clusters/tidemark/nothing/v1/topics", 503),
        ("PUT", "/api/clusters/tidemark/prod/v1/topics/orders", 405),
        (
            "DELETE",
            "/api/clusters/tidemark/prod/v1/topics/orders?dryRun=false",
            200,
        ),
        ("GET", "/api/clusters/tidemark/prod/v1/topics/orders", 200),
    ] {
        let reply = request(api, method, path, None, None).unwrap();
        assert_eq!(reply.status, status, "{method} {path}: {}", reply.body);
    }
}

#[test]
fn a_second_installation_has_its_own_lease_and_secret() {
    let built = build_overlay(&(overlay("alone/kustomization.yaml") + "nameSuffix: -blue\n"));
    for name in ["tidemark-blue", "tidemark-generated-blue"] {
        // In the operator's environment, and in its Role.
        for place in [format!("value: {name}\n"), format!("- {name}\n")] {
            assert!(built.contains(&place), "{place}: {built}");
        }
    }
    for of_the_engine in ["StatefulSet", "volumeClaimTemplates", "9092"] {
        assert!(!built.contains(of_the_engine), "{of_the_engine}: {built}");
    }
}
