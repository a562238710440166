//! The register: a compacted topic in which managers publish who manages each topic, what protects it, and its gone
//! readers. This module reads it, without a consumer group, and never creates it.
//!
//! Any client may write there, so an entry only ever adds blocks (`observe::published`).
pub(crate) mod contents;
pub(crate) mod entry;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use parking_lot::{Mutex, MutexGuard};
use tidemark_core::names::REGISTER_TOPIC;
use tidemark_kafka_client::{ClusterClient, ClusterError, NeededAcl, OffsetAt, TopicPartition};
use tidemark_log::fs::checkpoints::format_id;
use tidemark_log::record::batch::batches;
use tidemark_log::record::records::OpenBatch;
use tidemark_protocol::error_code::ErrorCode;
use tokio::time::Instant;
use uuid::Uuid;

use self::contents::{Contents, Full};
use self::entry::Key;
pub use self::entry::TopicEntry;

/// No command and no poll waits longer for the register.
const READ_TIMEOUT: Duration = Duration::from_secs(10);
const FETCH_BYTES: i32 = 1 << 20;
/// The size up to which a batch is decompressed, and that of all records of one read.
const MAX_BATCH_BYTES: usize = 4 << 20;
const MAX_READ_BYTES: usize = 256 << 20;
/// After so long without a read, compaction may have removed tombstones that were not read.
const MAX_PAUSE: Duration = Duration::from_hours(12);

/// A process that publishes in the register.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RegisterWriter {
    /// It lasts as long as the records of its topics do, and no other writer has it.
    pub id: String,
    /// The process in words, such as `KafkaCluster tidemark/prod`.
    pub name: String,
    /// Where its manifests are, unless they are resources of Kubernetes.
    pub directory: Option<String>,
}

/// How far one register has been read.
#[derive(Debug)]
struct Cursor {
    topic_id: Uuid,
    log_start: i64,
    next: i64,
    read_at: Instant,
}

/// What the last read has found.
#[derive(Debug, Default)]
pub(crate) struct RegisterView {
    pub contents: Contents,
    /// Whether the cluster has a register, or why that or some of its records are unknown. `None` before the first read.
    pub exists: Option<Result<bool, ClusterError>>,
}

/// The register of one cluster. Each read fetches what has been written since the one before.
#[derive(Debug, Default)]
pub struct Register {
    /// This process, if it is a writer or stands by for one. Its own entries are no news to it.
    pub(crate) writer: Option<RegisterWriter>,
    cursor: tokio::sync::Mutex<Option<Cursor>>,
    view: Mutex<RegisterView>,
}

/// Its only partition.
pub(crate) fn partition() -> TopicPartition {
    TopicPartition::new(&Arc::from(REGISTER_TOPIC), 0)
}

impl Register {
    pub(crate) fn new(writer: Option<RegisterWriter>) -> Self {
        Self {
            writer,
            ..Self::default()
        }
    }

