//! What one broker answers from its own view, in the types of the client.
use std::collections::BTreeSet;
use std::sync::Arc;

use bytes::Bytes;
use tidemark_core::names::REGISTER_TOPIC;
use tidemark_kafka_client::{
    Answers, BrokerEndpoint, ClusterDescription, ClusterError, FetchedBatches, ListedOffset, OffsetAt,
    PartitionMetadata, Setting, TopicMetadata,
};
use tidemark_log::record::batch::{BatchHeader, HEADER_LEN, attributes, encode};
use tidemark_log::record::compression::Codec;
use tidemark_protocol::admin::{ConfigResource, ConfigSource};
use tidemark_protocol::error_code::ErrorCode;
use uuid::Uuid;

use crate::cluster::{BROKERS, Image, TOPICS, Term, topic_named};
use crate::hidden::SYNCS_TOPIC;
use crate::log::{Log, RECORD_BYTES, RETENTION_BYTES, RETENTION_MS, SEGMENT_MS};
use crate::world::World;

pub const CLUSTER_ID: &str = "simulated";
pub const OFFSETS_TOPIC: &str = "__consumer_offsets";
const TRANSACTIONS_TOPIC: &str = "__transaction_state";

/// The defaults of the three limits are those of the image.
const OF_TOPICS: [(&str, &str); 12] = [
    ("cleanup.policy", "delete"),
    ("delete.retention.ms", "86400000"),
    ("file.delete.delay.ms", "60000"),
    ("max.compaction.lag.ms", "9223372036854775807"),
    ("message.timestamp.type", "CreateTime"),
    ("min.compaction.lag.ms", "0"),
    ("min.insync.replicas", "1"),
    ("remote.storage.enable", "false"),
    (RETENTION_BYTES, ""),
    (RETENTION_MS, ""),
    ("segment.bytes", "1073741824"),
    (SEGMENT_MS, ""),
];
const OF_BROKERS: [(&str, &str); 2] = [
    ("log.retention.check.interval.ms", "10000"),
    ("offsets.retention.minutes", "1"),
];

pub fn description(image: &Image) -> ClusterDescription {
    let up = BROKERS.into_iter().filter(|id| !image.fenced.contains(id));
    let endpoint = |id| BrokerEndpoint {
        id,
        host: format!("broker-{id}"),
        port: 9092,
    };
    ClusterDescription {
        id: CLUSTER_ID.to_owned(),
        controller: up.clone().next(),
        brokers: up.map(endpoint).collect(),
        may_describe: true,
    }
}

pub fn metadata(
    world: &World,
    broker: i32,
    topics: Option<&BTreeSet<Arc<str>>>,
) -> Answers<Arc<str>, TopicMetadata> {
    let (cluster, has_syncs) = (&world.cluster, world.has_syncs());
    let image = &cluster.broker(broker).image;
    let partition = |term: &Term| PartitionMetadata {
        leader: Ok(term.leader),
        leader_epoch: term.epoch,
        replicas: BROKERS.to_vec(),
        in_sync: BROKERS
            .into_iter()
            .filter(|id| !image.fenced.contains(id))
            .collect(),
        offline: image.fenced.iter().copied().collect(),
    };
    let described = |id, internal, terms: &[Term]| TopicMetadata {
        id,
        internal,
        partitions: (0..).zip(terms.iter().map(partition)).collect(),
    };
    let find = |name: &str| match (
        name,
        topic_named(name).and_then(|topic| image.topics[topic].as_ref()),
    ) {
        _ if cluster.is_starting() => Err(ErrorCode::UnknownTopicOrPartition.into()),
        (_, Some(topic)) => Ok(described(topic.id, false, &topic.terms)),
        (SYNCS_TOPIC, _) if has_syncs => Ok(described(Uuid::from_u128(1), false, &image.coordinators[..1])),
        (REGISTER_TOPIC, _) if world.register.exists => {
            let mut register = described(Uuid::from_u128(3), true, &image.coordinators[..1]);
            if world.now_ms() < world.register.offline_until_ms {
                register
                    .partitions
                    .values_mut()
                    .for_each(|partition| partition.leader = Err(ErrorCode::LeaderNotAvailable.into()));
            }
            Ok(register)
        }
        (TRANSACTIONS_TOPIC, _) if cluster.has_transactions => {
            Ok(described(Uuid::from_u128(2), true, &image.coordinators))
        }
        (OFFSETS_TOPIC, _) if !cluster.hides_offsets_topic => {
            Ok(described(Uuid::max(), true, &image.coordinators))
        }
        _ => Err(ErrorCode::UnknownTopicOrPartition.into()),
    };
    match topics {
        Some(names) => names.iter().map(|name| (Arc::clone(name), find(name))).collect(),
        None => TOPICS
            .into_iter()
            .chain([OFFSETS_TOPIC, SYNCS_TOPIC, REGISTER_TOPIC])
            .map(|name| (Arc::from(name), find(name)))
            .filter(|(_, found)| found.is_ok())
            .collect(),
    }
}

