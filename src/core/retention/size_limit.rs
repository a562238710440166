//! A size limit below what is unread. A pass takes whole segments and leaves the limit behind them, so on an idle log
//! it takes nothing; once the active segment is closed, one more batch can make it take all. The size of that batch is
//! unknown, so a record counts as taken if the bytes from it on exceed the limit.
use super::impact::{Impact, LastData, check_readers};
use super::plan::PassView;
use super::projected_partition::ProjectedPartition;
use super::readers::Reader;
use super::rules::{Rules, is_lower};
use crate::contract::{OnLoss, ReadersPolicy};
use crate::units::scaled;

/// [`check_readers`], and where no reader loses a record by that, the same with all that exceeds a tighter size limit.
pub fn check_size_limit(
    projections: &[ProjectedPartition],
    readers: &[Reader],
    policy: &ReadersPolicy,
    last_data: &mut LastData<'_>,
) -> Impact {
    let verdict = check_readers(projections, readers, policy, last_data);
    let is_exceeded = |one: &ProjectedPartition| one.within_size_limit_from > Some(one.start_proposed);
    // Under `Allow` records that only may go would be counted as lost.
    if !verdict.losses.is_empty() || policy.on_loss == OnLoss::Allow || !projections.iter().any(is_exceeded) {
        return verdict;
    }
    let mut widened = projections.to_vec();
    for one in widened.iter_mut().filter(|one| is_exceeded(one)) {
        one.take_to(one.within_size_limit_from.unwrap_or(one.log_start));
    }
    let blocked = check_readers(&widened, readers, policy, last_data);
    if blocked.losses.is_empty() {
        return verdict;
    }
    Impact {
        exceeds_size_limit: true,
        effect: verdict.effect,
        ..blocked
    }
}

impl PassView<'_> {
    /// The offsets of a segment, its bytes, and the bytes after it.
    fn extent(&self, index: usize) -> Option<(std::ops::Range<i64>, i64, i64)> {
        let (profile, segment) = (self.profile, self.profile.get(index)?);
        let end = profile
            .get(index + 1)
            .map_or(self.log_end, |next| next.base_offset);
        let after = profile
            .total_bytes()
            .saturating_sub(profile.bytes_in_first(index + 1));
        Some((segment.base_offset..end, segment.size_bytes, after))
    }

    /// The first offset from which no more than the size limit of `new` is left, if `new` has a lower one than `old`,
    /// or closes the active segment sooner and that alone exceeds it.
    pub(super) fn within_tighter_limit(&self, old: &Rules, new: &Rules) -> Option<i64> {
        let limit = new.size_limit_bytes()?;
        let closes_too_much = new.rolls_sooner_than(old) && self.profile.active()?.size_bytes > limit;
        if !is_lower(Some(limit), old.size_limit_bytes()) && !closes_too_much {
            return None;
        }
        let excess = self.profile.total_bytes().saturating_sub(limit);
        if excess <= 0 {
            return Some(self.log_start);
        }
        let index = self.profile.run_within_bytes(0, self.profile.len(), excess);
        let Some((offsets, bytes, after)) = self.extent(index) else {
            return Some(self.log_end);
        };
        let gaps = &self.profile.gaps;
        let records = gaps.count_outside(offsets.clone());
        let fitting = scaled(records, limit.saturating_sub(after), bytes).clamp(0, records.max(0));
        Some(gaps.start_of_last(fitting, offsets).max(self.log_start))
    }
}
