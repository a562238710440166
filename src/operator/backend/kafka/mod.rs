//! An Apache Kafka cluster as a storage, which the Kafka crate has, and the verdicts on manifests from one.
pub mod manifests;

// The rest of the operator names the Kafka crate only through here.
pub(crate) use tidemark_kafka::exporter::metrics::HeldTopic;
pub(crate) use tidemark_kafka::manage::{TrimAndMaxAge, TrimTerms, WatchedTopic, WatchedTopics};
pub(crate) use tidemark_kafka::{Leadership, POLL_INTERVAL};

use tidemark_kafka::manage::ClusterStorage;
use tidemark_kafka_client::KafkaClient;

/// A Kafka cluster over the network.
pub type KafkaStorage = ClusterStorage<KafkaClient>;
