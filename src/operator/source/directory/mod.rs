//! Topics from a directory of manifests, watched.
//!
//! A missing file may be half of an edit, of a checkout or of a mount: `presence` decides which declaration
//! of a Topic counts and when an absence is a deletion. A removed Topic gets a deletion mark, as an API
//! server sets one, and `deletionPolicy` applies. A manifest that is missing when the process starts gets no
//! mark: nothing is deleted for it.
mod contest;
pub(super) mod declared;
pub(super) mod presence;
pub mod scan;
mod scheduled;
pub(super) mod settings;
pub mod status_files;

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::sync::Arc;
use std::time::Duration;

use futures::StreamExt as _;
use futures::stream::BoxStream;
use kube::ResourceExt as _;
use notify::Watcher as _;
use tidemark_core::contract::{EngineEvent, EventKind, Owner};
use tidemark_core::reason::Reason;
use tidemark_core::telemetry::clock::{Clock, millis};
use tokio::sync::{mpsc, oneshot};
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use self::declared::{DeclaredTopics, uid};
use self::presence::{Absence, Grace, OldestPresent, Presence, effective};
use self::scan::{DirectoryId, Key, Scan};
use self::scheduled::ScheduledTopic;
pub use self::settings::DirectorySettings;
use self::status_files::{MANIFEST_ANNOTATION, StatusFiles};
use super::{RESTARTS_WITHIN, SourceReport};
use crate::backend::storage::{Storage, StorageError};
use crate::backoff::{Backoff, spread};
use crate::reconcile::{Finalizer, Next, Reconciler, Reconciliation};
use crate::resource::conditions::{READY, STORAGE_HEALTHY};
use crate::resource::manifest::ValidationError;
use crate::resource::status::Condition;
use crate::resource::topic::{FINALIZER, Topic};
use crate::{events, status};

/// Receives all reports.
pub type Reporter = Arc<dyn Fn(SourceReport) + Send + Sync>;

/// Keeps the Topics of a directory.
pub struct DirectorySource<S> {
    settings: DirectorySettings,
    reconciler: Reconciler<S>,
    clock: Arc<dyn Clock>,
    records: StatusFiles,
    report: Reporter,
    topics: BTreeMap<Key, ScheduledTopic>,
    errors: BTreeMap<String, Vec<ValidationError>>,
    /// Whether the list of them is of this run.
    reported_errors: bool,
    named: BTreeSet<Key>,
    /// Whether all of the directory could be read; `None` before the first time.
    listed: Option<bool>,
    backoff: Backoff<Key>,
    reachable: Option<bool>,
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

impl<S: Storage> DirectorySource<S> {
    /// A source over `storage`.
    pub fn new(
        settings: DirectorySettings,
        storage: Arc<S>,
        clock: Arc<dyn Clock>,
        report: Reporter,
    ) -> Self {
        Self {
            records: StatusFiles::new(settings.records.clone()),
            reconciler: Reconciler::new(storage, Arc::clone(&clock)),
            settings,
            clock,
            report,
            topics: BTreeMap::new(),
            errors: BTreeMap::new(),
            reported_errors: false,
            named: BTreeSet::new(),
            listed: None,
            backoff: Backoff::new(Duration::from_millis(200), Duration::from_secs(15)),
            reachable: None,
        }
    }

