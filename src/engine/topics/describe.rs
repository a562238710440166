//! What `DescribeConfigs` returns for a topic and for this broker: value, source and synonyms as a real
//! broker gives them.
use tidemark_broker::broker::{ConfigEntry, ConfigSynonym};
use tidemark_core::keys::{ConfigType, TOPIC_KEYS, TopicKey};
use tidemark_protocol::admin::ConfigSource;

use crate::config::EngineConfig;
use crate::config::listener_config::ListenerConfig;
use crate::topics::record::Layers;

/// Every key of a topic. Keys without a default are shown only where they are set.
pub fn topic(layers: &Layers) -> Vec<ConfigEntry> {
    TOPIC_KEYS
        .iter()
        .filter_map(|key| {
            let (own, inherited) = (layers.config.get(key.name), layers.engine_defaults.get(key.name));
            let value = own.or(inherited).map(String::as_str).or(key.default)?;
            let mut synonyms = broker_synonyms(key, inherited);
            if own.is_some() {
                synonyms.insert(0, synonym(key.name, value, ConfigSource::DynamicTopic));
            }
            let source = synonyms
                .first()
                .map_or(ConfigSource::Default, |first| first.source);
            Some(ConfigEntry {
                name: key.name.to_owned(),
                value: Some(value.to_owned()),
                source,
                read_only: false,
                kind: key.kind,
                synonyms,
                documentation: key.doc.to_owned(),
            })
        })
        .collect()
}

/// Settings of this broker, a row each: name, type, value, documentation.
macro_rules! settings {
    ($($name:literal: $kind:ident = $value:expr, $doc:literal;)+) => {
        [$(entry($name, $value.to_string(), ConfigSource::StaticBroker, ConfigType::$kind, $doc)),+]
    };
}

/// The settings of this broker that a client can make use of. They are given at start and cannot be changed
/// over the wire.
pub fn broker(config: &EngineConfig, listeners: &[ListenerConfig]) -> Vec<ConfigEntry> {
    let of_topics = TOPIC_KEYS.iter().filter_map(|key| {
        let name = key.broker_names.first()?.name;
        let (value, source) = match config.defaults.get(key.name) {
            Some(given) => (given.as_str(), ConfigSource::StaticBroker),
            None => (key.default?, ConfigSource::Default),
        };
        Some(entry(name, value.to_owned(), source, key.kind, key.doc))
    });
    let each =
        |shown: fn(&ListenerConfig) -> String| listeners.iter().map(shown).collect::<Vec<_>>().join(",");
    let own = settings! {
        "listeners": List = each(|one| format!("{}://{}", one.name, one.address)),
            "Where this broker listens for clients.";
        "listener.security.protocol.map": String = each(|one| format!("{}:{}", one.name, one.protocol.name())),
            "The security protocol of each listener.";
        "advertised.listeners": List = each(|one| format!("{}://{}", one.name, one.advertised())),
            "Address that clients connect to.";
        "node.id": Int = config.node_id, "The id of this broker.";
        "broker.id": Int = config.node_id, "The id of this broker, under its old name.";
        "num.partitions": Int = config.default_partitions,
            "Partitions of a topic that a client creates without a number, or by asking for it.";
        "default.replication.factor": Int = 1, "Replicas of a new topic: this broker keeps the only copy.";
        "auto.create.topics.enable": Boolean = config.auto_create_topics,
            "Whether a topic is created when a client asks for one that is not there.";
        "log.retention.check.interval.ms": Long = config.check_interval.as_millis(),
            "Time between two retention passes.";
        "offsets.retention.minutes": Int = config.offsets_retention.as_secs() / 60,
            "How long committed offsets are kept after their group became empty.";
        "producer.id.expiration.ms": Int = config.producer_id_expiration.as_millis(),
            "How long an idle idempotent producer is remembered.";
        "transaction.max.timeout.ms": Int = config.max_transaction_timeout.as_millis().min(i32::MAX as u128),
            "The longest timeout that a transactional producer may ask for.";
        "delete.topic.enable": Boolean = true, "Whether clients may delete topics.";
    };
    let mut entries: Vec<ConfigEntry> = of_topics.chain(own).collect();
    entries.sort_by(|one, other| one.name.cmp(&other.name));
    entries
}

fn entry(name: &str, value: String, source: ConfigSource, kind: ConfigType, doc: &str) -> ConfigEntry {
    let synonyms = vec![synonym(name, &value, source)];
    ConfigEntry {
        name: name.to_owned(),
        value: Some(value),
        source,
        read_only: true,
        kind,
        synonyms,
        documentation: doc.to_owned(),
    }
}

