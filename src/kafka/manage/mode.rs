//! Whether a cluster may be changed.
use std::time::Duration;

use parking_lot::Mutex;
use tidemark_kafka_client::{ClusterClient, ClusterError};
use tokio::time::Instant;

use crate::{Assumption, ClusterState, assumptions};

/// How long it is taken as known what the brokers are.
const KNOWN_FOR: Duration = Duration::from_secs(60);

/// What the user allows, and what the brokers turned out to be.
#[derive(Debug, Default)]
pub struct ManagingMode(Mutex<Permission>);

#[derive(Debug, Default)]
struct Permission {
    observes_only: bool,
    assumes_apache_kafka: bool,
    /// What the guard has to assume of these brokers.
    assumptions: Vec<Assumption>,
    read_at: Option<Instant>,
}

impl ManagingMode {
    pub fn set_manages(&self, manages: bool) {
        self.0.lock().observes_only = !manages;
    }

    pub(crate) fn set_assumes_apache_kafka(&self, assumes: bool) {
        self.0.lock().assumes_apache_kafka = assumes;
    }

    pub fn manages(&self) -> bool {
        self.why_unchanged().is_none()
    }

    /// Why nothing is changed, if so.
    pub fn why_unchanged(&self) -> Option<String> {
        let permission = self.0.lock();
        if permission.observes_only {
            return Some("the mode is Observe, which changes nothing".to_owned());
        }
        (!permission.assumes_apache_kafka && !permission.assumptions.is_empty()).then(|| {
            format!(
                "{}; to manage this cluster all the same, set spec.assumeApacheKafka of its KafkaCluster to true, or \
                 give `tidemark run` --assume-apache-kafka",
                Vec::from_iter(permission.assumptions.iter().map(ToString::to_string)).join("; ")
            )
        })
    }

    /// Finds out what the brokers are, where that matters and is not known. To be called before any change.
    ///
    /// # Errors
    /// When no broker answers, and none ever did.
    pub(crate) async fn identify(
        &self,
        client: &impl ClusterClient,
        state: &ClusterState,
    ) -> Result<(), ClusterError> {
        let read_at = {
            let permission = self.0.lock();
            if permission.observes_only || permission.assumes_apache_kafka {
                return Ok(());
            }
            permission.read_at
        };
        if read_at.is_some_and(|at| at.elapsed() < KNOWN_FOR) {
            return Ok(());
        }
        let found = match assumptions(client, state).await {
            Ok(found) => found,
            Err(_) if read_at.is_some() => return Ok(()),
            Err(error) => return Err(error),
        };
        let mut permission = self.0.lock();
        // Some brokers show what they are only in the settings of a topic.
        let has_topic = state.topics.values().any(Result::is_ok);
        if has_topic || !found.is_empty() {
            permission.assumptions = found;
            permission.read_at = Some(Instant::now());
        } else {
            permission
                .assumptions
                .retain(|assumed| *assumed != Assumption::HiddenOffsets);
        }
        Ok(())
    }
}
