//! What the protocol needs of the storage engine, without the structs of the protocol crate.
//!
//! The engine implements [`Broker`]; nothing here knows how it stores topics.
use std::sync::Arc;
pub use tidemark_protocol::admin::ConfigSynonym;

use tidemark_core::keys::ConfigType;
use tidemark_core::newtypes::TopicRef;
use tidemark_core::telemetry::clock::Clock;
use tidemark_core::telemetry::metrics::Metrics;
pub use tidemark_protocol::admin::{ConfigEdit, ConfigOperation, ConfigResource, ConfigSource, NewTopic};
use tidemark_protocol::creator::Creator;
use tidemark_protocol::error_code::ErrorCode;
use uuid::Uuid;

use crate::api_error::ApiError;
use crate::authorization::Authorizer;
use crate::group_coordinator::{ClientIdentity, GroupCoordinator};
use crate::partition::Partition;
use crate::transactions::Transactions;

/// A topic; replaced as a whole when partitions are added.
#[derive(Debug)]
pub struct ServedTopic {
    pub name: Arc<str>,
    /// Its id (KIP-516); never nil.
    pub id: Uuid,
    pub internal: bool,
    /// Its partitions, by number.
    pub partitions: Vec<Arc<Partition>>,
}

impl ServedTopic {
    pub fn partition(&self, index: i32) -> Option<&Arc<Partition>> {
        usize::try_from(index)
            .ok()
            .and_then(|index| self.partitions.get(index))
    }
}

/// The address that clients connect to.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Endpoint {
    pub host: String,
    pub port: u16,
}

impl std::fmt::Display for Endpoint {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self.host.contains(':') {
            true => write!(formatter, "[{}]:{}", self.host, self.port),
            false => write!(formatter, "{}:{}", self.host, self.port),
        }
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CreatedTopic {
    /// The new id; nil when only validated.
    pub id: Uuid,
    pub partitions: i32,
    /// Every topic key with the value that is in force.
    pub config: Vec<ConfigEntry>,
}

/// One setting with its value and origin.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ConfigEntry {
    pub name: String,
    /// The value in force; `None` for a key without one.
    pub value: Option<String>,
    pub source: ConfigSource,
    /// Cannot be changed over the wire.
    pub read_only: bool,
    pub kind: ConfigType,
    /// Every layer that has a value, the one in force first.
    pub synonyms: Vec<ConfigSynonym>,
    pub documentation: String,
}

/// A change of settings.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ConfigChange {
    /// `AlterConfigs`: these become the whole set of overrides.
    Replace(Vec<(String, Option<String>)>),
    /// `IncrementalAlterConfigs`: single keys are changed.
    Edit(Vec<ConfigEdit>),
}

/// The directory partitions live in, for `DescribeLogDirs`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LogDirectory {
    pub path: String,
    /// Size of the volume in bytes; -1 when unknown.
    pub total_bytes: i64,
    /// Bytes still free for us; -1 when unknown.
    pub usable_bytes: i64,
    /// Set when the directory cannot be used.
    pub error: Option<ErrorCode>,
}

/// The storage engine as the protocol sees it.
///
/// Look-ups are cheap and never wait. Changes are asynchronous and durable once they return.
pub trait Broker: Send + Sync + 'static {
    /// The coordinator of its consumer groups.
    type Groups: GroupCoordinator;

    fn groups(&self) -> &Arc<Self::Groups>;

    /// `None` where transactional ids are refused.
    fn transactions(&self) -> Option<&Arc<Transactions>> {
        None
    }

    /// `None` where every client may do everything.
    fn authorizer(&self) -> Option<&Arc<Authorizer>> {
        None
    }

    /// The id of the cluster, stable over restarts.
    fn cluster_id(&self) -> &str;

    fn node_id(&self) -> i32;

    fn advertised(&self) -> Endpoint;

    fn clock(&self) -> &Arc<dyn Clock>;

    fn metrics(&self) -> &Metrics;

    fn topic(&self, name: &str) -> Option<Arc<ServedTopic>>;

    fn topic_by_id(&self, id: Uuid) -> Option<Arc<ServedTopic>>;

    /// Every topic, by name.
    fn topics(&self) -> Vec<Arc<ServedTopic>>;

    /// Whether Metadata may create what it does not find (`auto.create.topics.enable`; off unless set).
    fn auto_create_topics(&self) -> bool {
        false
    }

    /// Whether records may be written now. A full disk or a read-only volume is a retriable error.
    fn accepts_produce(&self) -> Result<(), ApiError>;

    /// Creates a topic; with `validate_only` checks all and changes nothing.
    fn create_topic(
        &self,
        topic: NewTopic,
        validate_only: bool,
    ) -> impl Future<Output = Result<CreatedTopic, ApiError>> + Send;

    /// Deletes a topic and its records (guarded).
    fn delete_topic(&self, name: &str) -> impl Future<Output = Result<(), ApiError>> + Send;

    /// Grows a topic to `count` partitions, which count for `made_by`.
    fn create_partitions(
        &self,
        topic: &str,
        count: i32,
        made_by: Option<Creator>,
        validate_only: bool,
    ) -> impl Future<Output = Result<(), ApiError>> + Send;

    /// Every setting of a resource with value, source and synonyms.
    fn describe_config(&self, resource: &ConfigResource) -> Result<Vec<ConfigEntry>, ApiError>;

    /// Changes settings (guarded). The whole resulting set is validated.
    fn alter_config(
        &self,
        resource: ConfigResource,
        change: ConfigChange,
        validate_only: bool,
    ) -> impl Future<Output = Result<(), ApiError>> + Send;

    /// Moves the log start offset up to `offset`, -1 for the high watermark (guarded); answers the new log
    /// start. Durable once answered.
    fn delete_records(
        &self,
        topic: &str,
        partition: i32,
        offset: i64,
    ) -> impl Future<Output = Result<i64, ApiError>> + Send;

    /// Reports a request that was answered with POLICY_VIOLATION. `DeleteRecords`, and `DeleteTopics` before
    /// version 5, have no field that could carry `message` to the client.
    fn report_blocked(&self, client: &ClientIdentity, api: &str, topic: TopicRef<'_>, message: &str) {
        let _ = (client, api, topic, message);
    }

    /// A producer id no one was given before.
    fn next_producer_id(&self) -> impl Future<Output = Result<i64, ApiError>> + Send;

    fn log_directory(&self) -> LogDirectory;
}
