//! The client of an Apache Kafka cluster: what is requested, and of which broker.
//!
//! [`ClusterClient`] is the only way to a cluster; nothing above it knows connections, versions or messages.
//! Brokers: Apache Kafka 2.8 to 4.4. No call joins a group or commits a position, and only
//! [`ClusterClient::delete_records`] deletes records.
mod acl;
mod address;
mod batcher;
mod batching_client;
mod broker;
mod cache;
mod changes;
mod commits;
mod connection;
mod connector;
mod deadline;
mod dynamic;
mod error;
mod fetch;
mod groups;
#[cfg(test)]
mod hostile_tests;
mod kafka_client;
mod loaded;
mod login;
mod offsets;
mod produce;
mod race;
mod record_deletion;
mod requests;
mod routing;
mod settings;
mod share_groups;
#[cfg(test)]
mod size_tests;
mod sizes;
mod streams_groups;
mod throttle;
mod topics;
mod traffic;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Debug;
use std::sync::Arc;

pub use acl::NeededAcl;
pub use address::bootstrap_addresses;
pub use batcher::Batcher;
pub use batching_client::BatchingClient;
pub use cache::Cache;
pub use changes::ChangeRequest;
pub use commits::Commits;
pub use connector::Connector;
pub use connector::command_config::ClientProperties;
pub use deadline::{check_deadline, has_passed, send_by};
pub use error::{ClusterError, ClusterErrorKind};
pub use groups::{GroupDescription, GroupListing, GroupMember, GroupType, Positions};
pub use kafka_client::KafkaClient;
pub use loaded::{Coordinators, Loaded, OFFSETS_TOPIC};
pub use login::sasl::PasswordMechanism;
pub use login::{
    AwsCredentials, AwsIdentity, ClientCredentials, Extensions, Login, MskSigner, TokenEndpoint, TokenSource,
    msk_region,
};
pub use offsets::{FetchedBatches, ListedOffset, OffsetAt, TopicPartition};
pub use settings::DEFAULTS_IN_OTHER_UNITS;
pub use settings::Setting;
pub use share_groups::ShareProgress;
pub use sizes::LogDirectory;
pub use tidemark_net::secret::Secret;
pub use tidemark_net::tls::client::{ClientCertificate, tls_connector};
use tidemark_protocol::admin::{ConfigEdit, ConfigResource, NewTopic};
use tidemark_protocol::error_code::ErrorCode;
pub use topics::{BrokerEndpoint, ClusterDescription, PartitionMetadata, ReplicaOnDisk, Term, TopicMetadata};
pub use traffic::Traffic;
use uuid::Uuid;

/// An answer for each key that was asked for, or why there is none. A broker that cannot be reached fails
/// only its own keys.
pub type Answers<K, V> = BTreeMap<K, Result<V, ClusterError>>;

