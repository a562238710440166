//! Keeps the entries of this manager in the register. It runs beside polls and changes, and none of them waits for it.
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use tidemark_core::contract::TrimPolicy;
use tidemark_core::names::REGISTER_TOPIC;
use tidemark_core::remembered::Remembered;
use tidemark_core::survey::{DeclaredSpec, ManagedBy, ResourceKind};
use tidemark_kafka_client::{ClusterClient as _, ClusterError};
use tidemark_log::fs::checkpoints::format_id;
use tidemark_protocol::error_code::ErrorCode;
use tokio_util::sync::CancellationToken;

use super::cluster::Cluster;
use super::history;
use crate::ChangeError;
use crate::memory::published::has_expiring_readers;
use crate::register::contents::digest;
use crate::register::entry::{Heartbeat, Key, MAX_VALUE_BYTES, published_readers};
use crate::register::{Register, RegisterWriter, TopicEntry};
use crate::topic::record::TopicRecord;
use crate::write::register::RegisterRecord;

const HEARTBEAT_INTERVAL_MS: u64 = 60_000;
/// How long it waits for a change, before it sees whether a heartbeat is due.
const IDLE_INTERVAL: Duration = Duration::from_secs(30);
/// The pause before each round, in which changes gather, and what each topic adds to it.
const PAUSE: Duration = Duration::from_millis(250);
const PAUSE_PER_TOPIC: Duration = Duration::from_millis(1);
/// The rounds in a row that may fail as they do while a new topic or leader becomes known, and the pause after them.
const QUICK_RETRIES: u32 = 8;
const BACKOFF: Duration = Duration::from_secs(10);
/// How long a process that stops tries to say so.
const RESIGN_TIMEOUT: Duration = Duration::from_secs(2);

/// By topic, its entry and the value of its record.
type Entries = BTreeMap<Arc<str>, (TopicEntry, Vec<u8>)>;

/// What is kept from round to round.
#[derive(Debug, Default)]
pub(super) struct PublisherState {
    /// Before the first poll, this process may not know all of its topics.
    has_polled: AtomicBool,
    /// Why its entries are out of date, if that does not pass by itself.
    problem: Mutex<Option<String>>,
    /// The entries of predecessors that it has removed. One that returns has a writer after all, and stays.
    retired: Mutex<BTreeSet<Key>>,
}

/// Whether a process goes on managing its topics.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Tenure {
    Continues,
    Ends,
}

impl Cluster {
    /// The resource of this process that manages a topic.
    pub(super) fn managed_by(&self, topic: &str, record: &TopicRecord) -> Option<ManagedBy> {
        let observes = !self.mode.manages();
        if let Some(owner) = record.guarded_for() {
            let writer = self
                .states()
                .register()
                .and_then(|register| register.writer.as_ref());
            let directory = writer.and_then(|writer| writer.directory.clone());
            // Nothing is set back for a Topic that is gone either.
            let is_held = record.paused || self.is_paused(topic) || record.owner().is_none();
            return Some(ManagedBy {
                kind: match owner.is_in_directory() {
                    true => ResourceKind::Manifest,
                    false => ResourceKind::Topic,
                },
                namespace: owner.namespace.clone(),
                name: owner.name.clone(),
                directory,
                paused: observes || is_held,
            });
        }
        let resource = self.states().read(topic, |state| state.kafka_topic.clone())?;
        let (namespace, name) = resource.split_once('/')?;
        self.declared().is_watched(topic).then(|| ManagedBy {
            kind: ResourceKind::KafkaTopic,
            namespace: namespace.to_owned(),
            name: name.to_owned(),
            directory: None,
            paused: false,
        })
    }

    /// A poll has ended, after which entries may differ.
    pub(super) fn publish_after_poll(&self) {
        self.publisher.has_polled.store(true, Ordering::Relaxed);
        self.states().changed.notify_one();
    }

    /// Why the register cannot be read or written, if that does not pass by itself.
    pub(super) fn register_problem(&self) -> Option<String> {
        let exists = self.states().register()?.view().exists.clone();
        match exists {
            Some(Err(error)) if error.is_denied() => Some(format!(
                "{REGISTER_TOPIC} cannot be read, so no rules are published and no gone readers inherited: {error}"
            )),
            _ => self
                .publisher
                .problem
                .lock()
                .clone()
                .filter(|_| self.mode.manages()),
        }
    }
}

/// Publishes for one cluster.
pub(super) struct Publisher<'a>(pub &'a Cluster);

