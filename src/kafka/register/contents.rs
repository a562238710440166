//! The last record of each key of the register. Pure.
use std::collections::BTreeMap;
use std::hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher};
use std::sync::Arc;

use tidemark_core::units::MINUTE_MS;

use super::entry::{Heartbeat, Key, TopicEntry};

/// How long after its last heartbeat a writer counts as the manager of its topics, ms.
const OWNERSHIP_LASTS_MS: u64 = 5 * MINUTE_MS.unsigned_abs();
/// The memory budget, bytes; what a record takes beside its value, and what a commit takes when it is restored.
const MAX_BYTES: usize = 64 << 20;
const RECORD_BYTES: usize = 256;
const COMMIT_BYTES: usize = 32;

/// The memory budget is spent.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Full;

#[derive(Debug)]
enum Value {
    Heartbeat(i64),
    Entry(Arc<TopicEntry>),
    /// An entry of this process, by its [`digest`].
    Own(u64),
    Invalid,
}

#[derive(Debug)]
struct Slot {
    offset: i64,
    bytes: usize,
    value: Value,
}

/// The entry of another writer.
#[derive(Debug, Clone)]
pub(crate) struct ForeignEntry {
    pub key: Key,
    pub entry: Arc<TopicEntry>,
    /// Whether its writer has a recent heartbeat.
    pub is_live: bool,
}

#[derive(Debug, Default)]
pub(crate) struct Contents {
    slots: BTreeMap<Key, Slot>,
    bytes: usize,
}

pub(crate) fn digest(value: &[u8]) -> u64 {
    BuildHasherDefault::<DefaultHasher>::default().hash_one(value)
}

impl Contents {
    /// Takes in the record at `offset`. `own` is the id of this process, if it is a writer.
    pub fn take(
        &mut self,
        offset: i64,
        key: Key,
        value: Option<&[u8]>,
        own: Option<&str>,
    ) -> Result<(), Full> {
        let others = self.bytes - self.slots.get(&key).map_or(0, |slot| slot.bytes);
        let Some(raw) = value else {
            self.slots.remove(&key);
            self.bytes = others;
            return Ok(());
        };
        let value = if key.is_heartbeat() {
            serde_json::from_slice(raw).map_or(Value::Invalid, |Heartbeat { at_ms }| Value::Heartbeat(at_ms))
        } else if own == Some(key.writer.as_str()) {
            Value::Own(digest(raw))
        } else {
            let entry = TopicEntry::parse(raw).filter(|entry| entry.commits() < MAX_BYTES / COMMIT_BYTES / 2);
            entry.map_or(Value::Invalid, |entry| Value::Entry(Arc::new(entry)))
        };
        let bytes = match &value {
            Value::Entry(entry) => RECORD_BYTES + raw.len() + entry.commits() * COMMIT_BYTES,
            _ => RECORD_BYTES,
        };
        if others + bytes > MAX_BYTES {
            return Err(Full);
        }
        self.bytes = others + bytes;
        self.slots.insert(key, Slot { offset, bytes, value });
        Ok(())
    }

    /// Forgets the records that retention or a purge has deleted, so that their writers publish them again.
    pub fn drop_below(&mut self, log_start: i64) {
        self.slots.retain(|_, slot| slot.offset >= log_start);
        self.bytes = self.slots.values().map(|slot| slot.bytes).sum();
    }

    /// How far the last heartbeat of a writer lies from `now_ms`, in either direction.
    pub fn heartbeat_age_ms(&self, writer: &str, now_ms: i64) -> Option<u64> {
        match self.slots.get(&Key::heartbeat(writer))?.value {
            Value::Heartbeat(at_ms) => Some(now_ms.abs_diff(at_ms)),
            _ => None,
        }
    }

    /// The entries that others have written of a topic; `None` is one that is invalid.
    pub fn of_topic(&self, topic: &str, now_ms: i64) -> impl Iterator<Item = Option<ForeignEntry>> {
        let slots = self.slots.range(Key::entry(topic, "")..);
        let slots = slots.take_while(move |(key, _)| key.topic == topic);
        slots.filter_map(move |(key, slot)| match &slot.value {
            Value::Entry(entry) => Some(Some(ForeignEntry {
                key: key.clone(),
                entry: Arc::clone(entry),
                is_live: self
                    .heartbeat_age_ms(&key.writer, now_ms)
                    .is_some_and(|ms| ms < OWNERSHIP_LASTS_MS),
            })),
            Value::Invalid => Some(None),
            Value::Heartbeat(_) | Value::Own(_) => None,
        })
    }

    /// By topic, the digests of the entries of this process.
    pub fn own(&self) -> BTreeMap<String, u64> {
        let own = self.slots.iter().filter_map(|(key, slot)| match slot.value {
            Value::Own(digest) => Some((key.topic.clone(), digest)),
            _ => None,
        });
        own.collect()
    }
}