/// The values below the topic's own. Kafka names the default under the broker setting, and has none under
/// that name where several settings compete (`log.retention.ms`, `.minutes`, `.hours`).
fn broker_synonyms(key: &TopicKey, engine_default: Option<&String>) -> Vec<ConfigSynonym> {
    let Some(name) = key.broker_names.first().map(|broker| broker.name) else {
        return Vec::new();
    };
    let mut synonyms = Vec::new();
    if let Some(value) = engine_default {
        synonyms.push(synonym(name, value, ConfigSource::StaticBroker));
        // The last of several competing settings has a default of its own, in its own unit.
        let competing = key.broker_names.get(1..).and_then(<[_]>::last);
        let default = key.default.and_then(|value| value.parse::<i64>().ok());
        if let (Some(last), Some(default)) = (competing, default)
            && let Some(value) = default.checked_div(last.factor)
        {
            synonyms.push(synonym(last.name, &value.to_string(), ConfigSource::Default));
        }
    }
    if let (Some(value), 1) = (key.default, key.broker_names.len()) {
        if key.name == "min.insync.replicas" && engine_default.is_none() {
            // A KRaft controller writes this one down for the whole cluster when it starts.
            synonyms.push(synonym(name, value, ConfigSource::DynamicDefaultBroker));
        }
        synonyms.push(synonym(name, value, ConfigSource::Default));
    }
    synonyms
}

fn synonym(name: &str, value: &str, source: ConfigSource) -> ConfigSynonym {
    ConfigSynonym {
        name: name.to_owned(),
        value: Some(value.to_owned()),
        source,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn entry_named<'a>(entries: &'a [ConfigEntry], name: &str) -> &'a ConfigEntry {
        entries.iter().find(|entry| entry.name == name).unwrap()
    }

    fn sources(entry: &ConfigEntry) -> Vec<(&str, &str, ConfigSource)> {
        entry
            .synonyms
            .iter()
            .map(|synonym| {
                (
                    synonym.name.as_str(),
                    synonym.value.as_deref().unwrap(),
                    synonym.source,
                )
            })
            .collect()
    }

    #[test]
    fn sources_and_synonyms_are_those_of_a_broker() {
        let mut layers = Layers::default();
        let entries = topic(&layers);
        let retention = entry_named(&entries, "retention.ms");
        assert_eq!(retention.source, ConfigSource::Default);
        assert_eq!(sources(retention), []);
        let segment = entry_named(&entries, "segment.bytes");
        assert_eq!(segment.source, ConfigSource::Default);
        assert_eq!(
            sources(segment),
            [("log.segment.bytes", "1073741824", ConfigSource::Default)]
        );
        let replicas = entry_named(&entries, "min.insync.replicas");
        assert_eq!(replicas.source, ConfigSource::DynamicDefaultBroker);
        assert!(!entries.iter().any(|entry| entry.name == "internal.segment.bytes"));

        layers
            .engine_defaults
            .insert("retention.ms".to_owned(), "5".to_owned());
        layers
            .config
            .insert("segment.bytes".to_owned(), "2097152".to_owned());
        let entries = topic(&layers);
        let retention = entry_named(&entries, "retention.ms");
        assert_eq!(retention.value.as_deref(), Some("5"));
        assert_eq!(retention.source, ConfigSource::StaticBroker);
        assert_eq!(
            sources(retention),
            [
                ("log.retention.ms", "5", ConfigSource::StaticBroker),
                ("log.retention.hours", "168", ConfigSource::Default),
            ]
        );
        let segment = entry_named(&entries, "segment.bytes");
        assert_eq!(segment.source, ConfigSource::DynamicTopic);
        assert_eq!(
            sources(segment),
            [
                ("segment.bytes", "2097152", ConfigSource::DynamicTopic),
                ("log.segment.bytes", "1073741824", ConfigSource::Default),
            ]
        );
    }

    #[test]
    fn a_broker_shows_its_defaults_once_each() {
        let mut config = EngineConfig::new("data");
        config.defaults.insert("retention.ms".to_owned(), "5".to_owned());
        let listener =
            ListenerConfig::parse("PLAINTEXT=PLAINTEXT://127.0.0.1:9092,advertise=[fd00::1]:19092");
        let entries = broker(&config, &[listener.unwrap()]);
        let value = |name| entry_named(&entries, name).value.as_deref().unwrap();
        assert_eq!(value("listeners"), "PLAINTEXT://127.0.0.1:9092");
        assert_eq!(value("advertised.listeners"), "PLAINTEXT://[fd00::1]:19092");
        assert!(entries.iter().all(|entry| !entry.documentation.is_empty()));
        assert_eq!(
            entry_named(&entries, "log.retention.ms").source,
            ConfigSource::StaticBroker
        );
        assert_eq!(
            entry_named(&entries, "log.segment.bytes").source,
            ConfigSource::Default
        );
        assert!(entries.windows(2).all(|pair| pair[0].name < pair[1].name));
    }
}
