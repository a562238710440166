//! Why a change of a cluster has failed.
use tidemark_core::text::shortened;
use tidemark_kafka_client::ClusterError;

use crate::error::PlanError;
use crate::topic::store::{NotDurable, TopicRecords};

/// Why a change could not be ended.
#[derive(Debug, Clone, thiserror::Error)]
pub enum ChangeError {
    /// There is no verdict on it.
    #[error(transparent)]
    Plan(#[from] PlanError),
    /// The cluster does not take it, or does not answer.
    #[error(transparent)]
    Cluster(#[from] ClusterError),
    /// The address leads to the cluster with this id by now.
    #[error("this address leads to the cluster {0}, but the managed topics belong to another cluster")]
    OtherCluster(String),
    /// Its intent cannot be stored.
    #[error(transparent)]
    Durable(#[from] NotDurable),
}

/// Checks that `topics` are those of the cluster with this id.
///
/// # Errors
/// When they are not, or the first id cannot be stored.
pub async fn confirm_cluster(topics: &TopicRecords, id: &str) -> Result<(), ChangeError> {
    match topics.is_about(id).await? {
        true => Ok(()),
        false => Err(ChangeError::OtherCluster(shortened(id))),
    }
}
