//! Which broker is asked: leaders, coordinators, the controller, or any.
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::mem;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::time::Duration;

use backon::{BackoffBuilder as _, ExponentialBuilder};
use futures::FutureExt as _;
use futures::future::join_all;
use kafka_protocol::messages::list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic};
use kafka_protocol::messages::metadata_request::MetadataRequestTopic;
use kafka_protocol::messages::{
    DescribeClusterResponse, FindCoordinatorRequest, ListOffsetsRequest, MetadataRequest, MetadataResponse,
    TopicName,
};
use parking_lot::Mutex;
use tidemark_protocol::error_code::ErrorCode;
use tokio::time::{Instant, sleep};

use super::address::{address, bootstrap_addresses};
use super::broker::BrokerClient;
use super::connector::Connector;
use super::offsets::by_topic;
use super::race::first_success;
use super::requests::{Api, TypedRequest, text};
use super::{
    Answers, ClusterError, ClusterErrorKind, OffsetAt, Term, TopicMetadata, TopicPartition, failed_all,
};

/// How often a key is asked for again while its broker moves, and the first pause; each pause is
/// twice the one before.
const RETRIES: usize = 3;
const PAUSE: Duration = Duration::from_millis(100);

/// How long a new connection is tried before the next address is tried as well.
const HEAD_START: Duration = Duration::from_secs(1);

/// The first version of `FindCoordinator` that takes several keys (KIP-699).
const BATCHED_COORDINATORS: i16 = 4;

/// What a broker is needed for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Goal {
    Connection,
    Description,
    /// A description, even of another cluster than before.
    AnyCluster,
}

/// Where things were when they were last asked for.
#[derive(Debug, Default)]
struct RouteCache {
    cluster_id: Option<String>,
    brokers: BTreeMap<i32, Arc<BrokerClient>>,
    terms: HashMap<TopicPartition, Term>,
    coordinators: HashMap<Arc<str>, i32>,
}

/// Finds the broker for each request and asks again where it has moved.
#[derive(Debug)]
pub(super) struct Routing {
    connector: Mutex<Arc<Connector>>,
    known: Mutex<RouteCache>,
    /// Whether a coordinator had no `require_stable`.
    pub lacks_stable_reads: AtomicBool,
}

impl Routing {
    pub fn new(connector: Connector) -> Self {
        Self {
            connector: Mutex::new(Arc::new(connector)),
            known: Mutex::default(),
            lacks_stable_reads: AtomicBool::new(false),
        }
    }

    /// How to connect.
    pub fn connector(&self) -> Arc<Connector> {
        Arc::clone(&self.connector.lock())
    }

    /// Forgets every connection and connects like this from now on.
    pub fn reconnect(&self, mut connector: Connector) {
        connector.traffic = Arc::clone(&self.connector().traffic);
        *self.connector.lock() = Arc::new(connector);
        *self.known.lock() = RouteCache::default();
    }

    /// How long a call may take.
    pub fn timeout(&self) -> Duration {
        self.connector().deadline
    }

    /// When a call that begins now ends.
    pub fn deadline(&self) -> Instant {
        Instant::now() + self.timeout()
    }

    /// Sends a request to `broker`.
    pub async fn send<R: TypedRequest>(
        &self,
        broker: &BrokerClient,
        request: &R,
    ) -> Result<R::Response, ClusterError> {
        self.send_as(broker, R::API, request).await
    }

    /// Sends a request with other versions or another limit than usual.
    pub async fn send_as<R: TypedRequest>(
        &self,
        broker: &BrokerClient,
        api: Api,
        request: &R,
    ) -> Result<R::Response, ClusterError> {
        broker
            .send(&self.connector(), self.deadline(), api, request)
            .await
    }

    /// Sends a request to the broker with this node id.
    pub(crate) async fn send_to_node<R: TypedRequest>(
        &self,
        id: i32,
        request: &R,
    ) -> Result<R::Response, ClusterError> {
        let broker = self.broker(id, self.deadline()).await?;
        self.send(&broker, request).await
    }

    /// The cluster and its brokers, which are remembered. Only this call, whose caller sees the id, follows
    /// the bootstrap addresses to another cluster.
    pub async fn describe(&self) -> Result<DescribeClusterResponse, ClusterError> {
        let (_, description) = self.reach(self.deadline(), Goal::AnyCluster).await?;
        description.ok_or_else(|| ErrorCode::BrokerNotAvailable.into())
    }

