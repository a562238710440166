//! No record goes that a counted reader has not read, unless `onLoss` accepts that.
//!
//! `retention/blockers.rs` finds who would lose what. This file decides what becomes of those losses.
mod wording;

pub(super) use self::wording::finding;
use crate::contract::{OnLoss, ReadersPolicy, WhenNone};
use crate::decision::Facts;
use crate::decision::finding::{Finding, Findings};
use crate::reason::Reason;
use crate::retention::{Decision, GuardVerdict, Losses};

/// Decides on the `losses` of a change. The result is part of [`GuardVerdict`], because the engine needs it for a clamp.
pub(crate) fn rule_on_losses(
    policy: &ReadersPolicy,
    losses: &Losses,
    any_unknown: bool,
    without_readers: bool,
    can_clamp: bool,
) -> (Decision, Reason) {
    // `whenNone` blocks the change, and `onLoss` cannot lift that. A throw-away reader in the way gives the reason, unless
    // the change has been waiting for a lasting reader already.
    let needs_reader = without_readers && policy.when_none == WhenNone::Refuse;
    if needs_reader && (losses.is_empty() || policy.on_loss == OnLoss::Allow || policy.awaits_reader()) {
        return (Decision::Refuse, Reason::NoReadersKnown);
    }

    // No reader loses a record.
    if losses.is_empty() {
        return match without_readers {
            true => (Decision::Apply, Reason::NoReadersKnown),
            false => (Decision::Apply, Reason::Applied),
        };
    }

    // A reader would lose a record, so `onLoss` decides.
    match policy.on_loss {
        OnLoss::Allow => (Decision::Apply, Reason::LossAccepted),
        OnLoss::Clamp if can_clamp && !needs_reader => (Decision::Clamp, Reason::Clamped),
        OnLoss::Clamp | OnLoss::Refuse => (Decision::Refuse, blocking_reason(any_unknown)),
    }
}

/// An unknown position needs a user, while a slow reader may catch up by itself. So the unknown position is reported.
fn blocking_reason(any_unknown: bool) -> Reason {
    if any_unknown {
        Reason::ReaderUnknown
    } else {
        Reason::SlowReader
    }
}

/// Reports that decision, unless an earlier rule has decided on the action.
pub(super) fn check(facts: &Facts, earlier: &Findings) -> Option<Finding> {
    if earlier.is_blocked() {
        return None;
    }
    // The rule for tables has accepted the loss of old keys, which is graver than that of a reader.
    if earlier.decided_by().is_some() && facts.readers.losses.decision == Decision::Apply {
        return wording::further_losses(facts);
    }
    Some(finding(facts))
}

impl GuardVerdict {
    /// The same with a refusal in place of a clamp, for where the safe part of the change is unknown.
    pub fn without_clamp(mut self) -> Self {
        if self.decision == Decision::Clamp {
            (self.decision, self.reason) = (Decision::Refuse, blocking_reason(self.any_unknown));
        }
        self
    }
}
