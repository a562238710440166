//! The errors of a check.
use tidemark_core::decision::UnknownFact;
use tidemark_core::keys::InvalidValue;
use tidemark_core::reason::Reason;
use tidemark_core::spec_rules::SpecRejection;
use tidemark_kafka_client::{ClusterError, ClusterErrorKind};
use tidemark_protocol::error_code::ErrorCode;

/// Why there is no verdict.
#[derive(Debug, Clone, thiserror::Error)]
pub enum PlanError {
    /// The topic, or a partition of it, cannot be read.
    #[error("{0}: {1}")]
    Topic(String, ClusterError),
    /// The cluster does not answer.
    #[error(transparent)]
    Cluster(#[from] ClusterError),
    /// Settings that have no meaning on a cluster, or values that are invalid.
    #[error(transparent)]
    Settings(#[from] InvalidValue),
    /// What only Tidemark's own engine can do.
    #[error(transparent)]
    Unsupported(#[from] SpecRejection),
    /// A broker with a replica is down, or does not answer.
    #[error(
        "nothing is lowered or reset until broker {broker}, which has a replica, {}",
        until(error)
    )]
    ReplicaUnreachable {
        /// Its node id.
        broker: i32,
        /// What is wrong with it.
        error: ClusterError,
    },
}

fn until(error: &ClusterError) -> String {
    match error.kind() {
        ClusterErrorKind::BrokerDown(_) => "is up again".to_owned(),
        ClusterErrorKind::Unreachable { problem, .. } => format!("answers again: {problem}"),
        _ => format!("answers: {error}"),
    }
}

impl PlanError {
    /// This error as a doubt that blocks one topic, if the cluster answers and the trouble is that topic's alone.
    pub(crate) fn unknown_fact(&self) -> Option<UnknownFact> {
        let (reason, why) = match self {
            Self::ReplicaUnreachable { .. } => (Reason::ReplicaOffline, self.to_string()),
            Self::Topic(_, error) if error.code() == Some(ErrorCode::UnknownTopicOrPartition) => (
                Reason::TopicMissing,
                "the topic was deleted during the check".to_owned(),
            ),
            Self::Topic(what, error) if error.reason() == Reason::ReplicaOffline => {
                (Reason::ReplicaOffline, format!("{what} has no leader"))
            }
            Self::Topic(what, error) if error.is_unreachable() || error.is_timeout() => {
                (Reason::ReplicaOffline, format!("{what} cannot be read: {error}"))
            }
            Self::Topic(what, error)
                if matches!(
                    error.kind(),
                    ClusterErrorKind::Kafka { .. } | ClusterErrorKind::Unsettled(_)
                ) && error.is_transient() =>
            {
                (Reason::LogUnknown, format!("{what} cannot be read: {error}"))
            }
            _ => return None,
        };
        Some(UnknownFact::Because(reason, why))
    }
}
