//! A clock that is ahead makes records look older than they are.
use crate::decision::finding::{Finding, Findings};
use crate::decision::subject::subject;
use crate::decision::{Action, Facts, UnknownFact};
use crate::keys::RETENTION_MS;
use crate::reason::Reason;

const CAUSE: &str = "the wall clock jumped ahead, so it is unknown which records minAge or a declared reader keeps; \
                     the check goes on when the clock is back or confirmed, or after an hour";

pub(super) fn check(facts: &Facts, _: &Findings) -> Option<Finding> {
    let needs_clock = match &facts.action {
        Action::Trim(..) => true,
        // For this limit alone, such a clock only blocks more, unless it also moves a declared reader ahead.
        Action::Alter(change) if change.edits.keys().eq([RETENTION_MS]) => !facts.policy.declared.is_empty(),
        _ => facts.policy.goes_by_age(),
    };
    (facts.unknown.contains(&UnknownFact::Clock) && needs_clock)
        .then(|| Finding::blocks(Reason::ClockInDoubt, &subject(facts), CAUSE))
}
