//! Why a cluster gave no answer.
use std::fmt;
use std::sync::Arc;

use kafka_protocol::protocol::StrBytes;
use thiserror::Error;
use tidemark_core::reason::Reason;
use tidemark_core::storage::StorageError;
use tidemark_core::text::escaped;
use tidemark_protocol::error_code;
use tidemark_protocol::error_code::ErrorCode;

use super::acl::NeededAcl;

/// Why a call, or one partition, group or resource of it, has no answer.
///
/// It is one pointer, because every partition of a poll has room for several, and those of one broker share theirs.
#[derive(Clone, PartialEq, Eq, Error)]
#[error("{0}")]
pub struct ClusterError(Arc<ClusterErrorKind>);

/// The causes of a [`ClusterError`]. `broker` is `host:port`.
#[derive(Debug, PartialEq, Eq, Error)]
pub enum ClusterErrorKind {
    /// No connection, or it ended before the answer.
    #[error("cannot reach the broker at {broker}: {problem}")]
    Unreachable {
        /// The address.
        broker: String,
        /// The network or TLS error.
        problem: String,
    },
    /// No answer by the deadline.
    #[error("the broker at {broker} did not answer {api} within {after_ms} ms")]
    TimedOut {
        /// The address.
        broker: String,
        /// The request.
        api: &'static str,
        /// The deadline of the call, ms.
        after_ms: u64,
    },
    /// The broker refused the credentials, or there are none to send.
    #[error("cannot log in to the broker at {broker}: {problem}")]
    Authentication {
        /// The address.
        broker: String,
        /// The broker's error message.
        problem: String,
    },
    /// The broker is too old, or no Apache Kafka.
    #[error("the broker at {broker} has {api} {}, and version {wanted} is needed; Apache Kafka 2.8 to 4.4 is supported", range(*known))]
    Unsupported {
        /// The address.
        broker: String,
        /// The request.
        api: &'static str,
        /// The version that is needed.
        wanted: i16,
        /// First and last version that it has, if any.
        known: Option<(i16, i16)>,
    },
    /// An answer that is malformed, too large, or not to what was asked.
    #[error("the broker at {broker} sent an invalid answer to {api}: {problem}")]
    Answer {
        /// The address.
        broker: String,
        /// The request.
        api: &'static str,
        /// Why it is invalid.
        problem: String,
    },
    /// An answer larger than this client reads; ask for less at once.
    #[error("the broker at {broker} answers {api} with {bytes} bytes, and at most {limit} are read")]
    TooLarge {
        /// The address.
        broker: String,
        /// The request.
        api: &'static str,
        /// The size of the answer.
        bytes: u32,
        /// The limit, bytes.
        limit: usize,
    },
    /// The broker answered with an error.
    #[error("{}{}", error_code::describe(*code), message.as_deref().map(|text| format!(": {text}")).unwrap_or_default())]
    Kafka {
        /// Kafka's error code.
        code: i16,
        /// The broker's error message.
        message: Option<String>,
    },
    /// A broker that has a replica is not among those that are up.
    #[error("broker {0} is down")]
    BrokerDown(i32),
    /// This client has held a request back, for this reason. It is decided on again.
    #[error("nothing was sent, because {0}")]
    NotSent(&'static str),
    /// What the brokers answer does not fit together yet.
    #[error("{0}")]
    Unsettled(String),
}

fn range(known: Option<(i16, i16)>) -> String {
    known.map_or_else(
        || "in no version".to_owned(),
        |(first, last)| format!("in versions {first} to {last}"),
    )
}

impl fmt::Debug for ClusterError {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(&self.0, formatter)
    }
}

impl From<ClusterErrorKind> for ClusterError {
    fn from(kind: ClusterErrorKind) -> Self {
        Self(Arc::new(kind))
    }
}

impl From<ErrorCode> for ClusterError {
    fn from(code: ErrorCode) -> Self {
        Self::kafka(code.code(), None)
    }
}

impl From<ClusterError> for StorageError {
    fn from(error: ClusterError) -> Self {
        match error.reason() {
            Reason::ClusterUnreachable => Self::ClusterUnreachable(error.to_string()),
            reason => Self::refused_for(reason, error.to_string()),
        }
    }
}

impl ClusterError {
    pub(super) fn unreachable(broker: &str, problem: impl ToString) -> Self {
        let (broker, problem) = (broker.to_owned(), problem.to_string());
        ClusterErrorKind::Unreachable { broker, problem }.into()
    }

    pub(super) fn kafka(code: i16, message: Option<String>) -> Self {
        ClusterErrorKind::Kafka { code, message }.into()
    }

