//! The way back from what a storage has to what a Topic would declare.
use super::{DesiredTopic, EffectiveConfig, ObservedTopic, ObservedTrim, PartitionConfig, ValueSource};
use crate::settings::Overrides;

impl ObservedTopic {
    /// The desired state that keeps its settings and policies as they are.
    pub fn as_desired(&self) -> DesiredTopic {
        let overrides = |values: &EffectiveConfig, source: ValueSource| -> Overrides {
            let own = values.iter().filter(|(_, value)| value.source == source);
            own.map(|(key, value)| (key.clone(), value.value.clone()))
                .collect()
        };
        let partitions = self
            .in_force
            .partition_config
            .iter()
            .map(|entry| PartitionConfig {
                partition: entry.partition,
                config: overrides(&entry.config, ValueSource::Partition),
            });
        DesiredTopic {
            config: overrides(&self.in_force.config, ValueSource::Topic),
            partition_config: partitions.collect(),
            readers: self.readers_policy.clone(),
            trim: self.trim.as_ref().map(ObservedTrim::policy),
            max_age_ms: self.max_age.as_ref().map(|age| age.max_age_ms),
            access: self.access.clone(),
            accepts_unenforced_access: self.accepts_unenforced_access,
            deletion_policy: self.deletion_policy,
            deletion_delay_ms: self.deletion_delay_ms,
            ..DesiredTopic::default()
        }
    }
}
