//! What a process that manages topics does with compaction, changed defaults, errors of a broker, and
//! much to do at once. The cases share one broker, which runs no retention pass.
mod clamps;
mod errors;
mod outside;
mod side_by_side;

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use tidemark_core::contract::{DesiredTopic, EventKind, Verdict};
use tidemark_core::storage::Storage as _;
use tidemark_core::telemetry::clock::{Clock, SystemClock};
use tidemark_core::telemetry::exposition::Exposition;
use tidemark_kafka::exporter::metrics::ClusterMetrics;
use tidemark_kafka::manage::ClusterStorage;
use tidemark_kafka::{TopicRecords, edits, overrides};
use tidemark_kafka_client::{ClusterClient, Connector, KafkaClient, Setting};
use tidemark_protocol::admin::{ConfigResource, NewTopic};
use tidemark_protocol::client::{Client, ClientRecord};

use crate::orders::{HOUR, Orders, declared};
use crate::support::kafka::{Kafka, NODE_ID};
use crate::support::manual_clock::ManualClock;
use crate::support::temp::TempDir;
use crate::support::wait::TIMEOUT;

pub const DAY: i64 = 24 * HOUR;
pub const AGE: &str = "retention.ms";

#[tokio::test(flavor = "multi_thread")]
async fn readers_stay_protected_whatever_happens_around_the_manager() {
    let kafka = Kafka::start(&[("log.initial.task.delay.ms", "86400000")]);
    let orders = Orders::create(vec![kafka.bootstrap().to_owned()], 1, 100).await;
    errors::a_limit_by_size_needs_the_size(&orders).await;
    Box::pin(errors::a_pending_change_fetches_nothing_and_yields_to_a_rejected_one(&orders)).await;
    Box::pin(clamps::the_settings_from_before_return(&orders)).await;
    errors::a_topic_that_cannot_be_looked_up_is_not_gone(&orders).await;
    let broker = Broker::at(kafka.bootstrap());
    clamps::no_clamp_is_tried_against_compaction(&broker).await;
    outside::a_reader_from_the_start_blocks_the_deletion(&broker).await;
    outside::a_limit_is_set_back_with_the_policy(&broker).await;
    outside::the_verdict_of_an_invalid_topic_is_not_shown_as_current(&broker).await;
    outside::a_purge_is_reported_although_the_group_has_passed_it(&broker).await;
    side_by_side::repairs_and_raises_do_not_wait_for_lowerings(&broker).await;
    outside::a_lowered_default_is_reported_and_pinned(&broker).await;
}

/// What other clients do to a single broker.
pub struct Broker {
    address: String,
    client: KafkaClient,
}

impl Broker {
    pub fn at(address: &str) -> Self {
        Self {
            address: address.to_owned(),
            client: KafkaClient::new(Connector::new([address])),
        }
    }

    async fn wire(&self) -> Client {
        Client::connect(&self.address, "test").await.unwrap()
    }

    pub async fn create(&self, topic: &str, config: &[(&str, i64)]) {
        let config = config
            .iter()
            .map(|(key, value)| ((*key).to_owned(), Some(value.to_string())));
        let new = NewTopic {
            name: topic.to_owned(),
            partitions: Some(1),
            config: config.collect(),
            made_by: None,
        };
        self.client.create_topic(&new, Some(1)).await.unwrap();
        until("the topic", async || self.settings(topic).await).await;
    }

    /// Offsets 0 to 9 are ten days to one day old, 10 is of now; `billing` reads `position` next.
    pub async fn days(&self, topic: &str, config: &[(&str, i64)], position: i64) {
        self.create(topic, config).await;
        let now_ms = SystemClock::new().wall_ms();
        for days in (0..=10).rev() {
            let record = [ClientRecord::new(now_ms - days * DAY, "record")];
            append(&self.address, topic, &record).await;
        }
        self.commit(topic, position).await;
    }

