//! Lists groups and reads their commits, from coordinators that have shown that they are current.
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use futures::future::join_all;
use tidemark_core::failpoints::defences::Defence;
use tidemark_kafka_client::{
    Answers, ClusterClient, ClusterDescription, ClusterError, Commits, Coordinators, GroupListing,
};
use tidemark_protocol::error_code::ErrorCode;

use super::{CoordinatorsOrError, ReadersIncomplete};
use crate::observe::agreement::Reported;

/// The groups by id, from coordinators that serve their latest state.
pub(crate) async fn list_loaded(
    client: &impl ClusterClient,
    cluster: &ClusterDescription,
    coordinators: &CoordinatorsOrError,
) -> (BTreeMap<Arc<str>, GroupListing>, Vec<ReadersIncomplete>) {
    // Before the list: that they are current by its end would prove nothing.
    let barrier = match coordinators {
        Ok(all) if !client.has_loaded_groups(all) => Box::pin(pass_barrier(client, cluster, all)).await,
        _ => Ok(()),
    };
    let brokers = cluster.brokers.iter();
    let listings =
        join_all(brokers.map(async |broker| (broker.id, client.list_groups(broker.id).await))).await;
    let (mut groups, mut incomplete) = (BTreeMap::new(), Vec::new());
    for (broker, listing) in listings {
        match listing {
            Ok(listing) => groups.extend(listing.into_iter().map(|group| (Arc::clone(&group.id), group))),
            Err(error) => incomplete.push(ReadersIncomplete::Broker { broker, error }),
        }
    }
    incomplete.extend(barrier.err().map(ReadersIncomplete::Coordinators));
    (groups, incomplete)
}

/// Has each of these coordinators show that it serves its latest state.
async fn pass_barrier(
    client: &impl ClusterClient,
    cluster: &ClusterDescription,
    coordinators: &Coordinators,
) -> Result<(), ClusterError> {
    // A broker that lags could pass it as the coordinator that it was in an earlier epoch.
    let reported = Reported {
        coordinators: Some(coordinators),
        topics: &Answers::new(),
    };
    match reported.confirm(client, cluster, None).await.coordinators {
        Some(error) => Err(error),
        None => client.load_groups(coordinators).await,
    }
}

/// The commits of `groups`. Where the coordinators are hidden there has been no barrier, so the read itself is one.
pub(crate) async fn read_commits(
    client: &impl ClusterClient,
    groups: &BTreeSet<Arc<str>>,
    coordinators: &CoordinatorsOrError,
) -> Answers<Arc<str>, Commits> {
    let are_hidden = coordinators
        .as_ref()
        .map_or_else(ClusterError::is_denied, BTreeMap::is_empty);
    if !are_hidden || Defence::Barrier.is_removed() {
        return client.commits(groups).await;
    }
    let mut commits = client.stable_commits(groups).await;
    // Only a coordinator that is current gives this answer, so a plain read after it is current too.
    let is_unstable = |error: &ClusterError| error.code() == Some(ErrorCode::UnstableOffsetCommit);
    let in_transactions = commits.iter().filter(|(_, found)| match found {
        Ok(found) => found
            .positions
            .values()
            .any(|one| one.as_ref().is_err_and(is_unstable)),
        Err(error) => is_unstable(error),
    });
    let in_transactions: BTreeSet<Arc<str>> = in_transactions.map(|(group, _)| Arc::clone(group)).collect();
    if !in_transactions.is_empty() {
        commits.extend(client.commits(&in_transactions).await);
    }
    commits
}
