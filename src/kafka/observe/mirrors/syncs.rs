//! The offset syncs of one mirror, read from where the last poll stopped.
use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

use tidemark_kafka_client::{ClusterClient, ClusterError, OffsetAt, TopicMetadata, TopicPartition};
use tidemark_log::record::batch::batches;
use tidemark_log::record::records::OpenBatch;
use tidemark_protocol::error_code::ErrorCode;
use uuid::Uuid;

use super::progress::{OffsetSync, Progress};

/// Bytes that one fetch asks for.
const FETCH_BYTES: i32 = 4 << 20;
/// The most bytes of a batch after decompression.
pub(super) const MAX_BATCH_BYTES: usize = 64 << 20;
/// The most partitions that one mirror may have syncs of.
const MAX_PARTITIONS: usize = 1_000_000;

/// By partition.
pub type SyncsOfTopic = BTreeMap<i32, Progress>;

/// What was read of one topic of syncs.
#[derive(Debug, Default)]
pub struct OffsetSyncs {
    id: Uuid,
    /// By partition of the topic of syncs, the offset up to which it was read.
    read_to: BTreeMap<i32, i64>,
    pub by_topic: HashMap<Arc<str>, SyncsOfTopic>,
    partitions: usize,
    /// The largest timestamp of a sync, ms.
    pub newest_ms: Option<i64>,
    /// Whether it has a record that is no sync.
    has_other_records: bool,
    /// Whether it was read to its end once.
    is_caught_up: bool,
    /// Whether records were missing before that.
    has_holes: bool,
}

impl OffsetSyncs {
    /// Reads up to the ends that the partitions of `topic` have now. What was read stays if this fails or is
    /// cancelled.
    pub(crate) async fn read_new(
        &mut self,
        client: &impl ClusterClient,
        topic: &Arc<str>,
        metadata: &TopicMetadata,
    ) -> Result<(), ClusterError> {
        if self.id != metadata.id {
            self.start_over(metadata.id);
        }
        match self.read_partitions(client, topic, metadata).await {
            // The log was truncated, or its start has passed what was read.
            Err(error) if error.code() == Some(ErrorCode::OffsetOutOfRange) => {
                self.start_over(metadata.id);
                self.read_partitions(client, topic, metadata).await
            }
            read => read,
        }
    }

    /// Takes what the log has shown of the syncs of a partition, unless there is a newer one.
    pub fn keep(&mut self, key: &TopicPartition, compared: &Progress) {
        let known = self
            .by_topic
            .get_mut(&key.topic)
            .and_then(|syncs| syncs.get_mut(&key.partition));
        if let Some(known) = known.filter(|known| known.last == compared.last) {
            let was_beyond_end = known.was_beyond_end || compared.was_beyond_end;
            known.clone_from(compared);
            known.was_beyond_end = was_beyond_end;
        }
    }

    /// Whether it has records, and none is a sync.
    pub(crate) fn is_foreign(&self) -> bool {
        self.has_other_records && self.by_topic.is_empty()
    }

    fn start_over(&mut self, id: Uuid) {
        *self = Self {
            id,
            ..Self::default()
        };
    }

    async fn read_partitions(
        &mut self,
        client: &impl ClusterClient,
        topic: &Arc<str>,
        metadata: &TopicMetadata,
    ) -> Result<(), ClusterError> {
        for partition in metadata.partitions.keys() {
            let key = TopicPartition::new(topic, *partition);
            let mut offset = match self.read_to.get(partition) {
                Some(offset) => *offset,
                None => {
                    let start = log_start(client, &key).await?;
                    self.has_holes |= start > 0;
                    start
                }
            };
            let mut end = i64::MAX;
            while offset < end {
                let fetched = client.fetch(&key, offset, FETCH_BYTES).await?;
                end = end.min(fetched.high_watermark);
                let next = self.add_batches(&fetched.batches, offset)?;
                if next == offset && offset < end {
                    return Err(unreadable(format!("{key} returns nothing at offset {offset}")));
                }
                offset = next;
                self.read_to.insert(*partition, offset);
            }
        }
        self.is_caught_up = true;
        Ok(())
    }

