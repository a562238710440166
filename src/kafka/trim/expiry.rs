//! How long a decision to delete records lasts.
//!
//! `DeleteRecords` names neither a topic id nor an epoch, so the broker cannot refuse a late one. A process that
//! stood still must not act on what it read before.
use std::time::Duration;

use tidemark_protocol::error_code::ErrorCode;
use tokio::time::Instant;

use crate::client::ClusterError;

/// From the start of the poll that read the positions.
const MAX_POLL_AGE: Duration = Duration::from_secs(60);

/// From the start of the lookup that confirmed the topic's id and leaders.
const MAX_LOOKUP_AGE: Duration = Duration::from_secs(5);

/// Checks that a poll and a lookup that began at these moments still allow a deletion.
pub(super) fn check_age(polled_at: Instant, looked_up_at: Instant) -> Result<(), ClusterError> {
    let evidence = [
        ("the poll of its readers", polled_at, MAX_POLL_AGE),
        ("the lookup of the topic", looked_up_at, MAX_LOOKUP_AGE),
    ];
    match evidence
        .into_iter()
        .find(|(_, began, limit)| began.elapsed() > *limit)
    {
        None => Ok(()),
        Some((what, _, limit)) => Err(ClusterError::Kafka {
            code: ErrorCode::RequestTimedOut.code(),
            message: Some(format!(
                "{what} began more than {} s ago, so nothing was deleted",
                limit.as_secs()
            )),
        }),
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;
    use std::sync::atomic::Ordering;

    use tidemark_core::reason::Reason;
    use tidemark_core::telemetry::clock::SystemClock;

    use super::super::{TopicRound, TrimRound, Trimmer};
    use super::*;
    use crate::ClusterState;
    use crate::fake_client::{FakeClient, group};

    /// Whether a round is sent after the process stood still for so many seconds since its poll, and in its lookup.
    async fn is_sent(after_poll: u64, in_lookup: u64) -> bool {
        let mut client = FakeClient::new(vec![0; 10], vec![group("billing", 7)]);
        let polled_at = Instant::now();
        let state = ClusterState::observe(&client, None).await.unwrap();
        let round = TopicRound {
            deletions: BTreeMap::from([(0, 0..7)]),
            ..TopicRound::default()
        };
        let round = TrimRound(BTreeMap::from([("orders".into(), round)]));
        tokio::time::advance(Duration::from_secs(after_poll)).await;
        client.metadata_delay = Duration::from_secs(in_lookup);
        Trimmer::default()
            .delete(&client, (&state, polled_at), round, |_| true, &SystemClock::new())
            .await;
        client.trims.load(Ordering::SeqCst) > 0
    }

    #[tokio::test(start_paused = true)]
    async fn a_process_that_stood_still_deletes_nothing() {
        assert!(is_sent(30, 1).await);
        assert!(!is_sent(0, 20).await);
        assert!(!is_sent(61, 0).await);
    }

    #[tokio::test(start_paused = true)]
    async fn an_expired_round_is_due_again_with_the_next_poll() {
        let began = Instant::now();
        tokio::time::advance(2 * MAX_LOOKUP_AGE).await;
        assert_eq!(
            check_age(began, began).unwrap_err().reason(),
            Reason::ClusterUnreachable
        );
    }
}
