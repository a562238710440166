//! Nothing blocks an edit of `minAge`, so one that takes protection away is warned of.
use crate::contract::Warning;
use crate::decision::Facts;
use crate::decision::finding::{Finding, Findings};

pub(super) fn check(facts: &Facts, _: &Findings) -> Option<Finding> {
    Finding::of_warnings(shorter_min_age(facts.former_min_age_ms, facts.policy.min_age_ms))
}

/// The warning of an edit that lowers or removes `minAge`.
pub fn shorter_min_age(before_ms: Option<i64>, after_ms: Option<i64>) -> Option<Warning> {
    let from_ms = before_ms.filter(|_| after_ms < before_ms)?;
    Some(match after_ms {
        Some(to_ms) => Warning::MinAgeLowered { from_ms, to_ms },
        None => Warning::MinAgeRemoved { from_ms },
    })
}
