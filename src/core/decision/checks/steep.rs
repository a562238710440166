//! A limit by age that is under a tenth of the one before, and shorter than an outage, is seldom meant.
use crate::contract::Warning;
use crate::decision::Facts;
use crate::decision::finding::{Finding, Findings};
use crate::keys::RETENTION_MS;
use crate::retention::DEFAULT_OUTAGE_MS;

pub(super) fn check(facts: &Facts, earlier: &Findings) -> Option<Finding> {
    let effect = facts.readers.impact.effect.filter(|_| earlier.is_lossless())?;
    let from_ms = effect.from_retention_ms;
    let to_ms = effect.to_retention_ms.filter(|ms| *ms < DEFAULT_OUTAGE_MS)?;
    let is_steep = from_ms.is_none_or(|from_ms| to_ms.saturating_mul(10) < from_ms);
    let mut warnings = earlier.iter().flat_map(|finding| &finding.remarks.warnings);
    let is_new = is_steep && !warnings.any(calls_limit_short);
    Finding::of_warnings(is_new.then_some(Warning::SteepLowering { from_ms, to_ms }))
}

fn calls_limit_short(warning: &Warning) -> bool {
    matches!(
        warning,
        Warning::ShortStop {
            limit: RETENTION_MS,
            ..
        } | Warning::ThousandthOfRetention
            | Warning::MeantInSeconds { .. }
    )
}