    pub async fn commit(&self, topic: &str, position: i64) {
        let groups = BTreeSet::from([Arc::from("billing")]);
        until("a coordinator", async || {
            // The first request for a group creates its coordinator.
            let _offsets = self.client.committed_offsets(&groups).await;
            self.wire().await.commit("billing", topic, 0, position).await.ok()
        })
        .await;
    }

    async fn settings(&self, topic: &str) -> Option<Vec<Setting>> {
        let resource = [ConfigResource::Topic(topic.to_owned())];
        self.client
            .settings(NODE_ID, &resource, &[])
            .await
            .ok()?
            .pop()?
            .ok()
    }

    /// The topic's own `retention.ms`.
    pub async fn retention_ms(&self, topic: &str) -> Option<i64> {
        let settings = until("the settings", async || self.settings(topic).await).await;
        overrides(&settings).get(AGE)?.parse().ok()
    }

    pub async fn set_retention_ms(&self, topic: &str, value: i64) {
        let edits = edits(&Default::default(), &declared(&[(AGE, value)]).config);
        self.client.alter_topic(topic, &edits, false).await.unwrap();
        until("the edit", async || {
            (self.retention_ms(topic).await == Some(value)).then_some(())
        })
        .await;
    }

    /// A process with a new data directory.
    fn manager(&self) -> Manager<KafkaClient> {
        Manager::with_client(KafkaClient::new(Connector::new([&self.address])))
    }
}

struct Manager<C> {
    storage: ClusterStorage<C>,
    clock: Arc<ManualClock>,
    metrics: Arc<ClusterMetrics>,
    _data: TempDir,
}

impl<C: ClusterClient> Manager<C> {
    fn with_client(client: C) -> Self {
        let data = TempDir::new("managing");
        let topics = TopicRecords::open(&data.join("cluster.store")).unwrap();
        let clock = Arc::new(ManualClock::at(SystemClock::new().wall_ms()));
        let metrics = ClusterMetrics::new("test", Arc::default());
        let storage = ClusterStorage::new(client, topics, Arc::<ManualClock>::clone(&clock));
        Self {
            storage: storage.with_metrics(Arc::clone(&metrics)),
            clock,
            metrics,
            _data: data,
        }
    }

    async fn apply(&self, topic: &str, desired: &DesiredTopic) -> Verdict {
        self.storage.apply(topic, desired).await.unwrap()
    }

    async fn poll(&self) {
        self.storage.poll().await.unwrap();
    }

    /// The messages of the events of this kind about a topic.
    fn events(&self, kind: EventKind, topic: &str) -> Vec<String> {
        self.storage.read_event_history(|history| {
            let events = history
                .after(0)
                .filter(|event| event.kind == kind && event.topic == topic);
            events.map(|event| event.message.clone()).collect()
        })
    }

    fn counter(&self, name: &str, topic: &str) -> i64 {
        counter(&self.metrics.encode(Exposition::Text), name, topic)
    }
}

/// The sum of the series of a counter about a topic on a page of metrics.
pub fn counter(page: &str, name: &str, topic: &str) -> i64 {
    let label = format!("topic=\"{topic}\"");
    let series = page
        .lines()
        .filter(|line| line.starts_with(name) && line.contains(&label));
    series
        .map(|line| line.rsplit(' ').next().unwrap().parse::<i64>().unwrap())
        .sum()
}

/// Appends a batch to partition 0. A broker opens the log a moment after the controller has confirmed the topic.
pub async fn append(broker: &str, topic: &str, records: &[ClientRecord]) {
    until("a leader", async || {
        let mut wire = Client::connect(broker, "test").await.unwrap();
        wire.produce(topic, 0, records).await.ok()
    })
    .await;
}

pub async fn until<T>(what: &str, probe: impl AsyncFn() -> Option<T>) -> T {
    let found = tokio::time::timeout(TIMEOUT, async {
        loop {
            if let Some(found) = probe().await {
                return found;
            }
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
    });
    found.await.unwrap_or_else(|_| panic!("waited for {what}"))
}
