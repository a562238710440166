//! The check of one change: its decision, and what the engine needs to carry that out.
use std::collections::BTreeMap;

use tidemark_core::contract::{Outcome, Verdict};
use tidemark_core::decision::{Decision, decide};
use tidemark_core::reason::Reason;
use tidemark_core::retention::{Clamped, CountedReader, Impact, Rules, Watch};

use crate::guard::accepted_losses::AcceptedLosses;
use crate::topics::record::TopicRecord;

/// What the guard found about a change.
#[derive(Debug)]
pub(crate) struct Evaluation {
    pub decision: Decision,
    /// [`TopicRecord::was_compacted`] once the change is applied.
    pub was_compacted: bool,
    /// The limits that lose nothing, where the decision is to clamp.
    pub clamped: Vec<(i32, Clamped)>,
    /// What would change the decision.
    pub watch: Watch,
    /// Log end offsets at the check, by partition number; `i64::MAX` where a partition is offline.
    pub log_ends: Vec<i64>,
    /// The readers that have counted, if the change is allowed and could delete a record sooner.
    pub readers: Vec<CountedReader>,
}

impl Evaluation {
    /// Who loses which records.
    pub fn impact(&self) -> &Impact {
        &self.decision.facts().readers.impact
    }

    /// The worse of two, where it is unknown which of them is right. What is safe in between is not known
    /// either: a clamp is a refusal.
    pub(crate) fn or_worse(self, other: Self) -> Self {
        let rank = |Self { decision, .. }: &Self| match decision.outcome() {
            Outcome::Refused => 3,
            Outcome::Clamped => 2,
            Outcome::Applied | Outcome::Unchanged => u8::from(decision.reason() == Reason::LossAccepted),
        };
        let worse = if rank(&other) > rank(&self) { other } else { self };
        if worse.decision.facts().ruling_on_readers().1 != Reason::Clamped {
            return worse;
        }
        let mut facts = worse.decision.into_facts();
        facts.readers.impact.can_clamp = false;
        Self {
            watch: Watch::until_safe(&facts.readers.impact, facts.ruling_on_readers().1),
            decision: decide(facts),
            clamped: Vec::new(),
            ..worse
        }
    }

    /// What readers lose if the change is applied because the loss is accepted.
    pub fn accepted(&self, topic: &str) -> AcceptedLosses {
        if self.decision.reason() == Reason::LossAccepted {
            AcceptedLosses::from_losses(topic, &self.impact().losses)
        } else {
            AcceptedLosses::default()
        }
    }

    /// The limits that are applied instead of the requested ones.
    pub(crate) fn clamped_rules(&self) -> BTreeMap<i32, Rules> {
        self.clamped
            .iter()
            .map(|(partition, clamped)| (*partition, clamped.rules))
            .collect()
    }

    /// The answer, with what is in force on the topic.
    pub fn verdict(&self, record: &TopicRecord) -> Verdict {
        let mut verdict = self.decision.verdict();
        record.describe(&mut verdict);
        verdict
    }
}
