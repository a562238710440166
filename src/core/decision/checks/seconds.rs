//! A duration that is odd in milliseconds and round in seconds was probably meant in seconds.
use crate::contract::{LoweringEffect, Warning};
use crate::decision::finding::{Finding, Findings};
use crate::decision::{Action, Facts};
use crate::keys::RETENTION_MS;
use crate::units::MINUTE_MS;

pub(super) fn check(facts: &Facts, _: &Findings) -> Option<Finding> {
    Finding::of_warnings(match facts.action {
        Action::Trim(trim, _) => meant_in_seconds("trim.olderThan", trim.older_than_ms),
        _ => of_lowering(facts.readers.impact.effect.as_ref()?),
    })
}

/// The check of the readers itself warns of a thousandth of the value in force.
fn of_lowering(effect: &LoweringEffect) -> Option<Warning> {
    let ms = effect.to_retention_ms?;
    meant_in_seconds(RETENTION_MS, ms).filter(|_| ms.checked_mul(1_000) != effect.from_retention_ms)
}

pub(crate) fn meant_in_seconds(field: &'static str, ms: i64) -> Option<Warning> {
    let meant_ms = ms.checked_mul(1_000)?;
    let is_odd = (ms % 86_400 == 0 && ms % MINUTE_MS != 0) || (ms % 3_600 == 0 && ms % 1_000 != 0);
    is_odd.then_some(Warning::MeantInSeconds { field, ms, meant_ms })
}
