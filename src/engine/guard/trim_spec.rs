//! `trim` and `maxAge` of a desired state. They change no setting, so the guard never blocks an edit of them.
use tidemark_core::contract::{DesiredTopic, TrimPolicy};
use tidemark_core::max_age::MIN_MAX_AGE_MS;
use tidemark_core::trim;
use tidemark_core::units::show_duration_ms;

use crate::refusal::Refusal;
use crate::topics::record::{Layers, TopicRecord};

/// Checks both against the declared settings, which `layers` resolves with the engine's defaults.
///
/// # Errors
/// The field and the bound that it breaks.
pub(super) fn check(desired: &DesiredTopic, layers: &Layers) -> Result<(), Refusal> {
    if let Some(ms) = desired.max_age_ms.filter(|ms| *ms < MIN_MAX_AGE_MS) {
        return Err(Refusal::InvalidConfig {
            field: "maxAgeMs".to_owned(),
            message: format!("is {ms}; allowed is at least {MIN_MAX_AGE_MS}"),
        });
    }
    let Some(policy) = desired.trim else {
        return Ok(());
    };
    // No partition has the number -1, so it has the settings of the topic.
    for partition in std::iter::once(-1).chain(layers.partition_config.keys().copied()) {
        let settings = layers.settings(partition).ok();
        let retention_ms = settings.as_ref().map(|settings| settings.retention_ms);
        let cleanup_policy = settings.as_ref().map(|settings| settings.cleanup_policy);
        trim::validate(policy, retention_ms, cleanup_policy).map_err(|invalid| Refusal::InvalidConfig {
            field: match partition {
                -1 => "trim".to_owned(),
                _ => format!("partitionConfig[{partition}]"),
            },
            message: invalid.to_string(),
        })?;
    }
    Ok(())
}

/// Stores both in `record`. Answers what changed, in a sentence.
pub(super) fn declare(
    record: &mut TopicRecord,
    trim: Option<TrimPolicy>,
    max_age_ms: Option<i64>,
    now_ms: i64,
) -> Option<String> {
    let shown = |ms: Option<i64>| ms.map_or_else(|| "(none)".to_owned(), show_duration_ms);
    let floor = |trim: Option<TrimPolicy>| trim.map(|trim| trim.older_than_ms);
    let fields = [
        ("trim.olderThan", floor(record.trim), floor(trim)),
        ("maxAge", record.max_age_ms, max_age_ms),
    ];
    let changed = fields.into_iter().filter(|(_, from, to)| from != to);
    let changes: Vec<String> = changed
        .map(|(field, from, to)| format!("{field} {} → {}", shown(from), shown(to)))
        .collect();
    if record.trim != trim {
        record.trim = trim;
        record.trim_edited_ms = trim.map(|_| now_ms);
    }
    record.max_age_ms = max_age_ms;
    (!changes.is_empty()).then(|| format!("{}: {}", record.name, changes.join(", ")))
}
