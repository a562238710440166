//! The `KafkaCluster` resource: an Apache Kafka cluster that has topics of Topics.
use std::collections::BTreeMap;

use kube::{CustomResource, KubeSchema};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use tidemark_core::remembered::Remembered;

use super::overdue_deletion::OverdueDeletion;
use super::reader_rules::{TopicDefaults, TopicRule};
use super::schema;
use super::status::Condition;
use super::topic::Readers;
use super::value::ConfigValue;
use crate::strimzi::spec::StrimziSpec;

/// The finalizer of a KafkaCluster that guards KafkaTopics.
pub const GUARD_FINALIZER: &str = "tidemark.dev/guard";

/// An Apache Kafka cluster, and how to connect to it.
#[derive(CustomResource, KubeSchema, Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[kube(
    group = "tidemark.dev",
    version = "v1alpha1",
    kind = "KafkaCluster",
    plural = "kafkaclusters",
    singular = "kafkacluster",
    namespaced,
    doc = "KafkaCluster is an Apache Kafka cluster, version 2.8 to 4.4. Topics that name it in spec.clusterRef declare topics of it.",
    status = "KafkaClusterStatus",
    shortname = "kcl",
    category = "tidemark",
    derive = "PartialEq",
    derive = "Default",
    printcolumn(name = "Mode", type_ = "string", json_path = ".spec.mode", description = "Whether changes are applied"),
    printcolumn(name = "Brokers", type_ = "integer", json_path = ".status.brokers", description = "Brokers that are up"),
    printcolumn(name = "Ready", type_ = "string", json_path = ".status.conditions[?(@.type==\"Ready\")].status", description = "Whether the cluster answers"),
    printcolumn(name = "Reason", type_ = "string", json_path = ".status.conditions[?(@.type==\"Ready\")].reason", description = "Why, or why not"),
    printcolumn(name = "Deletions", type_ = "integer", json_path = ".status.pendingDeletionCount", description = "Topics that are deleted after a deletionDelay, and are still there"),
    printcolumn(name = "Age", type_ = "date", json_path = ".metadata.creationTimestamp"),
    printcolumn(name = "Message", type_ = "string", json_path = ".status.conditions[?(@.type==\"Ready\")].message", priority = 1),
    validation = Rule::new("!has(self.spec.sasl) || self.spec.sasl.mechanism == 'AWS_MSK_IAM' || (self.spec.sasl.mechanism == 'OAUTHBEARER' ? has(self.spec.sasl.tokenFile) != has(self.spec.sasl.oauth) : has(self.spec.sasl.username) && has(self.spec.sasl.passwordSecretRef))")
        .message("spec.sasl needs tokenFile with OAUTHBEARER, or else oauth, and username and passwordSecretRef with PLAIN and SCRAM"),
    validation = Rule::new("!has(self.spec.sasl) || !has(self.spec.sasl.aws) || has(self.spec.sasl.aws.roleArn) || !(has(self.spec.sasl.aws.roleExternalId) || has(self.spec.sasl.aws.roleSessionName))")
        .message("spec.sasl.aws.roleExternalId and roleSessionName have no effect without roleArn; set it, or remove them"),
    validation = Rule::new("has(self.spec.bootstrapServers) || has(self.spec.strimzi)")
        .message("spec needs bootstrapServers, or strimzi to find them"),
    validation = Rule::new("has(self.spec.bootstrapServers) || !(has(self.spec.tls) || has(self.spec.sasl))")
        .message("spec.tls and spec.sasl need spec.bootstrapServers; without them spec.strimzi.listener and spec.strimzi.user give the login"),
    validation = Rule::new("!has(self.spec.bootstrapServers) || !has(self.spec.strimzi) || !(has(self.spec.strimzi.listener) || has(self.spec.strimzi.user))")
        .message("spec.strimzi.listener and spec.strimzi.user have no effect beside spec.bootstrapServers; remove one or the other")
)]
#[serde(rename_all = "camelCase")]
pub struct KafkaClusterSpec {
    /// Bootstrap servers, as HOST:PORT. If absent, they are found through spec.strimzi.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(schema_with = "schema::bootstrap_servers")]
    pub bootstrap_servers: Vec<String>,

    /// Observe (the default) changes none of your topics: the status of each Topic shows what would be
    /// applied, and which reader would lose records. Manage applies what Topics declare.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(schema_with = "schema::choice::<ClusterMode>")]
    pub mode: Option<ClusterMode>,

    /// TLS. Absent, connections are plaintext; an empty object trusts the certificate authorities of the
    /// system.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub tls: Option<ClusterTls>,

