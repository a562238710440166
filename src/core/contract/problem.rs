//! Errors of the control API, as `application/problem+json` (RFC 9457).
use std::fmt;

use serde::{Deserialize, Serialize};

use super::desired::Owner;
use crate::reason::Reason;

/// The stable name of a problem, for programs.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub enum ProblemCode {
    /// Another resource owns the topic.
    Conflict,
    /// The data directory belongs to another cluster.
    IdentityMismatch,
    /// An error of the engine itself.
    Internal,
    /// A setting or a field is unknown or out of range.
    Invalid,
    InvalidRequest,
    /// The file system cannot lock.
    LockUnsupported,
    /// The route does not take this method.
    MethodNotAllowed,
    /// The name collides with another topic's.
    NameCollision,
    /// The engine is starting or stopping.
    NotReady,
    OffsetOutOfRange,
    PartitionDecrease,
    PartitionNotFound,
    /// A rule of this engine forbids it.
    Policy,
    /// Readers would lose records.
    ReadersAtRisk,
    RouteNotFound,
    /// Storage does not take the change now.
    Storage,
    TopicExists,
    TopicNotFound,
    /// No token, or a wrong one.
    Unauthorized,
    /// One that this version does not know.
    #[serde(other)]
    Unrecognized,
}

impl ProblemCode {
    /// The phrase of its HTTP status (RFC 9110).
    fn title(self) -> &'static str {
        match self.status() {
            400 => "Bad Request",
            401 => "Unauthorized",
            403 => "Forbidden",
            404 => "Not Found",
            405 => "Method Not Allowed",
            409 => "Conflict",
            422 => "Unprocessable Content",
            503 => "Service Unavailable",
            _ => "Internal Server Error",
        }
    }

    /// The HTTP status that goes with it.
    pub fn status(self) -> u16 {
        match self {
            Self::InvalidRequest => 400,
            Self::Unauthorized => 401,
            Self::Policy => 403,
            Self::TopicNotFound | Self::PartitionNotFound | Self::RouteNotFound => 404,
            Self::MethodNotAllowed => 405,
            Self::Conflict | Self::NameCollision | Self::ReadersAtRisk | Self::TopicExists => 409,
            Self::Invalid | Self::OffsetOutOfRange | Self::PartitionDecrease => 422,
            Self::Internal | Self::Unrecognized => 500,
            Self::IdentityMismatch | Self::LockUnsupported | Self::NotReady | Self::Storage => 503,
        }
    }
}

impl fmt::Display for ProblemCode {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.serialize(formatter)
    }
}

/// An `application/problem+json` document (RFC 9457).
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct Problem {
    /// `about:blank`, because `code` is the stable name.
    #[serde(rename = "type")]
    pub kind: String,
    /// The HTTP status in words.
    pub title: String,
    pub status: u16,
    pub detail: String,
    /// The stable name, for programs.
    pub code: ProblemCode,
    /// Why storage does not serve, as in the condition `StorageHealthy`: `DiskFull`, `ReadOnly`, `Corrupt`,
    /// `IdentityMismatch`, `LockUnsupported`, `Recovering`. With `storage`, `identityMismatch`,
    /// `lockUnsupported` and `notReady`. With `readersAtRisk` it is the reason of the verdict.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reason: Option<Reason>,
    /// The field that is wrong, where one is: `config.retention.ms`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub field: Option<String>,
    /// Who has the topic, on `conflict`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub owner: Option<Owner>,
}

impl Problem {
    /// A problem with the HTTP status of its code.
    pub fn new(code: ProblemCode, detail: impl Into<String>) -> Self {
        Self {
            kind: "about:blank".to_owned(),
            title: code.title().to_owned(),
            status: code.status(),
            detail: detail.into(),
            code,
            reason: None,
            field: None,
            owner: None,
        }
    }
}
