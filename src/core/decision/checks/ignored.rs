//! A reader that is ignored blocks nothing, but what it loses is said.
use crate::decision::Facts;
use crate::decision::finding::{Finding, Findings};
use crate::retention::totals_in_words;

pub(in crate::decision) const LEAD: &str = "ignored ";

pub(super) fn check(facts: &Facts, earlier: &Findings) -> Option<Finding> {
    let totals = facts.readers.losses.ignored_losses.totals();
    let loses = earlier.is_allowed() && !totals.is_empty();
    Finding::of_warnings(loses.then(|| totals_in_words(&totals, LEAD)))
}
