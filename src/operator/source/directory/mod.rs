//! Topics from a directory of manifests, watched.
//!
//! A missing file may be half of an edit, of a checkout or of a mount: `presence` decides which declaration
//! of a Topic counts and when an absence is a deletion. A removed Topic gets a deletion mark, as an API
//! server sets one, and `deletionPolicy` applies. A manifest that is missing when the process starts gets no
//! mark: nothing is deleted for it, and `undeclared` pauses it. A topic that another Topic declares is
//! handed over to that one.
mod contest;
pub(super) mod declared;
mod delayed;
mod due_deletions;
pub mod file_contents;
mod intake;
pub(super) mod presence;
mod queue;
mod reading;
mod reports;
mod rules;
pub mod scan;
mod scheduled;
pub(super) mod settings;
pub mod status_files;
mod undeclared;
mod watch;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use futures::StreamExt as _;
use futures::stream::BoxStream;
use kube::ResourceExt as _;
use parking_lot::Mutex;
use tidemark_core::contract::{EngineEvent, EventKind};
use tidemark_core::storage::{Backend, StorageError};
use tidemark_core::telemetry::clock::Clock;
use tidemark_resource::conditions::STORAGE_HEALTHY;
use tidemark_resource::overdue_deletion::OverdueDeletion;
use tidemark_resource::target::Target;
use tidemark_resource::topic::{FINALIZER, Topic};
use tokio::sync::mpsc;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use self::declared::{DeclaredTopics, owner};
use self::presence::Presence;
use self::queue::ReconcileQueue;
use self::reading::DirectoryReader;
use self::reports::FileReports;
use self::rules::RulesInForce;
use self::scan::Key;
use self::scheduled::ScheduledTopic;
pub use self::settings::DirectorySettings;
use self::status_files::{MANIFEST_ANNOTATION, StatusFiles};
use self::undeclared::UndeclaredTopics;
use super::{RESTARTS_WITHIN, SourceReport};
use crate::backoff::{Backoff, spread};
use crate::events;
use crate::metrics::RunningReconciliation;
use crate::reconcile::{Finalizer, Next, Reconciler, Reconciliation};

/// Topics of a Kafka cluster that are reconciled side by side: each waits for brokers most of the time.
const MAX_CONCURRENT_ON_KAFKA: usize = 200;
/// How often the directory is read while a removed manifest may come back. Only a reading confirms the removal.
const SCANS_PER_GRACE: u32 = 6;
/// How long reconciliations follow each other before edits and events are taken.
const SLICE: Duration = Duration::from_millis(50);
/// The pause between two counts of the Topics for the metrics, for each Topic: counting visits them all.
const COUNT_INTERVAL_PER_TOPIC: Duration = Duration::from_micros(100);

/// Receives all reports.
pub type Reporter = Arc<dyn Fn(SourceReport) + Send + Sync>;

/// Keeps the Topics of a directory.
pub struct DirectorySource<S> {
    settings: DirectorySettings,
    rules: RulesInForce,
    reconciler: Reconciler<S>,
    clock: Arc<dyn Clock>,
    records: StatusFiles,
    report: Reporter,
    topics: BTreeMap<Key, ScheduledTopic>,
    queue: ReconcileQueue,
    /// The Topics by the names of their topics, as of the last reading.
    by_topic_name: BTreeMap<String, Vec<Key>>,
    in_conflict: BTreeSet<Key>,
    reader: Arc<Mutex<DirectoryReader>>,
    file_reports: FileReports,
    /// When the metrics count the Topics again, if any has been reconciled since they did.
    count_at: Option<Instant>,
    named: BTreeSet<Key>,
    undeclared: UndeclaredTopics,
    /// The files of the Topics of earlier runs, until the first reading.
    recorded_files: Vec<(String, Key)>,
    /// By the names of their topics, the Topics whose records go when another one takes the topic over.
    former_owners: BTreeMap<String, Key>,
    /// Whether all of the directory could be read; `None` before the first time.
    listed: Option<bool>,
    backoff: Backoff<Key>,
    reachable: Option<bool>,
    /// When the deletions that were due are requested again.
    deletions_at: Option<Instant>,
    /// The deletions that had to wait; `None` before the first request, when the list in the data directory
    /// is of another run.
    overdue: Option<Vec<OverdueDeletion>>,
    delayed: delayed::DelayedTopics,
}

impl<S> std::fmt::Debug for DirectorySource<S> {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter
            .debug_struct("DirectorySource")
            .field("settings", &self.settings)
            .finish_non_exhaustive()
    }
}

fn shown(key: &Key) -> String {
    format!("{}/{}", key.0, key.1)
}

