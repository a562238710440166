//! The check of a managed topic. Whatever is written, kept or rolled back afterwards goes by its decision.
use std::sync::Arc;

use tidemark_core::contract::Verdict;
use tidemark_core::decision::{Decision, decide};
use tidemark_kafka_client::ClusterClient;

use crate::check::plan::{CheckedChange, gather, is_clampable, verdict_on};
use crate::error::PlanError;
use crate::observe::state::ClusterState;
use crate::topic::record::TopicRecord;

/// A decision, with the poll that it rests on.
#[derive(Debug, Clone)]
pub(crate) struct CheckResult {
    pub decision: Decision,
    pub state: Arc<ClusterState>,
}

impl CheckResult {
    /// Checks a change under the policy of `record` and the rules that other managers have published.
    ///
    /// # Errors
    /// When a value is invalid, or a broker that has to be asked does not answer.
    pub async fn gather(
        client: &impl ClusterClient,
        state: Arc<ClusterState>,
        (topic, change): (&Arc<str>, CheckedChange<'_>),
        record: &TopicRecord,
        now_ms: i64,
    ) -> Result<Self, PlanError> {
        let own = record.readers_for_check();
        let policy = state.protection(topic, &own, record.guarded_for()).policy;
        let facts = Box::pin(gather(client, &state, (topic, change), &policy, now_ms)).await?;
        Ok(Self {
            decision: decide(facts),
            state,
        })
    }

    pub fn is_allowed(&self) -> bool {
        self.decision.is_allowed()
    }

    /// Whether the change is blocked, and its policy has the safe part of it applied.
    pub fn can_clamp(&self) -> bool {
        let facts = self.decision.facts();
        let changes = facts
            .alteration()
            .map_or(&[][..], |alteration| &alteration.changes);
        is_clampable(self.decision.reason(), changes, &facts.policy)
    }

    /// The decision in words, to be reported.
    pub fn verdict(&self, record: &TopicRecord) -> Verdict {
        let topic = Arc::from(self.decision.facts().topic.as_str());
        let mut verdict = verdict_on(&self.decision, &self.state);
        let protection = self
            .state
            .protection(&topic, &record.policy.readers, record.guarded_for());
        protection.explain(&mut verdict);
        verdict
    }
}
