//! How each provider of Terraform writes a topic.
use std::collections::BTreeMap;

use serde_json::Value;

/// The type of a resource that declares a topic, and its attributes.
#[derive(Debug)]
pub struct TopicResource {
    pub kind: &'static str,
    pub name: &'static str,
    pub partitions: &'static str,
    pub replicas: Option<&'static str>,
    pub settings: &'static str,
    format: SettingsFormat,
    pub removed_key: RemovedKey,
    /// What tells its clusters apart. Without any, the configuration of the provider does.
    pub cluster: &'static [ClusterLabel],
}

#[derive(Debug, Clone, Copy)]
enum SettingsFormat {
    Map,
    /// A list with one map, whose keys have `_` for `.`.
    Block,
    /// A map as JSON in a string.
    Json,
}

/// What an apply does with a setting that the resource lacks. Where that is not known, all count as reset.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RemovedKey {
    /// The setting is reset, even if the resource never had it.
    ResetWithAllOthers,
    Reset,
    Stays,
}

/// A label for `--selector`, and how it is found in the attributes.
pub type ClusterLabel = (&'static str, fn(&Value) -> Option<&str>);

static RESOURCES: [TopicResource; 6] = [
    TopicResource {
        kind: "kafka_topic",
        name: "name",
        partitions: "partitions",
        replicas: Some("replication_factor"),
        settings: "config",
        format: SettingsFormat::Map,
        removed_key: RemovedKey::ResetWithAllOthers,
        cluster: &[],
    },
    TopicResource {
        kind: "confluent_kafka_topic",
        name: "topic_name",
        partitions: "partitions_count",
        replicas: None,
        settings: "config",
        format: SettingsFormat::Map,
        removed_key: RemovedKey::Reset,
        cluster: &[("cluster", |topic| {
            let of_id = || Some(topic["id"].as_str()?.split_once('/')?.0);
            topic["kafka_cluster"][0]["id"].as_str().or_else(of_id)
        })],
    },
    TopicResource {
        kind: "aiven_kafka_topic",
        name: "topic_name",
        partitions: "partitions",
        replicas: Some("replication"),
        settings: "config",
        format: SettingsFormat::Block,
        removed_key: RemovedKey::Stays,
        cluster: &[
            ("project", |topic| topic["project"].as_str()),
            ("cluster", |topic| topic["service_name"].as_str()),
        ],
    },
    TopicResource {
        kind: "redpanda_topic",
        name: "name",
        partitions: "partition_count",
        replicas: Some("replication_factor"),
        settings: "configuration",
        format: SettingsFormat::Map,
        removed_key: RemovedKey::ResetWithAllOthers,
        cluster: &[("cluster", |topic| {
            let url = topic["cluster_api_url"].as_str()?;
            url.rsplit("://").next()?.split([':', '/']).next()
        })],
    },
    TopicResource {
        kind: "aws_msk_topic",
        name: "name",
        partitions: "partition_count",
        replicas: Some("replication_factor"),
        settings: "configs",
        format: SettingsFormat::Json,
        removed_key: RemovedKey::ResetWithAllOthers,
        // arn:aws:kafka:REGION:ACCOUNT:cluster/NAME/ID
        cluster: &[
            ("location", |topic| {
                topic["cluster_arn"].as_str()?.split(':').nth(3)
            }),
            ("project", |topic| {
                topic["cluster_arn"].as_str()?.split(':').nth(4)
            }),
            ("cluster", |topic| {
                topic["cluster_arn"].as_str()?.split('/').nth(1)
            }),
        ],
    },
    TopicResource {
        kind: "google_managed_kafka_topic",
        name: "topic_id",
        partitions: "partition_count",
        replicas: Some("replication_factor"),
        settings: "configs",
        format: SettingsFormat::Map,
        removed_key: RemovedKey::ResetWithAllOthers,
        cluster: &[
            ("project", |topic| topic["project"].as_str()),
            ("location", |topic| topic["location"].as_str()),
            ("cluster", |topic| topic["cluster"].as_str()?.rsplit('/').next()),
        ],
    },
];

impl TopicResource {
    pub(crate) fn for_kind(kind: &str) -> Option<&'static Self> {
        RESOURCES.iter().find(|resource| resource.kind == kind)
    }

    /// The settings among these attributes, by Kafka's names; `None` if they have another shape.
    pub(crate) fn read_settings(&self, attributes: &Value) -> Option<BTreeMap<String, String>> {
        let parsed: Value;
        let map = match (self.format, &attributes[self.settings]) {
            (SettingsFormat::Block, Value::Array(blocks)) if blocks.len() < 2 => {
                blocks.first().unwrap_or(&Value::Null)
            }
            (SettingsFormat::Json, Value::String(json)) if json.is_empty() => &Value::Null,
            (SettingsFormat::Json, Value::String(json)) => {
                parsed = serde_json::from_str(json).ok()?;
                &parsed
            }
            (_, map) => map,
        };
        if map.is_null() {
            return Some(BTreeMap::new());
        }
        let mut settings = BTreeMap::new();
        for (key, value) in map.as_object()? {
            let (key, unset) = match self.format {
                SettingsFormat::Block => (key.replace('_', "."), value.as_str() == Some("")),
                SettingsFormat::Map | SettingsFormat::Json => (key.clone(), false),
            };
            let text = match value {
                Value::Null => continue,
                Value::String(_) if unset => continue,
                Value::String(text) => text.clone(),
                Value::Bool(_) | Value::Number(_) => value.to_string(),
                Value::Array(_) | Value::Object(_) => return None,
            };
            settings.insert(key, text);
        }
        Some(settings)
    }
}
