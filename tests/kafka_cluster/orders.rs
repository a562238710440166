//! A topic of a real cluster that is managed: half of its records are old, and one reader has read those.
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use tidemark_core::contract::{DesiredTopic, Owner, Verdict, WhenNone};
use tidemark_core::settings::Overrides;
use tidemark_core::storage::Storage;
use tidemark_core::telemetry::clock::{Clock, SystemClock};
use tidemark_core::write_intent::WriteIntent;
use tidemark_kafka::manage::ClusterStorage;
use tidemark_kafka::{TopicRecords, edits, overrides};
use tidemark_kafka_client::{ClusterClient, Connector, KafkaClient, OffsetAt, TopicPartition};
use tidemark_protocol::admin::{ConfigResource, NewTopic};
use tidemark_protocol::client::{Client, ClientRecord};
use tidemark_protocol::error_code::ErrorCode;

use crate::interfering::Interfering;
use crate::support::temp::TempDir;
use crate::support::wait::{TIMEOUT, eventually};

pub const HOUR: i64 = 3_600_000;
/// The first record that is not old, which the reader `billing` reads next.
pub const FIRST_NEW: i64 = 20;
const PAUSE: Duration = Duration::from_millis(100);

/// Topic `orders` with one partition.
pub struct Orders {
    pub client: KafkaClient,
    bootstrap: Vec<String>,
    home: TempDir,
}

impl Orders {
    /// Creates it, with 20 records of `bytes` that are two days old and 20 of now. Kept for a week.
    pub async fn create(bootstrap: Vec<String>, replicas: i16, bytes: usize) -> Self {
        let orders = Self {
            client: KafkaClient::new(options(&bootstrap)),
            bootstrap,
            home: TempDir::new("orders"),
        };
        let topic = NewTopic {
            name: "orders".to_owned(),
            partitions: Some(1),
            config: vec![("retention.ms".to_owned(), Some((168 * HOUR).to_string()))],
            made_by: None,
        };
        create_topic(&orders.client, &topic, replicas).await;
        let now = SystemClock::new().wall_ms();
        for offset in 0..2 * FIRST_NEW {
            let at = if offset < FIRST_NEW { now - 48 * HOUR } else { now };
            let record = [ClientRecord::new(at, vec![0; bytes])];
            orders
                .until("a record to be taken", async || {
                    let address = orders.leader_of("orders").await?.1;
                    let mut wire = Client::connect(address, "test").await.ok()?;
                    wire.produce("orders", 0, &record).await.ok()
                })
                .await;
        }
        orders.commit(FIRST_NEW).await;
        orders
    }

    /// Has `billing` at this offset.
    pub async fn commit(&self, position: i64) {
        let groups = BTreeSet::from([Arc::from("billing")]);
        self.until("the commit to be taken", async || {
            // The topic of all commits comes into being with the first question for a group.
            let _positions = self.client.committed_offsets(&groups).await;
            let address = self.leader_of("__consumer_offsets").await?.1;
            let mut wire = Client::connect(address, "test").await.ok()?;
            wire.commit("billing", "orders", 0, position).await.ok()
        })
        .await;
    }

    /// Id and address of the leader of partition 0.
    pub async fn leader_of(&self, topic: &str) -> Option<(i32, String)> {
        let topic = Arc::from(topic);
        let found = self
            .client
            .metadata(Some(&BTreeSet::from([Arc::clone(&topic)])))
            .await;
        let leader = found
            .ok()?
            .remove(&topic)?
            .ok()?
            .partitions
            .remove(&0)?
            .leader
            .ok()?;
        let cluster = self.client.describe_cluster().await.ok()?;
        let broker = cluster.brokers.into_iter().find(|broker| broker.id == leader)?;
        Some((leader, format!("{}:{}", broker.host, broker.port)))
    }

    /// What manages it, as after a start. Another one must be gone.
    pub fn storage(
        &self,
        act: impl Fn(crate::interfering::Moment) -> crate::interfering::Acted + Send + Sync + 'static,
    ) -> ClusterStorage<Interfering> {
        let client = Interfering::new(KafkaClient::new(options(&self.bootstrap)), act);
        ClusterStorage::new(client, self.managed(), Arc::new(SystemClock::new()))
    }

