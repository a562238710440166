//! [`ClusterClient`] over connections to real brokers.
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use kafka_protocol::messages as m;
use kafka_protocol::messages::GroupId;
use kafka_protocol::messages::describe_configs_request::DescribeConfigsResource;
use tidemark_protocol::admin::{ConfigEdit, ConfigResource, NewTopic};
use tidemark_protocol::error_code::ErrorCode;
use uuid::Uuid;

use super::broker::BrokerClient;
use super::commits::{Commits, Consistency};
use super::fetch::BatchFetcher;
use super::loaded::{Coordinators, Loaded};
use super::requests::{MAX_PARTITIONS, STREAMS_GROUP_DESCRIBE, TypedRequest, for_groups, text};
use super::routing::{Routing, list_offsets_request, metadata_request};
use super::settings::{BROKER, TOPIC};
use super::sizes::{LogDirectory, SizeReader};
use super::{
    Answers, Cache, ChangeRequest, ClusterClient, ClusterDescription, ClusterError, ClusterErrorKind,
    Connector, FetchedBatches, GroupDescription, GroupListing, GroupType, ListedOffset, NeededAcl, OffsetAt,
    Positions, ReplicaOnDisk, Setting, ShareProgress, TopicMetadata, TopicPartition, Traffic, changes,
    commits, loaded, map_answers, produce, record_deletion, share_groups, streams_groups,
};

/// Groups, and topics or brokers in one request.
const MAX_GROUPS: usize = 250;
const MAX_RESOURCES: usize = 1_000;

/// A client of one cluster. It keeps a connection to each broker that it needs, and others for fetches and sizes.
#[derive(Debug)]
pub struct KafkaClient {
    routing: Routing,
    loaded: Loaded,
    cache: Cache,
    fetcher: BatchFetcher,
    sizes: SizeReader,
    /// Falls when the responses turn out too large.
    groups_per_request: AtomicUsize,
}

impl KafkaClient {
    /// Connects with the first call.
    pub fn new(connector: Connector) -> Self {
        Self {
            routing: Routing::new(connector),
            loaded: Loaded::default(),
            cache: Cache::default(),
            fetcher: BatchFetcher::default(),
            sizes: SizeReader::default(),
            groups_per_request: AtomicUsize::new(MAX_GROUPS),
        }
    }

    /// What this client has asked so far.
    pub fn traffic(&self) -> Arc<Traffic> {
        Arc::clone(&self.routing.connector().traffic)
    }

    /// Connects like this from now on, for example with other credentials. Requests that are under way are
    /// finished.
    pub fn reconnect(&self, connector: Connector) {
        self.routing.reconnect(connector);
        self.sizes.reset();
    }

    /// Sends a request about so many groups.
    async fn send_for_groups<R: TypedRequest>(
        &self,
        broker: &BrokerClient,
        groups: usize,
        request: &R,
    ) -> Result<R::Response, ClusterError> {
        self.routing
            .send_as(broker, for_groups(R::API, groups), request)
            .await
    }

    /// Offsets of partitions whose leader is `broker`.
    async fn offsets_at_leader(
        &self,
        broker: &BrokerClient,
        keys: Vec<TopicPartition>,
        wanted: &BTreeMap<TopicPartition, OffsetAt>,
    ) -> Result<Answers<TopicPartition, Option<ListedOffset>>, ClusterError> {
        let mut by_version: BTreeMap<i16, Vec<TopicPartition>> = BTreeMap::new();
        for key in keys {
            let version = wanted.get(&key).map_or(0, |at| at.first_version());
            by_version.entry(version).or_default().push(key);
        }
        let mut listed = Answers::new();
        for (version, keys) in &by_version {
            for keys in keys.chunks(MAX_PARTITIONS) {
                let api = m::ListOffsetsRequest::API.since(*version);
                let request = list_offsets_request(&self.routing, keys, wanted);
                let response = match self.routing.send_as(broker, api, &request).await {
                    Err(error) if error.lacks_api() => {
                        listed.extend(keys.iter().map(|key| (key.clone(), Err(error.clone()))));
                        continue;
                    }
                    response => response?,
                };
                for topic in response.topics {
                    let name: Arc<str> = Arc::from(topic.name.as_str());
                    for found in &topic.partitions {
                        let key = TopicPartition::new(&name, found.partition_index);
                        listed.insert(key, ListedOffset::found(found));
                    }
                }
            }
        }
        Ok(listed)
    }

