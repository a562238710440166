//! The status of a KafkaCluster, which its worker and the reconciliations of its Topics both change.
//!
//! Pending deletions are part of the one apply. So an earlier release, which would not end them when a Topic takes its
//! topic back, removes them with its first status.
use std::sync::Arc;

use kube::{Api, ResourceExt as _};
use tidemark_kafka::NotDurable;
use tidemark_resource::kafka_cluster::{KafkaCluster, KafkaClusterStatus};
use tokio::sync::{Mutex, watch};

use super::{Shared, pending_deletions};
use crate::api_error;
use crate::api_server::writes;

pub(super) struct StatusWriter {
    shared: Shared,
    resource: watch::Receiver<Arc<KafkaCluster>>,
    written: Mutex<WrittenStatus>,
}

struct WrittenStatus {
    status: KafkaClusterStatus,
    /// Whether the API server has this one. A write that has failed may have been made all the same.
    is_certain: bool,
}

impl StatusWriter {
    pub fn new(shared: Shared, resource: watch::Receiver<Arc<KafkaCluster>>) -> Self {
        let mut status = resource.borrow().status.clone().unwrap_or_default();
        let stored = status.pending_deletions.len();
        status.pending_deletions.retain(|topic, record| {
            let is_read = pending_deletions::restored(record).is_some();
            if !is_read {
                tracing::warn!(
                    topic,
                    "cannot read an entry of status.pendingDeletions; the topic is kept"
                );
            }
            is_read
        });
        let is_certain = status.pending_deletions.len() == stored;
        Self {
            shared,
            resource,
            written: Mutex::new(WrittenStatus { status, is_certain }),
        }
    }

    pub async fn get(&self) -> KafkaClusterStatus {
        self.written.lock().await.status.clone()
    }

    /// Writes the status after `change`, if it differs. Returns whether it did.
    ///
    /// # Errors
    /// That of `change`, or why it may not be stored.
    pub async fn update(
        &self,
        change: impl FnOnce(&mut KafkaClusterStatus) -> Result<(), NotDurable>,
    ) -> Result<bool, NotDurable> {
        let mut written = self.written.lock().await;
        let mut status = written.status.clone();
        change(&mut status)?;
        status.pending_deletion_count = i32::try_from(status.pending_deletions.len())
            .ok()
            .filter(|count| *count > 0);
        if written.is_certain && status == written.status {
            return Ok(false);
        }
        if self.shared.leadership.held_until().is_none() {
            return Err(NotDurable("this process no longer holds the lease".to_owned()));
        }
        let cluster = Arc::clone(&self.resource.borrow());
        let api = Api::namespaced(
            self.shared.client.clone(),
            &cluster.namespace().unwrap_or_default(),
        );
        written.is_certain = false;
        let failed = |why: &dyn std::fmt::Display| {
            NotDurable(format!(
                "the status of KafkaCluster {}: {why}",
                cluster.qualified_name()
            ))
        };
        match writes::status(&api, &*cluster, &status, &self.shared.metrics).await {
            Ok(Some(_)) => {
                *written = WrittenStatus {
                    status,
                    is_certain: true,
                }
            }
            Ok(None) => return Err(failed(&"it no longer exists")),
            Err(error) => return Err(failed(&api_error::describe(&error))),
        }
        Ok(true)
    }
}
