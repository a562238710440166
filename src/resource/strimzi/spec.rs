//! `spec.strimzi` of a KafkaCluster: the Kafka of Strimzi whose KafkaTopics are guarded.

use kube::ResourceExt as _;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::kafka_cluster::KafkaCluster;
use crate::schema;

/// Guards the KafkaTopics of a Kafka of Strimzi, and finds its address and certificates.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct StrimziSpec {
    /// Name of the Kafka resource; its KafkaTopics have it in the label strimzi.io/cluster.
    #[schemars(
        length(min = 1, max = 63),
        regex(pattern = "^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$")
    )]
    pub kafka: String,
    /// Namespace of the Kafka and its Secrets. The default is that of the KafkaCluster.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 63), regex(pattern = "^[a-z0-9]([-a-z0-9]*[a-z0-9])?$"))]
    pub namespace: Option<String>,
    /// Namespace of the KafkaTopics. The default is the one that the Topic Operator of the Kafka watches; set it
    /// for a Topic Operator that is deployed by itself.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 63), regex(pattern = "^[a-z0-9]([-a-z0-9]*[a-z0-9])?$"))]
    pub topic_namespace: Option<String>,
    /// The listener of the Kafka to connect to. It may be left out where there is only one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 63))]
    pub listener: Option<String>,
    /// The KafkaUser whose Secret has the credentials, for a listener with tls or scram-sha-512 authentication.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(
        length(min = 1, max = 253),
        regex(pattern = "^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$")
    )]
    pub user: Option<String>,
    /// What becomes of a change that the guard blocks. Hold (the default) admits it and pauses the KafkaTopic
    /// until no reader is at risk; Deny refuses it; both refuse a deletion. Warn only warns.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(schema_with = "schema::choice::<StrimziEffect>")]
    pub effect: Option<StrimziEffect>,
}

/// What becomes of a change of a KafkaTopic that the guard blocks.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
pub enum StrimziEffect {
    /// The change goes through with a warning.
    Warn,
    /// The change is admitted, and paused until no reader is at risk.
    #[default]
    Hold,
    /// The change is refused.
    Deny,
}

/// The KafkaTopics that one Topic Operator watches.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct KafkaTopicScope {
    pub namespace: String,
    /// The value of their label `strimzi.io/cluster`.
    pub kafka: String,
}

impl KafkaCluster {
    /// The namespace of the Kafka that `spec.strimzi` names.
    pub fn strimzi_namespace(&self) -> Option<String> {
        let named = self.spec.strimzi.as_ref()?.namespace.clone();
        named.or_else(|| self.namespace())
    }

    /// The KafkaTopics that `spec.strimzi` names.
    pub fn kafka_topic_scope(&self) -> Option<KafkaTopicScope> {
        let strimzi = self.spec.strimzi.as_ref()?;
        Some(KafkaTopicScope {
            namespace: strimzi
                .topic_namespace
                .clone()
                .or_else(|| self.status.as_ref()?.kafka_topic_namespace.clone())
                .or_else(|| self.strimzi_namespace())?,
            kafka: strimzi.kafka.clone(),
        })
    }

    /// `spec.strimzi.effect`, or its default.
    pub fn strimzi_effect(&self) -> StrimziEffect {
        let declared = self.spec.strimzi.as_ref().and_then(|strimzi| strimzi.effect);
        declared.unwrap_or_default()
    }
}
