//! One poll of a cluster, from which every answer about it derives.
use std::collections::BTreeSet;
use std::sync::Arc;

use tidemark_kafka_client::{ClusterClient, ClusterError};

use super::settings::ClusterSettings;
use super::state::ClusterState;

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
