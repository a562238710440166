//! Leads while this process holds the lease, and stands by while another one does.
use std::sync::Arc;

use futures::{FutureExt as _, future};
use kube::{Api, Client};
use tidemark_core::storage::Backend;
use tidemark_core::telemetry::clock::Clock;
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;
use tokio_util::task::AbortOnDropHandle;

use super::definitions::{unready_until_current, while_current};
use super::raises::keep_raising;
use super::{ClusterSettings, lead, standby};
use crate::backend::no_engine::NoEngine;
use crate::cluster::WorkerRole;
use crate::lease::{Elector, LeaseRole};
use crate::probes::Readiness;

/// Runs the operator until `stop`. It reconciles only while it holds the lease.
pub async fn run<S: Backend>(
    client: Client,
    storage: Arc<S>,
    clock: Arc<dyn Clock>,
    settings: ClusterSettings,
    stop: CancellationToken,
) {
    elect(client, storage, clock, settings, stop, || None).await;
}

/// Runs one of several equal operators for the Topics of Kafka clusters alone. One reconciles; the others stay
/// connected to the clusters, for admission and the read-only API.
pub async fn run_without_engine(
    client: Client,
    clock: Arc<dyn Clock>,
    settings: ClusterSettings,
    stop: CancellationToken,
) {
    settings.metrics.without_engine.set(1);
    let follow = {
        let (client, clock, settings) = (client.clone(), Arc::clone(&clock), settings.clone());
        move || {
            Some(standby::follow(
                client.clone(),
                Arc::clone(&clock),
                settings.clone(),
            ))
        }
    };
    elect(client, Arc::new(NoEngine), clock, settings, stop, follow).await;
}

/// `stand_by` starts what runs while another process leads.
async fn elect<S: Backend>(
    client: Client,
    storage: Arc<S>,
    clock: Arc<dyn Clock>,
    settings: ClusterSettings,
    stop: CancellationToken,
    stand_by: impl Fn() -> Option<AbortOnDropHandle<()>>,
) {
    let ClusterSettings {
        metrics, readiness, ..
    } = &settings;
    let _unready = unready_until_current(&client, &settings);
    let (lease, mut role) = watch::channel(LeaseRole::Unknown);
    let stopped = CancellationToken::new();
    let elector = Elector {
        api: Api::namespaced(client.clone(), &settings.lease_namespace),
        name: settings.lease_name.clone(),
        identity: settings.identity.clone(),
        times: settings.lease_times,
        metrics: metrics.clone(),
        clock: Arc::clone(&clock),
        observed: None,
    };
    let leadership = settings.clusters.leadership.clone();
    let election = tokio::spawn(elector.run(lease, leadership, stop.clone(), stopped.clone()));
    while !stop.is_cancelled() {
        let mut following = None;
        let follow = || following = following.take().or_else(&stand_by);
        tokio::select! {
            () = stop.cancelled() => break,
            leads = wait_for_lease(&mut role, readiness, follow) => if !leads { break },
        }
        // What followed the clusters answers for them until the leader's own workers do.
        readiness.set_ready(following.is_some());
        let handover = async {
            settings.clusters.until_started(WorkerRole::Leader).await;
            drop(following);
            future::pending::<()>().await;
        };
        settings.leading.send_replace(true);
        let lost = stop.child_token();
        let term = |check, ended| {
            let (storage, clock) = (Arc::clone(&storage), Arc::clone(&clock));
            lead(client.clone(), check, storage, clock, settings.clone(), ended)
        };
        let raising = || {
            let shared = settings.shared(&client, Arc::clone(&clock), WorkerRole::Leader);
            keep_raising(&*storage, shared, &settings).boxed()
        };
        let work = while_current(&client, &settings, WorkerRole::Leader, &lost, term, raising);
        // Without the lease the work ends where it stands, as by a kill: the next leader goes on with it.
        tokio::select! {
            biased;
            _ = role.wait_for(|now| *now != LeaseRole::Leader) => {}
            () = work => {}
            () = handover => {}
        }
        lost.cancel();
        settings.leading.send_replace(false);
        // Or they would be counted twice, and as they were then.
        metrics.topics(std::iter::empty());
    }
    stopped.cancel();
    if let Err(error) = election.await {
        tracing::warn!(%error, "leader election ended with an error");
    }
}

/// Waits until this process leads; `false` if the election has ended. Until then it is ready if it is a
/// standby, which can take over; not before it has read the lease, because most often it leads a moment later
/// and has listed no Topic yet.
async fn wait_for_lease(
    role: &mut watch::Receiver<LeaseRole>,
    readiness: &Readiness,
    mut on_standby: impl FnMut(),
) -> bool {
    loop {
        let now = *role.borrow_and_update();
        match now {
            LeaseRole::Leader => return true,
            LeaseRole::Standby => on_standby(),
            LeaseRole::Unknown => {}
        }
        readiness.set_ready(now == LeaseRole::Standby);
        if role.changed().await.is_err() {
            return false;
        }
    }
}
