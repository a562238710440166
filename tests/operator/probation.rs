//! A nightly job beside `7d → 12h`, under the operator on a real broker. Old timestamps stand for the nights.
use std::collections::BTreeMap;
use std::sync::Arc;

use serde_json::json;
use tidemark_core::telemetry::clock::{Clock as _, SystemClock};
use tidemark_kafka_client::{ClusterClient as _, Connector, KafkaClient, OffsetAt, TopicPartition};
use tidemark_protocol::client::{Client, ClientRecord};
use tokio::runtime::Runtime;

use crate::running::{NAMESPACE, Operator, TIMEOUT, apply, event, install, pause, ready, topic};
use crate::support::kafka::Kafka;
use crate::support::kube::KubeApi;
use crate::support::temp::TempDir;
use crate::support::tidemark::tidemark;
use crate::support::wait::until;

/// `nightly` reads the first, and a service that keeps up the second.
const TOPICS: [&str; 2] = ["orders", "clicks"];
/// The age of a night's records, with which they have 40 s left.
const AGE_MS: i64 = 12 * 3_600_000 - 40_000;

struct Broker {
    kafka: Kafka,
    client: KafkaClient,
    runtime: Runtime,
}

impl Broker {
    fn wire(&self) -> Client {
        let connected = Client::connect(self.kafka.bootstrap(), "test");
        self.runtime.block_on(connected).unwrap()
    }

    fn produce(&self, topic: &str) {
        let records = vec![ClientRecord::new(SystemClock::new().wall_ms() - AGE_MS, "an order"); 10];
        until("a leader", TIMEOUT, || {
            let mut wire = self.wire();
            self.runtime.block_on(wire.produce(topic, 0, &records)).is_ok()
        });
    }

    fn commit(&self, group: &str, topic: &str, position: i64) {
        until("a coordinator", TIMEOUT, || {
            // The first request for a coordinator creates it.
            let _offsets = self
                .runtime
                .block_on(self.client.committed_offsets(&[group.into()].into()));
            let mut wire = self.wire();
            self.runtime
                .block_on(wire.commit(group, topic, 0, position))
                .is_ok()
        });
    }

    fn log_start(&self, topic: &str) -> i64 {
        let asked = BTreeMap::from([(TopicPartition::new(&Arc::from(topic), 0), OffsetAt::Earliest)]);
        let listed = self.runtime.block_on(self.client.list_offsets(&asked));
        listed.into_values().next().unwrap().unwrap().unwrap().offset
    }
}

#[test]
fn a_nightly_job_gets_every_record_and_a_service_has_its_space_freed() {
    let kafka = Kafka::start(&[
        ("log.retention.check.interval.ms", "2000"),
        ("log.initial.task.delay.ms", "0"),
    ]);
    let broker = Broker {
        client: KafkaClient::new(Connector::new([kafka.bootstrap()])),
        runtime: Runtime::new().unwrap(),
        kafka,
    };
    let kube = &KubeApi::start();
    install(kube);
    let mut operator = Operator::start(kube, "off");
    let cluster = json!({"apiVersion": "tidemark.dev/v1alpha1", "kind": "KafkaCluster",
        "metadata": {"name": "prod", "namespace": NAMESPACE},
        "spec": {"bootstrapServers": [broker.kafka.bootstrap()], "mode": "Manage", "poll": "1s"}});
    kube.apply(&cluster.to_string());
    let declare = |retention: &str| {
        for name in TOPICS {
            apply(
                kube,
                name,
                &format!(
                    "{{clusterRef: {{name: prod}}, partitions: 1, config: {{retention.ms: {retention}}}}}"
                ),
            );
        }
        TOPICS.map(|name| ready(kube, name, "True/Applied"))
    };
    declare("7d");
    broker.commit("nightly", "orders", 0);
    broker.commit("service", "clicks", 0);
    let [lowered, _] = declare("12h");
    assert!(lowered["status"]["probation"]["until"].is_string(), "{lowered}");

    for (night, read) in [(1, 0), (2, 10)] {
        broker.produce("orders");
        // No poll may find the service behind records that old, which it would never be.
        operator.kill();
        broker.produce("clicks");
        broker.commit("service", "clicks", read + 10);
        operator.start_again();
        let status = &ready(kube, "orders", "False/SlowReader")["status"];
        assert_eq!(status["probation"]["failures"], night);
        assert_eq!(
            status["probation"]["blockedUntil"].is_string(),
            night == 2,
            "{status}"
        );
        assert!(
            status["conditions"]
                .to_string()
                .contains("group nightly needed its unread records"),
            "{status}"
        );

        until("a pass", TIMEOUT * 2, || broker.log_start("clicks") == read + 10);
        assert!(broker.log_start("orders") <= read);
        broker.commit("nightly", "orders", read + 10);
        if night == 1 {
            ready(kube, "orders", "True/Applied");
            until("the records that it has read to go", TIMEOUT, || {
                broker.log_start("orders") == 10
            });
        }
    }
    let home = TempDir::new("probation");
    let manifest = json!({"apiVersion": "tidemark.dev/v1alpha1", "kind": "Topic",
        "metadata": {"name": "orders", "namespace": NAMESPACE}, "spec": {"config": {"retention.ms": "12h"}}});
    std::fs::write(home.join("orders.yaml"), manifest.to_string()).unwrap();
    let plan =
        tidemark(["plan", "-f", "orders.yaml", "--kafka", broker.kafka.bootstrap()]).directory(home.path());
    until("a plan to know of the second failure", TIMEOUT, || {
        let planned = plan.output();
        planned.status.code() == Some(2)
            && String::from_utf8_lossy(&planned.stdout).contains("stays blocked until")
    });
    assert!(event(kube, "orders", "Refused").contains("nightly"));
    assert!(ready(kube, "clicks", "True/Applied")["status"]["probation"]["failures"].is_null());

    pause(kube, "clicks", true);
    assert!(event(kube, "clicks", "ProbationEnded").contains("paused"));
    until("the status", TIMEOUT, || {
        topic(kube, "clicks")["status"]["probation"].is_null()
    });
    ready(kube, "orders", "False/SlowReader");
}
