//! The what-if question: other limits, at another time.
use std::collections::BTreeMap;

use tidemark_core::contract::{DesiredTopic, ObservedTopic, PartitionConfig};
use tidemark_core::keys::{RETENTION_BYTES, RETENTION_MS};
use tidemark_core::settings::SettingValues;
use tidemark_core::text::shell_word;
use tidemark_core::{keys, units};
use tidemark_operator::preview;

use super::address::PageAddress;

/// A limit that can be asked about.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct LimitField {
    /// The name of its query parameter.
    pub parameter: &'static str,
}

impl LimitField {
    pub const ALL: [Self; 4] = [
        Self {
            parameter: RETENTION_MS,
        },
        Self {
            parameter: RETENTION_BYTES,
        },
        Self {
            parameter: "partition.retention.ms",
        },
        Self {
            parameter: "partition.retention.bytes",
        },
    ];

    /// Kafka's key.
    pub fn key(self) -> &'static str {
        self.parameter.trim_start_matches("partition.")
    }

    /// Whether it overrides the topic's value on the partition that is shown.
    pub(crate) fn is_override(self) -> bool {
        self.key() != self.parameter
    }

    /// Whether it is a duration, and not a size.
    pub(crate) fn is_age(self) -> bool {
        self.key() == RETENTION_MS
    }

    /// Its value in a desired state of a topic, ms or bytes; the value in effect where none is declared.
    pub fn value(self, desired: &DesiredTopic, topic: &ObservedTopic, partition: i32) -> i64 {
        let mut overrides = desired.partition_config.iter().filter(|_| self.is_override());
        let own = overrides.find(|own| own.partition == partition);
        let of_topic = (&desired.config, &topic.in_force.config);
        let value = match own {
            Some(own) => (&own.config, &of_topic).number(self.key()),
            None => of_topic.number(self.key()),
        };
        value.unwrap_or(-1)
    }
}

/// What the form asks.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct WhatIf {
    /// The limits that are filled in, with canonical values.
    pub limits: Vec<(LimitField, String)>,
    /// How much later than now the check is made, ms.
    pub later_ms: i64,
}

impl WhatIf {
    /// Reads the query of a page.
    ///
    /// # Errors
    /// The field that is invalid, with its value and bound.
    pub fn read(address: &PageAddress) -> Result<Self, String> {
        let mut question = Self::default();
        for field in LimitField::ALL {
            let text = address.get(field.parameter);
            if !text.is_empty() {
                let place = if field.is_override() {
                    "on this partition, "
                } else {
                    ""
                };
                let value =
                    keys::parse_with_units(field.key(), text).map_err(|error| format!("{place}{error}"))?;
                question.limits.push((field, value));
            }
        }
        question.later_ms = match address.get("at").trim_start_matches('+') {
            "" | "now" => 0,
            text if text.starts_with('-') => {
                return Err(format!("seen at “{text}” is in the past; write now, or +2d"));
            }
            text => units::parse_duration_ms(text)
                .map_err(|error| format!("seen at “{text}” {error}"))?
                .max(0),
        };
        Ok(question)
    }

    /// The topic as its manifest would declare it with these limits.
    pub fn desired(&self, topic: &ObservedTopic, partition: i32) -> DesiredTopic {
        let mut desired = declared(topic);
        for (field, value) in &self.limits {
            let entry = (field.key().to_owned(), value.clone());
            let overrides = &mut desired.partition_config;
            match overrides.iter_mut().find(|own| own.partition == partition) {
                _ if !field.is_override() => desired.config.extend([entry]),
                Some(own) => own.config.extend([entry]),
                None => overrides.push(PartitionConfig {
                    partition,
                    config: [entry].into(),
                }),
            }
        }
        desired
    }

    /// The values of `--set` under which a command plans the same as the form: the question, and the rest of a pending
    /// change. `None` where that takes an override of a partition, which `--set` lacks.
    pub fn settings(&self, topic: &ObservedTopic, partition: i32) -> Option<Vec<String>> {
        let (present, desired) = (topic.as_desired_without_clamp(), self.desired(topic, partition));
        let overrides = |state: &DesiredTopic| {
            let all = state.partition_config.iter().filter(|own| !own.config.is_empty());
            BTreeMap::from_iter(all.map(|own| (own.partition, own.config.clone())))
        };
        if overrides(&present) != overrides(&desired)
            || self.limits.iter().any(|(field, _)| field.is_override())
        {
            return None;
        }
        let is_asked = |key: &str| self.limits.iter().any(|(field, _)| field.key() == key);
        let changed = desired
            .config
            .iter()
            .filter(|(key, value)| is_asked(key) || present.config.get(*key) != Some(*value));
        let changed = changed.map(|(key, value)| {
            let value = keys::topic_key(key).map_or_else(|| value.clone(), |known| known.display(value));
            format!("{}={}", shell_word(key), shell_word(&value))
        });
        let removed = present
            .config
            .keys()
            .filter(|key| !desired.config.contains_key(*key) && !topic.unmanaged.contains_key(*key));
        Some(
            changed
                .chain(removed.map(|key| format!("{}=default", shell_word(key))))
                .collect(),
        )
    }

    /// The lines to change in the manifest.
    pub fn yaml(&self, partition: i32) -> String {
        let block = |is_override: bool, head: &str, indent: usize| {
            let limits = self
                .limits
                .iter()
                .filter(|(field, _)| field.is_override() == is_override);
            let line = |(field, value): &(LimitField, String)| {
                format!(
                    "\n{:indent$}{}: {}",
                    "",
                    field.key(),
                    keys::shown(field.key(), value)
                )
            };
            let lines: String = limits.map(line).collect();
            if lines.is_empty() {
                lines
            } else {
                format!("{head}{lines}")
            }
        };
        let own = format!("\n  partitionConfig:\n    - partition: {partition}\n      config:");
        format!(
            "spec:{}{}\n",
            block(false, "\n  config:", 4),
            block(true, &own, 8)
        )
    }
}

/// What the manifest declares now. Under a clamp that is the pending change, not what is in effect.
fn declared(topic: &ObservedTopic) -> DesiredTopic {
    let mut desired = preview::in_force(topic);
    desired.owner.clone_from(&topic.owner);
    if let Some(pending) = topic.pending.as_ref().filter(|pending| !pending.deletion) {
        desired.config.clone_from(&pending.config);
        desired.partition_config.clone_from(&pending.partition_config);
    }
    desired
}
