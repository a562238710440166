//! What cannot be read is never taken to be safe.
use crate::decision::finding::{Finding, Findings};
use crate::decision::{Doubt, Facts};
use crate::reason::Reason;
use crate::retention::Decision;

pub(super) fn check(facts: &Facts, _: &Findings) -> Option<Finding> {
    facts.doubts.iter().find_map(|doubt| match doubt {
        Doubt::Because(reason, why) => Some(Finding::blocks(*reason, &facts.subject(), why)),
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
    if facts.readers.losses.decision != Decision::Refuse {
        return Finding::blocks(Reason::ReaderUnknown, &facts.subject(), &why);
    }
    let of_readers = super::readers::finding(facts).words.cause;
    Finding::blocks(
        Reason::ReaderUnknown,
        &facts.subject(),
        &format!("{of_readers}; {why}"),
    )
}
