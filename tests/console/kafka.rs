//! The same pages for a topic of an Apache Kafka cluster, with bounds instead of segments.
mod secured;

use serde_json::json;
use tidemark_kafka_client::{ClusterClient as _, Connector, KafkaClient};
use tidemark_protocol::client::{Client, ClientRecord};

use crate::chromium::{Browser, PHONE};
use crate::scene::{DAY_MS, Scene, assert_shows, lowest_safe, serving};
use crate::support::kafka::Kafka;
use crate::support::kube::KubeApi;
use crate::support::ports::free_port;
use crate::support::temp::TempDir;
use crate::support::tidemark::{request, tidemark};
use crate::support::wait::{TIMEOUT, eventually, until};

/// Ten records, one for each of the last days, of which `billing` has read two and `audit` eight.
fn fill(kafka: &Kafka) {
    kafka.topics([
        "--create",
        "--topic",
        "orders",
        "--config",
        "retention.ms=2592000000",
    ]);
    let runtime = tokio::runtime::Runtime::new().unwrap();
    let mut wire = runtime
        .block_on(Client::connect(kafka.bootstrap(), "test"))
        .unwrap();
    let now_ms = jiff::Timestamp::now().as_millisecond();
    for day in (1..=10).rev() {
        let record = [ClientRecord::new(now_ms - day * DAY_MS - DAY_MS / 2, "x")];
        until("a leader", TIMEOUT, || {
            runtime.block_on(wire.produce("orders", 0, &record)).is_ok()
        });
    }
    let client = KafkaClient::new(Connector::new([kafka.bootstrap()]));
    for (group, offset) in [("billing", 2), ("audit", 8)] {
        until("a coordinator", TIMEOUT, || {
            // The first question for a coordinator creates it.
            let _offsets = runtime.block_on(client.committed_offsets(&[group.into()].into()));
            runtime.block_on(wire.commit(group, "orders", 0, offset)).is_ok()
        });
    }
}

#[test]
fn a_topic_of_a_cluster_is_shown_with_bounds() {
    let (kafka, home) = (Kafka::start(&[]), TempDir::new("console-kafka"));
    fill(&kafka);
    let manifest = "apiVersion: tidemark.dev/v1alpha1\nkind: Topic\nmetadata: {name: orders}\n\
                    spec: {adopt: true, config: {retention.ms: 5d}}\n";
    std::fs::write(home.join("orders.yaml"), manifest).unwrap();
    let address = format!("127.0.0.1:{}", free_port());
    let command = tidemark([
        "run",
        "--kafka",
        kafka.bootstrap(),
        "--topics=orders.yaml",
        "--console",
        &address,
    ]);
    let mut run = serving(&command.directory(home.path()), &address, home.path());
    until("the blocked change", TIMEOUT, || {
        request(&address, "GET", "/", None, None)
            .unwrap()
            .body
            .contains("SlowReader")
    });
    let bounds = "does not expose its segments";
    let shows = |path: &str, texts: &[&str]| assert_shows(&address, path, 200, texts);
    shows("/", &[bounds, "30d → 5d", "lag 8", "≥ 21d 11h"]);
    shows("/readers", &[bounds, "billing", "≥ 27d 11h"]);
    shows("/events", &["Refused"]);
    shows(
        "/topics/orders",
        &[
            bounds,
            "billing (2)",
            "would start at 6 at most",
            "may be deleted",
        ],
    );
    shows("/topics/orders/what-if?retention.ms=10d", &["The change applies"]);
    let later = shows(
        "/topics/orders/what-if?retention.ms=10d&at=2d",
        &["is blocked", "at most "],
    );
    shows(&lowest_safe(&later), &["The change applies"]);
    assert_shows(&address, "/topics/order", 404, &["Did you mean"]);

    // A new reader at the log start keeps all, so the rest of the test finds the same log.
    let trimmed =
        "trim: {olderThan: 3d}, maxAge: 30d, readers: {declared: [{name: mirror, behindAtMost: 20d}]}";
    let trimmed = manifest.replace("adopt: true", &format!("adopt: true, {trimmed}"));
    std::fs::write(home.join("orders.yaml"), trimmed).unwrap();
    for (path, text) in [
        ("/", "for mirror"),
        ("/", "floor 3d"),
        ("/", "not assured"),
        ("/topics/orders?pending=off", "past the floor, kept until read"),
        ("/topics/orders", "KeptForReader"),
        ("/topics/orders", "WorstCaseExceedsMaxAge"),
        ("/readers", "Kept for it"),
    ] {
        eventually(text, TIMEOUT, || {
            let page = request(&address, "GET", path, None, None).unwrap().body;
            page.contains(text).then_some(()).ok_or(page)
        });
    }
    run.kill();
    the_operator_shows_it_beside_its_engine(&kafka);
}