impl Publisher<'_> {
    /// The register and this process, while that may write there.
    fn writing(&self) -> Option<(&Register, &RegisterWriter)> {
        let register = self.0.states().register()?;
        let may_write = self.0.mode.manages() && self.0.publisher.has_polled.load(Ordering::Relaxed);
        Some((register, register.writer.as_ref().filter(|_| may_write)?))
    }

    /// Publishes each change until `stop`.
    pub async fn publish(&self, stop: &CancellationToken) {
        if self.0.states().register().is_some() {
            stop.run_until_cancelled(Box::pin(self.follow_changes())).await;
        }
    }

    /// Publishes what has changed, and ends the ownership of this process. Its rules and gone readers stay.
    pub async fn resign(&self) {
        let resigned = tokio::time::timeout(RESIGN_TIMEOUT, Box::pin(self.round(Tenure::Ends))).await;
        if !matches!(resigned, Ok(Ok(()))) {
            tracing::debug!("cannot remove the heartbeat from the register; it lapses by itself");
        }
    }

    async fn follow_changes(&self) {
        let (mut failures, mut logged) = (0, None);
        loop {
            if failures == 0 {
                let _idle = tokio::time::timeout(IDLE_INTERVAL, self.0.states().changed.notified()).await;
            }
            let topics = u32::try_from(self.0.states().lock().len()).unwrap_or(u32::MAX);
            let pause = match failures {
                0..QUICK_RETRIES => PAUSE + PAUSE_PER_TOPIC * topics,
                _ => BACKOFF,
            };
            tokio::time::sleep(pause.min(BACKOFF)).await;
            let failure = Box::pin(self.round(Tenure::Continues)).await.err();
            failures = match &failure {
                None => 0,
                Some(ChangeError::Cluster(error)) if error.is_transient() => failures + 1,
                Some(_) => QUICK_RETRIES,
            }
            .min(QUICK_RETRIES);
            let problem = failure.filter(|_| failures == QUICK_RETRIES).map(|error| {
                format!(
                    "the rules are not published in {REGISTER_TOPIC}, so commands do not see them: {error}"
                )
            });
            *self.0.publisher.problem.lock() = problem;
            let problem = self.0.register_problem();
            if let Some(new) = problem.as_ref().filter(|_| problem != logged) {
                tracing::warn!("{new}");
            }
            logged = problem;
        }
    }

    /// Writes what the register lacks of this process.
    async fn round(&self, tenure: Tenure) -> Result<(), ChangeError> {
        let (Some((register, writer)), Ok(sender)) = (self.writing(), self.0.sender()) else {
            return Ok(());
        };
        let client = self.0.client();
        let entries = self.entries(writer).await?;
        if self.records(register, writer, &entries, tenure).is_empty() {
            return Ok(());
        }
        // The last read may be a poll old, or have failed.
        register.read(client).await;
        let exists = register.view().exists.clone().transpose()?;
        if exists != Some(true) && !entries.is_empty() {
            sender.create_register().await?;
        }
        let records = self.records(register, writer, &entries, tenure);
        if records.is_empty() {
            return Ok(());
        }
        sender.publish(&records, self.0.now_ms()).await?;
        let removed = records.into_iter().map(|(key, _)| key);
        let retired = removed.filter(|key| key.writer != writer.id);
        self.0.publisher.retired.lock().extend(retired);
        register.read(client).await;
        Ok(())
    }

    /// The entry of each managed topic that exists.
    async fn entries(&self, writer: &RegisterWriter) -> Result<Entries, ClusterError> {
        let (mut entries, mut unpolled) = (BTreeMap::new(), BTreeSet::new());
        for (topic, record) in self.0.declared().all() {
            let Some(resource) = self.0.managed_by(&topic, &record) else {
                continue;
            };
            let polled_id = self.0.states().read(&topic, |state| {
                state.readers.as_ref()?.topic_id().map(str::to_owned)
            });
            if polled_id.is_none() {
                unpolled.insert(Arc::clone(&topic));
            }
            entries.insert(topic, (record, resource, polled_id));
        }
        let found = match unpolled.is_empty() {
            true => BTreeMap::new(),
            false => self.0.client().metadata(Some(&unpolled)).await?,
        };
        let entries = entries
            .into_iter()
            .filter_map(|(topic, (record, resource, polled_id))| {
                let topic_id = match (polled_id, found.get(&topic)) {
                    (Some(id), _) => id,
                    (None, Some(Ok(metadata))) => format_id(metadata.id),
                    (None, Some(Err(error))) if error.code() != Some(ErrorCode::UnknownTopicOrPartition) => {
                        record.remembered.declared_topic_id.clone()?
                    }
                    (None, _) => return None,
                };
                let trim = self.0.declared().trim(&topic, &record);
                let spec = self.0.declared().spec(&topic, &record);
                let mut entry = entry_of(writer, (resource, spec), topic_id, &record, trim);
                let value = encoded(&mut entry);
                Some((topic, (entry, value)))
            });
        Ok(entries.collect())
    }

    /// What has to be appended. An entry precedes the removal of the one that it replaces.
    fn records(
        &self,
        register: &Register,
        writer: &RegisterWriter,
        entries: &Entries,
        tenure: Tenure,
    ) -> Vec<RegisterRecord> {
        let now_ms = self.0.now_ms();
        let (mut published, heartbeat_age_ms) = {
            let contents = &register.view().contents;
            (contents.own(), contents.heartbeat_age_ms(&writer.id, now_ms))
        };
        let mut records = Vec::new();
        let heartbeat = Key::heartbeat(&writer.id);
        if tenure == Tenure::Ends || entries.is_empty() {
            records.extend(heartbeat_age_ms.map(|_| (heartbeat, None)));
        } else if heartbeat_age_ms.is_none_or(|ms| ms >= HEARTBEAT_INTERVAL_MS) {
            records.push((heartbeat, serde_json::to_vec(&Heartbeat { at_ms: now_ms }).ok()));
        }
        for (topic, (entry, value)) in entries {
            if published.remove(&**topic) != Some(digest(value)) {
                records.push((Key::entry(topic, &writer.id), Some(value.clone())));
            }
            let predecessors = self.predecessors(register, topic, entry, now_ms);
            records.extend(predecessors.into_iter().map(|key| (key, None)));
        }
        records.extend(
            published
                .keys()
                .map(|topic| (Key::entry(topic, &writer.id), None)),
        );
        records
    }

    /// The entries that writers without a heartbeat have left for the same resource, once `own` has all that still counts
    /// of them.
    fn predecessors(&self, register: &Register, topic: &str, own: &TopicEntry, now_ms: i64) -> Vec<Key> {
        let mut lapsed = Vec::from_iter(register.view().contents.of_topic(topic, now_ms).flatten());
        lapsed.retain(|one| {
            let (theirs, ours) = (&one.entry.resource, &own.resource);
            !one.is_live
                && (&theirs.namespace, &theirs.name) == (&ours.namespace, &ours.name)
                && !has_expiring_readers(&one.entry, now_ms)
                && !self.0.publisher.retired.lock().contains(&one.key)
        });
        if lapsed.is_empty() {
            return Vec::new();
        }
        let has_inherited = self.0.states().read(topic, |state| {
            state.readers.as_ref().is_some_and(|known| known.has_inherited())
        });
        let record = self.0.declared().get(topic);
        let is_published = has_inherited
            && history::to_remember(self.0, topic, &record)
                .is_none_or(|due| published_readers(&due) == own.readers)
            && published_readers(&record.remembered) == own.readers;
        lapsed
            .into_iter()
            .filter(|one| is_published && record.inherited_probation(&one.entry, now_ms).is_none())
            .map(|one| one.key)
            .collect()
    }
}

