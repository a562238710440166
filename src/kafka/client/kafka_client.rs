//! [`ClusterClient`] over connections to real brokers.
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use bytes::Bytes;
use kafka_protocol::messages as m;
use kafka_protocol::messages::create_partitions_request::CreatePartitionsTopic;
use kafka_protocol::messages::create_topics_request::{CreatableTopic, CreatableTopicConfig};
use kafka_protocol::messages::delete_topics_request::DeleteTopicState;
use kafka_protocol::messages::describe_configs_request::DescribeConfigsResource;
use kafka_protocol::messages::describe_log_dirs_request::DescribableLogDirTopic;
use kafka_protocol::messages::describe_share_group_offsets_request::DescribeShareGroupOffsetsRequestGroup;
use kafka_protocol::messages::fetch_request::{FetchPartition, FetchTopic};
use kafka_protocol::messages::incremental_alter_configs_request::{AlterConfigsResource, AlterableConfig};
use kafka_protocol::messages::list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic};
use kafka_protocol::messages::offset_fetch_request::OffsetFetchRequestGroup;
use kafka_protocol::messages::{GroupId, TopicName};
use kafka_protocol::protocol::Request;
use tidemark_protocol::admin::{ConfigEdit, ConfigOperation, ConfigResource, NewTopic};
use tidemark_protocol::error_code::ErrorCode;
use tokio::sync::Semaphore;
use tokio::time::timeout_at;
use uuid::Uuid;

use super::broker::BrokerClient;
use super::connection::LARGEST_ANSWER;
use super::loaded::{Coordinators, Loaded, probes};
use super::requests::{Api, Ask, CREATE_TOPICS, STREAMS_GROUP_DESCRIBE, decode};
use super::routing::{Routing, text};
use super::topics::created;
use super::{
    Answers, ClusterClient, ClusterDescription, ClusterError, ConnectOptions, FetchedBatches,
    GroupDescription, GroupListing, GroupType, ListedOffset, NeededAcl, OffsetAt, Positions, ReplicaOnDisk,
    Setting, TopicMetadata, TopicPartition, Traffic, groups, streams_groups,
};
use crate::observe::memory::LogMemory;

/// Bytes of record batches that may be on their way from all brokers together.
const FETCH_BUDGET: usize = 8 << 20;

/// Bytes that a fetch reserves at least: a batch of the default `max.message.bytes` comes whole, whatever is
/// asked for.
const FETCH_LEAST: usize = (1 << 20) + (64 << 10);

/// Groups in one request.
const GROUPS_AT_ONCE: usize = 250;

/// `ConfigResource.Type` of Kafka.
const TOPIC: i8 = 2;
const BROKER: i8 = 4;

/// A client of one cluster. It keeps one connection to each broker that it needs.
#[derive(Debug)]
pub struct KafkaClient {
    routing: Routing,
    loaded: Loaded,
    memory: LogMemory,
    fetches: Semaphore,
}

impl KafkaClient {
    /// Connects with the first call.
    pub fn new(options: ConnectOptions) -> Self {
        Self {
            routing: Routing::new(options),
            loaded: Loaded::default(),
            memory: LogMemory::default(),
            fetches: Semaphore::new(FETCH_BUDGET),
        }
    }

    /// What this client has asked so far.
    pub fn traffic(&self) -> Arc<Traffic> {
        Arc::clone(&self.routing.options().traffic)
    }

    /// Connects like this from now on, for example with other credentials. Requests that are under way are
    /// finished.
    pub fn reconnect(&self, options: ConnectOptions) {
        self.routing.reconnect(options);
    }

    async fn ask<R: Ask>(&self, broker: &BrokerClient, request: &R) -> Result<R::Response, ClusterError> {
        let deadline = self.routing.deadline();
        broker.ask(&self.routing.options(), deadline, request).await
    }

    async fn ask_node<R: Ask>(&self, broker: i32, request: &R) -> Result<R::Response, ClusterError> {
        let broker = self.routing.broker(broker, self.routing.deadline()).await?;
        self.ask(&broker, request).await
    }

