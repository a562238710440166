//! What the engine gives to the rules of a spec, and what only the answer to a plan has.
use std::collections::BTreeMap;

use tidemark_core::contract::{Owner, SafeLimit, Verdict};
use tidemark_core::keys::{RETENTION_BYTES, RETENTION_MS};
use tidemark_core::retention::Rules;
use tidemark_core::spec_rules::{CurrentTopic, SpecFacts, SpecRejection, StorageKind};

use crate::refusal::Refusal;
use crate::topics::promises;
use crate::topics::record::{Layers, TopicRecord};

/// The facts about a topic itself; `record` is `None` if it does not exist.
pub(crate) fn facts<'a>(name: &'a str, record: Option<&'a TopicRecord>) -> SpecFacts<'a> {
    let current = record.map(|record| CurrentTopic {
        owner: record.owner.as_ref(),
        retained_for: record.retained_for.as_ref(),
        partitions: record.partitions,
        replicas: None,
        policy: Some(record.policy().into()),
        access: &record.access,
    });
    SpecFacts {
        name,
        storage: StorageKind::Engine,
        current,
        owned_instead: None,
        collides_with: None,
    }
}

/// The topic among `records` that a resource owns, if it does not own the one that it names.
pub(crate) fn owned_instead<'a>(
    mut records: impl Iterator<Item = &'a TopicRecord>,
    named: Option<&TopicRecord>,
    asking: Option<&Owner>,
) -> Option<&'a str> {
    let asking = asking?;
    let owns = |record: &TopicRecord| {
        record
            .owner
            .as_ref()
            .is_some_and(|owner| owner.has_name_of(asking))
    };
    if named.is_some_and(owns) {
        return None;
    }
    Some(&records.find(|record| owns(record))?.name)
}

/// The answer to a plan that the rules reject.
///
/// # Errors
/// The request is invalid; every other rejection is a verdict.
pub(crate) fn rejected(rejection: SpecRejection) -> Result<Verdict, Refusal> {
    match rejection {
        SpecRejection::NoSuchPartition { .. } | SpecRejection::OutOfBounds { .. } => Err(rejection.into()),
        _ => Ok(rejection.verdict()),
    }
}

impl From<SpecRejection> for Refusal {
    fn from(rejection: SpecRejection) -> Self {
        match rejection {
            SpecRejection::Owned { name, owner } | SpecRejection::Retained { name, owner } => {
                Self::Conflict { name, owner }
            }
            SpecRejection::Collides { name, other } => Self::NameCollision { name, other },
            SpecRejection::NoSuchPartition { partition, count } => Self::config(
                format!("partitionConfig[{partition}]"),
                format!("the topic has {count} partitions"),
            ),
            SpecRejection::OutOfBounds { field, message } => Self::config(field, message),
            SpecRejection::Renamed { .. }
            | SpecRejection::EngineOnly { .. }
            | SpecRejection::TooFewBrokers { .. } => Self::InvalidRequest(rejection.to_string()),
        }
    }
}

/// The limits that a clamp of `asked` finds, as a manifest would have them: a value of the topic has to be
/// safe on every partition that does not override it.
/// Without a clamp no size limit passes that is below the `unread` bytes.
pub(crate) fn lowest_safe(
    (in_force, asked): (&Layers, &Layers),
    clamped: BTreeMap<i32, Rules>,
    unread: &BTreeMap<i32, i64>,
) -> Vec<SafeLimit> {
    let mut limits = BTreeMap::new();
    for (partition, mut safe) in clamped {
        let Ok(settings) = asked.settings(partition) else {
            continue;
        };
        if let Some((limit, unread)) = safe.size_limit_bytes().zip(unread.get(&partition)) {
            let before = promises::rules(in_force, partition).size_limit_bytes();
            // The estimate is rounded down.
            safe.retention_bytes = limit.max(before.unwrap_or(i64::MAX).min(unread + 1));
        }
        let overrides = asked.partition_config.get(&partition);
        for (key, asked, safe) in [
            (RETENTION_MS, settings.retention_ms, safe.retention_ms),
            (RETENTION_BYTES, settings.retention_bytes, safe.retention_bytes),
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