pub fn settings(
    image: &Image,
    resource: &ConfigResource,
    keys: &[&str],
) -> Result<Vec<Setting>, ClusterError> {
    let (defaults, topic) = match resource {
        ConfigResource::Topic(name) => {
            let topic = topic_named(name).and_then(|topic| image.topics[topic].as_ref());
            (
                &OF_TOPICS[..],
                Some(topic.ok_or(ErrorCode::UnknownTopicOrPartition)?),
            )
        }
        ConfigResource::Broker | ConfigResource::BrokerDefaults => (&OF_BROKERS[..], None),
    };
    let asked = defaults
        .iter()
        .filter(|(key, _)| keys.is_empty() || keys.contains(key));
    let setting = |(key, default): &(&str, &str)| {
        let default = match (*key, image.defaults) {
            (RETENTION_BYTES, limits) if limits.retention_bytes == i64::MAX => "-1".to_owned(),
            (RETENTION_BYTES, limits) => limits.retention_bytes.to_string(),
            (RETENTION_MS, limits) => limits.retention_ms.to_string(),
            (SEGMENT_MS, limits) => limits.segment_ms.to_string(),
            _ => (*default).to_owned(),
        };
        let set = topic.and_then(|topic| topic.overrides.get(*key));
        Setting {
            name: (*key).to_owned(),
            value: Some(set.unwrap_or(&default).clone()),
            source: Some(set.map_or(ConfigSource::Default, |_| ConfigSource::DynamicTopic)),
            inherited: Some(default),
            synonyms: Vec::new(),
        }
    };
    Ok(asked.map(setting).collect())
}

pub fn offset(log: &Log, at: OffsetAt) -> Option<ListedOffset> {
    let stamp = |offset: i64| log.records[offset as usize].timestamp_ms;
    let (offset, is_record) = match at {
        OffsetAt::Earliest | OffsetAt::EarliestLocal => (log.start, false),
        OffsetAt::Latest => (log.end(), false),
        OffsetAt::MaxTimestamp => ((log.start..log.end()).max_by_key(|offset| stamp(*offset))?, true),
        OffsetAt::Time(ms) => (
            Some(log.first_since(ms)).filter(|found| *found < log.end())?,
            true,
        ),
    };
    Some(ListedOffset {
        offset,
        timestamp_ms: is_record.then(|| stamp(offset)),
        leader_epoch: None,
    })
}

/// The first offset of a later epoch. The leader forgets the epochs below its log start.
pub fn epoch_end(log: &Log, epoch: i32) -> i64 {
    let end = log.records.partition_point(|record| record.epoch <= epoch);
    (end as i64).max(log.start)
}

/// The rest of the segment that has `offset`.
pub fn batches(log: &Log, broker: i32, offset: i64) -> Result<FetchedBatches, ClusterError> {
    if !(log.start..=log.end()).contains(&offset) {
        return Err(ErrorCode::OffsetOutOfRange.into());
    }
    let records = (offset..).zip(log.between(offset, log.segment_end(broker, offset)));
    let empty = [0; RECORD_BYTES as usize - HEADER_LEN];
    let batches = records.map(|(offset, record)| {
        let mut header = header(offset, record.timestamp_ms, record.epoch, &empty);
        header.attributes = attributes(Codec::None, false, record.is_marker, record.is_marker);
        encode(&header, &empty)
    });
    Ok(FetchedBatches {
        batches: Bytes::from(Vec::from_iter(batches).concat()),
        log_start: log.start,
        high_watermark: log.end(),
    })
}

/// A batch of one record.
pub fn batch(base_offset: i64, timestamp_ms: i64, leader_epoch: i32, record: &[u8]) -> Vec<u8> {
    encode(&header(base_offset, timestamp_ms, leader_epoch, record), record)
}

fn header(base_offset: i64, timestamp_ms: i64, leader_epoch: i32, record: &[u8]) -> BatchHeader {
    BatchHeader {
        base_offset,
        size: (HEADER_LEN + record.len()) as u32,
        leader_epoch,
        magic: 2,
        crc: 0,
        attributes: attributes(Codec::None, false, false, false),
        last_offset_delta: 0,
        base_timestamp: timestamp_ms,
        max_timestamp: timestamp_ms,
        producer_id: -1,
        producer_epoch: -1,
        base_sequence: -1,
        record_count: 1,
    }
}