    async fn exchange<R: Request + Sync>(
        &self,
        broker: &BrokerClient,
        api: &Api,
        request: &R,
    ) -> Result<Bytes, ClusterError> {
        let deadline = self.routing.deadline();
        broker
            .exchange(&self.routing.options(), deadline, (api, LARGEST_ANSWER), request)
            .await
    }

    /// Reserves what the answer may take. A batch larger than that comes whole nevertheless, and is asked for
    /// again with more reserved.
    async fn fetch_within_budget(
        &self,
        broker: &BrokerClient,
        max_bytes: i32,
        request: &m::FetchRequest,
    ) -> Result<m::FetchResponse, ClusterError> {
        let deadline = self.routing.deadline();
        let asked = usize::try_from(max_bytes).unwrap_or(0);
        let mut reserved = asked.saturating_add(FETCH_LEAST).min(FETCH_BUDGET);
        loop {
            let permits = u32::try_from(reserved).unwrap_or(u32::MAX);
            let reservation = timeout_at(deadline, self.fetches.acquire_many(permits)).await;
            let api = &<m::FetchRequest as Ask>::API;
            let answer = broker
                .exchange(&self.routing.options(), deadline, (api, reserved), request)
                .await;
            drop(reservation);
            match answer {
                Err(ClusterError::TooLarge { .. }) if reserved < FETCH_BUDGET => reserved = FETCH_BUDGET,
                answer => {
                    self.traffic().fetched(answer.as_ref().map_or(0, Bytes::len));
                    return decode::<m::FetchRequest>(answer?)
                        .map_err(|problem| broker.invalid(api.name, problem));
                }
            }
        }
    }

    /// The broker that takes changes of the cluster; with KRaft every broker passes them on.
    async fn controller(&self) -> Result<Arc<BrokerClient>, ClusterError> {
        let deadline = self.routing.deadline();
        let cluster = self.describe_cluster().await?;
        let controller = cluster.controller.ok_or(ErrorCode::BrokerNotAvailable)?;
        let broker = self.routing.broker(controller, deadline).await?;
        broker.connect(&self.routing.options(), deadline).await?;
        Ok(broker)
    }

