//! A clock that is ahead makes records look older than they are.
use crate::decision::finding::{Finding, Findings};
use crate::decision::{Doubt, Facts};
use crate::reason::Reason;

pub(super) fn check(facts: &Facts, _: &Findings) -> Option<Finding> {
    (facts.doubts.contains(&Doubt::Clock) && facts.policy.goes_by_age())
        .then(|| Finding::blocks(Reason::ClockInDoubt, &facts.subject(), Doubt::OF_CLOCK))
}

impl Doubt {
    /// Why [`Doubt::Clock`] blocks an action, as a clause.
    pub const OF_CLOCK: &str = "the wall clock jumped ahead, so it is unknown which records minAge or a declared reader \
                                keeps; the check goes on when the clock is back or confirmed, or after an hour";
}