    async fn by_coordinator<V, Asker, Asked>(&self, groups: Vec<Arc<str>>, ask: Asker) -> Answers<Arc<str>, V>
    where
        Asker: Fn(Arc<BrokerClient>, Vec<Arc<str>>) -> Asked,
        Asked: Future<Output = Result<Answers<Arc<str>, V>, ClusterError>>,
    {
        let route = |groups, refresh| self.routing.coordinators(groups, refresh);
        let ask = &ask;
        let in_parts = |broker: Arc<BrokerClient>, groups: Vec<Arc<str>>| async move {
            let mut answers = Answers::new();
            let mut rest = groups.as_slice();
            while !rest.is_empty() {
                let count = self.groups_per_request.load(Ordering::Relaxed).min(rest.len());
                let (now, later) = rest.split_at(count);
                match ask(Arc::clone(&broker), now.to_vec()).await {
                    Err(error)
                        if let ClusterErrorKind::TooLarge { bytes, limit, .. } = *error.kind()
                            && count > 1 =>
                    {
                        let parts = usize::try_from(bytes).unwrap_or(usize::MAX) / limit.max(1) + 1;
                        self.groups_per_request
                            .fetch_min((count / parts).max(1), Ordering::Relaxed);
                    }
                    part => {
                        answers.extend(part?);
                        rest = later;
                    }
                }
            }
            Ok(answers)
        };
        self.routing.by_broker(groups, route, in_parts).await
    }

    /// Describes groups of one type at their coordinator.
    async fn describe(
        &self,
        broker: &BrokerClient,
        kind: GroupType,
        ids: Vec<GroupId>,
    ) -> Result<Answers<Arc<str>, GroupDescription>, ClusterError> {
        fn named<G, V>(
            groups: Vec<G>,
            read: impl Fn(G) -> (GroupId, Result<V, ClusterError>),
        ) -> Answers<Arc<str>, V> {
            let named = groups.into_iter().map(read);
            named.map(|(id, group)| (Arc::from(id.as_str()), group)).collect()
        }
        let count = ids.len();
        Ok(match kind {
            GroupType::Classic => {
                let request = m::DescribeGroupsRequest::default().with_groups(ids);
                let answer = self.send_for_groups(broker, count, &request).await?;
                named(answer.groups, |group| {
                    (group.group_id.clone(), GroupDescription::classic(group))
                })
            }
            GroupType::Consumer => {
                let request = m::ConsumerGroupDescribeRequest::default().with_group_ids(ids);
                let answer = self.send_for_groups(broker, count, &request).await?;
                named(answer.groups, |group| {
                    (group.group_id.clone(), GroupDescription::consumer(group))
                })
            }
            GroupType::Share => {
                let request = m::ShareGroupDescribeRequest::default().with_group_ids(ids);
                let answer = self.send_for_groups(broker, count, &request).await?;
                named(answer.groups, |group| {
                    (group.group_id.clone(), GroupDescription::share(group))
                })
            }
            GroupType::Streams => {
                // The two requests have the same fields.
                let request = m::ConsumerGroupDescribeRequest::default().with_group_ids(ids);
                let api = for_groups(STREAMS_GROUP_DESCRIBE, count);
                let (connector, deadline) = (self.routing.connector(), self.routing.deadline());
                let response = broker.exchange(&connector, deadline, api, &request).await?;
                let read = streams_groups::read(&response.body);
                read.map_err(|error| broker.invalid(api.name, error.to_string()))?
            }
        })
    }
}

impl ClusterClient for KafkaClient {
    async fn describe_cluster(&self) -> Result<ClusterDescription, ClusterError> {
        Ok(self.routing.describe().await?.into())
    }

    async fn metadata(
        &self,
        topics: Option<&BTreeSet<Arc<str>>>,
    ) -> Result<Answers<Arc<str>, TopicMetadata>, ClusterError> {
        self.routing.metadata(topics).await
    }

    async fn metadata_at(
        &self,
        broker: i32,
        topics: &BTreeSet<Arc<str>>,
    ) -> Result<Answers<Arc<str>, TopicMetadata>, ClusterError> {
        let broker = self.routing.broker(broker, self.routing.deadline()).await?;
        let response = self
            .routing
            .send(&broker, &metadata_request(Some(topics)))
            .await?;
        if response.brokers.is_empty() {
            return Err(broker.is_starting());
        }
        Ok(TopicMetadata::all(response))
    }

    async fn list_offsets(
        &self,
        partitions: &BTreeMap<TopicPartition, OffsetAt>,
    ) -> Answers<TopicPartition, Option<ListedOffset>> {
        let (asked, refused): (Vec<_>, Vec<_>) =
            partitions.iter().partition(|(_, at)| at.timestamp().is_some());
        let keys = asked
            .into_iter()
            .map(|(partition, _)| partition.clone())
            .collect();
        let route = |keys, refresh| self.routing.leaders(keys, refresh);
        let ask = async |broker: Arc<BrokerClient>, keys: Vec<TopicPartition>| {
            self.offsets_at_leader(&broker, keys, partitions).await
        };
        let mut answers = self.routing.by_broker(keys, route, ask).await;
        let refused = refused.into_iter().map(|(partition, _)| partition.clone());
        answers.extend(refused.map(|partition| (partition, Err(ErrorCode::InvalidTimestamp.into()))));
        answers
    }

