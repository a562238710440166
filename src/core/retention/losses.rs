//! The readers that would lose records by a change, in little memory: there can be a million pairs of reader
//! and partition, of which messages name a few.
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::Arc;

use super::hints::Hints;
use super::readers::{CountedPosition, Reader, Reading};
use crate::contract::{ClosestReader, MOST_READERS_LISTED, ReaderKind, ReaderTotal};

/// A reader that would lose records on a partition.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AtRisk {
    pub kind: ReaderKind,
    /// Group id, or client id and address.
    pub name: Arc<str>,
    pub partition: i32,
    pub counted_position: CountedPosition,
    /// The first and the end of the offsets it has not read and would lose.
    pub lost: Range<i64>,
    pub(super) unread: i64,
    /// Where `start` is an upper bound: the offset up to which records go for certain.
    pub(super) certain_to: Option<i64>,
    pub(crate) reading: Reading,
    pub(super) gone: Option<LastSeen>,
    /// Whether its offset on this partition is gone, while the group has others.
    pub(super) is_expired: bool,
    /// Whether it counts at the first offset that it may have skipped, and has its commit elsewhere.
    pub has_skipped: bool,
    /// Whether it is at risk only because it has stopped, and so has the longer safety margin.
    pub(super) is_later: bool,
    /// The position from which it is no longer in the way: after the last data record that would be taken.
    pub safe_at: i64,
    pub log_start: i64,
    /// The log start offset that the change would give.
    pub start: i64,
    /// Whether records are deleted for certain; else they may be.
    pub certain: bool,
    /// Whether an open transaction blocks consumers with `isolation.level=read_committed` at its position.
    pub blocked_by_transaction: bool,
}

/// When a reader that is gone was last seen, ms; negative where that is not known.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct LastSeen(pub i64);

impl AtRisk {
    /// Records at risk, as a span of offsets: an upper bound where there are gaps and markers, exact where
    /// zero.
    pub fn records(&self) -> i64 {
        self.unread
    }

    /// Whether it is a group whose offset on this partition has yet to expire.
    pub fn can_expire(&self) -> bool {
        self.kind == ReaderKind::Group && self.gone.is_none() && !self.is_expired
    }

    /// How many of them go for certain, where the new log start is known by its bounds only.
    pub(crate) fn records_at_least(&self) -> Option<i64> {
        let certain = self.certain_to?.saturating_sub(self.lost.start);
        Some(certain.clamp(0, self.unread.max(0)))
    }
}

/// All losses of a change, by partition and then by reader.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Losses {
    readers: Vec<(Arc<str>, Reading)>,
    partitions: Vec<i32>,
    pairs: Vec<Pair>,
    /// By the reader's place.
    totals: BTreeMap<usize, ReaderTotal>,
    /// The readers that are gone.
    pub(crate) gone: BTreeMap<Arc<str>, ReaderKind>,
    /// The groups that are still there, and lose records where their offset is gone.
    pub(crate) expired: BTreeSet<Arc<str>>,
    /// Whether all lasting readers of the topic are gone, also those that lose nothing.
    pub(crate) are_all_gone: bool,
    pub(crate) hints: Hints,
    /// The readers that lose records on some partition only within the safety margin of a stopped reader.
    pub(super) stopped: BTreeSet<Arc<str>>,
    /// The one of them with least time left, where that is known.
    pub(crate) closest_stopped: Option<ClosestReader>,
    /// Whether any reader loses a record within the safety margin of a running one.
    has_early_loss: bool,
    /// By the reader's place.
    at_stake: BTreeMap<usize, GroupAtStake>,
}

/// What a group has not read of the partitions on which it loses records.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct GroupAtStake {
    pub name: Arc<str>,
    /// As a span of offsets.
    pub unread: i64,
    pub has_members: bool,
}

/// What one reader would lose on one partition.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Loss<'a> {
    pub kind: ReaderKind,
    /// Group id, or client id and address.
    pub name: &'a Arc<str>,
    pub partition: i32,
    /// Records it would lose, as a span of offsets.
    pub records: i64,
    /// The first offset it has not read and would lose.
    pub from: i64,
    pub(super) reading: Reading,
    /// The reader's and the partition's place among those of these losses.
    pub(super) place: (usize, usize),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Pair {
    reader: u32,
    partition: u32,
    kind: ReaderKind,
    from: i64,
    records: i64,
}

impl Losses {
    pub(super) fn for_readers(readers: Vec<(Arc<str>, Reading)>) -> Self {
        Self {
            readers,
            ..Self::default()
        }
    }

    /// How many pairs of reader and partition there are.
    pub fn len(&self) -> usize {
        self.pairs.len()
    }

    /// How many readers lose a record.
    pub fn reader_count(&self) -> usize {
        self.totals.len()
    }

    /// Whether no reader loses a record.
    pub fn is_empty(&self) -> bool {
        self.pairs.is_empty()
    }

    /// Whether a reader is at risk only because it has stopped.
    pub fn has_stopped_reader(&self) -> bool {
        !self.stopped.is_empty()
    }

    /// Whether no reader would be at risk if all of them ran.
    pub fn are_all_of_stopped_readers(&self) -> bool {
        self.has_stopped_reader() && !self.has_early_loss
    }

    pub(super) fn note_time_left(&mut self, reader: Option<ClosestReader>) {
        self.closest_stopped = ClosestReader::of(self.closest_stopped.take().into_iter().chain(reader));
    }