    /// The cluster that was described last and its brokers, requested again.
    pub(crate) async fn describe_again(
        &self,
        deadline: Instant,
    ) -> Result<DescribeClusterResponse, ClusterError> {
        let (_, description) = self.reach(deadline, Goal::Description).await?;
        description.ok_or_else(|| ErrorCode::BrokerNotAvailable.into())
    }

    /// Any broker that is connected by now.
    pub async fn connected(&self, deadline: Instant) -> Result<Arc<BrokerClient>, ClusterError> {
        Ok(self.reach(deadline, Goal::Connection).await?.0)
    }

    /// Finds a broker that responds. One known broker is tried first, then the bootstrap addresses, because
    /// all brokers may have moved (KIP-899), then the other known ones; none waits long for a silent one.
    /// A bootstrap address, and any broker unless a connection is all that is needed, also describes the cluster.
    async fn reach(
        &self,
        deadline: Instant,
        goal: Goal,
    ) -> Result<(Arc<BrokerClient>, Option<DescribeClusterResponse>), ClusterError> {
        let describe = goal != Goal::Connection;
        let connector = self.connector();
        let addresses = bootstrap_addresses(&connector.bootstrap.join(","));
        let addresses = addresses.map_err(|problem| ClusterError::unreachable("(none)", problem))?;
        let mut known: Vec<_> = self.known.lock().brokers.values().cloned().collect();
        // Polls connect to every broker, so a connection alone does not show that a broker can take a change.
        known.sort_by_cached_key(|broker| (!broker.is_connected(), *broker.change_timed_out_at.lock()));
        let others = known.split_off(known.len().min(1));
        let mut attempts = Vec::new();
        let mut add = |broker: Arc<BrokerClient>, is_seed: bool| {
            let head_start = match (broker.is_connected(), describe) {
                (false, _) => HEAD_START.min(self.timeout() / 8),
                // Every poll begins with a description, which finds out whether an open connection is dead.
                (true, true) => self.timeout() / 4,
                // Others wait their turn, or each call to a busy broker would open a connection.
                (true, false) => self.timeout(),
            };
            attempts.push((
                attempt(broker, &connector, deadline, is_seed, describe).boxed(),
                head_start,
            ));
        };
        for broker in known {
            add(broker, false);
        }
        for address in addresses {
            add(Arc::new(BrokerClient::new(address, None)), true);
        }
        for broker in others {
            add(broker, false);
        }
        // The other addresses would refuse the credentials as well, and may lock the user out.
        match first_success(attempts, FailedAttempt::is_refusal).await {
            Ok((broker, description)) => {
                if let Some(description) = &description {
                    self.learn_brokers(description, &broker, goal)?;
                }
                Ok((broker, description))
            }
            Err(failures) => {
                let failure = failures
                    .into_iter()
                    .max_by_key(|failure| (failure.is_refusal(), failure.is_seed));
                Err(failure.map_or_else(|| ErrorCode::BrokerNotAvailable.into(), |failure| failure.error))
            }
        }
    }

    /// Takes over the brokers that a cluster names, and keeps connections to addresses that stay.
    fn learn_brokers(
        &self,
        answer: &DescribeClusterResponse,
        responder: &Arc<BrokerClient>,
        goal: Goal,
    ) -> Result<(), ClusterError> {
        ClusterError::check(answer.error_code, answer.error_message.as_ref())?;
        let mut known = self.known.lock();
        let id = answer.cluster_id.as_str();
        if goal != Goal::AnyCluster && known.cluster_id.as_deref().is_some_and(|former| former != id) {
            // A change that was checked on one cluster must not be made on its mirror.
            let problem = "another cluster than before responds at this address";
            return Err(ClusterError::unreachable(&responder.address, problem));
        }
        known.cluster_id = Some(id.to_owned());
        let before = mem::take(&mut known.brokers);
        for broker in &answer.brokers {
            let address = address(&broker.host, broker.port);
            let candidates = [before.get(&broker.broker_id.0), Some(responder)];
            let same = candidates
                .into_iter()
                .flatten()
                .find(|same| same.address == address);
            let broker_id = broker.broker_id.0;
            let broker = same
                .cloned()
                .unwrap_or_else(|| Arc::new(BrokerClient::new(address, Some(broker_id))));
            known.brokers.insert(broker_id, broker);
        }
        Ok(())
    }

