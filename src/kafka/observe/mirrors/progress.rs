//! Where a mirror resumes on one partition, by its offset syncs. Pure.
//!
//! When the target refuses a record, later batches are still acknowledged and synced before the task dies, and
//! Connect resumes at the refused one. The syncs then show a gap: the source has advanced more than the target.
//! Markers, compaction and filters make gaps too. So a gap holds the position until the log shows that it has no
//! record, the mirror has copied it again, or the task has outlived it.
//!
//! Where the cleaner has removed earlier syncs before they were read, a gap cannot be ruled out. Trim then
//! skips the partition until the mirror advances, and a lowering gets a warning.
use std::ops::Range;

/// A task that still advances this long after a gap has not died of it, ms. Connect closes the producer of a
/// failed task within 30 s.
const OUTLIVED_AFTER_MS: i64 = 120_000;
/// The most records between two syncs under the default `offset.lag.max`. With more, syncs were dropped.
const MAX_SYNC_DISTANCE: i64 = 101;
/// The most gaps of a partition. Further ones are joined with the last.
const MAX_GAPS: usize = 64;

/// One record of the topic of syncs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct OffsetSync {
    /// The offset of a record that the target has acknowledged.
    pub source: i64,
    /// Its offset on the target.
    pub target: i64,
    /// When the mirror wrote this, ms.
    pub written_ms: i64,
}

/// Offsets of the source, of which some did not reach the target.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Gap {
    pub offsets: Range<i64>,
    /// How many of them.
    skipped: i64,
    /// Whether those are the last ones: a mirror writes a sync for the first record after any that it skips.
    is_exact: bool,
    /// When the task that passed it was last seen to begin, ms.
    since_ms: i64,
    /// Whether the log has shown that records were skipped.
    has_records: bool,
}

/// What the log has at the offsets of a gap. Deleted offsets count as records.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct GapContent {
    /// Offsets without a record: markers, and what compaction has removed.
    pub empty: i64,
    /// Aborted records, which a mirror copies unless it reads committed ones only.
    pub aborted: i64,
}

/// The syncs of one partition.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Progress {
    pub last: OffsetSync,
    /// Whether the last sync lay beyond the end of the log.
    pub was_beyond_end: bool,
    /// Whether there has been no other.
    pub is_first: bool,
    /// Since when gaps may be hidden because earlier syncs were compacted, ms.
    unproven_since_ms: Option<i64>,
    /// By their first offset.
    gaps: Vec<Gap>,
}

impl Progress {
    pub fn new(first: OffsetSync) -> Self {
        // The target has nothing before its first record, so it may have refused what the source has there.
        let before = (first.target == 0 && first.source > 0).then_some(Gap {
            offsets: 0..first.source,
            skipped: first.source,
            is_exact: false,
            since_ms: first.written_ms,
            has_records: false,
        });
        Self {
            last: first,
            was_beyond_end: false,
            is_first: true,
            unproven_since_ms: None,
            gaps: Vec::from_iter(before),
        }
    }

    /// From a sync whose predecessors the cleaner may have removed. Equal offsets on both sides leave room for no gap.
    pub(crate) fn after_compaction(first: OffsetSync) -> Self {
        Self {
            is_first: false,
            unproven_since_ms: (first.source != first.target).then_some(first.written_ms),
            ..Self::new(first)
        }
    }

    /// Whether its task may have died of a gap that no sync shows any more.
    pub(crate) fn is_unproven(&self) -> bool {
        self.unproven_since_ms.is_some()
    }

    /// The offset after the last sync.
    pub(crate) fn synced_to(&self) -> i64 {
        self.last.source.saturating_add(1)
    }

    /// The offset from which the mirror may have to copy.
    pub fn position(&self) -> i64 {
        self.gaps
            .first()
            .map_or(self.synced_to(), |gap| gap.offsets.start)
    }

    /// Whether the position lies before records that were skipped.
    pub(crate) fn has_skipped_records(&self) -> bool {
        self.gaps.first().is_some_and(|gap| gap.has_records)
    }

    pub fn add(&mut self, sync: OffsetSync) {
        let before = std::mem::replace(&mut self.last, sync);
        (self.was_beyond_end, self.is_first) = (false, false);
        if sync.source <= before.source {
            // A new task. Where it begins behind a gap, the target may have refused that record again.
            self.gaps.retain(|gap| sync.source > gap.first_skipped());
            self.gaps.iter_mut().for_each(|gap| gap.begin_again(sync));
            self.unproven_since_ms = self.unproven_since_ms.map(|_| sync.written_ms);
            return;
        }
        let is_recent = |since_ms: &i64| sync.written_ms.saturating_sub(*since_ms) < OUTLIVED_AFTER_MS;
        self.unproven_since_ms = self.unproven_since_ms.filter(is_recent);
        self.gaps.retain(|gap| is_recent(&gap.since_ms));
        let copied = sync.target.saturating_sub(before.target).max(1);
        let skipped = sync.source.saturating_sub(before.source).saturating_sub(copied);
        if skipped <= 0 {
            return;
        }
        let gap = Gap {
            offsets: before.source + 1..sync.source,
            skipped,
            is_exact: copied <= MAX_SYNC_DISTANCE,
            since_ms: sync.written_ms,
            has_records: false,
        };
        let is_full = self.gaps.len() >= MAX_GAPS;
        match self.gaps.last_mut() {
            Some(last) if is_full => last.join(&gap),
            _ => self.gaps.push(gap),
        }
    }

