//! The `KafkaCluster` resource: an Apache Kafka cluster that has topics of Topics.
use std::collections::BTreeMap;

use kube::{CustomResource, KubeSchema};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::schema;
use super::status::Condition;
use super::value::ConfigValue;

/// An Apache Kafka cluster, and how to connect to it.
#[derive(CustomResource, KubeSchema, Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[kube(
    group = "tidemark.dev",
    version = "v1alpha1",
    kind = "KafkaCluster",
    plural = "kafkaclusters",
    singular = "kafkacluster",
    namespaced,
    doc = "KafkaCluster is an Apache Kafka cluster, version 3.9 to 4.4. Topics that name it in spec.clusterRef declare topics of it.",
    status = "KafkaClusterStatus",
    shortname = "kcl",
    category = "tidemark",
    derive = "PartialEq",
    derive = "Default",
    printcolumn(name = "Mode", type_ = "string", json_path = ".spec.mode", description = "Whether changes are applied"),
    printcolumn(name = "Brokers", type_ = "integer", json_path = ".status.brokers", description = "Brokers that are up"),
    printcolumn(name = "Ready", type_ = "string", json_path = ".status.conditions[?(@.type==\"Ready\")].status", description = "Whether the cluster answers"),
    printcolumn(name = "Reason", type_ = "string", json_path = ".status.conditions[?(@.type==\"Ready\")].reason", description = "Why, or why not"),
    printcolumn(name = "Age", type_ = "date", json_path = ".metadata.creationTimestamp"),
    printcolumn(name = "Message", type_ = "string", json_path = ".status.conditions[?(@.type==\"Ready\")].message", priority = 1),
    validation = Rule::new("!has(self.spec.sasl) || (self.spec.sasl.mechanism == 'OAUTHBEARER' ? has(self.spec.sasl.tokenFile) : has(self.spec.sasl.username) && has(self.spec.sasl.passwordSecretRef))")
        .message("spec.sasl needs tokenFile with OAUTHBEARER, username and passwordSecretRef with the other mechanisms")
)]
#[serde(rename_all = "camelCase")]
pub struct KafkaClusterSpec {
    /// Brokers to begin with, as HOST:PORT. They name the others.
    #[schemars(schema_with = "schema::bootstrap_servers")]
    pub bootstrap_servers: Vec<String>,

    /// Observe (the default) changes nothing on the cluster: the status of each Topic shows what would be
    /// applied, and which reader would lose records. Manage applies what Topics declare.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(schema_with = "schema::choice::<ClusterMode>")]
    pub mode: Option<ClusterMode>,

    /// TLS. Absent, connections are plaintext; an empty object trusts the certificate authorities of the
    /// system.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub tls: Option<ClusterTls>,

    /// The user that the operator connects as. Absent, the listener must accept anybody, or take the TLS
    /// certificate.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub sasl: Option<ClusterSasl>,

    /// How often positions and settings are read; in milliseconds or with a unit. The default is 10s.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(schema_with = "schema::poll")]
    pub poll: Option<ConfigValue>,

    /// Namespaces whose Topics may name this cluster: Same (the default) is its own, All is every one, or a
    /// list of names.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(schema_with = "schema::topics_from")]
    pub topics_from: Option<Value>,
}

/// Whether changes are applied to a cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
pub enum ClusterMode {
    /// Nothing is changed.
    #[default]
    Observe,
    /// Topics are applied.
    Manage,
}

/// TLS to the brokers.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ClusterTls {
    /// The certificate authorities that sign the brokers' certificates, as PEM. The key is ca.crt unless it
    /// is set.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ca_secret_ref: Option<SecretKeyRef>,
    /// The certificate that the operator shows (mutual TLS): a Secret with tls.crt and tls.key, or user.crt
    /// and user.key.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub client_secret_ref: Option<SecretNameRef>,
}

