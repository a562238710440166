//! Groups of guarded topics whose offsets expired or were deleted. One with unread records is reported with its
//! last positions, and what it then loses is counted, whatever deletes it. Nothing is committed for it, but the coordinator
//! gives it its expired offsets if it returns.
//!
//! A group is remembered until those records are gone, it is back, or it is ignored; also over a restart.
use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;

use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use tidemark_broker::groups::removed_commits::RemovedCommit;
use tidemark_core::contract::{EventKind, ReaderKind};
use tidemark_core::positions::{KnownPosition, Sighting, is_followed, step};
use tidemark_core::retention::{CountedPosition, LastPosition, Reader, Reading, VanishCause, VanishedGroup};
use tidemark_core::telemetry::new_losses::{LossCause, NewLoss};
use tidemark_core::text;
use tidemark_log::store::{Batch, Store, StoreError, Table};
use uuid::Uuid;

use crate::readers::offsets;
use crate::readers::watch::ReaderWatch;
use crate::topics::catalog::TopicState;

/// Begins the keys in the store; the id of a topic and a group follow.
pub(crate) const KEY_PREFIX: &str = "vanished-reader/";
/// The most positions that are remembered. Groups beyond them are reported, and their losses are not counted.
const MAX_POSITIONS: usize = 100_000;

/// A vanished group on one topic.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct VanishedReader {
    topic_id: Uuid,
    topic: String,
    group: String,
    partitions: BTreeMap<i32, UnreadOffsets>,
    /// Whether it is no throw-away group in spite of its name.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    has_come_back: bool,
}

/// Whether the end of a group's offsets on a topic is reported, and what it loses afterwards.
fn is_followed_on(topic: &TopicState, group: &str, has_come_back: bool) -> bool {
    is_followed(group, has_come_back, &topic.record.readers)
}

/// A [`KnownPosition`] that is gone or released, as it is stored.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
struct UnreadOffsets {
    /// The first one that it has neither read nor lost.
    next: i64,
    /// The end of its unread records when it vanished, or when it ceased to count.
    end: i64,
    /// Whether it still counts, so that the records which came since are its own too.
    #[serde(rename = "holdsTrim")]
    counts: bool,
}

impl UnreadOffsets {
    /// `end` is that of the log when the commit went.
    fn from_position(position: Option<KnownPosition>, end: i64) -> Self {
        let (next, end, counts) = match position {
            Some(KnownPosition::Gone { next, .. }) => (*next.start(), end, true),
            Some(KnownPosition::Released { unread, .. }) => (unread.start, unread.end, false),
            _ => (end, end, false),
        };
        Self { next, end, counts }
    }

    /// Moves on with a log of these offsets; answers how many records are lost.
    fn follow(&mut self, log: Range<i64>) -> i64 {
        let (last_seen_ms, is_certain) = (None, true);
        let before = match self.counts {
            true => KnownPosition::Gone {
                next: self.next..=self.next,
                last_seen_ms,
                is_certain,
            },
            false => KnownPosition::Released {
                unread: self.next..self.end,
                is_certain,
            },
        };
        let stepped = step(
            Some(before),
            Sighting::Missing { last_seen_ms },
            log.into(),
            Reading::NextOffset,
        );
        *self = Self::from_position(stepped.position, self.end);
        stepped
            .lost
            .map_or(0, |lost| lost.offsets.end - lost.offsets.start)
    }

    fn is_left(&self) -> bool {
        self.counts || self.next < self.end
    }
}

impl VanishedReader {
    fn key(&self) -> String {
        format!("{KEY_PREFIX}{}/{}", self.topic_id, self.group)
    }

    /// Whether it has a new loss, or is to be forgotten.
    fn is_outdated(&self, topic: &TopicState) -> bool {
        let mut partitions = self.partitions.iter();
        !is_followed_on(topic, &self.group, self.has_come_back)
            || partitions.any(|(number, unread)| {
                topic
                    .log(*number)
                    .is_some_and(|log| log.log_start() > unread.next)
            })
    }

