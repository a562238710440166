//! The watch on the Topics of one namespace, which delays no other namespace when it is forbidden.
use futures::stream::{self, BoxStream};
use futures::{Stream, StreamExt as _};
use kube::runtime::watcher;
use kube::{Api, Client};
use tidemark_resource::bounded::Bounded;
use tidemark_resource::topic::Topic;

use super::ClusterSettings;
use crate::api_error::is_forbidden;
use crate::api_server::unlisted::{Unlisted, UnlistedNamespaces};

type TopicChange = Result<watcher::Event<Bounded<Topic>>, watcher::Error>;

struct NamespaceWatch {
    client: Client,
    settings: ClusterSettings,
    namespace: String,
    unlisted: UnlistedNamespaces,
    running: Option<BoxStream<'static, TopicChange>>,
    /// Whether the cache has had the end of any list.
    is_cache_ready: bool,
    /// Whether the last change was the end of a list that the API server has returned.
    has_just_listed: bool,
}

/// The changes of `watcher`. A namespace that is removed, or forbidden from the start, is listed as empty and
/// recorded in `unlisted`.
pub(super) fn changes(
    client: &Client,
    settings: &ClusterSettings,
    namespace: String,
    unlisted: &UnlistedNamespaces,
) -> impl Stream<Item = TopicChange> + Send + use<> {
    let watch = NamespaceWatch {
        client: client.clone(),
        settings: settings.clone(),
        namespace,
        unlisted: unlisted.clone(),
        running: None,
        is_cache_ready: false,
        has_just_listed: false,
    };
    let next = |mut watch: NamespaceWatch| async move { Some((watch.next_changes().await?, watch)) };
    stream::unfold(watch, next).flat_map(stream::iter)
}

/// Returns whether the operator lacks the right to list or to watch.
pub(super) fn is_watch_forbidden(error: &watcher::Error) -> bool {
    match error {
        watcher::Error::InitialListFailed(error)
        | watcher::Error::WatchStartFailed(error)
        | watcher::Error::WatchFailed(error) => is_forbidden(error),
        watcher::Error::WatchError(status) => status.code == 403,
        watcher::Error::NoResourceVersion => false,
    }
}

impl NamespaceWatch {
    async fn next_changes(&mut self) -> Option<Vec<TopicChange>> {
        // The cache has taken each change before it polls for the next.
        if std::mem::take(&mut self.has_just_listed) {
            self.record(None);
        }
        let running = self.running.get_or_insert_with(|| {
            let api: Api<Bounded<Topic>> = Api::namespaced(self.client.clone(), &self.namespace);
            watcher(api, self.settings.watched()).boxed()
        });
        let change = running.next().await?;
        match &change {
            Ok(watcher::Event::InitDone) => (self.is_cache_ready, self.has_just_listed) = (true, true),
            Err(error) if is_watch_forbidden(error) => {
                // Only a list shows that the right is back, because a watch resumes without an event.
                self.running = None;
                self.settings.metrics.request("list", false);
                let cause = Unlisted::find_cause(&self.client, &self.settings.metrics, &self.namespace).await;
                let is_newly_removed = self.record(Some(cause)) && cause == Unlisted::Removed;
                if is_newly_removed || !self.is_cache_ready {
                    self.is_cache_ready = true;
                    return Some(vec![
                        Ok(watcher::Event::Init),
                        Ok(watcher::Event::InitDone),
                        change,
                    ]);
                }
            }
            _ => {}
        }
        Some(vec![change])
    }

    /// Returns whether this is a change.
    fn record(&self, cause: Option<Unlisted>) -> bool {
        let namespace = self.namespace.as_str();
        let message = cause.map(|cause| cause.describe(namespace));
        let is_change = self.unlisted.set(namespace, cause);
        match &message {
            Some(message) if is_change => tracing::warn!(namespace, "{message}"),
            None if is_change => tracing::info!(namespace, "the Topics of a namespace are listed again"),
            _ => {}
        }
        let watched = self.settings.watched_namespaces().len();
        self.settings.readiness.set_unlisted(namespace, message, watched);
        is_change
    }
}
