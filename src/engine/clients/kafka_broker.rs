//! The engine as the Kafka protocol sees it.
//!
//! Look-ups read a snapshot. Whatever writes state may wait for the disk, so it runs on a thread that may
//! block.
use std::path::PathBuf;
use std::sync::Arc;

use tidemark_broker::api_error::ApiError;
use tidemark_broker::authorization::Authorizer;
use tidemark_broker::broker::{
    Broker, ConfigChange, ConfigEntry, CreatedTopic, Endpoint, LogDirectory, ServedTopic,
};
use tidemark_broker::group_coordinator::ClientIdentity;
use tidemark_broker::groups::Groups;
use tidemark_broker::transactions::Transactions;
use tidemark_core::newtypes::TopicRef;
use tidemark_core::reason::Reason;
use tidemark_core::settings::Overrides;
use tidemark_core::telemetry::clock::Clock;
use tidemark_core::telemetry::metrics::Metrics;
use tidemark_core::text;
use tidemark_protocol::admin::{ConfigResource, NewTopic};
use tidemark_protocol::creator::Creator;
use tidemark_protocol::error_code::ErrorCode;
use tokio::task;
use uuid::Uuid;

use crate::config::EngineConfig;
use crate::config::listener_config::ListenerConfig;
use crate::guard::Guard;
use crate::refusal::Refusal;
use crate::state::data_directory::Identity;
use crate::state::producer_ids::ProducerIds;
use crate::topics::record::Layers;
use crate::topics::registry::TopicRegistry;
use crate::topics::{alter, describe};
use crate::upkeep::health::StorageHealth;

impl From<Refusal> for ApiError {
    fn from(refusal: Refusal) -> Self {
        Self::new(refusal.error_code(), refusal.client_message())
    }
}

/// Serves Kafka clients; clones share everything.
#[derive(Debug, Clone)]
pub struct KafkaBroker {
    pub(crate) config: Arc<EngineConfig>,
    pub(crate) identity: Arc<Identity>,
    pub(crate) logs: PathBuf,
    pub(crate) listeners: Arc<[ListenerConfig]>,
    /// The address of the listener that this clone serves.
    pub(crate) advertised: Endpoint,
    pub(crate) topics: Arc<TopicRegistry>,
    pub(crate) guard: Arc<Guard>,
    pub(crate) groups: Arc<Groups>,
    pub(crate) transactions: Arc<Transactions>,
    pub(crate) health: Arc<StorageHealth>,
    pub(crate) producer_ids: Arc<ProducerIds>,
    pub(crate) metrics: Metrics,
}

impl Broker for KafkaBroker {
    type Groups = Groups;

    fn groups(&self) -> &Arc<Groups> {
        &self.groups
    }

    fn transactions(&self) -> Option<&Arc<Transactions>> {
        Some(&self.transactions)
    }

    fn authorizer(&self) -> Option<&Arc<Authorizer>> {
        self.topics.authorizer.as_ref()
    }

    fn cluster_id(&self) -> &str {
        &self.identity.cluster_id
    }

    fn node_id(&self) -> i32 {
        self.config.node_id
    }

    fn advertised(&self) -> Endpoint {
        self.advertised.clone()
    }

    fn clock(&self) -> &Arc<dyn Clock> {
        &self.config.clock
    }

    fn metrics(&self) -> &Metrics {
        &self.metrics
    }

    fn topic(&self, name: &str) -> Option<Arc<ServedTopic>> {
        self.topics
            .catalog
            .by_name(name)
            .map(|state| Arc::clone(&state.topic))
    }

    fn topic_by_id(&self, id: Uuid) -> Option<Arc<ServedTopic>> {
        self.topics
            .catalog
            .by_id(id)
            .map(|state| Arc::clone(&state.topic))
    }

    fn topics(&self) -> Vec<Arc<ServedTopic>> {
        self.topics
            .catalog
            .snapshot()
            .iter()
            .map(|state| Arc::clone(&state.topic))
            .collect()
    }

    fn auto_create_topics(&self) -> bool {
        self.config.auto_create_topics
    }

    fn accepts_produce(&self) -> Result<(), ApiError> {
        let health = self.health.now();
        if health.is_healthy() {
            return Ok(());
        }
        Err(ApiError::new(
            ErrorCode::KafkaStorageError,
            health.message.clone(),
        ))
    }

    async fn create_topic(&self, topic: NewTopic, validate_only: bool) -> Result<CreatedTopic, ApiError> {
        self.blocking(move |broker| broker.create(&topic, validate_only))
            .await
    }

    async fn delete_topic(&self, name: &str) -> Result<(), ApiError> {
        let name = name.to_owned();
        self.blocking(move |broker| broker.guard.delete_by_client(&name))
            .await
    }

