//! Unread records beyond a size limit stay only because whole segments are deleted.
use crate::decision::Facts;
use crate::decision::finding::{Finding, Findings};
use crate::retention::unread_warning;

pub(super) fn check(facts: &Facts, earlier: &Findings) -> Option<Finding> {
    let mut slowest = facts.readers.unread.iter().filter(|_| earlier.is_lossless());
    Finding::of_warnings(slowest.find_map(|unread| {
        let reader = (unread.kind, unread.name.as_str());
        unread_warning(
            reader,
            unread.partition,
            unread.bytes,
            unread.limit,
            facts.policy.history,
        )
    }))
}