impl<S: Backend> DirectorySource<S> {
    /// The rules in force, which follow their file.
    pub fn rules(&self) -> tokio::sync::watch::Receiver<tidemark_core::contract::FollowedRules> {
        self.rules.subscribe()
    }

    /// A source over `storage`.
    pub fn new(
        settings: DirectorySettings,
        storage: Arc<S>,
        clock: Arc<dyn Clock>,
        report: Reporter,
    ) -> Self {
        let reader = DirectoryReader::new(
            settings.manifests.clone(),
            settings.namespace.clone(),
            settings.target(),
        )
        .with_rules(settings.rules_file.clone());
        Self {
            rules: RulesInForce::new(&settings.rules, settings.safety_margin),
            records: StatusFiles::new(settings.records.clone()),
            reconciler: Reconciler::new(storage, Arc::clone(&clock)),
            settings,
            clock,
            report,
            topics: BTreeMap::new(),
            queue: ReconcileQueue::default(),
            by_topic_name: BTreeMap::new(),
            in_conflict: BTreeSet::new(),
            reader: Arc::new(Mutex::new(reader)),
            file_reports: FileReports::default(),
            count_at: None,
            named: BTreeSet::new(),
            undeclared: UndeclaredTopics::default(),
            recorded_files: Vec::new(),
            former_owners: BTreeMap::new(),
            listed: None,
            backoff: Backoff::new(Duration::from_millis(200), Duration::from_secs(15)),
            reachable: None,
            deletions_at: None,
            overdue: None,
            delayed: delayed::DelayedTopics::default(),
        }
    }

    /// Runs until `stop`; a running reconciliation is finished.
    pub async fn run(mut self, stop: CancellationToken) {
        self.settings.metrics.leader.set(1);
        for (key, topic) in self.records.load() {
            // Without its manifest a record waits for nothing but the end of a deletion that has begun.
            if topic.metadata.deletion_timestamp.is_some() {
                self.queue.edited(&key);
                self.topics.insert(key, ScheduledTopic::new(topic));
                continue;
            }
            if let Some(file) = topic.annotations().get(MANIFEST_ANNOTATION) {
                self.recorded_files.push((file.clone(), key.clone()));
            }
            if let Some(name) = topic.status.as_ref().and_then(|status| status.topic_name.clone()) {
                self.former_owners.insert(name, key.clone());
            }
            self.undeclared.note(key, topic);
        }
        self.index();
        let (changed, mut changes) = mpsc::channel(1);
        if let Some(file) = &self.settings.rules_file {
            rules::watch(file.clone(), changed.clone());
        }
        let watcher = watch::changes(&self.settings.manifests, changed);
        let scan_every = if watcher.is_some() {
            Duration::from_secs(30)
        } else {
            Duration::from_secs(1)
        };
        let mut events: Option<BoxStream<'static, Result<EngineEvent, StorageError>>> = None;
        let mut listen_at = Instant::now();
        let mut scanning = Some(watch::read(&self.reader));
        let mut scan_at = Instant::now() + scan_every;
        let mut settled_by = None;
        loop {
            if events.is_none() && Instant::now() >= listen_at {
                events = self.reconciler.storage().watch_unreported().await.ok();
                listen_at = Instant::now() + Duration::from_secs(2);
                if events.is_some() {
                    self.wake_all();
                }
            }
            let next = [
                self.queue.next_due(Instant::now()),
                self.count_at,
                self.undeclared.due,
                scanning.is_none().then_some(scan_at),
                events.is_none().then_some(listen_at),
            ];
            let until = next.into_iter().flatten().min().unwrap_or(listen_at + scan_every);
            tokio::select! {
                biased;
                () = stop.cancelled() => return,
                scan = watch::finished(&mut scanning) => {
                    scanning = None;
                    if let Ok(reading) = &scan {
                        self.take_rules(reading);
                        self.delete_due(reading).await;
                    }
                    scan_at = self.rules.next_end().filter(|at| *at > Instant::now()).map_or(scan_at, |at| at.min(scan_at));
                    scan_at = self.deletions_at.filter(|at| *at > Instant::now()).map_or(scan_at, |at| at.min(scan_at));
                    let storage = self.reconciler.storage().as_ref();
                    let uncreated = contest::uncreated(storage, self.first_seen(&scan)).await;
                    self.take_scan(scan, &uncreated);
                    self.undeclared.forget(|key| self.topics.contains_key(key));
                    scan_at = scan_at.min(Instant::now() + if self.grace_runs() { self.settings.removal_after / SCANS_PER_GRACE } else { scan_every });
                }
                Some(()) = changes.recv() => {
                    // A directory that is never quiet is read all the same.
                    let now = Instant::now();
                    let latest = *settled_by.get_or_insert(now + self.settings.quiet * 10);
                    scan_at = latest.min(now + self.settings.quiet);
                }
                // Before the first reading, the events of the engine's start would find no Topic.
                event = next_event(&mut events), if self.listed.is_some() => match event {
                    Some(Ok(event)) => self.handle(&event),
                    Some(Err(_)) | None => {
                        events = None;
                        self.wake_by(Instant::now() + RESTARTS_WITHIN);
                    }
                },
                () = tokio::time::sleep_until(until) => {
                    if scanning.is_none() && Instant::now() >= scan_at {
                        scanning = Some(watch::read(&self.reader));
                        settled_by = None;
                        scan_at = Instant::now() + scan_every;
                    }
                    self.pause_undeclared().await;
                    self.run_due(&stop).await;
                }
            }
        }
    }

