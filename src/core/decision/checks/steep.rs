//! A limit by age that is under a tenth of the one before, and shorter than an outage, is seldom meant.
use crate::contract::LoweringEffect;
use crate::decision::Facts;
use crate::decision::finding::{Finding, Findings};
use crate::survey::DEFAULT_OUTAGE_MS;
use crate::units::show_duration_ms;

pub(super) fn check(facts: &Facts, earlier: &Findings) -> Option<Finding> {
    let effect = facts.readers.losses.effect.filter(|_| earlier.is_lossless())?;
    Finding::of_warnings(warning(&effect))
}

pub(in crate::decision) fn warning(effect: &LoweringEffect) -> Option<String> {
    let to_ms = effect.to_retention_ms.filter(|ms| *ms < DEFAULT_OUTAGE_MS)?;
    let before = match effect.from_retention_ms {
        Some(from_ms) if to_ms.saturating_mul(10) >= from_ms => return None,
        Some(from_ms) => format!("is under a tenth of {}", show_duration_ms(from_ms)),
        None => "is the first limit by age".to_owned(),
    };
    Some(format!(
        "retention.ms {} {before}, so a reader that stops for longer loses records",
        show_duration_ms(to_ms)
    ))
}
