//! The engine or a broker, as a Kafka client sees it.
use tidemark_core::settings::Overrides;
use tidemark_kafka::overrides;
use tidemark_kafka_client::{ClusterClient as _, Connector, KafkaClient, OffsetAt, TopicPartition};
use tidemark_protocol::admin::{ConfigResource, NewTopic};
use tidemark_protocol::client::{Client, ClientRecord};
use tokio::runtime::Runtime;

use super::case::Case;
use super::table::{Action, DAY};
use crate::running::TIMEOUT;
use crate::support::wait::eventually;

pub struct Storage {
    bootstrap: String,
    /// How a command asks it.
    pub flags: [String; 2],
    client: KafkaClient,
    runtime: Runtime,
}

impl Storage {
    pub fn new(bootstrap: &str, flag: &str, address: &str) -> Self {
        Self {
            bootstrap: bootstrap.to_owned(),
            flags: [flag.to_owned(), address.to_owned()],
            client: KafkaClient::new(Connector::new([bootstrap])),
            runtime: Runtime::new().unwrap(),
        }
    }

    pub fn create(&self, case: &Case) {
        let config = case.config(false).into_iter();
        let new = NewTopic {
            name: case.topic.clone(),
            partitions: Some(1),
            config: config.map(|(key, value)| (key, Some(value))).collect(),
            made_by: None,
        };
        self.runtime
            .block_on(self.client.create_topic(&new, None))
            .unwrap();
    }

    /// Gives the topic of a case its records and its readers, once it exists.
    pub fn fill(&self, case: &Case) {
        let record = ClientRecord {
            key: Some("key".into()),
            ..ClientRecord::new(jiff::Timestamp::now().as_millisecond() - 2 * DAY, "value")
        };
        let connect = async || Client::connect(&self.bootstrap, "test").await;
        eventually("the topic", TIMEOUT, || {
            self.settings(&case.topic).ok_or(&case.topic)
        });
        eventually("a leader", TIMEOUT, || {
            let records = vec![record.clone(); 10];
            self.runtime
                .block_on(async { connect().await?.produce(&case.topic, 0, &records).await })
        });
        for &(group, offset) in &case.scene.positions {
            eventually("a coordinator", TIMEOUT, || {
                self.runtime.block_on(async {
                    // The first question for a coordinator creates it.
                    let _offsets = self.client.committed_offsets(&[group.into()].into()).await;
                    connect().await?.commit(group, &case.topic, 0, offset).await
                })
            });
        }
    }

    fn settings(&self, topic: &str) -> Option<Overrides> {
        self.runtime.block_on(async {
            let broker = self.client.describe_cluster().await.ok()?.brokers[0].id;
            let resource = [ConfigResource::Topic(topic.to_owned())];
            let mut answers = self.client.settings(broker, &resource, &[]).await.ok()?;
            Some(overrides(&answers.pop()?.ok()?))
        })
    }

    fn log_start(&self, topic: &str) -> Option<i64> {
        let partition = TopicPartition {
            topic: topic.into(),
            partition: 0,
        };
        let asked = [(partition.clone(), OffsetAt::Earliest)].into();
        let listed = self
            .runtime
            .block_on(self.client.list_offsets(&asked))
            .remove(&partition);
        Some(listed?.ok()??.offset)
    }

    /// Whether the topic is as the cell says: untouched if that blocks, else changed. A deletion waits for a minute, so
    /// it is not awaited.
    pub fn agrees_with(&self, case: &Case) -> Result<(), String> {
        let found = (self.settings(&case.topic), self.log_start(&case.topic));
        let least = case.scene.positions[0].1;
        let holds = match (case.blocks, case.action) {
            (true, _) => found == (Some(case.config(false)), Some(0)),
            (false, Action::Alter) => found.0 == Some(case.config(true)),
            (false, Action::Trim) => found.1 == Some(least),
            (false, Action::Delete) => true,
        };
        holds.then_some(()).ok_or(format!("the topic has {found:?}"))
    }
}
