//! No record goes that a counted reader has not read, unless `onLoss` accepts that.
use crate::contract::{OnLoss, Outcome, ReadersPolicy, WhenNone};
use crate::decision::finding::{Finding, Findings};
use crate::decision::{Alteration, Facts, Unchecked};
use crate::keys::effects::effect;
use crate::reason::Reason;
use crate::retention::{AtRisk, Decision, GuardVerdict, Losses};

pub(super) fn check(facts: &Facts, earlier: &Findings) -> Option<Finding> {
    let losses = &facts.readers.losses;
    if earlier.is_blocked() {
        return None;
    }
    // The loss of a table is accepted, which says more than that of a reader.
    if earlier.decided_by().is_some() && losses.decision == Decision::Apply {
        let readers =
            (!losses.losses.is_empty()).then(|| losses.readers_in_words(facts.logs.cleans_sooner))?;
        return Some(Finding::default().with_note(format!("Unread records are deleted too: {readers}")));
    }
    Some(finding(facts))
}

pub(super) fn finding(facts: &Facts) -> Finding {
    let readers = &facts.readers;
    let sentence = if facts.logs.cleans_sooner {
        AtRisk::sentence_with_compaction
    } else {
        AtRisk::sentence
    };
    let worded = readers.losses.worded(&facts.subject(), &sentence);
    let (mut outcome, mut reason, mut words) = (worded.verdict, worded.reason, worded.explanation);
    let is_certain = readers.losses.at_risk.iter().any(|risk| risk.certain);
    if reason == Reason::SlowReader && readers.is_log_unknown && !is_certain {
        reason = Reason::LogUnknown;
    }
    if let Some(alteration) = facts.alteration().filter(|_| outcome == Outcome::Applied) {
        if alteration.changes_nothing {
            outcome = Outcome::Unchanged;
        } else if let Some(cause) = without_lowering(facts, alteration) {
            words.finding = format!("{}: change allowed: {cause}", facts.topic);
            words.cause = cause;
        }
    }
    words.extend(&readers.remarks);
    Finding {
        ruling: Some((outcome, reason)),
        words,
        warnings: [worded.warnings, readers.warnings.clone()].concat(),
        closest: None,
    }
}

/// The cause that allows an alteration of which it is too little, or too much, to say that no unread record goes.
fn without_lowering(facts: &Facts, alteration: &Alteration) -> Option<String> {
    let Alteration { edits, changes, .. } = alteration;
    let has_left_out = facts
        .unchecked
        .iter()
        .any(|one| matches!(one, Unchecked::LeftOut(_)));
    if alteration.lowers {
        None
    } else if has_left_out && changes.iter().any(|change| effect(&change.key).is_none()) {
        Some("no known setting deletes records sooner".to_owned())
    } else if changes.is_empty() && !edits.is_empty() {
        let keys = Vec::from_iter(edits.keys().map(|key| crate::telemetry::text::escaped(key))).join(", ");
        Some(format!(
            "the topic's own {keys} is set or removed, and no value changes"
        ))
    } else {
        None
    }
}

/// The rule itself. Releases have put its result into [`GuardVerdict`], and the engine needs it to compute a clamp.
pub(crate) fn rule_on_losses(
    policy: &ReadersPolicy,
    losses: &Losses,
    any_unknown: bool,
    without_readers: bool,
    can_clamp: bool,
) -> (Decision, Reason) {
    let refuses_none = without_readers && policy.when_none == WhenNone::Refuse;
    // The reason of a change that awaits a reader stays, whoever looks at the topic meanwhile.
    if refuses_none && (losses.is_empty() || policy.on_loss == OnLoss::Allow || policy.awaits_reader()) {
        return (Decision::Refuse, Reason::NoReadersKnown);
    }
    if losses.is_empty() {
        let reason = if without_readers {
            Reason::NoReadersKnown
        } else {
            Reason::Applied
        };
        return (Decision::Apply, reason);
    }
    match policy.on_loss {
        OnLoss::Allow => (Decision::Apply, Reason::LossAccepted),
        OnLoss::Clamp if can_clamp && !refuses_none => (Decision::Clamp, Reason::Clamped),
        OnLoss::Clamp | OnLoss::Refuse => (Decision::Refuse, refusal(any_unknown)),
    }
}

/// An unknown position needs a user, a slow reader may catch up by itself: so the former is the reason
/// reported.
fn refusal(any_unknown: bool) -> Reason {
    if any_unknown {
        Reason::ReaderUnknown
    } else {
        Reason::SlowReader
    }
}

impl GuardVerdict {
    /// The same with a refusal in place of a clamp, for where the safe part of the change is unknown.
    pub fn without_clamp(mut self) -> Self {
        if self.decision == Decision::Clamp {
            (self.decision, self.reason) = (Decision::Refuse, refusal(self.any_unknown));
        }
        self
    }
}
