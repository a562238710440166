//! Deletes the topics of the engine and of each Kafka cluster whose `deletionDelay` is over.
use futures::{FutureExt as _, future};
use kube::{Api, ResourceExt as _};
use tidemark_core::contract::{OwnedTopic, ReadersPolicy};

use super::Context;
use crate::backend::storage::Storage;
use crate::reconcile::due_deletions::{DUE_DELETIONS_INTERVAL, DeletionObjection, delete_due};
use crate::resource::bounded::Bounded;
use crate::resource::topic::Topic;
use crate::source::directory::scan::Key;

/// Runs for ever, from when the Topics have been listed.
pub(super) async fn keep_deleting<S: Storage>(context: &Context<S>) {
    loop {
        tokio::time::sleep(DUE_DELETIONS_INTERVAL).await;
        let clusters = context.clusters.served();
        let mut of_clusters = Vec::new();
        for (key, cluster) in &clusters {
            of_clusters.push(delete_on(context, &**cluster.reconciler.storage(), Some(key)));
        }
        let of_engine = delete_on(context, &**context.reconciler.storage(), None);
        future::join(of_engine, future::join_all(of_clusters)).await;
    }
}

async fn delete_on<S: Storage, T: Storage>(context: &Context<S>, storage: &T, cluster: Option<&Key>) {
    // With its type erased, or a program that spawns the operator needs a higher `recursion_limit`.
    let deleting = delete_due(storage, |due| check_undeclared(context, cluster, due)).boxed();
    deleting.await;
}

/// The Topic that a revert brings back is read from the API server, because the watch may be cut off from it.
async fn check_undeclared<S: Storage>(
    context: &Context<S>,
    cluster: Option<&Key>,
    OwnedTopic { topic, owner }: OwnedTopic,
) -> Result<ReadersPolicy, DeletionObjection> {
    use DeletionObjection::{Declared, Unknown};
    let watched = context.settings.watched_namespaces();
    if !watched.contains(&None) && !watched.contains(&Some(owner.namespace.clone())) {
        return Err(Unknown(format!(
            "this operator does not watch namespace {}",
            owner.namespace
        )));
    }
    let api: Api<Bounded<Topic>> = Api::namespaced(context.client.clone(), &owner.namespace);
    let namesake = api.get_opt(&owner.name).await;
    context.metrics.request("owner", namesake.is_ok());
    let namesake =
        namesake.map_err(|error| Unknown(format!("cannot check whether its Topic is back: {error}")))?;
    let stores = context.topics.get();
    let stores = stores.ok_or_else(|| Unknown("the Topics have not been listed".to_owned()))?;
    let cached = context.index.declaring(&topic, stores);
    let all = namesake
        .as_deref()
        .into_iter()
        .chain(cached.iter().map(AsRef::as_ref));
    let served = context.clusters.served();
    // Two KafkaClusters can lead to the same brokers.
    let id = |key: &Key| {
        let (_, found) = served.iter().find(|(served, _)| served == key)?;
        found.reconciler.storage().topics().cluster_id()
    };
    for other in all.filter(|other| other.topic_name() == topic) {
        let theirs = other.cluster();
        let is_here = match (cluster, &theirs) {
            (Some(ours), Some(theirs)) if ours != theirs => {
                id(ours).zip(id(theirs)).map(|(ours, theirs)| ours == theirs)
            }
            _ => Some(cluster == theirs.as_ref()),
        };
        let name = format!("{}/{}", other.namespace().unwrap_or_default(), other.name_any());
        match is_here {
            Some(false) => {}
            Some(true) if other.metadata.deletion_timestamp.is_none() => return Err(Declared(name)),
            _ => return Err(Unknown(format!("Topic {name} may declare it"))),
        }
    }
    let Some(cluster) = cluster else {
        return Ok(ReadersPolicy::default());
    };
    let found = served.iter().find(|(served, _)| served == cluster);
    let resource = found
        .ok_or_else(|| Unknown("its KafkaCluster is no longer served".to_owned()))?
        .1
        .resource();
    resource
        .check_readable()
        .map_err(|invalid| Unknown(invalid.message))?;
    let rules = resource.defaults_for(&topic).policy();
    rules.map_err(|_| Unknown("spec.rules or spec.readers of its KafkaCluster is invalid".to_owned()))
}
