//! The effect of a change on one partition, without its readers.
//!
//! A record is lost to a change if the new settings take it at some moment between now and the end of the
//! headroom at which the settings in force would still keep it. Those records are one contiguous span of
//! offsets. Comparing whole moments, not only the last one, is what keeps a reader from losing a record some
//! minutes early that it would have read in time; and it makes a raise safe by definition, since it takes
//! nothing any sooner.
//!
//! One thing besides the rules can differ between the two futures: smaller segments. Under the settings in
//! force a record that comes in may keep the active segment alive; where the new `segment.ms` or
//! `segment.bytes` would close it first, the records in it age without that help.
mod arrivals;

use std::ops::Range;

use super::plan::{DeletionBounds, PassView};
use super::profile::SegmentProfile;
use super::rules::Rules;
use super::stopped::StoppedReaders;
use crate::newtypes::Millis;

/// A proposed change on one partition.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Proposed {
    Rules(Rules),
    /// `DeleteRecords` up to, not including, this offset; a negative one is the high watermark.
    DeleteRecords(i64),
    DeleteTopic,
}

/// One partition's log as the guard sees it.
#[derive(Debug, Clone, Copy)]
pub struct PartitionView<'a> {
    pub partition: i32,
    pub profile: &'a SegmentProfile,
    pub log_start: i64,
    pub high_watermark: i64,
    pub log_end: i64,
    /// Last stable offset: the first offset of the oldest open transaction, or the high watermark.
    pub last_stable_offset: i64,
    /// Since when `segment.ms` counts for the active segment, in milliseconds; `None` where it is empty.
    pub active_since_ms: Option<i64>,
    /// How fast it has grown lately; 0 where that is not known.
    pub bytes_per_second: i64,
    pub in_force: Rules,
    pub proposed: Proposed,
}

/// The moment of a check, and for how long what it finds must hold.
#[derive(Debug, Clone, Copy)]
pub struct CheckPeriod {
    /// Wall time, ms.
    pub now_ms: i64,
    /// How far ahead of it, ms.
    pub headroom_ms: i64,
}

impl CheckPeriod {
    /// The moment of the check alone.
    pub(super) fn beginning(self) -> Self {
        Self {
            headroom_ms: 0,
            ..self
        }
    }

    pub(super) fn end_ms(self) -> i64 {
        self.now_ms.saturating_add(self.headroom_ms.max(0))
    }
}

/// What a change would do to one partition.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ProjectedPartition {
    pub partition: i32,
    pub in_force: Rules,
    pub proposed: Proposed,
    pub log_start: i64,
    pub high_watermark: i64,
    pub log_end: i64,
    pub last_stable_offset: i64,
    /// Log start offset that a pass at the end of the headroom would leave under the settings in force.
    pub start_in_force: i64,
    /// The log start offset that such a pass would leave under what is asked for.
    pub start_proposed: i64,
    /// Where that is an upper bound: the offset up to which records go for certain.
    pub certain_to: Option<i64>,
    /// Bytes that such a pass would free; an estimate where the start is a bound, 0 without one.
    pub bytes_freed: i64,
    /// The offsets that are taken sooner than under the settings in force, in order: none where the change is
    /// no lowering here, nearly always one range.
    pub taken: Vec<Range<i64>>,
    /// What can release the change besides a reader.
    pub release: ReleaseConditions,
    /// Whether [`clamp`](super::clamp()) can find settings between; a deletion has none.
    pub can_clamp: bool,
    /// Whether the new `retention.ms` is a thousandth of the old one: seconds in a field of milliseconds.
    pub looks_like_seconds: bool,
    /// Bytes expected to arrive within the headroom, where the new size limit was checked with any.
    pub arrivals_bytes: i64,
    /// How long a reader at the log end may stop under the proposed settings, where that is less than the
    /// headroom.
    pub short_stop: Option<ShortStop>,
    /// Where the change tightens the size rule: the offset from which the log is within the new limit, an estimate.
    pub within_size_limit_from: Option<i64>,
    /// The readers that have stopped, for which the change is projected further ahead.
    pub stopped: Option<Box<StoppedReaders>>,
}

