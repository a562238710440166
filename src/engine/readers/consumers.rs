//! The consumers without a group, except topic browsers. The broker knows such a consumer for ten minutes after a
//! fetch; here it is kept for as long as the offsets of a stopped group last, also over a restart.
use std::cell::LazyCell;
use std::collections::{BTreeSet, HashMap};
use std::ops::Range;

use parking_lot::Mutex;
use tidemark_broker::groups::fetchers;
use tidemark_core::contract::{ReaderKind, ReadersPolicy};
use tidemark_core::positions::{UncommittedReader, UncommittedReaders};
use tidemark_core::retention::{CountedReader, Losses, Reader};
use tidemark_core::units::MINUTE_MS;
use tidemark_log::store::{Batch, Store, StoreError, Table};
use uuid::Uuid;

use super::TopicReaders;
use crate::readers::trim::kept_bytes;
use crate::topics::catalog::{Catalog, TopicState};

/// Begins the keys in the store; the id of a topic follows.
pub(crate) const KEY_PREFIX: &str = "blocking-consumers/";
/// How often positions that have only advanced are stored, ms. An old one keeps more.
const STORE_INTERVAL_MS: i64 = MINUTE_MS;

/// The remembered consumers by the id of their topic.
#[derive(Debug)]
pub(crate) struct RememberedConsumers {
    store: Store,
    known: Mutex<HashMap<Uuid, UncommittedReaders>>,
    /// What the store has, each with when it was written. It is locked first, and during a write.
    stored: Mutex<HashMap<Uuid, (UncommittedReaders, i64)>>,
    /// The topics with a consumer in view that could not be remembered yet.
    left_out: Mutex<BTreeSet<Uuid>>,
}

impl RememberedConsumers {
    /// # Errors
    /// The store cannot be read.
    pub fn load(store: Store) -> Result<Self, StoreError> {
        let entries = store.scan(Table::Engine)?.into_iter().filter_map(|(key, value)| {
            let id = Uuid::try_parse_ascii(key.strip_prefix(KEY_PREFIX.as_bytes())?).ok()?;
            // The state check has put the topic of an unreadable one in doubt.
            Some((id, serde_json::from_slice(&value).ok()?))
        });
        let known: HashMap<Uuid, UncommittedReaders> = entries.collect();
        let stored = known
            .iter()
            .map(|(id, readers)| (*id, (readers.clone(), i64::MIN)));
        Ok(Self {
            stored: Mutex::new(stored.collect()),
            known: Mutex::new(known),
            left_out: Mutex::default(),
            store,
        })
    }

    pub fn contains(&self, topic_id: Uuid, name: &str) -> bool {
        let known = self.known.lock();
        known
            .get(&topic_id)
            .is_some_and(|known| known.contains(ReaderKind::Fetcher, name))
    }

    pub fn on_topic(&self, topic_id: Uuid) -> UncommittedReaders {
        self.known.lock().get(&topic_id).cloned().unwrap_or_default()
    }

    fn topics(&self) -> Vec<Uuid> {
        self.stored.lock().keys().copied().collect()
    }

    /// Changes those of one topic, and stores them if that is due. What fails is tried again with the next call. Blocks.
    fn update(&self, topic_id: Uuid, now_ms: i64, update: impl FnOnce(&mut UncommittedReaders)) {
        let mut all_stored = self.stored.lock();
        let mut known = self.on_topic(topic_id);
        update(&mut known);
        self.known.lock().insert(topic_id, known.clone());
        let (stored, stored_ms) = all_stored.entry(topic_id).or_default();
        let is_recent = now_ms.abs_diff(*stored_ms) < STORE_INTERVAL_MS.unsigned_abs();
        if known != *stored && !(is_recent && known.have_only_advanced(&stored.0)) {
            let (mut batch, key) = (Batch::new(), format!("{KEY_PREFIX}{topic_id}"));
            match known.0.is_empty() {
                true => batch.remove(Table::Engine, key),
                false => batch.put_json(Table::Engine, key, &known),
            };
            if let Err(error) = self.store.write_blocking(batch) {
                return tracing::warn!(%error, "cannot store the consumers without a group");
            }
            (*stored, *stored_ms) = (known, now_ms);
        }
        if stored.0.is_empty() {
            all_stored.remove(&topic_id);
            self.known.lock().remove(&topic_id);
        }
    }
}

/// Remembers the consumers without a group that block a change with these `losses`, before the next tick and also where
/// a topic has many. Blocks.
pub(crate) fn remember_blockers(sources: &TopicReaders, topic: &TopicState, losses: &Losses) {
    let totals = losses.totals();
    let consumers = totals.iter().filter(|total| total.kind == ReaderKind::Fetcher);
    remember(sources, topic, consumers.map(|total| total.name.as_str()));
}

