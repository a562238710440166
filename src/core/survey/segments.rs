//! Where the segments of a log end. Brokers free whole segments only, so every figure of freed bytes comes from here.
use std::collections::BTreeMap;

use super::{PartitionSurvey, scaled};

/// The closed segments of a log, as far as they are known.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Segments {
    /// The ends that were seen, in order.
    pub ends: Vec<SegmentEnd>,
    /// The estimated size of a segment; `None` where `ends` has every end.
    pub typical_bytes: Option<i64>,
}

/// The end of a closed segment.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct SegmentEnd {
    /// The base offset of the next segment.
    pub offset: i64,
    /// The bytes of the log before that offset.
    pub bytes_before: i64,
}

/// What a diagnosis needs to know of a log beside its offsets, sizes and timestamps.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct LogDetails {
    pub segments: Segments,
    /// By age in ms, the first offset whose record is younger than that. It is `i64::MAX` where all are older.
    pub first_younger: BTreeMap<i64, i64>,
    /// The first offset of a transaction that is open.
    pub open_transaction: Option<i64>,
    /// The offset of the first record whose timestamp lies far ahead of the clock.
    pub first_future: Option<i64>,
    /// With remote storage, the first offset on the broker's own disk.
    pub local_start: Option<i64>,
    /// On the engine, the bytes that a pass would delete now.
    pub due_bytes: Option<i64>,
    /// On the engine, when the oldest segment expires, ms.
    pub expires_ms: Option<i64>,
}

impl Segments {
    /// The part of the first `bytes` of the log that closed segments fill.
    pub fn within(&self, bytes: i64) -> i64 {
        let seen = self.ends.iter().rev().find(|end| end.bytes_before <= bytes);
        self.estimated(bytes).max(seen.map_or(0, |end| end.bytes_before))
    }

    fn estimated(&self, bytes: i64) -> i64 {
        self.typical_bytes
            .map_or(0, |typical| bytes.max(0) / typical.max(1) * typical.max(1))
    }
}

impl PartitionSurvey {
    /// The size of a segment if records arrive evenly, and the first of the two limits closes it.
    pub fn typical_segment_bytes(&self, segment_bytes: i64, segment_ms: i64) -> i64 {
        let by_time = self.size_bytes.zip(self.span_ms());
        let by_time = by_time.map(|(size, span_ms)| scaled(self.above_start(size), segment_ms, span_ms));
        segment_bytes.min(by_time.unwrap_or(i64::MAX)).max(1)
    }

    /// The time between its first record and its newest, ms.
    pub(super) fn span_ms(&self) -> Option<i64> {
        Some(self.newest_ms?.saturating_sub(self.oldest_ms?))
    }

    /// The bytes of its largest replica before an offset, if records have their average size.
    pub fn bytes_before(&self, offset: i64) -> Option<i64> {
        let (offsets, size) = (self.offsets.as_ref().ok()?, self.size_bytes?);
        let records = self.share_of(size, offset.saturating_sub(offsets.log_start))?;
        Some(records + (size - self.above_start(size)))
    }

    /// The bytes of the closed segments of its largest replica that end at an offset or before it. A pass frees them
    /// once the log start is there.
    pub fn closed_before(&self, offset: i64) -> Option<i64> {
        let segments = &self.details.as_ref()?.segments;
        // The active segment has the last record.
        let bytes = self.bytes_before(offset)?.min(self.size_bytes? - 1);
        let seen = segments.ends.iter().rev().find(|end| end.offset <= offset);
        Some(
            segments
                .estimated(bytes)
                .max(seen.map_or(0, |end| end.bytes_before)),
        )
    }

    /// The bytes of its largest replica that go if the records before an offset expire. Where all of them do, the
    /// active segment goes too.
    pub fn expiring_before(&self, offset: i64) -> Option<i64> {
        match offset >= self.offsets.as_ref().ok()?.high_watermark {
            true => self.size_bytes,
            false => self.closed_before(offset),
        }
    }

    /// Scales bytes of its largest replica to all replicas.
    pub fn on_all_replicas(&self, bytes: i64) -> Option<i64> {
        Some(scaled(self.total_bytes?, bytes, self.size_bytes?))
    }
}
