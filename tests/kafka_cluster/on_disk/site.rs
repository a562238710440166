//! A broker or an engine whose topics are filled, diagnosed and measured on disk.
use std::collections::BTreeSet;
use std::path::PathBuf;
use std::sync::Arc;

use bytes::Bytes;
use serde_json::Value;
use tidemark_core::survey::FreeingStep;
use tidemark_core::telemetry::clock::{Clock as _, SystemClock};
use tidemark_kafka_client::{ClusterClient as _, Connector, KafkaClient, OffsetAt, TopicPartition};
use tidemark_protocol::admin::{ConfigEdit, ConfigOperation, NewTopic};
use tidemark_protocol::client::{Client, ClientRecord};
use tokio::runtime::Runtime;

use crate::orders::create_topic;
use crate::support::kafka::Kafka;
use crate::support::shell::Shell;
use crate::support::tidemark::Tidemark;
use crate::support::wait::{TIMEOUT, eventually};

pub const MIB: i64 = 1 << 20;

pub struct Site {
    pub runtime: Runtime,
    pub shell: Shell,
    /// What a command needs to reach it.
    pub flags: String,
    pub is_engine: bool,
    bootstrap: String,
    client: KafkaClient,
    logs: PathBuf,
}

impl Site {
    pub fn of_kafka(kafka: &Kafka) -> Self {
        let flags = format!("--kafka {}", kafka.bootstrap());
        Self::new(kafka.bootstrap(), flags, kafka.logs().to_owned())
    }

    pub fn of_engine(engine: &Tidemark) -> Self {
        let logs = engine.partition("any", 0).parent().unwrap().to_owned();
        Self {
            is_engine: true,
            ..Self::new(
                engine.bootstrap(),
                format!("--control {}", engine.control()),
                logs,
            )
        }
    }

    fn new(bootstrap: &str, flags: String, logs: PathBuf) -> Self {
        Self {
            runtime: Runtime::new().unwrap(),
            shell: Shell::new("on-disk"),
            flags,
            is_engine: false,
            bootstrap: bootstrap.to_owned(),
            client: KafkaClient::new(Connector::new([bootstrap])),
            logs,
        }
    }

    pub fn wire(&self) -> Client {
        self.runtime
            .block_on(Client::connect(&self.bootstrap, "test"))
            .unwrap()
    }

    /// `config` has `key=value` words.
    pub fn create(&self, name: &str, partitions: i32, config: &str) {
        let pairs = config.split_whitespace().filter_map(|word| word.split_once('='));
        let topic = NewTopic {
            name: name.to_owned(),
            partitions: Some(partitions),
            config: pairs
                .map(|(key, value)| (key.to_owned(), Some(value.to_owned())))
                .collect(),
            made_by: None,
        };
        self.runtime.block_on(create_topic(&self.client, &topic, 1));
    }

    /// Another client sets one setting.
    pub fn set(&self, topic: &str, key: &str, value: &str) {
        let edits = [ConfigEdit {
            name: key.to_owned(),
            operation: ConfigOperation::Set,
            value: Some(value.to_owned()),
        }];
        self.runtime
            .block_on(self.client.alter_topic(topic, &edits, false))
            .unwrap();
    }

    /// Appends a record of this size for each age, ms.
    pub fn produce(&self, topic: &str, partition: i32, bytes: i64, ages: impl IntoIterator<Item = i64>) {
        let (now_ms, mut wire) = (SystemClock::new().wall_ms(), self.wire());
        for (key, age_ms) in ages.into_iter().enumerate() {
            let record = [ClientRecord {
                key: Some(Bytes::from(format!("{key:05}"))),
                ..ClientRecord::new(now_ms - age_ms, vec![7; bytes as usize])
            }];
            eventually("a record to be taken", TIMEOUT, || {
                self.runtime.block_on(wire.produce(topic, partition, &record))
            });
        }
    }

    pub fn commit(&self, topic: &str, partition: i32, offset: i64) {
        eventually("the commit to be taken", TIMEOUT, || {
            // The topic of all commits comes into being with the first question for a group.
            let groups = BTreeSet::from([Arc::from("billing")]);
            let _positions = self.runtime.block_on(self.client.committed_offsets(&groups));
            let mut wire = self.wire();
            self.runtime
                .block_on(wire.commit("billing", topic, partition, offset))
        });
    }

    /// The bytes of the segments of a topic, also of those that wait to be unlinked.
    pub fn bytes_on_disk(&self, topic: &str, partitions: i32) -> i64 {
        let folders = (0..partitions).map(|partition| self.logs.join(format!("{topic}-{partition}")));
        let files = folders.flat_map(|folder| std::fs::read_dir(folder).unwrap().flatten());
        let segments = files.filter(|file| file.file_name().to_string_lossy().contains(".log"));
        segments
            .filter_map(|file| Some(file.metadata().ok()?.len() as i64))
            .sum()
    }

    pub fn json(&self, arguments: &str) -> Value {
        let printed = self
            .shell
            .run(&format!("tidemark {arguments} {} -o json", self.flags));
        serde_json::from_str(&printed).unwrap()
    }

    /// The command that a user with a full disk is shown for a topic, if any.
    pub fn proposal(&self, topic: &str) -> Option<Proposal> {
        // The engine's commands are on the console's page, which has the same steps.
        let step = match self.is_engine {
            true => self.json(&format!("topics {topic}"))["topics"][0]["diagnosis"]["step"].take(),
            false => self.json(&format!("topics {topic} --by broker"))["directories"][0]["topics"][0]["step"]
                .take(),
        };
        let step: FreeingStep = serde_json::from_value::<Option<_>>(step).unwrap()?;
        let [command] = step.commands(&self.flags, &[topic]).try_into().unwrap();
        Some(Proposal { command, step })
    }

    /// The records of a topic that can still be read.
    pub fn records(&self, topic: &str, partitions: i32) -> i64 {
        let sum = |at| {
            let keys = (0..partitions).map(|partition| {
                (
                    TopicPartition {
                        topic: topic.into(),
                        partition,
                    },
                    at,
                )
            });
            let listed = self.runtime.block_on(self.client.list_offsets(&keys.collect()));
            listed
                .into_values()
                .map(|one| one.unwrap().unwrap().offset)
                .sum::<i64>()
        };
        sum(OffsetAt::Latest) - sum(OffsetAt::Earliest)
    }

    /// Waits until a topic takes no more than `bytes`.
    pub fn until_shrunk_to(&self, topic: &str, partitions: i32, bytes: i64) {
        eventually(&format!("{topic} to shrink to {bytes} bytes"), TIMEOUT, || {
            let found = self.bytes_on_disk(topic, partitions);
            (found <= bytes).then_some(()).ok_or(found)
        });
    }
}

#[derive(Debug)]
pub struct Proposal {
    pub command: String,
    pub step: FreeingStep,
}

/// The commands in a text, as they would be copied.
pub fn commands(printed: &str) -> Vec<&str> {
    let starts = printed
        .match_indices("tidemark apply")
        .map(|(at, _)| &printed[at..]);
    starts.filter_map(|rest| rest.split(['\n', '`']).next()).collect()
}
