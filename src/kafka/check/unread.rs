//! What a reader has not read, by fetching from its position.
use tidemark_log::record::batch::batches;

use super::bounds::Unread;
use crate::client::{ClusterClient, ClusterError, TopicPartition};

/// Bytes that one fetch asks for where all are counted.
const TO_COUNT: i32 = 1 << 20;
/// The same where only the next record matters; a larger batch comes whole.
const TO_PEEK: i32 = 1 << 14;
/// Bytes that are counted on a partition at most.
const MOST_COUNTED: i64 = 64 << 20;

/// Fetches from `position`: up to the first data record, and with `count_up_to` until all bytes up to the
/// high watermark are counted or there are more than that. `None` where a fetch brings nothing, or markers
/// only for longer than is counted.
///
/// # Errors
/// When the leader does not answer, or not with batches.
pub async fn unread(
    client: &impl ClusterClient,
    partition: &TopicPartition,
    position: i64,
    high_watermark: i64,
    count_up_to: Option<i64>,
) -> Result<Option<Unread>, ClusterError> {
    let limit = count_up_to.map_or(0, |limit| limit.min(MOST_COUNTED));
    let at_once = if count_up_to.is_some() { TO_COUNT } else { TO_PEEK };
    let (mut next_ms, mut bytes, mut offset, mut segment_end) = (None, 0_i64, position, None);
    while offset < high_watermark && (next_ms.is_none() || bytes <= limit) {
        let fetched = client.fetch(partition, offset, at_once).await?;
        let from = offset;
        for batch in batches(&fetched.batches) {
            let header = batch.map_err(|error| invalid(partition, &error))?.header;
            if header.next_offset() <= offset {
                continue;
            }
            if next_ms.is_none() && !header.is_control() {
                next_ms = Some(header.max_timestamp);
            }
            bytes = bytes.saturating_add(i64::from(header.size));
            offset = header.next_offset();
            if offset >= high_watermark {
                break;
            }
        }
        if offset == from || (next_ms.is_none() && bytes > MOST_COUNTED) {
            return Ok(None);
        }
        // Kafka answers from one segment: an answer that ends short of both limits ends where the segment
        // does.
        let short = i32::try_from(fetched.batches.len()).is_ok_and(|length| length < at_once)
            && offset < high_watermark;
        segment_end = segment_end.or((short && from == position).then_some(offset));
    }
    let counted = count_up_to.is_some() && offset >= high_watermark && bytes <= limit;
    Ok(Some(next_ms.map_or(Unread::Nothing, |max_timestamp| {
        Unread::Data {
            max_timestamp,
            bytes: counted.then_some(bytes),
            segment_end,
        }
    })))
}

fn invalid(partition: &TopicPartition, error: &tidemark_log::record::batch::BatchError) -> ClusterError {
    ClusterError::Kafka {
        code: tidemark_protocol::error_code::ErrorCode::CorruptMessage.code(),
        message: Some(format!("{partition}: {error}")),
    }
}
