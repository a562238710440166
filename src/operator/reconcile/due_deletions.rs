//! Deletes the topics whose `deletionDelay` is over. They have no Topic any more that could be reconciled.
use std::time::Duration;

use futures::StreamExt as _;
use tidemark_core::contract::{DeleteTopic, DeletionPolicy, Outcome, OwnedTopic, ReadersPolicy};
use tracing::{debug, info, warn};

use crate::backend::storage::Storage;

/// How often a deletion that is due is requested.
pub const DUE_DELETIONS_INTERVAL: Duration = Duration::from_secs(10);
const MAX_CONCURRENT_DELETIONS: usize = 32;

/// Why a topic stays although its delay is over.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum DeletionObjection {
    /// That ends the deletion, also where this Topic does not get the topic: its own removal must not delete it.
    #[error("Topic {0} declares it")]
    Declared(String),
    /// The deletion waits.
    #[error("{0}")]
    Unknown(String),
}

/// Requests each deletion that is due, once `check_undeclared` has found that no Topic declares its topic, and has
/// returned what the rules give that topic now. The guard decides. Returns whether any was due.
pub async fn delete_due<F>(storage: &impl Storage, check_undeclared: impl Fn(OwnedTopic) -> F) -> bool
where
    F: Future<Output = Result<ReadersPolicy, DeletionObjection>>,
{
    // Every Topic reports a storage that does not answer, and an earlier engine has no delays.
    let due = storage.due_deletions().await.unwrap_or_default();
    let mut deletions = Vec::new();
    for due in due {
        deletions.push(delete(storage, check_undeclared(due.clone()), due));
    }
    let is_any = !deletions.is_empty();
    futures::stream::iter(deletions)
        .buffer_unordered(MAX_CONCURRENT_DELETIONS)
        .collect::<()>()
        .await;
    is_any
}

async fn delete(
    storage: &impl Storage,
    is_undeclared: impl Future<Output = Result<ReadersPolicy, DeletionObjection>>,
    OwnedTopic { topic, owner }: OwnedTopic,
) {
    let readers = match is_undeclared.await {
        Ok(rules) => under_rules(storage, &topic, &rules).await,
        Err(objection) => Err(objection),
    };
    let (policy, readers) = match readers {
        Ok(readers) => (DeletionPolicy::Delete, readers),
        Err(objection) => {
            info!(topic, why = %objection, "keeping a topic whose deletionDelay is over");
            match objection {
                DeletionObjection::Declared(_) => (DeletionPolicy::Retain, None),
                DeletionObjection::Unknown(_) => return,
            }
        }
    };
    let request = DeleteTopic {
        owner: owner.uid,
        policy: Some(policy),
        readers,
        request_id: uuid::Uuid::new_v4().to_string(),
        ..DeleteTopic::default()
    };
    match storage.delete(&topic, &request).await {
        Ok(verdict) if verdict.verdict == Outcome::Refused => {
            debug!(topic, verdict = verdict.message, "pending deletion is blocked");
        }
        Ok(verdict) => info!(topic, verdict = verdict.message, "pending deletion ends"),
        Err(error) => warn!(topic, %error, "cannot delete a topic whose deletionDelay is over"),
    }
}

/// What the Topic had declared, with the protection that `rules` add; `None` without any rule.
async fn under_rules(
    storage: &impl Storage,
    topic: &str,
    rules: &ReadersPolicy,
) -> Result<Option<ReadersPolicy>, DeletionObjection> {
    if *rules == ReadersPolicy::default() {
        return Ok(None);
    }
    let found = storage.observe(topic).await;
    let found = found.map_err(|error| DeletionObjection::Unknown(error.to_string()))?;
    let declared = found.map(|found| found.readers_policy).unwrap_or_default();
    Ok(Some(with_rules(declared, rules)))
}

pub(crate) fn with_rules(declared: ReadersPolicy, rules: &ReadersPolicy) -> ReadersPolicy {
    // A default for `whenNone` gives way to the value of a Topic.
    let rules = ReadersPolicy {
        when_none: declared.when_none,
        ..rules.clone()
    };
    declared.with_protection_of(&rules)
}