    /// Follows the logs of its topic, which has these `readers`; answers how many records are lost.
    fn follow(&mut self, topic: &TopicState, readers: &[Reader]) -> i64 {
        if !is_followed_on(topic, &self.group, self.has_come_back) {
            self.partitions.clear();
        }
        let mut groups = readers.iter().filter(|reader| reader.kind.is_group());
        let present = groups.find(|reader| *reader.name == *self.group);
        let mut lost = 0_i64;
        self.partitions.retain(|partition, unread| {
            let state = present.map(|reader| reader.position(*partition).state);
            if state.is_some_and(|state| CountedPosition::of(state, false, i64::MAX).is_some()) {
                return false;
            }
            if let Some(log) = topic.log(*partition) {
                unread.next = log.skip_deleted_markers(unread.next);
                let (next, bounds) = (unread.next, log.bounds());
                let deleted = next..next.saturating_add(unread.follow(bounds.log_start..bounds.log_end));
                lost = lost.saturating_add(log.records_at_most(deleted));
            }
            unread.is_left()
        });
        lost
    }

    /// Its topic is deleted; answers how many records are lost.
    fn lose_all(&mut self) -> i64 {
        let partitions = std::mem::take(&mut self.partitions).into_values();
        let lost = partitions.map(|unread| unread.end.saturating_sub(unread.next).max(0));
        lost.fold(0, i64::saturating_add)
    }
}

/// The vanished groups of all topics.
#[derive(Debug)]
pub(crate) struct VanishedReaders {
    watch: Arc<ReaderWatch>,
    store: Store,
    /// By their keys in the store.
    readers: Mutex<BTreeMap<String, VanishedReader>>,
}

impl VanishedReaders {
    /// # Errors
    /// The store cannot be read.
    pub fn load(watch: Arc<ReaderWatch>, store: Store) -> Result<Self, StoreError> {
        let stored = store.scan(Table::Engine)?.into_iter();
        let readers = stored
            .filter(|(key, _)| key.starts_with(KEY_PREFIX.as_bytes()))
            // The state check has put the topic of an unreadable one in doubt.
            .filter_map(|(_, value)| serde_json::from_slice::<VanishedReader>(&value).ok())
            .map(|reader| (reader.key(), reader));
        Ok(Self {
            readers: Mutex::new(readers.collect()),
            watch,
            store,
        })
    }

    /// Reports the groups that have vanished since the last call. It has to precede a deletion, or what that
    /// takes from them counts as gone before. Blocks.
    pub(crate) fn note_removed(&self) {
        let mut readers = self.readers.lock();
        let mut batch = Batch::new();
        self.add_removed(&mut readers, &mut batch);
        self.write(batch);
    }

    /// Reports the groups that have vanished since the last call, and what vanished ones have lost. Blocks.
    pub fn report(&self) {
        self.update(false);
    }

    /// Reports the groups that have vanished, and forgets those that are back, which costs a list of the readers of their topics.
    pub(crate) fn report_and_prune(&self) {
        self.update(true);
    }

    fn update(&self, prunes: bool) {
        let mut readers = self.readers.lock();
        let mut batch = Batch::new();
        self.add_removed(&mut readers, &mut batch);
        let mut present: BTreeMap<Uuid, Vec<Reader>> = BTreeMap::new();
        readers.retain(|key, reader| {
            let topic = self.watch.catalog.by_id(reader.topic_id);
            if !prunes && topic.as_ref().is_some_and(|topic| !reader.is_outdated(topic)) {
                return true;
            }
            let before = reader.partitions.clone();
            let lost = match &topic {
                Some(topic) => {
                    let present = present.entry(reader.topic_id);
                    reader.follow(
                        topic,
                        present.or_insert_with(|| self.watch.readers.observed(topic)),
                    )
                }
                None => reader.lose_all(),
            };
            if lost > 0 {
                self.report_lost(reader, topic.as_deref(), lost);
            }
            if reader.partitions.is_empty() {
                batch.remove(Table::Engine, key.as_str());
            } else if reader.partitions != before {
                batch.put_json(Table::Engine, key.as_str(), reader);
            }
            !reader.partitions.is_empty()
        });
        self.write(batch);
    }

    fn write(&self, batch: Batch) {
        if !batch.is_empty()
            && let Err(error) = self.store.write_blocking(batch)
        {
            tracing::warn!(%error, "cannot store the positions of vanished groups");
        }
    }

