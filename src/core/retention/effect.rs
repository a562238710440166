//! What a lowering deletes on all partitions together.
use super::projected_partition::{ProjectedPartition, Proposed};
use super::rules::is_lower;
use crate::contract::LoweringEffect;

/// `None` unless a limit is lowered. The limits by age are those of the partition that is left with the shortest.
pub(super) fn effect(projections: &[ProjectedPartition]) -> Option<LoweringEffect> {
    let lowered = projections.iter().filter_map(|one| match one.proposed {
        Proposed::Rules(rules) if one.in_force.is_lowered_by(&rules) => {
            let (from_ms, to_ms) = (one.in_force.age_limit_ms(), rules.age_limit_ms());
            Some((from_ms, to_ms.filter(|_| is_lower(to_ms, from_ms))))
        }
        _ => None,
    });
    let (from_retention_ms, to_retention_ms) = lowered.min_by_key(|(_, to_ms)| to_ms.unwrap_or(i64::MAX))?;
    let sum = |of: fn(&ProjectedPartition) -> i64| {
        projections
            .iter()
            .map(|one| of(one).max(0))
            .fold(0, i64::saturating_add)
    };
    Some(LoweringEffect {
        bytes_at_least: false,
        records: sum(|one| one.start_proposed.saturating_sub(one.log_start)),
        of_records: sum(|one| one.log_end.saturating_sub(one.log_start)),
        bytes: sum(|one| one.bytes_freed),
        exact: projections.iter().all(|one| one.certain_to.is_none()),
        from_retention_ms,
        to_retention_ms,
    })
}
