//! Compaction has no use for a record without a key.
use crate::contract::Warning;
use crate::decision::Facts;
use crate::decision::finding::{Finding, Findings};

pub(super) fn check(facts: &Facts, earlier: &Findings) -> Option<Finding> {
    Finding::of_warnings(
        (facts.logs.adds_compaction && !earlier.is_overruled()).then_some(Warning::KeylessRecords),
    )
}
