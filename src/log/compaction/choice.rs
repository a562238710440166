//! What of a log may be cleaned, and whether that is due: Kafka's `LogCleanerManager.cleanableOffsets` and
//! `LogToClean`.
//!
//! An expired tombstone alone does not make a log due.
use tidemark_core::retention::SegmentProfile;
use tidemark_core::settings::TopicSettings;

use crate::log_state::OffsetBounds;

/// The part of a compacted log that a cleaning would cover.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Cleanable {
    /// Below it, no key occurs twice.
    pub first_dirty: i64,
    /// Base offset of the first segment that must stay as it is. It may lie below `first_dirty`.
    pub first_uncleanable: i64,
    /// Bytes of the segments that begin below `first_dirty`.
    pub clean_bytes: i64,
    /// Bytes of the segments from the one that holds `first_dirty` up to `first_uncleanable`.
    pub dirty_bytes: i64,
    /// By `min.cleanable.dirty.ratio` or `max.compaction.lag.ms`.
    pub due: bool,
}

impl Cleanable {
    /// The share of dirty bytes, from 0 to 1. The log with the highest is cleaned first.
    pub fn dirty_ratio(&self) -> f64 {
        if self.dirty_bytes == 0 {
            return 0.0;
        }
        self.dirty_bytes as f64 / (self.dirty_bytes as f64 + self.clean_bytes as f64)
    }
}

/// The inputs of the choice.
#[derive(Debug, Clone, Copy)]
pub(crate) struct CleaningChoice<'a> {
    pub profile: &'a SegmentProfile,
    pub bounds: OffsetBounds,
    pub settings: &'a TopicSettings,
    pub checkpoint: Option<i64>,
    pub stop_before: i64,
    pub now_ms: i64,
}

impl CleaningChoice<'_> {
    /// `due` is by the ratio alone; see [`is_overdue`] for the other rule.
    pub fn cleanable(&self) -> Cleanable {
        let (profile, bounds) = (self.profile, self.bounds);
        let first_dirty = self
            .checkpoint
            .filter(|offset| (bounds.log_start..=bounds.log_end).contains(offset))
            .unwrap_or(bounds.log_start);
        let base_of = |index| {
            profile
                .get(index)
                .map_or(first_dirty, |segment| segment.base_offset)
        };
        let dirty = profile.position_of(first_dirty).unwrap_or(0);
        // The active segment is the last, so no position lies beyond it.
        let stable = profile
            .position_of(bounds.last_stable_offset.min(self.stop_before))
            .unwrap_or(0);
        let uncleanable = self.first_too_young(dirty, stable).unwrap_or(stable);
        let clean = dirty + usize::from(base_of(dirty) < first_dirty);
        let mut cleanable = Cleanable {
            first_dirty,
            first_uncleanable: base_of(uncleanable),
            clean_bytes: profile.bytes_in_first(clean),
            dirty_bytes: (profile.bytes_in_first(uncleanable) - profile.bytes_in_first(dirty)).max(0),
            due: false,
        };
        cleanable.due = cleanable.dirty_ratio() > self.settings.min_cleanable_dirty_ratio;
        cleanable
    }

    /// The first of the segments `from..to` that is within `min.compaction.lag.ms`.
    fn first_too_young(&self, from: usize, to: usize) -> Option<usize> {
        let lag_ms = self.settings.min_compaction_lag_ms;
        if lag_ms <= 0 {
            return None;
        }
        let newest_ms = self.now_ms.saturating_sub(lag_ms);
        (from..to).find(|index| {
            let segment = self.profile.get(*index);
            segment.is_some_and(|segment| segment.time_ms() > newest_ms)
        })
    }
}

/// Whether a closed dirty segment whose first batch has this timestamp makes its log due by
/// `max.compaction.lag.ms`.
pub(crate) fn is_overdue(first_batch_ms: i64, settings: &TopicSettings, now_ms: i64) -> bool {
    first_batch_ms > 0 && first_batch_ms < now_ms.saturating_sub(settings.max_compaction_lag_ms)
}
