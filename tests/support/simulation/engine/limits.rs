//! Settings in layers, and the limits that they give each partition, without any of Tidemark's code.
use std::collections::BTreeMap;

use tidemark_core::contract::{EffectiveConfig, InForce, PendingChange};
use tidemark_core::settings::Overrides;

use super::MAX_PARTITIONS;
use crate::log::{
    CLEANUP_POLICY, DAY_MS, MAX_COMPACTION_LAG_MS, MIN_COMPACTION_LAG_MS, RETENTION_BYTES, RETENTION_MS,
    SEGMENT_BYTES, SEGMENT_MS,
};

/// It replaces `segment.bytes`, whose lower bound no log of a history reaches.
pub const SMALL_SEGMENT_BYTES: &str = "internal.segment.bytes";
/// A setting that deletes nothing.
pub const HARMLESS_KEY: &str = "max.message.bytes";
pub const UNLIMITED: i64 = i64::MAX;

/// The settings of a topic, and the overrides of its partitions.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Config {
    pub topic: Overrides,
    pub partitions: BTreeMap<usize, Overrides>,
}

/// The limits of one partition. A higher value always keeps more, and a limit without effect is `UNLIMITED`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Limits {
    pub retention_ms: i64,
    pub retention_bytes: i64,
    pub segment_ms: i64,
    pub segment_bytes: i64,
    pub compaction_lag_ms: i64,
}

/// The limits of every partition, also of those that a topic does not have yet.
pub type TopicLimits = [Limits; MAX_PARTITIONS];

impl Config {
    /// Sets or removes a setting of the topic, or of one partition.
    pub fn set(&mut self, partition: Option<usize>, key: &str, value: Option<String>) {
        let layer = partition.map_or(&mut self.topic, |number| {
            self.partitions.entry(number).or_default()
        });
        layer.remove(key);
        layer.extend(value.map(|value| (key.to_owned(), value)));
    }

    pub fn value(&self, partition: usize, key: &str) -> Option<&str> {
        let own = self.partitions.get(&partition).and_then(|own| own.get(key));
        own.or(self.topic.get(key)).map(String::as_str)
    }

    pub fn limits(&self) -> TopicLimits {
        std::array::from_fn(|partition| self.limits_on(partition))
    }

    /// The limits of the topic itself, and of each partition with overrides.
    pub fn limits_of_layers(&self) -> impl Iterator<Item = Limits> {
        let layers = self.partitions.keys().chain([&MAX_PARTITIONS]);
        layers.map(|partition| self.limits_on(*partition))
    }

    /// The limits of a partition without overrides.
    pub fn limits_of_topic(&self) -> Limits {
        self.limits_on(MAX_PARTITIONS)
    }

    fn limits_on(&self, partition: usize) -> Limits {
        let number = |key: &str, default: i64| match self.value(partition, key) {
            Some("-1") => UNLIMITED,
            text => text.map_or(default, |text| text.parse().unwrap()),
        };
        let policy = self.value(partition, CLEANUP_POLICY).unwrap_or("delete");
        let under = |rule: &str, key: &str, default: i64| match policy.contains(rule) {
            true => number(key, default),
            false => UNLIMITED,
        };
        Limits {
            retention_ms: under("delete", RETENTION_MS, 7 * DAY_MS),
            retention_bytes: under("delete", RETENTION_BYTES, UNLIMITED),
            segment_ms: number(SEGMENT_MS, 7 * DAY_MS).min(under(
                "compact",
                MAX_COMPACTION_LAG_MS,
                UNLIMITED,
            )),
            segment_bytes: number(SMALL_SEGMENT_BYTES, number(SEGMENT_BYTES, 1 << 30)),
            compaction_lag_ms: under("compact", MIN_COMPACTION_LAG_MS, 0),
        }
    }

    /// Only the settings that can delete records.
    #[must_use]
    pub fn without_harmless(mut self) -> Self {
        self.topic.remove(HARMLESS_KEY);
        self.partitions.retain(|_, own| {
            own.remove(HARMLESS_KEY);
            !own.is_empty()
        });
        self
    }
}

impl From<&InForce> for Config {
    fn from(in_force: &InForce) -> Self {
        let values = |config: &EffectiveConfig| {
            Overrides::from_iter(config.iter().map(|(key, set)| (key.clone(), set.value.clone())))
        };
        let partitions = in_force.partition_config.iter();
        Self {
            topic: values(&in_force.config),
            partitions: partitions
                .map(|own| (own.partition as usize, values(&own.config)))
                .collect(),
        }
    }
}

impl From<&PendingChange> for Config {
    fn from(pending: &PendingChange) -> Self {
        let partitions = pending.partition_config.iter();
        Self {
            topic: pending.config.clone(),
            partitions: partitions
                .map(|own| (own.partition as usize, own.config.clone()))
                .collect(),
        }
    }
}

impl Limits {
    pub fn compacts(self) -> bool {
        self.compaction_lag_ms != UNLIMITED
    }

    /// Whether age or size deletes anything.
    pub fn deletes(self) -> bool {
        self.retention_ms.min(self.retention_bytes) != UNLIMITED
    }

    pub fn rolls_sooner_than(self, other: Self) -> bool {
        self.segment_ms < other.segment_ms || self.segment_bytes < other.segment_bytes
    }

    /// Whether any of these limits is the lower one.
    pub fn is_below(self, other: Self) -> bool {
        self.raised_to(other) != self
    }

    #[must_use]
    pub fn raised_to(self, other: Self) -> Self {
        Self {
            retention_ms: self.retention_ms.max(other.retention_ms),
            retention_bytes: self.retention_bytes.max(other.retention_bytes),
            segment_ms: self.segment_ms.max(other.segment_ms),
            segment_bytes: self.segment_bytes.max(other.segment_bytes),
            compaction_lag_ms: self.compaction_lag_ms.max(other.compaction_lag_ms),
        }
    }
}
