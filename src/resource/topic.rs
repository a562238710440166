//! The `Topic` resource.
//!
//! The descriptions of the fields are what `kubectl explain` shows. The types keep a manifest as it was
//! written (an integer stays an integer, `7d` stays `7d`), because nothing here may ever rewrite a spec.
use std::collections::BTreeMap;

use kube::{CustomResource, KubeSchema};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use tidemark_core::access;
use tidemark_core::access::{AccessRule, UNENFORCED_ACCESS_ANNOTATION};
use tidemark_core::contract::merged;
pub use tidemark_core::contract::{DeletionPolicy, OnLoss, WhenNone};

use super::conditions::READY;
use super::key_rules;
use super::schema;
use super::status::Condition;
pub use super::status::TopicStatus;
use super::trim_rules;
pub use super::value::ConfigValue;

/// API group of the resource.
pub const GROUP: &str = "tidemark.dev";
/// Kind of the resource.
pub const KIND: &str = "Topic";
/// `GROUP/VERSION`.
pub const API_VERSION: &str = "tidemark.dev/v1alpha1";
/// Annotation that, set to `"true"`, keeps the operator's hands off a Topic.
pub const PAUSED_ANNOTATION: &str = "tidemark.dev/paused";
/// The finalizer that a Topic with `deletionPolicy: Delete` carries.
pub const FINALIZER: &str = "tidemark.dev/topic-data";

/// A Kafka topic, and how long and how much each of its partitions keeps.
#[derive(CustomResource, KubeSchema, Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[kube(
    group = "tidemark.dev",
    version = "v1alpha1",
    kind = "Topic",
    plural = "topics",
    singular = "topic",
    namespaced,
    doc = "Topic is a Kafka topic. A change that would delete records before their readers have read them is blocked, and `status` lists those readers. The guarantee and its exceptions: docs/explanation/guarantee.md.",
    status = "TopicStatus",
    shortname = "tpc",
    category = "tidemark",
    derive = "PartialEq",
    derive = "Default",
    selectable = ".spec.topicName",
    printcolumn(name = "Partitions", type_ = "integer", json_path = ".status.partitions", description = "Partitions that the topic has"),
    printcolumn(name = "Retention", type_ = "string", json_path = ".status.retention", description = "Age limit in force"),
    printcolumn(name = "Size", type_ = "string", json_path = ".status.retentionSize", description = "Size limit of each partition in force"),
    printcolumn(name = "Ready", type_ = "string", json_path = ".status.conditions[?(@.type==\"Ready\")].status", description = "Whether everything declared is in force"),
    printcolumn(name = "Reason", type_ = "string", json_path = ".status.conditions[?(@.type==\"Ready\")].reason", description = "Why, or why not"),
    printcolumn(name = "Slowest reader", type_ = "string", json_path = ".status.readers.slowest", description = "The reader whose next record is oldest"),
    printcolumn(name = "Cluster", type_ = "string", json_path = ".spec.clusterRef.name", description = "The KafkaCluster that has the topic; empty for the engine"),
    printcolumn(name = "Deleting", type_ = "date", json_path = ".metadata.deletionTimestamp", description = "For how long the deletion of this Topic has been waiting"),
    printcolumn(name = "Age", type_ = "date", json_path = ".metadata.creationTimestamp"),
    printcolumn(name = "Topic", type_ = "string", json_path = ".status.topicName", description = "Name that Kafka clients use", priority = 1),
    printcolumn(name = "Rolls after", type_ = "string", json_path = ".status.segment", description = "Age at which a segment is closed and the next begun, in force", priority = 1),
    printcolumn(name = "Access", type_ = "string", json_path = ".status.access", description = "Who may do what", priority = 1),
    printcolumn(name = "Trim after", type_ = "string", json_path = ".status.trim.olderThan", description = "Age from which records are deleted once every reader has read them", priority = 1),
    printcolumn(name = "Max age", type_ = "string", json_path = ".status.maxAge.declared", description = "The longest that a record may stay", priority = 1),
    printcolumn(name = "Message", type_ = "string", json_path = ".status.conditions[?(@.type==\"Ready\")].message", priority = 1),
    validation = Rule::new("(has(self.spec.topicName) ? self.spec.topicName : self.metadata.name) == (has(oldSelf.spec.topicName) ? oldSelf.spec.topicName : oldSelf.metadata.name)")
        .message("spec.topicName is immutable (absent, it is metadata.name): a topic is not renamed, create another one"),
    validation = Rule::new("has(self.spec.clusterRef) == has(oldSelf.spec.clusterRef) && (!has(self.spec.clusterRef) || self.spec.clusterRef == oldSelf.spec.clusterRef)")
        .message("spec.clusterRef is immutable: a topic is not moved, create another one"),
    validation = Rule::new("has(self.spec.topicName) || self.metadata.name.size() <= 249")
        .message("metadata.name is the topic's name and longer than the 249 characters that Kafka allows: set spec.topicName")
)]
#[serde(rename_all = "camelCase")]
#[x_kube(
    validation = Rule::new("!has(self.partitions) || !has(self.partitionConfig) || self.partitionConfig.all(p, p.partition < self.partitions)")
        .message("spec.partitionConfig names a partition that is not below spec.partitions; partitions are counted from 0"),
    validation = Rule::new("!has(self.partitionConfig) || !has(self.clusterRef)")
        .message("spec.partitionConfig is not possible on a Kafka cluster: its topics have one setting for all partitions"),
    validation = Rule::new("!has(self.access) || !has(self.clusterRef)")
        .message("spec.access is not possible on a Kafka cluster: its own ACLs say who may do what"),
    validation = Rule::new("!has(self.replicas) || has(self.clusterRef)")
        .message("spec.replicas is for topics of a Kafka cluster (spec.clusterRef): the engine keeps one copy"),
    validation = key_rules::of_engine(),
    validation = trim_rules::below_retention(),
    validation = trim_rules::not_compacted(),
    validation = trim_rules::no_partition_compacted()
)]
pub struct TopicSpec {
    /// Name that Kafka clients use. Absent, it is metadata.name. Up to 249 ASCII letters, digits, '.', '_'
    /// and '-'; a name that differs from another topic's only in '.' and '_' is refused. It cannot be
    /// changed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(schema_with = "schema::topic_name")]
    pub topic_name: Option<String>,

