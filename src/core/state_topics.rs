//! The topics in which other programs keep their state, and the settings that those programs require of them.
//!
//! Only names tell them apart. The patterns here are narrower than those by which a topic merely looks like state,
//! because they lead to advice. A name never lifts a block.
use crate::retention::matches;
use crate::settings::Overrides;
use crate::units::DAY_MS;

const POLICY: &str = "cleanup.policy";
/// The least `retention.ms` of which Debezium does not warn (`KafkaSchemaHistory.RETENTION_MS_MIN`).
const DEBEZIUM_MIN_MS: i64 = 5 * 365 * DAY_MS;

/// The names that people give to a schema history of Debezium.
pub(crate) const SCHEMA_HISTORIES: [&str; 5] = [
    "*schema-history*",
    "*schema_history*",
    "*schemahistory*",
    "*schema-changes*",
    "*dbhistory*",
];

/// A program that reads a topic from its start whenever it starts.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum StateOwner {
    /// Confluent's does not start unless the policy is `compact` alone (`KafkaStore.verifySchemaTopic`).
    SchemaRegistry,
    /// A worker does not start unless the policy is `compact` alone (`TopicAdmin.verifyTopicCleanupPolicyOnlyCompact`).
    Connect,
    /// A schema history has no keys and is needed whole (`KafkaSchemaHistory.checkStorageSettings`).
    Debezium,
}

impl StateOwner {
    /// The program whose topic has such a name.
    pub fn of_topic(name: &str) -> Option<Self> {
        const STORES: [&str; 6] = ["config", "configs", "offset", "offsets", "status", "statuses"];
        let name = name.to_ascii_lowercase();
        let words = Vec::from_iter(name.split(['-', '_', '.']));
        let is_store = |word: Option<&&str>| word.is_some_and(|word| STORES.contains(word));
        let is_of_mirror =
            words[0] == "mm2" && is_store(words.get(1)) && !name.starts_with("mm2-offset-syncs");
        if words.starts_with(&["", "schemas"]) {
            Some(Self::SchemaRegistry)
        } else if is_of_mirror || (words.contains(&"connect") && is_store(words.last())) {
            Some(Self::Connect)
        } else {
            let is_history = SCHEMA_HISTORIES.iter().any(|pattern| matches(pattern, &name));
            is_history.then_some(Self::Debezium)
        }
    }

    /// The settings that it requires.
    pub fn required(self) -> &'static [(&'static str, &'static str)] {
        match self {
            Self::SchemaRegistry | Self::Connect => &[(POLICY, "compact")],
            Self::Debezium => &[
                (POLICY, "delete"),
                ("retention.ms", "-1"),
                ("retention.bytes", "-1"),
            ],
        }
    }

    /// Whether it can do with this value; `None` for a key that it does not care about.
    fn accepts(self, key: &str, value: &str) -> Option<bool> {
        let (_, required) = self.required().iter().find(|(required, _)| *required == key)?;
        let is_long = key == "retention.ms" && value.parse().is_ok_and(|ms: i64| ms >= DEBEZIUM_MIN_MS);
        Some(value.trim() == *required || is_long)
    }

    /// The required settings that these values do not meet, as `key=value`.
    pub(crate) fn unmet<'a>(self, values: impl IntoIterator<Item = (&'a str, &'a str)>) -> Vec<String> {
        let wrong = values.into_iter();
        let wrong = wrong.filter(|(key, value)| self.accepts(key, value) == Some(false));
        let keys = Vec::from_iter(wrong.map(|(key, _)| key));
        let unmet = self.required().iter().filter(|(key, _)| keys.contains(key));
        unmet.map(|(key, value)| format!("{key}={value}")).collect()
    }

    /// The required settings that a new topic with these overrides does not meet, as `key=value`, on brokers
    /// that have Kafka's defaults.
    pub(crate) fn unmet_by_new(self, config: &Overrides) -> Vec<String> {
        let defaults = [
            (POLICY, "delete"),
            ("retention.ms", "604800000"),
            ("retention.bytes", "-1"),
        ];
        self.unmet(defaults.map(|(key, default)| (key, config.get(key).map_or(default, String::as_str))))
    }

    /// Whether each of its records has a key.
    pub fn needs_keys(self) -> bool {
        self != Self::Debezium
    }

    /// Whether its topic of this name needs a single partition, because the order of all records matters.
    pub(crate) fn needs_one_partition(self, name: &str) -> bool {
        self != Self::Connect || name.to_ascii_lowercase().contains("config")
    }

    /// A clause on the `unmet` settings; `None` without any.
    pub(crate) fn complaint(self, unmet: &[String]) -> Option<String> {
        let what = match self {
            Self::SchemaRegistry => "the topic of a schema registry",
            Self::Connect => "a topic of Kafka Connect",
            Self::Debezium => "a schema history of Debezium",
        };
        let needs = unmet.join(" and ");
        (!unmet.is_empty()).then(|| format!("it is named like {what}, which needs {needs} to keep its state"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_usual_names_have_an_owner() {
        let owned = [
            ("_schemas", StateOwner::SchemaRegistry),
            ("connect-cluster-offsets", StateOwner::Connect),
            ("my_connect_statuses", StateOwner::Connect),
            ("mm2-configs.source.internal", StateOwner::Connect),
            ("schemahistory.inventory", StateOwner::Debezium),
        ];
        for (name, owner) in owned {
            assert_eq!(StateOwner::of_topic(name), Some(owner), "{name}");
        }
        for name in [
            "connected-car-status",
            "connect-status-changes",
            "mm2-offset-syncs.b.internal",
            "schemas",
            "",
        ] {
            assert_eq!(StateOwner::of_topic(name), None, "{name}");
        }
    }

    #[test]
    fn a_new_topic_has_to_set_what_differs_from_the_defaults() {
        let none = Overrides::new();
        assert_eq!(
            StateOwner::Connect.unmet_by_new(&none),
            ["cleanup.policy=compact"]
        );
        assert_eq!(StateOwner::Debezium.unmet_by_new(&none), ["retention.ms=-1"]);
        let longest = [("retention.ms".to_owned(), i64::MAX.to_string())].into();
        assert_eq!(StateOwner::Debezium.unmet_by_new(&longest), [""; 0]);
        assert_eq!(StateOwner::Connect.unmet([(POLICY, "compact,delete")]).len(), 1);
    }
}