fn the_operator_shows_it_beside_its_engine(kafka: &Kafka) {
    let (kube, engine) = (KubeApi::start(), Scene::build());
    kube.shell("kubectl apply --server-side -k crds");
    let manifests = format!(
        "apiVersion: tidemark.dev/v1alpha1\nkind: KafkaCluster\nmetadata: {{name: prod}}\n\
         spec: {{bootstrapServers: ['{}'], mode: Manage, poll: 1s}}\n---\n\
         apiVersion: tidemark.dev/v1alpha1\nkind: Topic\nmetadata: {{name: orders}}\n\
         spec: {{clusterRef: {{name: prod}}, adopt: true, config: {{retention.ms: 5d}}}}\n",
        kafka.bootstrap()
    );
    let apply = kube.kubectl(["apply", "-f", "-"]);
    until("the definitions", TIMEOUT, || {
        apply.output_with(manifests.as_bytes()).status.success()
    });
    let (address, token) = (
        format!("127.0.0.1:{}", free_port()),
        kube.home().join("console-token"),
    );
    let operator = tidemark(["operator", "--probes=127.0.0.1:0", "--console", &address])
        .env("KUBECONFIG", kube.kubeconfig())
        .env(
            "TIDEMARK_CONTROL",
            format!("http://{}", engine.tidemark.control()),
        )
        .env("TIDEMARK_CONSOLE_TOKEN_FILE", &token);
    let _operator = serving(&operator, &address, kube.home());
    let shows = |path: &str, text: &str| {
        eventually(text, TIMEOUT, || {
            let page = request(&address, "GET", path, Some("secret"), None).unwrap().body;
            page.contains(text).then_some(()).ok_or(page)
        });
    };
    // The Secret comes after the pod.
    shows("/", "Sign in");
    std::fs::write(&token, "secret").unwrap();
    shows("/", "Kafka default/prod");
    shows("/topics/orders", "billing (250)");
    let of_cluster = "/topics/orders?cluster=default%2Fprod";
    shows("/?cluster=default/prod", of_cluster);
    shows(of_cluster, "would start at 6 at most");

    let mut browser = Browser::start(&address);
    browser.open(of_cluster, json!({"width": PHONE}));
    browser.sign_in("secret");
    browser.sees("would start at 6 at most");
    browser.fill("#retention-ms", "20d");
    browser.press("Enter");
    browser.on("find", "#verdict .mark:has-text('applies')");
    browser.is_accessible();
    browser.on("click", "#readers a:text('billing')");
    browser.on("find", "#totals div:has-text('Lag') strong:text-is('8')");
    browser.on("click", "#storages a:text('Engine')");
    browser.on("click", "tbody a:text('orders')");
    browser.sees("billing (250)");
    browser.fits_a_phone("operator", &["/?cluster=default/prod", of_cluster]);
    // The open page follows an edit of the Topic.
    kube.shell(
        r#"kubectl patch topic orders --type merge -p '{"spec": {"config": {"retention.ms": "20d"}}}'"#,
    );
    browser.on("find", "#state .mark.good");
    kube.shell("kubectl delete kafkacluster prod --wait=false");
    browser.sees("is not connected");
}
