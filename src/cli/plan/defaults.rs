//! Edits of the brokers' defaults, and which of a broker's values a topic inherits.
//!
//! A dynamic value of one broker comes first, then a dynamic value of the cluster, the broker's file, and Kafka's own
//! default. Within each, milliseconds come before minutes and hours. Only the first of those names can be dynamic.
use std::collections::BTreeMap;

use tidemark_core::keys::effects::is_deciding;
use tidemark_core::keys::{BrokerName, RETENTION_MS, TOPIC_KEYS, TopicKey};
use tidemark_core::suggestions;
use tidemark_core::text::shortened;
use tidemark_kafka::FALLBACK_RETENTION_MS;
use tidemark_protocol::admin::{ConfigSource, ConfigSynonym};
use tidemark_resource::target::Target;

/// Where an edit is written.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum EditedIn {
    /// The file of each broker.
    File,
    /// The dynamic value of the cluster if there is one, and else the file.
    Cluster,
    /// The file and the dynamic values. Strimzi owns that of the cluster from 0.48 on, and that of each broker before.
    Strimzi,
}

/// A new value of a setting of the brokers that is the default of a guarded setting.
#[derive(Debug, Clone, PartialEq)]
pub struct DefaultEdit {
    /// The setting of topics.
    pub key: &'static TopicKey,
    pub name: &'static str,
    /// In the unit of `name`; `None` removes it.
    pub value: Option<String>,
}

/// Why a key and a value are no edit of a default.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum InvalidDefault {
    #[error("{name} is not the default of a setting that decides what a topic keeps; {hint}")]
    Key { name: String, hint: String },
    #[error("{name}: {value:?} is not a whole number; {in_ms} takes a value with a unit")]
    NoNumber {
        name: &'static str,
        value: String,
        in_ms: &'static str,
    },
    #[error("{name} stands for {why}")]
    Value { name: &'static str, why: String },
}

fn guarded_names() -> impl Iterator<Item = (&'static TopicKey, &'static BrokerName)> {
    let guarded = TOPIC_KEYS.iter().filter(|key| is_deciding(key.name));
    guarded.flat_map(|key| key.broker_names.iter().map(move |name| (key, name)))
}

/// Whether `plan --default` takes this key.
pub(crate) fn is_guarded_default(name: &str) -> bool {
    guarded_names().any(|(_, broker)| broker.name == name)
}

impl DefaultEdit {
    /// The engine's own `--default` has the names of topics, so those are taken for it too.
    ///
    /// # Errors
    /// The name is none of these settings, or the value is not one of it.
    pub fn new(name: &str, value: Option<&str>, target: Target) -> Result<Self, InvalidDefault> {
        let of_topic = || guarded_names().find(|(key, _)| key.name == name);
        let found = guarded_names().find(|(_, broker)| broker.name == name);
        let Some((key, broker)) = found.or_else(|| of_topic().filter(|_| target == Target::Engine)) else {
            let meant = of_topic().map(|(_, broker)| broker.name);
            let meant =
                meant.or_else(|| suggestions::meant(name, guarded_names().map(|(_, broker)| broker.name)));
            let hint = match meant {
                Some(meant) => format!("did you mean {meant}?"),
                None => "name one such as log.retention.hours, log.retention.bytes or log.cleanup.policy"
                    .to_owned(),
            };
            return Err(InvalidDefault::Key {
                name: shortened(name),
                hint,
            });
        };
        let name = broker.name;
        let value = value.map(|value| match broker.factor {
            1 => target
                .setting(key.name, value)
                .map_err(|why| InvalidDefault::Value { name, why }),
            _ => value
                .trim()
                .parse::<i32>()
                .map(|number| number.to_string())
                .map_err(|_| InvalidDefault::NoNumber {
                    name,
                    value: shortened(value),
                    in_ms: key.broker_names[0].name,
                }),
        });
        Ok(Self {
            key,
            name,
            value: value.transpose()?,
        })
    }

    /// `log.retention.hours=24`, or that it is removed.
    pub fn shown(&self) -> String {
        match &self.value {
            Some(value) => format!("{}={}", self.name, shortened(value)),
            None => format!("removing {}", self.name),
        }
    }

    fn can_be_dynamic(&self) -> bool {
        self.key.broker_names[0].name == self.name
    }

    fn apply(&self, values: &mut Vec<ConfigSynonym>, edited_in: EditedIn) {
        use ConfigSource::{DynamicBroker, DynamicDefaultBroker, StaticBroker};
        let is_in = |source| move |one: &ConfigSynonym| one.name == self.name && one.source == source;
        let sources: &[ConfigSource] = match edited_in {
            EditedIn::Cluster if values.iter().any(is_in(DynamicDefaultBroker)) => &[DynamicDefaultBroker],
            EditedIn::Strimzi if self.can_be_dynamic() => {
                &[DynamicBroker, DynamicDefaultBroker, StaticBroker]
            }
            _ => &[StaticBroker],
        };
        for source in sources {
            values.retain(|one| !is_in(*source)(one));
            values.extend(self.value.iter().map(|value| ConfigSynonym {
                name: self.name.to_owned(),
                value: Some(value.clone()),
                source: *source,
            }));
        }
    }
}

/// Edits that are made together.
#[derive(Debug, Clone, PartialEq)]
pub struct DefaultsChange {
    pub edits: Vec<DefaultEdit>,
    pub edited_in: EditedIn,
    /// The file that has them, and the line of their document.
    pub file: String,
    pub line: usize,
}

