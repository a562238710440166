//! One surveyed partition, and where its segments end. Brokers free whole segments only, so every figure of freed
//! bytes comes from here.
use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::RetentionLimits;
use crate::units::scaled;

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

/// The offsets that a partition holds.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct OffsetSpan {
    pub log_start: i64,
    pub high_watermark: i64,
}

impl OffsetSpan {
    /// The number of offsets.
    pub fn count(self) -> i64 {
        self.high_watermark.saturating_sub(self.log_start).max(0)
    }
}

/// One partition.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct PartitionSurvey {
    pub partition: i32,
    /// The broker that leads it; `None` without one, and on the engine.
    pub leader: Option<i32>,
    /// Its offsets, or why they are unknown.
    pub offsets: Result<OffsetSpan, String>,
    /// Bytes of the largest replica that was reported.
    pub size_bytes: Option<i64>,
    /// Bytes of all replicas; `None` unless each was reported.
    pub total_bytes: Option<i64>,
    /// An estimate of how many of `size_bytes` lie below the log start: `DeleteRecords` frees whole segments only.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub deleted_bytes: Option<i64>,
    /// Timestamp of its first record, ms.
    pub oldest_ms: Option<i64>,
    /// Its largest timestamp, ms.
    pub newest_ms: Option<i64>,
    /// Its limits, where `partitionConfig` sets any. A change of the topic's limits is then promised to free nothing here.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub limits: Option<RetentionLimits>,
    /// What else was read of it for a diagnosis.
    #[serde(skip)]
    pub details: Option<Box<LogDetails>>,
}

impl PartitionSurvey {
    /// A partition of which only the offsets are known, if those.
    pub fn new(partition: i32, offsets: Result<OffsetSpan, String>) -> Self {
        Self {
            partition,
            leader: None,
            offsets,
            size_bytes: None,
            total_bytes: None,
            deleted_bytes: None,
            oldest_ms: None,
            newest_ms: None,
            limits: None,
            details: None,
        }
    }

    /// Whether it is known to hold no record.
    pub fn is_empty(&self) -> bool {
        self.offsets.as_ref().is_ok_and(|offsets| offsets.count() == 0)
    }

    /// The part of `bytes`, a size of this partition, that lies above its log start.
    pub fn above_start(&self, bytes: i64) -> i64 {
        let deleted = self.deleted_bytes.zip(self.size_bytes);
        bytes - deleted.map_or(0, |(deleted, size)| scaled(bytes, deleted.min(size), size))
    }

    /// The part of `bytes`, a size of this partition, that `records` of its records take at their average size.
    pub fn share_of(&self, bytes: i64, records: i64) -> Option<i64> {
        let all = self.offsets.as_ref().ok()?.count().max(1);
        Some(scaled(self.above_start(bytes), records.clamp(0, all), all))
    }

    pub(super) fn first_younger(&self, age_ms: i64) -> Option<i64> {
        self.details.as_ref()?.first_younger.get(&age_ms).copied()
    }

    pub(super) fn has_deleted_segment(&self) -> bool {
        self.details
            .as_ref()
            .is_some_and(|details| details.has_deleted_segment)
    }

    pub(super) fn expires_ms(&self) -> Option<i64> {
        self.details.as_ref()?.expires_ms
    }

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