/// How long a reader at the log end may stop before a pass takes a record that it has not read.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ShortStop {
    /// How long the stop may last, ms.
    pub ms: i64,
    /// The limit that causes it: `retention.ms` or `retention.bytes`.
    pub limit: &'static str,
    /// How fast the partition has grown lately.
    pub bytes_per_second: i64,
}

impl ShortStop {
    /// Under `rules`, where it is less than `headroom_ms`.
    pub fn of(rules: &Rules, bytes_per_second: i64, Millis(headroom_ms): Millis) -> Option<Self> {
        let by_age = rules.age_limit_ms().map(|ms| (ms, "retention.ms"));
        let by_size = rules
            .size_limit_bytes()
            .filter(|_| bytes_per_second > 0)
            .map(|bytes| (bytes.saturating_mul(1_000) / bytes_per_second, "retention.bytes"));
        let (ms, limit) = by_age.into_iter().chain(by_size).min()?;
        (ms < headroom_ms).then_some(Self {
            ms,
            limit,
            bytes_per_second,
        })
    }
}

/// What can release a blocked change besides a reader: the settings in force delete the same records.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct ReleaseConditions {
    /// The next moment, in milliseconds, at which time alone does: the settings in force take the oldest part
    /// of it too.
    pub at_ms: Option<i64>,
    /// The size of the log at which the settings in force take the oldest part of it.
    pub at_bytes: Option<i64>,
    /// Whether any record that comes in may: the active segment is part of it and gets younger.
    pub on_append: bool,
}

impl ProjectedPartition {
    /// The effect within `period`.
    pub fn of(view: &PartitionView<'_>, period: CheckPeriod) -> Self {
        let PartitionView {
            profile,
            log_start,
            high_watermark,
            log_end,
            in_force,
            ..
        } = *view;
        let later = view.at(period.end_ms());
        let (checked_in_force, checked) = view.checked_rules(period);
        let kept = later.plan(&checked_in_force);
        let (rules, plan) = match view.proposed {
            Proposed::Rules(rules) => (Some(rules), Some(later.plan(&checked))),
            Proposed::DeleteRecords(offset) => (None, Some(later.after_deleting_to(offset).plan(&in_force))),
            Proposed::DeleteTopic => (None, None),
        };
        let (taken, release) = taken_and_release(view, period);
        Self {
            partition: view.partition,
            in_force,
            proposed: view.proposed,
            log_start,
            high_watermark,
            log_end,
            last_stable_offset: view.last_stable_offset,
            start_in_force: kept.new_log_start,
            start_proposed: plan.map_or(log_end, |plan| plan.new_log_start),
            certain_to: None,
            bytes_freed: plan.map_or(profile.total_bytes(), |plan| plan.bytes_freed(profile)),
            taken,
            release,
            can_clamp: rules.is_some(),
            looks_like_seconds: rules
                .and_then(|rules| rules.age_limit_ms())
                .zip(in_force.age_limit_ms())
                .is_some_and(|(new, old)| new > 0 && new.checked_mul(1000) == Some(old)),
            arrivals_bytes: rules.map_or(0, |rules| {
                rules.retention_bytes.saturating_sub(checked.retention_bytes)
            }),
            short_stop: rules
                .and_then(|rules| ShortStop::of(&rules, view.bytes_per_second, Millis(period.headroom_ms))),
            within_size_limit_from: rules.and_then(|rules| later.within_tighter_limit(&in_force, &rules)),
            stopped: None,
        }
    }

    /// The effect of deleting the records `below` an offset from a log with these `offsets`, whatever its settings take.
    pub(crate) fn of_cut(partition: i32, offsets: Range<i64>, below: i64) -> Self {
        Self {
            partition,
            in_force: Rules::default(),
            proposed: Proposed::DeleteRecords(below),
            log_start: offsets.start,
            high_watermark: offsets.end,
            log_end: offsets.end,
            last_stable_offset: offsets.end,
            start_in_force: offsets.start,
            start_proposed: below,
            certain_to: None,
            bytes_freed: 0,
            taken: std::iter::once(offsets.start..below).collect(),
            release: ReleaseConditions::default(),
            can_clamp: false,
            looks_like_seconds: false,
            arrivals_bytes: 0,
            short_stop: None,
            within_size_limit_from: None,
            stopped: None,
        }
    }