    async fn log_volumes(&self, broker: i32) -> Result<Answers<String, LogDirectory>, ClusterError> {
        self.sizes.read(&self.routing, broker, None).await
    }

    async fn log_directories(
        &self,
        broker: i32,
        topics: Option<&BTreeMap<Arc<str>, Vec<i32>>>,
    ) -> Result<Answers<String, Vec<ReplicaOnDisk>>, ClusterError> {
        let directories = self.sizes.read(&self.routing, broker, topics).await?;
        Ok(map_answers(directories, |found| found.replicas))
    }

    async fn settings(
        &self,
        broker: i32,
        resources: &[ConfigResource],
        keys: &[&str],
    ) -> Result<Vec<Result<Vec<Setting>, ClusterError>>, ClusterError> {
        let resource = |resource: &ConfigResource| match resource {
            ConfigResource::Topic(topic) => (TOPIC, topic.clone()),
            ConfigResource::Broker => (BROKER, broker.to_string()),
            ConfigResource::BrokerDefaults => (BROKER, String::new()),
        };
        let keys = (!keys.is_empty()).then(|| keys.iter().map(|key| text(key)).collect::<Vec<_>>());
        let mut results = Vec::new();
        for part in resources.chunks(MAX_RESOURCES) {
            let requested = part.iter().map(resource).map(|(kind, name)| {
                DescribeConfigsResource::default()
                    .with_resource_type(kind)
                    .with_resource_name(text(&name))
                    .with_configuration_keys(keys.clone())
            });
            let request = m::DescribeConfigsRequest::default()
                .with_resources(requested.collect())
                .with_include_synonyms(true);
            results.extend(self.routing.send_to_node(broker, &request).await?.results);
        }
        let mut answers: BTreeMap<_, _> = results
            .into_iter()
            .map(|result| {
                let settings = ClusterError::check(result.error_code, result.error_message.as_ref());
                let acl = match result.resource_type {
                    TOPIC => NeededAcl::Topic("DescribeConfigs", &result.resource_name),
                    _ => NeededAcl::Cluster("DescribeConfigs"),
                };
                let settings = settings.map_err(|error| error.needing(acl));
                let settings = settings.map(|()| result.configs.into_iter().map(Setting::from).collect());
                ((result.resource_type, result.resource_name.to_string()), settings)
            })
            .collect();
        let missing = || Err(ErrorCode::ResourceNotFound.into());
        Ok(resources
            .iter()
            .map(|asked| answers.remove(&resource(asked)).unwrap_or_else(missing))
            .collect())
    }

    async fn list_groups(&self, broker: i32) -> Result<Vec<GroupListing>, ClusterError> {
        let answer = self
            .routing
            .send_to_node(broker, &m::ListGroupsRequest::default())
            .await?;
        ClusterError::check(answer.error_code, None)?;
        let groups: Vec<GroupListing> = answer.groups.into_iter().map(GroupListing::from).collect();
        self.routing
            .learn_coordinator(broker, groups.iter().map(|group| Arc::clone(&group.id)));
        Ok(groups)
    }

    fn cache(&self) -> Option<&Cache> {
        Some(&self.cache)
    }

    fn has_loaded_groups(&self, coordinators: &Coordinators) -> bool {
        self.loaded.are(coordinators)
    }

    fn has_stable_reads(&self) -> bool {
        !self.routing.lacks_stable_reads.load(Ordering::Relaxed)
    }

    async fn load_groups(&self, coordinators: &Coordinators) -> Result<(), ClusterError> {
        let read_stable = |groups| loaded::read_stable(&self.routing, coordinators, groups);
        self.loaded.pass(coordinators, read_stable).await
    }

    async fn describe_groups(
        &self,
        groups: &BTreeMap<Arc<str>, GroupType>,
    ) -> Answers<Arc<str>, GroupDescription> {
        let ask = async |broker: Arc<BrokerClient>, ids: Vec<Arc<str>>| {
            let mut by_type: BTreeMap<GroupType, Vec<GroupId>> = BTreeMap::new();
            for id in ids {
                if let Some(kind) = groups.get(&id) {
                    by_type.entry(*kind).or_default().push(GroupId(text(&id)));
                }
            }
            let mut answers = Answers::new();
            for (kind, ids) in by_type {
                match self.describe(&broker, kind, ids.clone()).await {
                    Ok(described) => answers.extend(described),
                    Err(error)
                        if matches!(error.kind(), ClusterErrorKind::TooLarge { .. }) && ids.len() > 1 =>
                    {
                        return Err(error);
                    }
                    // An old broker that does not know one type still describes the others.
                    Err(error) => {
                        answers.extend(ids.iter().map(|id| (Arc::from(id.as_str()), Err(error.clone()))));
                    }
                }
            }
            Ok(answers)
        };
        self.by_coordinator(groups.keys().cloned().collect(), ask).await
    }

