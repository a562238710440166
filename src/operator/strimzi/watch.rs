//! The KafkaTopics of namespaces, listed once and then watched.
//!
//! Trim and the end of a hold act on them, so they are never served from a watch that has failed. They are then
//! listed again, which fails aloud. That also serves an operator that may list them and not watch them.
use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;
use std::time::Duration;

use futures::TryStreamExt as _;
use kube::Client;
use kube::api::{DynamicObject, ListParams, WatchEvent, WatchParams};
use parking_lot::Mutex;
use tidemark_resource::key;
use tidemark_resource::manifest::Key;
use tokio_util::task::AbortOnDropHandle;

use super::api::{self, StrimziApi};
use crate::api_error;
use crate::metrics::OperatorMetrics;

/// After how long the API server ends a watch, seconds. It is then resumed.
const WATCH_SECONDS: u32 = 60;
/// A watch that has not ended by then has lost its API server.
const WATCH_DEADLINE: Duration = Duration::from_secs(WATCH_SECONDS as u64 + 10);
/// Before a watch is resumed, so that one which ends at once does not spin.
const RESUME_INTERVAL: Duration = Duration::from_millis(200);

/// KafkaTopics as a watch keeps them, or as they were listed.
#[derive(Debug, Clone, Default)]
pub(crate) struct KafkaTopics(Arc<Mutex<BTreeMap<Key, Arc<DynamicObject>>>>);

impl KafkaTopics {
    pub(crate) fn all(&self) -> Vec<Arc<DynamicObject>> {
        self.0.lock().values().cloned().collect()
    }

    fn insert(&self, object: DynamicObject) {
        self.0.lock().insert(key(&object), Arc::new(object));
    }
}

/// The watches of one KafkaCluster.
pub(crate) struct KafkaTopicWatches {
    client: Client,
    metrics: OperatorMetrics,
    /// By namespace; `None` is all.
    watches: HashMap<Option<String>, Watch>,
}

struct Watch {
    objects: KafkaTopics,
    task: AbortOnDropHandle<()>,
}

impl KafkaTopicWatches {
    pub(crate) fn new(client: Client, metrics: OperatorMetrics) -> Self {
        Self {
            client,
            metrics,
            watches: HashMap::new(),
        }
    }

    /// The KafkaTopics of a namespace, or of all; none where Strimzi is not installed.
    ///
    /// # Errors
    /// They are not being watched, and the API server does not answer or refuses.
    pub(crate) async fn get(&mut self, namespace: Option<&str>) -> Result<KafkaTopics, kube::Error> {
        let key = namespace.map(str::to_owned);
        if let Some(watch) = self.watches.get(&key).filter(|watch| !watch.task.is_finished()) {
            return Ok(watch.objects.clone());
        }
        self.watches.remove(&key);
        let listed = api::list(&self.client, namespace, ListParams::default()).await;
        self.metrics.request("kafkatopics", listed.is_ok());
        let listed = listed?;
        let found = KafkaTopics::default();
        listed.objects.into_iter().for_each(|object| found.insert(object));
        if let Some((api, version)) = listed.changes {
            let task = AbortOnDropHandle::new(tokio::spawn(follow(api, version, found.clone())));
            let objects = found.clone();
            self.watches.insert(key, Watch { objects, task });
        }
        Ok(found)
    }

    /// Ends the watches of all other namespaces.
    pub(crate) fn retain(&mut self, namespaces: &[Option<String>]) {
        self.watches.retain(|namespace, _| namespaces.contains(namespace));
    }
}

/// Keeps `objects` up to date, and ends when it cannot.
async fn follow(api: StrimziApi, mut version: String, objects: KafkaTopics) {
    loop {
        match tokio::time::timeout(WATCH_DEADLINE, watch(&api, &mut version, &objects)).await {
            Ok(Ok(())) => tokio::time::sleep(RESUME_INTERVAL).await,
            Ok(Err(error)) => {
                return tracing::debug!(
                    error = api_error::describe(&error),
                    "watch on KafkaTopics failed; they are listed again"
                );
            }
            Err(_) => return tracing::debug!("watch on KafkaTopics is silent; they are listed again"),
        }
    }
}

/// One request, from `version` on.
async fn watch(api: &StrimziApi, version: &mut String, objects: &KafkaTopics) -> Result<(), kube::Error> {
    let parameters = WatchParams::default().timeout(WATCH_SECONDS);
    let from = version.clone();
    let mut events = std::pin::pin!(api.watch(&parameters, &from).await?);
    while let Some(event) = events.try_next().await? {
        match event {
            WatchEvent::Added(object) | WatchEvent::Modified(object) => {
                version.clone_from(object.metadata.resource_version.as_ref().unwrap_or(&from));
                objects.insert(object.0);
            }
            WatchEvent::Deleted(object) => {
                version.clone_from(object.metadata.resource_version.as_ref().unwrap_or(&from));
                objects.0.lock().remove(&key(&object));
            }
            WatchEvent::Bookmark(bookmark) => *version = bookmark.metadata.resource_version,
            WatchEvent::Error(status) => return Err(kube::Error::Api(status)),
        }
    }
    Ok(())
}
