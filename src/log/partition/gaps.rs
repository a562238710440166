//! The offsets that one partition skips after a loss of power.
use std::ops::Range;

use tidemark_core::retention::Gaps;

use super::PartitionLog;

impl PartitionLog {
    /// The offsets that have no record and get none. The last gap begins at the log end until the next append.
    pub fn gaps(&self) -> Gaps {
        self.log.state.lock().segments.profile.gaps.clone()
    }

    /// The offset that the next record gets: the log end, or the end of the gap that begins there. No reader's
    /// position lies beyond it.
    pub fn next_offset(&self) -> i64 {
        self.log.state.lock().segments.next_offset()
    }

    /// The first and the last position from which a reader reads on: the log, and the gaps at its two ends.
    pub fn valid_positions(&self) -> Range<i64> {
        let state = self.log.state.lock();
        let mut gaps = state.segments.profile.gaps.ranges().iter();
        let before = gaps.find(|gap| (gap.start..=gap.end).contains(&state.log_start));
        before.map_or(state.log_start, |gap| gap.start)..state.segments.next_offset()
    }

    /// See [`Gaps::cross`].
    pub fn cross_gap(&self, next: i64) -> i64 {
        self.with_profile(|profile, bounds| profile.gaps.cross(next, bounds.log_end))
    }

    /// Completes a recovery before the first append. `known_end` is an offset that the log is known to have
    /// reached, as by a commit; no offset below it is given again.
    ///
    /// Returns `None` unless the log has new gaps, and else those of their offsets that are known to have had
    /// records. The gaps are stored, so that a later start does not return them again.
    pub fn skip_lost(&self, known_end: i64) -> Option<Vec<Range<i64>>> {
        self.writer.lock().reservation.skip_lost(&self.log, known_end)
    }

    /// Takes the offsets out of the gaps that have records after all: a broker that ignores the gaps has written
    /// to the directory, or someone has restored a segment.
    pub(super) fn check_gaps(&self) {
        let gaps = self.gaps();
        let checked = gaps.ranges().iter().map(|gap| {
            let last = self.last_data(gap.clone());
            last.map_or(gap.start, |last| last.saturating_add(1))..gap.end
        });
        let checked = checked.collect();
        self.log.state.lock().segments.profile.gaps = checked;
    }
}
