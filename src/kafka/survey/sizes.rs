//! The sizes of partitions on the brokers' disks.
use std::collections::BTreeMap;
use std::sync::Arc;

use futures::future::join_all;
use tidemark_core::survey::{PartitionSurvey, scaled};

use crate::client::{Answers, ClusterClient, ClusterError, ListedOffset, OffsetAt, TopicPartition};
use crate::observe::state::ClusterState;

/// From this many partitions on, a broker is asked for all that it has: the request stays small.
const MAX_NAMED: usize = 10_000;

/// The replicas of one partition that were reported.
#[derive(Debug, Clone, Copy, Default)]
pub struct ReplicaSizes {
    pub count: usize,
    pub largest_bytes: i64,
    pub total_bytes: i64,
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
    /// Reads those of `topics`: one request a broker, or none. Where a broker does not respond, the others do.
    pub async fn read(client: &impl ClusterClient, state: &ClusterState, topics: &[Arc<str>]) -> Self {
        let named = topics.iter().filter_map(|topic| {
            let metadata = state.topics.get(topic)?.as_ref().ok()?;
            Some((Arc::clone(topic), metadata.partitions.keys().copied().collect()))
        });
        let named: BTreeMap<Arc<str>, Vec<i32>> = named.collect();
        let mut sizes = Self::default();
        if named.is_empty() {
            return sizes;
        }
        let asked = (named.values().map(Vec::len).sum::<usize>() < MAX_NAMED).then_some(&named);
        let brokers = state.cluster.brokers.iter();
        for response in join_all(brokers.map(|broker| client.log_directories(broker.id, asked))).await {
            let directories = match response {
                Ok(directories) => directories.into_values().collect(),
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

    /// Reads where the local part of these tiered logs begins.
    pub async fn read_local_starts(&mut self, client: &impl ClusterClient, partitions: Vec<TopicPartition>) {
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
