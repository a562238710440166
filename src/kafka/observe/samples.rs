//! What fetches have shown of a partition: sizes and timestamps of stretches of it, and where segments end.
use std::collections::BTreeMap;
use std::ops::Range;

/// Consecutive batches of one segment.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BatchRun {
    /// Their offsets, with the gap before the first.
    pub offsets: Range<i64>,
    pub bytes: i64,
    /// Whichever of their data records a segment holds, its largest timestamp is at least this, ms.
    pub oldest_ms: i64,
    /// Whether compaction has removed records here.
    pub gaps: bool,
    /// Whether the broker stamped all data batches.
    pub append_time: bool,
    /// Whether the leader's segment ends with them.
    pub ends_segment: bool,
}

impl BatchRun {
    pub(crate) fn has_data(&self) -> bool {
        self.oldest_ms < i64::MAX
    }

    fn empty(at: i64) -> Self {
        Self {
            offsets: at..at,
            bytes: 0,
            oldest_ms: i64::MAX,
            gaps: false,
            append_time: true,
            ends_segment: false,
        }
    }

    fn extend(&mut self, next: &Self) {
        self.offsets.end = next.offsets.end;
        self.bytes = self.bytes.saturating_add(next.bytes);
        self.oldest_ms = self.oldest_ms.min(next.oldest_ms);
        self.gaps |= next.gaps;
        self.append_time &= next.append_time;
        self.ends_segment = next.ends_segment;
    }
}

/// The stretches of a partition that were fetched. They do not overlap.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct LogSamples(BTreeMap<i64, BatchRun>);

impl LogSamples {
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Adds the consecutive batches of one fetch, joined to runs of about `grain_bytes`.
    pub fn add(&mut self, batches: impl IntoIterator<Item = BatchRun>, grain_bytes: i64) {
        let mut open: Option<BatchRun> = None;
        for batch in batches {
            let last_before = self.0.range(..batch.offsets.end).next_back();
            if last_before.is_some_and(|(_, known)| known.offsets.end > batch.offsets.start) {
                break;
            }
            match &mut open {
                Some(run) if run.bytes < grain_bytes => run.extend(&batch),
                _ => self
                    .0
                    .extend(open.replace(batch).map(|run| (run.offsets.start, run))),
            }
        }
        self.0.extend(open.map(|run| (run.offsets.start, run)));
    }

    /// Forgets what is deleted.
    pub fn forget_below(&mut self, log_start: i64) {
        self.0.retain(|_, run| run.offsets.end > log_start);
    }

    /// All that is known without a hole from `offsets.start` on, up to the run that reaches `offsets.end`.
    /// Its end is the first offset that was not fetched. It may include a few batches before the start.
    pub(crate) fn stretch(&self, offsets: Range<i64>) -> BatchRun {
        let mut stretch = BatchRun::empty(offsets.start);
        let holder = self.0.range(..=offsets.start).next_back();
        let holder = holder.filter(|(_, run)| run.offsets.end > offsets.start);
        for (start, run) in self.0.range(holder.map_or(offsets.start, |(start, _)| *start)..) {
            if *start > stretch.offsets.end || stretch.offsets.end >= offsets.end {
                break;
            }
            stretch.extend(run);
        }
        stretch
    }

    /// The runs that lie wholly within `offsets`, in order.
    pub fn within(&self, offsets: Range<i64>) -> impl DoubleEndedIterator<Item = &BatchRun> {
        let runs = self.0.range(offsets.start..offsets.end.max(offsets.start));
        runs.map(|(_, run)| run)
            .filter(move |run| run.offsets.end <= offsets.end)
    }

    /// Bytes that lie within `offsets`, at least.
    pub(crate) fn bytes_within(&self, offsets: Range<i64>) -> i64 {
        self.within(offsets).map(|run| run.bytes).sum()
    }

    /// The last known end of a segment of the leader that lies above `offsets.start` and not above its end.
    pub(crate) fn last_segment_end(&self, offsets: Range<i64>) -> Option<i64> {
        let before = self.0.range(..offsets.end).rev().map(|(_, run)| run);
        let mut ends = before.filter(|run| run.ends_segment).map(|run| run.offsets.end);
        ends.find(|end| *end <= offsets.end)
            .filter(|end| *end > offsets.start)
    }
}