    async fn committed_offsets(&self, groups: &BTreeSet<Arc<str>>) -> Answers<Arc<str>, Positions> {
        map_answers(self.commits(groups).await, |commits| commits.positions)
    }

    async fn commits(&self, groups: &BTreeSet<Arc<str>>) -> Answers<Arc<str>, Commits> {
        let ask = |broker, ids| commits::commits_at(&self.routing, broker, ids, Consistency::AsItIs);
        self.by_coordinator(groups.iter().cloned().collect(), ask).await
    }

    async fn stable_commits(&self, groups: &BTreeSet<Arc<str>>) -> Answers<Arc<str>, Commits> {
        let ask = |broker, ids| commits::commits_at(&self.routing, broker, ids, Consistency::Stable);
        self.by_coordinator(groups.iter().cloned().collect(), ask).await
    }

    fn fetch_quota(&self) -> Option<ClusterError> {
        self.fetcher.quota()
    }

    async fn check_request(&self, request: ChangeRequest) -> Result<(), ClusterError> {
        changes::check_request(&self.routing, request).await
    }

    async fn epoch_ends(
        &self,
        epochs: &BTreeMap<TopicPartition, i32>,
    ) -> Answers<TopicPartition, Option<i64>> {
        commits::epoch_ends(&self.routing, epochs).await
    }

    async fn share_group_progress(&self, groups: &BTreeSet<Arc<str>>) -> Answers<Arc<str>, ShareProgress> {
        let ask = |broker, ids| share_groups::share_progress_at(&self.routing, broker, ids);
        self.by_coordinator(groups.iter().cloned().collect(), ask).await
    }

    async fn fetch(
        &self,
        partition: &TopicPartition,
        offset: i64,
        max_bytes: i32,
    ) -> Result<FetchedBatches, ClusterError> {
        self.fetcher
            .one(&self.routing, partition, offset, max_bytes)
            .await
    }

    async fn fetch_each(
        &self,
        offsets: &BTreeMap<TopicPartition, i64>,
        max_bytes_each: i32,
    ) -> Answers<TopicPartition, FetchedBatches> {
        self.fetcher.each(&self.routing, offsets, max_bytes_each).await
    }

    #[allow(clippy::disallowed_methods, reason = "it passes a call on")]
    async fn alter_topic(
        &self,
        topic: &str,
        edits: &[ConfigEdit],
        validate_only: bool,
    ) -> Result<(), ClusterError> {
        let edits = BTreeMap::from([(Arc::from(topic), edits.to_vec())]);
        self.alter_topics(&edits, validate_only)
            .await
            .into_values()
            .collect()
    }

    async fn alter_topics(
        &self,
        edits: &BTreeMap<Arc<str>, Vec<ConfigEdit>>,
        validate_only: bool,
    ) -> Answers<Arc<str>, ()> {
        changes::alter_topics(&self.routing, edits, validate_only).await
    }

    async fn create_topic(&self, topic: &NewTopic, replicas: Option<i16>) -> Result<Uuid, ClusterError> {
        changes::create_topic(&self.routing, topic, replicas, false).await
    }

    async fn validate_topic(&self, topic: &NewTopic, replicas: Option<i16>) -> Result<(), ClusterError> {
        changes::create_topic(&self.routing, topic, replicas, true)
            .await
            .map(drop)
    }

    async fn create_partitions(&self, topic: &str, count: i32) -> Result<(), ClusterError> {
        changes::create_partitions(&self.routing, topic, count).await
    }

    async fn delete_topic(&self, id: Uuid) -> Result<(), ClusterError> {
        changes::delete_topic(&self.routing, id).await
    }

    async fn produce(&self, partition: &TopicPartition, batch: &[u8]) -> Result<(), ClusterError> {
        produce::produce(&self.routing, partition, batch).await
    }

    async fn last_stable_offsets(
        &self,
        partitions: &BTreeSet<TopicPartition>,
    ) -> Answers<TopicPartition, i64> {
        record_deletion::last_stable_offsets(&self.routing, partitions).await
    }

    async fn delete_records(&self, below: &BTreeMap<TopicPartition, i64>) -> Answers<TopicPartition, ()> {
        record_deletion::delete_records(&self.routing, None, below).await
    }

    async fn delete_records_at(
        &self,
        leader: i32,
        below: &BTreeMap<TopicPartition, i64>,
    ) -> Answers<TopicPartition, ()> {
        record_deletion::delete_records(&self.routing, Some(leader), below).await
    }
}
