//! The order in which readers and topics are listed.
use std::cmp::Reverse;

/// How close a reader is to a loss. Smaller is closer: those that lost records, then those without headroom,
/// those with an unknown one, and the others by headroom and lag.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Urgency {
    lost_nothing: bool,
    headroom_ms: i64,
    unread: Reverse<i64>,
}

impl Urgency {
    /// The urgency of a reader with these figures.
    pub fn new(lost: i64, headroom_ms: Option<i64>, is_headroom_unknown: bool, unread: i64) -> Self {
        Self {
            lost_nothing: lost == 0,
            headroom_ms: headroom_ms
                .into_iter()
                .chain(is_headroom_unknown.then_some(1))
                .min()
                .unwrap_or(i64::MAX),
            unread: Reverse(unread),
        }
    }
}

impl Default for Urgency {
    /// The urgency of a reader that has read everything.
    fn default() -> Self {
        Self::new(0, None, false, 0)
    }
}