fn entry_of(
    writer: &RegisterWriter,
    (resource, spec): (ManagedBy, DeclaredSpec),
    topic_id: String,
    record: &TopicRecord,
    trim: Option<TrimPolicy>,
) -> TopicEntry {
    let policy = &record.policy.readers;
    let has_readers = record.remembered.topic_id.as_ref() == Some(&topic_id);
    TopicEntry {
        readers: match has_readers {
            true => published_readers(&record.remembered),
            false => Remembered::default(),
        },
        topic_id,
        writer: writer.name.clone(),
        resource,
        spec,
        owned_keys: record.owned_keys.clone(),
        trim_older_than_ms: trim.map(|trim| trim.older_than_ms),
        min_age_ms: policy.min_age_ms,
        required: policy.required.clone(),
        declared: policy.declared.clone(),
        commit_last_read: policy.commit_last_read.clone(),
        probation: record.remembered.probation.clone(),
    }
}

/// An entry that is too large would make its whole batch fail. It loses its probation first, and then gives way to
/// one that readers report as invalid.
fn encoded(entry: &mut TopicEntry) -> Vec<u8> {
    let fitting = |entry: &TopicEntry| {
        serde_json::to_vec(entry)
            .ok()
            .filter(|value| value.len() <= MAX_VALUE_BYTES)
    };
    fitting(entry)
        .or_else(|| entry.probation.take().and_then(|_| fitting(entry)))
        .unwrap_or_else(|| b"{}".to_vec())
}
