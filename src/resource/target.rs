//! Whose rules the settings of a Topic follow: the engine's, or those of a Kafka cluster.
//!
//! The engine has one table of settings. Brokers have many, by release and vendor, so for a cluster only what
//! the guard needs is parsed here, and the broker validates the rest.
use kube::ResourceExt as _;
use tidemark_core::keys::{self, ConfigType, InvalidValue, SEGMENT_BYTES, TOPIC_KEYS, TopicKey};
use tidemark_core::text::shortened;
use tidemark_core::{names, suggestions, units};

use super::key_rules;
use super::topic::Topic;

/// Marks a Topic that was read for a cluster which the command line names, in place of `spec.clusterRef`.
const STORAGE_ANNOTATION: &str = "tidemark.dev/storage";
const KAFKA: &str = "kafka";

/// Settings that Kafka before 4.0 takes lower values for, with the lowest.
const LOWER_ON_KAFKA: [(&str, i64); 3] = [
    ("flush.messages", 0),
    (SEGMENT_BYTES, 1),
    ("segment.index.bytes", 0),
];

/// The storage that a Topic is meant for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Target {
    Engine,
    Kafka,
}

impl Target {
    pub fn for_topic(topic: &Topic) -> Self {
        let is_marked = topic
            .annotations()
            .get(STORAGE_ANNOTATION)
            .is_some_and(|storage| storage == KAFKA);
        if is_marked || topic.spec.cluster_ref.is_some() {
            Self::Kafka
        } else {
            Self::Engine
        }
    }

    /// Makes it the target of a Topic that has no `spec.clusterRef`.
    pub fn mark(self, topic: &mut Topic) {
        match (self, &mut topic.metadata.annotations) {
            (Self::Kafka, all) => {
                _ = all
                    .get_or_insert_default()
                    .insert(STORAGE_ANNOTATION.to_owned(), KAFKA.to_owned())
            }
            (Self::Engine, Some(all)) => _ = all.remove(STORAGE_ANNOTATION),
            (Self::Engine, None) => {}
        }
    }

    /// The canonical text of a setting that is written with the units of a manifest.
    ///
    /// # Errors
    /// What is wrong with key or value, as a sentence that names both.
    pub fn setting(self, name: &str, text: &str) -> Result<String, String> {
        self.key(name)?;
        let shown = shortened(name);
        self.value(name, text)
            .map_err(|message| format!("{shown}: {:?}: {message}", shortened(text)))
    }

    /// Checks the key of a setting.
    ///
    /// # Errors
    /// What is wrong with it, as a sentence that names it.
    pub fn key(self, name: &str) -> Result<(), String> {
        match self.takes_key(name) {
            true => Ok(()),
            false => Err(format!("{} {}", shortened(name), unknown_setting(name))),
        }
    }

    /// Whether it may be a topic setting. Some services ignore a key that they do not know, so a misspelling of
    /// one of Kafka's is not left to the broker.
    pub(super) fn takes_key(self, name: &str) -> bool {
        if keys::topic_key(name).is_some() {
            return true;
        }
        self == Self::Kafka
            && !name.is_empty()
            && name.len() <= MAX_KEY_LENGTH
            && names::odd_letter(name).is_none()
            && !key_rules::mistakes().any(|wrong| wrong.name == name)
            && !is_misspelt(name)
    }

    /// The canonical text of a value; the error follows the field and the value.
    pub(super) fn value(self, name: &str, text: &str) -> Result<String, String> {
        match (self, keys::topic_key(name)) {
            (Self::Engine, Some(key)) => key.parse_with_units(text).map_err(bound),
            (Self::Kafka, Some(key)) if is_count(key) => {
                keys::parse_number(text, key.unit, kafka_range(key)).map(|number| number.to_string())
            }
            (Self::Kafka, Some(key)) => word(key, text),
            (_, None) => {
                let number = match name.rsplit('.').next() {
                    Some("ms") => units::parse_duration_ms(text).ok(),
                    Some("bytes") => units::parse_bytes(text).ok(),
                    _ => None,
                };
                Ok(number.map_or_else(|| text.to_owned(), |number| number.to_string()))
            }
        }
    }
}

