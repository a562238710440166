//! The segments of one partition in memory, as Kafka's `LogSegments`.
//!
//! Invariants: base offsets rise strictly; the last segment of the profile is the active one; `log_end` is
//! the offset after its last record.
use std::cmp::Ordering;

use tidemark_core::retention::{SegmentFacts, SegmentProfile};

use crate::record::batch::BatchHeader;
use crate::segment::active_segment::ActiveSegment;
use crate::segment::damage::Damage;
use crate::segment::segment_view::SegmentView;
use crate::segment::txn_indexes::{TxnIndex, TxnIndexes};

/// A place in the files of a log.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct LogPosition {
    pub base_offset: i64,
    /// Bytes of that segment before it.
    pub bytes: u64,
}

/// All segments, and what is known of them beyond their files.
#[derive(Debug)]
pub(crate) struct LogSegments {
    pub profile: SegmentProfile,
    pub active: ActiveSegment,
    pub log_end: i64,
    pub damage: Damage,
    pub txn_indexes: TxnIndexes,
    /// Base offset and length of each segment that was [cut](Self::cut).
    pub cut_lengths: Vec<(i64, u64)>,
}

impl LogSegments {
    /// Base offset of the oldest segment.
    pub fn first_base(&self) -> i64 {
        self.profile
            .get(0)
            .map_or(self.active.base_offset, |first| first.base_offset)
    }

    /// The offset of the next record. A gap at the log end belongs to the segment that gets this record, so that
    /// the deletion of earlier segments leaves a position in the gap within the log.
    pub fn next_offset(&self) -> i64 {
        self.profile.gaps.skip(self.log_end)
    }

    /// The base offset of the next segment: the log end, unless the gap there leaves a segment too few of its
    /// offsets, as after the loss of a long log.
    pub fn next_base(&self) -> i64 {
        match self.next_offset() - self.log_end > i64::from(i32::MAX / 2) {
            true => self.next_offset(),
            false => self.log_end,
        }
    }

    /// The segment that holds `offset`, or would, prepared for a search for `wanted`.
    pub fn view(&self, offset: i64, wanted: i64) -> Option<SegmentView> {
        self.view_at(self.profile.position_of(offset)?, wanted)
    }

    /// The segment at `index`, prepared for a search for `wanted`.
    pub fn view_at(&self, index: usize, wanted: i64) -> Option<SegmentView> {
        let facts = self.profile.get(index)?;
        let active = facts.base_offset == self.active.base_offset;
        let mut cut = self.cut_lengths.iter();
        let cut = cut.find(|(base_offset, _)| *base_offset == facts.base_offset);
        Some(SegmentView {
            base_offset: facts.base_offset,
            end_offset: self.end_of(index),
            size: cut.map_or(facts.size_bytes.unsigned_abs(), |(_, len)| *len),
            active,
            searched: active.then(|| self.active.offset_index.search(wanted)),
            damage: self.damage.of_segment(facts.base_offset).copied().collect(),
        })
    }

    /// The offset after the segment at `index`: the next one's base, or the log end.
    pub fn end_of(&self, index: usize) -> i64 {
        let next = self.profile.get(index.saturating_add(1));
        next.map_or(self.log_end, |next| next.base_offset)
    }

    /// Hides from searches the bytes after `position`, none of which has an offset below `synced`. Returns the
    /// base offset and the remaining length of each segment that has such bytes.
    pub fn cut(&mut self, position: LogPosition, synced: i64) -> Vec<(i64, u64)> {
        let segments = self.profile.iter().enumerate();
        let unflushed = segments.filter(|(index, _)| self.end_of(*index) > synced);
        let lengths =
            unflushed.filter_map(
                |(_, segment)| match segment.base_offset.cmp(&position.base_offset) {
                    Ordering::Less => None,
                    Ordering::Equal => Some((segment.base_offset, position.bytes)),
                    Ordering::Greater => Some((segment.base_offset, 0)),
                },
            );
        self.cut_lengths = lengths.collect();
        self.cut_lengths.clone()
    }

    /// Adds a batch that was written to the active segment.
    pub fn append(&mut self, batch: &BatchHeader, now_ms: i64) {
        self.active.append(batch, now_ms);
        self.profile.set_active(self.active.facts());
        self.log_end = batch.next_offset();
    }

    /// Makes `active` the active segment. It replaces one with the same base offset, which is empty then.
    pub fn begin(&mut self, active: ActiveSegment) {
        self.profile.set_active(self.active.facts());
        self.profile.push(active.facts());
        self.log_end = active.base_offset;
        self.active = active;
    }

    /// Replaces the closed segments from the base offset of `cleaned` up to `end_offset` by it.
    pub fn replace(&mut self, end_offset: i64, cleaned: SegmentFacts, has_txn_index: bool) {
        let replaced = cleaned.base_offset..end_offset;
        let before = self
            .profile
            .iter()
            .take_while(|segment| segment.base_offset < replaced.start);
        let after = self
            .profile
            .iter()
            .skip_while(|segment| segment.base_offset < replaced.end);
        let mut profile: SegmentProfile = before.chain([&cleaned]).chain(after).copied().collect();
        profile.gaps = std::mem::take(&mut self.profile.gaps);
        self.profile = profile;
        self.txn_indexes.remove(replaced);
        if has_txn_index {
            self.txn_indexes.insert(cleaned.base_offset, TxnIndex::Stored);
        }
    }

    /// Removes the `count` oldest segments.
    pub fn remove_oldest(&mut self, count: usize) {
        self.profile.pop_front(count);
        let first = self.first_base();
        self.damage.forget_below(first);
        self.txn_indexes.remove_below(first);
    }
}
