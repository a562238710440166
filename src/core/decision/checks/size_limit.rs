//! Unread records beyond a size limit stay only because whole segments are deleted.
use crate::contract::Warning;
use crate::decision::finding::{Finding, Findings};
use crate::decision::{Facts, UnreadBytes};

pub(super) fn check(facts: &Facts, earlier: &Findings) -> Option<Finding> {
    let mut slowest = facts.readers.unread.iter().filter(|_| earlier.is_lossless());
    Finding::of_warnings(slowest.find_map(|unread| {
        let UnreadBytes {
            kind,
            name,
            partition,
            bytes,
            limit,
        } = unread.clone();
        if bytes > limit {
            return Some(Warning::UnreadOverSizeLimit {
                kind,
                name,
                partition,
                bytes,
            });
        }
        // An idle topic shows no danger by its rate, so another client's raise stays while half of the limit is unread.
        let is_near = facts.policy.history.sets_back && bytes > limit / 2;
        is_near.then_some(Warning::UnreadNearSizeLimit {
            kind,
            name,
            partition,
        })
    }))
}