    fn add_removed(&self, readers: &mut BTreeMap<String, VanishedReader>, batch: &mut Batch) {
        let mut by_group: BTreeMap<_, Vec<RemovedCommit>> = BTreeMap::new();
        for commit in self.watch.readers.groups.take_removed() {
            let key = (
                Arc::clone(&commit.key.topic),
                Arc::clone(&commit.key.group),
                commit.cause,
            );
            by_group.entry(key).or_default().push(commit);
        }
        if by_group.is_empty() {
            return;
        }
        let mut remembered: usize = readers.values().map(|reader| reader.partitions.len()).sum();
        for ((topic, group, cause), commits) in by_group {
            let topic = self.watch.catalog.by_name(&topic);
            let Some(topic) = topic.filter(|topic| topic.record.is_guarded()) else {
                continue;
            };
            let Some(vanished) = self.report_vanished(&topic, &group, cause, &commits) else {
                continue;
            };
            remembered += vanished.partitions.len();
            if remembered > MAX_POSITIONS {
                continue;
            }
            let key = vanished.key();
            let known = readers.entry(key.clone()).or_insert_with(|| vanished.clone());
            known.partitions.extend(vanished.partitions);
            known.partitions.retain(|_, unread| unread.is_left());
            if known.partitions.is_empty() {
                readers.remove(&key);
                batch.remove(Table::Engine, key);
            } else {
                batch.put_json(Table::Engine, key, known);
            }
        }
    }

    /// Emits the event if the group had unread records. `None` for one that is not followed.
    fn report_vanished(
        &self,
        topic: &TopicState,
        group: &str,
        cause: VanishCause,
        commits: &[RemovedCommit],
    ) -> Option<VanishedReader> {
        let record = &topic.record;
        let has_come_back = self.watch.readers.groups.has_come_back(group, &record.name);
        if !is_followed_on(topic, group, has_come_back) {
            return None;
        }
        let reading = Reading::named(ReaderKind::Group, group, &record.readers);
        let goes_on = cause == VanishCause::Expired;
        let mut positions = Vec::new();
        let mut partitions = BTreeMap::new();
        for RemovedCommit { key, last, .. } in commits {
            let Some((records, log)) = topic.log(key.partition).zip(offsets(topic, key.partition)) else {
                continue;
            };
            let (offset, end) = (
                records.gaps().cross_commit(reading, last.offset, log.end),
                log.end,
            );
            let before = match last.is_on(record.id) && !last.beyond_end {
                true => KnownPosition::Committed { offset },
                false => KnownPosition::NotBegun,
            };
            // The engine has seen the last commit, so it knows whether the next record is deleted.
            let seen = match goes_on && last.is_on(record.id) && reading.next_offset(offset) >= log.start {
                true => Sighting::Missing { last_seen_ms: None },
                false => Sighting::Ended,
            };
            let stepped = step(Some(before), seen, log.into(), reading);
            positions.extend(stepped.vanished_at.map(|next| LastPosition {
                partition: key.partition,
                offset: Some(reading.commit_for(next)),
                unread: records.records_at_most(next..end),
            }));
            let mut unread = UnreadOffsets::from_position(stepped.position, end);
            // A group that stands before the last marker loses nothing with its topic.
            if records.records_at_most(unread.next..unread.end) == 0 {
                unread.end = unread.next;
            }
            partitions.insert(key.partition, unread);
        }
        let vanished = VanishedGroup {
            topic: &record.name,
            group,
            cause,
            positions: &positions,
        };
        if vanished.unread() > 0 {
            let owner = record.owner.as_ref();
            let events = &self.watch.events;
            events.emit(
                EventKind::ReaderVanished,
                &record.name,
                owner,
                vanished.to_string(),
            );
        }
        Some(VanishedReader {
            topic_id: record.id,
            topic: record.name.clone(),
            group: group.to_owned(),
            partitions,
            has_come_back,
        })
    }

    fn report_lost(&self, reader: &VanishedReader, topic: Option<&TopicState>, lost: i64) {
        let name = &reader.topic;
        self.watch.count(name, &reader.group, ReaderKind::Group, lost);
        let loss = NewLoss::of_reader(LossCause::Lost, &reader.group);
        self.watch.new_losses.add(name, [loss]);
        let message = format!(
            "up to {} of topic {name} {} deleted that {} had not read before it vanished",
            text::plural(lost, "record"),
            if lost == 1 { "was" } else { "were" },
            text::name(&reader.group)
        );
        let owner = topic.and_then(|topic| topic.record.owner.as_ref());
        self.watch
            .events
            .emit(EventKind::RecordsLost, name, owner, message);
    }
}
