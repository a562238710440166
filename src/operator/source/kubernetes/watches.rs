//! The watches on Topics and KafkaClusters, the same for the leader and for a standby.
use futures::{Stream, StreamExt as _, TryStreamExt as _};
use kube::runtime::reflector::store::Writer;
use kube::runtime::reflector::{self, Store};
use kube::runtime::{WatchStreamExt as _, watcher};
use kube::{Api, Client, ResourceExt as _};

use super::ClusterSettings;
use crate::resource::kafka_cluster::KafkaCluster;
use crate::resource::topic::Topic;
use crate::source::kafka_clusters::KafkaClusters;
use crate::source::watch_backoff::WatchBackoff;

/// Changes of the Topics of `api`, each after the store of `writer` has it. Errors are logged.
pub(super) fn topics(
    api: Api<Topic>,
    settings: &ClusterSettings,
    writer: Writer<Topic>,
) -> impl Stream<Item = Result<watcher::Event<Topic>, watcher::Error>> + Send + use<> {
    watcher(api, settings.watched())
        .backoff(WatchBackoff::default())
        .inspect_err(log_failed_watch)
        .modify(|topic| {
            topic.metadata.managed_fields = None;
            topic
                .annotations_mut()
                .remove("kubectl.kubernetes.io/last-applied-configuration");
        })
        .reflect(writer)
}

fn log_failed_watch(error: &watcher::Error) {
    match error {
        watcher::Error::InitialListFailed(kube::Error::Api(response)) if response.code == 404 => {
            tracing::error!(
                "the CRD topics.tidemark.dev is not installed, so no Topic is reconciled; install it with \
                 `kubectl apply -k deploy/cluster` or `tidemark crd | kubectl apply --server-side -f -`"
            );
        }
        _ => tracing::warn!(%error, "watch on Topics failed"),
    }
}

/// Serves the KafkaClusters of the same namespaces and labels as the `topics`, which have been listed.
pub(super) async fn keep_clusters(
    client: &Client,
    settings: &ClusterSettings,
    served: &KafkaClusters,
    topics: &[Store<Topic>],
) {
    let mut clusters: Vec<Store<KafkaCluster>> = Vec::new();
    let mut changes = Vec::new();
    for api in settings.apis::<KafkaCluster>(client) {
        let (store, writer) = reflector::store();
        clusters.push(store);
        let watched = watcher(api, settings.watched())
            .backoff(WatchBackoff::default())
            .reflect(writer);
        changes.push(watched.boxed());
    }
    let mut changes = futures::stream::select_all(changes);
    while let Some(change) = changes.next().await {
        match change {
            Ok(watcher::Event::Apply(_) | watcher::Event::Delete(_) | watcher::Event::InitDone) => {}
            Ok(_) => continue,
            // Without the definition, or the right to list them, there are none.
            Err(watcher::Error::InitialListFailed(kube::Error::Api(answer)))
                if [403, 404].contains(&answer.code) =>
            {
                tracing::debug!(error = answer.message, "KafkaClusters cannot be listed");
            }
            Err(error) => {
                tracing::warn!(%error, "watch on KafkaClusters failed");
                continue;
            }
        }
        served.keep(clusters.iter().flat_map(Store::state).collect(), topics);
    }
}
