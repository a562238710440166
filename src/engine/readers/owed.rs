//! The records that groups are owed although their commits do not show it: those that they have skipped, and those that
//! came after they left a partition without a commit.
use std::collections::{BTreeSet, HashMap};

use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use tidemark_core::contract::{EventKind, ReaderKind};
use tidemark_core::positions::{Departure, Departures, SkippedOffsets};
use tidemark_core::retention::{PositionState, Reader};
use tidemark_log::store::{Batch, Store, StoreError, Table};
use uuid::Uuid;

use super::TopicReaders;
use super::watch::ReaderWatch;
use crate::topics::catalog::TopicState;

/// Begins the keys in the store; the id of a topic follows.
pub(crate) const KEY_PREFIX: &str = "owed-records/";

/// What is stored of one topic.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct StoredOwed {
    skipped: Vec<SkippedOffsets>,
    departures: Vec<Departure>,
}

#[derive(Debug, Default)]
struct TopicOwed {
    skipped: Vec<SkippedOffsets>,
    departures: Departures,
    /// The groups whose skips no event has reported yet.
    unreported: BTreeSet<String>,
    stored: StoredOwed,
}

/// They are kept by the id of their topic.
#[derive(Debug)]
pub(crate) struct OwedRecords {
    store: Store,
    topics: Mutex<HashMap<Uuid, TopicOwed>>,
}

impl OwedRecords {
    /// # Errors
    /// The store cannot be read.
    pub fn load(store: Store) -> Result<Self, StoreError> {
        let topics = store.scan(Table::Engine)?.into_iter().filter_map(|(key, value)| {
            let id = Uuid::try_parse_ascii(key.strip_prefix(KEY_PREFIX.as_bytes())?).ok()?;
            // The state check has put the topic of an unreadable one in doubt.
            let stored: StoredOwed = serde_json::from_slice(&value).ok()?;
            let topic = TopicOwed {
                skipped: stored.skipped.clone(),
                departures: Departures::restored(stored.departures.clone()),
                unreported: BTreeSet::new(),
                stored,
            };
            Some((id, topic))
        });
        Ok(Self {
            topics: Mutex::new(topics.collect()),
            store,
        })
    }

    pub fn skipped(&self, topic_id: Uuid) -> Vec<SkippedOffsets> {
        self.topics
            .lock()
            .get(&topic_id)
            .map_or_default(|topic| topic.skipped.clone())
    }

    /// Writes what has changed. What fails is tried again with the next call. Blocks.
    fn store_changes(&self) {
        let (mut batch, mut changed) = (Batch::new(), Vec::new());
        for (id, topic) in self.topics.lock().iter() {
            let now = StoredOwed {
                skipped: topic.skipped.clone(),
                departures: topic.departures.left.clone(),
            };
            if now != topic.stored {
                match now == StoredOwed::default() {
                    true => batch.remove(Table::Engine, format!("{KEY_PREFIX}{id}")),
                    false => batch.put_json(Table::Engine, format!("{KEY_PREFIX}{id}"), &now),
                };
                changed.push((*id, now));
            }
        }
        if !changed.is_empty()
            && let Err(error) = self.store.write_blocking(batch)
        {
            return tracing::debug!(%error, "cannot store the records that groups are owed, will retry");
        }
        let mut topics = self.topics.lock();
        for (id, stored) in changed {
            topics.entry(id).or_default().stored = stored;
        }
        topics.retain(|_, topic| {
            !topic.skipped.is_empty() || !topic.departures.is_empty() || topic.stored != StoredOwed::default()
        });
    }
}

impl TopicReaders {
    /// What groups have skipped of a topic, up to the last fetch.
    pub(crate) fn skipped(&self, topic: &TopicState) -> Vec<SkippedOffsets> {
        self.take_skips();
        self.owed.skipped(topic.record.id)
    }

