//! What a rule has to say about an action, and what all of them come to.
use super::Rule;
use crate::contract::{ClosestReader, Outcome, Remedy, Warning};
use crate::reason::Reason;

/// What is said of an action beside its outcome.
#[derive(Debug, Clone, Default)]
pub struct Remarks {
    pub warnings: Vec<Warning>,
    pub remedies: Vec<Remedy>,
    /// What else is so.
    pub notes: Vec<String>,
    /// Offsets and proofs.
    pub details: Vec<String>,
}

/// What becomes of an action, and why.
#[derive(Debug, Clone)]
pub(super) struct Ruling {
    pub outcome: Outcome,
    pub reason: Reason,
    /// The action and its outcome in words.
    pub lead: String,
    /// The clause that follows the lead.
    pub cause: String,
    /// Whether the cause says no more than the totals of the readers do.
    pub sums_up_readers: bool,
}

/// What one rule has found.
#[derive(Debug, Clone, Default)]
pub(super) struct Finding {
    /// Present if this rule decides on the action.
    pub ruling: Option<Ruling>,
    pub remarks: Remarks,
    /// The reader with least time left.
    pub closest: Option<ClosestReader>,
}

impl Finding {
    /// `lead` has the action and its outcome in words, and `cause` is a clause.
    pub fn rules(outcome: Outcome, reason: Reason, lead: &str, cause: &str) -> Self {
        let (lead, cause) = (lead.to_owned(), cause.to_owned());
        Self {
            ruling: Some(Ruling {
                outcome,
                reason,
                lead,
                cause,
                sums_up_readers: false,
            }),
            ..Self::default()
        }
    }

    /// `subject` is the action in words.
    pub fn blocks(reason: Reason, subject: &str, cause: &str) -> Self {
        Self::rules(Outcome::Refused, reason, &format!("{subject} blocked:"), cause)
    }

    /// `None` without any warning.
    pub(crate) fn of_warnings(warnings: impl IntoIterator<Item = Warning>) -> Option<Self> {
        let mut finding = Self::default();
        finding.remarks.warnings.extend(warnings);
        (!finding.remarks.warnings.is_empty()).then_some(finding)
    }

    pub(crate) fn with_note(mut self, sentence: impl Into<String>) -> Self {
        self.remarks.notes.push(sentence.into());
        self
    }

    pub(crate) fn with_remedy(mut self, remedy: Remedy) -> Self {
        self.remarks.remedies.push(remedy);
        self
    }
}

/// The finding that decides, followed by those of the later rules.
#[derive(Debug, Clone, Default)]
pub(super) struct Findings(pub Vec<(Rule, Finding)>);

impl Findings {
    /// The first rule that blocks an action decides, so no later one can allow it. What was found before is then
    /// beside the point.
    pub fn add(&mut self, rule: Rule, finding: Finding) {
        if finding.ruling.is_some() {
            if self.is_blocked() {
                return;
            }
            self.0.clear();
        }
        self.0.push((rule, finding));
    }

    /// An action that no rule has allowed is blocked.
    pub fn ruling(&self) -> (Outcome, Reason) {
        let ruling = self.iter().find_map(|finding| finding.ruling.as_ref());
        ruling.map_or((Outcome::Refused, Reason::ReaderUnknown), |one| {
            (one.outcome, one.reason)
        })
    }

    pub(crate) fn decided_by(&self) -> Option<Rule> {
        let (rule, _) = self.0.iter().find(|(_, finding)| finding.ruling.is_some())?;
        Some(*rule)
    }

    pub fn is_allowed(&self) -> bool {
        matches!(self.ruling().0, Outcome::Applied | Outcome::Unchanged)
    }

    /// Whether it is allowed without a loss that had to be accepted.
    pub(crate) fn is_lossless(&self) -> bool {
        self.is_allowed() && self.ruling().1 != Reason::LossAccepted
    }

    pub fn is_blocked(&self) -> bool {
        self.decided_by().is_some() && self.ruling().0 == Outcome::Refused
    }

    /// Whether it is blocked wherever its readers are.
    pub(crate) fn is_overruled(&self) -> bool {
        self.is_blocked() && !matches!(self.decided_by(), Some(Rule::Readers | Rule::Probation))
    }

    pub fn iter(&self) -> impl Iterator<Item = &Finding> {
        self.0.iter().map(|(_, finding)| finding)
    }
}
