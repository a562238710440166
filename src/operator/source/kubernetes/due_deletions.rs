//! Deletes the topics of the engine and of each Kafka cluster whose `deletionDelay` is over.
use futures::{FutureExt as _, future};
use kube::Resource as _;
use parking_lot::Mutex;
use tidemark_core::contract::{OwnedTopic, ReadersPolicy};
use tidemark_core::storage::Backend;
use tidemark_resource::manifest::Key;
use tidemark_resource::overdue_deletion::OverdueDeletion;

use super::Context;
use super::owners::Successor;
use crate::api_error;
use crate::api_server::publisher::deleted_topic;
use crate::api_server::unlisted::Unlisted;
use crate::cluster::ConnectedCluster;
use crate::reconcile::due_deletions::{
    DUE_DELETIONS_INTERVAL, DeletionBlocker, report_outcomes, request_due,
};

/// A KafkaCluster that is served; `None` is the engine.
type Cluster<'a> = Option<(&'a Key, &'a ConnectedCluster)>;

/// Runs for ever, from when the Topics have been listed.
pub(super) async fn keep_deleting<S: Backend>(context: &Context<S>) {
    let overdue_on_engine = Mutex::default();
    loop {
        tokio::time::sleep(DUE_DELETIONS_INTERVAL).await;
        let clusters = context.clusters.connected();
        let mut of_clusters = Vec::new();
        for (key, cluster) in &clusters {
            let storage = &**cluster.storage();
            of_clusters.push(delete_on(
                context,
                storage,
                Some((key, cluster)),
                &cluster.overdue,
            ));
        }
        let of_engine = delete_on(context, &**context.reconciler.storage(), None, &overdue_on_engine);
        future::join(of_engine, future::join_all(of_clusters)).await;
    }
}

/// The events are about the deleted Topic, and about the KafkaCluster, whose namespace may outlast that one's.
async fn delete_on<S: Backend, T: Backend>(
    context: &Context<S>,
    storage: &T,
    cluster: Cluster<'_>,
    overdue: &Mutex<Vec<OverdueDeletion>>,
) {
    // With its type erased, or a program that spawns the operator needs a higher `recursion_limit`.
    let outcomes = request_due(storage, |due| check_undeclared(context, cluster, due)).boxed();
    let outcomes = outcomes.await;
    let events = report_outcomes(outcomes, &mut overdue.lock());
    for (owner, event) in events {
        if event.warning {
            tracing::warn!("{}", event.note);
        }
        let cluster = cluster.map(|(_, cluster)| cluster.resource().object_ref(&()));
        for resource in [deleted_topic(owner)].into_iter().chain(cluster) {
            context.events.publish_about(&resource, &event).await;
        }
    }
}

/// The Topic that a revert brings back is read from the API server, because the watch may be cut off from it.
async fn check_undeclared<S: Backend>(
    context: &Context<S>,
    cluster: Cluster<'_>,
    OwnedTopic { topic, owner }: OwnedTopic,
) -> Result<ReadersPolicy, DeletionBlocker> {
    use DeletionBlocker::{Declared, Unknown};
    if !context.settings.watches(&owner.namespace) {
        return Err(Unknown(format!(
            "this operator does not watch namespace {}",
            owner.namespace
        )));
    }
    // A Topic there may declare the topic.
    if let Some(namespace) = context.unlisted.first_forbidden() {
        return Err(Unknown(Unlisted::Forbidden.describe(&namespace)));
    }
    let same_name = context.by_name(&owner).await;
    let same_name = same_name.map_err(|error| {
        Unknown(format!(
            "cannot check whether its Topic is back: {}",
            api_error::describe(&error)
        ))
    })?;
    let stores = context.topics.get();
    let stores = stores.ok_or_else(|| Unknown("the Topics have not been listed".to_owned()))?;
    let mut others = context.index.declaring(&topic, stores);
    others.extend(same_name.map(Into::into));
    others.retain(|other| other.topic_name() == topic);
    match context
        .successor(&others, cluster.map(|(key, _)| key), &owner)
        .await
    {
        Successor::None => {}
        Successor::Declares(name) => return Err(Declared(name)),
        Successor::IsDeleted(name) => {
            return Err(Unknown(format!("Topic {name} is being deleted, and declares it")));
        }
        Successor::MayDeclare(why) => return Err(Unknown(why)),
    }
    let Some((key, cluster)) = cluster else {
        return Ok(ReadersPolicy::default());
    };
    if let Some(later) = context.clusters.kept_elsewhere(key, &topic) {
        return Err(Declared(later));
    }
    let readable = cluster.resource().check_readable();
    readable.map_err(|invalid| Unknown(invalid.message))?;
    let rules = cluster.defaults_for(&topic).policy();
    rules.map_err(|_| Unknown("spec.rules or spec.readers of its KafkaCluster is invalid".to_owned()))
}
