//! What compaction has done to a partition, as far as its files show it.
use serde::Serialize;

use crate::inspect::SegmentReport;
use crate::record::batch::BatchHeader;

/// Batches that only a cleaning writes.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct CleaningTraces {
    /// Batches that have lost some of their records.
    pub thinned_batches: u64,
    /// Headers without records, kept for a producer's sequence or as the end of a cleaned range.
    pub empty_batches: u64,
    /// Batches with a delete horizon.
    pub horizon_batches: u64,
    /// The earliest of those horizons, ms since the epoch.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub first_horizon_ms: Option<i64>,
}

impl CleaningTraces {
    /// The traces of cleaning in one batch, if it has any.
    pub(super) fn from_header(header: &BatchHeader) -> Option<Self> {
        let (horizon_ms, is_empty) = (header.delete_horizon_ms(), header.record_count == 0);
        (header.lacks_records() || horizon_ms.is_some()).then(|| Self {
            thinned_batches: u64::from(header.lacks_records() && !is_empty),
            empty_batches: u64::from(is_empty),
            horizon_batches: u64::from(horizon_ms.is_some()),
            first_horizon_ms: horizon_ms,
        })
    }

    pub(super) fn with(self, other: Self) -> Self {
        Self {
            thinned_batches: self.thinned_batches + other.thinned_batches,
            empty_batches: self.empty_batches + other.empty_batches,
            horizon_batches: self.horizon_batches + other.horizon_batches,
            first_horizon_ms: self
                .first_horizon_ms
                .into_iter()
                .chain(other.first_horizon_ms)
                .min(),
        }
    }
}

/// The state of a partition that has been cleaned.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct CompactionReport {
    /// Where the last cleaning ended, if the cleaner's checkpoint has the partition.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub first_dirty_offset: Option<i64>,
    /// Offsets from the first segment's base to the log end.
    pub offsets: i64,
    /// Records that are left of them, counted as in [`SegmentReport::record_count`].
    pub records: i64,
    #[serde(flatten)]
    pub traces: CleaningTraces,
}

impl CompactionReport {
    /// `None` if neither the checkpoint nor a batch shows a cleaning. A gap alone may be damage.
    pub(super) fn from_segments(segments: &[SegmentReport], first_dirty_offset: Option<i64>) -> Option<Self> {
        let traces = segments
            .iter()
            .filter_map(|segment| segment.cleaned)
            .reduce(CleaningTraces::with);
        let offsets = segments.last()?.next_offset - segments.first()?.base_offset;
        (traces.is_some() || first_dirty_offset.is_some()).then(|| Self {
            first_dirty_offset,
            offsets,
            records: segments.iter().map(|segment| segment.record_count).sum(),
            traces: traces.unwrap_or_default(),
        })
    }
}