    async fn pause_undeclared(&mut self) {
        let (storage, now_ms) = (self.reconciler.storage().as_ref(), self.clock.wall_ms());
        for (key, topic) in self.undeclared.pause_if_due(storage, now_ms).await {
            keep(&self.records, &[(&key, &topic)]);
            (self.report)(SourceReport::TopicEvent {
                topic: shown(&key),
                topic_name: Some(topic.topic_name().to_owned()),
                event: undeclared::event(),
            });
        }
    }

    fn grace_runs(&self) -> bool {
        self.topics.values().any(|entry| {
            let away = entry.presence.as_ref().is_some_and(Presence::is_counting);
            away && entry.topic.metadata.deletion_timestamp.is_none()
        })
    }

    fn wake_all(&mut self) {
        self.wake_by(Instant::now());
    }

    fn wake_by(&mut self, at: Instant) {
        self.topics.keys().for_each(|key| self.queue.due_by(key, at));
    }

    fn handle(&mut self, event: &EngineEvent) {
        self.settings.metrics.engine_events.inc();
        let now = Instant::now();
        if event.topic.is_empty() {
            self.wake_by(now);
        }
        if matches!(event.kind, EventKind::TopicDeleted | EventKind::TopicChanged) {
            // Each enters again with its next reconciliation.
            std::mem::take(&mut self.in_conflict)
                .iter()
                .for_each(|key| self.queue.due_by(key, now));
        }
        let named = self.by_topic_name.get(event.topic.as_str()).into_iter().flatten();
        let mut keys = Vec::from_iter(named.filter(|key| self.topics.contains_key(*key)).cloned());
        keys.iter().for_each(|key| self.queue.due_by(key, now));
        let Some(reported) = events::of_engine(event) else {
            return;
        };
        // A terminal shows a warning about an owned topic only from here, so also while its manifest is invalid.
        if let Some(owner) = event
            .owner
            .as_ref()
            .filter(|_| keys.is_empty() && reported.warning)
        {
            keys.push((owner.namespace.clone(), owner.name.clone()));
        }
        for key in &keys {
            (self.report)(SourceReport::TopicEvent {
                topic: shown(key),
                topic_name: Some(event.topic.clone()),
                event: reported.clone(),
            });
        }
    }

    fn index(&mut self) {
        self.by_topic_name.clear();
        for (key, entry) in &self.topics {
            let name = entry.topic.topic_name().to_owned();
            self.by_topic_name.entry(name).or_default().push(key.clone());
        }
    }

    /// Reconciles what is due, for one slice of time.
    async fn run_due(&mut self, stop: &CancellationToken) {
        let began = Instant::now();
        while began.elapsed() < SLICE && !stop.is_cancelled() {
            let batch = self.next_batch();
            if batch.is_empty() {
                break;
            }
            let reconciliations =
                futures::future::join_all(batch.iter().map(|key| self.reconcile(key))).await;
            let mut changed = Vec::new();
            let mut owners = Vec::new();
            for (key, reconciliation) in batch.iter().zip(reconciliations) {
                let Some(reconciliation) = reconciliation else {
                    continue;
                };
                if reconciliation.status.is_some() || reconciliation.finalizer.is_some() {
                    changed.push(key);
                }
                if matches!(reconciliation.result, "applied" | "refused" | "settled") {
                    owners.push(key);
                }
                self.conclude(key, reconciliation);
            }
            let changed = changed
                .into_iter()
                .filter_map(|key| Some((key, &self.topics.get(key)?.topic)));
            keep(&self.records, &changed.collect::<Vec<_>>());
            owners.into_iter().for_each(|key| self.forget_former_owner(key));
            let topics = u32::try_from(self.topics.len()).unwrap_or(u32::MAX);
            self.count_at
                .get_or_insert(began + COUNT_INTERVAL_PER_TOPIC * topics);
        }
        if self.count_at.take_if(|at| *at <= Instant::now()).is_some() {
            self.settings
                .metrics
                .topics(self.topics.values().map(|entry| &entry.topic));
        }
    }

