//! Raises the limits of a topic of the engine, and leaves its guard as it was last applied.
use tidemark_core::contract::{DesiredTopic, ObservedTopic, Outcome, PartitionConfig, SettingChange};
use tidemark_core::keys::effects::{keeps_as_long, rank};
use tidemark_core::settings::Overrides;
use tidemark_core::storage::{Storage as _, StorageError};

use super::engine::ControlClient;

/// Carries out `Storage::raise` over the control API.
pub(super) async fn raise(
    engine: &ControlClient,
    topic: &str,
    desired: &DesiredTopic,
) -> Result<bool, StorageError> {
    let found = engine.observe(topic).await?;
    let Some(found) = found.filter(|found| found.owner.is_some() && found.owner == desired.owner) else {
        return Ok(false);
    };
    let declared = DesiredTopic {
        owner: desired.owner.clone(),
        config: desired.config.clone(),
        partition_config: desired.partition_config.clone(),
        ..found.as_desired()
    };
    let planned = engine.plan(topic, &declared).await?;
    // A value above a clamp may still be below the limit from before it.
    if found.pending.is_some() && planned.lowering.is_some() {
        return Ok(false);
    }
    let Some(raised) = raising_part(declared, &found, &planned.changes) else {
        return Ok(false);
    };
    // The engine applies nothing to a paused topic, and must not trim while the pause is lifted.
    let unpaused = DesiredTopic {
        trim: raised.trim.filter(|_| !found.paused),
        ..raised.clone()
    };
    let verdict = engine.apply(topic, &unpaused).await?;
    if found.paused {
        engine
            .apply(
                topic,
                &DesiredTopic {
                    paused: true,
                    ..raised
                },
            )
            .await?;
    }
    Ok(verdict.verdict != Outcome::Refused)
}

/// Returns the request that makes the raises among the `changes` of `declared`, if there is one.
fn raising_part(
    declared: DesiredTopic,
    found: &ObservedTopic,
    changes: &[SettingChange],
) -> Option<DesiredTopic> {
    let keeps = |change: &SettingChange| keeps_as_long(&change.key, Some(&change.from), Some(&change.to));
    if let Some(pending) = &found.pending {
        // A request replaces the pending change, and the limits in force may be a clamp, which must not become final.
        return (!pending.deletion && changes.iter().all(keeps)).then_some(declared);
    }
    let is_raised = |key: &str| {
        let mut of_key = changes.iter().filter(|change| change.key == key);
        of_key.clone().all(keeps) && of_key.any(|change| rank(key, &change.to) > rank(key, &change.from))
    };
    changes.iter().find(|change| is_raised(&change.key))?;
    let merged = |mut present: Overrides, declared: Overrides| {
        present.retain(|key, _| !is_raised(key));
        present.extend(declared.into_iter().filter(|(key, _)| is_raised(key)));
        present
    };
    let present = found.as_desired();
    let partitions = (0..found.partition_count()).filter_map(|partition| {
        let own = |topic: &DesiredTopic| {
            let entry = topic
                .partition_config
                .iter()
                .find(|entry| entry.partition == partition);
            entry.map(|entry| entry.config.clone()).unwrap_or_default()
        };
        let config = merged(own(&present), own(&declared));
        (!config.is_empty()).then_some(PartitionConfig { partition, config })
    });
    Some(DesiredTopic {
        partition_config: partitions.collect(),
        config: merged(present.config, declared.config),
        ..declared
    })
}