impl DefaultsChange {
    /// The edits that turn some settings of brokers into others, and the other keys that differ.
    pub(crate) fn edits_between(
        before: &BTreeMap<String, String>,
        after: &BTreeMap<String, String>,
    ) -> (Vec<DefaultEdit>, Vec<String>) {
        let names = before
            .keys()
            .filter(|name| !after.contains_key(*name))
            .chain(after.keys());
        let changed = names.filter(|name| before.get(*name) != after.get(*name));
        // Only our own flag has units.
        let has_unit =
            |value: &str| value.starts_with(char::is_numeric) && value.trim().parse::<i64>().is_err();
        let edit = |name: &String| match after.get(name).map(String::as_str) {
            Some(value) if has_unit(value) => None,
            value => DefaultEdit::new(name, value, Target::Kafka).ok(),
        };
        let others = changed.clone().filter(|name| edit(name).is_none());
        (changed.filter_map(edit).collect(), others.cloned().collect())
    }

    /// Whether it may be made while the brokers run.
    pub(crate) fn may_be_dynamic(&self) -> bool {
        self.edited_in != EditedIn::File && self.edits.iter().any(DefaultEdit::can_be_dynamic)
    }

    /// The settings of topics that it concerns, each once.
    pub fn keys(&self) -> Vec<&'static TopicKey> {
        let mut keys: Vec<_> = self.edits.iter().map(|edit| edit.key).collect();
        keys.sort_by_key(|key| key.name);
        keys.dedup();
        keys
    }

    /// The values of a broker after it.
    pub fn applied_to(&self, values: &[ConfigSynonym]) -> Vec<ConfigSynonym> {
        let mut values = values.to_vec();
        self.edits
            .iter()
            .for_each(|edit| edit.apply(&mut values, self.edited_in));
        values
    }
}

/// The value among a broker's `values` that is the default of `key`; `None` where that is Kafka's own.
pub fn deciding<'a>(key: &TopicKey, values: &'a [ConfigSynonym]) -> Option<&'a ConfigSynonym> {
    use ConfigSource::{DynamicBroker, DynamicDefaultBroker, StaticBroker};
    let sources = [
        DynamicBroker,
        DynamicDefaultBroker,
        StaticBroker,
        ConfigSource::Default,
    ];
    let mut places = sources
        .iter()
        .flat_map(|source| key.broker_names.iter().map(move |name| (source, name.name)));
    places.find_map(|(source, name)| {
        values
            .iter()
            .find(|one| one.source == *source && one.name == name && one.value.is_some())
    })
}

/// What a topic without an override has of `key` on a broker with these values.
pub fn inherited(key: &TopicKey, values: &[ConfigSynonym]) -> Option<String> {
    let Some(ConfigSynonym { name, value, .. }) = deciding(key, values) else {
        return key.default.map(str::to_owned);
    };
    let factor = key.broker_names.iter().find(|broker| broker.name == name)?.factor;
    let value = value.as_deref()?.trim();
    Some(match value.parse::<i64>() {
        Ok(..0) => "-1".to_owned(),
        Ok(number) => number.saturating_mul(factor).to_string(),
        Err(_) => value.to_owned(),
    })
}

/// What a topic without an override has of `key` on a broker that has fallen back to seven days, because it knows only `log.retention.ms`.
pub(crate) fn inherited_after_fallback(key: &TopicKey, values: &[ConfigSynonym]) -> Option<String> {
    let is_in_ms = deciding(key, values).is_some_and(|first| first.name == key.broker_names[0].name);
    match key.name == RETENTION_MS && !is_in_ms {
        true => Some(FALLBACK_RETENTION_MS.to_owned()),
        false => inherited(key, values),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// `broker:ms=5 file:hours=2`.
    fn values(words: &str) -> Vec<ConfigSynonym> {
        let value = |word: &str| {
            let [source, unit, value] = word.split([':', '=']).collect::<Vec<_>>().try_into().unwrap();
            ConfigSynonym {
                name: format!("log.retention.{unit}"),
                value: Some(value.to_owned()),
                source: match source {
                    "broker" => ConfigSource::DynamicBroker,
                    "cluster" => ConfigSource::DynamicDefaultBroker,
                    _ => ConfigSource::StaticBroker,
                },
            }
        };
        words.split_whitespace().map(value).collect()
    }

    #[test]
    fn the_first_value_by_source_and_unit_is_inherited() {
        use EditedIn::{Cluster, File, Strimzi};
        for (before, (unit, value), edited_in, after) in [
            ("", ("hours", Some("2")), Cluster, "7200000"),
            ("file:minutes=1", ("hours", Some("2")), Cluster, "60000"),
            ("file:hours=2", ("minutes", Some("-7")), Cluster, "-1"),
            ("cluster:ms=5", ("hours", Some("2")), Strimzi, "5"),
            ("cluster:ms=5", ("ms", Some("6")), File, "5"),
            ("cluster:ms=5", ("ms", Some("6")), Cluster, "6"),
            ("broker:ms=5 cluster:ms=7", ("ms", Some("6")), Cluster, "5"),
            ("broker:ms=5 file:ms=5", ("ms", Some("6")), Strimzi, "6"),
            ("cluster:ms=5 file:ms=7", ("ms", None), Cluster, "7"),
            (
                "broker:ms=5 file:ms=5 file:hours=2",
                ("ms", None),
                Strimzi,
                "7200000",
            ),
            ("cluster:ms=5 file:ms=5", ("ms", None), Strimzi, "604800000"),
            ("file:hours=720", ("hours", None), File, "604800000"),
        ] {
            let edit = DefaultEdit::new(&format!("log.retention.{unit}"), value, Target::Kafka).unwrap();
            let (key, file) = (edit.key, String::new());
            let change = DefaultsChange {
                edits: vec![edit],
                edited_in,
                file,
                line: 0,
            };
            assert_eq!(
                inherited(key, &change.applied_to(&values(before))).unwrap(),
                after,
                "{before}: {change:?}"
            );
        }
    }
}
