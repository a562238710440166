//! Brokers, topics and their replicas.
use std::collections::BTreeSet;
use std::sync::Arc;

use kafka_protocol::messages::metadata_response::MetadataResponsePartition;
use kafka_protocol::messages::{BrokerId, DescribeClusterResponse, MetadataResponse};
use tidemark_core::names::REGISTER_TOPIC;
use tidemark_core::sorted_map::SortedMap;
use tidemark_protocol::byte_reader::{ByteReader, MalformedRequest};
use tidemark_protocol::error_code::ErrorCode;
use uuid::Uuid;

use super::requests::{RawResponse, text};
use super::{Answers, ClusterError, NeededAcl, TopicPartition};

/// Bit of Kafka's `AclOperation.DESCRIBE` in a set of authorized operations.
const DESCRIBE: i32 = 1 << 8;

/// A broker as the cluster advertises it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BrokerEndpoint {
    /// Its node id.
    pub id: i32,
    /// The advertised host.
    pub host: String,
    /// The advertised port.
    pub port: u16,
}

/// A cluster as a whole.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ClusterDescription {
    /// Its id, which no address and no restart changes.
    pub id: String,
    /// The broker that takes changes; `None` during an election.
    pub controller: Option<i32>,
    /// The brokers that are up.
    pub brokers: Vec<BrokerEndpoint>,
    /// Whether this client may Describe the cluster. Without, lists of groups may be incomplete.
    pub may_describe: bool,
}

impl ClusterDescription {
    pub fn is_up(&self, broker: i32) -> bool {
        self.brokers.iter().any(|one| one.id == broker)
    }
}

impl From<DescribeClusterResponse> for ClusterDescription {
    fn from(answer: DescribeClusterResponse) -> Self {
        let brokers = answer.brokers.into_iter().filter_map(|broker| {
            Some(BrokerEndpoint {
                id: broker.broker_id.0,
                host: broker.host.to_string(),
                port: u16::try_from(broker.port).ok()?,
            })
        });
        Self {
            id: answer.cluster_id.to_string(),
            controller: node(answer.controller_id),
            brokers: brokers.collect(),
            // The least integer is Kafka's word for "not asked".
            may_describe: answer.cluster_authorized_operations != i32::MIN
                && answer.cluster_authorized_operations & DESCRIBE != 0,
        }
    }
}

/// A topic.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TopicMetadata {
    /// Its id; another topic of the same name has another. Nil on a cluster without topic ids.
    pub id: Uuid,
    /// Kafka's own, such as `__consumer_offsets`, or Tidemark's register.
    pub internal: bool,
    /// Its partitions by number.
    pub partitions: SortedMap<i32, PartitionMetadata>,
}

/// A partition, its leader and replicas, by node id.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PartitionMetadata {
    /// The leader, or why there is none.
    pub leader: Result<i32, ClusterError>,
    /// Rises with each new leader.
    pub leader_epoch: i32,
    /// All replicas, the preferred leader first.
    pub replicas: Vec<i32>,
    /// The replicas that are in sync.
    pub in_sync: Vec<i32>,
    /// The replicas on brokers or disks that are down.
    pub offline: Vec<i32>,
}

/// One leader of a partition, from one election to the next.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Term {
    /// Its node id.
    pub leader: i32,
    /// The leader epoch.
    pub epoch: i32,
}

impl TopicMetadata {
    /// Who leads a partition; `None` while nobody does.
    pub fn term(&self, partition: i32) -> Option<Term> {
        let found = self.partitions.get(&partition)?;
        let (leader, epoch) = (*found.leader.as_ref().ok()?, found.leader_epoch);
        Some(Term { leader, epoch })
    }

    /// Each partition with its term.
    pub fn terms(&self) -> impl Iterator<Item = (i32, Option<Term>)> {
        self.partitions
            .keys()
            .map(|partition| (*partition, self.term(*partition)))
    }

    /// The brokers that hold a replica of it, up or not.
    pub fn brokers(&self) -> BTreeSet<i32> {
        let partitions = self.partitions.values();
        partitions
            .flat_map(|partition| &partition.replicas)
            .copied()
            .collect()
    }

    /// The topics of an answer by name.
    pub(super) fn all(answer: MetadataResponse) -> Answers<Arc<str>, Self> {
        let topics = answer.topics.into_iter().filter_map(|topic| {
            let name: Arc<str> = Arc::from(topic.name?.as_str());
            let metadata = ClusterError::check(topic.error_code, None).map(|()| Self {
                id: topic.topic_id,
                internal: topic.is_internal || *name == *REGISTER_TOPIC,
                partitions: topic
                    .partitions
                    .into_iter()
                    .map(|partition| (partition.partition_index, partition.into()))
                    .collect(),
            });
            let metadata = metadata.map_err(|error| error.needing(NeededAcl::Topic("Describe", &name)));
            Some((name, metadata))
        });
        topics.collect()
    }
}

impl From<MetadataResponsePartition> for PartitionMetadata {
    fn from(partition: MetadataResponsePartition) -> Self {
        let ids = |nodes: Vec<BrokerId>| nodes.into_iter().map(|node| node.0).collect();
        let leader = match node(partition.leader_id) {
            Some(leader) => Ok(leader),
            None => Err(ClusterError::check(partition.error_code, None)
                .err()
                .unwrap_or(ErrorCode::LeaderNotAvailable.into())),
        };
        Self {
            leader,
            leader_epoch: partition.leader_epoch,
            replicas: ids(partition.replica_nodes),
            in_sync: ids(partition.isr_nodes),
            offline: ids(partition.offline_replicas),
        }
    }
}

fn node(id: BrokerId) -> Option<i32> {
    (id.0 >= 0).then_some(id.0)
}

/// A replica in a log directory.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ReplicaOnDisk {
    /// The partition.
    pub partition: TopicPartition,
    /// Bytes of its segments, without indexes.
    pub bytes: i64,
    /// The replica is being copied to this directory from another one of the same broker, and will replace that.
    pub future: bool,
}

/// The id of the one topic in a response to `CreateTopics`, or why it was not created. Before version 7 the
/// id is nil.
pub(super) fn created(response: &RawResponse) -> Result<Result<Uuid, ClusterError>, MalformedRequest> {
    let mut reader = ByteReader::new(&response.body, true);
    reader.int32()?; // throttle_time_ms
    if reader.array_length()? == 0 {
        return Err(MalformedRequest::Truncated { missing: 1 });
    }
    reader.string()?; // name
    let id = if response.version >= 7 {
        reader.uuid()?
    } else {
        Uuid::nil()
    };
    let code = reader.int16()?;
    let message = reader.nullable_string()?.map(text);
    Ok(ClusterError::check(code, message.as_ref()).map(|()| id))
}
