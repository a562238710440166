//! The lowest settings between those in force and the proposed ones that delete no unread record now.
use std::ops::Range;

use super::activity::STOPPED_MARGIN_MS;
use super::impact::{BlockedPartition, LastData};
use super::projected_partition::{CheckPeriod, PartitionView, Proposed, last_append_kept_apart, taken};
use super::rules::Rules;

/// The safe part of a change on one partition.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Clamped {
    /// The settings to apply. No limit in them is below what was asked for, nor looser than both that and the
    /// one in force.
    pub rules: Rules,
    /// The position that every reader must reach before a lower step is possible.
    pub steps_at: i64,
}

/// The first unread offsets of the slowest readers of a partition.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Slowest {
    pub of_all: i64,
    /// The first unread offset of the stopped readers, which have the longer safety margin.
    pub of_stopped: Option<i64>,
}

impl From<i64> for Slowest {
    /// All readers run.
    fn from(of_all: i64) -> Self {
        Self {
            of_all,
            of_stopped: None,
        }
    }
}

impl From<&BlockedPartition> for Slowest {
    fn from(blocked: &BlockedPartition) -> Self {
        Self {
            of_all: blocked.slowest,
            of_stopped: blocked.slowest_stopped,
        }
    }
}

/// Finds the safe settings for one partition of [`Impact::blocked`](super::Impact::blocked). `None`
/// where what is asked for is not a matter of settings.
///
/// Each of `retention.ms` and `retention.bytes` is the least that is safe given the other, to the millisecond
/// and the byte: the size limit is found first, with the loosest age limit allowed, then the age limit beside
/// it.
///
/// Once they are in force, the change has to be checked again against these settings: the rest may be safe at
/// once.
pub fn clamp(
    view: &PartitionView<'_>,
    slowest: Slowest,
    period: CheckPeriod,
    last_data: &mut LastData<'_>,
) -> Option<Clamped> {
    clamp_with_reserve(view, slowest, period, 0, last_data)
}

/// [`clamp()`] with safety margins that are longer by `reserve_ms`.
fn clamp_with_reserve(
    view: &PartitionView<'_>,
    slowest: Slowest,
    period: CheckPeriod,
    reserve_ms: i64,
    last_data: &mut LastData<'_>,
) -> Option<Clamped> {
    let Slowest {
        of_all: slowest,
        of_stopped,
    } = slowest;
    let [period, longer] = [period.headroom_ms.max(0), STOPPED_MARGIN_MS].map(|margin_ms| CheckPeriod {
        headroom_ms: margin_ms.saturating_add(reserve_ms),
        ..period
    });
    let Proposed::Rules(asked) = view.proposed else {
        return None;
    };
    let mut asked_before: Vec<(Range<i64>, Option<i64>)> = Vec::new();
    let mut loses = |rules: Rules, last_data: &mut LastData<'_>| {
        let mut cached = |partition: i32, unread: Range<i64>| {
            if let Some((_, last)) = asked_before.iter().find(|(range, _)| *range == unread) {
                return *last;
            }
            let last = last_data(partition, unread.clone());
            asked_before.push((unread, last));
            last
        };
        // The expected records may not come, and without them the settings in force keep more.
        [period, period.beginning()]
            .into_iter()
            .any(|period| loses_within(view, &rules, slowest, period, &mut cached))
            || of_stopped
                .is_some_and(|from| loses_within(&view.for_stopped(), &rules, from, longer, &mut cached))
    };

    let in_force = &view.in_force;
    let loosest_ms = looser(asked.retention_ms, in_force.age_limit_ms());
    let loosest_bytes = looser(asked.retention_bytes, in_force.size_limit_bytes());
    let mut rules = Rules {
        retention_ms: loosest_ms,
        retention_bytes: loosest_bytes,
        ..asked
    };
    if rules.ignore_ahead_ms != in_force.ignore_ahead_ms && loses(rules, last_data) {
        rules.ignore_ahead_ms = looser(asked.ignore_ahead_ms, in_force.ignored_ahead_ms());
    }
    if loses(rules, last_data) {
        // Even the limits in force lose something when the active segment is closed this early.
        let gentle = gentler_segments(view, &rules, of_stopped.map_or(period, |_| longer));
        rules = if loses(gentle, last_data) {
            Rules {
                segment_ms: asked.segment_ms.max(in_force.segment_ms),
                segment_bytes: asked.segment_bytes.max(in_force.segment_bytes),
                ..rules
            }
        } else {
            gentle
        };
    }
    rules.retention_bytes = least(asked.retention_bytes, loosest_bytes, |retention_bytes| {
        let tried = Rules {
            retention_bytes,
            ..rules
        };
        !loses(tried, last_data)
    });
    rules.retention_ms = least(asked.retention_ms, loosest_ms, |retention_ms| {
        let tried = Rules {
            retention_ms,
            ..rules
        };
        !loses(tried, last_data)
    });
    let first_taken = taken(view, period).first().map_or(slowest, |taken| taken.start);
    let steps_at = next_step(view, slowest.max(first_taken), last_data);
    Some(Clamped { rules, steps_at })
}

