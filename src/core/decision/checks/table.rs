//! A log that keeps the latest value of every key gets its first limit only with `onLoss: Allow`.
use crate::contract::{OnLoss, Outcome};
use crate::decision::finding::{Finding, Findings};
use crate::decision::{Facts, TableLoss};
use crate::reason::Reason;
use crate::retention::ALLOW_LOSS;

pub(super) fn check(facts: &Facts, _: &Findings) -> Option<Finding> {
    let loss = facts.logs.table_loss?;
    Some(finding(
        &facts.subject(),
        loss.clause(),
        facts.policy.on_loss == OnLoss::Allow,
    ))
}

impl TableLoss {
    /// The loss in words.
    pub(crate) fn clause(self) -> &'static str {
        match self {
            Self::Limit => {
                "the topic is compacted, and its limit by age or size would delete the latest value of old keys"
            }
            Self::AfterCompaction => {
                "the topic is or was compacted, and trim or a first limit would delete the latest value of old keys"
            }
        }
    }
}

pub(in crate::decision) fn finding(subject: &str, loss: &str, is_loss_allowed: bool) -> Finding {
    if is_loss_allowed {
        let cause = format!("because spec.readers.onLoss is Allow: {loss}");
        return Finding::rules(
            Outcome::Applied,
            Reason::LossAccepted,
            &format!("{subject} allowed"),
            &cause,
        );
    }
    Finding::blocks(Reason::CompactedData, subject, loss)
        .with_note("Applications read such a topic from the start at each restart, so waiting does not help")
        .with_next_step("To keep every key, leave cleanup.policy at compact alone, without trim")
        .with_next_step(ALLOW_LOSS)
}
