//! Topics from a Kubernetes API server.
//!
//! The operator writes the status (server-side apply, under its own field manager), its finalizer where the
//! deletion policy needs one, and events; never the spec. A reconciliation that fails is repeated with
//! backoff for each Topic. Topics of the engine and of each Kafka cluster are reconciled side by side:
//! whatever waits for one of them waits alone.
mod definitions;
mod due_deletions;
mod election;
mod last_writes;
mod listen;
mod namespace_watch;
mod orphans;
mod owners;
mod raises;
mod scheduler;
mod settings;
mod standby;
mod topic_index;
mod watches;
mod work_queue;

use std::borrow::Cow;
use std::collections::HashSet;
use std::hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher};
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

use futures::channel::mpsc::{UnboundedSender, unbounded};
use futures::stream::BoxStream;
use futures::{StreamExt as _, TryStreamExt as _, future, stream};
use kube::Client;
use kube::api::Api;
use kube::runtime::reflector::{self, ObjectRef, Store};
use kube::runtime::utils::{Predicate, PredicateConfig};
use kube::runtime::{WatchStreamExt as _, predicates, watcher};
use parking_lot::Mutex;
use tidemark_core::contract::{NotApplied, Owner};
use tidemark_core::failpoints::fail_point;
use tidemark_core::reason::Reason;
use tidemark_core::storage::{Backend, NoStorage};
use tidemark_core::telemetry::clock::Clock;
use tidemark_resource::bounded::Bounded;
use tidemark_resource::owner;
use tidemark_resource::status::TopicStatus;
use tidemark_resource::topic::{DeletionPolicy, FINALIZER, Topic};
use tokio::sync::Notify;
use tokio_util::sync::CancellationToken;

use self::definitions::DefinitionCheck;
pub use self::election::{run, run_without_engine};
use self::last_writes::{LastWrites, LatestTopic};
use self::listen::{listen, listen_to_clusters, wake_blocked};
pub use self::settings::ClusterSettings;
use self::topic_index::TopicIndex;
use self::watches::Watches;
use self::work_queue::{Requeue, WorkQueue};
use crate::api_error;
use crate::api_server::finalizers::{self, FinalizerState};
use crate::api_server::publisher::EventPublisher;
use crate::api_server::unlisted::UnlistedNamespaces;
use crate::api_server::writes;
use crate::backoff::{Backoff, spread};
use crate::cluster::{
    Claim, ConnectedCluster, KafkaClusters, RecordWrites, Shared, TopicBackend, WorkerRole,
};
use crate::events::TopicEvent;
use crate::metrics::{OperatorMetrics, RunningReconciliation};
use crate::reconcile::{Finalizer, Next, Reconciler, Reconciliation};
use crate::status::throttle::{STATS_INTERVAL, StatsWrites};

/// What every reconciliation shares.
struct Context<S> {
    client: Client,
    reconciler: Reconciler<S>,
    clock: Arc<dyn Clock>,
    queue: Mutex<WorkQueue>,
    clusters: Arc<KafkaClusters>,
    /// The Topics that are watched.
    topics: OnceLock<Vec<Store<Topic>>>,
    unlisted: UnlistedNamespaces,
    index: TopicIndex,
    stop: CancellationToken,
    settings: ClusterSettings,
    backoff: Backoff<ObjectRef<Topic>>,
    events: EventPublisher,
    metrics: OperatorMetrics,
    last_writes: LastWrites,
    record_writes: Arc<RecordWrites>,
    /// The uids of the Topics that had their finalizer, and from which nobody has removed it on purpose.
    with_finalizer: Mutex<HashSet<String>>,
    wake: UnboundedSender<ObjectRef<Topic>>,
    /// A Topic may have been deleted.
    deleted: Notify,
    stats_writes: Mutex<StatsWrites>,
}

