//! Partitions, and offsets and batches in them.
use std::cmp::Ordering;
use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

use bytes::Bytes;
use kafka_protocol::messages::fetch_response::PartitionData;
use kafka_protocol::messages::list_offsets_response::ListOffsetsPartitionResponse;

use super::ClusterError;

/// A partition of a topic.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct TopicPartition {
    /// The topic's name.
    pub topic: Arc<str>,
    /// The partition's number.
    pub partition: i32,
}

impl TopicPartition {
    pub fn new(topic: &Arc<str>, partition: i32) -> Self {
        Self {
            topic: Arc::clone(topic),
            partition,
        }
    }
}

/// By topic, then by number. Neighbours in a map mostly share their name, which is then not compared.
impl Ord for TopicPartition {
    fn cmp(&self, other: &Self) -> Ordering {
        let topics = match Arc::ptr_eq(&self.topic, &other.topic) {
            true => Ordering::Equal,
            false => self.topic.cmp(&other.topic),
        };
        topics.then(self.partition.cmp(&other.partition))
    }
}

impl PartialOrd for TopicPartition {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl fmt::Display for TopicPartition {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}-{}", self.topic, self.partition)
    }
}

/// Which offset of a partition is asked for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum OffsetAt {
    /// The log start.
    Earliest,
    /// The high watermark.
    Latest,
    /// The first segment on the leader's own disk (KIP-405); the log start without tiered storage.
    EarliestLocal,
    /// The record with the largest timestamp (KIP-734).
    MaxTimestamp,
    /// The first record with a timestamp of at least so many ms since 1970. Negative times mean other things
    /// to Kafka and are an error.
    Time(i64),
}

impl OffsetAt {
    /// As `ListOffsets` has it; `None` for a time that would mean something else.
    pub(super) fn timestamp(self) -> Option<i64> {
        match self {
            OffsetAt::Latest => Some(-1),
            OffsetAt::Earliest => Some(-2),
            OffsetAt::MaxTimestamp => Some(-3),
            OffsetAt::EarliestLocal => Some(-4),
            OffsetAt::Time(ms) => (ms >= 0).then_some(ms),
        }
    }

    /// The first version of `ListOffsets` that has it. An older broker would take it for a time.
    pub(super) fn first_version(self) -> i16 {
        match self {
            OffsetAt::MaxTimestamp => 7,
            OffsetAt::EarliestLocal => 8,
            OffsetAt::Latest | OffsetAt::Earliest | OffsetAt::Time(_) => 0,
        }
    }
}

/// An offset that a leader named.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ListedOffset {
    /// The offset.
    pub offset: i64,
    /// The record's timestamp, ms; only where a time was asked for.
    pub timestamp_ms: Option<i64>,
    /// The leader epoch of the record; `None` if the leader does not report it.
    pub leader_epoch: Option<i32>,
}

impl ListedOffset {
    /// The offset in an answer; `None` for Kafka's −1.
    pub(super) fn found(answer: &ListOffsetsPartitionResponse) -> Result<Option<Self>, ClusterError> {
        ClusterError::check(answer.error_code, None)?;
        Ok((answer.offset >= 0).then_some(Self {
            offset: answer.offset,
            timestamp_ms: (answer.timestamp >= 0).then_some(answer.timestamp),
            leader_epoch: (answer.leader_epoch >= 0).then_some(answer.leader_epoch),
        }))
    }
}

/// What one fetch brought.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FetchedBatches {
    /// Whole record batches as they lie in the log, the first with the offset asked for or after it; may end
    /// in part of one.
    pub batches: Bytes,
    /// The log start at the fetch.
    pub log_start: i64,
    /// The high watermark at the fetch.
    pub high_watermark: i64,
}

impl FetchedBatches {
    pub(super) fn read(answer: PartitionData) -> Result<Self, ClusterError> {
        ClusterError::check(answer.error_code, None)?;
        Ok(Self {
            batches: answer.records.unwrap_or_default(),
            log_start: answer.log_start_offset,
            high_watermark: answer.high_watermark,
        })
    }
}

/// The entries of a request for these partitions, by topic.
pub(super) fn by_topic<T>(
    partitions: &[TopicPartition],
    request: impl Fn(&TopicPartition) -> T,
) -> BTreeMap<Arc<str>, Vec<T>> {
    let mut topics: BTreeMap<Arc<str>, Vec<T>> = BTreeMap::new();
    for partition in partitions {
        topics
            .entry(Arc::clone(&partition.topic))
            .or_default()
            .push(request(partition));
    }
    topics
}
