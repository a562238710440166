//! Nothing blocks an edit of `minAge`, so one that takes protection away is warned of.
use crate::decision::Facts;
use crate::decision::finding::{Finding, Findings};
use crate::units::show_duration_ms;

pub(super) fn check(facts: &Facts, _: &Findings) -> Option<Finding> {
    Finding::of_warnings(shorter_min_age(facts.former_min_age_ms, facts.policy.min_age_ms))
}

/// The warning of an edit that lowers or removes `minAge`.
pub fn shorter_min_age(before_ms: Option<i64>, after_ms: Option<i64>) -> Option<String> {
    let before = show_duration_ms(before_ms.filter(|_| after_ms < before_ms)?);
    Some(match after_ms.map(show_duration_ms) {
        Some(after) => {
            format!("minAge is lowered from {before} to {after}, so it no longer protects older records")
        }
        None => format!("minAge {before} is removed, so only readers protect the records"),
    })
}
