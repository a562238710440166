//! An allowed lowering names the reader with least time left, and warns if that is short.
use crate::decision::Facts;
use crate::decision::finding::{Finding, Findings};

pub(super) fn check(facts: &Facts, earlier: &Findings) -> Option<Finding> {
    let closest = facts.readers.closest.clone().filter(|_| earlier.is_lossless())?;
    Some(Finding {
        closest: Some(closest),
        ..Finding::default()
    })
}
