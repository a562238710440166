//! How a topic's layers of settings become the settings of a partition.
use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use tidemark_core::contract::{InForce, PartitionConfig, PartitionInForce, SettingChange, ValueSource};
use tidemark_core::keys::{self, InvalidValue, RETENTION_BYTES, RETENTION_MS, SEGMENT_BYTES, SEGMENT_MS};
use tidemark_core::settings;
use tidemark_core::settings::{EffectiveValue, Overrides, TopicSettings};

/// The keys that a status always shows, overridden or not.
const ALWAYS_SHOWN: [&str; 4] = [RETENTION_MS, RETENTION_BYTES, SEGMENT_MS, SEGMENT_BYTES];

/// The layers above Kafka's defaults, from the lowest to the highest.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Layers {
    /// The engine's defaults as they are in force on this topic. They differ from the configured ones while a
    /// changed default waits for a reader.
    pub engine_defaults: Overrides,
    pub config: Overrides,
    pub partition_config: BTreeMap<i32, Overrides>,
}

fn with_source(
    layer: impl IntoIterator<Item = (impl Into<String>, impl Into<String>)>,
    source: ValueSource,
) -> impl Iterator<Item = (String, EffectiveValue)> {
    layer.into_iter().map(move |(key, value)| {
        let value = value.into();
        (key.into(), EffectiveValue { value, source })
    })
}

impl Layers {
    /// The settings of one partition.
    ///
    /// # Errors
    /// An unknown key or a value that does not parse, which a checked layer does not hold.
    pub fn settings(&self, partition: i32) -> Result<TopicSettings, InvalidValue> {
        match self.partition_config.get(&partition) {
            Some(own) => TopicSettings::resolve(&[&self.engine_defaults, &self.config, own]),
            None => self.topic_settings(),
        }
    }

    /// The settings of a partition without overrides.
    pub(crate) fn topic_settings(&self) -> Result<TopicSettings, InvalidValue> {
        TopicSettings::resolve(&[&self.engine_defaults, &self.config])
    }

    /// What is in force, with the source of each value: every key that a layer sets, and those a status
    /// always shows.
    pub fn in_force(&self) -> InForce {
        let defaults = ALWAYS_SHOWN
            .iter()
            .filter_map(|key| Some((*key, keys::topic_key(key)?.default?)));
        let config = with_source(defaults, ValueSource::Default)
            .chain(with_source(&self.engine_defaults, ValueSource::EngineDefault))
            .chain(with_source(&self.config, ValueSource::Topic))
            .collect();
        let partition_config = self
            .partition_config
            .iter()
            .filter(|(_, own)| !own.is_empty())
            .map(|(partition, own)| PartitionInForce {
                partition: *partition,
                config: with_source(own, ValueSource::Partition).collect(),
            })
            .collect();
        InForce {
            config,
            partition_config,
        }
    }

    /// The effective settings that differ in `other`: those of the topic, then those of partitions with
    /// overrides.
    pub(crate) fn changes_to(&self, other: &Self) -> Vec<SettingChange> {
        let own = self.partition_config.keys().chain(other.partition_config.keys());
        let partitions: BTreeSet<i32> = own.copied().collect();
        let none = Overrides::new();
        let values = |layers: &Self, partition: Option<i32>| {
            let overrides = partition.and_then(|partition| layers.partition_config.get(&partition));
            settings::in_force(&[
                (ValueSource::EngineDefault, &layers.engine_defaults),
                (ValueSource::Topic, &layers.config),
                (ValueSource::Partition, overrides.unwrap_or(&none)),
            ])
        };
        let scopes = [None].into_iter().chain(partitions.into_iter().map(Some));
        let mut changes: Vec<SettingChange> = Vec::new();
        for partition in scopes {
            let (before, after) = (values(self, partition), values(other, partition));
            let keys: BTreeSet<&String> = before.keys().chain(after.keys()).collect();
            for key in keys {
                let value = |values: &BTreeMap<String, EffectiveValue>| {
                    values
                        .get(key)
                        .map_or_else(|| "unset".to_owned(), |value| value.value.clone())
                };
                let (from, to) = (value(&before), value(&after));
                // What changes for the whole topic is reported once.
                let is_known =
                    |known: &SettingChange| known.key == *key && known.from == from && known.to == to;
                let mut of_topic = changes.iter().take_while(|known| known.partition.is_none());
                if from != to && !of_topic.any(is_known) {
                    changes.push(SettingChange {
                        key: key.clone(),
                        partition,
                        from,
                        to,
                    });
                }
            }
        }
        changes
    }

    /// The partition overrides in the shape of the contract.
    pub(crate) fn partition_overrides(&self) -> Vec<PartitionConfig> {
        self.partition_config
            .iter()
            .map(|(partition, config)| PartitionConfig {
                partition: *partition,
                config: config.clone(),
            })
            .collect()
    }
}
