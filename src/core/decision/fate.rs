//! What becomes of a change after it was decided on, which only the storage that makes it finds out.
use crate::contract::{Outcome, Verdict};
use crate::reason::Reason;

/// How a change has ended otherwise than its decision alone would say. None of these lets a blocked change through.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Fate<'a> {
    /// It is blocked, and lower limits that a further decision has allowed are in force.
    Clamped,
    /// A plan predicts that.
    WouldBeClamped,
    /// It was allowed and made, and the decision afterwards has blocked it.
    RolledBack,
    /// It is allowed, but the cluster is only observed. These are the change in words, and the cause.
    OnlyObserved(&'a str, &'a str),
}

impl Verdict {
    /// Puts what became of the change before the words of its decision.
    pub fn meet(&mut self, fate: Fate<'_>) {
        let clamped = (Outcome::Clamped, Reason::Clamped);
        let (ruling, sentence) = match fate {
            Fate::Clamped => (clamped, "applied as far as readers allow".to_owned()),
            Fate::WouldBeClamped => (clamped, "would be applied as far as readers allow".to_owned()),
            Fate::RolledBack => (
                (Outcome::Refused, self.reason),
                "the change was in force for a moment and was rolled back".to_owned(),
            ),
            Fate::OnlyObserved(change, why) => (
                (Outcome::Refused, Reason::ObserveOnly),
                format!("{change} would be applied, but {why}"),
            ),
        };
        (self.verdict, self.reason) = ruling;
        self.lead_with(&sentence);
    }
}