    /// Runs until `stop`; a running reconciliation is finished.
    pub async fn run(mut self, stop: CancellationToken) {
        self.settings.metrics.leader.set(1);
        for (key, topic) in self.records.load() {
            // Without its manifest a record waits for nothing but the end of a deletion that has begun.
            if topic.metadata.deletion_timestamp.is_some() {
                self.topics.insert(key, ScheduledTopic::due(topic));
            }
        }
        let (changed, mut changes) = mpsc::channel(1);
        let watcher = self.watch_directory(changed);
        let scan_every = if watcher.is_some() {
            Duration::from_secs(30)
        } else {
            Duration::from_secs(1)
        };
        let mut events: Option<BoxStream<'static, Result<EngineEvent, StorageError>>> = None;
        let mut listen_at = Instant::now();
        let mut scanning = Some(self.scan());
        let mut scan_at = Instant::now() + scan_every;
        let mut settled_by = None;
        loop {
            if events.is_none() && Instant::now() >= listen_at {
                events = self.reconciler.storage().watch().await.ok();
                listen_at = Instant::now() + Duration::from_secs(2);
                if events.is_some() {
                    self.wake_all();
                }
            }
            let next = [
                self.next_due(),
                scanning.is_none().then_some(scan_at),
                events.is_none().then_some(listen_at),
            ];
            let until = next.into_iter().flatten().min().unwrap_or(listen_at + scan_every);
            tokio::select! {
                biased;
                () = stop.cancelled() => return,
                scan = finished(&mut scanning) => {
                    scanning = None;
                    let storage = self.reconciler.storage().as_ref();
                    let uncreated = contest::uncreated(storage, self.first_seen(&scan)).await;
                    self.take_scan(scan, &uncreated);
                    scan_at = scan_at.min(Instant::now() + if self.grace_runs() { self.settings.removal_after } else { scan_every });
                }
                Some(()) = changes.recv() => {
                    // A directory that is never quiet is read all the same.
                    let now = Instant::now();
                    let latest = *settled_by.get_or_insert(now + self.settings.quiet * 10);
                    scan_at = latest.min(now + self.settings.quiet);
                }
                event = next_event(&mut events) => match event {
                    Some(Ok(event)) => self.handle(&event),
                    Some(Err(_)) | None => {
                        events = None;
                        self.wake_by(Instant::now() + RESTARTS_WITHIN);
                    }
                },
                () = tokio::time::sleep_until(until) => {
                    if scanning.is_none() && Instant::now() >= scan_at {
                        scanning = Some(self.scan());
                        settled_by = None;
                        scan_at = Instant::now() + scan_every;
                    }
                    self.run_due(&stop).await;
                }
            }
        }
    }

    /// Reads the directory on a thread of its own: a file system that hangs stops neither the reconciliations
    /// nor the end of the process.
    fn scan(&self) -> Scanning {
        let (done, scanning) = oneshot::channel();
        let (directory, namespace) = (self.settings.manifests.clone(), self.settings.namespace.clone());
        let scan = move || _ = done.send(scan::scan(&directory, &namespace));
        // Without a thread the sender goes, which reads as a directory that cannot be read.
        let _failed = std::thread::Builder::new()
            .name("manifests".to_owned())
            .spawn(scan);
        scanning
    }

    fn watch_directory(&self, changed: mpsc::Sender<()>) -> Option<notify::RecommendedWatcher> {
        let unwatched =
            |error: &notify::Error| tracing::warn!(%error, "cannot watch directory; it is read every second");
        let mut watcher = notify::recommended_watcher(move |event: notify::Result<notify::Event>| {
            // Reading a file is an event as well, and would wake us for our own scans.
            if event.is_ok_and(|event| !event.kind.is_access()) {
                // A full channel means that a scan is due anyway.
                let _full = changed.try_send(());
            }
        })
        .inspect_err(unwatched)
        .ok()?;
        let mode = match self.settings.manifests.is_dir() {
            true => notify::RecursiveMode::Recursive,
            false => notify::RecursiveMode::NonRecursive,
        };
        watcher
            .watch(scan::folder(&self.settings.manifests), mode)
            .inspect_err(unwatched)
            .ok()?;
        Some(watcher)
    }

    fn next_due(&self) -> Option<Instant> {
        self.topics.values().filter_map(ScheduledTopic::next).min()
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
        for entry in self.topics.values_mut() {
            entry.due = Some(entry.due.map_or(at, |due| due.min(at)));
        }
    }

