//! What cannot be read is never taken to be safe.
use crate::contract::Outcome;
use crate::decision::finding::{Finding, Findings};
use crate::decision::subject::subject;
use crate::decision::{Doubt, Facts};
use crate::reason::Reason;

pub(super) fn check(facts: &Facts, _: &Findings) -> Option<Finding> {
    facts.doubts.iter().find_map(|doubt| match doubt {
        Doubt::Because(reason, why) => Some(Finding::blocks(*reason, &subject(facts), why)),
        Doubt::Unreadable(partitions) => Some(unreadable(facts, partitions)),
        Doubt::Clock => None,
    })
}

/// Readers that block the action on the other partitions are named too.
fn unreadable(facts: &Facts, partitions: &[i32]) -> Finding {
    let why = format!(
        "partitions {partitions:?} are offline or have unreadable settings, so the records that would be deleted there \
         are unknown"
    );
    let of_readers = super::readers::wording::finding(facts).ruling;
    let cause = match of_readers.filter(|ruling| ruling.outcome == Outcome::Refused) {
        Some(ruling) => format!("{}; {why}", ruling.cause),
        None => why,
    };
    Finding::blocks(Reason::ReaderUnknown, &subject(facts), &cause)
}