impl<S: Backend> Context<S> {
    fn new(
        storage: Arc<S>,
        shared: Shared,
        settings: &ClusterSettings,
        wake: UnboundedSender<ObjectRef<Topic>>,
        stop: CancellationToken,
    ) -> Self {
        let (client, clock) = (shared.client.clone(), Arc::clone(&shared.clock));
        let instance = Some(settings.identity.clone());
        Self {
            events: EventPublisher::new(client.clone(), instance, settings.metrics.clone()),
            reconciler: Reconciler::new(storage, Arc::clone(&clock)),
            clock,
            queue: Mutex::new(WorkQueue::new(settings.concurrency.into())),
            record_writes: Arc::clone(&shared.record_writes),
            unlisted: shared.watched.unlisted.clone(),
            clusters: settings.clusters.begin(shared),
            topics: OnceLock::new(),
            index: TopicIndex::default(),
            stop,
            backoff: Backoff::new(Duration::from_millis(300), Duration::from_secs(30)),
            metrics: settings.metrics.clone(),
            last_writes: LastWrites::default(),
            with_finalizer: Mutex::default(),
            client,
            settings: settings.clone(),
            wake,
            deleted: Notify::new(),
            stats_writes: Mutex::default(),
        }
    }
}

impl<S> Context<S> {
    /// Whether a Topic is among those that the watch has.
    fn is_cached(&self, owner: &Owner) -> bool {
        self.cached(owner).is_some()
    }

    /// Whether the finalizer went with a replacement of the whole object, or lacks the label that would show one.
    fn needs_finalizer_again(&self, topic: &Topic, uid: &str) -> bool {
        let state = FinalizerState::from_metadata(&topic.metadata, FINALIZER);
        let is_wanted =
            topic.deletion_policy() == DeletionPolicy::Delete && topic.metadata.deletion_timestamp.is_none();
        let mut with_finalizer = self.with_finalizer.lock();
        if !is_wanted || state == FinalizerState::Removed {
            with_finalizer.remove(uid);
        } else if state != FinalizerState::Absent {
            with_finalizer.insert(uid.to_owned());
        }
        state != FinalizerState::Present && with_finalizer.contains(uid) && !topic.is_paused()
    }

    /// Takes the status out of a reconciliation if it differs only in stats, and those of others were just written.
    fn limit_stats(&self, topic: &Topic, reconciliation: &mut Reconciliation) {
        let Some(status) = &reconciliation.status else {
            return;
        };
        let topics = self.stores().iter().map(Store::len).sum();
        let before = topic.status.as_ref();
        if let Some(wait) = self
            .stats_writes
            .lock()
            .delay(before, status, topics, Instant::now())
        {
            reconciliation.status = None;
            if reconciliation.next == Next::Settled {
                reconciliation.next = Next::After(wait);
            }
        }
    }

    fn cached(&self, owner: &Owner) -> Option<Arc<Topic>> {
        let reference = ObjectRef::new(&owner.name).within(&owner.namespace);
        self.watched(&reference)
            .filter(|topic| topic.metadata.uid.as_ref() == Some(&owner.uid))
    }

    fn watched(&self, reference: &ObjectRef<Topic>) -> Option<Arc<Topic>> {
        topic_index::find(reference, self.stores())
    }

    fn stores(&self) -> &[Store<Topic>] {
        self.topics.get().map(Vec::as_slice).unwrap_or_default()
    }
}

