//! The offsets and segments of one partition at one moment: what readers and planners see.
//!
//! All of it is under one lock, which is held for a few instructions, and for a page of index entries now and
//! then.
use std::ops::Range;

use tidemark_core::newtypes::{Millis, Offset};
use tidemark_core::retention::PassView;

use crate::arrival_rate::ArrivalRate;
use crate::flush::flush_state::FlushState;
use crate::leader_epochs::LeaderEpochs;
use crate::open_log::Durability;
use crate::phase::Phase;
use crate::record::batch::BatchHeader;
use crate::segment::log_segments::LogSegments;

/// The four offsets of a partition, in rising order.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct OffsetBounds {
    /// First offset that may be read.
    pub log_start: i64,
    /// First offset of the oldest open transaction, else the high watermark.
    pub last_stable_offset: i64,
    /// First offset that may not be read yet.
    pub high_watermark: i64,
    /// The offset after the last record.
    pub log_end: i64,
}

impl OffsetBounds {
    /// Returns the first offset of the oldest open transaction, if it lies below the high watermark.
    pub fn first_unstable_offset(&self) -> Option<i64> {
        (self.last_stable_offset < self.high_watermark).then_some(self.last_stable_offset)
    }

    /// The bounds for a reader at `offset` in the gap at the log end. A client knows that it has read everything
    /// only if the end is its own position.
    pub(crate) fn reaching(self, offset: i64) -> Self {
        let reaching = |bound: i64| if bound == self.log_end { offset } else { bound };
        Self {
            last_stable_offset: reaching(self.last_stable_offset),
            high_watermark: reaching(self.high_watermark),
            log_end: offset,
            ..self
        }
    }
}

/// Offsets, number of segments, and base offset of the active one.
pub(crate) type LogExtent = (OffsetBounds, usize, i64);

/// The state of a partition's log.
#[derive(Debug)]
pub(crate) struct LogState {
    pub segments: LogSegments,
    pub epochs: LeaderEpochs,
    pub log_start: i64,
    /// Up to where [`LogStarts`](crate::open_log::LogStarts) has the log start. Retention moves it by
    /// renaming files, which a power loss may undo.
    pub persisted_log_start: i64,
    pub high_watermark: i64,
    /// First offset of the oldest transaction that is neither committed nor aborted.
    pub first_unstable: Option<i64>,
    pub flushed: FlushState,
    pub durability: Durability,
    pub phase: Phase,
    pub arrival_rate: ArrivalRate,
    /// Whether the last batch is known to be no marker.
    pub ends_with_data: bool,
    /// See [`PartitionLog::empty_tail`](crate::partition::PartitionLog::empty_tail).
    pub empty_tail: Range<i64>,
    /// The earlier ones that reach the log start, or may come to: those that end a segment.
    pub former_tails: Vec<Range<i64>>,
    /// The log start at which the log was opened, if it was empty then and no file told where its last record had been.
    pub emptied_unseen_at: Option<i64>,
}

impl LogState {
    pub fn bounds(&self) -> OffsetBounds {
        let unstable = self.first_unstable.unwrap_or(i64::MAX);
        OffsetBounds {
            log_start: self.log_start,
            last_stable_offset: unstable.min(self.high_watermark).max(self.log_start),
            high_watermark: self.high_watermark,
            log_end: self.segments.log_end,
        }
    }

    /// What every append, roll and deletion changes.
    pub fn extent(&self) -> LogExtent {
        let segments = &self.segments;
        (self.bounds(), segments.profile.len(), segments.active.base_offset)
    }

    /// Records that are not durable yet; none that could become so once the log takes no writes.
    pub fn unflushed(&self) -> i64 {
        match self.phase {
            Phase::Open => self.segments.log_end.saturating_sub(self.flushed.recovery_point),
            _ => 0,
        }
    }

    /// Adds a batch that was written to the active segment.
    pub fn append(&mut self, batch: &BatchHeader, now_ms: i64) {
        self.segments.append(batch, now_ms);
        self.ends_with_data = batch.has_data();
        self.arrival_rate.append(Millis(now_ms), i64::from(batch.size));
        if self.durability != Durability::Ack {
            self.high_watermark = self.segments.log_end;
        }
    }

    /// Moves the log start, never back and never past the high watermark.
    pub fn raise_log_start(&mut self, log_start: i64) {
        self.log_start = self.log_start.max(log_start.min(self.high_watermark));
        self.flushed.recovery_point = self.flushed.recovery_point.max(self.log_start);
    }

    /// The offsets without records that end at the log start.
    pub fn deleted_markers(&self) -> Range<i64> {
        let (last, log_start) = (&self.segments.profile.gaps.deleted_markers, self.log_start);
        // The range ends above the log start if a crash has undone the deletion.
        match last.end >= log_start {
            true => last.start.min(log_start)..log_start,
            false => log_start..log_start,
        }
    }

    /// Notes the `markers` of a deletion that has moved the log start, unless another deletion has overtaken it.
    pub fn note_deleted_markers(&mut self, markers: Range<i64>) {
        if markers.end == self.log_start {
            self.segments.profile.gaps.deleted_markers = markers;
        }
    }

    /// Records that everything below `through` is durable. Under [`Durability::Ack`] readers may see it now.
    pub fn set_flushed(&mut self, Offset(through): Offset, Millis(now_ms): Millis) {
        self.flushed.recovery_point = self.flushed.recovery_point.max(through);
        self.flushed.synced = self.flushed.synced.max(through);
        self.flushed.last_flush_ms = now_ms;
        if self.durability == Durability::Ack {
            self.high_watermark = self.high_watermark.max(through);
        }
    }

    pub fn pass_view(&self, now_ms: i64) -> PassView<'_> {
        PassView {
            profile: &self.segments.profile,
            log_start: self.log_start,
            high_watermark: self.high_watermark,
            log_end: self.segments.log_end,
            now_ms,
        }
    }
}