    /// Whether the change takes anything sooner than the settings in force.
    pub fn is_lowering(&self) -> bool {
        !self.taken.is_empty()
    }

    /// Has it take everything below `end` too, though none of it for certain.
    pub fn take_to(&mut self, mut end: i64) {
        if end <= self.log_start {
            return;
        }
        self.taken.retain(|taken| {
            let is_apart = taken.start > end;
            if !is_apart {
                end = end.max(taken.end);
            }
            is_apart
        });
        self.taken.insert(0, self.log_start..end);
        self.certain_to = Some(self.start_proposed);
    }

    /// Whether the change deletes more at any time, also of records that are still to come.
    pub(super) fn is_ever_lowering(&self) -> bool {
        self.is_lowering()
            || match self.proposed {
                Proposed::Rules(rules) => self.in_force.is_lowered_by(&rules),
                Proposed::DeleteRecords(_) => false,
                Proposed::DeleteTopic => true,
            }
    }

    /// Whether records that were kept for ever get a limit.
    pub(super) fn limits_records_kept_for_ever(&self) -> bool {
        let is_limited =
            matches!(self.proposed, Proposed::Rules(rules) if self.in_force.is_first_limited_by(&rules));
        is_limited && self.log_start < self.log_end
    }
}

impl<'a> PartitionView<'a> {
    /// The log at a moment at which its appends are [flushed](PassView::flushed), and nothing else has changed.
    pub(super) fn at(&self, now_ms: i64) -> PassView<'a> {
        PassView::new(self.profile, self.log_start..self.log_end, now_ms)
    }
}

impl PassView<'_> {
    /// The log after `DeleteRecords` up to `offset`: it starts between the log start and the high watermark.
    fn after_deleting_to(self, offset: i64) -> Self {
        let end = if offset < 0 {
            self.high_watermark
        } else {
            offset.min(self.high_watermark)
        };
        Self {
            log_start: end.max(self.log_start),
            ..self
        }
    }
}

/// The offsets that what is proposed takes sooner than the settings in force do.
pub(super) fn taken(view: &PartitionView<'_>, period: CheckPeriod) -> Vec<Range<i64>> {
    taken_and_release(view, period).0
}

fn taken_and_release(view: &PartitionView<'_>, period: CheckPeriod) -> (Vec<Range<i64>>, ReleaseConditions) {
    let log_end = view.log_end;
    let (in_force, checked) = view.checked_rules(period);
    let (now, later) = (view.at(period.now_ms), view.at(period.end_ms()));
    let start = |deleted| now.start_after(deleted);
    let old = ExpiryTimes::new(now, in_force);
    let all = |first: usize, ranges: [Range<i64>; 2], last_append_ms: Option<i64>| {
        let takes_active = ranges
            .iter()
            .any(|range| !range.is_empty() && range.end == log_end);
        let gaps = &view.profile.gaps;
        let taken: Vec<_> = ranges.into_iter().flat_map(|range| gaps.outside(range)).collect();
        let release = if taken.is_empty() {
            ReleaseConditions::default()
        } else {
            old.release(first, takes_active, last_append_ms)
        };
        (taken, release)
    };
    let first = now.plan(&in_force).deleted();
    let proposed = match view.proposed {
        Proposed::Rules(rules) if rules == view.in_force => return Default::default(),
        Proposed::Rules(_) => checked,
        Proposed::DeleteRecords(offset) => {
            // The pass after it starts further on, and may go on past a segment that has been in its way.
            let later = later.after_deleting_to(offset);
            let new = ExpiryTimes::new(now.after_deleting_to(offset), in_force);
            let end = later.plan(&in_force).deleted();
            let end = partition_point(first, end, |index| new.expires_at(index) < old.expires_at(index));
            let range = start(first)..start(end).max(later.log_start);
            return all(first, [range, 0..0], None);
        }
        Proposed::DeleteTopic => return all(first, [start(first)..log_end, 0..0], None),
    };
    let new = ExpiryTimes::new(now, proposed);
    let last_append_ms = last_append_kept_apart(view, &proposed, period);
    let Some((first, [main, apart])) = segments_taken_sooner(later, &old, &new, first, last_append_ms) else {
        return Default::default();
    };
    let offsets = |segments: Range<usize>| start(segments.start)..start(segments.end);
    all(first, [offsets(main), offsets(apart)], last_append_ms)
}