/// One Apache Kafka cluster.
///
/// Every request ends by its deadline, not counting the time for which a quota holds it up.
/// Reads are repeated on another leader, coordinator or controller when
/// theirs has moved; an error that is left after that is the caller's to read, per partition, group or
/// resource. A write whose error is no [refusal](ClusterError::is_refusal) may still be in force: read back.
/// Brokers learn of a change a moment after it was taken.
pub trait ClusterClient: Debug + Send + Sync + 'static {
    /// The cluster's id, controller and brokers, and whether this client may Describe the cluster.
    fn describe_cluster(&self) -> impl Future<Output = Result<ClusterDescription, ClusterError>> + Send;

    /// Topics by name with id, leaders and replicas; `None` for all that this client may Describe.
    fn metadata(
        &self,
        topics: Option<&BTreeSet<Arc<str>>>,
    ) -> impl Future<Output = Result<Answers<Arc<str>, TopicMetadata>, ClusterError>> + Send;

    /// The topics as `broker` has them, which may be as they were a while ago. A client that cannot choose
    /// the broker answers with [`metadata`](Self::metadata).
    fn metadata_at(
        &self,
        _broker: i32,
        topics: &BTreeSet<Arc<str>>,
    ) -> impl Future<Output = Result<Answers<Arc<str>, TopicMetadata>, ClusterError>> + Send {
        self.metadata(Some(topics))
    }

    /// One offset of each partition, from its leader. `Ok(None)` is Kafka's −1: no record is at or after that
    /// time. A leader that does not know its high watermark yet is an error, `OFFSET_NOT_AVAILABLE`.
    fn list_offsets(
        &self,
        partitions: &BTreeMap<TopicPartition, OffsetAt>,
    ) -> impl Future<Output = Answers<TopicPartition, Option<ListedOffset>>> + Send;

    /// What a broker has on its disks of these topics, or of all with `None`. Keys are log directories; one
    /// that is offline is an error. Needs Describe on the cluster.
    fn log_directories(
        &self,
        broker: i32,
        topics: Option<&BTreeMap<Arc<str>, Vec<i32>>>,
    ) -> impl Future<Output = Result<Answers<String, Vec<ReplicaOnDisk>>, ClusterError>> + Send;

    /// What a broker has on its disks of all topics, with the volume of each directory where the client knows
    /// it.
    fn log_volumes(
        &self,
        broker: i32,
    ) -> impl Future<Output = Result<Answers<String, LogDirectory>, ClusterError>> + Send {
        async move {
            let directories = self.log_directories(broker, None).await?;
            let directory = |replicas| LogDirectory {
                volume: None,
                replicas,
            };
            Ok(map_answers(directories, directory))
        }
    }

    /// Settings as `broker` has them, in the order asked; defaults differ between brokers. No `keys`: all.
    fn settings(
        &self,
        broker: i32,
        resources: &[ConfigResource],
        keys: &[&str],
    ) -> impl Future<Output = Result<Vec<Result<Vec<Setting>, ClusterError>>, ClusterError>> + Send;

    /// Where the callers of this client keep what they have learnt of its cluster. Without a cache, each check of a
    /// size limit measures the growth of the log anew, which takes two seconds.
    fn cache(&self) -> Option<&Cache> {
        None
    }

    /// Groups of every type whose coordinator is `broker`. Kafka silently leaves out groups that this client
    /// may not Describe.
    fn list_groups(
        &self,
        broker: i32,
    ) -> impl Future<Output = Result<Vec<GroupListing>, ClusterError>> + Send;

    /// Whether these coordinators are known to serve the latest state of their groups. Before that they list
    /// none, or report earlier commits, without an error.
    fn has_loaded_groups(&self, coordinators: &Coordinators) -> bool;

    /// Waits for a moment until they do.
    fn load_groups(
        &self,
        coordinators: &Coordinators,
    ) -> impl Future<Output = Result<(), ClusterError>> + Send;

    /// Whether the coordinators could be asked for a stable read, as those of Apache Kafka can.
    fn has_stable_reads(&self) -> bool {
        true
    }

    /// State and members of groups, with what each member is assigned.
    fn describe_groups(
        &self,
        groups: &BTreeMap<Arc<str>, GroupType>,
    ) -> impl Future<Output = Answers<Arc<str>, GroupDescription>> + Send;

    /// Committed offsets of classic, consumer and streams groups on all topics, those of open transactions
    /// left out (`require_stable=false`). A share group has none here, and no error either.
    fn committed_offsets(
        &self,
        groups: &BTreeSet<Arc<str>>,
    ) -> impl Future<Output = Answers<Arc<str>, Positions>> + Send;

    /// Committed offsets with the leader epochs that were committed.
    fn commits(
        &self,
        groups: &BTreeSet<Arc<str>>,
    ) -> impl Future<Output = Answers<Arc<str>, Commits>> + Send {
        async move {
            let without_epochs = |positions| Commits {
                positions,
                ..Commits::default()
            };
            map_answers(self.committed_offsets(groups).await, without_epochs)
        }
    }

    /// Committed offsets once each coordinator has the last commit (`require_stable`). A position with a pending offset of an
    /// open transaction is the error `UNSTABLE_OFFSET_COMMIT`.
    fn stable_commits(
        &self,
        groups: &BTreeSet<Arc<str>>,
    ) -> impl Future<Output = Answers<Arc<str>, Commits>> + Send {
        self.commits(groups)
    }

    /// Where a past leader epoch of each partition ends in the log of its leader: the first offset of a later
    /// epoch. `Ok(None)`: the leader does not know.
    fn epoch_ends(
        &self,
        epochs: &BTreeMap<TopicPartition, i32>,
    ) -> impl Future<Output = Answers<TopicPartition, Option<i64>>> + Send {
        std::future::ready(unsupported(epochs.keys()))
    }

    /// Start offsets of share groups on all topics, with their lags where the brokers have them.
    fn share_group_progress(
        &self,
        groups: &BTreeSet<Arc<str>>,
    ) -> impl Future<Output = Answers<Arc<str>, ShareProgress>> + Send;

    /// Whole batches from the one that holds `offset` on, up to `max_bytes`, but at least one. Kafka answers
    /// from one segment only.
    fn fetch(
        &self,
        partition: &TopicPartition,
        offset: i64,
        max_bytes: i32,
    ) -> impl Future<Output = Result<FetchedBatches, ClusterError>> + Send;

    /// The start of what is at each offset, about `max_bytes_each` of it, in few requests. Unlike
    /// [`fetch`](Self::fetch) it may bring only part of a batch, or nothing, where batches are larger.
    fn fetch_each(
        &self,
        offsets: &BTreeMap<TopicPartition, i64>,
        max_bytes_each: i32,
    ) -> impl Future<Output = Answers<TopicPartition, FetchedBatches>> + Send {
        async move {
            let mut fetched = Answers::new();
            for (partition, offset) in offsets {
                let batches = self.fetch(partition, *offset, max_bytes_each).await;
                fetched.insert(partition.clone(), batches);
            }
            fetched
        }
    }

    /// The quota that has held up a fetch within the last minute, if one has, as an error that names it.
    fn fetch_quota(&self) -> Option<ClusterError> {
        None
    }

    /// Whether the brokers have the request for a change, by their `ApiVersions`. Nothing else is sent.
    fn check_request(
        &self,
        _request: ChangeRequest,
    ) -> impl Future<Output = Result<(), ClusterError>> + Send {
        async { Ok(()) }
    }

    /// Changes settings of a topic, all or none; with `validate_only` only asks whether the cluster would.
    fn alter_topic(
        &self,
        topic: &str,
        edits: &[ConfigEdit],
        validate_only: bool,
    ) -> impl Future<Output = Result<(), ClusterError>> + Send;

    /// Whether the cluster would take these edits; changes nothing. Needs AlterConfigs on the topic.
    #[allow(clippy::disallowed_methods, reason = "it only asks")]
    fn validate_edits(
        &self,
        topic: &str,
        edits: &[ConfigEdit],
    ) -> impl Future<Output = Result<(), ClusterError>> + Send {
        self.alter_topic(topic, edits, true)
    }

    /// [`alter_topic`](Self::alter_topic) for several topics in one request. Each is changed or not by itself; when
    /// the request fails, all have its error.
    #[allow(clippy::disallowed_methods, reason = "it passes a call on")]
    fn alter_topics(
        &self,
        edits: &BTreeMap<Arc<str>, Vec<ConfigEdit>>,
        validate_only: bool,
    ) -> impl Future<Output = Answers<Arc<str>, ()>> + Send {
        async move {
            let mut altered = Answers::new();
            for (topic, edits) in edits {
                let result = self.alter_topic(topic, edits, validate_only).await;
                altered.insert(Arc::clone(topic), result);
            }
            altered
        }
    }

    /// Creates a topic with `replicas` of each partition (`None`: the broker's default), and returns its id.
    fn create_topic(
        &self,
        topic: &NewTopic,
        replicas: Option<i16>,
    ) -> impl Future<Output = Result<Uuid, ClusterError>> + Send;

    /// Whether the cluster would create this topic; creates nothing. Needs Create on the topic.
    fn validate_topic(
        &self,
        _topic: &NewTopic,
        _replicas: Option<i16>,
    ) -> impl Future<Output = Result<(), ClusterError>> + Send {
        async { Ok(()) }
    }

    /// Raises the number of partitions of a topic to `count`.
    fn create_partitions(
        &self,
        topic: &str,
        count: i32,
    ) -> impl Future<Output = Result<(), ClusterError>> + Send;

    /// Deletes the topic with this id, whatever its name is by now.
    fn delete_topic(&self, id: Uuid) -> impl Future<Output = Result<(), ClusterError>> + Send;

    /// Appends one record batch, and waits for the replicas that are in sync. It may be appended twice. Needs Write on the
    /// topic.
    fn produce(
        &self,
        _partition: &TopicPartition,
        _batch: &[u8],
    ) -> impl Future<Output = Result<(), ClusterError>> + Send {
        async { Err(ErrorCode::UnsupportedVersion.into()) }
    }

    /// The last stable offset of each partition: the first offset of its oldest open transaction, or the high
    /// watermark.
    fn last_stable_offsets(
        &self,
        partitions: &BTreeSet<TopicPartition>,
    ) -> impl Future<Output = Answers<TopicPartition, i64>> + Send {
        std::future::ready(unsupported(partitions.iter()))
    }

    /// Deletes the records below each offset, with one request for each leader. An offset that is not above the
    /// log start deletes nothing; a negative one is an error and is not sent. Nothing is sent twice, because
    /// the request names a topic and not its id. Needs Delete on the topic.
    fn delete_records(
        &self,
        below: &BTreeMap<TopicPartition, i64>,
    ) -> impl Future<Output = Answers<TopicPartition, ()>> + Send {
        std::future::ready(unsupported(below.keys()))
    }

    /// Deletes records at the broker `leader`, whoever leads by now: another one may have a new topic of the same name. A
    /// client that cannot choose the broker answers with [`delete_records`](Self::delete_records).
    #[allow(clippy::disallowed_methods, reason = "it passes a call on")]
    fn delete_records_at(
        &self,
        _leader: i32,
        below: &BTreeMap<TopicPartition, i64>,
    ) -> impl Future<Output = Answers<TopicPartition, ()>> + Send {
        self.delete_records(below)
    }
}

/// Reads `body` as the response to each request in each version, and returns to how many requests it is one; for
/// hostile input.
pub fn read_as_any_answer(body: &[u8]) -> usize {
    let streams = streams_groups::read(body).is_ok();
    let shares = (0..=1).filter(|version| share_groups::read(body, *version).is_ok());
    requests::count_decoded(body) + usize::from(streams) + shares.count().min(1)
}

fn unsupported<'a, V>(partitions: impl Iterator<Item = &'a TopicPartition>) -> Answers<TopicPartition, V> {
    failed_all(partitions.cloned(), &ErrorCode::UnsupportedVersion.into())
}

/// One error for each key.
fn failed_all<K: Ord, V>(keys: impl IntoIterator<Item = K>, error: &ClusterError) -> Answers<K, V> {
    keys.into_iter().map(|key| (key, Err(error.clone()))).collect()
}

/// These answers with each value converted.
fn map_answers<K: Ord, V, W>(answers: Answers<K, V>, convert: impl Fn(V) -> W) -> Answers<K, W> {
    let converted = |(key, answer): (K, Result<V, _>)| (key, answer.map(&convert));
    answers.into_iter().map(converted).collect()
}