    /// The KafkaCluster that has the topic. If absent, the topic is in Tidemark's own engine. It cannot be
    /// changed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cluster_ref: Option<ClusterRef>,

    /// Number of partitions. It can grow, never shrink. Absent, an existing topic keeps its count and a new
    /// one gets 1.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(schema_with = "schema::partitions")]
    pub partitions: Option<i32>,

    /// Number of replicas of each partition, on a Kafka cluster, when the topic is created. If the topic has
    /// another number, Ready is False: replicas are not moved. If absent, the cluster's default applies.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 1, max = 1000))]
    pub replicas: Option<i32>,

    /// Settings of the topic by Kafka's own names: retention.ms limits the age of records, retention.bytes the size of
    /// each partition, and segment.ms how long a segment stays open. A number is an integer or, where it counts
    /// milliseconds or bytes, a string with one unit: 7d, 36h, 90s, 500ms; 2Gi, 256Mi, 1G. -1 is no limit.
    /// A key that is absent has the default that is named here, unless the engine was started with another. A
    /// key that is not a topic setting is refused. With spec.clusterRef, only keys described here as "Not a
    /// topic setting" are refused; the condition Ready reports any other unknown key, with reason Invalid.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(schema_with = "schema::config")]
    pub config: Option<BTreeMap<String, ConfigValue>>,

    /// Settings of single partitions, which override those of the topic.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(schema_with = "schema::partition_config")]
    pub partition_config: Option<Vec<PartitionOverrides>>,

    /// Deletes records before retention.ms once every counted reader has read them. retention.ms and
    /// retention.bytes stay the limits for unread records. Without a counted reader nothing is trimmed. It
    /// needs cleanup.policy delete. The condition TrimActive reports whether trim runs.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub trim: Option<Trim>,

    /// The longest that a record may stay after it was written; in milliseconds or with a unit: 24h. maxAge
    /// deletes nothing: the condition MaxAgeOk reports whether the settings and records meet this limit, and
    /// which settings would.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(schema_with = "schema::max_age")]
    pub max_age: Option<ConfigValue>,
    /// The minimum time that a record is kept, even after every reader has read it; in milliseconds or with a
    /// unit: 365d. It blocks a retention.ms or a trim below it, and any other change or deletion that would
    /// remove a younger record. Accepting a loss does not override minAge.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(schema_with = "schema::min_age")]
    pub min_age: Option<ConfigValue>,

    /// The guard: which readers count, and what happens to a change that would delete records they have not
    /// read.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub readers: Option<Readers>,