    pub fn has_gone_reader(&self) -> bool {
        !self.gone.is_empty()
    }

    pub fn iter(&self) -> impl Iterator<Item = Loss<'_>> {
        self.pairs.iter().filter_map(|pair| {
            let place = (pair.reader as usize, pair.partition as usize);
            let (name, reading) = self.readers.get(place.0)?;
            Some(Loss {
                kind: pair.kind,
                name,
                partition: *self.partitions.get(place.1)?,
                records: pair.records,
                from: pair.from,
                reading: *reading,
                place,
            })
        })
    }

    /// The sums of each reader, those with most to lose first.
    pub fn totals(&self) -> Vec<&ReaderTotal> {
        let mut totals: Vec<_> = self.totals.iter().collect();
        totals.sort_by_key(|(reader, total)| {
            let can_catch_up = self
                .readers
                .get(**reader)
                .is_none_or(|(_, reading)| *reading != Reading::FromStart);
            (can_catch_up, Reverse(total.records_at_risk), &total.name)
        });
        totals.into_iter().map(|(_, total)| total).collect()
    }

    /// The groups that have more unread than they lose for certain.
    pub(crate) fn at_stake(&self) -> impl Iterator<Item = &GroupAtStake> {
        let groups = self.at_stake.iter();
        let with_more = groups.filter(|(place, group)| {
            let total = self.totals.get(place);
            total.is_some_and(|total| group.unread > total.records_at_least)
        });
        with_more.map(|(_, group)| group)
    }

    /// Notes what a reader at risk has not read of a log that ends at `end`, if it is a group with a commit there.
    pub(super) fn note_unread(&mut self, (place, reader): (usize, &Reader), risk: &AtRisk, end: i64) {
        if risk.can_expire() && matches!(risk.counted_position, CountedPosition::At(_)) {
            let group = self.at_stake.entry(place).or_insert_with(|| GroupAtStake {
                name: Arc::clone(&risk.name),
                unread: 0,
                has_members: !reader.is_empty,
            });
            group.unread = group.unread.saturating_add(end.saturating_sub(risk.lost.start));
        }
    }

    /// How many readers and partitions there are.
    pub(super) fn places(&self) -> (usize, usize) {
        (self.readers.len(), self.partitions.len())
    }

    /// Begins a partition: the losses that are pushed next are on it.
    pub(super) fn on(&mut self, partition: i32) {
        self.partitions.push(partition);
    }

    /// Adds the reader with this place in the list that these losses were made of.
    pub(super) fn push(&mut self, reader: usize, risk: &AtRisk) {
        let total = self.totals.entry(reader).or_insert_with(|| ReaderTotal {
            kind: risk.kind,
            name: risk.name.to_string(),
            partitions: 0,
            records_at_risk: 0,
            records_at_least: 0,
            live: None,
            is_stopped: false,
            is_gone: false,
            behind_ms: None,
            detail: None,
        });
        total.partitions = total.partitions.saturating_add(1);
        total.records_at_risk = total.records_at_risk.saturating_add(risk.records());
        // A reader whose position is unknown may have read them all.
        if !risk.counted_position.is_unknown() {
            let certain = risk.records_at_least().unwrap_or(risk.records());
            total.records_at_least = total.records_at_least.saturating_add(certain);
        }
        self.gone
            .extend(risk.gone.map(|_| (Arc::clone(&risk.name), risk.kind)));
        self.expired
            .extend(risk.is_expired.then(|| Arc::clone(&risk.name)));
        self.stopped.extend(risk.is_later.then(|| Arc::clone(&risk.name)));
        self.has_early_loss |= !risk.is_later;
        if total.detail.is_none() && !total.is_stopped {
            (total.detail, total.is_gone) = (risk.circumstance(), risk.gone.is_some());
            total.is_stopped = risk.is_later && !total.is_gone && !risk.is_expired;
        }
        let partition = self.partitions.len().saturating_sub(1);
        if let (Ok(reader), Ok(partition)) = (u32::try_from(reader), u32::try_from(partition)) {
            self.pairs.push(Pair {
                reader,
                partition,
                kind: risk.kind,
                from: risk.lost.start,
                records: risk.records(),
            });
        }
    }
}

/// The readers with most to lose, most first, and no more of them than are listed. Those from the start come
/// before all others: they block the change whatever the others do.
#[derive(Debug, Default)]
pub(super) struct Worst(Vec<AtRisk>);

impl Worst {
    /// Adds it if it is among the worst.
    pub fn offer(&mut self, risk: AtRisk) {
        let key = |risk: &AtRisk| {
            let can_catch_up = risk.reading != Reading::FromStart;
            (can_catch_up, Reverse(risk.records()), risk.partition)
        };
        let before = |one: &AtRisk, other: &AtRisk| {
            key(one)
                .cmp(&key(other))
                .then_with(|| one.name.cmp(&other.name))
                .is_lt()
        };
        let full = self.0.len() == MOST_READERS_LISTED;
        if full && self.0.last().is_none_or(|last| !before(&risk, last)) {
            return;
        }
        let at = self.0.partition_point(|listed| before(listed, &risk));
        self.0.insert(at, risk);
        self.0.truncate(MOST_READERS_LISTED);
    }

    pub fn into_list(self) -> Vec<AtRisk> {
        self.0
    }
}
