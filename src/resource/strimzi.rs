//! Strimzi's `KafkaTopic`, read as a Topic: its fields are a part of ours, under the same names.
//!
//! Strimzi's topic operator removes every setting of a topic that its manifest does not name; who checks one
//! has to know that.
pub mod hold;
pub mod kafka_topic;
pub mod lifetime_annotations;
pub mod spec;

use kube::api::ObjectMeta;

use super::manifest::Manifests;
use super::target::Target;
use crate::manifest::contents::{self, ReadOptions, TopicKind};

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
    let options = ReadOptions {
        namespace,
        target: Target::Kafka,
    };
    Manifests::from_entries(&contents::read(text, options), TopicKind::KafkaTopic)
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