    /// The first gap, unless the log was read there. Later ones do not matter while it stays.
    pub(crate) fn unexamined(&self) -> Option<Range<i64>> {
        let first = self.gaps.first().filter(|gap| !gap.has_records)?;
        Some(first.offsets.clone())
    }

    /// Takes in what the log has at [`Self::unexamined`].
    pub(crate) fn examined(&mut self, content: GapContent, log_start: i64) {
        let Some(gap) = self.gaps.first_mut() else { return };
        let is_empty = content.empty >= gap.skipped || content.empty + content.aborted == gap.skipped;
        if is_empty || log_start >= gap.offsets.end {
            self.gaps.remove(0);
        } else {
            // Most of what is deleted already was copied, and is no loss.
            (gap.offsets.start, gap.has_records) = (gap.offsets.start.max(log_start), true);
        }
    }
}

impl Gap {
    /// No offset before this one was skipped.
    fn first_skipped(&self) -> i64 {
        match self.is_exact {
            true => self.offsets.end.saturating_sub(self.skipped),
            false => self.offsets.start,
        }
    }

    /// A new task has begun at `sync`. Of a gap that it begins in, only what it has skipped again is left, which may
    /// be a marker.
    fn begin_again(&mut self, sync: OffsetSync) {
        self.since_ms = sync.written_ms;
        if self.is_exact && sync.source < self.offsets.end {
            self.offsets = self.first_skipped()..sync.source;
            self.skipped = self.offsets.end - self.offsets.start;
            self.has_records = false;
        }
    }

    fn join(&mut self, later: &Self) {
        self.offsets.end = self.offsets.end.max(later.offsets.end);
        self.skipped = self.skipped.saturating_add(later.skipped);
        (self.is_exact, self.since_ms) = (false, later.since_ms);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The syncs of a real mirror whose target refused record 250.
    const REFUSED: [(i64, i64, i64); 4] = [(215, 215, 0), (251, 250, 0), (352, 351, 0), (400, 399, 1)];

    /// After syncs of these offsets on source and target, each written at that second.
    fn after(syncs: &[(i64, i64, i64)]) -> Progress {
        let mut syncs = syncs.iter().map(|&(source, target, second)| OffsetSync {
            source,
            target,
            written_ms: second * 1_000,
        });
        let mut progress = Progress::new(syncs.next().unwrap());
        syncs.for_each(|sync| progress.add(sync));
        progress
    }

    #[test]
    fn a_refused_record_holds_the_position_until_the_mirror_copies_it() {
        let then = |later: &[_]| after(&[&REFUSED, later].concat()).position();
        assert_eq!(then(&[]), 216);
        assert_eq!(then(&[(250, 400, 900)]), 251);
        assert_eq!(then(&[(250, 400, 900), (400, 550, 901)]), 401);
        let refused_again = [
            (251, 400, 900),
            (400, 549, 901),
            (251, 550, 1_800),
            (400, 699, 1_801),
        ];
        assert_eq!(then(&refused_again), 216);
    }

    #[test]
    fn the_first_record_can_be_the_refused_one() {
        for (log_start, position) in [(0, 0), (7, 7), (8, 401)] {
            let mut progress = after(&[(8, 0, 0), (400, 392, 1)]);
            progress.examined(GapContent::default(), log_start);
            assert_eq!(progress.position(), position);
        }
        assert_eq!(after(&[(1, 0, 0), (400, 399, 1), (0, 400, 900)]).position(), 1);
    }

    #[test]
    fn where_syncs_were_dropped_any_record_of_the_gap_may_be_the_refused_one() {
        let dropped = [(215, 215, 0), (400, 399, 0), (251, 400, 900), (400, 549, 901)];
        assert_eq!(after(&dropped).position(), 216);
    }

    #[test]
    fn a_repaired_mirror_is_not_held_by_the_marker_before_the_refused_record() {
        let repaired = [
            (215, 215, 0),
            (251, 249, 0),
            (400, 398, 1),
            (250, 399, 900),
            (400, 549, 901),
        ];
        for (empty, position) in [(1, 401), (0, 249)] {
            let mut progress = after(&repaired);
            assert_eq!(progress.unexamined(), Some(249..250));
            progress.examined(GapContent { empty, aborted: 0 }, 0);
            assert_eq!(progress.position(), position);
        }
    }

    #[test]
    fn a_filter_keeps_a_running_mirror_only_minutes_behind() {
        let every_other: Vec<_> = (0..3_600).map(|second| (2 * second, second, second)).collect();
        let progress = after(&every_other);
        assert!(progress.gaps.len() <= MAX_GAPS);
        assert!((6_700..7_000).contains(&progress.position()), "{progress:?}");
        assert_eq!(
            after(&[&REFUSED[..], &[(401, 400, 120)]].concat()).position(),
            402
        );
    }

    #[test]
    fn a_gap_without_records_holds_nothing() {
        for (empty, aborted, log_start, position) in [
            (1, 0, 0, 401),
            (0, 1, 0, 401),
            (0, 0, 251, 401),
            (0, 0, 0, 216),
            (0, 5, 0, 216),
            (0, 0, 230, 230),
        ] {
            let mut progress = after(&REFUSED);
            assert_eq!(progress.unexamined(), Some(216..251));
            progress.examined(GapContent { empty, aborted }, log_start);
            assert_eq!((progress.position(), progress.unexamined()), (position, None));
        }
    }

    #[test]
    fn markers_on_the_target_and_a_new_target_are_no_gaps() {
        assert_eq!(after(&[(0, 0, 0), (100, 110, 0), (101, 0, 0)]).position(), 102);
    }
}
