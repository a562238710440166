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

    /// Completes a recovery before the first append. `seen_end` is an offset that a reader is known to have
    /// reached, as by a commit. No offset below it is given again, nor one that was flushed.
    ///
    /// Returns `None` unless the log has new gaps, and else those of their offsets that are known to have had
    /// records. The gaps are stored, so that a later start does not return them again.
    pub fn skip_lost(&self, seen_end: i64) -> Option<Vec<Range<i64>>> {
        let flushed_end = self.report.lost_end.map_or(0, |(_, end)| end);
        // Only a damaged checkpoint has an offset that leaves the log no room.
        let flushed_end = if flushed_end < i64::MAX / 2 {
            flushed_end
        } else {
            0
        };
        self.writer
            .lock()
            .reservation
            .skip_lost(&self.log, flushed_end, seen_end)
    }

    /// See [`Gaps::without_records`].
    pub(super) fn check_gaps(&self) {
        let checked = self.gaps().without_records(|gap| self.last_data(gap));
        self.log.state.lock().segments.profile.gaps = checked;
    }
}
