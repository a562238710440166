//! Compaction of one partition: whether it is due, and one cleaning.
use super::PartitionLog;
use crate::compaction::cleaner::LogCleaner;
use crate::compaction::{Cleanable, Cleaning, CleaningOutcome, choice};
use crate::phase::Phase;
use crate::read::data_search::DataSearch;

impl PartitionLog {
    /// What a cleaning at wall time `now_ms` would cover, and whether it is due. `checkpoint` is where the last
    /// one ended; the segment that holds `stop_before` and all later ones are not cleanable. `None` if the
    /// log is not compacted or takes no writes.
    ///
    /// Files are accessed only where `max.compaction.lag.ms` decides.
    pub fn cleanable(&self, now_ms: i64, checkpoint: Option<i64>, stop_before: i64) -> Option<Cleanable> {
        let settings = self.settings();
        if !settings.cleanup_policy.compact || self.phase() != Phase::Open {
            return None;
        }
        let mut cleanable = self.log.cleanable(&settings, now_ms, checkpoint, stop_before);
        // No batch is older than one of the first millisecond.
        if !cleanable.due && cleanable.dirty_bytes > 0 && choice::is_overdue(1, &settings, now_ms) {
            let closed_dirty: Vec<i64> = self.with_profile(|profile, _| {
                let first = profile.position_of(cleanable.first_dirty).unwrap_or(0);
                let closed = profile.iter().take(profile.len().saturating_sub(1));
                closed.skip(first).map(|segment| segment.base_offset).collect()
            });
            cleanable.due = closed_dirty.into_iter().any(|base_offset| {
                let first = self
                    .log
                    .reading(|reader| DataSearch(reader).first_header_of(base_offset));
                first.is_some_and(|header| choice::is_overdue(header.max_timestamp, &settings, now_ms))
            });
        }
        Some(cleanable)
    }

    /// Cleans what is cleanable, whether or not that is due, and returns when it is done. Appends, fetches and
    /// retention passes go on meanwhile; closing or retiring the log ends it. The files of replaced segments
    /// are unlinked by [`PartitionLog::unlink_due`].
    pub fn clean(&self, cleaning: &Cleaning<'_>) -> CleaningOutcome {
        let outcome = LogCleaner::run(&self.log, &self.writer, &*self.clock, cleaning);
        // Its flush may have moved the high watermark.
        self.waiters.wake();
        outcome
    }
}
