//! The way back from what a storage has to what a Topic would declare.
use super::{
    DesiredTopic, EffectiveConfig, ObservedTopic, ObservedTrim, Outcome, PartitionConfig, PendingChange,
    ValueSource,
};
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

    /// [`Self::as_desired`] without the limits that a clamp has put on partitions. They would override any edit of the
    /// topic's own limits.
    pub fn as_desired_without_clamp(&self) -> DesiredTopic {
        let mut desired = self.as_desired();
        if let Some(clamped) = self.clamped_change() {
            desired.partition_config.clone_from(&clamped.partition_config);
        }
        desired
    }

    /// The value that a clamp has put on a partition of the engine in place of the requested one.
    pub fn clamped_value(&self, partition: i32, key: &str) -> Option<&str> {
        let mut requested = self.clamped_change()?.partition_config.iter();
        let requested = requested.find(|own| own.partition == partition);
        let mut in_force = self.in_force.partition_config.iter();
        let set = in_force.find(|own| own.partition == partition)?.config.get(key)?;
        let is_requested = requested.and_then(|own| own.config.get(key)) == Some(&set.value);
        (set.source == ValueSource::Partition && !is_requested).then_some(set.value.as_str())
    }

    fn clamped_change(&self) -> Option<&PendingChange> {
        self.pending
            .as_ref()
            .filter(|pending| pending.verdict.verdict == Outcome::Clamped)
    }
}
