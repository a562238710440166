//! A Tidemark that keeps running: the real manager and the real reconciler, around a store and resources in memory.
use std::future::ready;
use std::sync::Arc;
use std::time::Duration;

use futures::future::join_all;
use futures::{FutureExt as _, StreamExt as _};
use tidemark_core::contract::{OwnedTopic, Owner};
use tidemark_core::storage::Storage as _;
use tidemark_kafka::Leadership;
use tidemark_kafka::exporter::metrics::ClusterMetrics;
use tidemark_kafka::manage::ClusterStorage;
use tidemark_kafka::register::{RegisterUse, RegisterWriter};
use tidemark_kafka::{POLL_INTERVAL, until_next_poll};
use tidemark_kafka::{StoredTopic, TopicRecords};
use tidemark_operator::reconcile::due_deletions::{DUE_DELETIONS_INTERVAL, DeletionBlocker, request_due};
use tidemark_operator::reconcile::{Existence, Finalizer, Next, Owners, Reconciler, Removal};
use tidemark_resource::reader_rules::TopicDefaults;
use tidemark_resource::topic::FINALIZER;
use tokio::sync::{Notify, mpsc};
use tokio::time::{Instant, sleep, sleep_until};
use tokio_util::sync::CancellationToken;
use tokio_util::task::AbortOnDropHandle;

use crate::LEASE;
use crate::answers::CLUSTER_ID;
use crate::client::SimulatedClient;
use crate::cluster::{TOPICS, topic_named};
use crate::ledger::{Breach, CompletePoll};
use crate::process::{Host, Poll};
use crate::spec::{Rule, Spec};
use crate::world::{Shared, World};

pub type SimulatedStorage = ClusterStorage<SimulatedClient>;

/// By topic, what has its Topic reconciled.
type Wakers = [Notify; TOPICS.len()];

/// It is killed, at whatever await it stands, when this is dropped.
pub struct Manager {
    pub storage: Arc<SimulatedStorage>,
    pub metrics: Arc<ClusterMetrics>,
    host: Host,
    wakers: Arc<Wakers>,
    pauses: mpsc::UnboundedSender<Instant>,
    task: AbortOnDropHandle<()>,
}

impl Manager {
    pub(crate) fn start(world: &Shared) -> Self {
        let host = Host::new(world, false);
        let topics = TopicRecords::new(Box::new(host.clone()), Some(CLUSTER_ID.to_owned()));
        let manages = {
            let mut world = world.lock();
            world.leader = host.number;
            world.cluster.unsettle(0);
            let now_ms = world.now_ms();
            world.ledgers.iter_mut().for_each(|ledger| ledger.restart(now_ms));
            for (name, stored) in TOPICS.iter().zip(&world.stored) {
                // Only what is written outlasts a process.
                let written = stored
                    .as_ref()
                    .map(|stored| serde_json::to_string(stored).unwrap());
                written.inspect(|json| {
                    topics.restore(name, serde_json::from_str::<StoredTopic>(json).unwrap().into())
                });
            }
            !world.observes_only
        };
        let (metrics, leadership) = (
            ClusterMetrics::new(CLUSTER_ID, Arc::default()),
            Leadership::default(),
        );
        let storage = ClusterStorage::new(host.client(), topics, Arc::new(host.clone()))
            .with_metrics(Arc::clone(&metrics))
            .with_event_listener(Arc::new(host.clone()))
            .with_register(RegisterUse::Manager(RegisterWriter {
                id: "operator".to_owned(),
                name: "KafkaCluster tidemark/simulated".to_owned(),
                directory: None,
            }))
            .with_leadership(leadership.clone());
        let storage = Arc::new(storage);
        storage.set_manages(manages);
        let (wakers, (pauses, mut paused)) = (Arc::<Wakers>::default(), mpsc::unbounded_channel());
        let mut work = host
            .clone()
            .live(Arc::clone(&storage), Arc::clone(&wakers))
            .boxed();
        let renewing = host.clone();
        let mut life = std::future::poll_fn(move |context| {
            renewing.renew(&leadership);
            work.poll_unpin(context)
        });
        let task = tokio::spawn(async move {
            loop {
                tokio::select! {
                    biased;
                    Some(until) = paused.recv() => sleep_until(until).await,
                    () = &mut life => return,
                }
            }
        });
        Self {
            storage,
            metrics,
            host,
            wakers,
            pauses,
            task: AbortOnDropHandle::new(task),
        }
    }

    /// Its watch reports an edit of a resource.
    pub(crate) fn notice_edit(&self, topic: usize) {
        self.wakers[topic].notify_one();
    }

    /// It stands still, as under SIGSTOP.
    pub fn freeze(&self, time: Duration) {
        self.host.world.lock().cluster.unsettle(time.as_millis() as i64);
        let _has_panicked = self.pauses.send(Instant::now() + time);
    }
}