/// The settings that an earlier clamp towards the same change put in force.
#[derive(Debug, Clone, Copy)]
pub struct EarlierClamp {
    pub rules: Rules,
    /// For how much longer than the headroom they are made safe when they have to be raised, ms.
    pub margin_ms: i64,
}

/// The settings that follow those of an earlier clamp; `None` as for [`clamp()`].
///
/// They stay as long as they are safe and a lower step would free nothing. Where time or appends have made
/// them unsafe they are raised, by the margin more than the headroom at once, so that a reader that does not
/// move does not have them raised at every check.
pub fn step(
    view: &PartitionView<'_>,
    earlier: EarlierClamp,
    slowest: Slowest,
    period: CheckPeriod,
    last_data: &mut LastData<'_>,
) -> Option<Clamped> {
    let Proposed::Rules(asked) = view.proposed else {
        return None;
    };
    let (now, found) = (&earlier.rules, clamp(view, slowest, period, last_data)?);
    if !lies_above(now, &asked, &found.rules)
        || loses_within(view, now, slowest.of_all, period.beginning(), last_data)
    {
        return clamp_with_reserve(view, slowest, period, earlier.margin_ms, last_data).or(Some(found));
    }
    let later = view.at(period.end_ms());
    if later.plan(&found.rules).new_log_start > later.plan(now).new_log_start {
        Some(found)
    } else {
        Some(Clamped { rules: *now, ..found })
    }
}

/// Whether a pass under `rules` takes something unread within `period` that the settings in force keep.
fn loses_within(
    view: &PartitionView<'_>,
    rules: &Rules,
    slowest: i64,
    period: CheckPeriod,
    last_data: &mut LastData<'_>,
) -> bool {
    let view = PartitionView {
        proposed: Proposed::Rules(*rules),
        ..*view
    };
    taken(&view, period).into_iter().any(|taken| {
        let unread = slowest.max(taken.start)..taken.end;
        !unread.is_empty() && last_data(view.partition, unread).is_some()
    })
}

/// Whether no limit in `rules` is below what was `asked` for, and they close segments as `found` does.
fn lies_above(rules: &Rules, asked: &Rules, found: &Rules) -> bool {
    let above = |limit: i64, asked: i64| limit < 0 || (asked >= 0 && limit >= asked);
    above(rules.retention_ms, asked.retention_ms)
        && above(rules.retention_bytes, asked.retention_bytes)
        && Rules {
            retention_ms: found.retention_ms,
            retention_bytes: found.retention_bytes,
            ..*rules
        } == *found
}

/// The looser of a limit as asked for and one in force; negative is no limit.
fn looser(asked: i64, in_force: Option<i64>) -> i64 {
    match in_force {
        Some(limit) if asked >= 0 => asked.max(limit),
        _ => -1,
    }
}

/// The least limit from `low` to `high` that is `safe`, given that every looser one is. `high` is taken to be
/// safe.
fn least(low: i64, high: i64, mut safe: impl FnMut(i64) -> bool) -> i64 {
    if low < 0 || low == high {
        return low;
    }
    let (mut low, mut top) = (low, if high < 0 { i64::MAX } else { high });
    while low < top {
        let middle = low + (top - low) / 2;
        if safe(middle) {
            top = middle;
        } else {
            low = middle + 1;
        }
    }
    if low == i64::MAX { high } else { low }
}

/// The smallest segment settings that do not close the active segment sooner than those in force.
fn gentler_segments(view: &PartitionView<'_>, rules: &Rules, period: CheckPeriod) -> Rules {
    let in_force = &view.in_force;
    if last_append_kept_apart(view, rules, period).is_none() {
        return *rules;
    }
    let age_ms = view
        .active_since_ms
        .map_or(i64::MIN, |since| period.end_ms().saturating_sub(since));
    let size = view.profile.active().map_or(0, |active| active.size_bytes);
    Rules {
        segment_ms: rules.segment_ms.max(age_ms.min(in_force.segment_ms)),
        segment_bytes: rules
            .segment_bytes
            .max(size.saturating_add(1).min(in_force.segment_bytes)),
        ..*rules
    }
}

/// The offset after the last data record of the segment that a reader at `from` has yet to finish.
fn next_step(view: &PartitionView<'_>, from: i64, last_data: &mut LastData<'_>) -> i64 {
    let from = from.max(view.log_start);
    let mut index = view.profile.position_of(from).unwrap_or_default();
    while let Some(next) = view.profile.get(index + 1) {
        let end = next.base_offset;
        if let Some(last) = (from < end)
            .then(|| last_data(view.partition, from..end))
            .flatten()
        {
            return last.saturating_add(1);
        }
        index += 1;
    }
    (from < view.log_end)
        .then(|| last_data(view.partition, from..view.log_end))
        .flatten()
        .map_or(view.log_end, |last| last.saturating_add(1))
}

#[cfg(test)]
mod tests;
