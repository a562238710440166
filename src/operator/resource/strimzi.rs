//! Strimzi's `KafkaTopic`, read as a Topic: its fields are a part of ours, under the same names.
//!
//! Strimzi's topic operator removes every setting of a topic that its manifest does not name; who checks one
//! has to know that.
use kube::api::ObjectMeta;
use tidemark_core::contract::DeletionPolicy;

use super::document::{self, MapEntry, Node, Value};
use super::manifest::Manifests;
use super::topic::{API_VERSION, KIND};

/// The API group of a KafkaTopic.
pub const STRIMZI_GROUP: &str = "kafka.strimzi.io";
/// Its kind.
pub const STRIMZI_KIND: &str = "KafkaTopic";

/// Whether Strimzi applies the KafkaTopic with this metadata, and deletes the topic with it.
pub fn is_managed(metadata: &ObjectMeta) -> bool {
    let annotation = metadata
        .annotations
        .as_ref()
        .and_then(|all| all.get("strimzi.io/managed"));
    annotation.is_none_or(|managed| managed != "false")
}

/// Reads the KafkaTopics of a file and passes by all else; what is no YAML is reported by
/// [`manifest::read`](super::manifest::read).
pub fn read(text: &str, namespace: &str) -> Manifests {
    let mut manifests = Manifests::default();
    for topic in document::documents(text)
        .into_iter()
        .flatten()
        .filter_map(|node| as_topic(&node))
    {
        manifests.read(&topic, namespace);
    }
    for located in &mut manifests.topics {
        if is_managed(&located.topic.metadata) {
            located.topic.spec.deletion_policy = Some(DeletionPolicy::Delete);
        }
    }
    manifests
}

/// The same document as a Topic, with its lines; a list keeps its KafkaTopics only.
fn as_topic(node: &Node) -> Option<Node> {
    let kind = node.text("kind")?;
    let Value::Map(fields) = &node.value else {
        return None;
    };
    let is_list = kind.ends_with("List");
    let group = node.text("apiVersion")?.split('/').next();
    if !is_list && (kind != STRIMZI_KIND || group != Some(STRIMZI_GROUP)) {
        return None;
    }
    let fields = fields.iter().map(|field| {
        let value = match (field.name.as_str(), &field.node.value) {
            ("items", Value::List(items)) if is_list => {
                Value::List(items.iter().filter_map(as_topic).collect())
            }
            ("apiVersion", _) if !is_list => text(API_VERSION),
            ("kind", _) if !is_list => text(KIND),
            ("spec", Value::Map(spec)) => Value::Map(spec.iter().filter_map(spec_field).collect()),
            (_, value) => value.clone(),
        };
        with_value(field, value)
    });
    Some(Node {
        line: node.line,
        value: Value::Map(fields.collect()),
    })
}

fn spec_field(field: &MapEntry) -> Option<MapEntry> {
    match (field.name.as_str(), &field.node.value) {
        // No change of replicas deletes a record.
        ("replicas", _) => None,
        ("config", Value::Map(config)) => {
            let config = config
                .iter()
                .map(|setting| with_value(setting, joined(&setting.node.value)));
            Some(with_value(field, Value::Map(config.collect())))
        }
        _ => Some(field.clone()),
    }
}

/// Kafka's lists are text with commas; Strimzi takes lists as well.
fn joined(value: &Value) -> Value {
    let Value::List(items) = value else {
        return value.clone();
    };
    let items = items.iter().filter_map(|item| match &item.value {
        Value::Scalar { text, .. } => Some(text.as_str()),
        _ => None,
    });
    text(&items.collect::<Vec<_>>().join(","))
}

fn with_value(field: &MapEntry, value: Value) -> MapEntry {
    MapEntry {
        name: field.name.clone(),
        line: field.line,
        node: Node {
            line: field.node.line,
            value,
        },
    }
}

fn text(text: &str) -> Value {
    Value::Scalar {
        text: text.to_owned(),
        quoted: true,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const TOPICS: &str = "\
apiVersion: kafka.strimzi.io/v1beta2
kind: KafkaTopic
metadata:
  name: orders
  labels: {strimzi.io/cluster: prod}
spec:
  topicName: Orders.v1
  partitions: 12
  replicas: 3
  config:
    retention.ms: 604800000
    retention.bytes: '1073741824'
    cleanup.policy: [compact, delete]
---
apiVersion: v1
kind: ConfigMap
metadata: {name: other}
---
apiVersion: kafka.strimzi.io/v1
kind: KafkaTopicList
items:
- {apiVersion: kafka.strimzi.io/v1, kind: KafkaTopic, metadata: {name: clicks}, spec: {config: {retention.ms: soon}}}
";

    #[test]
    fn a_kafka_topic_is_a_topic_with_numbers_or_text() {
        let manifests = read(TOPICS, "default");
        let topic = &manifests.topics[0].topic;
        assert_eq!((manifests.topics.len(), topic.topic_name()), (1, "Orders.v1"));
        assert_eq!(topic.spec.partitions, Some(12));
        let config = topic.spec.config.as_ref().unwrap();
        let texts: Vec<String> = config
            .values()
            .map(super::super::value::ConfigValue::text)
            .collect();
        assert_eq!(texts, ["compact,delete", "1073741824", "604800000"]);
    }

    #[test]
    fn an_invalid_one_is_named_with_its_line() {
        let errors = read(TOPICS, "default").errors;
        assert_eq!(errors.len(), 1, "{errors:?}");
        assert_eq!(
            (errors[0].line, errors[0].field.as_str()),
            (22, "spec.config.retention.ms")
        );
    }
}