    /// Takes in the syncs from offset `from` on, and returns the offset after the last whole batch.
    fn add_batches(&mut self, bytes: &[u8], from: i64) -> Result<i64, ClusterError> {
        let mut next = from;
        for batch in batches(bytes).map_while(Result::ok) {
            if !batch.header.is_control() {
                let opened = OpenBatch::open(&batch, MAX_BATCH_BYTES).map_err(unreadable)?;
                for record in opened.records() {
                    let record = record.map_err(unreadable)?;
                    if record.offset >= from {
                        self.has_holes |= record.offset > next;
                        next = record.offset + 1;
                        self.add(record.key.unwrap_or_default(), record.value, record.timestamp);
                    }
                }
            }
            if self.partitions > MAX_PARTITIONS {
                return Err(unreadable(format!(
                    "it has syncs of more than {MAX_PARTITIONS} partitions"
                )));
            }
            self.has_holes |= batch.header.next_offset() > next + i64::from(batch.header.is_control());
            next = next.max(batch.header.next_offset());
        }
        Ok(next)
    }

    /// A record that is no sync is passed by. It can only leave a mirror further behind than it is.
    fn add(&mut self, key: &[u8], value: Option<&[u8]>, timestamp_ms: i64) {
        let Some((topic, partition)) = parse_key(key) else {
            self.has_other_records = true;
            return;
        };
        let Some(value) = value else {
            return self.remove(topic, partition);
        };
        let Some((source, target)) = parse_value(value) else {
            self.has_other_records = true;
            return;
        };
        let sync = OffsetSync {
            source,
            target,
            written_ms: timestamp_ms,
        };
        let known = self.by_topic.get_mut(topic);
        match known.and_then(|syncs| syncs.get_mut(&partition)) {
            Some(progress) => progress.add(sync),
            None => {
                let syncs = self.by_topic.entry(topic.into()).or_default();
                let progress = match self.has_holes && !self.is_caught_up {
                    true => Progress::after_compaction(sync),
                    false => Progress::new(sync),
                };
                syncs.insert(partition, progress);
                self.partitions += 1;
            }
        }
        self.newest_ms = self.newest_ms.max((timestamp_ms >= 0).then_some(timestamp_ms));
    }

    fn remove(&mut self, topic: &str, partition: i32) {
        let Some(syncs) = self.by_topic.get_mut(topic) else {
            return;
        };
        self.partitions -= usize::from(syncs.remove(&partition).is_some());
        if syncs.is_empty() {
            self.by_topic.remove(topic);
        }
    }
}

/// The length of the topic's name in 16 bits, the name, and the partition in 32 bits.
fn parse_key(key: &[u8]) -> Option<(&str, i32)> {
    let (length, rest) = key.split_first_chunk()?;
    let (topic, partition) = rest.split_at_checked(usize::from(u16::from_be_bytes(*length)))?;
    Some((
        str::from_utf8(topic).ok()?,
        i32::from_be_bytes(partition.try_into().ok()?),
    ))
}

/// The offsets of a record on the source and on the target, each in 64 bits.
fn parse_value(value: &[u8]) -> Option<(i64, i64)> {
    let (source, target) = value.split_first_chunk()?;
    Some((
        i64::from_be_bytes(*source),
        i64::from_be_bytes(target.try_into().ok()?),
    ))
}

async fn log_start(client: &impl ClusterClient, partition: &TopicPartition) -> Result<i64, ClusterError> {
    let asked = [(partition.clone(), OffsetAt::Earliest)].into();
    let listed = client.list_offsets(&asked).await.remove(partition).transpose()?;
    Ok(listed.flatten().map_or(0, |listed| listed.offset))
}

fn unreadable(why: impl ToString) -> ClusterError {
    ClusterError::explained(ErrorCode::CorruptMessage, why.to_string())
}
