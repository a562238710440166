//! Deletes the topics whose `deletionDelay` is over. They have no Topic any more that could be reconciled.
use std::collections::HashMap;
use std::time::Duration;

use futures::StreamExt as _;
use tidemark_core::contract::{
    DeleteTopic, DeletionPolicy, NotApplied, Outcome, OwnedTopic, Owner, ReadersPolicy,
};
use tidemark_core::reason::Reason;
use tidemark_core::storage::Storage;
use tidemark_core::text::without_topic;
use tidemark_resource::overdue_deletion::OverdueDeletion;
use tracing::info;

use crate::events::{self, TopicEvent};

/// How often a deletion that is due is requested.
pub const DUE_DELETIONS_INTERVAL: Duration = Duration::from_secs(10);
const MAX_CONCURRENT_DELETIONS: usize = 32;

/// Why a topic stays although its delay is over.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum DeletionBlocker {
    /// A Topic that declares the topic ends the deletion, also where this Topic does not get the topic: its own removal must not delete it.
    #[error("Topic {0} declares it")]
    Declared(String),
    /// The deletion waits.
    #[error("{0}")]
    Unknown(String),
}

/// What has become of a deletion that was due.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum DeletionOutcome {
    /// The topic is deleted, or stays for good.
    Ended(String),
    /// Nothing is in its way.
    AwaitsSecondCheck,
    Waits(NotApplied),
}

/// Requests each deletion that is due, once `check_undeclared` has found that no Topic declares its topic, and has
/// returned what the rules give that topic now. The guard decides. Returns the outcome of each.
pub async fn request_due<F>(
    storage: &impl Storage,
    check_undeclared: impl Fn(OwnedTopic) -> F,
) -> Vec<(OwnedTopic, DeletionOutcome)>
where
    F: Future<Output = Result<ReadersPolicy, DeletionBlocker>>,
{
    // Every Topic reports a storage that does not answer.
    let due = storage.due_deletions().await.unwrap_or_default();
    let mut deletions = Vec::new();
    for due in &due {
        deletions.push(delete(storage, check_undeclared(due.clone()), due.clone()));
    }
    let outcomes = futures::stream::iter(deletions).buffered(MAX_CONCURRENT_DELETIONS);
    due.into_iter().zip(outcomes.collect::<Vec<_>>().await).collect()
}

/// Replaces the deletions that are `overdue` after a round of requests. Returns an event for each that has ended, or waits
/// for another reason.
pub(crate) fn report_outcomes(
    outcomes: Vec<(OwnedTopic, DeletionOutcome)>,
    overdue: &mut Vec<OverdueDeletion>,
) -> Vec<(Owner, TopicEvent)> {
    let before: HashMap<_, _> = overdue.drain(..).map(|one| (one.topic, one.reason)).collect();
    let mut events = Vec::new();
    for (OwnedTopic { topic, owner }, outcome) in outcomes {
        match outcome {
            DeletionOutcome::Ended(message) => events.push((owner, events::deleted(&message))),
            DeletionOutcome::AwaitsSecondCheck => {}
            DeletionOutcome::Waits(why) => {
                let waiting = OverdueDeletion::new(&topic, &owner, &why);
                if before.get(&topic) != Some(&waiting.reason) {
                    events.push((owner, events::deletion_held(&waiting.message)));
                }
                overdue.push(waiting);
            }
        }
    }
    events
}

async fn delete(
    storage: &impl Storage,
    is_undeclared: impl Future<Output = Result<ReadersPolicy, DeletionBlocker>>,
    OwnedTopic { topic, owner }: OwnedTopic,
) -> DeletionOutcome {
    let readers = match is_undeclared.await {
        Ok(rules) => under_rules(storage, &topic, &rules).await,
        Err(blocker) => Err(blocker),
    };
    let policy = match &readers {
        Ok(_) => DeletionPolicy::Delete,
        Err(DeletionBlocker::Unknown(why)) => {
            return DeletionOutcome::Waits(NotApplied::new(Reason::DeletionUnconfirmed, why));
        }
        Err(DeletionBlocker::Declared(_)) => DeletionPolicy::Retain,
    };
    let request = DeleteTopic {
        owner: owner.uid,
        policy: Some(policy),
        readers: readers.clone().ok().flatten(),
        request_id: uuid::Uuid::new_v4().to_string(),
        ..DeleteTopic::default()
    };
    let verdict = match storage.delete(&topic, &request).await {
        Ok(verdict) => verdict,
        Err(error) => return DeletionOutcome::Waits(error.not_applied()),
    };
    if (verdict.verdict, verdict.reason) == (Outcome::Refused, Reason::DeletionUnconfirmed) {
        return DeletionOutcome::AwaitsSecondCheck;
    }
    if verdict.verdict == Outcome::Refused {
        return DeletionOutcome::Waits(NotApplied::new(
            verdict.reason,
            without_topic(&topic, &verdict.brief()),
        ));
    }
    let message = match readers {
        Err(declared) => format!("topic {topic} is not deleted, because {declared}"),
        Ok(_) => verdict.message,
    };
    info!(topic, verdict = message, "pending deletion ends");
    DeletionOutcome::Ended(format!("deletionDelay is over: {message}"))
}

/// What the Topic had declared, with the protection that `rules` add; `None` without any rule.
async fn under_rules(
    storage: &impl Storage,
    topic: &str,
    rules: &ReadersPolicy,
) -> Result<Option<ReadersPolicy>, DeletionBlocker> {
    if *rules == ReadersPolicy::default() {
        return Ok(None);
    }
    let found = storage.observe(topic).await;
    let found = found.map_err(|error| DeletionBlocker::Unknown(error.to_string()))?;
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
