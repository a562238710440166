//! Why DeleteRecords was refused.
use crate::error::LogError;

/// Each variant has one Kafka error code.
#[derive(Debug, thiserror::Error)]
pub enum DeleteRecordsError {
    /// OFFSET_OUT_OF_RANGE.
    #[error("offset {offset} is out of range: -1, or 0 up to the high watermark {high_watermark}")]
    OffsetOutOfRange { offset: i64, high_watermark: i64 },
    /// POLICY_VIOLATION: the topic is compacted and nothing else.
    #[error("records of a topic with cleanup.policy=compact cannot be deleted")]
    CompactOnly,
    /// KAFKA_STORAGE_ERROR.
    #[error(transparent)]
    Storage(#[from] LogError),
}

/// "Up to the high watermark" in a DeleteRecords request.
pub const HIGH_WATERMARK: i64 = -1;
