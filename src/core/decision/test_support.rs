//! The rule on readers by itself, for tests of what [`retention::check_readers`] finds.
use std::ops::{Deref, Range};

use super::finding::Findings;
use super::{Action, Decision, Facts, Rule};
use crate::contract::{Outcome, ReadersPolicy, Verdict};
use crate::reason::Reason;
use crate::retention::{self, Impact, ProjectedPartition, Reader};

/// What a change does to readers, and what that rule makes of it.
#[derive(Debug, Clone)]
pub struct Checked {
    pub outcome: Outcome,
    pub reason: Reason,
    facts: Facts,
}

pub fn check_readers(
    projections: &[ProjectedPartition],
    readers: &[Reader],
    policy: &ReadersPolicy,
    last_data: &mut dyn FnMut(i32, Range<i64>) -> Option<i64>,
) -> Checked {
    let impact = retention::check_readers(projections, readers, policy, last_data);
    // The words for this action are those of the projections.
    let facts = Facts::new(String::new(), Action::DeleteRecords, policy, impact);
    let (outcome, reason) = facts.ruling_on_readers();
    Checked {
        outcome,
        reason,
        facts,
    }
}

impl Checked {
    #[must_use]
    pub fn on(mut self, topic: &str) -> Self {
        self.facts.readers.impact = self.facts.readers.impact.on(topic);
        self
    }

    /// With readers that have members, or that have none.
    #[must_use]
    pub fn with_live_readers(mut self, is_live: bool) -> Self {
        self.facts
            .readers
            .listed
            .iter_mut()
            .for_each(|one| one.live = Some(is_live));
        self
    }

    pub fn verdict(&self) -> Verdict {
        let (facts, mut findings) = (self.facts.clone(), Findings::default());
        if let Some(finding) = Rule::Readers.check(&facts, &findings) {
            findings.add(Rule::Readers, finding);
        }
        Decision { facts, findings }.verdict()
    }

    pub fn message(&self) -> String {
        self.verdict().message
    }
}

impl Deref for Checked {
    type Target = Impact;

    fn deref(&self) -> &Impact {
        &self.facts.readers.impact
    }
}
