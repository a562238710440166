//! One poll of a cluster, from which every answer about it derives.
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use tidemark_kafka_client::{ClusterClient, ClusterError};
use tokio::time::Instant;

use super::settings::ClusterSettings;
use super::state::ClusterState;

/// How often a cluster is polled by default, and how old a poll may be for a status.
pub const POLL_INTERVAL: Duration = Duration::from_secs(10);

/// Returns when the poll after one that `began` then is due. Polls begin at even intervals, with a pause between
/// those that take longer.
pub async fn until_next_poll(began: Instant, interval: Duration) {
    tokio::time::sleep(interval.saturating_sub(began.elapsed()).max(interval / 2)).await;
}

/// Readers, logs and settings, read in this order.
#[derive(Debug, Clone)]
pub struct Snapshot {
    pub state: Arc<ClusterState>,
    pub settings: Arc<ClusterSettings>,
}

impl Snapshot {
    /// Reads the settings of the topics of `state`, as [`ClusterSettings::read`] does.
    ///
    /// # Errors
    /// When no broker answers.
    pub async fn read(
        client: &impl ClusterClient,
        state: Arc<ClusterState>,
        declared_keys: &BTreeSet<String>,
        previous: &ClusterSettings,
    ) -> Result<Self, ClusterError> {
        let topics: Vec<Arc<str>> = state.topics.keys().cloned().collect();
        let settings = ClusterSettings::read(client, &state, &topics, declared_keys, previous).await?;
        Ok(Self {
            state,
            settings: Arc::new(settings),
        })
    }
}