    async fn create_partitions(
        &self,
        topic: &str,
        count: i32,
        made_by: Option<Creator>,
        validate_only: bool,
    ) -> Result<(), ApiError> {
        let name = topic.to_owned();
        self.blocking(move |broker| {
            let topics = &broker.topics;
            let lock = topics.lock()?;
            let topic = topics.catalog.known(&name)?;
            if topic.record.owner.is_none() {
                topics.check_undeclared(count.saturating_sub(topic.record.partitions), made_by.as_ref())?;
            }
            topics
                .grow(&lock, &topic, count, made_by, validate_only)
                .map(drop)
        })
        .await
    }

    fn describe_config(&self, resource: &ConfigResource) -> Result<Vec<ConfigEntry>, ApiError> {
        match resource {
            ConfigResource::Topic(name) => {
                let topic = self.topics.catalog.known(name)?;
                Ok(describe::topic(&topic.record.layers))
            }
            ConfigResource::Broker => Ok(describe::broker(&self.config, &self.listeners)),
            ConfigResource::BrokerDefaults => Ok(Vec::new()),
        }
    }

    async fn alter_config(
        &self,
        resource: ConfigResource,
        change: ConfigChange,
        validate_only: bool,
    ) -> Result<(), ApiError> {
        let name = match resource {
            ConfigResource::Topic(name) => name,
            ConfigResource::Broker | ConfigResource::BrokerDefaults => {
                return Err(ApiError::new(
                    ErrorCode::InvalidRequest,
                    "this engine's own settings are given at start (--default KEY=VALUE) and cannot be altered over the wire",
                ));
            }
        };
        self.blocking(move |broker| broker.guard.alter_by_client(&name, &change, validate_only))
            .await
    }

    async fn delete_records(&self, topic: &str, partition: i32, offset: i64) -> Result<i64, ApiError> {
        let name = topic.to_owned();
        self.blocking(move |broker| broker.guard.delete_records_by_client(&name, partition, offset))
            .await
    }

    fn report_blocked(
        &self,
        client: &ClientIdentity,
        api: &str,
        TopicRef(topic): TopicRef<'_>,
        message: &str,
    ) {
        let (id, principal) = (text::name(&client.id), text::name(client.principal.as_str()));
        let client = format!("{id} ({principal}, {})", client.host.trim_start_matches('/'));
        let message = format!("{api} of client {client}: {message}");
        let state = self.topics.catalog.by_name(topic);
        let owner = state.as_ref().and_then(|state| state.record.owner.as_ref());
        self.topics.events.blocked_request(client, topic, owner, message);
    }

    async fn next_producer_id(&self) -> Result<i64, ApiError> {
        self.blocking(|broker| broker.producer_ids.next().map_err(Refusal::from))
            .await
    }

    fn log_directory(&self) -> LogDirectory {
        let volume = self.health.volume();
        let health = self.health.now();
        let path = std::path::absolute(&self.logs).unwrap_or_else(|_| self.logs.clone());
        LogDirectory {
            path: path.display().to_string(),
            total_bytes: volume.total_bytes,
            usable_bytes: volume.free_bytes,
            // A full or read-only volume is still read from; only a directory that is gone is no use.
            error: (health.reason == Reason::Corrupt).then_some(ErrorCode::KafkaStorageError),
        }
    }
}

impl KafkaBroker {
    /// Runs work that may wait for the disk on a thread that may block.
    async fn blocking<T: Send + 'static>(
        &self,
        work: impl FnOnce(&Self) -> Result<T, Refusal> + Send + 'static,
    ) -> Result<T, ApiError> {
        let broker = self.clone();
        match task::spawn_blocking(move || work(&broker)).await {
            Ok(result) => result.map_err(ApiError::from),
            Err(error) => Err(ApiError::new(ErrorCode::UnknownServerError, error.to_string())),
        }
    }

    fn create(&self, topic: &NewTopic, validate_only: bool) -> Result<CreatedTopic, Refusal> {
        let topics = &self.topics;
        let lock = topics.lock()?;
        let partitions = topic.partitions.unwrap_or(self.config.default_partitions);
        topics.check_new(&topic.name, partitions)?;
        topics.check_undeclared(partitions, topic.made_by.as_ref())?;
        let mut overrides = Overrides::new();
        for (key, value) in &topic.config {
            let value = value.clone().ok_or_else(|| Refusal::InvalidConfig {
                field: format!("config.{key}"),
                message: format!("Null value not supported for topic configs: {key}"),
            })?;
            overrides.insert(key.clone(), value);
        }
        let layers = Layers {
            engine_defaults: self.config.defaults.clone(),
            config: alter::check(&overrides, "config")?,
            ..Layers::default()
        };
        let config = describe::topic(&layers);
        if validate_only {
            return Ok(CreatedTopic {
                id: Uuid::nil(),
                partitions,
                config,
            });
        }
        let mut record = topics.new_record(&topic.name, partitions, layers);
        record.made_by.clone_from(&topic.made_by);
        let created = topics.create(&lock, record)?;
        Ok(CreatedTopic {
            id: created.record.id,
            partitions,
            config,
        })
    }
}
