//! A broker for tests of this module: real logs in a temporary directory, everything else in memory.
use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicI64, Ordering};

use kafka_protocol::messages::consumer_group_describe_response::DescribedGroup as DescribedConsumerGroup;
use kafka_protocol::messages::describe_groups_response::DescribedGroup;
use kafka_protocol::messages::list_groups_response::ListedGroup;
use kafka_protocol::messages::offset_fetch_request::OffsetFetchRequestGroup;
use kafka_protocol::messages::offset_fetch_response::OffsetFetchResponseGroup;
use kafka_protocol::messages::{
    ConsumerGroupHeartbeatRequest, ConsumerGroupHeartbeatResponse, DeleteGroupsRequest, DeleteGroupsResponse,
    HeartbeatRequest, JoinGroupRequest, JoinGroupResponse, LeaveGroupRequest, LeaveGroupResponse,
    ListGroupsRequest, OffsetCommitRequest, OffsetCommitResponse, OffsetDeleteRequest, OffsetDeleteResponse,
    SyncGroupRequest, SyncGroupResponse,
};
use parking_lot::Mutex;
use tempfile::TempDir;
use tidemark_core::keys::ConfigType;
use tidemark_core::newtypes::PartitionIndex;
use tidemark_core::settings::TopicSettings;
use tidemark_core::telemetry::clock::Clock;
use tidemark_core::telemetry::manual_clock::ManualClock;
use tidemark_core::telemetry::metrics::Metrics;
use tidemark_log::error::LogError;
use tidemark_log::fs::faulty_files::FaultyFiles;
use tidemark_log::fs::files::DiskFiles;
use tidemark_log::fs::handles::HandleCache;
use tidemark_log::open_log::{Durability, LogStarts, OpenLog};
use tidemark_log::partition::PartitionLog;
use tidemark_protocol::admin::{ConfigResource, ConfigSource, NewTopic};
use tidemark_protocol::creator::Creator;
use tidemark_protocol::error_code::ErrorCode;
use tokio::net::TcpListener;
use tokio_util::sync::CancellationToken;
use uuid::Uuid;

use crate::api_error::ApiError;
use crate::authorization::GroupTopics;
use crate::broker::{Broker, ConfigChange, ConfigEntry, CreatedTopic, Endpoint, LogDirectory, ServedTopic};
use crate::group_coordinator::{ClientIdentity, FetchPosition, GroupCoordinator, RequestContext};
use crate::limits::Limits;
use crate::listener;
use crate::partition::Partition;

#[derive(Debug)]
struct Forgetful;

impl LogStarts for Forgetful {
    fn persist(&self, _: &str, _: i32, _: i64) -> Result<(), LogError> {
        Ok(())
    }
}

/// The broker.
#[derive(Debug)]
pub(crate) struct TestBroker {
    directory: TempDir,
    clock: Arc<dyn Clock>,
    metrics: Metrics,
    handles: Arc<HandleCache>,
    topics: Mutex<BTreeMap<String, Arc<ServedTopic>>>,
    next_producer: AtomicI64,
    pub(crate) full: AtomicBool,
    pub(crate) files: FaultyFiles,
    durability: Durability,
    pub(crate) groups: Arc<TestGroups>,
    pub(crate) altered: Mutex<Vec<(ConfigResource, ConfigChange, bool)>>,
    pub(crate) auto_create: AtomicBool,
}

/// What the broker reports to its group coordinator.
#[derive(Debug, Default)]
pub(crate) struct TestGroups {
    pub(crate) fetched: Mutex<Vec<(ClientIdentity, Vec<FetchPosition>)>>,
    pub(crate) disconnected: Mutex<Vec<ClientIdentity>>,
}

/// The wall time of tests: long ago, and still.
pub(crate) const NOW_MS: i64 = 1_700_000_000_000;

impl TestBroker {
    pub(crate) fn new() -> Arc<Self> {
        Self::with(Durability::default())
    }

    pub(crate) fn with(durability: Durability) -> Arc<Self> {
        Arc::new(Self {
            directory: TempDir::new().unwrap(),
            clock: Arc::new(ManualClock::at(NOW_MS)),
            metrics: Metrics::new(),
            handles: HandleCache::new(100),
            topics: Mutex::default(),
            next_producer: AtomicI64::new(1000),
            full: AtomicBool::new(false),
            files: FaultyFiles::new(DiskFiles::shared()),
            durability,
            groups: Arc::default(),
            altered: Mutex::default(),
            auto_create: AtomicBool::new(false),
        })
    }

