//! What a Topic may ask of a Kafka cluster besides settings.
use tidemark_core::contract::DesiredTopic;

use crate::error::PlanError;

/// Refuses what only Tidemark's own engine can do.
///
/// # Errors
/// [`PlanError::Unsupported`] with the field.
pub(crate) fn check_support(desired: &DesiredTopic) -> Result<(), PlanError> {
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