    /// The broker with this node id.
    pub async fn broker(&self, id: i32, deadline: Instant) -> Result<Arc<BrokerClient>, ClusterError> {
        let known = |routing: &Self| routing.known.lock().brokers.get(&id).cloned();
        if let Some(broker) = known(self) {
            return Ok(broker);
        }
        self.describe_again(deadline).await?;
        known(self).ok_or_else(|| {
            let broker = format!("an unknown address (broker {id})");
            ClusterError::unreachable(&broker, "it is not among the live brokers of the cluster")
        })
    }

    /// Asks for each key the broker that `route` names, all brokers at once, and again where something has
    /// moved. `route` takes whether what is known may be out of date.
    pub async fn by_broker<K, V, Route, Routed, Asker, Asked>(
        &self,
        keys: Vec<K>,
        route: Route,
        ask: Asker,
    ) -> Answers<K, V>
    where
        K: Ord + Clone,
        Route: Fn(Vec<K>, bool) -> Routed,
        Routed: Future<Output = Answers<K, i32>>,
        Asker: Fn(Arc<BrokerClient>, Vec<K>) -> Asked,
        Asked: Future<Output = Result<Answers<K, V>, ClusterError>>,
    {
        let deadline = self.deadline();
        // A broker that is gone must not hold up what the others have answered.
        let retry_until = Instant::now() + self.timeout() / 4;
        let mut answers = Answers::new();
        let mut open = keys;
        let mut pauses = ExponentialBuilder::new()
            .with_min_delay(PAUSE)
            .with_max_times(RETRIES)
            .build();
        let mut is_retry = false;
        loop {
            let mut asked: BTreeMap<i32, Vec<K>> = BTreeMap::new();
            let mut failed = Vec::new();
            for (key, broker) in route(mem::take(&mut open), is_retry).await {
                match broker {
                    Ok(broker) => asked.entry(broker).or_default().push(key),
                    // Reported by a cluster that was just asked, not by a broker that may lag behind.
                    Err(error) if error.code() == Some(ErrorCode::UnknownTopicOrPartition) => {
                        answers.insert(key, Err(error));
                    }
                    Err(error) => failed.push((key, error)),
                }
            }
            let parts = asked
                .into_iter()
                .map(|(id, keys)| self.ask_broker(id, keys, &ask, deadline));
            for (key, answer) in join_all(parts).await.into_iter().flatten() {
                match answer {
                    Ok(answer) => drop(answers.insert(key, Ok(answer))),
                    Err(error) => failed.push((key, error)),
                }
            }
            for (key, error) in failed {
                if has_moved(&error) {
                    open.push(key.clone());
                }
                answers.insert(key, Err(error));
            }
            match pauses.next() {
                Some(pause) if !open.is_empty() && Instant::now() + pause < retry_until => sleep(pause).await,
                _ => return answers,
            }
            is_retry = true;
        }
    }

    /// The answer of one broker for each key.
    async fn ask_broker<K: Ord + Clone, V, Asked>(
        &self,
        id: i32,
        keys: Vec<K>,
        ask: &impl Fn(Arc<BrokerClient>, Vec<K>) -> Asked,
        deadline: Instant,
    ) -> Answers<K, V>
    where
        Asked: Future<Output = Result<Answers<K, V>, ClusterError>>,
    {
        let broker = match self.broker(id, deadline).await {
            Ok(broker) => broker,
            Err(error) => return failed_all(keys, &error),
        };
        let answered = ask(Arc::clone(&broker), keys.clone()).await;
        let missing = |_: &K| Err(broker.invalid("a request", "a requested entry is missing"));
        answer_each(keys, answered, missing)
    }

    /// The leader of each partition.
    pub(crate) async fn leaders(
        &self,
        partitions: Vec<TopicPartition>,
        refresh: bool,
    ) -> Answers<TopicPartition, i32> {
        let known = |partition: &TopicPartition| Some(self.known.lock().terms.get(partition)?.leader);
        if !refresh && partitions.iter().all(|partition| known(partition).is_some()) {
            let leader = |key: &TopicPartition| known(key).ok_or(ErrorCode::LeaderNotAvailable.into());
            return partitions.iter().map(|key| (key.clone(), leader(key))).collect();
        }
        let topics = partitions.iter().map(|key| Arc::clone(&key.topic)).collect();
        let topics = match self.metadata(Some(&topics)).await {
            Ok(topics) => topics,
            Err(error) => return failed_all(partitions, &error),
        };
        let leader = |key: &TopicPartition| {
            let unknown = ErrorCode::UnknownTopicOrPartition;
            let topic = topics.get(&key.topic).ok_or(unknown)?;
            let topic = topic.as_ref().map_err(Clone::clone)?;
            let partition = topic.partitions.get(&key.partition).ok_or(unknown)?;
            partition.leader.clone()
        };
        partitions.iter().map(|key| (key.clone(), leader(key))).collect()
    }