    /// A topic with default settings.
    pub(crate) fn add(&self, name: &str, partitions: i32) -> Arc<ServedTopic> {
        self.add_with(name, partitions, TopicSettings::default())
    }

    pub(crate) fn add_with(&self, name: &str, partitions: i32, settings: TopicSettings) -> Arc<ServedTopic> {
        let settings = Arc::new(settings);
        let partitions = (0..partitions).map(|index| {
            let directory = self.directory.path().join(format!("{name}-{index}"));
            std::fs::create_dir_all(&directory).unwrap();
            let log = PartitionLog::open(OpenLog {
                files: Arc::new(self.files.clone()),
                directory,
                topic: name.to_owned(),
                partition: index,
                settings: Arc::clone(&settings),
                clock: Arc::clone(&self.clock),
                handles: Arc::clone(&self.handles),
                durability: self.durability,
                log_starts: Arc::new(Forgetful),
                clean: true,
                recovery_point: 0,
                log_start: 0,
                producer_expiration_ms: 86_400_000,
            });
            Partition::new(PartitionIndex(index), 5, Ok(Arc::new(log.unwrap())))
        });
        let topic = Arc::new(ServedTopic {
            name: Arc::from(name),
            id: Uuid::new_v4(),
            internal: name.starts_with("__"),
            partitions: partitions.collect(),
        });
        self.topics.lock().insert(name.to_owned(), Arc::clone(&topic));
        topic
    }

    /// Serves on a free port until the token is cancelled.
    pub(crate) async fn serve(self: &Arc<Self>, limits: Limits) -> (SocketAddr, CancellationToken) {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        let stop = CancellationToken::new();
        let listener = listener::KafkaListener {
            socket: listener,
            service: Arc::clone(self),
            security: listener::ListenerSecurity::default(),
        };
        tokio::spawn(listener::serve(vec![listener], limits, stop.clone()));
        (address, stop)
    }
}

impl Broker for TestBroker {
    type Groups = TestGroups;

    fn groups(&self) -> &Arc<TestGroups> {
        &self.groups
    }

    fn cluster_id(&self) -> &str {
        "test-cluster"
    }

    fn node_id(&self) -> i32 {
        7
    }

    fn advertised(&self) -> Endpoint {
        Endpoint {
            host: "broker.test".to_owned(),
            port: 9092,
        }
    }

    fn clock(&self) -> &Arc<dyn Clock> {
        &self.clock
    }

    fn metrics(&self) -> &Metrics {
        &self.metrics
    }

    fn topic(&self, name: &str) -> Option<Arc<ServedTopic>> {
        self.topics.lock().get(name).cloned()
    }

    fn topic_by_id(&self, id: Uuid) -> Option<Arc<ServedTopic>> {
        self.topics.lock().values().find(|topic| topic.id == id).cloned()
    }

    fn topics(&self) -> Vec<Arc<ServedTopic>> {
        self.topics.lock().values().cloned().collect()
    }

    fn auto_create_topics(&self) -> bool {
        self.auto_create.load(Ordering::SeqCst)
    }

    fn accepts_produce(&self) -> Result<(), ApiError> {
        if self.full.load(Ordering::SeqCst) {
            return Err(ApiError::new(ErrorCode::KafkaStorageError, "the disk is full"));
        }
        Ok(())
    }

    async fn create_topic(&self, topic: NewTopic, validate_only: bool) -> Result<CreatedTopic, ApiError> {
        if self.topics.lock().contains_key(&topic.name) {
            return Err(ApiError::new(
                ErrorCode::TopicAlreadyExists,
                "Topic already exists.",
            ));
        }
        let partitions = topic.partitions.unwrap_or(1);
        let id = if validate_only {
            Uuid::nil()
        } else {
            self.add(&topic.name, partitions).id
        };
        let config = self.describe_config(&ConfigResource::Broker)?;
        Ok(CreatedTopic {
            id,
            partitions,
            config,
        })
    }

    async fn delete_topic(&self, name: &str) -> Result<(), ApiError> {
        self.topics
            .lock()
            .remove(name)
            .map(|_| ())
            .ok_or_else(|| ApiError::unknown_topic(name))
    }

    async fn create_partitions(
        &self,
        topic: &str,
        count: i32,
        _made_by: Option<Creator>,
        validate_only: bool,
    ) -> Result<(), ApiError> {
        let current = self.topic(topic).map_or(0, |topic| topic.partitions.len());
        if usize::try_from(count).unwrap() <= current {
            return Err(ApiError::new(
                ErrorCode::InvalidPartitions,
                "Topic has enough partitions.",
            ));
        }
        if !validate_only {
            self.add(topic, count);
        }
        Ok(())
    }

