//! A reader that is ignored blocks nothing, but what it loses is said.
use crate::contract::Warning;
use crate::decision::Facts;
use crate::decision::finding::{Finding, Findings};
use crate::reason::Reason;

pub(super) fn check(facts: &Facts, earlier: &Findings) -> Option<Finding> {
    let totals = facts.readers.impact.ignored_losses.totals();
    // The remedy for that block lets the loss happen.
    let is_close = earlier.is_allowed() || earlier.ruling().1 == Reason::NoReadersKnown;
    let loses = is_close && !totals.is_empty();
    Finding::of_warnings(loses.then(|| Warning::IgnoredLoss {
        readers: totals.into_iter().cloned().collect(),
    }))
}
