//! What goes wrong on a cluster, as errors of a storage.
use tidemark_core::contract::{NotApplied, Problem, ProblemCode};
use tidemark_core::reason::Reason;
use tidemark_kafka::PlanError;
use tidemark_kafka::apply::change::ChangeError;
use tidemark_kafka::apply::managed::NotDurable;
use tidemark_kafka::client::ClusterError;

use crate::backend::storage::StorageError;

/// A problem with this code.
pub fn refused(code: ProblemCode, detail: impl Into<String>) -> StorageError {
    StorageError::Refused(Box::new(Problem::new(code, detail)))
}

/// A problem with a reason of its own.
pub fn refused_for(reason: Reason, detail: impl Into<String>) -> StorageError {
    StorageError::Refused(Box::new(Problem {
        reason: Some(reason),
        ..Problem::new(ProblemCode::Policy, detail)
    }))
}

impl From<ClusterError> for StorageError {
    fn from(error: ClusterError) -> Self {
        match error.reason() {
            Reason::ClusterUnreachable => Self::ClusterUnreachable(error.to_string()),
            reason => refused_for(reason, error.to_string()),
        }
    }
}

impl From<NotApplied> for StorageError {
    fn from(NotApplied { reason, message }: NotApplied) -> Self {
        match reason {
            Reason::Conflict => refused(ProblemCode::Conflict, message),
            Reason::Invalid => refused(ProblemCode::Invalid, message),
            reason => refused_for(reason, message),
        }
    }
}

impl From<NotDurable> for StorageError {
    fn from(error: NotDurable) -> Self {
        Self::ClusterUnreachable(format!(
            "nothing is changed, because it cannot be stored: {error}"
        ))
    }
}

impl From<PlanError> for StorageError {
    fn from(error: PlanError) -> Self {
        match &error {
            PlanError::Cluster(cause) | PlanError::Topic(_, cause) => match cause.reason() {
                Reason::ClusterUnreachable => Self::ClusterUnreachable(error.to_string()),
                reason => refused_for(reason, error.to_string()),
            },
            PlanError::Settings(_) => refused(ProblemCode::Invalid, error.to_string()),
            PlanError::Unsupported(_) => refused_for(Reason::Unsupported, error.to_string()),
        }
    }
}

impl From<ChangeError> for StorageError {
    fn from(error: ChangeError) -> Self {
        match error {
            ChangeError::Plan(error) => error.into(),
            ChangeError::Cluster(error) => error.into(),
            ChangeError::Durable(error) => error.into(),
            ChangeError::OtherCluster(_) => refused(ProblemCode::IdentityMismatch, error.to_string()),
        }
    }
}