    /// The user that the operator connects as. If absent, the listener must accept anonymous clients or the
    /// TLS client certificate.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub sasl: Option<ClusterSasl>,

    /// How often positions and settings are read; in milliseconds or with a unit. The default is 10s.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(schema_with = "schema::poll")]
    pub poll: Option<ConfigValue>,

    /// Namespaces whose Topics may name this cluster: Same (the default) for the KafkaCluster's namespace,
    /// All, or a list of namespaces.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(schema_with = "schema::topics_from")]
    pub topics_from: Option<Value>,

    /// By namespace, the topics that its Topics may declare: names in which * stands for any characters. Once it
    /// is set, a namespace that is not listed may declare none, except that of the KafkaCluster.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(schema_with = "schema::topic_names")]
    pub topic_names: Option<BTreeMap<String, Vec<String>>>,
    /// Makes spec.readers binding in other namespaces: their Topics and KafkaTopics may add required and declared
    /// readers, and may not ignore a reader, accept a loss or lower the safety margin.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub bind_readers: Option<bool>,
    /// Defaults for spec.readers of the Topics of this cluster. Lists are joined with those of a Topic; a
    /// single value that a Topic sets replaces the one here.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub readers: Option<Readers>,
    /// Defaults by topic name pattern, as in the --readers file. An entry's readers take precedence over
    /// spec.readers. An entry's minAge binds every namespace: a Topic or KafkaTopic can only set a longer
    /// one.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 100))]
    pub rules: Vec<TopicRule>,

    /// Manage a cluster whose brokers are not Apache Kafka, or hide __consumer_offsets or log sizes. The
    /// guard then assumes Apache Kafka's retention rules. Without it such a cluster is only observed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub assume_apache_kafka: Option<bool>,

    /// Guard the KafkaTopics of a Strimzi Kafka resource. This needs the admission webhook for KafkaTopics,
    /// in both Observe and Manage mode.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub strimzi: Option<StrimziSpec>,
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
    /// The certificate authorities that sign the brokers' certificates, as PEM, PKCS12 or JKS. The Secret key
    /// defaults to "ca.crt".
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ca_secret_ref: Option<SecretKeyRef>,
    /// The certificate that the operator presents (mutual TLS): a Secret with tls.crt and tls.key, or
    /// user.crt and user.key.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub client_secret_ref: Option<SecretNameRef>,
    /// The password of a PKCS12 or JKS store in caSecretRef. The Secret key defaults to "password".
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ca_password_secret_ref: Option<SecretKeyRef>,
    /// Instead of clientSecretRef: the operator's certificate and key in one PKCS12, JKS or PEM store. The
    /// Secret key defaults to "keystore.p12".
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub keystore_secret_ref: Option<SecretKeyRef>,
    /// The password of the store in keystoreSecretRef. The Secret key defaults to "password".
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub keystore_password_secret_ref: Option<SecretKeyRef>,
    /// The password of an encrypted private key, if it is not that of the store. The Secret key defaults to
    /// "password".
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub key_password_secret_ref: Option<SecretKeyRef>,
}

/// Credentials of a user.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ClusterSasl {
    /// How the user is authenticated. PLAIN sends the password in clear text, and needs TLS; SCRAM-SHA-256
    /// and SCRAM-SHA-512 prove it without sending it; OAUTHBEARER sends the token of tokenFile or of oauth;
    /// AWS_MSK_IAM signs a token with AWS credentials.
    pub mechanism: SaslMechanism,
    /// The user's name.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 1024))]
    pub username: Option<String>,
    /// The user's password. The Secret key defaults to "password".
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub password_secret_ref: Option<SecretKeyRef>,
    /// A file of the operator's container with the token for OAUTHBEARER, in /var/run/secrets/tidemark. It is
    /// read again each time. Only for a KafkaCluster in the operator's own namespace or in a trusted one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(schema_with = "schema::token_file")]
    pub token_file: Option<String>,
    /// Instead of tokenFile: tokens come from an OAuth 2 server, for a client id and secret.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub oauth: Option<ClusterOauth>,
    /// SASL extensions that are sent with an OAUTHBEARER token, such as logicalCluster and identityPoolId.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    #[schemars(extend("maxProperties" = 16))]
    pub extensions: BTreeMap<String, String>,
    /// Region and credentials for AWS_MSK_IAM.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub aws: Option<ClusterAws>,
    /// Whether username and password are the id and HMAC of a delegation token. Only with SCRAM.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub delegation_token: Option<bool>,
}