    fn take_skips(&self) {
        let mut topics = self.owed.topics.lock();
        for skip in self.groups.take_skips() {
            let (topic, group) = (topics.entry(skip.topic_id).or_default(), skip.group.to_string());
            let is_same = |one: &mut SkippedOffsets| one.partition == skip.partition && one.group == group;
            let earlier = topic.skipped.extract_if(.., is_same).map(|one| one.next);
            let next = earlier.fold(skip.offsets.start, i64::min);
            topic.unreported.insert(group.clone());
            topic.skipped.push(SkippedOffsets {
                at_ms: self.clock.wall_ms(),
                end: Some(skip.offsets.end),
                group,
                next,
                partition: skip.partition,
            });
        }
    }

    /// Notes which of the `shown` groups of a topic have left a partition without a commit.
    pub(super) fn note_departures(&self, topic: &TopicState, shown: &[Reader]) {
        let mut topics = self.owed.topics.lock();
        topics.entry(topic.record.id).or_default().departures.observe(
            shown,
            (|group: &Reader| !group.is_empty, |_: &str| false),
            |partition| Some(topic.log(partition)?.high_watermark()),
            self.clock.wall_ms(),
        );
    }

    /// See [`Departure::next_offset`].
    pub(crate) fn departed_at(&self, topic: &TopicState, group: &Reader, partition: i32) -> Option<i64> {
        if group.kind != ReaderKind::Group
            || !group.is_empty
            || group.position(partition).state != PositionState::Assigned
        {
            return None;
        }
        let bounds = topic.log(partition)?.bounds();
        let topics = self.owed.topics.lock();
        let left = &topics.get(&topic.record.id)?.departures.left;
        Departure::next_offset(
            left,
            &group.name,
            partition,
            bounds.log_start..bounds.high_watermark,
        )
    }
}

/// Reports new skips, forgets what no longer counts, and stores the rest. Returns the topics whose changes have less to
/// wait for. Blocks.
pub(crate) fn follow_owed(watch: &ReaderWatch) -> Vec<String> {
    let (readers, mut released) = (&watch.readers, Vec::new());
    readers.take_skips();
    let ids = Vec::from_iter(readers.owed.topics.lock().keys().copied());
    for id in ids {
        let Some(topic) = watch.catalog.by_id(id) else {
            let mut topics = readers.owed.topics.lock();
            let owed = topics.entry(id).or_default();
            (owed.skipped, owed.departures) = (Vec::new(), Departures::default());
            continue;
        };
        let skipped = readers.owed.skipped(id);
        if skipped.is_empty() {
            continue;
        }
        let (record, ended) = (&topic.record, ended(readers, &topic, skipped));
        let mut topics = readers.owed.topics.lock();
        let owed = topics.entry(id).or_default();
        owed.skipped.retain(|one| !ended.contains(one));
        let unreported = std::mem::take(&mut owed.unreported).into_iter();
        let messages = Vec::from_iter(unreported.filter_map(|group| {
            SkippedOffsets::describe(&owed.skipped, &record.name, &group, &record.readers)
        }));
        drop(topics);
        for message in messages {
            watch.events.emit(
                EventKind::HeadroomLow,
                &record.name,
                record.owner.as_ref(),
                message,
            );
        }
        released.extend((!ended.is_empty()).then(|| record.name.clone()));
    }
    readers.owed.store_changes();
    released
}

/// The entries of the `skipped` offsets of a topic that no longer count.
fn ended(
    readers: &TopicReaders,
    topic: &TopicState,
    mut skipped: Vec<SkippedOffsets>,
) -> Vec<SkippedOffsets> {
    let shown = readers.observed(topic);
    // A clock that has jumped ahead ends nothing.
    let now_ms = readers.clock_guard.now_for_deletion().unwrap_or(i64::MIN);
    skipped.retain(|one| {
        let group = shown.iter().find(|group| group.kind == ReaderKind::Group && *group.name == *one.group);
        let log_start = topic.log(one.partition).map_or(0, |log| log.log_start());
        // Until its next commit, a group still has the one from before the skip, and that is no return.
        let has_committed = |group: &&Reader| {
            !matches!(group.position(one.partition).state, PositionState::At(offset) if offset < one.next)
        };
        let since = group.filter(has_committed).map_or(&[][..], std::slice::from_ref);
        group.is_none() || !one.counts(since, &topic.record.readers, log_start, now_ms)
    });
    skipped
}
