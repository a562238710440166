//! What a Kafka cluster does not store about its topics, in the statuses of the resources.
//!
//! These fields have a writer of their own: a reconciliation applies the rest of a status and never touches
//! them.
use std::collections::HashMap;
use std::sync::Arc;

use futures::FutureExt as _;
use futures::future::BoxFuture;
use kube::Resource;
use kube::api::{Api, ObjectMeta, Patch};
use parking_lot::Mutex;
use serde_json::{Value, json};
use tidemark_core::contract::Owner;
use tidemark_kafka::{DurableTopics, NotDurable, TopicRecord};
use tidemark_resource::bounded::{Bounded, Readable};
use tidemark_resource::kafka_cluster::KafkaCluster;
use tidemark_resource::patch_params;
use tidemark_resource::topic::Topic;
use tokio::sync::Semaphore;

use super::status_writer::StatusWriter;
use super::{Shared, pending_deletions, stored};
use crate::api_error;

/// A wave of lowerings stores 200 records at once, and the renewal of the lease would wait behind them all.
const MAX_CONCURRENT_WRITES: usize = 16;

/// What the writes of the records of all clusters share.
#[derive(Debug)]
pub struct RecordWrites {
    permits: Semaphore,
    /// By uid, the version that the last write has given a resource.
    versions: Mutex<HashMap<String, u128>>,
}

impl Default for RecordWrites {
    fn default() -> Self {
        Self {
            permits: Semaphore::new(MAX_CONCURRENT_WRITES),
            versions: Mutex::default(),
        }
    }
}

impl RecordWrites {
    /// Gives a Topic the version of the last write, if that is later. A write of its status then has no conflict.
    pub fn catch_up(&self, metadata: &mut ObjectMeta) {
        let written = metadata
            .uid
            .as_ref()
            .and_then(|uid| self.versions.lock().remove(uid));
        if written > version(metadata) {
            metadata.resource_version = written.map(|version| version.to_string());
        }
    }

    pub fn retain(&self, exists: impl Fn(&str) -> bool) {
        self.versions.lock().retain(|uid, _| exists(uid));
    }
}

fn version(metadata: &ObjectMeta) -> Option<u128> {
    metadata.resource_version.as_ref()?.parse().ok()
}

/// The statuses of one KafkaCluster and its Topics.
pub(super) struct StatusRecords {
    pub shared: Shared,
    /// The KafkaCluster.
    pub cluster: Owner,
    /// The KafkaCluster's status has the pending deletions, whose Topics are gone.
    pub status: Arc<StatusWriter>,
}

impl std::fmt::Debug for StatusRecords {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(formatter, "StatusRecords({})", self.cluster.qualified_name())
    }
}

impl StatusRecords {
    /// Sets fields of a status; `false` if the resource no longer exists.
    async fn set<K>(&self, resource: &Owner, fields: &[(&str, Value)]) -> Result<bool, NotDurable>
    where
        K: Resource<DynamicType = (), Scope = kube::core::NamespaceResourceScope>
            + Clone
            + std::fmt::Debug
            + Readable,
    {
        let _permit = self.shared.record_writes.permits.acquire().await;
        // A former leader must not overwrite what its successor has stored.
        if self.shared.leadership.held_until().is_none() {
            return Err(NotDurable("this process no longer holds the lease".to_owned()));
        }
        let mut patch = vec![json!({"op": "test", "path": "/metadata/uid", "value": resource.uid})];
        patch.extend(
            fields.iter().map(
                |(field, value)| json!({"op": "add", "path": format!("/status/{field}"), "value": value}),
            ),
        );
        let patch = serde_json::from_value(patch.into()).map_err(|error| NotDurable(error.to_string()))?;
        let api: Api<Bounded<K>> = Api::namespaced(self.shared.client.clone(), &resource.namespace);
        let parameters = patch_params();
        let patched = api
            .patch_status(&resource.name, &parameters, &Patch::Json::<()>(patch))
            .await;
        self.shared.metrics.request("record", patched.is_ok());
        match patched {
            Ok(patched) => {
                let written = version(patched.meta()).map(|version| (resource.uid.clone(), version));
                self.shared.record_writes.versions.lock().extend(written);
                Ok(true)
            }
            Err(kube::Error::Api(answer)) if answer.code == 404 => Ok(false),
            Err(error) => match api.get_opt(&resource.name).await {
                // Another resource has its name.
                Ok(found)
                    if found.as_ref().and_then(|found| found.meta().uid.as_ref()) != Some(&resource.uid) =>
                {
                    Ok(false)
                }
                _ => Err(NotDurable(format!(
                    "the status of {} {}/{}: {}",
                    K::kind(&()),
                    resource.namespace,
                    resource.name,
                    api_error::describe(&error)
                ))),
            },
        }
    }
}

impl DurableTopics for StatusRecords {
    fn pin<'a>(&'a self, cluster_id: &'a str) -> BoxFuture<'a, Result<(), NotDurable>> {
        async move {
            match self
                .set::<KafkaCluster>(&self.cluster, &[("clusterId", cluster_id.into())])
                .await?
            {
                true => Ok(()),
                false => Err(NotDurable("the KafkaCluster no longer exists".to_owned())),
            }
        }
        .boxed()
    }

    fn store<'a>(
        &'a self,
        topic: &'a str,
        before: Option<&'a TopicRecord>,
        after: Option<&'a TopicRecord>,
    ) -> BoxFuture<'a, Result<(), NotDurable>> {
        async move {
            let deletion = after.and_then(pending_deletions::stored);
            // A release also takes back a record whose write has failed and was made.
            let is_retained = |record: &TopicRecord| record.guarded_for().is_none();
            let is_release = after.is_some_and(is_retained) && !before.is_some_and(is_retained);
            if is_release || deletion != before.and_then(pending_deletions::stored) {
                let updated = self
                    .status
                    .update(|status| pending_deletions::set(&mut status.pending_deletions, topic, deletion));
                updated.await?;
            }
            let Some((record, owner)) = after.and_then(|record| Some((record, record.owner()?))) else {
                return Ok(());
            };
            let fields = stored::topic_fields(record);
            if before
                .is_some_and(|before| before.owner() == Some(owner) && stored::topic_fields(before) == fields)
            {
                return Ok(());
            }
            if self.set::<Topic>(owner, &fields).await? || record.intent().is_none() {
                return Ok(());
            }
            Err(NotDurable(format!("the Topic of {topic} no longer exists")))
        }
        .boxed()
    }
}
