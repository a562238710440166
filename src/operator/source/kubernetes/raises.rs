//! Under outdated CRDs, the leader still raises limits, which needs none of the fields that may be missing.
use std::collections::HashMap;
use std::fmt::Debug;
use std::sync::Arc;
use std::time::Duration;

use futures::future;
use kube::core::NamespaceResourceScope;
use kube::{Client, Resource, ResourceExt as _};
use parking_lot::Mutex;
use tidemark_core::storage::Storage;
use tidemark_resource::bounded::{Bounded, Readable};
use tidemark_resource::kafka_cluster::KafkaCluster;
use tidemark_resource::owner;
use tidemark_resource::topic::Topic;

use super::ClusterSettings;
use crate::api_error;
use crate::cluster::{Shared, raises};
use crate::reconcile::suspension;
use crate::strimzi::guards::Guards;

/// The resources are listed this often. An upgrade that includes the CRDs takes less, and so ends no clamp.
const LIST_INTERVAL: Duration = Duration::from_secs(10);
const MAX_CONCURRENT_RAISES: usize = 32;

/// The generation whose raises are in force, by the uid of its Topic.
type RaisedGenerations = Mutex<HashMap<Option<String>, Option<i64>>>;

/// Applies the raises of each generation of each Topic, until it is dropped.
pub(super) async fn keep_raising(engine: &impl Storage, shared: Shared, settings: &ClusterSettings) {
    let raised = RaisedGenerations::default();
    loop {
        tokio::time::sleep(LIST_INTERVAL).await;
        let mut topics: Vec<Topic> = list(&shared.client, settings).await;
        topics.retain(|topic| {
            !topic.is_paused() && raised.lock().get(&topic.uid()) != Some(&topic.metadata.generation)
        });
        let clusters: Vec<KafkaCluster> = list(&shared.client, settings).await;
        let clusters = Vec::from_iter(clusters.into_iter().map(Arc::new));
        let guards = Guards::among(&clusters, &shared.trusted_namespaces);
        let mut on_clusters = Vec::new();
        for cluster in &clusters {
            on_clusters.push(raise_on_cluster(&shared, &guards, cluster, &topics, &raised));
        }
        let of_engine = Vec::from_iter(topics.iter().filter(|topic| topic.cluster().is_none()));
        future::join(
            raise_all(engine, &of_engine, &raised),
            future::join_all(on_clusters),
        )
        .await;
    }
}

async fn raise_on_cluster(
    shared: &Shared,
    guards: &Guards,
    cluster: &KafkaCluster,
    topics: &[Topic],
    raised: &RaisedGenerations,
) {
    let own = Vec::from_iter(
        topics
            .iter()
            .filter(|topic| raises::is_managed_on(topic, cluster)),
    );
    if own.is_empty() {
        return;
    }
    match raises::connect(shared, guards, cluster, &own).await {
        Ok(storage) => raise_all(&storage, &own, raised).await,
        Err(why) => tracing::warn!(
            cluster = cluster.qualified_name(),
            error = why.message,
            "cannot raise limits"
        ),
    }
}

/// Raises the topics in batches. It ends after a batch without any answer, so that a storage that is down
/// does not delay the others by a timeout for each of its topics.
async fn raise_all(storage: &impl Storage, topics: &[&Topic], raised: &RaisedGenerations) {
    for batch in topics.chunks(MAX_CONCURRENT_RAISES) {
        let mut raising = Vec::new();
        for topic in batch {
            raising.push(raise_one(storage, topic, raised));
        }
        if !future::join_all(raising).await.contains(&true) {
            return;
        }
    }
}

/// Returns whether the storage was reachable.
async fn raise_one(storage: &impl Storage, topic: &Topic, raised: &RaisedGenerations) -> bool {
    match suspension::raise(storage, topic, &owner(topic)).await {
        Ok(is_raised) => {
            if is_raised {
                tracing::info!(
                    topic = topic.topic_name(),
                    "limits are raised under outdated CRDs"
                );
            }
            raised.lock().insert(topic.uid(), topic.metadata.generation);
            true
        }
        Err(error) => {
            tracing::warn!(topic = topic.topic_name(), %error, "cannot raise limits; retrying");
            !error.not_applied().reason.is_unreachable()
        }
    }
}

/// Returns the resources of the namespaces that can be listed now.
async fn list<K>(client: &Client, settings: &ClusterSettings) -> Vec<K>
where
    K: Resource<DynamicType = (), Scope = NamespaceResourceScope> + Clone + Debug + Readable,
{
    let mut all = Vec::new();
    for api in settings.apis::<Bounded<K>>(client) {
        let listed = api.list(&settings.listed()).await;
        settings.metrics.request("list", listed.is_ok());
        match listed {
            Ok(listed) => all.extend(listed.into_iter().map(|resource| resource.0)),
            Err(error) => {
                tracing::warn!(kind = %K::kind(&()), error = api_error::describe(&error), "cannot list resources to raise their limits")
            }
        }
    }
    all
}
