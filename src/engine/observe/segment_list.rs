//! The segments of a partition as the control API lists them, with neighbours joined where that is asked for.
use tidemark_core::contract::{ObservedSegment, SegmentQuery};
use tidemark_core::retention::{DeletionReason, PassView, Rules};
use tidemark_core::trim::DELETION_REASON;

/// The smallest limit: it leaves space for the segments that are kept apart.
const LEAST_LIMIT: usize = 100;

/// The list, oldest first. Its cost depends on its own length, not on the number of segments.
///
/// Neighbours are joined only if a pass treats them alike, and never with the active segment. A trim would move
/// the log start to `trimmed_to`.
pub fn list(
    view: &PassView<'_>,
    rules: &Rules,
    trimmed_to: i64,
    query: &SegmentQuery,
) -> Vec<ObservedSegment> {
    let (profile, plan) = (view.profile, view.plan(rules));
    let count = profile.len();
    let trimmed = match profile.position_of(trimmed_to) {
        Some(index) if trimmed_to > view.log_start => {
            let takes_active = profile
                .get(index)
                .is_some_and(|last| last.base_offset < trimmed_to);
            index + usize::from(takes_active)
        }
        _ => 0,
    };
    let deleted = [
        (plan.by_start, DeletionReason::Start.as_str()),
        (plan.by_start + plan.by_size, DeletionReason::Size.as_str()),
        (plan.deleted(), DeletionReason::Time.as_str()),
        (trimmed, DELETION_REASON),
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
            deletable: reason.map(|(_, reason)| (*reason).to_owned()),
        })
    };
    borders
        .iter()
        .zip(borders.iter().skip(1))
        .filter_map(element)
        .collect()
}