    pub fn managed(&self) -> TopicRecords {
        // One that is dropped closes the file a moment later.
        eventually("the file to be closed", TIMEOUT, || {
            TopicRecords::open(&self.home.join("cluster.store"))
        })
    }

    /// The note of a change that was not ended.
    pub fn note(&self) -> Option<WriteIntent> {
        self.managed().get("orders").intent().cloned()
    }

    /// Applies another `retention.ms`, again and again until the answer is no error.
    pub async fn retain(&self, storage: &ClusterStorage<Interfering>, retention_ms: i64) -> Verdict {
        let desired = declared(&[("retention.ms", retention_ms)]);
        self.until("an answer to the change", async || {
            let answer = storage.apply("orders", &desired).await;
            answer
                .inspect_err(|error| println!("{retention_ms}: {error}"))
                .ok()
        })
        .await
    }

    /// The topic's own `retention.ms`.
    pub async fn retention_ms(&self) -> i64 {
        self.setting("retention.ms").await.unwrap()
    }

    /// A setting of the topic's own.
    pub async fn setting(&self, key: &str) -> Option<i64> {
        let resource = [ConfigResource::Topic("orders".to_owned())];
        let own = self.until("the settings", async || {
            let broker = self.leader_of("orders").await?.0;
            let settings = self.client.settings(broker, &resource, &[]).await.ok()?.pop()?;
            Some(overrides(&settings.ok()?))
        });
        own.await.get(key)?.parse().ok()
    }

    /// Changes a setting as another client does.
    pub async fn set(&self, key: &str, value: i64) {
        let edits = edits(&Overrides::new(), &declared(&[(key, value)]).config);
        self.client.alter_topic("orders", &edits, false).await.unwrap();
        self.until_setting(key, Some(value)).await;
    }

    pub async fn until_setting(&self, key: &str, value: Option<i64>) {
        let is_set = async || (self.setting(key).await == value).then_some(());
        self.until(&format!("{key} to be {value:?}"), is_set).await;
    }

    /// The log start on the leader.
    pub async fn log_start(&self) -> i64 {
        let partition = TopicPartition {
            topic: "orders".into(),
            partition: 0,
        };
        let asked = BTreeMap::from([(partition.clone(), OffsetAt::Earliest)]);
        self.until("the log start", async || {
            let listed = self.client.list_offsets(&asked).await.remove(&partition)?;
            Some(listed.ok()??.offset)
        })
        .await
    }

    pub async fn until<T>(&self, what: &str, probe: impl AsyncFn() -> Option<T>) -> T {
        let found = tokio::time::timeout(TIMEOUT, async {
            loop {
                if let Some(found) = probe().await {
                    return found;
                }
                tokio::time::sleep(PAUSE).await;
            }
        });
        found.await.unwrap_or_else(|_| panic!("waited for {what}"))
    }
}

/// What the Topic `default/orders` asks for with these settings.
pub fn declared(config: &[(&str, i64)]) -> DesiredTopic {
    let config = config
        .iter()
        .map(|(key, value)| ((*key).to_owned(), value.to_string()));
    let mut desired = DesiredTopic {
        owner: Some(Owner {
            uid: "1".to_owned(),
            namespace: "default".to_owned(),
            name: "orders".to_owned(),
        }),

        config: config.collect(),
        ..DesiredTopic::default()
    };
    desired.readers.when_none = WhenNone::Refuse;
    desired
}

fn options(bootstrap: &[String]) -> Connector {
    let mut options = Connector::new(bootstrap);
    options.deadline = Duration::from_secs(10);
    options
}

/// A busy broker with ZooKeeper answers with a timeout, and goes on creating the topic. The first write waits for that.
pub async fn create_topic(client: &KafkaClient, topic: &NewTopic, replicas: i16) {
    if let Err(error) = client.create_topic(topic, Some(replicas)).await {
        assert_eq!(error.code(), Some(ErrorCode::RequestTimedOut), "{error}");
    }
}