    /// The `current_leader_epoch` of a read (KIP-320). Without it, a broker that lags behind the controller and
    /// leads again would answer from the log of its former term.
    pub fn leader_epoch(&self, partition: &TopicPartition) -> i32 {
        let known = self.known.lock();
        known.terms.get(partition).map_or(-1, |term| term.epoch)
    }

    /// Topics by name, or all; their leaders are remembered.
    pub async fn metadata(
        &self,
        topics: Option<&BTreeSet<Arc<str>>>,
    ) -> Result<Answers<Arc<str>, TopicMetadata>, ClusterError> {
        let broker = self.connected(self.deadline()).await?;
        let answer = self.send(&broker, &metadata_request(topics)).await?;
        if answer.brokers.is_empty() {
            return Err(broker.is_starting());
        }
        self.follow_moves(&answer);
        let is_all = topics.is_none();
        let topics = TopicMetadata::all(answer);
        let mut known = self.known.lock();
        if is_all {
            // Or deleted topics would stay for ever.
            known.terms.clear();
        }
        for (name, topic) in &topics {
            for (number, term) in topic.iter().flat_map(TopicMetadata::terms) {
                let key = TopicPartition::new(name, number);
                match term {
                    Some(term) => known.terms.insert(key, term),
                    None => known.terms.remove(&key),
                };
            }
        }
        Ok(topics)
    }

    /// Takes over the new addresses of known brokers.
    fn follow_moves(&self, metadata: &MetadataResponse) {
        let mut known = self.known.lock();
        for broker in &metadata.brokers {
            let (id, address) = (broker.node_id.0, address(&broker.host, broker.port));
            if let Some(moved) = known
                .brokers
                .get_mut(&id)
                .filter(|known| known.address != address)
            {
                *moved = Arc::new(BrokerClient::new(address, Some(id)));
            }
        }
    }

    /// The coordinator of each group.
    pub(crate) async fn coordinators(&self, groups: Vec<Arc<str>>, refresh: bool) -> Answers<Arc<str>, i32> {
        let (mut answers, mut unknown) = (Answers::new(), Vec::new());
        {
            let known = self.known.lock();
            for group in groups {
                match known.coordinators.get(&group) {
                    Some(broker) if !refresh => _ = answers.insert(group, Ok(*broker)),
                    _ => unknown.push(group),
                }
            }
        }
        if unknown.is_empty() {
            return answers;
        }
        let found = match self.connected(self.deadline()).await {
            Ok(broker) => self.find_coordinators(&broker, &unknown).await,
            Err(error) => Err(error),
        };
        let missing = |_: &Arc<str>| Err(ErrorCode::CoordinatorNotAvailable.into());
        let mut known = self.known.lock();
        for (group, coordinator) in answer_each(unknown, found, missing) {
            if let Ok(broker) = coordinator {
                known.coordinators.insert(Arc::clone(&group), broker);
            }
            answers.insert(group, coordinator);
        }
        answers
    }

    /// The coordinator of each group, as `broker` knows it.
    pub(crate) async fn find_coordinators(
        &self,
        broker: &BrokerClient,
        groups: &[Arc<str>],
    ) -> Result<Answers<Arc<str>, i32>, ClusterError> {
        let api = FindCoordinatorRequest::API;
        let keys = groups.iter().map(|group| text(group)).collect();
        let request = FindCoordinatorRequest::default().with_coordinator_keys(keys);
        let mut coordinators = Answers::new();
        match self
            .send_as(broker, api.since(BATCHED_COORDINATORS), &request)
            .await
        {
            Err(error) if error.lacks_api() => {
                let request = |group: &Arc<str>| FindCoordinatorRequest::default().with_key(text(group));
                let (api, requests) = (
                    api.until(BATCHED_COORDINATORS - 1),
                    Vec::from_iter(groups.iter().map(request)),
                );
                let responses = broker.send_all(&self.connector(), api, &requests).await?;
                for (group, found) in groups.iter().zip(responses) {
                    let checked = ClusterError::check(found.error_code, found.error_message.as_ref());
                    coordinators.insert(Arc::clone(group), checked.map(|()| found.node_id.0));
                }
            }
            response => {
                for found in response?.coordinators {
                    let checked = ClusterError::check(found.error_code, found.error_message.as_ref());
                    coordinators.insert(Arc::from(found.key.as_str()), checked.map(|()| found.node_id.0));
                }
            }
        }
        Ok(coordinators)
    }

