//! The sizes of partitions on the brokers' disks.
use std::collections::BTreeMap;
use std::sync::Arc;

use futures::future::join_all;
use tidemark_core::survey::PartitionSurvey;
use tidemark_core::units::scaled;

use tidemark_kafka_client::{
    Answers, ClusterClient, ClusterError, ListedOffset, OffsetAt, TopicMetadata, TopicPartition,
};

/// From this many partitions on, a broker is asked for all that it has: the request stays small.
const MAX_NAMED: usize = 10_000;

/// Whether a log directory is no disk. Redpanda lists its bucket as one.
pub(crate) fn is_remote(path: &str) -> bool {
    path.starts_with("remote://")
}

/// The replicas of one partition that were reported.
#[derive(Debug, Clone, Copy, Default)]
pub struct ReplicaSizes {
    pub count: usize,
    pub largest_bytes: i64,
    pub total_bytes: i64,
}

/// The replicas whose sizes are wanted.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Replicas {
    Leaders,
    /// All that are not offline.
    Online,
}

/// The sizes of partitions, and the first error of a broker.
#[derive(Debug, Default)]
pub struct PartitionSizes {
    pub known: BTreeMap<TopicPartition, ReplicaSizes>,
    pub failure: Option<ClusterError>,
    /// Whether the brokers are not Apache Kafka, so that a size may be that of a cache.
    pub is_foreign: bool,
    local_starts: Answers<TopicPartition, Option<ListedOffset>>,
}

impl PartitionSizes {
    /// Reads those of `topics`: one request for each broker that has a replica. Where one does not respond, the
    /// others do.
    pub async fn read(
        client: &impl ClusterClient,
        topics: &[(&Arc<str>, &TopicMetadata)],
        replicas: Replicas,
    ) -> Self {
        let mut by_broker: BTreeMap<i32, BTreeMap<Arc<str>, Vec<i32>>> = BTreeMap::new();
        for (topic, metadata) in topics {
            for (partition, found) in &metadata.partitions {
                let wanted = found.replicas.iter().filter(|broker| match replicas {
                    Replicas::Leaders => found.leader.as_ref().is_ok_and(|leader| leader == *broker),
                    Replicas::Online => !found.offline.contains(*broker),
                });
                for broker in wanted {
                    let named = by_broker.entry(*broker).or_default();
                    named.entry(Arc::clone(*topic)).or_default().push(*partition);
                }
            }
        }
        let mut requests = Vec::new();
        for (broker, named) in &by_broker {
            let is_named =
                replicas == Replicas::Leaders || named.values().map(Vec::len).sum::<usize>() < MAX_NAMED;
            requests.push(client.log_directories(*broker, is_named.then_some(named)));
        }
        let mut sizes = Self::default();
        for response in join_all(requests).await {
            let directories = match response {
                Ok(mut directories) => {
                    directories.retain(|path, _| !is_remote(path));
                    directories.into_values().collect()
                }
                Err(error) => vec![Err(error)],
            };
            for directory in directories {
                let replicas = directory.unwrap_or_else(|error| {
                    sizes.failure.get_or_insert(error);
                    Vec::new()
                });
                for replica in replicas.into_iter().filter(|replica| !replica.future) {
                    let size = sizes.known.entry(replica.partition).or_default();
                    size.count += 1;
                    size.largest_bytes = size.largest_bytes.max(replica.bytes);
                    size.total_bytes = size.total_bytes.saturating_add(replica.bytes);
                }
            }
        }
        sizes
    }

    /// Bytes of the largest replica that was reported.
    pub fn largest(&self, partition: &TopicPartition) -> Option<i64> {
        Some(self.known.get(partition)?.largest_bytes)
    }

    /// Reads where the local part of these tiered logs begins.
    pub(crate) async fn read_local_starts(
        &mut self,
        client: &impl ClusterClient,
        partitions: Vec<TopicPartition>,
    ) {
        if !partitions.is_empty() {
            let asked = partitions
                .into_iter()
                .map(|partition| (partition, OffsetAt::EarliestLocal));
            self.local_starts = client.list_offsets(&asked.collect()).await;
        }
    }

    /// Bytes of the log that `retention.bytes` limits, or why they are unknown. Records in remote storage are
    /// taken to be as large as the local ones.
    pub fn of_log(&self, key: &TopicPartition, partition: &PartitionSurvey) -> Result<i64, String> {
        if self.is_foreign {
            return Err(
                "the brokers are not Apache Kafka, and may keep part of the log elsewhere".to_owned(),
            );
        }
        let size = partition.size_bytes.ok_or_else(|| match &self.failure {
            Some(error) => error.to_string(),
            None => "a replica is offline, or not reported".to_owned(),
        })?;
        let offsets = partition.offsets.clone()?;
        match self.local_starts.get(key) {
            None => Ok(size),
            Some(Ok(Some(local))) if local.offset < offsets.high_watermark => Ok(scaled(
                size,
                offsets.count(),
                offsets.high_watermark - local.offset,
            )),
            Some(Ok(_)) => Err("all its records are in remote storage".to_owned()),
            Some(Err(error)) => Err(error.to_string()),
        }
    }
}
