//! What goes wrong on a cluster, as errors of a storage.
use tidemark_core::contract::ProblemCode;
use tidemark_core::reason::Reason;
use tidemark_core::storage::StorageError;

use crate::PlanError;
use crate::topic::store::NotDurable;
use crate::write::WriteError;
use crate::write::error::ChangeError;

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
                reason => Self::refused_for(reason, error.to_string()),
            },
            PlanError::ReplicaUnreachable { .. } => {
                Self::refused_for(Reason::ReplicaOffline, error.to_string())
            }
            PlanError::Settings(_) => Self::refused(ProblemCode::Invalid, error.to_string()),
            PlanError::Unsupported(_) => Self::refused_for(Reason::Unsupported, error.to_string()),
        }
    }
}

impl From<ChangeError> for StorageError {
    fn from(error: ChangeError) -> Self {
        match error {
            ChangeError::Plan(error) => error.into(),
            ChangeError::Cluster(error) => error.into(),
            ChangeError::Durable(error) => error.into(),
            ChangeError::OtherCluster(_) => Self::refused(ProblemCode::IdentityMismatch, error.to_string()),
        }
    }
}

impl From<WriteError> for StorageError {
    fn from(error: WriteError) -> Self {
        match error {
            WriteError::Refused(why) => Self::refused_for(why.reason, why.message),
            WriteError::Failed(error) => error.into(),
        }
    }
}