/// The client credentials grant of OAuth 2.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ClusterOauth {
    /// The https URL of the token endpoint.
    #[schemars(length(min = 1, max = 2048))]
    pub token_endpoint: String,
    /// The client's id.
    #[schemars(length(min = 1, max = 1024))]
    pub client_id: String,
    /// The client's secret. The Secret key defaults to "clientSecret".
    pub client_secret_ref: SecretKeyRef,
    /// The scope to request.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 1024))]
    pub scope: Option<String>,
    /// The audience to request.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 1024))]
    pub audience: Option<String>,
    /// The CAs of the endpoint, as PEM; absent, those of the system. The Secret key defaults to "ca.crt".
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ca_secret_ref: Option<SecretKeyRef>,
}

/// IAM access control of Amazon MSK.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ClusterAws {
    /// The cluster's region. The default is the one in the brokers' names.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 64))]
    pub region: Option<String>,
    /// A Secret with AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY and optionally AWS_SESSION_TOKEN. Absent, the
    /// operator uses its own AWS identity, but only towards brokers of MSK, with the CAs of the system,
    /// and only for a KafkaCluster in its own namespace or in a trusted one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub credentials_secret_ref: Option<SecretNameRef>,
    /// A role to assume with those credentials.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 2048))]
    pub role_arn: Option<String>,
    /// The external id that the role's trust policy requires.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 2, max = 1224))]
    pub role_external_id: Option<String>,
    /// The name of the session in the role. The default is tidemark.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 2, max = 64))]
    pub role_session_name: Option<String>,
    /// The region of STS, where the role is assumed. The default is the cluster's.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 64))]
    pub sts_region: Option<String>,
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
    /// A token that is signed with AWS credentials.
    #[serde(rename = "AWS_MSK_IAM")]
    AwsMskIam,
}

/// One key of a Secret in the namespace of the cluster.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct SecretKeyRef {
    /// Name of the Secret.
    #[schemars(length(min = 1, max = 253))]
    pub name: String,
    /// The key in the Secret.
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
    /// Generation of the resource that this status is about; -1 until first reconciled.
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
    /// Namespace that the Topic Operator of the Kafka in spec.strimzi watches.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub kafka_topic_namespace: Option<String>,
    /// Permissions that the user of the operator lacks, each with what it is for.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 10))]
    pub missing_rights: Vec<String>,
    /// By topic, namespace/name of the Topic that owns it or owned it last. Another Topic needs spec.adopt to
    /// take it over.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    #[schemars(extend("x-kubernetes-map-type" = "atomic"))]
    pub topic_owners: BTreeMap<String, String>,
    /// The last minAge of each topic in ms, which an adoption is compared with.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    #[schemars(extend("x-kubernetes-map-type" = "atomic"))]
    pub topic_min_ages: BTreeMap<String, i64>,
    /// By topic, the positions of stopped and expired groups, which its next Topic or KafkaTopic takes over.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    #[schemars(with = "BTreeMap<String, Remembered>", extend("x-kubernetes-map-type" = "atomic"))]
    pub topic_readers: BTreeMap<String, Value>,
    /// By topic, the deletions of Topics with spec.deletionDelay that are still to come. If an entry is lost,
    /// its topic is kept.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    #[schemars(extend("x-kubernetes-map-type" = "atomic"))]
    pub pending_deletions: BTreeMap<String, PendingDeletion>,
    /// The number of pendingDeletions, if there are any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub pending_deletion_count: Option<i32>,
    /// The first 20 pending deletions whose delay is over, each with what blocks it.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 20))]
    pub overdue_deletions: Vec<OverdueDeletion>,
    /// Conditions: Ready, and, only while True, Reconciling and Stalled.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(schema_with = "schema::conditions")]
    pub conditions: Option<Vec<Condition>>,
}

/// A topic whose Topic is deleted, and which is deleted after a delay.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct PendingDeletion {
    /// namespace/name of the Topic.
    pub owner: String,
    /// The uid of the Topic.
    pub uid: String,
    /// When the delay ends. The topic is then deleted once its readers allow that.
    pub due_time: String,
    /// The settings of the guard that the Topic had.
    #[schemars(schema_with = "schema::any_object")]
    pub readers: Value,
    /// The id of the topic, and what the brokers may forget.
    #[schemars(schema_with = "schema::any_object")]
    pub remembered: Value,
}

impl KafkaCluster {
    /// The id of its brokers, according to the status.
    pub fn recorded_id(&self) -> Option<String> {
        self.status.as_ref()?.cluster_id.clone()
    }

    /// What `spec.rules` and `spec.readers` give a topic.
    pub fn defaults_for(&self, topic: &str) -> TopicDefaults {
        TopicDefaults::for_topic(&self.spec.rules, self.spec.readers.as_ref(), topic)
    }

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
