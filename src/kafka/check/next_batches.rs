//! The next data batch at a position of each of many partitions, in few requests.
use std::collections::BTreeMap;
use std::ops::Range;

use futures::StreamExt as _;
use tidemark_kafka_client::{Answers, ClusterClient, TopicPartition};
use tidemark_log::record::batch::batches;

use super::partition_logs::MAX_CONCURRENT_FETCHES;
use super::unread::{NextBatch, RemoteLogReader};
use crate::observe::fetch_limit::FetchLimit;

/// Bytes that are fetched from each position, in turn: a batch of Java's default `batch.size` fits the first.
/// Kafka sends no part of a larger batch, unless it is the only one asked for.
const PEEK_BYTES: [i32; 2] = [17 << 10, 256 << 10];
/// Bytes of responses that are in memory together.
const MAX_BYTES: i32 = 16 << 20;

/// The first data batch within the offsets of each partition, which end at its high watermark. Those beyond the
/// `limit` are left out.
pub(crate) async fn next_batches(
    limit: &FetchLimit<'_, impl ClusterClient>,
    mut unread: Vec<(TopicPartition, Range<i64>)>,
) -> Answers<TopicPartition, NextBatch> {
    let mut found = Answers::new();
    for bytes in PEEK_BYTES {
        let mut larger = Vec::new();
        for part in unread.chunks(usize::try_from(MAX_BYTES / bytes).unwrap_or(1)) {
            let positions: BTreeMap<TopicPartition, i64> = part
                .iter()
                .map(|(key, offsets)| (key.clone(), offsets.start))
                .collect();
            let Some(mut responses) = limit.fetch_each(&positions, bytes).await else {
                return found;
            };
            for (key, offsets) in part {
                let next = responses.remove(key).and_then(|response| {
                    let next = response.map(|fetched| first_data(&fetched.batches, offsets));
                    next.transpose()
                });
                match next {
                    Some(next) => _ = found.insert(key.clone(), next),
                    None => larger.push((key.clone(), offsets.clone())),
                }
            }
        }
        unread = larger;
    }
    let fetches =
        futures::stream::iter(unread).map(|(key, offsets): (TopicPartition, Range<i64>)| async move {
            let reader = RemoteLogReader::new(limit.client, &key, offsets.end);
            let next = limit.allow(reader.next_batch(offsets.start, drop)).await?;
            Some((key, next))
        });
    let singly: Vec<_> = fetches.buffer_unordered(MAX_CONCURRENT_FETCHES).collect().await;
    found.extend(singly.into_iter().flatten());
    found
}

/// `None` where `fetched` ends before a data batch and before the end of `offsets`.
fn first_data(fetched: &[u8], offsets: &Range<i64>) -> Option<NextBatch> {
    for batch in batches(fetched).map_while(Result::ok) {
        let header = batch.header;
        if header.has_data() && header.next_offset() > offsets.start && header.base_offset < offsets.end {
            return Some(NextBatch::Data {
                max_timestamp: header.max_timestamp,
                bytes: i64::from(header.size),
            });
        }
        if header.next_offset() >= offsets.end {
            return Some(NextBatch::Nothing);
        }
    }
    None
}
