//! A log that keeps the latest value of every key gets its first limit only with `onLoss: Allow`.
use super::readers::wording::why_accepted;
use crate::contract::{OnLoss, Outcome, Remedy};
use crate::decision::finding::{Finding, Findings};
use crate::decision::subject::subject;
use crate::decision::{Facts, KeyLoss};
use crate::reason::Reason;

pub(super) fn check(facts: &Facts, _: &Findings) -> Option<Finding> {
    let loss = match facts.logs.key_loss? {
        KeyLoss::Limit => {
            "the topic is compacted, and its limit by age or size would delete the latest value of old keys"
        }
        KeyLoss::AfterCompaction => {
            "the topic is or was compacted, and trim or a first limit would delete the latest value of old keys"
        }
    };
    let subject = subject(facts);
    if facts.policy.on_loss == OnLoss::Allow {
        let lead = format!("{subject} allowed");
        let cause = format!("{}: {loss}", why_accepted(facts));
        return Some(Finding::rules(
            Outcome::Applied,
            Reason::LossAccepted,
            &lead,
            &cause,
        ));
    }
    let finding = Finding::blocks(Reason::CompactedData, &subject, loss)
        .with_note("Applications read such a topic from the start at each restart, so waiting does not help");
    Some(
        finding
            .with_remedy(Remedy::KeepCompacted)
            .with_remedy(Remedy::AllowLoss),
    )
}