    /// Who may do what with the topic and its consumer groups. It is enforced by an engine that runs with
    /// --authorization declared: there, without a rule only super users may use the topic. On another engine
    /// the Topic is not ready, unless it has the annotation tidemark.dev/accept-unenforced-access: "true".
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = access::MOST_RULES))]
    pub access: Option<Vec<AccessRule>>,

    /// Whether to take over a topic that was kept with its data when the Topic that declared it was deleted.
    /// By default only a Topic of the same namespace and name takes it over. Another Topic keeps its topic,
    /// except on an engine whose operator neither watches nor may read that Topic's namespace.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub adopt: Option<bool>,

    /// What happens to the data when this resource is deleted. Retain (the default) keeps the topic and its
    /// data; Delete removes both, once no reader is behind or readers.onLoss is Allow.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(schema_with = "schema::choice::<DeletionPolicy>")]
    pub deletion_policy: Option<DeletionPolicy>,

    /// With deletionPolicy Delete, how long the Kafka topic is kept after this resource is deleted. The
    /// resource is removed at once; after the delay, the topic stays until its readers allow the deletion; in
    /// milliseconds or with a unit: 24h. A Topic that declares the topic again meanwhile takes it back with
    /// its records.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(schema_with = "schema::deletion_delay")]
    pub deletion_delay: Option<ConfigValue>,
}

/// The KafkaCluster of a topic.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ClusterRef {
    /// Name of the KafkaCluster.
    #[schemars(length(min = 1, max = 253))]
    pub name: String,
    /// Namespace of the KafkaCluster, if that is not the Topic's own. The cluster must admit Topics of this
    /// namespace (spec.topicsFrom).
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 63))]
    pub namespace: Option<String>,
}

/// Deletes records before retention.ms once every counted reader has read them. retention.ms and
/// retention.bytes stay the limits for unread records. Without a counted reader nothing is trimmed. It needs
/// cleanup.policy delete. The condition TrimActive reports whether trim runs.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Trim {
    /// Only records older than this are trimmed, so a consumer that starts later finds this much history; in
    /// milliseconds or with a unit: 3d. It must be below retention.ms.
    #[schemars(schema_with = "schema::older_than")]
    pub older_than: ConfigValue,
    /// How long a record has to have been read before it is trimmed, so that a mistaken reset of offsets can be
    /// undone; in milliseconds or with a unit: 10s. Trim also waits this long after a start or an edit. The default
    /// is readers.headroom, which also holds under the bindReaders of a KafkaCluster.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(schema_with = "schema::headroom")]
    pub read_for: Option<ConfigValue>,
}

/// Settings of one partition.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct PartitionOverrides {
    /// The partition, counted from 0.
    pub partition: i32,
    /// Settings by Kafka's names.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub config: Option<BTreeMap<String, ConfigValue>>,
}

/// The guard: which readers count, and what happens to a change that would delete records they have not read.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Readers {
    /// What happens to a change by which a reader would lose records. Refuse (the default) blocks it until no
    /// reader would; Clamp applies the lowest safe settings, and lower ones as readers advance; Allow applies
    /// it and reports the records that readers lose.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(schema_with = "schema::choice::<OnLoss>")]
    pub on_loss: Option<OnLoss>,

    /// How long records that are unread when a change is checked must survive after it; in milliseconds or
    /// with a unit: 10m. The default is the check interval, and 23 hours for a reader that has stopped.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(schema_with = "schema::headroom")]
    pub headroom: Option<ConfigValue>,

    /// What happens to a change that lowers retention when no reader is known at all. Allow applies it, with
    /// reason NoReadersKnown; Refuse blocks it. The default is Allow on the engine, and Refuse on a Kafka
    /// cluster, where readers can be invisible.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(schema_with = "schema::choice::<WhenNone>")]
    pub when_none: Option<WhenNone>,

    /// Consumer groups that always count as readers. On a partition without a commit, such a group is assumed
    /// to be at the log start.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(schema_with = "schema::required_readers")]
    pub required: Option<Vec<String>>,

    /// Consumer groups that the guard does not protect, by name.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(schema_with = "schema::ignored_readers")]
    pub ignored: Option<Vec<IgnoredGroup>>,

    /// Readers that commit no offsets, such as Spark, with how far each is behind at most. One that reads the
    /// topic from the start at each restart, such as a schema registry, has behindAtMost: -1.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(schema_with = "schema::declared_readers")]
    pub declared: Option<Vec<ReaderDeclaration>>,

    /// Consumer groups that commit the offset of the last record they processed instead of the next one, as
    /// Mimir and brod do; * stands for any characters. Their position is their committed offset plus one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(schema_with = "schema::required_readers")]
    pub commit_last_read: Option<Vec<String>>,
}

