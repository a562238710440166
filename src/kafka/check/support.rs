//! What a Topic may ask of a Kafka cluster besides settings.
use tidemark_core::contract::{DesiredTopic, NotApplied, OnLoss, Outcome, SettingChange, Verdict};
use tidemark_core::reason::Reason;

use super::error::PlanError;
use super::plan::can_clamp;

/// The verdict of [`check`](crate::check()) on the settings of `desired`, with what else an apply would report.
pub fn as_applied(mut verdict: Verdict, desired: &DesiredTopic) -> Verdict {
    let count = verdict.partition_count;
    if let Some(declared) = desired.partitions.filter(|declared| *declared != count) {
        verdict = verdict.with_changes(vec![SettingChange {
            key: "partitions".to_owned(),
            partition: None,
            from: count.to_string(),
            to: declared.to_string(),
        }]);
    }
    if can_clamp(&verdict) && desired.readers.on_loss == OnLoss::Clamp {
        (verdict.verdict, verdict.reason) = (Outcome::Clamped, Reason::Clamped);
        verdict
            .message
            .insert_str(0, "would be applied as far as readers allow. ");
    } else if verdict.verdict != Outcome::Refused
        && let Some(part) = partition_decrease(desired.partitions.unwrap_or(count), count)
    {
        (verdict.verdict, verdict.reason, verdict.message) = (Outcome::Refused, part.reason, part.message);
    }
    verdict
}

/// Why a topic of `count` partitions cannot have the `declared` number; `None` if it can.
pub fn partition_decrease(declared: i32, count: i32) -> Option<NotApplied> {
    let message =
        format!("{declared} partitions are declared, the topic has {count}: partitions cannot be removed");
    (declared < count).then(|| NotApplied::new(Reason::PartitionDecrease, message))
}

/// Refuses what only Tidemark's own engine can do.
///
/// # Errors
/// [`PlanError::Unsupported`] with the field.
pub fn check_support(desired: &DesiredTopic) -> Result<(), PlanError> {
    let own_key = desired
        .config
        .keys()
        .find(|key| key.starts_with("tidemark."))
        .cloned();
    let partitions = (!desired.partition_config.is_empty()).then(|| "partitionConfig".to_owned());
    partitions
        .or(own_key)
        .or_else(|| (!desired.access.is_empty()).then(|| "access".to_owned()))
        .map_or(Ok(()), |field| Err(PlanError::Unsupported(field)))
}