/// The segments from `first` on that expire by the time of `later`, and sooner under `new` than under `old`:
/// the index of the oldest, and two ranges of indexes that may be empty.
fn segments_taken_sooner(
    later: PassView<'_>,
    old: &ExpiryTimes<'_>,
    new: &ExpiryTimes<'_>,
    mut first: usize,
    last_append_ms: Option<i64>,
) -> Option<(usize, [Range<usize>; 2])> {
    let (profile, later_ms) = (later.profile, later.now_ms);
    let active = profile.len().saturating_sub(1);
    let mut end = later.plan(&new.rules).deleted();
    // Where the size rule in force takes the active segment, no record that comes in saves it.
    let saved_ms = last_append_ms
        .filter(|_| old.bounds.by_size <= active)
        .map(|append_ms| {
            old.rules
                .age_limit_ms()
                .map_or(i64::MAX, |limit| plus(append_ms, limit))
        });
    if saved_ms.is_some() {
        first = first.min(active);
    }
    if old.rules.ignored_ahead_ms().is_some() || new.rules.ignored_ahead_ms().is_some() {
        // A timestamp that is ignored now and counts later breaks the order that is made use of below: a
        // segment may go in a while and not any more at the end of it. What is taken sooner lies between the
        // first and the last such segment.
        let (goes, stays) = (new.timeline(), old.timeline());
        let sooner: Vec<usize> = (first..new.bounds.limit)
            .filter(|index| {
                let kept_until = saved_ms.filter(|_| *index == active).unwrap_or(i64::MIN);
                goes[*index] <= later_ms && goes[*index] < stays[*index].max(kept_until)
            })
            .collect();
        let (first, last) = (*sooner.first()?, *sooner.last()?);
        return Some((first, [first..last + 1, 0..0]));
    }
    if first >= end {
        return None;
    }
    let sooner = |index: usize| {
        let kept_until = saved_ms.filter(|_| index == active).unwrap_or(i64::MIN);
        new.expires_at(index) < old.expires_at(index).max(kept_until)
    };
    // Both sides' times rise with the segments, so what is taken sooner is a suffix of the candidates; or a
    // prefix, where the size rule takes a young segment out of the way under the new settings only. Beside
    // such a prefix, the active segment may be taken sooner on its own account.
    let candidates_end = end;
    let mut apart = end;
    if new.bounds.by_size <= old.bounds.by_size {
        first = partition_point(first, end, |index| !sooner(index));
    } else if saved_ms.is_some() && end == profile.len() && sooner(active) {
        let prefix = partition_point(first, active, sooner);
        if prefix < active {
            (end, apart) = (prefix, active);
        }
    } else {
        end = partition_point(first, end, sooner);
    }
    let ranges = [first..end, apart..candidates_end];
    let first = if first < end { first } else { apart };
    Some((first, ranges))
}

/// Where the new settings close the active segment before a record that those in force would still add to it:
/// the last moment within `period` at which such a record may come.
pub(super) fn last_append_kept_apart(
    view: &PartitionView<'_>,
    proposed: &Rules,
    period: CheckPeriod,
) -> Option<i64> {
    let later_ms = period.end_ms();
    let active = view.profile.active().filter(|active| active.size_bytes > 0)?;
    let closes_at = |rules: &Rules| {
        if active.size_bytes >= rules.segment_bytes {
            return i64::MIN;
        }
        view.active_since_ms
            .map_or(i64::MAX, |since| plus(since, rules.segment_ms))
    };
    let (old, new) = (closes_at(&view.in_force), closes_at(proposed).max(period.now_ms));
    (new <= later_ms && new < old).then(|| old.saturating_sub(1).min(later_ms))
}