/// Reconciles Topics until `stop`.
async fn lead<S: Backend>(
    client: Client,
    check: DefinitionCheck,
    storage: Arc<S>,
    clock: Arc<dyn Clock>,
    settings: ClusterSettings,
    stop: CancellationToken,
) {
    let (wake, woken) = unbounded();
    let (events, cluster_events) = unbounded();
    let shared = Shared {
        events,
        ..settings.shared(&client, clock, WorkerRole::Leader)
    };
    let context = Arc::new(Context::new(storage, shared, &settings, wake, stop));
    let watches = Watches {
        client: &client,
        settings: &settings,
        check: &check,
        unlisted: &context.unlisted,
    };
    let namespaces = settings.watched_namespaces().into_iter();
    let (stores, edits): (Vec<_>, Vec<_>) = namespaces
        .map(|namespace| watch(namespace, &watches, &context))
        .unzip();
    let _first = context.topics.set(stores.clone());
    let listed = async {
        future::join_all(stores.iter().map(Store::wait_until_ready)).await;
        settings.readiness.set_ready(true);
        future::join5(
            listen(&context),
            orphans::release_after_deletions(&context),
            due_deletions::keep_deleting(&context),
            count(&context),
            watches.keep_clusters(&context.clusters, &stores),
        )
        .await;
    };
    let listening = listen_to_clusters(&context, cluster_events);
    let helpers = future::join(listed, listening);
    let reconciliations = scheduler::run(stream::select(stream::select_all(edits), woken), &context);
    tokio::pin!(helpers);
    tokio::pin!(reconciliations);
    future::select(reconciliations, helpers).await;
    context.clusters.stop().await;
}

/// Watches the Topics of one namespace, or of all. The stream fills the store, and names the Topics to reconcile.
fn watch<S: Backend>(
    namespace: Option<String>,
    watches: &Watches<'_>,
    context: &Arc<Context<S>>,
) -> (Store<Topic>, BoxStream<'static, ObjectRef<Topic>>) {
    let (store, writer) = reflector::store();
    let shared = Arc::clone(context);
    let (known, listed) = (store.clone(), store.clone());
    let changes = watches
        .topics(namespace, writer)
        .inspect_ok(move |event| match event {
            watcher::Event::Init => {
                shared.metrics.relists.inc();
                shared.metrics.request("list", true);
            }
            watcher::Event::Delete(_) => wake_blocked(&shared, &known),
            watcher::Event::Apply(topic) => {
                shared.last_writes.watched(topic);
                shared.index.update(event, &known);
            }
            _ => shared.index.update(event, &known),
        })
        .inspect_ok(orphans::on_deletions(Arc::clone(context)))
        .map_ok(move |event| {
            stream::iter(stored_by(event, &listed)).map(|topic| Ok(Arc::unwrap_or_clone(topic)))
        })
        .try_flatten()
        // The status that a reconciliation writes changes none of these.
        .predicate_filter(
            Predicate::combine(
                Predicate::combine(predicates::generation, predicates::annotations),
                Predicate::combine(predicates::finalizers, vanished_groups),
            ),
            PredicateConfig::default(),
        )
        // The watch logs its errors.
        .filter_map(|change| future::ready(change.ok().map(|topic| ObjectRef::from_obj(&topic))));
    (store, changes.boxed())
}

/// The Topics that an event has put into `store`. Those of a list are there only at its end, and a reconciliation before that
/// would find the version from before.
fn stored_by(event: watcher::Event<Topic>, store: &Store<Topic>) -> Vec<Arc<Topic>> {
    match event {
        watcher::Event::Apply(topic) => vec![Arc::new(topic)],
        watcher::Event::InitDone => store.state(),
        watcher::Event::Init | watcher::Event::InitApply(_) | watcher::Event::Delete(_) => Vec::new(),
    }
}

/// `TrimActive` names them, and the poll of their cluster writes them.
fn vanished_groups(topic: &Topic) -> Option<u64> {
    let remembered = topic
        .status
        .as_ref()
        .and_then(|status| status.remembered.as_ref());
    let groups = remembered
        .map(|remembered| remembered.vanished_groups())
        .unwrap_or_default();
    Some(BuildHasherDefault::<DefaultHasher>::default().hash_one(groups))
}