/// Credentials of a user.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ClusterSasl {
    /// How the user is authenticated. PLAIN sends the password in clear text, and needs TLS; SCRAM-SHA-256
    /// and SCRAM-SHA-512 prove it without sending it; OAUTHBEARER sends the token of tokenFile.
    pub mechanism: SaslMechanism,
    /// The user's name.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 1024))]
    pub username: Option<String>,
    /// The user's password. The key is password unless it is set.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub password_secret_ref: Option<SecretKeyRef>,
    /// A file of the operator's container with the token for OAUTHBEARER, in /var/run/secrets/tidemark. It is
    /// read again each time.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(schema_with = "schema::token_file")]
    pub token_file: Option<String>,
}

/// A SASL mechanism, by its name in Kafka.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum SaslMechanism {
    /// The password as it is.
    #[serde(rename = "PLAIN")]
    Plain,
    /// SCRAM with SHA-256.
    #[serde(rename = "SCRAM-SHA-256")]
    ScramSha256,
    /// SCRAM with SHA-512.
    #[serde(rename = "SCRAM-SHA-512")]
    ScramSha512,
    /// A token.
    #[serde(rename = "OAUTHBEARER")]
    OauthBearer,
}

/// One key of a Secret in the namespace of the cluster.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct SecretKeyRef {
    /// Name of the Secret.
    #[schemars(length(min = 1, max = 253))]
    pub name: String,
    /// The key in it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 253))]
    pub key: Option<String>,
}

/// A Secret in the namespace of the cluster.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct SecretNameRef {
    /// Name of the Secret.
    #[schemars(length(min = 1, max = 253))]
    pub name: String,
}

/// What the operator knows of a cluster.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
#[schemars(extend("default" = {"observedGeneration": -1}))]
pub struct KafkaClusterStatus {
    /// Generation of the resource that this status is about; -1 before the first.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub observed_generation: Option<i64>,
    /// Id of the cluster that answered first. If another one answers at these addresses, nothing is applied.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cluster_id: Option<String>,
    /// Number of brokers that are up.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub brokers: Option<i32>,
    /// How often brokers delete old segments: the longest log.retention.check.interval.ms of them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub check_interval: Option<String>,
    /// Permissions that the user of the operator lacks, each with what it is for.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 10))]
    pub missing_rights: Vec<String>,
    /// By topic, namespace/name of the Topic that owns it or owned it last. Another Topic needs spec.adopt to
    /// take it over.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    #[schemars(extend("x-kubernetes-map-type" = "atomic"))]
    pub topic_owners: BTreeMap<String, String>,
    /// Conditions: Ready, and, only while True, Reconciling and Stalled.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(schema_with = "schema::conditions")]
    pub conditions: Option<Vec<Condition>>,
}

impl KafkaCluster {
    /// Whether Topics of `namespace` may name this cluster. What is not understood allows only its own
    /// namespace.
    pub fn admits(&self, namespace: &str) -> bool {
        let own = self.metadata.namespace.as_deref() == Some(namespace);
        match &self.spec.topics_from {
            Some(Value::String(scope)) => own || scope == "All",
            Some(Value::Array(names)) => names.iter().any(|name| name == namespace),
            _ => own,
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn topics_come_from_the_namespaces_that_are_named() {
        let admits = |topics_from: Option<Value>| {
            let mut cluster = KafkaCluster::new(
                "prod",
                KafkaClusterSpec {
                    topics_from,
                    ..KafkaClusterSpec::default()
                },
            );
            cluster.metadata.namespace = Some("kafka".to_owned());
            (cluster.admits("kafka"), cluster.admits("shop"))
        };
        assert_eq!(admits(None), (true, false));
        assert_eq!(admits(Some(json!("Same"))), (true, false));
        assert_eq!(admits(Some(json!("All"))), (true, true));
        assert_eq!(admits(Some(json!(["shop", "web"]))), (false, true));
        assert_eq!(admits(Some(json!(7))), (true, false));
    }
}
