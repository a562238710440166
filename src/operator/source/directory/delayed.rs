//! Gives the engine the rules of the topics whose deletion is pending. No Topic does that for them any more, and Kafka
//! clients can still delete their records.
use std::collections::HashMap;

use tidemark_core::contract::{DeleteTopic, DeletionPolicy, ReadersPolicy};
use tidemark_core::storage::{Storage, StorageError};
use tidemark_resource::reader_rules::TopicRule;

use super::rules::RulesInForce;
use crate::reconcile::due_deletions::with_rules;

#[derive(Debug, Default)]
pub(super) struct DelayedTopics {
    /// The rules that storage has been given.
    given: Vec<TopicRule>,
    /// By topic and due time, the guard's settings before this process added a rule. They return when that goes.
    declared: HashMap<(String, Option<i64>), ReadersPolicy>,
}

impl DelayedTopics {
    /// Does nothing unless the rules have changed since it last succeeded.
    pub async fn follow(&mut self, storage: &impl Storage, rules: &RulesInForce) -> Result<(), StorageError> {
        if rules.doubt().is_some() || self.given == rules.entries() {
            return Ok(());
        }
        let pending = storage.pending_deletions().await?;
        self.declared
            .retain(|(name, _), _| pending.iter().any(|found| found.name == *name));
        for found in pending {
            let (Some(owner), Ok(policy)) = (found.retained_for, rules.policy_for(&found.name)) else {
                continue;
            };
            let declared = self.declared.entry((found.name.clone(), found.deletion_due_ms));
            let readers = with_rules(
                declared.or_insert_with(|| found.readers_policy.clone()).clone(),
                &policy,
            );
            if readers == found.readers_policy {
                continue;
            }
            // A delay that has begun is not changed by another one.
            let request = DeleteTopic {
                owner: owner.uid,
                policy: Some(DeletionPolicy::Retain),
                delay_ms: Some(1_000),
                readers: Some(readers),
                ..DeleteTopic::default()
            };
            storage.delete(&found.name, &request).await?;
        }
        self.given = rules.entries().to_vec();
        Ok(())
    }
}
