//! The one place where an alteration, a trim or a deletion is allowed or blocked.
//!
//! A storage gathers [`Facts`], and [`decide`] has each [`Rule`] look at them. Nothing else can make or change a
//! [`Decision`]. `render` turns one into the verdict that people and programs get.
mod checks;
mod facts;
mod finding;
mod followed_rules;
mod render;
mod subject;
#[cfg(any(test, feature = "test-support"))]
pub mod test_support;
mod trim;

pub use checks::Rule;
pub use checks::min_age_weakened::shorter_min_age;
pub use checks::readers::remedies::for_forgotten_groups;
pub(crate) use checks::seconds::meant_in_seconds;
pub use facts::{
    AbsentGroup, Action, Alteration, Edits, Facts, KeyLoss, LogFacts, ReaderFacts, Unchecked, UnknownFact,
    UnreadBytes, edits,
};
pub use finding::Remarks;
pub use followed_rules::under_rules;
pub use render::{PUBLISHED_RULES, WITHOUT_COMMITS};
pub use subject::deciding_in_words;
pub use trim::{PartitionCut, TrimFacts};

use self::finding::Findings;
use crate::contract::Outcome;
use crate::reason::Reason;

/// What becomes of an action, with the facts that it was decided on.
#[derive(Debug, Clone)]
pub struct Decision {
    facts: Facts,
    findings: Findings,
}

/// Applies every rule to the facts, in the order of [`Rule::ALL`].
pub fn decide(facts: Facts) -> Decision {
    let mut findings = Findings::default();
    for rule in Rule::ALL {
        if let Some(finding) = rule.check(&facts, &findings) {
            findings.add(*rule, finding);
        }
    }
    Decision { facts, findings }
}

impl Decision {
    pub fn outcome(&self) -> Outcome {
        self.findings.ruling().0
    }

    pub fn reason(&self) -> Reason {
        self.findings.ruling().1
    }

    /// Whether the whole action may be carried out.
    pub fn is_allowed(&self) -> bool {
        self.findings.is_allowed()
    }

    pub fn facts(&self) -> &Facts {
        &self.facts
    }

    /// Gives the decision up, so that other facts can be decided on.
    pub fn into_facts(self) -> Facts {
        self.facts
    }
}

#[cfg(test)]
mod tests;