    fn handle(&mut self, event: &EngineEvent) {
        self.settings.metrics.engine_events.inc();
        let now = Instant::now();
        for (key, entry) in &mut self.topics {
            let named = entry.topic.topic_name() == event.topic;
            let ready = entry.topic.condition(READY).map(Condition::known_reason);
            let in_conflict = matches!(ready, Some(Reason::NameCollision | Reason::Conflict));
            let released =
                in_conflict && matches!(event.kind, EventKind::TopicDeleted | EventKind::TopicChanged);
            if named || released || event.topic.is_empty() {
                entry.due = Some(now);
            }
            if named && let Some(event) = events::of_engine(event) {
                (self.report)(SourceReport::TopicEvent {
                    topic: shown(key),
                    event,
                });
            }
        }
    }

    /// The declarations of Topics that this run has not taken up.
    fn first_seen<'a>(&self, scan: &'a io::Result<Scan>) -> Vec<(&'a Key, &'a contest::Declarations)> {
        let declared = scan.iter().flat_map(|scan| &scan.declared);
        declared
            .filter(|(key, _)| !self.topics.contains_key(*key))
            .collect()
    }

    /// Takes up what has changed in the directory.
    fn take_scan(&mut self, scan: io::Result<Scan>, uncreated: &BTreeSet<Key>) {
        let mut scan = match scan {
            Ok(scan) => scan,
            Err(error) => {
                if self.listed.replace(false) != Some(false) {
                    tracing::warn!(directory = %self.settings.manifests.display(), %error, "cannot read directory; nothing is changed");
                }
                return;
            }
        };
        self.listed = Some(scan.unreadable.is_empty());
        let length = self.settings.removal_after;
        let end = self.clock.wall_ms().saturating_add(millis(length));
        let grace = Grace {
            now: Instant::now(),
            length,
            end: status::time(end),
        };
        let declared = std::mem::take(&mut scan.declared);
        for (key, files) in &declared {
            self.recall(key);
            let entry = self.topics.get_mut(key);
            let known = entry.and_then(|entry| Some((&entry.topic, entry.presence.as_mut()?)));
            let effective = effective(key, files, known, uncreated.contains(key), &scan, &grace);
            self.set_contested(key, effective.disagreement.as_deref());
            for (file, error) in effective.errors {
                scan.errors.entry(file).or_default().push(error);
            }
            if let Some((file, topic)) = effective.counts {
                match scan::needs_a_cluster(key, topic).filter(|_| self.settings.when_none.is_none()) {
                    Some(error) => scan.errors.entry(file).or_default().push(error),
                    None => self.take_up(key, topic, &file, scan.place, grace.now),
                }
            }
        }
        self.named = declared.into_keys().collect();
        self.check_missing(&mut scan, &grace);
        self.report_errors(&scan);
    }

    fn set_contested(&mut self, key: &Key, disagreement: Option<&str>) {
        let Some(entry) = self.topics.get_mut(key) else {
            return;
        };
        entry.is_contested = disagreement.is_some();
        let Some(disagreement) = disagreement else { return };
        // For the moment at which the files agree again.
        entry.due = Some(Instant::now());
        let status = contest::status(&entry.topic, disagreement, &status::time(self.clock.wall_ms()));
        if entry.topic.status.replace(status.clone()).as_ref() != Some(&status) {
            keep(&self.records, key, &entry.topic);
            let (topic, status) = (shown(key), Box::new(status));
            (self.report)(SourceReport::Status { topic, status });
        }
    }

