//! Reads a desired state: what it asks for, and who asks.
use std::collections::BTreeMap;

use tidemark_core::access;
use tidemark_core::access::AccessRule;
use tidemark_core::contract::{DesiredTopic, NotApplied, Outcome, Owner, PartitionConfig, Verdict};
use tidemark_core::reason::Reason;
use tidemark_core::settings::Overrides;

use crate::guard::decide::DeclaredTopic;
use crate::guard::pending::Target;
use crate::refusal::Refusal;
use crate::topics::alter;
use crate::topics::record::TopicRecord;
use crate::topics::registry::partitions_of;

/// The settings of a desired state.
///
/// # Errors
/// An invalid setting, by its field; readers that are declared, which no pass here would respect.
pub(crate) fn target(desired: &DesiredTopic) -> Result<Target, Refusal> {
    if !desired.readers.declared.is_empty() {
        return Err(Refusal::InvalidConfig {
            field: "readers.declared".to_owned(),
            message:
                "applies only to topics of a Kafka cluster; the engine detects every consumer by its fetches"
                    .to_owned(),
        });
    }
    check_access(&desired.access)?;
    Ok(Target::Settings {
        config: alter::check(&desired.config, "config")?,
        partition_config: partition_overrides(&desired.partition_config)?,
    })
}

fn check_access(rules: &[AccessRule]) -> Result<(), Refusal> {
    if rules.len() > access::MOST_RULES {
        return Err(Refusal::InvalidConfig {
            field: "access".to_owned(),
            message: format!(
                "has {} entries; at most {} are allowed",
                rules.len(),
                access::MOST_RULES
            ),
        });
    }
    rules.iter().enumerate().try_for_each(|(index, rule)| {
        rule.check().map_err(|invalid| Refusal::InvalidConfig {
            field: format!("access[{index}].{}", invalid.field),
            message: invalid.message,
        })
    })
}

fn partition_overrides(partitions: &[PartitionConfig]) -> Result<BTreeMap<i32, Overrides>, Refusal> {
    let mut checked = BTreeMap::new();
    for PartitionConfig { partition, config } in partitions {
        let field = format!("partitionConfig[{partition}]");
        let invalid = |message: &str| Refusal::InvalidConfig {
            field: field.clone(),
            message: message.to_owned(),
        };
        if *partition < 0 {
            return Err(invalid("the partition number is negative"));
        }
        if checked
            .insert(*partition, alter::check(config, &field)?)
            .is_some()
        {
            return Err(invalid("the partition is listed twice"));
        }
    }
    Ok(checked)
}

/// Checks that a topic of `partitions` partitions has all that the settings name.
///
/// # Errors
/// The first partition that it does not have.
pub(crate) fn check_partitions(target: &Target, partitions: i32) -> Result<(), Refusal> {
    let Target::Settings { partition_config, .. } = target else {
        return Ok(());
    };
    match partition_config
        .keys()
        .find(|partition| **partition >= partitions)
    {
        Some(beyond) => Err(Refusal::InvalidConfig {
            field: format!("partitionConfig[{beyond}]"),
            message: format!("the topic has {partitions} partitions"),
        }),
        None => Ok(()),
    }
}

/// Checks that the resource that asks may change the topic: its owner, one that takes it over explicitly, or
/// one of the name that its data was kept for.
///
/// # Errors
/// [`Refusal::Conflict`] with the owner.
pub(crate) fn check_owner(record: &TopicRecord, desired: &DesiredTopic) -> Result<(), Refusal> {
    let takes_over = |owner: &Owner| desired.takes_over.as_deref() == Some(&owner.uid);
    let owner = match (&record.owner, &record.retained_for, &desired.owner) {
        (Some(owner), _, Some(asking)) if asking.uid == owner.uid || takes_over(owner) => return Ok(()),
        (Some(owner), _, _) => owner,
        (None, Some(former), Some(asking)) if !(asking.is_namesake_of(former) || takes_over(former)) => {
            former
        }
        _ => return Ok(()),
    };
    Err(Refusal::Conflict {
        name: record.name.clone(),
        owner: owner.clone(),
    })
}

/// What becomes of fewer partitions than there are.
pub(crate) fn partition_decrease(record: &TopicRecord) -> NotApplied {
    NotApplied {
        reason: Reason::PartitionDecrease,
        message: format!(
            "The topic {} has {}, and partitions are never removed: their records would be lost.",
            record.name,
            partitions_of(record.partitions)
        ),
    }
}

/// The answer to the plan of a topic that does not exist.
pub(crate) fn would_be_created(record: &TopicRecord) -> Verdict {
    let count = partitions_of(record.partitions);
    let message = format!("{}: topic would be created with {count}", record.name);
    let mut verdict = Verdict::of(Outcome::Applied, Reason::Applied, message);
    record.describe(&mut verdict);
    verdict.topic_id.clear();
    verdict
}

/// The declaration of a desired state whose settings are `target`.
pub fn declaration(
    desired: &DesiredTopic,
    target: Target,
    defaults: &Overrides,
    not_applied: Vec<NotApplied>,
) -> DeclaredTopic {
    DeclaredTopic {
        owner: desired.owner.clone(),
        readers: desired.readers.clone(),
        access: desired.access.clone(),
        deletion_policy: desired.deletion_policy,
        paused: desired.paused,
        layers: target.layers(defaults),
        target,
        request_id: desired.request_id.clone(),
        not_applied,
    }
}
