//! What cannot be read is never taken to be safe.
use crate::contract::Outcome;
use crate::decision::finding::{Finding, Findings};
use crate::decision::subject::subject;
use crate::decision::{Facts, UnknownFact};
use crate::reason::Reason;

pub(super) fn check(facts: &Facts, _: &Findings) -> Option<Finding> {
    facts.unknown.iter().find_map(|doubt| match doubt {
        UnknownFact::Because(reason, why) => Some(Finding::blocks(*reason, &subject(facts), why)),
        UnknownFact::Unreadable(partitions) => Some(unreadable(facts, partitions)),
        UnknownFact::Clock => None,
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
