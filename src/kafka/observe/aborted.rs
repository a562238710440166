//! Whether all that a reader has left are aborted records and markers. A consumer of committed records may never
//! commit past them, and loses nothing with them.
use std::collections::BTreeSet;
use std::ops::Range;

use tidemark_core::contract::OpenTransaction;
use tidemark_kafka_client::{ClusterClient, ClusterError, TopicPartition};
use tidemark_log::record::batch::{BatchSlice, batches};
use tidemark_log::record::records::end_txn_marker;

/// Bytes that are fetched for the last batch of a log: a marker has 78.
pub(crate) const MARKER_BYTES: i32 = 128;
const SCAN_BYTES: i32 = 1 << 20;
/// More aborted bytes than these count as records.
const MAX_ABORTED_BYTES: usize = 16 << 20;

fn first_batch(fetched: &[u8]) -> Option<BatchSlice<'_>> {
    batches(fetched).map_while(Result::ok).next()
}

/// Whether the first batch is the marker of an abort.
pub(crate) fn is_abort_marker(fetched: &[u8]) -> bool {
    first_batch(fetched).is_some_and(|batch| is_abort(&batch))
}

/// Whether the first batch is a marker.
pub(crate) fn is_marker(fetched: &[u8]) -> bool {
    first_batch(fetched).is_some_and(|batch| batch.header.is_control())
}

pub(crate) fn is_abort(batch: &BatchSlice<'_>) -> bool {
    batch.header.is_control()
        && end_txn_marker(batch).is_ok_and(|marker| marker.is_some_and(|end| end.aborted))
}

/// Whether every record within `offsets` is aborted by a marker within them.
///
/// # Errors
/// When the leader does not answer.
pub(crate) async fn are_aborted(
    client: &impl ClusterClient,
    partition: &TopicPartition,
    offsets: Range<i64>,
) -> Result<bool, ClusterError> {
    let mut undecided = BTreeSet::new();
    let (mut next, mut bytes) = (offsets.start, 0);
    while next < offsets.end {
        let fetched = client.fetch(partition, next, SCAN_BYTES).await?;
        let from = next;
        for batch in batches(&fetched.batches).map_while(Result::ok) {
            let header = &batch.header;
            if header.next_offset() <= next || header.base_offset >= offsets.end {
                continue;
            }
            if is_abort(&batch) {
                undecided.remove(&header.producer_id);
            } else if header.has_data() && header.is_transactional() {
                undecided.insert(header.producer_id);
            } else if header.has_data() || (header.is_control() && undecided.contains(&header.producer_id)) {
                return Ok(false);
            }
            next = header.next_offset();
        }
        bytes += fetched.batches.len();
        if next == from || bytes > MAX_ABORTED_BYTES {
            return Ok(false);
        }
    }
    Ok(undecided.is_empty())
}

/// The transaction that begins at the last stable offset `stable`.
///
/// # Errors
/// When the leader does not answer.
pub(crate) async fn transaction_at(
    client: &impl ClusterClient,
    partition: &TopicPartition,
    stable: i64,
) -> Result<Option<OpenTransaction>, ClusterError> {
    let fetched = client.fetch(partition, stable, MARKER_BYTES).await?;
    let first = batches(&fetched.batches).map_while(Result::ok).next();
    Ok(first
        .filter(|batch| batch.header.is_transactional())
        .map(|batch| OpenTransaction {
            producer_id: batch.header.producer_id,
            first_offset: batch.header.base_offset,
        }))
}