    fn timeout_ms(&self) -> i32 {
        // The broker gives up before this client does, so that its answer still arrives.
        i32::try_from(self.routing.options().deadline.as_millis() / 2).unwrap_or(i32::MAX)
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
            for groups in groups.chunks(GROUPS_AT_ONCE) {
                answers.extend(ask(Arc::clone(&broker), groups.to_vec()).await?);
            }
            Ok(answers)
        };
        self.routing.by_broker(groups, route, in_parts).await
    }

    /// Committed offsets of groups at their coordinator.
    async fn ask_committed(
        &self,
        broker: Arc<BrokerClient>,
        ids: Vec<Arc<str>>,
    ) -> Result<Answers<Arc<str>, Positions>, ClusterError> {
        let group = |id: &Arc<str>| {
            OffsetFetchRequestGroup::default()
                .with_group_id(GroupId(text(id)))
                .with_member_epoch(-1)
                .with_topics(None)
        };
        let request = m::OffsetFetchRequest::default().with_groups(ids.iter().map(group).collect());
        let answer = self.ask(&broker, &request).await?;
        let groups = answer.groups.into_iter();
        Ok(groups
            .map(|group| (Arc::from(group.group_id.as_str()), groups::committed(group)))
            .collect())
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
        Ok(match kind {
            GroupType::Classic => {
                let request = m::DescribeGroupsRequest::default().with_groups(ids);
                let answer = self.ask(broker, &request).await?;
                named(answer.groups, |group| {
                    (group.group_id.clone(), GroupDescription::classic(group))
                })
            }
            GroupType::Consumer => {
                let request = m::ConsumerGroupDescribeRequest::default().with_group_ids(ids);
                let answer = self.ask(broker, &request).await?;
                named(answer.groups, |group| {
                    (group.group_id.clone(), GroupDescription::consumer(group))
                })
            }
            GroupType::Share => {
                let request = m::ShareGroupDescribeRequest::default().with_group_ids(ids);
                let answer = self.ask(broker, &request).await?;
                named(answer.groups, |group| {
                    (group.group_id.clone(), GroupDescription::share(group))
                })
            }
            GroupType::Streams => {
                // The two requests have the same fields.
                let request = m::ConsumerGroupDescribeRequest::default().with_group_ids(ids);
                let body = self.exchange(broker, &STREAMS_GROUP_DESCRIBE, &request).await?;
                let read = streams_groups::read(&body);
                read.map_err(|error| broker.invalid(STREAMS_GROUP_DESCRIBE.name, error.to_string()))?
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
            let topics = by_topic(&keys, |key| {
                let at = partitions.get(key).and_then(|at| at.timestamp()).unwrap_or(-1);
                ListOffsetsPartition::default()
                    .with_partition_index(key.partition)
                    .with_current_leader_epoch(-1)
                    .with_timestamp(at)
            });
            let topics = topics.into_iter().map(|(topic, partitions)| {
                ListOffsetsTopic::default()
                    .with_name(TopicName(text(&topic)))
                    .with_partitions(partitions)
            });
            let request = m::ListOffsetsRequest::default()
                .with_replica_id((-1).into())
                .with_topics(topics.collect());
            let answer = self.ask(&broker, &request).await?;
            Ok(answer
                .topics
                .iter()
                .flat_map(|topic| {
                    let name: Arc<str> = Arc::from(topic.name.as_str());
                    topic.partitions.iter().map(move |partition| {
                        (
                            key(&name, partition.partition_index),
                            ListedOffset::found(partition),
                        )
                    })
                })
                .collect())
        };
        let mut answers = self.routing.by_broker(keys, route, ask).await;
        let refused = refused.into_iter().map(|(partition, _)| partition.clone());
        answers.extend(refused.map(|partition| (partition, Err(ErrorCode::InvalidTimestamp.into()))));
        answers
    }

    async fn log_directories(
        &self,
        broker: i32,
        topics: Option<&BTreeMap<Arc<str>, Vec<i32>>>,
    ) -> Result<Answers<String, Vec<ReplicaOnDisk>>, ClusterError> {
        let topic = |(name, partitions): (&Arc<str>, &Vec<i32>)| {
            DescribableLogDirTopic::default()
                .with_topic(TopicName(text(name)))
                .with_partitions(partitions.clone())
        };
        let topics = topics.map(|topics| topics.iter().map(topic).collect());
        let request = m::DescribeLogDirsRequest::default().with_topics(topics);
        let answer = self.ask_node(broker, &request).await?;
        ClusterError::check(answer.error_code, None)
            .map_err(|error| error.needing(NeededAcl::Cluster("Describe")))?;
        let directories = answer.results.into_iter();
        Ok(directories
            .map(|directory| (directory.log_dir.to_string(), ReplicaOnDisk::all(directory)))
            .collect())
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
        let asked = resources.iter().map(resource).map(|(kind, name)| {
            DescribeConfigsResource::default()
                .with_resource_type(kind)
                .with_resource_name(text(&name))
                .with_configuration_keys(keys.clone())
        });
        let request = m::DescribeConfigsRequest::default()
            .with_resources(asked.collect())
            .with_include_synonyms(true);
        let answer = self.ask_node(broker, &request).await?;
        let mut answers: BTreeMap<_, _> = answer
            .results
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
        let answer = self.ask_node(broker, &m::ListGroupsRequest::default()).await?;
        ClusterError::check(answer.error_code, None)?;
        let groups: Vec<GroupListing> = answer.groups.into_iter().map(GroupListing::from).collect();
        self.routing
            .learn_coordinator(broker, groups.iter().map(|group| Arc::clone(&group.id)));
        Ok(groups)
    }

    fn memory(&self) -> Option<&LogMemory> {
        Some(&self.memory)
    }

    fn has_loaded_groups(&self, coordinators: &Coordinators) -> bool {
        self.loaded.are(coordinators)
    }

    async fn load_groups(
        &self,
        coordinators: &Coordinators,
        listed: &[(i32, GroupListing)],
    ) -> Result<bool, ClusterError> {
        let missing = probes(
            coordinators,
            listed.iter().map(|(broker, group)| (*broker, &*group.id)),
        )?;
        let route = async |groups: Vec<Arc<str>>, _| {
            let leader = |group: &Arc<str>| coordinators.get(missing.get(group)?).map(|(leader, _)| *leader);
            let unknown = || ErrorCode::CoordinatorNotAvailable.into();
            let routed = groups.into_iter().map(|group| {
                let leader = leader(&group).ok_or_else(unknown);
                (group, leader)
            });
            routed.collect()
        };
        let ask = |broker, groups| self.ask_committed(broker, groups);
        let groups = missing.keys().cloned().collect();
        for answer in self.routing.by_broker(groups, route, ask).await.into_values() {
            answer.map_err(|error| error.needing(NeededAcl::Groups("Describe")))?;
        }
        self.loaded.remember(coordinators);
        Ok(!missing.is_empty())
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
        let ask = |broker, ids| self.ask_committed(broker, ids);
        self.by_coordinator(groups.iter().cloned().collect(), ask).await
    }

    async fn share_group_offsets(&self, groups: &BTreeSet<Arc<str>>) -> Answers<Arc<str>, Positions> {
        let ask = async |broker: Arc<BrokerClient>, ids: Vec<Arc<str>>| {
            let group = |id: &Arc<str>| {
                DescribeShareGroupOffsetsRequestGroup::default()
                    .with_group_id(GroupId(text(id)))
                    .with_topics(None)
            };
            let request =
                m::DescribeShareGroupOffsetsRequest::default().with_groups(ids.iter().map(group).collect());
            let answer = self.ask(&broker, &request).await?;
            let groups = answer.groups.into_iter();
            Ok(groups
                .map(|group| (Arc::from(group.group_id.as_str()), groups::shared(group)))
                .collect())
        };
        self.by_coordinator(groups.iter().cloned().collect(), ask).await
    }

    async fn fetch(
        &self,
        partition: &TopicPartition,
        offset: i64,
        max_bytes: i32,
    ) -> Result<FetchedBatches, ClusterError> {
        let wanted = FetchPartition::default()
            .with_partition(partition.partition)
            .with_current_leader_epoch(-1)
            .with_fetch_offset(offset)
            .with_partition_max_bytes(max_bytes);
        let topic = FetchTopic::default()
            .with_topic(TopicName(text(&partition.topic)))
            .with_partitions(vec![wanted]);
        let request = m::FetchRequest::default()
            .with_replica_id((-1).into())
            .with_max_bytes(max_bytes)
            .with_session_epoch(-1)
            .with_topics(vec![topic]);
        let route = |keys, refresh| self.routing.leaders(keys, refresh);
        let ask = async |broker: Arc<BrokerClient>, _: Vec<TopicPartition>| {
            let answer = self.fetch_within_budget(&broker, max_bytes, &request).await?;
            ClusterError::check(answer.error_code, None)?;
            let mut topics = answer.responses.into_iter();
            let found = topics
                .next()
                .and_then(|topic| topic.partitions.into_iter().next());
            let fetched = found.map(|found| (partition.clone(), FetchedBatches::read(found)));
            Ok(fetched.into_iter().collect())
        };
        let mut answers = self.routing.by_broker(vec![partition.clone()], route, ask).await;
        answers
            .remove(partition)
            .unwrap_or_else(|| Err(ErrorCode::UnknownTopicOrPartition.into()))
            .map_err(|error| error.needing(NeededAcl::Topic("Read", &partition.topic)))
    }

    async fn alter_topic(
        &self,
        topic: &str,
        edits: &[ConfigEdit],
        validate_only: bool,
    ) -> Result<(), ClusterError> {
        let edits = edits.iter().map(|edit| {
            AlterableConfig::default()
                .with_name(text(&edit.name))
                .with_config_operation(match edit.operation {
                    ConfigOperation::Set => 0,
                    ConfigOperation::Delete => 1,
                    ConfigOperation::Append => 2,
                    ConfigOperation::Subtract => 3,
                })
                .with_value(edit.value.as_deref().map(text))
        });
        let resource = AlterConfigsResource::default()
            .with_resource_type(TOPIC)
            .with_resource_name(text(topic))
            .with_configs(edits.collect());
        let request = m::IncrementalAlterConfigsRequest::default()
            .with_resources(vec![resource])
            .with_validate_only(validate_only);
        let broker = self.routing.connected(self.routing.deadline()).await?;
        let answer = self.ask(&broker, &request).await?;
        let result = answer.responses.first();
        let result =
            result.ok_or_else(|| broker.invalid("IncrementalAlterConfigs", "the topic is missing"))?;
        ClusterError::check(result.error_code, result.error_message.as_ref())
            .map_err(|error| error.needing(NeededAcl::Topic("AlterConfigs", topic)))
    }

    async fn create_topic(&self, topic: &NewTopic, replicas: Option<i16>) -> Result<Uuid, ClusterError> {
        let settings = topic.config.iter().map(|(name, value)| {
            CreatableTopicConfig::default()
                .with_name(text(name))
                .with_value(value.as_deref().map(text))
        });
        let acl = NeededAcl::Topic("Create", &topic.name);
        let topic = CreatableTopic::default()
            .with_name(TopicName(text(&topic.name)))
            .with_num_partitions(topic.partitions.unwrap_or(-1))
            .with_replication_factor(replicas.unwrap_or(-1))
            .with_configs(settings.collect());
        let request = m::CreateTopicsRequest::default()
            .with_topics(vec![topic])
            .with_timeout_ms(self.timeout_ms());
        let broker = self.controller().await?;
        let body = self.exchange(&broker, &CREATE_TOPICS, &request).await?;
        let created = created(&body).map(|id| id.map_err(|error| error.needing(acl)));
        created.map_err(|error| broker.invalid(CREATE_TOPICS.name, error.to_string()))?
    }

    async fn create_partitions(&self, topic: &str, count: i32) -> Result<(), ClusterError> {
        let acl = NeededAcl::Topic("Alter", topic);
        let topic = CreatePartitionsTopic::default()
            .with_name(TopicName(text(topic)))
            .with_count(count)
            .with_assignments(None);
        let request = m::CreatePartitionsRequest::default()
            .with_topics(vec![topic])
            .with_timeout_ms(self.timeout_ms());
        let broker = self.controller().await?;
        let answer = self.ask(&broker, &request).await?;
        let result = answer.results.first();
        let result = result.ok_or_else(|| broker.invalid("CreatePartitions", "the topic is missing"))?;
        ClusterError::check(result.error_code, result.error_message.as_ref())
            .map_err(|error| error.needing(acl))
    }

    async fn delete_topic(&self, id: Uuid) -> Result<(), ClusterError> {
        let topic = DeleteTopicState::default().with_name(None).with_topic_id(id);
        let request = m::DeleteTopicsRequest::default()
            .with_topics(vec![topic])
            .with_timeout_ms(self.timeout_ms());
        let broker = self.controller().await?;
        let answer = self.ask(&broker, &request).await?;
        let result = answer.responses.first();
        let result = result.ok_or_else(|| broker.invalid("DeleteTopics", "the topic is missing"))?;
        ClusterError::check(result.error_code, result.error_message.as_ref())
    }
}

fn key(topic: &Arc<str>, partition: i32) -> TopicPartition {
    TopicPartition {
        topic: Arc::clone(topic),
        partition,
    }
}

fn by_topic<T>(
    partitions: &[TopicPartition],
    request: impl Fn(&TopicPartition) -> T,
) -> BTreeMap<Arc<str>, Vec<T>> {
    let mut topics: BTreeMap<Arc<str>, Vec<T>> = BTreeMap::new();
    for partition in partitions {
        topics
            .entry(Arc::clone(&partition.topic))
            .or_default()
            .push(request(partition));
    }
    topics
}
