//! Kafka's retention routine as a function: which segments go, why, and where the log starts then.
//!
//! The rules are those of `UnifiedLog.deleteOldSegments` in Apache Kafka 4.4: three passes (start offset,
//! size, time), each taking whole segments from the front and stopping at the first that it may not take,
//! none going past the high watermark. Invariants: the new start is never below the old one and never above
//! the high watermark; applying a plan and planning again at the same time deletes nothing.
use std::ops::Range;

use super::profile::{SegmentFacts, SegmentProfile};
use super::rules::Rules;

/// What one pass over one partition deletes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Plan {
    /// The log start offset after the pass.
    pub new_log_start: i64,
    /// Oldest segments deleted because they lie wholly below the log start offset.
    pub by_start: usize,
    /// Segments after those, deleted because `retention.bytes` is exceeded.
    pub by_size: usize,
    /// Segments after those, deleted because `retention.ms` is exceeded.
    pub by_time: usize,
    /// Whether the active segment is among them: an empty one is to be rolled at the log end first.
    pub rolls_active: bool,
    /// The segment that stops the time rule because its time lies in the future.
    pub blocked: Option<Blocked>,
}

/// Why a segment is deleted.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub enum DeletionReason {
    /// The segment lies wholly below the log start offset, after a `DeleteRecords`.
    Start,
    /// `retention.bytes` is exceeded by at least its size.
    Size,
    /// Its newest record is older than `retention.ms`.
    Time,
}

impl DeletionReason {
    /// All of them.
    pub const ALL: [Self; 3] = [Self::Start, Self::Size, Self::Time];

    /// The reason as a metric label.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Start => "start",
            Self::Size => "size",
            Self::Time => "time",
        }
    }
}

/// A segment that a pass deletes, and why.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Deletion {
    pub segment: SegmentFacts,
    pub reason: DeletionReason,
}

/// A segment whose time lies in the future, so that neither it nor any segment after it can expire.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Blocked {
    pub base_offset: i64,
    pub time: FutureTime,
    /// How far ahead it is, in milliseconds; at least 1.
    pub ahead_ms: i64,
}

/// Where a time in the future comes from.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum FutureTime {
    /// The largest timestamp of the segment's records, in milliseconds.
    RecordTimestamp(i64),
    /// The file's modification time, in milliseconds: no record has a timestamp.
    ModifiedTime(i64),
}

impl Plan {
    /// How many segments go, from the oldest on.
    pub fn deleted(&self) -> usize {
        self.by_start + self.by_size + self.by_time
    }

    /// Whether the pass leaves everything as it is.
    pub fn is_empty(&self) -> bool {
        self.deleted() == 0
    }

    /// The segments that go, oldest first, each with its reason. `profile` is the one that was planned on.
    pub fn deletions<'a>(&self, profile: &'a SegmentProfile) -> impl Iterator<Item = Deletion> + 'a {
        let reasons = std::iter::repeat_n(DeletionReason::Start, self.by_start)
            .chain(std::iter::repeat_n(DeletionReason::Size, self.by_size))
            .chain(std::iter::repeat_n(DeletionReason::Time, self.by_time));
        profile.iter().zip(reasons).map(|(segment, reason)| Deletion {
            segment: *segment,
            reason,
        })
    }

    /// Bytes of the segments that go. `profile` is the one that was planned on.
    pub fn bytes_freed(&self, profile: &SegmentProfile) -> i64 {
        profile.bytes_in_first(self.deleted())
    }
}

/// A partition's log at the moment of a pass.
#[derive(Debug, Clone, Copy)]
pub struct PassView<'a> {
    pub profile: &'a SegmentProfile,
    pub log_start: i64,
    pub high_watermark: i64,
    pub log_end: i64,
    /// Wall time, ms.
    pub now_ms: i64,
}

impl<'a> PassView<'a> {
    /// A log from its start to its end, which is its high watermark too.
    pub fn new(profile: &'a SegmentProfile, offsets: Range<i64>, now_ms: i64) -> Self {
        Self {
            profile,
            log_start: offsets.start,
            high_watermark: offsets.end,
            log_end: offsets.end,
            now_ms,
        }
    }

