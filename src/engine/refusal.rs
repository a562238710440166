//! Why the engine rejects a request, in one list: each becomes a Kafka error code for a client and a problem
//! document for the control API, in exhaustive matches, so that a new reason cannot go unmapped.
use tidemark_broker::groups::PositionsError;
use tidemark_core::contract::{Owner, Problem, ProblemCode, Verdict};
use tidemark_core::keys::InvalidValue;
use tidemark_core::reason::Reason;
use tidemark_log::delete::DeleteRecordsError;
use tidemark_log::error::LogError;
use tidemark_log::store::StoreError;
use tidemark_protocol::error_code::ErrorCode;

/// Why a request is rejected.
#[derive(Debug, Clone, thiserror::Error)]
pub enum Refusal {
    #[error("there is no topic {name}")]
    UnknownTopic { name: String },
    #[error("topic {name} has no partition {partition}; it has {count}")]
    UnknownPartition {
        name: String,
        partition: i32,
        count: i32,
    },
    #[error("Topic '{name}' already exists.")]
    TopicExists { name: String },
    /// The name breaks Kafka's rules.
    #[error("topicName {name:?}: {reason}")]
    InvalidName { name: String, reason: String },
    /// The name differs from another one only in dots and underscores, or in letter case on a disk that ignores it.
    #[error("{}", tidemark_core::names::describe_collision(name, other))]
    NameCollision { name: String, other: String },
    #[error("{0}")]
    InvalidPartitions(String),
    #[error("{field}: {message}")]
    InvalidConfig {
        /// `config.retention.ms`, `partitionConfig[3].retention.ms`.
        field: String,
        /// The error with value and bound.
        message: String,
    },
    #[error("{0}")]
    InvalidRequest(String),
    #[error("{0}")]
    OffsetOutOfRange(String),
    /// Readers would lose records.
    #[error("{}", .0.message)]
    Guarded(Box<Verdict>),
    /// A rule of this engine forbids it.
    #[error("{0}")]
    Policy(String),
    #[error("topic {name} belongs to {}/{} (uid {})", owner.namespace, owner.name, owner.uid)]
    Conflict { name: String, owner: Owner },
    /// Storage does not take it now.
    #[error("{message}")]
    Storage {
        /// As in `StorageHealthy`: `DiskFull`, `ReadOnly`, …
        reason: Reason,
        message: String,
    },
    #[error("the engine is stopping")]
    Stopping,
}

impl Refusal {
    /// An invalid value, under the field it was written in.
    pub fn invalid(prefix: &str, error: &InvalidValue) -> Self {
        let field = match error.key() {
            Some(key) => format!("{prefix}.{key}"),
            None => prefix.to_owned(),
        };
        Self::config(field, error.to_string())
    }

    /// [`Self::InvalidConfig`].
    pub(crate) fn config(field: impl Into<String>, message: impl Into<String>) -> Self {
        let (field, message) = (field.into(), message.into());
        Self::InvalidConfig { field, message }
    }

    /// The error code for a Kafka client.
    pub fn error_code(&self) -> ErrorCode {
        match self {
            Self::UnknownTopic { .. } | Self::UnknownPartition { .. } => ErrorCode::UnknownTopicOrPartition,
            Self::TopicExists { .. } => ErrorCode::TopicAlreadyExists,
            Self::InvalidName { .. } | Self::NameCollision { .. } => ErrorCode::InvalidTopicException,
            Self::InvalidPartitions(_) => ErrorCode::InvalidPartitions,
            Self::InvalidConfig { .. } => ErrorCode::InvalidConfig,
            Self::InvalidRequest(_) => ErrorCode::InvalidRequest,
            Self::OffsetOutOfRange(_) => ErrorCode::OffsetOutOfRange,
            Self::Guarded(_) | Self::Policy(_) | Self::Conflict { .. } => ErrorCode::PolicyViolation,
            Self::Storage { .. } => ErrorCode::KafkaStorageError,
            Self::Stopping => ErrorCode::NotController,
        }
    }

    /// The message for a Kafka client; for settings the field prefix of the control API is left out.
    pub(crate) fn client_message(&self) -> String {
        match self {
            Self::InvalidConfig { message, .. } => message.clone(),
            other => other.to_string(),
        }
    }

    /// The problem document for the control API.
    pub fn problem(&self) -> Problem {
        let code = match self {
            Self::UnknownTopic { .. } => ProblemCode::TopicNotFound,
            Self::UnknownPartition { .. } => ProblemCode::PartitionNotFound,
            Self::TopicExists { .. } => ProblemCode::TopicExists,
            Self::InvalidName { .. } | Self::InvalidConfig { .. } | Self::InvalidPartitions(_) => {
                ProblemCode::Invalid
            }
            Self::NameCollision { .. } => ProblemCode::NameCollision,
            Self::InvalidRequest(_) => ProblemCode::InvalidRequest,
            Self::OffsetOutOfRange(_) => ProblemCode::OffsetOutOfRange,
            Self::Guarded(_) => ProblemCode::ReadersAtRisk,
            Self::Policy(_) => ProblemCode::Policy,
            Self::Conflict { .. } => ProblemCode::Conflict,
            Self::Storage { .. } => ProblemCode::Storage,
            Self::Stopping => ProblemCode::NotReady,
        };
        let field = match self {
            Self::InvalidConfig { field, .. } => Some(field.clone()),
            Self::InvalidName { .. } => Some("topicName".to_owned()),
            Self::InvalidPartitions(_) => Some("partitions".to_owned()),
            _ => None,
        };
        let owner = match self {
            Self::Conflict { owner, .. } => Some(owner.clone()),
            _ => None,
        };
        let reason = match self {
            Self::Storage { reason, .. } => Some(*reason),
            Self::Guarded(verdict) => Some(verdict.reason),
            Self::Stopping => Some(Reason::Recovering),
            _ => None,
        };
        Problem {
            reason,
            field,
            owner,
            ..Problem::new(code, self.to_string())
        }
    }

    pub fn out_of_range(offset: i64, high_watermark: i64) -> Self {
        DeleteRecordsError::OffsetOutOfRange {
            offset,
            high_watermark,
        }
        .into()
    }
}

impl From<DeleteRecordsError> for Refusal {
    fn from(error: DeleteRecordsError) -> Self {
        match error {
            DeleteRecordsError::Storage(error) => error.into(),
            DeleteRecordsError::CompactOnly => Self::Policy(error.to_string()),
            DeleteRecordsError::OffsetOutOfRange { .. } => Self::OffsetOutOfRange(error.to_string()),
        }
    }
}

impl From<LogError> for Refusal {
    fn from(error: LogError) -> Self {
        Self::Storage {
            reason: error.reason(),
            message: error.to_string(),
        }
    }
}

impl From<PositionsError> for Refusal {
    fn from(error: PositionsError) -> Self {
        Self::Storage {
            reason: Reason::Corrupt,
            message: error.to_string(),
        }
    }
}

impl From<StoreError> for Refusal {
    fn from(error: StoreError) -> Self {
        match error {
            StoreError::Closed => Self::Stopping,
            _ => Self::Storage {
                reason: error.reason(),
                message: error.to_string(),
            },
        }
    }
}
