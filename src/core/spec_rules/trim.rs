//! `spec.trim` and `spec.maxAge` against the rest of a spec.
use super::SpecRejection;
use crate::contract::{DesiredTopic, PartitionConfig, TrimPolicy};
use crate::keys::RETENTION_MS;
use crate::max_age::MIN_MAX_AGE_MS;
use crate::min_age::below_min_age;
use crate::settings::{CleanupPolicy, Overrides, SettingValues};
use crate::trim::{InvalidTrim, check_min_age, validate};

/// The range of `spec.trim.olderThan`, ms.
pub const OLDER_THAN_MS: (i64, i64) = (0, i64::MAX);
/// The range of `spec.maxAge`, ms.
pub const MAX_AGE_MS: (i64, i64) = (MIN_MAX_AGE_MS, i64::MAX);
/// The range of `spec.minAge`, ms.
pub const MIN_AGE_MS: (i64, i64) = MAX_AGE_MS;

/// The bound that trim sets on `cleanup.policy`. It follows the path of what declares the trim, and calls that `field`.
pub fn trim_needs_delete(field: &str) -> String {
    format!(
        "needs cleanup.policy delete without compact; remove {field}, which would delete the keys of a table"
    )
}

/// The first bound that `trim` breaks in these settings, with the partition if it is one of its own. What a topic
/// inherits is checked by its storage.
pub fn trim_conflict(
    trim: TrimPolicy,
    config: &Overrides,
    partitions: &[PartitionConfig],
) -> Option<(Option<i32>, InvalidTrim)> {
    let of_partitions = partitions.iter().map(|own| (Some(own.partition), &own.config));
    let mut layers = std::iter::once((None, config)).chain(of_partitions);
    layers.find_map(|(partition, config)| {
        let checked = validate(trim, config.number(RETENTION_MS), config.cleanup_policy());
        Some((partition, checked.err()?))
    })
}

pub(super) fn check(desired: &DesiredTopic) -> Result<(), SpecRejection> {
    let reject = |field, message| Err(SpecRejection::OutOfBounds { field, message });
    if let Some(ms) = desired.readers.min_age_ms.filter(|ms| *ms < MIN_AGE_MS.0) {
        let message = format!("spec.minAge is {ms} ms: it must be at least {}", MIN_AGE_MS.0);
        return reject("readers.minAgeMs", message);
    }
    if let Some(Err(invalid)) = desired.trim.map(|trim| check_min_age(trim, &desired.readers)) {
        return reject("trim", invalid.to_string());
    }
    if let Some(ms) = desired.max_age_ms.filter(|ms| *ms < MIN_MAX_AGE_MS) {
        let message = format!("spec.maxAge is {ms} ms: it must be at least {MIN_MAX_AGE_MS}");
        return reject("maxAgeMs", message);
    }
    let conflict = |trim| trim_conflict(trim, &desired.config, &desired.partition_config);
    match desired.trim.and_then(conflict) {
        None => Ok(()),
        Some((None, invalid)) => reject("trim", invalid.to_string()),
        Some((Some(partition), invalid)) => reject("trim", format!("partition {partition}: {invalid}")),
    }
}

/// A topic that exists is left to the guard, which lets a raise pass that is not enough yet.
pub(super) fn check_new(desired: &DesiredTopic) -> Result<(), SpecRejection> {
    let of_partitions = desired.partition_config.iter().map(|own| &own.config);
    let mut layers = std::iter::once(&desired.config).chain(of_partitions);
    let below = layers.find_map(|config| {
        let values = (config, &desired.config);
        let policy = values.cleanup_policy().unwrap_or(CleanupPolicy::DELETE);
        below_min_age(
            desired.readers.min_age_ms,
            policy.limit(values.number(RETENTION_MS)?),
        )
    });
    below.map_or(Ok(()), |below| {
        Err(SpecRejection::OutOfBounds {
            field: "config",
            message: below.message,
        })
    })
}
