//! The answer to a plan: all that an apply of the same manifest would report, as one verdict.
//!
//! A manifest that is only planned has no uid yet, so its owner is known by namespace and name.
use std::collections::BTreeMap;

use tidemark_core::contract::{DesiredTopic, Outcome, Owner, SafeLimit, Verdict};
use tidemark_core::reason::Reason;
use tidemark_core::retention::Decision;

use crate::guard::evaluation::Evaluation;
use crate::refusal::Refusal;
use crate::topics::record::{Layers, TopicRecord};

/// The desired state as the resource itself would request it. Without an owner the question is what the
/// settings would do, regardless of who owns the topic.
pub(crate) fn as_requested(record: Option<&TopicRecord>, desired: &DesiredTopic) -> DesiredTopic {
    let mut desired = desired.clone();
    let known = record.and_then(|record| record.owner.as_ref());
    match (&mut desired.owner, known) {
        (Some(asking), Some(owner)) if asking.uid.is_empty() && asking.is_namesake_of(owner) => {
            asking.uid.clone_from(&owner.uid);
        }
        (None, Some(owner)) => desired.owner = Some(owner.clone()),
        _ => {}
    }
    if desired.takes_over.as_deref() == Some("") {
        let former = record.and_then(|record| record.retained_for.as_ref());
        desired.takes_over = former.map(|former| former.uid.clone());
    }
    desired
}

/// The verdict on a resource that owns another topic instead of the one that it names now: a topic is not
/// renamed.
pub(crate) fn renamed<'a>(
    records: impl Iterator<Item = &'a TopicRecord>,
    name: &str,
    asking: Option<&Owner>,
) -> Option<Verdict> {
    let asking = asking?;
    let owned = records.filter(|record| {
        let owner = record.owner.as_ref();
        owner.is_some_and(|owner| owner.is_namesake_of(asking))
    });
    let names: Vec<&str> = owned.map(|record| record.name.as_str()).collect();
    let before = names.first().filter(|_| !names.contains(&name))?;
    let message = format!(
        "spec.topicName was {before} and is now {name}: a topic is not renamed; {before} stays as it is"
    );
    Some(Verdict::of(Outcome::Refused, Reason::Immutable, message))
}

/// What an apply would report as a condition that is not `True` is a refusal here, with its reason.
///
/// # Errors
/// The request is invalid, or storage cannot answer.
pub(crate) fn verdict(answer: Result<Verdict, Refusal>) -> Result<Verdict, Refusal> {
    let refused = |reason, refusal: &Refusal| Ok(Verdict::of(Outcome::Refused, reason, refusal.to_string()));
    match answer {
        Ok(mut verdict) => {
            if let Some(part) = verdict.not_applied.first()
                && !matches!(verdict.verdict, Outcome::Refused | Outcome::Clamped)
            {
                verdict.verdict = Outcome::Refused;
                verdict.reason = part.reason;
            }
            Ok(verdict)
        }
        Err(refusal @ Refusal::Conflict { .. }) => refused(Reason::Conflict, &refusal),
        Err(refusal @ Refusal::NameCollision { .. }) => refused(Reason::NameCollision, &refusal),
        Err(refusal) => Err(refusal),
    }
}

/// The limits that a clamp of `asked` finds, as a manifest would have them: a value of the topic has to be
/// safe on every partition that does not override it.
pub(crate) fn lowest_safe(asked: &Layers, clamp: &Evaluation) -> Vec<SafeLimit> {
    if clamp.decision() != Decision::Clamp {
        return Vec::new();
    }
    let mut limits = BTreeMap::new();
    for (partition, safe) in clamp.clamped_rules() {
        let Ok(settings) = asked.settings(partition) else {
            continue;
        };
        let overrides = asked.partition_config.get(&partition);
        for (key, asked, safe) in [
            ("retention.ms", settings.retention_ms, safe.retention_ms),
            ("retention.bytes", settings.retention_bytes, safe.retention_bytes),
        ] {
            if safe != asked {
                let scope = overrides.filter(|own| own.contains_key(key)).map(|_| partition);
                let limit = limits.entry((scope, key)).or_insert(safe);
                *limit = if safe.min(*limit) < 0 {
                    -1
                } else {
                    safe.max(*limit)
                };
            }
        }
    }
    let limits = limits.into_iter();
    limits
        .map(|((partition, key), value)| SafeLimit {
            key: key.to_owned(),
            partition,
            value,
        })
        .collect()
}