    /// Marks Topics as deleted whose manifests have gone, and reports for the others why not, or when.
    fn check_missing(&mut self, scan: &mut Scan, grace: &Grace) {
        let present = self.topics.iter().filter(|(key, _)| self.named.contains(*key));
        let oldest = OldestPresent::of(present.filter_map(|(_, entry)| entry.presence.as_ref()));
        for (key, entry) in &mut self.topics {
            let deleting = entry.topic.metadata.deletion_timestamp.is_some();
            let Some(presence) = entry
                .presence
                .as_mut()
                .filter(|_| !deleting && !self.named.contains(key))
            else {
                continue;
            };
            match presence.absence(scan, &oldest, grace) {
                Absence::Confirmed => {
                    entry.mark_deleted(&status::time(self.clock.wall_ms()));
                    entry.due = Some(grace.now);
                    keep(&self.records, key, &entry.topic);
                }
                Absence::Unconfirmed(why) => {
                    let topic = shown(key);
                    let error = ValidationError {
                        topic: Some(topic.clone()),
                        ..ValidationError::of_file(format!("no longer declares {topic}, {why}"))
                    };
                    scan.errors.entry(presence.file.clone()).or_default().push(error);
                }
            }
        }
    }

    /// Has the record of a Topic that is found for the first time in this run: what was in force, and which
    /// file it was from.
    fn recall(&mut self, key: &Key) {
        if self.topics.contains_key(key) {
            return;
        }
        let Some(topic) = self.records.read(key) else {
            return;
        };
        let file = topic.annotations().get(MANIFEST_ANNOTATION).cloned();
        let mut entry = ScheduledTopic::due(topic);
        entry.presence = file.map(Presence::recalled);
        self.topics.insert(key.clone(), entry);
    }

    /// Takes a manifest as an API server takes an apply: the generation grows when the spec is another one.
    fn take_up(&mut self, key: &Key, manifest: &Topic, file: &str, place: DirectoryId, now: Instant) {
        let before = self.topics.get(key).map(|entry| entry.topic.clone());
        let mut topic = manifest.clone();
        if let Some(when_none) = self.settings.when_none {
            let readers = topic.spec.readers.get_or_insert_default();
            readers.when_none.get_or_insert(when_none);
        }
        let old = before.as_ref();
        topic.status = old.and_then(|old| old.status.clone());
        topic.metadata.uid = Some(uid(key));
        topic.metadata.finalizers = old.and_then(|old| old.metadata.finalizers.clone());
        topic
            .annotations_mut()
            .insert(MANIFEST_ANNOTATION.to_owned(), file.to_owned());
        topic.metadata.creation_timestamp = old
            .and_then(|old| old.metadata.creation_timestamp.clone())
            .or_else(|| serde_json::from_value(status::time(self.clock.wall_ms()).into()).ok());
        let generation = old.and_then(|old| old.metadata.generation).unwrap_or(0);
        let edited = old.is_none_or(|old| old.spec != topic.spec);
        topic.metadata.generation = Some(if edited { generation + 1 } else { generation.max(1) });
        let same = old == Some(&topic);
        let entry = self
            .topics
            .entry(key.clone())
            .or_insert_with(|| ScheduledTopic::due(topic.clone()));
        Presence::found(&mut entry.presence, file, place, now);
        if same {
            return;
        }
        keep(&self.records, key, &topic);
        entry.topic = topic;
        entry.due = Some(now);
        self.backoff.succeeded(key);
    }

    fn report_errors(&mut self, scan: &Scan) {
        for (file, errors) in &scan.errors {
            for error in errors.iter().filter(|error| {
                !self
                    .errors
                    .get(file)
                    .is_some_and(|reported| reported.contains(error))
            }) {
                (self.report)(SourceReport::InvalidManifest {
                    file: file.clone(),
                    error: error.clone(),
                });
            }
        }
        for file in self.errors.keys().filter(|file| !scan.errors.contains_key(*file)) {
            (self.report)(SourceReport::ErrorsFixed {
                file: file.clone(),
                exists: self.settings.manifests.is_file() || self.settings.manifests.join(file).exists(),
            });
        }
        if !self.reported_errors || self.errors != scan.errors {
            self.reported_errors = true;
            if let Err(error) = self.records.write_errors(&scan.errors) {
                tracing::warn!(%error, "cannot write the list of validation errors");
            }
        }
        self.errors.clone_from(&scan.errors);
        self.settings.metrics.invalid_manifests(self.errors.len());
    }