impl Drop for Manager {
    fn drop(&mut self) {
        self.host.end();
        if self.task.is_finished() {
            let panicked = Breach::Panicked.because("the manager has ended");
            self.host.world.lock().violation.get_or_insert(panicked);
        }
    }
}

impl Host {
    async fn live(self, storage: Arc<SimulatedStorage>, wakers: Arc<Wakers>) {
        let _unreachable = storage.first_poll().await;
        let reconciler = Reconciler::new(Arc::clone(&storage), Arc::new(self.clone()));
        let reconciling = (0..)
            .zip(&*wakers)
            .map(|(topic, waker)| self.keep_reconciling(&reconciler, topic, waker));
        let never = CancellationToken::new();
        // Each is polled only when it is woken.
        let jobs = futures::stream::FuturesUnordered::from_iter([
            keep_watching(&storage, &wakers).boxed(),
            storage.run_lowerings(CancellationToken::new()).boxed(),
            storage.publish(&never).boxed(),
            self.keep_polling(&storage).boxed(),
            join_all(reconciling).map(drop).boxed(),
            self.keep_deleting(&storage).boxed(),
        ]);
        jobs.collect().await
    }

    /// A process renews its lease whenever it runs, until another one has taken it.
    fn renew(&self, leadership: &Leadership) {
        let world = self.world.lock();
        if !world.has_election {
            leadership.hold_until(Some(Instant::now() + Duration::from_secs(1 << 30)));
        } else if world.leader == self.number {
            leadership.hold_until(Some(Instant::now() + LEASE * 2 / 3));
        }
    }

    async fn keep_polling(&self, storage: &SimulatedStorage) {
        let names = TOPICS.map(Arc::<str>::from);
        let mut began = Instant::now();
        loop {
            until_next_poll(began, POLL_INTERVAL).await;
            began = Instant::now();
            let before = self.world.lock().begin_poll(self.number);
            let polled = storage.poll().await;
            let mut world = self.world.lock();
            for (topic, before) in before.into_iter().enumerate() {
                let claims_all = polled.as_ref().is_ok_and(|state| {
                    let partitions = world.cluster.partition_count(topic).max(1);
                    state.groups.incomplete.is_empty() && state.logs_of(&names[topic]).len() == partitions
                });
                before.inspect(|before| world.end_poll(self.number, topic, *before, claims_all));
            }
        }
    }

    async fn keep_deleting(&self, storage: &SimulatedStorage) {
        loop {
            sleep(DUE_DELETIONS_INTERVAL).await;
            let check_undeclared = |due: OwnedTopic| {
                let (topic, world) = (topic_named(&due.topic).unwrap(), &mut *self.world.lock());
                if world.resources[topic].is_some() {
                    return ready(Err(DeletionBlocker::Unknown("a Topic may declare it".to_owned())));
                }
                world.ledgers[topic].rules_of_deletion = Some(Spec::days(0).under(world.rule, topic));
                let rules = Vec::from_iter(world.rule.map(Rule::written));
                ready(Ok(TopicDefaults::for_topic(&rules, None, &due.topic)
                    .policy()
                    .unwrap()))
            };
            request_due(storage, check_undeclared).await;
        }
    }

    async fn keep_reconciling(
        &self,
        reconciler: &Reconciler<SimulatedStorage>,
        topic: usize,
        waker: &Notify,
    ) {
        loop {
            waker.notified().now_or_never();
            let pause = match self.reconcile(reconciler, topic).await {
                Next::Settled => Duration::from_secs(600),
                Next::After(pause) => pause,
                Next::Retry => Duration::from_secs(5),
            };
            let _is_due = tokio::time::timeout(pause, waker.notified()).await;
            sleep(Duration::from_millis(50)).await;
        }
    }