/// Reconciles a Topic with the storage that has its topic. Returns `None` if the Topic is gone or has been edited
/// meanwhile, or if the operator stops.
async fn reconcile<S: Backend>(reference: &ObjectRef<Topic>, context: &Context<S>) -> Option<Requeue> {
    let topic = context.watched(reference)?;
    let (backend, us) = (context.clusters.backend_of(&topic), owner(&*topic));
    let latest = || {
        let watched = || {
            context
                .cached(&us)
                .filter(|now| now.metadata.generation == topic.metadata.generation)
        };
        context
            .last_writes
            .latest(|| watched().map(Arc::unwrap_or_clone))
            .map(Box::new)
    };
    Some(match &backend {
        TopicBackend::Cluster(cluster) => {
            let _shared = context
                .stop
                .run_until_cancelled(cluster.reconciling.read())
                .await?;
            Box::pin(reconcile_on(cluster, latest()?, context)).await
        }
        TopicBackend::Unavailable(blocked) => {
            Box::pin(reconcile_unavailable(blocked.clone(), latest()?, context)).await
        }
        TopicBackend::Engine => Box::pin(reconcile_now(latest()?, context, &context.reconciler)).await,
        // The Topic is woken when its backend is known.
        TopicBackend::Unknown => Requeue::after(Duration::from_secs(5)),
    })
}

async fn reconcile_on<S: Backend>(
    cluster: &ConnectedCluster,
    mut latest: Box<LatestTopic>,
    context: &Context<S>,
) -> Requeue {
    if let Cow::Owned(with_defaults) = cluster.with_defaults(&latest.topic) {
        latest.topic = with_defaults;
    }
    let claim = context
        .clusters
        .claim(cluster, &latest.topic, |other| context.is_cached(other));
    match claim.await {
        Claim::Free => {}
        Claim::Taken(former_owners) => {
            for Owner { namespace, name, .. } in former_owners {
                let _ended = context
                    .wake
                    .unbounded_send(ObjectRef::new(&name).within(&namespace));
            }
        }
        // It owns nothing, so it goes and deletes nothing.
        Claim::Refused(refused)
            if refused.reason == Reason::Conflict && latest.topic.metadata.deletion_timestamp.is_some() => {}
        Claim::Refused(refused) => return Box::pin(reconcile_unavailable(refused, latest, context)).await,
        Claim::Undecided => return Requeue::after(Duration::from_secs(1)),
    }
    reconcile_now(latest, context, &cluster.reconciler).await
}

async fn reconcile_unavailable<S: Backend>(
    blocked: NotApplied,
    latest: Box<LatestTopic>,
    context: &Context<S>,
) -> Requeue {
    let reconciler = Reconciler::new(Arc::new(NoStorage(blocked)), Arc::clone(&context.clock));
    reconcile_now(latest, context, &reconciler).await
}

async fn reconcile_now<S: Backend, T: Backend>(
    mut latest: Box<LatestTopic>,
    context: &Context<S>,
    reconciler: &Reconciler<T>,
) -> Requeue {
    let began = Instant::now();
    let running = RunningReconciliation::begin(&context.metrics);
    let reference = ObjectRef::from_obj(&latest.topic);
    let (result, requeue) = match reconcile_topic(&mut latest, context, reconciler).await {
        Ok(Reconciliation {
            result,
            next,
            awaits_result,
            ..
        }) => {
            let wait = match next {
                Next::Settled => spread(context.settings.resync),
                Next::After(wait) if wait > context.settings.resync => spread(context.settings.resync),
                Next::After(wait) => wait,
                Next::Retry => context.backoff.failed(&reference),
            };
            if next != Next::Retry {
                context.backoff.succeeded(&reference);
            }
            (
                result,
                Requeue {
                    awaits_result,
                    ..Requeue::after(wait)
                },
            )
        }
        Err(error) => {
            tracing::warn!(topic = %reference, error = api_error::describe(&error), "reconciliation failed; retrying");
            ("error", Requeue::after(context.backoff.failed(&reference)))
        }
    };
    running.end(result, began.elapsed());
    requeue
}