    async fn run_due(&mut self, stop: &CancellationToken) {
        let (now, metrics) = (Instant::now(), self.settings.metrics.clone());
        let due: Vec<Key> = self
            .topics
            .iter()
            .filter(|(_, entry)| entry.next().is_some_and(|due| due <= now))
            .map(|(key, _)| key.clone())
            .collect();
        for key in due {
            if stop.is_cancelled() {
                return;
            }
            let Some(entry) = self.topics.get(&key) else {
                continue;
            };
            let figures_after = entry.figures.map_or(Duration::ZERO, |at| {
                self.settings.figures_every.saturating_sub(at.elapsed())
            });
            let us = Owner {
                uid: uid(&key),
                namespace: key.0.clone(),
                name: key.1.clone(),
            };
            let owners = DeclaredTopics {
                named: &self.named,
                kept: self.topics.keys().cloned().collect(),
                listed: self.listed == Some(true),
            };
            let began = Instant::now();
            metrics.reconcile_began();
            let reconciliation = self
                .reconciler
                .reconcile(&entry.topic, &us, &owners, figures_after)
                .await;
            metrics.reconcile_ended(reconciliation.result, began.elapsed());
            self.conclude(&key, reconciliation);
        }
        metrics.topics(self.topics.values().map(|entry| &entry.topic));
    }

    fn conclude(&mut self, key: &Key, reconciliation: Reconciliation) {
        let Some(entry) = self.topics.get_mut(key) else {
            return;
        };
        let deleting = entry.topic.metadata.deletion_timestamp.is_some();
        match reconciliation.finalizer {
            Some(Finalizer::Add) => entry.topic.metadata.finalizers = Some(vec![FINALIZER.to_owned()]),
            Some(Finalizer::Remove) => {
                entry
                    .topic
                    .finalizers_mut()
                    .retain(|finalizer| finalizer != FINALIZER);
                entry.topic.metadata.finalizers = entry
                    .topic
                    .metadata
                    .finalizers
                    .take()
                    .filter(|all| !all.is_empty());
            }
            None => {}
        }
        for event in reconciliation.events {
            (self.report)(SourceReport::TopicEvent {
                topic: shown(key),
                event,
            });
        }
        if deleting && reconciliation.finalizer == Some(Finalizer::Remove) {
            self.topics.remove(key);
            self.backoff.succeeded(key);
            if let Err(error) = self.records.remove(key) {
                tracing::warn!(topic = shown(key), %error, "cannot remove status file");
            }
            (self.report)(SourceReport::Gone { topic: shown(key) });
            return;
        }
        let wait = match reconciliation.next {
            Next::Settled => {
                self.backoff.succeeded(key);
                spread(self.settings.resync)
            }
            Next::After(wait) => {
                self.backoff.succeeded(key);
                wait
            }
            Next::Retry => self.backoff.failed(key),
        };
        entry.due = Some(Instant::now() + wait);
        let changed = reconciliation.status.is_some() || reconciliation.finalizer.is_some();
        if let Some(status) = reconciliation.status {
            entry.figures = Some(Instant::now());
            entry.topic.status = Some(status.clone());
            (self.report)(SourceReport::Status {
                topic: shown(key),
                status: Box::new(status),
            });
        }
        if changed {
            keep(&self.records, key, &entry.topic);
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

/// Writes a record. An error, such as a full disk, is logged and does not stop the reconciliations; the next
/// change writes it again.
fn keep(records: &StatusFiles, key: &Key, topic: &Topic) {
    if let Err(error) = records.write(key, topic) {
        tracing::warn!(topic = shown(key), %error, "cannot write status file");
    }
}

/// A reading of the directory that is under way.
type Scanning = oneshot::Receiver<io::Result<Scan>>;

async fn finished(scanning: &mut Option<Scanning>) -> io::Result<Scan> {
    match scanning {
        Some(scanning) => scanning
            .await
            .unwrap_or_else(|_| Err(io::Error::other("no thread can be started"))),
        None => std::future::pending().await,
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