impl Readers {
    /// Its own fields over those of `defaults`. Lists are joined, and its own entry of a name wins.
    #[must_use]
    pub fn with_defaults(self, defaults: &Self) -> Self {
        fn list<T: Clone>(
            own: Option<Vec<T>>,
            defaults: Option<&[T]>,
            name: fn(&T) -> &String,
        ) -> Option<Vec<T>> {
            match defaults {
                Some(defaults) => Some(merged(own.unwrap_or_default(), defaults, name)),
                None => own,
            }
        }
        Self {
            on_loss: self.on_loss.or(defaults.on_loss),
            headroom: self.headroom.or_else(|| defaults.headroom.clone()),
            when_none: self.when_none.or(defaults.when_none),
            required: list(self.required, defaults.required.as_deref(), |group| group),
            ignored: list(self.ignored, defaults.ignored.as_deref(), |ignored| {
                &ignored.group
            }),
            declared: list(self.declared, defaults.declared.as_deref(), |reader| &reader.name),
            commit_last_read: list(
                self.commit_last_read,
                defaults.commit_last_read.as_deref(),
                |group| group,
            ),
        }
    }
}

/// Groups that do not count.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct IgnoredGroup {
    /// Name of a consumer group; * stands for any characters.
    pub group: String,
    /// Why, for those who read it later.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reason: Option<String>,
}

/// A reader that commits no offsets.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct ReaderDeclaration {
    /// Name of the reader in messages.
    pub name: String,
    /// The reader has read every record that is older than this; -1 if it reads the topic from the start at each restart.
    pub behind_at_most: ConfigValue,
}

impl Topic {
    /// The name that Kafka clients use.
    pub fn topic_name(&self) -> &str {
        self.spec
            .topic_name
            .as_deref()
            .or(self.metadata.name.as_deref())
            .unwrap_or_default()
    }

    /// A message of a storage without the topic's name before it, for places that show the name already.
    pub fn without_name<'a>(&self, message: &'a str) -> &'a str {
        tidemark_core::text::without_topic(self.topic_name(), message)
    }

    /// Namespace and name of the KafkaCluster that has the topic; `None` for the engine.
    pub fn cluster(&self) -> Option<(String, String)> {
        let reference = self.spec.cluster_ref.as_ref()?;
        let own = || self.metadata.namespace.clone().unwrap_or_default();
        let namespace = reference.namespace.clone().unwrap_or_else(own);
        Some((namespace, reference.name.clone()))
    }

    /// This Topic with `defaults` under its `spec.readers`, for a check; never to be written back.
    #[must_use]
    pub fn with_reader_defaults(mut self, defaults: &Readers) -> Self {
        if *defaults != Readers::default() {
            self.spec.readers = Some(self.spec.readers.unwrap_or_default().with_defaults(defaults));
        }
        self
    }

    /// The id of the topic that it has had, according to the status.
    pub fn topic_id(&self) -> Option<&str> {
        self.status.as_ref()?.topic_id.as_deref()
    }

    /// The condition of this type, if the status has it.
    pub fn condition(&self, kind: &str) -> Option<&Condition> {
        self.status.as_ref()?.condition(kind)
    }

    /// Whether the spec was edited since it was last sent to storage. What differs is then no drift.
    pub fn is_edited(&self) -> bool {
        let status = self.status.as_ref();
        self.reconciled_generation() != self.metadata.generation
            || status.is_some_and(|status| status.edit_deferred == Some(true))
    }

    /// The last generation that was reconciled with storage. `status.observedGeneration` stays behind it until that
    /// edit has a verdict.
    pub fn reconciled_generation(&self) -> Option<i64> {
        let observed = self.status.as_ref()?.observed_generation;
        // A condition has generation 0 where none was reconciled.
        let of_ready = self.condition(READY).map(|ready| ready.observed_generation);
        observed.max(of_ready.filter(|generation| *generation > 0))
    }

    /// Whether `Ready` is true or false of an earlier generation, because no operator has observed the last edit yet.
    pub fn has_outdated_status(&self) -> bool {
        self.condition(READY).is_some_and(|ready| {
            ready.status != "Unknown" && Some(ready.observed_generation) < self.metadata.generation
        })
    }

    /// Whether the pause annotation is set.
    pub fn is_paused(&self) -> bool {
        self.is_annotated(PAUSED_ANNOTATION)
    }

    /// Whether an annotation says that `spec.access` is meant although the engine does not enforce it.
    pub fn accepts_unenforced_access(&self) -> bool {
        self.is_annotated(UNENFORCED_ACCESS_ANNOTATION)
    }

    fn is_annotated(&self, name: &str) -> bool {
        let annotation = self.metadata.annotations.as_ref().and_then(|all| all.get(name));
        annotation.is_some_and(|value| value == "true")
    }

    /// What becomes of the data when the resource is deleted.
    pub fn deletion_policy(&self) -> DeletionPolicy {
        self.spec.deletion_policy.unwrap_or_default()
    }
}