    fn describe_config(&self, resource: &ConfigResource) -> Result<Vec<ConfigEntry>, ApiError> {
        if let ConfigResource::Topic(name) = resource {
            self.topic(name).ok_or_else(|| ApiError::unknown_topic(name))?;
        }
        let entry = |name: &str, value: &str, kind| ConfigEntry {
            name: name.to_owned(),
            value: Some(value.to_owned()),
            source: ConfigSource::Default,
            read_only: false,
            kind,
            synonyms: Vec::new(),
            documentation: "what it means".to_owned(),
        };
        Ok(vec![
            entry("retention.ms", "604800000", ConfigType::Long),
            entry("segment.bytes", "1073741824", ConfigType::Int),
        ])
    }

    async fn alter_config(
        &self,
        resource: ConfigResource,
        change: ConfigChange,
        validate_only: bool,
    ) -> Result<(), ApiError> {
        self.altered.lock().push((resource, change, validate_only));
        Ok(())
    }

    async fn delete_records(&self, topic: &str, partition: i32, offset: i64) -> Result<i64, ApiError> {
        let topic = self.topic(topic).unwrap();
        let log = topic.partition(partition).unwrap().log().unwrap();
        let to = if offset == -1 {
            log.high_watermark()
        } else {
            offset
        };
        log.delete_records(to)
            .map_err(|error| ApiError::new(ErrorCode::OffsetOutOfRange, format!("{error:?}")))?;
        Ok(log.log_start())
    }

    async fn next_producer_id(&self) -> Result<i64, ApiError> {
        Ok(self.next_producer.fetch_add(1, Ordering::SeqCst))
    }

    fn log_directory(&self) -> LogDirectory {
        LogDirectory {
            path: "/data/logs".to_owned(),
            total_bytes: 1_000,
            usable_bytes: 500,
            error: None,
        }
    }
}

impl GroupCoordinator for TestGroups {
    async fn join_group(&self, _: RequestContext, _: JoinGroupRequest) -> JoinGroupResponse {
        std::future::pending().await
    }

    async fn sync_group(&self, _: SyncGroupRequest) -> SyncGroupResponse {
        std::future::pending().await
    }

    fn heartbeat(&self, _: &HeartbeatRequest) -> Result<(), ErrorCode> {
        Err(ErrorCode::UnknownMemberId)
    }

    async fn leave_group(&self, _: LeaveGroupRequest) -> LeaveGroupResponse {
        unreachable!("no test leaves a group")
    }

    async fn commit_offsets(&self, _: RequestContext, _: OffsetCommitRequest) -> OffsetCommitResponse {
        unreachable!("no test commits")
    }

    fn fetch_offsets(&self, _: i16, _: OffsetFetchRequestGroup) -> OffsetFetchResponseGroup {
        unreachable!("no test asks for offsets")
    }

    fn topics_of(&self, _: &str) -> GroupTopics {
        GroupTopics::default()
    }

    fn topic_name(&self, _: Uuid) -> Option<Arc<str>> {
        None
    }

    async fn delete_offsets(&self, _: RequestContext, _: OffsetDeleteRequest) -> OffsetDeleteResponse {
        unreachable!("no test deletes offsets")
    }

    fn describe_group(&self, _: &str) -> Result<DescribedGroup, ApiError> {
        unreachable!("no test describes a group")
    }

    fn list_groups(&self, _: &ListGroupsRequest) -> Vec<ListedGroup> {
        Vec::new()
    }

    async fn delete_groups(&self, _: RequestContext, _: DeleteGroupsRequest) -> DeleteGroupsResponse {
        DeleteGroupsResponse::default()
    }

    async fn consumer_group_heartbeat(
        &self,
        _: RequestContext,
        _: ConsumerGroupHeartbeatRequest,
    ) -> Result<ConsumerGroupHeartbeatResponse, ApiError> {
        unreachable!("no test sends heartbeats")
    }

    fn describe_consumer_group(&self, _: &str) -> Result<DescribedConsumerGroup, ApiError> {
        unreachable!("no test describes a group")
    }

    fn fetched(&self, client: &ClientIdentity, positions: &[FetchPosition]) {
        self.fetched.lock().push((client.clone(), positions.to_vec()));
    }

    fn disconnected(&self, client: &ClientIdentity) {
        self.disconnected.lock().push(client.clone());
    }
}