/// Reconciles a Topic, and writes the result to the API server: the finalizer, then the status, then the events.
async fn reconcile_topic<S: Backend, T: Backend>(
    latest: &mut LatestTopic,
    context: &Context<S>,
    reconciler: &Reconciler<T>,
) -> Result<Reconciliation, kube::Error> {
    let us = owner(&latest.topic);
    let stats_after = latest
        .written_at
        .map_or(Duration::ZERO, |at| STATS_INTERVAL.saturating_sub(at.elapsed()));
    fail_point("reconcile::began");
    let mut reconciliation = reconciler
        .reconcile(&latest.topic, &us, context, stats_after)
        .await;
    let api = Api::namespaced(context.client.clone(), &us.namespace);
    let again = context
        .needs_finalizer_again(&latest.topic, &us.uid)
        .then_some(Finalizer::Add);
    if let Some(finalizer) = reconciliation.finalizer.or(again) {
        let topic = &mut latest.topic;
        let changed = finalizers::write(&api, topic, FINALIZER, finalizer, &context.metrics).await?;
        fail_point("reconcile::finalizer-changed");
        let leaves = finalizer == Finalizer::Remove && topic.metadata.deletion_timestamp.is_some();
        let Some(changed) = changed.filter(|_| !leaves) else {
            publish(context, topic, &reconciliation.events).await;
            reconciliation.next = Next::Settled;
            return Ok(reconciliation);
        };
        topic.metadata.finalizers = changed.finalizers;
        topic.metadata.labels = changed.labels;
        topic.metadata.resource_version = changed.resource_version;
        context.last_writes.remember(latest);
        if finalizer == Finalizer::Add {
            context.with_finalizer.lock().insert(us.uid.clone());
        }
        if reconciliation.finalizer == Some(Finalizer::Add) {
            // The watch may be late: continue with the answer of the API server.
            reconciliation = reconciler
                .reconcile(&latest.topic, &us, context, stats_after)
                .await;
        }
    }
    context.limit_stats(&latest.topic, &mut reconciliation);
    if let Some(status) = reconciliation.status.take() {
        write_status(&api, latest, status, context).await?;
    }
    // The watch may have been faster than the answer.
    if let Some(watched) = context.cached(&us) {
        context.last_writes.watched(&watched);
    }
    publish(context, &latest.topic, &reconciliation.events).await;
    Ok(reconciliation)
}

async fn write_status<S: Backend>(
    api: &Api<Bounded<Topic>>,
    latest: &mut LatestTopic,
    status: TopicStatus,
    context: &Context<S>,
) -> Result<(), kube::Error> {
    let reported = status.reported();
    context.record_writes.catch_up(&mut latest.topic.metadata);
    if let Some(version) = writes::topic_status(api, &latest.topic, &reported, &context.metrics).await? {
        latest.written_at = Some(Instant::now());
        latest.topic.metadata.resource_version = Some(version);
        latest.topic.status = Some(status);
        context.last_writes.remember(latest);
    }
    fail_point("reconcile::status-written");
    Ok(())
}

async fn publish<S: Backend>(context: &Context<S>, topic: &Topic, events: &[TopicEvent]) {
    for event in events {
        context.events.publish(topic, event).await;
        fail_point("reconcile::event-published");
    }
}

/// Counts Topics by state and drops what is kept of deleted ones: a watch that was interrupted may have
/// missed their deletion.
async fn count<S: Backend>(context: &Context<S>) {
    loop {
        count_once(context);
        tokio::select! {
            () = context.stop.cancelled() => return,
            () = tokio::time::sleep(Duration::from_secs(15)) => {}
        }
    }
}

fn count_once<S>(context: &Context<S>) {
    let stores = context.stores();
    let topics: Vec<Arc<Topic>> = stores.iter().flat_map(Store::state).collect();
    context.metrics.topics(topics.iter().map(AsRef::as_ref));
    let uids: HashSet<&str> = topics
        .iter()
        .filter_map(|topic| topic.metadata.uid.as_deref())
        .collect();
    context.record_writes.retain(|uid| uids.contains(uid));
    context.last_writes.retain(|uid| uids.contains(uid));
    context
        .with_finalizer
        .lock()
        .retain(|uid| uids.contains(uid.as_str()));
    context
        .backoff
        .keep(|reference| topic_index::find(reference, stores).is_some());
    context.index.prune(stores);
    context.events.forget_old();
    context.clusters.forget_missing(|owner| context.is_cached(owner));
}
