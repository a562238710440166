//! The offsets of open transactions, which are committed if their transaction is.
//!
//! An offset is pending here before that is durable, and until its removal is: both err on the side of
//! UNSTABLE_OFFSET_COMMIT. As in Kafka, of two commits on a partition the one that was sent later holds,
//! whichever transaction ends first.
//!
//! A restart drops an offset that a later commit has superseded. OffsetFetch then returns the later offset,
//! where Kafka answers UNSTABLE_OFFSET_COMMIT until the transaction ends.
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;

use tidemark_log::store::{Batch, Table};

use crate::groups::codec;
use crate::groups::record::{CommittedOffset, PositionKey};

/// A pending offset without its texts, bytes; at least what the position takes that it becomes.
const PENDING_OFFSET: usize = 384;

pub(super) fn weight(key: &PositionKey, value: &CommittedOffset) -> usize {
    PENDING_OFFSET + 2 * key.group.len() + key.topic.len() + value.metadata.len()
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PendingOffset {
    pub key: PositionKey,
    pub producer_id: i64,
    /// Grows with each pending offset.
    pub sequence: u64,
    pub value: CommittedOffset,
    /// A later commit is durable, so this one changes nothing. It is not in the store then.
    pub is_superseded: bool,
}

/// What to do with the stored entry of a pending offset.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PendingEdit {
    Put,
    Supersede,
    Remove,
}

/// One change to write.
#[derive(Debug)]
pub struct PendingOffsetRecord {
    pub edit: PendingEdit,
    pub offset: PendingOffset,
}

impl PendingOffsetRecord {
    pub fn add_to(&self, batch: &mut Batch) {
        let offset = &self.offset;
        let key = [
            &offset.producer_id.to_be_bytes()[..],
            &codec::position_key(&offset.key),
        ]
        .concat();
        if self.edit == PendingEdit::Put {
            let value = [
                &offset.sequence.to_be_bytes()[..],
                &codec::commit_value(&offset.value),
            ]
            .concat();
            batch.put(Table::PendingOffsets, key, value);
        } else {
            batch.remove(Table::PendingOffsets, key);
        }
    }
}

impl PendingOffset {
    /// Decodes an entry of [`Table::PendingOffsets`].
    pub fn read(key: &[u8], value: &[u8]) -> Option<Self> {
        let ((producer_id, key), (sequence, value)) = (key.split_first_chunk()?, value.split_first_chunk()?);
        Some(Self {
            key: codec::read_position_key(key)?,
            producer_id: i64::from_be_bytes(*producer_id),
            sequence: u64::from_be_bytes(*sequence),
            value: codec::read_commit_value(value)?,
            is_superseded: false,
        })
    }
}

#[derive(Debug, Default)]
pub(super) struct PendingOffsets {
    /// By position and producer id.
    offsets: BTreeMap<(PositionKey, i64), PendingOffset>,
    by_producer: HashMap<i64, BTreeSet<PositionKey>>,
    next_sequence: u64,
    held: usize,
}

impl PendingOffsets {
    /// Bytes that they hold in memory.
    pub fn held_bytes(&self) -> usize {
        self.held
    }

    pub(crate) fn next_sequence(&self) -> u64 {
        self.next_sequence
    }

    pub fn all(&self) -> impl Iterator<Item = &PendingOffset> {
        self.offsets.values()
    }

    pub fn producers(&self) -> impl Iterator<Item = i64> {
        self.by_producer.keys().copied()
    }

    pub fn get(&self, key: &PositionKey, producer_id: i64) -> Option<&PendingOffset> {
        self.offsets.get(&(key.clone(), producer_id))
    }

    pub(crate) fn of_producer(&self, producer_id: i64) -> impl Iterator<Item = &PendingOffset> {
        let keys = self.by_producer.get(&producer_id).into_iter().flatten();
        keys.filter_map(move |key| self.get(key, producer_id))
    }

    pub(crate) fn of_group<'a>(&'a self, group: &'a str) -> impl Iterator<Item = &'a PendingOffset> {
        let from = self.starting_at(group, "", i32::MIN);
        from.take_while(move |offset| *offset.key.group == *group)
    }

    pub fn on_topic<'a>(&'a self, group: &'a str, topic: &'a str) -> impl Iterator<Item = &'a PendingOffset> {
        let from = self.starting_at(group, topic, i32::MIN);
        from.take_while(move |offset| *offset.key.group == *group && *offset.key.topic == *topic)
    }

    pub(crate) fn on_partition<'a>(
        &'a self,
        group: &'a str,
        topic: &'a str,
        partition: i32,
    ) -> impl Iterator<Item = &'a PendingOffset> {
        let from = self.starting_at(group, topic, partition);
        from.take_while(move |offset| {
            (&*offset.key.group, &*offset.key.topic, offset.key.partition) == (group, topic, partition)
        })
    }

    /// Allocates nothing while no offset is pending.
    fn starting_at(&self, group: &str, topic: &str, partition: i32) -> impl Iterator<Item = &PendingOffset> {
        let range = (!self.offsets.is_empty()).then(|| {
            let key = PositionKey {
                group: Arc::from(group),
                topic: Arc::from(topic),
                partition,
            };
            self.offsets.range((key, i64::MIN)..)
        });
        range.into_iter().flatten().map(|(_, offset)| offset)
    }

    /// Adds an offset, or replaces that of the same producer.
    pub fn put(&mut self, offset: PendingOffset) {
        self.next_sequence = self.next_sequence.max(offset.sequence.saturating_add(1));
        self.held += weight(&offset.key, &offset.value);
        let keys = self.by_producer.entry(offset.producer_id).or_default();
        keys.insert(offset.key.clone());
        if let Some(old) = self
            .offsets
            .insert((offset.key.clone(), offset.producer_id), offset)
        {
            self.held -= weight(&old.key, &old.value);
        }
    }

    /// The record is durable. It says nothing about an offset that has replaced its own since.
    pub fn apply(&mut self, PendingOffsetRecord { edit, offset }: &PendingOffsetRecord) {
        let entry = (offset.key.clone(), offset.producer_id);
        let known = self.offsets.get_mut(&entry);
        let Some(known) = known.filter(|known| known.sequence == offset.sequence) else {
            return;
        };
        match edit {
            PendingEdit::Put => {}
            PendingEdit::Supersede => known.is_superseded = true,
            PendingEdit::Remove => {
                self.held -= weight(&known.key, &known.value);
                self.offsets.remove(&entry);
                let keys = self.by_producer.entry(offset.producer_id).or_default();
                keys.remove(&offset.key);
                if keys.is_empty() {
                    self.by_producer.remove(&offset.producer_id);
                }
            }
        }
    }

    /// Marks the offsets for which `is_beyond_end` holds; each start finds them again.
    pub fn mark_beyond_end(&mut self, is_beyond_end: impl Fn(&PositionKey, &CommittedOffset) -> bool) {
        for offset in self.offsets.values_mut() {
            offset.value.beyond_end |= is_beyond_end(&offset.key, &offset.value);
        }
    }
}
