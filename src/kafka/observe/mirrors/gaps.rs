//! Reads the log where the syncs of a mirror have a gap.
use std::collections::BTreeMap;
use std::ops::Range;

use tidemark_kafka_client::{ClusterClient, TopicPartition};
use tidemark_log::record::batch::{BatchSlice, batches};
use tidemark_log::record::records::OpenBatch;

use super::progress::{GapContent, Progress};
use super::syncs::MAX_BATCH_BYTES;
use crate::observe::aborted::is_abort;

/// Bytes that one fetch asks for.
const FETCH_BYTES: i32 = 256 << 10;
/// Bytes that one poll fetches for all gaps. The others stay until a later one.
const MAX_BYTES: usize = 64 << 20;
/// What a fetch costs of them at least.
const MIN_FETCH_COST: usize = 32 << 10;

/// Reads the gaps of one poll.
#[derive(Debug)]
pub struct GapReader<'a, C> {
    client: &'a C,
    bytes_left: usize,
}

impl<'a, C: ClusterClient> GapReader<'a, C> {
    pub fn new(client: &'a C) -> Self {
        Self {
            client,
            bytes_left: MAX_BYTES,
        }
    }

    /// Ends the gaps that have no records, up to the first that has some or cannot be read.
    pub(crate) async fn examine(&mut self, key: &TopicPartition, log_start: i64, progress: &mut Progress) {
        while let Some(offsets) = progress.unexamined() {
            let Some(content) = self.content(key, offsets.start.max(log_start)..offsets.end).await else {
                return;
            };
            progress.examined(content, log_start);
        }
    }

    async fn content(&mut self, key: &TopicPartition, offsets: Range<i64>) -> Option<GapContent> {
        let (mut records, mut aborted) = (0_i64, 0_i64);
        let mut undecided: BTreeMap<i64, i64> = BTreeMap::new();
        let mut next = offsets.start;
        while next < offsets.end {
            self.bytes_left = self.bytes_left.checked_sub(MIN_FETCH_COST)?;
            let fetched = self.client.fetch(key, next, FETCH_BYTES).await.ok()?.batches;
            self.bytes_left = self.bytes_left.saturating_sub(fetched.len());
            let from = next;
            for batch in batches(&fetched).map_while(Result::ok) {
                let header = &batch.header;
                if header.next_offset() <= next || next >= offsets.end {
                    continue;
                }
                if header.has_data() {
                    let count = records_within(&batch, &offsets)?;
                    records += count;
                    if header.is_transactional() {
                        *undecided.entry(header.producer_id).or_default() += count;
                    }
                } else if header.is_control() && header.base_offset < offsets.end {
                    let ended = undecided.remove(&header.producer_id);
                    aborted += ended.filter(|_| is_abort(&batch)).unwrap_or(0);
                }
                next = header.next_offset();
            }
            if next == from {
                return None;
            }
        }
        Some(GapContent {
            empty: offsets.end.saturating_sub(offsets.start).max(0) - records,
            aborted,
        })
    }
}

fn records_within(batch: &BatchSlice<'_>, offsets: &Range<i64>) -> Option<i64> {
    let header = &batch.header;
    if !header.lacks_records() {
        let end = header.next_offset().min(offsets.end);
        return Some(end.saturating_sub(header.base_offset.max(offsets.start)).max(0));
    }
    let opened = OpenBatch::open(batch, MAX_BATCH_BYTES).ok()?;
    opened.records().try_fold(0, |count, record| {
        Some(count + i64::from(offsets.contains(&record.ok()?.offset)))
    })
}

#[cfg(test)]
mod tests {
    use super::super::progress::OffsetSync;
    use super::*;
    use crate::fake_client::{FakeClient, orders};

    #[tokio::test]
    async fn markers_end_their_gaps_and_a_record_does_not() {
        let client = FakeClient::new(vec![0, 0, -1, 0, -1, 0, 0, 0, -1, 0], Vec::new());
        let sync = |(source, target)| OffsetSync {
            source,
            target,
            written_ms: 0,
        };
        let mut progress = Progress::new(sync((0, 0)));
        for offsets in [(3, 2), (5, 3), (7, 4), (9, 5)] {
            progress.add(sync(offsets));
        }
        assert_eq!(progress.position(), 1);
        GapReader::new(&client).examine(&orders(), 0, &mut progress).await;
        assert_eq!((progress.position(), progress.has_skipped_records()), (6, true));
    }
}
