//! The last record of each key of the register. Pure.
use std::collections::BTreeMap;
use std::fmt;
use std::hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher};
use std::sync::Arc;

use tidemark_core::text;
use tidemark_core::units::{MINUTE_MS, show_bytes};

use super::RegisterWriter;
use super::entry::{Flaw, Heartbeat, Key, TopicEntry};

/// How long after its last heartbeat a writer counts as the manager of its topics, ms.
const OWNERSHIP_LASTS_MS: u64 = 5 * MINUTE_MS.unsigned_abs();
/// The memory budget of the entries, bytes. The keys of those that do not fit may take half as much again.
pub(super) const MAX_BYTES: usize = 64 << 20;
/// What a record takes beside its key and its value, bytes.
const RECORD_BYTES: usize = 256;

/// Why records were passed over of which not even the topic is known.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Gap {
    /// A batch is damaged, or expands beyond so many bytes.
    Batch(usize),
    Keys,
}

impl fmt::Display for Gap {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Batch(bytes) => write!(
                formatter,
                "a batch is damaged or exceeds the limit of {}",
                shown(*bytes)
            ),
            Self::Keys => write!(
                formatter,
                "its keys exceed the memory limit of {}",
                shown(MAX_BYTES)
            ),
        }
    }
}

pub(super) fn shown(bytes: usize) -> String {
    show_bytes(i64::try_from(bytes).unwrap_or(i64::MAX))
}

/// An entry of this process.
#[derive(Debug, Clone, Copy)]
pub(crate) struct OwnEntry {
    pub digest: u64,
    /// See [`TopicEntry::has_history`].
    pub has_history: bool,
    pub is_rules_only: bool,
}

#[derive(Debug)]
enum Value {
    Heartbeat(i64),
    /// What is understood of another writer's entry, and why that is not all.
    Foreign(Option<Arc<TopicEntry>>, Option<Flaw>),
    Own(OwnEntry),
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
    /// As much as is understood of it.
    pub entry: Option<Arc<TopicEntry>>,
    /// Why that is not all.
    pub flaw: Option<Flaw>,
    /// Whether its writer runs.
    pub is_live: bool,
}

#[derive(Debug, Default)]
pub(crate) struct Contents {
    /// This process, if it is a writer.
    writer: Option<RegisterWriter>,
    slots: BTreeMap<Key, Slot>,
    bytes: usize,
    /// The offset of the last record that was passed over.
    gap: Option<(i64, Gap)>,
    /// The end of the register at the first read. A later record was written while this process ran.
    first_end: Option<i64>,
}

pub(crate) fn digest(value: &[u8]) -> u64 {
    BuildHasherDefault::<DefaultHasher>::default().hash_one(value)
}

impl Contents {
    pub fn new(writer: Option<RegisterWriter>) -> Self {
        Self {
            writer,
            ..Self::default()
        }
    }

    /// Takes in the record at `offset`.
    pub fn take(&mut self, offset: i64, key: Key, value: Option<&[u8]>) {
        self.bytes -= self.slots.remove(&key).map_or(0, |slot| slot.bytes);
        let Some(raw) = value else {
            return;
        };
        let mut bytes = RECORD_BYTES + key.topic.len() + key.writer.len();
        let value = if key.is_heartbeat() {
            let Ok(Heartbeat { at_ms }) = serde_json::from_slice(raw) else {
                return;
            };
            Value::Heartbeat(at_ms)
        } else if self.writer.as_ref().is_some_and(|own| own.id == key.writer) {
            let (entry, _) = TopicEntry::parse(raw);
            Value::Own(OwnEntry {
                digest: digest(raw),
                has_history: entry.as_ref().is_some_and(TopicEntry::has_history),
                is_rules_only: entry.is_some_and(|entry| entry.is_rules_only),
            })
        } else {
            let (value, parsed_bytes) = self.foreign(raw);
            bytes += parsed_bytes;
            value
        };
        if self.bytes + bytes > MAX_BYTES / 2 * 3 {
            return self.pass_over(offset, Gap::Keys);
        }
        self.bytes += bytes;
        self.slots.insert(key, Slot { offset, bytes, value });
    }