/// Remembers the consumers without a group for which trim keeps old records. Blocks.
pub(crate) fn remember_trim_blockers(
    sources: &TopicReaders,
    topic: &TopicState,
    readers: &[CountedReader],
    now_ms: i64,
) {
    let consumers = readers.iter().filter(|counted| {
        counted.reader.kind == ReaderKind::Fetcher
            && topic
                .logs()
                .any(|(partition, _)| kept_bytes(sources, topic, partition, counted, now_ms) > Some(0))
    });
    remember(sources, topic, consumers.map(|counted| &*counted.reader.name));
}

fn remember<'a>(sources: &TopicReaders, topic: &TopicState, consumers: impl Iterator<Item = &'a str>) {
    let new = Vec::from_iter(consumers.filter(|name| !sources.consumers.contains(topic.record.id, name)));
    if new.is_empty() {
        return;
    }
    let (observed, now_ms) = (sources.observed(topic), sources.clock.wall_ms());
    let is_new = |reader: &&Reader| reader.kind == ReaderKind::Fetcher && new.contains(&&*reader.name);
    sources.consumers.update(topic.record.id, now_ms, |known| {
        for reader in observed.iter().filter(is_new) {
            known.remember(reader, &topic.record.readers, now_ms);
        }
    });
}

/// Remembers new consumers, moves the remembered ones on to their last fetches, and forgets those of deleted topics.
/// Returns the topics on which one has turned out to have a group. Blocks.
pub(crate) fn follow_consumers(sources: &TopicReaders, catalog: &Catalog) -> Vec<String> {
    let (mut changed, now_ms) = (Vec::new(), sources.clock.wall_ms());
    let mut topics = sources.groups.take_begun_topics();
    topics.append(&mut sources.consumers.left_out.lock());
    topics.extend(sources.consumers.topics());
    for id in topics {
        sources.consumers.update(id, now_ms, |known| {
            let Some(topic) = catalog.by_id(id) else {
                return known.0.clear();
            };
            let (name, observed) = (&topic.record.name, sources.observed(&topic));
            if known.remember_consumers(&observed, &topic.record.readers, now_ms) {
                sources.consumers.left_out.lock().insert(id);
            }
            let count = known.0.len();
            known.follow(&observed, now_ms);
            forget_those_with_a_group(sources, &topic, known);
            changed.extend((known.0.len() < count).then(|| name.clone()));
        });
    }
    changed
}

/// See [`UncommittedReaders::as_gone`]. One that has committed since the last tick is not among them.
pub(crate) fn as_gone(
    sources: &TopicReaders,
    topic: &TopicState,
    policy: &ReadersPolicy,
    log: impl Fn(i32) -> Option<Range<i64>>,
) -> Vec<Reader> {
    let mut known = sources.consumers.on_topic(topic.record.id);
    forget_those_with_a_group(sources, topic, &mut known);
    known.as_gone(usize::try_from(topic.record.partitions).unwrap_or(0), policy, log)
}

/// Forgets and returns the consumers that are gone and that their topic ignores. Blocks.
pub(crate) fn forget_ignored_consumers(sources: &TopicReaders, topic: &TopicState) -> Vec<UncommittedReader> {
    let (record, mut forgotten) = (&topic.record, Vec::new());
    if sources.consumers.known.lock().contains_key(&record.id) {
        sources
            .consumers
            .update(record.id, sources.clock.wall_ms(), |known| {
                forgotten = known.forget_ignored(&sources.observed(topic), &record.readers);
            });
    }
    forgotten
}

/// Forgets the consumers that have been gone for as long as offsets last. The wall clock has to be trusted. Blocks.
pub(crate) fn expire_consumers(sources: &TopicReaders) {
    let now_ms = sources.clock.wall_ms();
    for id in sources
        .consumers
        .topics()
        .into_iter()
        .filter(|_| sources.groups.may_expire())
    {
        sources.consumers.update(id, now_ms, |known| {
            known.expire(now_ms, sources.offsets_retention_ms)
        });
    }
}

/// A consumer that assigns itself partitions seems to have no group until its first commit. That takes it out of view
/// before its ten minutes are over, and its group counts in its place.
fn forget_those_with_a_group(sources: &TopicReaders, topic: &TopicState, known: &mut UncommittedReaders) {
    let (record, now_ms) = (&topic.record, sources.clock.wall_ms());
    let committing = LazyCell::new(|| sources.groups.committing_clients(&record.name, record.id));
    let observed = LazyCell::new(|| sources.observed(topic));
    known.0.retain(|consumer| {
        let mut positions = consumer.positions.iter();
        let has_group = positions
            .any(|last| now_ms.saturating_sub(last.last_seen_ms) < fetchers::RETENTION_MS)
            && committing.iter().any(|client| **client == *consumer.name)
            && !observed
                .iter()
                .any(|reader| consumer.is(reader.kind, &reader.name));
        !has_group
    });
}
