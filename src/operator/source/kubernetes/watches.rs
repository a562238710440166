//! The watches on Topics and KafkaClusters, the same for the leader and for a standby.
use futures::stream::BoxStream;
use futures::{Stream, StreamExt as _, TryStreamExt as _};
use kube::core::object::HasSpec;
use kube::runtime::reflector::store::Writer;
use kube::runtime::reflector::{self, ObjectRef, Store};
use kube::runtime::{WatchStreamExt as _, watcher};
use kube::{Api, Client, Resource, ResourceExt as _};
use serde::Serialize;
use tidemark_resource::bounded::Bounded;
use tidemark_resource::kafka_cluster::KafkaCluster;
use tidemark_resource::topic::Topic;

use super::definitions::DefinitionCheck;
use super::{ClusterSettings, namespace_watch};
use crate::api_error;
use crate::api_server::unlisted::UnlistedNamespaces;
use crate::cluster::KafkaClusters;
use crate::source::watch_backoff::WatchBackoff;

pub(super) struct Watches<'a> {
    pub client: &'a Client,
    pub settings: &'a ClusterSettings,
    pub check: &'a DefinitionCheck,
    pub unlisted: &'a UnlistedNamespaces,
}

impl Watches<'_> {
    /// Changes of the Topics of a namespace, or of all, each after the store of `writer` has it. Errors are logged.
    pub fn topics(
        &self,
        namespace: Option<String>,
        writer: Writer<Topic>,
    ) -> impl Stream<Item = Result<watcher::Event<Topic>, watcher::Error>> + Send + use<> {
        let (client, settings) = (self.client, self.settings);
        let is_namespaced = namespace.is_some();
        let changes = match namespace {
            Some(namespace) => namespace_watch::changes(client, settings, namespace, self.unlisted).boxed(),
            None => watcher(Api::<Bounded<Topic>>::all(client.clone()), settings.watched()).boxed(),
        };
        let changes = changes
            .map_ok(unwrapped)
            .backoff(WatchBackoff::default())
            .inspect_err(move |error| {
                // The watch of a namespace logs that once, with the cure.
                if !(is_namespaced && namespace_watch::is_watch_forbidden(error)) {
                    log_failed_watch(error);
                }
            })
            .modify(|topic| {
                topic
                    .annotations_mut()
                    .remove("kubectl.kubernetes.io/last-applied-configuration");
            });
        unpruned(changes, self.check, writer.as_reader()).reflect(writer)
    }

    /// Serves the KafkaClusters of the same namespaces and labels as the `topics`, which have been listed.
    pub async fn keep_clusters(&self, workers: &KafkaClusters, topics: &[Store<Topic>]) {
        let (client, settings) = (self.client, self.settings);
        let mut clusters: Vec<Store<KafkaCluster>> = Vec::new();
        let mut changes = Vec::new();
        for api in settings.apis::<Bounded<KafkaCluster>>(client) {
            let (store, writer) = reflector::store();
            clusters.push(store.clone());
            let watched = watcher(api, settings.watched())
                .map_ok(unwrapped)
                .backoff(WatchBackoff::default());
            changes.push(unpruned(watched, self.check, store).reflect(writer).boxed());
        }
        let mut changes = once_all_are_listed(changes);
        while changes.next().await.is_some() {
            workers.keep(clusters.iter().flat_map(Store::state).collect(), topics);
        }
    }
}

/// Lets a change through once it is certain that no old CRD has cut fields off it. `store` has what came before.
fn unpruned<K, C>(
    changes: C,
    check: &DefinitionCheck,
    store: Store<K>,
) -> BoxStream<'static, Result<watcher::Event<K>, watcher::Error>>
where
    K: Resource<DynamicType = ()>
        + HasSpec<Spec: Serialize + PartialEq + Sync>
        + Clone
        + Send
        + Sync
        + 'static,
    C: Stream<Item = Result<watcher::Event<K>, watcher::Error>> + Send + 'static,
{
    let check = check.clone();
    let checked = changes.and_then(move |event| {
        let (check, store) = (check.clone(), store.clone());
        async move {
            match &event {
                watcher::Event::InitDone => check.pass().await,
                watcher::Event::Apply(now) | watcher::Event::InitApply(now) => {
                    let before = store.get(&ObjectRef::from_obj(now));
                    if let Some(before) = before.filter(|before| before.meta().uid == now.meta().uid) {
                        let before = (before.spec(), before.meta().generation);
                        check.pass_edit(before, (now.spec(), now.meta().generation)).await;
                    }
                }
                watcher::Event::Init | watcher::Event::Delete(_) => {}
            }
            Ok(event)
        }
    });
    checked.boxed()
}