    /// These groups, and no others, have `broker` as their coordinator.
    pub(crate) fn learn_coordinator(&self, broker: i32, groups: impl Iterator<Item = Arc<str>>) {
        let mut known = self.known.lock();
        known.coordinators.retain(|_, coordinator| *coordinator != broker);
        known.coordinators.extend(groups.map(|group| (group, broker)));
    }
}

/// Why one broker was not reached.
struct FailedAttempt {
    error: ClusterError,
    /// The address is a bootstrap address, which the user knows.
    is_seed: bool,
}

impl FailedAttempt {
    fn is_refusal(&self) -> bool {
        matches!(self.error.kind(), ClusterErrorKind::Authentication { .. })
    }
}

async fn attempt(
    broker: Arc<BrokerClient>,
    connector: &Connector,
    deadline: Instant,
    is_seed: bool,
    describe: bool,
) -> Result<(Arc<BrokerClient>, Option<DescribeClusterResponse>), FailedAttempt> {
    let reached = if is_seed || describe {
        broker.describe_cluster(connector, deadline).await.map(Some)
    } else {
        broker.connect(connector, deadline).await.map(|()| None)
    };
    reached
        .map(|description| (broker, description))
        .map_err(|error| FailedAttempt { error, is_seed })
}

/// The answer for each key: what was `found`, or the error of the whole request, or else what `missing` gives.
pub(super) fn answer_each<K: Ord, V>(
    keys: Vec<K>,
    found: Result<Answers<K, V>, ClusterError>,
    missing: impl Fn(&K) -> Result<V, ClusterError>,
) -> Answers<K, V> {
    let mut found = match found {
        Ok(found) => found,
        Err(error) => return failed_all(keys, &error),
    };
    let answer = |key| {
        let answer = found.remove(&key).unwrap_or_else(|| missing(&key));
        (key, answer)
    };
    keys.into_iter().map(answer).collect()
}

/// A request for these topics, or for all, that creates none.
pub(super) fn metadata_request(topics: Option<&BTreeSet<Arc<str>>>) -> MetadataRequest {
    let named = |name: &Arc<str>| MetadataRequestTopic::default().with_name(Some(TopicName(text(name))));
    MetadataRequest::default()
        .with_topics(topics.map(|topics| topics.iter().map(named).collect()))
        .with_allow_auto_topic_creation(false)
}

/// Whether another broker, or the same one a moment later, may answer.
fn has_moved(error: &ClusterError) -> bool {
    error.is_unreachable()
        || matches!(
            error.code(),
            Some(
                ErrorCode::UnknownTopicOrPartition
                    | ErrorCode::LeaderNotAvailable
                    | ErrorCode::NotLeaderOrFollower
                    | ErrorCode::FencedLeaderEpoch
                    | ErrorCode::UnknownLeaderEpoch
                    | ErrorCode::ReplicaNotAvailable
                    | ErrorCode::OffsetNotAvailable
                    | ErrorCode::CoordinatorLoadInProgress
                    | ErrorCode::CoordinatorNotAvailable
                    | ErrorCode::NotCoordinator
            )
        )
}

pub(super) fn list_offsets_request(
    routing: &Routing,
    keys: &[TopicPartition],
    wanted: &BTreeMap<TopicPartition, OffsetAt>,
) -> ListOffsetsRequest {
    let topics = by_topic(keys, |key| {
        let at = wanted.get(key).and_then(|at| at.timestamp()).unwrap_or(-1);
        ListOffsetsPartition::default()
            .with_partition_index(key.partition)
            .with_current_leader_epoch(routing.leader_epoch(key))
            .with_timestamp(at)
    });
    let topics = topics.into_iter().map(|(topic, partitions)| {
        ListOffsetsTopic::default()
            .with_name(TopicName(text(&topic)))
            .with_partitions(partitions)
    });
    ListOffsetsRequest::default()
        .with_replica_id((-1).into())
        .with_topics(topics.collect())
}
