//! Which Topics an operator reconciles, and what it shares with the rest of its process.
use std::sync::Arc;
use std::time::Duration;

use futures::channel::mpsc::unbounded;
use kube::Client;
use kube::api::{Api, ListParams};
use kube::runtime::watcher;
use tidemark_core::telemetry::clock::Clock;
use tokio::sync::watch;

use crate::backend::inspect::Storages;
use crate::cluster::{ClusterLookup, Shared, WatchedResources, WorkerRole};
use crate::lease::LeaseTimes;
use crate::metrics::OperatorMetrics;
use crate::probes::Readiness;

/// Which Topics, and how.
#[derive(Debug, Clone)]
pub struct ClusterSettings {
    /// Namespaces to watch; empty is all.
    pub namespaces: Vec<String>,
    /// Namespaces whose KafkaClusters may use the operator's files and identities, and Secrets of other namespaces.
    pub trusted_namespaces: Vec<String>,
    /// Labels that select among them; empty is all.
    pub selector: Option<String>,
    /// Namespace of the lease.
    pub lease_namespace: String,
    /// Name of the lease: one for each engine.
    pub lease_name: String,
    /// Name of this process in the lease and in events: the pod's name.
    pub identity: String,
    /// Timing of the lease.
    pub lease_times: LeaseTimes,
    /// Largest number of concurrent reconciliations of the engine's Topics.
    pub concurrency: u16,
    /// Finds the Kafka clusters that are served, for the admission webhook and for scrapes.
    pub clusters: ClusterLookup,
    /// How often a Topic is reconciled without an event.
    pub resync: Duration,
    /// Set while this process holds the lease, for whatever else only its holder may do.
    pub leading: watch::Sender<bool>,
    /// Where Kafka clusters are registered for the console.
    pub storages: Storages,
    /// What counts reconciliations and requests.
    pub metrics: OperatorMetrics,
    /// Set once Topics are listed, and on a standby.
    pub readiness: Readiness,
}

impl ClusterSettings {
    /// All Topics of one namespace.
    pub fn new(namespace: &str, identity: &str) -> Self {
        Self {
            namespaces: vec![namespace.to_owned()],
            trusted_namespaces: vec![namespace.to_owned()],
            selector: None,
            lease_namespace: namespace.to_owned(),
            lease_name: "tidemark".to_owned(),
            identity: identity.to_owned(),
            lease_times: LeaseTimes::default(),
            concurrency: 8,
            clusters: ClusterLookup::default(),
            resync: Duration::from_secs(600),
            leading: watch::Sender::new(false),
            storages: Storages::default(),
            metrics: OperatorMetrics::new(),
            readiness: Readiness::default(),
        }
    }

    /// Returns what the workers of Kafka clusters need in a role. Nothing listens to their events.
    pub(super) fn shared(&self, client: &Client, clock: Arc<dyn Clock>, role: WorkerRole) -> Shared {
        Shared {
            client: client.clone(),
            namespaces: self.watched_namespaces(),
            trusted_namespaces: self.trusted_namespaces.clone(),
            collector: self.clusters.collector.clone(),
            clock,
            metrics: self.metrics.clone(),
            events: unbounded().0,
            storages: self.storages.clone(),
            role,
            leadership: self.clusters.leadership.clone(),
            watched: WatchedResources::default(),
            record_writes: Arc::default(),
        }
    }

    /// The namespaces; `None` is all.
    pub(super) fn watched_namespaces(&self) -> Vec<Option<String>> {
        match self.namespaces.as_slice() {
            [] => vec![None],
            several => several.iter().cloned().map(Some).collect(),
        }
    }

    pub(super) fn watches(&self, namespace: &str) -> bool {
        self.namespaces.is_empty() || self.namespaces.iter().any(|watched| watched == namespace)
    }

    /// An API for each of them.
    pub(super) fn apis<K>(&self, client: &Client) -> Vec<Api<K>>
    where
        K: kube::Resource<DynamicType = (), Scope = kube::core::NamespaceResourceScope>,
    {
        let namespaces = self.watched_namespaces().into_iter();
        let api = |namespace: Option<String>| match namespace {
            Some(namespace) => Api::namespaced(client.clone(), &namespace),
            None => Api::all(client.clone()),
        };
        namespaces.map(api).collect()
    }

    /// What a list asks for.
    pub(super) fn listed(&self) -> ListParams {
        ListParams {
            label_selector: self.selector.clone(),
            ..ListParams::default()
        }
    }

    /// What a watch asks for.
    pub(super) fn watched(&self) -> watcher::Config {
        let config = watcher::Config::default().page_size(500);
        match &self.selector {
            Some(selector) => config.labels(selector),
            None => config,
        }
    }
}