    /// One of Kafka's errors with a message of ours.
    pub fn explained(code: ErrorCode, message: impl Into<String>) -> Self {
        Self::kafka(code.code(), Some(message.into()))
    }

    /// See [`ClusterErrorKind::BrokerDown`].
    pub fn broker_down(broker: i32) -> Self {
        ClusterErrorKind::BrokerDown(broker).into()
    }

    /// See [`ClusterErrorKind::NotSent`].
    pub fn not_sent(why: &'static str) -> Self {
        ClusterErrorKind::NotSent(why).into()
    }

    /// See [`ClusterErrorKind::Unsettled`].
    pub fn unsettled(message: String) -> Self {
        ClusterErrorKind::Unsettled(message).into()
    }

    pub fn kind(&self) -> &ClusterErrorKind {
        &self.0
    }

    pub fn is_unreachable(&self) -> bool {
        matches!(self.kind(), ClusterErrorKind::Unreachable { .. })
    }

    pub fn is_timeout(&self) -> bool {
        matches!(self.kind(), ClusterErrorKind::TimedOut { .. })
    }

    pub fn is_unsettled(&self) -> bool {
        matches!(self.kind(), ClusterErrorKind::Unsettled(_))
    }

    /// Whether the broker lacks the request, or the version of it that is needed.
    pub fn lacks_api(&self) -> bool {
        matches!(self.kind(), ClusterErrorKind::Unsupported { .. })
    }

    /// An error unless `code` is 0. The broker's message is truncated and made safe for a terminal.
    pub(super) fn check(code: i16, message: Option<&StrBytes>) -> Result<(), Self> {
        const MAX_CHARS: usize = 1000;
        if code == 0 {
            return Ok(());
        }
        let message = message.map(|text| escaped(&text.chars().take(MAX_CHARS).collect::<String>()));
        Err(Self::kafka(code, message))
    }

    /// Whether an ACL is missing.
    pub fn is_denied(&self) -> bool {
        matches!(
            self.code(),
            Some(
                ErrorCode::TopicAuthorizationFailed
                    | ErrorCode::ClusterAuthorizationFailed
                    | ErrorCode::GroupAuthorizationFailed
            )
        )
    }

    /// The reason of a condition. What a broker only cannot do now counts as a cluster that does not answer: it is
    /// tried again.
    pub fn reason(&self) -> Reason {
        match self.kind() {
            ClusterErrorKind::Authentication { .. } => Reason::NotAuthorized,
            ClusterErrorKind::Unsupported { .. } => Reason::Unsupported,
            ClusterErrorKind::BrokerDown(_) => Reason::ReplicaOffline,
            ClusterErrorKind::NotSent(_) => Reason::Progressing,
            _ if self.is_denied() => Reason::NotAuthorized,
            _ => match self.code() {
                Some(ErrorCode::LeaderNotAvailable) => Reason::ReplicaOffline,
                // The broker that was asked had not heard of it yet.
                Some(ErrorCode::TopicAlreadyExists) => Reason::Progressing,
                Some(
                    ErrorCode::PolicyViolation
                    | ErrorCode::InvalidConfig
                    | ErrorCode::InvalidRequest
                    | ErrorCode::InvalidPartitions
                    | ErrorCode::InvalidReplicationFactor
                    | ErrorCode::InvalidTopicException
                    | ErrorCode::TopicDeletionDisabled
                    | ErrorCode::UnsupportedVersion,
                ) => Reason::Unsupported,
                _ => Reason::ClusterUnreachable,
            },
        }
    }

    /// Whether it may end without anybody's help, so that the next poll tries again.
    pub fn is_transient(&self) -> bool {
        matches!(
            self.reason(),
            Reason::ClusterUnreachable | Reason::ReplicaOffline | Reason::Progressing
        )
    }

    /// This error; a denial gets the command that grants `acl`.
    #[must_use]
    pub fn needing(self, acl: NeededAcl<'_>) -> Self {
        match self.code() {
            Some(code) if self.is_denied() => {
                Self::explained(code, format!("a permission is missing; {acl}"))
            }
            _ => self,
        }
    }

    /// Whether the broker certainly did not do what was asked. What it gave up waiting for, or failed in, may
    /// be in force.
    pub fn is_refusal(&self) -> bool {
        let unclear = [ErrorCode::RequestTimedOut, ErrorCode::UnknownServerError];
        matches!(self.kind(), ClusterErrorKind::NotSent(_))
            || self.code().is_some_and(|code| !unclear.contains(&code))
    }

    /// The broker's error code, if it answered one that Kafka 4.4 has.
    pub fn code(&self) -> Option<ErrorCode> {
        match self.kind() {
            ClusterErrorKind::Kafka { code, .. } => error_code::known(*code),
            _ => None,
        }
    }
}
