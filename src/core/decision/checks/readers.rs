//! No record goes that a counted reader has not read, unless `onLoss` accepts that.
//!
//! `retention/blockers.rs` finds who would lose what. This file decides what becomes of those losses.
pub(in crate::decision) mod remedies;
pub(in crate::decision) mod wording;

use crate::contract::{OnLoss, Outcome, ReadersPolicy, WhenNone};
use crate::decision::Facts;
use crate::decision::finding::{Finding, Findings};
use crate::reason::Reason;
use crate::retention::Impact;

/// Decides, unless an earlier rule has.
pub(super) fn check(facts: &Facts, earlier: &Findings) -> Option<Finding> {
    if earlier.is_blocked() {
        return None;
    }
    if let Some(group) = &facts.readers.absent
        && facts.ruling_on_readers().0 == Outcome::Applied
    {
        return Some(wording::absent_group(facts, group));
    }
    // The rule for compacted topics has accepted the loss of old keys, which is graver than that of a reader.
    if earlier.decided_by().is_some() && facts.ruling_on_readers().0 == Outcome::Applied {
        return wording::further_losses(facts);
    }
    Some(wording::finding(facts))
}

pub(in crate::decision) fn ruling(policy: &ReadersPolicy, impact: &Impact) -> (Outcome, Reason) {
    // `whenNone` blocks the change, and `onLoss` cannot lift that. A throw-away reader that blocks it gives the reason,
    // unless the change has been waiting for a lasting reader already.
    let is_lossless = impact.losses.is_empty();
    let needs_reader = impact.lacks_reader && policy.when_none == WhenNone::Refuse;
    if needs_reader && (is_lossless || policy.on_loss == OnLoss::Allow || policy.awaits_reader()) {
        return (Outcome::Refused, Reason::NoReadersKnown);
    }
    match policy.on_loss {
        _ if is_lossless && impact.lacks_reader => (Outcome::Applied, Reason::NoReadersKnown),
        _ if is_lossless => (Outcome::Applied, Reason::Applied),
        OnLoss::Allow => (Outcome::Applied, Reason::LossAccepted),
        OnLoss::Clamp if impact.can_clamp && !needs_reader => (Outcome::Clamped, Reason::Clamped),
        // An unknown position needs a user, while a slow reader may catch up by itself.
        OnLoss::Clamp | OnLoss::Refuse if impact.any_unknown => (Outcome::Refused, Reason::ReaderUnknown),
        OnLoss::Clamp | OnLoss::Refuse => (Outcome::Refused, Reason::SlowReader),
    }
}