    async fn reconcile(&self, reconciler: &Reconciler<SimulatedStorage>, topic: usize) -> Next {
        let manifest = {
            let world = &mut *self.world.lock();
            let Some(resource) = &world.resources[topic] else {
                return Next::Settled;
            };
            let (terms, now_ms) = (
                resource.spec.map(|spec| spec.under(world.rule, topic)),
                world.now_ms(),
            );
            world.processes[self.number].topics[topic].read(terms, now_ms);
            let (ledger, stored) = (&mut world.ledgers[topic], world.stored[topic].as_ref());
            ledger.rules_of_deletion = None;
            terms.inspect(|terms| ledger.declare(*terms));
            // Until its delay begins, a deletion goes by the rules as they are.
            if resource.topic.metadata.deletion_timestamp.is_some()
                && stored.is_some_and(|stored| stored.owner.is_some())
                && let Some((terms, _)) = ledger.deletions.last_mut()
            {
                *terms = resource.last_valid.under(world.rule, topic);
            }
            match world.rule {
                Some(rule) => TopicDefaults::for_topic(&[rule.written()], None, TOPICS[topic])
                    .under(resource.topic.clone()),
                None => resource.topic.clone(),
            }
        };
        let us = Owner {
            uid: manifest.metadata.uid.clone().unwrap(),
            namespace: "shop".to_owned(),
            name: manifest.metadata.name.clone().unwrap(),
        };
        let done = reconciler.reconcile(&manifest, &us, self, Duration::ZERO).await;
        let (leads, resource) = (self.leads(), &mut self.world.lock().resources[topic]);
        if let Some(present) = resource
            .as_mut()
            .filter(|_| leads)
            .map(|present| &mut present.topic)
        {
            present.status = done.status.or(present.status.take());
            match done.finalizer {
                Some(Finalizer::Add) => present.metadata.finalizers = Some(vec![FINALIZER.to_owned()]),
                Some(Finalizer::Remove) if manifest.metadata.deletion_timestamp.is_some() => *resource = None,
                Some(Finalizer::Remove) if present.metadata.deletion_timestamp.is_none() => {
                    present.metadata.finalizers = None
                }
                // A Topic that was deleted meanwhile is reconciled again.
                Some(Finalizer::Remove) | None => {}
            }
        }
        done.next
    }
}

/// Has a Topic reconciled for each of its events, and all of them for an event of the cluster.
async fn keep_watching(storage: &SimulatedStorage, wakers: &Wakers) {
    let mut events = storage.watch().await.unwrap();
    while let Some(event) = events.next().await {
        match event.ok().and_then(|event| topic_named(&event.topic)) {
            Some(topic) => wakers[topic].notify_one(),
            None => wakers.iter().for_each(Notify::notify_one),
        }
    }
}

/// What is stored of a topic that has an owner, as far as a poll goes by it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Guarded {
    trims: bool,
    min_age_ms: Option<i64>,
    /// The number of alterations of the topic so far.
    alterations: usize,
}

impl World {
    fn guarded(&self, topic: usize) -> Option<Guarded> {
        let is_owned = |stored: &&StoredTopic| stored.owner.is_some();
        let stored = self.stored[topic].as_ref().filter(is_owned)?;
        Some(Guarded {
            trims: stored.trim.is_some(),
            min_age_ms: stored.readers.min_age_ms,
            alterations: self.ledgers[topic].alterations(),
        })
    }

    fn begin_poll(&mut self, process: usize) -> [Option<Guarded>; TOPICS.len()] {
        let poll = Poll {
            began_ms: self.now_ms(),
            ended_ms: Default::default(),
        };
        self.processes[process].polls.push(poll);
        std::array::from_fn(|topic| self.guarded(topic))
    }

    /// A poll is complete if it has met no fault. Tidemark's own word can only add to those.
    fn end_poll(&mut self, process: usize, topic: usize, before: Guarded, claims_all: bool) {
        let (began_ms, now_ms) = (self.processes[process].polled_ms(), self.now_ms());
        let (Some(after), Some(limits)) = (self.guarded(topic), self.cluster.image.limits(topic)) else {
            return;
        };
        // What was stored a moment ago is not in the memory of the process yet.
        let is_calm = self.cluster.is_calm_since(began_ms - 5);
        if process != self.leader || !(is_calm || claims_all) {
            return;
        }
        if !claims_all {
            self.check(
                topic,
                Err(Breach::NeedlessDoubt.because("nothing was wrong during the poll")),
            );
        }
        self.ledgers[topic].watch_arrivals(process, began_ms, now_ms);
        if !self.ledgers[topic].counts_same_groups_since(began_ms - 5) {
            return;
        }
        // A change that waits for a troubled broker keeps its topic locked, also against the storing of a report.
        let awaits_brokers = !is_calm
            && self.stored[topic]
                .as_ref()
                .is_some_and(|stored| stored.note.is_some());
        let facts = &mut self.processes[process];
        facts.polls.last_mut().unwrap().ended_ms[topic] = Some(now_ms);
        let is_uncut =
            |min_age_ms: &i64| limits.retention_ms >= *min_age_ms && limits.retention_bytes >= 1 << 20;
        let min_age_ms = after
            .min_age_ms
            .filter(|_| is_calm && before == after && facts.ahead_ms == 0 && facts.clock_set_ms < began_ms);
        let poll = CompletePoll {
            began_ms,
            ended_ms: now_ms,
            trims: before.trims && after.trims,
            can_store: facts.waiting_until_ms < began_ms && !awaits_brokers,
        };
        let polled = self.ledgers[topic].polled(
            process,
            poll,
            &self.cluster.logs[topic],
            min_age_ms.filter(is_uncut),
        );
        self.check(topic, polled);
    }
}

impl Owners for Host {
    async fn exists(&self, _: &Owner) -> Existence {
        Existence::Gone
    }

    async fn removal(&self, _: &Owner) -> Removal {
        Removal::Requested
    }
}
