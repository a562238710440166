//! The poll of a command that has only one. A manager leaves to its next poll what a few seconds clear up.
use std::time::Duration;

use tidemark_kafka_client::ClusterError;
use tidemark_protocol::error_code::ErrorCode;
use tokio::time::{Instant, sleep};

use super::groups::ReadersIncomplete;
use super::state::ClusterState;

/// Redpanda spreads new leaders every 3 s, and Kafka's consumers commit every 5 s.
pub(super) const SETTLES_WITHIN: Duration = Duration::from_secs(6);
pub(super) const PAUSE: Duration = Duration::from_millis(750);

impl ClusterState {
    /// Polls again, for a few seconds at most, while brokers disagree, leaders move, or a further commit could show
    /// where a group is.
    ///
    /// # Errors
    /// When `poll` fails.
    pub async fn settled<F>(poll: impl Fn() -> F) -> Result<Self, ClusterError>
    where
        F: Future<Output = Result<Self, ClusterError>>,
    {
        let until = Instant::now() + SETTLES_WITHIN;
        loop {
            let state = poll().await?;
            if !state.may_settle() || Instant::now() >= until {
                return Ok(state);
            }
            sleep(PAUSE).await;
        }
    }

    fn may_settle(&self) -> bool {
        let of_groups = self.groups.incomplete.iter().any(|why| match why {
            ReadersIncomplete::Moved => true,
            ReadersIncomplete::Coordinators(error) | ReadersIncomplete::Group { error, .. } => {
                is_of_election(error)
            }
            _ => false,
        });
        let topics = self.topics.values().filter_map(|topic| topic.as_ref().err());
        let mut errors = topics.chain(self.logs.values().filter_map(|log| log.as_ref().err()));
        of_groups || errors.any(is_of_election) || self.groups.awaits_commit()
    }
}

fn is_of_election(error: &ClusterError) -> bool {
    error.is_unsettled()
        || matches!(
            error.code(),
            Some(
                ErrorCode::LeaderNotAvailable
                    | ErrorCode::NotLeaderOrFollower
                    | ErrorCode::FencedLeaderEpoch
                    | ErrorCode::UnknownLeaderEpoch
                    | ErrorCode::OffsetNotAvailable
                    | ErrorCode::CoordinatorLoadInProgress
                    | ErrorCode::NotCoordinator
            )
        )
}
