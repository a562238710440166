//! The segments of a partition as the control API lists them, with neighbours joined where that is asked for.
use tidemark_core::contract::{ObservedSegment, SegmentQuery};
use tidemark_core::retention::{DeletionReason, PassView, Rules};

/// The smallest limit: it leaves space for the segments that are kept apart.
const LEAST_LIMIT: usize = 100;

/// The list, oldest first. Its cost depends on its own length, not on the number of segments.
///
/// Neighbours are joined only if a pass treats them alike, and never with the active segment.
pub fn list(view: &PassView<'_>, rules: &Rules, query: &SegmentQuery) -> Vec<ObservedSegment> {
    let (profile, plan) = (view.profile, view.plan(rules));
    let count = profile.len();
    let deleted = [
        (plan.by_start, DeletionReason::Start),
        (plan.by_start + plan.by_size, DeletionReason::Size),
        (plan.deleted(), DeletionReason::Time),
    ];
    let mut borders = vec![count.saturating_sub(1), count];
    borders.extend(deleted.map(|(end, _)| end));
    let apart = query.offsets().filter_map(|offset| profile.position_of(offset));
    borders.extend(apart.flat_map(|index| [index, index + 1]));
    let step = match query.limit.map(|limit| limit.max(LEAST_LIMIT)) {
        Some(limit) if count > limit => count.div_ceil(limit - borders.len()),
        _ => 1,
    };
    borders.extend((0..count).step_by(step));
    borders.sort_unstable();
    borders.dedup();
    let element = |(&from, &to): (&usize, &usize)| {
        let first = profile.get(from)?;
        let reason = deleted.iter().find(|(end, _)| from < *end);
        Some(ObservedSegment {
            base_offset: first.base_offset,
            next_offset: profile.get(to).map_or(view.log_end, |next| next.base_offset),
            count: to - from,
            size_bytes: profile
                .bytes_in_first(to)
                .saturating_sub(profile.bytes_in_first(from)),
            first_timestamp: -1,
            largest_timestamp: match to - from {
                1 => first.largest_timestamp,
                _ => profile.latest_time_ms(from, to - 1)?,
            },
            active: to == count,
            expires_ms: view.expires_at_ms(rules, from),
            deletable: reason.map(|(_, reason)| reason.as_str().to_owned()),
        })
    };
    borders
        .iter()
        .zip(borders.iter().skip(1))
        .filter_map(element)
        .collect()
}