    /// The log once the appends that await a flush have it. The high watermark keeps a pass from their segments for
    /// a moment only, so a projection goes by this.
    #[must_use]
    pub fn flushed(self) -> Self {
        Self {
            high_watermark: self.log_end,
            ..self
        }
    }

    /// What the pass deletes under `rules` alone. The cost is logarithmic in the number of segments.
    pub fn plan(&self, rules: &Rules) -> Plan {
        let Self { profile, now_ms, .. } = *self;
        let bounds = self.bounds(rules);
        let expired = match rules.age_limit_ms() {
            Some(_) => self.first_not_expired(&bounds, rules),
            None => bounds.by_size,
        };
        let blocked = profile
            .get(expired)
            .map(|stop| (stop, stop.time_at_ms(now_ms, rules)))
            .filter(|(_, time_ms)| {
                rules.age_limit_ms().is_some() && expired < bounds.limit && *time_ms > now_ms
            })
            .map(|(stop, time_ms)| Blocked {
                base_offset: stop.base_offset,
                time: if time_ms == stop.modified_ms && time_ms != stop.largest_timestamp {
                    FutureTime::ModifiedTime(time_ms)
                } else {
                    FutureTime::RecordTimestamp(time_ms)
                },
                ahead_ms: time_ms.saturating_sub(now_ms),
            });
        Plan {
            new_log_start: self.start_after(expired),
            by_start: bounds.by_start,
            by_size: bounds.by_size - bounds.by_start,
            by_time: expired - bounds.by_size,
            rolls_active: expired > 0 && expired == profile.len(),
            blocked,
        }
    }

    /// The first segment eligible for deletion that the time rule keeps; the limit where it takes all.
    fn first_not_expired(&self, bounds: &DeletionBounds, rules: &Rules) -> usize {
        let Self { profile, now_ms, .. } = *self;
        let mut index = bounds.by_size;
        loop {
            index = profile.first_time(index, bounds.limit, |time_ms| !rules.is_expired(time_ms, now_ms));
            // What stays by its largest timestamp may go where that one is ignored.
            let goes = index < bounds.limit
                && profile
                    .get(index)
                    .is_some_and(|stop| rules.is_expired(stop.time_at_ms(now_ms, rules), now_ms));
            if !goes {
                return index;
            }
            index += 1;
        }
    }

    pub(super) fn bounds(&self, rules: &Rules) -> DeletionBounds {
        let profile = self.profile;
        let closed = profile.closed_ending_by(self.high_watermark);
        let active_may_go = closed + 1 == profile.len()
            && self.high_watermark >= self.log_end
            && profile.active().is_some_and(|active| active.size_bytes > 0);
        let limit = if active_may_go { closed + 1 } else { closed };

        let by_start = profile.closed_ending_by(self.log_start).min(closed);
        let left = profile
            .total_bytes()
            .saturating_sub(profile.bytes_in_first(by_start));
        let by_size = match rules.size_limit_bytes() {
            Some(size_limit) if left >= size_limit => {
                profile.run_within_bytes(by_start, limit, left.saturating_sub(size_limit))
            }
            _ => by_start,
        };
        DeletionBounds {
            limit,
            by_start,
            by_size,
        }
    }

    /// The log start once the `deleted` oldest segments are gone.
    pub(super) fn start_after(&self, deleted: usize) -> i64 {
        match self.profile.get(deleted) {
            Some(first) if deleted > 0 => self.log_start.max(first.base_offset),
            None if deleted > 0 => self.log_start.max(self.log_end),
            _ => self.log_start,
        }
    }
}

/// How far each rule that does not depend on time reaches, as numbers of segments from the oldest.
#[derive(Debug, Clone, Copy)]
pub(super) struct DeletionBounds {
    /// Segments that any rule may take: the high watermark covers them, and an empty active one is none of
    /// them.
    pub limit: usize,
    /// Segments wholly below the log start offset.
    pub by_start: usize,
    /// The segments of `by_start`, and the ones that the size rule takes.
    pub by_size: usize,
}

#[cfg(test)]
mod tests;