    pub(crate) fn view(&self) -> MutexGuard<'_, RegisterView> {
        self.view.lock()
    }

    /// The entries of the topic with this id.
    pub fn entries(&self, topic: &str, id: Uuid) -> Vec<Arc<TopicEntry>> {
        let (view, id) = (self.view(), format_id(id));
        let entries = view.contents.of_topic(topic, 0).flatten().map(|one| one.entry);
        entries.filter(|entry| entry.topic_id == id).collect()
    }

    /// Reads up to the end. A failure is kept as a finding, beside what was read before it.
    pub async fn read(&self, client: &impl ClusterClient) {
        let reading = async { self.catch_up(client, &mut *self.cursor.lock().await).await };
        let read = tokio::time::timeout(READ_TIMEOUT, Box::pin(reading)).await;
        let late = || ClusterError::unsettled(format!("it was not read within {} s", READ_TIMEOUT.as_secs()));
        let read = read.unwrap_or_else(|_| Err(late()));
        self.view().exists =
            Some(read.map_err(|error| error.needing(NeededAcl::Topic("Read", REGISTER_TOPIC))));
    }

    async fn catch_up(
        &self,
        client: &impl ClusterClient,
        known: &mut Option<Cursor>,
    ) -> Result<bool, ClusterError> {
        let partition = partition();
        let names = BTreeSet::from([Arc::clone(&partition.topic)]);
        let metadata = match client.metadata(Some(&names)).await?.remove(REGISTER_TOPIC) {
            Some(Ok(metadata)) => metadata,
            Some(Err(error)) if error.code() != Some(ErrorCode::UnknownTopicOrPartition) => {
                return Err(error);
            }
            Some(Err(_)) | None => {
                *known = None;
                self.view().contents = Contents::default();
                return Ok(false);
            }
        };
        // A fetch would keep looking for a leader.
        metadata.term(0).ok_or(ErrorCode::LeaderNotAvailable)?;
        known.take_if(|cursor| cursor.topic_id != metadata.id || cursor.read_at.elapsed() > MAX_PAUSE);
        if known.is_none() {
            let earliest = BTreeMap::from([(partition.clone(), OffsetAt::Earliest)]);
            let listed = client.list_offsets(&earliest).await.remove(&partition);
            let log_start = listed.transpose()?.flatten().map_or(0, |listed| listed.offset);
            self.view().contents = Contents::default();
            *known = Some(Cursor {
                topic_id: metadata.id,
                log_start,
                next: log_start,
                read_at: Instant::now(),
            });
        }
        if let Some(cursor) = known.as_mut()
            && let Err(error) = self.fetch_to_end(client, cursor).await
        {
            // The log was cut, so the next read starts over.
            known.take_if(|_| error.code() == Some(ErrorCode::OffsetOutOfRange));
            return Err(error);
        }
        Ok(true)
    }

    async fn fetch_to_end(
        &self,
        client: &impl ClusterClient,
        cursor: &mut Cursor,
    ) -> Result<(), ClusterError> {
        let (partition, mut end, mut bytes_left) = (partition(), None, MAX_READ_BYTES);
        loop {
            let from = cursor.next;
            let fetched = client.fetch(&partition, from, FETCH_BYTES).await?;
            if fetched.log_start > cursor.log_start {
                cursor.log_start = fetched.log_start;
                self.view().contents.drop_below(fetched.log_start);
            }
            self.take(&fetched.batches, &mut cursor.next, &mut bytes_left)
                .map_err(|Full| {
                    let why = "it holds more than is read; delete that topic, and the running managers write it anew";
                    ClusterError::explained(ErrorCode::MessageTooLarge, why)
                })?;
            if cursor.next >= *end.get_or_insert(fetched.high_watermark) {
                cursor.read_at = Instant::now();
                return Ok(());
            }
            if cursor.next == from {
                return Err(ClusterError::unsettled(format!(
                    "the broker sends no record from offset {from} on"
                )));
            }
        }
    }

    /// Takes in the records of `fetched` from the offset `next` on. A batch that cannot be opened is no manager's.
    fn take(&self, fetched: &[u8], next: &mut i64, bytes_left: &mut usize) -> Result<(), Full> {
        let own = self.writer.as_ref().map(|writer| writer.id.as_str());
        let mut spend = |bytes: usize| {
            *bytes_left = bytes_left.checked_sub(bytes).ok_or(Full)?;
            Ok::<(), Full>(())
        };
        for batch in batches(fetched).map_while(Result::ok) {
            match OpenBatch::open(&batch, MAX_BATCH_BYTES) {
                Ok(_) if batch.header.is_control() => {}
                Ok(opened) => {
                    for record in opened.records().map_while(Result::ok) {
                        let parts = [record.key, record.value, Some(record.raw_headers)];
                        spend(
                            parts.into_iter().flatten().map(<[u8]>::len).sum::<usize>()
                                + size_of_val(&record),
                        )?;
                        if let Some(key) = record.key.and_then(Key::parse).filter(|_| record.offset >= *next)
                        {
                            self.view().contents.take(record.offset, key, record.value, own)?;
                        }
                    }
                }
                Err(_) => spend(MAX_BATCH_BYTES)?,
            }
            *next = batch.header.next_offset().max(*next);
        }
        Ok(())
    }
}
