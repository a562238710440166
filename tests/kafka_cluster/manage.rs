//! `tidemark run --kafka`: a topic of a real cluster is created, lowered, blocked, clamped and released as
//! its manifest says.
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use serde_json::Value;
use tidemark_core::telemetry::clock::{Clock, SystemClock};
use tidemark_kafka::overrides;
use tidemark_kafka_client::{ClusterClient, Connector, KafkaClient};
use tidemark_protocol::admin::{ConfigEdit, ConfigOperation, ConfigResource};
use tidemark_protocol::client::{Client, ClientRecord};

use crate::managing::append;
use crate::support::kafka::{Kafka, NODE_ID};
use crate::support::process::ProcessGuard;
use crate::support::temp::TempDir;
use crate::support::tidemark::tidemark;
use crate::support::wait::TIMEOUT;

const HOUR: i64 = 3_600_000;

struct Managed {
    kafka: Kafka,
    client: KafkaClient,
    home: TempDir,
}

impl Managed {
    fn run(&self) -> ProcessGuard {
        tidemark([
            "run",
            "--topics",
            "topics",
            "--data",
            "data",
            "--control",
            "127.0.0.1:0",
            "--kafka",
            self.kafka.bootstrap(),
        ])
        .directory(self.home.path())
        .spawn(self.home.path())
    }

    fn declare(&self, spec: &str) {
        let topic = "apiVersion: tidemark.dev/v1alpha1\nkind: Topic\nmetadata: {name: orders}\n";
        std::fs::write(
            self.home.join("topics/orders.yaml"),
            format!("{topic}spec: {spec}\n"),
        )
        .unwrap();
    }

    /// What the cluster has for a setting of the topic's own.
    async fn setting(&self, key: &str) -> Option<String> {
        let resource = [ConfigResource::Topic("orders".to_owned())];
        let settings = self.client.settings(NODE_ID, &resource, &[]).await.ok()?.pop()?;
        overrides(&settings.ok()?).remove(key)
    }

    async fn set(&self, key: &str, value: &str) {
        let edit = ConfigEdit {
            name: key.to_owned(),
            operation: ConfigOperation::Set,
            value: Some(value.to_owned()),
        };
        self.client.alter_topic("orders", &[edit], false).await.unwrap();
    }

    /// Has the reader `billing` at this offset. The group's coordinator comes into being with the first
    /// question for it.
    async fn commit(&self, position: i64) {
        let groups = BTreeSet::from([Arc::from("billing")]);
        self.until("a coordinator", async || {
            let _coordinator = self.client.committed_offsets(&groups).await;
            let mut wire = Client::connect(self.kafka.bootstrap(), "test").await.unwrap();
            wire.commit("billing", "orders", 0, position).await.is_ok()
        })
        .await;
    }

    async fn until_setting(&self, key: &str, value: Option<&str>) {
        self.until(&format!("{key} to be {value:?}"), async || {
            self.setting(key).await.as_deref() == value
        })
        .await;
    }

    async fn until_ready(&self, reason: &str) {
        self.until(&format!("the status to say {reason}"), async || {
            self.ready().is_some_and(|ready| ready["reason"] == reason)
        })
        .await;
    }

    async fn until(&self, what: &str, holds: impl AsyncFn() -> bool) {
        let waited = tokio::time::timeout(TIMEOUT, async {
            while !holds().await {
                tokio::time::sleep(Duration::from_millis(100)).await;
            }
        });
        let log = || std::fs::read_to_string(self.home.join("tidemark.log")).unwrap_or_default();
        assert!(
            waited.await.is_ok(),
            "waited for {what}: {:?}\n{}",
            self.ready(),
            log()
        );
    }

    fn status(&self) -> Option<Value> {
        let output = tidemark(["status", "--data", "data", "-o", "json"])
            .directory(self.home.path())
            .output();
        let list: Value = serde_json::from_slice(&output.stdout).ok()?;
        list["items"].get(0)?.get("status").cloned()
    }

