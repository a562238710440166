//! Reads a desired state: what it asks for, and who asks.
use std::collections::BTreeMap;

use tidemark_core::access;
use tidemark_core::access::AccessRule;
use tidemark_core::contract::{DeclaredReader, DesiredTopic, NotApplied, PartitionConfig, Verdict};
use tidemark_core::settings::Overrides;
use tidemark_core::spec_rules;

use crate::guard::pending::PendingTarget;
use crate::guard::transition::DeclaredTopic;
use crate::refusal::Refusal;
use crate::topics::alter;
use crate::topics::record::{Layers, TopicRecord};

/// The settings of a desired state.
///
/// # Errors
/// An invalid setting, by its field.
pub(crate) fn target(desired: &DesiredTopic) -> Result<PendingTarget, Refusal> {
    check_declared(&desired.readers.declared)?;
    check_access(&desired.access)?;
    Ok(PendingTarget::Settings {
        config: alter::check(&desired.config, "config")?,
        partition_config: partition_overrides(&desired.partition_config)?,
    })
}

/// The most declared readers of a topic: each costs a search of every partition.
const MAX_DECLARED: usize = 16;

pub(crate) fn check_declared(readers: &[DeclaredReader]) -> Result<(), Refusal> {
    if readers.len() > MAX_DECLARED {
        return Err(too_many("readers.declared", readers.len(), MAX_DECLARED));
    }
    for (index, reader) in readers.iter().enumerate() {
        let ms = reader.behind_at_most_ms;
        if ms < 1 && ms != DeclaredReader::FROM_START {
            return Err(Refusal::config(
                format!("readers.declared[{index}].behindAtMostMs"),
                format!("is {ms}; allowed is at least 1, or -1 for a reader from the start"),
            ));
        }
    }
    Ok(())
}

fn too_many(field: &str, count: usize, most: usize) -> Refusal {
    Refusal::config(field, format!("has {count} entries; at most {most} are allowed"))
}

fn check_access(rules: &[AccessRule]) -> Result<(), Refusal> {
    if rules.len() > access::MOST_RULES {
        return Err(too_many("access", rules.len(), access::MOST_RULES));
    }
    rules.iter().enumerate().try_for_each(|(index, rule)| {
        rule.check()
            .map_err(|invalid| Refusal::config(format!("access[{index}].{}", invalid.field), invalid.message))
    })
}

fn partition_overrides(partitions: &[PartitionConfig]) -> Result<BTreeMap<i32, Overrides>, Refusal> {
    let mut checked = BTreeMap::new();
    for PartitionConfig { partition, config } in partitions {
        let field = format!("partitionConfig[{partition}]");
        if *partition < 0 {
            return Err(Refusal::config(field, "the partition number is negative"));
        }
        if checked
            .insert(*partition, alter::check(config, &field)?)
            .is_some()
        {
            return Err(Refusal::config(field, "the partition is listed twice"));
        }
    }
    Ok(checked)
}

/// The answer to the plan of a topic that does not exist.
pub(crate) fn would_be_created(record: &TopicRecord) -> Verdict {
    let mut verdict = spec_rules::would_be_created(&record.name, Some(record.partitions));
    record.describe(&mut verdict);
    verdict.topic_id.clear();
    verdict
}

/// The declaration of a desired state whose settings are `target`, and amount to `layers`.
pub fn declaration(
    desired: &DesiredTopic,
    target: PendingTarget,
    layers: Layers,
    not_applied: Vec<NotApplied>,
) -> DeclaredTopic {
    DeclaredTopic {
        owner: desired.owner.clone(),
        policy: desired.into(),
        accept_loss: desired.accept_loss.clone(),
        access: desired.access.clone(),
        accepts_unenforced_access: desired.accepts_unenforced_access,
        paused: desired.paused,
        layers,
        target,
        request_id: desired.request_id.clone(),
        not_applied,
    }
}
