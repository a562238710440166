//! Where the segments of a log end. Brokers free whole segments only, so every figure of freed bytes comes from here.
use std::collections::BTreeMap;

use super::{PartitionSurvey, scaled};

/// The closed segments of a log, as far as they are known.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Segments {
    pub ends: Vec<SegmentEnd>,
    /// What bounds the segments that `ends` lacks; `None` if it has them all.
    pub unseen: Option<UnseenSegments>,
}

/// Once the log start has reached `offset`, a pass frees at least `bytes_before`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct SegmentEnd {
    pub offset: i64,
    pub bytes_before: i64,
}

/// What is known of a log that was not read to its end.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct UnseenSegments {
    /// The most bytes that a segment holds.
    pub max_bytes: i64,
    /// The size of the log if all records were as small as the smallest sample; `None` without a sample.
    pub least_log_bytes: Option<i64>,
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
    /// Whether a whole segment lies below the log start, as between a trim and the next pass.
    pub has_deleted_segment: bool,
    /// Whether a record without a key was seen.
    pub has_keyless_record: bool,
    /// On the engine, the bytes that a pass would delete now.
    pub due_bytes: Option<i64>,
    /// When the oldest segment expires, ms; on a Kafka cluster, at the latest.
    pub expires_ms: Option<i64>,
}

impl PartitionSurvey {
    /// The bytes of its records before an offset, if they have their average size.
    pub(super) fn bytes_before(&self, offset: i64) -> Option<i64> {
        self.share_of(
            self.size_bytes?,
            offset.saturating_sub(self.offsets.as_ref().ok()?.log_start),
        )
    }

    /// The bytes of its records before an offset, if they are no smaller than the smallest sample.
    pub fn least_bytes_before(&self, offset: i64) -> Option<i64> {
        let offsets = self.offsets.as_ref().ok()?;
        let bytes = self.details.as_ref()?.segments.unseen?.least_log_bytes?;
        let records = offset.saturating_sub(offsets.log_start).clamp(0, offsets.count());
        Some(scaled(bytes, records, offsets.count()))
    }

    /// The bytes that a pass frees at least once the log start is at an offset; `None` if nothing is known of its
    /// segments.
    pub fn closed_before(&self, offset: i64) -> Option<i64> {
        let segments = &self.details.as_ref()?.segments;
        let passed = segments.ends.iter().filter(|end| end.offset <= offset);
        let seen = passed.map(|end| end.bytes_before).max();
        match segments.unseen {
            Some(unseen) => seen.max(
                self.least_bytes_before(offset)
                    .map(|bytes| (bytes - unseen.max_bytes).max(0)),
            ),
            None => seen.or(Some(0)),
        }
    }

    /// The bytes that a pass frees at least under this `retention.bytes`.
    pub fn closed_beyond(&self, limit: i64) -> Option<i64> {
        let segments = &self.details.as_ref()?.segments;
        let excess = self.above_start(self.size_bytes?).saturating_sub(limit);
        let ends = segments.ends.iter().map(|end| end.bytes_before);
        Some(match segments.unseen {
            Some(unseen) => excess.saturating_sub(unseen.max_bytes).max(0),
            None => ends.filter(|bytes| *bytes <= excess).max().unwrap_or(0),
        })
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