/// The first moment that is more than `limit_ms` after `time_ms`.
fn plus(time_ms: i64, limit_ms: i64) -> i64 {
    time_ms.saturating_add(limit_ms).saturating_add(1)
}

/// When each segment expires under some rules, if no record arrives.
#[derive(Debug, Clone, Copy)]
pub(super) struct ExpiryTimes<'a> {
    profile: &'a SegmentProfile,
    /// From when on there are passes: a timestamp may be ignored now and not any more when its segment would
    /// have expired.
    now_ms: i64,
    bounds: DeletionBounds,
    rules: Rules,
}

impl<'a> ExpiryTimes<'a> {
    pub fn new(view: PassView<'a>, rules: Rules) -> Self {
        Self {
            profile: view.profile,
            now_ms: view.now_ms,
            bounds: view.bounds(&rules),
            rules,
        }
    }

    /// The first moment, in milliseconds, at which a pass takes the segment: `i64::MIN` where size or the log
    /// start already do, `i64::MAX` for never.
    pub(crate) fn expires_at(&self, index: usize) -> i64 {
        if index < self.bounds.by_size {
            return i64::MIN;
        }
        let (Some(limit_ms), true) = (self.rules.age_limit_ms(), index < self.bounds.limit) else {
            return i64::MAX;
        };
        if self.rules.ignored_ahead_ms().is_some() {
            return self.timeline().get(index).copied().unwrap_or(i64::MAX);
        }
        let newest_ms = self
            .profile
            .latest_time_ms(self.bounds.by_size, index)
            .unwrap_or(i64::MAX);
        plus(newest_ms, limit_ms)
    }

    /// [`ExpiryTimes::expires_at`] of every segment.
    fn timeline(&self) -> Vec<i64> {
        let mut at_ms = i64::MIN;
        let goes = self.profile.iter().enumerate().map(|(index, segment)| {
            if index < self.bounds.by_size {
                return i64::MIN;
            }
            let (Some(limit_ms), true) = (self.rules.age_limit_ms(), index < self.bounds.limit) else {
                return i64::MAX;
            };
            let ignoring = segment.without_future.and_then(|without| {
                let first_ms = at_ms.max(plus(without.time_ms, limit_ms));
                let ignored = self.rules.ignores(without.future_ms, first_ms.max(self.now_ms));
                ignored.then_some(first_ms)
            });
            at_ms = ignoring.unwrap_or_else(|| at_ms.max(plus(segment.time_ms(), limit_ms)));
            at_ms
        });
        goes.collect()
    }

    /// What releases a change that deletes segments from `first` on earlier than these rules do.
    fn release(&self, first: usize, takes_active: bool, last_append_ms: Option<i64>) -> ReleaseConditions {
        let time_takes = Some(self.expires_at(first)).filter(|at_ms| *at_ms < i64::MAX);
        ReleaseConditions {
            // After the last append that could have been kept apart, the change closes the segment no sooner.
            at_ms: time_takes
                .into_iter()
                .chain(last_append_ms.map(|at_ms| at_ms.saturating_add(1)))
                .min(),
            at_bytes: self
                .rules
                .size_limit_bytes()
                .map(|limit| limit.saturating_add(self.profile.bytes_in_first(first + 1)))
                .filter(|_| first < self.bounds.limit),
            on_append: takes_active,
        }
    }
}

/// The first index in `from..to` for which `holds` is false, given that it is false for all after it.
fn partition_point(from: usize, to: usize, holds: impl Fn(usize) -> bool) -> usize {
    let (mut low, mut high) = (from, to);
    while low < high {
        let middle = low + (high - low) / 2;
        if holds(middle) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    low
}