    /// The value of another writer's entry, and the memory that it takes.
    fn foreign(&self, raw: &[u8]) -> (Value, usize) {
        let over_budget = (Value::Foreign(None, Some(Flaw::OverBudget)), 0);
        if self.bytes + raw.len() > MAX_BYTES {
            return over_budget;
        }
        let (entry, flaw) = TopicEntry::parse(raw);
        let bytes = entry
            .as_ref()
            .map_or(0, |entry| raw.len() + entry.bytes_beside_texts());
        if self.bytes + bytes > MAX_BYTES {
            return over_budget;
        }
        (Value::Foreign(entry.map(Arc::new), flaw), bytes)
    }

    pub fn pass_over(&mut self, offset: i64, gap: Gap) {
        self.gap = Some((offset, gap));
    }

    pub fn gap(&self) -> Option<Gap> {
        self.gap.map(|(_, gap)| gap)
    }

    /// A read has come to the `end`.
    pub fn reach(&mut self, end: i64) {
        self.first_end.get_or_insert(end);
    }

    /// Forgets the records that retention or a purge has deleted, so that their writers publish them again.
    pub fn drop_below(&mut self, log_start: i64) {
        self.slots.retain(|_, slot| slot.offset >= log_start);
        self.gap.take_if(|(offset, _)| *offset < log_start);
        self.bytes = self.slots.values().map(|slot| slot.bytes).sum();
    }

    /// How far the last heartbeat of a writer lies from `now_ms`, in either direction.
    pub fn heartbeat_age_ms(&self, writer: &str, now_ms: i64) -> Option<u64> {
        match self.slots.get(&Key::heartbeat(writer))?.value {
            Value::Heartbeat(at_ms) => Some(now_ms.abs_diff(at_ms)),
            _ => None,
        }
    }

    /// Whether an entry is of this very process before it lost its id. That had the same manifests on the same host, and
    /// has sent no heartbeat since.
    fn is_of_former_self(&self, key: &Key, entry: &TopicEntry) -> bool {
        let is_alike = |own: &RegisterWriter| {
            own.directory.is_some()
                && own.directory == entry.resource.directory
                && text::name(&own.name) == entry.writer
        };
        let is_early = |heartbeat: &Slot| self.first_end.is_none_or(|end| heartbeat.offset < end);
        self.writer.as_ref().is_some_and(is_alike)
            && self.slots.get(&Key::heartbeat(&key.writer)).is_none_or(is_early)
    }

    /// The entries that others have written under the name of a topic.
    pub fn of_name(&self, topic: &str, now_ms: i64) -> impl Iterator<Item = ForeignEntry> {
        let slots = self.slots.range(Key::entry(topic, "")..);
        let slots = slots.take_while(move |(key, _)| key.topic == topic);
        slots.filter_map(move |(key, slot)| {
            let Value::Foreign(entry, flaw) = &slot.value else {
                return None;
            };
            let age_ms = self.heartbeat_age_ms(&key.writer, now_ms);
            Some(ForeignEntry {
                key: key.clone(),
                entry: entry.clone(),
                flaw: *flaw,
                is_live: age_ms.is_some_and(|ms| ms < OWNERSHIP_LASTS_MS)
                    && !entry
                        .as_ref()
                        .is_some_and(|entry| self.is_of_former_self(key, entry)),
            })
        })
    }

    /// The entries that others have written of the topic with this id, or may have.
    pub fn of_topic(&self, topic: &str, id: &str, now_ms: i64) -> Vec<ForeignEntry> {
        let entries = self.of_name(topic, now_ms);
        Vec::from_iter(entries.filter(|found| found.entry.as_ref().is_none_or(|entry| entry.topic_id == id)))
    }

    pub fn has_own(&self, topic: &str) -> bool {
        self.writer
            .as_ref()
            .is_some_and(|own| self.slots.contains_key(&Key::entry(topic, &own.id)))
    }

    /// The entries of this process, by topic.
    pub fn own(&self) -> BTreeMap<String, OwnEntry> {
        let own = self.slots.iter().filter_map(|(key, slot)| match slot.value {
            Value::Own(entry) => Some((key.topic.clone(), entry)),
            _ => None,
        });
        own.collect()
    }
}
