//! Compaction has no use for a record without a key.
use crate::decision::Facts;
use crate::decision::finding::{Finding, Findings};

const WARNING: &str =
    "compaction also deletes every record without a key, and producers can no longer write one";

pub(super) fn check(facts: &Facts, earlier: &Findings) -> Option<Finding> {
    Finding::of_warnings((facts.logs.adds_compaction && !earlier.is_overruled()).then(|| WARNING.to_owned()))
}