/// The longest key that `status.ownedKeys` holds.
const MAX_KEY_LENGTH: usize = 255;

/// The canonical text of a value that reaches the broker as it is written, as those of a KafkaTopic do.
pub(super) fn verbatim_value(name: &str, text: &str) -> Result<String, String> {
    let Some(key) = keys::topic_key(name) else {
        return Ok(text.to_owned());
    };
    if !is_count(key) {
        return word(key, text);
    }
    text.trim().parse::<i64>().map(|number| number.to_string()).map_err(|_| {
        let meant = keys::parse_number(text, key.unit, (i64::MIN, i64::MAX));
        let cure = meant.map_or_else(|_| String::new(), |number| format!("; write {number}"));
        format!("is not a whole number: Strimzi passes it to Kafka as it is, and Kafka takes no unit or fraction{cure}")
    })
}

/// The range of a number that some supported release of Kafka takes.
pub(super) fn kafka_range(key: &TopicKey) -> (i64, i64) {
    let (min, max) = keys::spec_range(key);
    let lower = LOWER_ON_KAFKA.iter().find(|(name, _)| *name == key.name);
    (lower.map_or(min, |(_, min)| *min), max)
}

pub(super) fn unknown_setting(name: &str) -> String {
    let hint = keys::hint(name).map_or_else(String::new, |hint| format!(": {hint}"));
    let odd = names::odd_letter(name).map_or_else(String::new, |odd| format!(" ({odd})"));
    format!("is not a topic setting{odd}{hint}")
}

fn is_misspelt(name: &str) -> bool {
    // Two errors change the length by two at most, which spares most comparisons.
    let letters = |name: &str| name.bytes().filter(u8::is_ascii_alphanumeric).count();
    let near = TOPIC_KEYS.iter().map(|key| key.name);
    suggestions::meant(
        name,
        near.filter(|known| letters(known).abs_diff(letters(name)) <= 2),
    )
    .is_some()
}

fn is_count(key: &TopicKey) -> bool {
    matches!(key.kind, ConfigType::Int | ConfigType::Long)
}

/// A value that is no whole number, in any form that Kafka takes: `TRUE`, `compact, delete`.
fn word(key: &TopicKey, text: &str) -> Result<String, String> {
    match key.parse(text.trim()) {
        // Other brokers have other codecs, and none deletes a record.
        Err(_) if key.name == "compression.type" => Ok(text.to_owned()),
        parsed => parsed.map_err(bound),
    }
}

fn bound(error: InvalidValue) -> String {
    match error {
        InvalidValue::Value { bound, .. } => bound.strip_prefix("Value ").unwrap_or(&bound).to_owned(),
        other => other.to_string(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_cluster_takes_what_some_broker_does_and_the_engine_does_not() {
        for (name, text, canonical) in [
            ("confluent.value.schema.validation", "true", "true"),
            ("confluent.tier.local.hotset.ms", "1d", "86400000"),
            ("message.downconversion.enable", "false", "false"),
            ("message.format.version", "3.0-IV1", "3.0-IV1"),
            ("cleanup.policy", "compact, delete", "compact,delete"),
            ("remote.storage.enable", "True", "true"),
            ("segment.bytes", "100k", "100000"),
            ("compression.type", "none", "none"),
        ] {
            assert_eq!(Target::Kafka.setting(name, text).as_deref(), Ok(canonical));
            assert!(Target::Engine.setting(name, text).is_err(), "{name}");
        }
    }

    #[test]
    fn what_the_guard_needs_and_misspelt_keys_are_not_left_to_the_broker() {
        for (name, text, words) in [
            ("retention.sm", "1d", "did you mean retention.ms?"),
            ("log.retention.ms", "1", "the broker's name"),
            ("retention.ms", "soon", "is not a whole number"),
            ("retention.ms", "1M", "30d for a month, 1m for a minute"),
            ("cleanup.policy", "remove", "compact, delete"),
        ] {
            let error = Target::Kafka.setting(name, text).unwrap_err();
            assert!(error.contains(words), "{error}");
        }
    }
}
