//! Settings in layers, and what they resolve to.
//!
//! A topic's settings come from Kafka's defaults, the engine's defaults, the topic and the partition; the
//! later layer wins, key by key. What the engine acts on is typed once, as [`TopicSettings`]. Settings that may lack
//! keys, such as those of a spec or of a broker, are read through [`SettingValues`].
pub(crate) mod shared;
mod values;

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

pub use self::shared::shared;
pub use self::values::SettingValues;
pub use super::keys::choices::{CleanupPolicy, CompressionType, TimestampType};
use super::keys::{self, InvalidValue, TOPIC_KEYS};
pub use super::keys::{Overrides, TopicSettings};
use crate::keys::{MAX_COMPACTION_LAG_MS, MIN_COMPACTION_LAG_MS, REMOTE_STORAGE_ENABLE};

/// Where the value in force comes from.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum ValueSource {
    /// Kafka's own default.
    Default,
    /// `--default KEY=VALUE` of the engine.
    EngineDefault,
    /// The topic's `config`.
    Topic,
    /// The partition's `partitionConfig`.
    Partition,
}

impl TopicSettings {
    /// Resolves layers, the later one winning: engine defaults, topic, partition.
    ///
    /// # Errors
    /// The first unknown key or invalid value, or two settings that exclude each other.
    pub fn resolve(layers: &[&Overrides]) -> Result<Self, InvalidValue> {
        let mut settings = Self::default();
        let mut merged: BTreeMap<&str, &str> = BTreeMap::new();
        for layer in layers {
            merged.extend(layer.iter().map(|(key, value)| (key.as_str(), value.as_str())));
        }
        for (name, text) in &merged {
            let key = keys::find(name)?;
            let value = key.parse(text)?;
            settings
                .set(name, &value)
                .ok_or_else(|| key.invalid(text, "Value has no typed form"))?;
        }
        if settings.internal_segment_bytes > 0 {
            settings.segment_bytes = settings.internal_segment_bytes;
        }
        check_together(&merged)?;
        Ok(settings)
    }

    /// How long a segment may stay open: `segment.ms`, capped by `max.compaction.lag.ms` where the topic is
    /// compacted (Kafka's `LogConfig.maxSegmentMs`).
    pub fn effective_segment_ms(&self) -> i64 {
        if self.cleanup_policy.compact {
            self.segment_ms.min(self.max_compaction_lag_ms)
        } else {
            self.segment_ms
        }
    }
}

/// Checks one layer by Kafka's rules and gives it in canonical form.
///
/// # Errors
/// As [`TopicSettings::resolve`].
pub fn canonical(layer: &Overrides) -> Result<Overrides, InvalidValue> {
    let mut canonical = Overrides::new();
    for (name, text) in layer {
        canonical.insert(name.clone(), keys::parse(name, text)?);
    }
    check_together(
        &canonical
            .iter()
            .map(|(key, value)| (key.as_str(), value.as_str()))
            .collect(),
    )?;
    Ok(canonical)
}

/// Rules over several keys (`LogConfig.validate`).
fn check_together(values: &BTreeMap<&str, &str>) -> Result<(), InvalidValue> {
    let number = |name: &str| -> Option<i64> {
        let text = values
            .get(name)
            .copied()
            .or_else(|| keys::topic_key(name)?.default)?;
        text.trim().parse().ok()
    };
    if let (Some(min), Some(max)) = (number(MIN_COMPACTION_LAG_MS), number(MAX_COMPACTION_LAG_MS))
        && min > max
    {
        return Err(InvalidValue::Together(format!(
            "conflict topic config setting min.compaction.lag.ms ({min}) > max.compaction.lag.ms ({max})"
        )));
    }
    if values
        .get(REMOTE_STORAGE_ENABLE)
        .is_some_and(|value| value.trim().eq_ignore_ascii_case("true"))
    {
        return Err(InvalidValue::Together(
            "Tiered Storage functionality is disabled in the engine: remote.storage.enable cannot be true"
                .to_owned(),
        ));
    }
    Ok(())
}

/// A value in force.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct EffectiveValue {
    /// As Kafka's tools show it.
    pub value: String,
    /// Default, EngineDefault, Topic or Partition.
    #[schemars(with = "String")]
    pub source: ValueSource,
}

/// Every key that has a value, with the layer that gives it; the later layer wins. Values are in canonical
/// form where the layers are.
pub fn in_force(layers: &[(ValueSource, &Overrides)]) -> BTreeMap<String, EffectiveValue> {
    let defaults = TOPIC_KEYS
        .iter()
        .filter_map(|key| Some((key.name, key.default?, ValueSource::Default)));
    let overrides = layers.iter().flat_map(|(source, layer)| {
        let values = layer.iter();
        values.map(move |(name, value)| (name.as_str(), value.as_str(), *source))
    });
    let effective = defaults.chain(overrides).map(|(name, value, source)| {
        let value = value.to_owned();
        (name.to_owned(), EffectiveValue { value, source })
    });
    effective.collect()
}

#[cfg(test)]
mod tests;