fn unwrapped<K>(event: watcher::Event<Bounded<K>>) -> watcher::Event<K> {
    match event {
        watcher::Event::Apply(object) => watcher::Event::Apply(object.0),
        watcher::Event::Delete(object) => watcher::Event::Delete(object.0),
        watcher::Event::Init => watcher::Event::Init,
        watcher::Event::InitApply(object) => watcher::Event::InitApply(object.0),
        watcher::Event::InitDone => watcher::Event::InitDone,
    }
}

fn log_failed_watch(error: &watcher::Error) {
    match error {
        watcher::Error::InitialListFailed(kube::Error::Api(response)) if response.code == 404 => {
            tracing::error!(
                "the CRD topics.tidemark.dev is not installed, so no Topic is reconciled; install it with \
                 `kubectl apply -k deploy/cluster` or `tidemark crd | kubectl apply --server-side -f -`"
            );
        }
        _ => tracing::warn!(error = api_error::describe(error), "watch on Topics failed"),
    }
}

type ClusterChange = Result<watcher::Event<KafkaCluster>, watcher::Error>;

/// An item for each change, from when every watch has listed its KafkaClusters. Before that a guard may be
/// missing, and the webhook would take its KafkaTopics for unguarded.
fn once_all_are_listed(
    watches: Vec<BoxStream<'static, ClusterChange>>,
) -> impl Stream<Item = ()> + Send + Unpin {
    let mut is_listed = vec![false; watches.len()];
    let numbered = watches
        .into_iter()
        .enumerate()
        .map(|(index, watch)| watch.map(move |change| (index, change)));
    futures::stream::select_all(numbered).filter_map(move |(index, change)| {
        let is_news = completes_list(change);
        is_listed[index] |= is_news;
        std::future::ready((is_news && !is_listed.contains(&false)).then_some(()))
    })
}

/// Whether the store of a watch has all of its KafkaClusters after this change. Errors are logged.
fn completes_list(change: ClusterChange) -> bool {
    match change {
        Ok(watcher::Event::Apply(_) | watcher::Event::Delete(_) | watcher::Event::InitDone) => true,
        Ok(_) => false,
        // Without the definition, or the right to list them, there are none.
        Err(watcher::Error::InitialListFailed(kube::Error::Api(answer)))
            if [403, 404].contains(&answer.code) =>
        {
            tracing::debug!(error = answer.message, "KafkaClusters cannot be listed");
            true
        }
        // The watch on the Topics of that namespace reports it.
        Err(error) if namespace_watch::is_watch_forbidden(&error) => false,
        Err(error) => {
            tracing::warn!(
                error = api_error::describe(&error),
                "watch on KafkaClusters failed"
            );
            false
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn refused(code: u16) -> ClusterChange {
        let status = json!({"status": "Failure", "message": "", "reason": "", "code": code});
        Err(watcher::Error::InitialListFailed(kube::Error::Api(
            serde_json::from_value(status).unwrap(),
        )))
    }

    /// Whether the KafkaClusters count as known when one namespace is listed, and another has had these changes.
    async fn are_known(other: Vec<ClusterChange>) -> bool {
        let listed = vec![Ok(watcher::Event::Init), Ok(watcher::Event::InitDone)];
        let watches = [listed, other].map(|changes| futures::stream::iter(changes).boxed());
        once_all_are_listed(watches.into()).next().await.is_some()
    }

    #[tokio::test]
    async fn the_guards_are_unknown_until_every_namespace_is_listed() {
        assert!(!are_known(vec![Ok(watcher::Event::Init)]).await);
        assert!(!are_known(vec![refused(429)]).await);
        assert!(are_known(vec![refused(429), Ok(watcher::Event::InitDone)]).await);
        assert!(are_known(vec![refused(403)]).await);
    }
}