    /// The next Topics that are due, never two that may claim one topic.
    fn next_batch(&mut self) -> Vec<Key> {
        let max = match self.settings.target() {
            Target::Engine => 1,
            Target::Kafka => MAX_CONCURRENT_ON_KAFKA,
        };
        let (now, mut claimed) = (Instant::now(), BTreeSet::new());
        let mut is_free = |key: &Key| {
            let entry = self.topics.get(key);
            entry.is_none_or(|entry| claimed.insert(entry.topic.topic_name().replace('.', "_")))
        };
        std::iter::from_fn(|| self.queue.pop_if(now, &mut is_free))
            .take(max)
            .collect()
    }

    /// `None` for a Topic that is gone, and before the first reading, which may find its manifest again.
    async fn reconcile(&self, key: &Key) -> Option<Reconciliation> {
        let listed = self.listed?;
        let entry = self.topics.get(key)?;
        let stats_after = entry.status_written_at.map_or(Duration::ZERO, |at| {
            self.settings.stats_interval.saturating_sub(at.elapsed())
        });
        let us = owner(key);
        let owners = DeclaredTopics {
            named: &self.named,
            kept: &self.topics,
            listed,
            doubt: self.rules.doubt(),
        };
        let (began, running) = (
            Instant::now(),
            RunningReconciliation::begin(&self.settings.metrics),
        );
        let reconciliation = self
            .reconciler
            .reconcile(&entry.topic, &us, &owners, stats_after)
            .await;
        running.end(reconciliation.result, began.elapsed());
        Some(reconciliation)
    }

    fn conclude(&mut self, key: &Key, reconciliation: Reconciliation) {
        let Some(entry) = self.topics.get_mut(key) else {
            return;
        };
        let deleting = entry.topic.metadata.deletion_timestamp.is_some();
        match reconciliation.finalizer {
            Some(Finalizer::Add) => entry.topic.metadata.finalizers = Some(vec![FINALIZER.to_owned()]),
            Some(Finalizer::Remove) => {
                let mut others = entry.topic.metadata.finalizers.take().unwrap_or_default();
                others.retain(|finalizer| finalizer != FINALIZER);
                entry.topic.metadata.finalizers = (!others.is_empty()).then_some(others);
            }
            None => {}
        }
        for event in reconciliation.events {
            (self.report)(SourceReport::TopicEvent {
                topic: shown(key),
                topic_name: Some(entry.topic.topic_name().to_owned()),
                event,
            });
        }
        if deleting && reconciliation.finalizer == Some(Finalizer::Remove) {
            self.forget(key);
            return;
        }
        if !matches!(reconciliation.next, Next::Retry) {
            self.backoff.succeeded(key);
        }
        let wait = match reconciliation.next {
            Next::Settled => spread(self.settings.resync),
            Next::After(wait) => wait,
            Next::Retry => self.backoff.failed(key),
        };
        self.queue.due_by(key, Instant::now() + wait);
        if reconciliation.finalizer == Some(Finalizer::Add) {
            // The edit itself is still to be applied.
            self.queue.edited(key);
        }
        if let Some(status) = reconciliation.status {
            entry.status_written_at = Some(Instant::now());
            entry.topic.status = Some(status.clone());
            (self.report)(SourceReport::Status {
                topic: shown(key),
                status: Box::new(status),
            });
        }
        if entry.is_in_conflict() {
            self.in_conflict.insert(key.clone());
        }
        let away = entry
            .topic
            .condition(STORAGE_HEALTHY)
            .is_some_and(|storage| storage.known_reason().is_unreachable());
        if self.reachable != Some(!away) {
            self.reachable = Some(!away);
            let (name, reachable) = (S::NAME, !away);
            (self.report)(SourceReport::Storage { name, reachable });
        }
    }
}

/// Writes records. An error, such as a full disk, is logged and does not stop the reconciliations; the next
/// change writes the record again.
fn keep(files: &StatusFiles, records: &[(&Key, &Topic)]) {
    for (key, error) in files.write_all(records) {
        tracing::warn!(topic = shown(key), %error, "cannot write status file");
    }
}

async fn next_event(
    events: &mut Option<BoxStream<'static, Result<EngineEvent, StorageError>>>,
) -> Option<Result<EngineEvent, StorageError>> {
    match events {
        Some(events) => events.next().await,
        None => std::future::pending().await,
    }
}

#[cfg(test)]
mod tests;
