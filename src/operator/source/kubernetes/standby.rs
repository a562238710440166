//! What a process does while another one leads: it follows Topics and KafkaClusters and connects to each
//! cluster, so that it gives the leader's answers at `kubectl apply`. It writes to neither.
use std::sync::Arc;

use futures::{FutureExt as _, StreamExt as _, future};
use kube::Client;
use kube::runtime::reflector::{self, Store};
use tidemark_core::telemetry::clock::Clock;
use tokio_util::sync::CancellationToken;
use tokio_util::task::AbortOnDropHandle;

use super::ClusterSettings;
use super::definitions::{DefinitionCheck, while_current};
use super::watches::Watches;
use crate::cluster::WorkerRole;

/// Follows until the handle is dropped. The process is not ready before it can answer.
pub(super) fn follow(
    client: Client,
    clock: Arc<dyn Clock>,
    settings: ClusterSettings,
) -> AbortOnDropHandle<()> {
    let mut unready = Some(settings.readiness.hold());
    AbortOnDropHandle::new(tokio::spawn(async move {
        let term = |check, _| {
            let (unready, term) = (
                unready.take(),
                stand_by(&client, Arc::clone(&clock), &settings, check),
            );
            let settings = &settings;
            let connected = async move {
                settings.clusters.until_started(WorkerRole::Standby).await;
                drop(unready);
            };
            future::join(term, connected).map(drop).boxed()
        };
        while_current(
            &client,
            &settings,
            WorkerRole::Standby,
            &CancellationToken::new(),
            term,
            || future::pending().boxed(),
        )
        .await;
    }))
}

async fn stand_by(
    client: &Client,
    clock: Arc<dyn Clock>,
    settings: &ClusterSettings,
    check: DefinitionCheck,
) {
    let shared = settings.shared(client, clock, WorkerRole::Standby);
    let unlisted = shared.watched.unlisted.clone();
    let clusters = settings.clusters.begin(shared);
    let watches = Watches {
        client,
        settings,
        check: &check,
        unlisted: &unlisted,
    };
    let (mut stores, mut watching) = (Vec::new(), Vec::new());
    for namespace in settings.watched_namespaces() {
        let (store, writer) = reflector::store();
        stores.push(store);
        let changes = watches.topics(namespace, writer);
        watching.push(changes.for_each(|_| future::ready(())));
    }
    let following = async {
        future::join_all(stores.iter().map(Store::wait_until_ready)).await;
        watches.keep_clusters(&clusters, &stores).await;
    };
    future::join(future::join_all(watching), following).await;
}