    fn ready(&self) -> Option<Value> {
        let conditions = self.status()?["conditions"].as_array()?.clone();
        conditions
            .into_iter()
            .find(|condition| condition["type"] == "Ready")
    }
}

/// One test, since a broker takes seconds to start.
#[tokio::test(flavor = "multi_thread")]
async fn a_topic_of_a_cluster_is_kept_as_its_manifest_says() {
    let kafka = Kafka::start(&[]);
    let client = KafkaClient::new(Connector::new([kafka.bootstrap()]));
    let managed = Managed {
        kafka,
        client,
        home: TempDir::new("managed"),
    };
    std::fs::create_dir(managed.home.join("topics")).unwrap();
    managed.declare("{partitions: 2, config: {retention.ms: 7d, segment.ms: 1h}}");
    let mut running = managed.run();
    managed.until_ready("Applied").await;

    let then = SystemClock::new().wall_ms() - 48 * HOUR;
    let record = [ClientRecord::new(then, b"unread".to_vec())];
    for _ in 0..10 {
        append(managed.kafka.bootstrap(), "orders", &record).await;
    }
    assert_eq!(
        managed.setting("retention.ms").await,
        Some((168 * HOUR).to_string())
    );
    managed.commit(3).await;

    // Blocked: the cluster keeps what it has, and what another client set is left alone.
    managed.set("max.message.bytes", "2000000").await;
    managed.declare("{partitions: 2, config: {retention.ms: 1d}}");
    managed.until_ready("SlowReader").await;
    assert_eq!(
        managed.setting("retention.ms").await,
        Some((168 * HOUR).to_string())
    );
    let conditions = managed.status().unwrap()["conditions"].take();
    assert!(
        conditions[0]["message"].to_string().contains("billing"),
        "{conditions}"
    );
    for condition in conditions.as_array().unwrap() {
        assert!(
            condition["message"].as_str().unwrap().chars().count() <= 300,
            "{condition}"
        );
    }

    // Clamped: twelve hours above the oldest unread record, which is two days old.
    managed.declare("{partitions: 2, config: {retention.ms: 1d}, readers: {onLoss: Clamp, headroom: 6m}}");
    managed.until_ready("Clamped").await;
    let clamped: i64 = managed.setting("retention.ms").await.unwrap().parse().unwrap();
    assert!((60 * HOUR..61 * HOUR).contains(&clamped), "{clamped}");

    // It goes in by itself once the reader has caught up, over a restart too; a key that left the manifest
    // goes.
    running.kill();
    running = managed.run();
    managed.commit(10).await;
    managed
        .until_setting("retention.ms", Some(&(24 * HOUR).to_string()))
        .await;
    managed.until_setting("segment.ms", None).await;
    managed.until_ready("Applied").await;
    assert_eq!(
        managed.setting("max.message.bytes").await.as_deref(),
        Some("2000000")
    );

    // A process that is killed between a change and its verification ends it at the next start.
    managed.declare("{partitions: 3, config: {retention.ms: 12h}}");
    managed
        .until_setting("retention.ms", Some(&(12 * HOUR).to_string()))
        .await;
    running.kill();
    let starts = |running: &ProcessGuard| running.log().matches("Kafka cluster is reachable").count();
    let earlier = starts(&running);
    running = managed.run();
    managed
        .until("the new process to report it", async || {
            starts(&running) > earlier
                && managed
                    .status()
                    .is_some_and(|status| status["retention"] == "12h")
        })
        .await;
    assert_eq!(
        managed.setting("retention.ms").await,
        Some((12 * HOUR).to_string())
    );
    assert!(running.stop().success());
    crate::run_api::an_observer_reports_and_changes_nothing(&managed.kafka).await;
    crate::run_api::other_brokers_are_managed_only_on_request(&managed.kafka).await;
}
