//! The topics in which other programs keep their state, and the settings that those programs require of them.
//!
//! Only names tell them apart. The patterns of an owner are narrower than those by which a topic merely looks like state,
//! because they lead to advice. A name never lifts a block.
use crate::contract::Warning;
use crate::keys::{CLEANUP_POLICY, RETENTION_BYTES, RETENTION_MS, topic_key};
use crate::names::matches;
use crate::settings::Overrides;
use crate::units::DAY_MS;

/// The least `retention.ms` of which Debezium does not warn (`KafkaSchemaHistory.RETENTION_MS_MIN`).
const DEBEZIUM_MIN_MS: i64 = 5 * 365 * DAY_MS;

/// The names that people give to a schema history of Debezium.
const SCHEMA_HISTORIES: [&str; 5] = [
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
            Self::SchemaRegistry | Self::Connect => &[(CLEANUP_POLICY, "compact")],
            Self::Debezium => &[
                (CLEANUP_POLICY, "delete"),
                (RETENTION_MS, "-1"),
                (RETENTION_BYTES, "-1"),
            ],
        }
    }

    /// Whether it can do with this value; `None` for a key that it does not care about.
    fn accepts(self, key: &str, value: &str) -> Option<bool> {
        let (_, required) = self.required().iter().find(|(required, _)| *required == key)?;
        let is_long = key == RETENTION_MS && value.parse().is_ok_and(|ms: i64| ms >= DEBEZIUM_MIN_MS);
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
        let value = |key: &str| config.get(key).map(String::as_str).or(topic_key(key)?.default);
        self.unmet(
            self.required()
                .iter()
                .filter_map(|&(key, _)| Some((key, value(key)?))),
        )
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
    pub(crate) fn complaint(self, unmet: &[String]) -> Option<Warning> {
        let topic_of = match self {
            Self::SchemaRegistry => "the topic of a schema registry",
            Self::Connect => "a topic of Kafka Connect",
            Self::Debezium => "a schema history of Debezium",
        };
        (!unmet.is_empty()).then(|| Warning::UnmetRequirement {
            topic_of,
            needs: unmet.to_vec(),
        })
    }
}

/// The names that other programs give to topics which they read again from the start, and what each is.
const STATE_TOPICS: [(&[&str], &str); 5] = [
    (
        &[
            "*dlq*",
            "*.dlt",
            "*-dlt",
            "*_dlt",
            "*dead*letter*",
            "*parking*lot*",
            "*error",
            "*errors",
            "*failed",
        ],
        "it is named like a topic of dead letters",
    ),
    (&["*-changelog"], "it is named like a changelog of Kafka Streams"),
    (
        &["_schemas*", "kafkasql-*"],
        "it is named like the topic of a schema registry",
    ),
    (
        &[
            "*connect*config*",
            "*connect*offset*",
            "*connect*status*",
            "mm2-*",
        ],
        "it is named like a topic of Kafka Connect",
    ),
    (&SCHEMA_HISTORIES, "it is named like a schema history of Debezium"),
];

/// The ends of the client ids by which Kafka Streams reads a table from its start.
const TABLE_CLIENTS: [&str; 2] = ["-global-consumer", "-restore-consumer"];

/// Whether a reader or client of this name reads a table from its start.
pub fn restores_table(name: &str) -> bool {
    TABLE_CLIENTS.iter().any(|end| name.contains(end))
}

/// `for_ever` is the limit by age, if that is one which keeps records for ever.
pub(crate) fn looks_like_state(
    name: &str,
    is_compacted: bool,
    for_ever: Option<Option<i64>>,
) -> Option<&'static str> {
    let name = name.to_ascii_lowercase();
    let named = STATE_TOPICS
        .iter()
        .find(|(patterns, _)| patterns.iter().any(|pattern| matches(pattern, &name)));
    match named {
        _ if is_compacted => Some("it is compacted"),
        Some((_, what)) => Some(what),
        None => for_ever.map(|limit_ms| match limit_ms {
            None => "it has no limit by age",
            Some(_) => "it keeps records for a year or more",
        }),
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
        assert_eq!(
            StateOwner::Connect
                .unmet([(CLEANUP_POLICY, "compact,delete")])
                .len(),
            1
        );
    }
}
