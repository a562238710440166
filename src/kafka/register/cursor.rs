//! Fetches the records of the register, from where the last read has ended.
use std::collections::BTreeMap;
use std::time::Duration;

use parking_lot::Mutex;
use tidemark_kafka_client::{ClusterClient, ClusterError, OffsetAt};
use tidemark_log::record::batch::batches;
use tidemark_log::record::records::OpenBatch;
use tidemark_protocol::error_code::ErrorCode;
use tokio::time::Instant;
use uuid::Uuid;

use super::contents::{Contents, Gap, shown};
use super::entry::Key;
use super::{RegisterView, RegisterWriter, partition};

const FETCH_BYTES: i32 = 1 << 20;
/// The size up to which a batch is decompressed, and that of all records of one read.
const MAX_BATCH_BYTES: usize = 4 << 20;
const MAX_READ_BYTES: usize = 256 << 20;
/// After so long without a read, compaction may have removed tombstones that were not read.
const MAX_PAUSE: Duration = Duration::from_hours(12);

/// How far one register has been read.
#[derive(Debug)]
pub(super) struct Cursor {
    topic_id: Uuid,
    log_start: i64,
    next: i64,
    read_at: Instant,
    /// What a read from the start has found so far. It replaces the contents of the view only at its end.
    partial: Option<Contents>,
}

impl Cursor {
    pub async fn at_start(
        client: &impl ClusterClient,
        topic_id: Uuid,
        writer: Option<RegisterWriter>,
    ) -> Result<Self, ClusterError> {
        let earliest = BTreeMap::from([(partition(), OffsetAt::Earliest)]);
        let listed = client.list_offsets(&earliest).await.remove(&partition());
        let log_start = listed.transpose()?.flatten().map_or(0, |listed| listed.offset);
        Ok(Self {
            topic_id,
            log_start,
            next: log_start,
            read_at: Instant::now(),
            partial: Some(Contents::new(writer)),
        })
    }

    /// Whether it still stands for all earlier records of the register with this id.
    pub fn can_go_on(&self, topic_id: Uuid) -> bool {
        self.topic_id == topic_id && self.read_at.elapsed() <= MAX_PAUSE
    }

    pub async fn fetch_to_end(
        &mut self,
        client: &impl ClusterClient,
        view: &Mutex<RegisterView>,
    ) -> Result<(), ClusterError> {
        let (partition, mut end, mut bytes_left) = (partition(), None, MAX_READ_BYTES);
        loop {
            let from = self.next;
            let fetched = client.fetch(&partition, from, FETCH_BYTES).await?;
            let mut view = view.lock();
            let contents = self.partial.as_mut().unwrap_or(&mut view.contents);
            if fetched.log_start > self.log_start {
                self.log_start = fetched.log_start;
                contents.drop_below(fetched.log_start);
            }
            take_batches(contents, &fetched.batches, &mut self.next, &mut bytes_left)?;
            if self.next >= *end.get_or_insert(fetched.high_watermark) {
                contents.reach(self.next);
                if let Some(whole) = self.partial.take() {
                    view.contents = whole;
                }
                self.read_at = Instant::now();
                return Ok(());
            }
            if self.next == from {
                return Err(ClusterError::unsettled(format!(
                    "the broker sends no record from offset {from} on"
                )));
            }
        }
    }
}

/// Takes in the records of `fetched` from the offset `next` on. A record whose key names no topic is nobody's entry.
pub(super) fn take_batches(
    contents: &mut Contents,
    fetched: &[u8],
    next: &mut i64,
    bytes_left: &mut usize,
) -> Result<(), ClusterError> {
    for batch in batches(fetched).map_while(Result::ok) {
        let end = batch.header.next_offset();
        let mut bytes = 0;
        let mut take_all = || {
            let opened = OpenBatch::open(&batch, MAX_BATCH_BYTES).ok()?;
            for record in opened.records() {
                let record = record.ok()?;
                let parts = [record.key, record.value, Some(record.raw_headers)];
                bytes += parts.into_iter().flatten().map(<[u8]>::len).sum::<usize>() + size_of_val(&record);
                if let Some(key) = record.key.and_then(Key::parse).filter(|_| record.offset >= *next) {
                    contents.take(record.offset, key, record.value);
                }
            }
            Some(())
        };
        if !batch.header.is_control() && take_all().is_none() {
            contents.pass_over(end - 1, Gap::Batch(MAX_BATCH_BYTES));
            bytes += MAX_BATCH_BYTES;
        }
        *next = end.max(*next);
        *bytes_left = bytes_left.checked_sub(bytes).ok_or_else(|| {
            let why = format!(
                "its records exceed the limit of {} for one read",
                shown(MAX_READ_BYTES)
            );
            ClusterError::explained(ErrorCode::MessageTooLarge, why)
        })?;
    }
    Ok(())
}
