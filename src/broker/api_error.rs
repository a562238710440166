//! The error that a client gets, and which one each error of the log becomes: one exhaustive match per error
//! type.
use tidemark_core::text;
use tidemark_log::error::{AppendError, LogError};
use tidemark_log::read::request::ReadError;
use tidemark_protocol::error_code::ErrorCode;

/// An error code with its message (Kafka's `ApiError`).
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ApiError {
    pub code: ErrorCode,
    /// The sentence a person reads: what was rejected, with field, value and limit.
    pub message: String,
}

impl ApiError {
    pub fn new(code: ErrorCode, message: impl Into<String>) -> Self {
        Self {
            code,
            message: message.into(),
        }
    }

    /// One of the `…_AUTHORIZATION_FAILED` codes. It does not reveal whether the resource exists.
    pub fn denied(code: ErrorCode) -> Self {
        let message = match code {
            ErrorCode::ClusterAuthorizationFailed => "Authorization failed: only super users may do this.",
            _ => "Authorization failed: no Topic allows this in its spec.access.",
        };
        Self::new(code, message)
    }

    pub(crate) fn unknown_topic(name: &str) -> Self {
        Self::new(
            ErrorCode::UnknownTopicOrPartition,
            format!("This server does not host the topic {}.", text::name(name)),
        )
    }

    /// The topic exists, the partition does not.
    pub(crate) fn unknown_partition(name: &str, partition: i32) -> Self {
        Self::new(
            ErrorCode::UnknownTopicOrPartition,
            format!("This server does not host partition {partition} of topic {name}."),
        )
    }
}

/// Retriable for every client: the partition may be back after a restart or once the disk has free space.
const STORAGE: ErrorCode = ErrorCode::KafkaStorageError;

const fn append_code(error: &AppendError) -> ErrorCode {
    match error {
        AppendError::InvalidRecord { .. } => ErrorCode::InvalidRecord,
        AppendError::InvalidTimestamp { .. } => ErrorCode::InvalidTimestamp,
        AppendError::CorruptMessage(_) => ErrorCode::CorruptMessage,
        AppendError::MessageTooLarge { .. } => ErrorCode::MessageTooLarge,
        AppendError::RecordListTooLarge { .. } => ErrorCode::RecordListTooLarge,
        AppendError::UnsupportedCompressionType(_) => ErrorCode::UnsupportedCompressionType,
        AppendError::OutOfOrderSequence { .. } => ErrorCode::OutOfOrderSequenceNumber,
        AppendError::InvalidProducerEpoch { .. } => ErrorCode::InvalidProducerEpoch,
        AppendError::InvalidTxnState { .. } => ErrorCode::InvalidTxnState,
        // The produce path repeats the first two on another thread before a client sees them.
        AppendError::Costly | AppendError::WouldBlock | AppendError::Storage(_) => STORAGE,
    }
}

pub(crate) const fn read_code(error: &ReadError) -> ErrorCode {
    match error {
        ReadError::OffsetOutOfRange { .. } => ErrorCode::OffsetOutOfRange,
        // Not retriable: the bytes do not come back. The consumer can seek behind them.
        ReadError::Damaged { .. } => ErrorCode::CorruptMessage,
        ReadError::Storage(_) => STORAGE,
    }
}

impl From<&AppendError> for ApiError {
    fn from(error: &AppendError) -> Self {
        Self::new(append_code(error), error.to_string())
    }
}

impl From<&LogError> for ApiError {
    fn from(error: &LogError) -> Self {
        Self::new(STORAGE, error.to_string())
    }
}
