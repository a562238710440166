//! A size limit deletes records of any age, so it keeps `minAge` only while writes are slow enough.
use crate::contract::Warning;
use crate::decision::Facts;
use crate::decision::finding::{Finding, Findings};
use crate::keys::RETENTION_BYTES;

pub(super) fn check(facts: &Facts, earlier: &Findings) -> Option<Finding> {
    let min_age_ms = facts
        .policy
        .min_age_ms
        .filter(|ms| *ms > 0 && earlier.is_allowed())?;
    let changes = facts.alteration()?.changes.iter();
    let limits = changes.filter(|change| change.key == RETENTION_BYTES);
    let limits = limits.filter_map(|change| change.to.parse::<i64>().ok());
    let limit = limits.filter(|limit| *limit >= 0).min()?;
    let deletes = facts.logs.cleanup.is_none_or(|cleanup| cleanup.delete);
    Finding::of_warnings(deletes.then_some(Warning::SizeLimitCutsMinAge { limit, min_age_ms }))
}
